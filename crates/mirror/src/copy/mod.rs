//! Copies the records of the mirrored partitions that a shard leads.
//!
//! Reading order: this file; `shared`: the state of one mirror on the shard; `leaders`: the
//! metadata of the source; `fetcher`, with `session`, `admission` and `bandwidth`: the requests to
//! one of its brokers; `partition`, with `batches` and `progress`: the answers; `gaps` and
//! `markers`, with `reader`: what the source has removed before it was copied.

pub(crate) mod admission;
pub(crate) mod bandwidth;
pub(crate) mod batches;
mod fetcher;
mod gaps;
mod leaders;
mod markers;
mod partition;
mod progress;
mod reader;
mod session;
mod shared;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_base::sync::{Notify, Semaphore};
use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::mirrors::{MirrorDefinition, MirrorId, MirrorLink, SourceAccess};
use ailurus_model::TopicIdPartition;
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, TaskClass};

use crate::source::supplies::SourceSupplies;
use bandwidth::BandwidthGate;
pub(crate) use partition::PartitionCopy;
pub(crate) use progress::SAMPLE_INTERVAL;
pub(crate) use shared::CopiedBytes;
use shared::ShardCopies;

/// A mirrored partition that this shard leads, with the name of its topic.
pub(crate) type LedPartition = (Rc<Partition>, Rc<str>, MirrorLink);

/// The copies of all mirrors on one shard.
#[derive(Default)]
pub(crate) struct Copiers {
    by_mirror: BTreeMap<MirrorId, MirrorCopier>,
    fetchers: Rc<Cell<u64>>,
    totals: Rc<RefCell<CopiedBytes>>,
}

/// The copies of one mirror on one shard.
struct MirrorCopier {
    shared: Rc<ShardCopies>,
    /// The task, with the source and the pause for which it was started.
    running: Option<(SourceAccess, bool, rt::Task<()>)>,
}

impl Copiers {
    /// Copies exactly the partitions in `led`. `gate` returns the limit of a mirror.
    pub(crate) fn reconcile(
        &mut self,
        cluster: &Rc<ClusterShard>,
        mut led: BTreeMap<MirrorId, Vec<LedPartition>>,
        large_permit: &Rc<Semaphore>,
        supplies: &Rc<SourceSupplies>,
        gate: impl Fn(MirrorId) -> BandwidthGate,
    ) {
        let state = cluster.state();
        self.by_mirror.retain(|id, _| led.contains_key(id));
        self.totals.borrow_mut().retain(|name, _| state.mirrors().named(name).is_some());
        for (id, mirror) in state.mirrors().iter() {
            self.totals.borrow_mut().entry(mirror.definition.name.clone()).or_default();
            let Some(partitions) = led.remove(&id) else { continue };
            let shared = || ShardCopies {
                cluster: cluster.clone(),
                mirror: mirror.definition.name.clone(),
                gate: gate(id),
                partitions: RefCell::default(),
                version: Cell::new(0),
                changed: Notify::new(),
                is_stale: Cell::new(false),
                bytes_per_second: Cell::new(0),
                fetchers: self.fetchers.clone(),
                large_permit: large_permit.clone(),
                supplies: supplies.clone(),
                totals: self.totals.clone(),
            };
            let copier =
                self.by_mirror.entry(id).or_insert_with(|| MirrorCopier { shared: Rc::new(shared()), running: None });
            copier.set_partitions(partitions);
            copier.apply(&mirror.definition);
        }
    }

    /// Returns the copy of a partition.
    pub(crate) fn get(&self, mirror: MirrorId, partition: TopicIdPartition) -> Option<Rc<PartitionCopy>> {
        self.by_mirror.get(&mirror)?.shared.partitions.borrow().get(&partition).cloned()
    }

    /// Returns all copies.
    pub(crate) fn all(&self) -> Vec<Rc<PartitionCopy>> {
        self.by_mirror.values().flat_map(|copier| copier.shared.all()).collect()
    }

    /// Returns the bytes that this shard has copied.
    pub(crate) fn totals(&self) -> CopiedBytes {
        self.totals.borrow().clone()
    }

    /// Returns the tasks, and forgets all copies.
    pub(crate) fn take_tasks(&mut self) -> Vec<rt::Task<()>> {
        std::mem::take(&mut self.by_mirror).into_values().filter_map(|copier| Some(copier.running?.2)).collect()
    }
}

impl MirrorCopier {
    fn set_partitions(&self, led: Vec<LedPartition>) {
        let mut before = self.shared.partitions.take();
        let (count, mut kept) = (before.len(), 0);
        let copy = |(partition, topic, link): LedPartition| {
            let id = partition.id();
            let known = before.remove(&id).filter(|copy| copy.serves(&partition, link)).inspect(|_| kept += 1);
            (id, known.unwrap_or_else(|| PartitionCopy::new(partition, (*topic).into(), link)))
        };
        let partitions: BTreeMap<_, _> = led.into_iter().map(copy).collect();
        partitions.values().for_each(|copy| copy.on_tick(&self.shared.cluster));
        let (has_new, has_lost) = (partitions.len() > kept, count > kept);
        self.shared.partitions.replace(partitions);
        if has_new || has_lost {
            self.shared.note_change();
            self.shared.note_stale();
        }
    }

    fn apply(&mut self, MirrorDefinition { source, is_paused, bytes_per_second, .. }: &MirrorDefinition) {
        let has_new_limit = self.shared.bytes_per_second.replace(*bytes_per_second) != *bytes_per_second;
        // A new limit also ends the waits for the old one.
        if has_new_limit || !self.running.as_ref().is_some_and(|it| (&it.0, it.1) == (source, *is_paused)) {
            let task = rt::spawn(TaskClass::Cluster, leaders::run(self.shared.clone(), source.clone(), *is_paused));
            self.running = Some((source.clone(), *is_paused, task));
        }
    }
}
