//! The values of a row.

use ailurus_iceberg::Datum;

/// A borrowed value of a primitive type.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Scalar<'a> {
    /// A `boolean`.
    Boolean(bool),
    /// An `int` or a `date`. A `long` column takes it too.
    Int(i32),
    /// A `long`, or the microseconds of a `time`, `timestamp` or `timestamptz`.
    Long(i64),
    /// A `float`. A `double` column takes it too.
    Float(f32),
    /// A `double`.
    Double(f64),
    /// The unscaled value of a `decimal`.
    Decimal(i128),
    /// A `string`. A `binary` column takes it too.
    String(&'a str),
    /// A `binary`, `fixed` or `uuid`. A `string` column takes it if it is UTF-8.
    Bytes(&'a [u8]),
}

impl<'a> From<&'a Datum> for Scalar<'a> {
    fn from(datum: &'a Datum) -> Scalar<'a> {
        match datum {
            Datum::Boolean(value) => Scalar::Boolean(*value),
            Datum::Int(value) => Scalar::Int(*value),
            Datum::Long(value) => Scalar::Long(*value),
            Datum::Float(value) => Scalar::Float(*value),
            Datum::Double(value) => Scalar::Double(*value),
            Datum::Decimal(value) => Scalar::Decimal(*value),
            Datum::String(value) => Scalar::String(value),
            Datum::Bytes(value) => Scalar::Bytes(value),
        }
    }
}

/// The value of one field of any type.
#[derive(Clone, Debug, PartialEq)]
pub enum TableCell {
    /// No value.
    Null,
    /// A value of a primitive type.
    Value(Datum),
    /// The fields of a struct, in the order of the schema.
    Struct(Vec<TableCell>),
    /// The elements of a list.
    List(Vec<TableCell>),
    /// The keys and values of a map.
    Map(Vec<(TableCell, TableCell)>),
}

impl TableCell {
    /// Returns the value if it is an integer of either width.
    pub fn as_long(&self) -> Option<i64> {
        match self {
            TableCell::Value(Datum::Int(value)) => Some((*value).into()),
            TableCell::Value(Datum::Long(value)) => Some(*value),
            _ => None,
        }
    }

    /// Returns the value if it consists of bytes or text.
    pub fn as_bytes(&self) -> Option<&[u8]> {
        match self {
            TableCell::Value(Datum::Bytes(value)) => Some(value),
            TableCell::Value(Datum::String(value)) => Some(value.as_bytes()),
            _ => None,
        }
    }
}
