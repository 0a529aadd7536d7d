//! Decides whether a shard without work polls its queues before it sleeps.
//!
//! A poll that finds an event saves a sleep and a wake-up. A poll that finds none wastes about as
//! much CPU time. Polling therefore pays only while most polls succeed.

/// Number of misses in a row that a long series of hits makes up for.
const SCORE_MAX: u32 = 16;
/// A shard that has stopped polling tries it again after this many sleeps.
const SLEEPS_PER_TRIAL: u32 = 64;
/// Longest sleep that counts as short, in nanoseconds. It covers two wake-ups of another shard.
const SHORT_SLEEP_NS: u64 = 100_000;
/// Number of short sleeps in a row after which a shard polls again. Two shards that call each other
/// without pause then begin together. The trial of only one would fail, because the other sleeps.
const SHORT_SLEEPS: u32 = 32;

/// The recent results of one shard's polling.
#[derive(Default)]
pub(crate) struct SpinHistory {
    /// Hits minus misses, between 0 and [`SCORE_MAX`].
    score: u32,
    /// Number of sleeps that remain until the next trial.
    sleeps_left: u32,
    /// Number of short sleeps since the last long one.
    short_sleeps: u32,
}

impl SpinHistory {
    /// Returns whether the shard polls this time. If it does, the caller reports the result.
    pub(crate) fn should_spin(&mut self) -> bool {
        if self.sleeps_left == 0 {
            return true;
        }
        self.sleeps_left -= 1;
        false
    }

    /// Records a sleep of `slept_ns`.
    pub(crate) fn on_sleep(&mut self, slept_ns: u64) {
        self.short_sleeps = if slept_ns <= SHORT_SLEEP_NS { self.short_sleeps + 1 } else { 0 };
        if self.short_sleeps == SHORT_SLEEPS {
            *self = SpinHistory { score: SCORE_MAX, ..SpinHistory::default() };
        }
    }

    /// Records a poll that found an event.
    pub(crate) fn on_hit(&mut self) {
        self.score = (self.score + 1).min(SCORE_MAX);
    }

    /// Records a poll that found no event.
    pub(crate) fn on_miss(&mut self) {
        match self.score.checked_sub(1) {
            Some(score) => self.score = score,
            None => self.sleeps_left = SLEEPS_PER_TRIAL,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how often a shard polls in `times` idle moments, if its n-th poll has `is_hit(n)`.
    fn polls(history: &mut SpinHistory, times: u32, is_hit: impl Fn(u32) -> bool) -> u32 {
        let mut polls = 0;
        for _ in 0..times {
            if history.should_spin() {
                if is_hit(polls) {
                    history.on_hit()
                } else {
                    history.on_miss()
                }
                polls += 1;
            }
        }
        polls
    }

    #[test]
    fn polling_continues_while_most_polls_succeed() {
        assert_eq!(polls(&mut SpinHistory::default(), 1000, |poll| poll % 3 != 2), 1000);
    }

    #[test]
    fn polling_is_rare_while_most_polls_fail() {
        assert!(polls(&mut SpinHistory::default(), 1000, |poll| poll % 3 == 2) < 50);
    }

    #[test]
    fn only_a_series_of_short_sleeps_resumes_the_polling() {
        let mut history = SpinHistory::default();
        history.on_miss();
        (0..1000).for_each(|sleep| history.on_sleep(if sleep % 10 == 9 { 2 * SHORT_SLEEP_NS } else { 0 }));
        assert!(!history.should_spin());
        (0..SHORT_SLEEPS).for_each(|_| history.on_sleep(SHORT_SLEEP_NS));
        assert_eq!(polls(&mut history, SLEEPS_PER_TRIAL, |_| false), SCORE_MAX + 1);
    }

    #[test]
    fn polling_ends_soon_after_a_busy_time_and_begins_again() {
        let mut history = SpinHistory::default();
        polls(&mut history, 1000, |_| true);
        assert_eq!(polls(&mut history, SLEEPS_PER_TRIAL, |_| false), SCORE_MAX + 1);
        assert!(polls(&mut history, 1000, |_| true) >= 1000 - SLEEPS_PER_TRIAL);
    }
}
