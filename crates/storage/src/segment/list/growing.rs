//! The growing segment of a log.

use std::path::{Path, PathBuf};

use crate::segment::format::frame::FrameHeader;
use crate::segment::format::header::FileHeader;
use crate::segment::format::index::{IndexRow, SparseIndex};
use crate::segment::format::name::SegmentName;
use crate::segment::format::summary::Summary;

/// The growing segment: the one to which entries are appended.
pub(crate) struct Growing {
    id: u64,
    name: SegmentName,
    path: PathBuf,
    /// Metadata of the segment. Its end is the end of the log's segments.
    summary: Summary,
    index: SparseIndex,
    /// Contents of the last, partial block of the file. `None` after a restart, until the first
    /// append reads it.
    tail: Option<Vec<u8>>,
    /// Size of the file in bytes, including space that is reserved for appends.
    allocated: u64,
    /// Whether there may be non-zero bytes after the end of the last frame. An unfinished write
    /// leaves them, or a scan finds them.
    soiled: bool,
}

impl Growing {
    /// Returns a segment whose file was just created. The header is not written yet: it is written
    /// together with the first frames.
    pub(crate) fn create(id: u64, name: SegmentName, path: PathBuf, header: &FileHeader, index: SparseIndex) -> Self {
        Growing {
            id,
            name,
            path,
            summary: Summary::of_empty(header),
            index,
            tail: Some(header.encode().to_vec()),
            allocated: 0,
            soiled: false,
        }
    }

    /// Returns a segment whose file existed before the log was opened. `summary` describes the
    /// frames that are known so far, and `allocated` is the size of the file in bytes.
    pub(crate) fn reopen(
        id: u64,
        name: SegmentName,
        path: PathBuf,
        summary: Summary,
        index: SparseIndex,
        allocated: u64,
    ) -> Self {
        assert!(summary.bytes <= allocated, "the frames have {} bytes, the file has {allocated}", summary.bytes);
        Growing { id, name, path, summary, index, tail: None, allocated, soiled: allocated > summary.bytes }
    }

    /// Returns the id of the file. No other file of the shard ever has it.
    pub(crate) fn id(&self) -> u64 {
        self.id
    }

    pub(crate) fn name(&self) -> SegmentName {
        self.name
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn summary(&self) -> &Summary {
        &self.summary
    }

    pub(crate) fn index(&self) -> &SparseIndex {
        &self.index
    }

    /// Returns whether the segment has records. A segment without records is never closed, because
    /// the next one would have the same base offset and therefore the same name.
    pub(crate) fn has_records(&self) -> bool {
        self.summary.end.offset > self.summary.base.offset
    }

    /// Adds a frame that was written after the last one.
    pub(super) fn push(&mut self, header: &FrameHeader) {
        self.index.note(header, self.summary.bytes, self.summary.max_timestamp);
        self.summary.push(header);
    }

    /// Adds a frame that a reader found to the index, which has only a few rows after a restart.
    pub(crate) fn learn(&mut self, header: &FrameHeader, position: u64) {
        // The largest timestamp before this frame is not known here. If the bound is too high, a
        // search by time only starts earlier.
        let time_before = self.index.time_bound(position).unwrap_or(self.summary.max_timestamp);
        self.index.learn(IndexRow { offset: header.offset, index: header.index, time_before, position });
    }

    /// Returns the contents of the last, partial block, if they were read or written already.
    pub(crate) fn tail(&self) -> Option<&Vec<u8>> {
        self.tail.as_ref()
    }

    /// Returns the size of the file in bytes, including space that is reserved for appends.
    pub(crate) fn allocated(&self) -> u64 {
        self.allocated
    }

    /// Returns whether there may be non-zero bytes after the end of the last frame.
    pub(crate) fn is_soiled(&self) -> bool {
        self.soiled
    }

    /// Records that frames are being written after the last one. The bytes there are invalid until
    /// all of them are written.
    pub(crate) fn begin_write(&mut self) {
        self.soiled = true;
    }

    /// Records that all frames are written. `tail` has the contents of the last, partial block.
    pub(crate) fn end_write(&mut self, tail: Vec<u8>) {
        assert!(self.soiled, "a write ends that did not begin");
        (self.soiled, self.tail) = (false, Some(tail));
    }

    /// Records the contents of the last, partial block, which were read from the file.
    pub(crate) fn on_tail_read(&mut self, tail: Vec<u8>) {
        self.tail = Some(tail);
    }

    /// Records that the size of the file is `bytes` now.
    pub(crate) fn on_resized(&mut self, bytes: u64) {
        self.allocated = bytes;
        self.soiled &= bytes > self.summary.bytes;
    }
}
