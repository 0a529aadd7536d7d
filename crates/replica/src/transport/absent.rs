//! The members on one shard of another broker that do not answer their quiescent leaders. Pure.
//!
//! They get heartbeats round-robin, a limited number per round, so a broker that is down costs the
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
    /// The last pair of the previous batch.
    last: Option<(ReplicaId, ReplicaId)>,
}

impl AbsentMembers {
    pub(crate) fn add(&mut self, pair: Pair) {
        self.pairs.insert((pair.own, pair.other), pair.term);
    }

    pub(crate) fn remove(&mut self, pair: Pair) {
        self.pairs.remove(&(pair.own, pair.other));
    }

    /// Returns the pairs of one round: the next `count_max`, and those of the leader `urgent`.
    pub(crate) fn next_batch(&mut self, count_max: usize, urgent: Option<ReplicaId>) -> Vec<Pair> {
        let later = self.pairs.range((self.last.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        let mut batch: Vec<_> = later.chain(&self.pairs).take(count_max.min(self.pairs.len())).collect();
        self.last = batch.last().map(|(pair, _)| **pair);
        if let Some(urgent) = urgent {
            batch.retain(|((own, _), _)| *own != urgent);
            batch.extend(self.pairs.range((urgent, ReplicaId(0))..=(urgent, ReplicaId(u64::MAX))));
        }
        batch.into_iter().map(|(&(own, other), &term)| Pair { own, other, term }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pair_is_in_some_batch_and_the_urgent_one_in_all() {
        let mut absent = AbsentMembers::default();
        (1..=5).for_each(|own| absent.add(Pair { own: ReplicaId(own), other: ReplicaId(own + 10), term: Term(1) }));
        let mut next = || absent.next_batch(2, Some(ReplicaId(3))).iter().map(|pair| pair.own.0).collect::<Vec<_>>();
        assert_eq!([next(), next(), next()], [vec![1, 2, 3], vec![4, 3], vec![5, 1, 3]]);
    }
}
