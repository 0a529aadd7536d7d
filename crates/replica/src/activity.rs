//! The replicas of a shard that are active, which means not quiescent. Periodic work visits only
//! these, so its cost does not grow with the number of idle logs.

use std::collections::BTreeSet;

use ailurus_model::ReplicaId;

/// The active replicas of a shard.
#[derive(Default)]
pub(crate) struct Activity {
    active: BTreeSet<ReplicaId>,
    /// Replicas that have become quiescent, or have lost a member while they were quiescent, since
    /// the last [`Activity::take_recent`].
    deactivated: BTreeSet<ReplicaId>,
}

impl Activity {
    pub(crate) fn activate(&mut self, replica: ReplicaId) {
        self.active.insert(replica);
    }

    pub(crate) fn deactivate(&mut self, replica: ReplicaId) {
        self.active.remove(&replica);
        self.note_changed(replica);
    }

    /// Records that the in-sync replicas of a quiescent leader may have changed.
    pub(crate) fn note_changed(&mut self, replica: ReplicaId) {
        self.deactivated.insert(replica);
    }

    /// Forgets a replica that has stopped.
    pub(crate) fn forget(&mut self, replica: ReplicaId) {
        self.active.remove(&replica);
        self.deactivated.remove(&replica);
    }

    /// Returns the number of active replicas.
    pub(crate) fn active_count(&self) -> usize {
        self.active.len()
    }

    /// Returns the replicas that are active now.
    pub(crate) fn active(&self) -> Vec<ReplicaId> {
        self.active.iter().copied().collect()
    }

    /// Returns the replicas that were active at any time since the last call.
    pub(crate) fn take_recent(&mut self) -> Vec<ReplicaId> {
        self.active.union(&std::mem::take(&mut self.deactivated)).copied().collect()
    }
}
