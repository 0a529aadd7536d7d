//! The members of a replicated log, and majorities among them.

use ailurus_model::{Index, ReplicaId};

/// The members of a replicated log at one time.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct MemberIds {
    /// Replicas that vote and count towards a majority, in ascending order.
    pub voters: Vec<ReplicaId>,
    /// Replicas that only receive entries, in ascending order.
    pub learners: Vec<ReplicaId>,
}

impl MemberIds {
    /// Returns whether `replica` votes.
    pub fn is_voter(&self, replica: ReplicaId) -> bool {
        self.voters.contains(&replica)
    }

    /// Iterates over all members, voters first.
    pub fn iter(&self) -> impl Iterator<Item = ReplicaId> + '_ {
        self.voters.iter().chain(&self.learners).copied()
    }

    /// Returns whether `count` voters are a majority.
    pub fn is_majority(&self, count: usize) -> bool {
        2 * count > self.voters.len()
    }

    /// Returns the greatest value that a majority of the voters has reached.
    pub fn reached_by_majority(&self, value: impl Fn(ReplicaId) -> Index) -> Index {
        // Groups of up to seven voters need no allocation.
        let mut few = [Index(-1); 7];
        let mut many = Vec::new();
        let values = match few.get_mut(..self.voters.len()) {
            Some(few) => few,
            None => {
                many.resize(self.voters.len(), Index(-1));
                &mut many[..]
            }
        };
        for (place, voter) in values.iter_mut().zip(&self.voters) {
            *place = value(*voter);
        }
        values.sort_unstable();
        let minority = values.len().saturating_sub(1) / 2;
        values.get(minority).copied().unwrap_or(Index(-1))
    }

    /// Returns whether a log may change from these members to `next` in one step: at most one voter
    /// differs. Then each majority of the old voters shares a replica with each majority of the new
    /// ones.
    pub fn may_become(&self, next: &MemberIds) -> bool {
        let missing =
            |from: &MemberIds, to: &MemberIds| from.voters.iter().filter(|voter| !to.is_voter(**voter)).count();
        let is_ordered = |replicas: &[ReplicaId]| replicas.windows(2).all(|pair| pair[0] < pair[1]);
        let is_valid = is_ordered(&next.voters) && is_ordered(&next.learners) && !next.voters.is_empty();
        is_valid
            && missing(self, next) + missing(next, self) <= 1
            && !next.learners.iter().any(|learner| next.is_voter(*learner))
    }
}

/// The members of a log by the index of the entry that set them.
///
/// The last members apply as soon as their entry is appended, and no longer if it is truncated
/// (S13).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct MembersHistory {
    /// Never empty. The first members are committed.
    changes: Vec<(Index, MemberIds)>,
}

impl MembersHistory {
    /// Returns a history that begins with `members`, set by the entry at `index`.
    pub fn new(index: Index, members: MemberIds) -> Self {
        MembersHistory { changes: vec![(index, members)] }
    }

    /// Returns the members that apply now.
    pub fn current(&self) -> &MemberIds {
        &self.changes[self.changes.len() - 1].1
    }

    /// Returns the index of the entry that set the current members.
    pub fn changed_at(&self) -> Index {
        self.changes[self.changes.len() - 1].0
    }

    /// Returns whether `replica` may lead: it votes now, or did so before a change that is not
    /// committed. Such a replica can be the only one that is able to complete the change.
    pub fn may_lead(&self, replica: ReplicaId, committed: Index) -> bool {
        let last_committed = self.changes.partition_point(|(index, _)| *index <= committed).saturating_sub(1);
        self.changes[last_committed..].iter().any(|(_, members)| members.is_voter(replica))
    }

    /// Returns the members that apply after the entry at `index`, or the oldest known ones.
    pub fn at(&self, index: Index) -> &MemberIds {
        &self.changes[self.changes.partition_point(|(at, _)| *at <= index).saturating_sub(1)].1
    }

    /// Records the members that the entry at `index` sets.
    pub fn append(&mut self, index: Index, members: MemberIds) {
        assert!(index > self.changed_at(), "the members at {index} do not follow those at {}", self.changed_at());
        self.changes.push((index, members));
    }

    /// Returns the changes after `after` up to `last`.
    pub fn between(&self, after: Index, last: Index) -> Vec<(Index, MemberIds)> {
        self.changes.iter().filter(|(index, _)| after < *index && *index <= last).cloned().collect()
    }

    /// Undoes the changes after `last`.
    pub fn truncate(&mut self, last: Index) {
        let keep = self.changes.partition_point(|(index, _)| *index <= last);
        self.changes.truncate(keep.max(1));
    }

    /// Forgets members that do not apply to any entry after `last`. Older changes must be kept as
    /// long as the log has their entries, because other members may still need them.
    pub fn remove_prefix(&mut self, last: Index) {
        let current = self.changes.partition_point(|(index, _)| *index <= last);
        if current > 1 {
            self.changes.drain(..current - 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(voters: &[u64], learners: &[u64]) -> MemberIds {
        let ids = |ids: &[u64]| ids.iter().map(|id| ReplicaId(*id)).collect();
        MemberIds { voters: ids(voters), learners: ids(learners) }
    }

    #[test]
    fn a_majority_has_reached_the_lower_median() {
        let positions = [9, 3, 7, 1, 5, 8, 2, 6];
        for (voters, reached) in [(1, 9), (2, 3), (3, 7), (4, 3), (5, 5), (8, 5)] {
            let members = members(&(0..voters).collect::<Vec<_>>(), &[]);
            assert_eq!(members.reached_by_majority(|id| Index(positions[id.0 as usize])), Index(reached), "{voters}");
        }
    }

    #[test]
    fn one_voter_changes_at_a_time() {
        let before = members(&[1, 2, 3], &[4]);
        for next in [members(&[1, 2, 3, 4], &[]), members(&[1, 2], &[3, 4]), members(&[1, 2, 3], &[])] {
            assert!(before.may_become(&next), "{next:?}");
        }
        let refused = [members(&[1, 2, 4], &[]), members(&[1], &[]), members(&[], &[]), members(&[1, 2, 3], &[3])];
        for next in refused {
            assert!(!before.may_become(&next), "{next:?}");
        }
    }

    #[test]
    fn truncated_changes_are_undone() {
        let mut history = MembersHistory::new(Index(-1), members(&[1], &[]));
        history.append(Index(5), members(&[1, 2], &[]));
        history.append(Index(9), members(&[1, 2, 3], &[]));
        history.truncate(Index(8));
        assert_eq!((history.changed_at(), history.current().voters.len()), (Index(5), 2));
        history.remove_prefix(Index(5));
        history.truncate(Index(5));
        assert_eq!(history.changed_at(), Index(5));
    }
}
