//! Delays commits while producers are faster than the background work that they cause.
//!
//! Producers see a slower disk: each of them waits a little, and none is refused.

use std::cell::Cell;
use std::time::Duration;

use ailurus_rt::{self as rt, Instant};

/// The longest delay of a commit. Elections and the broker's own logs wait for it, too.
const DELAY_MAX: Duration = Duration::from_millis(100);
/// Time without a delay, up to this much, is subtracted from later delays.
const CREDIT_MAX: Duration = Duration::from_millis(50);

/// The earliest time for the next commit.
pub(crate) struct CommitDelay(Cell<Instant>);

impl CommitDelay {
    pub(super) fn new() -> Self {
        CommitDelay(Cell::new(Instant::ZERO))
    }

    /// Delays the next commit by `time` more.
    pub(crate) fn add(&self, time: Duration) {
        let now = rt::now();
        let earliest = Instant::ZERO + (now - Instant::ZERO).saturating_sub(CREDIT_MAX);
        self.0.update(|until| (until.max(earliest) + time).min(now + DELAY_MAX));
    }

    /// Returns the time for which the next commit must wait.
    pub(super) fn left(&self) -> Duration {
        self.0.get() - rt::now()
    }
}
