//! The format of a spill file: only encoding and decoding. `docs/formats/spill.md` has the tables.
//!
//! ```text
//! file    | extent | extent | ... | zeros | numbers of kept files | rows | trailer
//! extent  | runs | frames
//! run     | slot of the kept file u32 | position u32 | len u32
//! trailer | number u64 | created ms i64 | kept files u32 | rows u32 | version u32 | crc32c u32 | magic
//! ```
//! A file of format level 2 has only extents without runs, which the checkpoints list.

use ailurus_base::crc::crc32c;
use ailurus_model::{Format, FormatLevel, Index, Offset, ReplicaId};

use crate::cursor::ByteCursor;
use crate::position::LogPosition;
use crate::segment::format::frame::Seal;

/// The first version of checkpoints whose spill files have a table.
pub(super) const TABLE_VERSION: u32 = Format::CheckpointFile.version_at(FormatLevel::THIRD);
pub(super) const RUN_LEN: usize = 12;
pub(super) const TRAILER_LEN: usize = 40;
const ROW_LEN: usize = 72;
const MAGIC: [u8; 8] = *b"AILURUSP";

/// Where a checkpoint finds the extents of its log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SpilledAt {
    /// The shard that has the files.
    pub(crate) shard: u16,
    pub(crate) extents: ExtentList,
}

/// The extents of a log, as its checkpoint names them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ExtentList {
    /// The number of the file with the last extent. Each row names the file of the one before it.
    EndsIn(u64),
    /// The extents of format level 2, in the order of the log. There is at least one.
    Listed(Vec<ListedExtent>),
}

/// An extent in a file without a table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ListedExtent {
    /// The number of the file.
    pub(crate) file: u64,
    pub(crate) position: u32,
    pub(crate) len: u32,
    /// The index after the last entry.
    pub(crate) end_index: Index,
    /// The offset after the last entry.
    pub(crate) end_offset: Offset,
}

/// The place and the summary of consecutive entries of one log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Extent {
    /// The position after the last entry.
    pub(crate) end: LogPosition,
    /// The largest timestamp of the records; -1 if none has one, and `i64::MAX` if it is unknown.
    pub(crate) max_timestamp: i64,
    /// The bytes that the entries take in a segment.
    pub(crate) bytes: u32,
    /// The position in the spill file.
    pub(super) position: u32,
    pub(super) runs: u32,
    pub(super) runs_crc: u32,
    /// The length of the frames, which follow the runs.
    pub(super) frames_len: u32,
}

impl Extent {
    /// Returns the part of [`Extent::bytes`] that is in kept files.
    pub(crate) fn kept_bytes(&self) -> u64 {
        u64::from(self.bytes - self.frames_len)
    }

    /// Returns the place of the runs in the spill file.
    pub(super) fn runs_range(&self) -> std::ops::Range<u64> {
        u64::from(self.position)..u64::from(self.position) + u64::from(self.runs) * RUN_LEN as u64
    }

    /// Returns the place of the whole extent in the spill file.
    pub(super) fn range(&self) -> std::ops::Range<u64> {
        u64::from(self.position)..self.runs_range().end + u64::from(self.frames_len)
    }

    /// Decodes the runs at the beginning of `bytes`. Returns `None` if they are damaged.
    pub(super) fn decode_runs(&self, bytes: &[u8]) -> Option<Vec<KeptRun>> {
        let mut cursor =
            ByteCursor(bytes.get(..self.runs as usize * RUN_LEN).filter(|raw| crc32c(raw) == self.runs_crc)?);
        (0..self.runs)
            .map(|_| Some(KeptRun { slot: cursor.unsigned()?, position: cursor.unsigned()?, len: cursor.unsigned()? }))
            .collect()
    }
}

/// Batches of one log that follow each other in a kept file, as entries of the journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct KeptRun {
    /// The place of the file in [`SpillTable::kept`].
    pub(super) slot: u32,
    pub(super) position: u32,
    pub(super) len: u32,
}

impl KeptRun {
    pub(super) fn range(self) -> std::ops::Range<u64> {
        u64::from(self.position)..u64::from(self.position) + u64::from(self.len)
    }

    pub(super) fn encode(self, out: &mut Vec<u8>) {
        [self.slot, self.position, self.len].iter().for_each(|field| out.extend_from_slice(&field.to_le_bytes()));
    }
}

/// One row of the table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ExtentRow {
    pub(super) replica: ReplicaId,
    /// The index of the first entry.
    pub(super) base: Index,
    /// The number of the file with the log's previous extent; 0 if there was none.
    pub(super) previous: u64,
    pub(super) extent: Extent,
}

/// The table at the end of a spill file.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct SpillTable {
    /// The time at which the file was begun, in ms since 1970.
    pub(super) created_ms: i64,
    /// The numbers of the kept files to which the runs refer.
    pub(super) kept: Vec<u64>,
    /// The extents in the order of the file.
    pub(super) rows: Vec<ExtentRow>,
}

impl SpillTable {
    /// Encodes the table of the file `number`, with its trailer.
    pub(super) fn encode(&self, number: u64) -> Vec<u8> {
        let mut out: Vec<u8> = self.kept.iter().flat_map(|kept| kept.to_le_bytes()).collect();
        for ExtentRow { replica, base, previous, extent } in &self.rows {
            let Extent { end, max_timestamp, bytes, position, runs, runs_crc, frames_len } = *extent;
            let words = [replica.0 as i64, *previous as i64, base.0, end.index.0, end.offset.0, max_timestamp];
            out.extend(words.into_iter().flat_map(i64::to_le_bytes));
            out.extend(
                [end.term.0 as u32, bytes, position, runs, runs_crc, frames_len].into_iter().flat_map(u32::to_le_bytes),
            );
        }
        out.extend([number as i64, self.created_ms].into_iter().flat_map(i64::to_le_bytes));
        out.extend(
            [self.kept.len() as u32, self.rows.len() as u32, TABLE_VERSION].into_iter().flat_map(u32::to_le_bytes),
        );
        out.extend_from_slice(&crc32c(&out).to_le_bytes());
        out.extend_from_slice(&MAGIC);
        out
    }

    /// Returns the length of the table with its trailer, given the last bytes of the file. Returns
    /// `None` if they are no trailer.
    pub(super) fn encoded_len(last: &[u8]) -> Option<u64> {
        let (kept, rows) = counts(last)?;
        Some(8 * u64::from(kept) + ROW_LEN as u64 * u64::from(rows) + TRAILER_LEN as u64)
    }

    /// Decodes the table with which `bytes` end. Returns `None` if it is damaged, or not that of
    /// the file `number`.
    pub(super) fn decode(bytes: &[u8], number: u64) -> Option<SpillTable> {
        let (kept, rows) = counts(bytes)?;
        let start = bytes.len().checked_sub(usize::try_from(SpillTable::encoded_len(bytes)?).ok()?)?;
        let (covered, crc) = bytes[start..bytes.len() - MAGIC.len()].split_last_chunk::<4>()?;
        let mut cursor = ByteCursor(Some(covered).filter(|covered| crc32c(covered) == u32::from_le_bytes(*crc))?);
        let kept = (0..kept).map(|_| Some(cursor.word()? as u64)).collect::<Option<_>>()?;
        let rows = (0..rows).map(|_| decode_row(&mut cursor)).collect::<Option<_>>()?;
        (cursor.word()? as u64 == number).then_some(SpillTable { created_ms: cursor.word()?, kept, rows })
    }
}

/// Returns the numbers of kept files and of rows in the trailer with which `bytes` end.
fn counts(bytes: &[u8]) -> Option<(u32, u32)> {
    let mut cursor = ByteCursor(&bytes.last_chunk::<TRAILER_LEN>()?[16..]);
    let (kept, rows, version, _crc) = (cursor.unsigned()?, cursor.unsigned()?, cursor.unsigned()?, cursor.unsigned()?);
    (version == TABLE_VERSION && cursor.take()? == MAGIC).then_some((kept, rows))
}

fn decode_row(cursor: &mut ByteCursor<'_>) -> Option<ExtentRow> {
    let (replica, previous, base) = (ReplicaId(cursor.word()? as u64), cursor.word()? as u64, Index(cursor.word()?));
    let (index, offset, max_timestamp) = (Index(cursor.word()?), Offset(cursor.word()?), cursor.word()?);
    let extent = Extent {
        end: LogPosition { index, offset, term: cursor.term()? },
        max_timestamp,
        bytes: cursor.unsigned()?,
        position: cursor.unsigned()?,
        runs: cursor.unsigned()?,
        runs_crc: cursor.unsigned()?,
        frames_len: cursor.unsigned()?,
    };
    Some(ExtentRow { replica, base, previous, extent })
}

/// Returns the seal of the frames of `replica` in the spill file with this number.
pub(super) fn seal(replica: ReplicaId, file: u64) -> Seal {
    Seal { replica, salt: file }
}

#[cfg(test)]
mod tests {
    use ailurus_model::Term;

    use super::*;

    #[test]
    fn a_table_is_read_back_only_whole_and_in_its_own_file() {
        let end = LogPosition { index: Index(12), offset: Offset(10), term: Term(3) };
        let extent = Extent { end, max_timestamp: -1, bytes: 900, position: 24, runs: 2, runs_crc: 7, frames_len: 33 };
        let row = ExtentRow { replica: ReplicaId(u64::MAX), base: Index(4), previous: 2, extent };
        let table = SpillTable { created_ms: 1 << 40, kept: vec![5, 3], rows: vec![row; 2] };
        let encoded = table.encode(9);
        assert_eq!(SpillTable::encoded_len(&encoded), Some(encoded.len() as u64));
        assert_eq!(SpillTable::decode(&[&[1; 10], &encoded[..]].concat(), 9), Some(table));
        assert_eq!(SpillTable::decode(&encoded, 8), None);
        for at in 0..encoded.len() {
            let mut damaged = encoded.clone();
            damaged[at] ^= 0x10;
            assert_eq!((SpillTable::decode(&damaged, 9), SpillTable::decode(&encoded[at + 1..], 9)), (None, None));
        }
    }
}
