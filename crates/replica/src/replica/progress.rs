//! The progress of higher layers, and what an offload means for the start of the log.
//!
//! Invariant: while a log is offloaded, or has records outside, local retention deletes no record
//! before a committed entry lists it (S22).

use std::cell::Ref;

use ailurus_model::Offset;

use super::Replica;
use crate::consensus::ProgressEntries;
use crate::format::control::ProgressKind;

impl Replica {
    /// Returns the progress entries of `kind`. The result must be dropped before the log changes.
    #[inline]
    pub fn progress(&self, kind: ProgressKind) -> Ref<'_, ProgressEntries> {
        self.consensus.progress(kind)
    }

    /// Returns the first offset that is retained, in the log or outside it.
    #[inline]
    pub fn first_offset(&self) -> Offset {
        match self.progress(ProgressKind::Offload).committed_offsets() {
            Some(offloaded) if offloaded.start < offloaded.end => offloaded.start,
            Some(offloaded) => offloaded.start.max(self.log_start()),
            None => self.log_start(),
        }
    }

    /// Returns the log start that applies once all entries are committed.
    pub fn proposed_start(&self) -> Offset {
        self.consensus.logged_start().max(self.log_start())
    }

    /// Lets the caller delete the records that local retention finds expired, if they are
    /// offloaded. See [`Replica::deferred_start`].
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
