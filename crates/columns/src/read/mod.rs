//! Reads Parquet files of any engine from byte ranges, under the current schema of their table.
//!
//! The caller fetches the footer, and then the ranges of one row group at a time. `projection`
//! matches the wanted fields with those of the file. `leaf` decodes one column page by page, and
//! `rows` joins the columns to nested rows.
//!
//! Damage gives an error, never a panic. In a file of another engine, a changed value can go
//! unnoticed, because only the checksums of this crate are verified.

mod leaf;
mod pages;
mod projection;
mod rows;

use std::ops::Range;
use std::sync::Arc;

use ailurus_base::crc::crc32c;
use ailurus_iceberg::TableField;
use bytes::Bytes;
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData, ParquetMetaDataReader};

use self::leaf::LeafCursor;
use self::projection::FileProjection;
pub use self::rows::RowGroupReader;
use crate::cell::TableCell;
use crate::checksums::{self, FooterChecksum};
use crate::error::{ColumnsResult, contained, damaged};

/// The end of a file: the length of the metadata, and `PAR1`.
const TRAILER_BYTES: usize = 8;

/// The largest footer. One of this size describes over 100,000 column chunks.
const FOOTER_BYTES_MAX: usize = 32 << 20;

/// Returns the number of bytes at the end of a file that [`ParquetReader::new`] needs. `tail` has
/// at least the last eight bytes.
pub fn footer_bytes(tail: &[u8]) -> ColumnsResult<usize> {
    let length = tail.strip_suffix(b"PAR1").and_then(<[u8]>::last_chunk);
    match u32::from_le_bytes(*length.ok_or_else(|| damaged("the footer is missing or encrypted"))?) as usize {
        length @ ..=FOOTER_BYTES_MAX => Ok(size_of::<FooterChecksum>() + length + TRAILER_BYTES),
        length => Err(damaged(format!("the footer has {length} bytes, and the limit is {FOOTER_BYTES_MAX}"))),
    }
}

/// Returns the top-level `fields` of all rows of a small file.
pub fn read_rows(file: &Bytes, fields: &[TableField]) -> ColumnsResult<Vec<Vec<TableCell>>> {
    let reader = ParquetReader::new(file, file.len() as u64, fields)?;
    let mut rows = Vec::new();
    for group in 0..reader.row_groups() {
        for row in reader.read_in(group, file)? {
            rows.push(row?.1);
        }
    }
    Ok(rows)
}

/// The footer of a file, and the columns to read from it. Clones share their memory.
#[derive(Clone)]
pub struct ParquetReader {
    footer: Arc<ParquetMetaData>,
    projection: Arc<FileProjection>,
    checksums: Arc<[u32]>,
}

impl ParquetReader {
    /// Prepares to read the top-level `fields` from a file that ends with `tail`. Fields that the
    /// file lacks are null, and values are promoted to the types of `fields`.
    pub fn new(tail: &[u8], file_bytes: u64, fields: &[TableField]) -> ColumnsResult<ParquetReader> {
        let start = tail.len().checked_sub(footer_bytes(tail)?).ok_or_else(|| damaged("the footer is not complete"))?;
        let (checksum, tail) = tail[start..].split_first_chunk().expect("`footer_bytes` counts the checksum");
        let metadata = &tail[..tail.len() - TRAILER_BYTES];
        contained(|| {
            let footer = ParquetMetaDataReader::decode_metadata(metadata).map_err(damaged)?;
            let checksums = checksums::of_chunks(*checksum, tail, footer.file_metadata())?.into();
            check_row_groups(&footer, file_bytes)?;
            let projection = FileProjection::new(footer.file_metadata().schema(), fields)?;
            Ok(ParquetReader { footer: Arc::new(footer), projection: Arc::new(projection), checksums })
        })
    }

    /// Returns the number of row groups.
    pub fn row_groups(&self) -> usize {
        self.footer.num_row_groups()
    }

    /// Returns the number of rows in the file.
    pub fn rows(&self) -> u64 {
        self.footer.file_metadata().num_rows().cast_unsigned()
    }

    /// Returns the parts of the file that [`ParquetReader::read`] needs, in ascending order.
    pub fn ranges(&self, group: usize) -> Vec<Range<u64>> {
        let mut ranges: Vec<Range<u64>> = self.chunks(group).map(chunk_range).collect();
        ranges.sort_unstable_by_key(|range| range.start);
        ranges.dedup_by(|next, joined| {
            let is_adjacent = next.start <= joined.end;
            if is_adjacent {
                joined.end = joined.end.max(next.end);
            }
            is_adjacent
        });
        ranges
    }

    /// Opens a row group. `fetched` has the content of each of its [`ParquetReader::ranges`].
    pub fn read(&self, group: usize, fetched: &[Bytes]) -> ColumnsResult<RowGroupReader> {
        let pieces: Vec<(u64, &Bytes)> = self.ranges(group).iter().map(|range| range.start).zip(fetched).collect();
        self.open(group, &pieces)
    }

    /// Opens a row group of a file that is in memory as a whole.
    pub fn read_in(&self, group: usize, file: &Bytes) -> ColumnsResult<RowGroupReader> {
        self.open(group, &[(0, file)])
    }

    /// Opens a row group from pieces of the file, each with its position.
    fn open(&self, group: usize, pieces: &[(u64, &Bytes)]) -> ColumnsResult<RowGroupReader> {
        let (mut leaves, first_chunk) = (Vec::new(), group * self.footer.row_group(group).num_columns());
        for (chunk, column) in self.chunks(group).zip(&self.projection.columns) {
            let range = chunk_range(chunk);
            let piece =
                pieces.iter().find(|(start, bytes)| *start <= range.start && range.end - start <= bytes.len() as u64);
            let (start, bytes) = piece.ok_or_else(|| damaged("a column is shorter than the footer says"))?;
            let bytes = bytes.slice((range.start - start) as usize..(range.end - start) as usize);
            if self.checksums.get(first_chunk + column).is_some_and(|stored| *stored != crc32c(&bytes)) {
                return Err(damaged(format!("column {column} of row group {group} does not match its checksum")));
            }
            leaves.push(contained(|| LeafCursor::new(chunk, bytes))?);
        }
        let rows = |group| self.footer.row_group(group).num_rows().cast_unsigned();
        let first: u64 = (0..group).map(rows).sum();
        Ok(RowGroupReader::new(self.projection.clone(), leaves, first..first + rows(group)))
    }

    fn chunks(&self, group: usize) -> impl Iterator<Item = &ColumnChunkMetaData> {
        self.projection.columns.iter().map(move |column| self.footer.row_group(group).column(*column))
    }
}

fn check_row_groups(footer: &ParquetMetaData, file_bytes: u64) -> ColumnsResult<()> {
    let (mut rows, columns) = (0, footer.file_metadata().schema_descr().num_columns());
    for group in footer.row_groups() {
        let fits = |chunk: &ColumnChunkMetaData| {
            chunk_range(chunk).end <= file_bytes && (0..=chunk.num_values()).contains(&group.num_rows())
        };
        if columns == 0 || group.num_columns() != columns || !group.columns().iter().all(fits) {
            return Err(damaged("the columns of a row group do not fit the file"));
        }
        rows += i128::from(group.num_rows());
    }
    match footer.file_metadata().num_rows() {
        total if rows == total.into() => Ok(()),
        total => Err(damaged(format!("the footer counts {total} rows, and its row groups have {rows}"))),
    }
}

/// Returns the place of a chunk. Negative numbers give a range beyond the end of any file.
fn chunk_range(chunk: &ColumnChunkMetaData) -> Range<u64> {
    // Some writers give 0 as the place of a dictionary that does not exist.
    let start = chunk.dictionary_page_offset().filter(|offset| *offset > 0).unwrap_or(chunk.data_page_offset());
    start.cast_unsigned()..start.cast_unsigned().saturating_add(chunk.compressed_size().cast_unsigned())
}
