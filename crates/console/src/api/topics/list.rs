//! The list of topics.

use std::cmp::Ordering;

use ailurus_base::HashMap;
use ailurus_rt as rt;
use serde::{Deserialize, Serialize};

use super::totals::{LogFigures, PartitionCounts, TopicMarks};
use crate::api::offsets::logs::ClusterLogs;
use crate::api::offsets::notes::Notes;
use crate::api::offsets::readers::{ReadingGroup, reading_groups};
use crate::api::offsets::uploads::add_pending_uploads;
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
    /// The number of partitions of these topics.
    partition_total: usize,
    /// The number of internal topics that match the search, and are left out.
    internal_omitted: usize,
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
    marks: TopicMarks,
    #[serde(flatten)]
    counts: PartitionCounts,
    #[serde(flatten)]
    figures: LogFigures,
    /// The groups that have offsets in the topic or members that read it, among those that the user
    /// may describe.
    groups: usize,
    /// The lag of the group that is furthest behind. Null if no group has offsets.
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
    let mut logs = ClusterLogs::ask_for_lag(context, None, &mut notes).await;
    add_pending_uploads(context, &mut logs, &mut notes).await;
    let groups = reading_groups(context, None, &logs, &mut notes).await;
    let (readers, cluster, viewer) = (readers(groups.values()).await, context.shard.cluster(), Viewer::of(context));
    let (mut topics, mut internal_omitted, with_sizes) = (Vec::new(), 0, viewer.sees_sizes());
    for topic in metadata.topics {
        rt::yield_if_needed().await;
        if !paging.matches(&topic.name) {
            continue;
        }
        if topic.internal && !choice.internal {
            internal_omitted += 1;
            continue;
        }
        let (groups, lag) = readers.get(&*topic.name).copied().unwrap_or_default();
        topics.push(ListedTopic {
            marks: TopicMarks::of(&cluster, &viewer, &topic.name),
            counts: PartitionCounts::of(&topic),
            figures: LogFigures::of(logs.of_topic(&topic.name), with_sizes),
            groups,
            lag,
            internal: topic.internal,
            name: topic.name,
        });
    }
    // The topics are in the order of their names, and the sort is stable.
    topics.sort_by(|a, b| if choice.descending { choice.sort.compare(b, a) } else { choice.sort.compare(a, b) });
    let partition_total = topics.iter().map(|topic| topic.counts.partition_count).sum();
    let (total, topics) = paging.cut(topics);
    Ok(TopicList { total, partition_total, internal_omitted, topics, notes: notes.into_sentences() })
}

/// Returns the number of groups and the largest lag of each topic.
async fn readers<'a>(groups: impl Iterator<Item = &'a ReadingGroup>) -> HashMap<&'a str, (usize, Option<i64>)> {
    let mut readers = HashMap::<&str, (usize, Option<i64>)>::default();
    for (topic, lag) in groups.flat_map(|group| &group.topics) {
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
            TopicOrder::Size => a.figures.total_bytes.cmp(&b.figures.total_bytes),
            TopicOrder::Rate => rate(a).total_cmp(&rate(b)),
            TopicOrder::Groups => a.groups.cmp(&b.groups),
            TopicOrder::Lag => a.lag.cmp(&b.lag),
        }
    }
}
