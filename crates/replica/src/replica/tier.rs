//! The part of a log that is in an object store. The replica knows its offsets, and keeps its list
//! of objects for the layer above.
//!
//! Invariant: while a log is uploaded, local retention deletes no record before a committed entry
//! lists it (S22).

use ailurus_model::Offset;

use super::Replica;
use crate::format::control::TierEntry;
use crate::refound::refoundings;

impl Replica {
    /// Returns the first offset that is retained, on the disk or in the object store.
    #[inline]
    pub fn first_offset(&self) -> Offset {
        match self.consensus.tier().committed() {
            Some(tier) if self.retains(tier, self.log_start()) => tier.start,
            Some(tier) => tier.start.max(self.log_start()),
            None => self.log_start(),
        }
    }

    /// Returns whether `tier` has records that are retained if the disk begins at `local_start`.
    ///
    /// While uploads are paused, retention may pass the end of the tier, whose older records have
    /// then expired too. In a refounded log, the missing records may have been lost instead.
    pub fn retains(&self, tier: &TierEntry, local_start: Offset) -> bool {
        tier.start < tier.end && (tier.end >= local_start || refoundings(&self.log) > 0)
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

    /// Notifies the readers that wait for this replica, because they can read more.
    pub fn notify_readers(&self) {
        self.waiters.notify_all();
    }
}
