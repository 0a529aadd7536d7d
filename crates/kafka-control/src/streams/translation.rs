//! Translates between StreamsGroupHeartbeat and the types of the coordinator.

use std::collections::BTreeMap;
use std::sync::Arc;

use ailurus_coordinator::{
    CopartitionedTopics, GroupSubtopology, GroupTopology, HostedPartitions, InternalTopicSpec, JOIN_EPOCH,
    QueryEndpoint, StreamsHeartbeat, StreamsHeartbeatReply, StreamsRole, StreamsStatus, StreamsTaskId, TaskOffsetSums,
    TaskRoles, by_subtopology,
};
use ailurus_settings::GroupConfig;
use ailurus_wire::streams_group_heartbeat::{
    CopartitionGroup, Endpoint, EndpointToPartitions, KeyValue, Status, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse, Subtopology, TaskIds, TaskOffset, TopicInfo, TopicPartition, Topology,
};
use ailurus_wire::{ErrorCode, Str};

use ailurus_kafka::errors::Explained;
use ailurus_kafka::request::RequestContext;

/// Returns the request for the coordinator.
///
/// # Errors
/// The request has a mistake that the coordinator's types cannot express.
pub(super) fn heartbeat(
    request: &RequestContext,
    body: StreamsGroupHeartbeatRequest,
) -> Result<StreamsHeartbeat, Explained> {
    Ok(StreamsHeartbeat {
        owned: owned(&body)?,
        group_id: text(body.group_id),
        member_id: text(body.member_id),
        member_epoch: body.member_epoch,
        endpoints_epoch: body.endpoint_information_epoch,
        instance_id: body.instance_id.map(text),
        rack_id: body.rack_id.map(text),
        client_id: request.client_id().to_string(),
        client_host: format!("/{}", request.client_host()),
        rebalance_timeout_ms: Some(body.rebalance_timeout_ms).filter(|timeout| *timeout != -1),
        topology: body.topology.map(topology).transpose()?,
        process_id: body.process_id.map(text),
        endpoint: body.user_endpoint.map(|it| QueryEndpoint { host: text(it.host), port: it.port }),
        client_tags: body.client_tags.map(|tags| tags.into_iter().map(pair).collect()),
        task_offsets: body.task_offsets.map(offsets),
        task_end_offsets: body.task_end_offsets.map(offsets),
        requests_shutdown: body.shutdown_application,
    })
}

fn invalid(why: &str) -> Explained {
    (ErrorCode::InvalidRequest, why.to_owned())
}

fn text(text: Str) -> String {
    text.to_string()
}

fn pair(pair: KeyValue) -> (String, String) {
    (text(pair.key), text(pair.value))
}

/// Returns the tasks that the member runs. A warm-up task counts as a standby, and a task in
/// several lists counts as active.
fn owned(body: &StreamsGroupHeartbeatRequest) -> Result<Option<TaskRoles>, Explained> {
    let (active, standby, warmup) = match (&body.active_tasks, &body.standby_tasks, &body.warmup_tasks) {
        (Some(active), Some(standby), Some(warmup)) => (active, standby, warmup),
        (None, None, None) => return Ok(None),
        _ => return Err(invalid("the lists of active, standby and warm-up tasks must be sent together")),
    };
    let mut owned = TaskRoles::new();
    for (list, role) in [(warmup, StreamsRole::Standby), (standby, StreamsRole::Standby), (active, StreamsRole::Active)]
    {
        for tasks in list {
            let subtopology: Arc<str> = Arc::from(tasks.subtopology_id.as_str());
            let task = |&partition| (StreamsTaskId { subtopology: subtopology.clone(), partition }, role);
            owned.extend(tasks.partitions.iter().map(task));
        }
    }
    Ok(Some(owned))
}

fn offsets(offsets: Vec<TaskOffset>) -> TaskOffsetSums {
    let entry = |TaskOffset { subtopology_id, partition, offset }| {
        (StreamsTaskId { subtopology: Arc::from(subtopology_id.as_str()), partition }, offset)
    };
    offsets.into_iter().map(entry).collect()
}

fn topology(topology: Topology) -> Result<Arc<GroupTopology>, Explained> {
    if topology.subtopologies.iter().any(|it| !it.source_topic_regex.is_empty()) {
        return Err(invalid("a topology that reads topics by a pattern needs group.protocol=classic"));
    }
    Ok(Arc::new(GroupTopology::new(topology.epoch, topology.subtopologies.into_iter().map(subtopology).collect())))
}

fn subtopology(it: Subtopology) -> GroupSubtopology {
    let topic = |topic: TopicInfo| InternalTopicSpec {
        name: text(topic.name),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        configs: topic.topic_configs.into_iter().map(pair).collect(),
    };
    let copartitioned = |group: CopartitionGroup| CopartitionedTopics {
        sources: group.source_topics,
        repartition_sources: group.repartition_source_topics,
    };
    GroupSubtopology {
        id: Arc::from(it.subtopology_id.as_str()),
        sources: it.source_topics.into_iter().map(text).collect(),
        repartition_sources: it.repartition_source_topics.into_iter().map(topic).collect(),
        repartition_sinks: it.repartition_sink_topics.into_iter().map(text).collect(),
        changelogs: it.state_changelog_topics.into_iter().map(topic).collect(),
        copartitions: it.copartition_groups.into_iter().map(copartitioned).collect(),
    }
}

/// Returns the response for an accepted heartbeat.
pub(super) fn response(
    member_id: String,
    reply: StreamsHeartbeatReply,
    config: &GroupConfig,
) -> StreamsGroupHeartbeatResponse {
    let (member_id, member_epoch) = (member_id.into(), reply.member_epoch);
    if member_epoch < JOIN_EPOCH {
        return StreamsGroupHeartbeatResponse { member_id, member_epoch, ..Default::default() };
    }
    let status =
        |(status, detail): (StreamsStatus, String)| Status { status_code: status as i8, status_detail: detail.into() };
    StreamsGroupHeartbeatResponse {
        member_id,
        member_epoch,
        heartbeat_interval_ms: config.streams_heartbeat_interval_ms,
        task_offset_interval_ms: config.streams_task_offset_interval_ms,
        acceptable_recovery_lag: config.streams_acceptable_recovery_lag,
        status: Some(reply.statuses.into_iter().map(status).collect()),
        active_tasks: reply.tasks.as_ref().map(|tasks| task_ids(tasks, StreamsRole::Active)),
        standby_tasks: reply.tasks.as_ref().map(|tasks| task_ids(tasks, StreamsRole::Standby)),
        warmup_tasks: reply.tasks.as_ref().map(|_| Vec::new()),
        endpoint_information_epoch: reply.endpoints_epoch,
        partitions_by_user_endpoint: reply.endpoints.map(|endpoints| endpoints.into_iter().map(endpoint).collect()),
        ..Default::default()
    }
}

fn task_ids(tasks: &TaskRoles, role: StreamsRole) -> Vec<TaskIds> {
    let tasks = by_subtopology(tasks, role).into_iter();
    tasks.map(|(id, partitions)| TaskIds { subtopology_id: id.into(), partitions }).collect()
}

fn endpoint((endpoint, hosted): (QueryEndpoint, HostedPartitions)) -> EndpointToPartitions {
    let topics = |topics: BTreeMap<String, Vec<i32>>| {
        topics.into_iter().map(|(name, partitions)| TopicPartition { topic: name.into(), partitions }).collect()
    };
    EndpointToPartitions {
        user_endpoint: Endpoint { host: endpoint.host.into(), port: endpoint.port },
        active_partitions: topics(hosted.active),
        standby_partitions: topics(hosted.standby),
    }
}
