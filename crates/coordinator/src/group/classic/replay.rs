//! Replay: the only code that changes the stored state of a group, always from a record in the log.

use crate::error::CoordinatorError;
use crate::group::classic::member::ClassicMember;
use crate::group::classic::{ClassicGroup, ClassicPhase};
use crate::group::effects::Cx;
use crate::group::event::{EventKind, RebalanceCause, RebalanceReason};
use crate::group::format::GroupMetadata;

impl ClassicGroup {
    /// Applies the record of a new generation, or the removal of the group (`None`).
    ///
    /// Live, the record completes an operation, and the present members keep their connections,
    /// protocols and sessions. During recovery, the group has no members yet, and the sessions of
    /// the members in the record start now.
    pub(crate) fn replay_group(&mut self, cx: &mut Cx<'_>, stored: Option<&GroupMetadata>) {
        let Some(stored) = stored else { return self.replay_removal(cx) };
        self.stored = true;
        self.generation = stored.generation;
        self.protocol_type = Some(stored.protocol_type.clone()).filter(|name| !name.is_empty());
        self.protocol.clone_from(&stored.protocol);
        self.state_since = stored.current_state_timestamp;
        self.replay_members(cx, stored);
        self.leader.clone_from(&stored.leader);
        let patience = match self.phase {
            ClassicPhase::Completing { deadline } => Some(deadline),
            ClassicPhase::Stable { deadline } => deadline,
            ClassicPhase::Empty | ClassicPhase::Preparing { .. } => None,
        };
        // This is false during recovery, when the group was Empty before, so a restart causes no
        // event.
        if matches!(self.phase, ClassicPhase::Completing { .. }) {
            self.event(cx, EventKind::Stable { generation: self.generation });
        }
        self.phase =
            if stored.members.is_empty() { ClassicPhase::Empty } else { ClassicPhase::Stable { deadline: patience } };
        self.hand_out(cx);
        self.end_patience();
    }

    fn replay_members(&mut self, cx: &mut Cx<'_>, stored: &GroupMetadata) {
        let gone = self.members.ids(|member| {
            let same = |stored: &&crate::group::format::MemberMetadata| {
                stored.instance_id == member.instance_id && (stored.member_id == member.id || member.is_static())
            };
            !stored.members.iter().any(|stored| same(&stored))
        });
        for id in gone {
            self.remove_member(cx, &id, CoordinatorError::UnknownMemberId);
        }
        for member in &stored.members {
            let known = member.instance_id.as_deref().and_then(|instance| self.members.instance(instance));
            if let Some(old) = known.map(|known| known.id.clone()).filter(|old| *old != member.member_id) {
                // This broker never writes records in which instances exchange their member ids,
                // but other programs may. The loop below adds the removed member again.
                self.remove_member(cx, &member.member_id, CoordinatorError::UnknownMemberId);
                self.rename_member(cx, &old, member.member_id.clone());
            }
        }
        let protocol = stored.protocol.as_deref().unwrap_or_default();
        for member in &stored.members {
            match self.members.get_mut(&member.member_id) {
                Some(known) => known.adopt(member, protocol),
                None => {
                    self.members.add(ClassicMember::stored(member, protocol, cx.now.tick));
                }
            }
        }
    }

    /// Applies the removal of the group. Its offsets stay, because they have their own tombstones.
    /// If requests are parked, the group is being upgraded, and their members join its successor.
    fn replay_removal(&mut self, cx: &mut Cx<'_>) {
        for id in self.members.ids(|_| true) {
            self.remove_member(cx, &id, CoordinatorError::RebalanceInProgress);
        }
        let pending = std::mem::take(&mut self.pending);
        *self = ClassicGroup { pending, ..ClassicGroup::new(self.id.clone()) };
    }

    /// Completes loading after all records have been applied: starts the members' sessions, and
    /// starts a rebalance after a downgrade, or if the group exceeds the current maximum size.
    pub(crate) fn loaded(&mut self, cx: &mut Cx<'_>) {
        for member in self.members.iter_mut() {
            member.start_session(cx.now.tick);
        }
        self.remove_departed(cx);
        if self.members.len() > cx.config.max_size {
            let cause = RebalanceCause::of(RebalanceReason::TooLarge, self.members.iter());
            self.rebalance(cx, cause);
        }
    }

    /// Handles a failed append of a record that this group requested.
    pub(crate) fn append_failed(&mut self, cx: &mut Cx<'_>, error: CoordinatorError) {
        if matches!(self.phase, ClassicPhase::Completing { .. }) {
            self.refuse_syncs(cx, error);
        }
    }
}
