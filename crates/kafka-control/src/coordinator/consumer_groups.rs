//! Handles ConsumerGroupHeartbeat and ConsumerGroupDescribe (KIP-848). This module only checks
//! rights and translates.

use ailurus_cluster::metadata::features::Feature;
use ailurus_coordinator::{
    ConsumerHeartbeat, CoordinatorError, DescribedConsumer, DescribedConsumerGroup, GroupRefusal, JOIN_EPOCH,
    NamedPartitions,
};
use ailurus_model::{PartitionId, TopicId, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_wire::consumer_group_describe::{
    self as describe, ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse,
};
use ailurus_wire::consumer_group_heartbeat::{
    Assignment, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};
use ailurus_wire::{ErrorCode, Str};

use ailurus_kafka::errors::{self, Explained};
use ailurus_kafka::request::duplicates::once;
use ailurus_kafka::request::{RequestContext, enqueued};

/// Number of topics and partitions that a heartbeat may name beyond those of the cluster, which has
/// at most one topic per partition. Sorting any number would occupy the shard.
const ENTRIES_MAX: usize = 200_000;

pub(crate) async fn consumer_group_heartbeat(
    request: &mut RequestContext,
    body: ConsumerGroupHeartbeatRequest,
) -> ConsumerGroupHeartbeatResponse {
    let denied = |error_code| ConsumerGroupHeartbeatResponse { error_code, ..Default::default() };
    if let Err((error_code, why)) = request.check_enabled(Feature::Group) {
        return ConsumerGroupHeartbeatResponse { error_message: Some(why.into()), ..denied(error_code) };
    }
    if let Err(denial) = request.check_group(Operation::Read, &body.group_id) {
        return denied(denial);
    }
    let owned_count: usize = body.topic_partitions.iter().flatten().map(|topic| topic.partitions.len()).sum();
    let count = owned_count + body.subscribed_topic_names.as_ref().map_or(0, Vec::len);
    if count > ENTRIES_MAX && count > ENTRIES_MAX + 2 * request.cluster().state().partitions_count() {
        let why = format!("the request names more than {ENTRIES_MAX} topics and partitions that do not exist");
        ailurus_rt::Limit::UnknownPartitions.reached(&why);
        let message = Some(why.into());
        return refused(request, &body.group_id, GroupRefusal { error: CoordinatorError::InvalidRequest, message });
    }
    if let Err(denial) = check_subscription(request, body.subscribed_topic_names.as_deref()) {
        return denied(denial);
    }
    let heartbeat = translated(request, body);
    request.let_go_of_decoded();
    // A topic may just have been created through another broker.
    if heartbeat.topics.iter().flatten().any(|name| request.cluster().state().topic(name).is_none()) {
        request.cluster().catch_up().await;
    }
    let (groups, group_id, member_id) = (request.groups(), heartbeat.group_id.clone(), heartbeat.member_id.clone());
    let topic = |(topic_id, partitions)| TopicPartitions { topic_id, partitions };
    let assignment = |topics: Vec<_>| Assignment { topic_partitions: topics.into_iter().map(topic).collect() };
    match enqueued(request, groups.consumer_heartbeat(heartbeat)).await {
        Ok(reply) => ConsumerGroupHeartbeatResponse {
            member_id: Some(member_id.into()),
            member_epoch: reply.member_epoch,
            heartbeat_interval_ms: reply.heartbeat_interval_ms,
            assignment: reply.assignment.map(assignment),
            ..Default::default()
        },
        Err(refusal) => refused(request, &group_id, refusal),
    }
}

/// Checks that the client may describe all topics to which a heartbeat subscribes by name.
pub(crate) fn check_subscription(request: &RequestContext, names: Option<&[Str]>) -> Result<(), ErrorCode> {
    names.into_iter().flatten().try_for_each(|name| request.check_topic(Operation::Describe, name))
}

/// Refuses the description of a group whose members have `topics`, unless the client may describe
/// all of them.
pub(crate) fn check_visible<'a>(
    request: &RequestContext,
    mut topics: impl Iterator<Item = &'a String>,
) -> Result<(), Explained> {
    match !request.has_authorizer() || topics.all(|topic| request.may_see(ResourceType::Topic, topic)) {
        true => Ok(()),
        false => {
            Err((ErrorCode::TopicAuthorizationFailed, "the group has topics that the client may not describe".into()))
        }
    }
}

fn translated(request: &RequestContext, body: ConsumerGroupHeartbeatRequest) -> ConsumerHeartbeat {
    let text = |text: Str| text.to_string();
    let partitions = |TopicPartitions { topic_id: topic, partitions }| {
        partitions.into_iter().map(move |number| TopicIdPartition { topic, partition: PartitionId(number) })
    };
    // In version 0, the broker chooses the id. Kafka writes it like the id of a topic.
    let needs_id = request.version() == 0 && body.member_epoch == JOIN_EPOCH && body.member_id.is_empty();
    ConsumerHeartbeat {
        group_id: text(body.group_id),
        member_id: if needs_id { TopicId(rt::random_u128()).to_string() } else { text(body.member_id) },
        member_epoch: body.member_epoch,
        instance_id: body.instance_id.map(text),
        rack_id: body.rack_id.map(text),
        client_id: request.client_id().to_string(),
        client_host: format!("/{}", request.client_host()),
        rebalance_timeout_ms: Some(body.rebalance_timeout_ms).filter(|timeout| *timeout >= 0),
        topics: body.subscribed_topic_names.map(|names| names.into_iter().map(text).collect()),
        regex: body.subscribed_topic_regex.map(text),
        principal: request.has_authorizer().then(|| request.client().principal().clone()),
        assignor: body.server_assignor.map(text),
        owned: body.topic_partitions.map(|topics| topics.into_iter().flat_map(partitions).collect()),
    }
}

/// Returns the response for a refusal, and logs it unless the member recovers by joining again.
fn refused(request: &RequestContext, group_id: &str, refusal: GroupRefusal) -> ConsumerGroupHeartbeatResponse {
    let GroupRefusal { error, message } = refusal;
    if let Some(why) = message.as_ref().filter(|_| error != CoordinatorError::FencedMemberEpoch) {
        request.log_refusal(format!("cannot be a member of group {}: {why}", rt::log_excerpt(group_id)));
    }
    let error_message = message.map(|message| message.into_owned().into());
    ConsumerGroupHeartbeatResponse { error_code: error.into(), error_message, ..Default::default() }
}

pub(crate) async fn consumer_group_describe(
    request: &mut RequestContext,
    body: ConsumerGroupDescribeRequest,
) -> ConsumerGroupDescribeResponse {
    let mut ids = once(body.group_ids, Str::clone);
    if let Err(refusal) = request.check_enabled(Feature::Group) {
        let groups = ids.into_iter().map(|id| not_described(id, refusal.clone())).collect();
        return ConsumerGroupDescribeResponse { groups, ..Default::default() };
    }
    let denied = request.take_denied(Operation::Describe, ResourceType::Group, &mut ids, Str::as_str);
    let found = request.groups().describe_consumers(ids.iter().map(Str::to_string).collect()).await;
    let group = |(group_id, found): (Str, Result<DescribedConsumerGroup, CoordinatorError>)| {
        let found = found.map_err(|error| why_not_described(&group_id, error));
        match found.and_then(|group| check_visible(request, topics_of(&group)).map(|()| group)) {
            Ok(group) => {
                let operations =
                    request.operations_if(body.include_authorized_operations, ResourceType::Group, &group_id);
                described_group(group_id, group, operations)
            }
            Err(refusal) => not_described(group_id, refusal),
        }
    };
    let denied = denied.into_iter().map(|id| not_described(id, errors::explained(ErrorCode::GroupAuthorizationFailed)));
    let groups = ids.into_iter().zip(found).map(group).chain(denied).collect();
    ConsumerGroupDescribeResponse { groups, ..Default::default() }
}

fn why_not_described(group_id: &str, error: CoordinatorError) -> Explained {
    match error {
        CoordinatorError::GroupIdNotFound => {
            (error.into(), format!("consumer group {} not found", rt::log_excerpt(group_id)))
        }
        _ => errors::explained(error.into()),
    }
}

fn not_described(group_id: Str, (error_code, reason): Explained) -> describe::DescribedGroup {
    describe::DescribedGroup { error_code, error_message: Some(reason.into()), group_id, ..Default::default() }
}

/// Returns the names of all topics that the description of a group contains.
fn topics_of(group: &DescribedConsumerGroup) -> impl Iterator<Item = &String> {
    group.members.iter().flat_map(|member| {
        let assigned = member.assignment.iter().chain(&member.target).map(|topic| &topic.name);
        member.topics.iter().chain(assigned)
    })
}

fn described_group(group_id: Str, group: DescribedConsumerGroup, operations: i32) -> describe::DescribedGroup {
    describe::DescribedGroup {
        group_id,
        group_state: Str::from_static(group.state.name()),
        group_epoch: group.epoch,
        assignment_epoch: group.target_epoch,
        assignor_name: Str::from_static(group.assignor),
        members: group.members.into_iter().map(described_member).collect(),
        authorized_operations: operations,
        ..Default::default()
    }
}

fn described_member(member: DescribedConsumer) -> describe::Member {
    let topic = |NamedPartitions { id, name, partitions }| describe::TopicPartitions {
        topic_id: id,
        topic_name: name.into(),
        partitions,
    };
    let assignment =
        |topics: Vec<_>| describe::Assignment { topic_partitions: topics.into_iter().map(topic).collect() };
    describe::Member {
        member_id: member.member_id.into(),
        instance_id: member.instance_id.map(Into::into),
        rack_id: member.rack_id.map(Into::into),
        member_epoch: member.epoch,
        client_id: member.client_id.into(),
        client_host: member.client_host.into(),
        subscribed_topic_names: member.topics.into_iter().map(Into::into).collect(),
        subscribed_topic_regex: Some(member.regex.unwrap_or_default().into()),
        assignment: assignment(member.assignment),
        target_assignment: assignment(member.target),
        member_type: i8::from(!member.is_classic),
    }
}
