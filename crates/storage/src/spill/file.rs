//! One spill file or kept file in memory.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::path::PathBuf;
use std::rc::{Rc, Weak};

use ailurus_rt::{self as rt, File};

use crate::journal::Journal;
use crate::segment::{SegmentError, SegmentShard};

/// A file with entries of several logs: a spill file or a kept file.
pub(super) struct SharedFile {
    pub(super) number: u64,
    pub(super) path: RefCell<PathBuf>,
    /// The size in bytes; 0 while the file is written.
    pub(super) bytes: Cell<u64>,
    /// Whether an earlier process has written the file.
    pub(super) is_found: bool,
    /// The journal's handle, until the file has the name of a kept file.
    pub(super) in_journal: RefCell<Option<File>>,
    /// The oldest bytes that may be records of no extent, and are not erased.
    pub(super) garbage: Cell<Option<GarbageAge>>,
    /// The last time at which an extent with bytes in the file was dropped, until they are erased.
    pub(super) dropped_at: Cell<Option<rt::Instant>>,
    /// Ranges that are known to be erased, in ascending order.
    pub(super) erased: RefCell<Vec<Range<u32>>>,
    handles: Rc<SegmentShard>,
    handle: u64,
}

/// Since when a file has garbage.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct GarbageAge {
    pub(super) since: rt::Instant,
    /// The number of the journal's next commit at that time.
    pub(super) commit: u64,
    /// Whether an attempt to erase it has failed, at the time `since`.
    pub(super) has_failed: bool,
}

impl SharedFile {
    /// Returns a file of this process, or a found one of `found_bytes` bytes.
    pub(super) fn new(handles: &Rc<SegmentShard>, number: u64, path: PathBuf, found_bytes: Option<u64>) -> Self {
        SharedFile {
            number,
            path: RefCell::new(path),
            bytes: Cell::new(found_bytes.unwrap_or(0)),
            is_found: found_bytes.is_some(),
            in_journal: RefCell::default(),
            garbage: Cell::default(),
            dropped_at: Cell::default(),
            erased: RefCell::default(),
            handles: handles.clone(),
            handle: handles.new_id(),
        }
    }

    pub(super) fn path(&self) -> PathBuf {
        self.path.borrow().clone()
    }

    /// Records that the file has garbage since the journal's commit `commit`.
    pub(super) fn on_garbage(&self, commit: u64) {
        let known = self.garbage.get().unwrap_or(GarbageAge { since: rt::now(), commit, has_failed: false });
        self.garbage.set(Some(GarbageAge { commit: commit.min(known.commit), ..known }));
    }

    /// Like [`SharedFile::on_garbage`], for the bytes of an extent.
    pub(super) fn on_dropped(&self, commit: u64) {
        self.on_garbage(commit);
        self.dropped_at.set(Some(rt::now()));
    }

    /// Creates the file.
    pub(super) async fn create(&self) -> Result<File, SegmentError> {
        let path = self.path();
        self.handles.create(self.handle, &path).await.map_err(SegmentError::io("create", &path))
    }

    /// Returns the handle of the file, and opens it if necessary.
    pub(super) async fn open(&self) -> Result<File, SegmentError> {
        let (known, path) = (self.in_journal.borrow().clone(), self.path());
        match known {
            Some(file) => Ok(file),
            None => self.handles.file(self.handle, &path).await.map_err(SegmentError::io("open", &path)),
        }
    }

    /// Removes the file. It may be missing already.
    pub(super) async fn remove(&self) -> Result<(), SegmentError> {
        let path = self.path();
        self.handles.forget(self.handle);
        match rt::fs::remove_file(&path).await {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(SegmentError::io("remove", &path)(error)),
            _ => Ok(()),
        }
    }
}

/// How the extents of a spill file are known.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SpillKind {
    /// From its table.
    Indexed,
    /// From the checkpoints of format level 2.
    Listed,
    /// Not at all, although a log needs them: the file is missing or its table is damaged.
    Unreadable,
}

/// A spill file. It stays on the disk as long as an extent or its writer refers to it.
pub(super) struct SpillFile {
    pub(super) file: SharedFile,
    pub(super) kind: SpillKind,
    /// The time at which the file was begun, in ms since 1970.
    pub(super) created_ms: i64,
    /// That time, or the start of this process if the file is older.
    pub(super) begun: rt::Instant,
    /// The files to which the runs refer, by slot.
    pub(super) kept: RefCell<Vec<Rc<SharedFile>>>,
    /// For each extent, whether its log owns it.
    pub(super) owned: RefCell<Vec<bool>>,
    pub(super) usage: Rc<SpillUsage>,
}

/// The extents that the logs of a shard own.
#[derive(Default)]
pub(super) struct SpillUsage {
    pub(super) extents: Cell<u64>,
    /// Bytes of entries in kept files.
    pub(super) kept_bytes: Cell<u64>,
    /// Bytes of entries in spill files.
    pub(super) copied_bytes: Cell<u64>,
    /// Whether an extent was dropped since the last [`super::SpillFiles::durable_at`].
    pub(super) has_dropped: Cell<bool>,
    /// The shard's journal, unless the files are only read for another number of shards.
    pub(super) journal: RefCell<Weak<Journal>>,
}
