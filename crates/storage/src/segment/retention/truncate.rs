//! Removes the oldest segments of a log, and deletes a log.
//!
//! A log start is durable in the journal before the segments before it are removed. So after a
//! crash at any step they are removed again, because of the `start` of [`crate::segment::OpenAt`].

use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_rt::fs;

use super::plan::{RetentionFacts, RetentionLimits, RetentionPlan};
use crate::segment::format::summary::Summary;
use crate::segment::list::{Growing, Segment};
use crate::segment::set::{SegmentSet, absent_is_fine};
use crate::segment::{Position, SegmentError};

impl SegmentSet {
    /// Removes the segments that are completely before `to`. If `to` is at or after the end, all
    /// segments are removed and the log continues at `to`. Nothing needs to be flushed: if a file
    /// reappears after a crash, it is removed when the log is opened.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline.
    pub async fn truncate_prefix(&self, to: Position) -> Result<(), SegmentError> {
        let _lock = self.lock().await?;
        let removed = self.remove_before(to).await;
        self.fail_on_error(removed)
    }

    async fn remove_before(&self, to: Position) -> Result<(), SegmentError> {
        let count = self.segments_before(to).await;
        let gone = self.state.borrow_mut().remove_before(to, count);
        if !gone.is_empty() {
            let start = self.start_offset();
            self.shard.cache.borrow_mut().forget(self.replica, Offset(0), start);
            self.shard.damages.forget(self.replica, Offset(0), start);
            self.readers.forget_cursors();
        }
        for (id, name) in gone {
            self.remove_segment(id, name).await?;
        }
        Ok(())
    }

    /// Returns the number of closed segments that are completely before `to`.
    async fn segments_before(&self, to: Position) -> usize {
        let (closed, before, at) = {
            let state = self.state.borrow();
            let ends: Vec<Offset> = (0..state.closed().len()).map(|place| state.end_of(place)).collect();
            let before = ends.partition_point(|end| *end < to.offset);
            (state.closed().to_vec(), before, ends.get(before).is_some_and(|end| *end == to.offset))
        };
        // A segment that ends at exactly this offset may end with control entries after `to`. If it
        // cannot be read, it is kept.
        match closed.get(before).filter(|_| at) {
            Some(last) => {
                let end = self.summary(last).await.map(|summary| summary.end.index);
                before + usize::from(end.is_ok_and(|end| end <= to.index))
            }
            None => before,
        }
    }

    /// Returns the new log start that retention by time and size requires; `None` if nothing is to
    /// be removed. The caller writes it to the journal and then passes it to
    /// [`SegmentSet::truncate_prefix`]. `tail_bytes` returns the size of the entries that are not
    /// in segments yet, which count as a part of the growing segment. It is called whenever the
    /// sizes of the segments are read, because a drain moves bytes from one to the other.
    ///
    /// # Errors
    /// As [`SegmentSet::read`].
    pub async fn retention(
        &self,
        now_ms: i64,
        high_watermark: Offset,
        tail_bytes: &dyn Fn() -> u64,
    ) -> Result<Option<Position>, SegmentError> {
        self.retry_if_changed(async || self.try_retention(now_ms, high_watermark, tail_bytes).await).await
    }

    async fn try_retention(
        &self,
        now_ms: i64,
        high_watermark: Offset,
        tail_bytes: &dyn Fn() -> u64,
    ) -> Result<Option<Position>, SegmentError> {
        let (mut plan, closed) = {
            let tail_bytes = tail_bytes();
            let state = self.state.borrow();
            let config = state.config();
            if !config.delete {
                return Ok(None);
            }
            let limits = RetentionLimits { ms: config.retention_ms, bytes: config.retention_bytes };
            let growing = state.growing().filter(|growing| growing.has_records());
            let bytes = state.closed_bytes() + growing.map_or(0, |growing| growing.summary().bytes) + tail_bytes;
            (RetentionPlan::new(limits, bytes, now_ms, high_watermark), state.closed().to_vec())
        };
        // The first access to a summary reads from the disk. So a segment is only checked if all
        // earlier ones may be removed.
        for (place, segment) in closed.iter().enumerate() {
            self.check_online()?;
            let youngest_ms = match self.summary(segment).await {
                Ok(summary) => youngest_ms(&summary),
                // A damaged segment must be deleted eventually, or the segments after it would stay
                // forever.
                Err(SegmentError::Corrupt { .. }) => self.made_behind(&closed[place..]).await,
                Err(error) => {
                    tracing::warn!(replica = self.replica.0, %error, "cannot read the timestamps of a segment, so it is kept");
                    i64::MAX
                }
            };
            let end = self.state.borrow().end_of(place);
            if !plan.next_goes(&RetentionFacts { end, bytes: segment.bytes, youngest_ms }) {
                return self.start_behind(place).await;
            }
            ailurus_rt::yield_if_needed().await;
        }
        let growing = {
            let tail_bytes = tail_bytes();
            let state = self.state.borrow();
            // If the segment was closed in the meantime, it is checked the next time.
            let growing =
                state.growing().filter(|growing| growing.has_records() && state.closed().len() == closed.len());
            growing.map(Growing::summary).map(|summary| RetentionFacts {
                end: state.end().offset,
                bytes: summary.bytes + tail_bytes,
                youngest_ms: youngest_ms(summary),
            })
        };
        let goes = growing.is_some_and(|growing| plan.next_goes(&growing));
        self.start_behind(closed.len() + usize::from(goes)).await
    }

    /// Returns the time at which the next readable segment after `closed[0]` was created. The
    /// records of `closed[0]`, which is unreadable, were appended before.
    async fn made_behind(&self, closed: &[Rc<Segment>]) -> i64 {
        for next in &closed[1..] {
            if let Ok(summary) = self.summary(next).await {
                return summary.created_ms;
            }
        }
        self.state.borrow().growing().map_or(i64::MAX, |growing| growing.summary().created_ms)
    }

    /// Returns the position after the first `count` segments.
    async fn start_behind(&self, count: usize) -> Result<Option<Position>, SegmentError> {
        let Some(last) = count.checked_sub(1) else { return Ok(None) };
        let (closed, growing) = {
            let state = self.state.borrow();
            let growing = state.growing().map_or(state.end(), |growing| growing.summary().base);
            (state.closed().to_vec(), if count > state.closed().len() { state.end() } else { growing })
        };
        // Use the start of the next segment: it is correct even if the last removed segment cannot
        // be read.
        let Some(next) = closed.get(count) else { return Ok(Some(growing)) };
        match self.summary(next).await {
            Ok(next) => Ok(Some(next.base)),
            Err(_) => Ok(Some(self.summary(&closed[last]).await?.end)),
        }
    }

    /// Waits until all background tasks on these files have ended, and prevents new ones. A running
    /// compaction ends at its next batch.
    pub(crate) async fn end_compaction(&self) {
        self.gate.close().await;
    }

    /// Allows background tasks again after [`SegmentSet::end_compaction`].
    pub(crate) fn allow_compaction(&self) {
        self.gate.reopen();
    }

    /// Takes the set offline, and removes its files from the caches of the shard.
    pub(crate) fn forget_files(&self) {
        let ids = self.state.borrow_mut().remove_all();
        ids.into_iter().for_each(|id| self.shard.forget(id));
        self.shard.cache.borrow_mut().forget(self.replica, Offset(0), Offset(i64::MAX));
        self.shard.damages.forget(self.replica, Offset(0), Offset(i64::MAX));
    }

    /// Deletes all files durably, after all background tasks on them have ended. A running
    /// compaction ends at its next batch.
    ///
    /// # Errors
    /// The error of the operating system. The caller may call the method again to continue.
    pub async fn remove(&self) -> Result<(), SegmentError> {
        self.gate.close().await;
        let _units = self.writer.acquire(1).await;
        self.forget_files();
        if self.state.borrow().dir_exists() {
            let parent = self.dir.parent().expect("it lies in the data directory");
            // The operator may have deleted the directories.
            absent_is_fine(fs::remove_dir_all(&self.dir).await).map_err(SegmentError::io("remove", &self.dir))?;
            absent_is_fine(fs::sync_dir(parent).await).map_err(SegmentError::io("flush", parent))?;
        }
        Ok(())
    }

    /// Waits for the tasks that work on these files. Afterwards the files do not change any more.
    pub async fn close(&self) {
        self.gate.close().await;
        let _units = self.writer.acquire(1).await;
        self.state.borrow_mut().fail();
    }
}

/// Returns the largest timestamp of the records of a segment, or its creation time if it has no
/// timestamps.
fn youngest_ms(summary: &Summary) -> i64 {
    if summary.max_timestamp >= 0 { summary.max_timestamp } else { summary.created_ms }
}
