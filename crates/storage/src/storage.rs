//! The storage of one shard: its journal, its logs, and their background tasks.

use std::cell::RefCell;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_base::sync::Notify;
use ailurus_model::{FormatLevel, OwnerEpoch, ReplicaId, ShardId, TopicIdPartition};
use ailurus_rt as rt;
use bytes::Bytes;

use crate::config::{LogConfig, StorageConfig};
use crate::datadir::{self, OpenedSegments, RecoveredJournal};
use crate::entry::LogId;
use crate::journal::commit::CommitWriter;
use crate::journal::format::EntryKind;
use crate::journal::recent::RecentSums;
use crate::journal::{Journal, JournalStats};
use crate::log::epochs::EpochTable;
use crate::logs::ShardLogs;
use crate::offline::OfflineLog;
use crate::recovery::checkpoint::{Checkpoint, CheckpointFile};
use crate::recovery::collect::{EndedLog, RecoveredLog, RecoveredLogs};
use crate::segment::{CacheStats, DamagedRange, SegmentCheckpoint, SegmentSet, SegmentShard};
use crate::shared::{DrainCounts, SharedStorage};
use crate::spill::{FoundExtents, SpillFiles};
use crate::tasks::eraser::{self, InheritedJournal};
use crate::tasks::scrubber::{ScrubCounts, Scrubber};
use crate::tasks::{drain, gather, housekeeping, round, sweeper};
use crate::{Log, LogStart, StorageError};

/// Maximum time that a shutdown waits for the last flush while the drain task still runs.
const LAST_FLUSH_MAX: Duration = Duration::from_secs(5);

/// The storage of one shard.
pub struct Storage {
    shared: Rc<SharedStorage>,
    pub(crate) logs: Rc<ShardLogs>,
    scrubber: Rc<Scrubber>,
    writer: RefCell<Option<rt::Task<()>>>,
    tasks: RefCell<Vec<rt::Task<()>>>,
}

/// The storage of one shard after its journal was read, and before any segment is opened.
pub struct ScannedJournal {
    storage: Rc<Storage>,
    logs: RecoveredLogs,
    extents: HashMap<ReplicaId, FoundExtents>,
    /// `None` if the journal is new.
    inherited: Option<InheritedJournal>,
    writer: CommitWriter,
}

impl ScannedJournal {
    /// Returns the logs in the journal, with their owner epochs.
    pub fn owner_epochs(&self) -> Vec<(ReplicaId, OwnerEpoch)> {
        self.logs.iter().filter_map(|(replica, found)| Some((*replica, found.as_ref().ok()?.last.0))).collect()
    }

    /// Opens the logs. The `outdated` ones are released, because a crash has interrupted their
    /// relocation and the journal of another shard has them with a higher owner epoch.
    ///
    /// # Errors
    /// As [`Storage::open`].
    pub fn open(
        self,
        outdated: &[(ReplicaId, OwnerEpoch)],
    ) -> rt::BorrowingFuture<'_, Result<Rc<Storage>, StorageError>> {
        Box::pin(async move {
            self.storage.open_logs(self.logs, self.extents, outdated).await?;
            self.storage.start(self.writer, self.inherited);
            if !outdated.is_empty() {
                self.storage.flush_all().await;
            }
            Ok(self.storage)
        })
    }
}

/// Statistics of one shard's storage.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct StorageStats {
    /// Statistics of the journal.
    pub journal: JournalStats,
    /// Counters of the work that moves entries from tails to segments.
    pub drain: DrainCounts,
    /// Counters of the scrubber.
    pub scrub: ScrubCounts,
    /// Statistics of the batch cache.
    pub cache: CacheStats,
    /// Number of logs on this shard.
    pub logs: u64,
    /// Number of logs that are offline.
    pub logs_offline: u64,
    /// Memory of all tails in bytes.
    pub tail_bytes: u64,
    /// Size of all spill files in bytes.
    pub spill_file_bytes: u64,
    /// Bytes of the records that logs have in files of the journal, and nowhere else.
    pub kept_bytes: u64,
    /// Size of the kept files that have left the journal, with their holes, in bytes.
    pub kept_file_bytes: u64,
    /// Number of open segment files.
    pub segment_handles: u64,
    /// Number of batches that compaction copied unchanged, because decompressing them needs more
    /// memory than its budget.
    pub unread_batches: u64,
    /// 1 while appends of clients are refused for lack of disk space, otherwise 0.
    pub disk_full: u64,
}

impl Storage {
    /// Opens the storage of this shard and returns it with the logs that the journal contains. An
    /// incomplete last commit of the journal is dropped. All recovered data is flushed again before
    /// this returns. The [`crate::DataDir`] must be open.
    ///
    /// # Errors
    /// [`StorageError::Layout`], [`StorageError::Corrupt`], [`StorageError::Version`], or an I/O
    /// error.
    pub async fn open(config: StorageConfig, shard: ShardId) -> Result<(Rc<Storage>, Vec<Rc<Log>>), StorageError> {
        let storage = Storage::scan(config, shard).await?.open(&[]).await?;
        let logs = storage.logs();
        Ok((storage, logs))
    }

    /// Does the first half of [`Storage::open`]. If logs are relocated, the journals of all shards
    /// must be compared before the second half.
    ///
    /// # Errors
    /// As [`Storage::open`].
    pub fn scan(config: StorageConfig, shard: ShardId) -> rt::LocalBoxFuture<Result<ScannedJournal, StorageError>> {
        Box::pin(async move {
            let config = Rc::new(config);
            let layout = datadir::read_layout(&config.dir).await?;
            let Some(layout) = layout.filter(|layout| shard.0 < layout.shards) else {
                let found = layout.map_or(0, |layout| layout.shards);
                return Err(StorageError::Layout { path: config.dir.clone(), found, expected: shard.0 + 1 });
            };
            let dir = datadir::journal_dir(&config.dir, shard.0);
            let RecoveredJournal { scanned, journaled, logs } =
                datadir::recover_journal(&config, &dir, layout.salt).await?;
            let inherited = (!scanned.files.remnants().is_empty())
                .then_some(InheritedJournal { journaled, has_soiled_padding: scanned.has_soiled_padding });
            tracing::debug!(
                shard = shard.0,
                commits = scanned.last,
                clean = scanned.clean,
                logs = logs.len(),
                "journal read"
            );
            let journal =
                Journal::new(config.clone(), dir.clone(), layout.shards, layout.salt, scanned.files, scanned.last);
            let (segments, volume) = (SegmentShard::new(&config), datadir::open_volume(&config.dir).await?);
            let spill = SpillFiles::new(config.clone(), shard.0, dir, segments.clone());
            let extents = datadir::extents_of(&config, &spill, &logs).await?;
            spill.attach(&journal);
            journal.create_first_file().await?;
            let writer = CommitWriter::new(journal.clone(), scanned.in_doubt.is_some(), scanned.to_rewrite);
            let shared = SharedStorage::new(layout.shards, scanned.clean, config, journal, segments, spill, volume);
            let storage = Rc::new(Storage {
                logs: ShardLogs::new(shared.clone()),
                shared,
                scrubber: Rc::default(),
                writer: RefCell::new(None),
                tasks: RefCell::default(),
            });
            Ok(ScannedJournal { storage, logs, extents, inherited, writer })
        })
    }

    async fn open_logs(
        &self,
        logs: RecoveredLogs,
        mut extents: HashMap<ReplicaId, FoundExtents>,
        outdated: &[(ReplicaId, OwnerEpoch)],
    ) -> Result<(), StorageError> {
        for (replica, found) in logs {
            let extents = extents.remove(&replica).unwrap_or_default();
            match found {
                Ok(found) if outdated.contains(&(replica, found.last.0)) => {
                    rt::rare!("storage: two journals have the same log");
                    let segments = self.offline_segments(&found)?;
                    self.logs.release(&self.assemble(found, LogConfig::keeping(), segments, extents));
                }
                Ok(found) => {
                    let segments = self.open_or_offline(&found).await?;
                    if segments.0.files().dir().has_other_files() {
                        datadir::remove_outdated_checkpoint_files(segments.0.dir()).await?;
                    }
                    self.assemble(found, LogConfig::keeping(), segments, extents);
                }
                Err(EndedLog::Removed(topic)) => {
                    datadir::remove_dir(&datadir::log_dir(&self.shared.config.dir, topic, replica)).await?;
                    self.logs.note_removed(replica);
                }
                Err(EndedLog::Released) => {}
            }
            rt::yield_if_needed().await;
        }
        Ok(())
    }

    /// Opens the segments of a recovered log. If its files are damaged or missing, only this log is
    /// offline: the journal keeps its entries of the log, and the next start tries again.
    async fn open_or_offline(&self, found: &RecoveredLog) -> Result<OpenedSegments, StorageError> {
        let (config, dir) = (LogConfig::keeping(), self.log_dir(found));
        match datadir::open_segments(&self.shared.segments, &dir, found, config).await {
            Err(error) if error.is_full() => Err(error),
            Err(StorageError::Segment(error)) if !error.is_passing() => {
                let (replica, topic) = (found.replica, found.checkpoint.topic);
                self.shared.offline.add(LogId { replica, topic, owner_epoch: found.last.0 }, error.to_string());
                self.offline_segments(found)
            }
            opened => opened,
        }
    }

    fn offline_segments(&self, found: &RecoveredLog) -> Result<OpenedSegments, StorageError> {
        let (shard, dir) = (self.shared.segments.clone(), self.log_dir(found));
        let at = datadir::segment_checkpoint(&dir, found)?;
        Ok((SegmentSet::offline(shard, dir, found.replica, LogConfig::keeping(), at.end), at))
    }

    /// Creates the log that `found` describes and adds it to the known logs.
    pub(crate) fn assemble(
        &self,
        found: RecoveredLog,
        config: LogConfig,
        segments: OpenedSegments,
        extents: FoundExtents,
    ) -> Rc<Log> {
        let (replica, checkpoint) = (found.replica, &found.checkpoint);
        let config = LogConfig { internal: config.internal || checkpoint.internal, ..config };
        let id = LogId { replica, topic: checkpoint.topic, owner_epoch: found.last.0 };
        let log = Log::assemble(&self.shared, id, config, found, segments, extents);
        self.logs.add(log.clone());
        log.eraser().on_opened();
        log
    }

    fn log_dir(&self, found: &RecoveredLog) -> PathBuf {
        datadir::log_dir(&self.shared.config.dir, found.checkpoint.topic, found.replica)
    }

    fn start(self: &Rc<Self>, writer: CommitWriter, inherited: Option<InheritedJournal>) {
        if inherited.is_some() {
            self.shared.clean_soon();
        }
        let journal = &self.shared.journal;
        *self.writer.borrow_mut() = Some(rt::spawn(rt::TaskClass::Raft, writer.run()));
        *self.tasks.borrow_mut() = vec![
            rt::spawn(rt::TaskClass::Recovery, journal.clone().prepare_spares()),
            rt::spawn(rt::TaskClass::Compaction, drain::run(self.logs.clone())),
            rt::spawn(rt::TaskClass::Compaction, gather::run(self.logs.clone())),
            rt::spawn(rt::TaskClass::Compaction, sweeper::run(self.shared.clone())),
            rt::spawn(rt::TaskClass::Compaction, housekeeping::check_space(self.shared.clone())),
            rt::spawn(rt::TaskClass::Compaction, housekeeping::clean(self.logs.clone())),
            rt::spawn(rt::TaskClass::Compaction, housekeeping::follow_shared_starts(self.logs.clone())),
            rt::spawn(rt::TaskClass::Compaction, housekeeping::compact(self.logs.clone())),
            rt::spawn(rt::TaskClass::Compaction, housekeeping::compact_at_once(self.logs.clone(), true)),
            rt::spawn(rt::TaskClass::Compaction, housekeeping::compact_at_once(self.logs.clone(), false)),
            rt::spawn(rt::TaskClass::Compaction, eraser::erase_in_logs(self.logs.clone())),
            rt::spawn(rt::TaskClass::Compaction, eraser::erase_in_journal(self.logs.clone(), inherited)),
            rt::spawn(rt::TaskClass::Recovery, self.scrubber.clone().run(self.logs.clone())),
        ];
    }

    /// Creates a log, or opens an existing one. An existing log was recovered from this shard's
    /// journal (it gets the configuration `config`), was released by another shard, or was left by
    /// a process with another number of shards. In the last two cases its owner epoch is
    /// incremented, durably, before this returns.
    ///
    /// A log in another shard's journal must be released there first; this function cannot detect
    /// it.
    ///
    /// A replica id names one log for ever. If a replica of the same partition is placed here
    /// again, it has another id and begins with an empty log.
    ///
    /// # Errors
    /// [`StorageError::NotHere`] if the log was removed, or if its directory belongs to another
    /// shard; otherwise an I/O error.
    pub async fn create_log(&self, id: LogId, config: LogConfig) -> Result<Rc<Log>, StorageError> {
        self.create_log_at(id, LogStart::START, config).await
    }

    /// Like [`Storage::create_log`], for a replica that gets only the entries from `start` on: the
    /// entries before it are deleted on the other replicas, or part of a snapshot. An existing log
    /// keeps its own start.
    ///
    /// # Errors
    /// As [`Storage::create_log`].
    pub async fn create_log_at(&self, id: LogId, start: LogStart, config: LogConfig) -> Result<Rc<Log>, StorageError> {
        if let Some(log) = self.find_log(id, config.clone()).await? {
            return Ok(log);
        }
        let segments = Bytes::from(SegmentCheckpoint::empty(start).encode());
        let epochs = EpochTable::starting_at(start);
        let checkpoint =
            Checkpoint { start, drained: start, epochs, ..Checkpoint::genesis(id.topic, config.internal, segments) };
        let LogId { replica, owner_epoch, .. } = id;
        self.begin(CheckpointFile { replica, owner_epoch, checkpoint, tail: Vec::new() }, config).await
    }

    /// Like [`Storage::create_log`], but never creates a log. Returns `None` if the log does not
    /// exist.
    ///
    /// # Errors
    /// As [`Storage::create_log`].
    pub fn find_log(
        &self,
        id: LogId,
        config: LogConfig,
    ) -> rt::BorrowingFuture<'_, Result<Option<Rc<Log>>, StorageError>> {
        Box::pin(async move {
            if let Some(log) = self.log(id.replica) {
                log.set_config(config);
                return Ok(Some(log));
            }
            if self.logs.was_removed(id.replica) {
                return Err(StorageError::NotHere(id.replica));
            }
            let dir = datadir::log_dir(&self.shared.config.dir, id.topic, id.replica);
            if !rt::fs::exists(&dir).await.map_err(StorageError::io("a look", &dir))? {
                return Ok(None);
            }
            if let Some(file) = datadir::read_checkpoint_file(&dir).await? {
                if file.replica != id.replica || file.checkpoint.topic != id.topic {
                    return Err(StorageError::corrupt(&dir, "its checkpoint belongs to another log"));
                }
                let owner_epoch = OwnerEpoch(file.owner_epoch.0 + 1);
                let log = self.begin(CheckpointFile { owner_epoch, ..file }, config).await?;
                self.shared.journal.flush_all().await;
                datadir::remove_checkpoint_file(&dir).await?;
                return Ok(Some(log));
            }
            Err(StorageError::NotHere(id.replica))
        })
    }

    /// Adds the log that `file` describes to this shard's journal.
    async fn begin(&self, file: CheckpointFile, config: LogConfig) -> Result<Rc<Log>, StorageError> {
        let CheckpointFile { replica, owner_epoch, checkpoint, tail } = file;
        let last = (owner_epoch, tail.last().map_or(0, |(sequence, _)| *sequence));
        let found = RecoveredLog::complete(replica, last, checkpoint, tail);
        let dir = self.log_dir(&found);
        let (segments, _) = datadir::open_segments(&self.shared.segments, &dir, &found, config.clone()).await?;
        let at = match segments.flusher().checkpoint() {
            Some(at) => at,
            None => segments.flusher().flush().await?,
        };
        // There is no pause between these two steps, so no background task sees the log before the
        // journal has it.
        let log = self.assemble(found, config, (segments, at.clone()), FoundExtents::default());
        log.handover().enter_journal(at);
        Ok(log)
    }

    /// Returns the log of `replica`, if it is on this shard.
    pub fn log(&self, replica: ReplicaId) -> Option<Rc<Log>> {
        self.logs.get(replica)
    }

    /// Returns all logs on this shard, ordered by replica id.
    pub fn logs(&self) -> Vec<Rc<Log>> {
        self.logs.all()
    }

    /// Removes a log and all of its data. The removal is durable when this returns. Removing a log
    /// that does not exist is not an error.
    ///
    /// # Errors
    /// An I/O error. The log is removed nevertheless; deleting its directory is tried again
    /// periodically, and at the next start.
    pub async fn remove_log(&self, replica: ReplicaId) -> Result<(), StorageError> {
        self.logs.remove(replica).await
    }

    /// Releases a log, so that another shard can take it over with [`Storage::create_log`]. Its
    /// directory contains the complete log afterwards.
    ///
    /// # Errors
    /// [`StorageError::Offline`] if the log's files failed; [`StorageError::Full`] if there is no
    /// disk space for draining it, or if it has entries that are not committed yet. The log then
    /// stays on this shard.
    pub async fn release_log(&self, replica: ReplicaId) -> Result<(), StorageError> {
        let Some(log) = self.log(replica) else { return Ok(()) };
        self.shared.journal.flush_all().await;
        round::drain_whole(&self.shared, &log).await?;
        let maintenance = log.maintenance().lock().await;
        if log.failed() {
            return Err(StorageError::Offline);
        }
        let checkpoint = log.segments().flusher().flush().await?;
        // Entries that are accepted after this point would be missing in the file.
        if !log.handover().leave(checkpoint.end) {
            return Err(StorageError::Full);
        }
        let dir = log.segments().dir();
        if let Err(error) = datadir::write_checkpoint_file(dir, &log.handover().checkpoint_file(&checkpoint)).await {
            // The file must not remain, because a shard that searches for the log would take it for
            // a released one.
            let _ = datadir::remove_checkpoint_file(dir).await;
            log.handover().stay();
            return Err(error);
        }
        self.logs.forget(replica);
        log.handover().end(EntryKind::LogReleased);
        self.shared.journal.flush_all().await;
        log.segments().files().close().await;
        drop(maintenance);
        Ok(())
    }

    /// Waits until the tails are below their memory limit. Also returns when the disk is full,
    /// because an append would then be refused at once. This is the backpressure for producers;
    /// appends are accepted without it, too.
    pub async fn until_space(&self) {
        self.shared.until_space().await;
    }

    /// Returns whether appends of clients are refused for lack of disk space.
    pub fn is_full(&self) -> bool {
        self.shared.is_full()
    }

    /// Returns whether the disk is full, or has room for only a few times the entries in memory.
    pub fn is_nearly_full(&self) -> bool {
        self.is_full() || self.shared.spill.is_space_short()
    }

    /// Sets the interval of retention and compaction, and the size of the key map of one compaction
    /// pass in bytes, which is capped at [`StorageConfig::compaction_map_bytes`].
    pub fn set_cleaning(&self, interval: Duration, map_bytes: u64) {
        let segments = &self.shared.segments;
        segments.compaction_map_bytes.set(map_bytes.min(segments.limits.compaction_map_bytes));
        self.shared.set_clean_interval(interval);
    }

    /// Waits for the key map with which this shard compacts users' topics, and returns its size in
    /// bytes. The compaction of their segments is skipped until the units are dropped.
    pub async fn borrow_key_map(&self) -> (ailurus_base::sync::Units, u64) {
        let segments = &self.shared.segments;
        (segments.key_map.acquire(1).await, segments.compaction_lane(false).1)
    }

    /// Allows the formats of `level`, which the data directory has durably. Until then, this
    /// storage writes those of the first level.
    pub fn set_format_level(&self, level: FormatLevel) {
        self.shared.journal.set_level(level);
        self.shared.spill.set_level(level);
    }

    /// Waits until everything that was appended before the call is durable.
    pub async fn flush_all(&self) {
        self.shared.journal.flush_all().await;
    }

    /// Commits all appended entries and marks the journal as cleanly shut down. Appends are refused
    /// from then on. Ends the process if the disk has no space for the last commit for several
    /// seconds.
    pub async fn shutdown(&self) {
        // The background tasks still run during this wait, so retention or an administrator can
        // free disk space. Entries that were acknowledged from memory depend on this flush.
        let _ = rt::timeout(LAST_FLUSH_MAX, self.shared.journal.flush_all()).await;
        // The write of a cancelled drain may still take effect, and would damage early frames.
        let _pauses: Vec<_> = self.logs().iter().map(|log| log.early_writer().pause()).collect();
        // A backup would copy the reserved space. After an error, the next start frees it.
        for log in self.logs() {
            if let Err(error) = log.drainer().free_reservation(Duration::ZERO).await {
                tracing::warn!(replica = %log.id().replica, %error, "reserved disk space could not be freed");
            }
        }
        let tasks = std::mem::take(&mut *self.tasks.borrow_mut());
        for task in tasks {
            task.cancel().await;
        }
        for log in self.logs() {
            log.segments().files().close().await;
            self.journal_referenced(&log).await;
        }
        self.shared.journal.close();
        let writer = self.writer.borrow_mut().take();
        if let Some(writer) = writer {
            writer.await;
        }
        // Wakes the tasks that wait for entries that were refused, so that they get the error.
        self.logs().iter().for_each(|log| log.progress().notify_all());
    }

    /// Adds the referenced batches of `log` to the journal, so that the next start needs no segment
    /// to read it. Does nothing on a full disk, where these entries could prevent the clean stop.
    async fn journal_referenced(&self, log: &Rc<Log>) {
        let journal = &self.shared.journal;
        if self.shared.is_full() || journal.out_of_space() {
            return;
        }
        let had_space = journal.has_space();
        log.early_writer().journal_referenced();
        if had_space && !journal.has_space() {
            let _ = rt::timeout(LAST_FLUSH_MAX, journal.flush_all()).await;
        }
    }

    /// Returns the logs that went offline since the last call. The journal keeps their entries.
    pub fn take_offline(&self) -> Vec<OfflineLog> {
        self.shared.offline.take()
    }

    /// Waits until [`Storage::take_offline`] has something to return.
    pub async fn until_offline(&self) {
        self.shared.offline.wait().await;
    }

    /// Returns the damage that readers or the scrubber have found in this shard's logs; at most
    /// [`crate::segment::damage::DAMAGES_MAX`] places.
    pub fn damages(&self) -> Vec<(TopicIdPartition, DamagedRange)> {
        let known = self.shared.segments.damages.list().into_iter();
        let located = |(replica, damage): (ReplicaId, DamagedRange)| {
            // Records before the log start are deleted, even if their segment still exists.
            let log = self.logs.get(replica).filter(|log| damage.to > log.log_start().offset)?;
            Some((log.id().topic, damage))
        };
        known.filter_map(located).collect()
    }

    /// Notified when readers or the scrubber have found new damage.
    pub fn damage_noted(&self) -> &Notify {
        self.shared.segments.damages.changed()
    }

    /// Returns the recent commits of the journal, with the nanoseconds that the disk has taken for
    /// them. The time for their bytes at 50 MB/s is subtracted, so a busy disk does not look slow.
    pub fn commit_times(&self) -> RecentSums {
        self.shared.journal.commit_times.borrow().clone()
    }

    /// Returns the statistics of this shard's storage. Counters begin at the start of the process.
    pub fn stats(&self) -> StorageStats {
        let logs = self.logs.all();
        StorageStats {
            journal: self.shared.journal.stats(),
            drain: self.shared.counts(),
            scrub: self.scrubber.counts(),
            cache: self.shared.segments.cache_stats(),
            logs: logs.len() as u64,
            logs_offline: logs.iter().filter(|log| log.failed()).count() as u64,
            tail_bytes: self.shared.tail_bytes(),
            spill_file_bytes: self.shared.spill.bytes(),
            kept_bytes: self.shared.spill.kept_bytes(),
            kept_file_bytes: self.shared.spill.kept_file_bytes(),
            segment_handles: self.shared.segments.handles_count() as u64,
            unread_batches: self.shared.segments.unread_batches.get(),
            disk_full: u64::from(self.shared.is_full()),
        }
    }
}

#[cfg(test)]
mod tests {
    use ailurus_rt::sim::{DiskFaults, Sim, SimConfig};

    use super::*;
    use crate::DataDir;

    async fn fill_disk(path: &str) {
        let options = rt::OpenOptions { create: true, write: true, ..Default::default() };
        let (file, mut taken) = (rt::File::open(path.as_ref(), options).await.unwrap(), 0);
        while file.allocate(taken, 4096).await.is_ok() {
            taken += 4096;
        }
        file.close().await.unwrap();
    }

    /// A later commit would leave a gap in the numbers.
    #[test]
    fn no_commit_follows_one_that_a_stop_has_given_up() {
        let disk = DiskFaults { space: Some(2 << 20), copy_on_write: true, ..DiskFaults::default() };
        let mut sim = Sim::new(1, SimConfig { shards: 1, disk, ..SimConfig::default() });
        let open = async || {
            let config = StorageConfig::tiny("/data");
            (DataDir::open(&config, 1).await.unwrap(), Storage::open(config, ShardId(0)).await.unwrap().0)
        };
        sim.run(move || async move {
            let (_dir, storage) = open().await;
            // A start that cannot write at all ends the process.
            storage.shared.journal.nudge();
            // The first empty commit gets the space of the spare file, and the second one has none.
            for filler in ["/first", "/second"] {
                rt::sleep(Duration::from_secs(1)).await;
                fill_disk(filler).await;
                storage.shared.journal.nudge();
            }
            let commits = storage.stats().journal.commits;
            let free = rt::spawn(rt::TaskClass::Kafka, async {
                // The closed journal tries for five seconds.
                rt::sleep(LAST_FLUSH_MAX + Duration::from_secs(7)).await;
                rt::fs::remove_file("/first".as_ref()).await.unwrap();
            });
            storage.shutdown().await;
            free.await;
            assert_eq!(storage.stats().journal.commits, commits);
        })
        .finished();
        sim.crash();
        sim.run(move || async move { open().await.1.shutdown().await }).finished();
    }
}
