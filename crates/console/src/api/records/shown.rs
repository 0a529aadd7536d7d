//! A record as JSON. Keys and values are always strings, so that no JSON parser rounds a number.

use ailurus_record::Record;
use ailurus_registry_client::{DecodedField, DecodedRecord};
use ailurus_schema::SchemaKey;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::Serialize;

/// Bytes of a key or value that a list shows.
const LISTED_FIELD_BYTES_MAX: usize = 4096;
/// Bytes of a header's key or value that a list shows.
const LISTED_HEADER_BYTES_MAX: usize = 256;
/// Headers of a record that a list shows.
const LISTED_HEADERS_MAX: usize = 32;
/// Headers of a whole record. An empty header takes 2 bytes in a batch, and about 100 as JSON.
const WHOLE_HEADERS_MAX: usize = 10_000;

/// How much of a record is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ShownExtent {
    /// The beginning of each large part.
    Listed,
    /// All bytes.
    Whole,
}

/// A record.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct ShownRecord {
    pub(super) partition: i32,
    pub(super) offset: i64,
    /// Milliseconds since 1970; null if the record has no timestamp.
    pub(super) timestamp_ms: Option<i64>,
    /// The size of the key, the value and the headers together.
    size_bytes: usize,
    /// Whether a part was cut, or headers were left out.
    truncated: bool,
    key: Option<RecordField>,
    /// Null for a tombstone.
    value: Option<RecordField>,
    headers: Vec<RecordHeader>,
    /// Present if decoding was asked for, and the key names a schema or has a format.
    #[serde(skip_serializing_if = "Option::is_none")]
    decoded_key: Option<Box<ShownDecoding>>,
    /// Present if decoding was asked for, and the value names a schema or has a format.
    #[serde(skip_serializing_if = "Option::is_none")]
    decoded_value: Option<Box<ShownDecoding>>,
}

/// A key or a value as its schema reads it. It has either `json` or `error`.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ShownDecoding {
    /// The id of the schema; null if a header names it by its GUID, or if there is none.
    schema_id: Option<i32>,
    json: Option<RecordField>,
    /// The JSON with decimals, dates and times as people write them. Present if it differs.
    #[serde(skip_serializing_if = "Option::is_none")]
    readable: Option<RecordField>,
    /// Why it cannot be decoded.
    error: Option<String>,
}

/// A header of a record.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct RecordHeader {
    key: RecordField,
    value: Option<RecordField>,
}

/// A key or a value. It has `text` if its bytes are UTF-8, and `base64` otherwise.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct RecordField {
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    base64: Option<String>,
    /// The size before it was cut.
    size_bytes: usize,
    /// Whether only the beginning is given.
    truncated: bool,
}

impl ShownRecord {
    /// Copies the shown parts of `record`, so that the result does not keep its batch in memory.
    pub(super) fn new(partition: i32, record: &Record, extent: ShownExtent) -> ShownRecord {
        let (field_max, header_max, headers_max) = match extent {
            ShownExtent::Listed => (LISTED_FIELD_BYTES_MAX, LISTED_HEADER_BYTES_MAX, LISTED_HEADERS_MAX),
            ShownExtent::Whole => (usize::MAX, usize::MAX, WHOLE_HEADERS_MAX),
        };
        let headers = record.headers.iter().take(headers_max).map(|(key, value)| RecordHeader {
            key: RecordField::new(&key, header_max),
            value: value.map(|value| RecordField::new(&value, header_max)),
        });
        let mut shown = ShownRecord {
            partition,
            offset: record.offset.0,
            timestamp_ms: (record.timestamp != -1).then_some(record.timestamp),
            size_bytes: size_of_record(record),
            truncated: false,
            key: record.key.as_ref().map(|key| RecordField::new(key, field_max)),
            value: record.value.as_ref().map(|value| RecordField::new(value, field_max)),
            headers: headers.collect(),
            decoded_key: None,
            decoded_value: None,
        };
        let is_cut = shown.fields().any(|field| field.truncated);
        shown.truncated = is_cut || record.headers.len() > headers_max;
        shown
    }

    /// Adds the JSON that the schemas have made of the key and the value.
    pub(super) fn with(mut self, decoded: DecodedRecord, extent: ShownExtent) -> ShownRecord {
        let bytes_max = if extent == ShownExtent::Listed { LISTED_FIELD_BYTES_MAX } else { usize::MAX };
        let shown = |DecodedField { schema, json, readable, .. }| {
            let schema_id = if let Some(SchemaKey::Id(id)) = schema { Some(id) } else { None };
            let field = json.as_ref().ok().map(|json| RecordField::new(json.as_bytes(), bytes_max));
            let readable = readable.map(|json| RecordField::new(json.as_bytes(), bytes_max));
            Box::new(ShownDecoding { schema_id, json: field, readable, error: json.err() })
        };
        (self.decoded_key, self.decoded_value) = (decoded.key.map(shown), decoded.value.map(shown));
        self.truncated = self.truncated || self.fields().any(|field| field.truncated);
        self
    }

    /// Returns the memory that this value takes, in bytes.
    pub(super) fn weight(&self) -> usize {
        let data: usize = self.fields().flat_map(|field| field.text.iter().chain(&field.base64)).map(String::len).sum();
        size_of::<Self>() + self.headers.len() * size_of::<RecordHeader>() + data
    }

    fn fields(&self) -> impl Iterator<Item = &RecordField> {
        let of_headers = self.headers.iter().flat_map(|header| [&header.key].into_iter().chain(&header.value));
        let decoded =
            self.decoded_key.iter().chain(&self.decoded_value).flat_map(|it| it.json.iter().chain(&it.readable));
        self.key.iter().chain(&self.value).chain(of_headers).chain(decoded)
    }
}

/// The number of control characters that any text may have. Longer texts may have one in eight.
const CONTROLS_MAX: usize = 1024;

impl RecordField {
    fn new(bytes: &[u8], bytes_max: usize) -> RecordField {
        let kept = &bytes[..bytes.len().min(bytes_max)];
        let truncated = kept.len() < bytes.len();
        let text = match std::str::from_utf8(kept) {
            // The cut is inside a character.
            Err(error) if truncated && error.error_len().is_none() => {
                std::str::from_utf8(&kept[..error.valid_up_to()]).ok()
            }
            decoded => decoded.ok(),
        };
        // JSON takes six bytes for a control character, so such data is shorter in Base64.
        let is_binary = |text: &&str| {
            text.bytes().filter(|byte| *byte < b' ' && !b"\t\n\r".contains(byte)).count()
                > CONTROLS_MAX.max(text.len() / 8)
        };
        let text = text.filter(|text| !is_binary(text));
        let base64 = text.is_none().then(|| BASE64.encode(kept));
        RecordField { text: text.map(str::to_owned), base64, size_bytes: bytes.len(), truncated }
    }
}

/// Returns the size of the key, the value and the headers together.
pub(super) fn size_of_record(record: &Record) -> usize {
    let headers = record.headers.iter().map(|(key, value)| key.len() + value.map_or(0, |value| value.len()));
    record.key.iter().chain(&record.value).map(|bytes| bytes.len()).chain(headers).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_zero_bytes_are_not_text() {
        assert!(RecordField::new(&[0; 4096], 4096).text.is_none());
        assert!(RecordField::new(&[b'\n'; 4096], 4096).text.is_some());
    }

    #[test]
    fn a_cut_inside_a_character_leaves_text() {
        let field = RecordField::new("aé".as_bytes(), 2);
        assert_eq!((field.text.as_deref(), field.size_bytes, field.truncated), (Some("a"), 3, true));
    }

    #[test]
    fn an_incomplete_character_at_the_end_is_not_text() {
        let field = RecordField::new(b"a\xc3", 2);
        assert_eq!((field.text, field.base64.as_deref(), field.truncated), (None, Some("YcM="), false));
    }
}
