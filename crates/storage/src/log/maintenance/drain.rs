//! Moves committed entries from extents and from the tail to segments.

use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Units;
use ailurus_rt as rt;

use crate::error::StorageError;
use crate::log::budget::Hold;
use crate::log::replica_log::Log;
use crate::log::state::LogStatus;
use crate::segment::{DrainRound, SegmentCheckpoint, SegmentError, SegmentFrame, TailFacts};
use crate::shared::extra_memory::TailGrowth;
use crate::spill::read_frames;

/// A part of the tail that was written to segments but is not flushed there yet. Holds the lock
/// that keeps drains and checkpoints of this log apart.
pub(crate) struct Drained {
    pub(crate) log: Rc<Log>,
    pub(crate) bytes: u64,
    _maintenance: Units,
}

/// Drains the tail of one log.
#[derive(Clone, Copy)]
pub(crate) struct Drainer<'a> {
    log: &'a Rc<Log>,
}

impl Log {
    /// Returns the operations of the drain task.
    pub(crate) fn drainer(self: &Rc<Self>) -> Drainer<'_> {
        Drainer { log: self }
    }
}

impl Drainer<'_> {
    /// Returns the cost of the tail in bytes.
    pub(crate) fn tail_cost(self) -> u64 {
        self.log.state().tail.cost()
    }

    /// Returns the cost of the tail, and for how long it has grown at the time `now`.
    pub(crate) fn tail_growth(self, now: rt::Instant) -> TailGrowth {
        let state = self.log.state();
        TailGrowth { bytes: state.tail.cost(), age: now - state.growing_since }
    }

    /// Returns whether the log has entries that may be drained.
    pub(crate) fn is_drainable(self) -> bool {
        self.is_tail_drainable() || (self.is_active() && !self.log.state().spilled.is_empty())
    }

    /// Returns whether the tail has entries that may be drained.
    pub(crate) fn is_tail_drainable(self) -> bool {
        let state = self.log.state();
        self.is_active() && state.tail.entries().front().is_some_and(|entry| entry.last <= state.committed())
    }

    fn is_active(self) -> bool {
        !self.log.failed() && !self.log.maintenance().is_frozen()
    }

    /// Returns whether the log's configuration requires that the tail is drained or the growing
    /// segment is closed now, although nothing is appended.
    pub(crate) fn is_overdue(self, now_ms: i64) -> bool {
        let bytes = if self.is_drainable() { self.log.state().spilled.bytes() + self.tail_cost() } else { 0 };
        let (since_ms, is_spilled) = (self.log.state().tail_since_ms, !self.log.state().spilled.is_empty());
        !self.log.failed() && self.log.segments().writer().is_overdue(now_ms, TailFacts { bytes, since_ms, is_spilled })
    }

    /// Writes the spilled entries and the committed entries of the tail to segments, and closes the
    /// last segment if this is due. Does not flush. Returns `None` if there is nothing to flush.
    /// `spilled` has the spilled entries if the caller has read them, and none was added since.
    ///
    /// # Errors
    /// [`SegmentError`]. Any error other than a lack of disk space or file handles takes the log
    /// offline.
    pub(crate) async fn drain(
        self,
        hold: Hold,
        spilled: Option<Vec<SegmentFrame>>,
        round: &DrainRound,
    ) -> Result<Option<Drained>, SegmentError> {
        if self.log.maintenance().is_frozen() {
            return Ok(None);
        }
        let maintenance = self.log.maintenance().lock().await;
        let _pause =
            match self.log.early_writer().is_outdated() && !rt::planted!("drain early frames that were truncated") {
                true => Some(Box::pin(self.log.early_writer().withdraw()).await),
                false => None,
            };
        let spilled = match spilled {
            Some(frames) => frames,
            None if self.log.failed() || self.log.state().spilled.is_empty() => Vec::new(),
            None => Box::pin(self.read_spilled()).await.map_err(|error| self.log.failed_if(error))?,
        };
        let (frames, since_ms) = {
            let state = self.log.state();
            if state.status != LogStatus::Open {
                return Ok(None);
            }
            let upto = self.log.budget().drain_limit(&state, hold);
            // Some entries may already be in the segments, if an earlier round wrote them but could
            // not flush them.
            let written = self.log.segments().end().index;
            let frames = spilled.into_iter().chain(state.tail.frames_until(upto));
            (frames.filter(|frame| frame.index >= written).collect::<Vec<SegmentFrame>>(), state.tail_since_ms)
        };
        let bytes = frames.iter().map(SegmentFrame::encoded_len).sum();
        let written = self.write_segments(&frames, since_ms, round).await;
        let rolled = written.map_err(|error| self.log.failed_if(error))?;
        let is_new = !frames.is_empty() || rolled || self.log.segments().end().index > self.log.segments_end().index;
        Ok(is_new.then(|| Drained { log: self.log.clone(), bytes, _maintenance: maintenance }))
    }

    async fn read_spilled(self) -> Result<Vec<SegmentFrame>, SegmentError> {
        let extents = self.log.state().spilled.extents().to_vec();
        read_frames(&self.log.shared().spill, self.log.id().replica, &extents, rt::IoClass::Raft).await
    }

    /// Appends `frames` to the segments. Returns whether the last segment was closed afterwards.
    async fn write_segments(
        self,
        frames: &[SegmentFrame],
        since_ms: i64,
        round: &DrainRound,
    ) -> Result<bool, SegmentError> {
        self.log.segments().writer().append_within(frames, since_ms, round).await?;
        self.log.segments().writer().roll_if_due(rt::unix_ms()).await
    }

    /// Flushes the log's segments.
    ///
    /// # Errors
    /// As [`Drainer::drain`].
    pub(crate) async fn flush_segments(self) -> Result<SegmentCheckpoint, SegmentError> {
        self.log.segments().flusher().flush().await.map_err(|error| self.log.failed_if(error))
    }

    /// Drains and flushes all committed entries, whatever the hold.
    pub(in crate::log) async fn drain_committed(self) -> Result<(), StorageError> {
        if let Some(_drained) = self.drain(Hold::Ignore, None, &DrainRound::new(false)).await? {
            self.log.checkpointer().finish_drain(self.flush_segments().await?);
        }
        self.log.check_open()
    }

    /// Frees the disk space that the log has reserved for early writes, unless it was busy within
    /// the time `quiet`.
    ///
    /// # Errors
    /// As [`Drainer::drain`].
    pub(crate) async fn free_reservation(self, quiet: Duration) -> Result<(), SegmentError> {
        if !self.is_active() || self.log.early_state().busy_at.get().elapsed() < quiet {
            return Ok(());
        }
        self.log.segments().writer().free_reservation().await.map_err(|error| self.log.failed_if(error))
    }

    /// Returns how the log is drained now because of its tail's size or idleness, or `None` if no
    /// such drain is due. The log is idle after the time `idle` without appends.
    pub(crate) fn due_drain(self, now: rt::Instant, idle: Duration) -> Option<Hold> {
        self.log.budget().due_drain(&self.log.state(), now, idle)
    }
}
