//! The part of a log that is in an object store. The replica knows its offsets, and keeps its list
//! of objects for the layer above.
//!
//! Invariant: while a log is uploaded, or has records in the store, local retention deletes no
//! record before a committed entry lists it (S22).

use ailurus_model::Offset;

use super::Replica;
use crate::format::control::TierEntry;

impl Replica {
    /// Returns the first offset that is retained, on the disk or in the object store.
    #[inline]
    pub fn first_offset(&self) -> Offset {
        match self.consensus.tier().committed() {
            Some(tier) if tier.start < tier.end => tier.start,
            Some(tier) => tier.start.max(self.log_start()),
            None => self.log_start(),
        }
    }

    /// Returns the tier according to the committed entries.
    #[inline]
    pub fn tier(&self) -> Option<TierEntry> {
        self.consensus.tier().committed().cloned()
    }

    /// Returns the tier according to all entries. The next entry must be derived from this one.
    pub fn logged_tier(&self) -> Option<TierEntry> {
        self.consensus.tier().logged().cloned()
    }

    /// Returns the committed entry of the tier, and all that may still be committed.
    pub fn possible_tiers(&self) -> Vec<TierEntry> {
        self.consensus.tier().all().cloned().collect()
    }

    /// Returns the log start that applies once all entries are committed.
    pub fn proposed_start(&self) -> Offset {
        self.consensus.logged_start().max(self.log_start())
    }

    /// Lets the caller delete the records that local retention finds expired, if they are in the
    /// object store. See [`Replica::deferred_start`].
    pub fn defer_expiry(&self) {
        self.consensus.defers_expiry.set(true);
    }

    /// Returns the offset before which local retention has found the records expired in this term.
    pub fn deferred_start(&self) -> Option<Offset> {
        self.consensus.deferred_start.get().filter(|(term, _)| *term == self.term()).map(|(_, start)| start)
    }

    /// Notifies the readers that wait for this replica, because they can read more.
    pub fn notify_readers(&self) {
        self.waiters.notify_all();
    }
}
