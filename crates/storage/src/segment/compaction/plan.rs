//! Decides which segments to compact. This is a pure computation.
//!
//! A log is clean up to some offset: every record below it was compared with all older ones. The
//! remaining part is dirty. Compaction runs when the dirty part is large compared to the whole log,
//! so each record is rewritten a bounded number of times. During a pass, neighbouring segments that
//! are small enough together are merged.

use std::ops::Range;

use ailurus_model::Offset;

use crate::config::LogConfig;

/// The properties of a closed segment that the plan needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CompactionFacts {
    /// The first offset.
    pub base: Offset,
    /// The offset after the last record.
    pub end: Offset,
    /// Size in bytes.
    pub bytes: u64,
    /// Records below this offset were compacted against all older ones that could be rewritten.
    pub cleaned_below: Offset,
    /// The largest timestamp of the records; -1 if there are none.
    pub max_timestamp: i64,
    /// The creation time of the oldest file that was merged into the segment, in ms since 1970.
    pub created_ms: i64,
    /// Whether the segment is known to be damaged, so that a pass skips it.
    pub is_damaged: bool,
}

impl CompactionFacts {
    /// Returns the facts of a damaged segment. They make compaction skip it.
    pub(crate) fn unreadable(base: Offset, end: Option<Offset>, bytes: u64) -> Self {
        let end = end.unwrap_or(base);
        CompactionFacts {
            base,
            end,
            bytes,
            cleaned_below: end,
            max_timestamp: -1,
            created_ms: i64::MAX,
            is_damaged: true,
        }
    }

    fn is_clean(&self) -> bool {
        self.cleaned_below >= self.end
    }
}

/// The progress of compaction beyond records that it has skipped. It is kept only in memory, so the
/// first pass after a start tries these records again.
#[derive(Clone, Copy, Debug)]
pub struct SkipProgress {
    /// The offset of the first damaged segment, or of the first batch that could not be rewritten.
    pub skipped_from: Offset,
    /// The end of the last pass.
    pub passed_below: Offset,
    /// The value of `max.message.bytes`, which limits the size of a rewritten batch.
    pub batch_bytes_max: u32,
}

/// The segments whose keys a compaction pass reads.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CompactionPlan {
    /// The first offset whose key is added to the key map.
    pub dirty_from: Offset,
    /// The segments with these keys, from the first dirty one on, as indexes into the list of
    /// facts.
    pub dirty: Range<usize>,
}

/// Decides whether to compact now. `below` is the last stable offset. Segments that extend beyond
/// it are not changed.
pub fn plan(segments: &[CompactionFacts], config: &LogConfig, below: Offset, now_ms: i64) -> Option<CompactionPlan> {
    let first_dirty = segments.iter().position(|segment| !segment.is_clean())?;
    let youngest = now_ms.saturating_sub(config.min_compaction_lag_ms);
    let old_enough = |segment: &&CompactionFacts| {
        segment.end <= below && (config.min_compaction_lag_ms <= 0 || segment.age_from() < youngest)
    };
    let count = segments[first_dirty..].iter().take_while(old_enough).count();
    let dirty = first_dirty..first_dirty + count;
    let oldest = segments.get(first_dirty).filter(|_| count > 0)?;
    let dirty_bytes: u64 = segments[dirty.clone()].iter().map(|segment| segment.bytes).sum();
    let clean_bytes: u64 = segments[..first_dirty].iter().map(|segment| segment.bytes).sum();
    let pays = dirty_bytes * 1000 >= u64::from(config.min_cleanable_dirty_permille) * (dirty_bytes + clean_bytes);
    let overdue = now_ms.saturating_sub(oldest.created_ms) > config.max_compaction_lag_ms;
    (pays || overdue).then(|| CompactionPlan { dirty_from: oldest.cleaned_below.max(oldest.base), dirty })
}

impl CompactionFacts {
    fn age_from(&self) -> i64 {
        if self.max_timestamp >= 0 { self.max_timestamp } else { self.created_ms }
    }
}

/// Returns groups of neighbouring segments whose total size is at most `segment_bytes`. Each group
/// becomes one file. Segments for which `left` returns true are in no group.
pub fn merge_groups(bytes: &[u64], segment_bytes: u64, left: impl Fn(usize) -> bool) -> Vec<Range<usize>> {
    let mut groups: Vec<Range<usize>> = Vec::new();
    let mut filled = 0;
    for (place, size) in bytes.iter().enumerate().filter(|(place, _)| !left(*place)) {
        match groups.last_mut() {
            Some(group) if group.end == place && filled + size <= segment_bytes => {
                group.end = place + 1;
                filled += size;
            }
            _ => {
                groups.push(place..place + 1);
                filled = *size;
            }
        }
    }
    groups
}

/// Returns the age at which a segment is closed although it is not full, because retention and
/// compaction only process closed segments.
///
/// Kafka closes a segment after `segment.ms`, or after `max.compaction.lag.ms` if that is less.
/// Here `retention.ms` counts as well, so that a record is deleted after twice its retention time
/// at the latest, however long `segment.ms` is.
pub fn roll_age_ms(config: &LogConfig) -> i64 {
    let lag_ms = if config.compact { config.max_compaction_lag_ms } else { i64::MAX };
    let retention_ms = config.retention_ms.filter(|_| config.delete).unwrap_or(i64::MAX);
    config.segment_ms.min(lag_ms).min(retention_ms)
}

/// The minimum size at which the growing segment of a coordinator's log is closed before it reaches
/// `segment.bytes`.
pub const COMPACT_ROLL_BYTES_MIN: u64 = 64 << 10;

/// Returns the size at which the growing segment is closed, given the total size of all closed
/// segments.
///
/// Only closed segments are compacted, so in a log that a coordinator loads as a whole the growing
/// segment must stay small compared to the compacted size. With a dirty ratio of 0.5, the clean,
/// dirty and growing parts stay within 1 + 1 + 0.5 times the size of the live data, however large
/// `segment.bytes` is. While compaction is behind, the segments become larger instead of more
/// numerous; `SegmentWriter::roll_if_due` compensates for that later.
///
/// Topics of users follow `segment.bytes` alone. Their consumers expect, as on Kafka, to see every
/// record of the growing segment.
pub fn roll_bytes(config: &LogConfig, closed_bytes: u64) -> u64 {
    match config.is_loaded_whole() {
        true => config.segment_bytes.min(COMPACT_ROLL_BYTES_MIN.max(closed_bytes / 4)),
        false => config.segment_bytes,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns segments of ten offsets each, from (bytes, clean, max timestamp).
    fn facts(of: &[(u64, bool, i64)]) -> Vec<CompactionFacts> {
        of.iter()
            .enumerate()
            .map(|(n, &(bytes, clean, max_timestamp))| {
                let base = Offset(n as i64 * 10);
                let cleaned_below = if clean { base.plus(10) } else { base };
                CompactionFacts {
                    base,
                    end: base.plus(10),
                    bytes,
                    cleaned_below,
                    max_timestamp,
                    created_ms: max_timestamp,
                    is_damaged: false,
                }
            })
            .collect()
    }

    fn decide(of: &[(u64, bool, i64)], config: &LogConfig, below: i64, now: i64) -> Option<(i64, Range<usize>)> {
        plan(&facts(of), config, Offset(below), now).map(|plan| (plan.dirty_from.0, plan.dirty))
    }

    fn config() -> LogConfig {
        LogConfig { compact: true, ..LogConfig::default() }
    }

    #[test]
    fn compaction_waits_for_the_configured_dirty_ratio() {
        let log = [(100, true, 1), (60, false, 2), (60, false, 3)];
        assert_eq!(decide(&log, &config(), 30, 100), Some((10, 1..3)));
        assert_eq!(decide(&log, &config(), 29, 100), None, "60 of 160 bytes are below the high watermark");
        assert_eq!(decide(&log[..1], &config(), 30, 100), None, "nothing is dirty");
        assert_eq!(decide(&[], &config(), 30, 100), None);
        let eager = LogConfig { min_cleanable_dirty_permille: 0, ..config() };
        assert_eq!(decide(&log, &eager, 29, 100), Some((10, 1..2)));
    }

    #[test]
    fn a_partly_clean_segment_continues_at_the_end_of_the_last_pass() {
        let mut log = facts(&[(100, true, 1), (100, false, 1)]);
        log[1].cleaned_below = Offset(15);
        assert_eq!(plan(&log, &config(), Offset(20), 100).map(|plan| plan.dirty_from), Some(Offset(15)));
    }

    #[test]
    fn compaction_follows_its_minimum_and_maximum_lag() {
        let lag = LogConfig { min_compaction_lag_ms: 50, ..config() };
        assert_eq!(decide(&[(100, false, 10), (100, false, 60)], &lag, 20, 100), Some((0, 0..1)));
        assert_eq!(decide(&[(100, false, 60), (100, false, 10)], &lag, 20, 100), None);
        let forced = LogConfig { max_compaction_lag_ms: 50, ..config() };
        assert_eq!(decide(&[(900, true, 1), (10, false, 60)], &forced, 20, 110), None);
        assert_eq!(decide(&[(900, true, 1), (10, false, 60)], &forced, 20, 111), Some((10, 1..2)));
    }

    #[test]
    fn adjacent_segments_are_merged_up_to_the_segment_size() {
        assert_eq!(merge_groups(&[10, 20, 30, 100, 5, 5], 60, |_| false), [0..3, 3..4, 4..6]);
        assert_eq!(merge_groups(&[10, 20, 30, 5, 5], 60, |place| place == 1), [0..1, 2..5]);
        assert_eq!(merge_groups(&[], 60, |_| false), []);
    }

    #[test]
    fn segments_are_closed_at_the_age_that_the_policy_needs() {
        let policy = |compact, delete| LogConfig {
            segment_ms: 100,
            max_compaction_lag_ms: 50,
            retention_ms: Some(20),
            compact,
            delete,
            ..LogConfig::default()
        };
        let ages = [(false, false), (true, false), (false, true), (true, true)];
        assert_eq!(ages.map(|(compact, delete)| roll_age_ms(&policy(compact, delete))), [100, 50, 20, 20]);
        assert_eq!(roll_age_ms(&LogConfig { retention_ms: None, ..policy(false, true) }), 100);
    }

    #[test]
    fn only_the_log_of_a_coordinator_closes_its_segments_early() {
        assert_eq!(roll_bytes(&config(), 0), 1 << 30);
        let config = || LogConfig { internal: true, ..config() };
        assert_eq!(roll_bytes(&LogConfig::default(), 0), 1 << 30);
        assert_eq!(roll_bytes(&config(), 0), COMPACT_ROLL_BYTES_MIN);
        assert_eq!(roll_bytes(&config(), 4 << 20), 1 << 20);
        assert_eq!(roll_bytes(&LogConfig { segment_bytes: 1000, ..config() }, 4 << 20), 1000);
    }
}
