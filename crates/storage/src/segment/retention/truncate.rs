//! Removes the oldest segments of a log.
//!
//! A log start is durable in the journal before the segments before it are removed. So after a
//! crash at any step they are removed again, because of the `start` of [`crate::segment::OpenAt`].

use std::rc::Rc;

use ailurus_model::Offset;

use super::plan::{RetentionFacts, RetentionLimits, RetentionPlan};
use crate::segment::files::SegmentFiles;
use crate::segment::format::summary::Summary;
use crate::segment::index_files::IndexFiles;
use crate::segment::list::{Growing, Segment};
use crate::segment::read::log_cache::LogCache;
use crate::segment::{LogPosition, SegmentError};

/// The entries of a log that are not in segments yet.
#[derive(Clone, Copy)]
pub(crate) struct UndrainedBytes {
    /// Their size in bytes.
    pub(crate) all: u64,
    /// Whether they count as a part of the growing segment.
    pub(crate) are_growing: bool,
}

/// Finds and removes the segments that one log need not keep.
pub(crate) struct SegmentRetention<'a> {
    files: &'a SegmentFiles,
    cache: &'a LogCache,
    indexes: IndexFiles<'a>,
}

impl<'a> SegmentRetention<'a> {
    pub(in crate::segment) fn new(files: &'a SegmentFiles, cache: &'a LogCache) -> Self {
        SegmentRetention { files, cache, indexes: IndexFiles::new(files) }
    }

    /// Removes the segments that are completely before `to`. If `to` is at or after the end, all
    /// segments are removed and the log continues at `to`. Nothing needs to be flushed: if a file
    /// reappears after a crash, it is removed when the log is opened.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline.
    pub(crate) async fn truncate_prefix(&self, to: LogPosition) -> Result<(), SegmentError> {
        let _lock = self.files.lock().await?;
        let removed = self.remove_before(to).await;
        self.files.fail_on_error(removed)
    }

    async fn remove_before(&self, to: LogPosition) -> Result<(), SegmentError> {
        let count = self.segments_before(to).await;
        let gone = self.files.list_mut().remove_before(to, count);
        if !gone.is_empty() {
            let start = self.files.start_offset();
            self.cache.forget(Offset(0), start);
            self.files.shard().damages.forget(self.files.replica(), Offset(0), start);
        }
        for (id, name) in gone {
            self.files.remove_segment(id, name).await?;
        }
        Ok(())
    }

    /// Returns the number of closed segments that are completely before `to`.
    async fn segments_before(&self, to: LogPosition) -> usize {
        let (closed, before, at) = {
            let list = self.files.list();
            let ends: Vec<Offset> = (0..list.closed().len()).map(|place| list.end_of(place)).collect();
            let before = ends.partition_point(|end| *end < to.offset);
            (list.closed().to_vec(), before, ends.get(before).is_some_and(|end| *end == to.offset))
        };
        // A segment that ends at exactly this offset may end with control entries after `to`. If it
        // cannot be read, it is kept.
        match closed.get(before).filter(|_| at) {
            Some(last) => {
                let end = self.indexes.summary(last).await.map(|summary| summary.end.index);
                before + usize::from(end.is_ok_and(|end| end <= to.index))
            }
            None => before,
        }
    }

    /// Returns the new log start that retention by time and size requires; `None` if nothing is to
    /// be removed. The caller writes it to the journal and then passes it to
    /// [`SegmentRetention::truncate_prefix`]. `tail_bytes` returns the size of the entries that are
    /// not in segments yet. It is called whenever the sizes of the segments are read, because a
    /// drain moves bytes from one to the other.
    ///
    /// # Errors
    /// As `SegmentReader::read`.
    pub(crate) async fn new_start(
        &self,
        now_ms: i64,
        high_watermark: Offset,
        tail_bytes: &dyn Fn() -> UndrainedBytes,
    ) -> Result<Option<LogPosition>, SegmentError> {
        self.files.retry_if_changed(async || self.try_retention(now_ms, high_watermark, tail_bytes).await).await
    }

    async fn try_retention(
        &self,
        now_ms: i64,
        high_watermark: Offset,
        tail_bytes: &dyn Fn() -> UndrainedBytes,
    ) -> Result<Option<LogPosition>, SegmentError> {
        let (mut plan, closed, trusted_ms) = {
            let tail_bytes = tail_bytes().all;
            let list = self.files.list();
            let config = list.config();
            if !config.delete {
                return Ok(None);
            }
            let limits = RetentionLimits { ms: config.retention_ms, bytes: config.retention_bytes };
            let growing = list.growing().filter(|growing| growing.has_records());
            let bytes = list.closed_bytes() + growing.map_or(0, |growing| growing.summary().bytes) + tail_bytes;
            (
                RetentionPlan::new(limits, bytes, now_ms, high_watermark),
                list.closed().to_vec(),
                config.trusted_until(now_ms),
            )
        };
        // The first access to a summary reads from the disk. So a segment is only checked if all
        // earlier ones may be removed.
        for (place, segment) in closed.iter().enumerate() {
            self.files.check_online()?;
            let youngest_ms = match self.indexes.summary(segment).await {
                Ok(summary) if summary.max_timestamp > trusted_ms => match self.made_behind(&closed[place..]).await {
                    i64::MAX => summary.created_ms,
                    next_ms => next_ms,
                },
                Ok(summary) => youngest_ms(&summary),
                // A damaged segment must be deleted eventually, or the segments after it would stay
                // forever.
                Err(SegmentError::Corrupt { .. }) => self.made_behind(&closed[place..]).await,
                // The revision has changed, so the caller tries again.
                Err(error) if !self.files.list().has_segment(segment.id, segment.name.base) => return Err(error),
                Err(error) => {
                    self.files.check_online()?;
                    tracing::warn!(replica = self.files.replica().0, %error, "retention keeps a segment whose timestamps cannot be read");
                    i64::MAX
                }
            };
            let end = self.files.list().end_of(place);
            if !plan.next_goes(&RetentionFacts { end, bytes: segment.bytes, youngest_ms }) {
                return self.start_behind(place).await;
            }
            ailurus_rt::yield_if_needed().await;
        }
        let growing = {
            let tail_bytes = Some(tail_bytes()).filter(|tail| tail.are_growing).map_or(0, |tail| tail.all);
            let list = self.files.list();
            // If the segment was closed in the meantime, it is checked the next time.
            let growing = list.growing().filter(|growing| growing.has_records() && list.closed().len() == closed.len());
            growing.map(Growing::summary).map(|summary| RetentionFacts {
                end: list.end().offset,
                bytes: summary.bytes + tail_bytes,
                youngest_ms: if summary.max_timestamp > trusted_ms { summary.created_ms } else { youngest_ms(summary) },
            })
        };
        let goes = growing.is_some_and(|growing| plan.next_goes(&growing));
        self.start_behind(closed.len() + usize::from(goes)).await
    }

    /// Returns the time at which the next readable segment after `closed[0]` was created. The
    /// records of `closed[0]` were appended before.
    async fn made_behind(&self, closed: &[Rc<Segment>]) -> i64 {
        for next in &closed[1..] {
            if let Ok(summary) = self.indexes.summary(next).await {
                return summary.created_ms;
            }
        }
        self.files.list().growing().map_or(i64::MAX, |growing| growing.summary().created_ms)
    }

    /// Returns the position after the first `count` segments.
    async fn start_behind(&self, count: usize) -> Result<Option<LogPosition>, SegmentError> {
        let Some(last) = count.checked_sub(1) else { return Ok(None) };
        let (closed, growing) = {
            let list = self.files.list();
            let growing = list.growing().map_or(list.end(), |growing| growing.summary().base);
            (list.closed().to_vec(), if count > list.closed().len() { list.end() } else { growing })
        };
        // Use the start of the next segment: it is correct even if the last removed segment cannot
        // be read.
        let Some(next) = closed.get(count) else { return Ok(Some(growing)) };
        match self.indexes.summary(next).await {
            Ok(next) => Ok(Some(next.base)),
            Err(_) => Ok(Some(self.indexes.summary(&closed[last]).await?.end)),
        }
    }
}

/// Returns the largest timestamp of the records of a segment, or its creation time if it has no
/// timestamps.
fn youngest_ms(summary: &Summary) -> i64 {
    if summary.max_timestamp >= 0 { summary.max_timestamp } else { summary.created_ms }
}
