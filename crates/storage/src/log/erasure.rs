//! The deadlines by which a log's deleted records leave its files. `maintenance::erase` meets them.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use ailurus_model::Offset;
use ailurus_rt as rt;

use crate::config::LogConfig;
use crate::erasures::LogErasure;
use crate::shared::SharedStorage;

/// The highest value of [`crate::LogConfig::erase_within`] that applies.
const WITHIN_MAX: Duration = Duration::from_secs(24 * 3600);
/// Factor by which costly erasures may take longer: that of a large segment, which retention may
/// delete meanwhile, and that of the broker's own logs, which are compacted all the time.
const COSTLY_FACTOR: u32 = 5;

/// Sets the deadlines of one log, and reports them to its shard.
pub(super) struct ErasureSchedule<'a> {
    deadlines: &'a Cell<LogErasure>,
    shared: &'a SharedStorage,
    config: &'a RefCell<LogConfig>,
}

impl<'a> ErasureSchedule<'a> {
    pub(super) fn new(
        deadlines: &'a Cell<LogErasure>,
        shared: &'a SharedStorage,
        config: &'a RefCell<LogConfig>,
    ) -> Self {
        ErasureSchedule { deadlines, shared, config }
    }

    /// Returns the current deadlines.
    pub(super) fn get(&self) -> LogErasure {
        self.deadlines.get()
    }

    /// Records the progress of an erasure. Use [`ErasureSchedule::erase_at`] for a new deadline.
    pub(super) fn update(&self, change: impl FnOnce(LogErasure) -> LogErasure) {
        self.deadlines.update(change);
    }

    /// Requests that the journal's copies of the log's dropped records are erased.
    pub(super) fn erase_from_journal_soon(&self) {
        self.erase_from_journal_after(self.erase_within() / 2);
    }

    /// Requests that the records before the log start are erased, and then the journal's copies.
    pub(super) fn erase_before_start_soon(&self) {
        self.deadlines.update(|erasure| LogErasure { in_journal: true, ..erasure });
        self.erase_at(rt::now() + self.erase_within() / 4);
    }

    /// Requests that the bytes after the end of the growing segment are erased.
    pub(super) fn erase_after_end_soon(&self) {
        self.erase_at(rt::now() + self.erase_within() / 4);
    }

    /// Returns the time until which the copying of the large segment at `base` is postponed.
    pub(super) fn postpone(&self, base: Offset) -> rt::Instant {
        let erasure = self.deadlines.get();
        let known = erasure.postponed.filter(|(postponed, _)| *postponed == base).map(|(_, until)| until);
        let wait = if erasure.is_overdue { Duration::ZERO } else { (COSTLY_FACTOR - 1) * self.configured_within() };
        let until = known.map_or(rt::now() + wait, |known| known.min(rt::now() + wait));
        self.deadlines.set(LogErasure { postponed: Some((base, until)), ..erasure });
        until
    }

    /// Requests that the records before the log start are erased at `due`, or earlier.
    pub(super) fn erase_at(&self, due: rt::Instant) {
        let due = self.deadlines.get().due.map_or(due, |known| known.min(due));
        self.deadlines.update(|erasure| LogErasure { due: Some(due), ..erasure });
        self.shared.erasures.of_log(due);
    }

    /// Requests that the journal's commits so far are erased after `wait`.
    pub(super) fn erase_from_journal_after(&self, wait: Duration) {
        self.shared.erasures.of_journal(self.shared.journal.next_commit_number(), wait);
    }

    /// Returns the time within which deleted records of this log leave all files.
    pub(super) fn erase_within(&self) -> Duration {
        self.configured_within() * if self.config.borrow().internal { COSTLY_FACTOR } else { 1 }
    }

    fn configured_within(&self) -> Duration {
        self.config.borrow().erase_within.min(WITHIN_MAX).max(self.shared.config.erase_within_min)
    }
}
