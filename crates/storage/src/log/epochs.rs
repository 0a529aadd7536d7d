//! The table of leader epochs. It records where terms begin, and how indexes and offsets differ.

use ailurus_model::{Index, Offset, Term};

use crate::position::{LogPosition, LogStart};

/// A position at which the term, or the difference between index and offset, changes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EpochRow {
    /// The first index to which the row applies.
    pub index: Index,
    /// Kafka offset of the next record at that index.
    pub offset: Offset,
    /// The term of the entries from `index` on.
    pub term: Term,
    /// Whether the entry at `index` is a control entry. A control entry takes an index but no
    /// offset, so the difference between index and offset grows by one after it.
    pub control: bool,
}

impl EpochRow {
    /// Returns the difference `index - offset` of the batches that the row covers.
    fn controls(&self) -> i64 {
        self.index.0 - self.offset.0 + i64::from(self.control)
    }
}

/// The leader epochs and control entries of a log. There is a row for every entry that starts a
/// term and for every control entry.
///
/// The indexes of the rows increase strictly; offsets and terms never decrease. Rows before the log
/// start are removed, except those that [`crate::Log::first_boundary`] needs.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct EpochTable {
    rows: Vec<EpochRow>,
}

impl EpochTable {
    /// Creates a table from the rows of a checkpoint. Returns `None` if the rows are not in order.
    pub fn from_rows(rows: Vec<EpochRow>) -> Option<Self> {
        let rise = rows.windows(2).all(|pair| {
            pair[0].index < pair[1].index
                && pair[0].offset <= pair[1].offset
                && pair[0].term <= pair[1].term
                && pair[0].controls() <= pair[1].controls()
        });
        rise.then_some(EpochTable { rows })
    }

    /// Returns the table of a log whose entries before `start` are not known. One row stands for
    /// the last of them, so that its term stays known.
    pub(crate) fn starting_at(start: LogPosition) -> Self {
        let row = EpochRow { index: start.index.plus(-1), offset: start.offset, term: start.term, control: true };
        EpochTable { rows: if start.index > Index::ZERO { vec![row] } else { Vec::new() } }
    }

    /// Returns a table with the rows of this one before `at`, and those of `later` from there on.
    pub(crate) fn continued(&self, at: LogPosition, later: &EpochTable) -> Self {
        let mut table = self.clone();
        table.truncate_suffix(at.index);
        if table.rows.is_empty() {
            table = EpochTable::starting_at(at);
        }
        for row in later.rows.iter().filter(|row| row.index >= at.index) {
            table.on_appended(row.index, row.offset, row.term, row.control);
        }
        table
    }

    /// Records that the entries between two positions are missing. If control entries or the start
    /// of a term were among them, their places are not known and are assumed at the end of the gap.
    pub(crate) fn on_gap(&mut self, from: LogPosition, to: LogPosition) {
        let controls = to.controls() - from.controls();
        for back in (1..=controls).rev() {
            self.on_appended(to.index.plus(-back), to.offset, to.term, true);
        }
        if controls == 0 && to.term > from.term {
            self.on_appended(to.index.plus(-1), Offset(to.offset.0 - 1), to.term, false);
        }
    }

    /// Returns the row that applies to the entry at `index`.
    pub(crate) fn row_at(&self, index: Index) -> Option<EpochRow> {
        self.rows[..self.rows.partition_point(|row| row.index <= index)].last().copied()
    }

    /// Returns the rows in order.
    pub fn rows(&self) -> &[EpochRow] {
        &self.rows
    }

    /// Records an entry that was appended at (`index`, `offset`).
    ///
    /// # Panics
    /// If `term` is lower than the term of the last entry: a leader never appends in an older term.
    pub fn on_appended(&mut self, index: Index, offset: Offset, term: Term, control: bool) {
        let latest = self.latest();
        assert!(latest.is_none_or(|latest| latest <= term), "term {term} follows {latest:?}");
        if control || latest != Some(term) {
            let rises = self.rows.last().is_none_or(|last| last.index < index && last.offset <= offset);
            assert!(rises, "an entry at index {index}, offset {offset} follows {:?}", self.rows.last());
            self.rows.push(EpochRow { index, offset, term, control });
        }
    }

    /// Removes the rows that start at `to` or later.
    pub fn truncate_suffix(&mut self, to: Index) {
        let kept = self.rows.partition_point(|row| row.index < to);
        self.rows.truncate(kept);
    }

    /// Removes the rows that end before the new log start.
    pub fn truncate_prefix(&mut self, start: Index) {
        let later = self.rows.partition_point(|row| row.index <= start);
        self.rows.drain(..later.saturating_sub(1));
    }

    /// Returns the term of the last row, which is the latest term that has an entry.
    pub fn latest(&self) -> Option<Term> {
        self.rows.last().map(|row| row.term)
    }

    /// Returns the term of the record at `offset`, or `None` if `offset` is before the first row.
    pub fn term_of(&self, offset: Offset) -> Option<Term> {
        self.row_of_offset(offset).map(|row| row.term)
    }

    /// Returns the term of the entry that contains `index`, in a log that starts at `start`. For
    /// the index before the log start, returns the term of the entry that was there. Returns `None`
    /// for earlier indexes whose term is no longer known. The log must not end before `index`.
    pub fn term_at(&self, index: Index, start: LogStart) -> Option<Term> {
        self.term_before(index.next()).or((index.next() == start.index).then_some(start.term))
    }

    /// Returns the largest known term that is not above `term`, and the last index of its entries,
    /// in a log with the entries from `start` to `last`. Two replicas use this to find the place
    /// where their logs diverge. Returns `None` if all known terms are above `term`.
    pub fn last_of_term(&self, term: Term, start: LogStart, last: Index) -> Option<(Term, Index)> {
        let later = self.rows.partition_point(|row| row.term <= term);
        let before_next = self.rows.get(later).map_or(last, |next| Index(next.index.0 - 1));
        match self.rows[..later].last() {
            Some(known) => Some((known.term, before_next)),
            None => (start.term <= term).then_some((start.term, Index(start.index.0 - 1))),
        }
    }

    /// Returns the term of the last entry that begins before `index`, or `None` if `index` is not
    /// after the first row.
    pub fn term_before(&self, index: Index) -> Option<Term> {
        let rows = self.rows.partition_point(|row| row.index < index);
        Some(self.rows[..rows].last()?.term)
    }

    /// Returns the index of the record with this offset. For the log's end offset, returns the
    /// index that the next record would get.
    pub fn index_of(&self, offset: Offset, start: LogStart) -> Index {
        match self.row_of_offset(offset) {
            Some(row) => Index(offset.0 + row.controls()),
            None => Index(offset.0 + start.controls()),
        }
    }

    /// Returns the offset of the first record after `index`.
    pub fn offset_after(&self, index: Index, start: LogStart) -> Offset {
        let rows = self.rows.partition_point(|row| row.index <= index);
        let controls = rows.checked_sub(1).map_or_else(|| start.controls(), |last| self.rows[last].controls());
        Offset(index.0 + 1 - controls)
    }

    /// Answers Kafka's OffsetForLeaderEpoch for a log with the offsets `start..end`. Returns the
    /// largest known term that is not above `term`, and the offset after its last record.
    ///
    /// For a term older than all known terms, returns that term itself and the offset at which the
    /// known terms begin. Otherwise a client that has read all of a log whose records expired would
    /// conclude that the log was truncated. Returns `None` for a term that this log has not
    /// reached.
    pub fn end_offset_for(&self, term: Term, start: Offset, end: Offset) -> Option<(Term, Offset)> {
        self.end_offset_since(Index(i64::MIN), term, start, end)
    }

    /// Like [`EpochTable::end_offset_for`], without the rows that end before `index`.
    pub(crate) fn end_offset_since(
        &self,
        index: Index,
        term: Term,
        start: Offset,
        end: Offset,
    ) -> Option<(Term, Offset)> {
        if self.latest()? == term {
            return Some((term, end));
        }
        let rows = &self.rows[self.rows.partition_point(|row| row.index <= index).saturating_sub(1)..];
        let later = rows.partition_point(|row| row.term <= term);
        let next = rows.get(later)?;
        match rows[..later].last() {
            Some(known) => Some((known.term, next.offset)),
            None => Some((term, next.offset.max(start))),
        }
    }

    /// Returns the last row that begins at or before the record with this offset. A control entry
    /// precedes the record at the same offset, so rows with exactly this offset count.
    fn row_of_offset(&self, offset: Offset) -> Option<&EpochRow> {
        let later = self.rows.partition_point(|row| row.offset <= offset);
        self.rows[..later].last()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A change of a log. The model is a vector with the term of each index.
    #[derive(Clone, Debug)]
    enum Act {
        /// Append an entry of this width, in a term that is this much higher.
        Append {
            width: i64,
            higher: i32,
            control: bool,
        },
        TruncateSuffix(usize),
        TruncatePrefix(usize),
    }

    fn act() -> impl Strategy<Value = Act> {
        prop_oneof![
            6 => (1..5i64, 0..3i32, any::<bool>()).prop_map(|(width, higher, control)| Act::Append { width, higher, control }),
            1 => (1..4usize).prop_map(Act::TruncateSuffix),
            1 => (1..6usize).prop_map(Act::TruncatePrefix),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, ..ProptestConfig::default() })]
        #[test]
        fn terms_and_indexes_are_converted_correctly(acts in proptest::collection::vec(act(), 1..40)) {
            let mut table = EpochTable::default();
            let mut start = LogStart::START;
            // The term of each index, and the first index of each entry.
            let (mut terms, mut firsts) = (Vec::<Term>::new(), Vec::<usize>::new());
            for act in acts {
                match act {
                    Act::Append { width, higher, control } => {
                        let term = Term(terms.last().map_or(0, |term| term.0) + higher);
                        let index = Index(terms.len() as i64);
                        table.on_appended(index, table.offset_after(Index(index.0 - 1), start), term, control);
                        firsts.push(terms.len());
                        terms.extend((0..if control { 1 } else { width }).map(|_| term));
                    }
                    Act::TruncateSuffix(count) => {
                        let kept = firsts.len().saturating_sub(count);
                        let to = firsts.get(kept).copied().unwrap_or(terms.len()).max(start.index.0 as usize);
                        if firsts.contains(&to) {
                            table.truncate_suffix(Index(to as i64));
                            terms.truncate(to);
                            firsts.retain(|first| *first < to);
                        }
                    }
                    Act::TruncatePrefix(count) => {
                        let next = firsts.iter().copied().filter(|first| *first as i64 > start.index.0).nth(count - 1);
                        if let Some(next) = next {
                            let index = Index(next as i64);
                            let offset = table.offset_after(Index(index.0 - 1), start);
                            table.truncate_prefix(index);
                            start = LogStart { index, offset, term: terms[next - 1] };
                        }
                    }
                }
                for index in start.index.0 - 1..terms.len() as i64 {
                    let expected = usize::try_from(index).map_or(Term(0), |index| terms[index]);
                    prop_assert_eq!(table.term_at(Index(index), start), Some(expected), "index {}", index);
                }
                // The entry before the log start is still known, but nothing before it.
                let known = usize::try_from(start.index.0 - 1).map_or(&terms[..], |first| &terms[first..]);
                let last = Index(terms.len() as i64 - 1);
                for term in (0..=last_term(&terms).0 + 1).map(Term) {
                    let expected = terms.iter().rposition(|known| *known <= term).map_or(-1, |place| place as i64);
                    let found = table.last_of_term(term, start, last);
                    match known.first().is_none_or(|first| *first <= term) {
                        true => prop_assert_eq!(found.map(|(_, index)| index), Some(Index(expected)), "{:?}", term),
                        false => prop_assert!(found.is_none_or(|(_, index)| index.0 == expected)),
                    }
                }
            }
        }
    }

    fn last_term(terms: &[Term]) -> Term {
        terms.last().copied().unwrap_or_default()
    }

    /// Term 1: control, records 0..3; term 2: control, control, records 3..5.
    fn table() -> EpochTable {
        let mut table = EpochTable::default();
        table.on_appended(Index(0), Offset(0), Term(1), true);
        table.on_appended(Index(1), Offset(0), Term(1), false);
        table.on_appended(Index(4), Offset(3), Term(2), true);
        table.on_appended(Index(5), Offset(3), Term(2), true);
        table.on_appended(Index(6), Offset(3), Term(2), false);
        table
    }

    #[test]
    fn indexes_and_offsets_follow_from_each_other() {
        let table = table();
        let indexes: Vec<_> = (0..6).map(|offset| table.index_of(Offset(offset), LogStart::START).0).collect();
        assert_eq!(indexes, [1, 2, 3, 6, 7, 8]);
        let offsets: Vec<_> = (0..8).map(|index| table.offset_after(Index(index), LogStart::START).0).collect();
        assert_eq!(offsets, [0, 1, 2, 3, 3, 3, 4, 5]);
        assert_eq!(table.offset_after(Index(-1), LogStart::START), Offset(0));
    }

    /// Returns the answers of a log with the offsets `start..5` and this table for the terms 0 to
    /// 5.
    fn ends(table: &EpochTable, start: i64) -> Vec<Option<(i32, i64)>> {
        let end_of = |term| table.end_offset_for(Term(term), Offset(start), Offset(5));
        (0..6).map(|term| end_of(term).map(|(term, end)| (term.0, end.0))).collect()
    }

    #[test]
    fn a_term_ends_at_the_start_of_the_next() {
        let mut table = EpochTable::default();
        assert_eq!(ends(&table, 5), [None; 6], "a log without terms has no answer");
        table.on_appended(Index(0), Offset(0), Term(1), true);
        table.on_appended(Index(4), Offset(3), Term(2), true);
        table.on_appended(Index(6), Offset(4), Term(4), true);
        let known = [Some((1, 3)), Some((2, 4)), Some((2, 4)), Some((4, 5)), None];
        assert_eq!(ends(&table, 0), [&[Some((0, 0))], &known[..]].concat());
        // Without the first rows, older terms end where the log starts.
        table.truncate_prefix(Index(5));
        assert_eq!(ends(&table, 3), [&[Some((0, 3)), Some((1, 3))], &known[1..]].concat());
        table.truncate_prefix(Index(8));
        let known = [Some((0, 5)), Some((1, 5)), Some((2, 5)), Some((3, 5)), Some((4, 5)), None];
        assert_eq!(ends(&table, 5), known, "the log is empty, its term began before its start");
    }

    #[test]
    fn truncation_keeps_the_row_that_still_applies() {
        let mut table = table();
        table.truncate_prefix(Index(2));
        assert_eq!(table.rows()[0].term, Term(1));
        table.truncate_prefix(Index(7));
        assert_eq!(table.rows().len(), 1);
        assert_eq!(table.index_of(Offset(4), LogStart::START), Index(7));
        table.truncate_suffix(Index(5));
        assert!(table.rows().is_empty());
    }
}
