//! The members of a log as one replica sees them, and their changes.

use ailurus_model::Voter;

use super::Replica;
use crate::membership::ReplicaSet;

impl Replica {
    /// Returns the current members. They may not be committed yet.
    pub fn members(&self) -> ReplicaSet {
        self.consensus.membership()
    }

    /// Returns the number of members that vote.
    pub fn voters_count(&self) -> usize {
        self.consensus.core().members().voters.len()
    }

    /// Returns whether the log has other members, or had some recently.
    pub fn knows_others(&self) -> bool {
        self.consensus.knows_others()
    }

    /// Returns the members that keep up with this leader, including itself. Empty on a follower.
    pub fn in_sync(&self) -> Vec<Voter> {
        self.members().iter().filter(|member| self.consensus.is_in_sync(member.replica)).collect()
    }

    /// Returns the voters among [`Replica::in_sync`] whose right to vote is committed. Only they
    /// can be relied on if this leader fails.
    pub fn in_sync_voters(&self) -> Vec<Voter> {
        let votes = |voter: &Voter| self.consensus.core().committed_members().is_voter(voter.replica);
        self.members()
            .voters
            .into_iter()
            .filter(|voter| votes(voter) && self.consensus.is_in_sync(voter.replica))
            .collect()
    }

    /// Returns the number of voters among [`Replica::in_sync`].
    pub fn in_sync_count(&self) -> usize {
        self.consensus.core().members().voters.iter().filter(|voter| self.consensus.is_in_sync(**voter)).count()
    }

    /// Takes the next step from the current members towards `desired`, if this replica leads and a
    /// step is possible now. Returns whether `desired` are the committed members.
    ///
    /// A leader that removes itself steps down. To avoid the wait for an election, transfer the
    /// leadership first.
    pub fn reconcile_members(&self, desired: &ReplicaSet) -> bool {
        let is_done = self.has_members(desired);
        if let Some(next) = self.next_members(desired) {
            self.consensus.change_members(&next);
            self.refresh();
        }
        is_done
    }

    /// Returns whether this replica leads, and `desired` are the committed members.
    pub fn has_members(&self, desired: &ReplicaSet) -> bool {
        let core = self.consensus.core();
        self.accepts() && core.members_are_committed() && *core.members() == desired.ids()
    }

    /// Returns the members that [`Replica::reconcile_members`] would propose now.
    pub fn next_members(&self, desired: &ReplicaSet) -> Option<ReplicaSet> {
        let may_change = self.accepts() && self.consensus.core().members_are_committed() && !self.has_members(desired);
        may_change.then(|| self.members().step_towards(desired, &self.in_sync(), self.consensus.own()))?
    }
}
