//! The types and the values that all formats share.

use std::borrow::Cow;
use std::cmp::Ordering;

use crate::logical::LogicalType;

/// A type with its name in the enclosing struct. Each value may be null, except the key of a map.
#[derive(Clone, Debug)]
pub struct TypedField {
    /// The name in the schema. Only the parts of a struct have one.
    pub name: String,
    /// The kind of the values.
    pub kind: TypedKind,
    /// The fields of a struct, the item of a list, or the key and the value of a map.
    pub parts: Vec<TypedField>,
    /// Whether the field collects the members of a JSON object that its schema does not declare.
    pub is_undeclared: bool,
    /// Avro: the position of the type.
    pub(crate) source: usize,
    /// JSON Schema: the meaning of the stored value.
    pub(crate) logical: Option<LogicalType>,
}

/// The kind of a [`TypedField`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TypedKind {
    /// A type whose only value is null.
    Null,
    /// True or false.
    Boolean,
    /// An integer of 32 bits.
    Int,
    /// An integer of 64 bits.
    Long,
    /// A floating-point number of 32 bits.
    Float,
    /// A floating-point number of 64 bits.
    Double,
    /// A decimal with this precision, which is at most 38, and this scale.
    Decimal(u8, u8),
    /// Days since 1970, as a [`TypedValue::Int`].
    Date,
    /// Microseconds since midnight, as a [`TypedValue::Long`].
    Time,
    /// Microseconds since 1970 on a clock without a zone, as a [`TypedValue::Long`].
    LocalTimestamp,
    /// Microseconds since 1970 in UTC, as a [`TypedValue::Long`].
    Timestamp,
    /// A UUID, as 16 [`TypedValue::Bytes`].
    Uuid,
    /// A string.
    Text,
    /// A value without a fixed shape, as a [`TypedValue::Text`] with its JSON.
    Json,
    /// A string of bytes.
    Bytes,
    /// A record, a message, an object, or a union with one field for each branch.
    Struct,
    /// A sequence of items.
    List,
    /// Entries with distinct keys.
    Map,
}

/// A value of a [`TypedField`]. Strings are borrowed from the payload where that is possible.
#[derive(Clone, Debug, PartialEq, PartialOrd)]
pub enum TypedValue<'a> {
    /// The absence of a value.
    Null,
    /// True or false.
    Boolean(bool),
    /// An integer of 32 bits, or a date.
    Int(i32),
    /// An integer of 64 bits, or a time.
    Long(i64),
    /// A floating-point number of 32 bits.
    Float(f32),
    /// A floating-point number of 64 bits.
    Double(f64),
    /// The unscaled integer of a decimal.
    Decimal(i128),
    /// A string.
    Text(Cow<'a, str>),
    /// A string of bytes.
    Bytes(Cow<'a, [u8]>),
    /// One value for each part of the type.
    Struct(Vec<TypedValue<'a>>),
    /// The items of a list.
    List(Vec<TypedValue<'a>>),
    /// Keys and values, in the order of the keys.
    Map(Vec<[TypedValue<'a>; 2]>),
}

impl TypedField {
    pub(crate) fn new(kind: TypedKind, parts: Vec<TypedField>) -> Self {
        Self { name: String::new(), kind, parts, is_undeclared: false, source: 0, logical: None }
    }

    pub(crate) fn scalar(kind: TypedKind) -> Self {
        Self::new(kind, Vec::new())
    }
}

impl TypedValue<'_> {
    /// Returns the map of `entries`. A repeated key keeps its last value.
    pub(crate) fn map(mut entries: Vec<[Self; 2]>) -> Self {
        entries.reverse();
        // Keys are never floating-point numbers, so their order is total.
        entries.sort_by(|left, right| left[0].partial_cmp(&right[0]).unwrap_or(Ordering::Equal));
        entries.dedup_by(|left, right| left[0] == right[0]);
        TypedValue::Map(entries)
    }
}
