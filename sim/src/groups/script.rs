//! The steps of a run: the setup, the producer, the operator's changes, and the final audit.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::admin::{ConfigUpdate, Resource, TopicSpec};
use ailurus_client::{Client, Fetcher, FetcherConfig, Target};
use ailurus_model::Acks;
use ailurus_record::{BatchBuilder, Codec, Record};
use ailurus_rt::{self as rt, TaskClass};
use ailurus_wire::streams_group_describe::StreamsGroupDescribeRequest;

use super::board::{GroupsBoard, Phase};
use super::letters::{DELIVERY_LIMIT, JOBS, LOCK_MS, Position, WORKERS};
use super::member::{self, APPLICATION, HEARTBEAT_MS, SESSION_MS, STATEFUL, STATELESS};
use super::tenures::TaskRole;
use super::worker;
use crate::actor::{Context, any, pause};
use crate::attempt::{Attempt, RETRY_PAUSE, connect, create_topic, ends, persist, promptly, require};

/// The number of partitions of the input, and of tasks of each subtopology.
const PARTITIONS: i32 = 3;
/// The number of partitions of a queue.
const QUEUE_PARTITIONS: i32 = 2;
/// The topics that the operator names as the queue, one after the other. None is deleted, because
/// its copies would vanish with it.
const QUEUES: [&str; 2] = ["dlq.first", "dlq.second"];
/// The number of members of the share group.
const WORKER_COUNT: usize = 3;
/// The number of members of the streams group.
const MEMBER_COUNT: usize = 5;
/// Time after the faults within which each pause ends, and each deposed leader steps down.
const AFTERMATH: Duration = Duration::from_secs(4);

struct GroupsScript {
    context: Context,
    board: Rc<GroupsBoard>,
}

/// Performs all steps. Returns a sentence about the first violation.
pub(super) async fn run(context: Context, board: Rc<GroupsBoard>) -> Result<(), String> {
    let script = GroupsScript { context, board };
    Box::pin(script.set_up()).await?;
    let _clients = script.start_clients();
    script.board.phase.set(Phase::Faults);
    Box::pin(script.operate()).await?;
    Box::pin(script.calm_down()).await?;
    Box::pin(script.audit()).await
}

impl GroupsScript {
    async fn set_up(&self) -> Result<(), String> {
        self.create_topic(JOBS, PARTITIONS, Vec::new()).await?;
        let share = [
            set("share.auto.offset.reset", "earliest"),
            set("share.session.timeout.ms", SESSION_MS),
            set("share.heartbeat.interval.ms", HEARTBEAT_MS),
            set("share.record.lock.duration.ms", LOCK_MS),
            set("share.delivery.count.limit", DELIVERY_LIMIT),
            set("share.redelivery.delay.ms", *any(&[0, 200])),
            set("errors.deadletterqueue.topic.name", QUEUES[0]),
            set("errors.deadletterqueue.copy.record.enable", true),
        ];
        self.configure(WORKERS, &share).await?;
        let streams = [
            set("streams.session.timeout.ms", SESSION_MS),
            set("streams.heartbeat.interval.ms", HEARTBEAT_MS),
            set("streams.num.standby.replicas", 1),
            set("streams.initial.rebalance.delay.ms", *any(&[0, 500])),
        ];
        self.configure(APPLICATION, &streams).await?;
        for partition in 0..PARTITIONS {
            persist(&self.context, "a batch is stored", async |client| {
                write_batch(&client, &self.board, partition).await
            })
            .await?;
        }
        rt::sleep(RETRY_PAUSE).await;
        Ok(())
    }

    fn start_clients(&self) -> Vec<rt::Task<()>> {
        let (context, board) = (|| self.context.clone(), || self.board.clone());
        let workers = (0..WORKER_COUNT).map(|slot| rt::spawn(TaskClass::Admin, worker::run(context(), board(), slot)));
        let members = (0..MEMBER_COUNT).map(|slot| rt::spawn(TaskClass::Admin, member::run(context(), board(), slot)));
        workers.chain(members).chain([rt::spawn(TaskClass::Admin, produce(context(), board()))]).collect()
    }

    /// Names each queue, and creates its topic a while later.
    async fn operate(&self) -> Result<(), String> {
        for queue in QUEUES {
            self.configure(WORKERS, &[set("errors.deadletterqueue.topic.name", queue)]).await?;
            pause(*any(&[0, 4000])).await;
            tracing::info!(queue, "the operator creates the topic of a queue");
            let configs = vec![("errors.deadletterqueue.group.enable".to_owned(), "true".to_owned())];
            self.create_topic(queue, QUEUE_PARTITIONS, configs).await?;
            pause(5000).await;
        }
        Ok(())
    }

    /// Lets the clients fail until the faults have ended, and the checks cannot pass vacuously.
    async fn calm_down(&self) -> Result<(), String> {
        let board = &self.board;
        let attempt = async |_| {
            require(board.phase.get() == Phase::Healed, "the faults last")?;
            require(board.acknowledgements.borrow().has_each_type(), "a type of acknowledgement never succeeds")?;
            require(board.tenures.borrow().has_handover(), "no task has moved")
        };
        persist(&self.context, "the run tests something", attempt).await?;
        board.phase.set(Phase::Calm);
        rt::sleep(AFTERMATH).await;
        Ok(())
    }

    async fn audit(&self) -> Result<(), String> {
        persist(&self.context, "the streams group settles", async |client| self.require_settled(&client).await).await?;
        persist(&self.context, "the share group finishes all records", async |client| require_finished(&client).await)
            .await?;
        let originals = self.read(JOBS, PARTITIONS).await?;
        let mut letters = Vec::new();
        for queue in QUEUES {
            letters.extend(self.read(queue, QUEUE_PARTITIONS).await?.into_values());
        }
        tracing::info!(records = originals.len(), letters = letters.len(), "the queues are read");
        self.board.acknowledgements.borrow().check(&originals, &letters)
    }

    /// Fails unless the group is stable, and its members run each task and each standby once.
    async fn require_settled(&self, client: &Client) -> Attempt<()> {
        let request = StreamsGroupDescribeRequest { group_ids: vec![APPLICATION.into()], ..Default::default() };
        let response = client.call(Target::Coordinator(APPLICATION), &request).await?;
        let group = response.groups.first().ok_or("the response has no group")?;
        require(group.group_state == "Stable" && group.members.len() == MEMBER_COUNT, &format!("{group:?}"))?;
        let stable_at = rt::now();
        rt::sleep(Duration::from_millis(2 * HEARTBEAT_MS)).await;
        let tenures = self.board.tenures.borrow();
        for (subtopology, standbys) in [(STATELESS, 0), (STATEFUL, 1)] {
            for task in (0..PARTITIONS).map(|index| (subtopology.to_owned(), index)) {
                let found =
                    [TaskRole::Active, TaskRole::Standby].map(|role| tenures.count_after(stable_at, &task, role));
                require(found == [1, standbys], &format!("{task:?} has {found:?} active and standby owners"))?;
            }
        }
        Ok(())
    }

    async fn read(&self, topic: &str, partitions: i32) -> Result<BTreeMap<Position, Record>, String> {
        let attempt = async |client: Client| {
            let mut records = BTreeMap::new();
            for (partition, end) in ends(&client, topic, partitions).await? {
                let mut fetcher = Fetcher::new(client.clone(), FetcherConfig::default());
                fetcher.seek(topic, partition.1, 0);
                while fetcher.positions()[&partition] < end {
                    let fetched = fetcher.poll().await?.into_iter().flat_map(|fetched| fetched.records);
                    records.extend(fetched.map(|record| ((partition.1, record.offset.0), record)));
                }
            }
            Attempt::Ok(records)
        };
        persist(&self.context, "a topic is read", attempt).await
    }

    async fn create_topic(&self, name: &str, partitions: i32, configs: Vec<(String, String)>) -> Result<(), String> {
        create_topic(&self.context, TopicSpec { name: name.to_owned(), partitions, replicas: 3, configs }).await
    }

    async fn configure(&self, group: &str, changes: &[ConfigUpdate]) -> Result<(), String> {
        let group = Resource::Group(group.to_owned());
        let attempt = async |client: Client| Attempt::Ok(client.alter_configs(&group, changes, false).await?);
        persist(&self.context, "a group takes its settings", attempt).await
    }
}

/// Writes to the input until the run is calm. The audit reads which batches were stored.
async fn produce(context: Context, board: Rc<GroupsBoard>) {
    let mut client = connect(&context);
    while board.phase.get() != Phase::Calm {
        let partition = rt::random_below(PARTITIONS as u64) as i32;
        if let Err(error) = promptly(write_batch(&client, &board, partition)).await {
            tracing::info!(%error, "a batch has failed");
            client = connect(&context);
        }
        pause(300).await;
    }
}

/// Writes a few records, of which some lack a key, a value or headers.
async fn write_batch(client: &Client, board: &GroupsBoard, partition: i32) -> Attempt<()> {
    let part = || (rt::random_below(6) > 0).then(|| rt::random_u64().to_be_bytes().repeat(*any(&[0, 1, 2, 20])));
    let (mut builder, count) = (BatchBuilder::new().codec(*any(&[Codec::None, Codec::Lz4])), *any(&[1, 2, 6]));
    for _ in 0..count {
        let (key, value, first, second) = (part(), part(), part(), part());
        let headers = [(&b"trace"[..], first.as_deref()), (&b"trace"[..], second.as_deref())];
        builder.push(rt::unix_ms(), key.as_deref(), value.as_deref(), &headers[..rt::random_below(3) as usize]);
    }
    client.produce(JOBS, partition, builder.build(), Acks::All).await?;
    board.stored.update(|stored| stored + count);
    Ok(())
}

/// Fails unless the share group starts at the end of each partition.
async fn require_finished(client: &Client) -> Attempt<()> {
    let offsets = client.share_offsets(WORKERS).await?;
    let starts: BTreeMap<_, _> = offsets.into_iter().map(|(partition, offset)| (partition, offset.start)).collect();
    let ends = ends(client, JOBS, PARTITIONS).await?;
    require(starts == ends, &format!("it starts at {starts:?}, and the ends are {ends:?}"))
}

fn set(name: &str, value: impl ToString) -> ConfigUpdate {
    ConfigUpdate::Set(name.to_owned(), value.to_string())
}
