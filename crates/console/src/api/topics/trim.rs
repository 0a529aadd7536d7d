//! Deletes the oldest records of a topic. A preview resolves a position to offsets, and the trim
//! takes these offsets, so that it deletes nothing that the preview has not shown.

use std::collections::BTreeMap;

use ailurus_client::{Client, TopicPartition};
use ailurus_wire::ErrorCode;
use serde::{Deserialize, Serialize};

use super::expected::ExpectedTopic;
use crate::api::offsets::position::{ChosenPosition, check_offset, partitions_of};
use crate::http::{ApiCaller, ApiError, Json, JsonBody, Path, Query};
use crate::shard::WorkContext;

/// Number of partitions that are trimmed at the same time. Each of them waits for a flush.
const CONCURRENT_TRIMS: usize = 128;

const WRONG_POLICY: &str = "records can be deleted only if the topic's cleanup.policy contains `delete`";
const INTERNAL: &str = "an internal topic cannot be trimmed";

/// The records to delete.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct TrimQuestion {
    /// The first record to keep.
    before: ChosenPosition,
    /// Only these partitions. The default is all.
    #[cfg_attr(test, schema(min_items = 1, max_items = 10000))]
    partitions: Option<Vec<i32>>,
}

/// The preview of a trim.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct TrimPreview {
    partitions: Vec<TrimmedPartition>,
}

/// The effect of a trim on one partition.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct TrimmedPartition {
    partition: i32,
    start_offset: i64,
    new_start_offset: i64,
    end_offset: i64,
}

/// The new starts of partitions.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct TrimOrder {
    #[cfg_attr(test, schema(min_items = 1, max_items = 10000))]
    offsets: Vec<PartitionStart>,
}

/// The starts of the partitions after a trim.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct TrimResult {
    offsets: Vec<PartitionStart>,
}

/// The first offset that a partition keeps.
#[derive(Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct PartitionStart {
    #[cfg_attr(test, schema(minimum = 0))]
    partition: i32,
    #[cfg_attr(test, schema(minimum = 0))]
    offset: i64,
}

/// Shows which records a trim would delete. Changes nothing.
#[cfg_attr(test, utoipa::path(post, path = "/topics/{name}/trim/preview", tag = "topics",
    operation_id = "preview_topic_trim", params(("name" = String, Path)), request_body = TrimQuestion,
    responses((status = 200, body = TrimPreview))))]
pub(super) async fn preview(
    caller: ApiCaller,
    Path(name): Path<String>,
    JsonBody(question): JsonBody<TrimQuestion>,
) -> Result<Json<TrimPreview>, ApiError> {
    let position = question.before;
    position.check()?;
    let work = async move |context: WorkContext| {
        let chosen = partitions_of(&context.client, &name, question.partitions).await?;
        check_trimmable(&context, &name)?;
        let mut partitions = Vec::new();
        for ((_, partition), landmarks) in position.landmarks(&context.client, &chosen).await? {
            let (start_offset, end_offset) = (landmarks.log.start, landmarks.log.end);
            let goal = position.resolve(&landmarks, Some(start_offset)).unwrap_or(start_offset);
            check_within(partition, goal, end_offset)?;
            let new_start_offset = goal.max(start_offset);
            partitions.push(TrimmedPartition { partition, start_offset, new_start_offset, end_offset });
        }
        Ok(TrimPreview { partitions })
    };
    caller.run(work).await.map(Json)
}

/// Deletes the records before the given offsets.
#[cfg_attr(test, utoipa::path(post, path = "/topics/{name}/trim", tag = "topics", operation_id = "trim_topic",
    params(("name" = String, Path), ExpectedTopic), request_body = TrimOrder,
    responses((status = 200, body = TrimResult))))]
pub(super) async fn trim(
    caller: ApiCaller,
    Path(name): Path<String>,
    Query(expected): Query<ExpectedTopic>,
    JsonBody(order): JsonBody<TrimOrder>,
) -> Result<Json<TrimResult>, ApiError> {
    let mut goals = BTreeMap::new();
    for PartitionStart { partition, offset } in order.offsets {
        check_offset(offset)?;
        if goals.insert(partition, offset).is_some() {
            return Err(ApiError::invalid(format!("partition {partition} is given twice")));
        }
    }
    let work = async move |context: WorkContext| {
        expected.check(&context.client, &name).await?;
        let chosen = partitions_of(&context.client, &name, Some(goals.keys().copied().collect())).await?;
        for ((_, partition), landmarks) in (ChosenPosition::Latest {}).landmarks(&context.client, &chosen).await? {
            check_within(partition, goals[&partition], landmarks.log.end)?;
        }
        let goals = chosen.into_iter().zip(goals.into_values()).collect();
        Ok(TrimResult { offsets: delete_before(&context.client, goals).await? })
    };
    caller.run(work).await.map(Json)
}

/// Refuses a topic for which DeleteRecords would be refused, so that no preview promises a trim.
fn check_trimmable(context: &WorkContext, name: &str) -> Result<(), ApiError> {
    let cluster = context.shard.cluster();
    match cluster.state().topic(name) {
        Some(topic) if topic.is_internal() => Err(ApiError::conflict(INTERNAL)),
        Some(topic) if !cluster.topic_config(topic).cleanup_policy.delete => Err(ApiError::conflict(WRONG_POLICY)),
        Some(_) | None => Ok(()),
    }
}

/// Refuses an offset after the end. It is not limited to the end, because a mistyped number would
/// then delete all records.
fn check_within(partition: i32, offset: i64, end: i64) -> Result<(), ApiError> {
    match offset <= end {
        true => Ok(()),
        false => Err(ApiError::invalid(format!("partition {partition} ends at offset {end}, before offset {offset}"))),
    }
}

async fn delete_before(client: &Client, goals: Vec<(TopicPartition, i64)>) -> Result<Vec<PartitionStart>, ApiError> {
    let mut starts = Vec::new();
    for part in goals.chunks(CONCURRENT_TRIMS) {
        let begin = |goal: &(TopicPartition, i64)| {
            let (client, goal) = (client.clone(), BTreeMap::from([goal.clone()]));
            ailurus_rt::spawn(ailurus_rt::TaskClass::Admin, async move { client.delete_records(&goal).await })
        };
        for task in part.iter().map(begin).collect::<Vec<_>>() {
            for ((_, partition), outcome) in task.await? {
                starts.push(PartitionStart { partition, offset: outcome.map_err(explain)? });
            }
        }
    }
    Ok(starts)
}

/// Words the refusals for which DeleteRecords has only a code.
fn explain(error: ailurus_client::ClientError) -> ApiError {
    match error.code() {
        Some(ErrorCode::PolicyViolation) => ApiError::conflict(WRONG_POLICY),
        Some(ErrorCode::InvalidTopicException) => ApiError::conflict(INTERNAL),
        _ => error.into(),
    }
}
