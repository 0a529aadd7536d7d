//! Reads a log for another replica, which copies its segments.

use ailurus_model::{Index, Offset};
use bytes::Bytes;

use crate::error::LogReadError;
use crate::log::replica_log::Log;
use crate::position::LogPosition;
use crate::segment::{PieceRange, SegmentPiece};

/// Extents are copied as segments of about this many bytes at most. An interrupted copy loses the
/// segment that was in progress.
const COPIED_SEGMENT_BYTES_MAX: u64 = 64 << 20;

/// The state of a log that a receiver cannot derive from the entries that it copies.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CopiedState {
    /// See [`CopySource::kept_controls`].
    pub controls: Vec<(Index, Bytes)>,
    /// The encoded producer state, if the log has one.
    pub producers: Option<Bytes>,
}

/// The side of a copy that has the entries.
#[derive(Clone, Copy)]
pub struct CopySource<'a> {
    log: &'a Log,
}

impl Log {
    /// Returns the operations for a replica that copies this log.
    pub fn copy_source(&self) -> CopySource<'_> {
        CopySource { log: self }
    }
}

impl<'a> CopySource<'a> {
    /// Returns the latest control entry of each kind that has left the tail, with its index, in the
    /// order of the log. The kind is the first byte. Entries that start a term are not kept.
    pub fn kept_controls(self) -> Vec<(Index, Bytes)> {
        self.log.state().controls.entries().to_vec()
    }

    /// Returns the offset after the last tombstone that has expired in this log, or that may have
    /// expired before it was copied here; 0 if there is none. A tombstone that a later record of
    /// its key supersedes does not count, because that record deletes the same values.
    pub fn tombstones_removed_below(self) -> Offset {
        self.log.segments().markers().tombstones_removed_below()
    }

    /// Returns the state for a replica whose copy of this log ends at `end`.
    pub fn state_at(self, end: LogPosition) -> CopiedState {
        let clamped = |(index, payload): (Index, Bytes)| (index.min(end.index.plus(-1)), payload);
        let controls = self.kept_controls().into_iter().map(clamped).collect();
        CopiedState { controls, producers: self.log.hooks().state_at(|| end.offset) }
    }

    /// Reads drained entries from `from` on, without the cache: the first one, and further ones up
    /// to `max_bytes`. The piece ends at `until`, at the end of the drained entries, or at the end
    /// of a segment at the latest. It ends after `from` if that is before the first two.
    ///
    /// # Errors
    /// [`LogReadError::OutOfRange`] if `from` is before the stored entries, or if `from` or `until`
    /// lies inside an entry; [`LogReadError::Damaged`] if the next records are damaged.
    pub fn read_piece(
        self,
        from: LogPosition,
        until: Option<LogPosition>,
        max_bytes: usize,
    ) -> ailurus_rt::BorrowingFuture<'a, Result<SegmentPiece, LogReadError>> {
        Box::pin(async move {
            loop {
                self.log.check_open_for_read()?;
                let version = || (self.log.segments().revision(), self.tombstones_removed_below());
                let (before, drained) = (version(), self.log.drained());
                let until = until.filter(|until| until.index < drained.index).unwrap_or(drained);
                return match self.try_piece(from, until, max_bytes).await {
                    _ if version() != before => continue,
                    Ok(piece) => Ok(SegmentPiece {
                        ends_segment: piece.ends_segment || piece.end.index >= drained.index,
                        ..piece
                    }),
                    Err(LogReadError::Damaged(damage)) => Err(self.log.segments().pieces().damaged(*damage).into()),
                    Err(other) => Err(other),
                };
            }
        })
    }

    /// Reads the first piece of `from..until`, from the segments or from the extents after them.
    async fn try_piece(
        self,
        from: LogPosition,
        until: LogPosition,
        max_bytes: usize,
    ) -> Result<SegmentPiece, LogReadError> {
        let (in_segments, stored_from) = (self.log.segments_end(), self.log.first_boundary().index);
        if from.index < in_segments.index || from.index >= until.index {
            let until = if until.index <= in_segments.index { until } else { in_segments };
            return Ok(self
                .log
                .segments()
                .pieces()
                .try_piece(PieceRange { from, until, stored_from }, max_bytes)
                .await?);
        }
        let span = {
            let spilled = &self.log.state().spilled;
            spilled.span(spilled.place_of_index(from.index), max_bytes as u64).ok_or(LogReadError::OutOfRange)?
        };
        let empty = self.log.segments().pieces().try_piece(PieceRange { from, until: from, stored_from }, 0).await?;
        let Some(entries) = self.log.extent_reader().entries(&span, ailurus_rt::IoClass::Background).await? else {
            return Box::pin(self.try_piece(from, until, max_bytes)).await;
        };
        let (mut frames, mut left) = (Vec::new(), max_bytes.max(1));
        for entry in entries {
            match entry {
                Ok(frame) if left > 0 && (from.index..until.index).contains(&frame.index) => {
                    left = left.saturating_sub(frame.payload_len());
                    frames.push(frame);
                }
                Err(lost) if lost.to.index > from.index && frames.is_empty() => {
                    return Err(self.log.extent_reader().error_of(&lost));
                }
                Err(lost) if lost.to.index > from.index => break,
                _ => {}
            }
        }
        let begins_at_from = frames.first().is_some_and(|first| first.index == from.index);
        let end =
            frames.last().map(|last| last.header().end()).filter(|end| begins_at_from && end.index <= until.index);
        let segment_bytes = self.log.borrow_config().segment_bytes.clamp(1, COPIED_SEGMENT_BYTES_MAX);
        let ends_segment = end == Some(span.end()) && span.reaches_multiple_of(segment_bytes);
        Ok(SegmentPiece { end: end.ok_or(LogReadError::OutOfRange)?, frames, ends_segment, ..empty })
    }
}
