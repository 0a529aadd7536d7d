//! Transforms, which derive a partition value from the value of a column.

use std::fmt;

use super::datum::Datum;
use super::schema::PrimitiveType;

const MICROS_PER_HOUR: i64 = 3_600_000_000;

/// A function from the values of a column to partition values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Transform {
    /// The value itself.
    Identity,
    /// The value's hash, modulo a positive number.
    Bucket(u32),
    /// A number rounded down to a multiple of a positive width, or a prefix of that length.
    Truncate(u32),
    /// Years since 1970.
    Year,
    /// Months since 1970.
    Month,
    /// Days since 1970.
    Day,
    /// Hours since 1970.
    Hour,
    /// Always null.
    Void,
    /// The name of another engine's transform. No file can be written with it.
    Unknown(String),
}

impl Transform {
    /// Returns the type of the partition values, or `None` if the transform does not take `source`.
    pub fn result_type(&self, source: PrimitiveType) -> Option<PrimitiveType> {
        use PrimitiveType::{Binary, Boolean, Date, Decimal, Double, Float, Int, Long, String, Timestamp, Timestamptz};
        match (self, source) {
            (Self::Identity | Self::Void, _) => Some(source),
            (Self::Bucket(_), Boolean | Float | Double) => None,
            (Self::Bucket(_), _) => Some(Int),
            (Self::Truncate(_), Int | Long | Decimal { .. } | String | Binary) => Some(source),
            (Self::Year | Self::Month, Date | Timestamp | Timestamptz) => Some(Int),
            (Self::Day, Date | Timestamp | Timestamptz) => Some(Date),
            (Self::Hour, Timestamp | Timestamptz) => Some(Int),
            _ => None,
        }
    }

    /// Returns the partition value of `value`, or `None` for null. The caller has checked the
    /// column's type with [`Transform::result_type`]. The partition value of null is always null.
    ///
    /// Results beyond the range of their type wrap around, as in the reference implementation,
    /// because readers transform the constants of a filter in the same way.
    pub fn apply(&self, value: &Datum) -> Option<Datum> {
        match (self, value) {
            (Self::Identity, _) => Some(value.clone()),
            (Self::Bucket(count), _) => Some(Datum::Int(((bucket_hash(value) & 0x7fff_ffff) % count) as i32)),
            (Self::Truncate(width), _) => truncate(value, *width),
            (Self::Year, _) => Some(Datum::Int(months(days(value)?).div_euclid(12))),
            (Self::Month, _) => Some(Datum::Int(months(days(value)?))),
            (Self::Day, _) => Some(Datum::Int(days(value)?)),
            (Self::Hour, Datum::Long(micros)) => Some(Datum::Int(micros.div_euclid(MICROS_PER_HOUR) as i32)),
            (Self::Hour | Self::Void | Self::Unknown(_), _) => None,
        }
    }

    /// Reads the name that table metadata uses, such as `bucket[16]`.
    pub(crate) fn from_name(name: &str) -> Transform {
        let argument = |prefix: &str| positive(name.strip_prefix(prefix)?.strip_suffix(']')?);
        let plain = [Self::Identity, Self::Year, Self::Month, Self::Day, Self::Hour, Self::Void];
        (plain.into_iter().find(|transform| transform.to_string() == name))
            .or_else(|| argument("bucket[").map(Self::Bucket))
            .or_else(|| argument("truncate[").map(Self::Truncate))
            .unwrap_or_else(|| Self::Unknown(name.to_owned()))
    }
}

impl fmt::Display for Transform {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Bucket(count) => return write!(out, "bucket[{count}]"),
            Self::Truncate(width) => return write!(out, "truncate[{width}]"),
            Self::Identity => "identity",
            Self::Year => "year",
            Self::Month => "month",
            Self::Day => "day",
            Self::Hour => "hour",
            Self::Void => "void",
            Self::Unknown(name) => name,
        })
    }
}

/// Reads a number of buckets or a width.
pub(super) fn positive(text: &str) -> Option<u32> {
    text.parse::<i32>().ok().filter(|number| *number > 0).map(i32::unsigned_abs)
}

fn truncate(value: &Datum, width: u32) -> Option<Datum> {
    Some(match value {
        Datum::Int(number) => Datum::Int(number.wrapping_sub(number.rem_euclid(width as i32))),
        Datum::Long(number) => Datum::Long(number.wrapping_sub(number.rem_euclid(width.into()))),
        Datum::Decimal(number) => Datum::Decimal(number.wrapping_sub(number.rem_euclid(width.into()))),
        Datum::String(text) => Datum::String(text.chars().take(width as usize).collect()),
        Datum::Bytes(bytes) => Datum::Bytes(bytes[..bytes.len().min(width as usize)].to_vec()),
        Datum::Boolean(_) | Datum::Float(_) | Datum::Double(_) => return None,
    })
}

/// Returns the days since 1970 of a date or a timestamp.
fn days(value: &Datum) -> Option<i32> {
    match value {
        Datum::Int(days) => Some(*days),
        Datum::Long(micros) => Some(micros.div_euclid(24 * MICROS_PER_HOUR) as i32),
        _ => None,
    }
}

/// Converts days since 1970 to months since 1970. Calendar libraries end at the year 9999, but
/// users' timestamps do not.
fn months(days: i32) -> i32 {
    // Counted from 1 March 2000, each period has its leap day at its end.
    const DAYS_TO_MARCH_2000: i64 = 11_017;
    const MONTHS_TO_MARCH_2000: i64 = 362;
    const DAYS_PER_400_YEARS: i64 = 146_097;
    let days = i64::from(days) - DAYS_TO_MARCH_2000;
    let (mut years, mut rest) = (400 * days.div_euclid(DAYS_PER_400_YEARS), days.rem_euclid(DAYS_PER_400_YEARS));
    for (period_years, period_days, periods_max) in [(100, 36_524, 3), (4, 1_461, 24), (1, 365, 3)] {
        let periods = (rest / period_days).min(periods_max);
        years += periods * period_years;
        rest -= periods * period_days;
    }
    // From March on, five months have 153 days.
    (MONTHS_TO_MARCH_2000 + 12 * years + (5 * rest + 2) / 153) as i32
}

/// Returns the hash of the specification's appendix B.
pub(crate) fn bucket_hash(value: &Datum) -> u32 {
    match value {
        Datum::Int(number) => murmur3(&i64::from(*number).to_le_bytes()),
        Datum::Long(number) => murmur3(&number.to_le_bytes()),
        Datum::String(text) => murmur3(text.as_bytes()),
        Datum::Bytes(bytes) => murmur3(bytes),
        other => murmur3(&other.to_bytes()),
    }
}

/// Returns MurmurHash3 in its x86 variant of 32 bits, with seed 0.
fn murmur3(bytes: &[u8]) -> u32 {
    let scramble = |word: u32| word.wrapping_mul(0xcc9e_2d51).rotate_left(15).wrapping_mul(0x1b87_3593);
    let (words, tail) = bytes.as_chunks::<4>();
    let mut hash = 0u32;
    for word in words {
        hash = (hash ^ scramble(u32::from_le_bytes(*word))).rotate_left(13).wrapping_mul(5).wrapping_add(0xe654_6b64);
    }
    hash ^= scramble(tail.iter().rev().fold(0, |word, byte| (word << 8) | u32::from(*byte)));
    hash ^= bytes.len() as u32;
    hash = (hash ^ (hash >> 16)).wrapping_mul(0x85eb_ca6b);
    hash = (hash ^ (hash >> 13)).wrapping_mul(0xc2b2_ae35);
    hash ^ (hash >> 16)
}
