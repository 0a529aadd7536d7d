//! The operations of the background tasks on a log: moving entries to segments, compaction, and
//! checkpoints.

use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_base::sync::Units;
use ailurus_model::{Index, Offset, OwnerEpoch};
use ailurus_rt as rt;
use bytes::Bytes;

use super::Log;
use super::aborts::{AbortIndex, Decided};
use super::epochs::EpochTable;
use super::hold::Hold;
use super::outcomes::LogOutcomes;
use super::state::LogStatus;
use crate::disk_error::{disk_failed, is_full};
use crate::journal::format::EntryKind;
use crate::journal::gather::{Due, Payload};
use crate::position::Position;
use crate::recovery::checkpoint::{Checkpoint, CheckpointFile, encode_names};
use crate::recovery::collect::RecoveredLog;
use crate::segment::{DrainRound, Frame, SegmentCheckpoint, SegmentError};

/// How long a checkpoint waits to be written together with another commit. With a shorter time,
/// each drain would cost a flush of its own.
const CHECKPOINT_AFTER: Duration = Duration::from_millis(100);

/// Factor by which the tail of a stalled log counts as live bytes of the journal. Such a tail may
/// be large and is written again and again, so the journal grows until this is a small part of its
/// writes: one 16th, together with [`BYTES_PER_LIVE`](crate::journal::BYTES_PER_LIVE).
const STALLED_WEIGHT: u64 = 4;
const _: () = assert!(STALLED_WEIGHT * crate::journal::BYTES_PER_LIVE >= 16, "copies slow down the other logs");

/// A part of the tail that was written to segments but is not flushed there yet. Holds the lock
/// that keeps drains and checkpoints of this log apart.
pub(crate) struct Drained {
    pub(crate) log: Rc<Log>,
    pub(crate) bytes: u64,
    _maintenance: Units,
}

impl Log {
    /// Returns the cost of the tail in bytes.
    pub(crate) fn tail_cost(&self) -> u64 {
        self.state.borrow().tail.cost()
    }

    /// Returns the payload bytes of the tail up to `upto`; see [`Log::reach`].
    pub(crate) fn tail_cost_until(&self, upto: Index) -> u64 {
        let state = self.state.borrow();
        let until = state.tail.entries().iter().take_while(|entry| entry.frame.index <= upto);
        until.map(|entry| entry.frame.payload_len() as u64).sum()
    }

    /// See [`crate::LogConfig::is_loaded_whole`].
    pub(crate) fn is_loaded_whole(&self) -> bool {
        self.config.borrow().is_loaded_whole()
    }

    /// Returns the cost of the tail in bytes at which this log is drained. Records can be compacted
    /// only in segments, so the tail of a log that is loaded as a whole is limited to the size of
    /// its growing segment.
    pub(crate) fn drain_bytes(&self) -> u64 {
        let most = self.shared.config.drain_bytes;
        if self.is_loaded_whole() { most.min(self.segments.writer().roll_bytes()) } else { most }
    }

    /// Returns whether the tail has entries that may be drained.
    pub(crate) fn is_drainable(&self) -> bool {
        let state = self.state.borrow();
        let front = state.tail.entries().front();
        state.status == LogStatus::Open
            && !self.is_frozen.get()
            && front.is_some_and(|entry| entry.last <= state.committed())
    }

    /// Returns the bytes of this log that the journal writes again when all of its files are
    /// recycled once: the checkpoint, and a tail that is too small to be drained or not committed.
    pub(crate) fn live_bytes(&self) -> u64 {
        let state = self.state.borrow();
        let small = Some(state.tail.cost()).filter(|cost| *cost <= self.shared.config.carry_bytes_max);
        state.checkpoint_bytes + small.unwrap_or(STALLED_WEIGHT * state.stalled)
    }

    /// Writes the committed and durable entries of the tail to segments, and closes the last
    /// segment if this is due. Does not flush. Returns `None` if there is nothing to flush.
    ///
    /// # Errors
    /// [`SegmentError`]. Any error other than a lack of disk space or file handles takes the log
    /// offline.
    pub(crate) async fn drain(
        self: &Rc<Self>,
        hold: Hold,
        round: &mut DrainRound,
    ) -> Result<Option<Drained>, SegmentError> {
        if self.is_frozen.get() {
            return Ok(None);
        }
        let maintenance = self.maintenance_lock.acquire(1).await;
        let (frames, since_ms) = {
            let state = self.state.borrow();
            if state.status != LogStatus::Open {
                return Ok(None);
            }
            let held = state.hold.filter(|_| hold == Hold::Respect);
            let upto = held.map_or(state.committed(), |after| after.min(state.committed()));
            // Some entries may already be in the segments, if an earlier round wrote them but could
            // not flush them.
            let written = self.segments.end().index;
            let frames = state.tail.frames_until(upto).into_iter();
            (frames.filter(|frame| frame.index >= written).collect::<Vec<Frame>>(), state.tail_since_ms)
        };
        let bytes = frames.iter().map(Frame::encoded_len).sum();
        let written = self.write_segments(&frames, since_ms, round).await;
        let rolled = written.map_err(|error| self.failed_if(error))?;
        let is_new = !frames.is_empty() || rolled || self.segments.end().index > self.drained().index;
        Ok(is_new.then(|| Drained { log: self.clone(), bytes, _maintenance: maintenance }))
    }

    /// Appends `frames` to the segments. Returns whether the last segment was closed afterwards.
    async fn write_segments(
        &self,
        frames: &[Frame],
        since_ms: i64,
        round: &mut DrainRound,
    ) -> Result<bool, SegmentError> {
        self.segments.writer().append_within(frames, since_ms, round).await?;
        self.segments.writer().roll_if_due(rt::unix_ms()).await
    }

    /// Flushes the log's segments.
    ///
    /// # Errors
    /// As [`Log::drain`].
    pub(crate) async fn flush_segments(&self) -> Result<SegmentCheckpoint, SegmentError> {
        self.segments.flusher().flush().await.map_err(|error| self.failed_if(error))
    }

    /// Returns the uncompacted share of the records that compaction may rewrite, in thousandths.
    pub(crate) fn dirty_permille(&self) -> u64 {
        if self.failed() { 0 } else { self.segments.compactor().dirty_permille() }
    }

    /// Runs one pass of compaction if it is worth its cost. Returns false if it is not; nothing was
    /// written then.
    ///
    /// # Errors
    /// [`SegmentError`]. The log is offline if its files are in an uncertain state afterwards.
    pub(crate) async fn compact_if_it_pays(self: &Rc<Self>, now_ms: i64) -> Result<bool, SegmentError> {
        let pays = self.segments.compactor().compaction_pays(self.decided().below, now_ms).await;
        if self.failed() || !pays.map_err(|error| self.failed_with_segments(error))? {
            return Ok(false);
        }
        self.compact().await
    }

    /// Runs one pass of compaction. Returns false if nothing was compacted.
    ///
    /// # Errors
    /// [`SegmentError`]. The log is offline if its files are in an uncertain state afterwards.
    pub(crate) async fn compact(self: &Rc<Self>) -> Result<bool, SegmentError> {
        let source = self.producer_source.borrow().clone();
        let Some(source) = source.filter(|_| !self.failed()) else { return Ok(false) };
        self.checkpoint_closed().await?;
        let Decided { below, aborts } = self.decided();
        let outcomes = LogOutcomes::new(self, aborts);
        let producers: HashMap<i64, Offset> = source(self.committed_end()).into_iter().collect();
        let revision = self.segments.revision();
        let report =
            self.segments.compactor().compact(below, &|producer| producers.get(&producer).copied(), &outcomes).await;
        if self.segments.revision() != revision {
            self.erase_from_journal_soon();
        }
        Ok(report.map_err(|error| self.failed_with_segments(error))?.is_some())
    }

    fn decided(&self) -> Decided {
        let (source, below) = (self.transaction_source.borrow().clone(), self.committed_end());
        source.map_or(Decided { below, aborts: AbortIndex::default() }, |source| source(below))
    }

    /// Writes a checkpoint that records which segments are closed, and waits until it is durable. A
    /// segment may be compacted only after that.
    pub(super) async fn checkpoint_closed(self: &Rc<Self>) -> Result<(), SegmentError> {
        let maintenance = self.maintenance_lock.acquire(1).await;
        let said = self.state.borrow().last_checkpoint.clone();
        // A segment that was closed since the last flush is flushed first.
        if self.segments.flusher().checkpoint().is_none_or(|now| now != said) {
            self.checkpoint().await?;
        }
        drop(maintenance);
        // The last checkpoint may already record this, but may still wait to be written with
        // another commit.
        let under_way = !self.state.borrow().checkpoints.is_empty();
        if under_way {
            self.shared.journal.flush_all().await;
        }
        Ok(())
    }

    /// Removes the entries up to the end of `checkpoint` from the tail, and writes the checkpoint
    /// to the journal. The segments are flushed up to there.
    pub(crate) fn finish_drain(self: &Rc<Self>, checkpoint: SegmentCheckpoint) {
        // A log that was removed while a copy extended it has segments beyond its own end.
        if self.is_gone() {
            return;
        }
        {
            let mut state = self.state.borrow_mut();
            if state.on_drained(checkpoint.end) {
                // The entries that are left were appended since the drain began, so this time is
                // late by the length of the drain at most.
                state.tail_since_ms = rt::unix_ms();
            }
            self.charge(&mut state);
        }
        self.write_checkpoint(checkpoint);
        if self.is_loaded_whole() {
            self.compact_soon();
        }
    }

    /// Requests compaction of this log now instead of in the next round.
    pub(crate) fn compact_soon(&self) {
        self.to_compact.set(true);
        self.shared.compact.notify_all();
    }

    /// Writes a checkpoint of the current state, so that the journal files with older ones can be
    /// freed. The caller holds the maintenance lock.
    ///
    /// # Errors
    /// [`SegmentError`]. Any error other than a lack of disk space or file handles takes the log
    /// offline.
    pub(crate) async fn checkpoint(self: &Rc<Self>) -> Result<(), SegmentError> {
        let checkpoint = match self.segments.flusher().checkpoint() {
            Some(checkpoint) => checkpoint,
            None => self.segments.flusher().flush().await.map_err(|error| self.failed_if(error))?,
        };
        self.finish_drain(checkpoint);
        Ok(())
    }

    /// Writes the state of idempotent producers to the journal, with the next commit. A failure is
    /// only logged, because the next start can rebuild the state from the last checkpoint and the
    /// batches after it.
    pub async fn keep_state(self: &Rc<Self>) {
        let _maintenance = self.maintenance_lock.acquire(1).await;
        if let Err(error) = self.checkpoint().await {
            tracing::warn!(replica = %self.id.replica, topic = %self.id.topic, %error, "no checkpoint could be written");
        }
    }

    /// Writes the last checkpoint of a failed log again. The journal must keep the log's state
    /// until its files are repaired.
    pub(crate) fn repeat_checkpoint(self: &Rc<Self>) {
        let last = self.state.borrow().last_checkpoint.clone();
        self.write_checkpoint(last);
    }

    fn write_checkpoint(self: &Rc<Self>, segments: SegmentCheckpoint) {
        if self.is_gone() {
            return;
        }
        let checkpoint = self.current(&segments);
        let (term, drained) = (checkpoint.drained.term, checkpoint.drained.index);
        let encoded = checkpoint.encode();
        // A task that needs this checkpoint on disk, to free a journal file or to compact, flushes
        // the journal itself.
        let due = Due::By(rt::now() + CHECKPOINT_AFTER);
        let ticket = self.journal_by(due, EntryKind::Checkpoint, term, drained, &[&encoded]);
        let mut state = self.state.borrow_mut();
        state.last_checkpoint = segments.clone();
        state.checkpoint_bytes = encoded.len() as u64;
        state.checkpoints.push_back((ticket.0, segments));
    }

    /// Returns the offset after the last committed record.
    fn committed_end(&self) -> Offset {
        self.offset_after(self.last_committed())
    }

    fn current(&self, segments: &SegmentCheckpoint) -> Checkpoint {
        let source = self.state_source.borrow().clone();
        let known = source.map(|source| source(self.committed_end()));
        let state = self.state.borrow();
        let drained = segments.end;
        let rows = state.epochs.rows().iter().copied().filter(|row| row.index < drained.index).collect();
        Checkpoint {
            topic: self.id.topic,
            start: state.start(),
            hard_state: state.hard_state,
            internal: self.config.borrow().internal,
            drained,
            epochs: EpochTable::from_rows(rows).expect("a part of a table that rises, rises"),
            state: known.map(|bytes| (state.committed(), bytes)).or_else(|| state.recovered.clone()),
            segments: Bytes::from(segments.encode()),
            controls: state.controls_before(drained.index),
        }
    }

    /// Returns whether all journal entries of the log are durable.
    pub(crate) fn is_flushed(&self) -> bool {
        let state = self.state.borrow();
        state.durable_sequence >= state.sequence
    }

    /// Takes the log offline, and returns its state for the next owner. As for any offline log, the
    /// journal keeps its entries.
    pub(crate) fn give_up(&self, segments: &SegmentCheckpoint) -> RecoveredLog {
        assert!(self.is_flushed() && !self.failed(), "the next owner treats all entries as durable");
        assert_eq!(segments.end.index, self.drained().index, "the tail begins at the end of the segments");
        let checkpoint = self.current(segments);
        self.segments.files().forget_files();
        let mut state = self.state.borrow_mut();
        state.status = LogStatus::Failed;
        self.charge(&mut state);
        let frames = state.tail.entries().iter().map(|entry| (entry.sequence, entry.frame.clone())).collect();
        let last = (OwnerEpoch(self.id.owner_epoch.0 + 1), state.sequence);
        RecoveredLog { replica: self.id.replica, last, checkpoint, frames, cut: None }
    }

    /// Stops accepting entries, if all entries of the log are in segments, which end at `end`.
    /// Returns false if not.
    pub(crate) fn leave(&self, end: Position) -> bool {
        let mut state = self.state.borrow_mut();
        state.leaving = end.index > state.frontiers.appended;
        state.leaving
    }

    /// Accepts entries again, because the release of the log failed.
    pub(crate) fn stay(&self) {
        self.state.borrow_mut().leaving = false;
    }

    /// Returns the content of the checkpoint file that a released log leaves in its directory. All
    /// entries must be drained.
    pub(crate) fn checkpoint_file(&self, segments: &SegmentCheckpoint) -> CheckpointFile {
        let checkpoint = self.current(segments);
        CheckpointFile { replica: self.id.replica, owner_epoch: self.id.owner_epoch, checkpoint, tail: Vec::new() }
    }

    /// Ends the log on this shard: it accepts and serves nothing any more, and the journal records
    /// this in the same step. Otherwise the log's checkpoint could be recycled while entries after
    /// it are still read after a crash.
    pub(crate) fn end(self: &Rc<Self>, kind: EntryKind) {
        self.write_end(kind);
        if self.end_offset() > Offset::ZERO {
            self.erase_from_journal_soon();
        }
        let mut state = self.state.borrow_mut();
        state.status = LogStatus::Gone(kind);
        state.tail.truncate_suffix(Index(i64::MIN));
        self.charge(&mut state);
        drop(state);
        self.progress.notify_all();
    }

    /// Writes the entry that removed or released the log again at the journal's head. Returns false
    /// if the log was neither removed nor released.
    pub(crate) fn repeat_end(self: &Rc<Self>) -> bool {
        let status = self.state.borrow().status;
        if let LogStatus::Gone(kind) = status {
            self.write_end(kind);
        }
        matches!(status, LogStatus::Gone(_))
    }

    fn write_end(self: &Rc<Self>, kind: EntryKind) {
        let names = encode_names(self.id.topic);
        let head = self.head(self.next_sequence(), kind, self.last_term(), Index::ZERO, &[&names]);
        self.journal_as(&head, Payload::Copied(&[&names]), None, Due::Now);
    }

    /// Returns the position before which all entries were drained and removed from the tail.
    pub fn drained(&self) -> Position {
        self.state.borrow().drained()
    }

    /// Takes the log offline only if the error left its files in an uncertain state. Other errors
    /// of background work, such as a failed read, leave the log unchanged. Readers detect damage by
    /// themselves.
    pub(super) fn failed_with_segments(&self, error: SegmentError) -> SegmentError {
        if self.segments.failed() {
            self.fail(&error);
        }
        error
    }

    fn failed_if(&self, error: SegmentError) -> SegmentError {
        if !error.is_passing() {
            self.fail(&error);
        }
        error
    }

    pub(super) fn fail(&self, error: &SegmentError) {
        if self.state.borrow().status == LogStatus::Open {
            // The files are uncertain, but the disk is sound. The next start recovers the log.
            if let SegmentError::Io { doing, path, source } = error
                && is_full(source)
            {
                disk_failed(doing, path, source);
            }
            self.shared.offline.add(self.id, error.to_string());
            let mut state = self.state.borrow_mut();
            state.status = LogStatus::Failed;
            self.charge(&mut state);
            drop(state);
            self.progress.notify_all();
        }
    }
}
