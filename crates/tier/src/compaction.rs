//! Decides when a tier is compacted, and which records a pass compares.
//!
//! As on the disk, a pass begins when the dirty part is large compared to the whole, so each record
//! is rewritten a bounded number of times. Only the partition's own objects take part.

use std::ops::Range;

use ailurus_model::Offset;

use crate::error::TierError;
use crate::row::TierRow;
use crate::tree::TierTree;

/// The settings that decide about the compaction of a tier.
#[derive(Clone, Copy, Debug)]
pub struct CompactionRules {
    /// `min.cleanable.dirty.ratio`.
    pub dirty_ratio_min: f64,
    /// `min.compaction.lag.ms`.
    pub lag_ms_min: i64,
    /// `max.compaction.lag.ms`.
    pub lag_ms_max: i64,
}

impl CompactionRules {
    /// Returns the offsets whose keys a pass reads, if one is due. They are empty if the pass only
    /// removes tombstones. The keys before `passed_below` are not read again, even if they are
    /// after the clean part of the list.
    ///
    /// # Errors
    /// [`TierError`].
    pub async fn decide(
        &self,
        tree: TierTree<'_>,
        passed_below: Offset,
        now_ms: i64,
    ) -> Result<Option<Range<Offset>>, TierError> {
        let (root, state) = (tree.root(), tree.root().compaction());
        let Some(last) = root.own_and_shared().0.last().filter(|_| !root.is_tentative()) else { return Ok(None) };
        let from = state.clean_below.max(passed_below).max(root.start());
        let has_expired = (1..=now_ms).contains(&state.expiry_ms) && from > root.start();
        let youngest_ms = if self.lag_ms_min > 0 { now_ms.saturating_sub(self.lag_ms_min) } else { i64::MAX };
        let young = tree.find_segment(from, &|row| row.base < last.end && row.youngest_ms > youngest_ms).await?;
        let (end, bytes_through) = young.map_or((last.end, last.bytes_through()), |row| (row.base, row.bytes_before));
        if end <= from {
            return Ok(has_expired.then_some(from..from));
        }
        let (first, dirty) = (segment_at(tree, root.start()).await?, segment_at(tree, from).await?);
        let (dirty_bytes, bytes) = (bytes_through - dirty.bytes_before, bytes_through - first.bytes_before);
        let pays = dirty_bytes as f64 >= self.dirty_ratio_min * bytes as f64;
        let is_overdue = now_ms.saturating_sub(dirty.oldest_ms) > self.lag_ms_max;
        Ok((pays || is_overdue || has_expired).then_some(from..end))
    }
}

async fn segment_at(tree: TierTree<'_>, offset: Offset) -> Result<TierRow, TierError> {
    Ok(tree.find_segment(offset, &|_| true).await?.expect("the list has each offset before its end"))
}
