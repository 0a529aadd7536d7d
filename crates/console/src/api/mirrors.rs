//! The routes of mirrors: their lag and their faults, and pausing one.
//!
//! Both are Kafka requests of the signed-in user, so the broker checks the rights.

use ailurus_cluster::controller::topics::check_name;
use ailurus_security::acl::Operation;
use ailurus_wire::Str;
use ailurus_wire::alter_mirror::AlterMirrorRequest;
use ailurus_wire::describe_mirrors::{CopyFigures, DescribedMirror, MirroredTopic};
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};

use super::cores::rights;
use crate::http::{ApiCaller, ApiError, ApiRoute, Json, JsonBody, Paging, Path, Query, route_table};
use crate::shard::WorkContext;

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/mirrors" => list,
        PATCH "/mirrors/{name}" => alter,
    }
}

/// The condition that a listed mirror meets.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
struct MirrorQuery {
    /// Only the mirror with this name.
    name: Option<String>,
}

/// The mirrors, the oldest first.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct MirrorList {
    /// Whether the caller has the right to pause and resume them.
    may_change: bool,
    mirrors: Vec<ListedMirror>,
}

/// A mirror with one page of its topics. Its figures leave out the promoted topics.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ListedMirror {
    name: String,
    /// `copying`, `paused` or `promoted`.
    state: String,
    created_ms: i64,
    /// Addresses of brokers of the source.
    source: Vec<String>,
    source_cluster_id: String,
    /// The names and patterns of the topics to copy.
    included: Vec<String>,
    excluded: Vec<String>,
    limit_bytes_per_second: Option<i64>,
    /// Sentences about topics or offsets that are missing.
    problems: Vec<String>,
    /// Sentences about differences from the source.
    notes: Vec<String>,
    figures: MirrorFigures,
    /// The number of topics that match the search.
    total: usize,
    /// The topics with stopped partitions come first. Each part is sorted by name.
    topics: Vec<ListedMirrorTopic>,
}

/// A topic of a mirror.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ListedMirrorTopic {
    name: String,
    promoted: bool,
    /// The first stopped partition and its reason.
    fault: Option<String>,
    figures: MirrorFigures,
}

/// The sums for some partitions. Records are counted by offsets.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct MirrorFigures {
    partitions: i32,
    stopped_partitions: i32,
    /// The partitions that may differ from their source, and wait for a comparison with it.
    unchecked_partitions: i32,
    /// The partitions whose lag is unknown, and missing from the sums.
    unknown_partitions: i32,
    copied_records: i64,
    lag_records: i64,
    /// The longest time by which a partition is behind its source.
    lag_ms: i64,
    /// The records that the source has deleted before they were copied.
    missed_records: i64,
    bytes_per_second: i64,
    /// The expected time until nothing is missing. Null if it is unknown.
    remaining_ms: Option<i64>,
}

/// A change of a mirror.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct MirrorSwitch {
    paused: bool,
}

/// Lists the mirrors. The search and the page apply to the topics of each.
#[cfg_attr(test, utoipa::path(get, path = "/mirrors", tag = "mirrors", operation_id = "list_mirrors",
    params(MirrorQuery, Paging), responses((status = 200, description = "The mirrors.", body = MirrorList))))]
async fn list(
    caller: ApiCaller,
    Query(query): Query<MirrorQuery>,
    Query(paging): Query<Paging>,
) -> Result<Json<MirrorList>, ApiError> {
    let work = async move |context: WorkContext| {
        let described = context.client.describe_mirrors(query.name.as_deref(), false).await?;
        let mirrors = described.iter().map(|mirror| ListedMirror::of(mirror, &paging)).collect();
        Ok(MirrorList { may_change: rights::may(&context, Operation::Alter), mirrors })
    };
    caller.run(work).await.map(Json)
}

/// Pauses or resumes a mirror.
#[cfg_attr(test, utoipa::path(patch, path = "/mirrors/{name}", tag = "mirrors", operation_id = "alter_mirror",
    params(("name" = String, Path)), request_body = MirrorSwitch, responses((status = 204))))]
async fn alter(
    caller: ApiCaller,
    Path(name): Path<String>,
    JsonBody(switch): JsonBody<MirrorSwitch>,
) -> Result<StatusCode, ApiError> {
    check_name(&name).map_err(|_| ApiError::not_found("there is no such mirror"))?;
    let work = async move |context: WorkContext| {
        let action = if switch.paused { "pause" } else { "resume" };
        let request = AlterMirrorRequest { action: action.into(), name: name.into(), ..Default::default() };
        context.client.alter_mirror(&request).await?;
        Ok(StatusCode::NO_CONTENT)
    };
    caller.run(work).await
}

impl ListedMirror {
    fn of(mirror: &DescribedMirror, paging: &Paging) -> Self {
        let texts = |all: &[Str]| all.iter().map(Str::to_string).collect();
        let notes = |are_problems: bool| {
            mirror.notes.iter().filter(|note| note.is_problem == are_problems).map(|it| it.text.to_string()).collect()
        };
        let found = mirror.topics.iter().filter(|topic| paging.matches(&topic.name));
        let (mut ordered, running): (Vec<_>, Vec<_>) = found.partition(|topic| topic.figures.stopped_partitions > 0);
        ordered.extend(running);
        let (total, page) = paging.cut(ordered);
        ListedMirror {
            name: mirror.name.to_string(),
            state: mirror.state.to_string(),
            created_ms: mirror.created_ms,
            source: texts(&mirror.addresses),
            source_cluster_id: mirror.source_cluster_id.to_string(),
            included: texts(&mirror.included),
            excluded: texts(&mirror.excluded),
            limit_bytes_per_second: Some(mirror.bytes_per_second).filter(|limit| *limit > 0),
            problems: notes(true),
            notes: notes(false),
            figures: MirrorFigures::of(&mirror.total),
            total,
            topics: page.into_iter().map(ListedMirrorTopic::of).collect(),
        }
    }
}

impl ListedMirrorTopic {
    fn of(topic: &MirroredTopic) -> Self {
        let mut partitions = topic.partitions.iter();
        ListedMirrorTopic {
            name: topic.name.to_string(),
            promoted: topic.is_promoted,
            fault: partitions.find_map(|it| Some(format!("partition {}: {}", it.partition_index, it.fault.as_ref()?))),
            figures: MirrorFigures::of(&topic.figures),
        }
    }
}

impl MirrorFigures {
    fn of(figures: &CopyFigures) -> Self {
        MirrorFigures {
            partitions: figures.partitions,
            stopped_partitions: figures.stopped_partitions,
            unchecked_partitions: figures.unchecked_partitions,
            unknown_partitions: figures.unknown_partitions,
            copied_records: figures.copied_offsets,
            lag_records: figures.lag_offsets,
            lag_ms: figures.lag_ms,
            missed_records: figures.skipped_offsets,
            bytes_per_second: figures.bytes_per_second,
            remaining_ms: Some(figures.remaining_ms).filter(|ms| *ms >= 0),
        }
    }
}
