//! The row: the summary of a range of offsets, and the place of the section that has their details.

use std::ops::Range;

use ailurus_model::{Offset, TopicIdPartition};
use bytes::{Buf, BufMut};

use crate::names::ObjectName;

/// Size of an encoded row in bytes.
pub(crate) const ROW_BYTES: usize = 94;
/// The height of a row that refers to a block.
pub(crate) const BLOCK_HEIGHT: u8 = 0;
/// The height of a row that refers to the rows of a segment's blocks. Higher rows refer to pages.
pub(crate) const SEGMENT_HEIGHT: u8 = 1;
/// The length of the section of a lost row. Every block and every list of rows is longer.
const LOST_BYTES: u32 = 1;

/// A range of bytes in an object, which is always read as a whole.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct ObjectSection {
    pub(crate) object: ObjectName,
    pub(crate) position: u32,
    pub(crate) length: u32,
    pub(crate) crc: u32,
}

/// A node of a partition's list of objects.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TierRow {
    /// The first offset.
    pub base: Offset,
    /// The offset after the last one.
    pub end: Offset,
    /// The largest timestamp of the records, or -1.
    pub max_timestamp: i64,
    /// The time from which the age of the youngest block counts: its largest timestamp, or the time
    /// of its upload if its records have none.
    pub youngest_ms: i64,
    /// The lowest `youngest_ms` of the blocks. Retention reads no node without an old block.
    pub oldest_ms: i64,
    /// The bytes of all batches of the list before `base`, including deleted ones. Compaction
    /// changes this number only in the root, so a node's rows count from the row of their parent.
    pub bytes_before: u64,
    /// The bytes of the batches from `base` to `end`.
    pub bytes: u64,
    pub(crate) height: u8,
    pub(crate) section: ObjectSection,
}

impl TierRow {
    /// Returns the row for consecutive `rows`, which are stored in `section`.
    pub(crate) fn above(rows: &[TierRow], height: u8, section: ObjectSection) -> TierRow {
        let (first, last) = (rows[0], rows[rows.len() - 1]);
        assert!(are_consecutive(rows) && rows.iter().all(|row| row.height < height), "{rows:?} make no node");
        TierRow {
            base: first.base,
            end: last.end,
            max_timestamp: rows.iter().map(|row| row.max_timestamp).fold(-1, i64::max),
            youngest_ms: rows.iter().map(|row| row.youngest_ms).fold(i64::MIN, i64::max),
            oldest_ms: rows.iter().map(|row| row.oldest_ms).fold(i64::MAX, i64::min),
            bytes_before: first.bytes_before,
            bytes: last.bytes_through() - first.bytes_before,
            height,
            section,
        }
    }

    /// Like [`TierRow::bytes_before`], for the batches before `end`.
    pub fn bytes_through(&self) -> u64 {
        self.bytes_before + self.bytes
    }

    /// Returns whether retention keeps a part of the row, if it may delete the first `excess_bytes`
    /// of the list and everything before `oldest_ms`.
    pub fn is_retained(&self, excess_bytes: u64, oldest_ms: i64) -> bool {
        self.bytes_through() > excess_bytes && self.youngest_ms >= oldest_ms
    }

    /// Returns the object that has the row's section.
    pub fn object(&self) -> ObjectName {
        self.section.object
    }

    /// Returns whether the row stands for records that are missing. Its section cannot be read.
    pub fn is_lost(&self) -> bool {
        self.section.length == LOST_BYTES
    }

    /// Returns a lost row for a block with some of this row's `offsets`.
    #[must_use]
    pub fn lost_block(&self, offsets: Range<Offset>) -> TierRow {
        self.lost(offsets, self.object(), BLOCK_HEIGHT)
    }

    /// Returns a lost row for some of this row's `offsets`, whose records were in `object`. Its
    /// size is an estimate.
    pub(crate) fn lost(&self, offsets: Range<Offset>, object: ObjectName, height: u8) -> TierRow {
        let (base, end) = (offsets.start, offsets.end);
        let bytes = i128::from(self.bytes) * i128::from(end.since(base)) / i128::from(self.end.since(self.base));
        let section = ObjectSection { object, position: 0, length: LOST_BYTES, crc: 0 };
        TierRow { base, end, bytes: bytes as u64, height, section, ..*self }
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let (kind, base, id) = match self.section.object {
            ObjectName::Own { base, id, .. } => (0, base.0, id),
            ObjectName::Shared(id) => (1, 0, id),
        };
        out.extend([self.height, kind]);
        out.put_i64_le(base);
        out.put_u128_le(id);
        for field in [self.section.position, self.section.length, self.section.crc] {
            out.put_u32_le(field);
        }
        for field in [self.base.0, self.end.0, self.max_timestamp, self.youngest_ms, self.oldest_ms] {
            out.put_i64_le(field);
        }
        out.put_u64_le(self.bytes_before);
        out.put_u64_le(self.bytes);
    }

    fn decode(partition: TopicIdPartition, mut bytes: &[u8]) -> Option<TierRow> {
        let (height, kind) = (bytes.get_u8(), bytes.get_u8());
        let object = match (kind, Offset(bytes.get_i64_le()), bytes.get_u128_le()) {
            (0, base, id) => ObjectName::Own { partition, base, id },
            (1, _, id) => ObjectName::Shared(id),
            _ => return None,
        };
        let [position, length, crc] = [(); 3].map(|()| bytes.get_u32_le());
        let [base, end, max_timestamp, youngest_ms, oldest_ms] = [(); 5].map(|()| bytes.get_i64_le());
        let [bytes_before, bytes] = [(); 2].map(|()| bytes.get_u64_le());
        let section = ObjectSection { object, position, length, crc };
        let (base, end) = (Offset(base), Offset(end));
        let row = TierRow { base, end, max_timestamp, youngest_ms, oldest_ms, bytes_before, bytes, height, section };
        (base < end && length > 0 && bytes_before.checked_add(bytes).is_some()).then_some(row)
    }
}

/// Lets consecutive `rows` count their bytes from `bytes_before` on.
pub(crate) fn recount(rows: &mut [TierRow], mut bytes_before: u64) {
    for row in rows {
        row.bytes_before = bytes_before;
        bytes_before = row.bytes_through();
    }
}

/// Encodes a page, or the index of a segment.
pub(crate) fn encode_rows(rows: &[TierRow]) -> Vec<u8> {
    let mut out = Vec::with_capacity(rows.len() * ROW_BYTES);
    rows.iter().for_each(|row| row.encode(&mut out));
    out
}

/// Decodes the result of [`encode_rows`]. Returns `None` unless the rows are valid and consecutive.
pub(crate) fn decode_rows(partition: TopicIdPartition, bytes: &[u8]) -> Option<Vec<TierRow>> {
    let (rows, rest) = bytes.as_chunks::<ROW_BYTES>();
    let rows: Vec<TierRow> = rows.iter().map(|row| TierRow::decode(partition, row)).collect::<Option<_>>()?;
    (rest.is_empty() && are_consecutive(&rows)).then_some(rows)
}

pub(crate) fn are_consecutive(rows: &[TierRow]) -> bool {
    rows.windows(2).all(|pair| pair[0].end == pair[1].base && pair[0].bytes_through() == pair[1].bytes_before)
}
