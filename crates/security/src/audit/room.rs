//! Divides the memory of one category among the sources of its events.
//!
//! A source may hold as much as is still free, or a fraction of that. One source therefore never
//! fills the memory, and each further source that floods leaves room for the next one. Switches
//! share their buffers among ports in this way (Choudhury and Hahne, *dynamic thresholds*).

use std::collections::BTreeMap;
use std::rc::Rc;

use super::category::Category;

/// A source without rights may hold the free memory divided by this number. Events stay in memory
/// for `audit.merge.ms`, so this also limits the rate at which such a source fills the disk.
const RIGHTLESS_DIVISOR: usize = 8;

/// The memory of one category.
pub(super) struct Room {
    free: usize,
    divisor: usize,
    held: BTreeMap<Rc<str>, usize>,
}

impl Room {
    /// Creates the room of `category` in a backlog of `bytes`.
    pub(super) fn new(category: Category, bytes: usize) -> Room {
        let divisor = if category.needs_no_right() { RIGHTLESS_DIVISOR } else { 1 };
        Room { free: category.share_of(bytes), divisor, held: BTreeMap::new() }
    }

    /// Returns whether `source` may take `bytes` more.
    pub(super) fn fits(&self, source: &str, bytes: usize) -> bool {
        self.held_by(source) + bytes <= self.free / self.divisor
    }

    /// Returns whether `source` would hold at most half of its limit with `bytes` more.
    pub(super) fn fits_in_half(&self, source: &str, bytes: usize) -> bool {
        let held = self.held_by(source);
        // The source's limit is reached when it holds this much.
        let limit = (self.free + held) / (self.divisor + 1);
        held + bytes <= limit / 2
    }

    fn held_by(&self, source: &str) -> usize {
        self.held.get(source).copied().unwrap_or(0)
    }

    pub(super) fn take(&mut self, source: &Rc<str>, bytes: usize) {
        assert!(self.fits(source, bytes), "the caller has checked that there is room");
        self.free -= bytes;
        *self.held.entry(source.clone()).or_default() += bytes;
    }

    pub(super) fn give_back(&mut self, source: &str, bytes: usize) {
        let held = self.held.get_mut(source).expect("only memory that was taken is given back");
        *held -= bytes;
        if *held == 0 {
            self.held.remove(source);
        }
        self.free += bytes;
    }
}
