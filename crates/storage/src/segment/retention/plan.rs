//! Decides which segments have exceeded `retention.ms` or `retention.bytes`. This is a pure
//! computation.
//!
//! Retention removes only whole segments, from the start of the log. The growing segment is removed
//! last, and only together with all others. Nothing at or above the high watermark is removed.

use ailurus_model::Offset;

/// The properties of a segment that the plan needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RetentionFacts {
    /// The offset after the last record.
    pub end: Offset,
    /// Size in bytes.
    pub bytes: u64,
    /// The largest timestamp of the records in milliseconds since 1970, or the creation time if
    /// they have none. `i64::MAX` if it is not known, so that the segment is kept.
    pub youngest_ms: i64,
}

/// The retention limits; `None` corresponds to Kafka's -1.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RetentionLimits {
    /// `retention.ms`.
    pub ms: Option<i64>,
    /// `retention.bytes`.
    pub bytes: Option<u64>,
}

/// Decides for one segment after the other whether it is removed, from the oldest one on, until a
/// segment is kept.
///
/// By time, a segment is removed if its latest record is older than the limit. By size, it is
/// removed if the remaining segments still have at least the size of the limit, as in Kafka.
pub struct RetentionPlan {
    limits: RetentionLimits,
    now_ms: i64,
    high_watermark: Offset,
    /// Number of bytes by which the remaining segments exceed the size limit.
    excess: u64,
}

impl RetentionPlan {
    /// Creates a plan for segments with a total size of `bytes`.
    pub fn new(limits: RetentionLimits, bytes: u64, now_ms: i64, high_watermark: Offset) -> Self {
        let excess = limits.bytes.map_or(0, |limit| bytes.saturating_sub(limit));
        RetentionPlan { limits, now_ms, high_watermark, excess }
    }

    /// Returns whether the next segment is removed, provided that all earlier ones are.
    pub fn next_goes(&mut self, segment: &RetentionFacts) -> bool {
        let too_old = self.limits.ms.is_some_and(|limit| self.now_ms.saturating_sub(segment.youngest_ms) > limit);
        let too_much = self.excess >= segment.bytes && self.excess > 0;
        self.excess = self.excess.saturating_sub(segment.bytes);
        (too_old || too_much) && segment.end <= self.high_watermark
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn segments(of: &[(i64, u64, i64)]) -> Vec<RetentionFacts> {
        of.iter().map(|&(end, bytes, youngest_ms)| RetentionFacts { end: Offset(end), bytes, youngest_ms }).collect()
    }

    fn gone(of: &[(i64, u64, i64)], ms: Option<i64>, bytes: Option<u64>, now: i64, high_watermark: i64) -> usize {
        let (segments, limits) = (segments(of), RetentionLimits { ms, bytes });
        let all = segments.iter().map(|segment| segment.bytes).sum();
        let mut plan = RetentionPlan::new(limits, all, now, Offset(high_watermark));
        segments.iter().take_while(|segment| plan.next_goes(segment)).count()
    }

    #[test]
    fn by_time() {
        let log = [(10, 100, 1000), (20, 100, 2000), (30, 100, 3000)];
        assert_eq!(gone(&log, None, None, i64::MAX, 30), 0);
        assert_eq!(gone(&log, Some(500), None, 1500, 30), 0);
        assert_eq!(gone(&log, Some(500), None, 1501, 30), 1);
        assert_eq!(gone(&log, Some(500), None, 9999, 30), 3);
        assert_eq!(gone(&log, Some(500), None, 9999, 29), 2, "not above the high watermark");
        // A segment that is kept also keeps all segments after it, even if their records are older,
        // because the log must not get a gap.
        assert_eq!(gone(&[(10, 100, 9000), (20, 100, 1)], Some(500), None, 9100, 20), 0);
        assert_eq!(gone(&[(10, 100, 1), (20, 100, i64::MAX)], Some(500), None, i64::MAX, 20), 1);
    }

    #[test]
    fn by_size() {
        let log = [(10, 100, 1), (20, 100, 1), (30, 100, 1)];
        assert_eq!(gone(&log, None, Some(300), 0, 30), 0);
        assert_eq!(gone(&log, None, Some(201), 0, 30), 0, "what remains must not fall below the limit");
        assert_eq!(gone(&log, None, Some(200), 0, 30), 1);
        assert_eq!(gone(&log, None, Some(0), 0, 30), 3);
        assert_eq!(gone(&log, None, Some(0), 0, 15), 1);
    }
}
