//! The clients of one log during an attack. They use any replica that believes that it leads.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use ailurus_model::{Acks, Offset};
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{AppendOutcome, AppendRefusal, Partition, Waiter};
use ailurus_replica::{AckOutcome, ReplicaRole};
use ailurus_rt as rt;
use ailurus_rt::sim::Dice;

use super::cluster::{Cluster, MS, Pending, SECOND};
use super::history::History;
use super::records::{Batch, Content, Record};

/// Batches that a producer sends without waiting.
const IN_FLIGHT_MAX: usize = 4;

/// An idempotent producer.
#[derive(Default)]
struct Producer {
    next_sequence: i32,
    unacked: VecDeque<Batch>,
    /// The time limit of the current request, and the offsets of the batches that it has stored.
    request: Option<(rt::Instant, Pending<Vec<Offset>>)>,
}

/// The clients of one log.
pub(crate) struct Workload {
    log: usize,
    producers: [Producer; 3],
    record_count: u64,
    pub(crate) history: Rc<RefCell<History>>,
}

impl Workload {
    pub(crate) fn new(log: usize) -> Workload {
        Workload { log, producers: Default::default(), record_count: 0, history: Rc::default() }
    }

    /// Gives a producer another batch. Each key is used for a short time only, so that no later
    /// record hides a deleted key that returns.
    pub(crate) fn add_batch(&mut self, dice: &mut Dice) {
        // The last producer is mostly silent, so its state must survive copies.
        let id = dice.below(21) as usize / 10;
        let producer = &mut self.producers[id];
        if producer.unacked.len() < IN_FLIGHT_MAX {
            let numbers = self.record_count..self.record_count + 1 + dice.below(3);
            self.record_count = numbers.end;
            let record =
                |number| Record { key: number / 4 + dice.below(8), value: (dice.below(3) > 0).then_some(number) };
            let records: Vec<Record> = numbers.map(record).collect();
            let (first, value_bytes) = (producer.next_sequence, if dice.below(30) == 0 { 1600 } else { 120 });
            producer.next_sequence += records.len() as i32;
            producer.unacked.push_back(Batch { producer: Some((id as i64, first)), records, value_bytes });
        }
    }

    /// Takes acknowledgements, and sends the batches without one. Returns whether none is left.
    pub(crate) fn produce(&mut self, cluster: &mut Cluster, dice: &mut Dice) -> bool {
        let (now, leader) = (cluster.world.now(), self.any_leader(cluster, dice));
        for producer in &mut self.producers {
            let answer = producer.request.as_ref().and_then(|(_, pending)| pending.take());
            producer.request.take_if(|(limit, _)| answer.is_some() || *limit <= now);
            // Some answers are lost, so that batches are repeated.
            for base in answer.filter(|_| dice.below(8) > 0).unwrap_or_default() {
                let batch = producer.unacked.pop_front().unwrap();
                if cluster.setup.log.write_caching.is_none() {
                    self.history.borrow_mut().on_acked(base, &batch);
                }
            }
            if let Some(leader) = leader.filter(|_| producer.request.is_none() && !producer.unacked.is_empty()) {
                let batches = producer.unacked.clone();
                let pending = cluster
                    .spawn(leader, self.log, async move |partition| send(&partition, batches, now + SECOND).await);
                producer.request = Some((now + SECOND, pending));
            }
        }
        self.producers.iter().all(|producer| producer.unacked.is_empty())
    }

    fn any_leader(&self, cluster: &Cluster, dice: &mut Dice) -> Option<usize> {
        let leaders = cluster.replicas(self.log).filter(|(_, replica)| replica.role() == ReplicaRole::Leader);
        leaders.map(|(node, _)| node).min_by_key(|_| dice.below(100))
    }

    /// Reads the log of a broker, which also finds damage.
    pub(crate) fn read(&self, cluster: &mut Cluster, node: usize) {
        let history = self.history.clone();
        cluster.spawn(node, self.log, async move |partition| {
            let content = Content::read(&partition).await;
            history.borrow_mut().reads.extend(content);
        });
    }

    /// Checks that a read barrier includes all records that were acknowledged before it.
    pub(crate) fn read_barrier(&self, cluster: &mut Cluster, dice: &mut Dice) {
        let (Some(leader), acked) = (self.any_leader(cluster, dice), self.history.borrow().acked_end()) else { return };
        cluster.spawn(leader, self.log, async move |partition| {
            if let Ok(end) = partition.replica().read_barrier().await {
                assert!(end.0 >= acked, "a read barrier at {end} misses the records before {acked}");
            }
        });
    }

    /// Checks that a task that waits for records is notified of a commit.
    pub(crate) fn watch(&self, cluster: &mut Cluster, node: usize) {
        cluster.spawn(node, self.log, async |partition| {
            let (end, waiter) = (partition.replica().committed_end(), Waiter::new());
            let _registration = partition.register(&waiter);
            rt::sleep(20 * MS).await;
            if partition.replica().committed_end() > end {
                assert!(rt::timeout(MS, waiter.notified()).await.is_ok(), "a commit has notified no task");
            }
        });
    }

    pub(crate) fn delete_records(&self, cluster: &mut Cluster, dice: &mut Dice) {
        let Some(leader) = self.any_leader(cluster, dice) else { return };
        let (history, kept) = (self.history.clone(), dice.below(8).pow(2) as i64);
        cluster.spawn(leader, self.log, async move |partition| {
            let offset = (partition.high_watermark()?.0 - kept).max(0);
            let raise = |start: &mut i64| *start = offset.max(*start);
            raise(&mut history.borrow_mut().start_requested);
            partition.records_deleted(partition.delete_records(Offset(offset)).ok()?).await.ok()?;
            raise(&mut history.borrow_mut().start_acked);
            Some(())
        });
    }
}

/// Appends batches unless `limit` has passed. Returns the offsets of those that are acknowledged.
async fn send(partition: &Partition, batches: VecDeque<Batch>, limit: rt::Instant) -> Vec<Offset> {
    let append = |batch: &Batch| match partition.append(&batch.build(), AppendAuthor::Client, rt::unix_ms()) {
        AppendOutcome::Appended(appended) | AppendOutcome::Duplicate(appended) => Some(appended.receipt),
        AppendOutcome::Refused(refusal) => {
            // A former leader may lack earlier batches, but none may forget recent ones.
            let is_forgotten = matches!(refusal, AppendRefusal::OutOfOrderSequence { expected, got } if expected > got);
            assert!(!is_forgotten, "a repeated batch is not recognized: {refusal:?}");
            None
        }
    };
    let receipts: Vec<_> = batches.iter().take_while(|_| rt::now() < limit).map_while(append).collect();
    let mut offsets = Vec::new();
    for receipt in receipts {
        if partition.until_acked(receipt, Acks::All).await != AckOutcome::Acked {
            break;
        }
        offsets.push(receipt.base);
    }
    offsets
}
