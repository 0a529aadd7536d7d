//! Decides whether a gap in the source may have held a tombstone that the copy needs. This is a
//! pure computation.
//!
//! A tombstone stays for `delete.retention.ms` after compaction has removed the values that it
//! deletes. So a copy that was complete, or empty, less than this time ago has missed none.

use std::time::Duration;

use ailurus_rt::Instant;

/// A shorter `delete.retention.ms` excuses no gap, because responses may wait about as long.
const RETENTION_MIN: Duration = Duration::from_secs(60);
/// Only this part of `delete.retention.ms` counts, because the source measures it from the
/// beginning of a compaction.
const RETENTION_DIVISOR: u32 = 2;

/// The gaps that one leader has copied.
#[derive(Default)]
pub(super) struct GapWatch {
    /// When the copy was last complete or empty. `None` after an interruption, during which the
    /// settings of the source may have changed unobserved.
    complete_at: Option<Instant>,
    /// The highest retention that has excused a gap.
    relied_on: Duration,
    count: u64,
}

impl GapWatch {
    /// Records that the copy had all records of the source at this time, or none.
    pub(super) fn on_complete(&mut self, at: Instant) {
        self.complete_at = Some(at);
    }

    pub(super) fn on_interrupted(&mut self) {
        self.complete_at = None;
    }

    /// Counts a gap, and returns whether it is too young to have held a tombstone. `retention` is
    /// the source's `delete.retention.ms`, or zero if it is unknown.
    pub(super) fn excuses(&mut self, now: Instant, retention: Duration) -> bool {
        self.count += 1;
        let is_young = self.complete_at.is_some_and(|at| now - at < retention / RETENTION_DIVISOR);
        let is_excused = is_young && retention >= RETENTION_MIN;
        if is_excused {
            self.relied_on = self.relied_on.max(retention);
        }
        is_excused
    }

    /// Returns whether a gap was excused with more than `retention`. The settings of a copy follow
    /// those of its source with a delay.
    pub(super) fn has_relied_on_more(&self, retention: Duration) -> bool {
        self.relied_on > retention
    }

    /// Records that the gaps so far need no excuse any more.
    pub(super) fn on_suspected(&mut self) {
        (self.relied_on, self.count) = (Duration::ZERO, self.count + 1);
    }

    /// Returns a number that rises with each gap.
    pub(super) fn count(&self) -> u64 {
        self.count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_uninterrupted_copy_within_the_retention_is_excused() {
        let (mut gaps, seconds) = (GapWatch::default(), Duration::from_secs);
        let at = |second| Instant::ZERO + seconds(second);
        assert!(!gaps.excuses(at(0), seconds(1000)));
        gaps.on_complete(at(10));
        assert!(!gaps.excuses(at(10), seconds(59)) && !gaps.has_relied_on_more(seconds(0)));
        assert!(gaps.excuses(at(509), seconds(1000)) && !gaps.excuses(at(510), seconds(1000)));
        assert!(gaps.has_relied_on_more(seconds(999)) && !gaps.has_relied_on_more(seconds(1000)));
        gaps.on_interrupted();
        assert!(!gaps.excuses(at(11), seconds(1000)));
    }
}
