//! Tests what is removed from a partition: a suffix that a newer leader replaces, and a prefix
//! whose records are deleted. A log with one replica is never truncated by itself, so the test
//! truncates it.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Acks, NodeId, Offset, OwnerEpoch, PartitionId, ReplicaId, ShardId, TopicId, TopicIdPartition};
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{AppendOutcome, AppendRefusal, IsolationLevel, Partition};
use ailurus_record::{BatchBuilder, Limits, VerifiedBatch, verify};
use ailurus_replica::{AckOutcome, Receipt};
use ailurus_rt as rt;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_settings::{BrokerSettings, TopicOverrides};
use ailurus_storage::{DataDir, LogConfig, LogId, Storage, StorageConfig, WriteCaching};

const ID: TopicIdPartition = TopicIdPartition { topic: TopicId(99), partition: PartitionId(0) };

fn batch(first: i32, count: i32) -> VerifiedBatch {
    let mut builder = BatchBuilder::new().producer(7, 0, first);
    for sequence in first..first + count {
        // Retention deletes old records at once.
        builder.push(rt::unix_ms(), None, Some(format!("record {sequence}").as_bytes()), &[]);
    }
    verify(builder.build(), &Limits::PRODUCE).unwrap()
}

fn appended(partition: &Partition, batch: &VerifiedBatch) -> Receipt {
    match partition.append(batch, AppendAuthor::Client, rt::unix_ms()) {
        AppendOutcome::Appended(appended) => appended.receipt,
        other => panic!("{other:?}"),
    }
}

async fn open() -> (Rc<Storage>, Rc<Partition>) {
    let config = StorageConfig::tiny("/data");
    rt::fs::create_dir_all("/data".as_ref()).await.unwrap();
    std::mem::forget(DataDir::open(&config, 1).await.unwrap());
    let (storage, mut logs) = Storage::open(config, ShardId(0)).await.unwrap();
    let id = LogId { replica: ReplicaId(50), topic: ID, owner_epoch: OwnerEpoch(0) };
    let log = match logs.pop() {
        Some(log) => log,
        None => storage.create_log(id, LogConfig::default()).await.unwrap(),
    };
    let topic = Rc::new(TopicOverrides::default().config(&BrokerSettings::default()));
    let partition = Partition::open_alone(log, NodeId(1), topic).await.unwrap();
    partition.lead().await.unwrap();
    (storage, partition)
}

/// Truncates the log at `to`, as a newer leader would request it, and leads again.
async fn truncate(partition: &Partition, to: Offset) {
    partition.resign();
    let to = partition.replica().log().index_of(to);
    partition.replica().truncate_suffix(to).await.unwrap();
    partition.lead().await.unwrap();
}

async fn values(partition: &Partition) -> Vec<String> {
    let read =
        partition.read(Offset(0), IsolationLevel::ReadUncommitted, 1 << 20, true).await.unwrap().ready().unwrap();
    let records = read.batches.iter().flat_map(|batch| ailurus_record::records(batch, &Limits::STORED).unwrap());
    records.map(|record| String::from_utf8(record.unwrap().value.unwrap().to_vec()).unwrap()).collect()
}

/// A truncated batch leaves nothing behind: the task that waits for it is notified, its sequence
/// numbers and offsets are free again, and a restart gives the same state.
#[test]
fn a_truncated_suffix_restores_the_earlier_state() {
    for seed in 0..30 {
        let mut sim = Sim::new(seed, SimConfig { shards: 1, ..SimConfig::default() });
        sim.run(|| async {
            let (storage, partition) = open().await;
            let kept = appended(&partition, &batch(0, 2));
            assert_eq!(partition.until_acked(kept, Acks::All).await, AckOutcome::Acked);
            let cut = appended(&partition, &batch(2, 3));
            let waiting = partition.clone();
            let waiter = rt::spawn(rt::TaskClass::Kafka, async move { waiting.until_acked(cut, Acks::All).await });
            truncate(&partition, cut.base).await;
            assert_eq!(waiter.await, AckOutcome::Truncated);
            // The receipt of a batch that was kept is still valid.
            assert_eq!(partition.until_acked(kept, Acks::All).await, AckOutcome::Acked);
            let refused = partition.append(&batch(5, 1), AppendAuthor::Client, rt::unix_ms());
            assert!(matches!(
                refused,
                AppendOutcome::Refused(AppendRefusal::OutOfOrderSequence { expected: 2, got: 5 })
            ));
            let again = appended(&partition, &batch(2, 1));
            assert_eq!(again.base, Offset(2));
            assert_eq!(partition.until_acked(again, Acks::All).await, AckOutcome::Acked);
            assert_eq!(values(&partition).await, ["record 0", "record 1", "record 2"]);
            partition.close();
            storage.flush_all().await;
        })
        .finished();
        sim.crash();
        sim.run(|| async {
            let (_storage, partition) = open().await;
            assert_eq!(values(&partition).await, ["record 0", "record 1", "record 2"]);
            let duplicate = partition.append(&batch(2, 1), AppendAuthor::Client, rt::unix_ms());
            assert!(matches!(duplicate, AppendOutcome::Duplicate(found) if found.receipt.base == Offset(2)));
            appended(&partition, &batch(3, 1));
        })
        .finished();
    }
}

/// Clients treat refusals because of sequence numbers as final, so only the leader may send them.
#[test]
fn only_a_leader_checks_sequence_numbers() {
    let mut sim = Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() });
    sim.run(|| async {
        let (_storage, partition) = open().await;
        appended(&partition, &batch(0, 2));
        let refused_without_verdict = |batch: &VerifiedBatch| {
            let outcome = partition.append(batch, AppendAuthor::Client, rt::unix_ms());
            assert!(matches!(outcome, AppendOutcome::Refused(AppendRefusal::NotLeader)), "{outcome:?}");
        };
        partition.resign();
        for batch in [batch(0, 2), batch(2, 1), batch(7, 1)] {
            refused_without_verdict(&batch);
        }
        // A term begins, but no entry of it is committed yet.
        partition.replica().lead().unwrap();
        refused_without_verdict(&batch(0, 2));
        partition.replica().until_leader().await.unwrap();
        assert!(matches!(
            partition.append(&batch(0, 2), AppendAuthor::Client, rt::unix_ms()),
            AppendOutcome::Duplicate(_)
        ));
    })
    .finished();
}

/// With `write.caching`, records can be deleted as soon as consumers can read them. The log start
/// moves only once these records are committed.
#[test]
fn records_can_be_deleted_before_they_are_committed() {
    let mut sim = Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() });
    sim.run(|| async {
        let (_storage, partition) = open().await;
        let limits = WriteCaching { flush_after: Duration::from_secs(3600) };
        partition.replica().log().set_config(LogConfig { write_caching: Some(limits), ..LogConfig::default() });
        appended(&partition, &batch(0, 5));
        assert_eq!((partition.high_watermark(), partition.replica().committed_end()), (Some(Offset(5)), Offset(0)));
        let deletion = partition.delete_records(Offset(4)).unwrap();
        assert_eq!(partition.log_start(), Offset(0));
        assert_eq!(partition.records_deleted(deletion).await.unwrap(), Offset(4));
        assert_eq!(partition.replica().committed_end(), Offset(5));
    })
    .finished();
}

/// A second request to delete records that are already being deleted must not be answered before
/// the first deletion is durable, because the power may fail right after the answer.
#[test]
fn a_repeated_deletion_waits_until_the_first_is_durable() {
    for seed in 0..30 {
        let mut sim = Sim::new(seed, SimConfig { shards: 1, ..SimConfig::default() });
        sim.run(|| async {
            let (_storage, partition) = open().await;
            let receipt = appended(&partition, &batch(0, 5));
            assert_eq!(partition.until_acked(receipt, Acks::All).await, AckOutcome::Acked);
            let _first = partition.delete_records(Offset(3)).unwrap();
            let second = partition.delete_records(Offset(2)).unwrap();
            assert_eq!(partition.records_deleted(second).await.unwrap(), Offset(3));
        })
        .finished();
        sim.crash();
        sim.run(|| async {
            let (_storage, partition) = open().await;
            assert!(partition.log_start() >= Offset(2), "starts at {}", partition.log_start());
            let again = partition.delete_records(Offset(1)).unwrap();
            assert_eq!(partition.records_deleted(again).await.unwrap(), Offset(3), "a log start never moves back");
        })
        .finished();
    }
}

/// Tasks that wait for a commit are notified once per commit: not when its entries are only
/// written, and not by calls that change nothing.
#[test]
fn a_waiting_task_is_woken_once_per_commit() {
    let mut sim = Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() });
    sim.run(|| async {
        let (storage, partition) = open().await;
        let replica = partition.replica().clone();
        let notifications = Rc::new(std::cell::Cell::new(0));
        let counted = notifications.clone();
        let counter = rt::spawn(rt::TaskClass::Kafka, async move {
            loop {
                replica.moved().notified().await;
                counted.set(counted.get() + 1);
            }
        });
        rt::yield_now().await;
        for number in 0..10 {
            let receipt = appended(&partition, &batch(number, 1));
            assert_eq!(partition.until_acked(receipt, Acks::Leader).await, AckOutcome::Acked);
            assert_eq!(partition.until_acked(receipt, Acks::All).await, AckOutcome::Acked);
        }
        storage.flush_all().await;
        // In simulated time, so that every notification has arrived.
        rt::sleep(std::time::Duration::from_secs(1)).await;
        assert_eq!(notifications.get(), 10);
        let receipt = appended(&partition, &batch(10, 1));
        let waiting = partition.clone();
        let waiter = rt::spawn(rt::TaskClass::Kafka, async move { waiting.until_acked(receipt, Acks::Leader).await });
        rt::yield_now().await;
        partition.replica().close();
        assert_eq!(waiter.await, AckOutcome::Unknown, "the closed replica cannot report whether the batch was written");
        counter.cancel().await;
    })
    .finished();
}
