//! Early writes: a busy log writes its entries to its growing segment instead of the journal.
//!
//! The entries stay in the tail, and the journal gets a reference for each large batch. So the
//! journal alone still decides which entries a log has, and in which order with truncations and
//! hard states. The drain later finds the frames in place.
//!
//! Invariant: the bytes behind a reference stay in their file until a durable checkpoint covers
//! them, until the log is removed, or until the reference is *withdrawn*: the journal durably has
//! the batch itself or its truncation. So a task that cannot wait for the drain calls
//! [`EarlyWriter::withdraw`] before it closes, cuts or removes the growing segment.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Index, Offset};
use ailurus_rt as rt;

use super::replica_log::Log;
use super::tail::TailEntry;
use crate::entry::JournalTicket;
use crate::journal::journaled_log::EarlyFlush;
use crate::segment::{SegmentError, SegmentFrame, UnflushedFrames};

/// An early write begins with the entries that wait for their drain. They may be at most this many
/// times [`crate::StorageConfig::drain_bytes`], because all logs of the commit wait for the write.
const BACKLOG_FACTOR: u64 = 4;
/// A log reserves much disk space while its early writes follow each other within this time.
const BUSY_INTERVAL_MAX: Duration = Duration::from_millis(100);

/// Prevents early writes of a log until it is dropped.
#[must_use]
pub(crate) struct EarlyPause(Rc<Log>);

impl Drop for EarlyPause {
    fn drop(&mut self) {
        self.0.early_state().pauses.update(|pauses| pauses - 1);
    }
}

/// Writes the entries of one log early, and withdraws the references to them.
#[derive(Clone, Copy)]
pub(crate) struct EarlyWriter<'a> {
    log: &'a Rc<Log>,
}

impl Log {
    /// Returns the operations on early writes.
    pub(crate) fn early_writer(self: &Rc<Self>) -> EarlyWriter<'_> {
        EarlyWriter { log: self }
    }
}

impl EarlyWriter<'_> {
    /// Writes the tail up to the last of the entries with these sequence numbers, and returns the
    /// flush. Returns `None` if that is not possible at once; the journal then stores the entries.
    pub(super) async fn write(self, sequences: &[u64]) -> Option<EarlyFlush> {
        let (state, file) = (self.log.early_state(), self.log.segments().early_frames());
        if self.log.failed()
            || state.pauses.get() > 0
            || self.is_outdated()
            || !self.log.is_durable(state.blocked_until.get())
        {
            return None;
        }
        let is_busy = state.attempted_at.replace(rt::now()).elapsed() <= BUSY_INTERVAL_MAX;
        state.busy_at.update(|at| if is_busy { rt::now() } else { at });
        file.set_busy(is_busy);
        self.log.account().wants_segment.set(is_busy && file.lacks_segment());
        let (lock, from) = file.try_begin()?;
        let (frames, end) = self.frames_until(from, sequences)?;
        if !file.fits(frames.iter().map(SegmentFrame::encoded_len).sum()) {
            return None;
        }
        state.began_at.set(Some(self.log.frontiers().truncations));
        let unflushed = self.finish_step(file.write(lock, &frames).await)?;
        // The journal may have the references before the flush is complete, and even if it fails.
        state.referenced_end.set(Some(end));
        let log = self.log.clone();
        Some(Box::pin(async move { log.early_writer().flush(unflushed).await }))
    }

    /// Flushes the frames of an early write. Returns whether the journal may refer to them.
    async fn flush(self, unflushed: UnflushedFrames) -> bool {
        let flushed = self.log.segments().early_frames().flush(unflushed).await;
        // The next start must not depend on the files of a log that has gone offline meanwhile.
        self.finish_step(flushed).is_some() && !self.log.failed()
    }

    /// Handles the `result` of the write or the flush of early frames.
    fn finish_step<T>(self, result: Result<T, SegmentError>) -> Option<T> {
        self.log.shared().journal.on_disk_progress();
        let on_error = |error| {
            rt::rare!("storage: an early write fails");
            self.log.failed_if(error)
        };
        result.map_err(on_error).ok()
    }

    /// Returns the frames from the index `from` to the last of `sequences`, and the index after
    /// them. Returns `None` if one of these entries was truncated, or the backlog is too large.
    fn frames_until(self, from: Index, sequences: &[u64]) -> Option<(Vec<SegmentFrame>, Index)> {
        let state = self.log.state();
        let entries = state.tail.entries();
        let place_of = |sequence: &u64| entries.binary_search_by_key(sequence, |entry| entry.sequence).ok();
        let places: Vec<usize> = sequences.iter().map(place_of).collect::<Option<_>>()?;
        let (begin, first, last) =
            (entries.partition_point(|entry| entry.last < from), *places.first()?, *places.last()?);
        assert!(begin <= first && entries[begin].frame.index == from, "the tail continues the segment at {from}");
        let backlog = state.tail.cost_after(from.plus(-1)) - state.tail.cost_after(entries[first].frame.index.plus(-1));
        let frames = || entries.range(begin..=last).map(|entry| entry.frame.clone()).collect();
        (backlog <= BACKLOG_FACTOR * self.log.shared().config.drain_bytes)
            .then(|| (frames(), entries[last].last.next()))
    }

    /// Returns whether the log was truncated after an early write began. The early frames may be
    /// other entries than those of the tail then, so they must not be drained.
    pub(super) fn is_outdated(self) -> bool {
        self.log.early_state().began_at.get().is_some_and(|then| then != self.log.frontiers().truncations)
    }

    /// Lets no early write begin until a checkpoint without extents is durable. Returns false if
    /// the log has early frames, or is writing some.
    pub(super) fn try_block(self) -> bool {
        let has_none = !self.has_frames();
        if has_none {
            self.log.early_state().blocked_until.set(JournalTicket::NEVER);
        }
        has_none
    }

    /// Returns whether the log has early frames, or is writing some.
    pub(super) fn has_frames(self) -> bool {
        self.log.early_state().referenced_end.get().is_some() || !self.log.segments().early_frames().is_idle()
    }

    /// Lets no early write begin until the result is dropped.
    pub(crate) fn pause(self) -> EarlyPause {
        self.log.early_state().pauses.update(|pauses| pauses + 1);
        EarlyPause(self.log.clone())
    }

    /// Makes the journal independent of the log's segments, and discards the early frames. There is
    /// no early write until the result is dropped. The caller must not hold the writer lock.
    pub(crate) async fn withdraw(self) -> EarlyPause {
        let (state, pause) = (self.log.early_state(), self.pause());
        if state.began_at.get().is_none() {
            return pause;
        }
        // A write in progress holds the lock. If the files are offline, the caller's next
        // operation reports that.
        drop(self.log.segments().files().lock().await);
        if state.referenced_end.get().is_some() && !rt::planted!("discard early frames that the journal refers to") {
            rt::rare!("storage: references are withdrawn");
            self.journal_referenced();
            self.log.shared().journal.flush_all().await;
        }
        state.referenced_end.set(None);
        state.began_at.set(None);
        self.log.segments().early_frames().discard();
        pause
    }

    /// Adds the batches of the tail to the journal that it may have only as references.
    pub(crate) fn journal_referenced(self) {
        let Some(end) = self.log.early_state().referenced_end.get() else { return };
        let may_be_referenced =
            |entry: &&TailEntry| entry.batch().is_some_and(|batch| self.log.journal().may_reference(batch));
        let entries: Vec<TailEntry> = {
            let state = self.log.state();
            state
                .tail
                .entries()
                .iter()
                .take_while(|entry| entry.last < end)
                .filter(may_be_referenced)
                .cloned()
                .collect()
        };
        entries.iter().for_each(|entry| self.log.journal().add_batch_again(entry));
    }

    /// Closes the growing segment if it contains `offset`, because only closed segments are
    /// rewritten.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the segments offline.
    pub(super) async fn close_segment(self, offset: Offset) -> Result<(), SegmentError> {
        let segments = self.log.segments();
        if !segments.writer().is_growing_at(offset) {
            return segments.files().check_online();
        }
        let _pause = self.withdraw().await;
        segments.writer().close_segment(offset).await
    }
}
