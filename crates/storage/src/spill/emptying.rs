//! The progress of emptying spill files, and the rate of new records that it allows. Pure.
//!
//! A file is free only when the last of its logs is drained, so the spills until then must fit into
//! the remaining space. If they did not, each tail would be drained by itself, at a tiny rate.
//!
//! Two rules prevent this. Commits are delayed so that the space lasts for the estimated time,
//! which slows producers evenly. If that is not enough, the next spill waits for the drain.
//!
//! The *fill* is the used fraction of the limit on spill files.

use ailurus_rt::Instant;

/// The fill that producers may add while the drain visits each log with extents once. This applies
/// if the extents are so small that the drain moves fewer bytes.
const FILL_PER_CYCLE: f64 = 0.25;
/// The fill that an emptying may reach. The remainder is for the last spill, whose size is unknown.
pub(super) const FILL_MAX: f64 = 0.875;
/// The share of the space that spills may use before a log is drained.
const LEAD: f64 = 0.0625;

/// The draining of all logs that have extents in the oldest spill files.
#[derive(Clone, Copy, Debug)]
pub(super) struct Emptying {
    /// The number of the newest file that is emptied.
    pub(super) last_file: u64,
    begun: Instant,
    fill_before: f64,
    logs: usize,
    logs_left: usize,
    /// The number of logs with extents in any file.
    spilled_logs: usize,
    /// The bytes of the extents in the rounds so far.
    bytes: u64,
}

impl Emptying {
    pub(super) fn begin(last_file: u64, fill: f64, now: Instant) -> Self {
        Emptying { last_file, begun: now, fill_before: fill, logs: 0, logs_left: 0, spilled_logs: 0, bytes: 0 }
    }

    /// Records how many logs are still to be drained, and how many have extents in any file.
    pub(super) fn set_logs(&mut self, logs_left: usize, spilled_logs: usize) {
        (self.logs, self.logs_left) = (self.logs.max(logs_left), logs_left);
        self.spilled_logs = self.spilled_logs.max(spilled_logs);
    }

    /// Records that a round drains extents of `bytes` bytes.
    pub(super) fn add_bytes(&mut self, bytes: u64) {
        self.bytes += bytes;
    }

    /// Returns whether spills have used more of the space than the progress allows.
    pub(super) fn is_behind(&self, fill: f64) -> bool {
        let done = (self.logs - self.logs_left) as f64 / self.spilled_logs.max(1) as f64;
        fill - self.fill_before > (FILL_MAX - self.fill_before).max(0.0) * (LEAD + (1.0 - LEAD) * done)
    }

    /// Returns the seconds for each byte of producers, if the limit on the files is `bytes_max` and
    /// `space` bytes are free. Returns `None` until a log is drained. Producers may be as fast as
    /// the drain, as long as the space lasts.
    pub(super) fn seconds_per_byte(&self, bytes_max: f64, space: f64, now: Instant) -> Option<f64> {
        let (done, seconds) =
            (Some(self.logs - self.logs_left).filter(|done| *done > 0)?, (now - self.begun).as_secs_f64());
        let seconds_for = |logs: usize| seconds * logs as f64 / done as f64;
        let of_cycle = seconds_for(self.spilled_logs) / (FILL_PER_CYCLE * bytes_max);
        let (of_drain, of_space) = (seconds / self.bytes.max(1) as f64, seconds_for(self.logs_left) / space);
        Some(of_drain.min(of_cycle).max(of_space))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn emptying_with(logs_left: usize) -> Emptying {
        let mut emptying = Emptying::begin(7, 0.5, Instant::ZERO);
        emptying.set_logs(1000, 1000);
        emptying.set_logs(logs_left, 1000);
        emptying
    }

    #[test]
    fn the_space_for_spills_follows_the_drained_logs() {
        let percent = |left| (0..=100).rfind(|percent| !emptying_with(left).is_behind(f64::from(*percent) / 100.0));
        assert_eq!([1000, 750, 500, 1, 0].map(percent), [52, 61, 69, 87, 87].map(Some));
    }

    #[test]
    fn the_allowed_rate_follows_the_drain_and_the_space() {
        let now = Instant::ZERO + Duration::from_secs(4);
        let seconds = |left, bytes, space| {
            let mut emptying = emptying_with(left);
            emptying.add_bytes(bytes);
            emptying.seconds_per_byte(1024.0, space, now).map(|seconds| seconds * 1024.0)
        };
        let found =
            [seconds(1000, 0, 512.0), seconds(500, 1, 512.0), seconds(500, 400, 512.0), seconds(500, 400, 128.0)];
        assert_eq!(found, [None, Some(32.0), Some(10.24), Some(32.0)]);
    }
}
