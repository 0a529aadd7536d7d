//! The counters and histograms that a shard updates while it runs.

use crate::calls::lane::LANES;
use crate::task::class::TASK_CLASSES;
use std::cell::Cell;

/// Number of I/O classes.
pub(crate) const CLASSES: usize = 4;
/// Number of buckets in a histogram. Each bucket covers one power of two.
const BUCKETS: usize = 48;

/// A counter of one shard.
#[derive(Default)]
pub(crate) struct ShardCounter(Cell<u64>);

impl ShardCounter {
    pub(crate) fn add(&self, count: u64) {
        self.0.set(self.0.get() + count);
    }

    pub(crate) fn sub(&self, count: u64) {
        self.0.set(self.0.get() - count);
    }

    pub(crate) fn get(&self) -> u64 {
        self.0.get()
    }
}

/// A histogram of durations in nanoseconds. Each bucket covers one power of two.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Histogram {
    /// `buckets[i]` counts the values from `2^i` up to, but not including, `2^(i+1)`. The first
    /// bucket also counts 0, and the last one also counts all larger values.
    pub buckets: [u64; BUCKETS],
    /// Number of values.
    pub count: u64,
    /// Sum of all values.
    pub sum: u64,
}

impl Default for Histogram {
    fn default() -> Self {
        Histogram { buckets: [0; BUCKETS], count: 0, sum: 0 }
    }
}

impl Histogram {
    /// Adds one value.
    pub fn record(&mut self, ns: u64) {
        let bucket = (63 - (ns | 1).leading_zeros() as usize).min(BUCKETS - 1);
        self.buckets[bucket] += 1;
        self.count += 1;
        self.sum += ns;
    }

    /// Returns an upper bound of the quantile `part` (0 to 1), or 0 if the histogram is empty.
    pub fn quantile(&self, part: f64) -> u64 {
        let wanted = (self.count as f64 * part).ceil() as u64;
        let mut seen = 0;
        for (bucket, count) in self.buckets.iter().enumerate() {
            seen += count;
            if *count > 0 && seen >= wanted {
                return 2 << bucket;
            }
        }
        0
    }

    /// Adds the values of another histogram.
    pub fn merge(&mut self, other: &Histogram) {
        for (mine, theirs) in self.buckets.iter_mut().zip(&other.buckets) {
            *mine += theirs;
        }
        self.count += other.count;
        self.sum += other.sum;
    }
}

/// The live counters of one shard.
#[derive(Default)]
pub(crate) struct Counters {
    pub(crate) polls: [ShardCounter; TASK_CLASSES],
    pub(crate) run_ns: [ShardCounter; TASK_CLASSES],
    pub(crate) turns: ShardCounter,
    pub(crate) parks: ShardCounter,
    pub(crate) park_ns: ShardCounter,
    pub(crate) spin_hits: ShardCounter,
    pub(crate) spin_misses: ShardCounter,
    pub(crate) stalls: ShardCounter,
    pub(crate) stall_worst_ns: Cell<u64>,
    pub(crate) pauses: ShardCounter,
    pub(crate) pause_worst_ns: Cell<u64>,
    pub(crate) crossings: [ShardCounter; LANES],
    pub(crate) credit_waits: ShardCounter,
    pub(crate) accepted: ShardCounter,
    pub(crate) accepts_failed: ShardCounter,
    pub(crate) bytes_received: ShardCounter,
    pub(crate) bytes_sent: ShardCounter,
    pub(crate) disk: [DiskCounters; CLASSES],
}

/// The live counters of one I/O class.
#[derive(Default)]
pub(crate) struct DiskCounters {
    pub(crate) reads: ShardCounter,
    pub(crate) read_bytes: ShardCounter,
    pub(crate) writes: ShardCounter,
    pub(crate) write_bytes: ShardCounter,
    pub(crate) flushes: ShardCounter,
    pub(crate) in_flight: ShardCounter,
    pub(crate) errors: ShardCounter,
    pub(crate) read_ns: Cell<Option<Box<Histogram>>>,
    pub(crate) write_ns: Cell<Option<Box<Histogram>>>,
    pub(crate) flush_ns: Cell<Option<Box<Histogram>>>,
}

/// Adds a value to a histogram. The histogram is allocated at its first value.
pub(crate) fn record(histogram: &Cell<Option<Box<Histogram>>>, ns: u64) {
    let mut inner = histogram.take().unwrap_or_default();
    inner.record(ns);
    histogram.set(Some(inner));
}

/// Returns a copy of a histogram.
pub(super) fn read(histogram: &Cell<Option<Box<Histogram>>>) -> Histogram {
    let inner = histogram.take();
    let copy = inner.as_deref().cloned().unwrap_or_default();
    histogram.set(inner);
    copy
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_upper_bounds() {
        let mut histogram = Histogram::default();
        for ns in [100, 200, 300, 1_000_000] {
            histogram.record(ns);
        }
        assert!((200..=512).contains(&histogram.quantile(0.5)));
        assert!(histogram.quantile(1.0) >= 1_000_000);
        assert_eq!((histogram.count, histogram.sum), (4, 1_000_600));
        assert_eq!(Histogram::default().quantile(0.99), 0);
    }
}
