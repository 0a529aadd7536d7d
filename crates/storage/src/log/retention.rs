//! Retention: deletes records by age and size, and everything before the log start.
//!
//! Segments are deleted as a whole, the tail batch by batch. So a log that is written slowly need
//! not be drained for its retention. This costs entries in the shared journal, but no file and no
//! flush of its own.

use std::rc::Rc;

use ailurus_model::{Index, Offset};

use super::Log;
use super::state::LogState;
use super::tail::TailEntry;
use crate::config::LogConfig;
use crate::position::{LogStart, Position};
use crate::segment::{SegmentError, TailFacts};

impl Log {
    /// Returns whether the log's configuration requires that the tail is drained or the growing
    /// segment is closed now, although nothing is appended.
    pub(crate) fn is_overdue(&self, now_ms: i64) -> bool {
        let bytes = if self.is_drainable() { self.tail_cost() } else { 0 };
        let since_ms = self.state.borrow().tail_since_ms;
        !self.failed() && self.segments.writer().is_overdue(now_ms, TailFacts { bytes, since_ms })
    }

    /// Moves the log start according to retention by time and size. Returns false if it did not
    /// move. The move is durable after the next flush of the journal. Then
    /// [`Log::drop_before_start`] can delete the records. A log that shares its start only records
    /// the result for [`Log::take_expired`].
    ///
    /// # Errors
    /// [`SegmentError`]. The log is offline if its files are uncertain afterwards.
    pub(crate) async fn retain(self: &Rc<Self>, now_ms: i64) -> Result<bool, SegmentError> {
        if self.failed() {
            return Ok(false);
        }
        let high_watermark = self.offset_after(self.state.borrow().committed());
        let in_segments = self.segments.retention().new_start(now_ms, high_watermark, &|| self.undrained_bytes()).await;
        let in_segments = in_segments.map_err(|error| self.failed_with_segments(error))?;
        let end = self.segments.end();
        // Records in the tail can only be deleted if all segments before it are deleted.
        let reaches_tail = match in_segments {
            Some(start) => start.index >= end.index,
            None => self.segments.start_offset() == end.offset,
        };
        let expired = if reaches_tail { self.expired_in_tail(now_ms) } else { None };
        let Some(start) = expired.or(in_segments).filter(|start| start.offset > self.log_start().offset) else {
            return Ok(false);
        };
        if self.config.borrow().shares_start {
            self.expired.set(Some(start.offset));
            self.progress.notify_all();
            return Ok(false);
        }
        // This fails only if the log has gone offline meanwhile, which was reported then.
        Ok(self.move_log_start(start).is_ok())
    }

    /// Returns the offset before which retention has found all records expired, if the log
    /// [shares its start](LogConfig::shares_start). Each result is returned once. The next round of
    /// retention repeats it unless the log start has moved.
    pub fn take_expired(&self) -> Option<Offset> {
        self.expired.take()
    }

    /// Returns the number of bytes that the tail will add to the segments. Entries that a drain has
    /// already written there are not counted again.
    fn undrained_bytes(&self) -> u64 {
        let written = self.segments.end().index;
        let state = self.state.borrow();
        let entries = state.tail.entries().iter().filter(|entry| entry.frame.index >= written);
        entries.map(|entry| entry.frame.encoded_len()).sum()
    }

    /// Returns the position after the expired batches at the front of the tail.
    fn expired_in_tail(&self, now_ms: i64) -> Option<LogStart> {
        let (config, state) = (self.config.borrow(), self.state.borrow());
        let upto = state.committed();
        let committed = state.tail.entries().iter().take_while(|entry| entry.last <= upto);
        // Control entries hold no records. They are deleted together with the next batch.
        let batches = committed.filter(|entry| entry.batch().is_some());
        batches.take_while(|entry| state.is_expired(entry, &config, now_ms)).last().map(TailEntry::end)
    }

    /// Removes segments and tail entries that lie completely before the durable log start. Removed
    /// tail entries are never drained.
    ///
    /// # Errors
    /// As [`Log::retain`].
    pub(crate) async fn drop_before_start(self: &Rc<Self>) -> Result<(), SegmentError> {
        let in_segments = self.segments.start_offset() < self.state.borrow().durable_start().offset;
        if self.failed() || !(in_segments || self.state.borrow().tail_end_before_start().is_some()) {
            return Ok(());
        }
        let _maintenance = self.maintenance_lock.acquire(1).await;
        // These positions must be read after the lock is acquired: a drain that was in progress has
        // moved the end.
        let (start, end) = (self.state.borrow().durable_start(), self.segments.end());
        let in_tail = self.state.borrow().tail_end_before_start().filter(|place| place.index > end.index);
        let upto = in_tail.unwrap_or(if start.index < end.index { start } else { end });
        self.segments.retention().truncate_prefix(upto).await.map_err(|error| self.failed_with_segments(error))?;
        // The next segment begins after the removed tail entries, which the checkpoint must record.
        if in_tail.is_some() { self.checkpoint().await } else { Ok(()) }
    }
}

impl LogState {
    fn is_expired(&self, entry: &TailEntry, config: &LogConfig, now_ms: i64) -> bool {
        // For a batch without timestamps the time of the append counts.
        let youngest_ms = if entry.max_timestamp >= 0 { entry.max_timestamp } else { self.tail_since_ms };
        let too_old = config.retention_ms.is_some_and(|limit| now_ms.saturating_sub(youngest_ms) > limit);
        config.delete && (too_old || config.retention_bytes == Some(0))
    }

    /// Returns the position after the last tail entry that lies completely before the durable log
    /// start.
    fn tail_end_before_start(&self) -> Option<Position> {
        let start: Index = self.durable_start().index;
        self.tail.entries().iter().take_while(|entry| entry.last < start).last().map(TailEntry::end)
    }
}
