//! Reads segments in pieces, for another replica that copies them.

use ailurus_model::{Index, Offset};
use ailurus_rt::IoClass;

use crate::segment::damage::DamagedRange;
use crate::segment::files::SegmentFiles;
use crate::segment::format::frame::{FrameHeader, SegmentFrame};
use crate::segment::index_files::IndexFiles;
use crate::segment::markers::Markers;
use crate::segment::read::source::{LocalSource, Seek, SegmentLocation};
use crate::segment::read::walker::{FrameOrDamage, StoredFrame};
use crate::segment::{LogPosition, SegmentError};

/// All stored entries of a range of a log. The range lies within one segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SegmentPiece {
    /// The entries in order. There may be gaps before, between and after them, and there may be no
    /// entries at all.
    pub frames: Vec<SegmentFrame>,
    /// The end of the range, where the next piece begins.
    pub end: LogPosition,
    /// Whether `end` is the end of a closed segment or of the drained entries.
    pub ends_segment: bool,
    /// No tombstone at or after this offset had expired in the log when the read ended.
    pub tombstones_removed_below: Offset,
    /// When the read began, the log had no value that a tombstone before this offset deletes,
    /// unless a later record of the key has superseded both.
    ///
    /// Entries after this offset may have been compacted too. The offset does not pass a segment
    /// that is damaged, or that was copied from another replica and not compacted here since.
    pub compacted_below: Offset,
}

/// The range from which a piece is read.
#[derive(Clone, Copy)]
pub(crate) struct PieceRange {
    pub(crate) from: LogPosition,
    /// The piece ends here at the latest.
    pub(crate) until: LogPosition,
    /// An index from which the log is known to be stored.
    pub(crate) stored_from: Index,
}

/// Reads pieces of one log.
pub(crate) struct PieceReader<'a> {
    files: &'a SegmentFiles,
    source: &'a LocalSource,
    markers: &'a Markers,
    indexes: IndexFiles<'a>,
}

impl<'a> PieceReader<'a> {
    pub(in crate::segment) fn new(files: &'a SegmentFiles, source: &'a LocalSource, markers: &'a Markers) -> Self {
        PieceReader { files, source, markers, indexes: IndexFiles::new(files) }
    }

    /// Reads the first piece of `range`. The result, including an error, is valid only if
    /// [`SegmentFiles::revision`] has not changed meanwhile.
    pub(crate) async fn try_piece(&self, range: PieceRange, max_bytes: usize) -> Result<SegmentPiece, SegmentError> {
        let compacted_below = self.markers.compacted_below().await?;
        let (frames, end, ends_segment) = match range.from.index < range.until.index {
            true => self.first_frames(range, max_bytes).await?,
            false => (Vec::new(), range.from, false),
        };
        let tombstones_removed_below = self.markers.tombstones_removed_below();
        Ok(SegmentPiece { frames, end, ends_segment, tombstones_removed_below, compacted_below })
    }

    /// Returns the frames of a piece, its end, and whether a closed segment ends there.
    async fn first_frames(
        &self,
        PieceRange { from, until, stored_from }: PieceRange,
        max_bytes: usize,
    ) -> Result<(Vec<SegmentFrame>, LogPosition, bool), SegmentError> {
        if from.offset < self.files.start_offset()
            || until.index > self.files.end().index
            || self.files.list().segments_count() == 0
        {
            return Err(self.out_of_range(from));
        }
        let Some((location, segment_end)) = self.locate_after(from).await? else {
            // The last segment ends with control entries that are damaged.
            return if from.offset == until.offset {
                Ok((Vec::new(), until, false))
            } else {
                Err(self.out_of_range(from))
            };
        };
        if location.base.offset == self.files.start_offset() && from.index < location.base.index.min(stored_from) {
            return Err(self.out_of_range(from));
        }
        // An extension replaces the file of a growing segment without records before the revision
        // changes. Its control entries would look damaged in between, and become a gap.
        let _lock = if location.base.offset == location.end { Some(self.files.lock().await?) } else { None };
        let until = segment_end.filter(|end| end.index < until.index).unwrap_or(until);
        let (frames, end) = self.frames_between(location, from, until, max_bytes).await?;
        Ok((frames, end, segment_end.is_some_and(|segment_end| segment_end.index == end.index)))
    }

    /// Returns the segment with the entry after `from`. Also returns its end, unless it is growing
    /// or its last records are damaged.
    async fn locate_after(
        &self,
        from: LogPosition,
    ) -> Result<Option<(SegmentLocation, Option<LogPosition>)>, SegmentError> {
        let seek = Seek::Index(from.index);
        // The segment that ends at this offset may end with control entries after `from`.
        for offset in [Offset(from.offset.0 - 1), from.offset] {
            let Some((segment, next)) = self.files.closed_at(offset) else { continue };
            let summary = self.indexes.readable_summary(&segment).await?;
            let end = summary.map(|summary| summary.end).filter(|end| end.offset == next);
            if end.map_or(from.offset < next, |end| from.index < end.index) {
                return Ok(Some((self.source.locate_closed(&segment, next, seek).await?, end)));
            }
        }
        Ok(self.source.locate_growing(from.offset, seek).map(|location| (location, None)))
    }

    /// Returns the first frames of `from..until` in one segment, and the position up to which they
    /// are complete.
    async fn frames_between(
        &self,
        location: SegmentLocation,
        from: LogPosition,
        until: LogPosition,
        max_bytes: usize,
    ) -> Result<(Vec<SegmentFrame>, LogPosition), SegmentError> {
        let (least, most) = self.files.shard().limits.read_bytes;
        let mut walker = self.source.walk(location, IoClass::Background, max_bytes.clamp(least, most)).await?;
        let wanted = |header: &FrameHeader| header.end().index > from.index && header.index < until.index;
        let (mut frames, mut end, mut left) = (Vec::new(), from, max_bytes);
        while let Some(met) = walker.meet(wanted).await? {
            ailurus_rt::yield_if_needed().await;
            let StoredFrame { header, payload, .. } = match met {
                FrameOrDamage::Frame(walked) if wanted(&walked.header) => walked,
                FrameOrDamage::Frame(walked) if walked.header.index >= until.index => break,
                FrameOrDamage::Frame(_) => continue,
                FrameOrDamage::Damage(damage) if damage.from >= until.offset => break,
                // The damage is before the range, or only in control entries. Those have no records
                // that could be lost, so they become a gap.
                FrameOrDamage::Damage(damage) if damage.to <= from.offset.max(damage.from) => continue,
                FrameOrDamage::Damage(damage) if frames.is_empty() => {
                    return Err(SegmentError::Damaged(Box::new(damage)));
                }
                FrameOrDamage::Damage(_) => return Ok((frames, end)),
            };
            if header.index < from.index || header.end().index > until.index {
                return Err(self.out_of_range(from));
            }
            if payload.len() > left && !frames.is_empty() {
                return Ok((frames, end));
            }
            (left, end) = (left.saturating_sub(payload.len()), header.end());
            frames.push(SegmentFrame { term: header.term, index: header.index, body: header.body(payload) });
        }
        Ok((frames, until))
    }

    /// Records damage that [`PieceReader::try_piece`] has returned, once its result is known to be
    /// valid, and returns it as an error.
    pub(crate) fn damaged(&self, damage: DamagedRange) -> SegmentError {
        self.files.shard().damages.note(self.files.replica(), &damage);
        SegmentError::Damaged(Box::new(damage))
    }

    fn out_of_range(&self, from: LogPosition) -> SegmentError {
        SegmentError::OutOfRange { wanted: from.offset, start: self.files.start_offset(), end: self.files.end().offset }
    }
}
