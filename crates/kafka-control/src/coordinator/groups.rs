//! Handles the requests of classic consumer groups: join, sync, heartbeat, leave, describe, list
//! and delete.
//!
//! This module only translates. A request that must wait (a join for the other members, a sync for
//! the leader's assignment) waits at the shard that owns the group. The connection reads its next
//! request meanwhile.

use ailurus_coordinator::{
    CoordinatorError, DescribedMember, GroupSummary, HeartbeatRequest, JoinProtocol, JoinRequest, LeaveRequest,
    LeavingMember, ListFilter, SyncRequest,
};
use ailurus_rt as rt;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_wire::{ErrorCode, Str};
use ailurus_wire::{delete_groups, describe_groups, heartbeat, join_group, leave_group, list_groups, sync_group};
use bytes::Bytes;

use ailurus_kafka::errors;
use ailurus_kafka::request::duplicates::once;
use ailurus_kafka::request::{RequestContext, enqueued};

/// Copies bytes, so that they do not keep the request's frame in memory.
fn owned(bytes: &Bytes) -> Bytes {
    Bytes::copy_from_slice(bytes)
}

fn text(text: &Str) -> String {
    text.to_string()
}

fn maybe(text: &Option<Str>) -> Option<String> {
    text.as_ref().map(Str::to_string)
}

pub(crate) async fn join_group(
    request: &mut RequestContext,
    body: join_group::JoinGroupRequest,
) -> join_group::JoinGroupResponse {
    let version = request.version();
    // Before version 7, an empty name stands for "no protocol".
    let no_name = (version < 7).then(Str::new);
    if let Err(error_code) = request.check_group(Operation::Read, &body.group_id) {
        return join_group::JoinGroupResponse { error_code, protocol_name: no_name, ..Default::default() };
    }
    let protocol = |protocol: &join_group::JoinGroupRequestProtocol| JoinProtocol {
        name: text(&protocol.name),
        metadata: owned(&protocol.metadata),
    };
    let join = JoinRequest {
        group_id: text(&body.group_id),
        member_id: text(&body.member_id),
        instance_id: maybe(&body.group_instance_id),
        client_id: request.client_id().to_string(),
        client_host: format!("/{}", request.client_host()),
        session_timeout_ms: body.session_timeout_ms,
        rebalance_timeout_ms: body.rebalance_timeout_ms,
        protocol_type: text(&body.protocol_type),
        protocols: body.protocols.iter().map(protocol).collect(),
        requires_known_member_id: version >= 4,
        supports_skip_assignment: version >= 9,
    };
    drop(body);
    request.let_go_of_frame();
    let groups = request.groups();
    let group = rt::log_excerpt(&join.group_id).to_owned();
    let reply = enqueued(request, groups.join(join)).await;
    if let Some(why) = reply.error.and_then(why_refused) {
        request.log_refusal(format!("cannot join group {group}: {why}"));
    }
    let member = |member: ailurus_coordinator::JoinedMember| join_group::JoinGroupResponseMember {
        member_id: member.member_id.into(),
        group_instance_id: member.instance_id.map(Into::into),
        metadata: member.metadata,
    };
    join_group::JoinGroupResponse {
        error_code: errors::of_group(reply.error),
        generation_id: reply.generation,
        protocol_type: reply.protocol_type.map(Into::into),
        protocol_name: reply.protocol_name.map(Into::into).or(no_name),
        leader: reply.leader.into(),
        skip_assignment: reply.skip_assignment && version >= 9,
        member_id: reply.member_id.into(),
        members: reply.members.into_iter().map(member).collect(),
        ..Default::default()
    }
}

/// Returns the reason why a client cannot become a member, if trying again will not help. Other
/// errors are a normal part of joining.
fn why_refused(error: CoordinatorError) -> Option<&'static str> {
    match error {
        CoordinatorError::GroupMaxSizeReached => {
            Some("the group is full, or the memory for members of groups is used up")
        }
        CoordinatorError::InconsistentGroupProtocol => Some("it shares no assignment strategy with the other members"),
        CoordinatorError::InvalidSessionTimeout => {
            Some("its session timeout is not within group.min.session.timeout.ms and group.max.session.timeout.ms")
        }
        CoordinatorError::FencedInstanceId => Some("another member uses the same group.instance.id"),
        _ => None,
    }
}

pub(crate) async fn sync_group(
    request: &mut RequestContext,
    body: sync_group::SyncGroupRequest,
) -> sync_group::SyncGroupResponse {
    if let Err(error_code) = request.check_group(Operation::Read, &body.group_id) {
        return sync_group::SyncGroupResponse { error_code, ..Default::default() };
    }
    let assignment = |assignment: &sync_group::SyncGroupRequestAssignment| {
        (text(&assignment.member_id), owned(&assignment.assignment))
    };
    let sync = SyncRequest {
        group_id: text(&body.group_id),
        generation: body.generation_id,
        member_id: text(&body.member_id),
        instance_id: maybe(&body.group_instance_id),
        protocol_type: maybe(&body.protocol_type),
        protocol_name: maybe(&body.protocol_name),
        assignments: body.assignments.iter().map(assignment).collect(),
    };
    drop(body);
    request.let_go_of_frame();
    let groups = request.groups();
    let mut reply = enqueued(request, groups.sync(sync)).await;
    // The subscription of a classic member is not checked, so it must not find out which of its
    // topics exist.
    if request.has_authorizer() {
        reply.retain_computed(|topic| request.may_see(ResourceType::Topic, topic));
    }
    sync_group::SyncGroupResponse {
        error_code: errors::of_group(reply.error),
        protocol_type: reply.protocol_type.map(Into::into),
        protocol_name: reply.protocol_name.map(Into::into),
        assignment: reply.assignment,
        ..Default::default()
    }
}

pub(crate) async fn heartbeat(
    request: &mut RequestContext,
    body: heartbeat::HeartbeatRequest,
) -> heartbeat::HeartbeatResponse {
    if let Err(error_code) = request.check_group(Operation::Read, &body.group_id) {
        return heartbeat::HeartbeatResponse { error_code, ..Default::default() };
    }
    let beat = HeartbeatRequest {
        group_id: text(&body.group_id),
        generation: body.generation_id,
        member_id: text(&body.member_id),
        instance_id: maybe(&body.group_instance_id),
    };
    let result = request.groups().heartbeat(beat).await;
    heartbeat::HeartbeatResponse { error_code: errors::of_group(result.err()), ..Default::default() }
}

pub(crate) async fn leave_group(
    request: &mut RequestContext,
    body: leave_group::LeaveGroupRequest,
) -> leave_group::LeaveGroupResponse {
    if let Err(error_code) = request.check_group(Operation::Read, &body.group_id) {
        return leave_group::LeaveGroupResponse { error_code, ..Default::default() };
    }
    let one_by_id = request.version() < 3;
    let leaving = |member: &leave_group::MemberIdentity| LeavingMember {
        member_id: text(&member.member_id),
        instance_id: maybe(&member.group_instance_id),
    };
    let members = match one_by_id {
        true => vec![LeavingMember { member_id: text(&body.member_id), instance_id: None }],
        false => body.members.iter().map(leaving).collect(),
    };
    let reply = request.groups().leave(LeaveRequest { group_id: text(&body.group_id), members }).await;
    if one_by_id {
        let error = reply.error.or_else(|| reply.members.first().and_then(|(_, error)| *error));
        return leave_group::LeaveGroupResponse { error_code: errors::of_group(error), ..Default::default() };
    }
    let member = |(member, error): (LeavingMember, Option<CoordinatorError>)| leave_group::MemberResponse {
        member_id: member.member_id.into(),
        group_instance_id: member.instance_id.map(Into::into),
        error_code: errors::of_group(error),
    };
    leave_group::LeaveGroupResponse {
        error_code: errors::of_group(reply.error),
        members: reply.members.into_iter().map(member).collect(),
        ..Default::default()
    }
}

pub(crate) async fn describe_groups(
    request: &mut RequestContext,
    body: describe_groups::DescribeGroupsRequest,
) -> describe_groups::DescribeGroupsResponse {
    let mut ids = once(body.groups, Str::clone);
    let denied = request.take_denied(Operation::Describe, ResourceType::Group, &mut ids, Str::as_str);
    let described = request.groups().describe(ids.iter().map(text).collect()).await;
    let described = described.into_iter().map(|it| described_group(request, it, body.include_authorized_operations));
    let error_code = ErrorCode::GroupAuthorizationFailed;
    let denied = denied.into_iter().map(|group_id| describe_groups::DescribedGroup {
        error_code,
        group_id,
        ..Default::default()
    });
    describe_groups::DescribeGroupsResponse { groups: described.chain(denied).collect(), ..Default::default() }
}

fn described_group(
    request: &RequestContext,
    mut group: GroupSummary,
    with_operations: bool,
) -> describe_groups::DescribedGroup {
    let version = request.version();
    if request.has_authorizer() {
        group.hide_topics(|topic| request.may_see(ResourceType::Topic, topic));
    }
    // A missing group is an error from version 6 on (KIP-1043). Earlier versions report it by the
    // state Dead.
    let error = group.error.filter(|error| version >= 6 || *error != CoordinatorError::GroupIdNotFound);
    let with_operations = with_operations && error.is_none();
    let authorized_operations = request.operations_if(with_operations, ResourceType::Group, &group.group_id);
    let why = || Str::from(format!("group {} not found", group.group_id));
    let member = |member: DescribedMember| describe_groups::DescribedGroupMember {
        member_id: member.member_id.into(),
        group_instance_id: member.instance_id.map(Into::into),
        client_id: member.client_id.into(),
        client_host: member.client_host.into(),
        member_metadata: member.metadata,
        member_assignment: member.assignment,
    };
    describe_groups::DescribedGroup {
        error_code: errors::of_group(error),
        error_message: error.filter(|error| version >= 6 && *error == CoordinatorError::GroupIdNotFound).map(|_| why()),
        group_state: Str::from_static(group.state.name()),
        group_id: group.group_id.into(),
        protocol_type: group.protocol_type.into(),
        protocol_data: group.protocol.into(),
        members: group.members.into_iter().map(member).collect(),
        authorized_operations,
    }
}

pub(crate) async fn list_groups(
    request: &mut RequestContext,
    body: list_groups::ListGroupsRequest,
) -> list_groups::ListGroupsResponse {
    let filter = ListFilter {
        states: body.states_filter.iter().map(|state| state.trim().to_owned()).collect(),
        types: body.types_filter.iter().map(text).collect(),
    };
    // Clients ask every node and combine the responses. If each shard is a node, a node therefore
    // returns only its own groups.
    let mut listed = match request.nodes().is_direct() {
        true => request.groups().list_here(&filter),
        false => request.groups().list(filter).await,
    };
    if !request.has_cluster_right(Operation::Describe) {
        request.retain_visible(ResourceType::Group, &mut listed.groups, |group| &group.group_id);
    }
    let group = |group: ailurus_coordinator::GroupOverview| list_groups::ListedGroup {
        group_id: group.group_id.into(),
        protocol_type: group.protocol_type.into(),
        group_state: Str::from_static(group.state.name()),
        group_type: Str::from_static(group.group_type.name()),
    };
    list_groups::ListGroupsResponse {
        error_code: errors::of_group(listed.error),
        groups: listed.groups.into_iter().map(group).collect(),
        ..Default::default()
    }
}

pub(crate) async fn delete_groups(
    request: &mut RequestContext,
    body: delete_groups::DeleteGroupsRequest,
) -> delete_groups::DeleteGroupsResponse {
    let mut ids = once(body.groups_names, Str::clone);
    let denied = request.take_denied(Operation::Delete, ResourceType::Group, &mut ids, Str::as_str);
    if !request.until_audited().await {
        return delete_groups::DeleteGroupsResponse::default();
    }
    let results = request.groups().delete(ids.iter().map(text).collect()).await;
    // As in Kafka, there is no message, because it would add nothing to these codes.
    let result =
        |(group_id, error_code)| delete_groups::DeletableGroupResult { group_id, error_code, error_message: None };
    let codes = results.into_iter().map(|result| errors::of_group(result.err()));
    let denied = denied.into_iter().map(|group_id| (group_id, ErrorCode::GroupAuthorizationFailed));
    delete_groups::DeleteGroupsResponse {
        results: ids.into_iter().zip(codes).chain(denied).map(result).collect(),
        ..Default::default()
    }
}
