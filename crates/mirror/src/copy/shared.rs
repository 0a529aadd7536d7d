//! The state that the tasks of one mirror share on one shard.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_base::sync::{Notify, Semaphore};
use ailurus_cluster::ClusterShard;
use ailurus_model::TopicIdPartition;
use ailurus_rt as rt;

use super::bandwidth::BandwidthGate;
use super::partition::PartitionCopy;
use crate::source::supplies::SourceSupplies;

/// By default, a shard requests its part of `memory.bytes` divided by this number at a time.
const FETCH_PART: u64 = 32;
/// The bounds of that default in bytes.
const FETCH_BYTES: (u64, u64) = (1 << 20, 32 << 20);
/// With a limit, a fetch requests the bytes of one second divided by this number.
const FETCHES_PER_SECOND: u64 = 8;
/// The least that a fetch requests, in bytes.
const FETCH_BYTES_MIN: u64 = 1 << 10;

/// The partitions of one mirror that one shard leads.
pub(crate) struct ShardCopies {
    pub(super) cluster: Rc<ClusterShard>,
    pub(super) mirror: String,
    pub(super) supplies: Rc<SourceSupplies>,
    pub(super) gate: BandwidthGate,
    pub(super) partitions: RefCell<BTreeMap<TopicIdPartition, Rc<PartitionCopy>>>,
    /// Rises when the partitions or their leaders in the source change.
    pub(super) version: Cell<u64>,
    /// Notified when `version` has risen, or `is_stale` is set.
    pub(super) changed: Notify,
    /// Whether the metadata of the source should be requested again soon.
    pub(super) is_stale: Cell<bool>,
    pub(super) bytes_per_second: Cell<u64>,
    /// The number of fetchers of all mirrors on this shard.
    pub(super) fetchers: Rc<Cell<u64>>,
    /// The shard's permit for a large response; see [`super::admission`].
    pub(super) large_permit: Rc<Semaphore>,
    /// The bytes that were copied since the broker started.
    pub(super) totals: Rc<RefCell<CopiedBytes>>,
}

/// The bytes that a shard has copied, by the name of the mirror.
pub(crate) type CopiedBytes = BTreeMap<String, u64>;

impl ShardCopies {
    pub(super) fn all(&self) -> Vec<Rc<PartitionCopy>> {
        self.partitions.borrow().values().cloned().collect()
    }

    pub(super) fn note_change(&self) {
        self.version.update(|version| version + 1);
        self.changed.notify_all();
    }

    pub(super) fn note_stale(&self) {
        if !self.is_stale.replace(true) {
            self.changed.notify_all();
        }
    }

    pub(super) fn count(&self, bytes: u64) {
        if let Some(total) = self.totals.borrow_mut().get_mut(&self.mirror) {
            *total += bytes;
        }
    }

    /// Returns the size in bytes that one fetch requests.
    pub(super) fn fetch_bytes(&self) -> i32 {
        let settings = self.cluster.settings();
        let of_memory = settings.memory_bytes.map_or(u64::MAX, |bytes| bytes as u64) / u64::from(rt::shard_count());
        let default = (of_memory / FETCH_PART).clamp(FETCH_BYTES.0, FETCH_BYTES.1);
        let share = settings.mirror_fetch_bytes.map_or(default, |bytes| bytes as u64) / self.fetchers.get().max(1);
        let rate = self.bytes_per_second.get();
        let allowed = (rate > 0).then_some(rate / FETCHES_PER_SECOND);
        allowed.map_or(share, |allowed| allowed.min(share)).max(FETCH_BYTES_MIN) as i32
    }
}
