//! Decoded values, whose fields are found by their ids.

use crate::error::{IcebergError, IcebergResult, invalid};

/// A value that borrows from its block. A union is the value of its branch.
pub(crate) enum AvroNode<'a> {
    Null,
    Boolean(bool),
    Int(i32),
    Long(i64),
    Float(f32),
    Double(f64),
    String(&'a str),
    Bytes(&'a [u8]),
    Decimal(&'a [u8]),
    Array(Vec<AvroNode<'a>>),
    Record(Vec<(Option<i32>, AvroNode<'a>)>),
}

impl<'a> AvroNode<'a> {
    /// Converts a field of a record with one of the `as_` methods.
    pub(crate) fn required<'s, T>(&'s self, id: i32, convert: fn(&'s Self) -> Option<T>) -> IcebergResult<T> {
        convert(self.field(id)).ok_or_else(|| bad_field(id))
    }

    /// Converts a field that may be null or missing.
    pub(crate) fn optional<'s, T>(&'s self, id: i32, convert: fn(&'s Self) -> Option<T>) -> IcebergResult<Option<T>> {
        if matches!(self.field(id), Self::Null) { Ok(None) } else { self.required(id, convert).map(Some) }
    }

    /// Converts the items of a field that is an array, null or missing.
    pub(crate) fn list<'s, T>(&'s self, id: i32, convert: fn(&'s Self) -> Option<T>) -> IcebergResult<Vec<T>> {
        let items = self.optional(id, Self::as_array)?.unwrap_or_default();
        items.iter().map(|item| convert(item).ok_or_else(|| bad_field(id))).collect()
    }

    /// Returns a field of a record, or null if there is none.
    pub(crate) fn field(&self, id: i32) -> &Self {
        let Self::Record(fields) = self else { return &AvroNode::Null };
        fields.iter().find(|(other, _)| *other == Some(id)).map_or(&AvroNode::Null, |(_, value)| value)
    }

    pub(crate) fn as_array(&self) -> Option<&[Self]> {
        if let Self::Array(items) = self { Some(items) } else { None }
    }

    /// Returns the key and the value of an entry of a map.
    pub(crate) fn as_pair(&self) -> Option<(&Self, &Self)> {
        let Self::Record(fields) = self else { return None };
        if let [(_, key), (_, value)] = &fields[..] { Some((key, value)) } else { None }
    }

    pub(crate) fn as_boolean(&self) -> Option<bool> {
        if let Self::Boolean(value) = self { Some(*value) } else { None }
    }

    pub(crate) fn as_long(&self) -> Option<i64> {
        match self {
            Self::Int(value) => Some((*value).into()),
            Self::Long(value) => Some(*value),
            _ => None,
        }
    }

    pub(crate) fn as_int(&self) -> Option<i32> {
        self.as_long()?.try_into().ok()
    }

    pub(crate) fn as_count(&self) -> Option<u64> {
        self.as_long()?.try_into().ok()
    }

    pub(crate) fn as_text(&self) -> Option<&'a str> {
        if let Self::String(text) = self { Some(text) } else { None }
    }

    pub(crate) fn as_bytes(&self) -> Option<&'a [u8]> {
        if let Self::Bytes(bytes) = self { Some(bytes) } else { None }
    }
}

pub(crate) fn bad_field(id: i32) -> IcebergError {
    invalid(format!("the field with the id {id} is missing or not valid"))
}
