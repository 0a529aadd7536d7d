//! A summary of a partition's aborted transactions, in bounded memory (ADR 0029).
//!
//! The markers in the log are the complete record of all outcomes. The index only makes it
//! unnecessary to read them in the usual cases.
//!
//! Invariant: each aborted transaction is either listed, or it is covered by [`Unlisted`]. The
//! newest and the longest transactions are listed, so consumers near the end of the log never
//! search for a marker, and other readers search only a short distance.

use std::ops::Range;

use ailurus_model::Offset;

/// Aborted transactions that are listed per partition. They take 6 KiB in memory and in each
/// checkpoint.
pub const ABORTS_LISTED_MAX: usize = 256;

/// A transaction that was aborted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AbortedRange {
    /// The id of its producer.
    pub producer_id: i64,
    /// The offset of its first record.
    pub first: Offset,
    /// The offset of its marker.
    pub marker: Offset,
}

/// Bounds for the aborted transactions that are not listed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Unlisted {
    /// Their markers are before this offset.
    pub below: Offset,
    /// Each marker is at most this many offsets after the first record of its transaction.
    pub span: i64,
    /// The two bounds do not cover markers before this offset. This replica has deleted them, but
    /// one that copies the index may not have.
    pub deleted_below: Offset,
}

/// The aborted transactions of a partition.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AbortIndex {
    /// Ordered by the offset of the marker.
    listed: Vec<AbortedRange>,
    unlisted: Unlisted,
}

/// The part of a log in which the outcomes of all transactions are known and committed.
#[derive(Clone, Debug)]
pub struct Decided {
    /// The offset at which this part ends.
    pub below: Offset,
    /// The aborted transactions with records in this part.
    pub aborts: AbortIndex,
}

impl AbortedRange {
    fn span(&self) -> i64 {
        self.marker.0 - self.first.0
    }
}

impl AbortIndex {
    /// Creates an index that lists nothing yet.
    pub fn new(unlisted: Unlisted) -> AbortIndex {
        AbortIndex { listed: Vec::new(), unlisted }
    }

    /// Returns the listed transactions, ordered by the offset of their marker.
    pub fn listed(&self) -> &[AbortedRange] {
        &self.listed
    }

    /// Returns the bounds for the transactions that are not listed.
    pub fn unlisted(&self) -> Unlisted {
        self.unlisted
    }

    /// Returns whether no transaction was aborted.
    pub fn is_empty(&self) -> bool {
        self.listed.is_empty() && self.unlisted == Unlisted::default()
    }

    /// Lists a transaction whose marker follows those of all listed ones.
    pub fn push(&mut self, abort: AbortedRange) {
        assert!(self.listed.last().is_none_or(|last| last.marker < abort.marker), "markers arrive in log order");
        if self.listed.len() == ABORTS_LISTED_MAX {
            self.thin();
        }
        self.listed.push(abort);
    }

    /// Stops listing the shorter transactions among the older half.
    fn thin(&mut self) {
        let older = &mut self.listed[..ABORTS_LISTED_MAX / 2];
        older.sort_by_key(AbortedRange::span);
        for abort in self.listed.drain(..ABORTS_LISTED_MAX / 4) {
            self.unlisted.below = self.unlisted.below.max(abort.marker.next());
            self.unlisted.span = self.unlisted.span.max(abort.span());
        }
        self.listed.sort_by_key(|abort| abort.marker);
    }

    /// Removes and returns the listed transactions whose marker is at or after `end`.
    pub fn split_off(&mut self, end: Offset) -> Vec<AbortedRange> {
        self.listed.split_off(self.count_before(end))
    }

    /// Forgets the transactions whose marker is before the log start.
    pub fn truncate_prefix(&mut self, start: Offset) {
        if let Some(last) = self.listed.drain(..self.count_before(start)).next_back() {
            self.unlisted.deleted_below = self.unlisted.deleted_below.max(last.marker.next());
        }
        if self.listed.is_empty() {
            self.listed = Vec::new();
        }
        if self.unlisted.below <= start {
            let deleted_below = self.unlisted.deleted_below.max(self.unlisted.below);
            self.unlisted = Unlisted { deleted_below, ..Unlisted::default() };
        }
    }

    /// Returns the part of the index that concerns the records in `range`. It also lists those of
    /// the `newer` transactions, beyond the usual limit.
    pub fn within(&self, range: &Range<Offset>, newer: impl Iterator<Item = AbortedRange>) -> AbortIndex {
        let later = self.listed[self.count_before(range.start)..].iter().copied().chain(newer);
        AbortIndex {
            listed: later.filter(|abort| abort.first < range.end && abort.marker >= range.start).collect(),
            unlisted: if range.start < self.unlisted.below.max(self.unlisted.deleted_below) {
                self.unlisted
            } else {
                Unlisted::default()
            },
        }
    }

    /// Returns the listed transaction of a producer that contains `offset`.
    pub(crate) fn find(&self, producer_id: i64, offset: Offset) -> Option<&AbortedRange> {
        let mut later = self.listed[self.count_before(offset)..].iter();
        later.find(|abort| abort.producer_id == producer_id && abort.first <= offset)
    }

    /// Returns an offset before which the marker lies, if the record at `offset` belongs to an
    /// aborted transaction that is not listed.
    pub(crate) fn search_end(&self, offset: Offset) -> Offset {
        self.unlisted.below.min(offset.plus(self.unlisted.span).next()).max(self.unlisted.deleted_below)
    }

    /// Returns the offset before which the index and a log that is committed up to `end` know all
    /// aborted transactions. It is lower than `end` only while a replica catches up: the index of
    /// the leader then refers to markers that the replica has not copied yet.
    pub fn complete_below(&self, end: Offset) -> Offset {
        match self.unlisted {
            Unlisted { deleted_below, .. } if end < deleted_below => Offset::ZERO,
            Unlisted { below, span, .. } if end < below => end.plus(-span),
            _ => end,
        }
    }

    fn count_before(&self, offset: Offset) -> usize {
        self.listed.partition_point(|abort| abort.marker < offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_and_the_longest_transactions_stay_listed() {
        let mut index = AbortIndex::default();
        let abort = |n: i64| {
            let span = if n % 1000 == 500 { 700 } else { 1 + n % 3 };
            AbortedRange { producer_id: n, first: Offset(10 * n - span), marker: Offset(10 * n) }
        };
        (1..=20_000).for_each(|n| index.push(abort(n)));
        assert!(index.listed().len() <= ABORTS_LISTED_MAX);
        assert_eq!(index.unlisted().span, 3);
        for abort in (1..=20_000).map(abort) {
            let is_listed = index.find(abort.producer_id, abort.first) == Some(&abort);
            assert!(is_listed || abort.marker < index.search_end(abort.first), "{abort:?}");
            assert!(is_listed || abort.producer_id < 20_000 - ABORTS_LISTED_MAX as i64 / 2, "{abort:?}");
        }
        index.truncate_prefix(Offset(200_001));
        assert!(
            index.listed().is_empty() && index.within(&(Offset(200_001)..Offset(300_000)), [].into_iter()).is_empty()
        );
        assert_eq!(index.search_end(Offset(5)), Offset(200_001), "another replica may have older records");
    }
}
