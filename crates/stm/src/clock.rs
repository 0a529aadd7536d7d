//! Time, as passed to the decisions. They never read a clock themselves.

/// A point in time on the shard's monotonic clock, in milliseconds. Also used for deadlines.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Tick(pub u64);

impl Tick {
    /// Returns the point in time `ms` milliseconds later.
    pub fn plus_ms(self, ms: u64) -> Tick {
        Tick(self.0.saturating_add(ms))
    }
}

/// The current time on both clocks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Now {
    /// Monotonic time, for timeouts.
    pub tick: Tick,
    /// Milliseconds since 1970, for stored timestamps. The monotonic clock ends with the process.
    pub unix_ms: i64,
}
