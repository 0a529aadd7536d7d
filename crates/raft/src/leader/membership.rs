//! A leader changes the members of the log, one voter at a time.

use super::progress::FollowerProgress;
use crate::event::{ProtocolEntry, RaftAction, RaftEvent};
use crate::members::MemberIds;
use crate::state::{Raft, RaftRole, StepContext};

impl Raft {
    pub(crate) fn on_change_members(&mut self, step: &mut StepContext<'_>, next: MemberIds) {
        if !self.may_change_members() || !self.members.current().may_become(&next) {
            return step.act(RaftAction::Refused(RaftEvent::ChangeMembers(next)));
        }
        let before = self.log.last().index;
        self.append_control(step, ProtocolEntry::Members(next.clone()));
        self.members.append(before.next(), next);
        let RaftRole::Leader(leadership) = &mut self.role else { return };
        let members = self.members.current();
        leadership.peers.retain(|(peer, _)| members.iter().any(|member| member == *peer));
        for member in members.iter().filter(|member| *member != self.id) {
            if leadership.progress(member).is_none() {
                leadership.peers.push((member, FollowerProgress::new(before, step.now)));
            }
        }
        self.advance(step);
    }

    /// Returns whether the members may change now. Two changes at a time, or a change before the
    /// term has committed anything, could result in two majorities without a common replica.
    fn may_change_members(&self) -> bool {
        let RaftRole::Leader(leadership) = &self.role else { return false };
        leadership.transfer.is_none() && self.committed >= leadership.term_start && self.members_are_committed()
    }
}
