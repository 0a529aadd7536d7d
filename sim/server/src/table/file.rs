//! The rows of a data file, and their comparison with the file's entry in a manifest.

use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_columns::TableCell;
use ailurus_iceberg::{ColumnMetrics, ColumnType, Datum, FileEntry, PrimitiveType, TableField, TableMetadata};
use serde_json::{Value, json};

/// A row as a JSON object. Bytes are [text](text_of), times are numbers, decimals are the text of
/// their unscaled value, and a map is a list of pairs.
pub type Row = Value;

/// A row of a data file, with the columns of the current schema.
#[derive(Clone)]
pub struct StoredRow {
    /// The partition and the offset of the record. A missing number is -1.
    pub position: (i64, i64),
    /// The values in the order of the columns.
    pub cells: Vec<TableCell>,
    /// The values by the names of the columns.
    pub json: Row,
}

impl StoredRow {
    pub(super) fn new(fields: &[TableField], cells: Vec<TableCell>) -> StoredRow {
        let json = object_of(fields.iter().collect(), &cells);
        let position = ["partition", "offset"].map(|name| json[name].as_i64().unwrap_or(-1)).into();
        StoredRow { position, cells, json }
    }
}

/// A file of a snapshot.
#[derive(Clone)]
pub struct ScannedFile {
    /// The file's entry in its manifest.
    pub entry: Rc<FileEntry>,
    /// All rows of a data file.
    pub rows: Rc<[StoredRow]>,
    /// The indexes of the deleted rows.
    pub deleted: BTreeSet<u64>,
}

impl ScannedFile {
    /// Iterates over the rows that are not deleted.
    pub fn live_rows(&self) -> impl Iterator<Item = &StoredRow> {
        (0..).zip(self.rows.iter()).filter(|(index, _)| !self.deleted.contains(index)).map(|(_, row)| row)
    }

    /// Checks the counts, bounds and partition values by which engines skip the file.
    pub fn check_metrics(&self, table: &TableMetadata) -> Result<(), String> {
        let (file, schema) = (&self.entry.file, table.schema());
        if file.has_deletes() {
            return Ok(());
        }
        let wrong = |what: &str| format!("{} has wrong {what}", file.path);
        if self.rows.len() as u64 != file.record_count {
            return Err(wrong("counts of rows"));
        }
        let spec = table.spec_by_id(file.spec_id).ok_or_else(|| wrong("partition fields"))?;
        for row in self.rows.iter() {
            let value = |id| value_of(&schema.fields, &row.cells, id);
            let partition: Vec<_> = spec.fields.iter().map(|it| it.transform.apply(value(it.source_id)?)).collect();
            if partition != file.partition {
                return Err(wrong(&format!("partition values: {:?} for a row of {partition:?}", file.partition)));
            }
        }
        for field in &schema.fields {
            let Some((metrics, kind)) = file.column(field.id).zip(field.kind.as_primitive()) else { continue };
            let values: Vec<_> = self.rows.iter().map(|row| value_of(&schema.fields, &row.cells, field.id)).collect();
            if !describes(metrics, kind, &values) {
                return Err(wrong(&format!("metrics of {}: {metrics:?}", field.name)));
            }
        }
        Ok(())
    }
}

/// Returns a text with one character for each byte.
pub fn text_of(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

fn describes(metrics: &ColumnMetrics, kind: PrimitiveType, values: &[Option<&Datum>]) -> bool {
    let nulls = values.iter().filter(|value| value.is_none()).count() as u64;
    let ordered = || values.iter().copied().flatten().filter(|value| **value != Datum::Double(f64::NAN));
    let is_bound = |bytes: Option<&[u8]>, holds: fn(&Datum, &Datum) -> bool| {
        bytes.is_none_or(|bytes| {
            Datum::from_bytes(kind, bytes).is_some_and(|it| ordered().all(|value| holds(&it, value)))
        })
    };
    metrics.null_count.is_none_or(|count| count == nulls)
        && metrics.value_count.is_none_or(|count| count == values.len() as u64)
        && is_bound(metrics.lower_bound.as_deref(), Datum::le)
        && is_bound(metrics.upper_bound.as_deref(), Datum::ge)
}

/// Returns the value of a field outside lists and maps, unless it is null.
fn value_of<'a>(fields: &[TableField], cells: &'a [TableCell], id: i32) -> Option<&'a Datum> {
    fields.iter().zip(cells).find_map(|(field, cell)| match (&field.kind, cell) {
        (ColumnType::Struct(inner), TableCell::Struct(cells)) => value_of(inner, cells, id),
        (_, TableCell::Value(value)) if field.id == id => Some(value),
        _ => None,
    })
}

fn object_of(fields: Vec<&TableField>, cells: &[TableCell]) -> Value {
    fields.into_iter().zip(cells).map(|(field, cell)| (field.name.clone(), json_of(field, cell))).collect()
}

fn json_of(field: &TableField, cell: &TableCell) -> Value {
    let inner = field.kind.children();
    match cell {
        TableCell::Null => Value::Null,
        TableCell::Struct(cells) => object_of(inner, cells),
        TableCell::List(cells) => cells.iter().map(|cell| json_of(inner[0], cell)).collect(),
        TableCell::Map(pairs) => {
            pairs.iter().map(|it| json!([json_of(inner[0], &it.0), json_of(inner[1], &it.1)])).collect()
        }
        TableCell::Value(Datum::Boolean(value)) => json!(value),
        TableCell::Value(Datum::Int(value)) => json!(value),
        TableCell::Value(Datum::Long(value)) => json!(value),
        TableCell::Value(Datum::Float(value)) => json!(value),
        TableCell::Value(Datum::Double(value)) => json!(value),
        TableCell::Value(Datum::Decimal(value)) => json!(value.to_string()),
        TableCell::Value(Datum::String(value)) => json!(value),
        TableCell::Value(Datum::Bytes(value)) => json!(text_of(value)),
    }
}
