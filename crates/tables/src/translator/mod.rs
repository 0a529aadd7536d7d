//! The work of one shard for the table of one topic: it translates the partitions that the shard
//! leads, and holds the records of all its replicas until the table has them.
//!
//! A translator has no progress of its own. Each answer of the committer says where to continue.
//!
//! `replica` has the state of one replica, and `hold` its bound on retention. A `pass` gets batches
//! from `reading`, and rows from `conversion`. `tombstones` checks the ranges of a backfill.

mod conversion;
mod hold;
mod pass;
mod reading;
mod replica;
mod tombstones;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::shard::status::Presence;
use ailurus_model::{PartitionId, TopicId};
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, Instant};

use self::pass::{TranslatedFiles, TranslationPass};
use self::replica::TableReplica;
use crate::convert::schemas::RecordSchemas;
use crate::messages::{LedOffsets, SendReport, TableShapes, TranslatorReport};
use crate::table::TableResources;

/// The first pause while the committer takes no files. It doubles up to the limit.
const PAUSE_MIN: Duration = Duration::from_millis(20);
/// The time for which records wait on a nearly full disk. A working table usually needs less.
const NEARLY_FULL_HOLD_MAX: Duration = Duration::from_secs(30);

/// The replicas of one topic on one shard.
pub(crate) struct Translator {
    cluster: Rc<ClusterShard>,
    topic: TopicId,
    replicas: RefCell<BTreeMap<PartitionId, Rc<TableReplica>>>,
}

/// The state of a translator's task.
struct TranslatorTask {
    translator: Rc<Translator>,
    resources: TableResources,
    schemas: RecordSchemas,
    send: SendReport,
    shapes: Option<Arc<TableShapes>>,
    /// The result of the last pass, until the committer has answered a report with it.
    unsent: TranslatedFiles,
    /// The partition with which the next pass begins, so that a busy one starves no other.
    first: PartitionId,
    reported_at: Instant,
}

impl Translator {
    pub(crate) fn new(cluster: Rc<ClusterShard>, topic: TopicId) -> Rc<Self> {
        Rc::new(Translator { cluster, topic, replicas: RefCell::default() })
    }

    /// Replaces the replicas, and releases the records that need not wait any longer. This does not
    /// depend on the task, which may wait for a store that is down.
    pub(crate) fn reconcile(&self, partitions: Vec<Rc<Partition>>) {
        let (cluster, mut known) = (&self.cluster, self.replicas.take());
        let is_full = |broker| cluster.broker_status(broker).is_some_and(|it| it.presence == Presence::DiskFull);
        let hold_max = if cluster.storage().is_nearly_full() { NEARLY_FULL_HOLD_MAX } else { Duration::MAX };
        for partition in partitions {
            let id = partition.id();
            let same = known.remove(&id.partition).filter(|it| Rc::ptr_eq(&it.partition, &partition));
            let replica = same.unwrap_or_else(|| TableReplica::new(partition));
            let is_any_full = cluster.state().partition(id).is_some_and(|placed| placed.brokers().any(is_full));
            replica.release(if is_any_full || cluster.storage().is_full() { Duration::ZERO } else { hold_max });
            self.replicas.borrow_mut().insert(id.partition, replica);
        }
    }

    /// Returns the partitions that this shard leads, with the gravest of their faults.
    pub(crate) fn led(&self) -> Vec<LedOffsets> {
        let mut led = Vec::from_iter(self.replicas.borrow().values().filter_map(|replica| replica.led()));
        led.sort_by_key(|it| (!it.is_diverged, it.fault.is_none()));
        led.iter_mut().skip(1).for_each(|it| it.fault = None);
        led
    }

    /// Translates until it is dropped.
    pub(crate) async fn run(self: Rc<Self>, resources: TableResources, schemas: RecordSchemas, send: SendReport) {
        let (shapes, unsent, first, reported_at) = (None, TranslatedFiles::default(), PartitionId(0), rt::now());
        let mut task =
            TranslatorTask { translator: self, resources, schemas, send, shapes, unsent, first, reported_at };
        loop {
            task.catch_up().await;
            task.until_due().await;
        }
    }

    fn replicas(&self) -> Vec<Rc<TableReplica>> {
        self.replicas.borrow().values().cloned().collect()
    }

    /// Returns the time until the next pass. All shards begin theirs together, so that one commit
    /// takes all their files. A quarter of the lag remains for the pass and the commit.
    fn time_to_pass(&self) -> Option<Duration> {
        let lag_ms = self.replicas.borrow().values().next()?.partition.config().iceberg_target_lag_ms;
        let (period_ms, phase_ms) = (lag_ms / 4 * 3, i64::from(self.topic.0 as u32));
        Some(Duration::from_millis((period_ms - (rt::unix_ms() + phase_ms).rem_euclid(period_ms)).unsigned_abs()))
    }
}

impl TranslatorTask {
    /// Delivers files until a pass has reached the end of all partitions.
    async fn catch_up(&mut self) {
        let (mut pause, mut is_done) = (PAUSE_MIN, false);
        loop {
            if let Some((replicas, wants_files)) = self.report().await {
                if is_done {
                    return;
                }
                let verified = self.verified(replicas).await;
                if wants_files {
                    is_done = self.translate(&verified).await;
                }
                if is_done || self.unsent.delivery.is_some() {
                    pause = PAUSE_MIN;
                    continue;
                }
            }
            rt::sleep(pause).await;
            pause = (2 * pause).min(self.resources.limits.pause_max);
        }
    }

    /// Waits for the time of a pass. While the tables have all records, only a few passes run. They
    /// find out whether a table was rolled back or dropped.
    async fn until_due(&self) {
        let limits = &self.resources.limits;
        loop {
            // A long wait is divided, because the lag setting may change.
            let wait = self.translator.time_to_pass().filter(|wait| *wait <= limits.pause_max);
            rt::sleep(wait.unwrap_or(limits.pause_max)).await;
            let is_idle = self.translator.replicas.borrow().values().all(|replica| replica.is_covered());
            let is_due = if is_idle { self.reported_at.elapsed() >= limits.idle_interval } else { wait.is_some() };
            if is_due {
                return;
            }
        }
    }

    /// Reports to the committer. Returns the replicas whose positions it has named, and whether it
    /// wants files.
    async fn report(&mut self) -> Option<(Vec<Rc<TableReplica>>, bool)> {
        let replicas = self.translator.replicas();
        let report = TranslatorReport {
            replicas: replicas.iter().map(|replica| replica.partition.id().partition).collect(),
            led: self.translator.led(),
            shapes_id: self.shapes.as_ref().map(|shapes| shapes.id.clone()),
            delivery: self.unsent.delivery.clone(),
            wanted_columns: self.unsent.wanted_columns.clone(),
        };
        let plan = (self.send)(report).await.filter(|plan| plan.partitions.len() == replicas.len())?;
        (self.unsent, self.reported_at) = (TranslatedFiles::default(), rt::now());
        if let Some(shapes) = plan.shapes {
            if self.shapes.as_ref().is_some_and(|known| known.tables[0].uuid != shapes.tables[0].uuid) {
                replicas.iter().for_each(|replica| replica.begin_anew());
            }
            self.shapes = Some(shapes.into());
        }
        for (replica, (covered, position)) in replicas.iter().zip(plan.partitions) {
            replica.covered.set(covered);
            replica.position.set(position);
        }
        Some((replicas, plan.wants_files))
    }

    /// Returns the `replicas` that this shard can translate, in the order of the next pass.
    async fn verified(&self, replicas: Vec<Rc<TableReplica>>) -> Vec<Rc<TableReplica>> {
        let mut verified = Vec::new();
        for replica in replicas {
            if replica.verify().await {
                verified.push(replica);
            }
            rt::yield_if_needed().await;
        }
        verified.sort_by_key(|replica| replica.partition.id().partition < self.first);
        verified
    }

    /// Runs a pass. Returns whether it has reached the end of all `replicas` that can be read.
    async fn translate(&mut self, replicas: &[Rc<TableReplica>]) -> bool {
        let (Translator { cluster, topic, .. }, Some(shapes)) = (&*self.translator, self.shapes.clone()) else {
            return false;
        };
        let is_copy = cluster.state().topic_by_id(*topic).is_some_and(|topic| topic.mirror.is_some());
        let (resources, schemas, faults) = (&self.resources, &mut self.schemas, BTreeMap::new());
        let pass = TranslationPass { resources, schemas, shapes, is_copy, faults };
        match Box::pin(pass.run(replicas)).await {
            Ok(translated) => self.unsent = translated,
            Err(error) => {
                replicas[0].fault.replace(Some(error));
                return false;
            }
        }
        let Some(place) = self.unsent.resume_at else { return true };
        self.first = replicas[place % replicas.len()].partition.id().partition;
        false
    }
}
