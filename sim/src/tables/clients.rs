//! The clients that run beside the script: producers, a mover of partitions, and a reader.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{Client, TransactionProtocol, TransactionalConfig, TransactionalProducer};
use ailurus_iceberg::TableMetadata;
use ailurus_model::Acks;
use ailurus_record::{Limits, records};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::read_catalog::ReadCatalogRequest;

use super::board::{Phase, TablesBoard};
use super::history::{Author, TableHistory};
use super::plan::TablePlan;
use super::records::{TopicRecords, draw_batch};
use crate::actor::{Context, any, operator, pause, tierer};
use crate::attempt::{Attempt, connect, promptly, require};

/// The time after which the coordinator aborts an open transaction.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(3);

/// Writes without transactions, to the topic that keeps all its records.
pub(super) async fn produce(context: Context, board: Rc<TablesBoard>) {
    let (mut client, topic) = (connect(&context), &board.plan.topics[0]);
    while board.phase.get() != Phase::Calm {
        let batch = draw_batch(topic, board.stored.get()).build();
        match promptly(client.produce(topic.name, any_partition(topic), batch.clone(), Acks::All)).await {
            Ok(_) => board.stored.update(|stored| stored + records_at(&batch, 0, 0).len()),
            Err(_) => client = connect(&context),
        }
        pause(1000).await;
    }
}

/// Commits and aborts transactions that write to both topics.
pub(super) async fn transact(context: Context, board: Rc<TablesBoard>, id: &str) {
    while board.phase.get() != Phase::Calm {
        if let Err(error) = run_transactions(connect(&context), &board, id).await {
            tracing::info!(%error, "a transaction has failed");
            pause(200).await;
        }
    }
}

async fn run_transactions(client: Client, board: &TablesBoard, id: &str) -> Attempt<()> {
    let version = *any(&[TransactionProtocol::V1, TransactionProtocol::V2]);
    let config = TransactionalConfig { id: id.to_owned(), timeout: TRANSACTION_TIMEOUT, version };
    let mut producer = promptly(TransactionalProducer::start(client, config)).await?;
    while board.phase.get() != Phase::Calm {
        let mut written = [TopicRecords::new(), TopicRecords::new()];
        for (topic, written) in board.plan.topics.iter().zip(&mut written) {
            let (partition, batch) = (any_partition(topic), draw_batch(topic, board.stored.get()));
            let base = promptly(producer.send(&(topic.name.to_owned(), partition), batch.clone())).await?;
            *written = records_at(&batch.build(), partition, base.ok_or("the offset is unknown")?);
            board.stored.update(|stored| stored + written.len());
        }
        pause(300).await;
        if rt::random_below(4) == 0 {
            promptly(producer.abort()).await?;
            board.note("topics: transaction aborted");
        } else {
            board.transactions.borrow_mut().push(written);
            promptly(producer.commit()).await?;
            board.committed.update(|count| count + 1);
        }
        pause(400).await;
    }
    Ok(())
}

/// Moves partitions and their leaders, and takes the store down, for as long as faults occur.
pub(super) async fn disturb(context: Context, board: Rc<TablesBoard>) {
    while board.phase.get() == Phase::Faults {
        let (client, topic) = (connect(&context), any(&board.plan.topics));
        if rt::random_below(12) == 0 {
            board.note("store: outage");
            tierer::take_store_down().await;
        } else if promptly(operator::place(&client, topic.name, any_partition(topic), topic.replicas as usize))
            .await
            .is_ok()
        {
            board.note("topics: partition moved");
        }
        pause(4000).await;
    }
}

/// Brings the history of a table up to date, and looks for files that were deleted too early.
pub(super) async fn look(client: &Client, board: &TablesBoard, table: &RefCell<TableHistory>) -> Attempt<()> {
    let asked_at = rt::now();
    if board.plan.catalog.is_none() {
        let (namespace, name) = (table.borrow().namespace(), table.borrow().topic.name);
        let request =
            ReadCatalogRequest { namespace: Some(namespace.into()), table: Some(name.into()), with_metadata: true };
        let response = promptly(client.read_catalog(&request)).await?;
        let (mut table, location) = (table.borrow_mut(), response.metadata_location.to_string());
        if response.error_code == ErrorCode::ResourceNotFound {
            assert!(table.versions.is_empty(), "violated: the catalog keeps its tables: {namespace}.{name} is gone");
            return Ok(());
        }
        require(!response.error_code.is_error(), &format!("{:?}", response.error_message))?;
        if table.versions.last().is_none_or(|last| last.location != location) {
            let metadata = TableMetadata::parse(&response.metadata).expect("the catalog returns valid metadata");
            rt::sim::with_store(|store| table.add(store.objects(), Author::Brokers, location, metadata));
        }
    }
    rt::sim::with_store(|store| table.borrow_mut().confirm(store.objects(), asked_at));
    Ok(())
}

fn any_partition(topic: &TablePlan) -> i32 {
    rt::random_below(topic.partitions as u64) as i32
}

fn records_at(batch: &bytes::Bytes, partition: i32, base: i64) -> TopicRecords {
    let records = records(batch, &Limits::STORED).expect("a built batch is valid").flatten();
    (base..).map(|offset| (partition.into(), offset)).zip(records).collect()
}
