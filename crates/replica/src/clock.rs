//! The clock of the replicas of one shard. It stands still while the shard is late.
//!
//! A shard that is overloaded or paused sends its heartbeats late, and reads the answers late. By
//! the monotonic clock, it would take this for a failure of the other brokers, and the elections
//! would add to its load. This clock advances by one interval per round, however long the round
//! takes. An election timeout is therefore always the same number of rounds.
//!
//! Invariant: the clock never goes back, and is never ahead of the monotonic clock.

use std::cell::Cell;
use std::time::Duration;

use ailurus_rt as rt;

/// Number of rounds after a delay within which the rounds of all shards begin together again.
const ALIGNING_ROUNDS: u64 = 32;

/// The time of the consensus cores of one shard, in milliseconds.
pub(crate) struct ShardClock {
    /// The time for which this clock has stood still before the current round.
    lag: Cell<u64>,
    /// The time at which this clock stops, unless the next round has begun.
    stops_at: Cell<u64>,
}

impl ShardClock {
    /// Creates a clock that equals the monotonic clock until the first round begins.
    pub(crate) fn new() -> ShardClock {
        ShardClock { lag: Cell::new(0), stops_at: Cell::new(u64::MAX) }
    }

    pub(crate) fn now(&self) -> u64 {
        (monotonic_ms() - self.lag.get()).min(self.stops_at.get())
    }

    /// Begins a round, and returns the time of the next one. A round may be late by half an
    /// interval before the clock stops.
    pub(crate) fn begin_round(&self, interval: u64) -> u64 {
        self.lag.update(|lag| lag.max(monotonic_ms().saturating_sub(self.stops_at.get())));
        // Rounds return to the multiples of the interval in small steps. The rounds of all shards
        // then begin together, so that their pulses can share a message.
        self.lag.update(|lag| lag - (lag % interval).min(interval.div_ceil(ALIGNING_ROUNDS)));
        let next_round = (self.now() / interval + 1) * interval;
        self.stops_at.set(next_round + interval / 2);
        next_round
    }

    /// Returns how long it is until `time`, which must not be after the next round.
    pub(crate) fn duration_until(&self, time: u64) -> Duration {
        rt::Instant::from_nanos((time + self.lag.get()) * 1_000_000) - rt::now()
    }
}

fn monotonic_ms() -> u64 {
    rt::now().as_nanos() / 1_000_000
}
