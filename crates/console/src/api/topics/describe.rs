//! One topic with its partitions.

use ailurus_client::PartitionMetadata;
use ailurus_cluster::controller::topics::check_name;
use serde::Serialize;

use super::totals::{LogFigures, PartitionCounts, TopicMarks};
use crate::api::offsets::logs::{ClusterLogs, LedLog};
use crate::api::offsets::notes::Notes;
use crate::api::offsets::uploads::add_pending_uploads;
use crate::api::offsets::viewer::Viewer;
use crate::http::{ApiCaller, ApiError, Json, Paging, Path, Query};
use crate::shard::WorkContext;

/// A topic with one page of its partitions.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct TopicDetails {
    name: String,
    id: String,
    internal: bool,
    #[serde(flatten)]
    marks: TopicMarks,
    #[serde(flatten)]
    counts: PartitionCounts,
    #[serde(flatten)]
    figures: LogFigures,
    /// The number of partitions whose number matches the search.
    total: usize,
    partitions: Vec<TopicPartitionDetails>,
    /// Sentences about brokers that did not answer.
    notes: Vec<String>,
}

/// A partition of a topic.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct TopicPartitionDetails {
    partition: i32,
    leader: Option<i32>,
    /// The nodes with a replica. The first one is the preferred leader.
    replicas: Vec<i32>,
    in_sync: Vec<i32>,
    start_offset: Option<i64>,
    /// The high watermark.
    end_offset: Option<i64>,
    #[serde(flatten)]
    figures: LogFigures,
}

/// Describes a topic and its partitions.
#[cfg_attr(test, utoipa::path(get, path = "/topics/{name}", tag = "topics", operation_id = "describe_topic",
    params(("name" = String, Path), Paging), responses((status = 200, body = TopicDetails))))]
pub(super) async fn describe(
    caller: ApiCaller,
    Path(name): Path<String>,
    Query(paging): Query<Paging>,
) -> Result<Json<TopicDetails>, ApiError> {
    check_name(&name).map_err(ApiError::invalid)?;
    caller.run(async move |context: WorkContext| gather(&context, name, &paging).await).await.map(Json)
}

async fn gather(context: &WorkContext, name: String, paging: &Paging) -> Result<TopicDetails, ApiError> {
    let mut topic = context.client.topic(&name, false).await?;
    let mut notes = Notes::default();
    let mut logs = ClusterLogs::ask(context, Some(vec![name.clone()]), &mut notes).await;
    add_pending_uploads(context, &mut logs, &mut notes).await;
    let (counts, with_sizes) = (PartitionCounts::of(&topic), Viewer::of(context).sees_sizes());
    topic.partitions.retain(|it| paging.matches(&it.partition.to_string()));
    let (total, page) = paging.cut(topic.partitions);
    let partitions = page.into_iter().map(|it| partition(logs.get(&name, it.partition), it, with_sizes)).collect();
    Ok(TopicDetails {
        id: topic.id.to_string(),
        internal: topic.internal,
        marks: TopicMarks::of(&context.shard.cluster(), &Viewer::of(context), &name),
        counts,
        figures: LogFigures::of(logs.of_topic(&name), with_sizes),
        total,
        partitions,
        notes: notes.into_sentences(),
        name,
    })
}

fn partition(log: Option<LedLog>, metadata: PartitionMetadata, with_sizes: bool) -> TopicPartitionDetails {
    TopicPartitionDetails {
        partition: metadata.partition,
        leader: Some(metadata.leader).filter(|leader| *leader >= 0),
        replicas: metadata.replicas,
        in_sync: metadata.isr,
        start_offset: log.map(|log| log.start),
        end_offset: log.map(|log| log.end),
        figures: LogFigures::of(log.iter(), with_sizes),
    }
}
