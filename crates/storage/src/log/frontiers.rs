//! The progress of a log on this disk.

use ailurus_model::Index;

/// The progress of a log on this disk. Each position is the last index with the given property, or
/// the index before the log start if no entry has it.
///
/// Invariants: `durable <= written <= appended` and `durable <= visible <= appended`. Only durable
/// entries count towards the majority that commits them. A suffix truncation increments
/// `truncations`; results of writes and flushes that began before the truncation are then ignored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Frontiers {
    /// Flushed: these entries survive a power failure.
    pub durable: Index,
    /// The journal write of these entries has completed.
    pub written: Index,
    /// Consumers may read these entries, as far as this replica is concerned. They are durable, or
    /// with `write.caching` in memory. They are not committed before they are durable.
    pub visible: Index,
    /// These entries are in the tail and are being written to the journal.
    pub appended: Index,
    /// Number of suffix truncations since the log was opened.
    pub truncations: u32,
}

impl Frontiers {
    /// Returns the positions of a log in which all entries up to `last` have been recovered and
    /// flushed.
    pub fn all_at(last: Index) -> Self {
        Frontiers { durable: last, written: last, visible: last, appended: last, truncations: 0 }
    }

    /// Records that an entry that ends at `last` was added to the tail.
    pub fn on_appended(&mut self, last: Index) {
        assert!(last > self.appended, "appended {} does not rise to {last}", self.appended);
        self.appended = last;
    }

    /// Makes all appended entries visible from memory, because the log caches writes.
    pub fn on_cached(&mut self) {
        self.visible = self.appended;
    }

    /// Records a completed journal write. A write that began before the latest truncation (in an
    /// older `truncations`) is ignored.
    pub fn on_written(&mut self, truncations: u32, upto: Index) {
        if truncations != self.truncations {
            return;
        }
        assert!(upto <= self.appended, "the disk reported {upto}, but only {} was appended", self.appended);
        self.written = self.written.max(upto);
        self.check();
    }

    /// Records a completed flush. A flush that began before the latest truncation (in an older
    /// `truncations`) is ignored (S4).
    pub fn on_flushed(&mut self, truncations: u32, upto: Index) {
        if truncations != self.truncations {
            return;
        }
        assert!(upto <= self.written, "the disk reported {upto} flushed, but only {} was written", self.written);
        self.durable = self.durable.max(upto);
        self.visible = self.visible.max(upto);
        self.check();
    }

    /// Records that the entries after `last` were truncated.
    pub fn on_truncated(&mut self, last: Index) {
        assert!(last <= self.appended, "a truncation to {last} is after the end {}", self.appended);
        self.appended = last;
        self.written = self.written.min(last);
        self.durable = self.durable.min(last);
        self.visible = self.visible.min(last);
        self.truncations += 1;
        self.check();
    }

    /// Checks the order of the positions after one of them has moved.
    fn check(&self) {
        let Frontiers { durable, written, visible, appended, .. } = *self;
        assert!(durable <= written && written <= appended, "positions are out of order: {self:?}");
        assert!(durable <= visible && visible <= appended, "positions are out of order: {self:?}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flush_from_before_a_truncation_is_ignored() {
        let mut frontiers = Frontiers::all_at(Index(-1));
        frontiers.on_appended(Index(9));
        frontiers.on_written(0, Index(9));
        frontiers.on_truncated(Index(4));
        frontiers.on_appended(Index(12));
        frontiers.on_written(0, Index(9));
        frontiers.on_flushed(0, Index(9));
        let none = Index(-1);
        let (written, appended) = (Index(4), Index(12));
        assert_eq!(frontiers, Frontiers { durable: none, written, visible: none, appended, truncations: 1 });
        frontiers.on_written(1, Index(12));
        frontiers.on_flushed(1, Index(12));
        assert_eq!((frontiers.durable, frontiers.visible), (Index(12), Index(12)));
    }

    #[test]
    fn cached_entries_are_visible_before_they_are_durable() {
        let mut frontiers = Frontiers::all_at(Index(-1));
        frontiers.on_appended(Index(3));
        assert_eq!(frontiers.visible, Index(-1));
        frontiers.on_cached();
        frontiers.on_appended(Index(7));
        assert_eq!((frontiers.durable, frontiers.visible), (Index(-1), Index(3)));
        frontiers.on_written(0, Index(1));
        frontiers.on_flushed(0, Index(1));
        assert_eq!((frontiers.durable, frontiers.visible), (Index(1), Index(3)), "it never falls");
        frontiers.on_truncated(Index(2));
        assert_eq!((frontiers.durable, frontiers.visible), (Index(1), Index(2)));
    }

    #[test]
    #[should_panic(expected = "only -1 was written")]
    fn nothing_is_flushed_before_it_is_written() {
        let mut frontiers = Frontiers::all_at(Index(-1));
        frontiers.on_appended(Index(3));
        frontiers.on_flushed(0, Index(3));
    }
}
