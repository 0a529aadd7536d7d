//! The positions up to which the entries of a replica are committed, and visible to consumers.

use ailurus_model::{Index, Offset};

/// The end of a part of the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LogEnd {
    /// Index of the last entry. It is the index before the log's first entry if there is none.
    pub(crate) last: Index,
    /// Offset of the next record.
    pub(crate) next: Offset,
}

/// The committed and the visible position of a replica.
///
/// - *Committed*: flushed on a majority of the replicas. These entries are never truncated (S3).
/// - *Visible*: what consumers may read. Equals the committed position, except in topics with
///   `write.caching`, where it may be ahead.
///
/// Invariants: `committed <= visible`. Both only rise, but a truncation lowers the visible
/// position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Positions {
    committed: LogEnd,
    visible: LogEnd,
}

impl Positions {
    /// Returns the positions of a replica that knows only that the entries up to `committed` are
    /// committed.
    pub(crate) fn new(committed: LogEnd) -> Self {
        Positions { committed, visible: committed }
    }

    /// Returns the committed position.
    pub(crate) fn committed(&self) -> LogEnd {
        self.committed
    }

    /// Returns the visible position.
    pub(crate) fn visible(&self) -> LogEnd {
        self.visible
    }

    /// Records that the entries up to `end` are committed. They are visible, too.
    pub(crate) fn on_committed(&mut self, end: LogEnd) {
        assert!(end.last > self.committed.last, "the committed position {:?} does not rise to {end:?}", self.committed);
        assert!(end.next >= self.committed.next, "the offset falls from {:?} to {end:?}", self.committed);
        self.committed = end;
        if end.last > self.visible.last {
            self.visible = end;
        }
    }

    /// Records that consumers may read the entries up to `end` before they are committed.
    pub(crate) fn on_visible(&mut self, end: LogEnd) {
        assert!(end.last > self.visible.last, "the visible position {:?} does not rise to {end:?}", self.visible);
        assert!(end.next >= self.visible.next, "the offset falls from {:?} to {end:?}", self.visible);
        self.visible = end;
    }

    /// Records that the log was truncated and ends at `end` now.
    pub(crate) fn on_truncated(&mut self, end: LogEnd) {
        assert!(end.last >= self.committed.last, "a truncation at {end:?} removed committed entries: {self:?}");
        if self.visible.last > end.last {
            self.visible = end;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn end(last: i64) -> LogEnd {
        LogEnd { last: Index(last), next: Offset(last) }
    }

    #[test]
    fn only_a_truncation_lowers_the_visible_position() {
        let mut positions = Positions::new(end(2));
        positions.on_visible(end(9));
        positions.on_committed(end(5));
        assert_eq!((positions.committed(), positions.visible()), (end(5), end(9)));
        positions.on_truncated(end(7));
        assert_eq!((positions.committed(), positions.visible()), (end(5), end(7)));
        positions.on_truncated(end(7));
        positions.on_committed(end(8));
        assert_eq!((positions.committed(), positions.visible()), (end(8), end(8)));
    }

    #[test]
    #[should_panic(expected = "removed committed entries")]
    fn committed_entries_are_never_truncated() {
        let mut positions = Positions::new(end(2));
        positions.on_committed(end(5));
        positions.on_truncated(end(4));
    }
}
