//! Logical types: decimals, dates, times, durations and UUIDs that are stored as other types.
//!
//! Each has a *standard* notation in JSON, which is that of the stored type, and a *readable* one.
//! `decimal` and `time` convert between the two. `connect` knows the types of Kafka Connect and
//! Debezium, and applies them to JSON.

pub(crate) mod connect;
mod decimal;
mod time;

pub(crate) use self::decimal::{Decimal, DecimalType};
pub(crate) use self::time::{CalendarDuration, TimeType, TimeUnit, WrittenTime, parse_duration};
use crate::error::{Checked, excerpt, refuse};

/// The meaning of a stored value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LogicalType {
    /// Bytes with an unscaled integer.
    Decimal(DecimalType),
    /// Avro's `big-decimal`: bytes that contain the encoded unscaled integer and the scale.
    BigDecimal,
    /// Debezium's `VariableScaleDecimal`: a record with a `scale` and a `value`.
    ScaledRecord,
    /// A string, or 16 bytes.
    Uuid,
    /// An integer.
    Time(TimeType),
    /// Avro's `duration`: 12 bytes.
    Duration,
}

/// The positions of the hyphens in a UUID.
const UUID_HYPHENS: [usize; 4] = [8, 13, 18, 23];

/// Returns the usual form of a UUID.
pub(crate) fn uuid_text(bytes: [u8; 16]) -> String {
    let mut text = format!("{:032x}", u128::from_be_bytes(bytes));
    UUID_HYPHENS.into_iter().for_each(|at| text.insert(at, '-'));
    text
}

/// Reads the usual form of a UUID, in either case.
pub(crate) fn parse_uuid(text: &str) -> Checked<[u8; 16]> {
    let fits =
        |(at, byte): (usize, u8)| if UUID_HYPHENS.contains(&at) { byte == b'-' } else { byte.is_ascii_hexdigit() };
    let is_valid = text.len() == 36 && text.bytes().enumerate().all(fits);
    match is_valid.then(|| u128::from_str_radix(&text.replace('-', ""), 16)) {
        Some(Ok(number)) => Ok(number.to_be_bytes()),
        _ => refuse!("\"{}\" is not a UUID such as 123e4567-e89b-12d3-a456-426614174000", excerpt(text)),
    }
}
