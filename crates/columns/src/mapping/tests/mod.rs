//! Tests that write records to Parquet files, and read the rows back.

mod changes;
mod fixture;

use ailurus_iceberg::{ColumnType, Datum, PartitionSpec, TableField, TableSchema};
use ailurus_schema::{Schema, SchemaKey, framing};
use bytes::Bytes;

use super::{MappedRecord, RecordMapper, TableLayout, TopicRecord, WantedColumns};
use crate::{ParquetWriter, TableCell, read_rows};

/// A table that evolves as the service would evolve it, with one file for each record.
struct Table {
    layout: TableLayout,
    schema: TableSchema,
    last_id: i32,
    files: Vec<Bytes>,
}

impl Table {
    fn new(layout: TableLayout) -> Table {
        Table { layout, schema: layout.schema(), last_id: layout.schema().highest_field_id(), files: Vec::new() }
    }

    /// Appends a record. The registry has `schema` under the id 1 and under each GUID.
    fn append(&mut self, schema: Option<&Schema>, record: &TopicRecord) -> Result<(), String> {
        let mut mapper = RecordMapper::new(self.layout, &self.schema);
        loop {
            let mut writer = ParquetWriter::new(&self.schema, &PartitionSpec::default(), 1 << 20).unwrap();
            let outcome = match self.layout {
                TableLayout::Rejected => mapper.append_rejected(record, "why", &mut writer).unwrap(),
                _ => mapper.append(record, &mut writer).unwrap(),
            };
            assert_eq!(writer.rows(), u64::from(outcome == MappedRecord::Written));
            self.files.extend(writer.finish().unwrap().iter().map(|file| file.bytes()));
            match outcome {
                MappedRecord::Written => return Ok(()),
                MappedRecord::Rejected(reason) => return Err(reason),
                MappedRecord::NeedsSchema(key) => {
                    let found = schema.filter(|_| matches!(key, SchemaKey::Id(1) | SchemaKey::Guid(_)));
                    mapper.add_schema(key, found.cloned().ok_or("unknown".to_owned()));
                }
                MappedRecord::NeedsColumns(wanted) => {
                    let wanted = WantedColumns::decode(&wanted.encode()).unwrap();
                    let evolved = wanted.evolve(&self.schema, self.last_id, &["timestamp_day"]).unwrap().unwrap();
                    self.schema = TableSchema::from_json(&evolved.to_json()).unwrap();
                    self.last_id = self.last_id.max(evolved.highest_field_id());
                    assert_eq!(wanted.evolve(&self.schema, self.last_id, &[]), Ok(None));
                    mapper = RecordMapper::new(self.layout, &self.schema);
                }
            }
        }
    }

    fn append_payload(&mut self, schema: &Schema, payload: &[u8]) -> Result<(), String> {
        self.append(
            Some(schema),
            &TopicRecord { value: Some(framing::join(1, payload).into()), ..TopicRecord::default() },
        )
    }

    /// Returns the columns after the fixed ones.
    fn columns(&self) -> &[TableField] {
        &self.schema.fields[self.layout.columns().len()..]
    }

    fn rows(&self, fields: &[TableField]) -> Vec<String> {
        self.files.iter().flat_map(|file| read_rows(file, fields).unwrap()).map(|row| show_row(fields, &row)).collect()
    }
}

fn joined(parts: impl Iterator<Item = String>) -> String {
    parts.collect::<Vec<_>>().join(", ")
}

fn show_fields(fields: &[TableField]) -> String {
    joined(fields.iter().map(|field| format!("{} {}", field.name, show_type(&field.kind))))
}

fn show_type(kind: &ColumnType) -> String {
    match kind {
        ColumnType::Primitive(primitive) => primitive.to_string(),
        ColumnType::Struct(fields) => format!("struct<{}>", show_fields(fields)),
        ColumnType::List(element) => format!("list<{}>", show_type(&element.kind)),
        ColumnType::Map { key, value } => format!("map<{}, {}>", show_type(&key.kind), show_type(&value.kind)),
    }
}

/// Shows the fields that are not null.
fn show_row(fields: &[TableField], cells: &[TableCell]) -> String {
    let present = fields.iter().zip(cells).filter(|(_, cell)| **cell != TableCell::Null);
    format!("({})", joined(present.map(|(field, cell)| format!("{}={}", field.name, show_cell(field, cell)))))
}

fn show_cell(field: &TableField, cell: &TableCell) -> String {
    let parts = field.kind.children();
    let entry = |(key, value): &(_, _)| format!("{}: {}", show_cell(parts[0], key), show_cell(parts[1], value));
    match cell {
        TableCell::Null => "null".to_owned(),
        TableCell::Struct(cells) => show_row(&parts.iter().copied().cloned().collect::<Vec<_>>(), cells),
        TableCell::List(items) => format!("[{}]", joined(items.iter().map(|item| show_cell(parts[0], item)))),
        TableCell::Map(entries) => format!("{{{}}}", joined(entries.iter().map(entry))),
        TableCell::Value(Datum::String(text)) => format!("'{text}'"),
        TableCell::Value(Datum::Bytes(bytes)) => format!("b'{}'", bytes.escape_ascii()),
        TableCell::Value(number) => format!("{number:?}").split(['(', ')']).nth(1).unwrap().to_owned(),
    }
}
