//! Handles StreamsGroupDescribe. This module only checks rights and translates.

use ailurus_coordinator::{
    CoordinatorError, DescribedStreamsGroup, DescribedStreamsMember, GroupSubtopology, InternalTopicSpec, StreamsRole,
    TaskOffsetSums, TaskRoles, by_subtopology,
};
use ailurus_rt as rt;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_wire::streams_group_describe::{
    Assignment, DescribedGroup, Endpoint, KeyValue, Member, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
    Subtopology, TaskIds, TaskOffset, TopicInfo, Topology,
};
use ailurus_wire::{ErrorCode, Str};

use ailurus_kafka::errors::{self, Explained};
use ailurus_kafka::request::RequestContext;
use ailurus_kafka::request::duplicates::once;

use crate::coordinator::consumer_groups::check_visible;
use crate::streams::availability::check_available;

/// The statuses of the description of processors (KIP-1331), which Kafka keeps only with a plug-in.
const DESCRIPTION_NOT_REQUESTED: i8 = 0;
const DESCRIPTION_NOT_STORED: i8 = 1;

pub(crate) async fn streams_group_describe(
    request: &mut RequestContext,
    body: StreamsGroupDescribeRequest,
) -> StreamsGroupDescribeResponse {
    let mut ids = once(body.group_ids, Str::clone);
    if let Err(refusal) = check_available(request) {
        let groups = ids.into_iter().map(|id| not_described(id, refusal.clone())).collect();
        return StreamsGroupDescribeResponse { groups, ..Default::default() };
    }
    let denied = request.take_denied(Operation::Describe, ResourceType::Group, &mut ids, Str::as_str);
    let denial = || errors::explained(ErrorCode::GroupAuthorizationFailed);
    let mut groups: Vec<_> = denied.into_iter().map(|id| not_described(id, denial())).collect();
    let found = request.groups().describe_streams(ids.iter().map(Str::to_string).collect()).await;
    for (id, found) in ids.into_iter().zip(found) {
        let found = found.map_err(|error| why_not_described(&id, error));
        groups.push(match found.and_then(|group| check_visible(request, group.topology.topics()).map(|()| group)) {
            Err(refusal) => not_described(id, refusal),
            Ok(group) => DescribedGroup {
                authorized_operations: request.operations_if(
                    body.include_authorized_operations,
                    ResourceType::Group,
                    &id,
                ),
                topology_description_status: match body.include_topology_description {
                    true => DESCRIPTION_NOT_STORED,
                    false => DESCRIPTION_NOT_REQUESTED,
                },
                ..described(id, group)
            },
        });
    }
    StreamsGroupDescribeResponse { groups, ..Default::default() }
}

fn why_not_described(id: &str, error: CoordinatorError) -> Explained {
    match error {
        CoordinatorError::GroupIdNotFound => (error.into(), format!("streams group {} not found", rt::log_excerpt(id))),
        _ => errors::explained(error.into()),
    }
}

fn not_described(group_id: Str, (error_code, reason): Explained) -> DescribedGroup {
    DescribedGroup { error_code, error_message: Some(reason.into()), group_id, ..Default::default() }
}

fn described(group_id: Str, group: DescribedStreamsGroup) -> DescribedGroup {
    let subtopologies = Some(group.topology.subtopologies().iter().map(subtopology).collect());
    DescribedGroup {
        group_id,
        group_state: Str::from_static(group.state.name()),
        group_epoch: group.epoch,
        assignment_epoch: group.target_epoch,
        topology: Some(Topology { epoch: group.topology.epoch(), subtopologies }),
        members: group.members.into_iter().map(member).collect(),
        assignor_name: Some(Str::from_static(group.assignor)),
        ..Default::default()
    }
}

fn subtopology(it: &GroupSubtopology) -> Subtopology {
    Subtopology {
        subtopology_id: Str::from(&*it.id),
        source_topics: sorted_names(&it.sources),
        repartition_sink_topics: sorted_names(&it.repartition_sinks),
        state_changelog_topics: sorted_topics(&it.changelogs),
        repartition_source_topics: sorted_topics(&it.repartition_sources),
    }
}

fn sorted_names(names: &[String]) -> Vec<Str> {
    let mut names = names.to_vec();
    names.sort_unstable();
    names.into_iter().map(Str::from).collect()
}

fn sorted_topics(topics: &[InternalTopicSpec]) -> Vec<TopicInfo> {
    let mut topics = topics.to_vec();
    topics.sort_by(|one, other| one.name.cmp(&other.name));
    let info = |topic: InternalTopicSpec| TopicInfo {
        name: topic.name.into(),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        topic_configs: topic.configs.into_iter().map(pair).collect(),
    };
    topics.into_iter().map(info).collect()
}

fn pair((key, value): (String, String)) -> KeyValue {
    KeyValue { key: key.into(), value: value.into() }
}

fn member(member: DescribedStreamsMember) -> Member {
    let profile = member.profile;
    Member {
        member_id: member.member_id.into(),
        member_epoch: member.epoch,
        instance_id: profile.instance_id.map(Into::into),
        rack_id: profile.rack_id.map(Into::into),
        client_id: profile.client_id.into(),
        client_host: profile.client_host.into(),
        topology_epoch: profile.topology_epoch,
        process_id: profile.process_id.into(),
        user_endpoint: profile.endpoint.map(|it| Endpoint { host: it.host.into(), port: it.port }),
        client_tags: profile.client_tags.into_iter().map(pair).collect(),
        task_offsets: offsets(member.task_offsets),
        task_end_offsets: offsets(member.task_end_offsets),
        assignment: assignment(&member.assignment),
        target_assignment: assignment(&member.target),
        is_classic: false,
    }
}

fn offsets(offsets: TaskOffsetSums) -> Vec<TaskOffset> {
    let offsets = offsets.into_iter().map(|(task, offset)| TaskOffset {
        subtopology_id: Str::from(&*task.subtopology),
        partition: task.partition,
        offset,
    });
    offsets.collect()
}

fn assignment(tasks: &TaskRoles) -> Assignment {
    let of_role = |role| {
        let tasks = by_subtopology(tasks, role).into_iter();
        tasks.map(|(id, partitions)| TaskIds { subtopology_id: id.into(), partitions }).collect()
    };
    Assignment {
        active_tasks: of_role(StreamsRole::Active),
        standby_tasks: of_role(StreamsRole::Standby),
        warmup_tasks: Vec::new(),
    }
}
