//! The logs of one shard.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_model::ReplicaId;

use crate::journal::format::EntryKind;
use crate::shared::SharedStorage;
use crate::{Log, StorageError};

/// The logs of one shard, and the removed logs that still have data on the disk.
///
/// Invariants: a log that was added is known until it is removed or released. The files of a
/// removed log are deleted before the journal drops the entry that records the removal.
pub(crate) struct ShardLogs {
    shared: Rc<SharedStorage>,
    known: RefCell<BTreeMap<ReplicaId, Rc<Log>>>,
    /// A log that has left for another shard, whose journal may not have it durably yet.
    departed: RefCell<Option<Rc<Log>>>,
    /// Removed logs whose directory may still exist.
    removing: RefCell<BTreeMap<ReplicaId, Rc<Log>>>,
    /// Removed logs of which the journal may still have entries, each with the sequence number of
    /// the last journal file that may have them.
    removed: RefCell<BTreeMap<ReplicaId, u64>>,
}

impl ShardLogs {
    /// Creates an empty set of logs that share `shared`.
    pub(crate) fn new(shared: Rc<SharedStorage>) -> Rc<Self> {
        Rc::new(ShardLogs {
            shared,
            departed: RefCell::default(),
            known: RefCell::default(),
            removing: RefCell::default(),
            removed: RefCell::default(),
        })
    }

    /// Returns the state that these logs share.
    pub(crate) fn shared(&self) -> &Rc<SharedStorage> {
        &self.shared
    }

    /// Returns the log of `replica`, if it is on this shard.
    pub(crate) fn get(&self, replica: ReplicaId) -> Option<Rc<Log>> {
        self.known.borrow().get(&replica).cloned()
    }

    /// Returns all logs, ordered by replica id.
    pub(crate) fn all(&self) -> Vec<Rc<Log>> {
        self.known.borrow().values().cloned().collect()
    }

    /// Returns the logs with large tails, ordered by replica id.
    pub(crate) fn large(&self) -> Vec<Rc<Log>> {
        self.shared.large_tails().into_iter().filter_map(|replica| self.get(replica)).collect()
    }

    /// Adds a log.
    pub(crate) fn add(&self, log: Rc<Log>) {
        let replica = log.id().replica;
        let before = self.known.borrow_mut().insert(replica, log);
        assert!(before.is_none(), "replica {replica} has two logs on this shard");
    }

    /// Removes a log that was released to another shard.
    pub(crate) fn forget(&self, replica: ReplicaId) {
        self.known.borrow_mut().remove(&replica);
    }

    /// Removes a log that has left for another shard. The journal keeps it until
    /// [`ShardLogs::release`].
    pub(crate) fn note_departed(&self, log: &Rc<Log>) {
        self.forget(log.id().replica);
        assert!(self.departed.replace(Some(log.clone())).is_none(), "one log leaves at a time");
    }

    /// Returns the log that has left and is not released yet.
    pub(crate) fn departed(&self) -> Option<Rc<Log>> {
        self.departed.borrow().clone()
    }

    /// Ends a log that is durable in the journal of another shard.
    pub(crate) fn release(&self, log: &Rc<Log>) {
        self.forget(log.id().replica);
        self.departed.take();
        log.handover().end(EntryKind::LogReleased);
    }

    /// Returns whether the log of `replica` was removed but may still have data on the disk. A new
    /// log with the same id could be mistaken for the removed one after a crash.
    pub(crate) fn was_removed(&self, replica: ReplicaId) -> bool {
        self.removing.borrow().contains_key(&replica) || self.removed.borrow().contains_key(&replica)
    }

    /// Returns the removed logs whose directory may still exist.
    pub(crate) fn removing(&self) -> Vec<Rc<Log>> {
        self.removing.borrow().values().cloned().collect()
    }

    /// Removes a log and its directory; see [`crate::Storage::remove_log`].
    pub(crate) async fn remove(&self, replica: ReplicaId) -> Result<(), StorageError> {
        let Some(log) = self.known.borrow_mut().remove(&replica) else { return Ok(()) };
        log.handover().end(EntryKind::LogRemoved);
        self.removing.borrow_mut().insert(replica, log.clone());
        self.clear_away(&log).await
    }

    /// Deletes the directory of a removed log. Until this is done, the journal keeps the entry that
    /// records the removal.
    async fn clear_away(&self, log: &Log) -> Result<(), StorageError> {
        self.shared.journal.flush_all().await;
        // This must come first. Otherwise the task that holds the maintenance lock could wait for a
        // compaction that itself waits for another task.
        log.segments().files().end_compaction().await;
        let _maintenance = log.maintenance().lock().await;
        if self.removing.borrow().contains_key(&log.id().replica) {
            log.segments().files().remove().await?;
            self.removing.borrow_mut().remove(&log.id().replica);
            self.note_removed(log.id().replica);
        }
        Ok(())
    }

    /// Tries again to delete the directories of removed logs.
    pub(crate) async fn clear_away_all(&self) {
        for log in self.removing() {
            if let Err(error) = self.clear_away(&log).await {
                tracing::warn!(replica = %log.id().replica, %error, "the directory of a removed log is still there");
            }
        }
    }

    /// Remembers a removed log as long as the journal may have entries of it.
    pub(crate) fn note_removed(&self, replica: ReplicaId) {
        // The commit that collects entries now may go to the next file.
        self.removed.borrow_mut().insert(replica, self.shared.journal.newest_file() + 1);
    }

    /// Forgets the removed logs that are only mentioned in journal files up to the sequence number
    /// `file_seq`, which were retired.
    pub(crate) fn forget_removed(&self, file_seq: u64) {
        self.removed.borrow_mut().retain(|_, last| *last > file_seq);
    }
}
