//! The steps of a run: the setup, the operator's changes, and the wait for complete tables.

use std::rc::Rc;
use std::time::Duration;

use ailurus_client::admin::Resource;
use ailurus_client::{Client, Fetcher, FetcherConfig, Isolation, When};
use ailurus_rt::{self as rt, TaskClass};
use ailurus_wire::alter_table::AlterTableRequest;
use serde_json::{Value, json};

use super::board::{Phase, TablesBoard};
use super::catalog::HostileCatalog;
use super::plan::TablePlan;
use super::records::{self, LATE_SCHEMA, TopicRecords};
use super::{check, clients, engine};
use crate::actor::{Context, operator, pause};
use crate::attempt::{Attempt, RETRY_PAUSE, connect, create_topic, ends, persist, require};

/// The number of transactions that each run commits at least.
const COMMITS_MIN: usize = 20;
/// Time after the faults within which each pause ends, and each late request arrives.
const AFTERMATH: Duration = Duration::from_secs(4);

struct TablesScript {
    context: Context,
    board: Rc<TablesBoard>,
}

/// Performs all steps. Returns a sentence about the first one that does not end.
pub(super) async fn run(
    context: Context,
    board: Rc<TablesBoard>,
    catalog: Option<Rc<HostileCatalog>>,
) -> Result<(), String> {
    let script = TablesScript { context: context.clone(), board: board.clone() };
    Box::pin(script.set_up()).await?;
    board.phase.set(Phase::Faults);
    let watcher = rt::spawn(TaskClass::Admin, watch(context, board.clone(), catalog));
    let clients = script.start_clients();
    Box::pin(script.operate()).await?;
    let is_enough = || board.phase.get() == Phase::Healed && board.committed.get() >= COMMITS_MIN;
    persist(&script.context, "transactions commit", async |_| require(is_enough(), "too few")).await?;
    board.phase.set(Phase::Calm);
    for client in clients {
        client.await;
    }
    rt::sleep(AFTERMATH).await;
    // Two readers could add versions in the wrong order.
    drop(watcher);
    Box::pin(script.audit()).await
}

impl TablesScript {
    async fn set_up(&self) -> Result<(), String> {
        for id in 1..LATE_SCHEMA {
            self.register(id).await?;
        }
        for topic in &self.board.plan.topics {
            create_topic(&self.context, topic.spec()).await?;
        }
        Ok(())
    }

    fn start_clients(&self) -> Vec<rt::Task<()>> {
        let (context, board) = (|| self.context.clone(), || self.board.clone());
        let mut tasks = vec![
            rt::spawn(TaskClass::Admin, clients::produce(context(), board())),
            rt::spawn(TaskClass::Admin, clients::disturb(context(), board())),
        ];
        tasks.extend(["one", "two"].map(|id| rt::spawn(TaskClass::Admin, clients::transact(context(), board(), id))));
        if self.board.plan.catalog.is_some_and(|catalog| catalog.has_engine) {
            tasks.push(rt::spawn(TaskClass::Admin, engine::run(board())));
        }
        tasks
    }

    /// Switches tables on, changes their partitioning, and registers the missing schema.
    async fn operate(&self) -> Result<(), String> {
        let topics = &self.board.plan.topics;
        rt::sleep(Duration::from_secs(3)).await;
        pause(4000).await;
        for topic in topics.iter().filter(|topic| topic.is_late) {
            self.configure(topic, "iceberg.mode", topic.mode()).await?;
            self.board.note(if topic.is_tiered { "operator: backfill with a tier" } else { "operator: backfill" });
        }
        pause(4000).await;
        for topic in topics.iter().filter(|topic| topic.partitionings[0] != topic.partitionings[1]) {
            self.configure(topic, "iceberg.partition.by", topic.partitionings[1]).await?;
            self.board.note("operator: partitioning changed");
        }
        pause(6000).await;
        self.register(LATE_SCHEMA).await?;
        if rt::random_below(3) > 0 { self.retry().await } else { Ok(()) }
    }

    async fn audit(&self) -> Result<(), String> {
        self.read_topics().await?;
        self.await_tables().await?;
        // Records that were rejected before the first retry may have reached their table after it.
        self.retry().await?;
        self.await_tables().await?;
        self.board.tables.iter().for_each(|table| table.borrow_mut().is_settled = true);
        let attempt = async |client| {
            for table in &self.board.tables {
                clients::look(&client, &self.board, table).await?;
                rt::sim::with_store(|store| check::maintenance_is_done(&table.borrow(), store.objects()))?;
            }
            Attempt::Ok(())
        };
        persist(&self.context, "files are merged, and orphans are deleted", attempt).await
    }

    /// Finds the committed records. The second topic has removed many of them, but each of its
    /// transactions has also written to the first topic.
    async fn read_topics(&self) -> Result<(), String> {
        let read =
            async |topic| persist(&self.context, "a topic is read", async |client| consume(&client, topic).await).await;
        let [first, second] = &self.board.plan.topics;
        let (kept, mut cleaned) = (read(first).await?, read(second).await?);
        let retained = cleaned.len();
        for [witnesses, records] in self.board.transactions.take() {
            if witnesses.keys().all(|position| kept.contains_key(position)) {
                cleaned.extend(records);
            }
        }
        let event = format!("topics: record removed by {:?}", second.cleanup);
        self.board.events.borrow_mut().add(&event, cleaned.len() - retained);
        for (table, records) in self.board.tables.iter().zip([&kept, &cleaned].into_iter().cycle()) {
            table.borrow_mut().records = Some(records.clone());
        }
        Ok(())
    }

    /// Waits until each table covers its topic, and the brokers report no work and no error.
    async fn await_tables(&self) -> Result<(), String> {
        let attempt = async |client: Client| {
            let described = client.describe_tables(None).await?.tables;
            for table in &self.board.tables {
                clients::look(&client, &self.board, table).await?;
            }
            for (topic, table) in self.board.plan.topics.iter().zip(&self.board.tables) {
                let status = described.iter().find(|it| it.topic == topic.name).ok_or("a table is not described")?;
                let ends = ends(&client, topic.name, topic.partitions).await?;
                let is_covered = table.borrow().versions.last().is_some_and(|version| {
                    ends.iter().all(|((_, partition), end)| version.covers(((*partition).into(), end - 1)))
                });
                let is_idle = status.state == "following" && status.lag_offsets == 0 && !status.is_retrying;
                require(is_covered && is_idle && status.error.is_none(), &format!("{ends:?}, {status:?}"))?;
            }
            Attempt::Ok(())
        };
        persist(&self.context, "the tables catch up", attempt).await
    }

    async fn register(&self, id: u8) -> Result<(), String> {
        let (target, body) = (format!("/subjects/s{id}/versions"), json!({"schema": records::schema(id)}));
        let attempt = async |client: Client| {
            let response = client.call_registry("POST", &target, body.to_string().into()).await?;
            require(serde_json::from_slice::<Value>(&response.body)?["id"] == id, &format!("{response:?}"))
        };
        persist(&self.context, "a schema is registered", attempt).await
    }

    async fn configure(&self, topic: &TablePlan, name: &str, value: &str) -> Result<(), String> {
        let topic = Resource::Topic(topic.name.to_owned());
        let attempt = async |client| Attempt::Ok(operator::configure(&client, &topic, &[(name, value)]).await?);
        persist(&self.context, "a topic takes a setting", attempt).await
    }

    /// Asks for the rejected records to be converted again.
    async fn retry(&self) -> Result<(), String> {
        self.board.has_retried.set(true);
        for topic in self.board.plan.topics.iter().filter(|topic| topic.has_schema) {
            let request = AlterTableRequest { action: "retry".into(), topic: topic.name.into(), ..Default::default() };
            let attempt = async |client: Client| Attempt::Ok(client.alter_table(&request).await?);
            persist(&self.context, "a retry begins", attempt).await?;
            self.board.note("operator: retry");
        }
        Ok(())
    }
}

/// Looks at all tables again and again.
async fn watch(context: Context, board: Rc<TablesBoard>, catalog: Option<Rc<HostileCatalog>>) {
    let mut client = connect(&context);
    for table in board.tables.iter().cycle() {
        catalog.iter().for_each(|catalog| catalog.serve_late_requests());
        if let Err(error) = clients::look(&client, &board, table).await {
            tracing::info!(%error, "a table cannot be loaded");
            client = connect(&context);
        }
        rt::sleep(RETRY_PAUSE / board.tables.len() as u32).await;
    }
}

/// Reads a topic up to its high watermarks, as a `read_committed` consumer.
async fn consume(client: &Client, topic: &TablePlan) -> Attempt<TopicRecords> {
    let mut records = TopicRecords::new();
    for (partition, end) in ends(client, topic.name, topic.partitions).await? {
        let config =
            FetcherConfig { isolation: Isolation::ReadCommitted, reset: Some(When::Earliest), ..Default::default() };
        let mut fetcher = Fetcher::new(client.clone(), config);
        fetcher.seek(topic.name, partition.1, 0);
        while fetcher.positions()[&partition] < end {
            let fetched = fetcher.poll().await?.into_iter().flat_map(|fetched| fetched.records);
            records.extend(fetched.map(|record| ((partition.1.into(), record.offset.0), record)));
        }
    }
    Ok(records)
}
