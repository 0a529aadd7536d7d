//! Notices when a backfill has read a value, and the log has since lost its tombstone.
//!
//! A backfill expects gaps, so a gap proves nothing. But a new leader may have compacted further
//! than the old one, and a hold may end. As for a replica that copies a log, a removed tombstone is
//! harmless only if each log that was read had already removed the values that it deletes.

use ailurus_model::Offset;

use crate::messages::DeliveredRange;

/// Completes a `range` of a backfill. Before it was read, the log had no value that a tombstone
/// before `compacted_below` deletes. Afterwards, it had all tombstones from `removed_below` on.
pub(super) fn count_missed(range: &mut DeliveredRange, mut compacted_below: Offset, removed_below: Offset) {
    if range.from.backfill_end.is_some() {
        compacted_below = compacted_below.min(range.from.compacted_below);
    }
    if removed_below > range.from.rows.max(compacted_below) {
        // The log knows only its last removed tombstone, which is counted once.
        (range.missed, compacted_below) = (range.missed.max(1), removed_below);
    }
    let is_complete = range.to.backfill_end == Some(Offset::ZERO);
    range.to.compacted_below = if is_complete { Offset::ZERO } else { compacted_below };
}

#[cfg(test)]
mod tests {
    use ailurus_model::PartitionId;

    use super::*;

    /// Reads ten offsets from each log, which is compacted and lacks tombstones below two offsets.
    fn missed(logs: &[(i64, i64)]) -> u64 {
        let (mut position, mut missed) = (Default::default(), 0);
        for &(compacted_below, removed_below) in logs {
            let mut range = DeliveredRange::at(PartitionId(0), position);
            range.to.backfill_end = Some(Offset(100));
            range.extend(range.to.rows.plus(10), 0);
            count_missed(&mut range, Offset(compacted_below), Offset(removed_below));
            (position, missed) = (range.to, missed + range.missed);
        }
        missed
    }

    #[test]
    fn a_removed_tombstone_is_missed_only_if_its_value_may_have_been_read() {
        assert_eq!(missed(&[(80, 50), (90, 80), (60, 0)]), 0);
        assert_eq!(missed(&[(0, 0), (90, 10)]), 0);
        assert_eq!(missed(&[(0, 0), (90, 11)]), 1);
        assert_eq!(missed(&[(80, 50), (90, 81), (90, 81)]), 1);
        assert_eq!(missed(&[(80, 50), (40, 0), (80, 50)]), 1);
    }
}
