//! Slows down background work on the disk while producers use it.
//!
//! A disk with a cap on its rate, such as a cloud volume, completes a burst quickly and then delays
//! all operations. So the work rests in proportion both to its time and to its bytes.

use std::cell::Cell;
use std::time::Duration;

use ailurus_rt::{self as rt, Instant};

/// Paced work moves at most this many bytes per second, on all shards together.
const BYTES_PER_SECOND: u64 = 48 << 20;
/// Zeros for a new journal file count as this many times their bytes.
const ZEROS_WEIGHT: u64 = 4;
/// Time of rest per unit of time that the work has taken.
const REST_PER_WORK: u32 = 3;
/// The longest rest for the time of one step, which may have met a stalled disk.
const REST_MAX: Duration = Duration::from_secs(1);
/// Producers count as active for this time after a commit.
const ACTIVE_TIME: Duration = Duration::from_millis(200);

/// The pace of one shard's background work.
pub(crate) struct DiskPace {
    shards: u16,
    active_until: Cell<Instant>,
}

impl DiskPace {
    /// Creates the pace for one of `shards` shards that share a disk.
    pub(super) fn new(shards: u16) -> Self {
        DiskPace { shards, active_until: Cell::new(Instant::ZERO) }
    }

    /// Records a commit.
    pub(super) fn on_commit(&self) {
        self.active_until.set(rt::now() + ACTIVE_TIME);
    }

    /// Returns the time over which `bytes` are spread; zero unless producers are active.
    pub(crate) fn time_for(&self, bytes: u64) -> Duration {
        match rt::now() < self.active_until.get() {
            true => Duration::from_micros(bytes * u64::from(self.shards) * 1_000_000 / BYTES_PER_SECOND),
            false => Duration::ZERO,
        }
    }

    /// Rests after a step that has moved `bytes` since the time `begun`, unless no producer is
    /// active. The rest ends at `hurry_at` at the latest.
    pub(crate) async fn rest(&self, begun: Instant, bytes: u64, hurry_at: Option<Instant>) {
        let (now, took) = (rt::now(), begun.elapsed());
        let rest = (took * REST_PER_WORK).min(REST_MAX).max(self.time_for(bytes).saturating_sub(took));
        let rest = hurry_at.map_or(rest, |hurry_at| rest.min(hurry_at - now));
        match now < self.active_until.get() && !rest.is_zero() {
            true => rt::sleep(rest).await,
            false => rt::yield_if_needed().await,
        }
    }

    /// Like [`DiskPace::rest`], for zeros that only make later commits faster.
    pub(super) async fn rest_after_zeros(&self, begun: Instant, bytes: u64) {
        self.rest(begun, ZEROS_WEIGHT * bytes, None).await;
    }
}
