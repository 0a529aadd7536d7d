//! The entries that say which records of a log are in an object store. Each replaces the previous
//! one, so checkpoints and copies need only the latest.

use ailurus_model::{Index, Term};

use crate::format::control::TierEntry;

/// The latest committed entry of the tier, and those that follow it. On a follower that copies its
/// leader, the committed entry may end after the log.
#[derive(Default)]
pub(crate) struct TierEntries {
    committed: Option<TierEntry>,
    /// An entry without content ends the tier.
    pending: Vec<(Index, Option<TierEntry>)>,
    /// The leader of this term needs the entries up to this index, although the disk is full.
    pub(super) urgent: Option<(Term, Index)>,
}

impl TierEntries {
    /// Records the entry at `index`, which follows all known ones.
    pub(super) fn on_entry(&mut self, index: Index, entry: Option<TierEntry>) {
        self.pending.push((index, entry));
    }

    /// Forgets the entries after `last`.
    pub(super) fn on_truncated(&mut self, last: Index) {
        self.pending.retain(|(index, _)| *index <= last);
    }

    /// Takes the entries up to `committed` as committed. Returns whether there were any.
    #[inline]
    pub(crate) fn commit(&mut self, committed: Index) -> bool {
        if self.pending.is_empty() {
            return false;
        }
        let count = self.pending.partition_point(|(index, _)| *index <= committed);
        if let Some((_, entry)) = self.pending.drain(..count).next_back() {
            self.committed = entry;
        }
        count > 0
    }

    /// Returns the index of the first entry that is not committed.
    pub(super) fn first_pending(&self) -> Option<Index> {
        self.pending.first().map(|(index, _)| *index)
    }

    /// Returns the tier according to the committed entries.
    pub(crate) fn committed(&self) -> Option<&TierEntry> {
        self.committed.as_ref()
    }

    /// Returns the tier according to all entries.
    pub(crate) fn logged(&self) -> Option<&TierEntry> {
        self.pending.last().map_or(self.committed(), |(_, entry)| entry.as_ref())
    }

    /// Iterates over every entry that is valid, or may still become valid.
    pub(crate) fn all(&self) -> impl Iterator<Item = &TierEntry> {
        self.committed.iter().chain(self.pending.iter().filter_map(|(_, entry)| entry.as_ref()))
    }
}
