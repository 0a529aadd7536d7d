//! The logical types of Avro: finds them in a schema, and converts the bytes that they annotate.

use super::types::AvroKind;
use crate::bytes::{UnreadBytes, push_zigzag};
use crate::error::{Checked, InputFault, refuse};
use crate::format::ValueNotation;
use crate::logical::TimeUnit::{Micros, Millis, Nanos};
use crate::logical::{CalendarDuration, Decimal, DecimalType, LogicalType, TimeType, connect, parse_uuid, uuid_text};
use crate::text::JsonTree;

/// From this length on, a string such as `12.34` is too unlikely as the bytes of a decimal.
const EVIDENT_AMOUNT_BYTES: usize = 5;

/// Returns the logical type of the definition `json`. As the specification demands, an annotation
/// that is unknown or does not fit `kind` is ignored.
pub(super) fn logical_type(json: &JsonTree, kind: &AvroKind) -> Option<LogicalType> {
    use AvroKind::{Bytes, Fixed, Int, Long, Record, String};
    let of_connect = || connect::logical_type(json.get("connect.name")?.as_str()?, json.get("connect.parameters"));
    let fits = |logical: &LogicalType| match (logical, kind) {
        (LogicalType::Decimal(_), Bytes | Fixed(1..)) | (LogicalType::BigDecimal, Bytes) => true,
        (LogicalType::Uuid, String | Fixed(16)) | (LogicalType::Duration, Fixed(12)) => true,
        (LogicalType::Time(TimeType::Date | TimeType::OfDay(Millis) | TimeType::Unbounded(Millis)), kind) => {
            matches!(kind, Int)
        }
        (LogicalType::Time(_), Long) => true,
        (LogicalType::ScaledRecord, Record(record)) => record.is_scaled_decimal(),
        _ => false,
    };
    declared(json).filter(fits).or_else(|| of_connect().filter(fits))
}

fn declared(json: &JsonTree) -> Option<LogicalType> {
    let time = match json.get("logicalType")?.as_str()? {
        "decimal" => {
            let (precision, scale) =
                (json.get("precision")?.as_i64()?, json.get("scale").map_or(Some(0), JsonTree::as_i64)?);
            let decimal = DecimalType { precision: Some(precision.try_into().ok()?), scale: scale.try_into().ok()? };
            return (precision > 0 && (0..=precision).contains(&scale)).then_some(LogicalType::Decimal(decimal));
        }
        "big-decimal" => return Some(LogicalType::BigDecimal),
        "uuid" => return Some(LogicalType::Uuid),
        "duration" => return Some(LogicalType::Duration),
        "date" => TimeType::Date,
        "time-millis" => TimeType::OfDay(Millis),
        "time-micros" => TimeType::OfDay(Micros),
        "timestamp-millis" => TimeType::Instant(Millis),
        "timestamp-micros" => TimeType::Instant(Micros),
        "timestamp-nanos" => TimeType::Instant(Nanos),
        "local-timestamp-millis" => TimeType::Local(Millis),
        "local-timestamp-micros" => TimeType::Local(Micros),
        "local-timestamp-nanos" => TimeType::Local(Nanos),
        _ => return None,
    };
    Some(LogicalType::Time(time))
}

/// Returns the readable notation of the content of `bytes` or `fixed`, if it has one.
pub(super) fn readable(logical: LogicalType, bytes: &[u8]) -> Option<JsonTree> {
    match logical {
        LogicalType::Decimal(stored) => Some(Decimal::from_bytes(bytes, stored.scale)?.to_json()),
        LogicalType::BigDecimal => Some(big_decimal(bytes)?.to_json()),
        LogicalType::Uuid => Some(JsonTree::Text(uuid_text(bytes.try_into().ok()?))),
        LogicalType::Duration => CalendarDuration::from_bytes(bytes)?.text().map(JsonTree::Text),
        LogicalType::ScaledRecord | LogicalType::Time(_) => None,
    }
}

pub(super) fn big_decimal(bytes: &[u8]) -> Option<Decimal> {
    let mut input = UnreadBytes(bytes);
    let length = input.zigzag().ok()?.try_into().ok()?;
    let unscaled = input.take(length).ok()?;
    Decimal::from_bytes(unscaled, input.zigzag().ok()?.try_into().ok()?).filter(|_| input.0.is_empty())
}

/// A `bytes` or a `fixed` with a logical type.
pub(super) struct LogicalBytes {
    pub(super) logical: LogicalType,
    /// The size of a `fixed`.
    pub(super) size: Option<u64>,
}

impl LogicalBytes {
    /// Returns the content for `value`. Without a `notation`, both notations are accepted.
    pub(super) fn content(&self, value: &JsonTree, notation: Option<ValueNotation>) -> Checked<Vec<u8>> {
        match (notation, value, self.standard(value)) {
            (Some(ValueNotation::Standard), _, standard) | (_, JsonTree::Escaped(_), standard) => standard,
            (Some(ValueNotation::Readable), ..) => self.readable(value),
            (_, _, Err(fault)) => self.readable(value).map_err(|own| if is_like_bytes(value) { fault } else { own }),
            (_, JsonTree::Text(text), Ok(bytes)) if is_like_readable(self.logical, text) => {
                match (self.is_doubtful(text), notation) {
                    (false, _) => self.readable(value),
                    (true, Some(_)) if !self.is_likely_amount(text) => Ok(bytes),
                    (true, _) => refuse!(
                        "\"{text}\" could be a value as people write it, or bytes in Avro's JSON encoding: write an \
                         amount without quotes, or say whether the values are readable or standard"
                    ),
                }
            }
            (_, _, bytes) => bytes,
        }
    }

    /// Returns whether `text`, which looks readable, could also be the bytes of an everyday value.
    fn is_doubtful(&self, text: &str) -> bool {
        let LogicalType::Decimal(wanted) = self.logical else { return self.logical == LogicalType::Uuid };
        let has_point = text.split_once('.').is_some_and(|(whole, fraction)| !whole.is_empty() && !fraction.is_empty());
        let has_scale = has_point && Decimal::parse(text).is_some_and(|amount| amount.scale() == wanted.scale);
        !has_scale && (text.chars().count() < EVIDENT_AMOUNT_BYTES || text.bytes().all(|it| it.is_ascii_digit()))
    }

    /// Returns whether a doubtful `text` is as rare among stored bytes as `1.50` and `12.34` are.
    fn is_likely_amount(&self, text: &str) -> bool {
        let has_point = text.trim_matches('.').contains('.');
        matches!(self.logical, LogicalType::Decimal(_))
            && Decimal::parse(text).is_some()
            && text.len() + usize::from(has_point) >= EVIDENT_AMOUNT_BYTES
    }

    fn standard(&self, value: &JsonTree) -> Checked<Vec<u8>> {
        let Some(text) = value.as_str() else { refuse!("expected a string of bytes, but found {}", value.describe()) };
        let bytes = bytes_of(text)?;
        match (self.size, self.logical) {
            (Some(size), _) if size != bytes.len() as u64 => {
                refuse!("expected {size} bytes, but found {}", bytes.len())
            }
            (_, LogicalType::Decimal(wanted)) => wanted.check(&bytes)?,
            (_, LogicalType::BigDecimal) if big_decimal(&bytes).is_none() => refuse!("the bytes are not a big-decimal"),
            _ => {}
        }
        Ok(bytes)
    }

    fn readable(&self, value: &JsonTree) -> Checked<Vec<u8>> {
        match (self.logical, value.as_str()) {
            (LogicalType::Decimal(wanted), _) => self.padded(Decimal::of_json(value)?.fitted(wanted)?.to_bytes()),
            (LogicalType::BigDecimal, _) => {
                let (decimal, mut content) = (Decimal::of_json(value)?, Vec::new());
                let unscaled = decimal.to_bytes();
                push_zigzag(&mut content, unscaled.len() as i64);
                content.extend(unscaled);
                push_zigzag(&mut content, decimal.scale().into());
                Ok(content)
            }
            (LogicalType::Uuid, Some(text)) => parse_uuid(text).map(Vec::from),
            (LogicalType::Duration, Some(text)) => CalendarDuration::parse(text).map(|it| it.to_bytes()),
            _ => refuse!("expected a string, but found {}", value.describe()),
        }
    }

    /// Extends the sign of an integer to the size of a `fixed`.
    fn padded(&self, unscaled: Vec<u8>) -> Checked<Vec<u8>> {
        /// Larger than any `fixed` for a decimal, so that a schema cannot make this allocate much.
        const PADDING_BYTES_MAX: u64 = 1 << 12;
        let Some(size) = self.size else { return Ok(unscaled) };
        let Some(padding @ ..=PADDING_BYTES_MAX) = size.checked_sub(unscaled.len() as u64) else {
            refuse!("the decimal needs {} bytes, but the type has {size}", unscaled.len());
        };
        let sign = if unscaled[0] < 0x80 { 0 } else { 0xff };
        Ok(std::iter::repeat_n(sign, padding as usize).chain(unscaled).collect())
    }
}

/// Returns whether `value` is a string that people would not type, for the choice of a message.
fn is_like_bytes(value: &JsonTree) -> bool {
    value.as_str().is_some_and(|text| !text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()))
}

/// Returns whether people might type `text` for this type, rightly or as in `12,34` and `$5`.
pub(super) fn is_like_readable(logical: LogicalType, text: &str) -> bool {
    let is_typed = |it: char| it.is_ascii_graphic() || " £¥".contains(it);
    if !matches!(logical, LogicalType::Decimal(_) | LogicalType::BigDecimal) {
        return text.chars().all(is_typed);
    }
    let (length, digits) = (text.chars().count(), text.bytes().filter(u8::is_ascii_digit).count());
    Decimal::parse(text).is_some()
        || (digits > 0 && text.chars().all(|it| it.is_ascii_digit() || ".,- $£¥".contains(it)))
        || (length >= EVIDENT_AMOUNT_BYTES && 2 * digits > length && text.chars().all(is_typed))
}

/// Returns the bytes of a string in Avro's JSON encoding.
pub(super) fn bytes_of(text: &str) -> Checked<Vec<u8>> {
    let bytes: Result<Vec<u8>, _> = text.chars().map(u8::try_from).collect();
    bytes.map_err(|_| InputFault::new("a string for bytes has a character above U+00FF".to_owned()))
}
