//! The spill files of a shard, and the rules for adding and emptying them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Format, FormatLevel};
use ailurus_rt::{self as rt, File};

use super::emptying::{Emptying, FILL_MAX};
use super::extent::Extent;
use crate::config::StorageConfig;
use crate::segment::{SegmentError, SegmentShard};

const EXTENSION: &str = "spill";
/// The first version of checkpoints that can list extents.
const CHECKPOINT_VERSION_MIN: u32 = 4;
/// The oldest files are emptied once the number or the size of all files exceeds its limit divided
/// by this number. The remainder is for the spills that follow meanwhile.
const EMPTIED_SHARE: u64 = 4;
/// A file is emptied after this many times [`StorageConfig::drain_idle`] at the latest.
const AGE_FACTOR: u32 = 60;

/// A spill file. It stays on the disk as long as a [`HeldExtent`] or its writer refers to it.
pub(crate) struct SpillFile {
    pub(super) number: u64,
    pub(super) path: PathBuf,
    /// The id of its handle; see [`SegmentShard::new_id`].
    handle: u64,
    bytes: u64,
    /// The number of the journal's next commit when the file was begun; 0 if a start has found it.
    commit: u64,
    begun: rt::Instant,
}

/// An extent that keeps its file from being removed.
#[derive(Clone)]
pub(crate) struct HeldExtent {
    pub(crate) extent: Extent,
    pub(super) file: Rc<SpillFile>,
}

/// The spill files of a shard. They are in the directory of its journal.
pub(crate) struct SpillFiles {
    config: Rc<StorageConfig>,
    shard: u16,
    dir: PathBuf,
    handles: Rc<SegmentShard>,
    files: RefCell<BTreeMap<u64, Rc<SpillFile>>>,
    next_number: Cell<u64>,
    /// Whether the format level allows new files.
    is_allowed: Cell<bool>,
    /// Whether the disk may soon lack the space to empty the files.
    is_space_short: Cell<bool>,
    /// Files that were begun before this commit of the journal may have deleted records.
    erase_before: Cell<u64>,
    emptying: Cell<Option<Emptying>>,
    /// The delay of commits for each byte that will be spilled, in seconds.
    seconds_per_byte: Cell<f64>,
}

impl SpillFiles {
    /// Finds the files of `shard` in the directory `dir` of its journal.
    ///
    /// # Errors
    /// An error of the disk.
    pub(crate) async fn open(
        config: Rc<StorageConfig>,
        shard: u16,
        dir: PathBuf,
        handles: Rc<SegmentShard>,
    ) -> Result<Self, SegmentError> {
        let entries = rt::fs::read_dir(&dir).await.map_err(SegmentError::io("list", &dir))?;
        let (files, is_allowed, is_space_short, erase_before, emptying, seconds_per_byte) = Default::default();
        let next_number = Cell::new(1);
        let found = SpillFiles {
            config,
            shard,
            dir,
            handles,
            files,
            next_number,
            is_allowed,
            is_space_short,
            erase_before,
            emptying,
            seconds_per_byte,
        };
        for entry in entries {
            if let Some(number) = file_number(Path::new(&entry.name)) {
                found.add(number, entry.len, 0);
            }
        }
        Ok(found)
    }

    /// Returns the shard that has these files.
    pub(crate) fn shard(&self) -> u16 {
        self.shard
    }

    /// Allows the format of `level`.
    pub(crate) fn set_level(&self, level: FormatLevel) {
        self.is_allowed.update(|was| was || Format::CheckpointFile.version_at(level) >= CHECKPOINT_VERSION_MIN);
    }

    /// Records whether the disk may soon lack the space to empty the files. They are emptied at
    /// once then, and none is added.
    pub(crate) fn set_space_short(&self, is_short: bool) {
        self.is_space_short.set(is_short);
    }

    /// Returns the value of [`SpillFiles::set_space_short`].
    pub(crate) fn is_space_short(&self) -> bool {
        self.is_space_short.get()
    }

    /// Requests that the files are emptied that may have entries of the journal's commits before
    /// `commit`.
    pub(crate) fn erase_commits(&self, commit: u64) {
        self.erase_before.update(|before| before.max(commit + 1));
    }

    /// Returns the size of all files in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.files.borrow().values().map(|file| file.bytes).sum()
    }

    /// Returns whether there is no file.
    pub(crate) fn is_empty(&self) -> bool {
        self.files.borrow().is_empty()
    }

    /// Returns the size in bytes that a further file may have; 0 if there may be none.
    pub(crate) fn space(&self) -> u64 {
        let may_add = self.is_allowed.get()
            && !self.is_space_short.get()
            && (self.files.borrow().len() as u64) < self.config.spill_files_max;
        // The position of an extent has 32 bits.
        if may_add { self.config.spill_bytes_max.saturating_sub(self.bytes()).min(u32::MAX.into()) } else { 0 }
    }

    /// Returns the number up to which the files are to be emptied, if any. It stays the same until
    /// [`SpillFiles::on_emptied`], so that logs that spill again do not go before the others.
    pub(crate) fn emptying(&self) -> Option<u64> {
        let begin = || self.newest_due().map(|file| Emptying::begin(file, self.fill(), rt::now()));
        self.emptying.update(|emptying| emptying.or_else(begin));
        self.emptying.get().map(|emptying| emptying.last_file)
    }

    /// Returns whether logs are being drained to empty files.
    pub(crate) fn is_emptying(&self) -> bool {
        self.emptying.get().is_some()
    }

    /// Records how many logs must still be drained to empty these files, and how many logs have
    /// extents in any file.
    pub(crate) fn on_logs_left(&self, logs_left: usize, spilled_logs: usize) {
        let mut emptying = self.emptying.get().expect("files are being emptied");
        emptying.set_logs(logs_left, spilled_logs);
        self.emptying.set(Some(emptying));
        if self.space() == 0 || self.bytes() == 0 || rt::planted!("spill however far the drain is behind") {
            // The drain may be stopped by a full disk, so this time says nothing about its speed.
            self.emptying.set(Some(Emptying::begin(emptying.last_file, self.fill(), rt::now())));
            return self.seconds_per_byte.set(0.0);
        }
        // Tails are spilled when they fill half of their memory, so the other half is space, too.
        let tails = (self.config.tail_bytes_max / 2) as f64;
        // The present files may be tiny. Under load, each takes a quarter of that memory or more.
        let files_bytes = tails / 2.0 * self.config.spill_files_max as f64;
        let bytes_max = (self.bytes() as f64 / self.fill()).max(files_bytes).min(self.config.spill_bytes_max as f64);
        let space = (FILL_MAX - self.fill()).max(0.0) * bytes_max + tails;
        if let Some(seconds) = emptying.seconds_per_byte(bytes_max, space, rt::now()) {
            self.seconds_per_byte.set(seconds);
        }
    }

    /// Records that the next round drains extents of `bytes` bytes to empty these files.
    pub(crate) fn on_round(&self, bytes: u64) {
        let mut emptying = self.emptying.get().expect("files are being emptied");
        emptying.add_bytes(bytes);
        self.emptying.set(Some(emptying));
    }

    /// Returns the delay of commits for `bytes` that will be spilled, so that the space lasts until
    /// files are free. Returns `None` if no delay is needed.
    pub(crate) fn delay_for(&self, bytes: usize) -> Option<Duration> {
        let each = self.seconds_per_byte.get();
        (each > 0.0).then(|| Duration::from_secs_f64(each * bytes as f64))
    }

    /// Returns whether the next spill must wait until more logs are drained.
    pub(crate) fn is_behind(&self) -> bool {
        self.emptying.get().is_some_and(|emptying| self.space() > 0 && emptying.is_behind(self.fill()))
            && !rt::planted!("spill however far the drain is behind")
    }

    /// Records that no log can be drained to empty these files. Returns whether newer ones are due.
    pub(crate) fn on_emptied(&self) -> bool {
        let has_next = self.emptying.take().map(|emptying| emptying.last_file) < self.newest_due();
        if !has_next {
            self.seconds_per_byte.set(0.0);
        }
        has_next
    }

    /// Returns the used share of the limit on bytes or on files, whichever is larger.
    fn fill(&self) -> f64 {
        let of_bytes = self.bytes() as f64 / self.config.spill_bytes_max.max(1) as f64;
        of_bytes.max(self.files.borrow().len() as f64 / self.config.spill_files_max as f64).min(1.0)
    }

    /// Returns the number of the next file.
    pub(crate) fn next_number(&self) -> u64 {
        self.next_number.get()
    }

    fn newest_due(&self) -> Option<u64> {
        let (config, mut count, mut bytes) = (&self.config, 0, 0);
        let is_due = |file: &&Rc<SpillFile>| {
            (count, bytes) = (count + 1, bytes + file.bytes);
            count > config.spill_files_max / EMPTIED_SHARE
                || bytes > config.spill_bytes_max / EMPTIED_SHARE
                || file.commit < self.erase_before.get()
                || file.begun.elapsed() >= AGE_FACTOR * config.drain_idle
                || self.is_space_short.get()
        };
        self.files.borrow().values().rev().find(is_due).map(|file| file.number)
    }

    /// Holds an extent that a recovered checkpoint lists. If its file is missing, reading it fails.
    pub(crate) fn hold(&self, extent: Extent) -> HeldExtent {
        let known = self.files.borrow().get(&extent.file).cloned();
        HeldExtent { extent, file: known.unwrap_or_else(|| self.add(extent.file, 0, 0)) }
    }

    /// Creates a file for `bytes` bytes. `commit` is the number of the journal's next commit.
    pub(super) async fn create(&self, bytes: u64, commit: u64) -> Result<(Rc<SpillFile>, File), SegmentError> {
        let spill = self.add(self.next_number.get(), bytes, commit);
        let file =
            self.handles.create(spill.handle, &spill.path).await.map_err(SegmentError::io("create", &spill.path))?;
        file.allocate(0, bytes).await.map_err(SegmentError::io("grow", &spill.path))?;
        Ok((spill, file))
    }

    /// Makes the names of the files durable.
    pub(super) async fn flush_names(&self) -> Result<(), SegmentError> {
        rt::fs::sync_dir(&self.dir).await.map_err(SegmentError::io("flush", &self.dir))
    }

    /// Returns the handle of `file`, and opens it if necessary.
    pub(super) async fn handle(&self, file: &SpillFile) -> Result<File, SegmentError> {
        self.handles.file(file.handle, &file.path).await.map_err(SegmentError::io("open", &file.path))
    }

    /// Returns the numbers of the files to which nothing refers.
    pub(crate) fn unused(&self) -> Vec<u64> {
        self.files.borrow().values().filter(|file| Rc::strong_count(file) == 1).map(|file| file.number).collect()
    }

    /// Removes a file that no checkpoint has listed, or that was [unused](SpillFiles::unused)
    /// before the journal's last flush.
    ///
    /// # Errors
    /// An error of the disk. The call can be repeated.
    pub(crate) async fn remove(&self, number: u64) -> Result<(), SegmentError> {
        let file = self.files.borrow()[&number].clone();
        self.handles.forget(file.handle);
        match rt::fs::remove_file(&file.path).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(SegmentError::io("remove", &file.path)(error));
            }
            _ => self.files.borrow_mut().remove(&number),
        };
        Ok(())
    }

    fn add(&self, number: u64, bytes: u64, commit: u64) -> Rc<SpillFile> {
        let path = self.dir.join(format!("{number:010}.{EXTENSION}"));
        let file = Rc::new(SpillFile { number, path, handle: self.handles.new_id(), bytes, commit, begun: rt::now() });
        self.files.borrow_mut().insert(number, file.clone());
        self.next_number.update(|next| next.max(number + 1));
        file
    }
}

fn file_number(name: &Path) -> Option<u64> {
    name.extension().filter(|extension| *extension == EXTENSION)?;
    name.file_stem()?.to_str()?.parse().ok()
}
