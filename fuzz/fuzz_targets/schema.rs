//! Fuzzes schemas and their data. An input is a digit that selects the format, a schema, a line
//! with `--`, and a rest. The rest is used as a payload, as JSON, and as a second schema.
#![no_main]

use ailurus_schema::{JsonStyle, Schema, SchemaFormat};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

const SEPARATOR: &[u8] = b"\n--\n";

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let Some((digit, data)) = data.split_first() else { return };
    let format = SchemaFormat::EACH[usize::from(*digit) % SchemaFormat::EACH.len()];
    let end = data.windows(SEPARATOR.len()).position(|bytes| bytes == SEPARATOR).unwrap_or(data.len());
    let (text, rest) = (&data[..end], data.get(end + SEPARATOR.len()..).unwrap_or_default());
    let Some(schema) = parse(format, text) else { return };
    let again = Schema::parse(format, schema.text(), &[]).expect("the canonical text is valid");
    assert_eq!(again.text(), schema.text());
    _ = (schema.normalized_text(), schema.pretty_text(), schema.serialized());
    if schema.decode(rest, JsonStyle::Tagged).is_ok() {
        schema.check(rest).expect("a payload that can be decoded is valid");
    }
    _ = schema.typed(rest).map(|typed| typed.decode(rest).is_ok());
    if let Some(payload) = str::from_utf8(rest).ok().and_then(|json| schema.encode(json, None).ok()) {
        _ = schema.decode(&payload, JsonStyle::Plain);
    }
    if let Some(other) = parse(format, rest) {
        _ = (schema.problems_reading(&other), other.problems_reading(&schema));
    }
});

/// Parses `bytes` as a text. For Protobuf, they may also be a descriptor.
fn parse(format: SchemaFormat, bytes: &[u8]) -> Option<Schema> {
    let as_text = str::from_utf8(bytes).ok().and_then(|text| Schema::parse(format, text, &[]).ok());
    as_text.or_else(|| {
        (format == SchemaFormat::Protobuf).then(|| Schema::parse(format, &STANDARD.encode(bytes), &[]).ok())?
    })
}
