//! Erases a log's deleted records: sets the deadlines, and removes the records before the log start
//! from the tail and the first segment. [`crate::tasks::eraser`] describes the steps.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::Offset;
use ailurus_rt as rt;

use super::Log;
use crate::StorageError;
use crate::erasures::LogErasure;
use crate::segment::SegmentError;

/// The highest value of [`crate::LogConfig::erase_within`] that applies.
const WITHIN_MAX: Duration = Duration::from_secs(24 * 3600);
/// Factor by which costly erasures may take longer: that of a large segment, which retention may
/// delete meanwhile, and that of the broker's own logs, which are compacted all the time.
const COSTLY_FACTOR: u32 = 5;
/// An erasure that has to wait for a flush or a commit is repeated after the log's time for erasure
/// divided by this number.
const RETRY_SHARE: u32 = 8;

impl Log {
    /// Requests that the journal's copies of the log's dropped records are erased.
    pub(super) fn erase_from_journal_soon(&self) {
        self.erase_from_journal_after(self.erase_within() / 2);
    }

    /// Requests that the records before the log start are erased, and then the journal's copies.
    pub(super) fn erase_before_start_soon(&self) {
        self.erasure.update(|erasure| LogErasure { in_journal: true, ..erasure });
        self.erase_at(rt::now() + self.erase_within() / 4);
    }

    /// Requests the erasure that an earlier process or owner may not have completed.
    pub(crate) fn on_opened(&self) {
        let (stored, start) = (self.segments.start_offset(), self.log_start().offset);
        if stored < start {
            self.erasure.set(LogErasure {
                is_overdue: true,
                in_journal: self.has_deleted_in_tail(),
                ..LogErasure::default()
            });
            self.erase_at(rt::now() + self.shared.config.erase_within_min);
        }
    }

    /// Returns whether the records before the log start are to be erased now. If they are due
    /// later, requests the next check.
    pub(crate) fn is_due_for_erasure(&self) -> bool {
        let Some(due) = self.erasure.get().due.filter(|_| !self.failed()) else { return false };
        if due > rt::now() {
            self.shared.erasures.of_log(due);
        }
        due <= rt::now()
    }

    /// Begins the erasure that is due: drops the segments and tail entries before the log start.
    /// Returns whether deleted records are left in the tail. A batch that the log start divides
    /// must be drained, because it is rewritten only in a segment.
    pub(crate) async fn drop_deleted(self: &Rc<Self>) -> bool {
        self.erasure.update(|erasure| LogErasure { due: None, ..erasure });
        let start = self.state.borrow().durable_start();
        let dropped = self.drop_before_start().await.inspect_err(|error| {
            tracing::warn!(replica = %self.id.replica, topic = %self.id.topic, %error, "deleted records could not be dropped");
        });
        if dropped.is_err() || start != self.log_start() {
            self.erase_at(rt::now() + self.erase_within() / RETRY_SHARE);
        }
        self.drained().offset < start.offset
    }

    /// Completes the erasure: tells the journal of the records that have left the tail, and
    /// rewrites the first segment. Requests another erasure if something is left. A large segment
    /// is copied only if `may_copy_large`, which is then reset.
    pub(crate) async fn erase_before_start(self: &Rc<Self>, may_copy_large: &mut bool) {
        let (erasure, within, in_tail) = (self.erasure.get(), self.erase_within(), self.has_deleted_in_tail());
        // Records that are still in the tail would be carried into the next journal file.
        if erasure.in_journal || (erasure.in_tail && !in_tail) {
            self.erase_from_journal_after(if erasure.is_overdue { Duration::ZERO } else { within / 2 });
        }
        self.erasure.set(LogErasure { in_journal: false, in_tail, ..erasure });
        if in_tail {
            self.erase_at(
                rt::now() + if erasure.is_overdue { self.shared.config.erase_within_min } else { within / RETRY_SHARE },
            );
        }
        match self.erase_in_segments(may_copy_large).await {
            Ok(None) => {
                let is_overdue = erasure.is_overdue && in_tail;
                self.erasure.update(|erasure| LogErasure { is_overdue, postponed: None, ..erasure });
            }
            Ok(Some(later)) => self.erase_at(later),
            Err(_) if self.failed() => {}
            Err(error) => {
                tracing::warn!(replica = %self.id.replica, topic = %self.id.topic, %error, "deleted records could not be erased from a segment");
                self.erasure.update(|erasure| LogErasure { is_overdue: false, ..erasure });
                // The repair or the removal of damaged records requests the erasure again.
                if !matches!(error, StorageError::Segment(SegmentError::Damaged(_))) {
                    self.erase_at(rt::now() + within);
                }
            }
        }
    }

    /// Rewrites the first segment if it has deleted records. Returns the time of the next attempt
    /// if that is postponed.
    async fn erase_in_segments(
        self: &Rc<Self>,
        may_copy_large: &mut bool,
    ) -> Result<Option<rt::Instant>, StorageError> {
        let (base, start) = (self.segments.start_offset(), self.state.borrow().durable_start());
        let soon = rt::now() + self.shared.config.erase_within_min;
        if self.is_frozen.get() {
            return Ok(Some(soon));
        }
        let Some(bytes) = self.segments.eraser().bytes_to_erase_before(start).await? else { return Ok(None) };
        if bytes > self.shared.config.erase_copy_bytes {
            let until = self.postpone(base);
            if until > rt::now() || !std::mem::take(may_copy_large) {
                return Ok(Some(until));
            }
        }
        if !self.has_space_to_copy(bytes).await {
            return Ok(Some(rt::now() + self.erase_within()));
        }
        {
            // A relocation that holds this lock has described the segments to the next owner.
            let _maintenance = self.maintenance_lock.acquire(1).await;
            self.check_open()?;
            self.segments.writer().close_segment(base).await.map_err(|error| self.failed_with_segments(error))?;
        }
        self.checkpoint_below(base.next()).await?;
        let erased =
            self.segments.eraser().erase_before(start).await.map_err(|error| self.failed_with_segments(error))?;
        Ok((!erased).then_some(soon))
    }

    /// Returns whether a copy of `bytes` leaves the disk's reserve to the journal and the drains.
    /// If the free space is not known, the copy itself finds out.
    async fn has_space_to_copy(&self, bytes: u64) -> bool {
        let config = &self.shared.config;
        !rt::fs::free_space(&config.dir).await.is_ok_and(|free| free < bytes.saturating_add(config.min_free_bytes))
    }

    /// Returns the time until which the copying of the large segment at `base` is postponed.
    fn postpone(&self, base: Offset) -> rt::Instant {
        let erasure = self.erasure.get();
        let known = erasure.postponed.filter(|(postponed, _)| *postponed == base).map(|(_, until)| until);
        let wait = if erasure.is_overdue { Duration::ZERO } else { (COSTLY_FACTOR - 1) * self.configured_within() };
        let until = known.map_or(rt::now() + wait, |known| known.min(rt::now() + wait));
        self.erasure.set(LogErasure { postponed: Some((base, until)), ..erasure });
        until
    }

    fn has_deleted_in_tail(&self) -> bool {
        self.drained().offset < self.log_start().offset
    }

    fn erase_at(&self, due: rt::Instant) {
        let due = self.erasure.get().due.map_or(due, |known| known.min(due));
        self.erasure.update(|erasure| LogErasure { due: Some(due), ..erasure });
        self.shared.erasures.of_log(due);
    }

    fn erase_from_journal_after(&self, wait: Duration) {
        self.shared.erasures.of_journal(self.shared.journal.next_commit_number(), wait);
    }

    fn erase_within(&self) -> Duration {
        self.configured_within() * if self.config.borrow().internal { COSTLY_FACTOR } else { 1 }
    }

    fn configured_within(&self) -> Duration {
        self.config.borrow().erase_within.min(WITHIN_MAX).max(self.shared.config.erase_within_min)
    }
}
