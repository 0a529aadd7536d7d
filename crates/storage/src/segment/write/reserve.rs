//! The disk space that busy logs reserve for their segments.
//!
//! A file that grows in steps consists of many ranges of the disk. ext4 then needs a block for
//! their list, and each flush writes this block, too. So a busy log reserves large ranges, and the
//! first one needs no such block.
//!
//! Invariant: the reservations of a shard together stay within its budget, as it was when the last
//! one was made.

use std::cell::Cell;
use std::ops::RangeInclusive;
use std::rc::Rc;

/// The budget is the shard's share of the free space divided by this number.
const BUDGET_SHARE: u64 = 8;
/// One reservation takes at most the rest of the budget divided by this number.
const RESERVATION_SHARE: u64 = 16;

/// The budget of a shard for large reservations.
pub(crate) struct Reservations {
    bytes_max: u64,
    budget: Cell<u64>,
    taken: Rc<Cell<u64>>,
}

/// A part of the budget, which is returned when this is dropped.
pub(crate) struct Reservation {
    bytes: u64,
    taken: Rc<Cell<u64>>,
}

impl Reservations {
    /// Creates an empty budget. One reservation has at most `bytes_max` bytes.
    pub(crate) fn new(bytes_max: u64) -> Self {
        Reservations { bytes_max, budget: Cell::new(0), taken: Rc::default() }
    }

    /// Sets the shard's share of the free disk space, in bytes.
    pub(crate) fn set_free_space(&self, bytes: u64) {
        self.budget.set(bytes / BUDGET_SHARE);
    }

    /// Returns the largest reservation of a `useful` size that the budget allows.
    pub(super) fn take(&self, useful: RangeInclusive<u64>) -> Option<Reservation> {
        let allowed = self.budget.get().saturating_sub(self.taken.get()) / RESERVATION_SHARE;
        let bytes = Some(allowed.min(self.bytes_max).min(*useful.end())).filter(|bytes| useful.contains(bytes))?;
        self.taken.update(|taken| taken + bytes);
        Some(Reservation { bytes, taken: self.taken.clone() })
    }
}

impl Reservation {
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.taken.update(|taken| taken - self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn a_reservation_follows_the_free_space_and_the_segment() {
        let mib = |free_mib, useful_mib| {
            let all = Reservations::new(127 * MIB);
            all.set_free_space(free_mib * MIB);
            all.take(MIB..=useful_mib * MIB).map(|taken| taken.bytes() / MIB)
        };
        let found = [mib(100_000, 1024), mib(100_000, 10), mib(8192, 1024), mib(100, 1024), mib(100_000, 0)];
        assert_eq!(found, [Some(127), Some(10), Some(64), None, None]);
    }

    #[test]
    fn any_number_of_bursts_stays_within_the_budget() {
        let all = Reservations::new(127 * MIB);
        all.set_free_space(8000 * MIB);
        let held: Vec<_> = (0..10_000).filter_map(|_| all.take(MIB..=1 << 30)).collect();
        assert!((900 * MIB..=1000 * MIB).contains(&held.iter().map(Reservation::bytes).sum()));
        drop(held);
        assert_eq!(all.taken.get(), 0);
    }
}
