//! A leader commits an entry of its term only after a majority of the voters has flushed it.

use std::collections::BTreeMap;

use ailurus_model::{Index, ReplicaId, Term};
use ailurus_replica::Inspection;

#[derive(Default)]
pub(super) struct Majority(BTreeMap<Term, OfTerm>);

#[derive(Default)]
struct OfTerm {
    /// The last entry of this term that each replica has flushed.
    flushed: BTreeMap<ReplicaId, Index>,
    /// The voters that the leader had, each with the last entry that they may have committed.
    voters: Vec<(Vec<ReplicaId>, Index)>,
}

impl Majority {
    pub(super) fn check(&mut self, replica: &Inspection<'_>) -> Result<(), String> {
        let (log, frontiers, committed) = (replica.log, replica.log.frontiers(), replica.log.last_committed());
        if let Some(term) = log.term_at(frontiers.durable) {
            let flushed = self.0.entry(term).or_default().flushed.entry(replica.own.replica).or_insert(Index(-1));
            *flushed = frontiers.durable.max(*flushed);
        }
        if !replica.is_elected {
            return Ok(());
        }
        let OfTerm { flushed, voters } = self.0.entry(replica.term).or_default();
        if let Some((_, last)) = voters.last_mut() {
            *last = frontiers.appended;
        }
        if voters.last().is_none_or(|(voters, _)| voters != replica.voters) {
            voters.push((replica.voters.to_vec(), frontiers.appended));
        }
        let has_flushed = |voter: &&ReplicaId| flushed.get(voter).is_some_and(|last| *last >= committed);
        let is_majority = |voters: &[ReplicaId]| 2 * voters.iter().filter(has_flushed).count() > voters.len();
        let is_flushed = voters.iter().any(|(voters, last)| *last >= committed && is_majority(voters));
        match is_flushed || log.term_at(committed) != Some(replica.term) {
            true => Ok(()),
            false => Err(format!("has committed index {committed}, but {:?} have flushed {flushed:?}", replica.voters)),
        }
    }
}
