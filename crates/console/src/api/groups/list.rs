//! The list of groups.

use std::cmp::Ordering;
use std::time::Duration;

use ailurus_client::{Client, ClientError, Target};
use ailurus_cluster::controller::topics::check_name;
use ailurus_rt as rt;
use ailurus_wire::list_groups::{self, ListGroupsRequest};
use serde::{Deserialize, Serialize};

use crate::api::offsets::logs::ClusterLogs;
use crate::api::offsets::notes::Notes;
use crate::api::offsets::readers::{ReadingGroup, reading_groups};
use crate::http::{ApiCaller, ApiError, Json, Paging, Query};
use crate::shard::WorkContext;

/// Longest wait for the groups of one broker.
const LIST_TIME_MAX: Duration = Duration::from_secs(2);
/// Maximum number of topics that the list names for one group.
const TOPICS_NAMED_MAX: usize = 3;

/// Which groups are listed, and in which order.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
pub(super) struct GroupChoice {
    /// The column to sort by. Unknown values count as the smallest.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    sort: GroupOrder,
    /// Whether the largest values come first.
    #[serde(default)]
    descending: bool,
    /// Only groups of this type.
    #[serde(rename = "type")]
    #[cfg_attr(test, param(inline))]
    group_type: Option<GroupKind>,
    /// Only groups that have offsets in this topic or members that read it. The lag is then that in
    /// this topic.
    #[cfg_attr(test, param(min_length = 1, max_length = 249))]
    topic: Option<String>,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum GroupOrder {
    #[default]
    Id,
    Type,
    State,
    Members,
    Lag,
}

#[derive(Clone, Copy, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum GroupKind {
    Classic,
    Consumer,
    Share,
    Streams,
}

/// One page of the groups.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct GroupList {
    /// The number of groups that match.
    total: usize,
    groups: Vec<ListedGroup>,
    /// Sentences about brokers that did not answer, or partitions without a leader.
    notes: Vec<String>,
}

/// A group in the list.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ListedGroup {
    id: String,
    /// `classic`, `consumer`, `share` or `streams`.
    #[serde(rename = "type")]
    group_type: String,
    /// Kafka's name of the state, like `Stable` or `Empty`.
    state: String,
    /// Null without the right Describe on the group.
    members: Option<usize>,
    /// The number of topics that have offsets or that members read, among those that the user may
    /// describe.
    topic_count: usize,
    /// The three of these topics with the most lag.
    topics: Vec<String>,
    /// The unread records in these topics. Null without any offset.
    lag: Option<i64>,
}

/// Lists the groups that the user may see, with their lag.
#[cfg_attr(test, utoipa::path(get, path = "/groups", tag = "groups", operation_id = "list_groups",
    params(Paging, GroupChoice), responses((status = 200, body = GroupList))))]
pub(super) async fn list(
    caller: ApiCaller,
    Query(paging): Query<Paging>,
    Query(choice): Query<GroupChoice>,
) -> Result<Json<GroupList>, ApiError> {
    choice.topic.as_deref().map_or(Ok(()), check_name).map_err(ApiError::invalid)?;
    caller.run(async move |context: WorkContext| gather(&context, &paging, &choice).await).await.map(Json)
}

async fn gather(context: &WorkContext, paging: &Paging, choice: &GroupChoice) -> Result<GroupList, ApiError> {
    if let Some(topic) = &choice.topic {
        context.client.topic(topic, false).await?;
    }
    let mut notes = Notes::default();
    let listed = list_all(&context.client, choice.group_type, &mut notes).await?;
    let logs = ClusterLogs::ask_for_lag(context, choice.topic.clone().map(|topic| vec![topic]), &mut notes).await;
    let readers = reading_groups(context, choice.topic.clone(), &logs, &mut notes).await;
    let mut groups = Vec::new();
    for group in &listed {
        rt::yield_if_needed().await;
        let reader = readers.get(&*group.group_id);
        if paging.matches(&group.group_id) && (choice.topic.is_none() || reader.is_some_and(|it| !it.topics.is_empty()))
        {
            groups.push(row(group, reader));
        }
    }
    groups.sort_unstable_by(|a, b| a.id.cmp(&b.id));
    // Two brokers may list a group while its coordinator changes.
    groups.dedup_by(|a, b| a.id == b.id);
    rt::yield_if_needed().await;
    groups.sort_by(|a, b| if choice.descending { choice.sort.compare(b, a) } else { choice.sort.compare(a, b) });
    let (total, groups) = paging.cut(groups);
    Ok(GroupList { total, groups, notes: notes.into_sentences() })
}

/// Asks each node once for its groups. Unlike [`Client::list_groups`], this does not wait for a
/// node that fails.
async fn list_all(
    client: &Client,
    kind: Option<GroupKind>,
    notes: &mut Notes,
) -> Result<Vec<list_groups::ListedGroup>, ClientError> {
    let types_filter = kind.into_iter().map(|kind| kind.name().into()).collect();
    let request = ListGroupsRequest { types_filter, ..Default::default() };
    let mut groups = Vec::new();
    for node in client.metadata(Some(&[]), false).await?.brokers {
        match rt::timeout(LIST_TIME_MAX, client.call(Target::Node(node.id), &request)).await {
            Ok(Ok(response)) => {
                if response.error_code.is_error() {
                    notes.missing(node.id, response.error_code.message().to_owned());
                }
                groups.extend(response.groups);
            }
            Ok(Err(error)) => notes.missing(node.id, error.to_string()),
            Err(_) => notes.missing(node.id, format!("it took more than {} s", LIST_TIME_MAX.as_secs())),
        }
    }
    Ok(groups)
}

fn row(group: &list_groups::ListedGroup, reader: Option<&ReadingGroup>) -> ListedGroup {
    let mut topics: Vec<(&String, &Option<i64>)> = reader.iter().flat_map(|reader| &reader.topics).collect();
    topics.sort_by_key(|(_, lag)| std::cmp::Reverse(*lag));
    ListedGroup {
        id: group.group_id.to_string(),
        group_type: group.group_type.to_string(),
        state: group.group_state.to_string(),
        members: reader.map(|reader| reader.members),
        topic_count: topics.len(),
        topics: topics.iter().take(TOPICS_NAMED_MAX).map(|(name, _)| (*name).clone()).collect(),
        lag: topics.iter().filter_map(|(_, lag)| **lag).reduce(i64::saturating_add),
    }
}

impl GroupKind {
    fn name(self) -> &'static str {
        match self {
            GroupKind::Classic => "classic",
            GroupKind::Consumer => "consumer",
            GroupKind::Share => "share",
            GroupKind::Streams => "streams",
        }
    }
}

impl GroupOrder {
    fn compare(self, a: &ListedGroup, b: &ListedGroup) -> Ordering {
        match self {
            GroupOrder::Id => a.id.cmp(&b.id),
            GroupOrder::Type => a.group_type.cmp(&b.group_type),
            GroupOrder::State => a.state.cmp(&b.state),
            GroupOrder::Members => a.members.cmp(&b.members),
            GroupOrder::Lag => a.lag.cmp(&b.lag),
        }
    }
}
