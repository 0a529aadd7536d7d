//! Frees old journal files of the entries that a log still needs.

use std::rc::Rc;

use ailurus_model::Index;

use crate::log::replica_log::Log;

/// Factor by which the tail of a stalled log counts as live bytes of the journal. Such a tail may
/// be large and is written again and again, so the journal grows until this is a small part of its
/// writes: one 16th, together with [`BYTES_PER_LIVE`](crate::journal::BYTES_PER_LIVE).
const STALLED_WEIGHT: u64 = 4;
const _: () = assert!(STALLED_WEIGHT * crate::journal::BYTES_PER_LIVE >= 16, "copies slow down the other logs");

/// Finds the entries of one log in old journal files, and writes them again.
#[derive(Clone, Copy)]
pub(crate) struct Recycler<'a> {
    log: &'a Rc<Log>,
}

impl Log {
    /// Returns the operations for recycling journal files.
    pub(crate) fn recycler(self: &Rc<Self>) -> Recycler<'_> {
        Recycler { log: self }
    }
}

impl Recycler<'_> {
    /// Returns whether the log needs an entry in the journal files up to the sequence number
    /// `file_seq`.
    pub(crate) fn needs(self, file_seq: u64) -> bool {
        self.log.state().journal.needs(file_seq)
    }

    /// Returns the last entry that the log needs in journal files up to the sequence number
    /// `file_seq`.
    pub(crate) fn reach(self, file_seq: u64) -> Option<Index> {
        self.log.state().journal.reach(file_seq)
    }

    /// Returns the payload bytes of the tail up to `upto`; see [`Recycler::reach`].
    pub(crate) fn tail_cost_until(self, upto: Index) -> u64 {
        let state = self.log.state();
        let until = state.tail.entries().iter().take_while(|entry| entry.frame.index <= upto);
        until.map(|entry| entry.frame.payload_len() as u64).sum()
    }

    /// Returns the bytes of this log that the journal writes again when all of its files are
    /// recycled once: the checkpoint, and a tail that is too small to be drained, not committed, or
    /// offline.
    pub(crate) fn live_bytes(self) -> u64 {
        let (state, carry_bytes_max) = (self.log.state(), self.log.shared().config.carry_bytes_max);
        let whole = Some(state.tail.cost()).filter(|cost| *cost <= carry_bytes_max || self.log.failed());
        state.journal.checkpoint_bytes() + whole.unwrap_or(STALLED_WEIGHT * self.log.account().stalled_bytes())
    }

    /// Writes the entries in journal files up to the sequence number `file_seq` again at the
    /// journal's head, unchanged. Returns their payload bytes.
    pub(crate) fn carry_forward(self, file_seq: u64) -> u64 {
        let Some(reach) = self.reach(file_seq) else { return 0 };
        let entries: Vec<_> = {
            let state = self.log.state();
            state.tail.entries().iter().take_while(|entry| entry.frame.index <= reach).cloned().collect()
        };
        let end = reach.next();
        let mut bytes = 0;
        for entry in &entries {
            bytes += entry.frame.payload_len() as u64;
            self.log.journal().add_again(entry, Some((file_seq, end)));
        }
        bytes
    }
}
