//! The entries that were read from extents, and the gaps that damage has left between them. Pure.
//!
//! An extent is never repaired. When it is gathered, a batch with a wrong checksum takes the place
//! of lost ones. The segment then has the same damage, which is repaired or skipped like any other.

use std::path::PathBuf;

use ailurus_model::Offset;
use ailurus_record::{BatchBuilder, BatchHeader, HEADER_LEN};
use bytes::Bytes;

use super::extent::HeldExtent;
use crate::position::LogPosition;
use crate::segment::{DamagedRange, FrameBody, SegmentError, SegmentFrame};

/// The sound entries of consecutive extents of one log.
pub(crate) struct ExtentContent {
    frames: Vec<SegmentFrame>,
    end: LogPosition,
    /// The spill file of the last extent, and its position there.
    place: (PathBuf, u64),
    /// Whether the term of `end` is known.
    has_term: bool,
}

/// Consecutive entries of an extent that cannot be read.
#[derive(Clone, Debug)]
pub(crate) struct LostEntries {
    pub(crate) from: LogPosition,
    pub(crate) to: LogPosition,
    place: (PathBuf, u64),
    has_term: bool,
}

impl ExtentContent {
    /// Returns the content of the extents up to `last`, whose sound `frames` are in any order.
    pub(super) fn new(mut frames: Vec<SegmentFrame>, last: &HeldExtent) -> Self {
        frames.sort_by_key(|frame| frame.index);
        ExtentContent {
            frames,
            end: last.end,
            place: (last.path(), last.range().start),
            has_term: last.listed().is_none(),
        }
    }

    /// Returns the position after the last extent.
    pub(crate) fn end(&self) -> LogPosition {
        self.end
    }

    /// Returns the entries and gaps from `from` on, in order. `from` lies between two entries, and
    /// not before the first extent.
    pub(crate) fn entries_from(self, from: LogPosition) -> Vec<Result<SegmentFrame, Box<LostEntries>>> {
        let ExtentContent { frames, end, place, has_term } = self;
        let lost = |from, to| Err(Box::new(LostEntries { from, to, place: place.clone(), has_term }));
        let (mut entries, mut at) = (Vec::with_capacity(frames.len()), from);
        for frame in frames {
            let header = frame.header();
            if frame.index < at.index || header.end().index > end.index {
                continue;
            }
            if frame.index > at.index {
                entries.push(lost(at, header.base(at.term)));
            }
            at = header.end();
            entries.push(Ok(frame));
        }
        if at.index < end.index {
            entries.push(lost(at, end));
        }
        entries
    }

    /// Returns the frames for a segment that ends at `from`, and the damage among them.
    ///
    /// # Errors
    /// As [`LostEntries::damage`].
    pub(crate) fn frames_from(self, from: LogPosition) -> Result<(Vec<SegmentFrame>, Vec<DamagedRange>), SegmentError> {
        let mut damages = Vec::new();
        let frame_of = |entry: Result<SegmentFrame, Box<LostEntries>>| {
            entry.or_else(|lost| {
                ailurus_rt::rare!("storage: damage of an extent moves to a segment");
                damages.push(lost.damage()?);
                Ok(lost.stand_in())
            })
        };
        let frames = self.entries_from(from).into_iter().map(frame_of).collect::<Result<_, SegmentError>>()?;
        Ok((frames, damages))
    }
}

impl LostEntries {
    /// Returns the lost records.
    ///
    /// # Errors
    /// [`SegmentError::Corrupt`] if more than records is lost: a control entry, or the term.
    pub(crate) fn damage(&self) -> Result<DamagedRange, SegmentError> {
        let (LostEntries { from, to, .. }, (path, position)) = (self, self.place.clone());
        if !self.has_term || from.controls() != to.controls() || to.offset.0 - from.offset.0 > i64::from(i32::MAX) {
            return Err(SegmentError::corrupt(&path, position, format!("the entries from {from} to {to} are damaged")));
        }
        let what = "batches of this file, or of a kept file to which it refers, do not match their crc".to_owned();
        Ok(DamagedRange { from: from.offset, to: to.offset, path, position, what })
    }

    /// Returns a batch for the lost offsets, whose checksum is wrong.
    fn stand_in(&self) -> SegmentFrame {
        let (Offset(from), Offset(to), term) = (self.from.offset, self.to.offset, self.to.term);
        let mut builder = BatchBuilder::new().at(self.from.offset, term);
        builder.push(-1, None, None, &[]);
        let mut batch = builder.build().to_vec();
        let mut header = BatchHeader::parse(&batch).expect("it was just built");
        header.last_offset_delta = (to - from - 1) as i32;
        loop {
            header.crc = header.crc.wrapping_add(1);
            header.write(&mut batch[..HEADER_LEN]);
            if !ailurus_record::crc_ok(&batch) {
                return SegmentFrame { term, index: self.from.index, body: FrameBody::Batch(Bytes::from(batch)) };
            }
        }
    }
}
