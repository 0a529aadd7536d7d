//! Single values, as they occur in partitions and in the bounds of columns.

use std::cmp::Ordering;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::schema::PrimitiveType;

/// A value of a primitive type that is not null.
///
/// Values are ordered as Iceberg orders them: -0 is less than 0, and all NaNs are equal and
/// greatest. A value equals its promoted form, so partitions stay equal when a column is widened.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Datum {
    /// A `boolean`.
    Boolean(bool),
    /// An `int` or a `date`.
    Int(i32),
    /// A `long`, `time`, `timestamp` or `timestamptz`.
    Long(i64),
    /// A `float`.
    Float(f32),
    /// A `double`.
    Double(f64),
    /// The unscaled value of a `decimal`.
    Decimal(i128),
    /// A `string`.
    String(String),
    /// A `binary`, `fixed` or `uuid`.
    Bytes(Vec<u8>),
}

impl Datum {
    /// Returns the binary form that bounds use.
    pub fn to_bytes(&self) -> Vec<u8> {
        match self {
            Datum::Boolean(value) => vec![u8::from(*value)],
            Datum::Int(value) => value.to_le_bytes().to_vec(),
            Datum::Long(value) => value.to_le_bytes().to_vec(),
            Datum::Float(value) => value.to_le_bytes().to_vec(),
            Datum::Double(value) => value.to_le_bytes().to_vec(),
            Datum::Decimal(value) => {
                let sign_bits = value.leading_zeros().max(value.leading_ones()) as usize;
                value.to_be_bytes()[(sign_bits - 1) / 8..].to_vec()
            }
            Datum::String(value) => value.as_bytes().to_vec(),
            Datum::Bytes(value) => value.clone(),
        }
    }

    /// Reads a bound, which may be older than a promotion of its column to `kind`. Returns `None`
    /// if the bytes are no value of that type.
    pub fn from_bytes(kind: PrimitiveType, bytes: &[u8]) -> Option<Datum> {
        use PrimitiveType as Type;
        Some(match kind {
            Type::Long if bytes.len() == 4 => Datum::from_bytes(Type::Int, bytes)?.promoted_to(kind),
            Type::Double if bytes.len() == 4 => Datum::from_bytes(Type::Float, bytes)?.promoted_to(kind),
            Type::Boolean => Datum::Boolean(u8::from_le_bytes(bytes.try_into().ok()?) != 0),
            Type::Int | Type::Date => Datum::Int(i32::from_le_bytes(bytes.try_into().ok()?)),
            Type::Long | Type::Time | Type::Timestamp | Type::Timestamptz => {
                Datum::Long(i64::from_le_bytes(bytes.try_into().ok()?))
            }
            Type::Float => Datum::Float(f32::from_le_bytes(bytes.try_into().ok()?)),
            Type::Double => Datum::Double(f64::from_le_bytes(bytes.try_into().ok()?)),
            Type::Decimal { .. } => Datum::decimal(bytes)?,
            Type::String => Datum::String(str::from_utf8(bytes).ok()?.to_owned()),
            Type::Uuid | Type::Fixed(_) | Type::Binary => Datum::Bytes(bytes.to_vec()),
        })
    }

    /// Reads a big-endian number in two's complement.
    pub(crate) fn decimal(bytes: &[u8]) -> Option<Datum> {
        let mut extended = [if *bytes.first()? < 0x80 { 0 } else { 0xff }; 16];
        extended[16usize.checked_sub(bytes.len())?..].copy_from_slice(bytes);
        Some(Datum::Decimal(i128::from_be_bytes(extended)))
    }

    pub(crate) fn promoted_to(&self, kind: PrimitiveType) -> Datum {
        match (self, kind) {
            (Datum::Int(value), PrimitiveType::Long) => Datum::Long((*value).into()),
            (Datum::Float(value), PrimitiveType::Double) => Datum::Double((*value).into()),
            _ => self.clone(),
        }
    }

    pub(crate) fn is_nan(&self) -> bool {
        matches!(self, Datum::Float(value) if value.is_nan()) || matches!(self, Datum::Double(value) if value.is_nan())
    }

    /// Returns the family of the type, and the value as a number or as bytes.
    fn sort_key(&self) -> (u8, i128, &[u8]) {
        match self {
            Datum::Boolean(value) => (0, (*value).into(), &[]),
            Datum::Int(value) => (1, (*value).into(), &[]),
            Datum::Long(value) => (1, (*value).into(), &[]),
            Datum::Float(value) => (2, rank((*value).into()), &[]),
            Datum::Double(value) => (2, rank(*value), &[]),
            Datum::Decimal(value) => (3, *value, &[]),
            Datum::String(value) => (4, 0, value.as_bytes()),
            Datum::Bytes(value) => (5, 0, value),
        }
    }
}

/// Maps floating-point numbers to integers of the same order.
fn rank(value: f64) -> i128 {
    let magnitude = i128::from(value.abs().to_bits());
    match (value.is_nan(), value.is_sign_negative()) {
        (true, _) => i128::MAX,
        (false, true) => -magnitude - 1,
        (false, false) => magnitude,
    }
}

impl Ord for Datum {
    fn cmp(&self, other: &Datum) -> Ordering {
        self.sort_key().cmp(&other.sort_key())
    }
}

impl PartialOrd for Datum {
    fn partial_cmp(&self, other: &Datum) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Datum {
    fn eq(&self, other: &Datum) -> bool {
        self.sort_key() == other.sort_key()
    }
}

impl Eq for Datum {}

impl Hash for Datum {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.sort_key().hash(state);
    }
}
