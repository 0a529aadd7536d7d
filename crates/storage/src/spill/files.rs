//! The spill files and kept files of a shard, and the rules for adding, emptying and removing them.
//!
//! The *fill* is the used part of the tightest limit. From half of it on, the oldest extents are
//! gathered. At the limit, each spill waits until twice its bytes are gathered.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};

use ailurus_model::{Format, FormatLevel};
use ailurus_rt as rt;

use super::extent::OwnedExtent;
use super::file::{SharedFile, SpillFile, SpillKind, SpillUsage};
use super::format::TABLE_VERSION;
use super::read::read_table;
use crate::config::StorageConfig;
use crate::journal::Journal;
use crate::journal::files::{ReleasedFile, file_name, file_number, kept_name, kept_number};
use crate::segment::{SegmentError, SegmentShard};

const EXTENSION: &str = "spill";
/// The fill in percent from which extents are gathered.
const GATHERED_PERCENT: u64 = 50;
/// The fill in percent from which gathering does not give way to producers.
const HURRIED_PERCENT: u64 = 75;
/// The lists of extents may take the memory of the tails divided by this number.
const MEMORY_SHARE: u64 = 4;
/// At the limit, this many times the bytes of a spill are gathered before the next one.
const DEBT_FACTOR: u64 = 2;
/// An extent is gathered after this many times [`StorageConfig::drain_idle`] at the latest.
const AGE_FACTOR: u32 = 720;
/// All extents are gathered if nothing was kept for this many times [`StorageConfig::drain_idle`],
/// and they are as old.
const QUIET_FACTOR: u32 = 60;

/// The spill files and kept files of a shard. They are in the directory of its journal.
pub(crate) struct SpillFiles {
    pub(super) config: Rc<StorageConfig>,
    shard: u16,
    dir: PathBuf,
    handles: Rc<SegmentShard>,
    pub(super) spills: RefCell<BTreeMap<u64, Rc<SpillFile>>>,
    pub(super) kept: RefCell<BTreeMap<u64, Rc<SharedFile>>>,
    /// The kept files that have left the journal, and still have its name.
    released: RefCell<Vec<ReleasedFile>>,
    unreadable: RefCell<Vec<Weak<SpillFile>>>,
    usage: Rc<SpillUsage>,
    /// The size of all spill files in bytes.
    pub(super) bytes: Cell<u64>,
    /// See [`SpillFiles::kept_file_bytes`].
    kept_file_bytes: Cell<u64>,
    /// Whether a log may have a backlog that compaction waits for.
    pub(crate) has_compacted_logs: Cell<bool>,
    /// See [`SpillFiles::durable_at`].
    durable_at: Cell<u64>,
    next_number: Cell<u64>,
    /// Whether the format level allows new files.
    is_allowed: Cell<bool>,
    /// Whether the disk may soon lack the space to empty the files.
    is_space_short: Cell<bool>,
    /// The files up to this number are to be emptied, whatever their age.
    requested: Cell<u64>,
    /// The bytes to gather before the next spill, while the files are at their limit.
    debt: Cell<u64>,
    last_kept: Cell<rt::Instant>,
}

/// The sizes of the files that a start finds in the directory of a journal, by number.
#[derive(Default)]
pub(super) struct DirectoryListing {
    pub(super) spills: BTreeMap<u64, u64>,
    pub(super) kept: BTreeMap<u64, u64>,
    pub(super) journal: BTreeMap<u64, u64>,
}

impl SpillFiles {
    /// Returns an empty set of the files of `shard`, whose journal is in `dir`. It is filled by
    /// [`super::find_extents`].
    pub(crate) fn new(config: Rc<StorageConfig>, shard: u16, dir: PathBuf, handles: Rc<SegmentShard>) -> Self {
        let (spills, kept, released, unreadable, usage, is_allowed, is_space_short, requested, debt) =
            Default::default();
        let (next_number, last_kept) = (Cell::new(1), Cell::new(rt::now()));
        SpillFiles {
            config,
            shard,
            dir,
            handles,
            spills,
            kept,
            released,
            unreadable,
            usage,
            bytes: Cell::new(0),
            kept_file_bytes: Cell::new(0),
            has_compacted_logs: Cell::new(false),
            durable_at: Cell::new(0),
            next_number,
            is_allowed,
            is_space_short,
            requested,
            debt,
            last_kept,
        }
    }

    /// Lists the directory.
    pub(super) async fn list(&self) -> Result<DirectoryListing, SegmentError> {
        let mut listing = DirectoryListing::default();
        for entry in rt::fs::read_dir(&self.dir).await.map_err(SegmentError::io("list", &self.dir))? {
            let Some(name) = entry.name.to_str() else { continue };
            listing.spills.extend(spill_number(Path::new(name)).map(|number| (number, entry.len)));
            listing.kept.extend(kept_number(name).map(|number| (number, entry.len)));
            listing.journal.extend(file_number(name).map(|number| (number, entry.len)));
        }
        Ok(listing)
    }

    /// Connects the files with the shard's `journal`, and keeps those of its files that extents may
    /// refer to.
    pub(crate) fn attach(&self, journal: &Rc<Journal>) {
        self.usage.journal.replace(Rc::downgrade(journal));
        let is_unsure = self.has_unknown_extents();
        for (number, file) in journal.keep_found(|number| is_unsure || self.kept.borrow().contains_key(&number)) {
            let kept = self.kept_file(number, file_name(number), Some(0));
            kept.in_journal.replace(Some(file));
            self.kept_file_bytes.update(|bytes| bytes - kept.bytes.take());
        }
    }

    /// Returns the shard that has these files.
    pub(crate) fn shard(&self) -> u16 {
        self.shard
    }

    /// Allows the format of `level`.
    pub(crate) fn set_level(&self, level: FormatLevel) {
        let is_allowed = Format::CheckpointFile.version_at(level) >= TABLE_VERSION && self.config.spill_bytes_max > 0;
        self.is_allowed.update(|was| was || is_allowed);
    }

    /// Returns whether the format level and the settings let batches stay in the journal.
    pub(crate) fn is_keeping_allowed(&self) -> bool {
        self.is_allowed.get() && self.config.kept_bytes_max > 0
    }

    /// Records whether the disk may soon lack the space to empty the files. They are emptied at
    /// once then, and get no further logs.
    pub(crate) fn set_space_short(&self, is_short: bool) {
        self.is_space_short.set(is_short);
    }

    /// Returns the value of [`SpillFiles::set_space_short`].
    pub(crate) fn is_space_short(&self) -> bool {
        self.is_space_short.get()
    }

    /// Returns the size of all spill files in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes.get()
    }

    /// Returns the bytes of the entries that the logs have in kept files.
    pub(crate) fn kept_bytes(&self) -> u64 {
        self.usage.kept_bytes.get()
    }

    /// Returns the size of the kept files that have left the journal, with their holes.
    pub(crate) fn kept_file_bytes(&self) -> u64 {
        self.kept_file_bytes.get()
    }

    /// Returns whether there is no file, except for those in the journal.
    pub(crate) fn is_empty(&self) -> bool {
        let is_in_journal = |kept: &Rc<SharedFile>| kept.in_journal.borrow().is_some();
        self.spills.borrow().is_empty()
            && self.released.borrow().is_empty()
            && self.kept.borrow().values().all(is_in_journal)
    }

    /// Returns the bytes that may be spilled for logs that could be drained instead.
    pub(crate) fn space(&self) -> u64 {
        let has_file = (self.spills.borrow().len() as u64) < self.config.spill_files_max;
        let may_add = self.is_allowed.get() && !self.is_space_short.get() && has_file;
        if may_add { self.config.spill_bytes_max.saturating_sub(self.bytes()) } else { 0 }
    }

    /// Returns whether further logs may leave their batches in the journal.
    pub(crate) fn may_keep(&self) -> bool {
        self.is_keeping_allowed() && self.space() > 0 && self.fill_percent() < 100 && !self.has_unknown_extents()
    }

    /// Returns whether the next spill must wait until more extents are gathered.
    pub(crate) fn is_behind(&self) -> bool {
        self.debt.get() > 0 && self.fill_percent() >= 100 && !rt::planted!("spill however far the drain is behind")
    }

    /// Returns whether gathering must not give way to producers.
    pub(crate) fn is_hurried(&self) -> bool {
        self.fill_percent() >= HURRIED_PERCENT || self.is_space_short.get()
    }

    fn fill_percent(&self) -> u64 {
        let (usage, config) = (&self.usage, &self.config);
        let memory = usage.extents.get() * size_of::<(OwnedExtent, u64)>() as u64;
        // Files of slow logs are half empty on average while they are emptied, and none is free
        // before the last of its logs is gathered.
        let limits = [
            (usage.kept_bytes.get().max(self.kept_file_bytes.get()), config.kept_bytes_max),
            (usage.copied_bytes.get(), config.spill_bytes_max / 2),
            (self.bytes(), config.spill_bytes_max / 8 * 5),
            (memory, config.tail_bytes_max / MEMORY_SHARE),
            (self.spills.borrow().len() as u64, config.spill_files_max),
        ];
        limits.into_iter().map(|(used, max)| 100 * used / max.max(1)).max().unwrap_or(0)
    }

    /// Records that `bytes` were spilled.
    pub(crate) fn on_spilled(&self, bytes: u64) {
        self.debt.set(DEBT_FACTOR * bytes);
    }

    /// Records that `bytes` were gathered.
    pub(crate) fn on_gathered(&self, bytes: u64) {
        self.debt.update(|debt| debt.saturating_sub(bytes));
    }

    /// Requests that the extents in the files up to `number` are gathered.
    pub(crate) fn request_gathering(&self, number: u64) {
        self.requested.update(|requested| requested.max(number));
    }

    /// Returns the number of the newest file whose extents are to be gathered, if there is one.
    pub(crate) fn newest_due(&self) -> Option<u64> {
        let (spills, idle) = (self.spills.borrow(), self.config.drain_idle);
        let is_crowded = self.fill_percent() >= GATHERED_PERCENT || self.is_space_short.get();
        let is_quiet = self.last_kept.get().elapsed() >= idle.saturating_mul(QUIET_FACTOR);
        let age_max = idle.saturating_mul(if is_quiet { QUIET_FACTOR } else { AGE_FACTOR });
        let is_due = |spill: &&Rc<SpillFile>| {
            is_crowded || spill.file.number <= self.requested.get() || spill.begun.elapsed() >= age_max
        };
        spills.values().take_while(is_due).last().map(|spill| spill.file.number)
    }

    /// Adds a file for [`super::SpillWriter`].
    pub(super) fn add_next(&self) -> Rc<SpillFile> {
        self.add(self.file(self.next_number.get(), None), SpillKind::Indexed, rt::unix_ms())
    }

    /// Returns the spill file `number`, which is not among the files yet.
    pub(super) fn file(&self, number: u64, found_bytes: Option<u64>) -> SharedFile {
        SharedFile::new(&self.handles, number, self.dir.join(format!("{number:010}.{EXTENSION}")), found_bytes)
    }

    /// Adds a spill file without extents.
    pub(super) fn add(&self, file: SharedFile, kind: SpillKind, created_ms: i64) -> Rc<SpillFile> {
        self.bytes.update(|bytes| bytes + file.bytes.get());
        let spill = self.without_extents(file, kind, created_ms);
        self.spills.borrow_mut().insert(spill.file.number, spill.clone());
        spill
    }

    fn without_extents(&self, file: SharedFile, kind: SpillKind, created_ms: i64) -> Rc<SpillFile> {
        self.next_number.update(|next| next.max(file.number + 1));
        let ((kept, owned), usage) = (Default::default(), self.usage.clone());
        Rc::new(SpillFile { file, kind, created_ms, begun: rt::now(), kept, owned, usage })
    }

    /// Keeps the file `file_seq` of the `journal`, which is live.
    pub(super) fn keep(&self, journal: &Journal, file_seq: u64) -> Rc<SharedFile> {
        let (number, file, first_commit) = journal.keep(file_seq);
        let kept = self.kept_file(number, file_name(number), None);
        kept.in_journal.replace(Some(file));
        // The file also has entries that no extent refers to.
        kept.on_garbage(first_commit);
        self.last_kept.set(rt::now());
        kept
    }

    /// Returns the kept file `number`, and adds it with this `name` if it is unknown.
    pub(super) fn kept_file(&self, number: u64, name: String, found_bytes: Option<u64>) -> Rc<SharedFile> {
        let add = || {
            let kept = SharedFile::new(&self.handles, number, self.dir.join(name), found_bytes);
            found_bytes.inspect(|_| kept.on_garbage(0));
            self.kept_file_bytes.update(|bytes| bytes + kept.bytes.get());
            Rc::new(kept)
        };
        self.kept.borrow_mut().entry(number).or_insert_with(add).clone()
    }

    /// Returns the commit before which the journal has the checkpoints of all dropped extents.
    pub(super) fn durable_at(&self, journal: &Journal) -> u64 {
        if self.usage.has_dropped.take() {
            self.durable_at.set(journal.next_commit_number());
        }
        self.durable_at.get()
    }

    /// Makes the names of the files durable.
    pub(super) async fn flush_names(&self) -> Result<(), SegmentError> {
        rt::fs::sync_dir(&self.dir).await.map_err(SegmentError::io("flush", &self.dir))
    }

    /// Returns whether a log has extents that the start could not find. They may be in any file of
    /// that time, so these files stay as they are.
    pub(super) fn has_unknown_extents(&self) -> bool {
        self.unreadable.borrow().iter().any(|spill| spill.strong_count() > 0)
    }

    /// Returns a stand-in for the spill file `number`, for a log whose extents cannot be found.
    pub(super) fn unreadable(&self, number: u64) -> Rc<SpillFile> {
        let spill = self.without_extents(self.file(number, Some(0)), SpillKind::Unreadable, rt::unix_ms());
        self.unreadable.borrow_mut().push(Rc::downgrade(&spill));
        spill
    }

    /// Checks the tables of the files that have extents. The extents of a damaged one are gathered,
    /// because the next start could not find them. Returns the errors.
    pub(crate) async fn check_tables(&self, mut pace: impl AsyncFnMut()) -> Vec<SegmentError> {
        let (numbers, mut errors): (Vec<u64>, _) = (self.spills.borrow().keys().copied().collect(), Vec::new());
        for number in numbers {
            let is_complete = |spill: &Rc<SpillFile>| spill.kind == SpillKind::Indexed && spill.file.bytes.get() > 0;
            let Some(spill) = self.spills.borrow().get(&number).cloned().filter(is_complete) else { continue };
            let read = read_table(&spill.file, rt::IoClass::Background).await;
            if let Some(error) = read.err().filter(|_| spill.owned.borrow().contains(&true)) {
                self.request_gathering(if error.is_passing() { 0 } else { number });
                errors.push(error);
            }
            drop(spill);
            pace().await;
        }
        errors
    }

    /// Takes over the kept files that have left the `journal`: cuts their unused end, and renames
    /// them, so that no start reads them as a part of the journal.
    ///
    /// # Errors
    /// An error of the disk. The call can be repeated.
    pub(crate) async fn adopt_released(&self, journal: &Journal) -> Result<(), SegmentError> {
        self.released.borrow_mut().append(&mut journal.take_released());
        loop {
            let Some(ReleasedFile { number, end }) = self.released.borrow().last().copied() else { return Ok(()) };
            let kept = self.kept.borrow()[&number].clone();
            let (from, to) = (kept.path(), self.dir.join(kept_name(number)));
            kept.open().await?.set_len(end).await.map_err(SegmentError::io("cut", &from))?;
            rt::fs::rename(&from, &to).await.map_err(SegmentError::io("rename", &from))?;
            kept.path.replace(to);
            self.kept_file_bytes.update(|bytes| bytes + end - kept.bytes.replace(end));
            kept.in_journal.take();
            self.released.borrow_mut().pop();
        }
    }

    /// Removes the files to which nothing refers. The checkpoints that have dropped their extents
    /// may still wait for their commit, so this flushes the `journal` first.
    ///
    /// # Errors
    /// An error of the disk. The call can be repeated.
    pub(crate) async fn remove_unused(&self, journal: &Journal) -> Result<(), SegmentError> {
        let (is_unsure, durable_at) = (self.has_unknown_extents(), self.durable_at(journal));
        let may_go = |file: &SharedFile| !(is_unsure && file.is_found) && file.in_journal.borrow().is_none();
        let is_unused = |spill: &&Rc<SpillFile>| Rc::strong_count(spill) == 1 && may_go(&spill.file);
        let spills: Vec<_> = self.spills.borrow().values().filter(is_unused).cloned().collect();
        if !spills.is_empty() && !rt::planted!("remove a spill file before its checkpoints are durable") {
            journal.flush_before(durable_at).await;
        }
        for spill in spills {
            spill.file.remove().await?;
            self.bytes.update(|bytes| bytes - spill.file.bytes.get());
            self.spills.borrow_mut().remove(&spill.file.number);
        }
        let is_unused = |kept: &&Rc<SharedFile>| Rc::strong_count(kept) == 1 && may_go(kept);
        let unused: Vec<_> = self.kept.borrow().values().filter(is_unused).cloned().collect();
        for kept in unused {
            rt::rare!("storage: a kept file is removed");
            kept.remove().await?;
            self.kept_file_bytes.update(|bytes| bytes - kept.bytes.get());
            self.kept.borrow_mut().remove(&kept.number);
        }
        Ok(())
    }
}

/// Returns the number in the `name` of a spill file.
pub(crate) fn spill_number(name: &Path) -> Option<u64> {
    name.extension().filter(|extension| *extension == EXTENSION)?;
    name.file_stem()?.to_str()?.parse().ok()
}
