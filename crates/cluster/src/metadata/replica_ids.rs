//! Replica ids. Each placement of a partition on a broker gets one, and none is ever used again.
//!
//! An id is made from the index of the record in the controller's log that orders the placement.
//! Ids of version 1 of that log were counted up from 16, one for each partition. A record creates
//! fewer partitions than there are ids for its index. So the ids for an index are higher than all
//! ids that were counted before.

use ailurus_model::{Index, ReplicaId};

use crate::metadata::change::CONTROLLER_REPLICA;

/// Number of replica ids that belong to one index. A record with so many placements would be far
/// larger than the log accepts.
const PER_RECORD: u64 = 1 << 24;
const _: () = assert!(CONTROLLER_REPLICA.0 < PER_RECORD, "no partition gets the id of the controller's log");

/// The replica ids that one record of the controller's log may use.
pub struct ReplicaIds {
    next: u64,
    end: u64,
}

impl ReplicaIds {
    /// Returns the ids for the record at `index`.
    pub fn at(index: Index) -> Self {
        // The first entry of a log opens a term, so no record has index 0.
        let index = u64::try_from(index.0).ok().filter(|index| *index > 0).expect("a record has a positive index");
        let next = index.checked_mul(PER_RECORD).expect("indexes of the controller's log stay below 2^40");
        ReplicaIds { next, end: next + PER_RECORD }
    }

    /// Returns ids for changes that are only validated and never written.
    pub fn unused() -> Self {
        ReplicaIds::at(Index(1))
    }

    /// Like [`ReplicaIds::unused`], for changes that are applied to a copy of a state whose highest
    /// id is `last`.
    pub(crate) fn after(last: ReplicaId) -> Self {
        ReplicaIds { next: last.0 + 1, end: last.0 + 1 + PER_RECORD }
    }

    /// Returns the next id.
    pub fn take(&mut self) -> ReplicaId {
        assert!(self.next < self.end, "a record has at most {PER_RECORD} new replicas");
        self.next += 1;
        ReplicaId(self.next - 1)
    }
}
