//! Handles the requests with which operators describe, alter and delete the start offsets of share
//! groups.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::features::Feature;
use ailurus_coordinator::share::GroupProgress;
use ailurus_model::{Offset, TopicId, TopicIdPartition};
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_wire::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
    AlterShareGroupOffsetsResponse, AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
};
use ailurus_wire::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse, DeleteShareGroupOffsetsResponseTopic,
};
use ailurus_wire::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsResponse,
    DescribeShareGroupOffsetsResponseGroup, DescribeShareGroupOffsetsResponsePartition,
    DescribeShareGroupOffsetsResponseTopic,
};
use ailurus_wire::{ErrorCode, Str};

use ailurus_kafka::api::share::partition_id;
use ailurus_kafka::errors::{self, Explained};
use ailurus_kafka::request::RequestContext;
use ailurus_kafka::request::duplicates::{distinct, once};
use ailurus_kafka::routing::partitions::find;

/// The first version of DescribeShareGroupOffsets whose response has the lag (KIP-1226).
const LAG_VERSION_MIN: i16 = 1;

/// The offsets that the log of each partition has.
type Logs = BTreeMap<TopicIdPartition, Range<Offset>>;

/// Returns the id of a topic, or [`TopicId::NONE`] if it does not exist.
fn id_of(cluster: &ClusterShard, name: &str) -> TopicId {
    cluster.state().topic(name).map_or(TopicId::NONE, |topic| topic.id)
}

pub(crate) async fn describe_share_group_offsets(
    request: &mut RequestContext,
    body: DescribeShareGroupOffsetsRequest,
) -> DescribeShareGroupOffsetsResponse {
    let mut groups = Vec::new();
    for asked in once(body.groups, |group| group.group_id.clone()) {
        let group_id = asked.group_id.clone();
        let described = describe(request, asked).await;
        let (error_code, error_message) = errors::fields(described.as_ref().err().cloned());
        let topics = described.unwrap_or_default();
        groups.push(DescribeShareGroupOffsetsResponseGroup { group_id, topics, error_code, error_message });
    }
    DescribeShareGroupOffsetsResponse { groups, ..Default::default() }
}

async fn describe(
    request: &RequestContext,
    asked: DescribeShareGroupOffsetsRequestGroup,
) -> Result<Vec<DescribeShareGroupOffsetsResponseTopic>, Explained> {
    let cluster = request.cluster();
    request.check_enabled(Feature::Share)?;
    request.check_group(Operation::Describe, &asked.group_id).map_err(errors::explained)?;
    let progress = request.groups().share_progress(&asked.group_id).await.map_err(errors::of_share_group)?;
    let (topics, denied) = match asked.topics {
        Some(topics) => {
            let mut topics = distinct(topics.into_iter().map(|topic| (topic.topic_name, topic.partitions)));
            let denied = request.take_denied(Operation::Describe, ResourceType::Topic, &mut topics, |(name, _)| name);
            (topics, denied)
        }
        None => {
            let mut topics = by_name(cluster, &progress);
            request.retain_visible(ResourceType::Topic, &mut topics, |(name, _)| name);
            (topics, Vec::new())
        }
    };
    let logs = if request.version() >= LAG_VERSION_MIN { logs(cluster, &progress).await } else { Logs::new() };
    let topic = |(topic_name, partitions): (Str, Vec<i32>)| {
        let topic_id = id_of(cluster, &topic_name);
        let partition = |partition_index| {
            let id = partition_id(topic_id, partition_index);
            let progress = progress.get(&id).and_then(Option::as_ref);
            DescribeShareGroupOffsetsResponsePartition {
                partition_index,
                start_offset: progress.map_or(-1, |progress| progress.start.0),
                // Clients take this for the epoch of the record at the start offset, which is not
                // stored.
                leader_epoch: -1,
                lag: progress.zip(logs.get(&id)).map_or(-1, |(progress, log)| progress.lag(log.clone())),
                ..Default::default()
            }
        };
        let partitions = partitions.into_iter().map(partition).collect();
        DescribeShareGroupOffsetsResponseTopic { topic_name, topic_id, partitions }
    };
    Ok(topics.into_iter().map(topic).chain(denied.into_iter().map(not_described)).collect())
}

/// Returns the answer for a topic that the client may not describe.
fn not_described((topic_name, partitions): (Str, Vec<i32>)) -> DescribeShareGroupOffsetsResponseTopic {
    let partition = |partition_index| DescribeShareGroupOffsetsResponsePartition {
        partition_index,
        start_offset: -1,
        leader_epoch: -1,
        error_code: ErrorCode::TopicAuthorizationFailed,
        ..Default::default()
    };
    let partitions = partitions.into_iter().map(partition).collect();
    DescribeShareGroupOffsetsResponseTopic { topic_name, topic_id: TopicId::NONE, partitions }
}

/// Returns the partitions of `progress` whose topics still exist, by the names of these topics.
fn by_name(cluster: &ClusterShard, progress: &GroupProgress) -> Vec<(Str, Vec<i32>)> {
    let (state, ids) = (cluster.state(), progress.keys().copied().collect::<Vec<_>>());
    let topic = |ids: &[TopicIdPartition]| {
        Some((Str::from(&*state.topic_by_id(ids[0].topic)?.name), ids.iter().map(|id| id.partition.0).collect()))
    };
    ids.chunk_by(|one, next| one.topic == next.topic).filter_map(topic).collect()
}

/// Asks the replicas of the partitions for their logs. The most advanced answer counts.
async fn logs(cluster: &ClusterShard, progress: &GroupProgress) -> Logs {
    let started: Vec<_> = progress.iter().filter(|(_, progress)| progress.is_some()).map(|(id, _)| *id).collect();
    let mut logs = Logs::new();
    if !started.is_empty() {
        for replica in cluster.positions(started).await {
            let log = logs.entry(replica.partition).or_default();
            *log = log.start.max(replica.start)..log.end.max(replica.committed);
        }
    }
    logs
}

pub(crate) async fn alter_share_group_offsets(
    request: &mut RequestContext,
    body: AlterShareGroupOffsetsRequest,
) -> AlterShareGroupOffsetsResponse {
    if let Err((error_code, why)) = request.check_enabled(Feature::Share) {
        return AlterShareGroupOffsetsResponse { error_code, error_message: Some(why.into()), ..Default::default() };
    }
    if let Err(error_code) = request.check_group(Operation::Read, &body.group_id) {
        return AlterShareGroupOffsetsResponse { error_code, ..Default::default() };
    }
    let (cluster, mut starts, mut is_denied) = (request.cluster(), BTreeMap::new(), false);
    let topic = |topic: AlterShareGroupOffsetsRequestTopic| {
        let right = request.check_topic(Operation::Read, &topic.topic_name);
        is_denied |= right.is_err();
        let partition = |asked: &AlterShareGroupOffsetsRequestPartition| {
            let refusal = match right.and_then(|()| find(cluster, &topic.topic_name, asked.partition_index)) {
                Err(code) => Some(errors::explained(code)),
                Ok(_) if asked.start_offset < 0 => Some((ErrorCode::InvalidRequest, "the offset is negative".into())),
                Ok(id) => {
                    starts.insert(id, Offset(asked.start_offset));
                    None
                }
            };
            let (error_code, error_message) = errors::fields(refusal);
            AlterShareGroupOffsetsResponsePartition {
                partition_index: asked.partition_index,
                error_code,
                error_message,
            }
        };
        let topic_id = right.map_or(TopicId::NONE, |()| id_of(cluster, &topic.topic_name));
        let partitions = topic.partitions.iter().map(partition).collect();
        AlterShareGroupOffsetsResponseTopic { topic_name: topic.topic_name, topic_id, partitions }
    };
    let responses = body.topics.into_iter().map(topic).collect();
    // The coordinator would create the group.
    if is_denied && starts.is_empty() {
        return AlterShareGroupOffsetsResponse { responses, ..Default::default() };
    }
    match request.groups().set_share_starts(&body.group_id, starts).await.map_err(errors::of_share_group) {
        Ok(()) => AlterShareGroupOffsetsResponse { responses, ..Default::default() },
        Err((error_code, message)) => {
            AlterShareGroupOffsetsResponse { error_code, error_message: Some(message.into()), ..Default::default() }
        }
    }
}

pub(crate) async fn delete_share_group_offsets(
    request: &mut RequestContext,
    body: DeleteShareGroupOffsetsRequest,
) -> DeleteShareGroupOffsetsResponse {
    if let Err((error_code, why)) = request.check_enabled(Feature::Share) {
        return DeleteShareGroupOffsetsResponse { error_code, error_message: Some(why.into()), ..Default::default() };
    }
    if let Err(error_code) = request.check_group(Operation::Delete, &body.group_id) {
        return DeleteShareGroupOffsetsResponse { error_code, ..Default::default() };
    }
    let mut topics = body.topics;
    let denied = request.take_denied(Operation::Read, ResourceType::Topic, &mut topics, |topic| &topic.topic_name);
    let topics = topics.into_iter().map(|topic| (id_of(request.cluster(), &topic.topic_name), topic.topic_name));
    let topics: Vec<_> = topics.collect();
    let ids: BTreeSet<_> = topics.iter().map(|(id, _)| *id).collect();
    let deleted = match request.groups().delete_share_progress(&body.group_id, ids).await {
        Ok(deleted) => deleted,
        Err(error) => {
            let (error_code, error_message) = errors::fields(Some(errors::of_share_group(error)));
            return DeleteShareGroupOffsetsResponse { error_code, error_message, ..Default::default() };
        }
    };
    let topic = |(topic_id, topic_name)| {
        let reason = if topic_id == TopicId::NONE {
            "the topic does not exist"
        } else {
            "the group has no offsets in the topic"
        };
        let refusal = (!deleted.contains(&topic_id)).then(|| (ErrorCode::UnknownTopicOrPartition, reason.to_owned()));
        let (error_code, error_message) = errors::fields(refusal);
        DeleteShareGroupOffsetsResponseTopic { topic_name, topic_id, error_code, error_message }
    };
    let denied = denied.into_iter().map(|topic| DeleteShareGroupOffsetsResponseTopic {
        topic_name: topic.topic_name,
        error_code: ErrorCode::TopicAuthorizationFailed,
        ..Default::default()
    });
    DeleteShareGroupOffsetsResponse {
        responses: topics.into_iter().map(topic).chain(denied).collect(),
        ..Default::default()
    }
}
