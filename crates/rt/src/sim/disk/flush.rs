//! A flush of the simulated disk. It covers the changes before its beginning, and makes them
//! durable at its end.

use std::ops::Range;

use super::names::Ino;

/// All pages of a file.
pub(super) const ALL_PAGES: Range<u64> = 0..u64::MAX;

/// A flush in progress, with the set of changes that it covers.
#[derive(Debug)]
#[must_use = "a flush that never ends makes nothing durable"]
pub struct Flush {
    pub(super) scope: FlushScope,
    pub(super) upto: u64,
    pub(super) boot: u64,
    pub(super) is_cancelled: bool,
}

impl Flush {
    /// Marks the flush of a file as cancelled: it can still fail and lose data, but makes nothing
    /// durable. Returns `None` for other flushes, which do not consume the error of a file.
    pub(crate) fn cancelled(self) -> Option<Flush> {
        matches!(self.scope, FlushScope::File(..)).then_some(Flush { is_cancelled: true, ..self })
    }
}

#[derive(Debug)]
pub(super) enum FlushScope {
    /// The size of a file, and these pages.
    File(Ino, Range<u64>),
    Dir(Ino),
    All,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum FlushOutcome {
    Done,
    Failed,
    /// The flush has no effect, because it was cancelled or `honour_flush` is off.
    Ignored,
}
