//! The state of a cluster that was restored from the object store of another one.

use std::collections::BTreeMap;

use ailurus_model::TopicIdPartition;
use serde::{Deserialize, Serialize};

/// The restore of a cluster. The first owner of a store has one with generation 0 once it has
/// brought a deleted topic back or copied a tiered partition of a mirror again, and so has a
/// read-only cluster.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct Restore {
    /// The number of owners that the store has had before this cluster.
    pub generation: u32,
    /// Whether further topics may be restored. No object is deleted meanwhile.
    pub is_open: bool,
    /// The restored partitions. While the restore is open, deleted ones stay, so that a partition
    /// that is restored again has higher terms.
    pub points: BTreeMap<TopicIdPartition, RestorePoint>,
}

/// The place of the root with which a restored partition begins. Roots are too large for the state,
/// of which each shard has a copy.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct RestorePoint {
    /// The id of the object with the root.
    pub object: u128,
    /// The position of the root in the object.
    pub position: u32,
    /// The size of the root in bytes.
    pub length: u32,
    /// Its checksum.
    pub crc: u32,
    /// The offset after the last restored record.
    pub end: i64,
    /// The refounding with which the partition begins. It is higher than that of any restored
    /// record.
    pub refoundings: u16,
}

impl RestorePoint {
    /// Returns the restore point of a partition in a read-only cluster, which cannot write its root
    /// to an object. Its founder reads the manifests instead.
    pub fn view(end: i64, refoundings: u16) -> RestorePoint {
        RestorePoint { end, refoundings, ..RestorePoint::default() }
    }

    /// Returns the restore point of a partition that begins without its records in the store.
    /// A restore point that ends at 0 needs no object, because its root is never read.
    pub fn empty(refoundings: u16) -> RestorePoint {
        RestorePoint { length: 1, refoundings, ..RestorePoint::default() }
    }

    /// Returns whether the restore point comes from [`RestorePoint::view`].
    pub fn is_view(&self) -> bool {
        self.length == 0
    }
}

/// One step of a restore, as the controller's log stores it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum RestoreChange {
    /// The restore is open, with this generation.
    Begun(u32),
    /// A partition that the same delta has created or emptied is refounded by its first replica.
    Partition(TopicIdPartition, RestorePoint),
    /// The restore is finished.
    Ended,
}

impl Restore {
    /// Removes the restore point of a deleted partition. An open restore keeps its number of
    /// refoundings.
    pub(super) fn forget(&mut self, partition: TopicIdPartition, refoundings: u16) {
        match self.points.get_mut(&partition) {
            Some(point) if self.is_open => point.refoundings = refoundings,
            _ => _ = self.points.remove(&partition),
        }
    }
}
