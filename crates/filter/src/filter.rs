//! Decides whether a record matches a filter.

use ailurus_record::Record;
use memchr::memmem::Finder;

use crate::error::ParseFilterError;
use crate::expression::{FieldCondition, FilterExpression, RecordCoordinate, RecordSide};
use crate::json::{FoundFields, PathTree};
use crate::parser::FilterParser;
use crate::predicate::{FilterOperand, Predicate, has_text};

/// A parsed filter. Each thread should have its own clone, because the threads that share a
/// regular expression also share a lock.
#[derive(Clone, Debug)]
pub struct Filter {
    expression: FilterExpression,
    /// The JSON fields that the conditions name, for each [`RecordSide`].
    paths: [PathTree; 2],
    has_regex: bool,
}

impl Filter {
    /// Parses a filter.
    ///
    /// # Errors
    /// The text is empty, has a wrong syntax, or exceeds one of the [`limits`](crate::limits).
    pub fn parse(text: &str) -> Result<Filter, ParseFilterError> {
        let mut parser = FilterParser::new(text)?;
        let expression = parser.parse()?;
        Ok(Filter { expression, paths: parser.paths, has_regex: parser.regexes > 0 })
    }

    /// Returns whether a record of `partition` matches.
    pub fn matches(&self, partition: i32, record: &Record) -> bool {
        self.matches_decoded(partition, record, [None, None])
    }

    /// Like [`Filter::matches`], for a record whose key or value was replaced by JSON in the
    /// standard notation. `readable` has the JSON of each such part in the readable notation. A
    /// condition on a logical type may use either.
    pub fn matches_decoded(&self, partition: i32, record: &Record, readable: [Option<&str>; 2]) -> bool {
        let (fields, readable_fields) = ([None, None], [None, None]);
        FilterEvaluation { paths: &self.paths, partition, record, readable, fields, readable_fields }
            .holds(&self.expression)
    }

    /// Returns whether the filter has a regular expression. [`Filter::matches`] can then take
    /// seconds for a record of a megabyte, which is too long for a shard that serves clients.
    pub fn has_regex(&self) -> bool {
        self.has_regex
    }
}

/// The evaluation of a filter for one record.
struct FilterEvaluation<'a> {
    paths: &'a [PathTree; 2],
    partition: i32,
    record: &'a Record,
    readable: [Option<&'a str>; 2],
    /// The fields of each [`RecordSide`], once a condition has needed one of them.
    fields: [Option<FoundFields<'a>>; 2],
    readable_fields: [Option<Box<FoundFields<'a>>>; 2],
}

impl<'a> FilterEvaluation<'a> {
    fn holds(&mut self, expression: &FilterExpression) -> bool {
        match expression {
            FilterExpression::Any(parts) => parts.iter().any(|part| self.holds(part)),
            FilterExpression::All(parts) => parts.iter().all(|part| self.holds(part)),
            FilterExpression::Not(inner) => !self.holds(inner),
            FilterExpression::Anywhere(text) => self.has_anywhere(text),
            FilterExpression::Coordinate(coordinate, comparator, number) => {
                comparator.accepts(Some(self.coordinate(*coordinate).cmp(number)))
            }
            FilterExpression::Whole(side, predicate) => self.has_whole(*side, predicate),
            FilterExpression::Header(wanted, predicate) => {
                let mut named = self.record.headers.iter().filter(|(name, _)| name == wanted.as_bytes());
                named.any(|(_, value)| predicate.accepts(FilterOperand::of_bytes(value.as_deref())))
            }
            FilterExpression::Field(condition) => self.has_field(condition),
        }
    }

    fn coordinate(&self, coordinate: RecordCoordinate) -> i64 {
        match coordinate {
            RecordCoordinate::Partition => self.partition.into(),
            RecordCoordinate::Offset => self.record.offset.0,
            RecordCoordinate::Timestamp => self.record.timestamp,
        }
    }

    fn side(&self, side: RecordSide) -> Option<&'a [u8]> {
        match side {
            RecordSide::Key => self.record.key.as_deref(),
            RecordSide::Value => self.record.value.as_deref(),
        }
    }

    fn has_whole(&self, side: RecordSide, predicate: &Predicate) -> bool {
        let whole = FilterOperand::of_bytes(self.side(side));
        // A decoded `null` is no tombstone.
        match self.readable[side as usize].filter(|json| *json != "null") {
            None => predicate.accepts(whole),
            readable => predicate.accepts_decoded(Some(whole), readable),
        }
    }

    fn has_anywhere(&self, text: &Finder<'_>) -> bool {
        let is_in = |bytes: Option<&[u8]>| bytes.is_some_and(|bytes| has_text(bytes, text));
        is_in(self.side(RecordSide::Key))
            || is_in(self.side(RecordSide::Value))
            || self.readable.iter().any(|json| is_in(json.map(str::as_bytes)))
            || self.record.headers.iter().any(|(name, value)| is_in(Some(&name)) || is_in(value.as_deref()))
    }

    fn has_field(&mut self, condition: &FieldCondition) -> bool {
        let (side, readable) = (condition.side as usize, self.readable[condition.side as usize]);
        let is_possible =
            |document: &&[u8]| readable.is_some() || condition.screen.passes(document, &condition.predicate);
        let Some(document) = self.side(condition.side).filter(is_possible) else { return false };
        let fields = self.fields[side].get_or_insert_with(|| self.paths[side].find(document));
        let standard = fields[condition.slot];
        let readable = match readable {
            None => return standard.is_some_and(|text| condition.predicate.accepts(FilterOperand::of_json(text))),
            Some(json) if json.as_bytes() == document => standard,
            Some(json) => self.readable_fields[side]
                .get_or_insert_with(|| self.paths[side].find(json.as_bytes()).into())[condition.slot],
        };
        condition.predicate.accepts_decoded(standard.map(FilterOperand::of_json), readable)
    }
}
