//! A closed segment of a log.

use std::cell::{Cell, RefCell};
use std::path::PathBuf;
use std::rc::Rc;

use ailurus_rt::File;

use crate::segment::format::name::SegmentName;
use crate::segment::format::summary::Summary;

/// A closed segment: no entries are appended to it.
pub(crate) struct Segment {
    /// The id of the file. No other file of the shard ever has it.
    pub(crate) id: u64,
    pub(crate) name: SegmentName,
    /// Size of the file in bytes.
    pub(crate) bytes: u64,
    /// The path changes while a compacted file replaces the old ones.
    path: RefCell<PathBuf>,
    /// The open file, set while the path changes, because the file must not be opened by a path
    /// that is about to disappear.
    pinned: RefCell<Option<File>>,
    /// Loaded when it is first needed.
    summary: Cell<Option<Summary>>,
    /// Whether a part of the segment is damaged. Compaction skips such segments.
    damaged: Cell<bool>,
}

impl Segment {
    /// Returns the segment in the file at `path`, of which only the size is known.
    pub(crate) fn unread(id: u64, name: SegmentName, path: PathBuf, bytes: u64) -> Rc<Self> {
        Rc::new(Segment {
            id,
            name,
            bytes,
            path: path.into(),
            pinned: None.into(),
            summary: None.into(),
            damaged: false.into(),
        })
    }

    /// Returns the segment in the file at `path`, which `summary` describes.
    pub(crate) fn known(id: u64, name: SegmentName, path: PathBuf, summary: Summary) -> Rc<Self> {
        let segment = Segment::unread(id, name, path, summary.bytes);
        segment.summary.set(Some(summary));
        segment
    }

    /// Returns the current path of the file.
    pub(crate) fn path(&self) -> PathBuf {
        self.path.borrow().clone()
    }

    /// Returns the path of the file and, while the path is about to change, the open file.
    pub(crate) fn file(&self) -> (PathBuf, Option<File>) {
        (self.path(), self.pinned.borrow().clone())
    }

    /// Keeps the file open until [`Segment::renamed`], because its path is about to change.
    pub(crate) fn pin(&self, file: File) {
        self.pinned.replace(Some(file));
    }

    /// Records that the file has its final path.
    pub(crate) fn renamed(&self, path: PathBuf) {
        self.path.replace(path);
        self.pinned.replace(None);
    }

    /// Returns the metadata of the segment, if it was loaded.
    pub(crate) fn summary(&self) -> Option<Summary> {
        self.summary.get()
    }

    /// Records the metadata that was loaded from the disk.
    pub(crate) fn on_loaded(&self, summary: Summary) {
        assert_eq!(summary.base.offset, self.name.base, "the summary is of another segment");
        self.summary.set(Some(summary));
    }

    /// Returns whether a part of the segment is known to be damaged.
    pub(crate) fn is_damaged(&self) -> bool {
        self.damaged.get()
    }

    /// Marks the segment as damaged. Returns whether it was marked already.
    pub(crate) fn mark_damaged(&self) -> bool {
        self.damaged.replace(true)
    }
}
