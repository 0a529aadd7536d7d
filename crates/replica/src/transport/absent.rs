//! The members on one shard of another broker that do not answer their quiescent leaders. Pure.
//!
//! They get heartbeats in turns, a limited number per round, so a broker that is down costs the
//! same with any number of idle logs. The answer to a heartbeat resumes the leader.

use std::collections::BTreeMap;
use std::ops::Bound;

use ailurus_model::{ReplicaId, Term};

use super::pulses::Pair;

/// The pairs of a quiescent leader on this shard and an absent member.
#[derive(Default)]
pub(crate) struct AbsentMembers {
    /// The terms, by leader and member.
    pairs: BTreeMap<(ReplicaId, ReplicaId), Term>,
    /// The pair that has had the last turn.
    last: Option<(ReplicaId, ReplicaId)>,
}

impl AbsentMembers {
    pub(crate) fn add(&mut self, pair: Pair) {
        self.pairs.insert((pair.own, pair.other), pair.term);
    }

    pub(crate) fn remove(&mut self, pair: Pair) {
        self.pairs.remove(&(pair.own, pair.other));
    }

    /// Returns the pairs whose turn is next, at most `count_max`.
    pub(crate) fn take_turns(&mut self, count_max: usize) -> Vec<Pair> {
        let later = self.pairs.range((self.last.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        let turns = later.chain(&self.pairs).take(count_max.min(self.pairs.len()));
        let turns: Vec<_> = turns.map(|(&(own, other), &term)| Pair { own, other, term }).collect();
        self.last = turns.last().map(|pair| (pair.own, pair.other));
        turns
    }
}
