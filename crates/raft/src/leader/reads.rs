//! Reads that wait until the leader knows that it still leads.

use std::collections::VecDeque;

use ailurus_model::Index;

/// Reads in the order of their arrival.
///
/// Invariant: rounds and positions never descend.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct PendingReads(VecDeque<PendingRead>);

/// A read that waits.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct PendingRead {
    /// Identifies the read for the host.
    pub(crate) token: u64,
    /// A majority must have answered this round, which begins after the read has arrived. Then no
    /// other leader can have committed anything before the read.
    pub(crate) round: u64,
    /// The position at which the read misses nothing. It must be committed.
    pub(crate) index: Index,
}

impl PendingReads {
    /// Adds a read.
    pub(crate) fn add(&mut self, read: PendingRead) {
        assert!(
            self.0.back().is_none_or(|last| last.round <= read.round && last.index <= read.index),
            "{self:?}, {read:?}"
        );
        self.0.push_back(read);
    }

    /// Returns the first read.
    pub(crate) fn first(&self) -> Option<PendingRead> {
        self.0.front().copied()
    }

    /// Removes and returns the first read if a majority has answered the round `answered`, and
    /// entries are committed up to `committed`.
    pub(crate) fn take_ready(&mut self, answered: u64, committed: Index) -> Option<PendingRead> {
        self.0.pop_front_if(|read| read.round <= answered && read.index <= committed)
    }
}

impl IntoIterator for PendingReads {
    type Item = PendingRead;
    type IntoIter = std::collections::vec_deque::IntoIter<PendingRead>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}
