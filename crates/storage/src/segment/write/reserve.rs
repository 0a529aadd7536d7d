//! Decides how much disk space a busy log reserves ahead of its early writes.
//!
//! Each reservation is usually another range of the disk. For a file with more than four ranges,
//! ext4 needs a block for their list, and each flush writes this block, too. So a busy log reserves
//! few, large ranges.
//!
//! Invariant: the reservations of a shard together stay within its budget, as it was when the last
//! one was made. Other files grow in steps that are about as large as they are.

use std::cell::Cell;
use std::ops::RangeInclusive;
use std::rc::Rc;

/// A log reserves the bytes that it would write in this time, at its average rate so far.
const AHEAD_MS: u64 = 60_000;
/// A younger segment counts as this old, so that a single burst does not look like a high rate.
const AGE_MS_MIN: u64 = 250;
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

    /// Returns the next reservation of a segment that has got `bytes` bytes in `age_ms`, if one
    /// of a `useful` size is allowed.
    pub(super) fn take(&self, bytes: u64, age_ms: u64, useful: RangeInclusive<u64>) -> Option<Reservation> {
        let expected = bytes.saturating_mul(AHEAD_MS) / age_ms.max(AGE_MS_MIN);
        let allowed = self.budget.get().saturating_sub(self.taken.get()) / RESERVATION_SHARE;
        let bytes = Some(expected.min(allowed).min(self.bytes_max).min(*useful.end()))
            .filter(|bytes| useful.contains(bytes))?;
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
    fn a_reservation_follows_the_rate_of_its_log() {
        let all = Reservations::new(127 * MIB);
        all.set_free_space(1 << 40);
        let mib = |bytes, age_ms| all.take(bytes, age_ms, bytes + 1..=1 << 30).map(|taken| taken.bytes() / MIB);
        assert_eq!([mib(MIB, 0), mib(MIB, 2000), mib(MIB, 60_000)], [Some(127), Some(30), None]);
    }

    #[test]
    fn any_number_of_bursts_stays_within_the_budget() {
        let all = Reservations::new(127 * MIB);
        all.set_free_space(8000 * MIB);
        let held: Vec<_> = (0..10_000).filter_map(|_| all.take(MIB, 0, MIB..=1 << 30)).collect();
        assert!((900 * MIB..=1000 * MIB).contains(&held.iter().map(Reservation::bytes).sum()));
        drop(held);
        assert_eq!(all.taken.get(), 0);
    }
}
