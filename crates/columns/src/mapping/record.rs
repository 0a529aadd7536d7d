//! A record, and its values in the fixed columns.

use std::borrow::Cow;

use ailurus_iceberg::{ColumnType, TableField, TableSchema};
use ailurus_schema::{SchemaKey, TypedValue, framing};
use bytes::Bytes;

use super::evolution::SchemaMerge;
use super::fixed::FixedColumn::{self, Headers, Key, Offset, Partition, Reason, Timestamp, Tombstone, Value};
use crate::cell::TableCell;
use crate::error::{ColumnsError, ColumnsResult, damaged};

/// Kafka's timestamp of a record that has none.
const NO_TIMESTAMP: i64 = -1;

const MICROS_PER_MILLI: i64 = 1000;

/// A record with its place in a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicRecord {
    /// The partition of the topic.
    pub partition: i32,
    /// The offset in the partition.
    pub offset: i64,
    /// Milliseconds since 1970, or -1.
    pub timestamp: i64,
    /// The key, if there is one.
    pub key: Option<Bytes>,
    /// The value, which a tombstone lacks.
    pub value: Option<Bytes>,
    /// The keys and the values of the headers.
    pub headers: Vec<(Bytes, Option<Bytes>)>,
}

impl TopicRecord {
    /// Returns the columns to read from a table of whole records, for [`TopicRecord::of_cells`].
    pub fn fields(schema: &TableSchema) -> ColumnsResult<Vec<TableField>> {
        let mut fields = [Partition, Offset, Timestamp, Key, Value, Headers].map(FixedColumn::field).to_vec();
        let (_, table_ids) = SchemaMerge::run(schema, &fields, 0, &[]);
        let mut open: Vec<&mut TableField> = fields.iter_mut().collect();
        while let Some(field) = open.pop() {
            let lacking = || ColumnsError::Schema(format!("the table lacks the column {:?}", field.name));
            let own = schema.field_by_id(table_ids[&field.id]).ok_or_else(lacking)?;
            (field.id, field.required) = (own.id, own.required);
            match &mut field.kind {
                ColumnType::List(element) => open.push(element),
                ColumnType::Struct(parts) => open.extend(parts),
                kind => *kind = own.kind.clone(),
            }
        }
        Ok(fields)
    }

    /// Returns the record in a row that has the columns of [`TopicRecord::fields`].
    pub fn of_cells(cells: &[TableCell]) -> ColumnsResult<TopicRecord> {
        let copy = |cell: &TableCell| cell.as_bytes().map(Bytes::copy_from_slice);
        let header = |cell: &TableCell| match cell {
            TableCell::Struct(parts) => Some((copy(parts.first()?)?, copy(parts.get(1)?))),
            _ => None,
        };
        let record = || {
            let [partition, offset, timestamp, key, value, headers] = cells else { return None };
            let headers = if let TableCell::List(headers) = headers { &headers[..] } else { &[] };
            Some(TopicRecord {
                partition: partition.as_long()?.try_into().ok()?,
                offset: offset.as_long()?,
                timestamp: timestamp.as_long().map_or(NO_TIMESTAMP, |micros| micros.div_euclid(MICROS_PER_MILLI)),
                key: copy(key),
                value: copy(value),
                headers: headers.iter().map(header).collect::<Option<_>>()?,
            })
        };
        record().ok_or_else(|| damaged("a row lacks its partition, its offset or the key of a header"))
    }

    /// Returns the schema and the payload of the value, or `None` without a value. An error is the
    /// reason to reject the record.
    pub(super) fn payload(&self) -> Result<Option<FramedPayload<'_>>, String> {
        let Some(value) = &self.value else { return Ok(None) };
        let header = self.headers.iter().rfind(|(key, _)| key == framing::VALUE_HEADER).and_then(|it| it.1.as_deref());
        let unnamed =
            || format!("the value names no schema in its first bytes or in the header {}", framing::VALUE_HEADER);
        framing::split_with_header(header, value).map(Some).ok_or_else(unnamed)
    }

    /// Returns the value of a fixed column. `is_deletion` and `reason` are not a part of a record.
    pub(super) fn column<'a>(&'a self, column: FixedColumn, is_deletion: bool, reason: &'a str) -> TypedValue<'a> {
        let bytes =
            |bytes: &'a Option<Bytes>| bytes.as_deref().map_or(TypedValue::Null, |it| TypedValue::Bytes(it.into()));
        let header = |(key, value): &'a (Bytes, _)| {
            TypedValue::Struct(vec![TypedValue::Text(String::from_utf8_lossy(key)), bytes(value)])
        };
        match column {
            Partition => TypedValue::Int(self.partition),
            Offset => TypedValue::Long(self.offset),
            Timestamp if self.timestamp == NO_TIMESTAMP => TypedValue::Null,
            Timestamp => self.timestamp.checked_mul(MICROS_PER_MILLI).map_or(TypedValue::Null, TypedValue::Long),
            Key => bytes(&self.key),
            Headers => TypedValue::List(self.headers.iter().map(header).collect()),
            Tombstone => TypedValue::Boolean(is_deletion || self.value.is_none()),
            Value => bytes(&self.value),
            Reason => TypedValue::Text(reason.into()),
        }
    }
}

/// The schema that a value names, and the bytes after that name.
type FramedPayload<'a> = (SchemaKey, Cow<'a, [u8]>);
