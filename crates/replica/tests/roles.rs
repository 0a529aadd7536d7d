//! Tests changes of the role, and truncations by a newer leader. A group with one member never
//! truncates its log and leads until it is closed, so the tests do both.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use ailurus_model::{
    Acks, Index, NodeId, Offset, OwnerEpoch, PartitionId, ReplicaId, ShardId, Term, TimestampType, TopicId,
    TopicIdPartition, Voter,
};
use ailurus_record::{BatchBuilder, Limits, verify};
use ailurus_replica::{
    AckOutcome, LeadError, ProgressEntry, ProgressKind, ProposeError, Receipt, Replica, ReplicaHost, ReplicaRole,
    Waiter,
};
use ailurus_rt as rt;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_storage::{DataDir, LogConfig, LogEntry, LogId, Storage, StorageConfig, WriteCaching};

const TOPIC: TopicIdPartition = TopicIdPartition { topic: TopicId(99), partition: PartitionId(0) };

/// Runs a test with a replica that was opened over a new log.
fn with_replica<F: Future<Output = ()> + 'static>(config: LogConfig, test: impl Fn(Rc<Replica>) -> F + 'static) {
    let mut sim = Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() });
    sim.run(move || async move {
        let (_dir, _storage, replica) = open(config).await;
        test(replica).await;
    })
    .finished();
}

/// Opens the replica over the log on the disk, or over a new log.
async fn open(config: LogConfig) -> (DataDir, Rc<Storage>, Rc<Replica>) {
    let storage_config = StorageConfig::tiny("/data");
    rt::fs::create_dir_all("/data".as_ref()).await.unwrap();
    let dir = DataDir::open(&storage_config, 1).await.unwrap();
    let (storage, mut logs) = Storage::open(storage_config, ShardId(0)).await.unwrap();
    let log = match logs.pop() {
        Some(log) => log,
        None => {
            let id = LogId { replica: ReplicaId(50), topic: TOPIC, owner_epoch: OwnerEpoch(1) };
            storage.create_log(id, config.clone()).await.unwrap()
        }
    };
    log.set_config(config);
    (dir, storage, ReplicaHost::isolated(NodeId(1)).open(log, &[Voter { node: NodeId(1), replica: ReplicaId(50) }]))
}

fn caching() -> LogConfig {
    let limits = WriteCaching { flush_after: Duration::from_secs(3600) };
    LogConfig { write_caching: Some(limits), ..LogConfig::default() }
}

async fn lead(replica: &Replica) -> Term {
    let term = replica.lead().unwrap();
    replica.until_leader().await.unwrap();
    term
}

/// Proposes a batch with `count` records.
fn propose(replica: &Replica, count: i64) -> Result<Receipt, ProposeError> {
    let mut builder = BatchBuilder::new();
    for _ in 0..count {
        builder.push(rt::unix_ms(), None, Some(b"value"), &[]);
    }
    let batch = verify(builder.build(), &Limits::PRODUCE).unwrap();
    let base = replica.next_offset();
    let time = batch.time(TimestampType::CreateTime, rt::unix_ms());
    let header = batch.stamped(base, replica.term(), time);
    replica.propose(base, base.plus(count - 1), LogEntry::Batch { header, bytes: batch.bytes.clone() })
}

async fn acked(replica: &Replica, receipt: Receipt) -> AckOutcome {
    replica.until_acked(receipt, Acks::All).await
}

/// Polls the future once and returns its output, if it is complete.
async fn now<T>(future: impl Future<Output = T>) -> Option<T> {
    let mut future = pin!(future);
    poll_fn(|context| match future.as_mut().poll(context) {
        Poll::Ready(output) => Poll::Ready(Some(output)),
        Poll::Pending => Poll::Ready(None),
    })
    .await
}

#[test]
fn an_open_replica_does_not_lead() {
    with_replica(LogConfig::default(), |replica| async move {
        assert_eq!((replica.role(), replica.high_watermark()), (ReplicaRole::Follower, None));
        assert!(matches!(propose(&replica, 1), Err(ProposeError::NotLeader)));
        assert_eq!(replica.log().frontiers().appended, Index(-1), "opening writes nothing");
    });
}

#[test]
fn nothing_is_served_before_an_entry_of_the_own_term_is_committed() {
    with_replica(LogConfig::default(), |replica| async move {
        lead(&replica).await;
        let first = propose(&replica, 3).unwrap();
        assert_eq!(acked(&replica, first).await, AckOutcome::Acked);
        replica.resign();
        assert_eq!((replica.role(), replica.high_watermark()), (ReplicaRole::Follower, None));
        replica.lead().unwrap();
        for _ in 0..2 {
            assert_eq!((replica.role(), replica.high_watermark()), (ReplicaRole::Elected, None));
            assert!(matches!(propose(&replica, 1), Err(ProposeError::NotLeader)));
            rt::yield_now().await;
        }
        replica.until_leader().await.unwrap();
        assert_eq!((replica.role(), replica.high_watermark()), (ReplicaRole::Leader, Some(Offset(3))));
        assert_eq!(propose(&replica, 1).unwrap().base, Offset(3));
    });
}

#[test]
fn each_leadership_has_a_later_term() {
    with_replica(LogConfig::default(), |replica| async move {
        let first = lead(&replica).await;
        replica.resign();
        let without_leader = replica.term();
        assert!(without_leader > first);
        let second = lead(&replica).await;
        assert!(second > without_leader);
        replica.resign();
        replica.resign();
        replica.lead().unwrap();
        replica.resign();
        assert!(matches!(replica.until_leader().await, Err(LeadError::Resigned)));
        assert!(lead(&replica).await > Term(second.0 + 1), "a term that was not committed is not used again");
    });
}

#[test]
fn a_receipt_is_valid_only_for_the_entry_of_its_term() {
    with_replica(LogConfig::default(), |replica| async move {
        lead(&replica).await;
        let kept = propose(&replica, 1).unwrap();
        assert_eq!(acked(&replica, kept).await, AckOutcome::Acked);
        let lost = propose(&replica, 1).unwrap();
        replica.resign();
        replica.truncate_suffix(replica.log().index_of(lost.base)).await.unwrap();
        assert_eq!(acked(&replica, lost).await, AckOutcome::Truncated);
        lead(&replica).await;
        for _ in 0..3 {
            let other = propose(&replica, 5).unwrap();
            assert_eq!(acked(&replica, other).await, AckOutcome::Acked);
        }
        assert!(replica.high_watermark().unwrap() > lost.last, "there is a committed entry at the same offset");
        for acks in [Acks::Leader, Acks::All] {
            assert_eq!(replica.until_acked(lost, acks).await, AckOutcome::Truncated);
            assert_eq!(replica.until_acked(kept, acks).await, AckOutcome::Acked);
        }
        let original = replica.receipt_of(kept.base, kept.last);
        assert_eq!(acked(&replica, original).await, AckOutcome::Acked);
    });
}

#[test]
fn waiting_tasks_are_notified_when_the_leadership_ends() {
    with_replica(LogConfig::default(), |replica| async move {
        lead(&replica).await;
        let receipt = propose(&replica, 1).unwrap();
        let wait = |acks| {
            let replica = replica.clone();
            rt::spawn(rt::TaskClass::Kafka, async move { replica.until_acked(receipt, acks).await })
        };
        let waiting = [wait(Acks::Leader), wait(Acks::All)];
        rt::yield_now().await;
        replica.resign();
        for waiting in waiting {
            assert_eq!(waiting.await, AckOutcome::Unknown);
        }
        lead(&replica).await;
        assert_eq!(acked(&replica, receipt).await, AckOutcome::Acked, "the entry was kept and is committed now");
    });
}

#[test]
fn a_waiter_is_notified_of_commits_and_of_changes_of_the_role() {
    with_replica(LogConfig::default(), |replica| async move {
        let waiter = Waiter::new();
        let _registration = replica.register(&waiter);
        assert_eq!(now(waiter.notified()).await, None);
        lead(&replica).await;
        assert_eq!(now(waiter.notified()).await, Some(()));
        let receipt = propose(&replica, 1).unwrap();
        assert_eq!(now(waiter.notified()).await, None, "the entry is not committed yet");
        assert_eq!(acked(&replica, receipt).await, AckOutcome::Acked);
        assert_eq!(now(waiter.notified()).await, Some(()));
        replica.resign();
        assert_eq!(now(waiter.notified()).await, Some(()));
    });
}

#[test]
fn a_follower_does_not_commit_by_flushing() {
    with_replica(LogConfig::default(), |replica| async move {
        lead(&replica).await;
        let committed = replica.committed_end();
        let receipt = propose(&replica, 2).unwrap();
        replica.resign();
        while replica.log().frontiers().durable < replica.log().frontiers().appended {
            replica.log().progress().notified().await;
        }
        rt::sleep(Duration::from_secs(1)).await;
        assert_eq!(replica.committed_end(), committed);
        replica.truncate_suffix(replica.log().index_of(receipt.base)).await.unwrap();
        assert_eq!(replica.next_offset(), committed);
    });
}

/// With `write.caching`, consumers may read records before they are flushed. A newer leader may not
/// have them. The log then gets shorter, and clients see a later epoch.
#[test]
fn visible_records_may_be_truncated_until_they_are_committed() {
    with_replica(caching(), |replica| async move {
        let term = lead(&replica).await;
        let cached = propose(&replica, 4).unwrap();
        assert_eq!(now(acked(&replica, cached)).await, Some(AckOutcome::Acked));
        assert_eq!((replica.high_watermark(), replica.committed_end()), (Some(Offset(4)), Offset(0)));
        replica.resign();
        replica.truncate_suffix(replica.log().index_of(Offset(0))).await.unwrap();
        assert!(lead(&replica).await > term);
        assert_eq!(replica.high_watermark(), Some(Offset(0)));
        assert_eq!(acked(&replica, cached).await, AckOutcome::Truncated);

        propose(&replica, 2).unwrap();
        replica.log().flush_soon();
        replica.until_committed(Offset(2)).await.unwrap();
        assert_eq!((replica.high_watermark(), replica.committed_end()), (Some(Offset(2)), Offset(2)));
    });
}

#[test]
fn a_power_failure_shortens_only_logs_with_write_caching() {
    for (config, records) in [(LogConfig::default(), 3), (caching(), 0)] {
        let mut sim = Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() });
        let first = config.clone();
        let before = sim.run(move || async move {
            let (_dir, _storage, replica) = open(first).await;
            let term = lead(&replica).await;
            let receipt = propose(&replica, 3).unwrap();
            assert_eq!(acked(&replica, receipt).await, AckOutcome::Acked);
            assert_eq!(replica.high_watermark(), Some(Offset(3)));
            term
        });
        let before = before.finished();
        sim.crash();
        sim.run(move || async move {
            let (_dir, _storage, replica) = open(config).await;
            assert!(lead(&replica).await > before);
            assert_eq!(replica.high_watermark(), Some(Offset(records)));
        })
        .finished();
    }
}

#[test]
#[should_panic(expected = "only a follower truncates its log")]
fn a_leader_never_truncates_its_log() {
    with_replica(LogConfig::default(), |replica| async move {
        lead(&replica).await;
        propose(&replica, 1).unwrap();
        let _never = replica.truncate_suffix(Index(1)).await;
    });
}

/// A replica that was copying its leader has the leader's latest offload, which may end after its
/// log.
#[test]
fn a_refounded_log_continues_after_its_offload() {
    for (end, expected) in [(2, 3), (900, 900)] {
        with_replica(LogConfig::default(), move |replica| async move {
            lead(&replica).await;
            propose(&replica, 3).unwrap();
            let kind = ProgressKind::Offload;
            let entry = ProgressEntry { kind, offsets: Some(Offset(0)..Offset(end)), payload: "list".into() };
            assert_eq!(acked(&replica, replica.propose_progress(entry.clone()).unwrap()).await, AckOutcome::Acked);
            replica.close();
            ailurus_replica::refound(replica.log(), NodeId(1), 1).await.unwrap();
            let own = Voter { node: NodeId(1), replica: ReplicaId(50) };
            let replica = ReplicaHost::isolated(NodeId(1)).open(replica.log().clone(), &[own]);
            lead(&replica).await;
            assert_eq!(propose(&replica, 1).unwrap().base, Offset(expected));
            assert_eq!((replica.first_offset(), replica.progress(kind).committed()), (Offset(0), Some(&entry)));
        });
    }
}

/// With too low a count, a log would be refounded again at each start, and lose its other members.
#[test]
fn a_log_counts_each_refounding_once() {
    with_replica(LogConfig::default(), |replica| async move {
        replica.close();
        let log = replica.log();
        for count in [1, 2, 5, ailurus_replica::REFOUNDINGS_MAX] {
            ailurus_replica::refound(log, NodeId(1), count).await.unwrap();
            let appended = log.frontiers().appended;
            ailurus_replica::refound(log, NodeId(1), count).await.unwrap();
            assert_eq!((ailurus_replica::refoundings(log), log.frontiers().appended), (count, appended));
        }
    });
}
