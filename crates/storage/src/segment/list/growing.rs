//! The growing segment of a log.

use std::path::{Path, PathBuf};

use ailurus_model::Index;

use crate::segment::format::frame::FrameHeader;
use crate::segment::format::header::FileHeader;
use crate::segment::format::index::{IndexRow, SparseIndex};
use crate::segment::format::name::SegmentName;
use crate::segment::format::summary::Summary;
use crate::segment::write::reserve::Reservation;

/// The end of the early frames of a growing segment; see [`crate::segment::write::early`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct EarlyEnd {
    /// The index after the last frame.
    pub(crate) index: Index,
    /// The position after the last frame in the file.
    pub(crate) bytes: u64,
}

/// The growing segment: the one to which entries are appended.
pub(crate) struct Growing {
    id: u64,
    name: SegmentName,
    path: PathBuf,
    /// Metadata of the segment. Its end is the end of the log's segments.
    summary: Summary,
    index: SparseIndex,
    /// The end of the early frames, if there are any.
    early: Option<EarlyEnd>,
    /// Whether a durable checkpoint lists this segment.
    is_listed: bool,
    /// Contents of the last, partial block of the file. `None` after a restart, until the first
    /// append reads it.
    tail: Option<Vec<u8>>,
    /// Size of the file in bytes, including space that is reserved for appends.
    allocated: u64,
    /// The part of the shard's budget that a large reservation of this file holds.
    reservation: Option<Reservation>,
    /// Whether there may be non-zero bytes after the end of the last frame, early or not. An
    /// unfinished write, discarded frames or the previous process may have left them. Also set if
    /// reserved space is to be cut.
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
            early: None,
            is_listed: false,
            tail: Some(header.encode().to_vec()),
            allocated: 0,
            reservation: None,
            soiled: false,
        }
    }

    /// Returns a segment whose file existed before the log was opened. `summary` describes the
    /// frames that a checkpoint covers, and `allocated` is the size of the file in bytes.
    pub(crate) fn reopen(
        id: u64,
        name: SegmentName,
        path: PathBuf,
        summary: Summary,
        index: SparseIndex,
        allocated: u64,
    ) -> Self {
        assert!(summary.bytes <= allocated, "the frames have {} bytes, the file has {allocated}", summary.bytes);
        let soiled = allocated > summary.bytes;
        let (early, tail, reservation) = Default::default();
        Growing { id, name, path, summary, index, early, is_listed: true, tail, allocated, reservation, soiled }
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
        if let Some(early) = self.early.take_if(|early| early.index <= self.summary.end.index) {
            assert_eq!(
                early,
                EarlyEnd { index: self.summary.end.index, bytes: self.summary.bytes },
                "the drained frames differ from the early ones"
            );
        }
    }

    /// Returns the end of the early frames, if there are any.
    pub(crate) fn early(&self) -> Option<EarlyEnd> {
        self.early
    }

    /// Returns the position after the last frame in the file, early or not.
    pub(crate) fn written_bytes(&self) -> u64 {
        self.early.map_or(self.summary.bytes, |early| early.bytes)
    }

    /// Records that the early frames up to `end` are flushed.
    pub(crate) fn on_written_early(&mut self, end: EarlyEnd) {
        assert!(self.written_bytes() < end.bytes && end.bytes <= self.allocated, "early frames end at {end:?}");
        self.early = Some(end);
    }

    /// Treats the early frames as bytes that an unfinished write has left.
    pub(crate) fn discard_early(&mut self) {
        if self.early.take().is_some() {
            self.discard_write();
        }
    }

    /// Treats the last write as unfinished.
    pub(crate) fn discard_write(&mut self) {
        (self.soiled, self.tail) = (true, None);
    }

    /// Returns whether a durable checkpoint lists this segment.
    pub(crate) fn is_listed(&self) -> bool {
        self.is_listed
    }

    pub(super) fn on_listed(&mut self) {
        self.is_listed = true;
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

    /// Returns whether the file has a large reservation.
    pub(crate) fn has_reservation(&self) -> bool {
        self.reservation.is_some()
    }

    /// Records that a large reservation has extended the file to `bytes`.
    pub(crate) fn on_reserved(&mut self, bytes: u64, reservation: Reservation) {
        (self.allocated, self.reservation) = (bytes, Some(reservation));
    }

    /// Records that frames are about to fill the reserved space.
    pub(crate) fn on_reservation_used(&mut self) {
        self.reservation = None;
    }

    /// Treats the reserved space as bytes that must be cut.
    pub(crate) fn give_up_reserved_space(&mut self) {
        self.soiled = true;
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
        if bytes <= self.written_bytes() {
            (self.soiled, self.reservation) = (false, None);
        }
    }
}
