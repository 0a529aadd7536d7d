//! Sums of the last half minute, which tell a steady condition from a passing one. Pure.

use std::time::Duration;

use ailurus_rt::Instant;

/// The length of one window.
const WINDOW: Duration = Duration::from_secs(5);
/// The number of complete windows that are judged.
const WINDOWS: u64 = 6;
/// A condition is steady if it holds in this many windows, which have this many events together.
const STEADY_WINDOWS: usize = 3;
const STEADY_EVENTS: u64 = 10;

/// A number of events, and the sum of their amounts.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct EventSum {
    /// The number of events.
    pub count: u64,
    /// The sum of their amounts.
    pub amount: u64,
}

/// The events of the current window of 5 seconds, and of the six windows before it.
#[derive(Clone, Default, Debug)]
pub struct RecentSums {
    /// Each window with its number. The number also determines its place.
    windows: [(u64, EventSum); WINDOWS as usize + 1],
}

fn window_at(now: Instant) -> u64 {
    now.as_nanos() / WINDOW.as_nanos() as u64
}

impl RecentSums {
    /// Adds an event that has happened at `now`.
    pub fn add(&mut self, now: Instant, amount: u64) {
        let current = window_at(now);
        let (number, sum) = &mut self.windows[(current % (WINDOWS + 1)) as usize];
        if *number != current {
            (*number, *sum) = (current, EventSum::default());
        }
        *sum = EventSum { count: sum.count + 1, amount: sum.amount.saturating_add(amount) };
    }

    /// Returns whether a window that is still remembered has an amount.
    pub fn has_amount(&self, now: Instant) -> bool {
        self.windows.iter().any(|(number, sum)| number + WINDOWS >= window_at(now) && sum.amount > 0)
    }

    /// Returns whether a condition `holds` in one of the last three complete windows. It may be
    /// about to become steady, or have just ceased to be.
    pub fn has_held(&self, now: Instant, holds: impl Fn(EventSum) -> bool) -> bool {
        let judged = window_at(now).saturating_sub(STEADY_WINDOWS as u64)..window_at(now);
        self.windows.iter().any(|(number, sum)| judged.contains(number) && sum.count > 0 && holds(*sum))
    }

    /// Returns the sum of the complete windows in which a condition `holds`, if it is steady: it
    /// holds in enough windows, in most of those with events, and in the latest of them.
    pub fn steady(&self, now: Instant, holds: impl Fn(EventSum) -> bool) -> Option<EventSum> {
        let judged = window_at(now).saturating_sub(WINDOWS)..window_at(now);
        let used = || self.windows.iter().filter(|(number, sum)| judged.contains(number) && sum.count > 0);
        let holding = || used().map(|(_, sum)| *sum).filter(|sum| holds(*sum));
        let (_, latest) = used().max_by_key(|(number, _)| *number)?;
        let count = holding().map(|sum| sum.count).sum();
        let amount = holding().fold(0u64, |amount, sum| amount.saturating_add(sum.amount));
        let is_usual = holding().count() >= STEADY_WINDOWS && 2 * holding().count() > used().count();
        (is_usual && holds(*latest) && count >= STEADY_EVENTS).then_some(EventSum { count, amount })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each character is a window: `X` has five events that meet the condition, `x` has one, `-`
    /// has five that do not, and a space has none.
    #[test]
    fn a_condition_is_steady_only_while_it_is_the_rule() {
        for (history, is_steady) in [
            ("XXX", true),
            ("XX", false),
            ("xxxxxx", false),
            ("------XXX", false),
            ("------XXXX", true),
            ("XXXXX-", false),
            ("X-X-XX", true),
            ("XXX   ", true),
            ("XXX    ", false),
            ("XXXXXXX       X", false),
        ] {
            let (mut sums, mut now) = (RecentSums::default(), Instant::ZERO);
            for window in history.chars() {
                let (events, amount) = match window {
                    'X' => (5, 1),
                    'x' => (1, 1),
                    '-' => (5, 0),
                    _ => (0, 0),
                };
                (0..events).for_each(|_| sums.add(now, amount));
                now = now + WINDOW;
            }
            assert_eq!(sums.steady(now, |sum| sum.amount > 0).is_some(), is_steady, "{history:?}");
        }
    }
}
