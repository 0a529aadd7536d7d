//! Erases a log's deleted records: removes the records before the log start from the tail and the
//! first segment, and truncated or lost ones from the end of the growing segment.
//! [`crate::tasks::eraser`] describes the steps.

use std::rc::Rc;
use std::time::Duration;

use ailurus_rt as rt;

use crate::erasures::LogErasure;
use crate::error::StorageError;
use crate::log::replica_log::Log;
use crate::segment::SegmentError;

/// An erasure that has to wait for a flush or a commit is repeated after the log's time for erasure
/// divided by this number.
const RETRY_SHARE: u32 = 8;
/// A divided extent waits for the log's time for erasure divided by this number. The second step
/// then begins after a quarter of that time instead of half.
const DIVIDED_SHARE: u32 = 3;

/// Erases the deleted records of one log.
#[derive(Clone, Copy)]
pub(crate) struct LogEraser<'a> {
    log: &'a Rc<Log>,
}

impl Log {
    /// Returns the operations of the erasure task.
    pub(crate) fn eraser(self: &Rc<Self>) -> LogEraser<'_> {
        LogEraser { log: self }
    }
}

impl LogEraser<'_> {
    /// Requests the erasure that an earlier process or owner may not have completed.
    pub(crate) fn on_opened(self) {
        let (stored, start) = (self.log.segments().start_offset(), self.log.log_start().offset);
        if stored < start {
            self.log.erasure().update(|_| LogErasure {
                is_overdue: true,
                in_journal: self.has_deleted_in_tail(),
                ..LogErasure::default()
            });
        }
        if stored < start || self.log.segments().writer().is_soiled() {
            self.log.erasure().erase_at(rt::now() + self.log.shared().config.erase_within_min);
        }
    }

    /// Returns whether the records before the log start are to be erased now. If they are due
    /// later, requests the next check.
    pub(crate) fn is_due_for_erasure(self) -> bool {
        let Some(due) = self.log.erasure().get().due.filter(|_| !self.log.failed()) else { return false };
        if due > rt::now() {
            self.log.shared().erasures.of_log(due);
        }
        due <= rt::now()
    }

    /// Begins the erasure that is due: drops the segments and tail entries before the log start.
    /// Returns whether deleted records are left in the tail or in an extent. A batch or an extent
    /// that the log start divides must be drained, because it is rewritten only in a segment.
    pub(crate) async fn drop_deleted(self) -> bool {
        self.log.erasure().update(|erasure| LogErasure { due: None, ..erasure });
        let start = self.log.state().durable_start();
        let dropped = self.log.retention().drop_before_start().await.inspect_err(|error| {
            self.log.warn("deleted records could not be dropped", error);
        });
        if dropped.is_err() || start != self.log.log_start() {
            self.log.erasure().erase_at(rt::now() + self.log.erasure().erase_within() / RETRY_SHARE);
        }
        self.log.segments_end().offset < start.offset && !self.waits_for_retention()
    }

    /// Returns whether the extent that the log start divides may stay for now. A shared start moves
    /// with each round of retention, and never lies between two extents of a follower.
    fn waits_for_retention(self) -> bool {
        let (schedule, base) = (self.log.erasure(), self.log.segments_end().offset);
        if !self.log.has_backlog() || !self.log.borrow_config().shares_start || schedule.get().is_overdue {
            return false;
        }
        let known = schedule.get().divided.filter(|(divided, _)| *divided == base).map(|(_, until)| until);
        let until = known.unwrap_or(rt::now() + schedule.erase_within() / DIVIDED_SHARE);
        schedule.update(|erasure| LogErasure { divided: Some((base, until)), ..erasure });
        if until > rt::now() {
            schedule.erase_at(until);
        }
        until > rt::now()
    }

    /// Completes the erasure: tells the journal of the records that have left the tail, and
    /// rewrites the first segment. Requests another erasure if something is left. A large segment
    /// is copied only if `may_copy_large`, which is then reset.
    pub(crate) async fn erase_before_start(self, may_copy_large: &mut bool) {
        let schedule = self.log.erasure();
        let (erasure, within, in_tail) = (schedule.get(), schedule.erase_within(), self.has_deleted_in_tail());
        // Records that are still in the tail would be carried into the next journal file.
        if erasure.in_journal || (erasure.in_tail && !in_tail) {
            let wait = within / if erasure.divided.is_some() { 4 } else { 2 };
            schedule.erase_from_journal_after(if erasure.is_overdue { Duration::ZERO } else { wait });
        }
        let divided = erasure.divided.filter(|_| in_tail);
        schedule.update(|_| LogErasure { in_journal: false, in_tail, divided, ..erasure });
        if in_tail {
            schedule.erase_at(
                rt::now()
                    + if erasure.is_overdue { self.log.shared().config.erase_within_min } else { within / RETRY_SHARE },
            );
        }
        match self.erase_in_segments(may_copy_large).await {
            Ok(None) => {
                let is_overdue = erasure.is_overdue && in_tail;
                schedule.update(|erasure| LogErasure { is_overdue, postponed: None, ..erasure });
            }
            Ok(Some(later)) => schedule.erase_at(later),
            Err(_) if self.log.failed() => {}
            Err(error) => {
                self.log.warn("deleted records could not be erased from a segment", &error);
                schedule.update(|erasure| LogErasure { is_overdue: false, ..erasure });
                // The repair or the removal of damaged records requests the erasure again.
                if !matches!(error, StorageError::Segment(SegmentError::Damaged(_))) {
                    schedule.erase_at(rt::now() + within);
                }
            }
        }
    }

    /// Rewrites the first segment if it has deleted records. Returns the time of the next attempt
    /// if that is postponed.
    async fn erase_in_segments(self, may_copy_large: &mut bool) -> Result<Option<rt::Instant>, StorageError> {
        let segments = self.log.segments();
        let (base, start) = (segments.start_offset(), self.log.state().durable_start());
        let soon = rt::now() + self.log.shared().config.erase_within_min;
        if self.log.maintenance().is_frozen() {
            return Ok(Some(soon));
        }
        self.erase_after_end().await?;
        let Some(bytes) = segments.eraser().bytes_to_erase_before(start).await? else { return Ok(None) };
        if bytes > self.log.shared().config.erase_copy_bytes {
            let until = self.log.erasure().postpone(base);
            if until > rt::now() || !std::mem::take(may_copy_large) {
                return Ok(Some(until));
            }
        }
        if !self.has_space_to_copy(bytes).await {
            return Ok(Some(rt::now() + self.log.erasure().erase_within()));
        }
        {
            // A relocation that holds this lock has described the segments to the next owner.
            let _maintenance = self.log.maintenance().lock().await;
            self.log.check_open()?;
            self.log.early_writer().close_segment(base).await.map_err(|error| self.log.failed_with_segments(error))?;
        }
        self.log.checkpointer().checkpoint_below(base.next()).await?;
        let erased =
            segments.eraser().erase_before(start).await.map_err(|error| self.log.failed_with_segments(error))?;
        Ok((!erased).then_some(soon))
    }

    /// Cuts the bytes after the last frame of the growing segment. They may be entries that were
    /// written early and then truncated, or that a crash has left.
    async fn erase_after_end(self) -> Result<(), StorageError> {
        if self.log.early_writer().is_outdated() {
            drop(self.log.early_writer().withdraw().await);
        }
        let cut = self.log.segments().writer().cut_soiled().await;
        Ok(cut.map_err(|error| self.log.failed_with_segments(error))?)
    }

    /// Returns whether a copy of `bytes` leaves the disk's reserve to the journal and the drains.
    /// If the free space is not known, the copy itself finds out.
    async fn has_space_to_copy(self, bytes: u64) -> bool {
        let config = &self.log.shared().config;
        !rt::fs::free_space(&config.dir).await.is_ok_and(|free| free < bytes.saturating_add(config.min_free_bytes))
    }

    /// Returns whether the tail or an extent has deleted records.
    fn has_deleted_in_tail(self) -> bool {
        self.log.segments_end().offset < self.log.log_start().offset
    }
}
