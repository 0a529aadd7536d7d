//! Formats of keys and values that name no schema, and their conversion to JSON.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rmpv::ValueRef;

use crate::bytes::utf8;
use crate::error::{Checked, DataError, InputFault, contained, refuse};
use crate::limits::{DEPTH_MAX, MESSAGE_PACK_BYTES_MAX};
use crate::logical::connect::LogicalPlaces;
use crate::logical::{TimeType, TimeUnit, uuid_text};
use crate::text::JsonTree;

/// The type of MessagePack's extension for timestamps.
const TIMESTAMP_EXTENSION: i8 = -1;

/// A format whose data can be decoded by itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlainFormat {
    /// Kafka's `ShortSerializer`: 2 bytes, big-endian like the other numbers.
    Short,
    /// Kafka's `IntegerSerializer`: 4 bytes.
    Int,
    /// Kafka's `LongSerializer`: 8 bytes.
    Long,
    /// Kafka's `FloatSerializer`: 4 bytes.
    Float,
    /// Kafka's `DoubleSerializer`: 8 bytes.
    Double,
    /// A UUID in 16 bytes.
    Uuid,
    /// MessagePack.
    MessagePack,
    /// The JSON of Kafka Connect's `JsonConverter`, with a `schema` and a `payload`.
    Connect,
}

impl PlainFormat {
    /// All formats with their names.
    pub const NAMED: [(&str, PlainFormat); 8] = [
        ("short", Self::Short),
        ("int", Self::Int),
        ("long", Self::Long),
        ("float", Self::Float),
        ("double", Self::Double),
        ("uuid", Self::Uuid),
        ("msgpack", Self::MessagePack),
        ("connect", Self::Connect),
    ];

    /// Returns `bytes` as JSON on one line.
    pub fn decode(self, bytes: &[u8]) -> Result<String, DataError> {
        let json = || match self {
            Self::Short => sized(bytes).map(|it| i64::from(i16::from_be_bytes(it)).into()),
            Self::Int => sized(bytes).map(|it| i64::from(i32::from_be_bytes(it)).into()),
            Self::Long => sized(bytes).map(|it| i64::from_be_bytes(it).into()),
            Self::Float => sized(bytes).map(|it| float(&f32::from_be_bytes(it))),
            Self::Double => sized(bytes).map(|it| float(&f64::from_be_bytes(it))),
            Self::Uuid => sized(bytes).map(|it| JsonTree::Text(uuid_text(it))),
            Self::MessagePack => message_pack(bytes),
            Self::Connect => connect_payload(bytes),
        };
        contained(json).map(|json| json.compact()).map_err(DataError)
    }

    /// Returns the JSON of valid `bytes` in the standard notation, if the format has one.
    pub fn standard(self, bytes: &[u8]) -> Option<String> {
        if self != Self::Connect {
            return None;
        }
        JsonTree::parse_data(utf8(bytes).ok()?).ok()?.get("payload").map(JsonTree::compact)
    }
}

fn sized<const N: usize>(bytes: &[u8]) -> Checked<[u8; N]> {
    bytes.try_into().map_err(|_| InputFault::new(format!("expected {N} bytes, but found {}", bytes.len())))
}

/// `number` prints the fewest digits that identify it in its own type.
fn float(number: &dyn std::fmt::Debug) -> JsonTree {
    match format!("{number:?}") {
        text if text.ends_with("inf") || text == "NaN" => JsonTree::Text(text.replace("inf", "Infinity")),
        digits => JsonTree::Digits(digits),
    }
}

fn connect_payload(bytes: &[u8]) -> Checked<JsonTree> {
    let envelope = JsonTree::parse_data(utf8(bytes)?)?;
    let (Some(schema), Some(payload)) = (envelope.get("schema"), envelope.get("payload")) else {
        refuse!("expected an object with a `schema` and a `payload`");
    };
    let mut payload = payload.clone();
    LogicalPlaces::of_envelope(schema).into_iter().for_each(|places| places.make_readable(&mut payload));
    Ok(payload)
}

fn message_pack(mut bytes: &[u8]) -> Checked<JsonTree> {
    if bytes.len() > MESSAGE_PACK_BYTES_MAX {
        refuse!("the limit of {MESSAGE_PACK_BYTES_MAX} bytes of MessagePack is exceeded");
    }
    // The library counts two levels for each array or map.
    let value = rmpv::decode::read_value_ref_with_max_depth(&mut bytes, 2 * DEPTH_MAX + 3);
    let value = value.map_err(|error| InputFault::reported(format_args!("invalid MessagePack: {error}")))?;
    if !bytes.is_empty() {
        refuse!("{} bytes remain after the value", bytes.len());
    }
    json_of(value)
}

fn json_of(value: ValueRef<'_>) -> Checked<JsonTree> {
    let base64 = |bytes: &[u8]| JsonTree::Text(STANDARD.encode(bytes));
    Ok(match value {
        ValueRef::Nil => JsonTree::Null,
        ValueRef::Boolean(value) => JsonTree::Bool(value),
        ValueRef::Integer(number) => JsonTree::Digits(number.to_string()),
        ValueRef::F32(number) => float(&number),
        ValueRef::F64(number) => float(&number),
        ValueRef::String(text) => text.as_str().map_or_else(|| base64(text.as_bytes()), JsonTree::from),
        ValueRef::Binary(bytes) => base64(bytes),
        ValueRef::Array(items) => JsonTree::Array(items.into_iter().map(json_of).collect::<Checked<_>>()?),
        ValueRef::Map(members) => JsonTree::Object(members.into_iter().map(member).collect::<Checked<_>>()?),
        ValueRef::Ext(TIMESTAMP_EXTENSION, bytes) if let Some(text) = timestamp(bytes) => JsonTree::Text(text),
        ValueRef::Ext(kind, bytes) => {
            JsonTree::object([("extension", i64::from(kind).into()), ("data", base64(bytes))])
        }
    })
}

/// Each level of keys inside keys would double the escapes.
fn member((key, value): (ValueRef<'_>, ValueRef<'_>)) -> Checked<(String, JsonTree)> {
    let key = match json_of(key)? {
        JsonTree::Text(text) => text,
        JsonTree::Object(_) | JsonTree::Array(_) => {
            refuse!("the key of a map is an array or a map, which JSON cannot show")
        }
        other => other.compact(),
    };
    Ok((key, json_of(value)?))
}

fn timestamp(bytes: &[u8]) -> Option<String> {
    let (nanos, seconds) = match bytes.len() {
        4 => (0, u32::from_be_bytes(bytes.try_into().ok()?).into()),
        8 => Some(u64::from_be_bytes(bytes.try_into().ok()?))
            .map(|both| ((both >> 34) as u32, (both & ((1 << 34) - 1)) as i64))?,
        _ => (u32::from_be_bytes(*bytes.first_chunk()?), i64::from_be_bytes(bytes[4..].try_into().ok()?)),
    };
    match nanos % 1_000_000 {
        0 => TimeType::Instant(TimeUnit::Millis)
            .text(seconds.checked_mul(1000)?.checked_add(i64::from(nanos / 1_000_000))?),
        _ => TimeType::Instant(TimeUnit::Nanos).text(seconds.checked_mul(1_000_000_000)?.checked_add(nanos.into())?),
    }
}
