//! Moves committed entries from extents and from the tail to segments.

use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Units;
use ailurus_model::Offset;
use ailurus_rt as rt;

use crate::error::StorageError;
use crate::log::budget::Hold;
use crate::log::replica_log::Log;
use crate::log::state::LogStatus;
use crate::segment::{DrainRound, FrameOrigin, SegmentCheckpoint, SegmentError, SegmentFrame, TailFacts};
use crate::spill::{ExtentContent, read_content};

/// The extents that a drain moves to the segments.
pub(crate) enum DrainedExtents {
    /// The first extents of the log, which the caller has read. None was added since.
    Read(ExtentContent),
    /// Those that [`super::spill::Spiller::next_to_drain`] returns for this step.
    Unread(u64),
}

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

    /// Returns about how many bytes of the tail a drain writes. Early frames are in place already.
    pub(crate) fn bytes_to_write(self) -> u64 {
        if self.log.has_backlog() || self.log.early_writer().has_frames() { 0 } else { self.tail_cost() }
    }

    /// Returns the time since the tail was empty or has lost entries.
    pub(crate) fn tail_age(self) -> Duration {
        self.log.state().growing_since.elapsed()
    }

    /// Returns the time since the last append.
    pub(crate) fn idle_time(self) -> Duration {
        self.log.state().last_append.elapsed()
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
        let is_whole = self.is_drainable() && !self.log.has_backlog();
        let bytes = if is_whole { self.log.state().spilled.bytes() + self.tail_cost() } else { 0 };
        let (since_ms, is_spilled) = (self.log.state().tail_since_ms, !self.log.state().spilled.is_empty());
        !self.log.failed() && self.log.segments().writer().is_overdue(now_ms, TailFacts { bytes, since_ms, is_spilled })
    }

    /// Writes `extents` to segments, and the committed entries of the tail if no extent is left
    /// before them. Closes the last segment if this is due. Does not flush. Returns `None` if there
    /// is nothing to flush.
    ///
    /// # Errors
    /// [`SegmentError`]. Any error other than a lack of disk space or file handles takes the log
    /// offline.
    pub(crate) async fn drain(
        self,
        hold: Hold,
        extents: DrainedExtents,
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
        let content = match extents {
            DrainedExtents::Read(content) => Some(content),
            DrainedExtents::Unread(_) if self.log.failed() || self.log.state().spilled.is_empty() => None,
            DrainedExtents::Unread(step_bytes) => {
                Box::pin(self.read_extents(step_bytes)).await.map_err(|error| self.log.failed_if(error))?
            }
        };
        if self.log.state().status != LogStatus::Open {
            return Ok(None);
        }
        let (frames, origin) = self.frames(content, hold).map_err(|error| self.log.failed_if(error))?;
        let bytes = frames.iter().map(SegmentFrame::encoded_len).sum();
        let written = self.write_segments(&frames, origin, round).await;
        let rolled = written.map_err(|error| self.log.failed_if(error))?;
        let is_new = !frames.is_empty() || rolled || self.log.segments().end().index > self.log.segments_end().index;
        Ok(is_new.then(|| Drained { log: self.log.clone(), bytes, _maintenance: maintenance }))
    }

    async fn read_extents(self, step_bytes: u64) -> Result<Option<ExtentContent>, SegmentError> {
        let Some(span) = self.log.spiller().next_to_drain(step_bytes) else { return Ok(None) };
        read_content(self.log.id().replica, &span.extents, rt::IoClass::Raft).await.map(Some)
    }

    /// Returns the frames that continue the segments: those of `content`, and those of the tail if
    /// they follow.
    fn frames(
        self,
        content: Option<ExtentContent>,
        hold: Hold,
    ) -> Result<(Vec<SegmentFrame>, FrameOrigin), SegmentError> {
        // Some entries may already be in the segments, if an earlier round wrote them but could not
        // flush them.
        let (state, written) = (self.log.state(), self.log.segments().end());
        let end = content.as_ref().map_or(written.index, |content| content.end().index.max(written.index));
        let (mut frames, damages) =
            content.map(|content| content.frames_from(written)).transpose()?.unwrap_or_default();
        damages.iter().for_each(|damage| self.log.note_damage(damage));
        let has_tail = end >= state.drained().index;
        if has_tail {
            let in_tail = state.tail.frames_until(self.log.budget().drain_limit(&state, hold));
            frames.extend(in_tail.into_iter().filter(|frame| frame.index >= written.index));
        }
        // Old extents would otherwise find each of their segments too old for further entries.
        let now_ms = if has_tail || frames.is_empty() { rt::unix_ms() } else { state.tail_since_ms };
        Ok((frames, FrameOrigin { since_ms: state.tail_since_ms, now_ms, cached_from: state.drained().index }))
    }

    /// Appends `frames` to the segments. Returns whether the last segment was closed afterwards.
    async fn write_segments(
        self,
        frames: &[SegmentFrame],
        origin: FrameOrigin,
        round: &DrainRound,
    ) -> Result<bool, SegmentError> {
        self.log.segments().writer().append_within(frames, origin, round).await?;
        self.log.segments().writer().roll_if_due(origin.now_ms).await
    }

    /// Flushes the log's segments.
    ///
    /// # Errors
    /// As [`Drainer::drain`].
    pub(crate) async fn flush_segments(self) -> Result<SegmentCheckpoint, SegmentError> {
        self.log.segments().flusher().flush().await.map_err(|error| self.log.failed_if(error))
    }

    /// Drains and flushes all committed entries, whatever the hold; see [`Drainer::drain_through`].
    pub(in crate::log) async fn drain_committed(self) -> Result<(), StorageError> {
        self.drain_through(Offset(i64::MAX)).await?;
        self.log.check_open()
    }

    /// Drains and flushes committed entries until the segments contain `offset`, or all of them.
    /// Gives up on a backlog that producers fill nearly as fast as it is drained.
    pub(in crate::log) async fn drain_through(self, offset: Offset) -> Result<(), SegmentError> {
        self.drain_backlog(offset).await?;
        if self.log.segments_end().offset <= offset {
            self.drain_step(0).await?;
        }
        Ok(())
    }

    /// Like [`Drainer::drain_through`], and ends as soon as the log has no backlog.
    ///
    /// # Errors
    /// As [`Drainer::drain`].
    pub(crate) async fn drain_backlog(self, offset: Offset) -> Result<(), SegmentError> {
        let shared = self.log.shared();
        let (mut pass_end, mut pass_bytes) = (self.log.drained().index, self.log.spiller().spilled_bytes());
        while self.log.has_backlog() && self.log.segments_end().offset <= offset {
            if self.log.segments_end().index >= pass_end {
                if self.log.spiller().spilled_bytes() > pass_bytes / 2 {
                    break;
                }
                (pass_end, pass_bytes) = (self.log.drained().index, self.log.spiller().spilled_bytes());
            }
            // Between two steps, a spill of the tail gets its turn.
            let _turn = shared.drains.acquire(1).await;
            if !self.drain_step(shared.config.drain_bytes).await? {
                break;
            }
        }
        Ok(())
    }

    /// Drains and flushes once. Returns false if there was nothing to flush.
    async fn drain_step(self, step_bytes: u64) -> Result<bool, SegmentError> {
        let drained = self.drain(Hold::Ignore, DrainedExtents::Unread(step_bytes), &DrainRound::new(false)).await?;
        if drained.is_some() {
            self.log.checkpointer().finish_drain(self.flush_segments().await?);
        }
        Ok(drained.is_some())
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
