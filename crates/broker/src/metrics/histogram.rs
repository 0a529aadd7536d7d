//! Converts the histograms of `rt` to those of Prometheus.

use ailurus_admin::HistogramSample;
use ailurus_rt as rt;

/// The first bucket of a histogram of times, up to 2^10 ns, about a microsecond.
const BUCKET_FIRST: usize = 9;

/// The last bucket, up to 2^34 ns, about 17 s. Every second power of two is a bound.
const BUCKET_LAST: usize = 33;

/// Converts a histogram of nanoseconds with a bucket per power of two to one of seconds with a
/// bucket per second power of two.
pub(super) fn seconds(times: &rt::Histogram) -> HistogramSample {
    let bound = |bucket: usize| (2u64 << bucket) as f64 / 1e9;
    let mut buckets = Vec::new();
    let mut from = 0;
    for last in (BUCKET_FIRST..=BUCKET_LAST).step_by(2) {
        buckets.push((bound(last), times.buckets[from..=last].iter().sum()));
        from = last + 1;
    }
    HistogramSample { buckets, above: times.buckets[from..].iter().sum(), sum: times.sum as f64 / 1e9 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn converted_histograms_keep_their_counts() {
        let mut times = rt::Histogram::default();
        for nanoseconds in [1, 900, 1_500_000, 3_000_000_000, u64::MAX / 4] {
            times.record(nanoseconds);
        }
        let seconds = seconds(&times);
        assert_eq!(seconds.count(), 5);
        assert_eq!(seconds.above, 1);
        let below = |bound: f64| seconds.buckets.iter().filter(|(b, _)| *b <= bound).map(|(_, n)| n).sum::<u64>();
        assert_eq!(below(0.000_002), 2);
        assert_eq!(below(0.005), 3);
        assert_eq!(below(5.0), 4);
        assert!(seconds.buckets.is_sorted_by(|a, b| a.0 < b.0));
    }
}
