//! One group with its members, its lag in each partition, and the lag of the last hour.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use ailurus_client::TopicPartition;
use ailurus_client::admin::groups::{GroupDescription, GroupMember};
use ailurus_rt as rt;
use serde::Serialize;

use super::ages::{AGES_MAX, RecordAges};
use super::found::{FoundGroup, GroupId};
use super::history::LagSamples;
use super::tasks::{StreamThreadDetails, StreamsDetails};
use crate::api::offsets::logs::{ClusterLogs, LedLog};
use crate::api::offsets::notes::Notes;
use crate::api::offsets::viewer::Viewer;
use crate::http::{ApiCaller, ApiError, Json, Query};
use crate::shard::WorkContext;

/// Maximum number of partitions in the description of a group. Those with the most lag are kept.
const PARTITIONS_MAX: usize = 2_000;

/// A group with its members and its lag.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct GroupDetails {
    id: String,
    /// `classic`, `consumer`, `share` or `streams`.
    #[serde(rename = "type")]
    group_type: String,
    /// Kafka's name of the state, like `Stable` or `Empty`.
    state: String,
    /// The assignor, or the protocol that the members of a classic group have agreed on.
    assignor: Option<String>,
    /// The node that coordinates the group.
    coordinator: i32,
    /// The unread records in all partitions with an offset. Null without any.
    lag: Option<i64>,
    /// The largest `lag_seconds` of the partitions.
    lag_seconds: Option<f64>,
    /// The topics with offsets or assignments, by name, with their present lag.
    topics: Vec<GroupTopic>,
    /// The number of partitions with offsets or assignments.
    partition_count: usize,
    /// The number of these partitions without an offset, which the lag leaves out.
    uncommitted_count: usize,
    /// The 2,000 of these partitions with the most lag, by topic and number.
    partitions: Vec<GroupPartition>,
    members: Vec<GroupMemberDetails>,
    streams: Option<StreamsDetails>,
    history: LagHistory,
    /// The time of this description in milliseconds since 1970.
    timestamp_ms: i64,
    /// Sentences about brokers that did not answer, or partitions without a leader.
    notes: Vec<String>,
}

/// A topic that a group reads.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct GroupTopic {
    topic: String,
    /// Null if the group has no offset in the topic, or if the lag behind an offset is unknown.
    lag: Option<i64>,
}

/// The progress of a group in one partition.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct GroupPartition {
    topic: String,
    partition: i32,
    /// The committed offset, or the start offset of a share group.
    offset: Option<i64>,
    start_offset: Option<i64>,
    end_offset: Option<i64>,
    /// The unread records. Deleted records do not count.
    lag: Option<i64>,
    /// The age of the first unread record by its timestamp. It is measured for at most the 256
    /// partitions with the most lag.
    lag_seconds: Option<f64>,
    /// The indexes in `members` of the members that read the partition.
    readers: Vec<usize>,
}

/// A member of a group.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct GroupMemberDetails {
    id: String,
    /// The static id, if the member has one.
    instance_id: Option<String>,
    client_id: String,
    host: String,
    /// The assigned partitions by topic. Null if the group does not consume topics.
    assignment: Option<BTreeMap<String, Vec<i32>>>,
    streams: Option<StreamThreadDetails>,
}

/// The lag of a group in the last hour, as far as its coordinator has sampled it.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct LagHistory {
    /// The times of the samples, 30 s apart.
    timestamps_ms: Vec<i64>,
    /// The lag at each of these times, for at most 50 topics.
    topics: BTreeMap<String, Vec<Option<i64>>>,
}

/// Describes a group of any type.
#[cfg_attr(test, utoipa::path(get, path = "/groups/details", tag = "groups", operation_id = "describe_group",
    params(GroupId), responses((status = 200, body = GroupDetails))))]
pub(super) async fn describe(caller: ApiCaller, Query(group): Query<GroupId>) -> Result<Json<GroupDetails>, ApiError> {
    caller.run(async move |context: WorkContext| gather(&context, group.id).await).await.map(Json)
}

async fn gather(context: &WorkContext, id: String) -> Result<GroupDetails, ApiError> {
    let group = FoundGroup::ask(context, &id).await?;
    let coordinator = context.client.find_coordinator(&id).await?;
    let mut notes = Notes::default();
    let members = members(&group.description);
    let mut partitions = partitions(context, &group, &members, &mut notes).await;
    let (topics, lag, partition_count) = (topics(&partitions), known_lag(&partitions), partitions.len());
    let uncommitted_count = partitions.iter().filter(|it| it.offset.is_none()).count();
    let streams = group.description.streams.as_ref().map(|it| StreamsDetails::new(it, &|at| lag_in(&partitions, at)));
    partitions.sort_by_key(|it| Reverse(it.lag));
    partitions.truncate(PARTITIONS_MAX);
    add_ages(context, &mut partitions, &mut notes).await;
    // The partition with the most lag comes first. Without its age, the others would understate.
    let ages = partitions.iter().filter_map(|it| it.lag_seconds).reduce(f64::max);
    let lag_seconds = ages.filter(|age| *age > 0.0 || partitions[0].lag_seconds.is_some());
    partitions.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    Ok(GroupDetails {
        group_type: group.description.group_type.to_owned(),
        state: group.description.state,
        assignor: Some(group.description.protocol).filter(|name| !name.is_empty()),
        coordinator,
        lag,
        lag_seconds,
        topics,
        partition_count,
        uncommitted_count,
        partitions,
        members,
        streams,
        history: history(context, &id, &mut notes).await,
        timestamp_ms: rt::unix_ms(),
        notes: notes.into_sentences(),
        id,
    })
}

fn members(group: &GroupDescription) -> Vec<GroupMemberDetails> {
    // The assignments of other protocols, like that of Kafka Connect, have another format.
    let consumes = matches!(&*group.protocol_type, "consumer" | "share" | "streams");
    let member = |(index, member): (usize, &GroupMember)| GroupMemberDetails {
        id: member.id.clone(),
        instance_id: member.instance_id.clone(),
        client_id: member.client_id.clone(),
        host: member.client_host.trim_start_matches('/').to_owned(),
        assignment: consumes.then(|| member.assignment.clone().unwrap_or_default()),
        streams: group.streams.as_ref().map(|layout| layout.members[index].clone().into()),
    };
    group.members.iter().enumerate().map(member).collect()
}

/// Returns the partitions with offsets or assignments in order, in the topics that the user may
/// describe.
async fn partitions(
    context: &WorkContext,
    group: &FoundGroup,
    members: &[GroupMemberDetails],
    notes: &mut Notes,
) -> Vec<GroupPartition> {
    let viewer = Viewer::of(context);
    let mut readers: BTreeMap<TopicPartition, Vec<usize>> =
        group.offsets.keys().map(|place| (place.clone(), Vec::new())).collect();
    for (index, member) in members.iter().enumerate() {
        for (topic, numbers) in member.assignment.iter().flatten().filter(|(topic, _)| viewer.sees_topic(topic)) {
            numbers.iter().for_each(|number| readers.entry((topic.clone(), *number)).or_default().push(index));
        }
        rt::yield_if_needed().await;
    }
    let topics: BTreeSet<&String> = readers.keys().map(|(topic, _)| topic).collect();
    let logs = ClusterLogs::ask_for_lag(context, Some(topics.into_iter().cloned().collect()), notes).await;
    let row = |(place, readers): (TopicPartition, Vec<usize>)| {
        let (offset, log) = (group.offsets.get(&place).copied(), logs.get(&place.0, place.1));
        let lag = group.share_lags.get(&place).copied().or_else(|| Some(unread(offset?, log?)));
        GroupPartition {
            topic: place.0,
            partition: place.1,
            offset,
            start_offset: log.map(|log| log.start),
            end_offset: log.map(|log| log.end),
            lag,
            lag_seconds: (lag == Some(0)).then_some(0.0),
            readers,
        }
    };
    readers.into_iter().map(row).collect()
}

fn unread(offset: i64, log: LedLog) -> i64 {
    (log.end - offset.max(log.start)).max(0)
}

/// Returns the lag in one of the `partitions`, which are sorted by topic and number.
fn lag_in(partitions: &[GroupPartition], (topic, number): &TopicPartition) -> Option<i64> {
    partitions[partitions.binary_search_by_key(&(topic, *number), |it| (&it.topic, it.partition)).ok()?].lag
}

fn known_lag(partitions: &[GroupPartition]) -> Option<i64> {
    partitions.iter().filter_map(|it| it.lag).reduce(i64::saturating_add)
}

fn topics(partitions: &[GroupPartition]) -> Vec<GroupTopic> {
    let topic = |partitions: &[GroupPartition]| GroupTopic {
        topic: partitions[0].topic.clone(),
        // In the chart, a partial sum would look as if the group had caught up.
        lag: known_lag(partitions).filter(|_| partitions.iter().all(|it| it.lag.is_some() || it.offset.is_none())),
    };
    partitions.chunk_by(|one, next| one.topic == next.topic).map(topic).collect()
}

/// Measures the lag in seconds of the first `partitions`, which are in the order of falling lag.
async fn add_ages(context: &WorkContext, partitions: &mut [GroupPartition], notes: &mut Notes) {
    let record = |it: &GroupPartition| Some((it.topic.clone(), it.partition, it.offset.filter(|_| it.lag > Some(0))?));
    let records: Vec<_> = partitions.iter().take(AGES_MAX).map_while(record).collect();
    if records.is_empty() {
        return;
    }
    for (index, age_ms) in notes.answers(context.ask_brokers(RecordAges { records }).await).into_iter().flatten() {
        if let Some(partition) = partitions.get_mut(index) {
            partition.lag_seconds = Some(age_ms as f64 / 1000.0);
        }
    }
}

async fn history(context: &WorkContext, id: &str, notes: &mut Notes) -> LagHistory {
    let answers = notes.answers(context.ask_brokers(LagSamples { group: id.to_owned() }).await);
    // A former coordinator has samples until it takes its next one.
    let samples = answers.into_iter().max_by_key(|samples| samples.times.last().copied()).unwrap_or_default();
    let viewer = Viewer::of(context);
    let topics = samples.topics.into_iter().filter(|(topic, _)| viewer.sees_topic(topic)).collect();
    LagHistory { timestamps_ms: samples.times, topics }
}
