//! Writes checkpoints. A checkpoint records a log's state and the end of its flushed segments in
//! the journal, so that older journal entries are not needed.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Index, Offset};
use ailurus_rt as rt;
use bytes::Bytes;

use crate::entry::JournalTicket;
use crate::error::StorageError;
use crate::journal::format::EntryKind;
use crate::journal::open_commit::Due;
use crate::log::epochs::EpochTable;
use crate::log::replica_log::Log;
use crate::recovery::checkpoint::Checkpoint;
use crate::segment::{SegmentCheckpoint, SegmentError};
use crate::spill::SpilledAt;

/// How long a checkpoint waits to be written together with another commit. With a shorter time,
/// each drain would cost a flush of its own.
const CHECKPOINT_AFTER: Duration = Duration::from_millis(100);

/// Writes the checkpoints of one log.
#[derive(Clone, Copy)]
pub struct Checkpointer<'a> {
    log: &'a Rc<Log>,
}

impl Log {
    /// Returns the writer of checkpoints.
    pub fn checkpointer(self: &Rc<Self>) -> Checkpointer<'_> {
        Checkpointer { log: self }
    }
}

impl<'a> Checkpointer<'a> {
    /// Removes the entries up to the end of `checkpoint` from the tail, and writes the checkpoint
    /// to the journal. The segments are flushed up to there.
    pub(crate) fn finish_drain(self, checkpoint: SegmentCheckpoint) {
        // A log that was removed while a copy extended it has segments beyond its own end.
        if self.log.is_gone() {
            return;
        }
        self.log.account().wants_segment.set(false);
        {
            let mut state = self.log.state_mut();
            // An erasure in the segments would miss the extent's copy of the same records.
            if let Some(divided) = state.spilled.divided_by(checkpoint.end.index) {
                self.log.shared().spill.request_gathering(divided.file_number());
            }
            if state.on_drained(checkpoint.end) {
                // The entries that are left were appended since the drain began, so this time is
                // late by the length of the drain at most.
                state.tail_since_ms = rt::unix_ms();
            }
            self.log.charge(&state);
        }
        self.write_checkpoint(checkpoint);
        if self.log.is_loaded_whole() {
            self.log.compact_soon();
        }
    }

    /// Writes a checkpoint of the current state, so that the journal files with older ones can be
    /// freed. The caller holds the maintenance lock.
    ///
    /// # Errors
    /// [`SegmentError`]. Any error other than a lack of disk space or file handles takes the log
    /// offline.
    pub(crate) async fn checkpoint(self) -> Result<(), SegmentError> {
        let checkpoint = match self.log.segments().flusher().checkpoint() {
            Some(checkpoint) => checkpoint,
            None => self.log.segments().flusher().flush().await.map_err(|error| self.log.failed_if(error))?,
        };
        self.finish_drain(checkpoint);
        Ok(())
    }

    /// Writes the state of idempotent producers to the journal, with the next commit. A failure is
    /// only logged, because the next start can rebuild the state from the last checkpoint and the
    /// batches after it.
    pub fn save_state(self) -> rt::BorrowingFuture<'a, ()> {
        Box::pin(async move {
            let _maintenance = self.log.maintenance().lock().await;
            if let Err(error) = self.checkpoint().await {
                self.log.warn("no checkpoint could be written", &error);
            }
        })
    }

    /// Writes a checkpoint that records which segments are closed, and waits until it is durable. A
    /// segment may be compacted only after that.
    pub(in crate::log) async fn checkpoint_closed(self) -> Result<(), SegmentError> {
        let maintenance = self.log.maintenance().lock().await;
        let recorded = self.log.state().journal.last_checkpoint().clone();
        // A segment that was closed since the last flush is flushed first.
        if self.log.segments().flusher().checkpoint().is_none_or(|now| now != recorded) {
            self.checkpoint().await?;
        }
        drop(maintenance);
        // The last checkpoint may already record this, but may still wait to be written with
        // another commit.
        let under_way = self.log.state().journal.has_pending_checkpoints();
        if under_way {
            self.log.shared().journal.flush_all().await;
        }
        Ok(())
    }

    /// Waits until a durable checkpoint lists the closed segment that ends at `end`.
    pub(in crate::log) async fn checkpoint_below(self, end: Offset) -> Result<(), StorageError> {
        while !self.log.segments().files().is_checkpointed(Offset(end.0 - 1)) {
            self.log.check_open()?;
            self.checkpoint_closed().await?;
            rt::yield_now().await;
        }
        Ok(())
    }

    /// Writes a checkpoint that repeats the segments of the previous one. This is for a log that
    /// has spilled entries, and for a failed log, whose state the journal must keep until its files
    /// are repaired.
    pub(crate) fn repeat_checkpoint(self) {
        let last = self.log.state().journal.last_checkpoint().clone();
        self.write_checkpoint(last);
    }

    /// Writes a checkpoint unless the last one has the producer state of the entries before `end`.
    /// The caller need not hold the maintenance lock, because the checkpoint repeats the segments
    /// and extents of the last one.
    pub(in crate::log) fn save_state_before(self, end: Index) {
        if self.log.hooks().has_state_source() && self.log.state().saved_state_end < end {
            let last = self.log.state().journal.last_checkpoint().clone();
            self.add_to_journal(last);
        }
    }

    fn write_checkpoint(self, segments: SegmentCheckpoint) {
        if self.log.is_gone() {
            return;
        }
        if let (ticket, None) = self.add_to_journal(segments) {
            self.log.early_state().on_checkpoint_without_extents(ticket);
        }
    }

    /// Returns the ticket of the new checkpoint, and the extents that it names.
    fn add_to_journal(self, segments: SegmentCheckpoint) -> (JournalTicket, Option<SpilledAt>) {
        let checkpoint = self.current(&segments);
        let (term, drained) = (checkpoint.drained.term, checkpoint.drained.index);
        let encoded = checkpoint.encode();
        // A task that needs this checkpoint on disk, to free a journal file or to compact, flushes
        // the journal itself.
        let due = Due::By(rt::now() + CHECKPOINT_AFTER);
        let ticket = self.log.journal().add_by(due, EntryKind::Checkpoint, term, drained, &[&encoded]);
        let mut state = self.log.state_mut();
        state.journal.on_checkpoint_added(ticket.0, segments, encoded.len() as u64);
        state.saved_state_end = checkpoint.state_end();
        (ticket, checkpoint.spilled)
    }

    /// Returns the checkpoint of the current state, for segments that are flushed up to `segments`.
    pub(super) fn current(self, segments: &SegmentCheckpoint) -> Checkpoint {
        let known = self.log.hooks().state_at(|| self.log.committed_end());
        let state = self.log.state();
        let extents = state.spilled.list_after(segments.end.index);
        let drained = if extents.is_none() { segments.end } else { state.drained() };
        let rows = state.epochs.rows().iter().copied().filter(|row| row.index < drained.index).collect();
        Checkpoint {
            topic: self.log.id().topic,
            start: state.start(),
            hard_state: state.hard_state,
            internal: self.log.borrow_config().internal,
            drained,
            epochs: EpochTable::from_rows(rows).expect("a part of a table that rises, rises"),
            state: known.map(|bytes| (state.committed(), bytes)).or_else(|| state.recovered.clone()),
            segments: Bytes::from(segments.encode()),
            controls: state.controls_before(drained.index),
            spilled: extents.map(|extents| SpilledAt { shard: self.log.shared().spill.shard(), extents }),
        }
    }
}
