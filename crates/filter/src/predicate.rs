//! Tests one key, value, header or JSON field.

use std::borrow::Cow;
use std::cmp::Ordering;

use memchr::memmem::Finder;
use regex_lite::Regex;

use crate::escapes::in_any_spelling;
use crate::json::only_member;
use crate::meaning;
use crate::number::DecimalNumber;

/// A part of a record that is present.
#[derive(Clone, Copy)]
pub(crate) enum FilterOperand<'a> {
    Null,
    /// A whole key, value, or value of a header.
    Bytes(&'a [u8]),
    /// The JSON text of a field other than null.
    Json(&'a str),
}

impl<'a> FilterOperand<'a> {
    pub(crate) fn of_bytes(bytes: Option<&'a [u8]>) -> Self {
        bytes.map_or(FilterOperand::Null, FilterOperand::Bytes)
    }

    pub(crate) fn of_json(text: &'a str) -> Self {
        if text == "null" { FilterOperand::Null } else { FilterOperand::Json(text) }
    }

    /// Returns the operand as the record has it. A JSON string has its quotes.
    fn written(self) -> Option<&'a [u8]> {
        match self {
            FilterOperand::Null => None,
            FilterOperand::Bytes(bytes) => Some(bytes),
            FilterOperand::Json(text) => Some(text.as_bytes()),
        }
    }

    /// Returns the content of a JSON string, and other operands as they are written.
    fn content(self) -> Option<Cow<'a, [u8]>> {
        match self {
            FilterOperand::Json(text) if text.starts_with('"') => match text.contains('\\') {
                true => serde_json::from_str::<String>(text).ok().map(|text| text.into_bytes().into()),
                false => Some(text.as_bytes()[1..text.len() - 1].into()),
            },
            other => other.written().map(Cow::Borrowed),
        }
    }

    /// Compares the operand with a constant. Returns `None` if their types differ.
    fn compare(self, constant: &FilterConstant) -> Option<Ordering> {
        match (self, constant) {
            (FilterOperand::Null, FilterConstant::Null) => Some(Ordering::Equal),
            (_, FilterConstant::Null) => None,
            (FilterOperand::Json(json), FilterConstant::Text(_)) if !json.starts_with('"') => None,
            (_, FilterConstant::Text(text)) => Some(str::from_utf8(&self.content()?).ok()?.cmp(text)),
            (_, FilterConstant::Boolean(word)) => (self.written()? == word.as_bytes()).then_some(Ordering::Equal),
            (_, FilterConstant::Number(number)) => {
                Some(DecimalNumber::parse(str::from_utf8(self.written()?).ok()?)?.compare(number))
            }
        }
    }
}

/// The right side of a comparison.
#[derive(Clone, Debug)]
pub(crate) enum FilterConstant {
    Null,
    /// `true` or `false`.
    Boolean(&'static str),
    Number(DecimalNumber<String>),
    Text(String),
}

/// The operator of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Comparator {
    Equal,
    Unequal,
    Less,
    AtMost,
    Greater,
    AtLeast,
}

impl Comparator {
    /// Returns whether the comparison is true. Operands without an order are unequal.
    pub(crate) fn accepts(self, order: Option<Ordering>) -> bool {
        order.map_or(self == Comparator::Unequal, |order| match self {
            Comparator::Equal => order.is_eq(),
            Comparator::Unequal => order.is_ne(),
            Comparator::Less => order.is_lt(),
            Comparator::AtMost => order.is_le(),
            Comparator::Greater => order.is_gt(),
            Comparator::AtLeast => order.is_ge(),
        })
    }
}

/// The test that a condition applies to its operand.
#[derive(Clone, Debug)]
pub(crate) enum Predicate {
    Exists,
    Compare(Comparator, FilterConstant),
    Contains(Box<Finder<'static>>),
    StartsWith(String),
    EndsWith(String),
    Matches(Regex),
}

/// Prepares the search for a text.
pub(crate) fn finder(text: &[u8]) -> Box<Finder<'static>> {
    Box::new(Finder::new(text).into_owned())
}

/// Returns whether `bytes` contain a text, however JSON has escaped it.
pub(crate) fn has_text(bytes: &[u8], text: &Finder<'_>) -> bool {
    in_any_spelling(bytes, |it| text.find(it).is_some())
}

impl Predicate {
    pub(crate) fn accepts(&self, operand: FilterOperand<'_>) -> bool {
        match self {
            Predicate::Exists => true,
            Predicate::Compare(comparator, constant) => comparator.accepts(operand.compare(constant)),
            Predicate::Contains(text) => operand.content().is_some_and(|it| has_text(&it, text)),
            Predicate::StartsWith(text) => operand.content().is_some_and(|it| it.starts_with(text.as_bytes())),
            Predicate::EndsWith(text) => operand.content().is_some_and(|it| it.ends_with(text.as_bytes())),
            Predicate::Matches(regex) => operand.content().is_some_and(|content| {
                in_any_spelling(&content, |it| str::from_utf8(it).is_ok_and(|text| regex.is_match(text)))
            }),
        }
    }

    /// Tests a part of a decoded record, given in the standard and in the readable notation. A
    /// notation in which the part is missing does not count.
    pub(crate) fn accepts_decoded(&self, standard: Option<FilterOperand<'_>>, readable: Option<&str>) -> bool {
        // An object that only the readable notation has is the tag of a branch of an Avro union.
        let is_bare = standard.and_then(FilterOperand::written).is_some_and(|json| !json.starts_with(b"{"));
        let untagged = readable.filter(|_| is_bare).and_then(only_member);
        let is_logical = readable.map(str::as_bytes) != standard.and_then(FilterOperand::written);
        if let (Predicate::Compare(comparator, FilterConstant::Text(text)), Some(json)) = (self, untagged.or(readable))
            && let Some(order) = meaning::compare(json, text, is_logical)
        {
            return comparator.accepts(Some(order));
        }
        let readable = readable.into_iter().chain(untagged);
        let mut verdicts =
            standard.into_iter().chain(readable.map(FilterOperand::of_json)).map(|it| self.accepts(it)).peekable();
        match self {
            Predicate::Compare(Comparator::Unequal, _) => verdicts.peek().is_some() && verdicts.all(|it| it),
            _ => verdicts.any(|it| it),
        }
    }

    /// Returns a text that each accepted operand contains, if one is known.
    pub(crate) fn required_text(&self) -> Option<&[u8]> {
        match self {
            Predicate::Contains(text) => Some(text.needle()),
            Predicate::Compare(Comparator::Equal, FilterConstant::Text(text))
            | Predicate::StartsWith(text)
            | Predicate::EndsWith(text) => Some(text.as_bytes()),
            _ => None,
        }
    }
}
