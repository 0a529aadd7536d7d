//! The cursor of a search: the offsets that are left in each partition.
//!
//! A cursor grants nothing. Each request reads with the rights of its own user.

use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde::{Deserialize, Serialize};

/// Where a search continues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SearchCursor {
    /// The id of the topic, which tells a new topic of the same name apart.
    pub(super) topic: u128,
    pub(super) is_backwards: bool,
    /// The number of partitions when the search began.
    pub(super) partitions_count: i32,
    /// The number of offsets that the search covers, read or not.
    pub(super) offsets_total: u64,
    /// A partition whose leader has never answered has no position.
    pub(super) positions: Vec<ScanPosition>,
}

/// Where the search of one partition continues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ScanPosition {
    pub(super) partition: i32,
    /// The offsets that are still to be read.
    pub(super) left: Range<i64>,
    /// The timestamp that the search has reached, once it has seen a record.
    pub(super) reached_ms: Option<i64>,
    /// The number of offsets in the next window of a backward search.
    pub(super) span: i64,
}

impl SearchCursor {
    pub(super) fn encode(&self) -> String {
        BASE64.encode(postcard::to_vec(self).expect("numbers can be serialized"))
    }

    /// Returns `None` unless `text` is a result of [`SearchCursor::encode`].
    pub(super) fn decode(text: &str) -> Option<SearchCursor> {
        let cursor: SearchCursor = postcard::from_bytes(&BASE64.decode(text).ok()?).ok()?;
        let is_valid = |at: &ScanPosition| 0 <= at.left.start && at.left.start <= at.left.end && at.span > 0;
        cursor.positions.iter().all(is_valid).then_some(cursor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cursor(start: i64, end: i64, span: i64) -> SearchCursor {
        let positions = vec![ScanPosition { partition: 2, left: start..end, reached_ms: Some(-1), span }];
        SearchCursor { topic: u128::MAX, is_backwards: true, partitions_count: 3, offsets_total: 9, positions }
    }

    #[test]
    fn a_cursor_is_decoded_unchanged() {
        assert_eq!(SearchCursor::decode(&cursor(1, i64::MAX, 5).encode()), Some(cursor(1, i64::MAX, 5)));
    }

    #[test]
    fn impossible_cursors_are_refused() {
        let impossible = [cursor(-1, 5, 1), cursor(5, 4, 1), cursor(0, 5, 0)].map(|cursor| cursor.encode());
        for text in impossible.iter().map(String::as_str).chain(["", "?", "AAAA"]) {
            assert_eq!(SearchCursor::decode(text), None, "{text}");
        }
    }
}
