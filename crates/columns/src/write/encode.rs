//! Passes the buffer of a leaf to the Parquet library.

use ailurus_iceberg::PrimitiveType;
use bytes::Bytes;
use parquet::column::writer::{ColumnWriter, ColumnWriterImpl};
use parquet::data_type::{ByteArray, DataType};
use parquet::errors::Result;

use super::buffer::{LeafBuffer, split_values};
use super::layout::LeafColumn;

/// The entries that are converted to the library's types at a time. A row is never split.
const BATCH_ENTRIES: usize = 1024;

/// Encodes one leaf of a row group.
pub(super) fn encode_chunk(column: &mut ColumnWriter<'_>, leaf: LeafColumn, buffer: LeafBuffer) -> Result<()> {
    let chunk = BufferedChunk { leaf, levels: buffer.levels, values: buffer.values.into() };
    let shared = |value: &[u8]| ByteArray::from(chunk.values.slice_ref(value));
    let is_decimal = matches!(leaf.kind, PrimitiveType::Decimal { .. });
    match column {
        ColumnWriter::BoolColumnWriter(column) => chunk.write(column, &|value| value == [1]),
        ColumnWriter::Int32ColumnWriter(column) if is_decimal => {
            chunk.write(column, &|it| i32::from_be_bytes(last(it)))
        }
        ColumnWriter::Int64ColumnWriter(column) if is_decimal => {
            chunk.write(column, &|it| i64::from_be_bytes(last(it)))
        }
        ColumnWriter::Int32ColumnWriter(column) => chunk.write(column, &|value| i32::from_le_bytes(last(value))),
        ColumnWriter::Int64ColumnWriter(column) => chunk.write(column, &|value| i64::from_le_bytes(last(value))),
        ColumnWriter::FloatColumnWriter(column) => chunk.write(column, &|value| f32::from_le_bytes(last(value))),
        ColumnWriter::DoubleColumnWriter(column) => chunk.write(column, &|value| f64::from_le_bytes(last(value))),
        ColumnWriter::ByteArrayColumnWriter(column) => chunk.write(column, &shared),
        ColumnWriter::FixedLenByteArrayColumnWriter(column) => {
            let length = usize::try_from(column.get_descriptor().type_length())?;
            chunk.write(column, &|value| shared(&value[value.len() - length..]).into())
        }
        ColumnWriter::Int96ColumnWriter(_) => unreachable!("no type of Iceberg is stored as INT96"),
    }
}

/// Returns the end of a value. Only a decimal is longer, by copies of its sign.
fn last<const BYTES: usize>(value: &[u8]) -> [u8; BYTES] {
    *value.last_chunk().expect("a buffered value has the width of its type")
}

/// A [`LeafBuffer`] whose values the library can refer to.
struct BufferedChunk {
    leaf: LeafColumn,
    levels: Vec<(i16, i16)>,
    values: Bytes,
}

impl BufferedChunk {
    fn write<T: DataType>(&self, column: &mut ColumnWriterImpl<'_, T>, convert: &dyn Fn(&[u8]) -> T::T) -> Result<()> {
        let mut values = split_values(self.leaf.kind, &self.values);
        let (mut definitions, mut repetitions, mut batch) = (Vec::new(), Vec::new(), Vec::new());
        for &(definition, repetition) in &self.levels {
            if repetition == 0 && definitions.len() >= BATCH_ENTRIES {
                column.write_batch(&batch, Some(&definitions), Some(&repetitions))?;
                definitions.clear();
                repetitions.clear();
                batch.clear();
            }
            definitions.push(definition);
            repetitions.push(repetition);
            if definition == self.leaf.definition {
                batch.push(convert(values.next().expect("each defined entry has a value")));
            }
        }
        column.write_batch(&batch, Some(&definitions), Some(&repetitions)).map(drop)
    }
}
