//! The field ids that the specification assigns, and the Avro schemas of the files that we write.

use serde_json::{Value, json};

use crate::model::schema::PrimitiveType;
use crate::model::spec::PartitionSpec;

// The fields of a manifest list.
pub(super) const MANIFEST_PATH: i32 = 500;
pub(super) const MANIFEST_LENGTH: i32 = 501;
pub(super) const PARTITION_SPEC_ID: i32 = 502;
pub(super) const MANIFEST_CONTENT: i32 = 517;
pub(super) const MANIFEST_SEQUENCE_NUMBER: i32 = 515;
pub(super) const MIN_SEQUENCE_NUMBER: i32 = 516;
pub(super) const ADDED_SNAPSHOT_ID: i32 = 503;
pub(super) const ADDED_FILES_COUNT: i32 = 504;
pub(super) const EXISTING_FILES_COUNT: i32 = 505;
pub(super) const DELETED_FILES_COUNT: i32 = 506;
pub(super) const ADDED_ROWS_COUNT: i32 = 512;
pub(super) const EXISTING_ROWS_COUNT: i32 = 513;
pub(super) const DELETED_ROWS_COUNT: i32 = 514;
pub(super) const PARTITIONS: i32 = 507;
pub(super) const CONTAINS_NULL: i32 = 509;
pub(super) const CONTAINS_NAN: i32 = 518;
pub(super) const LOWER_BOUND: i32 = 510;
pub(super) const UPPER_BOUND: i32 = 511;
pub(super) const MANIFEST_KEY_METADATA: i32 = 519;

// The fields of a manifest.
pub(super) const STATUS: i32 = 0;
pub(super) const SNAPSHOT_ID: i32 = 1;
pub(super) const SEQUENCE_NUMBER: i32 = 3;
pub(super) const FILE_SEQUENCE_NUMBER: i32 = 4;
pub(super) const DATA_FILE: i32 = 2;
pub(super) const CONTENT: i32 = 134;
pub(super) const FILE_PATH: i32 = 100;
pub(super) const FILE_FORMAT: i32 = 101;
pub(super) const PARTITION: i32 = 102;
pub(super) const RECORD_COUNT: i32 = 103;
pub(super) const FILE_SIZE_IN_BYTES: i32 = 104;
pub(super) const COLUMN_SIZES: i32 = 108;
pub(super) const VALUE_COUNTS: i32 = 109;
pub(super) const NULL_VALUE_COUNTS: i32 = 110;
pub(super) const NAN_VALUE_COUNTS: i32 = 137;
pub(super) const LOWER_BOUNDS: i32 = 125;
pub(super) const UPPER_BOUNDS: i32 = 128;
pub(super) const KEY_METADATA: i32 = 131;
pub(super) const SPLIT_OFFSETS: i32 = 132;
pub(super) const EQUALITY_IDS: i32 = 135;
pub(super) const SORT_ORDER_ID: i32 = 140;
pub(super) const REFERENCED_DATA_FILE: i32 = 143;

/// Returns the Avro schema of a manifest list.
pub(super) fn list_schema() -> String {
    let summary = vec![
        required(CONTAINS_NULL, "contains_null", "boolean"),
        optional(CONTAINS_NAN, "contains_nan", "boolean"),
        optional(LOWER_BOUND, "lower_bound", "bytes"),
        optional(UPPER_BOUND, "upper_bound", "bytes"),
    ];
    let fields = vec![
        required(MANIFEST_PATH, "manifest_path", "string"),
        required(MANIFEST_LENGTH, "manifest_length", "long"),
        required(PARTITION_SPEC_ID, "partition_spec_id", "int"),
        required(MANIFEST_CONTENT, "content", "int"),
        required(MANIFEST_SEQUENCE_NUMBER, "sequence_number", "long"),
        required(MIN_SEQUENCE_NUMBER, "min_sequence_number", "long"),
        required(ADDED_SNAPSHOT_ID, "added_snapshot_id", "long"),
        required(ADDED_FILES_COUNT, "added_files_count", "int"),
        required(EXISTING_FILES_COUNT, "existing_files_count", "int"),
        required(DELETED_FILES_COUNT, "deleted_files_count", "int"),
        required(ADDED_ROWS_COUNT, "added_rows_count", "long"),
        required(EXISTING_ROWS_COUNT, "existing_rows_count", "long"),
        required(DELETED_ROWS_COUNT, "deleted_rows_count", "long"),
        optional(PARTITIONS, "partitions", list(508, record("r508", summary))),
        optional(MANIFEST_KEY_METADATA, "key_metadata", "bytes"),
    ];
    record("manifest_file", fields).to_string()
}

/// Returns the Avro schema of a manifest whose partition values have `types`.
pub(super) fn entry_schema(spec: &PartitionSpec, types: &[PrimitiveType]) -> String {
    let partition = (spec.fields.iter().zip(types))
        .map(|(field, kind)| optional(field.field_id, &avro_name(&field.name), avro_type(field.field_id, *kind)));
    let file = vec![
        required(CONTENT, "content", "int"),
        required(FILE_PATH, "file_path", "string"),
        required(FILE_FORMAT, "file_format", "string"),
        required(PARTITION, "partition", record("r102", partition.collect())),
        required(RECORD_COUNT, "record_count", "long"),
        required(FILE_SIZE_IN_BYTES, "file_size_in_bytes", "long"),
        optional(COLUMN_SIZES, "column_sizes", by_column(117, 118, "long")),
        optional(VALUE_COUNTS, "value_counts", by_column(119, 120, "long")),
        optional(NULL_VALUE_COUNTS, "null_value_counts", by_column(121, 122, "long")),
        optional(NAN_VALUE_COUNTS, "nan_value_counts", by_column(138, 139, "long")),
        optional(LOWER_BOUNDS, "lower_bounds", by_column(126, 127, "bytes")),
        optional(UPPER_BOUNDS, "upper_bounds", by_column(129, 130, "bytes")),
        optional(KEY_METADATA, "key_metadata", "bytes"),
        optional(SPLIT_OFFSETS, "split_offsets", list(133, "long".into())),
        optional(EQUALITY_IDS, "equality_ids", list(136, "int".into())),
        optional(SORT_ORDER_ID, "sort_order_id", "int"),
        optional(REFERENCED_DATA_FILE, "referenced_data_file", "string"),
    ];
    let fields = vec![
        required(STATUS, "status", "int"),
        optional(SNAPSHOT_ID, "snapshot_id", "long"),
        optional(SEQUENCE_NUMBER, "sequence_number", "long"),
        optional(FILE_SEQUENCE_NUMBER, "file_sequence_number", "long"),
        required(DATA_FILE, "data_file", record("r2", file)),
    ];
    record("manifest_entry", fields).to_string()
}

fn required(id: i32, name: &str, kind: impl Into<Value>) -> Value {
    json!({"name": name, "type": kind.into(), "field-id": id})
}

fn optional(id: i32, name: &str, kind: impl Into<Value>) -> Value {
    json!({"name": name, "type": ["null", kind.into()], "default": null, "field-id": id})
}

fn record(name: &str, fields: Vec<Value>) -> Value {
    json!({"type": "record", "name": name, "fields": fields})
}

fn list(element_id: i32, element: Value) -> Value {
    json!({"type": "array", "items": element, "element-id": element_id})
}

/// Returns the type of a map from field ids to `value`. Avro's own maps have only string keys.
fn by_column(key_id: i32, value_id: i32, value: &str) -> Value {
    let pair = vec![required(key_id, "key", "int"), required(value_id, "value", value)];
    json!({"type": "array", "items": record(&format!("k{key_id}_v{value_id}"), pair), "logicalType": "map"})
}

fn avro_type(field_id: i32, kind: PrimitiveType) -> Value {
    let name = format!("fixed_{field_id}");
    let timestamp = |is_utc: bool| json!({"type": "long", "logicalType": "timestamp-micros", "adjust-to-utc": is_utc});
    match kind {
        PrimitiveType::Boolean => "boolean".into(),
        PrimitiveType::Int => "int".into(),
        PrimitiveType::Long => "long".into(),
        PrimitiveType::Float => "float".into(),
        PrimitiveType::Double => "double".into(),
        PrimitiveType::String => "string".into(),
        PrimitiveType::Binary => "bytes".into(),
        PrimitiveType::Date => json!({"type": "int", "logicalType": "date"}),
        PrimitiveType::Time => json!({"type": "long", "logicalType": "time-micros"}),
        PrimitiveType::Timestamp => timestamp(false),
        PrimitiveType::Timestamptz => timestamp(true),
        PrimitiveType::Uuid => json!({"type": "fixed", "name": name, "size": 16, "logicalType": "uuid"}),
        PrimitiveType::Fixed(size) => json!({"type": "fixed", "name": name, "size": size}),
        PrimitiveType::Decimal { precision, scale } => json!({
            "type": "fixed", "name": name, "size": PrimitiveType::decimal_bytes(precision),
            "logicalType": "decimal", "precision": precision, "scale": scale,
        }),
    }
}

/// Escapes the characters that Avro forbids in names.
fn avro_name(name: &str) -> String {
    let escape = |(at, letter): (usize, char)| match letter {
        '0'..='9' if at == 0 => format!("_{letter}"),
        '0'..='9' | 'a'..='z' | 'A'..='Z' | '_' => letter.to_string(),
        _ => format!("_x{:X}", u32::from(letter)),
    };
    name.char_indices().map(escape).collect()
}
