//! Position delete files, which name deleted rows by their data file and their position in it.

use std::collections::BTreeMap;

use ailurus_iceberg::{
    DELETE_PATH_FIELD_ID, DELETE_POSITION_FIELD_ID, Datum, FileContent, PartitionSpec, PrimitiveType, TableField,
    TableSchema,
};
use bytes::Bytes;

use crate::cell::{Scalar, TableCell};
use crate::error::{ColumnsError, ColumnsResult, damaged};
use crate::read::ParquetReader;
use crate::write::{EncodedFile, ParquetWriter};

/// The memory of the writer, which only determines the size of row groups here.
const WRITER_BYTES: usize = 8 << 20;

/// Returns the columns of a position delete file.
pub fn position_delete_fields() -> Vec<TableField> {
    vec![
        TableField::required(DELETE_PATH_FIELD_ID, "file_path", PrimitiveType::String.into()),
        TableField::required(DELETE_POSITION_FIELD_ID, "pos", PrimitiveType::Long.into()),
    ]
}

/// Encodes the deleted `positions` of the data file `path`, which ascend and are at least one. The
/// caller sets the path, the spec and the table partition of the result.
pub fn write_deletes_of(path: &str, positions: &mut dyn Iterator<Item = u64>) -> ColumnsResult<EncodedFile> {
    let schema = TableSchema::new(position_delete_fields());
    let mut writer = ParquetWriter::new(&schema, &PartitionSpec::default(), WRITER_BYTES)?;
    let [path_slot, position_slot] =
        [DELETE_PATH_FIELD_ID, DELETE_POSITION_FIELD_ID].map(|id| writer.slot(id).expect("the schema has this field"));
    let mut previous = None;
    for position in positions {
        assert!(previous.replace(position) < Some(position), "readers rely on ascending positions");
        let mut row = writer.row();
        row.value(path_slot, Scalar::String(path))?;
        row.value(position_slot, Scalar::Long(position.cast_signed()))?;
        row.finish()?;
    }
    let mut encoded = writer.finish()?.pop().ok_or_else(|| ColumnsError::Encode("no row is deleted".to_owned()))?;
    encoded.file.content = FileContent::PositionDeletes;
    encoded.file.referenced_data_file = Some(path.to_owned());
    // Readers match delete files with data files by these bounds, so the path is not truncated.
    let paths = &mut encoded.file.columns[0];
    (paths.lower_bound, paths.upper_bound) = (Some(path.into()), Some(path.into()));
    Ok(encoded)
}

/// Returns the deleted positions of each data file, from a small delete file.
pub fn read_position_deletes(file: &Bytes) -> ColumnsResult<BTreeMap<String, Vec<u64>>> {
    let reader = ParquetReader::new(file, file.len() as u64, &position_delete_fields())?;
    let mut deletes = BTreeMap::<String, Vec<u64>>::new();
    for group in 0..reader.row_groups() {
        for row in reader.read_in(group, file)? {
            let Ok([TableCell::Value(Datum::String(path)), TableCell::Value(Datum::Long(position @ 0..))]) =
                <[TableCell; 2]>::try_from(row?.1)
            else {
                return Err(damaged("a position delete lacks a path or a valid position"));
            };
            deletes.entry(path).or_default().push(position.cast_unsigned());
        }
    }
    Ok(deletes)
}
