//! A position between two entries of a log.

use std::fmt;

use ailurus_model::{Index, Offset, Term};

/// A position between two entries: the index and offset of the next entry, and the term of the
/// previous one.
///
/// `index - offset` is the number of control entries before this position. It never decreases along
/// a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LogPosition {
    /// Index of the next entry.
    pub index: Index,
    /// Kafka offset of the next record.
    pub offset: Offset,
    /// Term of the entry before this position; 0 if the log never had one.
    pub term: Term,
}

/// The start of a log: its first index, the first offset that is served, and the term of the entry
/// before it.
pub type LogStart = LogPosition;

impl LogPosition {
    /// The start of a log that has never had an entry.
    pub const START: LogPosition = LogPosition { index: Index::ZERO, offset: Offset::ZERO, term: Term(0) };

    /// Returns the number of control entries before this position.
    pub fn controls(&self) -> i64 {
        self.index.0 - self.offset.0
    }

    /// Returns whether a log can have this position and then `later`, or both are the same.
    pub(crate) fn leads_to(&self, later: LogPosition) -> bool {
        let is_valid = (0..=self.index.0).contains(&self.offset.0);
        let rises = self.index < later.index && self.offset <= later.offset && self.term <= later.term;
        *self == later || (is_valid && rises && self.controls() <= later.controls())
    }
}

impl fmt::Display for LogPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "index {}, offset {}, after term {}", self.index, self.offset, self.term)
    }
}
