//! The data directory: its lock, its version, and the number of shards for which its journals were
//! created.
//!
//! ```text
//! ailurus.lock                                 held while a process uses the directory
//! ailurus.version                              the version of the directory's format level
//! journal/layout                               number of shards, salt; written before the first journal file
//! journal/<shard>/<number>.journal             see docs/formats/journal.md
//! journal/<shard>/<number>.spill               see docs/formats/spill.md
//! journal/<shard>/<number>.kept                a former journal file; see docs/formats/spill.md
//! journal.retired/                             journals of another number of shards; no longer needed
//! set-aside-<number>/                          earlier content of the directory; never read
//! topics/<topic id>/<partition>-<replica id>/    segments of one log; see docs/formats/segment.md
//!     checkpoint                               exists only while no shard owns the log
//! ```
//! Invariant: each log is either in a journal, or complete in its directory with a `checkpoint`
//! file. It is in two journals only during its relocation. The journals are retired all at once, by
//! one rename, after each of their logs is complete in its directory.
//!
//! `names` flushes the directories of the logs at a start. `set_aside` empties a data directory
//! whose journal is damaged.

mod names;
mod set_aside;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_model::{Format, FormatLevel, ReplicaId, TopicIdPartition};
use ailurus_rt as rt;

use crate::StorageError;
use crate::config::{LogConfig, StorageConfig};
use crate::position::LogPosition;
use crate::recovery::checkpoint::CheckpointFile;
use crate::recovery::collect::{Collector, EndedLog, Journaled, RecoveredLog, RecoveredLogs};
use crate::recovery::references::{RebuildError, read_referenced, rewrite_and_check};
use crate::recovery::revocation::UnprovenCommit;
use crate::recovery::scan::{Scanned, scan};
use crate::segment::{OpenAt, SegmentCheckpoint, SegmentError, SegmentSet, SegmentShard, create_log_dir};
use crate::spill::{ExtentList, FoundExtents, HeldExtent, NamedExtents, SpillFiles, find_extents, read_content};
use set_aside::LOCK_FILE;

/// The lock on the data directory. The first shard holds it as long as the process runs.
pub struct DataDir {
    dir: PathBuf,
    /// The version in the file `ailurus.version`. `None` after a write of the file has failed.
    version: Cell<Option<u32>>,
    _lock: rt::fs::Lock,
}

/// The content of the file `journal/layout`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct JournalLayout {
    pub(crate) shards: u16,
    pub(crate) salt: u64,
}

impl DataDir {
    /// Locks the directory for this process and prepares its journals for `shards` shards: journals
    /// of another number of shards are moved to the logs' directories. This must be called on one
    /// shard, before any shard opens its storage. It can be repeated after a crash.
    ///
    /// # Errors
    /// [`StorageError::InUse`], [`StorageError::Version`], [`StorageError::Corrupt`],
    /// [`StorageError::NoSpaceToMove`], [`StorageError::UnreadableSpill`], or an I/O error.
    pub fn open(config: &StorageConfig, shards: u16) -> rt::BorrowingFuture<'_, Result<DataDir, StorageError>> {
        Box::pin(async move {
            let dir = &config.dir;
            rt::fs::create_dir_all(dir).await.map_err(StorageError::io("a creation", dir))?;
            let lock = lock(dir).await?;
            set_aside::resume(dir).await?;
            report_file_system(dir).await?;
            let opened = |version| DataDir { dir: dir.clone(), version: Cell::new(Some(version)), _lock: lock };
            let Some(found) = read_version(dir, Format::DataDirectory.version_at(config.level_max)).await? else {
                let version = Format::DataDirectory.version_at(config.level_initial);
                return furnish(dir, shards, version).await.map(|()| opened(version));
            };
            let version = found.max(Format::DataDirectory.version_at(FormatLevel::FIRST));
            if version != found {
                // No level has these versions, so the broker cannot keep to their formats. The
                // program that wrote them must not open the directory once a file has changed.
                write_version(dir, version).await?;
                tracing::info!(
                    from = found,
                    to = version,
                    "data directory upgraded: earlier versions of the broker refuse it now"
                );
            }
            // A start that was killed may have left names that are not durable, here and in
            // `journal`.
            rt::fs::sync_dir(dir).await.map_err(StorageError::io("a flush", dir))?;
            if !config.is_hollow {
                names::flush_log_dirs(dir, &log_dirs(dir).await?, open_volume(dir).await?).await?;
            }
            remove_dir(&dir.join("journal.retired")).await?;
            match read_layout(dir).await? {
                Some(layout) if layout.shards == shards => {
                    let journals = dir.join("journal");
                    rt::fs::sync_dir(&journals).await.map_err(StorageError::io("a flush", &journals))?;
                }
                Some(layout) => {
                    retire(config, layout).await.map_err(|error| match error.is_full() {
                        true => {
                            StorageError::NoSpaceToMove { path: dir.clone(), found: layout.shards, expected: shards }
                        }
                        false => error,
                    })?;
                    lay_out(dir, shards).await?;
                }
                None => {
                    // Without the salt, commits of this journal cannot be distinguished from older
                    // content of its files.
                    if let Some(file) = journal_file_in(dir).await? {
                        let what = format!("it is missing, though there is {}", file.display());
                        return Err(StorageError::corrupt(&layout_path(dir), what));
                    }
                    lay_out(dir, shards).await?;
                }
            }
            sweep_topics(&dir.join("topics")).await?;
            set_aside::remind(dir).await?;
            Ok(opened(version))
        })
    }

    /// Gives the directory the version of `level`, durably. Releases below this level refuse the
    /// directory then. The level may be lowered only if nothing of a higher level was written.
    /// Calls must not overlap.
    ///
    /// # Errors
    /// An I/O error. The directory has one of the two versions then, and the call can be repeated.
    pub async fn set_level(&self, level: FormatLevel) -> Result<(), StorageError> {
        let version = Format::DataDirectory.version_at(level);
        if self.version.take() != Some(version) {
            write_version(&self.dir, version).await?;
        }
        self.version.set(Some(version));
        Ok(())
    }

    /// Moves the content of the directory, including the broker's identity, into a new
    /// subdirectory, and returns its path. A broker with a damaged journal can then start empty and
    /// get new replicas from its peers. Nothing is deleted, so no disk space becomes free.
    ///
    /// This takes the lock itself. The caller first shuts down every [`crate::Storage`] that did
    /// open, and drops its `DataDir`. After a crash or an error, the directory is either unchanged,
    /// or the next [`DataDir::open`] completes the move.
    ///
    /// # Errors
    /// [`StorageError::InUse`], or an I/O error.
    pub fn set_aside(config: &StorageConfig) -> rt::BorrowingFuture<'_, Result<PathBuf, StorageError>> {
        Box::pin(async move {
            let _lock = lock(&config.dir).await?;
            set_aside::run(&config.dir).await
        })
    }

    /// Returns the segment files that the journals refer to, each with the position of the first
    /// referenced frame. A start reads them from there on, and reads no other records of segments.
    /// The directory must not be in use.
    ///
    /// # Errors
    /// As [`DataDir::open`].
    pub fn referenced_parts(
        config: &StorageConfig,
    ) -> rt::BorrowingFuture<'_, Result<Vec<(PathBuf, u64)>, StorageError>> {
        Box::pin(async move {
            let Some(layout) = read_layout(&config.dir).await? else { return Ok(Vec::new()) };
            let mut parts = BTreeMap::new();
            for shard in 0..layout.shards {
                let dir = journal_dir(&config.dir, shard);
                let scanned = add_referenced_parts(config, &dir, layout.salt, None, &mut parts).await?;
                let Some(commit) = scanned.in_doubt else { continue };
                // Without this commit, older checkpoints may count. If the journal is not complete
                // without it, a start reads no more than it does with the commit.
                match add_referenced_parts(config, &dir, layout.salt, Some(commit.number), &mut parts).await {
                    Ok(_) | Err(StorageError::Corrupt { .. }) => {}
                    Err(error) => return Err(error),
                }
            }
            Ok(parts.into_iter().collect())
        })
    }

    /// Returns the directories of all logs except `kept`. The caller passes the logs that should
    /// exist and the logs that are in a journal. The remaining logs were complete in their
    /// directories, without an owner, when their partitions were deleted, so nothing refers to them
    /// any more.
    ///
    /// # Errors
    /// An I/O error.
    pub async fn logs_except(
        &self,
        kept: impl IntoIterator<Item = (TopicIdPartition, ReplicaId)>,
    ) -> Result<Vec<PathBuf>, StorageError> {
        let kept: BTreeSet<PathBuf> =
            kept.into_iter().map(|(topic, replica)| log_dir(&self.dir, topic, replica)).collect();
        let mut others = Vec::new();
        for log in log_dirs(&self.dir).await? {
            others.extend((!kept.contains(&log)).then_some(log));
            rt::yield_if_needed().await;
        }
        Ok(others)
    }

    /// Deletes directories that [`DataDir::logs_except`] returned.
    ///
    /// # Errors
    /// An I/O error. The call can be repeated.
    pub async fn remove_logs(&self, dirs: Vec<PathBuf>) -> Result<(), StorageError> {
        for dir in dirs {
            tracing::info!(path = %dir.display(), "removing the files of a partition that was deleted");
            remove_dir(&dir).await?;
        }
        Ok(())
    }
}

/// Logs the type of the file system.
async fn report_file_system(dir: &Path) -> Result<(), StorageError> {
    let found = rt::fs::FileSystem::of(dir).await.map_err(StorageError::io("a look", dir))?;
    match found.medium() {
        rt::fs::Medium::Memory => {
            tracing::info!(file_system = %found, "the data directory is in memory: all records are lost when the machine stops");
        }
        _ => tracing::debug!(file_system = %found, syncfs = found.flushes_as_a_whole(), "data directory opened"),
    }
    Ok(())
}

/// Opens the file system of the segments, if it can be flushed as a whole.
pub(crate) async fn open_volume(dir: &Path) -> Result<Option<rt::fs::Volume>, StorageError> {
    let topics = dir.join("topics");
    rt::fs::Volume::open(&topics, &version_path(dir)).await.map_err(StorageError::io("an opening", &topics))
}

async fn lock(dir: &Path) -> Result<rt::fs::Lock, StorageError> {
    rt::fs::lock(&dir.join(LOCK_FILE)).await.map_err(|error| match error.kind() {
        std::io::ErrorKind::WouldBlock => StorageError::InUse(dir.to_owned()),
        _ => StorageError::io("a lock", dir)(error),
    })
}

/// Returns the directories of all logs in the data directory `dir`.
async fn log_dirs(dir: &Path) -> Result<Vec<PathBuf>, StorageError> {
    let mut logs = Vec::new();
    for topic in list(&dir.join("topics")).await? {
        logs.extend(list(&topic).await?.into_iter().filter(|log| is_log_dir(log)));
        rt::yield_if_needed().await;
    }
    Ok(logs)
}

/// Returns whether the path has a name that [`log_dir`] creates. Other directories do not belong to
/// the broker.
fn is_log_dir(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).and_then(|name| name.split_once('-'));
    name.is_some_and(|(partition, replica)| partition.parse::<u32>().is_ok() && replica.parse::<u64>().is_ok())
}

/// Returns the version of the directory, which is at most `newest`. Returns `None` if the directory
/// is new or its initialization was interrupted. If anything is stored in the directory, the
/// version file must exist: a new initialization would discard the stored data.
async fn read_version(dir: &Path, newest: u32) -> Result<Option<u32>, StorageError> {
    let path = version_path(dir);
    if !exists(&path).await? {
        return match stored_in(dir).await? {
            None => Ok(None),
            Some(proof) => {
                Err(StorageError::corrupt(&path, format!("it is missing, though there is {}", proof.display())))
            }
        };
    }
    let found = rt::fs::read(&path).await.map_err(StorageError::io("a read", &path))?;
    let found = String::from_utf8_lossy(&found).trim().to_owned();
    match found.parse::<u32>() {
        Ok(version) if (1..=newest).contains(&version) => Ok(Some(version)),
        Ok(_) => Err(StorageError::Version { path, found, expected: newest }),
        Err(_) if found.is_empty() => Err(StorageError::corrupt(&path, "it is empty and should hold a version number")),
        Err(_) => Err(StorageError::corrupt(&path, "it should hold a version number and nothing else")),
    }
}

/// Returns a file or directory that exists only in an initialized data directory: the broker's
/// identity, a journal file or a topic.
async fn stored_in(dir: &Path) -> Result<Option<PathBuf>, StorageError> {
    let identity = dir.join("node.properties");
    if exists(&identity).await? {
        return Ok(Some(identity));
    }
    for below in [dir.join("journal"), dir.join("topics")] {
        let inside = match rt::fs::read_dir(&below).await {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => continue,
            inside => inside.map_err(StorageError::io("a listing", &below))?,
        };
        for entry in inside.iter().filter(|entry| entry.is_dir) {
            let path = below.join(&entry.name);
            let inside = rt::fs::read_dir(&path).await.map_err(StorageError::io("a listing", &path))?;
            if let Some(first) = inside.first() {
                return Ok(Some(path.join(&first.name)));
            }
        }
    }
    Ok(None)
}

/// Returns any journal file, if there is one.
async fn journal_file_in(dir: &Path) -> Result<Option<PathBuf>, StorageError> {
    let journals = dir.join("journal");
    if !exists(&journals).await? {
        return Ok(None);
    }
    for shard in rt::fs::read_dir(&journals).await.map_err(StorageError::io("a listing", &journals))? {
        let files = if shard.is_dir { list(&journals.join(&shard.name)).await? } else { Vec::new() };
        if let Some(file) = files.into_iter().find(|file| file.extension().is_some_and(|name| name == "journal")) {
            return Ok(Some(file));
        }
    }
    Ok(None)
}

fn version_path(dir: &Path) -> PathBuf {
    dir.join("ailurus.version")
}

/// Initializes a new directory. The version file is written last: if it exists, everything else is
/// durable; if not, nothing was ever stored. The flushes before it run in parallel, so that the
/// first start is fast.
async fn furnish(dir: &Path, shards: u16, version: u32) -> Result<(), StorageError> {
    let topics = dir.join("topics");
    rt::fs::create_dir_all(&topics).await.map_err(StorageError::io("a creation", &topics))?;
    // The directory and its parents may be new, so their names must be made durable, too.
    let named = |above: &Path| if above.as_os_str().is_empty() { PathBuf::from(".") } else { above.to_owned() };
    let above: Vec<PathBuf> = dir.ancestors().skip(1).map(named).collect();
    let flush = |above: PathBuf| rt::spawn(rt::TaskClass::Cluster, async move { sync_ancestor(&above).await });
    let flushes: Vec<_> = above.into_iter().map(flush).collect();
    create_journal_dirs(dir, shards).await?;
    write_layout(dir, shards).await?;
    for flush in flushes {
        flush.await?;
    }
    write_version(dir, version).await
}

async fn write_version(dir: &Path, version: u32) -> Result<(), StorageError> {
    let (path, mark) = (version_path(dir), format!("{version}\n"));
    rt::fs::write_durably(&path, mark.as_bytes()).await.map_err(StorageError::io("a write", &path))
}

async fn sync_ancestor(dir: &Path) -> Result<(), StorageError> {
    match rt::fs::sync_dir(dir).await {
        // A directory that this process may not open existed before.
        Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => Ok(()),
        synced => synced.map_err(StorageError::io("a flush", dir)),
    }
}

fn layout_path(dir: &Path) -> PathBuf {
    dir.join("journal").join("layout")
}

/// Returns the directory of one shard's journal.
pub(crate) fn journal_dir(dir: &Path, shard: u16) -> PathBuf {
    dir.join("journal").join(shard.to_string())
}

/// Returns the directory of one log.
pub(crate) fn log_dir(dir: &Path, topic: TopicIdPartition, replica: ReplicaId) -> PathBuf {
    dir.join("topics").join(topic.topic.to_string()).join(format!("{}-{replica}", topic.partition))
}

/// Reads the file `journal/layout`. Returns `None` in a new directory.
pub(crate) async fn read_layout(dir: &Path) -> Result<Option<JournalLayout>, StorageError> {
    let path = layout_path(dir);
    if !exists(&path).await? {
        return Ok(None);
    }
    let bytes = rt::fs::read(&path).await.map_err(StorageError::io("a read", &path))?;
    let layout = String::from_utf8(bytes).ok().and_then(|text| parse_layout(&text));
    layout.map(Some).ok_or_else(|| StorageError::corrupt(&path, "expected the lines `shards N` and `salt HEX`"))
}

fn parse_layout(text: &str) -> Option<JournalLayout> {
    let mut lines = text.lines();
    let shards = lines.next()?.strip_prefix("shards ")?.parse().ok()?;
    let salt = u64::from_str_radix(lines.next()?.strip_prefix("salt ")?, 16).ok()?;
    Some(JournalLayout { shards, salt })
}

/// Lays out the journals of a directory that is in use. If the layout survives a crash, each shard
/// that it names has a journal.
async fn lay_out(dir: &Path, shards: u16) -> Result<(), StorageError> {
    create_journal_dirs(dir, shards).await?;
    let journals = dir.join("journal");
    rt::fs::sync_dir(&journals).await.map_err(StorageError::io("a flush", &journals))?;
    write_layout(dir, shards).await
}

async fn create_journal_dirs(dir: &Path, shards: u16) -> Result<(), StorageError> {
    for shard in 0..shards {
        let path = journal_dir(dir, shard);
        rt::fs::create_dir_all(&path).await.map_err(StorageError::io("a creation", &path))?;
    }
    Ok(())
}

/// Writes the file `journal/layout`. Also makes the names in `dir` and `dir/journal` durable.
async fn write_layout(dir: &Path, shards: u16) -> Result<(), StorageError> {
    let path = layout_path(dir);
    let text = format!("shards {shards}\nsalt {:016x}\n", rt::random_u64());
    rt::fs::write_durably(&path, text.as_bytes()).await.map_err(StorageError::io("a write", &path))?;
    rt::fs::sync_dir(dir).await.map_err(StorageError::io("a flush", dir))
}

/// The content of the journal of one shard.
pub(crate) struct RecoveredJournal {
    pub(crate) scanned: Scanned,
    pub(crate) journaled: Vec<Journaled>,
    pub(crate) logs: RecoveredLogs,
}

/// Reads the journal in `dir` and the batches that it refers to, and revokes the incomplete commits
/// at its end. A damaged journal is not changed.
pub(crate) async fn recover_journal(
    config: &StorageConfig,
    dir: &Path,
    salt: u64,
) -> Result<RecoveredJournal, StorageError> {
    let journal = recover_with_batches(config, dir, salt).await?;
    revoke_torn(dir, &journal.scanned.incomplete).await?;
    Ok(journal)
}

/// Revokes `commits` of the journal in `dir`, which lack some of their blocks.
async fn revoke_torn(dir: &Path, commits: &[UnprovenCommit]) -> Result<(), StorageError> {
    for commit in commits {
        rt::rare!("storage: a start revokes a commit whose blocks are incomplete");
        tracing::info!(commit = commit.number, journal = %dir.display(), "a torn commit of the journal is dropped");
        commit.revoke().await?;
    }
    Ok(())
}

/// Reads the journal in `dir` and the batches that it refers to. Revokes a last commit whose
/// batches are incomplete; see [`crate::journal::commit`].
async fn recover_with_batches(config: &StorageConfig, dir: &Path, salt: u64) -> Result<RecoveredJournal, StorageError> {
    let read = async |torn| {
        let mut collector = Collector::default();
        let scanned = scan(config, dir, salt, torn, &mut collector).await?;
        Ok::<_, StorageError>((scanned, collector.journaled(), collected_logs(config, dir, collector).await))
    };
    let (damage, commit, later) = match read(None).await? {
        (Scanned { in_doubt: Some(commit), incomplete, .. }, _, Err(RebuildError::Differs(damage))) => {
            (damage, commit, incomplete)
        }
        (scanned, journaled, logs) => {
            let logs = logs?;
            if scanned.in_doubt.is_some() && !rt::planted!("forget to flush referenced batches at a start") {
                rewrite_referenced(config, &logs).await?;
            }
            return Ok(RecoveredJournal { scanned, journaled, logs });
        }
    };
    // If a reference of an earlier commit differs, it differs without the last commit too.
    let (scanned, journaled, logs) = match read(Some(commit.number)).await {
        // The files that the commit has freed are gone, so it had been durable.
        Err(StorageError::Corrupt { .. }) => return Err(damage),
        read => read?,
    };
    let logs = logs?;
    // Once the commit is revoked, no scan finds those after it.
    revoke_torn(dir, &later).await?;
    rt::rare!("storage: a start revokes a commit whose batches are incomplete");
    tracing::info!(commit = commit.number, reason = %damage, "the last commit of the journal is incomplete and is dropped");
    if !rt::planted!("drop a provisional commit without revoking it") {
        commit.revoke().await?;
    }
    Ok(RecoveredJournal { scanned, journaled, logs })
}

/// Scans the journal in `dir` as if the commit `torn` were unreadable, and adds to `parts` as
/// [`DataDir::referenced_parts`] describes them. Reads no segment.
async fn add_referenced_parts(
    config: &StorageConfig,
    dir: &Path,
    salt: u64,
    torn: Option<u64>,
    parts: &mut BTreeMap<PathBuf, u64>,
) -> Result<Scanned, StorageError> {
    let mut collector = Collector::default();
    let scanned = scan(config, dir, salt, torn, &mut collector).await?;
    let logs = collector.finish().map_err(|error| StorageError::corrupt(dir, error.to_string()))?;
    for found in logs.into_iter().filter_map(|(_, found)| found.ok()).filter(|found| !found.unread.is_empty()) {
        let dir = log_dir(&config.dir, found.checkpoint.topic, found.replica);
        if let Some(growing) = segment_checkpoint(&dir, &found)?.growing {
            let position = parts.entry(dir.join(growing.name.log())).or_insert(u64::MAX);
            *position = growing.summary.bytes.min(*position);
        }
    }
    Ok(scanned)
}

/// Stores the referenced batches of `logs` again, because their last flush may have failed.
async fn rewrite_referenced(config: &StorageConfig, logs: &RecoveredLogs) -> Result<(), StorageError> {
    for found in logs.iter().filter_map(|(_, found)| found.as_ref().ok()) {
        let Some(end) = found.early_end else { continue };
        let dir = log_dir(&config.dir, found.checkpoint.topic, found.replica);
        rewrite_and_check(found, &dir, &segment_checkpoint(&dir, found)?, end, config.direct_io).await?;
    }
    Ok(())
}

/// Returns the logs that `collector` has found in the journals below `dir`, with all their entries.
async fn collected_logs(
    config: &StorageConfig,
    dir: &Path,
    collector: Collector,
) -> Result<RecoveredLogs, RebuildError> {
    let mut logs = collector.finish().map_err(|error| StorageError::corrupt(dir, error.to_string()))?;
    for found in logs.iter_mut().filter_map(|(_, found)| found.as_mut().ok()).filter(|found| !found.unread.is_empty()) {
        let dir = log_dir(&config.dir, found.checkpoint.topic, found.replica);
        let checkpoint = segment_checkpoint(&dir, found)?;
        read_referenced(found, &dir, &checkpoint, config.direct_io).await?;
    }
    Ok(logs)
}

/// Reads the journals of all shards. Each is recovered by itself first, which decides whether its
/// last commit counts.
async fn scan_all(config: &StorageConfig, layout: JournalLayout) -> Result<Collector, StorageError> {
    let mut collector = Collector::default();
    for shard in 0..layout.shards {
        let dir = journal_dir(&config.dir, shard);
        recover_journal(config, &dir, layout.salt).await?;
        scan(config, &dir, layout.salt, None, &mut collector).await?;
    }
    Ok(collector)
}

/// Completes every log of the old journals in its directory, then deletes the journals.
async fn retire(config: &StorageConfig, layout: JournalLayout) -> Result<(), StorageError> {
    tracing::info!(shards = layout.shards, "moving logs out of the journals of another number of shards");
    let collector = scan_all(config, layout).await?;
    let logs = collected_logs(config, &config.dir.join("journal"), collector).await?;
    let (segments, mut extents) = (SegmentShard::new(config), HashMap::<_, FoundExtents>::default());
    for shard in 0..layout.shards {
        let files = SpillFiles::new(Rc::new(config.clone()), shard, journal_dir(&config.dir, shard), segments.clone());
        extents.extend(extents_of(config, &files, &logs).await?);
    }
    let bytes: u64 = extents.values().flat_map(|found| &found.list).map(|owned| u64::from(owned.bytes)).sum();
    if bytes > 0 && !config.is_hollow {
        tracing::info!(bytes, "copying the records of kept files and spill files to segments");
        // These files are deleted only when all logs are complete.
        if rt::fs::free_space(&config.dir).await.is_ok_and(|free| free < bytes) {
            return Err(StorageError::Full);
        }
    }
    for (replica, found) in logs {
        match found {
            Ok(mut found) => {
                drain_extents(config, layout, &segments, extents.remove(&replica), &mut found).await?;
                complete(config, found).await?;
            }
            Err(EndedLog::Removed(topic)) => remove_dir(&log_dir(&config.dir, topic, replica)).await?,
            Err(EndedLog::Released) => {}
        }
        rt::yield_if_needed().await;
    }
    // The segments of a checkpoint are flushed, but the directory of its log may be new.
    let topics = config.dir.join("topics");
    for dir in list(&topics).await?.iter().chain([&topics]) {
        rt::fs::sync_dir(dir).await.map_err(StorageError::io("a flush", dir))?;
    }
    let (old, retired) = (config.dir.join("journal"), config.dir.join("journal.retired"));
    rt::fs::rename(&old, &retired).await.map_err(StorageError::io("a rename", &old))?;
    rt::fs::sync_dir(&config.dir).await.map_err(StorageError::io("a flush", &config.dir))?;
    remove_dir(&retired).await
}

/// Finds the `files` of a shard, and returns the extents that the `logs` have in them.
pub(crate) async fn extents_of(
    config: &StorageConfig,
    files: &SpillFiles,
    logs: &RecoveredLogs,
) -> Result<HashMap<ReplicaId, FoundExtents>, StorageError> {
    let mut named = Vec::new();
    for found in logs.iter().filter_map(|(_, found)| found.as_ref().ok()) {
        let Some(spilled) = found.checkpoint.spilled.as_ref().filter(|at| at.shard == files.shard()) else { continue };
        let from = segment_checkpoint(&log_dir(&config.dir, found.checkpoint.topic, found.replica), found)?.end.index;
        named.push(NamedExtents {
            replica: found.replica,
            list: &spilled.extents,
            from,
            end: found.checkpoint.drained,
        });
    }
    Ok(find_extents(files, &named).await?)
}

/// Moves the `extents` of one log to its segments, because the files of all shards are deleted with
/// the journals. For these journals, this is like a drain that a crash has interrupted.
async fn drain_extents(
    config: &StorageConfig,
    layout: JournalLayout,
    shard: &Rc<SegmentShard>,
    extents: Option<FoundExtents>,
    found: &mut RecoveredLog,
) -> Result<(), StorageError> {
    if found.checkpoint.spilled.is_none() {
        return Ok(());
    }
    let dir = log_dir(&config.dir, found.checkpoint.topic, found.replica);
    let FoundExtents { list, error } =
        extents.ok_or_else(|| StorageError::corrupt(&dir, "the checkpoint names spill files of no shard"))?;
    let unreadable = |error: SegmentError| StorageError::UnreadableSpill {
        path: dir.clone(),
        found: layout.shards,
        source: Box::new(error),
    };
    error.map_or(Ok(()), |error| Err(unreadable(error)))?;
    let (segments, _) = open_segments(shard, &dir, found, LogConfig::keeping()).await?;
    let mut rest = &list[..];
    while !rest.is_empty() {
        let mut bytes = 0;
        let step = rest.iter().take_while(|owned| {
            let has_space = bytes < config.drain_bytes;
            bytes += u64::from(owned.bytes);
            has_space
        });
        let step: Vec<_> = step.map(|owned| HeldExtent::clone(owned)).collect();
        let content = read_content(found.replica, &step, rt::IoClass::Raft).await.map_err(unreadable)?;
        let (frames, damages) = content.frames_from(segments.end()).map_err(unreadable)?;
        if !config.is_hollow {
            damages.iter().for_each(|damage| tracing::warn!(%damage, "damaged records move to a segment"));
        }
        segments.writer().append(&frames).await?;
        rest = &rest[step.len()..];
    }
    found.checkpoint.segments = segments.flusher().flush().await?.encode().into();
    found.checkpoint.spilled = None;
    segments.files().close().await;
    Ok(())
}

/// Writes the checkpoint file of one log, with the entries that are only in the journals. They are
/// not drained, because it is not known which of them are committed, and segments are never
/// truncated at their end. The caller keeps the journals until the file is flushed.
async fn complete(config: &StorageConfig, found: RecoveredLog) -> Result<(), StorageError> {
    let dir = log_dir(&config.dir, found.checkpoint.topic, found.replica);
    segment_checkpoint(&dir, &found)?;
    let RecoveredLog { replica, last: (owner_epoch, _), checkpoint, frames: tail, .. } = found;
    write_checkpoint_file(&dir, &CheckpointFile { replica, owner_epoch, checkpoint, tail }).await
}

/// The segments of a log, and their state in the log's last checkpoint.
pub(crate) type OpenedSegments = (SegmentSet, SegmentCheckpoint);

/// Returns the state of a log's segments as the journal records it.
pub(crate) fn segment_checkpoint(dir: &Path, found: &RecoveredLog) -> Result<SegmentCheckpoint, StorageError> {
    let checkpoint = SegmentCheckpoint::decode(&found.checkpoint.segments, found.replica)
        .ok_or_else(|| StorageError::corrupt(dir, "the checkpoint's part about segments cannot be read"))?;
    let is_continued = match found.checkpoint.spilled.as_ref().map(|spilled| &spilled.extents) {
        Some(ExtentList::Listed(listed)) => listed.iter().all(|extent| extent.end_index > checkpoint.end.index),
        Some(ExtentList::EndsIn(_)) => found.checkpoint.drained.index > checkpoint.end.index,
        None => checkpoint.end == found.checkpoint.drained,
    };
    if !is_continued || found.cut.is_some() {
        return Err(StorageError::corrupt(dir, "the checkpoint describes other segments than the journal"));
    }
    Ok(checkpoint)
}

/// Opens the segments of a log according to its checkpoint.
pub(crate) async fn open_segments(
    shard: &Rc<SegmentShard>,
    dir: &Path,
    found: &RecoveredLog,
    config: LogConfig,
) -> Result<OpenedSegments, StorageError> {
    let checkpoint = segment_checkpoint(dir, found)?;
    // The log start may be after the drained entries. It is then in the tail, and the segments
    // continue at their old end.
    let (start, end) = (found.checkpoint.start, checkpoint.end);
    let start: LogPosition = if start.index < end.index { start } else { end };
    let at = OpenAt { checkpoint: Some(&checkpoint), start };
    let segments =
        SegmentSet::open_with_early(shard.clone(), dir.to_owned(), found.replica, config, (at, found.early_end))
            .await?;
    Ok((segments, checkpoint))
}

/// Reads the checkpoint that a released log left in its directory.
pub(crate) async fn read_checkpoint_file(dir: &Path) -> Result<Option<CheckpointFile>, StorageError> {
    let path = dir.join("checkpoint");
    if !exists(&path).await? {
        return Ok(None);
    }
    let bytes = rt::fs::read(&path).await.map_err(StorageError::io("a read", &path))?;
    let file = CheckpointFile::decode(&bytes);
    file.map(Some).ok_or_else(|| StorageError::corrupt(&path, "it is damaged, or not a checkpoint of this version"))
}

/// Writes the checkpoint file of a released log to its directory.
pub(crate) async fn write_checkpoint_file(dir: &Path, file: &CheckpointFile) -> Result<(), StorageError> {
    create_log_dir(dir).await.map_err(StorageError::io("a creation", dir))?;
    let path = dir.join("checkpoint");
    rt::fs::write_durably(&path, &file.encode()).await.map_err(StorageError::io("a write", &path))
}

/// Removes the checkpoint file, because the log has an owner again.
pub(crate) async fn remove_checkpoint_file(dir: &Path) -> Result<(), StorageError> {
    let path = dir.join("checkpoint");
    rt::fs::remove_file(&path).await.map_err(StorageError::io("a removal", &path))
}

/// Removes the checkpoint files that a crash has left in the directory of a log that is in a
/// journal. They contain records, which would outlast their deletion.
pub(crate) async fn remove_outdated_checkpoint_files(dir: &Path) -> Result<(), StorageError> {
    for path in [dir.join("checkpoint"), dir.join("checkpoint.new")] {
        if exists(&path).await? {
            rt::rare!("storage: a log in a journal has a checkpoint file");
            rt::fs::remove_file(&path).await.map_err(StorageError::io("a removal", &path))?;
        }
    }
    Ok(())
}

/// Removes a directory durably. It may be missing already.
pub(crate) async fn remove_dir(path: &Path) -> Result<(), StorageError> {
    if !exists(path).await? {
        return Ok(());
    }
    rt::fs::remove_dir_all(path).await.map_err(StorageError::io("a removal", path))?;
    let parent = path.parent().expect("it lies in the data directory");
    rt::fs::sync_dir(parent).await.map_err(StorageError::io("a flush", parent))
}

/// Removes the directories of topics that have no partitions on this broker.
async fn sweep_topics(topics: &Path) -> Result<(), StorageError> {
    for path in list(topics).await? {
        if list(&path).await?.is_empty() {
            rt::fs::remove_dir_all(&path).await.map_err(StorageError::io("a removal", &path))?;
        }
    }
    Ok(())
}

async fn list(path: &Path) -> Result<Vec<PathBuf>, StorageError> {
    let listed = rt::fs::read_dir(path).await.map_err(StorageError::io("a listing", path))?;
    Ok(listed.into_iter().map(|entry| path.join(entry.name)).collect())
}

async fn exists(path: &Path) -> Result<bool, StorageError> {
    rt::fs::exists(path).await.map_err(StorageError::io("a look", path))
}
