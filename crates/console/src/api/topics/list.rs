//! The list of topics.

use std::cmp::Ordering;

use ailurus_base::HashMap;
use ailurus_rt as rt;
use serde::{Deserialize, Serialize};

use super::totals::{LogFigures, PartitionCounts};
use crate::api::offsets::lags::{Lag, visible_lags};
use crate::api::offsets::logs::ClusterLogs;
use crate::api::offsets::notes::Notes;
use crate::api::offsets::viewer::Viewer;
use crate::http::{ApiCaller, ApiError, Json, Paging, Query};
use crate::shard::WorkContext;

/// Which topics are listed, and in which order.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
pub(super) struct TopicChoice {
    /// The column to sort by. Unknown values count as the smallest.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    sort: TopicOrder,
    /// Whether the largest values come first.
    #[serde(default)]
    descending: bool,
    /// Whether internal topics are listed too.
    #[serde(default)]
    internal: bool,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum TopicOrder {
    #[default]
    Name,
    Partitions,
    Records,
    Size,
    Rate,
    Groups,
    Lag,
}

/// One page of the topics.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct TopicList {
    /// The number of topics that match.
    total: usize,
    topics: Vec<ListedTopic>,
    /// Sentences about brokers that did not answer.
    notes: Vec<String>,
}

/// A topic in the list.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ListedTopic {
    name: String,
    internal: bool,
    #[serde(flatten)]
    counts: PartitionCounts,
    #[serde(flatten)]
    figures: LogFigures,
    /// The groups with offsets in the topic, among those that the user may describe.
    groups: usize,
    /// The lag of the group that is furthest behind. Null without a group.
    lag: Option<i64>,
}

/// Lists the topics that the user may describe, with their size, rate and lag.
#[cfg_attr(test, utoipa::path(get, path = "/topics", tag = "topics", operation_id = "list_topics",
    params(Paging, TopicChoice), responses((status = 200, body = TopicList))))]
pub(super) async fn list(
    caller: ApiCaller,
    Query(paging): Query<Paging>,
    Query(choice): Query<TopicChoice>,
) -> Result<Json<TopicList>, ApiError> {
    caller.run(async move |context: WorkContext| gather(&context, &paging, &choice).await).await.map(Json)
}

async fn gather(context: &WorkContext, paging: &Paging, choice: &TopicChoice) -> Result<TopicList, ApiError> {
    let metadata = context.client.metadata(None, false).await?;
    let mut notes = Notes::default();
    let logs = ClusterLogs::ask_for_lag(context, None, &mut notes).await;
    let lags = visible_lags(context, &logs, &mut notes).await;
    let (readers, with_sizes) = (readers(&lags).await, Viewer::of(context).sees_sizes());
    let mut topics = Vec::new();
    for topic in metadata.topics {
        rt::yield_if_needed().await;
        if (choice.internal || !topic.internal) && paging.matches(&topic.name) {
            let read = readers.get(&*topic.name);
            topics.push(ListedTopic {
                counts: PartitionCounts::of(&topic),
                figures: LogFigures::of(logs.of_topic(&topic.name), with_sizes),
                groups: read.map_or(0, |(groups, _)| *groups),
                lag: read.map(|(_, lag)| *lag),
                internal: topic.internal,
                name: topic.name,
            });
        }
    }
    // The topics are in the order of their names, and the sort is stable.
    topics.sort_by(|a, b| if choice.descending { choice.sort.compare(b, a) } else { choice.sort.compare(a, b) });
    let (total, topics) = paging.cut(topics);
    Ok(TopicList { total, topics, notes: notes.into_sentences() })
}

/// Returns the number of groups and the largest lag of each topic.
async fn readers(lags: &[Lag]) -> HashMap<&str, (usize, i64)> {
    let mut readers = HashMap::<&str, (usize, i64)>::default();
    for (topic, lag) in lags.iter().flat_map(|group| &group.topics) {
        let (groups, largest) = readers.entry(topic).or_default();
        (*groups, *largest) = (*groups + 1, (*largest).max(*lag));
        rt::yield_if_needed().await;
    }
    readers
}

impl TopicOrder {
    fn compare(self, a: &ListedTopic, b: &ListedTopic) -> Ordering {
        let rate = |topic: &ListedTopic| topic.figures.records_per_second.unwrap_or(-1.0);
        match self {
            TopicOrder::Name => a.name.cmp(&b.name),
            TopicOrder::Partitions => a.counts.partition_count.cmp(&b.counts.partition_count),
            TopicOrder::Records => a.figures.records.cmp(&b.figures.records),
            TopicOrder::Size => a.figures.size_bytes.cmp(&b.figures.size_bytes),
            TopicOrder::Rate => rate(a).total_cmp(&rate(b)),
            TopicOrder::Groups => a.groups.cmp(&b.groups),
            TopicOrder::Lag => a.lag.cmp(&b.lag),
        }
    }
}
