//! The lock and the flags that coordinate the background tasks of one log.

use std::cell::Cell;
use std::rc::Rc;

use ailurus_base::sync::{Semaphore, Units};
use ailurus_model::Offset;

/// The lock and the requests of a log's maintenance.
pub(crate) struct MaintenanceState {
    lock: Rc<Semaphore>,
    is_frozen: Cell<bool>,
    to_compact: Cell<bool>,
    /// Number of the pauses of compaction that have not ended.
    pub(super) compaction_pauses: Cell<u32>,
    expired: Cell<Option<Offset>>,
    /// The first offset in an object store, and the one after the last.
    pub(super) uploaded: Cell<(Offset, Offset)>,
    /// The offset before which the records of a held log may be removed.
    pub(super) released: Cell<Offset>,
}

impl MaintenanceState {
    pub(in crate::log) fn new() -> Self {
        MaintenanceState {
            lock: Semaphore::new(1),
            is_frozen: Cell::new(false),
            to_compact: Cell::new(false),
            compaction_pauses: Cell::new(0),
            expired: Cell::new(None),
            uploaded: Cell::new((Offset::ZERO, Offset::ZERO)),
            released: Cell::new(Offset::ZERO),
        }
    }

    /// Acquires the maintenance lock. It is held while the log is drained or checkpointed, so that
    /// the two never overlap.
    pub(crate) fn lock(&self) -> impl Future<Output = Units> {
        self.lock.acquire(1)
    }

    /// Acquires the maintenance lock if it is free.
    pub(super) fn try_lock(&self) -> Option<Units> {
        self.lock.try_acquire(1)
    }

    /// Returns whether a relocation holds the lock. Drains then skip the log, so that other logs
    /// need not wait.
    pub(super) fn is_frozen(&self) -> bool {
        self.is_frozen.get()
    }

    /// Records that a relocation begins or ends; see [`MaintenanceState::is_frozen`].
    pub(crate) fn set_frozen(&self, is_frozen: bool) {
        self.is_frozen.set(is_frozen);
    }

    /// Requests that the log is compacted before the next round of compaction.
    pub(in crate::log) fn request_compaction(&self) {
        self.to_compact.set(true);
    }

    /// Returns whether compaction was requested since the last call.
    pub(crate) fn take_compaction_request(&self) -> bool {
        self.to_compact.take()
    }

    /// Sets the offset before which retention has found all records expired.
    pub(in crate::log) fn set_expired(&self, below: Option<Offset>) {
        self.expired.set(below);
    }

    /// Returns the offset that was set since the last call.
    pub(super) fn take_expired(&self) -> Option<Offset> {
        self.expired.take()
    }
}
