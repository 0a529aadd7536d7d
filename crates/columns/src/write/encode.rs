//! Passes the buffer of a leaf to the Parquet library.

use ailurus_iceberg::PrimitiveType;
use bytes::Bytes;
use parquet::column::writer::{ColumnWriter, ColumnWriterImpl};
use parquet::data_type::{ByteArray, DataType};
use parquet::errors::Result;

use super::buffer::{LeafBuffer, split_values};
use super::layout::LeafColumn;

/// Encodes the entries that some rows have in one leaf.
pub(super) fn encode_block(column: &mut ColumnWriter<'_>, leaf: LeafColumn, buffer: LeafBuffer) -> Result<()> {
    let block = SharedLeafBlock { leaf, levels: buffer.levels, values: buffer.values.into() };
    let shared = |value: &[u8]| ByteArray::from(block.values.slice_ref(value));
    let is_decimal = matches!(leaf.kind, PrimitiveType::Decimal { .. });
    match column {
        ColumnWriter::BoolColumnWriter(column) => block.write(column, &|value| value == [1]),
        ColumnWriter::Int32ColumnWriter(column) if is_decimal => {
            block.write(column, &|it| i32::from_be_bytes(last(it)))
        }
        ColumnWriter::Int64ColumnWriter(column) if is_decimal => {
            block.write(column, &|it| i64::from_be_bytes(last(it)))
        }
        ColumnWriter::Int32ColumnWriter(column) => block.write(column, &|value| i32::from_le_bytes(last(value))),
        ColumnWriter::Int64ColumnWriter(column) => block.write(column, &|value| i64::from_le_bytes(last(value))),
        ColumnWriter::FloatColumnWriter(column) => block.write(column, &|value| f32::from_le_bytes(last(value))),
        ColumnWriter::DoubleColumnWriter(column) => block.write(column, &|value| f64::from_le_bytes(last(value))),
        ColumnWriter::ByteArrayColumnWriter(column) => block.write(column, &shared),
        ColumnWriter::FixedLenByteArrayColumnWriter(column) => {
            let length = usize::try_from(column.get_descriptor().type_length())?;
            block.write(column, &|value| shared(&value[value.len() - length..]).into())
        }
        ColumnWriter::Int96ColumnWriter(_) => unreachable!("no type of Iceberg is stored as INT96"),
    }
}

/// Returns the end of a value. Only a decimal is longer, by copies of its sign.
fn last<const BYTES: usize>(value: &[u8]) -> [u8; BYTES] {
    *value.last_chunk().expect("a buffered value has the width of its type")
}

/// A [`LeafBuffer`] whose values the library can refer to.
struct SharedLeafBlock {
    leaf: LeafColumn,
    levels: Vec<(i16, i16)>,
    values: Bytes,
}

impl SharedLeafBlock {
    fn write<T: DataType>(&self, column: &mut ColumnWriterImpl<'_, T>, convert: &dyn Fn(&[u8]) -> T::T) -> Result<()> {
        let (definitions, repetitions): (Vec<i16>, Vec<i16>) = self.levels.iter().copied().unzip();
        let mut batch = Vec::with_capacity(self.levels.len());
        batch.extend(split_values(self.leaf.kind, &self.values).map(convert));
        column.write_batch(&batch, Some(&definitions), Some(&repetitions)).map(drop)
    }
}
