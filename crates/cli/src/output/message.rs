//! Records as the command line handles them, and their JSON form, which `consume -f json` writes
//! and `produce -f json` reads.

use std::collections::BTreeMap;

use ailurus_registry_client::{DecodedRecord, key_text};
use ailurus_schema::SchemaKey;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use crate::args::units::parse_time;

/// A header of a record. Its value may be null.
pub(crate) type Header = (String, Option<Bytes>);

/// A record that was read, with its topic, partition and offset.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ConsumedRecord {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    /// Milliseconds since 1970. -1 if the record has no timestamp.
    pub(crate) timestamp: i64,
    pub(crate) key: Option<Bytes>,
    pub(crate) value: Option<Bytes>,
    pub(crate) headers: Vec<Header>,
}

/// A record to be written. Fields that are `None` are filled in from flags or defaults, except key
/// and value, where `None` means null.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct InputRecord {
    pub(crate) topic: Option<String>,
    pub(crate) partition: Option<i32>,
    pub(crate) timestamp: Option<i64>,
    /// Whether the timestamp is known to be in milliseconds: it was a date, or is from `consume`.
    pub(crate) has_exact_timestamp: bool,
    pub(crate) key: Option<Bytes>,
    pub(crate) value: Option<Bytes>,
    pub(crate) headers: Vec<Header>,
}

/// Converts a record to a JSON object. A key or value that is not UTF-8 appears as `key_base64` or
/// `value_base64`.
pub(crate) fn to_json(message: &ConsumedRecord) -> Value {
    let mut object = Map::new();
    object.insert("topic".into(), message.topic.clone().into());
    object.insert("partition".into(), message.partition.into());
    object.insert("offset".into(), message.offset.into());
    object.insert("timestamp".into(), message.timestamp.into());
    put_bytes(&mut object, "key", message.key.as_ref());
    put_bytes(&mut object, "value", message.value.as_ref());
    let headers = message.headers.iter().map(|(name, value)| {
        let mut header = Map::new();
        header.insert("name".into(), name.clone().into());
        put_bytes(&mut header, "value", value.as_ref());
        Value::Object(header)
    });
    object.insert("headers".into(), headers.collect());
    Value::Object(object)
}

/// Adds to the JSON of a record the schemas that it names, and why they cannot decode it.
pub(crate) fn add_schemas(json: &mut Value, decoded: &DecodedRecord) {
    for (side, field) in decoded.fields() {
        let side = side.name();
        match field.schema {
            Some(SchemaKey::Id(id)) => json[format!("{side}_schema_id")] = id.into(),
            Some(guid) => json[format!("{side}_schema_guid")] = key_text(guid).into(),
            None => {}
        }
        if let Err(why) = &field.json {
            json[format!("{side}_error")] = why.as_str().into();
        }
    }
}

fn put_bytes(object: &mut Map<String, Value>, name: &str, bytes: Option<&Bytes>) {
    match bytes.map(|bytes| std::str::from_utf8(bytes).map_err(|_| BASE64.encode(bytes))) {
        None => object.insert(name.into(), Value::Null),
        Some(Ok(text)) => object.insert(name.into(), text.into()),
        Some(Err(encoded)) => object.insert(format!("{name}_base64"), encoded.into()),
    };
}

/// Parses a line in the form of [`to_json`]. `offset` is ignored, and every field except the value
/// may be absent. A value that is neither text nor null is stored as its JSON text: `{"value":
/// {"a": 1}}`. Its numbers keep their digits.
///
/// # Errors
/// The line is an object of another form. Without this check, a line that is itself the value would
/// be written as a null value, which deletes the key on a compacted topic.
pub(crate) fn from_json(line: &str) -> Result<InputRecord, String> {
    const AS_TEXT: &str = "to write whole lines as values, leave out -f json";
    let object: Object =
        serde_json::from_str(line).map_err(|error| format!("this is not a JSON object on one line: {error}"))?;
    if let Some(unknown) =
        object.keys().find(|name| !FIELDS.contains(&&name[..]) && !SCHEMA_FIELDS.contains(&&name[..]))
    {
        return Err(format!("`{unknown}` is not a field of a record; {AS_TEXT}"));
    }
    if !object.contains_key("value") && !object.contains_key("value_base64") {
        return Err("there is no value: write \"value\": null for a null value".to_owned());
    }
    let mut headers = Vec::new();
    for header in take(&object, "headers", "a list", serde_json::from_str::<Vec<&RawValue>>)?.unwrap_or_default() {
        let header: Object =
            serde_json::from_str(header.get()).map_err(|_| "a header is an object with name and value")?;
        let name = header.get("name").or_else(|| header.get("key"));
        let name = name.and_then(|name| serde_json::from_str(name.get()).ok()).ok_or("a header has no name")?;
        headers.push((name, take_bytes(&header, "value")?));
    }
    let date = object.get("timestamp").and_then(|json| serde_json::from_str::<String>(json.get()).ok());
    Ok(InputRecord {
        has_exact_timestamp: date.is_some() || object.contains_key("offset"),
        topic: take(&object, "topic", "a text", serde_json::from_str)?,
        partition: take(&object, "partition", "a number that fits", serde_json::from_str)?,
        timestamp: match date {
            Some(date) => Some(parse_time(&date, ailurus_rt::unix_ms())?),
            None => take(&object, "timestamp", "a number that fits", serde_json::from_str)?,
        },
        key: take_bytes(&object, "key")?,
        value: take_bytes(&object, "value")?,
        headers,
    })
}

/// The fields that [`to_json`] writes.
const FIELDS: [&str; 9] =
    ["topic", "partition", "offset", "timestamp", "key", "key_base64", "value", "value_base64", "headers"];

/// The fields that [`add_schemas`] writes. They are ignored, because ids differ between registries.
const SCHEMA_FIELDS: [&str; 6] =
    ["key_schema_id", "key_schema_guid", "key_error", "value_schema_id", "value_schema_guid", "value_error"];

/// An object whose values are still text. Parsing them would round their numbers.
type Object<'a> = BTreeMap<String, &'a RawValue>;

/// Returns a field, or `None` if it is absent or null.
fn take<'a, T>(
    object: &Object<'a>,
    name: &str,
    expected: &str,
    parse: fn(&'a str) -> serde_json::Result<T>,
) -> Result<Option<T>, String> {
    let json = object.get(name).map(|value| (*value).get()).filter(|json| *json != "null");
    json.map(|json| parse(json).map_err(|_| format!("{name} is not {expected}: {json}"))).transpose()
}

fn take_bytes(object: &Object, name: &str) -> Result<Option<Bytes>, String> {
    if let Some(encoded) = object.get(&format!("{name}_base64")) {
        let text: String = serde_json::from_str(encoded.get()).map_err(|_| format!("{name}_base64 is not a string"))?;
        let bytes = BASE64.decode(text).map_err(|error| format!("{name}_base64: {error}"))?;
        return Ok(Some(bytes.into()));
    }
    let parse = |json: &str| if json.starts_with('"') { serde_json::from_str(json) } else { compact(json) };
    Ok(take(object, name, "valid Unicode", parse)?.map(Bytes::from))
}

/// Returns valid JSON without spaces and without needless escapes. Numbers stay as they are.
fn compact(mut json: &str) -> serde_json::Result<String> {
    let mut out = String::with_capacity(json.len());
    loop {
        let (before, rest) = json.split_at(json.find('"').unwrap_or(json.len()));
        out.extend(before.split_ascii_whitespace());
        let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
        let Some(string) = strings.next() else { return Ok(out) };
        out += &serde_json::to_string(&string?)?;
        json = &rest[strings.byte_offset()..];
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_is_parsed_unchanged() {
        let message = ConsumedRecord {
            topic: "t".into(),
            partition: 3,
            offset: 9,
            timestamp: 1_700_000_000_000,
            key: None,
            value: Some(Bytes::from_static(b"\xff\x00")),
            headers: vec![("a".into(), Some("1".into())), ("b".into(), None)],
        };
        let line = to_json(&message).to_string();
        assert_eq!(
            line,
            r#"{"topic":"t","partition":3,"offset":9,"timestamp":1700000000000,"key":null,"value_base64":"/wA=","headers":[{"name":"a","value":"1"},{"name":"b","value":null}]}"#
        );
        let draft = from_json(&line).unwrap();
        assert_eq!(draft.partition, Some(3));
        assert_eq!(draft.value, message.value);
        assert_eq!(draft.headers, message.headers);
    }

    #[test]
    fn numbers_keep_their_digits() {
        for number in ["12345678901234567890123", "1234567890.123456789", "1.10", "1e400", "1E+2", "-0", "-0.0"] {
            let value = format!(r#"{{ "z \u00e9\" " : [ {number} ], "a": {number} }}"#);
            let line =
                format!(r#"{{"key": {number} , "value": {value}, "headers": [{{"name":"h","value":{number}}}]}}"#);
            let draft = from_json(&line).unwrap();
            assert_eq!(draft.value.unwrap(), format!(r#"{{"z é\" ":[{number}],"a":{number}}}"#));
            assert_eq!([draft.key, draft.headers[0].1.clone()], [Some(number.into()), Some(number.into())]);
        }
    }

    #[test]
    fn json_of_other_programs_is_read_or_refused() {
        assert_eq!(from_json(r#"{"value":{"a":1}}"#).unwrap().value, Some(r#"{"a":1}"#.into()));
        for bad in [
            "",
            "[]",
            r#"{"partition":"x"}"#,
            r#"{"partition":99999999999}"#,
            r#"{"value":1,"headers":[{}]}"#,
            r#"{"value":1,"topic":7}"#,
            r#"{"user":1}"#,
            r#"{"key":"k"}"#,
            r#"{"value":1,"headers":{}}"#,
        ] {
            assert!(from_json(bad).is_err(), "{bad}");
        }
    }
}
