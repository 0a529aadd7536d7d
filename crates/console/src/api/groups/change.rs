//! Resets the offsets of groups, and deletes groups. A preview resolves a position to offsets, and
//! the reset takes these offsets, so that it does exactly what the preview has shown.

use std::collections::BTreeMap;

use ailurus_client::{Client, ClientError, Target, TopicPartition};
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};

use super::found::{FoundGroup, GroupId, check_possible};
use crate::api::offsets::position::{ChosenPosition, check_count, check_offset, partitions_of};
use crate::http::{ApiCaller, ApiError, Json, JsonBody, Query};
use crate::shard::WorkContext;

/// A reset of a group's offsets.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct ResetQuestion {
    /// The group's id.
    #[cfg_attr(test, schema(max_length = 32767))]
    id: String,
    to: ChosenPosition,
    /// Only this topic, which the group need not have read. The default is all partitions in which
    /// the group has offsets.
    #[cfg_attr(test, schema(min_length = 1, max_length = 249))]
    topic: Option<String>,
    /// Only these partitions of `topic`.
    #[cfg_attr(test, schema(min_items = 1, max_items = 10000))]
    partitions: Option<Vec<i32>>,
}

/// The preview of a reset.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct ResetPreview {
    /// The number of members. They must stop before the reset.
    members: usize,
    partitions: Vec<ResetPartition>,
}

/// The effect of a reset on one partition.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ResetPartition {
    topic: String,
    partition: i32,
    offset: Option<i64>,
    new_offset: i64,
    lag: Option<i64>,
    new_lag: i64,
    /// Whether the position is outside the log, so that the nearest offset takes its place.
    limited: bool,
}

/// New offsets of a group.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct NewGroupOffsets {
    /// The group's id.
    #[cfg_attr(test, schema(max_length = 32767))]
    id: String,
    #[cfg_attr(test, schema(min_items = 1, max_items = 10000))]
    offsets: Vec<NewGroupOffset>,
}

/// The next offset that a group reads in one partition.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct NewGroupOffset {
    #[cfg_attr(test, schema(min_length = 1, max_length = 249))]
    topic: String,
    #[cfg_attr(test, schema(minimum = 0))]
    partition: i32,
    #[cfg_attr(test, schema(minimum = 0))]
    offset: i64,
}

/// Shows the old and the new offsets of a reset. Changes nothing.
#[cfg_attr(test, utoipa::path(post, path = "/groups/offsets/preview", tag = "groups",
    operation_id = "preview_group_reset", request_body = ResetQuestion,
    responses((status = 200, body = ResetPreview))))]
pub(super) async fn preview(
    caller: ApiCaller,
    JsonBody(question): JsonBody<ResetQuestion>,
) -> Result<Json<ResetPreview>, ApiError> {
    question.to.check()?;
    if question.topic.is_none() && question.partitions.is_some() {
        return Err(ApiError::invalid("partitions can be chosen only together with a topic"));
    }
    caller.run(async move |context: WorkContext| plan(&context, question).await).await.map(Json)
}

async fn plan(context: &WorkContext, question: ResetQuestion) -> Result<ResetPreview, ApiError> {
    let group = FoundGroup::ask(context, &question.id).await?;
    let chosen = match &question.topic {
        Some(topic) => partitions_of(&context.client, topic, question.partitions).await?,
        None if group.offsets.is_empty() => return Err(ApiError::conflict("the group has no offsets; choose a topic")),
        None => group.offsets.keys().cloned().collect(),
    };
    let mut partitions = Vec::new();
    for (place, landmarks) in question.to.landmarks(&context.client, &chosen).await? {
        let (offset, log) = (group.offsets.get(&place).copied(), &landmarks.log);
        let Some(goal) = question.to.resolve(&landmarks, offset) else { continue };
        let within = |offset: i64| offset.clamp(log.start, log.end);
        let lag = group.share_lags.get(&place).copied().or(offset.map(|offset| log.end - within(offset)));
        let ((topic, partition), new_offset) = (place, within(goal));
        let (new_lag, limited) = (log.end - new_offset, new_offset != goal);
        partitions.push(ResetPartition { topic, partition, offset, new_offset, lag, new_lag, limited });
    }
    match partitions.is_empty() {
        true => Err(ApiError::conflict("the group has no offsets there that could be shifted")),
        false => Ok(ResetPreview { members: group.description.members.len(), partitions }),
    }
}

/// Sets offsets of an existing group that has no members.
#[cfg_attr(test, utoipa::path(put, path = "/groups/offsets", tag = "groups", operation_id = "set_group_offsets",
    request_body = NewGroupOffsets, responses((status = 204))))]
pub(super) async fn set_offsets(
    caller: ApiCaller,
    JsonBody(new): JsonBody<NewGroupOffsets>,
) -> Result<StatusCode, ApiError> {
    check_count(new.offsets.len())?;
    let mut topics = BTreeMap::<String, BTreeMap<i32, i64>>::new();
    for NewGroupOffset { topic, partition, offset } in new.offsets {
        check_offset(offset)?;
        if topics.entry(topic).or_default().insert(partition, offset).is_some() {
            return Err(ApiError::invalid(format!("partition {partition} of a topic is given twice")));
        }
    }
    let work = async move |context: WorkContext| {
        let (client, group) = (&context.client, FoundGroup::ask(&context, &new.id).await?);
        if !group.description.members.is_empty() {
            return Err(active("resetting its offsets"));
        }
        let mut offsets = BTreeMap::<TopicPartition, i64>::new();
        for (topic, goals) in &topics {
            let places = partitions_of(client, topic, Some(goals.keys().copied().collect())).await?;
            offsets.extend(places.into_iter().zip(goals.values().copied()));
        }
        match group.is_share() {
            true => Ok(set_share_offsets(client, &new.id, &topics).await?),
            false => Ok(client.commit(&new.id, &offsets).await?),
        }
    };
    caller.run(work).await.map(|()| StatusCode::NO_CONTENT)
}

async fn set_share_offsets(
    client: &Client,
    id: &str,
    topics: &BTreeMap<String, BTreeMap<i32, i64>>,
) -> Result<(), ClientError> {
    let partition = |(partition, offset): (&i32, &i64)| AlterShareGroupOffsetsRequestPartition {
        partition_index: *partition,
        start_offset: *offset,
    };
    let topic = |(name, offsets): (&String, &BTreeMap<i32, i64>)| AlterShareGroupOffsetsRequestTopic {
        topic_name: name.into(),
        partitions: offsets.iter().map(partition).collect(),
    };
    let request = AlterShareGroupOffsetsRequest { group_id: id.into(), topics: topics.iter().map(topic).collect() };
    let check = |what: &str, code: ErrorCode, message: Option<&str>| match code.is_error() {
        true => Err(ClientError::refused(what, code, message)),
        false => Ok(()),
    };
    let what = format!("group {id}");
    let attempt = async || {
        let response = client.call(Target::Coordinator(id), &request).await?;
        check(&what, response.error_code, response.error_message.as_deref())?;
        for topic in &response.responses {
            let what = format!("topic {}", topic.topic_name);
            topic.partitions.iter().try_for_each(|it| check(&what, it.error_code, it.error_message.as_deref()))?;
        }
        Ok(())
    };
    client.retry(&what, attempt).await
}

/// Deletes a group that has no members, with its offsets.
#[cfg_attr(test, utoipa::path(delete, path = "/groups", tag = "groups", operation_id = "delete_group", params(GroupId),
    responses((status = 204))))]
pub(super) async fn delete(caller: ApiCaller, Query(group): Query<GroupId>) -> Result<StatusCode, ApiError> {
    let work = async move |context: WorkContext| {
        check_possible(&context, &group.id)?;
        match context.client.delete_groups(&[group.id]).await?.into_iter().try_for_each(|(_, result)| result) {
            Err(error) if error.code() == Some(ErrorCode::NonEmptyGroup) => Err(active("deleting it")),
            result => Ok(result?),
        }
    };
    caller.run(work).await.map(|()| StatusCode::NO_CONTENT)
}

/// Returns the refusal for a group with members. They would continue from their own positions, and
/// overwrite the change.
fn active(change: &str) -> ApiError {
    ApiError::conflict(format!("the group has members; stop them before {change}"))
}
