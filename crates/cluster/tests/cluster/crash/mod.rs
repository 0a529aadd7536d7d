//! Tests the path from produce to recovery on the simulated machine. Idempotent producers write
//! through the cluster to partitions on several shards, the power fails at a random step, and the
//! broker restarts with another number of shards. Each acknowledged record must then exist exactly
//! once, in order, at its offset, with its content. Topics with write caching may lose the end of
//! their logs up to a bound, and nothing else: see [`caching`].

#![allow(clippy::unwrap_used, reason = "a test")]

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_cluster::controller::command::Command;
use ailurus_cluster::controller::topics::NewTopic;
use ailurus_cluster::{ClusterOptions, ClusterShard, node};
use ailurus_model::{Acks, Offset, PartitionId, TopicIdPartition};
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{AppendOutcome, IsolationLevel, Partition};
use ailurus_record::{BatchBuilder, Limits, records, verify};
use ailurus_replica::AckOutcome;
use ailurus_rt::sim::{Dice, Outcome, Sim, SimConfig, seeds};
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_settings::{BrokerSettings, Layer};
use ailurus_storage::StorageConfig;
use bytes::Bytes;

mod caching;

const PARTITIONS: i32 = 5;
const PRODUCERS: i64 = 4;
const LIVES: u64 = 4;
/// Approximate number of steps in a run without a crash.
const STEPS: u64 = 6_000;

/// Knowledge of the clients, which survives every crash.
#[derive(Default)]
struct World {
    /// Acknowledged batches by partition: offset of the first record, producer, first sequence
    /// number, number of records.
    acked: BTreeMap<i32, Vec<(i64, i64, i32, i32)>>,
    /// The unacknowledged batch of each producer and partition. It is sent again unchanged.
    pending: BTreeMap<(i64, i32), (i32, i32)>,
    /// The next sequence number of each producer and partition.
    next: BTreeMap<(i64, i32), i32>,
}

type Shared = Rc<RefCell<World>>;

fn value(producer: i64, sequence: i32) -> Vec<u8> {
    // Sizes range from a few bytes to more than one chunk of the tail, so that crashes tear records
    // at every position.
    let length = 10 + (producer as usize * 7919 + sequence as usize * 104_729) % 700;
    let mut value = format!("{producer}:{sequence}:").into_bytes();
    value.resize(length.max(value.len()), b'x');
    value
}

fn batch(producer: i64, first: i32, count: i32) -> Bytes {
    let mut builder = BatchBuilder::new().producer(producer, 0, first);
    for sequence in first..first + count {
        builder.push(i64::from(sequence), Some(b"k"), Some(&value(producer, sequence)), &[]);
    }
    builder.build()
}

async fn boot() -> Sharded<ClusterShard> {
    rt::fs::create_dir_all("/data".as_ref()).await.unwrap();
    let mut settings = BrokerSettings::default();
    settings.set(Layer::Flags, "log.segment.bytes", "20000").unwrap();
    // The records have timestamps of 1970, so retention by time would delete them.
    settings.set(Layer::Flags, "log.retention.ms", "-1").unwrap();
    let storage = StorageConfig::tiny("/data");
    let cluster = node::start(ClusterOptions {
        tiering: None,
        keeps_tiered_records: false,
        release: Default::default(),
        settings: Arc::new(settings),
        storage,
        limits: Default::default(),
        peering: None,
        endpoints: vec![],
    })
    .await
    .unwrap();
    let local = cluster.local();
    if local.state().topic("t").is_none() {
        let topic = NewTopic { name: "t".into(), partitions: Some(PARTITIONS), ..NewTopic::default() };
        local.submit(Command::CreateTopics(vec![topic])).await.unwrap();
    }
    assert!(local.until_led("t", Duration::from_secs(60)).await, "every partition is led again");
    cluster
}

fn target(cluster: &ClusterShard, topic: &str, partition: i32) -> TopicIdPartition {
    cluster.state().topic(topic).unwrap().partition(PartitionId(partition))
}

/// Runs `ask` on the shard that owns the partition.
async fn at_owner<R: Send + 'static, F: Future<Output = R> + 'static>(
    cluster: Sharded<ClusterShard>,
    topic: &str,
    partition: i32,
    ask: impl FnOnce(Rc<Partition>) -> F + Send + 'static,
) -> R {
    let local = cluster.local();
    let target = target(&local, topic, partition);
    let owner = local.shard_of(target).unwrap();
    let ask = move |owner: Rc<ClusterShard>| async move { ask(owner.partition(target).unwrap()).await };
    cluster.on_async(owner, Lane::Kafka, ask).await
}

/// Sends one batch. Returns the offset of its first record, or `None` if it was not acknowledged.
async fn produce(cluster: Sharded<ClusterShard>, topic: &str, partition: i32, bytes: Bytes) -> Option<i64> {
    at_owner(cluster, topic, partition, move |partition| async move {
        let batch = verify(bytes, &Limits::PRODUCE).unwrap();
        match partition.append(&batch, AppendAuthor::Client, rt::unix_ms()) {
            AppendOutcome::Appended(appended) | AppendOutcome::Duplicate(appended) => {
                let outcome = partition.until_acked(appended.receipt, Acks::All).await;
                (outcome == AckOutcome::Acked).then_some(appended.receipt.base.0)
            }
            AppendOutcome::Refused(refusal) => panic!("refused: {refusal:?}"),
        }
    })
    .await
}

async fn producer(cluster: Sharded<ClusterShard>, world: Shared, id: i64, batches: u32) {
    for _ in 0..batches {
        let partition = rt::random_below(PARTITIONS as u64) as i32;
        let key = (id, partition);
        let (first, count) = {
            let mut world = world.borrow_mut();
            let next = *world.next.entry(key).or_default();
            *world.pending.entry(key).or_insert((next, 1 + rt::random_below(3) as i32))
        };
        let Some(base) = produce(cluster, "t", partition, batch(id, first, count)).await else { return };
        let mut world = world.borrow_mut();
        world.pending.remove(&key);
        world.next.insert(key, first + count);
        world.acked.entry(partition).or_default().push((base, id, first, count));
    }
}

/// Returns the offset and value of each record in a partition.
async fn read_all(cluster: Sharded<ClusterShard>, topic: &str, partition: i32) -> Vec<(i64, Bytes)> {
    at_owner(cluster, topic, partition, |partition| async move {
        let mut found = Vec::new();
        let mut next = partition.log_start();
        while Some(next) < partition.high_watermark() {
            let read =
                partition.read(next, IsolationLevel::ReadUncommitted, 3000, true).await.unwrap().ready().unwrap();
            for batch in read.batches {
                for record in records(&batch, &Limits::STORED).unwrap() {
                    let record = record.unwrap();
                    next = record.offset.next();
                    found.push((record.offset.0, Bytes::copy_from_slice(&record.value.unwrap())));
                }
            }
        }
        assert_eq!(Some(next), partition.high_watermark());
        found
    })
    .await
}

/// Compares the contents of the partitions with the clients' knowledge.
async fn check(cluster: Sharded<ClusterShard>, world: &Shared) {
    for partition in 0..PARTITIONS {
        let found = read_all(cluster, "t", partition).await;
        let gapless = found.iter().enumerate().all(|(place, (offset, _))| *offset == place as i64);
        assert!(gapless, "partition {partition}: offsets have a gap");
        let mut next: BTreeMap<i64, i32> = BTreeMap::new();
        for (offset, bytes) in &found {
            let text = String::from_utf8_lossy(bytes);
            let mut parts = text.split(':');
            let id: i64 = parts.next().unwrap().parse().unwrap();
            let sequence: i32 = parts.next().unwrap().parse().unwrap();
            let expected = next.entry(id).or_default();
            assert_eq!(sequence, *expected, "partition {partition} at {offset}: lost or doubled");
            assert_eq!(bytes[..], value(id, sequence)[..], "partition {partition} at {offset}: other content");
            *expected += 1;
        }
        let acked = world.borrow().acked.get(&partition).cloned().unwrap_or_default();
        for (base, id, first, count) in &acked {
            for step in 0..*count {
                let (_, bytes) = found.get((base + i64::from(step)) as usize).unwrap_or_else(|| {
                    panic!("partition {partition}: acknowledged offset {base} is gone, {} are there", found.len())
                });
                assert_eq!(bytes[..], value(*id, first + step)[..], "partition {partition} at {base}");
            }
        }
        assert!(at_owner(cluster, "t", partition, |p| async move { p.log_start() }).await == Offset::ZERO);
    }
}

async fn life(world: Shared) {
    let cluster = boot().await;
    check(cluster, &world).await;
    let producers = (0..PRODUCERS).map(|id| rt::spawn(rt::TaskClass::Kafka, producer(cluster, world.clone(), id, 40)));
    for producer in producers.collect::<Vec<_>>() {
        producer.await;
    }
    check(cluster, &world).await;
    node::stop(cluster).await;
}

fn lives(seed: u64, bug: Option<&'static str>) {
    let world = Shared::default();
    let mut dice = Dice::new(seed);
    let mut sim = Sim::new(seed, SimConfig { shards: 1 + dice.below(4) as u16, ..SimConfig::default() });
    bug.into_iter().for_each(|bug| sim.plant(bug));
    for number in 0..LIVES {
        if number + 1 < LIVES {
            sim.crash_after(200 + dice.below(STEPS));
        }
        let in_life = world.clone();
        match sim.run(move || life(in_life)) {
            Outcome::Finished(()) | Outcome::Crashed => {}
            other => panic!("run {number} ended unexpectedly: {other:?}"),
        }
        sim.set_shards(1 + dice.below(4) as u16);
    }
    let acked: usize = world.borrow().acked.values().map(Vec::len).sum();
    assert!(acked >= 4 * 40, "the last run ended without a crash");
}

#[test]
fn acknowledged_changes_survive_every_crash() {
    for seed in seeds(30) {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| lives(seed, None))) {
            eprintln!("seed {seed}");
            std::panic::resume_unwind(panic);
        }
    }
}

/// Checks that the test above detects missing flushes.
#[test]
fn a_missing_flush_is_detected() {
    let bug = Some("omit every flush of the journal");
    let noticed = (0..16).filter(|seed| catch_unwind(AssertUnwindSafe(|| lives(*seed, bug))).is_err()).count();
    assert!(noticed > 8, "only {noticed} of 16 seeds noticed that nothing is flushed");
}
