//! Handles StreamsGroupHeartbeat: checks rights and names, asks the coordinator, and has the
//! missing internal topics created.

use std::collections::BTreeSet;

use ailurus_cluster::controller::topics::check_name;
use ailurus_cluster::metadata::state::is_internal;
use ailurus_coordinator::{GroupRefusal, SUBTOPOLOGY_ID_BYTES_MAX, StreamsHeartbeatReply, StreamsStatus};
use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use ailurus_wire::ErrorCode;
use ailurus_wire::streams_group_heartbeat::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};

use ailurus_kafka::errors::{self, Explained};
use ailurus_kafka::request::{RequestContext, enqueued};

use crate::coordinator::consumer_groups::check_visible;
use crate::streams::availability::check_available;
use crate::streams::{internal_topics, translation};

/// Number of topics, tasks, offsets and tags that a heartbeat may have beyond what the partitions
/// of the cluster explain. Sorting any number would occupy the shard.
const ENTRIES_MAX: usize = 200_000;
/// A partition explains a subtopology, a topic that is written and read, a task and two offsets.
const ENTRIES_PER_PARTITION: usize = 6;

pub(crate) async fn streams_group_heartbeat(
    request: &mut RequestContext,
    body: StreamsGroupHeartbeatRequest,
) -> StreamsGroupHeartbeatResponse {
    let group = rt::log_excerpt(&body.group_id).to_owned();
    answer(request, body).await.unwrap_or_else(|(error_code, why)| {
        if needs_operator(error_code) {
            request.log_refusal(format!("cannot be a member of group {group}: {why}"));
        }
        StreamsGroupHeartbeatResponse { error_code, error_message: Some(why.into()), ..Default::default() }
    })
}

/// Returns true for the errors that end a member, except denials, which have their own log.
fn needs_operator(error: ErrorCode) -> bool {
    use ErrorCode::*;
    matches!(
        error,
        UnsupportedVersion
            | InvalidRequest
            | StreamsInvalidTopology
            | GroupIdNotFound
            | GroupMaxSizeReached
            | UnreleasedInstanceId
    )
}

async fn answer(
    request: &mut RequestContext,
    body: StreamsGroupHeartbeatRequest,
) -> Result<StreamsGroupHeartbeatResponse, Explained> {
    // The feature may just have been enabled, or a topic created, through another broker.
    if check_available(request).is_err() {
        request.cluster().catch_up().await;
        check_available(request)?;
    }
    request.check_group(Operation::Read, &body.group_id).map_err(errors::explained)?;
    check_size(request, &body)?;
    check_topics(request, &topics(&body).collect())?;
    if topics(&body).any(|name| request.cluster().state().topic(name).is_none()) {
        request.cluster().catch_up().await;
    }
    let heartbeat = translation::heartbeat(request, body)?;
    let (groups, group_id, member_id) = (request.groups(), heartbeat.group_id.clone(), heartbeat.member_id.clone());
    let mut reply = enqueued(request, groups.streams_heartbeat(heartbeat)).await.map_err(explained)?;
    request.let_go_of_decoded();
    hide_topics(request, &mut reply);
    if let Err(why) = internal_topics::create(request, std::mem::take(&mut reply.missing_topics)).await {
        request.log_refusal(format!("group {} is not ready: {why}", rt::log_excerpt(&group_id)));
        for (_, detail) in reply.statuses.iter_mut().filter(|it| it.0 == StreamsStatus::MissingInternalTopics) {
            *detail = format!("{detail}; {why}");
        }
    }
    // Clients of version 0 fail if they get this status.
    reply.statuses.retain(|(status, _)| request.version() >= 1 || *status != StreamsStatus::MissingClientTags);
    Ok(translation::response(member_id, reply, &request.cluster().group_config(&group_id)))
}

fn explained(GroupRefusal { error, message }: GroupRefusal) -> Explained {
    message.map_or_else(|| errors::explained(error.into()), |message| (error.into(), message.into_owned()))
}

/// Iterates over the topics of the request's topology. A name may occur several times.
fn topics(body: &StreamsGroupHeartbeatRequest) -> impl Iterator<Item = &str> {
    body.topology.iter().flat_map(|topology| &topology.subtopologies).flat_map(|it| {
        let internal = it.repartition_source_topics.iter().chain(&it.state_changelog_topics).map(|topic| &topic.name);
        it.source_topics.iter().chain(&it.repartition_sink_topics).chain(internal).map(|name| name.as_str())
    })
}

fn check_size(request: &RequestContext, body: &StreamsGroupHeartbeatRequest) -> Result<(), Explained> {
    let tasks = || [&body.active_tasks, &body.standby_tasks, &body.warmup_tasks].into_iter().flatten().flatten();
    let offsets = || [&body.task_offsets, &body.task_end_offsets].into_iter().flatten().flatten();
    let count = tasks().map(|it| it.partitions.len()).sum::<usize>()
        + offsets().count()
        + topics(body).count()
        + body.topology.as_ref().map_or(0, |topology| topology.subtopologies.len())
        + body.client_tags.as_ref().map_or(0, Vec::len);
    let explained = || ENTRIES_PER_PARTITION * request.cluster().state().partitions_count();
    if count > ENTRIES_MAX && count > ENTRIES_MAX + explained() {
        let why = format!("the request has more than {ENTRIES_MAX} tags, or topics and tasks that do not exist");
        rt::Limit::UnknownPartitions.reached(&why);
        return Err((ErrorCode::InvalidRequest, why));
    }
    let mut ids = tasks().map(|it| &it.subtopology_id).chain(offsets().map(|it| &it.subtopology_id));
    if ids.any(|id| id.len() > SUBTOPOLOGY_ID_BYTES_MAX) {
        let why = format!("the id of a subtopology has more than {SUBTOPOLOGY_ID_BYTES_MAX} bytes");
        return Err((ErrorCode::InvalidRequest, why));
    }
    Ok(())
}

/// Checks that a topology may have these topics, and that the client may describe them.
fn check_topics(request: &RequestContext, names: &BTreeSet<&str>) -> Result<(), Explained> {
    let invalid = |why| (ErrorCode::StreamsInvalidTopology, why);
    if let Some(name) = names.iter().find(|name| is_internal(name)) {
        return Err(invalid(format!("{name} belongs to the broker, and cannot be a part of a topology")));
    }
    names.iter().copied().try_for_each(check_name).map_err(invalid)?;
    names.iter().try_for_each(|name| request.check_topic(Operation::Describe, name)).map_err(errors::explained)
}

/// Removes the names of topics from the reply, unless the client may describe all of them. The
/// check at the join does not suffice, because a member with an older topology names other topics.
fn hide_topics(request: &RequestContext, reply: &mut StreamsHeartbeatReply) {
    let names_topics = reply.endpoints.is_some() || reply.statuses.iter().any(|(status, _)| status.names_topics());
    if !names_topics {
        return;
    }
    let Err((_, why)) = check_visible(request, reply.topology.topics()) else { return };
    reply.statuses.iter_mut().filter(|it| it.0.names_topics()).for_each(|(_, detail)| detail.clone_from(&why));
    reply.missing_topics.clear();
    // No group has this epoch, so the member gets the endpoints as soon as it has the rights.
    (reply.endpoints, reply.endpoints_epoch) = (None, -1);
}
