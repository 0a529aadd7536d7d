//! ConsumerGroupHeartbeat: admits members, fences those with an old epoch, and tells each member
//! its partitions.

use std::rc::Rc;

use ailurus_security::Principal;

use crate::codec::string_fits;
use crate::error::CoordinatorError;
use crate::group::classic::ClassicGroup;
use crate::group::config::{GroupCoordinatorConfig, admits_subscription};
use crate::group::consumer::ConsumerGroup;
use crate::group::effects::Cx;
use crate::group::event::{EventKind, RebalanceReason};
use crate::group::format::consumer::{
    ConsumerRecord, ConsumerSubscription, CurrentAssignment, MemberProfile, MemberState, PartitionEpochs, by_topic,
};
use crate::group::request::consumer::{
    AWAY_EPOCH, ConsumerHeartbeat, ConsumerHeartbeatReply, GroupRefusal, JOIN_EPOCH, LEAVE_EPOCH,
};
use crate::pattern::RegexPattern;

type HeartbeatResult = Result<ConsumerHeartbeatReply, GroupRefusal>;

impl ConsumerHeartbeat {
    /// Checks the request as far as that is possible without its group.
    pub(crate) fn check(&self, config: &GroupCoordinatorConfig) -> Result<(), GroupRefusal> {
        let joins = self.member_epoch == JOIN_EPOCH;
        let optional = [&self.instance_id, &self.rack_id, &self.regex].into_iter().flatten();
        let names = || self.topics.iter().flatten();
        let ids = [&self.group_id, &self.member_id, &self.client_id, &self.client_host];
        let problems = [
            (self.group_id.trim().is_empty(), "the group id is empty"),
            (self.member_id.trim().is_empty(), "the member id is empty"),
            (self.instance_id.as_ref().is_some_and(|id| id.trim().is_empty()), "the instance id is empty"),
            (self.member_epoch < AWAY_EPOCH, "the member epoch is below -2"),
            (joins && self.rebalance_timeout_ms.is_none(), "a member that joins needs a rebalance timeout"),
            (joins && self.topics.is_none() && self.regex.is_none(), "a member that joins needs a subscription"),
            (
                joins && self.owned.as_ref().is_none_or(|owned| !owned.is_empty()),
                "a member that joins must send an empty list of partitions",
            ),
            (!ids.into_iter().chain(optional).chain(names()).all(|it| string_fits(it)), "a string is too long"),
            (self.principal.as_ref().is_some_and(|it| !string_fits(it.as_str())), "the principal is too long"),
            (
                !admits_subscription(names().map(String::len).sum(), config.member_bytes_max),
                "the subscription is too large for group.max.member.bytes",
            ),
        ];
        if let Some((_, problem)) = problems.into_iter().find(|(applies, _)| *applies) {
            return Err(GroupRefusal::new(CoordinatorError::InvalidRequest, problem));
        }
        let offered = || config.assignors.iter().map(|assignor| assignor.name());
        if self.assignor.as_ref().is_some_and(|wanted| offered().all(|name| name != wanted)) {
            let message = format!("the broker has these assignors: {}", Vec::from_iter(offered()).join(", "));
            return Err(GroupRefusal::new(CoordinatorError::UnsupportedAssignor, message));
        }
        Ok(())
    }

    /// Returns true if the member repeats all fields, as it does after an error.
    fn is_full(&self) -> bool {
        self.rebalance_timeout_ms.is_some() && self.owned.is_some() && (self.topics.is_some() || self.regex.is_some())
    }
}

impl ConsumerGroup {
    /// Handles a heartbeat that has passed [`ConsumerHeartbeat::check`].
    pub(crate) fn heartbeat(&mut self, cx: &mut Cx<'_>, request: ConsumerHeartbeat) -> HeartbeatResult {
        self.try_decide(cx, |group, cx| match request.member_epoch {
            LEAVE_EPOCH | AWAY_EPOCH => group.leave(cx, &request),
            _ => group.join_or_continue(cx, request),
        })
    }

    /// Handles the join of the first member with the consumer protocol. The group takes the place
    /// of `classic`, including its members.
    pub(crate) fn upgrade_and_join(
        &mut self,
        cx: &mut Cx<'_>,
        classic: &ClassicGroup,
        request: ConsumerHeartbeat,
    ) -> HeartbeatResult {
        self.try_decide(cx, |group, cx| {
            group.upgrade(cx, classic)?;
            group.join_or_continue(cx, request)
        })
    }

    /// Handles the heartbeat of a member that joins or remains.
    fn join_or_continue(&mut self, cx: &mut Cx<'_>, mut request: ConsumerHeartbeat) -> HeartbeatResult {
        let id: Rc<str> = Rc::from(request.member_id.as_str());
        if request.member_epoch == JOIN_EPOCH {
            self.admit(cx, &id, request.instance_id.as_deref())?;
        } else {
            self.check_epoch(&request)?;
        }
        let is_full = request.is_full();
        let profile = self.changed_profile(cx.config, &mut request)?;
        self.update_member(cx, &id, profile)?;
        let has_changed = self.reconcile(cx, &id, request.owned.as_ref());
        // After a failed append, a group may have members and no assignment. A client would send
        // this epoch back, and get a fatal error for an incomplete join.
        if self.member(&id).current().epoch == JOIN_EPOCH {
            return Err(GroupRefusal::new(
                CoordinatorError::CoordinatorNotAvailable,
                "the group has no assignment yet",
            ));
        }
        self.start_session(cx, &id);
        let current = self.member(&id).current();
        // A member whose last reply was lost has the previous epoch, or sends a full request.
        let must_tell = has_changed || is_full || request.member_epoch != current.epoch;
        Ok(ConsumerHeartbeatReply {
            member_epoch: current.epoch,
            heartbeat_interval_ms: cx.catalog.group_config(&self.id).consumer_heartbeat_interval_ms,
            assignment: must_tell.then(|| by_topic(current.assigned.keys().copied())),
        })
    }

    /// Checks that a member may join. A static member takes the place of its predecessor.
    fn admit(&mut self, cx: &Cx<'_>, id: &Rc<str>, instance_id: Option<&str>) -> Result<(), GroupRefusal> {
        let Some(before) = instance_id.and_then(|instance_id| self.stored.instance(instance_id)).cloned() else {
            return self.check_size(cx, id);
        };
        if before == *id {
            return Ok(());
        }
        // A classic static member sends no leave request, so it can be replaced at any time.
        let member = self.member(&before);
        if member.current().epoch != AWAY_EPOCH && !member.is_classic() {
            let message = "the member with the same group.instance.id has not left the group";
            return Err(GroupRefusal::new(CoordinatorError::UnreleasedInstanceId, message));
        }
        self.replace(&before, id);
        Ok(())
    }

    /// Checks that the member exists or that the group has space for another one.
    pub(super) fn check_size(&self, cx: &Cx<'_>, id: &str) -> Result<(), GroupRefusal> {
        let max = cx.config.consumer_max_size;
        if self.stored.member(id).is_none() && self.members_count() >= max {
            let message = format!("the group has {max} members, the limit of group.consumer.max.size");
            return Err(GroupRefusal::new(CoordinatorError::GroupMaxSizeReached, message));
        }
        Ok(())
    }

    /// Passes the profile and the partitions of a static member on to its next member id.
    pub(super) fn replace(&mut self, before: &Rc<str>, id: &Rc<str>) {
        let member = self.member(before);
        let (profile, target) = (member.profile().clone(), member.has_target().then(|| member.target().clone()));
        let current =
            CurrentAssignment { epoch: JOIN_EPOCH, previous_epoch: JOIN_EPOCH, ..for_successor(member.current()) };
        self.remove_member(before);
        self.write(ConsumerRecord::Profile(id.clone(), Some(profile)));
        self.write(ConsumerRecord::Target(id.clone(), target));
        self.write(ConsumerRecord::Current(id.clone(), Some(current)));
    }

    /// Checks that the member exists and, if `instance_id` is given, that it is the current member
    /// with this instance id.
    pub(super) fn check_member(&self, id: &str, instance_id: Option<&str>) -> Result<(), CoordinatorError> {
        if let Some(instance_id) = instance_id
            && **self.stored.instance(instance_id).ok_or(CoordinatorError::UnknownMemberId)? != *id
        {
            return Err(CoordinatorError::FencedInstanceId);
        }
        self.stored.member(id).map(|_| ()).ok_or(CoordinatorError::UnknownMemberId)
    }

    /// Checks that the member knows its epoch. It may still have the previous one if a reply was
    /// lost, as long as it owns no partition that it had to give up.
    fn check_epoch(&self, request: &ConsumerHeartbeat) -> Result<(), GroupRefusal> {
        self.check_member(&request.member_id, request.instance_id.as_deref())?;
        let member = self.member(&request.member_id);
        if member.is_classic() {
            return Err(CoordinatorError::UnknownMemberId.into());
        }
        let (CurrentAssignment { epoch, previous_epoch, assigned, revoking, .. }, told) =
            (member.current(), request.member_epoch);
        let is_its_own = |partition| assigned.contains_key(partition) || revoking.contains_key(partition);
        let owns_no_more = || request.owned.as_ref().is_some_and(|owned| owned.iter().all(is_its_own));
        if told == *epoch || (told == *previous_epoch && *epoch != AWAY_EPOCH && owns_no_more()) {
            return Ok(());
        }
        let message = format!("the member's epoch is {epoch}, not {told}; it must give up its partitions and rejoin");
        Err(GroupRefusal::new(CoordinatorError::FencedMemberEpoch, message))
    }

    /// Returns the member's profile with the fields of the request.
    fn changed_profile(
        &self,
        config: &GroupCoordinatorConfig,
        request: &mut ConsumerHeartbeat,
    ) -> Result<MemberProfile, GroupRefusal> {
        let before = self.stored.member(&request.member_id).map(|it| it.profile().clone()).unwrap_or_default();
        // A member that joins may be another process, which inherits nothing but its identity.
        let before = match request.member_epoch {
            JOIN_EPOCH => MemberProfile { instance_id: before.instance_id, ..MemberProfile::default() },
            _ => before,
        };
        let mut subscription = before.subscription;
        if request.topics.is_some() || request.regex.is_some() {
            let names = request.topics.take().unwrap_or_else(|| subscription.names.clone());
            let regex = request.regex.take().or_else(|| subscription.regex.clone()).filter(|it| !it.is_empty());
            if let Some(regex) = regex.as_ref().filter(|regex| !self.stored.matches().contains_key(*regex)) {
                RegexPattern::compile(regex, config.regex_bytes_max)
                    .map_err(|why| GroupRefusal::new(CoordinatorError::InvalidRegularExpression, why))?;
            }
            subscription = Rc::new(ConsumerSubscription { names, regex, principal: None });
        }
        // An authorizer may have been switched on since the member subscribed.
        let principal = request.principal.as_ref().filter(|_| subscription.regex.is_some()).map(Principal::as_str);
        if subscription.principal.as_deref() != principal {
            Rc::make_mut(&mut subscription).principal = principal.map(str::to_owned);
        }
        Ok(MemberProfile {
            instance_id: request.instance_id.take().or(before.instance_id),
            rack_id: request.rack_id.take().or(before.rack_id).filter(|rack| !rack.is_empty()),
            client_id: std::mem::take(&mut request.client_id),
            client_host: std::mem::take(&mut request.client_host),
            subscription,
            rebalance_timeout_ms: request.rebalance_timeout_ms.unwrap_or(before.rebalance_timeout_ms),
            assignor: request.assignor.take().or(before.assignor),
            classic: None,
        })
    }

    /// Stores the profile of a member if it has changed, and updates the target assignment. Only a
    /// member whose profile grows, or who changes the demand, is refused for lack of memory.
    pub(super) fn update_member(
        &mut self,
        cx: &mut Cx<'_>,
        id: &Rc<str>,
        profile: MemberProfile,
    ) -> Result<(), GroupRefusal> {
        let before = self.stored.member(id).map(|member| member.profile());
        let why = match before {
            None => Some(RebalanceReason::Joined),
            Some(before) => (before.subscription != profile.subscription).then_some(RebalanceReason::Resubscribed),
        };
        // Only an assignment shows whether a further subscription exceeds a limit.
        let adds_subscription = why.is_some() && !self.stored.has_subscription(&profile.subscription);
        if before != Some(&profile) {
            self.write(ConsumerRecord::Profile(id.clone(), Some(profile)));
        }
        if let Some(why) = why {
            self.event(cx, EventKind::Rebalance(self.cause(why, id, 1)));
        }
        let profile_fits = self.has_space(0);
        let mut update = || match adds_subscription {
            true => self.update_target(cx),
            false => self.update_target_soon(cx, why.is_some()),
        };
        if profile_fits && (update() || why.is_none()) {
            return Ok(());
        }
        Err(GroupRefusal::new(
            CoordinatorError::GroupMaxSizeReached,
            "the broker's memory for groups is used up, or the group exceeds group.consumer.max.subscribed.topics",
        ))
    }

    fn leave(&mut self, cx: &mut Cx<'_>, request: &ConsumerHeartbeat) -> HeartbeatResult {
        self.check_member(&request.member_id, request.instance_id.as_deref())?;
        let id: Rc<str> = Rc::from(request.member_id.as_str());
        // franz-go does not repeat its instance id in this request.
        if request.member_epoch == AWAY_EPOCH && self.member(&id).profile().instance_id.is_some() {
            let away = CurrentAssignment { epoch: AWAY_EPOCH, ..for_successor(self.member(&id).current()) };
            self.write(ConsumerRecord::Current(id.clone(), Some(away)));
            self.start_session(cx, &id);
        } else {
            self.remove_members(cx, &[id], RebalanceReason::Left);
        }
        Ok(ConsumerHeartbeatReply { member_epoch: request.member_epoch, heartbeat_interval_ms: 0, assignment: None })
    }
}

/// Returns the assignment that a static member leaves to its successor: nothing is being revoked,
/// and all partitions count as assigned at epoch 0.
fn for_successor(current: &CurrentAssignment) -> CurrentAssignment {
    let assigned = current.assigned.keys().map(|partition| (*partition, JOIN_EPOCH)).collect();
    CurrentAssignment { progress: MemberState::Stable, assigned, revoking: PartitionEpochs::new(), ..*current }
}
