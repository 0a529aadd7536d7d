//! A committed entry is never removed, except together with the beginning of the log. A replica
//! that had it on its disk still has it, each later leader has it, and no replica commits another
//! entry in its place.

use std::collections::BTreeMap;

use ailurus_model::{Index, ReplicaId, Term};
use ailurus_replica::Inspection;

#[derive(Default)]
pub(super) struct Kept {
    /// The positions up to which some replica has committed.
    commits: BTreeMap<Index, Commit>,
    /// The last of these positions that each replica had on its disk.
    stored: BTreeMap<ReplicaId, Index>,
}

struct Commit {
    /// The term of the entry.
    term: Term,
    /// The term of the replica that first knew of the commit.
    known_in: Term,
}

impl Kept {
    pub(super) fn check(&mut self, replica: &Inspection<'_>) -> Result<(), String> {
        let (log, committed) = (replica.log, replica.log.last_committed());
        let latest = |upto: Index| self.commits.range(..=upto).next_back();
        let inherited =
            self.commits.last_key_value().filter(|(_, it)| replica.is_elected && it.known_in <= replica.term);
        let stored = self.stored.get(&replica.own.replica).and_then(|index| latest(*index));
        for (why, required) in
            [("has committed", latest(committed)), ("leads after", inherited), ("had stored", stored)]
        {
            if let Some((index, Commit { term, .. })) = required
                && *index >= log.log_start().index
                && log.term_at(*index) != Some(*term)
            {
                return Err(format!("{why} index {index} of term {term}, but has {:?} there", log.term_at(*index)));
            }
        }
        if let Some(term) = log.term_at(committed) {
            self.commits.entry(committed).or_insert(Commit { term, known_in: replica.term });
        }
        let durable = self.commits.range(..=log.frontiers().durable).next_back();
        if let Some((index, _)) = durable.filter(|(index, commit)| log.term_at(**index) == Some(commit.term)) {
            self.stored.insert(replica.own.replica, *index);
        }
        Ok(())
    }
}
