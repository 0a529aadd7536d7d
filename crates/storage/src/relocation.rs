//! Relocates a log to another shard while it is in use. The segments stay where they are.
//!
//! | step | shard | the log |
//! |---|---|---|
//! | [`Departure::begin`] drains the tail and freezes the segments | old | is in use |
//! | [`Arrival::prepare`] opens the segments | new | is in use |
//! | [`Departure::leave`] returns the checkpoint and the tail | old | is paused |
//! | [`Arrival::complete`] adds both to the journal | new | is paused |
//! | [`Departed::release`], after the new journal was flushed | old | is in use |
//!
//! Invariant: at least one journal has all durable entries. If a crash leaves the log in both, the
//! one with the higher owner epoch counts. So the pause need not include a flush of the new
//! journal.

use std::rc::Rc;

use ailurus_base::sync::Units;
use ailurus_model::Index;

use crate::config::LogConfig;
use crate::entry::LogId;
use crate::logs::ShardLogs;
use crate::position::LogPosition;
use crate::recovery::collect::RecoveredLog;
use crate::segment::{SegmentCheckpoint, SegmentSet};
use crate::spill::FoundExtents;
use crate::tasks::round;
use crate::{Log, Storage, StorageError, datadir};

/// A log that is about to leave this shard. If this value is dropped, the log stays.
pub struct Departure {
    logs: Rc<ShardLogs>,
    log: FrozenLog,
    frozen: FrozenSegments,
    _locks: [Units; 2],
}

/// A log that is neither compacted nor drained until this value is dropped.
struct FrozenLog(Rc<Log>);

/// The description of segments that do not change.
#[derive(Clone)]
pub struct FrozenSegments {
    id: LogId,
    config: LogConfig,
    checkpoint: SegmentCheckpoint,
    start: LogPosition,
}

/// The state of a log on its way between two shards.
pub struct LogInTransit {
    found: RecoveredLog,
    config: LogConfig,
    committed: Index,
}

/// A log that has left this shard, and whose entries the journal still keeps.
pub struct Departed(Rc<ShardLogs>, Rc<Log>);

/// The open segments of a log that is about to arrive on this shard.
pub struct Arrival(datadir::OpenedSegments);

impl Departure {
    /// Moves a few MiB of the [backlog](Log::has_backlog) of `log` to its segments, because extents
    /// stay with their shard. [`Departure::begin`] moves the whole backlog, which may take minutes.
    ///
    /// # Errors
    /// The log is offline, or the disk is full.
    pub fn gather_step(log: &Rc<Log>) -> ailurus_rt::BorrowingFuture<'_, Result<(), StorageError>> {
        Box::pin(async move {
            log.drainer().drain_backlog(log.segments_end().offset).await?;
            if log.failed() { Err(StorageError::Offline) } else { Ok(()) }
        })
    }

    /// Prepares `log` to leave `storage`. Appends and reads continue, but drains wait.
    ///
    /// # Errors
    /// The log is offline, its segments cannot be flushed, or its extents cannot be drained.
    pub fn begin(storage: &Storage, log: Rc<Log>) -> ailurus_rt::BorrowingFuture<'_, Result<Departure, StorageError>> {
        Box::pin(async move {
            let (logs, frozen_log) = (storage.logs.clone(), FrozenLog(log.clone()));
            log.segments().files().end_compaction().await;
            round::drain_whole(logs.shared(), &log).await?;
            log.maintenance().set_frozen(true);
            // The next owner may change the segments while this journal still counts.
            let _pause = log.early_writer().withdraw().await;
            let locks = [log.maintenance().lock().await, log.segments().files().lock().await?];
            if log.failed() {
                return Err(StorageError::Offline);
            }
            let checkpoint = log.drainer().flush_segments().await?;
            log.checkpointer().finish_drain(checkpoint.clone());
            // Extents stay with their shard, and the drain has found no space or time to move them.
            if log.segments_end() != log.drained() {
                return Err(StorageError::Full);
            }
            storage.flush_all().await;
            let frozen = FrozenSegments { id: log.id(), config: log.config(), checkpoint, start: log.log_start() };
            Ok(Departure { logs, log: frozen_log, frozen, _locks: locks })
        })
    }

    /// Returns the argument for [`Arrival::prepare`].
    pub fn segments(&self) -> FrozenSegments {
        self.frozen.clone()
    }

    /// Waits until all entries of the log are durable. The caller has stopped appending.
    pub async fn until_flushed(&self) {
        let log = &self.log.0;
        let is_flushed = || {
            if !log.is_flushed() {
                log.flush_soon();
            }
            log.is_flushed().then_some(())
        };
        log.progress().until(is_flushed).await;
    }

    /// Ends the use of the log on this shard.
    ///
    /// # Panics
    /// If the log is offline or has entries that are not durable.
    pub fn leave(self) -> (LogInTransit, Departed) {
        let log = self.log.0.clone();
        let found = log.handover().give_up(&self.frozen.checkpoint);
        self.logs.note_departed(&log);
        (LogInTransit { found, config: log.config(), committed: log.last_committed() }, Departed(self.logs, log))
    }
}

impl Drop for FrozenLog {
    fn drop(&mut self) {
        if !self.0.failed() {
            self.0.segments().files().allow_compaction();
            self.0.maintenance().set_frozen(false);
        }
    }
}

impl Departed {
    /// Ends the log in this shard's journal, durably. The new owner must have flushed its journal.
    pub async fn release(self) {
        self.0.release(&self.1);
        self.0.shared().journal.flush_all().await;
    }
}

impl Arrival {
    /// Opens the segments of a log of another shard.
    ///
    /// # Errors
    /// An I/O error, or files are missing.
    pub fn prepare(
        storage: &Storage,
        frozen: FrozenSegments,
    ) -> ailurus_rt::BorrowingFuture<'_, Result<Arrival, StorageError>> {
        Box::pin(async move {
            let (FrozenSegments { id, config, checkpoint, start }, shared) = (frozen, storage.logs.shared());
            let (shard, dir) = (shared.segments.clone(), datadir::log_dir(&shared.config.dir, id.topic, id.replica));
            let segments = SegmentSet::open_frozen(shard, dir, id.replica, config, (&checkpoint, start)).await?;
            let checkpoint = segments.flusher().flush().await?;
            Ok(Arrival((segments, checkpoint)))
        })
    }

    /// Takes the log over. It accepts appends at once.
    pub fn complete(self, storage: &Storage, transit: LogInTransit) -> Rc<Log> {
        let (segments, checkpoint) = self.0;
        segments.set_config(transit.config.clone());
        let log =
            storage.assemble(transit.found, transit.config, (segments, checkpoint.clone()), FoundExtents::default());
        log.committed(transit.committed);
        log.handover().enter_journal(checkpoint);
        log
    }
}
