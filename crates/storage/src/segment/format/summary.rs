//! The metadata of one segment, and the format of the index file in which a closed segment stores
//! it.
//!
//! ```text
//!   0 magic "AilurIdx" | 8 version u16 | 10 reserved u16 = 0 | 12 crc32c u32 of all that follows
//!  16 replica u64 | 24 salt u64 (of the segment file: an index file of an earlier segment with this name is ignored)
//!  32 base: index i64, offset i64, term i32 | 52 end: index i64, offset i64, term i32
//!  72 bytes u64 | 80 max timestamp i64 | 88 created i64 | 96 cleaned below i64
//! 104 stride u64 | 112 rows u32 | 116 rows: offset i64, index i64, time before i64, position u64
//! ```
//! All numbers are little endian. An index file may be lost at any time. It can be rebuilt by
//! scanning the segment.

use ailurus_base::crc;
use ailurus_model::{Format, Index, Offset, ReplicaId, Term};

use super::frame::{FrameHeader, Seal};
use super::header::{FILE_HEADER_LEN, FileHeader};
use super::index::{INDEX_ROWS_MAX, IndexRow, ROW_LEN, SparseIndex};
use crate::segment::LogPosition;

/// The version of the index file format that this code writes.
pub const INDEX_FILE_VERSION: u16 = Format::IndexFile.only_version() as u16;

const MAGIC: &[u8; 8] = b"AilurIdx";
const ROWS_AT: usize = 116;

/// The metadata of one segment, which is known without reading its frames.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Summary {
    /// The values that the header CRC of every frame in this segment includes.
    pub seal: Seal,
    /// The position before the first entry.
    pub base: LogPosition,
    /// The position after the last entry.
    pub end: LogPosition,
    /// Size in bytes, from the start of the file to the end of the last frame.
    pub bytes: u64,
    /// Upper bound for the timestamps of the records; -1 if there are none. If the segment was
    /// written only by appends, this is the timestamp of one of its records.
    pub max_timestamp: i64,
    /// See [`FileHeader::created_ms`].
    pub created_ms: i64,
    /// See [`FileHeader::cleaned_below`].
    pub cleaned_below: Offset,
    /// Whether entries may be missing inside the file, because compaction or the removal of damage
    /// wrote it. This is derived from the header of the segment file.
    pub gaps: bool,
}

impl Summary {
    /// Returns the summary of a segment whose file has only a header.
    pub fn of_empty(header: &FileHeader) -> Self {
        Summary {
            seal: header.seal,
            base: header.base,
            end: header.base,
            bytes: FILE_HEADER_LEN as u64,
            max_timestamp: -1,
            created_ms: header.created_ms,
            cleaned_below: header.cleaned_below,
            gaps: header.end.is_some(),
        }
    }

    /// Adds the frame that follows the current end.
    pub fn push(&mut self, frame: &FrameHeader) {
        self.max_timestamp = self.max_timestamp.max(frame.max_timestamp());
        self.bytes += frame.frame_len();
        self.end = frame.end();
    }

    /// Returns whether the segment has no frames.
    pub fn is_empty(&self) -> bool {
        self.bytes == FILE_HEADER_LEN as u64
    }

    /// Returns whether every record of the segment was compacted against all older ones.
    pub fn is_clean(&self) -> bool {
        self.cleaned_below >= self.end.offset
    }
}

fn put_position(out: &mut Vec<u8>, position: &LogPosition) {
    out.extend_from_slice(&position.index.0.to_le_bytes());
    out.extend_from_slice(&position.offset.0.to_le_bytes());
    out.extend_from_slice(&position.term.0.to_le_bytes());
}

/// Encodes an index file.
pub fn encode_index_file(summary: &Summary, index: &SparseIndex) -> Vec<u8> {
    let mut out = Vec::with_capacity(ROWS_AT + index.rows().len() * ROW_LEN);
    out.extend_from_slice(MAGIC);
    out.extend_from_slice(&INDEX_FILE_VERSION.to_le_bytes());
    out.extend_from_slice(&[0; 6]);
    out.extend_from_slice(&summary.seal.replica.0.to_le_bytes());
    out.extend_from_slice(&summary.seal.salt.to_le_bytes());
    put_position(&mut out, &summary.base);
    put_position(&mut out, &summary.end);
    out.extend_from_slice(&summary.bytes.to_le_bytes());
    out.extend_from_slice(&summary.max_timestamp.to_le_bytes());
    out.extend_from_slice(&summary.created_ms.to_le_bytes());
    out.extend_from_slice(&summary.cleaned_below.0.to_le_bytes());
    out.extend_from_slice(&index.stride().to_le_bytes());
    out.extend_from_slice(&(index.rows().len() as u32).to_le_bytes());
    debug_assert_eq!(out.len(), ROWS_AT);
    for row in index.rows() {
        row.encode(&mut out);
    }
    let crc = crc::crc32c(&out[16..]);
    out[12..16].copy_from_slice(&crc.to_le_bytes());
    out
}

/// Decodes an index file; `None` if it is damaged or of another version. The caller checks whether
/// it belongs to the segment file.
pub fn decode_index_file(bytes: &[u8]) -> Option<(Summary, SparseIndex)> {
    if bytes.len() < ROWS_AT || &bytes[0..8] != MAGIC || bytes[8..10] != INDEX_FILE_VERSION.to_le_bytes() {
        return None;
    }
    if crc::crc32c(&bytes[16..]) != u32::from_le_bytes(bytes[12..16].try_into().ok()?) {
        return None;
    }
    let summary = decode_summary(bytes)?;
    let rows = bytes[ROWS_AT..].as_chunks::<ROW_LEN>().0;
    let counted = u32::from_le_bytes(bytes[112..116].try_into().ok()?) as usize;
    if rows.len() != counted || counted > INDEX_ROWS_MAX {
        return None;
    }
    let stride = u64::from_le_bytes(bytes[104..112].try_into().ok()?);
    Some((summary, SparseIndex::from_rows(stride, INDEX_ROWS_MAX, rows.iter().map(IndexRow::decode))))
}

fn decode_summary(bytes: &[u8]) -> Option<Summary> {
    let word = |at: usize| Some(i64::from_le_bytes(bytes.get(at..at + 8)?.try_into().ok()?));
    let position = |at: usize| {
        let term = i32::from_le_bytes(bytes.get(at + 16..at + 20)?.try_into().ok()?);
        Some(LogPosition { index: Index(word(at)?), offset: Offset(word(at + 8)?), term: Term(term) })
    };
    Some(Summary {
        seal: Seal { replica: ReplicaId(word(16)? as u64), salt: word(24)? as u64 },
        base: position(32)?,
        end: position(52)?,
        bytes: word(72)? as u64,
        max_timestamp: word(80)?,
        created_ms: word(88)?,
        cleaned_below: Offset(word(96)?),
        gaps: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn index_file() -> (Summary, SparseIndex) {
        let summary = Summary {
            seal: Seal { replica: ReplicaId(9), salt: 1 << 63 },
            base: LogPosition { index: Index(5), offset: Offset(3), term: Term(1) },
            end: LogPosition { index: Index(105), offset: Offset(100), term: Term(4) },
            bytes: 9000,
            max_timestamp: 77,
            created_ms: 1,
            cleaned_below: Offset(3),
            gaps: false,
        };
        let rows = (0..20).map(|n| IndexRow {
            offset: Offset(3 + n),
            index: Index(5 + n),
            time_before: n - 1,
            position: 128 + 100 * n as u64,
        });
        (summary, SparseIndex::from_rows(100, INDEX_ROWS_MAX, rows))
    }

    #[test]
    fn a_index_file_is_decoded_unchanged() {
        let (summary, index) = index_file();
        let bytes = encode_index_file(&summary, &index);
        let (read, rows) = decode_index_file(&bytes).expect("whole");
        assert_eq!((read, rows.rows()), (summary, index.rows()));
    }

    #[test]
    fn a_damaged_index_file_is_ignored() {
        let (summary, index) = index_file();
        let bytes = encode_index_file(&summary, &index);
        assert!(decode_index_file(&bytes[..bytes.len() - 1]).is_none());
        for at in 0..bytes.len() {
            let mut bad = bytes.clone();
            bad[at] ^= 0x10;
            // No check covers the two reserved bytes after the version, so that a later version may
            // use them.
            assert!(decode_index_file(&bad).is_none() || (10..12).contains(&at), "byte {at}");
        }
    }
}
