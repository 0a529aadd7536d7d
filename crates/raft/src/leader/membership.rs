//! A leader changes the members of the log, one voter at a time.

use super::progress::Progress;
use crate::event::{Action, Control, Event};
use crate::members::Members;
use crate::state::{Raft, Role, Turn};

impl Raft {
    pub(crate) fn on_change_members(&mut self, turn: &mut Turn<'_>, next: Members) {
        if !self.may_change_members() || !self.members.current().may_become(&next) {
            return turn.act(Action::Refused(Event::ChangeMembers(next)));
        }
        let before = self.log.last().index;
        self.append_control(turn, Control::Members(next.clone()));
        self.members.append(before.next(), next);
        let Role::Leader(leadership) = &mut self.role else { return };
        let members = self.members.current();
        leadership.peers.retain(|(peer, _)| members.iter().any(|member| member == *peer));
        for member in members.iter().filter(|member| *member != self.id) {
            if leadership.progress(member).is_none() {
                leadership.peers.push((member, Progress::new(before, turn.now)));
            }
        }
        self.advance(turn);
    }

    /// Returns whether the members may change now. Two changes at a time, or a change before the
    /// term has committed anything, could result in two majorities without a common replica.
    fn may_change_members(&self) -> bool {
        let Role::Leader(leadership) = &self.role else { return false };
        leadership.transfer.is_none() && self.committed >= leadership.term_start && self.members_are_committed()
    }
}
