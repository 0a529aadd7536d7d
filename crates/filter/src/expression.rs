//! The parsed form of a filter.

use memchr::memmem::Finder;

use crate::predicate::{Comparator, Predicate};
use crate::screen::DocumentScreen;

/// A condition, or a combination of conditions.
#[derive(Clone, Debug)]
pub(crate) enum FilterExpression {
    Any(Vec<FilterExpression>),
    All(Vec<FilterExpression>),
    Not(Box<FilterExpression>),
    /// A text in the key, the value, or the name or value of a header.
    Anywhere(Box<Finder<'static>>),
    Coordinate(RecordCoordinate, Comparator, i64),
    Whole(RecordSide, Predicate),
    /// A condition on any header with this name.
    Header(String, Predicate),
    Field(FieldCondition),
}

/// A number that each record has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordCoordinate {
    Partition,
    Offset,
    Timestamp,
}

/// The key or the value. It is also an index into arrays with an element for each.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RecordSide {
    Key,
    Value,
}

/// A condition on a JSON field.
#[derive(Clone, Debug)]
pub(crate) struct FieldCondition {
    pub(crate) side: RecordSide,
    /// The slot of the field's path in the paths of `side`.
    pub(crate) slot: usize,
    pub(crate) predicate: Predicate,
    pub(crate) screen: DocumentScreen,
}
