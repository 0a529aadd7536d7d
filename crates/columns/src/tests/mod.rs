//! Tests of writing and reading, and the schemas and rows that they share.

mod reading;
mod writing;

use ailurus_iceberg::{ColumnType, Datum, PartitionSpec, PrimitiveType, TableField, TableSchema};

use crate::cell::TableCell::{self, List, Map, Null, Struct, Value};
use crate::write::{EncodedFile, ParquetWriter};

fn field(id: i32, kind: impl Into<ColumnType>) -> TableField {
    TableField::optional(id, &format!("f{id}"), kind.into())
}

fn list(element_id: i32, kind: impl Into<ColumnType>) -> ColumnType {
    ColumnType::List(Box::new(TableField::optional(element_id, "element", kind.into())))
}

fn int(value: i32) -> TableCell {
    Value(Datum::Int(value))
}

fn text(value: &str) -> TableCell {
    Value(Datum::String(value.to_owned()))
}

fn writer(fields: &[TableField], memory_max: usize) -> ParquetWriter {
    ParquetWriter::new(&TableSchema::new(fields.to_vec()), &PartitionSpec::default(), memory_max).unwrap()
}

fn only_file(writer: ParquetWriter) -> EncodedFile {
    let [file] = writer.finish().unwrap().try_into().unwrap();
    file
}

/// Writes a file with the smallest row groups.
fn write(fields: &[TableField], rows: &[Vec<TableCell>]) -> EncodedFile {
    let mut writer = writer(fields, 0);
    rows.iter().for_each(|row| writer.append(row).unwrap());
    only_file(writer)
}

/// Returns the columns of the files in `fixtures`.
fn nested_fields() -> Vec<TableField> {
    let key = Box::new(TableField::required(8, "key", PrimitiveType::String.into()));
    let value = Box::new(TableField::optional(9, "value", PrimitiveType::Int.into()));
    let inner = vec![field(4, list(5, PrimitiveType::Int)), field(6, PrimitiveType::String)];
    vec![
        TableField::required(1, "f1", PrimitiveType::Int.into()),
        field(2, list(3, ColumnType::Struct(inner))),
        field(7, ColumnType::Map { key, value }),
        field(10, PrimitiveType::Decimal { precision: 5, scale: 2 }),
    ]
}

/// Returns the rows of the files in `fixtures`.
fn nested_rows() -> Vec<Vec<TableCell>> {
    let structs = vec![
        Struct(vec![List(vec![int(1), Null, int(2)]), text("a")]),
        Null,
        Struct(vec![List(vec![]), Null]),
        Struct(vec![Null, text("")]),
    ];
    vec![
        vec![int(0), Null, Null, Null],
        vec![int(1), List(structs), Map(vec![(text("x"), int(3)), (text("y"), Null)]), Value(Datum::Decimal(-150))],
        vec![int(2), List(vec![]), Map(vec![]), Value(Datum::Decimal(99_999))],
    ]
}
