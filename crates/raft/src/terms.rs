//! The terms of a log's entries, without the entries.

use ailurus_model::{Index, Term};

/// The last index and the term of an entry.
///
/// The order is Raft's comparison of logs: the log whose last entry is greater is more up to date.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct EntryId {
    /// The term in which a leader appended the entry.
    pub term: Term,
    /// The last index of the entry.
    pub index: Index,
}

/// Successive entries of one term.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct TermSpan {
    /// The term of the entries.
    pub term: Term,
    /// The last index of the last entry.
    pub last: Index,
}

/// The terms of all entries of a log.
///
/// Invariants: terms and first indexes ascend strictly. The first entry follows directly after
/// `base`. A position between two entries is never named.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TermTable {
    /// The entry before the first one. It is committed, or the log is complete and this is
    /// [`TermTable::EMPTY`].
    base: EntryId,
    /// For each term, its first index.
    firsts: Vec<(Term, Index)>,
    last: Index,
}

impl TermTable {
    /// The entry before the first one of a complete log.
    pub const EMPTY: EntryId = EntryId { term: Term(0), index: Index(-1) };

    /// Returns the table of a log without entries that continues after `base`.
    pub fn new(base: EntryId) -> TermTable {
        TermTable { base, firsts: Vec::new(), last: base.index }
    }

    /// Returns the entry before the first one.
    pub fn base(&self) -> EntryId {
        self.base
    }

    /// Returns the last entry, or the base if there are no entries.
    pub fn last(&self) -> EntryId {
        EntryId { term: self.firsts.last().map_or(self.base.term, |(term, _)| *term), index: self.last }
    }

    /// Adds entries of one term at the end.
    pub fn append(&mut self, span: TermSpan) {
        let before = self.last();
        assert!(span.last > before.index, "entries up to {} do not follow after {before:?}", span.last);
        assert!(span.term >= before.term, "an entry of term {} follows after {before:?}", span.term);
        if self.firsts.is_empty() || span.term > before.term {
            self.firsts.push((span.term, before.index.next()));
        }
        self.last = span.last;
    }

    /// Removes all entries after `last`.
    pub fn truncate(&mut self, last: Index) {
        assert!(self.base.index <= last && last <= self.last, "cannot truncate {self:?} to {last}");
        self.firsts.retain(|(_, first)| *first <= last);
        self.last = last;
    }

    /// Forgets the entries up to `last`, which were removed from the beginning of the log.
    pub fn remove_prefix(&mut self, last: Index) {
        let base = self.at(last).expect("the removed entries are in the log");
        let current = self.firsts.partition_point(|(_, first)| *first <= last.next());
        self.firsts.drain(..current.saturating_sub(1));
        if let Some((_, first)) = self.firsts.first_mut() {
            *first = (*first).max(last.next());
        }
        if last == self.last {
            self.firsts.clear();
        }
        self.base = base;
    }

    /// Returns the entry that ends at `index`, or `None` if the log does not contain it. The base
    /// counts as contained.
    pub fn at(&self, index: Index) -> Option<EntryId> {
        if index == self.base.index {
            return Some(self.base);
        }
        if index < self.base.index || index > self.last {
            return None;
        }
        let after = self.firsts.partition_point(|(_, first)| *first <= index);
        Some(EntryId { term: self.firsts[after - 1].0, index })
    }

    /// Returns the last entry that this log can share with another one. `last` is the last entry of
    /// the other log that is still in question. Returns `None` if the entry was removed from the
    /// beginning of this log.
    ///
    /// All entries of a term come from one leader. Two logs therefore share the entries of a common
    /// term up to the end of that term in the shorter log, and this end is never within an entry.
    pub fn shared(&self, last: EntryId) -> Option<EntryId> {
        let after = self.firsts.partition_point(|(term, _)| *term <= last.term);
        let end = self.firsts.get(after).map_or(self.last, |(_, next)| Index(next.0 - 1));
        let term = after.checked_sub(1).map_or(self.base.term, |place| self.firsts[place].0);
        let index = if term == last.term { end.min(last.index) } else { end };
        (term <= last.term && index >= self.base.index).then_some(EntryId { term, index })
    }

    /// Returns the last index up to which this log has entries of the same terms as `spans`, which
    /// begin after `after`. Both logs agree at `after`, and at the base of this log.
    pub fn agrees_until(&self, after: Index, spans: &[TermSpan]) -> Index {
        let start = after.max(self.base.index);
        let Some(end) = spans.last().map(|span| span.last.min(self.last)).filter(|end| *end > start) else {
            return start;
        };
        let mut agreed = start;
        for (own, other) in self.spans(start, end).iter().zip(spans.iter().filter(|span| span.last > start)) {
            if own.term != other.term {
                return agreed;
            }
            agreed = own.last.min(other.last);
            if own.last != other.last {
                return agreed;
            }
        }
        agreed
    }

    /// Returns the entries after `after` up to `last`, one span per term.
    pub fn spans(&self, after: Index, last: Index) -> Vec<TermSpan> {
        assert!(self.base.index <= after && after <= last && last <= self.last, "{self:?} has no ({after}, {last}]");
        let begin = self.firsts.partition_point(|(_, first)| *first <= after.next()).saturating_sub(1);
        let terms = self.firsts.iter().enumerate().skip(begin).take_while(|(_, (_, first))| *first <= last);
        let span = |(place, (term, _)): (usize, &(Term, Index))| {
            let end = self.firsts.get(place + 1).map_or(self.last, |(_, next)| Index(next.0 - 1));
            TermSpan { term: *term, last: end.min(last) }
        };
        if after == last { Vec::new() } else { terms.map(span).collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(term: i32, index: i64) -> EntryId {
        EntryId { term: Term(term), index: Index(index) }
    }

    fn span(term: i32, last: i64) -> TermSpan {
        TermSpan { term: Term(term), last: Index(last) }
    }

    /// Indexes 0 to 4 of term 1, 5 to 6 of term 3, 7 to 9 of term 4.
    fn table() -> TermTable {
        let mut table = TermTable::new(TermTable::EMPTY);
        for entries in [span(1, 2), span(1, 4), span(3, 6), span(4, 9)] {
            table.append(entries);
        }
        table
    }

    #[test]
    fn each_entry_has_the_term_in_which_it_was_appended() {
        let table = table();
        assert_eq!(table.at(Index(-1)), Some(TermTable::EMPTY));
        assert_eq!(table.at(Index(4)), Some(id(1, 4)));
        assert_eq!(table.at(Index(5)), Some(id(3, 5)));
        assert_eq!(table.at(Index(10)), None);
        assert_eq!(table.last(), id(4, 9));
    }

    #[test]
    fn shared_entries_end_with_a_term() {
        let table = table();
        assert_eq!(table.shared(id(4, 8)), Some(id(4, 8)));
        assert_eq!(table.shared(id(4, 20)), Some(id(4, 9)));
        assert_eq!(table.shared(id(9, 5)), Some(id(4, 9)));
        // The other log has entries of term 2, so index 3 can be within an entry of this log.
        assert_eq!(table.shared(id(2, 3)), Some(id(1, 4)));
        assert_eq!(table.shared(id(0, 8)), Some(TermTable::EMPTY));
    }

    #[test]
    fn removed_entries_are_not_shared() {
        let mut table = table();
        table.remove_prefix(Index(6));
        assert_eq!(table.shared(id(3, 6)), Some(id(3, 6)));
        assert_eq!(table.shared(id(3, 8)), Some(id(3, 6)));
        assert_eq!(table.shared(id(3, 5)), None);
        assert_eq!(table.shared(id(1, 8)), None);
        assert_eq!(table.shared(id(4, 7)), Some(id(4, 7)));
    }

    #[test]
    fn spans_are_cut_at_both_ends() {
        let table = table();
        assert_eq!(table.spans(Index(-1), Index(9)), [span(1, 4), span(3, 6), span(4, 9)]);
        assert_eq!(table.spans(Index(4), Index(7)), [span(3, 6), span(4, 7)]);
        assert_eq!(table.spans(Index(2), Index(4)), [span(1, 4)]);
        assert_eq!(table.spans(Index(4), Index(4)), []);
    }

    #[test]
    fn logs_agree_up_to_the_first_entry_of_another_term() {
        let table = table();
        let cases = [
            (-1, vec![span(1, 4), span(3, 6), span(4, 12)], 9),
            (-1, vec![span(1, 4), span(3, 7)], 6),
            (-1, vec![span(1, 3), span(3, 6)], 3),
            (-1, vec![span(2, 3)], -1),
            (4, vec![span(3, 5)], 5),
            (9, vec![span(4, 12)], 9),
            (5, vec![], 5),
        ];
        for (after, spans, agreed) in cases {
            assert_eq!(table.agrees_until(Index(after), &spans), Index(agreed), "{after}, {spans:?}");
        }
    }

    #[test]
    fn removed_entries_are_forgotten_at_both_ends() {
        let mut cut = table();
        cut.truncate(Index(5));
        assert_eq!(cut.last(), id(3, 5));
        cut.truncate(Index(4));
        assert_eq!(cut.last(), id(1, 4));
        for last in 0..=9 {
            let mut trimmed = table();
            trimmed.remove_prefix(Index(last));
            assert_eq!(trimmed.base(), table().at(Index(last)).unwrap());
            assert_eq!(trimmed.last(), table().last());
            assert_eq!(trimmed.spans(Index(last), Index(9)), table().spans(Index(last), Index(9)), "after {last}");
            for index in last..=9 {
                assert_eq!(trimmed.at(Index(index)), table().at(Index(index)));
            }
        }
    }
}
