//! What one replica knows about log starts: those that are not applied yet, and who decides them.

use ailurus_model::{Index, Offset};

/// A follower's knowledge about the retention of the leader of one term.
#[derive(Clone, Copy)]
pub(super) enum LeaderRetention {
    /// The follower has reported its start since this time, and has no answer.
    Unanswered { since_ms: u64 },
    /// The leader has answered, so it applies retention for all replicas.
    Replicated,
}

/// The log starts in the control entries of a log, and those that were taken over without an entry.
#[derive(Clone, Default)]
pub(super) struct LogStarts {
    /// The starts of the entries that are not applied yet, by their indexes.
    pending: Vec<(Index, Offset)>,
    /// The highest start of an entry that was applied.
    applied: Offset,
    /// Starts without an entry. Each is applied once the log has reached it.
    adopted: Vec<Offset>,
}

impl LogStarts {
    /// Records that the entry at `index` sets the log start.
    pub(super) fn on_entry(&mut self, index: Index, start: Offset) {
        self.pending.push((index, start));
    }

    /// Forgets the entries after `last`.
    pub(super) fn on_truncated(&mut self, last: Index) {
        self.pending.retain(|(index, _)| *index <= last);
    }

    /// Forgets all entries, because the log was replaced by a copy.
    pub(super) fn forget_entries(&mut self) {
        (self.pending, self.applied) = Default::default();
    }

    /// Records a start that has no entry in this log.
    pub(super) fn adopt(&mut self, start: Offset) {
        self.adopted.push(start);
    }

    /// Returns the highest start in an entry of the log, whether it is committed or not.
    pub(super) fn logged(&self) -> Offset {
        self.pending.iter().map(|(_, start)| *start).fold(self.applied, Offset::max)
    }

    /// Returns the highest start that has become valid, now that the entries up to `committed` and
    /// the records before `end` are committed. Each start is returned once.
    #[inline]
    pub(super) fn take(&mut self, committed: Index, end: Offset) -> Option<Offset> {
        if self.pending.is_empty() && self.adopted.is_empty() {
            return None;
        }
        // A start that came with a copy may lie after the end of this log.
        let is_valid = |(index, start): &mut (Index, Offset)| *index <= committed && *start <= end;
        let logged = self.pending.extract_if(.., is_valid).map(|(_, start)| start).max();
        self.applied = self.applied.max(logged.unwrap_or(Offset::ZERO));
        logged.max(self.adopted.extract_if(.., |start| *start <= end).max())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_entries_that_are_still_in_the_log_count_as_logged() {
        let mut starts = LogStarts::default();
        starts.on_entry(Index(10), Offset(5));
        starts.on_entry(Index(20), Offset(15));
        starts.adopt(Offset(17));
        assert_eq!(starts.logged(), Offset(15));
        assert_eq!(starts.take(Index(10), Offset(9)), Some(Offset(5)));
        starts.on_truncated(Index(19));
        assert_eq!(starts.take(Index(30), Offset(16)), None);
        assert_eq!(starts.take(Index(30), Offset(17)), Some(Offset(17)));
        assert_eq!(starts.logged(), Offset(5));
    }
}
