//! The link to a store, which the uploads of all shards share.
//!
//! Uploads that divide a slow link among them would all time out. So they wait for a turn, and the
//! number of turns follows their speed. A timeout also extends the next time limits, because a
//! proxy may buffer an upload and hide its progress.
//!
//! Small objects, such as most manifests, have turns of their own. Other requests need no turn.

#![allow(clippy::disallowed_types, reason = "the library needs `Sync`; only the store's thread takes the lock")]

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

/// Objects up to this size never wait for larger ones.
const SMALL_BYTES_MAX: usize = 256 << 10;
/// The number of turns at first. Each quick upload adds one.
const TURNS_FIRST: usize = 2;
/// Maximum number of turns.
const TURNS_MAX: usize = 256;
/// An upload with at least this rate is quick, however long it takes.
const QUICK_BYTES_PER_SECOND: f64 = (512 << 10) as f64;
/// A long upload below this rate halves the number of turns.
const SLOW_BYTES_PER_SECOND: f64 = (128 << 10) as f64;
/// The response may begin one second later for each such number of bytes in an upload.
const BYTES_PER_SECOND_OF_SILENCE: usize = 256 << 10;
/// The factor by which a timeout extends the time limit of the next uploads.
const PATIENCE_STEP: u32 = 4;
/// The largest factor for the time limit of an upload.
const PATIENCE_MAX: u32 = 64;
/// The factor for the time limits of other requests while an upload may delay their packets.
const BUSY_FACTOR: u32 = 4;

/// The turns and the time limits of one store.
#[derive(Debug)]
pub(crate) struct StoreLink {
    silence_max: Duration,
    small: UploadLane,
    large: UploadLane,
}

/// The uploads of similar sizes.
#[derive(Debug, Default)]
struct UploadLane {
    pace: Mutex<LanePace>,
    /// Held by the first upload that waits, so that uploads begin in order.
    queue: tokio::sync::Mutex<()>,
    ended: Notify,
}

/// The limits of a lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LanePace {
    running: usize,
    turns: usize,
    /// The factor for the time limit.
    patience: u32,
}

/// The permission for one upload. It ends when this value is dropped.
pub(crate) struct UploadTurn<'a> {
    link: &'a StoreLink,
    bytes: usize,
    patience: u32,
    begun: Instant,
}

/// The way in which an upload has ended.
#[derive(Clone, Copy)]
struct UploadEnd {
    bytes: usize,
    took: Duration,
    is_stored: bool,
    /// The factor for the time limit when the upload began.
    patience: u32,
}

impl StoreLink {
    pub(crate) fn new(silence_max: Duration) -> StoreLink {
        StoreLink { silence_max, small: UploadLane::default(), large: UploadLane::default() }
    }

    /// Returns the time for which a request may make no progress on an idle link.
    pub(crate) fn silence_max(&self) -> Duration {
        self.silence_max
    }

    /// Returns the time limit `usual`, or a longer one while an upload runs.
    pub(crate) fn stretched(&self, usual: Duration) -> Duration {
        let running = self.small.pace().running;
        if running + self.large.pace().running > 0 { usual * BUSY_FACTOR } else { usual }
    }

    /// Returns the time for which an upload of this size may make no progress.
    pub(crate) fn upload_silence(&self, bytes: usize) -> Duration {
        let usual = self.silence_max + Duration::from_secs((bytes / BYTES_PER_SECOND_OF_SILENCE) as u64);
        usual * self.lane(bytes).pace().patience
    }

    /// Waits until an upload of this size may begin.
    pub(crate) async fn upload_turn(&self, bytes: usize) -> UploadTurn<'_> {
        let lane = self.lane(bytes);
        let _first = lane.queue.lock().await;
        loop {
            let patience = lane.pace().begin();
            match patience {
                Some(patience) => return UploadTurn { link: self, bytes, patience, begun: Instant::now() },
                None => lane.ended.notified().await,
            }
        }
    }

    fn lane(&self, bytes: usize) -> &UploadLane {
        if bytes <= SMALL_BYTES_MAX { &self.small } else { &self.large }
    }
}

impl UploadLane {
    fn pace(&self) -> MutexGuard<'_, LanePace> {
        self.pace.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for LanePace {
    fn default() -> LanePace {
        LanePace { running: 0, turns: TURNS_FIRST, patience: 1 }
    }
}

impl LanePace {
    /// Takes a turn if one is free, and returns the factor for its time limit.
    fn begin(&mut self) -> Option<u32> {
        (self.running < self.turns).then(|| {
            self.running += 1;
            self.patience
        })
    }

    /// Adapts the limits to an upload that still counts as running.
    fn learn(&mut self, end: UploadEnd, silence_max: Duration) {
        let (rate, is_long) = (end.bytes as f64 / end.took.as_secs_f64(), end.took >= silence_max);
        if is_long && (!end.is_stored || rate < SLOW_BYTES_PER_SECOND) {
            self.turns = (self.turns.min(self.running) / 2).max(1);
        } else if end.is_stored && (end.took < silence_max / 3 || rate >= QUICK_BYTES_PER_SECOND) {
            // Turns that were never used show nothing about the link.
            self.turns = (self.turns + 1).min(self.turns.max(2 * self.running)).min(TURNS_MAX);
        }
        if is_long && !end.is_stored {
            self.patience = self.patience.max(end.patience * PATIENCE_STEP).min(PATIENCE_MAX);
        } else if end.is_stored && end.took < silence_max * self.patience / (2 * PATIENCE_STEP) {
            self.patience = (self.patience / PATIENCE_STEP).max(1);
        }
    }
}

impl UploadTurn<'_> {
    /// Returns the factor for the time limit of this upload.
    pub(crate) fn patience(&self) -> u32 {
        self.patience
    }

    /// Ends the turn, and adapts the limits of later ones.
    pub(crate) fn end(self, is_stored: bool) {
        let end = UploadEnd { bytes: self.bytes, took: self.begun.elapsed(), is_stored, patience: self.patience };
        self.link.lane(self.bytes).pace().learn(end, self.link.silence_max);
    }
}

impl Drop for UploadTurn<'_> {
    fn drop(&mut self) {
        let lane = self.link.lane(self.bytes);
        lane.pace().running -= 1;
        lane.ended.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limits_follow_the_uploads() {
        // Running uploads, turns and patience; MiB, seconds and success; new turns and patience.
        for ((running, turns, patience), (mib, seconds, is_stored), expected) in [
            ((2, 2, 1), (16, 1, true), (3, 1)),
            ((1, 8, 1), (16, 1, true), (8, 1)),
            ((4, 4, 1), (16, 30, true), (5, 1)),
            ((4, 4, 1), (16, 100, true), (4, 1)),
            ((4, 4, 1), (16, 200, true), (2, 1)),
            ((4, 4, 1), (16, 1, false), (4, 1)),
            ((4, 32, 1), (16, 80, false), (2, 4)),
            ((1, 1, 64), (1, 2000, false), (1, 64)),
            ((1, 1, 16), (1, 100, true), (1, 16)),
            ((1, 1, 16), (1, 1, true), (2, 4)),
        ] {
            let mut pace = LanePace { running, turns, patience };
            let end = UploadEnd { bytes: mib << 20, took: Duration::from_secs(seconds), is_stored, patience };
            pace.learn(end, Duration::from_secs(15));
            assert_eq!((pace.turns, pace.patience), expected, "{turns} turns, {mib} MiB in {seconds} s");
        }
    }
}
