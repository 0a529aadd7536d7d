//! Reads the members of JSON objects, with errors that name the member.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use crate::error::{IcebergResult, invalid};

/// The members of a JSON object. A member that is `null` counts as absent.
#[derive(Clone, Copy)]
pub(crate) struct JsonMembers<'a>(pub(crate) &'a Value);

impl<'a> JsonMembers<'a> {
    fn required<T>(self, name: &str, kind: &str, convert: fn(&'a Value) -> Option<T>) -> IcebergResult<T> {
        convert(&self.0[name]).ok_or_else(|| invalid(format!("the member {name:?} must be {kind}")))
    }

    /// Reads a member that may be absent with one of the other methods.
    pub(crate) fn optional<T>(self, name: &str, read: fn(Self, &str) -> IcebergResult<T>) -> IcebergResult<Option<T>> {
        if self.0[name].is_null() { Ok(None) } else { read(self, name).map(Some) }
    }

    pub(crate) fn boolean(self, name: &str) -> IcebergResult<bool> {
        self.required(name, "true or false", Value::as_bool)
    }

    pub(crate) fn int(self, name: &str) -> IcebergResult<i32> {
        self.required(name, "an integer of 32 bits", as_int)
    }

    pub(crate) fn long(self, name: &str) -> IcebergResult<i64> {
        self.required(name, "an integer", Value::as_i64)
    }

    pub(crate) fn text(self, name: &str) -> IcebergResult<String> {
        self.required(name, "a string", as_text)
    }

    /// Reads each item of an array. An absent array is empty.
    pub(crate) fn list<T>(self, name: &str, read: fn(&Value) -> IcebergResult<T>) -> IcebergResult<Vec<T>> {
        let mut items = Vec::new();
        if !self.0[name].is_null() {
            for item in self.required(name, "an array", Value::as_array)? {
                items.push(read(item)?);
            }
        }
        Ok(items)
    }

    /// Reads each member of an object. An absent object is empty.
    pub(crate) fn map<T>(self, name: &str, read: fn(&Value) -> IcebergResult<T>) -> IcebergResult<BTreeMap<String, T>> {
        let mut members = BTreeMap::new();
        if !self.0[name].is_null() {
            for (key, value) in self.required(name, "an object", Value::as_object)? {
                members.insert(key.clone(), read(value)?);
            }
        }
        Ok(members)
    }

    /// Returns a copy of the members that are not `known`.
    pub(crate) fn except(self, known: &[&str]) -> Map<String, Value> {
        let members = self.0.as_object().into_iter().flatten();
        members
            .filter(|(name, _)| !known.contains(&name.as_str()))
            .map(|(name, it)| (name.clone(), it.clone()))
            .collect()
    }
}

pub(crate) fn as_int(value: &Value) -> Option<i32> {
    value.as_i64()?.try_into().ok()
}

fn as_text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

pub(crate) fn text_item(value: &Value) -> IcebergResult<String> {
    as_text(value).ok_or_else(|| invalid("properties and their names must be strings"))
}

/// Removes the members of `object` that are `null`, because some parsers refuse them.
pub(crate) fn without_nulls(mut object: Value) -> Value {
    if let Value::Object(members) = &mut object {
        members.retain(|_, value| !value.is_null());
    }
    object
}

/// Adds the members of `other` to `object`.
pub(crate) fn with_members(mut object: Value, other: &Map<String, Value>) -> Value {
    for (name, value) in other {
        object[name] = value.clone();
    }
    object
}
