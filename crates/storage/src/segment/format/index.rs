//! A sparse index of a segment: finds the file position for an offset, an index or a timestamp.
//!
//! The index has about one row per stride of bytes. It is only a hint: a reader starts at a row and
//! then reads frame by frame, and every frame is verified. Further from the start of the file, rows
//! are further apart than a small stride, so that the index stays small for thousands of logs.
//!
//! Invariants:
//! - No value decreases from one row to the next, in any column.
//! - Each row refers to the start of a frame.
//! - The number of rows never exceeds its limit. When the index is full, every second row is
//!   removed and the stride at least doubles. So the index of any segment fits in memory.

use ailurus_model::{Index, Offset};

use super::frame::FrameHeader;

/// Maximum number of rows in memory and in an index file. They take at most 32 KiB, and every log
/// of the shard may have such an index in memory at the same time. In a segment of 1 GiB, two rows
/// are at most 2 MiB apart, so a frame is found with one or two reads.
pub const INDEX_ROWS_MAX: usize = 1024;
/// Maximum number of rows of the growing segment that a checkpoint contains. They are enough to
/// find the approximate position after a restart, and few enough to be written for a thousand
/// partitions each time a journal file is recycled. Readers add the other rows again.
pub const CHECKPOINT_ROWS_MAX: usize = 32;
// A checkpoint stores the number of its rows as a `u16`, and an index is built from them.
const _: () = assert!(CHECKPOINT_ROWS_MAX <= u16::MAX as usize && CHECKPOINT_ROWS_MAX <= INDEX_ROWS_MAX);
/// The distance from a row to the next one is at least its position divided by this number, up to
/// [`FAR_BYTES`].
const POSITION_PER_DISTANCE: u64 = 8;
/// The distance of the rows in all but the first megabyte of a segment, unless the stride is
/// larger. It is two of the smallest reads, so closer rows would hardly save a read.
const FAR_BYTES: u64 = 128 << 10;
/// Length of an encoded row in bytes.
pub const ROW_LEN: usize = 32;

/// One row of a sparse index.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct IndexRow {
    /// Kafka offset of the frame: the base offset of a batch.
    pub offset: Offset,
    /// Log index of the frame.
    pub index: Index,
    /// Upper bound for the timestamps of all earlier records in the segment; -1 if there are none.
    pub time_before: i64,
    /// Byte position of the frame in the file.
    pub position: u64,
}

impl IndexRow {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.offset.0.to_le_bytes());
        out.extend_from_slice(&self.index.0.to_le_bytes());
        out.extend_from_slice(&self.time_before.to_le_bytes());
        out.extend_from_slice(&self.position.to_le_bytes());
    }

    pub(crate) fn decode(bytes: &[u8; ROW_LEN]) -> IndexRow {
        let word = |at: usize| i64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"));
        IndexRow { offset: Offset(word(0)), index: Index(word(8)), time_before: word(16), position: word(24) as u64 }
    }
}

/// The sparse index of one segment.
#[derive(Clone, Debug)]
pub struct SparseIndex {
    rows: Vec<IndexRow>,
    stride: u64,
    rows_max: usize,
}

impl SparseIndex {
    /// Creates an empty index with one row per `stride` bytes (Kafka's `index.interval.bytes`), and
    /// at most `rows_max` rows.
    pub fn new(stride: u64, rows_max: usize) -> Self {
        assert!(rows_max >= 2, "thinning halves the rows");
        SparseIndex { rows: Vec::new(), stride: stride.max(1), rows_max }
    }

    /// Creates an index from stored rows. Rows that do not ascend are ignored.
    pub fn from_rows(stride: u64, rows_max: usize, rows: impl IntoIterator<Item = IndexRow>) -> Self {
        let mut index = Self::new(stride, rows_max);
        for row in rows {
            index.push(row);
        }
        index
    }

    /// Returns the minimum distance between two rows in bytes.
    pub fn stride(&self) -> u64 {
        self.stride
    }

    /// Returns the rows in ascending order.
    pub fn rows(&self) -> &[IndexRow] {
        &self.rows
    }

    /// Adds a frame that was appended at `position`. All frames added before must have
    /// lower positions.
    pub fn note(&mut self, header: &FrameHeader, position: u64, time_before: i64) {
        self.push(IndexRow { offset: header.offset, index: header.index, time_before, position });
    }

    fn push(&mut self, row: IndexRow) {
        if let Some(last) = self.rows.last() {
            let ascends = row.offset >= last.offset && row.index > last.index && row.time_before >= last.time_before;
            if !ascends || row.position < self.next_position(last) {
                return;
            }
        }
        if self.rows.len() == self.rows_max {
            self.thin();
        }
        self.rows.push(row);
    }

    /// Returns the lowest position that the row after `row` may have.
    fn next_position(&self, row: &IndexRow) -> u64 {
        row.position + self.stride.max((row.position / POSITION_PER_DISTANCE).min(FAR_BYTES))
    }

    fn thin(&mut self) {
        let mut place = 0;
        self.rows.retain(|_| {
            place += 1;
            place % 2 == 1
        });
        // New rows must be as far apart as the remaining ones. Otherwise repeated thinning would
        // leave too few early rows.
        let mean = self.rows.last().map_or(0, |last| last.position / self.rows.len() as u64);
        self.stride = mean.max(2 * self.stride);
    }

    /// Adds a frame that a reader found at any position. After a restart the index has only the few
    /// rows of the checkpoint.
    pub fn learn(&mut self, row: IndexRow) {
        let place = self.rows.partition_point(|known| known.position <= row.position);
        let far_from_left = place == 0 || row.position >= self.next_position(&self.rows[place - 1]);
        let far_from_right = self.rows.get(place).is_none_or(|right| right.position >= self.next_position(&row));
        if far_from_left && far_from_right && self.rows.len() < self.rows_max {
            self.rows.insert(place, row);
        }
    }

    /// Returns the last row at or before `offset`.
    pub fn by_offset(&self, offset: Offset) -> Option<&IndexRow> {
        self.rows[..self.rows.partition_point(|row| row.offset <= offset)].last()
    }

    /// Returns the last row at or before `index`.
    pub fn by_index(&self, index: Index) -> Option<&IndexRow> {
        self.rows[..self.rows.partition_point(|row| row.index <= index)].last()
    }

    /// Returns the last row before which no record has a timestamp of `time` or later.
    pub fn by_time(&self, time: i64) -> Option<&IndexRow> {
        self.rows[..self.rows.partition_point(|row| row.time_before < time)].last()
    }

    /// Returns an upper bound for the timestamps of all records before `position`, taken from the
    /// next row.
    pub fn time_bound(&self, position: u64) -> Option<i64> {
        self.rows.get(self.rows.partition_point(|row| row.position < position)).map(|row| row.time_before)
    }

    /// Returns at most `count` evenly spaced rows.
    pub fn sample(&self, count: usize) -> Vec<IndexRow> {
        let step = self.rows.len().div_ceil(count).max(1);
        self.rows.iter().step_by(step).copied().collect()
    }

    /// Returns the memory size of the index in bytes.
    pub fn memory(&self) -> usize {
        self.rows.capacity() * size_of::<IndexRow>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(n: i64) -> IndexRow {
        IndexRow { offset: Offset(n * 3), index: Index(n * 3 + 2), time_before: n * 100, position: (n * 10) as u64 }
    }

    #[test]
    fn a_lookup_returns_the_last_row_at_or_before_the_target() {
        let index = SparseIndex::from_rows(10, 64, (0..10).map(row));
        assert_eq!(index.by_offset(Offset(11)), Some(&row(3)));
        assert_eq!(index.by_offset(Offset(12)), Some(&row(4)));
        assert_eq!(index.by_index(Index(1)), None);
        assert_eq!(index.by_index(Index(2)), Some(&row(0)));
        assert_eq!(index.by_time(0), None);
        assert_eq!(index.by_time(1), Some(&row(0)));
        assert_eq!(index.by_time(300), Some(&row(2)));
        assert_eq!(index.by_time(301), Some(&row(3)));
    }

    #[test]
    fn a_full_table_drops_rows_and_keeps_its_limit() {
        let mut index = SparseIndex::new(10, 8);
        for n in 0..1000 {
            index.push(row(n));
            assert!(index.rows().len() <= 8);
            assert!(index.rows().windows(2).all(|pair| pair[0].position < pair[1].position));
        }
        assert_eq!(index.by_offset(Offset(0)), Some(&row(0)));
        assert!(index.rows().len() >= 4);
    }

    #[test]
    fn rows_closer_than_the_stride_are_not_kept() {
        let index = SparseIndex::from_rows(25, 64, (0..10).map(row));
        assert_eq!(index.rows().iter().map(|row| row.position).collect::<Vec<_>>(), [0, 30, 60, 90]);
    }

    /// Returns the index of a segment of `bytes` with frames of 4 KiB, with the default stride.
    fn of_segment(bytes: u64) -> SparseIndex {
        let rows = (0..bytes >> 12).map(|n| IndexRow { position: n << 12, ..row(n as i64) });
        SparseIndex::from_rows(4096, INDEX_ROWS_MAX, rows)
    }

    #[test]
    fn the_index_of_a_small_segment_is_small_and_that_of_a_large_one_is_even() {
        assert_eq!(of_segment(32 << 10).rows().len(), 8);
        assert!(of_segment(4 << 20).memory() <= 2 << 10);
        let large = of_segment(1 << 30);
        assert!(large.rows().windows(2).all(|pair| pair[1].position - pair[0].position <= 2 << 20));
    }

    #[test]
    fn readers_add_rows_that_a_sample_lacks() {
        let full = SparseIndex::from_rows(10, 64, (0..9).map(row));
        let mut index = SparseIndex::from_rows(10, 64, full.sample(4));
        assert!(index.rows().len() <= 4);
        for n in (0..9).rev() {
            index.learn(row(n));
        }
        assert_eq!(index.rows(), full.rows());
    }

    #[test]
    fn a_row_is_decoded_unchanged() {
        let mut bytes = Vec::new();
        row(77).encode(&mut bytes);
        assert_eq!(IndexRow::decode(bytes.as_slice().try_into().expect("32 bytes")), row(77));
    }
}
