//! The progress of a share group in one partition: the part of a share-partition that is stored.

use std::ops::Range;

use ailurus_model::Offset;
use serde::{Deserialize, Serialize};

/// Records are acquired at most this far beyond the start offset, even in the middle of a batch.
/// The number exceeds the largest `share.partition.max.record.locks`, and bounds the stored state.
pub(crate) const OFFSETS_MAX: i64 = 1 << 14;

/// Maximum number of runs: one for each offset in flight, and a complete one behind them.
const RUNS_MAX: usize = OFFSETS_MAX as usize + 1;

/// Maximum size of an encoded [`ShareProgress`], in bytes. A run takes at most two bytes for each
/// of its offsets. The remainder is for the start offset and the last run, which may be very long.
pub(crate) const PROGRESS_BYTES_MAX: u32 = 2 * RUNS_MAX as u32 + 64;

/// The low bits of the mark of a held record. They are its number of deliveries.
const DELIVERIES_MASK: u8 = 0x3f;

/// The reason why a group has given a record up. Its number is the high bits of a [`DeliveryMark`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum HoldCause {
    /// A member has rejected the record.
    Rejected = 0x40,
    /// The last allowed delivery has failed.
    Exhausted = 0x80,
}

/// A record that waits for its dead letter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct HeldRecord {
    pub(super) offset: Offset,
    pub(super) cause: HoldCause,
    pub(super) deliveries: u8,
}

/// How far the delivery of a record has come: the number of attempts that have failed, the same
/// with the cause of a record that is held for its dead letter, or [`DeliveryMark::COMPLETE`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DeliveryMark(pub u8);

impl DeliveryMark {
    /// The record is never delivered again.
    pub const COMPLETE: DeliveryMark = DeliveryMark(u8::MAX);

    /// Returns the mark of a held record. It needs format level 3.
    pub(super) fn archiving(cause: HoldCause, deliveries: u8) -> Self {
        DeliveryMark(cause as u8 | deliveries.min(DELIVERIES_MASK))
    }

    /// Returns the cause and the number of deliveries, if the record is held.
    pub(super) fn held(self) -> Option<(HoldCause, u8)> {
        let mut causes = [HoldCause::Rejected, HoldCause::Exhausted].into_iter();
        causes.find(|cause| *cause as u8 == self.0 & !DELIVERIES_MASK).map(|cause| (cause, self.0 & DELIVERIES_MASK))
    }
}

/// Consecutive offsets with the same mark.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ProgressRun {
    /// Number of offsets.
    pub length: u64,
    /// The mark of each offset.
    pub mark: DeliveryMark,
}

/// The stored state of a share-partition. All offsets before `start` are complete. No attempt has
/// failed for the offsets after the last run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ShareProgress {
    /// The start offset: the first offset whose delivery is not complete.
    pub start: Offset,
    /// The offsets from `start` on.
    pub runs: Vec<ProgressRun>,
}

impl ShareProgress {
    /// Returns the progress of a group that begins to read at `start`.
    pub fn at(start: Offset) -> Self {
        ShareProgress { start, runs: Vec::new() }
    }

    /// Returns whether a leader can have written this value. The other methods require this.
    pub(crate) fn is_valid(&self) -> bool {
        let add = |end: i64, run: &ProgressRun| end.checked_add_unsigned(run.length).filter(|_| run.length > 0);
        let within_limit = |(range, mark): (Range<Offset>, DeliveryMark)| {
            mark == DeliveryMark::COMPLETE || range.end.since(self.start) <= OFFSETS_MAX
        };
        self.start >= Offset::ZERO
            && self.runs.len() <= RUNS_MAX
            && self.runs.iter().try_fold(self.start.0, add).is_some()
            && self.ranges().all(within_limit)
    }

    /// Returns the offsets and the mark of each run.
    pub(super) fn ranges(&self) -> impl Iterator<Item = (Range<Offset>, DeliveryMark)> {
        self.runs.iter().scan(self.start, |end, run| {
            let start = std::mem::replace(end, Offset(end.0.saturating_add_unsigned(run.length)));
            Some((start..*end, run.mark))
        })
    }

    /// Returns the number of records that wait for their dead letters.
    pub(crate) fn held_count(&self) -> u64 {
        self.runs.iter().filter(|run| run.mark.held().is_some()).fold(0, |count, run| count.saturating_add(run.length))
    }

    /// Returns the number of offsets of `log` whose delivery is not complete (KIP-1226).
    pub fn lag(&self, log: Range<Offset>) -> i64 {
        let within_log = |range: Range<Offset>| range.end.min(log.end).since(range.start.max(log.start)).max(0);
        let complete = self.ranges().filter(|(_, mark)| *mark == DeliveryMark::COMPLETE);
        within_log(self.start..log.end) - complete.map(|(range, _)| within_log(range)).sum::<i64>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn progress(start: i64, runs: &[(u64, u8)]) -> ShareProgress {
        let run = |(length, mark): &(u64, u8)| ProgressRun { length: *length, mark: DeliveryMark(*mark) };
        ShareProgress { start: Offset(start), runs: runs.iter().map(run).collect() }
    }

    #[test]
    fn the_lag_counts_the_incomplete_offsets_of_the_log() {
        let progress = progress(10, &[(2, 1), (3, 255), (1, 0), (4, 255)]);
        let cases = [(0, 30, 13), (0, 20, 3), (0, 13, 2), (0, 5, 0), (14, 30, 11), (25, 30, 5)];
        for (start, end, lag) in cases {
            assert_eq!(progress.lag(Offset(start)..Offset(end)), lag, "{start}..{end}");
        }
    }

    #[test]
    fn values_that_no_leader_writes_are_invalid() {
        assert!(progress(0, &[(1, 1), (1 << 60, 255)]).is_valid());
        for runs in [&[(0, 1)][..], &[(u64::MAX, 255)], &[(OFFSETS_MAX as u64 + 1, 1)], &[(1, 255); RUNS_MAX + 1]] {
            assert!(!progress(0, runs).is_valid());
        }
        assert!(!progress(-1, &[]).is_valid());
    }

    #[test]
    fn the_largest_value_stays_within_its_limit() {
        let mut largest = progress(1 << 62, &[(1, 200); RUNS_MAX - 1]);
        largest.runs.push(ProgressRun { length: 1 << 61, mark: DeliveryMark::COMPLETE });
        assert!(largest.is_valid());
        assert!(postcard::to_vec(&largest).unwrap().len() <= PROGRESS_BYTES_MAX as usize);
    }
}
