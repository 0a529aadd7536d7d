//! Decodes one column chunk, a row at a time.

use ailurus_iceberg::{Datum, PrimitiveType};
use bytes::Bytes;
use parquet::column::reader::{ColumnReader, ColumnReaderImpl, get_column_reader};
use parquet::data_type::{AsBytes, DataType};
use parquet::file::metadata::ColumnChunkMetaData;

use super::pages::CheckedPages;
use crate::error::{ColumnsResult, damaged};

// The library gives numbers in the machine's byte order, and `Datum` reads them as little-endian.
const _: () = assert!(cfg!(target_endian = "little"));

/// A position among the entries that one leaf has in the current row.
pub(super) struct LeafCursor {
    source: Box<dyn LeafSource>,
    is_integer: bool,
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    next_entry: usize,
    next_value: usize,
}

impl LeafCursor {
    /// Returns a cursor before the first row. `bytes` is the content of `chunk`.
    pub(super) fn new(chunk: &ColumnChunkMetaData, bytes: Bytes) -> ColumnsResult<LeafCursor> {
        let pages = CheckedPages::new(chunk, bytes).map_err(damaged)?;
        let reader = get_column_reader(chunk.column_descr_ptr(), Box::new(pages));
        let is_integer = matches!(reader, ColumnReader::Int32ColumnReader(_) | ColumnReader::Int64ColumnReader(_));
        let source = match reader {
            ColumnReader::BoolColumnReader(reader) => erased(reader),
            ColumnReader::Int32ColumnReader(reader) => erased(reader),
            ColumnReader::Int64ColumnReader(reader) => erased(reader),
            ColumnReader::FloatColumnReader(reader) => erased(reader),
            ColumnReader::DoubleColumnReader(reader) => erased(reader),
            ColumnReader::ByteArrayColumnReader(reader) => erased(reader),
            ColumnReader::FixedLenByteArrayColumnReader(reader) => erased(reader),
            ColumnReader::Int96ColumnReader(_) => return Err(damaged("Iceberg does not have the type INT96")),
        };
        Ok(LeafCursor {
            source,
            is_integer,
            definitions: Vec::new(),
            repetitions: Vec::new(),
            next_entry: 0,
            next_value: 0,
        })
    }

    /// Moves to the next row. Returns about the memory that its cells will take, or `None` at the
    /// end of the chunk.
    pub(super) fn next_row(&mut self) -> ColumnsResult<Option<usize>> {
        self.definitions.clear();
        self.repetitions.clear();
        (self.next_entry, self.next_value) = (0, 0);
        let (values, entries) = self.source.read_row(&mut self.definitions, &mut self.repetitions)?;
        // A file does not store levels that are always 0.
        self.definitions.resize(entries, 0);
        self.repetitions.resize(entries, 0);
        let value_bytes: usize = (0..values).filter_map(|index| self.source.value(index)).map(<[u8]>::len).sum();
        Ok((entries > 0).then_some(entries * size_of::<Datum>() + value_bytes))
    }

    /// Returns the definition level of the next entry, which must exist.
    pub(super) fn definition(&self) -> ColumnsResult<i16> {
        self.definitions.get(self.next_entry).copied().ok_or_else(|| damaged("a column lacks a part of a row"))
    }

    /// Returns the repetition level of the next entry, or `None` at the end of the row.
    pub(super) fn repetition(&self) -> Option<i16> {
        self.repetitions.get(self.next_entry).copied()
    }

    /// Passes over an entry without taking a value.
    pub(super) fn skip(&mut self) {
        self.next_entry += 1;
    }

    /// Takes an entry that has a value.
    pub(super) fn take(&mut self, kind: PrimitiveType) -> ColumnsResult<Datum> {
        let datum = self.source.value(self.next_value).and_then(|bytes| match kind {
            PrimitiveType::Decimal { .. } if self.is_integer => match Datum::from_bytes(PrimitiveType::Long, bytes)? {
                Datum::Long(unscaled) => Some(Datum::Decimal(unscaled.into())),
                _ => None,
            },
            _ => Datum::from_bytes(kind, bytes),
        });
        self.next_entry += 1;
        self.next_value += 1;
        datum.ok_or_else(|| damaged(format!("a value does not have the type {kind}")))
    }
}

/// The library's reader of a column, whatever its physical type is.
trait LeafSource: Send {
    /// Decodes the next row, and returns the numbers of its values and of its entries.
    fn read_row(&mut self, definitions: &mut Vec<i16>, repetitions: &mut Vec<i16>) -> ColumnsResult<(usize, usize)>;

    /// Returns a value of the current row.
    fn value(&self, index: usize) -> Option<&[u8]>;
}

struct TypedLeafSource<T: DataType> {
    reader: ColumnReaderImpl<T>,
    values: Vec<T::T>,
}

fn erased<T: DataType>(reader: ColumnReaderImpl<T>) -> Box<dyn LeafSource> {
    Box::new(TypedLeafSource { reader, values: Vec::new() })
}

impl<T: DataType> LeafSource for TypedLeafSource<T> {
    fn read_row(&mut self, definitions: &mut Vec<i16>, repetitions: &mut Vec<i16>) -> ColumnsResult<(usize, usize)> {
        self.values.clear();
        let counts = self.reader.read_records(1, Some(definitions), Some(repetitions), &mut self.values);
        counts.map(|(_, values, entries)| (values, entries)).map_err(damaged)
    }

    fn value(&self, index: usize) -> Option<&[u8]> {
        self.values.get(index).map(AsBytes::as_bytes)
    }
}
