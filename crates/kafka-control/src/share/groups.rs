//! Handles ShareGroupHeartbeat and ShareGroupDescribe. This module only checks rights and
//! translates.

use ailurus_cluster::metadata::features::Feature;
use ailurus_coordinator::GroupState;
use ailurus_coordinator::share::{ASSIGNOR, AssignedTopic, DescribedShareGroup, DescribedShareMember, ShareHeartbeat};
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_wire::share_group_describe::{self as describe, ShareGroupDescribeRequest, ShareGroupDescribeResponse};
use ailurus_wire::share_group_heartbeat::{self as heartbeat, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use ailurus_wire::{ErrorCode, Str};

use crate::coordinator::consumer_groups::{check_subscription, check_visible};
use ailurus_kafka::errors::{self, Explained};
use ailurus_kafka::request::RequestContext;
use ailurus_kafka::request::duplicates::once;

pub(crate) async fn share_group_heartbeat(
    request: &mut RequestContext,
    body: ShareGroupHeartbeatRequest,
) -> ShareGroupHeartbeatResponse {
    heartbeat(request, body).await.unwrap_or_else(|(error_code, message)| ShareGroupHeartbeatResponse {
        error_code,
        error_message: Some(message.into()),
        ..Default::default()
    })
}

async fn heartbeat(
    request: &RequestContext,
    body: ShareGroupHeartbeatRequest,
) -> Result<ShareGroupHeartbeatResponse, Explained> {
    request.check_enabled(Feature::Share)?;
    request.check_group(Operation::Read, &body.group_id).map_err(errors::explained)?;
    check_subscription(request, body.subscribed_topic_names.as_deref()).map_err(errors::explained)?;
    let beat = ShareHeartbeat {
        group_id: body.group_id.to_string(),
        member_id: body.member_id.to_string(),
        member_epoch: body.member_epoch,
        client_id: request.client_id().to_owned(),
        client_host: format!("/{}", request.client_host()),
        rack: body.rack_id.as_ref().map(Str::to_string),
        topics: body.subscribed_topic_names.map(|names| names.iter().map(Str::to_string).collect()),
    };
    if let Some(defect) = beat.defect(request.cluster().settings().group_max_member_bytes as usize) {
        return Err((ErrorCode::InvalidRequest, defect.to_owned()));
    }
    let reply = request.groups().share_heartbeat(beat).await.map_err(errors::of_share_group)?;
    let topic = |topic: AssignedTopic| heartbeat::TopicPartitions {
        topic_id: topic.id,
        partitions: topic.partitions.collect(),
    };
    let assignment =
        |topics: Vec<_>| heartbeat::Assignment { topic_partitions: topics.into_iter().map(topic).collect() };
    Ok(ShareGroupHeartbeatResponse {
        member_id: Some(body.member_id),
        member_epoch: reply.member_epoch,
        heartbeat_interval_ms: request.cluster().group_config(&body.group_id).share_heartbeat_interval_ms,
        assignment: reply.assignment.map(assignment),
        ..Default::default()
    })
}

pub(crate) async fn share_group_describe(
    request: &mut RequestContext,
    body: ShareGroupDescribeRequest,
) -> ShareGroupDescribeResponse {
    let mut groups = Vec::new();
    for group_id in once(body.group_ids, Str::clone) {
        let described = describe(request, &group_id).await;
        let (error_code, error_message) = errors::fields(described.as_ref().err().cloned());
        let operations = || request.operations_if(body.include_authorized_operations, ResourceType::Group, &group_id);
        let group = described.map(|group| described_group(group, operations())).unwrap_or_default();
        groups.push(describe::DescribedGroup { group_id, error_code, error_message, ..group });
    }
    ShareGroupDescribeResponse { groups, ..Default::default() }
}

async fn describe(request: &RequestContext, group_id: &str) -> Result<DescribedShareGroup, Explained> {
    request.check_enabled(Feature::Share)?;
    request.check_group(Operation::Describe, group_id).map_err(errors::explained)?;
    let group = request.groups().describe_share_group(group_id).await.map_err(errors::of_share_group)?;
    // Members are assigned only topics to which they subscribe by name.
    check_visible(request, group.members.iter().flat_map(|member| &member.stored.topics))?;
    Ok(group)
}

fn described_group(group: DescribedShareGroup, authorized_operations: i32) -> describe::DescribedGroup {
    let state = if group.members.is_empty() { GroupState::Empty } else { GroupState::Stable };
    describe::DescribedGroup {
        group_state: Str::from_static(state.name()),
        group_epoch: group.epoch,
        assignment_epoch: group.epoch,
        assignor_name: Str::from_static(ASSIGNOR),
        members: group.members.into_iter().map(described_member).collect(),
        authorized_operations,
        ..Default::default()
    }
}

fn described_member(member: DescribedShareMember) -> describe::Member {
    let topic = |topic: AssignedTopic| describe::TopicPartitions {
        topic_id: topic.id,
        topic_name: topic.name.into(),
        partitions: topic.partitions.collect(),
    };
    describe::Member {
        member_id: member.member_id.into(),
        rack_id: member.stored.rack.map(Into::into),
        member_epoch: member.epoch,
        client_id: member.stored.client_id.into(),
        client_host: member.stored.client_host.into(),
        subscribed_topic_names: member.stored.topics.into_iter().map(Into::into).collect(),
        assignment: describe::Assignment { topic_partitions: member.assignment.into_iter().map(topic).collect() },
    }
}
