//! Retention: deletes records by age and size, and everything before the log start.
//!
//! Segments and extents are deleted as a whole, the tail batch by batch. So no log is drained for
//! its retention. This costs entries in the shared journal, but no file and no flush of its own.

use std::ops::Range;
use std::rc::Rc;

use ailurus_model::{Index, Offset};

use crate::config::LogConfig;
use crate::log::replica_log::Log;
use crate::log::state::LogState;
use crate::log::tail::TailEntry;
use crate::position::{LogPosition, LogStart};
use crate::segment::SegmentError;
use crate::segment::retention::plan::{RetentionFacts, RetentionLimits, RetentionPlan};
use crate::segment::retention::truncate::UndrainedBytes;
use crate::spill::HeldExtent;

/// Applies retention to one log.
#[derive(Clone, Copy)]
pub struct LogRetention<'a> {
    log: &'a Rc<Log>,
}

impl Log {
    /// Returns the operations of retention.
    pub fn retention(self: &Rc<Self>) -> LogRetention<'_> {
        LogRetention { log: self }
    }
}

impl LogRetention<'_> {
    /// Moves the log start according to retention by time and size. Returns false if it did not
    /// move. The move is durable after the next flush of the journal. Then
    /// [`LogRetention::drop_before_start`] can delete the records. A log that shares its start only
    /// records the result for [`LogRetention::take_expired`].
    ///
    /// # Errors
    /// [`SegmentError`]. The log is offline if its files are uncertain afterwards.
    pub(crate) async fn retain(self, now_ms: i64) -> Result<bool, SegmentError> {
        if self.log.failed() {
            return Ok(false);
        }
        let high_watermark = self.log.offset_after(self.log.state().committed()).min(self.kept_from());
        let undrained = || UndrainedBytes { all: self.undrained_bytes(), are_growing: !self.log.has_backlog() };
        let in_segments = self.log.segments().retention().new_start(now_ms, high_watermark, &undrained).await;
        let in_segments = in_segments.map_err(|error| self.log.failed_with_segments(error))?;
        let end = self.log.segments().end();
        // Records in the tail can only be deleted if all segments before it are deleted.
        let reaches_tail = match in_segments {
            Some(start) => start.index >= end.index,
            None => self.log.segments().start_offset() == end.offset,
        };
        let expired = if reaches_tail { self.expired_in_tail(now_ms) } else { None };
        // Uploads may have been turned on during the await.
        let is_allowed =
            |start: &LogStart| (self.log.log_start().offset.next()..=self.kept_from()).contains(&start.offset);
        let Some(start) = expired.filter(is_allowed).or(in_segments.filter(is_allowed)) else {
            return Ok(false);
        };
        if self.log.borrow_config().shares_start {
            self.log.maintenance().set_expired(Some(start.offset));
            self.log.progress().notify_all();
            return Ok(false);
        }
        // This fails only if the log has gone offline meanwhile, which was reported then.
        Ok(self.log.writer().move_log_start(start).is_ok())
    }

    /// Returns the offset before which retention has found all records expired, if the log
    /// [shares its start](LogConfig::shares_start). Each result is returned once. The next round of
    /// retention repeats it unless the log start has moved.
    pub fn take_expired(self) -> Option<Offset> {
        self.log.maintenance().take_expired()
    }

    /// Records the offsets that an object store has; see [`LogConfig::is_uploaded`].
    pub fn set_uploaded(self, offsets: Range<Offset>) {
        self.log.maintenance().uploaded.set((offsets.start, offsets.end));
    }

    /// Lets the records before `offset` be removed; see [`LogConfig::is_held`].
    pub fn release_before(self, offset: Offset) {
        self.log.maintenance().released.set(offset);
    }

    /// Returns the offset from which neither retention nor compaction may remove the last copy of
    /// a record.
    pub fn held_from(self) -> Offset {
        if self.log.borrow_config().is_held { self.log.maintenance().released.get() } else { Offset(i64::MAX) }
    }

    /// Returns whether an object store has records of the log.
    fn has_uploaded(self) -> bool {
        let (start, end) = self.log.maintenance().uploaded.get();
        start < end
    }

    /// Returns the offset from which retention deletes nothing. While uploads are paused, the older
    /// records in the store must expire first, or the log would have a gap.
    fn kept_from(self) -> Offset {
        let (_, end) = self.log.maintenance().uploaded.get();
        let waits = self.log.borrow_config().is_uploaded || self.has_uploaded();
        if waits && !ailurus_rt::planted!("delete records before they are uploaded") { end } else { self.held_from() }
    }

    /// Returns the number of bytes that the extents and the tail will add to the segments. Entries
    /// that a drain has already written there are not counted again.
    fn undrained_bytes(self) -> u64 {
        let written = self.log.segments().end().index;
        let state = self.log.state();
        let entries = state.tail.entries().iter().filter(|entry| entry.frame.index >= written);
        let spilled = state.spilled.bytes_from(state.spilled.place_of_index(written));
        spilled + entries.map(|entry| entry.frame.encoded_len()).sum::<u64>()
    }

    /// Returns the position after the expired extents, and after the expired batches at the front
    /// of the tail if no extent is left.
    fn expired_in_tail(self, now_ms: i64) -> Option<LogStart> {
        let (config, state) = (self.log.borrow_config(), self.log.state());
        let trusted = |ms: i64| if ms > config.trusted_until(now_ms) { state.tail_since_ms } else { ms };
        let (upto, kept_from) = (state.committed(), self.kept_from());
        if !config.delete || state.spilled.is_listed() {
            return None;
        }
        let limits = RetentionLimits { ms: config.retention_ms, bytes: config.retention_bytes };
        let mut plan = RetentionPlan::new(limits, self.undrained_bytes(), now_ms, kept_from);
        let goes = |held: &&HeldExtent| {
            let is_known = (0..=config.trusted_until(now_ms)).contains(&held.max_timestamp);
            let youngest_ms = if is_known { held.max_timestamp } else { held.spilled_ms() };
            plan.next_goes(&RetentionFacts { end: held.end.offset, bytes: held.bytes.into(), youngest_ms })
        };
        let spilled = state.spilled.extents().take_while(goes).last().map(|held| held.end);
        if !state.spilled.is_empty() && spilled != Some(state.drained()) {
            return spilled;
        }
        let committed =
            state.tail.entries().iter().take_while(|entry| entry.last <= upto && entry.end_offset <= kept_from);
        // Control entries hold no records. They are deleted together with the next batch.
        let batches = committed.filter(|entry| entry.batch().is_some());
        // For a batch without timestamps the time of the append counts.
        let youngest_ms = |entry: &TailEntry| {
            if entry.max_timestamp >= 0 { trusted(entry.max_timestamp) } else { state.tail_since_ms }
        };
        let last = batches.take_while(|entry| is_expired(&config, youngest_ms(entry), now_ms)).last();
        last.map(TailEntry::end).or(spilled)
    }

    /// Removes segments and tail entries that lie completely before the durable log start. Removed
    /// tail entries are never drained.
    ///
    /// # Errors
    /// As [`LogRetention::retain`].
    pub(crate) async fn drop_before_start(self) -> Result<(), SegmentError> {
        let in_segments = self.log.segments().start_offset() < self.log.state().durable_start().offset;
        if self.log.failed() || !(in_segments || tail_end_before_start(&self.log.state()).is_some()) {
            return Ok(());
        }
        let _maintenance = self.log.maintenance().lock().await;
        // These positions must be read after the lock is acquired: a drain that was in progress has
        // moved the end.
        let (start, end) = (self.log.state().durable_start(), self.log.segments().end());
        let in_tail = tail_end_before_start(&self.log.state()).filter(|place| place.index > end.index);
        let upto = in_tail.unwrap_or(if start.index < end.index { start } else { end });
        self.truncate_prefix(upto).await.map_err(|error| self.log.failed_with_segments(error))?;
        // The next segment begins after the removed tail entries, which the checkpoint must record.
        if in_tail.is_some() { self.log.checkpointer().checkpoint().await } else { Ok(()) }
    }

    /// Removes the segments before `to`. The caller holds the maintenance lock.
    async fn truncate_prefix(self, to: LogPosition) -> Result<(), SegmentError> {
        let segments = self.log.segments();
        // The journal refers only to the segment that its durable checkpoint lists as growing. The
        // ones before it go first, because a withdrawal needs disk space.
        if let Some(base) = segments.early_frames().listed_base() {
            if to.index < segments.end().index {
                return segments.retention().truncate_prefix(to).await;
            }
            segments.retention().truncate_prefix(base).await?;
        }
        let _pause = self.log.early_writer().withdraw().await;
        segments.retention().truncate_prefix(to).await
    }
}

fn is_expired(config: &LogConfig, youngest_ms: i64, now_ms: i64) -> bool {
    let too_old = config.retention_ms.is_some_and(|limit| now_ms.saturating_sub(youngest_ms) > limit);
    config.delete && (too_old || config.retention_bytes == Some(0))
}

/// Returns the position after the last tail entry that lies completely before the durable log
/// start, or else that after the last such extent.
fn tail_end_before_start(state: &LogState) -> Option<LogPosition> {
    let start: Index = state.durable_start().index;
    let is_known = |end: &LogPosition| !state.spilled.is_listed() || *end == state.drained();
    let after_extents =
        state.spilled.extents().map(|held| held.end).take_while(|end| end.index <= start).last().filter(is_known);
    state.tail.entries().iter().take_while(|entry| entry.last < start).last().map(TailEntry::end).or(after_extents)
}
