//! The header of a segment file.
//!
//! ```text
//!   0 magic "AilurSeg" | 8 version u16 | 10 reserved u16 = 0 | 12 header length u32 = 128
//!  16 replica u64 | 24 salt u64
//!  32 base index i64 | 40 base offset i64 | 48 term before i32 | 52 reserved u32 = 0 | 56 created (ms since 1970) i64
//!  64 cleaned below (offset) i64
//!  72 end index i64 | 80 end offset i64 | 88 end term i32        all -1 unless the file was written whole, by compaction
//!  92 reserved [u8; 32] = 0 | 124 crc32c of the 124 bytes before u32
//! ```
//! All numbers are little endian.

use ailurus_base::crc;
use ailurus_model::{Format, Index, Offset, ReplicaId, Term};

use super::frame::Seal;
use crate::segment::LogPosition;

/// Length of the header in bytes. The first frame begins here.
pub const FILE_HEADER_LEN: usize = 128;
/// The format version that this code writes. The code reads this version and all earlier ones.
pub const FORMAT_VERSION: u16 = Format::Segment.only_version() as u16;

const MAGIC: &[u8; 8] = b"AilurSeg";
const CRC_AT: usize = 124;

/// The metadata at the start of a segment file. It is written once, when the file is created.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileHeader {
    /// The values that the header CRC of every frame in this file includes.
    pub seal: Seal,
    /// The position before the first entry.
    pub base: LogPosition,
    /// Time at which the file was created, in ms since 1970. For a compacted file, the creation
    /// time of the oldest file that was merged into it.
    pub created_ms: i64,
    /// Records below this offset were compacted against all older records. Equal to the base offset
    /// if the segment was never compacted.
    pub cleaned_below: Offset,
    /// The position after the last entry, which compaction may have removed. `None` for a file that
    /// was written by appends.
    pub end: Option<LogPosition>,
}

impl FileHeader {
    /// Returns the encoded header.
    pub fn encode(&self) -> [u8; FILE_HEADER_LEN] {
        let end = self.end.unwrap_or(LogPosition { index: Index(-1), offset: Offset(-1), term: Term(-1) });
        let mut out = [0; FILE_HEADER_LEN];
        out[0..8].copy_from_slice(MAGIC);
        out[8..10].copy_from_slice(&FORMAT_VERSION.to_le_bytes());
        out[12..16].copy_from_slice(&(FILE_HEADER_LEN as u32).to_le_bytes());
        out[16..24].copy_from_slice(&self.seal.replica.0.to_le_bytes());
        out[24..32].copy_from_slice(&self.seal.salt.to_le_bytes());
        out[32..40].copy_from_slice(&self.base.index.0.to_le_bytes());
        out[40..48].copy_from_slice(&self.base.offset.0.to_le_bytes());
        out[48..52].copy_from_slice(&self.base.term.0.to_le_bytes());
        out[56..64].copy_from_slice(&self.created_ms.to_le_bytes());
        out[64..72].copy_from_slice(&self.cleaned_below.0.to_le_bytes());
        out[72..80].copy_from_slice(&end.index.0.to_le_bytes());
        out[80..88].copy_from_slice(&end.offset.0.to_le_bytes());
        out[88..92].copy_from_slice(&end.term.0.to_le_bytes());
        let crc = crc::crc32c(&out[..CRC_AT]);
        out[CRC_AT..].copy_from_slice(&crc.to_le_bytes());
        out
    }

    /// Parses the header of a file that should belong to `replica`. The error is a
    /// message for the operator.
    pub fn parse(bytes: &[u8], replica: ReplicaId) -> Result<FileHeader, String> {
        let Some(bytes) = bytes.first_chunk::<FILE_HEADER_LEN>() else {
            return Err(format!("{} bytes are too few for a segment header", bytes.len()));
        };
        if &bytes[0..8] != MAGIC {
            return Err("not a segment file (magic)".into());
        }
        let version = u16::from_le_bytes([bytes[8], bytes[9]]);
        if version != FORMAT_VERSION {
            return Err(format!("segment format version {version}, this program reads version {FORMAT_VERSION}"));
        }
        if crc::crc32c(&bytes[..CRC_AT]) != u32::from_le_bytes(four(bytes, CRC_AT)) {
            return Err("header crc does not match".into());
        }
        let header = decode(bytes);
        if header.seal.replica != replica {
            return Err(format!("belongs to replica {}, not {replica}", header.seal.replica));
        }
        Ok(header)
    }
}

fn decode(bytes: &[u8; FILE_HEADER_LEN]) -> FileHeader {
    let position = |index_at: usize, offset_at: usize, term_at: usize| LogPosition {
        index: Index(i64::from_le_bytes(eight(bytes, index_at))),
        offset: Offset(i64::from_le_bytes(eight(bytes, offset_at))),
        term: Term(i32::from_le_bytes(four(bytes, term_at))),
    };
    let end = position(72, 80, 88);
    FileHeader {
        seal: Seal {
            replica: ReplicaId(u64::from_le_bytes(eight(bytes, 16))),
            salt: u64::from_le_bytes(eight(bytes, 24)),
        },
        base: position(32, 40, 48),
        created_ms: i64::from_le_bytes(eight(bytes, 56)),
        cleaned_below: Offset(i64::from_le_bytes(eight(bytes, 64))),
        end: (end.index.0 >= 0).then_some(end),
    }
}

fn eight(bytes: &[u8], at: usize) -> [u8; 8] {
    bytes[at..at + 8].try_into().expect("eight bytes")
}

fn four(bytes: &[u8], at: usize) -> [u8; 4] {
    bytes[at..at + 4].try_into().expect("four bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header() -> FileHeader {
        FileHeader {
            seal: Seal { replica: ReplicaId(7), salt: 0xfeed },
            base: LogPosition { index: Index(12), offset: Offset(10), term: Term(3) },
            created_ms: 1_700_000_000_000,
            cleaned_below: Offset(10),
            end: None,
        }
    }

    #[test]
    fn a_header_is_decoded_unchanged() {
        let grown = header();
        let whole =
            FileHeader { end: Some(LogPosition { index: Index(40), offset: Offset(37), term: Term(4) }), ..grown };
        assert_eq!(FileHeader::parse(&grown.encode(), ReplicaId(7)), Ok(grown));
        assert_eq!(FileHeader::parse(&whole.encode(), ReplicaId(7)), Ok(whole));
    }

    #[test]
    fn any_flipped_bit_and_any_other_replica_is_refused() {
        let bytes = header().encode();
        for bit in 0..FILE_HEADER_LEN * 8 {
            let mut bad = bytes;
            bad[bit / 8] ^= 1 << (bit % 8);
            assert!(FileHeader::parse(&bad, ReplicaId(7)).is_err(), "bit {bit}");
        }
        assert!(FileHeader::parse(&bytes, ReplicaId(8)).is_err());
        assert!(FileHeader::parse(&bytes[..100], ReplicaId(7)).is_err());
    }
}
