//! Parses a filter by recursive descent, and enforces its limits.
//!
//! ```text
//! any       = all { "or" all }
//! all       = term { "and" term }
//! term      = "not" term | "(" any ")" | condition
//! condition = TEXT | WORDS | ("key" | "value") { "." NAME | "[" (INDEX | TEXT) "]" } predicate
//!           | "header" NAME predicate | ("partition" | "offset" | "timestamp") comparator NUMBER
//! ```

use regex_lite::RegexBuilder;

use crate::cursor::{Backslashes, FilterCursor};
use crate::error::ParseFilterError;
use crate::expression::{FieldCondition, FilterExpression, RecordCoordinate, RecordSide};
use crate::json::{PathStep, PathTree};
use crate::limits::{CONDITIONS_MAX, DEPTH_MAX, FILTER_BYTES_MAX, PATH_STEPS_MAX, REGEX_BYTES_MAX, REGEXES_MAX};
use crate::number::DecimalNumber;
use crate::predicate::{Comparator, FilterConstant, Predicate, finder};
use crate::screen::DocumentScreen;

/// The symbols of comparisons. A symbol stands before those with which it begins.
const COMPARATORS: [(&str, Comparator); 7] = [
    ("==", Comparator::Equal),
    ("=", Comparator::Equal),
    ("!=", Comparator::Unequal),
    ("<=", Comparator::AtMost),
    ("<", Comparator::Less),
    (">=", Comparator::AtLeast),
    (">", Comparator::Greater),
];

/// The words with which a condition begins, and those of its tests.
const PARTS: [&str; 6] = ["key", "value", "header", "partition", "offset", "timestamp"];
const TESTS: [&str; 6] = ["contains", "matches", "starts with", "ends with", "is null", "not null"];

fn is_among(word: &str, keywords: &[&str]) -> bool {
    keywords.iter().any(|keyword| keyword.eq_ignore_ascii_case(word))
}

/// Consumes the words up to the next `and`, `or` or `)`, unless they look like a condition. A
/// condition with a mistake must be refused, because a search for it would just find nothing.
fn plain_words<'a>(cursor: &mut FilterCursor<'a>) -> Option<&'a str> {
    let (start, mut ahead, mut words) = (cursor.mark(), *cursor, Vec::new());
    let mut end = start;
    while let word = ahead.bare_word()
        && !is_among(word, &["", "and", "or"])
    {
        words.push(word);
        end = ahead;
    }
    let (first, others) = words.split_first()?;
    let names_part =
        is_among(first.split(['.', '[']).next()?, &PARTS) && (!others.is_empty() || !is_among(first, &PARTS));
    let has_test = others.iter().any(|word| is_among(word, &TESTS))
        || others.windows(2).any(|it| is_among(&it.join(" "), &TESTS))
        || (first.contains('.') && is_among(&others.concat(), &["exists"]));
    let has_symbol = words.iter().any(|word| word.contains(['=', '<', '>', '"']) || word.starts_with('\''));
    (!names_part && !has_test && !has_symbol).then(|| {
        *cursor = end;
        start.text_until(end)
    })
}

/// The state of parsing.
pub(crate) struct FilterParser<'a> {
    cursor: FilterCursor<'a>,
    conditions: usize,
    /// The number of regular expressions so far.
    pub(crate) regexes: usize,
    /// The JSON fields so far, for each [`RecordSide`].
    pub(crate) paths: [PathTree; 2],
}

impl<'a> FilterParser<'a> {
    pub(crate) fn new(text: &'a str) -> Result<Self, ParseFilterError> {
        if text.len() > FILTER_BYTES_MAX {
            let beyond = FilterCursor::new(text, text.floor_char_boundary(FILTER_BYTES_MAX));
            return Err(beyond.error(format!("a filter may have at most {FILTER_BYTES_MAX} bytes")));
        }
        let mut cursor = FilterCursor::new(text, 0);
        // A filter from a file may begin with a byte order mark.
        cursor.symbol("\u{feff}");
        Ok(FilterParser { cursor, conditions: 0, regexes: 0, paths: Default::default() })
    }

    /// Parses the whole text.
    pub(crate) fn parse(&mut self) -> Result<FilterExpression, ParseFilterError> {
        let expression = self.any(0)?;
        if self.cursor.is_at_end() { Ok(expression) } else { Err(self.cursor.expected("`and`, `or` or the end")) }
    }

    fn any(&mut self, depth: usize) -> Result<FilterExpression, ParseFilterError> {
        let mut parts = vec![self.all(depth)?];
        while self.cursor.keyword("or") {
            parts.push(self.all(depth)?);
        }
        Ok(if parts.len() == 1 { parts.remove(0) } else { FilterExpression::Any(parts) })
    }

    fn all(&mut self, depth: usize) -> Result<FilterExpression, ParseFilterError> {
        let mut parts = vec![self.term(depth)?];
        while self.cursor.keyword("and") {
            parts.push(self.term(depth)?);
        }
        Ok(if parts.len() == 1 { parts.remove(0) } else { FilterExpression::All(parts) })
    }

    fn term(&mut self, depth: usize) -> Result<FilterExpression, ParseFilterError> {
        let start = self.cursor.mark();
        if depth > DEPTH_MAX {
            return Err(start.error(format!("a filter may have at most {DEPTH_MAX} levels of parentheses and `not`")));
        }
        if self.cursor.keyword("not") {
            // People search for `not found`, and do not mean all records without `found`.
            if !{ self.cursor }.keyword("not") && plain_words(&mut { self.cursor }).is_some() {
                return Err(start.error("put a text in quotes, as in \"not found\" or not \"found\"".to_owned()));
            }
            return Ok(FilterExpression::Not(Box::new(self.term(depth + 1)?)));
        }
        if self.cursor.symbol("(") {
            let inner = self.any(depth + 1)?;
            return if self.cursor.symbol(")") { Ok(inner) } else { Err(self.cursor.expected("`and`, `or` or `)`")) };
        }
        self.conditions += 1;
        if self.conditions > CONDITIONS_MAX {
            return Err(start.error(format!("a filter may have at most {CONDITIONS_MAX} conditions")));
        }
        self.condition()
    }

    fn condition(&mut self) -> Result<FilterExpression, ParseFilterError> {
        if let Some(text) = self.cursor.quoted(Backslashes::Decoded)? {
            return Ok(FilterExpression::Anywhere(finder(text.as_bytes())));
        }
        if let Some(words) = plain_words(&mut self.cursor) {
            return Ok(FilterExpression::Anywhere(finder(words.as_bytes())));
        }
        let start = self.cursor;
        match self.cursor.word().to_ascii_lowercase().as_str() {
            "key" => self.on_side(RecordSide::Key),
            "value" => self.on_side(RecordSide::Value),
            "header" => self.on_header(),
            "partition" => self.on_coordinate(RecordCoordinate::Partition),
            "offset" => self.on_coordinate(RecordCoordinate::Offset),
            "timestamp" => self.on_coordinate(RecordCoordinate::Timestamp),
            _ => Err(start.expected("key, value, header, partition, offset, timestamp or a text in quotes")),
        }
    }

    fn on_side(&mut self, side: RecordSide) -> Result<FilterExpression, ParseFilterError> {
        let (path, predicate) = (self.path()?, self.predicate()?);
        if !path.is_empty() {
            let slot = self.paths[side as usize].insert(&path, self.conditions - 1);
            let screen = DocumentScreen::new(&path, &predicate);
            return Ok(FilterExpression::Field(FieldCondition { side, slot, predicate, screen }));
        }
        Ok(match predicate {
            // Kafka makes no difference between a null key or value and a missing one.
            Predicate::Exists => {
                FilterExpression::Whole(side, Predicate::Compare(Comparator::Unequal, FilterConstant::Null))
            }
            predicate => FilterExpression::Whole(side, predicate),
        })
    }

    fn on_header(&mut self) -> Result<FilterExpression, ParseFilterError> {
        self.cursor.symbol(".");
        let name = self.name(FilterCursor::long_word, "the name of a header")?;
        Ok(FilterExpression::Header(name, self.predicate()?))
    }

    fn on_coordinate(&mut self, coordinate: RecordCoordinate) -> Result<FilterExpression, ParseFilterError> {
        let comparator = self.comparator().ok_or_else(|| self.cursor.expected("=, !=, <, <=, > or >="))?;
        let (start, is_time) = (self.cursor, coordinate == RecordCoordinate::Timestamp);
        let number = match self.cursor.quoted(Backslashes::Decoded)? {
            Some(text) => parse_time(&text).filter(|_| is_time),
            None => self.cursor.long_word().parse().ok(),
        };
        let wanted = match is_time {
            true => r#"milliseconds since 1970, or a time such as "2026-01-31T12:00:00Z" or "2026-01-31""#,
            false => "an integer of 64 bits",
        };
        Ok(FilterExpression::Coordinate(coordinate, comparator, number.ok_or_else(|| start.expected(wanted))?))
    }

    /// Parses a name in quotes, or one that `bare` reads.
    fn name(&mut self, bare: fn(&mut FilterCursor<'a>) -> &'a str, wanted: &str) -> Result<String, ParseFilterError> {
        if let Some(name) = self.cursor.quoted(Backslashes::Decoded)? {
            return Ok(name);
        }
        match bare(&mut self.cursor) {
            "" => Err(self.cursor.expected(wanted)),
            name => Ok(name.to_owned()),
        }
    }

    fn path(&mut self) -> Result<Vec<PathStep>, ParseFilterError> {
        let mut path = Vec::new();
        loop {
            let start = self.cursor.mark();
            if self.cursor.symbol(".") {
                path.push(PathStep::Member(self.name(FilterCursor::word, "the name of a field")?));
            } else if self.cursor.symbol("[") {
                path.push(self.step_in_brackets()?);
            } else {
                return Ok(path);
            }
            if path.len() > PATH_STEPS_MAX {
                return Err(start.error(format!("a path may have at most {PATH_STEPS_MAX} names and indexes")));
            }
        }
    }

    fn step_in_brackets(&mut self) -> Result<PathStep, ParseFilterError> {
        let start = self.cursor;
        let wrong = |_| start.expected("an index from 0 or a name in quotes");
        let step = match self.cursor.quoted(Backslashes::Decoded)? {
            Some(name) => PathStep::Member(name),
            None => PathStep::Element(self.cursor.word().parse().map_err(wrong)?),
        };
        if self.cursor.symbol("]") { Ok(step) } else { Err(self.cursor.expected("`]`")) }
    }

    fn comparator(&mut self) -> Option<Comparator> {
        COMPARATORS.into_iter().find(|(symbol, _)| self.cursor.symbol(symbol)).map(|(_, comparator)| comparator)
    }

    fn predicate(&mut self) -> Result<Predicate, ParseFilterError> {
        if let Some(comparator) = self.comparator() {
            return Ok(Predicate::Compare(comparator, self.constant(comparator)?));
        }
        let start = self.cursor;
        match self.cursor.word().to_ascii_lowercase().as_str() {
            "exists" => Ok(Predicate::Exists),
            "contains" => Ok(Predicate::Contains(finder(self.text(Backslashes::Decoded)?.as_bytes()))),
            "starts" => self.require("with").and_then(|()| self.text(Backslashes::Decoded)).map(Predicate::StartsWith),
            "ends" => self.require("with").and_then(|()| self.text(Backslashes::Decoded)).map(Predicate::EndsWith),
            "matches" => self.regex(),
            "is" => {
                let comparator = if self.cursor.keyword("not") { Comparator::Unequal } else { Comparator::Equal };
                self.require("null").map(|()| Predicate::Compare(comparator, FilterConstant::Null))
            }
            _ => {
                Err(start.expected("=, !=, <, <=, >, >=, contains, starts with, ends with, matches, exists or is null"))
            }
        }
    }

    fn require(&mut self, keyword: &str) -> Result<(), ParseFilterError> {
        if self.cursor.keyword(keyword) { Ok(()) } else { Err(self.cursor.expected(&format!("`{keyword}`"))) }
    }

    fn text(&mut self, backslashes: Backslashes) -> Result<String, ParseFilterError> {
        self.cursor.quoted(backslashes)?.ok_or_else(|| self.cursor.expected("a text in quotes"))
    }

    fn constant(&mut self, comparator: Comparator) -> Result<FilterConstant, ParseFilterError> {
        if let Some(text) = self.cursor.quoted(Backslashes::Decoded)? {
            return Ok(FilterConstant::Text(text));
        }
        let (start, is_equality) = (self.cursor, matches!(comparator, Comparator::Equal | Comparator::Unequal));
        let word = self.cursor.long_word().to_ascii_lowercase();
        match (word.as_str(), DecimalNumber::parse(&word)) {
            (_, Some(number)) => Ok(FilterConstant::Number(number.into_owned())),
            _ if !is_equality => Err(start.expected("a number or a text in quotes")),
            ("null", _) => Ok(FilterConstant::Null),
            ("true", _) => Ok(FilterConstant::Boolean("true")),
            ("false", _) => Ok(FilterConstant::Boolean("false")),
            _ => Err(start.expected("a number, a text in quotes, true, false or null")),
        }
    }

    fn regex(&mut self) -> Result<Predicate, ParseFilterError> {
        let start = self.cursor.mark();
        self.regexes += 1;
        if self.regexes > REGEXES_MAX {
            return Err(start.error(format!("a filter may have at most {REGEXES_MAX} regular expressions")));
        }
        let regex = RegexBuilder::new(&self.text(Backslashes::Kept)?).size_limit(REGEX_BYTES_MAX).build();
        let wanted = format!("a regular expression that compiles to at most {REGEX_BYTES_MAX} bytes");
        regex.map(Predicate::Matches).map_err(|error| start.error(format!("expected {wanted}: {error}")))
    }
}

/// Returns the milliseconds since 1970 of a time of RFC 3339. Without a zone, it is in UTC.
fn parse_time(text: &str) -> Option<i64> {
    let mut completed = ["", "Z", "T00:00Z"].into_iter().map(|missing| format!("{text}{missing}"));
    completed.find_map(|text| text.parse().ok()).map(jiff::Timestamp::as_millisecond)
}
