//! Members of a consumer group that use the classic protocol, as during a rolling upgrade.
//!
//! Such a member uses its member epoch as the generation, and is never the leader. A heartbeat
//! tells it to join again when its assignment should change. JoinGroup reconciles the assignment,
//! and SyncGroup delivers it. No request is parked.

use std::rc::Rc;

use bytes::Bytes;

use crate::error::CoordinatorError;
use crate::group::catalog::Catalog;
use crate::group::classic::Joining;
use crate::group::consumer::ConsumerGroup;
use crate::group::consumer::queries::named;
use crate::group::consumer::stored::ConsumerGroupMember;
use crate::group::effects::Cx;
use crate::group::event::RebalanceReason;
use crate::group::format::consumer::{ClassicProfile, ConsumerSubscription, MemberProfile, MemberState, PartitionSet};
use crate::group::request::{HeartbeatRequest, JoinReply, JoinRequest, LeavingMember, SyncReply, SyncRequest};
use crate::group::subscription::{self, ByTopic, ClassicSubscription};

impl ConsumerGroup {
    /// Handles JoinGroup.
    pub(crate) fn classic_join(&mut self, cx: &mut Cx<'_>, joining: Joining) {
        let Joining { token, fresh_id, request } = joining;
        let id = if request.member_id.is_empty() { &fresh_id } else { &request.member_id };
        let reply = self.try_decide(cx, |group, cx| group.admit_classic(cx, &Rc::from(id.as_str()), &request));
        let refused = |error| match error {
            CoordinatorError::MemberIdRequired => JoinReply::refused(id, error),
            _ => JoinReply::refused(&request.member_id, error),
        };
        cx.effects.join(token, reply.unwrap_or_else(refused));
    }

    fn admit_classic(
        &mut self,
        cx: &mut Cx<'_>,
        id: &Rc<str>,
        request: &JoinRequest,
    ) -> Result<JoinReply, CoordinatorError> {
        let before = self.check_classic_join(cx, id, request)?;
        let first = request.protocols.first().ok_or(CoordinatorError::InconsistentGroupProtocol)?;
        let subscription =
            ClassicSubscription::parse(&first.metadata).ok_or(CoordinatorError::InconsistentGroupProtocol)?;
        let owned = existing(&subscription.owned, cx.catalog);
        let replaces_consumer = before.as_ref().is_some_and(|before| !self.member(before).is_classic());
        if let Some(before) = &before {
            self.replace(before, id);
        }
        self.update_member(cx, id, classic_profile(request, subscription)).map_err(|refusal| refusal.error)?;
        self.reconcile(cx, id, Some(&owned));
        self.start_session(cx, id);
        self.deadlines.clear(id, RebalanceReason::NotRejoined);
        self.start_rebalance_timeout(cx, id, RebalanceReason::NotSynced);
        let generation = self.member(id).current().epoch;
        if let Some(before) = before.filter(|_| replaces_consumer) {
            self.downgrade(cx, &before);
        }
        Ok(JoinReply {
            error: None,
            generation,
            protocol_type: Some(subscription::CONSUMER.to_owned()),
            protocol_name: Some(first.name.clone()),
            leader: String::new(),
            skip_assignment: false,
            member_id: id.to_string(),
            members: Vec::new(),
        })
    }

    /// Checks that a member may join. Returns the static member that it replaces, if any.
    fn check_classic_join(
        &self,
        cx: &Cx<'_>,
        id: &str,
        request: &JoinRequest,
    ) -> Result<Option<Rc<str>>, CoordinatorError> {
        let has_id = !request.member_id.is_empty();
        let instance_id = request.instance_id.as_deref();
        let before = instance_id.filter(|_| !has_id).and_then(|instance_id| self.stored.instance(instance_id));
        if before.is_none() {
            self.check_size(cx, id).map_err(|refusal| refusal.error)?;
        }
        // The group can become a classic group again only with a protocol that all members support.
        let mut names = request.protocols.iter().map(|protocol| &protocol.name);
        if request.protocol_type != subscription::CONSUMER || !names.any(|name| self.all_support(name)) {
            return Err(CoordinatorError::InconsistentGroupProtocol);
        }
        if has_id && instance_id.is_some() {
            self.check_member(id, instance_id)?;
        }
        if self.stored.member(id).is_some_and(|member| !member.is_classic()) {
            return Err(CoordinatorError::UnknownMemberId);
        }
        if !has_id && instance_id.is_none() && request.requires_known_member_id {
            return Err(CoordinatorError::MemberIdRequired);
        }
        Ok(before.cloned())
    }

    /// Returns whether all classic members support the protocol with this name.
    pub(super) fn all_support(&self, name: &str) -> bool {
        let mut classic = self.stored.members().filter_map(|(_, member)| member.profile().classic.as_ref());
        classic.all(|classic| classic.protocols.iter().any(|protocol| protocol.name == name))
    }

    /// Checks that the request comes from a classic member that knows its epoch. Returns its id.
    fn check_classic(&self, id: &str, instance_id: Option<&str>, generation: i32) -> Result<Rc<str>, CoordinatorError> {
        self.check_member(id, instance_id)?;
        match self.member(id) {
            member if !member.is_classic() => Err(CoordinatorError::UnknownMemberId),
            member if member.current().epoch != generation => Err(CoordinatorError::IllegalGeneration),
            _ => Ok(Rc::from(id)),
        }
    }

    /// Handles SyncGroup.
    pub(crate) fn classic_sync(&mut self, cx: &Cx<'_>, request: SyncRequest) -> Result<SyncReply, CoordinatorError> {
        let id = self.check_classic(&request.member_id, request.instance_id.as_deref(), request.generation)?;
        let member = self.member(&id);
        let mut protocols = member.profile().classic.iter().flat_map(|classic| &classic.protocols);
        let protocol = protocols.find(|it| request.protocol_name.as_ref().is_none_or(|name| *name == it.name));
        let protocol = protocol.filter(|_| request.protocol_type.is_none_or(|name| name == subscription::CONSUMER));
        let protocol = protocol.ok_or(CoordinatorError::InconsistentGroupProtocol)?;
        // A member that revokes partitions keeps its epoch, and needs the reply to learn of them.
        let current = member.current();
        if current.epoch != self.stored.target_epoch().epoch && current.progress != MemberState::Revoking {
            return Err(CoordinatorError::RebalanceInProgress);
        }
        let reply = SyncReply {
            error: None,
            protocol_type: Some(subscription::CONSUMER.to_owned()),
            protocol_name: Some(protocol.name.clone()),
            assignment: classic_assignment(member, &protocol.metadata, cx.catalog),
            is_computed: true,
        };
        self.deadlines.clear(&id, RebalanceReason::NotSynced);
        self.start_session(cx, &id);
        Ok(reply)
    }

    /// Handles Heartbeat.
    pub(crate) fn classic_heartbeat(
        &mut self,
        cx: &mut Cx<'_>,
        request: &HeartbeatRequest,
    ) -> Result<(), CoordinatorError> {
        let id = self.check_classic(&request.member_id, request.instance_id.as_deref(), request.generation)?;
        self.start_session(cx, &id);
        let must_join = self.decide(cx, |group, cx| {
            group.update_target_soon(cx, false);
            group.can_proceed(group.member(&id))
        });
        if !must_join {
            self.deadlines.clear(&id, RebalanceReason::NotRejoined);
            return Ok(());
        }
        if !self.deadlines.has(&id, RebalanceReason::NotRejoined) {
            self.start_rebalance_timeout(cx, &id, RebalanceReason::NotRejoined);
        }
        Err(CoordinatorError::RebalanceInProgress)
    }

    /// Returns whether a join would take the member closer to its target assignment. A join may
    /// stop the member's consumption, so a member that waits joins once all of its partitions are
    /// free.
    fn can_proceed(&self, member: &ConsumerGroupMember) -> bool {
        let current = member.current();
        let is_ready = |partition| current.assigned.contains_key(partition) || !self.stored.is_owned(partition);
        current.epoch != self.stored.target_epoch().epoch
            || match current.progress {
                MemberState::Stable => false,
                MemberState::Revoking => true,
                MemberState::Waiting => member.target().iter().all(is_ready),
            }
    }

    /// Handles LeaveGroup. Administrators also remove members of the consumer protocol with it.
    pub(crate) fn classic_leave(
        &mut self,
        cx: &mut Cx<'_>,
        leaving: Vec<LeavingMember>,
    ) -> Vec<(LeavingMember, Option<CoordinatorError>)> {
        let find = |LeavingMember { member_id, instance_id }: &LeavingMember| match instance_id {
            Some(instance) if member_id.is_empty() => {
                self.stored.instance(instance).cloned().ok_or(CoordinatorError::UnknownMemberId)
            }
            _ => self.check_member(member_id, instance_id.as_deref()).map(|()| Rc::from(member_id.as_str())),
        };
        let found: Vec<Result<Rc<str>, CoordinatorError>> = leaving.iter().map(find).collect();
        let mut ids: Vec<Rc<str>> = found.iter().flatten().cloned().collect();
        ids.sort();
        ids.dedup();
        self.decide(cx, |group, cx| group.remove_members(cx, &ids, RebalanceReason::Left));
        leaving.into_iter().zip(found.into_iter().map(Result::err)).collect()
    }
}

/// Returns the profile of the member that sent this join.
pub(super) fn classic_profile(request: &JoinRequest, subscription: ClassicSubscription) -> MemberProfile {
    let (session_timeout_ms, rebalance_timeout_ms) = (request.session_timeout_ms, request.rebalance_timeout_ms);
    MemberProfile {
        instance_id: request.instance_id.clone(),
        rack_id: subscription.rack,
        client_id: request.client_id.clone(),
        client_host: request.client_host.clone(),
        subscription: Rc::new(ConsumerSubscription { names: subscription.topics, ..ConsumerSubscription::default() }),
        rebalance_timeout_ms: if rebalance_timeout_ms < 0 { session_timeout_ms } else { rebalance_timeout_ms },
        assignor: None,
        classic: Some(ClassicProfile { session_timeout_ms, protocols: request.protocols.clone() }),
    }
}

/// Encodes the member's current assignment for a client that has sent `metadata`.
pub(super) fn classic_assignment(member: &ConsumerGroupMember, metadata: &[u8], catalog: &dyn Catalog) -> Bytes {
    let topics = named(member.current().assigned.keys(), catalog).into_iter();
    subscription::encode_assignment(metadata, &topics.map(|topic| (topic.name, topic.partitions)).collect())
}

/// Returns the partitions in `topics` that exist in the catalog.
pub(super) fn existing(topics: &ByTopic, catalog: &dyn Catalog) -> PartitionSet {
    let known = topics.iter().filter_map(|(name, partitions)| Some((catalog.topic(name)?, partitions)));
    known.flat_map(|(topic, partitions)| partitions.iter().filter_map(move |it| topic.partition(*it))).collect()
}
