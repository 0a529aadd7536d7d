//! Presence of members: heartbeats, leaving, and deadlines of members that stopped responding.

use crate::error::CoordinatorError;
use crate::group::classic::member::ClassicMember;
use crate::group::classic::{ClassicGroup, ClassicPhase};
use crate::group::effects::Cx;
use crate::group::event::{EventKind, RebalanceCause, RebalanceReason};
use crate::group::request::{HeartbeatRequest, JoinReply, LeavingMember, SyncReply};

impl ClassicGroup {
    pub(crate) fn heartbeat(&mut self, cx: &mut Cx<'_>, request: &HeartbeatRequest) -> Result<(), CoordinatorError> {
        self.check_member(&request.member_id, request.instance_id.as_deref())?;
        self.check_generation(request.generation)?;
        self.heard_of(cx, &request.member_id);
        match self.phase {
            ClassicPhase::Preparing { .. } => Err(CoordinatorError::RebalanceInProgress),
            // In Completing, a member may have received its join reply and send a heartbeat before
            // it syncs.
            ClassicPhase::Empty | ClassicPhase::Completing { .. } | ClassicPhase::Stable { .. } => Ok(()),
        }
    }

    /// Restarts the member's session timeout.
    pub(crate) fn heard_of(&mut self, cx: &Cx<'_>, member_id: &str) {
        if let Some(member) = self.members.get_mut(member_id) {
            member.heard_of(cx.now.tick);
        }
    }

    /// Removes the members that leave, then checks once whether the group must rebalance.
    pub(crate) fn leave(
        &mut self,
        cx: &mut Cx<'_>,
        leaving: Vec<LeavingMember>,
    ) -> Vec<(LeavingMember, Option<CoordinatorError>)> {
        let mut gone = Vec::new();
        let result = leaving.into_iter().map(|member| {
            let left = self.leave_one(cx, &member);
            let error = left.as_ref().err().copied();
            gone.extend(left.ok().flatten());
            (member, error)
        });
        let result = result.collect();
        self.after_removal(cx, RebalanceCause::of(RebalanceReason::Left, &gone));
        result
    }

    /// Removes one member and returns it. Returns `None` if the member id had been given out but
    /// never joined.
    fn leave_one(
        &mut self,
        cx: &mut Cx<'_>,
        leaving: &LeavingMember,
    ) -> Result<Option<ClassicMember>, CoordinatorError> {
        let instance_id = leaving.instance_id.as_deref();
        if self.pending.remove(&leaving.member_id).is_some() {
            return Ok(None);
        }
        let member_id = match instance_id.filter(|_| leaving.member_id.is_empty()) {
            // An administrator removes a static member without knowing its member id.
            Some(instance) => self.members.instance(instance).ok_or(CoordinatorError::UnknownMemberId)?.id.clone(),
            None => {
                self.check_member(&leaving.member_id, instance_id)?;
                leaving.member_id.clone()
            }
        };
        Ok(self.remove_member(cx, &member_id, CoordinatorError::UnknownMemberId))
    }

    /// Removes a member, refuses its parked requests, and returns it. The caller must call
    /// [`ClassicGroup::after_removal`] once all removals are done.
    pub(super) fn remove_member(
        &mut self,
        cx: &mut Cx<'_>,
        member_id: &str,
        error: CoordinatorError,
    ) -> Option<ClassicMember> {
        self.release(cx, member_id, error);
        let removed = self.members.remove(member_id);
        if self.is_leader(member_id) {
            self.leader = self.members.iter().next().map(|member| member.id.clone());
        }
        removed
    }

    /// Refuses the parked requests of a member.
    pub(super) fn release(&mut self, cx: &mut Cx<'_>, member_id: &str, error: CoordinatorError) {
        let Some(member) = self.members.get_mut(member_id) else { return };
        if let Some(token) = member.join.take() {
            cx.effects.join(token, JoinReply::refused(member_id, error));
        }
        if let Some(token) = member.sync.take() {
            cx.effects.sync(token, SyncReply::refused(error));
        }
    }

    /// Continues after the removal of members or of member ids that had not joined yet. `cause` is
    /// `None` if no member was removed. The removal may complete a rebalance in progress. Otherwise
    /// the removal of a member starts a rebalance.
    pub(super) fn after_removal(&mut self, cx: &mut Cx<'_>, cause: Option<RebalanceCause>) {
        match self.phase {
            ClassicPhase::Preparing { .. } => {
                if let Some(cause) = cause {
                    self.event(cx, EventKind::Removed(cause));
                }
                self.close_if_complete(cx);
            }
            ClassicPhase::Completing { .. } | ClassicPhase::Stable { .. } if cause.is_some() => {
                self.rebalance(cx, cause)
            }
            ClassicPhase::Empty | ClassicPhase::Completing { .. } | ClassicPhase::Stable { .. } => {}
        }
    }

    /// Removes the member that a downgrade has stored, and starts the rebalance. No request may see
    /// that member, which has neither a subscription nor an assignment. Writes no record.
    pub(crate) fn remove_departed(&mut self, cx: &mut Cx<'_>) {
        let departed = self.members.ids(ClassicMember::has_departed);
        // Removing the last member would write a record, so the timer handles that case. A
        // downgrade always stores another member.
        if !departed.is_empty() && departed.len() < self.members.len() {
            let gone = self.remove_members(cx, departed);
            self.rebalance(cx, RebalanceCause::of(RebalanceReason::Downgraded, &gone));
        }
    }

    /// Processes all deadlines that have passed.
    pub(crate) fn on_time(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now.tick;
        self.pending.retain(|_, ends| *ends > now);
        let silent = self.members.ids(|member| member.session_ends.is_some_and(|ends| ends <= now));
        let gone = self.remove_members(cx, silent);
        self.after_removal(cx, RebalanceCause::of(RebalanceReason::SessionTimedOut, &gone));
        match self.phase {
            ClassicPhase::Preparing { deadline, initial } if deadline <= now => self.close_at_deadline(cx, initial),
            ClassicPhase::Completing { deadline } | ClassicPhase::Stable { deadline: Some(deadline) }
                if deadline <= now =>
            {
                self.remove_those_who_owe(cx);
            }
            _ => {}
        }
    }

    /// Removes members that joined the generation but never asked for their assignment. Their
    /// partitions would not be consumed.
    fn remove_those_who_owe(&mut self, cx: &mut Cx<'_>) {
        let owing = self.members.ids(|member| member.owes_sync);
        assert!(!owing.is_empty(), "the deadline goes when the last member has synced");
        let gone = self.remove_members(cx, owing);
        self.rebalance(cx, RebalanceCause::of(RebalanceReason::NotSynced, &gone));
    }

    pub(super) fn remove_members(&mut self, cx: &mut Cx<'_>, ids: Vec<String>) -> Vec<ClassicMember> {
        ids.iter().filter_map(|id| self.remove_member(cx, id, CoordinatorError::UnknownMemberId)).collect()
    }
}
