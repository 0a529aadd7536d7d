//! A leaky bucket: the part of a client's spending that its rate has not yet repaid.

use std::time::Duration;

/// An amount that falls at a constant rate until it is 0.
#[derive(Debug, Default)]
pub(super) struct Bucket {
    level: f64,
    /// The time at which the bucket had `level`.
    at: Duration,
    rate: f64,
}

impl Bucket {
    /// Returns the amount at `now`.
    pub(super) fn level(&self, now: Duration) -> f64 {
        (self.level - self.rate * now.saturating_sub(self.at).as_secs_f64()).max(0.0)
    }

    /// Adds `amount`, and lets the bucket drain at `rate` from now on.
    pub(super) fn add(&mut self, amount: f64, rate: f64, now: Duration) {
        *self = Bucket { level: self.level(now) + amount, at: now, rate };
    }
}
