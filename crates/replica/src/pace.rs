//! The pace at which a shard wakes idle logs: by elections, by transfers of leadership, and by
//! heartbeats for absent members. Pure.
//!
//! Each log that wakes sends memos in every round until it is answered. The pace therefore falls
//! while answers are late, and rises again afterwards. It never falls to zero.

/// The slowest pace is the fastest one halved this many times.
const HALVINGS_MAX: u32 = 4;

/// A share of the limits per round. The default is the whole.
#[derive(Clone, Copy, Default)]
pub(crate) struct WakePace {
    halvings: u32,
}

impl WakePace {
    /// Returns the pace for the next round: divided by four after late answers, otherwise doubled.
    pub(crate) fn next(self, were_answers_late: bool) -> WakePace {
        let halvings = if were_answers_late { self.halvings + 2 } else { self.halvings.saturating_sub(1) };
        WakePace { halvings: halvings.min(HALVINGS_MAX) }
    }

    /// Returns the share of `limit` that applies.
    pub(crate) fn of(self, limit: usize) -> usize {
        limit.div_ceil(1 << self.halvings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pace_falls_faster_than_it_rises_and_never_stops() {
        let mut pace = WakePace::default();
        let shares = [false, true, true, true, false, false, false, false, false].map(|is_late| {
            pace = pace.next(is_late);
            assert_eq!(pace.of(1), 1);
            pace.of(256)
        });
        assert_eq!(shares, [256, 64, 16, 16, 32, 64, 128, 256, 256]);
    }
}
