//! JoinGroup: admits members, gives them ids, and decides whether a rebalance starts.

use crate::error::CoordinatorError;
use crate::group::classic::member::{ClassicMember, MEMBER_BYTES, protocol_bytes};
use crate::group::classic::{ClassicGroup, ClassicPhase};
use crate::group::effects::Cx;
use crate::group::event::{RebalanceCause, RebalanceReason};
use crate::group::format::GroupRecord;
use crate::group::request::{JoinReply, JoinRequest, JoinedMember, ReplyToken};
use crate::group::subscription;

/// A JoinGroup request with additions of the driver.
pub(crate) struct Joining {
    pub(crate) token: ReplyToken,
    /// A new member id, which is used if the member needs one.
    pub(crate) fresh_id: String,
    pub(crate) request: JoinRequest,
}

impl ClassicGroup {
    pub(crate) fn join(&mut self, cx: &mut Cx<'_>, joining: Joining) {
        let Joining { token, fresh_id, request } = joining;
        let member_id = request.member_id.clone();
        if !self.has_space(&request, cx.config.max_size) {
            self.pending.remove(&member_id);
            // A member that sends the instance id of another member must not cause the removal of
            // the latter.
            let itself = self.known(&request).filter(|known| member_id.is_empty() || known.id == member_id);
            let known_id = itself.map(|known| known.id.clone()).unwrap_or_default();
            let gone = self.remove_member(cx, &known_id, CoordinatorError::GroupMaxSizeReached);
            self.after_removal(cx, RebalanceCause::of(RebalanceReason::TooLarge, &gone));
            cx.effects.join(token, JoinReply::refused("", CoordinatorError::GroupMaxSizeReached));
        } else if !self.is_compatible(&request) {
            cx.effects.join(token, JoinReply::refused(member_id, CoordinatorError::InconsistentGroupProtocol));
        } else if member_id.is_empty() {
            self.join_unknown(cx, token, fresh_id, request);
        } else if self.pending.contains_key(&member_id) && request.instance_id.is_none() {
            self.add_member(cx, token, member_id, &request);
        } else {
            match self.check_member(&member_id, request.instance_id.as_deref()) {
                Ok(()) => self.join_again(cx, token, &request),
                Err(error) => cx.effects.join(token, JoinReply::refused(member_id, error)),
            }
        }
    }

    /// Returns whether the group has space for the member. During Preparing, members that have
    /// already joined keep their place; in other states, all members do. An absent static member
    /// keeps its place as well. Member ids that were given out count as members, so that their
    /// number is limited too.
    fn has_space(&self, request: &JoinRequest, max_size: usize) -> bool {
        let known = self.known(request);
        let (stays, present) = match self.phase {
            ClassicPhase::Empty => (false, 0),
            ClassicPhase::Preparing { .. } => {
                let joined = |member: &ClassicMember| member.join.is_some();
                let present = self.members.iter().filter(|member| joined(member) || member.is_static()).count();
                (known.is_some_and(|known| joined(known) || (known.is_static() && present <= max_size)), present)
            }
            ClassicPhase::Completing { .. } | ClassicPhase::Stable { .. } => (known.is_some(), self.members.len()),
        };
        let handed_out = if needs_id(request) { self.pending.len() } else { 0 };
        stays || present + handed_out < max_size
    }

    /// Returns the memory that this join adds, in bytes. Returns 0 for a known member whose
    /// metadata has not grown.
    pub(crate) fn bytes_added(&self, request: &JoinRequest) -> u64 {
        let before = self.known(request).map_or(0, |member| protocol_bytes(&member.protocols));
        let names = request.client_id.len() + request.instance_id.as_ref().map_or(0, String::len);
        let member = if self.known(request).is_none() { (MEMBER_BYTES + 2 * names) as u64 } else { 0 };
        member + protocol_bytes(&request.protocols).saturating_sub(before)
    }

    /// Returns the member that sent the request, found by its member id or its instance id.
    fn known(&self, request: &JoinRequest) -> Option<&ClassicMember> {
        let by_instance = || self.members.instance(request.instance_id.as_deref()?);
        self.members.get(&request.member_id).or_else(by_instance)
    }

    /// Returns whether the group would still have a common protocol with this member.
    fn is_compatible(&self, request: &JoinRequest) -> bool {
        if self.members.is_empty() {
            return !request.protocol_type.is_empty() && !request.protocols.is_empty();
        }
        let everyone_has = |name: &str| self.members.iter().all(|member| member.supports(name));
        self.protocol_type.as_deref() == Some(&request.protocol_type)
            && request.protocols.iter().any(|protocol| everyone_has(&protocol.name))
    }

    fn join_unknown(&mut self, cx: &mut Cx<'_>, token: ReplyToken, fresh_id: String, request: JoinRequest) {
        let known = request.instance_id.as_deref().and_then(|instance| self.members.instance(instance));
        if let Some(old_id) = known.map(|member| member.id.clone()) {
            self.replace_static(cx, token, &old_id, fresh_id, &request);
        } else if needs_id(&request) {
            // If the member were added before its client knows the member id, each retry of the
            // client would add another member (KIP-394).
            let patience = cx.now.tick.plus_ms(request.session_timeout_ms.max(0) as u64);
            self.pending.insert(fresh_id.clone(), patience);
            cx.effects.join(token, JoinReply::refused(fresh_id, CoordinatorError::MemberIdRequired));
        } else {
            self.add_member(cx, token, fresh_id, &request);
        }
    }

    fn add_member(&mut self, cx: &mut Cx<'_>, token: ReplyToken, member_id: String, request: &JoinRequest) {
        self.pending.remove(&member_id);
        if self.members.is_empty() {
            self.protocol_type = Some(request.protocol_type.clone());
        }
        let mut member = ClassicMember::new(member_id.clone(), request);
        member.join = Some(token);
        member.session_ends = Some(cx.now.tick.plus_ms(cx.config.new_member_join_timeout_ms));
        let cause = RebalanceCause::of(RebalanceReason::Joined, [&member]);
        self.members.add(member);
        self.leader.get_or_insert(member_id);
        if let ClassicPhase::Preparing { initial: Some(initial), .. } = &mut self.phase {
            initial.grew = true;
        }
        self.rebalance(cx, cause);
    }

    /// Handles the join of a known member that uses its own member id.
    fn join_again(&mut self, cx: &mut Cx<'_>, token: ReplyToken, request: &JoinRequest) {
        let member = self.members.get(&request.member_id).expect("the caller has checked the member id");
        let unchanged = member.offers(&request.protocols);
        match self.phase {
            // An empty group has no members, also after recovery.
            ClassicPhase::Empty => unreachable!("an empty group has no member to pass the check"),
            ClassicPhase::Preparing { .. } => self.park_join(cx, token, request),
            // The member may not have received the previous answer. Send it again.
            ClassicPhase::Completing { .. } if unchanged => self.answer_current(cx, token, &request.member_id),
            // A leader joins again to have the assignment recomputed, for example because of new
            // partitions.
            ClassicPhase::Stable { .. } if unchanged && !self.is_leader(&request.member_id) => {
                self.answer_current(cx, token, &request.member_id);
            }
            ClassicPhase::Completing { .. } | ClassicPhase::Stable { .. } => self.park_join(cx, token, request),
        }
    }

    fn park_join(&mut self, cx: &mut Cx<'_>, token: ReplyToken, request: &JoinRequest) {
        let member = self.members.get_mut(&request.member_id).expect("the caller has checked the member id");
        let why = if member.offers(&request.protocols) {
            RebalanceReason::LeaderRejoined
        } else {
            RebalanceReason::Resubscribed
        };
        let cause = RebalanceCause::of(why, [&*member]);
        member.update(request);
        if !member.is_new {
            member.session_ends = None;
        }
        let member_id = member.id.clone();
        if let Some(before) = member.join.replace(token) {
            // The client has abandoned its earlier request. Answer it, so that nothing waits for it
            // forever.
            cx.effects.join(before, JoinReply::refused(member_id, CoordinatorError::RebalanceInProgress));
        }
        self.rebalance(cx, cause);
    }

    /// Answers with the current generation, without a rebalance.
    fn answer_current(&mut self, cx: &mut Cx<'_>, token: ReplyToken, member_id: &str) {
        let reply = self.joined_reply(member_id);
        if let Some(member) = self.members.get_mut(member_id) {
            member.heard_of(cx.now.tick);
        }
        cx.effects.join(token, reply);
    }

    /// Returns the reply that announces the current generation to a member. The leader receives the
    /// list of members, except in Stable, where no assignment is needed.
    pub(super) fn joined_reply(&self, member_id: &str) -> JoinReply {
        let tell_all = self.is_leader(member_id) && matches!(self.phase, ClassicPhase::Completing { .. });
        JoinReply {
            error: None,
            generation: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol.clone(),
            leader: self.leader.clone().unwrap_or_default(),
            skip_assignment: false,
            member_id: member_id.to_owned(),
            members: if tell_all { self.joined_members() } else { Vec::new() },
        }
    }

    fn joined_members(&self) -> Vec<JoinedMember> {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        let told = |member: &ClassicMember| JoinedMember {
            member_id: member.id.clone(),
            instance_id: member.instance_id.clone(),
            metadata: member.metadata(protocol),
        };
        self.members.iter().map(told).collect()
    }

    /// Handles a static member that joins without its member id, usually after a restart. It
    /// receives a new member id, and the old one is fenced (KIP-345).
    fn replace_static(
        &mut self,
        cx: &mut Cx<'_>,
        token: ReplyToken,
        old_id: &str,
        new_id: String,
        request: &JoinRequest,
    ) {
        let topics_before = self.topics_of(old_id);
        let member = self.members.get_mut(old_id).expect("the caller found the member by its instance id");
        member.update(request);
        member.client_id.clone_from(&request.client_id);
        member.client_host.clone_from(&request.client_host);
        let same_topics = topics_before == self.topics_of(old_id);
        let same_protocol = self.vote().as_deref() == self.protocol.as_deref();
        if matches!(self.phase, ClassicPhase::Stable { .. }) && same_topics && same_protocol {
            self.replace_in_stable(cx, token, old_id, new_id, request);
        } else {
            self.rename_member(cx, old_id, new_id.clone());
            let member = self.members.get_mut(&new_id).expect("the member has just received this id");
            member.join = Some(token);
            member.session_ends = None;
            if member.is_new {
                member.session_ends = Some(cx.now.tick.plus_ms(cx.config.new_member_join_timeout_ms));
            }
            let cause = RebalanceCause::of(RebalanceReason::Resubscribed, [&*member]);
            self.rebalance(cx, cause);
        }
    }

    /// Replaces the id of a static member without a rebalance. The instance keeps its assignment.
    /// The new member id is stored before the member receives it.
    fn replace_in_stable(
        &mut self,
        cx: &mut Cx<'_>,
        token: ReplyToken,
        old_id: &str,
        new_id: String,
        request: &JoinRequest,
    ) {
        let mut stored = self.snapshot(cx.now, |member| member.assignment.clone());
        for member in stored.members.iter_mut().filter(|member| member.member_id == old_id) {
            member.member_id.clone_from(&new_id);
        }
        let was_leader = self.is_leader(old_id);
        let mut reply = self.joined_reply(&new_id);
        if was_leader {
            stored.leader = Some(new_id.clone());
            // The leader must not compute an assignment, because no member would receive it in
            // Stable. A leader that does not support the skip flag receives the old leader id
            // instead, so it does not consider itself the leader.
            if request.supports_skip_assignment {
                reply.leader = new_id;
                reply.skip_assignment = true;
                reply.members = self.joined_members();
                for member in reply.members.iter_mut().filter(|member| member.member_id == old_id) {
                    member.member_id.clone_from(&reply.leader);
                }
            }
        }
        // The state does not change, so its timestamp is kept.
        stored.current_state_timestamp = self.state_since;
        cx.effects.records.push(GroupRecord::Group { group: self.id.to_string(), value: Some(stored) });
        cx.effects.join(token, reply);
    }

    /// Returns the subscribed topics of a member, the only part of its metadata whose change
    /// requires a rebalance. The remaining metadata (owned partitions, generation) changes with
    /// each restart of a process, and static membership exists to avoid a rebalance in that case.
    fn topics_of(&self, member_id: &str) -> Option<std::collections::BTreeSet<String>> {
        if self.protocol_type() != subscription::CONSUMER {
            return None;
        }
        subscription::topics(&self.members.get(member_id)?.metadata(self.protocol.as_deref()?))
    }

    /// Changes the id of a member from `old` to `new`. Requests that are parked under the old id
    /// are answered with FENCED_INSTANCE_ID.
    pub(super) fn rename_member(&mut self, cx: &mut Cx<'_>, old: &str, new: String) {
        self.release(cx, old, CoordinatorError::FencedInstanceId);
        if self.is_leader(old) {
            self.leader = Some(new.clone());
        }
        if let Some(member) = self.members.rename(old, new) {
            member.start_session(cx.now.tick);
        }
    }
}

/// Returns true for a dynamic member without an id whose request version requires it to join again
/// with one (KIP-394).
fn needs_id(request: &JoinRequest) -> bool {
    request.member_id.is_empty() && request.instance_id.is_none() && request.requires_known_member_id
}
