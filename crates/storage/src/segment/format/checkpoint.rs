//! The checkpoint of a log's segments: what is needed to open a log without reading older entries.
//!
//! ```text
//! version u8 = 1 | end: index i64, offset i64, term i32 | growing u8 (0 or 1), and if 1:
//! name: base offset i64, term i32 | summary: base (20 bytes), salt u64, bytes u64, max timestamp i64,
//! created i64, cleaned below i64 | rows u16 | rows: offset i64, index i64, time before i64, position u64
//! ```
//! All numbers are little endian. The checkpoint is part of the journal's checkpoint entry, whose
//! CRC protects it.

use ailurus_model::{Format, Index, Offset, ReplicaId};

use crate::cursor::ByteCursor;

use super::frame::Seal;
use super::index::{IndexRow, ROW_LEN};
use super::name::SegmentName;
use super::summary::Summary;
use crate::segment::LogPosition;

/// The checkpoint format version that this code writes.
pub const CHECKPOINT_VERSION: u8 = Format::SegmentCheckpoint.only_version() as u8;

/// The position up to which the segments of a log are flushed, and the state that is needed to
/// continue from there.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SegmentCheckpoint {
    /// All entries before this position are flushed in segments, or were removed by retention.
    pub end: LogPosition,
    /// The growing segment, if there is one. It ends at `end`.
    pub growing: Option<GrowingCheckpoint>,
}

/// The state of the growing segment at a checkpoint.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GrowingCheckpoint {
    /// The name of the file.
    pub name: SegmentName,
    /// The metadata of the segment.
    pub summary: Summary,
    /// A sample of the rows of its index.
    pub rows: Vec<IndexRow>,
}

impl SegmentCheckpoint {
    /// Returns the checkpoint of a log that has no segments and whose next entry is at `end`.
    pub fn empty(end: LogPosition) -> Self {
        SegmentCheckpoint { end, growing: None }
    }

    /// Returns the offset below which all segments are closed.
    pub fn closed_below(&self) -> Offset {
        self.growing.as_ref().map_or(self.end.offset, |growing| growing.name.base)
    }

    /// Encodes the checkpoint.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = vec![CHECKPOINT_VERSION];
        put_position(&mut out, &self.end);
        out.push(u8::from(self.growing.is_some()));
        if let Some(GrowingCheckpoint { name, summary, rows }) = &self.growing {
            out.extend_from_slice(&name.base.0.to_le_bytes());
            out.extend_from_slice(&name.term.0.to_le_bytes());
            put_position(&mut out, &summary.base);
            for word in [
                summary.seal.salt as i64,
                summary.bytes as i64,
                summary.max_timestamp,
                summary.created_ms,
                summary.cleaned_below.0,
            ] {
                out.extend_from_slice(&word.to_le_bytes());
            }
            out.extend_from_slice(&(rows.len() as u16).to_le_bytes());
            rows.iter().for_each(|row| row.encode(&mut out));
        }
        out
    }

    /// Decodes the checkpoint of `replica`; `None` if it is too short, too long, of another
    /// version, or if its positions contradict each other.
    pub fn decode(bytes: &[u8], replica: ReplicaId) -> Option<Self> {
        let mut bytes = ByteCursor(bytes);
        if bytes.take::<1>()? != [CHECKPOINT_VERSION] {
            return None;
        }
        let end = bytes.position()?;
        let growing = match bytes.take::<1>()? {
            [0] => None,
            [1] => Some(bytes.growing(replica, end)?),
            _ => return None,
        };
        bytes.0.is_empty().then_some(SegmentCheckpoint { end, growing })
    }
}

fn put_position(out: &mut Vec<u8>, position: &LogPosition) {
    out.extend_from_slice(&position.index.0.to_le_bytes());
    out.extend_from_slice(&position.offset.0.to_le_bytes());
    out.extend_from_slice(&position.term.0.to_le_bytes());
}

impl ByteCursor<'_> {
    fn position(&mut self) -> Option<LogPosition> {
        Some(LogPosition { index: Index(self.word()?), offset: Offset(self.word()?), term: self.term()? })
    }

    fn growing(&mut self, replica: ReplicaId, end: LogPosition) -> Option<GrowingCheckpoint> {
        let name = SegmentName { base: Offset(self.word()?), term: self.term()? };
        let summary = Summary {
            base: self.position()?,
            end,
            seal: Seal { replica, salt: self.word()? as u64 },
            bytes: self.word()? as u64,
            max_timestamp: self.word()?,
            created_ms: self.word()?,
            cleaned_below: Offset(self.word()?),
            gaps: false,
        };
        let count = u16::from_le_bytes(self.take()?);
        let rows =
            (0..count).map(|_| self.take::<ROW_LEN>().map(|row| IndexRow::decode(&row))).collect::<Option<_>>()?;
        let follows = name.base == summary.base.offset && name.base <= end.offset && summary.base.index <= end.index;
        follows.then_some(GrowingCheckpoint { name, summary, rows })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_model::Term;

    #[test]
    fn a_checkpoint_is_decoded_unchanged() {
        let end = LogPosition { index: Index(105), offset: Offset(100), term: Term(4) };
        let summary = Summary {
            seal: Seal { replica: ReplicaId(9), salt: u64::MAX - 1 },
            base: LogPosition { index: Index(5), offset: Offset(3), term: Term(1) },
            end,
            bytes: 9000,
            max_timestamp: 77,
            created_ms: 1,
            cleaned_below: Offset(3),
            gaps: false,
        };
        let row = IndexRow { offset: Offset(3), index: Index(5), time_before: -1, position: 128 };
        let name = SegmentName { base: Offset(3), term: Term(2) };
        for checkpoint in [
            SegmentCheckpoint::empty(end),
            SegmentCheckpoint { end, growing: Some(GrowingCheckpoint { name, summary, rows: vec![row; 3] }) },
        ] {
            let bytes = checkpoint.encode();
            assert_eq!(SegmentCheckpoint::decode(&bytes, ReplicaId(9)), Some(checkpoint));
            for cut in 0..bytes.len() {
                assert_eq!(SegmentCheckpoint::decode(&bytes[..cut], ReplicaId(9)), None);
            }
        }
    }
}
