//! The members of a log with their brokers, and the steps from one set of members to another.

use ailurus_model::{ReplicaId, Voter};
use ailurus_raft::MemberIds;

/// The members of a log, each with its broker.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ReplicaSet {
    /// Replicas that vote and count towards a majority.
    pub voters: Vec<Voter>,
    /// Replicas that only receive entries.
    pub learners: Vec<Voter>,
}

impl ReplicaSet {
    /// Returns a membership without learners.
    pub fn of_voters(voters: &[Voter]) -> ReplicaSet {
        ReplicaSet { voters: voters.to_vec(), learners: Vec::new() }
    }

    /// Iterates over all members, voters first.
    pub fn iter(&self) -> impl Iterator<Item = Voter> + '_ {
        self.voters.iter().chain(&self.learners).copied()
    }

    /// Returns the members as the consensus core names them.
    pub(crate) fn ids(&self) -> MemberIds {
        let sorted = |members: &[Voter]| {
            let mut ids: Vec<ReplicaId> = members.iter().map(|member| member.replica).collect();
            ids.sort_unstable();
            ids
        };
        MemberIds { voters: sorted(&self.voters), learners: sorted(&self.learners) }
    }

    /// Returns the next membership on the way to `desired`, or `None` if no step is possible now.
    ///
    /// A new replica begins as a learner, and votes once it is among `in_sync`. Voters leave last,
    /// and only if a majority of the remaining ones is in sync. The voter `leader` leaves after all
    /// others.
    ///
    /// A voter whose broker has a newer replica is lost, and leaves first. Otherwise this broker
    /// would have two of four votes, and its next failure would cost the majority.
    pub(crate) fn step_towards(&self, desired: &ReplicaSet, in_sync: &[Voter], leader: Voter) -> Option<ReplicaSet> {
        let with_voters = |voters: Vec<Voter>| {
            let learners = desired.iter().filter(|member| !voters.contains(member)).collect();
            ReplicaSet { voters, learners }
        };
        let with_learners = with_voters(self.voters.clone());
        if with_learners.ids() != self.ids() {
            return Some(with_learners);
        }
        let without = |leaving: &Voter| {
            let staying: Vec<Voter> = self.voters.iter().copied().filter(|voter| voter != leaving).collect();
            let answering = staying.iter().filter(|voter| in_sync.contains(voter)).count();
            (2 * answering > staying.len()).then(|| with_voters(staying))
        };
        let is_lost = |voter: &&Voter| desired.iter().any(|new| new.node == voter.node && new.replica > voter.replica);
        if let Some(lost) = self.voters.iter().find(is_lost) {
            return without(lost);
        }
        let mut joining = desired.voters.iter().filter(|voter| !self.voters.contains(voter)).peekable();
        if joining.peek().is_some() {
            let ready = joining.find(|voter| in_sync.contains(voter))?;
            return Some(with_voters([&self.voters[..], &[*ready]].concat()));
        }
        let leaving = self.voters.iter().filter(|voter| !desired.voters.contains(voter));
        leaving.min_by_key(|voter| (in_sync.contains(voter), **voter == leader)).and_then(without)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_model::NodeId;

    /// Returns one member for each digit. The letter `C` is a newer replica on broker 3.
    fn voters(digits: &str) -> Vec<Voter> {
        digits.bytes().map(|id| Voter { node: NodeId((id % 16).into()), replica: ReplicaId(id.into()) }).collect()
    }

    /// Parses "voters+learners", with one digit for each member.
    fn parse(text: &str) -> ReplicaSet {
        let (voting, learning) = text.split_once('+').unwrap_or((text, ""));
        ReplicaSet { voters: voters(voting), learners: voters(learning) }
    }

    #[test]
    fn members_change_one_voter_at_a_time() {
        // The current members, the desired ones, those in sync, and the next step. Member 1 leads.
        let cases = [
            ("123", "321", "123", None),
            ("123", "124", "12", Some("123+4")),
            ("123+4", "124", "12", None),
            ("123+4", "124", "124", Some("1234")),
            ("1234", "124", "124", Some("124")),
            ("123+4", "125", "12", Some("123+5")),
            ("1+23", "123", "13", Some("13+2")),
            ("1234", "4", "124", Some("124")),
            ("124", "4", "124", Some("14")),
            ("123+C", "12C", "12C", Some("12+C")),
            ("12+C", "12C", "12C", Some("12C")),
            ("123", "12", "13", None),
            ("12", "1+2", "12", Some("1+2")),
        ];
        for (current, desired, in_sync, next) in cases {
            let step = parse(current).step_towards(&parse(desired), &voters(in_sync), voters("1")[0]);
            assert_eq!(step, next.map(parse), "from {current} to {desired}, with {in_sync} in sync");
        }
    }
}
