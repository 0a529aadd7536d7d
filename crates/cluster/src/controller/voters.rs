//! Chooses which brokers vote in the controller's log. Pure.

use ailurus_model::Voter;
use ailurus_replica::ReplicaSet;

/// Maximum number of voters. Five survive two failures; more would slow down each change.
const VOTERS_MAX: usize = 5;

/// Returns the desired members of the controller's log, given the replicas of `all` brokers and the
/// `current` voters.
///
/// The number of voters is odd, because an even number survives no more failures than the next
/// lower one. A voter stays unless it is among those that are `gone` for long and a broker that is
/// `in_sync` can replace it.
pub(crate) fn desired(all: &[Voter], current: &[Voter], in_sync: &[Voter], gone: &[Voter]) -> ReplicaSet {
    let able = all.iter().filter(|member| current.contains(member) || in_sync.contains(member)).count();
    // Two voters mean that a third one is being added or replaced.
    let least = if current.len() == 2 { 3 } else { current.len() };
    let possible = able.max(least).min(all.len()).min(VOTERS_MAX);
    let rank = |member: &Voter| match (current.contains(member), in_sync.contains(member)) {
        (true, true) => 0,
        (true, false) if !gone.contains(member) => 1,
        (false, true) => 2,
        (true, false) => 3,
        (false, false) => 4,
    };
    let mut voters = all.to_vec();
    voters.sort_by_key(rank);
    let learners = voters.split_off((possible - 1) / 2 * 2 + 1);
    ReplicaSet { voters, learners }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_model::{NodeId, ReplicaId};

    fn members(digits: &str) -> Vec<Voter> {
        digits.bytes().map(|id| Voter { node: NodeId(id.into()), replica: ReplicaId(id.into()) }).collect()
    }

    #[test]
    fn an_odd_number_of_at_most_five_brokers_votes() {
        // All brokers, the current voters, those in sync, those gone, and the desired voters.
        let cases = [
            ("1", "1", "1", "", "1"),
            ("12", "1", "12", "", "1"),
            ("123", "1", "12", "", "1"),
            ("123", "1", "123", "", "123"),
            ("123", "123", "12", "3", "123"),
            ("1234", "123", "124", "", "123"),
            ("1234", "123", "124", "3", "124"),
            ("129", "123", "12", "", "129"),
            ("129", "12", "12", "", "129"),
            ("12345", "1234", "124", "3", "124"),
            ("1234567", "123", "1234567", "", "12345"),
        ];
        for (all, current, in_sync, gone, voters) in cases {
            let desired = desired(&members(all), &members(current), &members(in_sync), &members(gone));
            assert_eq!((&desired.voters, desired.iter().count()), (&members(voters), all.len()), "{all} {current}");
        }
    }
}
