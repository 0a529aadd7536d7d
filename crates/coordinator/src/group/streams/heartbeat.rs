//! StreamsGroupHeartbeat: admits members, fences those with an old epoch, and moves each member
//! towards its target assignment.

use std::mem::take;
use std::rc::Rc;
use std::sync::Arc;

use crate::error::CoordinatorError;
use crate::group::effects::Cx;
use crate::group::event::{EventKind, RebalanceReason};
use crate::group::format::consumer::MemberState;
use crate::group::format::streams::{CurrentTasks, HeldTasks, StreamsRecord, roles};
use crate::group::request::GroupState;
use crate::group::request::consumer::{AWAY_EPOCH, GroupRefusal, JOIN_EPOCH, LEAVE_EPOCH};
use crate::group::request::streams::{StreamsHeartbeat, StreamsHeartbeatReply, StreamsProfile};
use crate::group::streams::layout::TaskLayout;
use crate::group::streams::target::TOO_LARGE;
use crate::group::streams::{StreamsGroup, reconcile};
use crate::group::tasks::TaskRoles;
use crate::group::topology::GroupTopology;

type StreamsResult = Result<StreamsHeartbeatReply, GroupRefusal>;

impl StreamsGroup {
    /// Handles a heartbeat that has passed [`StreamsHeartbeat::check`].
    pub(crate) fn heartbeat(&mut self, cx: &mut Cx<'_>, request: StreamsHeartbeat) -> StreamsResult {
        let id: Rc<str> = Rc::from(request.member_id.as_str());
        self.decide(cx, |group, cx| {
            let result = match request.member_epoch {
                LEAVE_EPOCH | AWAY_EPOCH => group.leave(cx, &id, &request),
                _ => group.join_or_continue(cx, &id, request),
            };
            result.inspect_err(|_| group.draft.records.clear())
        })
    }

    /// Handles the heartbeat of a member that joins or remains.
    fn join_or_continue(&mut self, cx: &mut Cx<'_>, id: &Rc<str>, mut request: StreamsHeartbeat) -> StreamsResult {
        let was_empty = self.members_count() == 0;
        self.end_obeyed_shutdown();
        match &request.topology {
            Some(topology) => {
                self.admit(cx, id, request.instance_id.as_deref())?;
                self.adopt_topology(topology)?;
            }
            None => self.check_epoch(&request)?,
        }
        let is_new = self.stored.member(id).is_none();
        self.update_profile(id, &mut request);
        let layout = self.layout(cx.catalog);
        self.check_owned(&layout, &request)?;
        if !self.has_space(0) || (is_new && !self.assignment_fits(cx, &layout)) {
            return Err(GroupRefusal::new(CoordinatorError::GroupMaxSizeReached, TOO_LARGE));
        }

        // The request is accepted, so the state that no record restores may change from here on.
        if is_new {
            self.event(cx, EventKind::Rebalance(self.cause(RebalanceReason::Joined, id, 1)));
        }
        if was_empty {
            self.start_delay(cx);
        }
        if request.task_offsets.is_some() || request.task_end_offsets.is_some() {
            let space = self.draft.bytes_max.saturating_sub(self.bytes() + self.unassigned_bytes(cx, &layout));
            self.reports.update(id, request.task_offsets.take(), request.task_end_offsets.take(), space);
        }
        self.note_shutdown(id, &request);
        self.start_session(cx, id);
        self.update_target(cx);
        let has_changed = self.reconcile(cx, id, request.owned.as_ref());
        Ok(self.reply(cx, &layout, &request, has_changed))
    }

    /// Checks that a member may join. A static member takes the place of its predecessor.
    fn admit(&mut self, cx: &Cx<'_>, id: &Rc<str>, instance_id: Option<&str>) -> Result<(), GroupRefusal> {
        let max = cx.config.streams_max_size;
        match instance_id.and_then(|instance_id| self.stored.instance(instance_id)).cloned() {
            Some(before) if before != *id => self.replace(&before, id),
            None if self.stored.member(id).is_none() && self.members_count() >= max => {
                let message = format!("the group has {max} members, the limit of group.streams.max.size");
                Err(GroupRefusal::new(CoordinatorError::GroupMaxSizeReached, message))
            }
            _ => Ok(()),
        }
    }

    /// Passes the profile and the tasks of a static member on to its next member id.
    fn replace(&mut self, before: &Rc<str>, id: &Rc<str>) -> Result<(), GroupRefusal> {
        let member = self.member(before);
        if member.current().epoch != AWAY_EPOCH {
            let message = "the member with the same group.instance.id has not left the group";
            return Err(GroupRefusal::new(CoordinatorError::UnreleasedInstanceId, message));
        }
        let (profile, target) =
            (member.profile().clone(), member.has_target().then(|| Rc::new(member.target().clone())));
        let current = CurrentTasks { epoch: JOIN_EPOCH, previous_epoch: JOIN_EPOCH, ..member.current().clone() };
        self.remove_member(before);
        self.write(StreamsRecord::Profile(id.clone(), Some(Box::new(profile))));
        self.write(StreamsRecord::Target(id.clone(), target));
        self.write(StreamsRecord::Current(id.clone(), Some(current)));
        Ok(())
    }

    /// Stores the topology of the first member. As in Kafka, later members need the same topology
    /// or one with an older epoch.
    fn adopt_topology(&mut self, topology: &Arc<GroupTopology>) -> Result<(), GroupRefusal> {
        if !self.stored.has_topology() {
            self.write(StreamsRecord::Topology(Some(topology.clone())));
        }
        if topology.epoch() < self.stored.topology().epoch() || topology == self.stored.topology() {
            return Ok(());
        }
        let message = "the group has another topology, and keeps it until it is deleted or becomes a classic group";
        Err(GroupRefusal::new(CoordinatorError::InvalidRequest, message))
    }

    /// Checks that the member exists and, if the request has an instance id, that it is the current
    /// member with this instance id.
    fn check_member(&self, request: &StreamsHeartbeat) -> Result<(), CoordinatorError> {
        match (self.stored.member(&request.member_id), &request.instance_id) {
            (Some(_), None) => Ok(()),
            (Some(member), instance_id) if member.profile().instance_id == *instance_id => Ok(()),
            (_, Some(taken)) if self.stored.instance(taken).is_some() => Err(CoordinatorError::FencedInstanceId),
            _ => Err(CoordinatorError::UnknownMemberId),
        }
    }

    /// Checks that the member knows its epoch. It may still have the previous one if a reply was
    /// lost, as long as it runs no task that it had to give up.
    fn check_epoch(&self, request: &StreamsHeartbeat) -> Result<(), GroupRefusal> {
        self.check_member(request)?;
        if !self.stored.has_topology() {
            let message = "the record with the topology is lost; the member must rejoin";
            return Err(GroupRefusal::new(CoordinatorError::FencedMemberEpoch, message));
        }
        let current = self.member(&request.member_id).current();
        let (epoch, told) = (current.epoch, request.member_epoch);
        // The lost reply may have changed the role of a task.
        let are_its_own = |owned: &TaskRoles| owned.iter().all(|(task, role)| reconcile::may_run(current, task, *role));
        let has_lost_reply = told == current.previous_epoch && epoch != AWAY_EPOCH;
        if told == epoch || (has_lost_reply && request.owned.as_ref().is_some_and(are_its_own)) {
            return Ok(());
        }
        let message = format!("the member's epoch is {epoch}, not {told}; it must give up its tasks and rejoin");
        Err(GroupRefusal::new(CoordinatorError::FencedMemberEpoch, message))
    }

    /// Checks that the tasks which a member reports exist. Its own tasks are always accepted,
    /// because their topic may have been created again with fewer partitions.
    fn check_owned(&self, layout: &TaskLayout, request: &StreamsHeartbeat) -> Result<(), GroupRefusal> {
        let current = self.member(&request.member_id).current();
        let mut owned = request.owned.iter().filter(|_| layout.is_ready()).flatten();
        match owned.find(|(task, role)| !layout.has_task(task) && !reconcile::may_run(current, task, **role)) {
            None => Ok(()),
            Some((task, _)) => {
                let message = format!("subtopology {:?} has no task {}", task.subtopology, task.partition);
                Err(GroupRefusal::new(CoordinatorError::InvalidRequest, message))
            }
        }
    }

    /// Stores the member's profile with the fields of the request, if that changes it.
    fn update_profile(&mut self, id: &Rc<str>, request: &mut StreamsHeartbeat) {
        let (member, joins) = (self.stored.member(id), request.member_epoch == JOIN_EPOCH);
        let before = member.map(|it| it.profile().clone()).unwrap_or_default();
        let profile = StreamsProfile {
            instance_id: request.instance_id.take().or(before.instance_id),
            rack_id: request.rack_id.take().or(before.rack_id),
            client_id: take(&mut request.client_id),
            client_host: take(&mut request.client_host),
            rebalance_timeout_ms: request.rebalance_timeout_ms.unwrap_or(before.rebalance_timeout_ms),
            topology_epoch: request.topology.as_ref().map_or(before.topology_epoch, |topology| topology.epoch()),
            process_id: request.process_id.take().unwrap_or(before.process_id),
            endpoint: request.endpoint.take().or(before.endpoint.filter(|_| !joins)),
            client_tags: request.client_tags.take().unwrap_or(before.client_tags),
        };
        if member.is_some_and(|it| *it.profile() == profile) {
            return;
        }
        // Other members of the new process may have the same tasks, so they are granted anew.
        if joins && member.is_some_and(|it| it.profile().process_id != profile.process_id) {
            self.write(StreamsRecord::Current(id.clone(), Some(CurrentTasks::default())));
        }
        self.write(StreamsRecord::Profile(id.clone(), Some(Box::new(profile))));
    }

    /// Moves a member towards its target assignment. Returns whether its tasks have changed.
    fn reconcile(&mut self, cx: &mut Cx<'_>, id: &Rc<str>, owned: Option<&TaskRoles>) -> bool {
        let member = self.member(id);
        let Some(next) = reconcile::next(&self.stored, member, owned) else { return false };
        let (has_changed, generation) = (!member.current().assigns(&roles(&next.assigned)), next.epoch);
        self.write(StreamsRecord::Current(id.clone(), Some(next)));
        if self.state() == GroupState::Stable {
            self.event(cx, EventKind::Stable { generation });
        }
        has_changed
    }

    fn note_shutdown(&mut self, id: &Rc<str>, request: &StreamsHeartbeat) {
        if request.requests_shutdown {
            self.shutdown_by.get_or_insert_with(|| id.clone());
        }
    }

    fn leave(&mut self, cx: &mut Cx<'_>, id: &Rc<str>, request: &StreamsHeartbeat) -> StreamsResult {
        self.check_member(request)?;
        self.note_shutdown(id, request);
        if request.member_epoch == AWAY_EPOCH {
            self.write(StreamsRecord::Current(id.clone(), Some(for_successor(self.member(id).current()))));
            self.start_session(cx, id);
        } else {
            self.remove_members(cx, std::slice::from_ref(id), RebalanceReason::Left);
        }
        Ok(StreamsHeartbeatReply { member_epoch: request.member_epoch, ..Default::default() })
    }
}

/// Returns the assignment that a static member leaves to its successor: nothing is being revoked,
/// and all tasks count as assigned at epoch 0.
fn for_successor(current: &CurrentTasks) -> CurrentTasks {
    let assigned = current.assigned.iter().map(|(task, (role, _))| (task.clone(), (*role, JOIN_EPOCH))).collect();
    CurrentTasks { epoch: AWAY_EPOCH, progress: MemberState::Stable, assigned, revoking: HeldTasks::new(), ..*current }
}
