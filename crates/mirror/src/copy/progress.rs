//! The lag of one partition, and the rate at which it changes. This is a pure computation.

use std::time::Duration;

use ailurus_model::Offset;
use ailurus_rt::Instant;

use crate::messages::CopyStatus;

/// The rates are averages over about this time.
const RATE_TIME: Duration = Duration::from_secs(10);
/// The shortest time between two samples of the rates.
pub(crate) const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// What the leader of a mirrored partition has learned about its source.
pub(crate) struct CopyProgress {
    /// The start and the high watermark of the source.
    pub(crate) source: Option<(Offset, Offset)>,
    /// The size of the copied batches.
    pub(crate) bytes: u64,
    /// The largest timestamp of the last copied batch; negative if unknown.
    pub(crate) last_timestamp: i64,
    /// The highest end that the source has had.
    pub(crate) highest_end: Offset,
    /// When the source has last said where the partition ends.
    pub(crate) heard_at: Instant,
    began_at: Instant,
    /// When the copy last had all records of the source.
    complete_at: Option<Instant>,
    /// The time, the lag and `bytes` at the last sample.
    sample: Option<(Instant, i64, u64)>,
    /// Bytes per second, and the offsets per second by which the lag shrinks.
    rates: Option<(f32, f32)>,
}

impl CopyProgress {
    pub(crate) fn new(now: Instant) -> Self {
        CopyProgress {
            source: None,
            bytes: 0,
            last_timestamp: -1,
            highest_end: Offset::ZERO,
            heard_at: now,
            began_at: now,
            complete_at: None,
            sample: None,
            rates: None,
        }
    }

    /// Takes the start and the high watermark of the source.
    pub(crate) fn set_source(&mut self, range: (Offset, Offset)) {
        (self.source, self.highest_end) = (Some(range), self.highest_end.max(range.1));
    }

    /// Returns whether the source is known to have records from `end` on.
    pub(crate) fn is_behind(&self, end: Offset) -> bool {
        self.source.is_some_and(|(_, source_end)| source_end > end)
    }

    /// Records that `source` was still right at this time, when the copy ended at `end`.
    pub(crate) fn confirm(&mut self, end: Offset, at: Instant) {
        if self.source.is_some() && !self.is_behind(end) {
            self.complete_at = Some(at);
        }
    }

    /// Updates the rates, unless the last sample is recent.
    pub(crate) fn sample(&mut self, end: Offset, now: Instant) {
        let Some((start, source_end)) = self.source else { return };
        let lag = source_end.since(end.max(start)).max(0);
        if let Some((at, lag_before, bytes_before)) = self.sample {
            if now - at < SAMPLE_INTERVAL {
                return;
            }
            let seconds = (now - at).as_secs_f32();
            let latest = ((self.bytes - bytes_before) as f32 / seconds, (lag_before - lag) as f32 / seconds);
            // In the first seconds, the rates are the plain average of all samples.
            let weight = (seconds / (now - self.began_at).min(RATE_TIME).as_secs_f32()).min(1.0);
            let blend = |old: f32, new: f32| old + weight * (new - old);
            self.rates = Some(self.rates.map_or(latest, |old| (blend(old.0, latest.0), blend(old.1, latest.1))));
        }
        self.sample = Some((now, lag, self.bytes));
    }

    /// Returns the figures of a copy that ends at `end`. `is_cut_off` says that the source may have
    /// records of which this leader knows nothing.
    pub(crate) fn status(&self, end: Offset, is_cut_off: bool, now: Instant, now_ms: i64) -> CopyStatus {
        let incomplete_ms = self.complete_at.map(|at| (now - at).as_millis() as u64);
        let age_ms = (self.last_timestamp >= 0).then(|| now_ms.saturating_sub(self.last_timestamp).max(0) as u64);
        let lag_ms = match (self.is_behind(end), is_cut_off) {
            (false, false) => Some(0),
            (false, true) => incomplete_ms,
            (true, _) => incomplete_ms.into_iter().chain(age_ms).min(),
        };
        let (bytes_per_second, gain_per_second) = self.rates.unwrap_or_default();
        CopyStatus {
            source: self.source,
            lag_ms: lag_ms.unwrap_or((now - self.began_at).as_millis() as u64),
            bytes_per_second,
            gain_per_second,
            ..CopyStatus::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn the_lag_in_time_counts_from_the_last_record_or_from_the_last_complete_state() {
        let mut progress = CopyProgress::new(at(0));
        (progress.source, progress.last_timestamp) = (Some((Offset(0), Offset(10))), 1000);
        assert_eq!(progress.status(Offset(5), false, at(1), 61_000).lag_ms, 60_000);
        progress.confirm(Offset(10), at(2));
        assert_eq!(progress.status(Offset(10), false, at(9), 69_000).lag_ms, 0);
        assert_eq!(progress.status(Offset(10), true, at(9), 69_000).lag_ms, 7000);
        progress.source = Some((Offset(0), Offset(11)));
        assert_eq!(progress.status(Offset(10), false, at(3), 63_000).lag_ms, 1000);
    }

    #[test]
    fn a_growing_source_slows_the_gain() {
        let mut progress = CopyProgress::new(at(0));
        for second in 0..30 {
            (progress.source, progress.bytes) = (Some((Offset(0), Offset(10_000 + 40 * second))), 5000 * second as u64);
            progress.sample(Offset(100 * second), at(second as u64));
        }
        let status = progress.status(Offset(2900), false, at(30), 0);
        assert_eq!((status.bytes_per_second, status.gain_per_second), (5000.0, 60.0));
    }
}
