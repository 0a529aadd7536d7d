//! The progress entries of one kind. Each replaces the previous one, so checkpoints and copies need
//! only the latest.

use std::ops::Range;

use ailurus_model::{Index, Offset};

use crate::format::control::ProgressEntry;

/// The latest committed entry of a kind, and those that follow it. On a follower that copies its
/// leader, the offsets of the committed entry may end after the log.
#[derive(Default)]
pub struct ProgressEntries {
    committed: Option<ProgressEntry>,
    pending: Vec<(Index, ProgressEntry)>,
}

impl ProgressEntries {
    /// Records the entry at `index`, which follows all known ones.
    pub(super) fn on_entry(&mut self, index: Index, entry: ProgressEntry) {
        self.pending.push((index, entry));
    }

    /// Forgets the entries after `last`.
    pub(super) fn on_truncated(&mut self, last: Index) {
        self.pending.retain(|(index, _)| *index <= last);
    }

    /// Takes the entries up to `committed` as committed. Returns whether there were any.
    #[inline]
    pub(super) fn commit(&mut self, committed: Index) -> bool {
        if self.pending.is_empty() {
            return false;
        }
        let count = self.pending.partition_point(|(index, _)| *index <= committed);
        if let Some((_, entry)) = self.pending.drain(..count).next_back() {
            self.committed = Some(entry);
        }
        count > 0
    }

    /// Returns the index of the first entry that is not committed.
    pub(super) fn first_pending(&self) -> Option<Index> {
        self.pending.first().map(|(index, _)| *index)
    }

    /// Returns the latest committed entry.
    #[inline]
    pub fn committed(&self) -> Option<&ProgressEntry> {
        self.committed.as_ref()
    }

    /// Returns the offsets of the latest committed entry.
    #[inline]
    pub(crate) fn committed_offsets(&self) -> Option<Range<Offset>> {
        self.committed()?.offsets.clone()
    }

    /// Returns the latest entry, whether it is committed or not. The next entry must be derived
    /// from this one.
    #[inline]
    pub fn logged(&self) -> Option<&ProgressEntry> {
        self.pending.last().map(|(_, entry)| entry).or(self.committed())
    }

    /// Iterates over the committed entry, and all that may still be committed.
    pub fn possible(&self) -> impl Iterator<Item = &ProgressEntry> {
        self.committed.iter().chain(self.pending.iter().map(|(_, entry)| entry))
    }
}
