//! SyncGroup: stores the leader's assignment in the log, then sends each member its part.

use ailurus_base::HashMap;

use crate::error::CoordinatorError;
use crate::group::classic::{ClassicGroup, ClassicPhase};
use crate::group::config::{GroupCoordinatorConfig, admits_write};
use crate::group::effects::Cx;
use crate::group::format::{GroupMetadata, GroupRecord};
use crate::group::request::{ReplyToken, SyncReply, SyncRequest};

impl ClassicGroup {
    pub(crate) fn sync(&mut self, cx: &mut Cx<'_>, token: ReplyToken, request: SyncRequest) {
        if let Err(error) = self.check_sync(&request) {
            cx.effects.sync(token, SyncReply::refused(error));
            return;
        }
        let member = self.members.get_mut(&request.member_id).expect("the check has found the member");
        member.owes_sync = false;
        if let ClassicPhase::Stable { .. } = self.phase {
            member.heard_of(cx.now.tick);
            let reply = self.assigned(&request.member_id);
            self.end_patience();
            cx.effects.sync(token, reply);
            return;
        }
        member.session_ends = None;
        if let Some(before) = member.sync.replace(token) {
            // The client has abandoned its earlier request.
            cx.effects.sync(before, SyncReply::refused(CoordinatorError::RebalanceInProgress));
        }
        if self.is_leader(&request.member_id) {
            self.propose_assignment(cx, request);
        }
    }

    /// Returns the memory that these assignments add, in bytes.
    pub(crate) fn assignment_bytes_added(&self, request: &SyncRequest) -> u64 {
        let before: usize = self.members.iter().map(|member| member.assignment.len()).sum();
        let then: usize = request.assignments.iter().map(|(_, assignment)| assignment.len()).sum();
        then.saturating_sub(before) as u64
    }

    fn check_sync(&self, request: &SyncRequest) -> Result<(), CoordinatorError> {
        self.check_member(&request.member_id, request.instance_id.as_deref())?;
        self.check_generation(request.generation)?;
        let differs = |asked: &Option<String>, has: &Option<String>| asked.is_some() && asked != has;
        // After a downgrade, members may have been told different protocols. They must join again.
        let is_other =
            differs(&request.protocol_name, &self.protocol) && !matches!(self.phase, ClassicPhase::Preparing { .. });
        if differs(&request.protocol_type, &self.protocol_type) || is_other {
            return Err(CoordinatorError::InconsistentGroupProtocol);
        }
        match self.phase {
            ClassicPhase::Empty => Err(CoordinatorError::UnknownMemberId),
            ClassicPhase::Preparing { .. } => Err(CoordinatorError::RebalanceInProgress),
            ClassicPhase::Completing { .. } | ClassicPhase::Stable { .. } => Ok(()),
        }
    }

    /// Creates the record with the leader's assignment. The leader's request is parked like those
    /// of the other members. All are answered when the record is replayed.
    fn propose_assignment(&mut self, cx: &mut Cx<'_>, request: SyncRequest) {
        let assigned: HashMap<String, bytes::Bytes> = request.assignments.into_iter().collect();
        let stored = self.snapshot(cx.now, |member| assigned.get(&member.id).cloned().unwrap_or_default());
        if !fits_record(&stored, cx.config) {
            // Same error as Kafka's for a group that does not fit into a record.
            return self.refuse_syncs(cx, CoordinatorError::UnknownServerError);
        }
        cx.effects.records.push(GroupRecord::Group { group: self.id.to_string(), value: Some(stored) });
    }

    fn assigned(&self, member_id: &str) -> SyncReply {
        let member = self.members.get(member_id);
        SyncReply {
            error: None,
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol.clone(),
            assignment: member.map(|member| member.assignment.clone()).unwrap_or_default(),
            is_computed: false,
        }
    }

    /// Answers all parked SyncGroup requests with the members' assignments.
    pub(super) fn hand_out(&mut self, cx: &mut Cx<'_>) {
        for id in self.members.ids(|member| member.sync.is_some()) {
            let reply = self.assigned(&id);
            self.finish_sync(cx, &id, reply);
        }
    }

    /// Refuses all parked SyncGroup requests, because the assignment could not be stored. Members
    /// that join again receive the same generation and sync again.
    pub(super) fn refuse_syncs(&mut self, cx: &mut Cx<'_>, error: CoordinatorError) {
        for id in self.members.ids(|member| member.sync.is_some()) {
            self.finish_sync(cx, &id, SyncReply::refused(error));
            if let Some(member) = self.members.get_mut(&id) {
                member.owes_sync = true;
            }
        }
    }

    fn finish_sync(&mut self, cx: &mut Cx<'_>, member_id: &str, reply: SyncReply) {
        let Some(member) = self.members.get_mut(member_id) else { return };
        let Some(token) = member.sync.take() else { return };
        member.start_session(cx.now.tick);
        cx.effects.sync(token, reply);
    }

    /// Removes the deadline for SyncGroup requests once all members have synced.
    pub(super) fn end_patience(&mut self) {
        let all_in = !self.members.iter().any(|member| member.owes_sync);
        if let ClassicPhase::Stable { deadline } = &mut self.phase
            && all_in
        {
            *deadline = None;
        }
    }
}

/// Returns whether the group may be written as one record.
pub(crate) fn fits_record(group: &GroupMetadata, config: &GroupCoordinatorConfig) -> bool {
    let bytes = group.members.iter().map(|member| member.subscription.len() + member.assignment.len());
    admits_write(bytes.sum(), config.write_bytes_max)
}
