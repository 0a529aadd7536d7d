//! The source of all bytes that are read from a log's segments: the files on the local disk.
//!
//! A read has two steps. [`LocalSource::locate`] finds a segment and a position in it, and
//! [`LocalSource::walk`] returns the frames from there on. Both results are valid only as long as
//! [`LocalSource::revision`] does not change.

use std::path::PathBuf;
use std::rc::Rc;

use ailurus_model::{Index, Offset};
use ailurus_rt::{File, IoClass, Pass};

use super::walker::{FrameOrDamage, OffsetSpan, StoredFrame, Walk, Walker};
use crate::segment::damage::DamagedRange;
use crate::segment::files::SegmentFiles;
use crate::segment::format::frame::{FRAME_HEADER_LEN, Seal};
use crate::segment::format::header::FILE_HEADER_LEN;
use crate::segment::format::index::SparseIndex;
use crate::segment::index_files::IndexFiles;
use crate::segment::list::Segment;
use crate::segment::{LogPosition, SegmentError};

/// A segment and the position in it from which it is to be read.
pub(crate) struct SegmentLocation {
    pub(crate) id: u64,
    pub(crate) path: PathBuf,
    pub(crate) pinned: Option<File>,
    pub(crate) seal: Seal,
    pub(crate) base: LogPosition,
    pub(crate) limit: u64,
    pub(crate) gaps: bool,
    /// The offset at which the next segment begins.
    pub(crate) end: Offset,
    /// Whether this is the last segment of the log.
    pub(crate) last: bool,
    pub(crate) max_timestamp: i64,
    /// File position at which to start, found in the index.
    pub(crate) position: u64,
    pub(crate) span: OffsetSpan,
}

/// The key of a lookup in the index of a segment.
#[derive(Clone, Copy)]
pub(crate) enum Seek {
    Start,
    Offset(Offset),
    Index(Index),
    /// A timestamp, and the lowest offset to consider.
    Time(i64, Offset),
}

impl Seek {
    /// Returns the file position at which to start, and a lower bound for the offsets from there
    /// on. `base` is the base offset of the segment.
    fn place(&self, index: &SparseIndex, base: Offset) -> (u64, Offset) {
        let row = match *self {
            Seek::Start => None,
            Seek::Offset(offset) => index.by_offset(offset),
            Seek::Index(at) => index.by_index(at),
            Seek::Time(time, from) => {
                index.by_time(time).into_iter().chain(index.by_offset(from)).max_by_key(|row| row.position)
            }
        };
        row.map_or((FILE_HEADER_LEN as u64, base), |row| (row.position, row.offset))
    }
}

/// Finds and opens the segments of one log for reading.
pub(crate) struct LocalSource {
    files: Rc<SegmentFiles>,
}

impl LocalSource {
    pub(in crate::segment) fn new(files: Rc<SegmentFiles>) -> Self {
        LocalSource { files }
    }

    /// Returns the lowest offset that can be read.
    pub(super) fn start_offset(&self) -> Offset {
        self.files.start_offset()
    }

    /// Returns the position after the last entry that can be read.
    pub(super) fn end(&self) -> LogPosition {
        self.files.end()
    }

    /// Returns a number that changes whenever segments are removed or replaced.
    pub(super) fn revision(&self) -> u64 {
        self.files.revision()
    }

    /// Returns the minimum and the maximum size of a read in bytes.
    pub(super) fn read_bytes(&self) -> (usize, usize) {
        self.files.shard().limits.read_bytes
    }

    /// See [`SegmentFiles::enter`].
    pub(super) fn enter(&self) -> Option<Pass> {
        self.files.enter()
    }

    /// See [`SegmentFiles::retry_if_changed`].
    pub(super) async fn retry_if_changed<T>(
        &self,
        ask: impl AsyncFnMut() -> Result<T, SegmentError>,
    ) -> Result<T, SegmentError> {
        self.files.retry_if_changed(ask).await
    }

    /// Returns [`SegmentError::OutOfRange`] if the segments begin after `from`.
    pub(super) fn check_start(&self, from: Offset) -> Result<(), SegmentError> {
        let list = self.files.list();
        match list.start_offset() {
            start if from < start => Err(SegmentError::OutOfRange { wanted: from, start, end: list.end().offset }),
            _ => Ok(()),
        }
    }

    /// Returns the segment that contains `offset`, or would contain it if compaction had not
    /// removed it; `None` after the end of the log.
    pub(in crate::segment) async fn locate(
        &self,
        offset: Offset,
        seek: Seek,
    ) -> Result<Option<SegmentLocation>, SegmentError> {
        if offset >= self.files.end().offset && !self.has_trailing_controls(offset) {
            return Ok(None);
        }
        if let Some(growing) = self.locate_growing(offset, seek) {
            return Ok(Some(growing));
        }
        let (segment, end) = {
            let list = self.files.list();
            let place = list.closed().partition_point(|segment| segment.name.base <= offset);
            let Some(place) = place.checked_sub(1) else { return Ok(None) };
            (list.closed()[place].clone(), list.end_of(place))
        };
        self.locate_closed(&segment, end, seek).await.map(Some)
    }

    /// Returns whether the growing segment begins at `offset` and has only control entries.
    fn has_trailing_controls(&self, offset: Offset) -> bool {
        let list = self.files.list();
        list.growing().is_some_and(|growing| {
            offset == growing.name().base && !growing.has_records() && !growing.summary().is_empty()
        })
    }

    /// Returns the location of `seek` in a closed segment. The next segment begins at `end`.
    pub(in crate::segment) async fn locate_closed(
        &self,
        segment: &Rc<Segment>,
        end: Offset,
        seek: Seek,
    ) -> Result<SegmentLocation, SegmentError> {
        let (summary, index) = match self.indexes().load(segment).await {
            // Without a header and an index file the whole segment is unreadable.
            Err(SegmentError::Corrupt { path, position, what }) => {
                let damage = DamagedRange { from: segment.name.base, to: end, path, position, what };
                return Err(self.damaged(segment.id, damage));
            }
            loaded => loaded?,
        };
        let (position, from) = seek.place(&index, summary.base.offset);
        let (path, pinned) = segment.file();
        Ok(SegmentLocation {
            id: segment.id,
            path,
            pinned,
            seal: summary.seal,
            base: summary.base,
            limit: summary.bytes,
            gaps: summary.gaps,
            end,
            last: false,
            max_timestamp: summary.max_timestamp,
            position,
            span: OffsetSpan { from, to: summary.end.offset, next: end },
        })
    }

    /// Returns the location of `seek` in the growing segment, unless it begins after `offset`.
    pub(in crate::segment) fn locate_growing(&self, offset: Offset, seek: Seek) -> Option<SegmentLocation> {
        let list = self.files.list();
        let growing = list.growing().filter(|growing| growing.name().base <= offset)?;
        let (summary, end) = (growing.summary(), list.end().offset);
        let (position, from) = seek.place(growing.index(), growing.name().base);
        Some(SegmentLocation {
            id: growing.id(),
            path: growing.path().to_owned(),
            pinned: None,
            seal: summary.seal,
            base: summary.base,
            limit: summary.bytes,
            gaps: false,
            end,
            last: true,
            max_timestamp: summary.max_timestamp,
            position,
            span: OffsetSpan { from, to: end, next: end },
        })
    }

    /// Returns an offset in the segment that contains `index`.
    pub(super) async fn segment_of_index(&self, index: Index) -> Result<Offset, SegmentError> {
        let growing = self.files.list().growing().map(|growing| growing.summary().base);
        if let Some(base) = growing.filter(|base| base.index <= index) {
            return Ok(base.offset);
        }
        let closed = self.files.list().closed().to_vec();
        let (mut low, mut high) = (0, closed.len());
        while high - low > 1 {
            let middle = low + (high - low) / 2;
            match self.indexes().summary(&closed[middle]).await?.base.index <= index {
                true => low = middle,
                false => high = middle,
            }
        }
        let first = closed.get(low).map(|segment| segment.name.base);
        Ok(first.unwrap_or(self.files.start_offset()))
    }

    /// Returns a walker that starts at the position of `location` and reads `piece` bytes at a
    /// time.
    pub(in crate::segment) async fn walk(
        &self,
        location: SegmentLocation,
        class: IoClass,
        piece: usize,
    ) -> Result<Walker, SegmentError> {
        let SegmentLocation { id, path, pinned, seal, base, limit, gaps, position, span, .. } = location;
        let file = match pinned {
            Some(file) => file,
            None => self.files.open_to_read(id, base.offset, &path).await?,
        };
        if !self.files.list().has_segment(id, base.offset) {
            // The path may belong to the file that has replaced the segment. All of its frames
            // would look damaged. The revision has changed, so the reader tries again.
            return Err(SegmentError::io("open", &path)(std::io::ErrorKind::NotFound.into()));
        }
        let from = (position == FILE_HEADER_LEN as u64).then_some(base);
        Ok(Walker::new(Walk { file, path, seal, position, limit, from, span, gaps, class, pieces: (piece, piece) }))
    }

    /// Adds a frame to the index of the growing segment, which has only a few rows after a restart.
    pub(super) fn learn(&self, id: u64, walked: &StoredFrame) {
        let mut list = self.files.list_mut();
        if let Some(growing) = list.growing_mut().filter(|growing| growing.id() == id) {
            growing.learn(&walked.header, walked.position);
        }
    }

    /// Returns the damage as an error, and records it unless the segment `id` is gone.
    pub(in crate::segment) fn damaged(&self, id: u64, damage: DamagedRange) -> SegmentError {
        self.files.note_damage(id, &damage);
        SegmentError::Damaged(Box::new(damage))
    }

    /// Returns the frame, or `None` for damage, which it records unless the segment `id` is gone.
    pub(super) fn frame_or_note_damage(&self, id: u64, met: FrameOrDamage) -> Option<StoredFrame> {
        match met {
            FrameOrDamage::Frame(walked) => Some(walked),
            FrameOrDamage::Damage(damage) => {
                self.files.note_damage(id, &damage);
                None
            }
        }
    }

    fn indexes(&self) -> IndexFiles<'_> {
        IndexFiles::new(&self.files)
    }
}

pub(crate) fn bad_payload(walker: &Walker, walked: &StoredFrame) -> SegmentError {
    let what = format!("the batch at offset {} does not match its crc", walked.header.offset);
    SegmentError::corrupt(walker.path(), walked.position + FRAME_HEADER_LEN as u64, what)
}
