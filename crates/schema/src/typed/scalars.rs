//! The typed values of decimals, times and UUIDs.

use super::model::{TypedKind, TypedValue};
use crate::error::{Checked, excerpt, refuse};
use crate::limits::DECIMAL_DIGITS_MAX;
use crate::logical::{Decimal, DecimalType, LogicalType, TimeType, TimeUnit, WrittenTime, parse_uuid};

/// The digits that always fit into 128 bits.
pub(crate) const PRECISION_MAX: u8 = 38;

const DAY_MICROS: i64 = 86_400_000_000;

/// Returns the kind for a logical type. A decimal without a fixed scale or with too many digits is
/// a text.
pub(crate) fn kind_of(logical: LogicalType) -> TypedKind {
    match logical {
        LogicalType::Decimal(DecimalType { precision, scale }) => {
            match (precision.map_or(Ok(PRECISION_MAX), u8::try_from), u8::try_from(scale)) {
                (Ok(precision @ 1..=PRECISION_MAX), Ok(scale)) if scale <= precision => {
                    TypedKind::Decimal(precision, scale)
                }
                _ => TypedKind::Text,
            }
        }
        LogicalType::BigDecimal | LogicalType::ScaledRecord => TypedKind::Text,
        LogicalType::Uuid => TypedKind::Uuid,
        LogicalType::Duration => TypedKind::Struct,
        LogicalType::Time(TimeType::Date) => TypedKind::Date,
        LogicalType::Time(TimeType::OfDay(_) | TimeType::Unbounded(_)) => TypedKind::Time,
        LogicalType::Time(TimeType::Instant(_)) => TypedKind::Timestamp,
        LogicalType::Time(TimeType::Local(_)) => TypedKind::LocalTimestamp,
        LogicalType::Time(TimeType::Elapsed(_)) => TypedKind::Long,
    }
}

/// Converts a count in the unit of `time`. Nanoseconds are rounded down to microseconds.
pub(crate) fn time(time: TimeType, count: i128) -> Checked<TypedValue<'static>> {
    use TimeType::{Date, Elapsed, Instant, Local, OfDay, Unbounded};
    let micros = match time {
        Date => match i32::try_from(count) {
            Ok(days) => return Ok(TypedValue::Int(days)),
            Err(_) => refuse!("{count} days are out of range for a date"),
        },
        OfDay(unit) | Unbounded(unit) | Instant(unit) | Local(unit) | Elapsed(unit) => match unit {
            TimeUnit::Millis => count.saturating_mul(1000),
            TimeUnit::Micros => count,
            TimeUnit::Nanos => count.div_euclid(1000),
        },
    };
    let Ok(micros) = i64::try_from(micros) else { refuse!("{micros} microseconds are out of range for a time") };
    if matches!(time, OfDay(_) | Unbounded(_)) && !(0..DAY_MICROS).contains(&micros) {
        refuse!("{micros} microseconds are out of range for a time of day");
    }
    Ok(TypedValue::Long(micros))
}

/// Converts a string to a value of `kind`, which is a date, a timestamp or a UUID.
pub(crate) fn parsed(kind: TypedKind, text: &str) -> Checked<TypedValue<'static>> {
    match (kind, text) {
        (TypedKind::Uuid, _) => parse_uuid(text).map(|bytes| TypedValue::Bytes(bytes.to_vec().into())),
        (TypedKind::Date, _) => time(TimeType::Date, TimeType::Date.parse(text)?.into()),
        // Debezium passes these two values of PostgreSQL on.
        (_, "infinity") => Ok(TypedValue::Long(i64::MAX)),
        (_, "-infinity") => Ok(TypedValue::Long(-i64::MAX)),
        _ => match WrittenTime::parse(text) {
            Some(written) => time(TimeType::Instant(TimeUnit::Nanos), written.nanos()),
            None => refuse!("\"{}\" is not a time such as 2026-01-31T12:00:00Z", excerpt(text)),
        },
    }
}

/// Converts a big-endian unscaled integer to a value of `kind`, which is a decimal or a text.
pub(crate) fn decimal_of_bytes(kind: TypedKind, bytes: &[u8], scale: i32) -> Checked<TypedValue<'static>> {
    // The usual decimal needs no conversion to digits.
    if let (TypedKind::Decimal(precision, wanted), 1..=16) = (kind, bytes.len()) {
        let sign = if bytes[0] < 0x80 { 0 } else { -1 };
        let unscaled = bytes.iter().fold(sign, |number: i128, byte| number << 8 | i128::from(*byte));
        if scale == i32::from(wanted) && unscaled.unsigned_abs() < 10_u128.pow(precision.into()) {
            return Ok(TypedValue::Decimal(unscaled));
        }
    }
    match Decimal::from_bytes(bytes, scale) {
        Some(number) => decimal(kind, number),
        None => refuse!("{} bytes are not a decimal with 1 to {DECIMAL_DIGITS_MAX} digits", bytes.len()),
    }
}

/// Converts `number` to a value of `kind`, which is a decimal or a text.
pub(crate) fn decimal(kind: TypedKind, number: Decimal) -> Checked<TypedValue<'static>> {
    match kind {
        TypedKind::Decimal(precision, scale) => unscaled(number, precision, scale).map(TypedValue::Decimal),
        _ => Ok(TypedValue::Text(number.to_string().into())),
    }
}

/// Returns the unscaled integer of `number` at this scale, unless a digit would be lost.
pub(crate) fn unscaled(number: Decimal, precision: u8, scale: u8) -> Checked<i128> {
    let fitted = number.fitted(DecimalType { precision: Some(precision.into()), scale: scale.into() })?;
    Ok(fitted.unscaled().expect("the precision fits into 128 bits"))
}
