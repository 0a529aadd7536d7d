//! The columns that do not depend on a schema.

use ailurus_iceberg::{ColumnType, PrimitiveType, TableField, TableSchema};

use super::evolution::UnclaimedColumns;
use super::names::field_from;

/// The set of a table's columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableLayout {
    /// The value is one column of bytes.
    Raw,
    /// Each field of the value is a column.
    Schema,
    /// Whole records that could not be converted, with the reasons.
    Rejected,
}

/// A column for a part of a record. Its number is the id that a new table proposes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FixedColumn {
    /// The partition of the topic.
    Partition = 1,
    /// The offset in the partition.
    Offset,
    /// The timestamp of the record.
    Timestamp,
    /// The bytes of the key.
    Key,
    /// The headers in their order.
    Headers,
    /// Whether the record deletes its key.
    Tombstone,
    /// The bytes of the value.
    Value,
    /// The reason why the record was rejected.
    Reason,
}

/// The ids inside [`FixedColumn::Headers`]: one header, its key and its value.
const HEADER_IDS: [i32; 3] = [9, 10, 11];

impl TableLayout {
    /// Returns the schema of a new table.
    pub fn schema(self) -> TableSchema {
        TableSchema::new(self.columns().iter().map(|column| column.field()).collect())
    }

    pub(super) fn columns(self) -> &'static [FixedColumn] {
        use FixedColumn::{Headers, Key, Offset, Partition, Reason, Timestamp, Tombstone, Value};
        match self {
            TableLayout::Raw => &[Partition, Offset, Timestamp, Key, Headers, Tombstone, Value],
            TableLayout::Schema => &[Partition, Offset, Timestamp, Key, Headers, Tombstone],
            TableLayout::Rejected => &[Partition, Offset, Timestamp, Key, Headers, Value, Reason],
        }
    }
}

impl FixedColumn {
    /// Returns the name that the column has in a new table.
    pub fn name(self) -> &'static str {
        match self {
            FixedColumn::Partition => "partition",
            FixedColumn::Offset => "offset",
            FixedColumn::Timestamp => "timestamp",
            FixedColumn::Key => "key",
            FixedColumn::Headers => "headers",
            FixedColumn::Tombstone => "tombstone",
            FixedColumn::Value => "value",
            FixedColumn::Reason => "reason",
        }
    }

    /// Returns this column of a table, even if another engine has renamed it.
    pub fn find(self, schema: &TableSchema) -> Option<&TableField> {
        UnclaimedColumns::new(&schema.fields).claim(&schema.fields, &self.field()).map(|at| &schema.fields[at])
    }

    pub(super) fn field(self) -> TableField {
        let kind = match self {
            FixedColumn::Partition => PrimitiveType::Int.into(),
            FixedColumn::Offset => PrimitiveType::Long.into(),
            FixedColumn::Timestamp => PrimitiveType::Timestamptz.into(),
            FixedColumn::Key | FixedColumn::Value => PrimitiveType::Binary.into(),
            FixedColumn::Tombstone => PrimitiveType::Boolean.into(),
            FixedColumn::Reason => PrimitiveType::String.into(),
            FixedColumn::Headers => {
                let [header, key, value] = HEADER_IDS;
                let parts = vec![
                    field_from("key", key, "key", PrimitiveType::String.into()),
                    field_from("value", value, "value", PrimitiveType::Binary.into()),
                ];
                ColumnType::List(TableField::required(header, "element", ColumnType::Struct(parts)).into())
            }
        };
        let required = matches!(self, FixedColumn::Partition | FixedColumn::Offset);
        TableField { required, ..field_from(self.name(), self as i32, self.name(), kind) }
    }
}
