//! A JSON value that keeps the order of its keys.
//!
//! `serde_json::Value` keeps that order only with a feature that any other crate of a build can
//! turn on, so results that are built on it would differ between builds.

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use serde::de::{Deserialize, DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::Number;

use super::size::{JsonScalars, check_json_size};
use crate::budget::InputBudget;
use crate::error::{Checked, InputFault, excerpt};
use crate::limits::DEPTH_MAX;

/// The levels that get their own lines in a pretty text. This bounds the size of the indentation.
const PRETTY_DEPTH_MAX: usize = 24;

/// A JSON value. The keys of an object are unique.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum JsonTree {
    Null,
    Bool(bool),
    Number(Number),
    /// A number with exactly these digits. Only data has this variant.
    Digits(String),
    Text(String),
    /// A string of data in which each character is ASCII, and is written as `\u00XX`.
    Escaped(String),
    Array(Vec<JsonTree>),
    Object(Vec<(String, JsonTree)>),
}

impl JsonTree {
    /// Parses `json`. A repeated key keeps its first position and its last value.
    pub(crate) fn parse(json: &str, values: &mut InputBudget) -> Checked<JsonTree> {
        check_json_size(json, DEPTH_MAX, values)?;
        serde_json::from_str(json).map_err(|error| InputFault::reported(format_args!("invalid JSON: {error}")))
    }

    /// Like [`JsonTree::parse`], but keeps the spellings that matter for decimals.
    pub(crate) fn parse_data(json: &str) -> Checked<JsonTree> {
        check_json_size(json, DEPTH_MAX, &mut InputBudget::of_values())?;
        let mut input = serde_json::Deserializer::from_str(json);
        let tree = JsonTreeReader(&mut JsonScalars(json)).deserialize(&mut input);
        let invalid = |error| InputFault::reported(format_args!("invalid JSON: {error}"));
        tree.and_then(|tree| input.end().map(|()| tree)).map_err(invalid)
    }

    pub(crate) fn object<const N: usize>(members: [(&str, JsonTree); N]) -> JsonTree {
        JsonTree::Object(members.map(|(key, value)| (key.to_owned(), value)).into())
    }

    /// Parses the canonical text of a schema.
    pub(crate) fn of_own_text(json: &str) -> JsonTree {
        serde_json::from_str(json).expect("the canonical text is valid JSON")
    }

    /// Returns the value of `key`, if this is an object. The search is linear.
    pub(crate) fn get(&self, key: &str) -> Option<&JsonTree> {
        self.members().iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    /// Returns the members of an object. Other values have none.
    pub(crate) fn members(&self) -> &[(String, JsonTree)] {
        if let JsonTree::Object(members) = self { members } else { &[] }
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        if let JsonTree::Text(text) | JsonTree::Escaped(text) = self { Some(text) } else { None }
    }

    pub(crate) fn as_i64(&self) -> Option<i64> {
        if let JsonTree::Number(number) = self { number.as_i64() } else { None }
    }

    pub(crate) fn as_f64(&self) -> Option<f64> {
        match self {
            JsonTree::Number(number) => number.as_f64(),
            JsonTree::Digits(digits) => digits.parse().ok(),
            _ => None,
        }
    }

    /// Returns a short description of the value, for a message.
    pub(crate) fn describe(&self) -> String {
        match self {
            JsonTree::Text(text) | JsonTree::Escaped(text) => format!("\"{}\"", excerpt(text)),
            JsonTree::Array(_) => "an array".to_owned(),
            JsonTree::Object(_) => "an object".to_owned(),
            scalar => excerpt(&scalar.compact()),
        }
    }

    /// Returns the value with the keys of all its objects in ascending order.
    pub(crate) fn sorted(mut self) -> JsonTree {
        self.sort();
        self
    }

    pub(crate) fn sort(&mut self) {
        match self {
            JsonTree::Array(items) => items.iter_mut().for_each(JsonTree::sort),
            JsonTree::Object(members) => {
                members.sort_by(|left, right| left.0.cmp(&right.0));
                members.iter_mut().for_each(|(_, value)| value.sort());
            }
            _ => {}
        }
    }

    /// Returns the text without spaces.
    pub(crate) fn compact(&self) -> String {
        let mut out = String::new();
        self.write(&mut out, None);
        out
    }

    /// Returns the text with one member or item in each line.
    pub(crate) fn pretty(&self) -> String {
        let mut out = String::new();
        self.write(&mut out, Some(0));
        out + "\n"
    }

    /// `level` is the indentation of the current line, or `None` for a compact text.
    pub(crate) fn write(&self, out: &mut String, level: Option<usize>) {
        match self {
            JsonTree::Null => out.push_str("null"),
            JsonTree::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
            JsonTree::Number(number) => write!(out, "{number}").expect("a string accepts all text"),
            JsonTree::Digits(digits) => out.push_str(digits),
            JsonTree::Text(text) => push_quoted(out, text),
            JsonTree::Escaped(text) => {
                out.push('"');
                text.bytes().for_each(|byte| write!(out, "\\u{byte:04X}").expect("a string accepts all text"));
                out.push('"');
            }
            JsonTree::Array(items) => write_list(out, level, ['[', ']'], &mut items.iter().map(|item| (None, item))),
            JsonTree::Object(members) => {
                write_list(out, level, ['{', '}'], &mut members.iter().map(|(key, value)| (Some(key.as_str()), value)));
            }
        }
    }
}

fn write_list(
    out: &mut String,
    level: Option<usize>,
    [open, close]: [char; 2],
    entries: &mut dyn ExactSizeIterator<Item = (Option<&str>, &JsonTree)>,
) {
    let level = level.filter(|level| *level < PRETTY_DEPTH_MAX && entries.len() > 0);
    let new_line = |out: &mut String, level: Option<usize>| {
        out.extend(level.map(|_| '\n'));
        out.extend(std::iter::repeat_n("  ", level.unwrap_or(0)));
    };
    let inner = level.map(|level| level + 1);
    out.push(open);
    for (index, (key, value)) in entries.enumerate() {
        out.extend((index > 0).then_some(','));
        new_line(out, inner);
        if let Some(key) = key {
            push_quoted(out, key);
            out.push_str(if level.is_some() { ": " } else { ":" });
        }
        value.write(out, inner);
    }
    new_line(out, level);
    out.push(close);
}

/// Appends `text` as a JSON string.
pub(crate) fn push_quoted(out: &mut String, text: &str) {
    out.push('"');
    let mut copied = 0;
    for (at, byte) in text.bytes().enumerate().filter(|(_, byte)| matches!(byte, 0..0x20 | b'"' | b'\\')) {
        out.push_str(&text[copied..at]);
        copied = at + 1;
        match byte {
            b'"' => out.push_str("\\\""),
            b'\\' => out.push_str("\\\\"),
            b'\n' => out.push_str("\\n"),
            b'\r' => out.push_str("\\r"),
            b'\t' => out.push_str("\\t"),
            0x08 => out.push_str("\\b"),
            0x0c => out.push_str("\\f"),
            _ => write!(out, "\\u{byte:04X}").expect("a string accepts all text"),
        }
    }
    out.push_str(&text[copied..]);
    out.push('"');
}

impl From<&str> for JsonTree {
    fn from(text: &str) -> Self {
        JsonTree::Text(text.to_owned())
    }
}

impl From<i64> for JsonTree {
    fn from(number: i64) -> Self {
        JsonTree::Number(number.into())
    }
}

impl<'de> Deserialize<'de> for JsonTree {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        JsonTreeReader(&mut JsonScalars("")).deserialize(deserializer)
    }
}

/// Builds a tree. It takes the spelling of each string and number from the scalars, if there are
/// any.
struct JsonTreeReader<'a, 't>(&'a mut JsonScalars<'t>);

impl<'de> DeserializeSeed<'de> for JsonTreeReader<'_, '_> {
    type Value = JsonTree;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<JsonTree, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for JsonTreeReader<'_, '_> {
    type Value = JsonTree;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<JsonTree, E> {
        Ok(JsonTree::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<JsonTree, E> {
        Ok(JsonTree::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<JsonTree, E> {
        self.0.next();
        Ok(JsonTree::Number(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<JsonTree, E> {
        self.0.next();
        Ok(JsonTree::Number(value.into()))
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<JsonTree, E> {
        let exact = self.0.next().map(|digits| JsonTree::Digits(digits.to_owned()));
        exact.or(Number::from_f64(value).map(JsonTree::Number)).ok_or_else(|| E::custom("a number is not finite"))
    }

    fn visit_str<E>(self, value: &str) -> Result<JsonTree, E> {
        let is_escaped = self.0.next().is_some_and(|spelling| spelling.len() == 2 + 6 * value.len());
        Ok(if is_escaped && !value.is_empty() { JsonTree::Escaped(value.to_owned()) } else { value.into() })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<JsonTree, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = access.next_element_seed(JsonTreeReader(self.0))? {
            items.push(item);
        }
        Ok(JsonTree::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<JsonTree, A::Error> {
        let (mut members, mut positions) = (Vec::new(), BTreeMap::new());
        while let Some(key) = access.next_key::<String>()? {
            self.0.next();
            let value = access.next_value_seed(JsonTreeReader(self.0))?;
            let position = *positions.entry(key.clone()).or_insert(members.len());
            match members.get_mut(position) {
                Some(earlier) => *earlier = (key, value),
                None => members.push((key, value)),
            }
        }
        Ok(JsonTree::Object(members))
    }
}
