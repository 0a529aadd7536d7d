//! Spreads the writes of a round of the drain over time.
//!
//! Under an even load, the tails of all logs become due together. Commits would wait behind their
//! writes if these were issued at once.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt::{self as rt, Instant};

use crate::Log;
use crate::log::budget::Hold;
use crate::shared::SharedStorage;

/// A round takes at most the time in which its entries have arrived, divided by this number. So the
/// drain keeps up with any load.
const AGE_SHARE: u32 = 2;
/// A round takes at most [`crate::StorageConfig::drain_idle`] divided by this number, because other
/// work on its logs waits for it.
const IDLE_SHARE: u32 = 5;
/// The round of an erasure takes at most the time until its deadline divided by this number,
/// because further steps follow.
const DEADLINE_SHARE: u32 = 4;
/// A rest below the longest round divided by this number is not worth a timer.
const RESTS_MAX: u32 = 1000;

/// The schedule of one round.
pub(super) struct RoundSchedule {
    /// The time at which the next write is due.
    due: Instant,
    /// The time that is left for `bytes`.
    time: Duration,
    bytes: u64,
    /// The size of each remaining log when the round began. With their current sizes, tails that
    /// grow would use up the time of the last logs.
    sizes: VecDeque<u64>,
    /// Whether the round retires journal files. Other rounds wait for it, because its tails include
    /// theirs.
    is_retiring: bool,
}

impl RoundSchedule {
    /// Returns the schedule for the tails of `logs`. A round that retires journal files has no
    /// rests after `hurry_at`.
    pub(super) fn of(shared: &SharedStorage, logs: &[(Rc<Log>, Hold)], hurry_at: Option<Instant>) -> Self {
        let left = hurry_at.map_or(Duration::MAX, |hurry_at| (hurry_at - rt::now()) / DEADLINE_SHARE);
        if left.is_zero() {
            let sizes = VecDeque::new();
            return RoundSchedule { due: Instant::ZERO, time: Duration::ZERO, bytes: 0, sizes, is_retiring: false };
        }
        let sizes: VecDeque<u64> = logs.iter().map(|(log, _)| log.drainer().bytes_to_write()).collect();
        let bytes = sizes.iter().sum();
        let largest = logs.iter().zip(&sizes).max_by_key(|(_, bytes)| **bytes);
        let age = largest.map_or(Duration::ZERO, |((log, _), _)| log.drainer().tail_age());
        let time = shared.journal.pace.time_for(bytes).min(age / AGE_SHARE).min(shared.config.drain_idle / IDLE_SHARE);
        RoundSchedule { due: rt::now(), time: time.min(left), bytes, sizes, is_retiring: hurry_at.is_some() }
    }

    /// Waits until the write of the next log is due, or the round has become urgent.
    pub(super) async fn until_due(&mut self, shared: &SharedStorage) {
        if self.bytes == 0 {
            return;
        }
        let is_awaited = || match self.is_retiring {
            true => shared.journal.wants_space().is_some(),
            false => shared.drains.waiting() > 0,
        };
        let is_urgent = || (is_awaited() || shared.is_pressed() || shared.is_full()).then_some(());
        let rest = self.due - rt::now();
        if rest > shared.config.drain_idle / IDLE_SHARE / RESTS_MAX {
            rt::rare!("storage: a drain gives way to producers");
            _ = rt::timeout(rest, shared.journal.turned().until(is_urgent)).await;
        }
        let bytes = self.sizes.pop_front().expect("bytes are left, so a log is left");
        let share = self.time.mul_f64(bytes as f64 / self.bytes as f64).min(self.time);
        (self.due, self.time, self.bytes) = (self.due + share, self.time - share, self.bytes - bytes);
    }
}
