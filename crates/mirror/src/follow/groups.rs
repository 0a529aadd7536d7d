//! Copies the committed offsets of the source's groups, and compares them after a promotion.

use std::collections::BTreeMap;

use ailurus_client::admin::groups::Committed;
use ailurus_client::{ClientError, TopicPartition};
use ailurus_cluster::controller::command::Command;
use ailurus_cluster::metadata::mirrors::MirrorId;
use ailurus_cluster::{ClusterShard, OFFSETS_TOPIC};
use ailurus_model::{FormatLevel, Offset, PartitionId, Revision, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;

use super::notes::MirrorNotes;
use crate::messages::{CopyFault, CopyStatus, GroupOffsets, LateCommit, MirrorAnswer, MirrorCall, SourceCommits};
use crate::service::MirrorService;
use crate::source::{self, SourceCluster};

/// The number of groups whose offsets are requested at the same time.
const REQUESTS_MAX: usize = 32;
/// Offsets in one commit, so that it stays below the limit for one write.
const COMMIT_OFFSETS_MAX: usize = 100;
/// The number of commits that are under way at the same time.
const COMMITS_MAX: usize = 200;

/// A group of the source.
pub(crate) struct SourceGroup {
    pub(crate) id: String,
    /// Whether it has members there.
    pub(crate) is_active: bool,
    /// Whether an open transaction is about to change its offsets.
    pub(crate) is_unstable: bool,
    /// See [`GroupOffsets::offsets`].
    offsets: Vec<(String, i32, i64, String)>,
}

/// Returns the groups that have offsets in the topics for which `is_wanted` returns true. With
/// `is_stable`, waits for open transactions that change these offsets.
pub(crate) async fn read(
    source: &SourceCluster,
    is_wanted: &dyn Fn(&str) -> bool,
    mut is_stable: bool,
    notes: &mut MirrorNotes,
) -> Result<Vec<SourceGroup>, CopyFault> {
    let mut listed = source.client().list_groups().await.map_err(|error| source::fault_of(&error))?;
    for group in listed.extract_if(.., |group| group.group_type.eq_ignore_ascii_case("share")) {
        notes.about("group", &group.id, false, "the state of a share group is not copied");
    }
    let mut groups = Vec::new();
    for part in listed.chunks(REQUESTS_MAX) {
        let ask = |id: String| {
            let client = source.client().clone();
            rt::spawn(rt::TaskClass::Admin, async move { client.all_offsets(&id).await })
        };
        for (group, answer) in part.iter().zip(part.iter().map(|group| ask(group.id.clone())).collect::<Vec<_>>()) {
            let mut committed = match answer.await {
                Err(error) if error.missing_group().is_some() => continue,
                Err(error) if error.code().is_some() => {
                    let why = error.code().map(|code| format!("the offsets are not copied: the source answers {code}"));
                    // The rights of a mirror may leave out the groups of other teams.
                    let is_problem = error.code() != Some(ErrorCode::GroupAuthorizationFailed);
                    notes.about("group", &group.id, is_problem, why.unwrap_or_default());
                    continue;
                }
                answer => answer.map_err(|error| source::fault_of(&error))?,
            };
            committed.retain(|(topic, _), _| is_wanted(topic));
            if committed.is_empty() {
                continue;
            }
            let is_unstable = is_stable && !stabilize(source, &group.id, &mut committed).await?;
            // One such group is reason enough to try again later.
            is_stable &= !is_unstable;
            let offsets = committed.into_iter().map(|((topic, index), it)| (topic, index, it.offset, it.metadata));
            let is_active = !matches!(&*group.state, "" | "Empty" | "Dead");
            groups.push(SourceGroup { id: group.id.clone(), is_active, is_unstable, offsets: offsets.collect() });
        }
    }
    Ok(groups)
}

/// Reads `committed` again, once no open transaction has offsets for these partitions. Returns
/// false if one stays open.
async fn stabilize(
    source: &SourceCluster,
    group: &str,
    committed: &mut BTreeMap<TopicPartition, Committed>,
) -> Result<bool, CopyFault> {
    match source.client().stable_offsets(group, &Vec::from_iter(committed.keys().cloned())).await {
        Ok(stable) => *committed = stable,
        Err(ClientError::Timeout { last: Some(last), .. }) if last.code() == Some(ErrorCode::UnstableOffsetCommit) => {
            return Ok(false);
        }
        Err(error) => return Err(source::fault_of(&error)),
    }
    Ok(true)
}

/// Commits the offsets of `groups` here, but none beyond the end of its copy in `statuses`. For
/// `promoted_at`, see [`GroupOffsets`]. Returns false if a coordinator was not available.
pub(crate) async fn apply(
    service: &MirrorService,
    mirror: MirrorId,
    groups: &[SourceGroup],
    statuses: &BTreeMap<TopicIdPartition, CopyStatus>,
    promoted_at: Option<Revision>,
    notes: &mut MirrorNotes,
) -> bool {
    let cluster = &service.cluster;
    if !groups.is_empty() && cluster.state().topic(OFFSETS_TOPIC).is_none() {
        // The commits below find no coordinator if this fails.
        _ = cluster.submit(Command::CreateTopics(vec![cluster.offsets_topic()])).await;
        cluster.until_led(OFFSETS_TOPIC, std::time::Duration::from_secs(5)).await;
    }
    let end_of = |(topic, index): &TopicPartition| {
        let end = statuses.get(&cluster.state().topic(topic)?.partition(PartitionId(*index)))?.end;
        Some(if rt::planted!("copy offsets beyond the end of a mirror") { Offset(i64::MAX) } else { end })
    };
    let call = |read: SourceCommits| {
        let limited = GroupOffsets { promoted_at, ..read.limited };
        match takes_source_offsets(cluster) {
            true => MirrorCall::Follow(SourceCommits { limited, ..read }),
            false => MirrorCall::Commit(limited),
        }
    };
    let Some(answers) = ask_coordinators(service, mirror, groups, &end_of, &call).await else { return false };
    let mut is_complete = true;
    for (name, answer) in answers {
        match answer {
            MirrorAnswer::Committed => {}
            MirrorAnswer::GroupIsActive => {
                notes.about("group", name, false, "the offsets are not copied while it has members here");
            }
            MirrorAnswer::CommitRefused(why) => {
                notes.about("group", name, true, format_args!("the offsets are not copied: {why}"));
            }
            _ => is_complete = false,
        }
    }
    is_complete
}

/// Names the `groups` that have committed offsets on the source after the promotion. `ends` are the
/// ends that the source has of the promoted partitions.
pub(crate) async fn compare(
    service: &MirrorService,
    mirror: MirrorId,
    groups: &[SourceGroup],
    ends: &BTreeMap<TopicPartition, Offset>,
    notes: &mut MirrorNotes,
) {
    if !groups.is_empty() && !takes_source_offsets(&service.cluster) {
        return notes.difference("the offsets of groups are not compared until all brokers run this release");
    }
    let answers = ask_coordinators(service, mirror, groups, &|it| ends.get(it).copied(), &MirrorCall::Compare).await;
    // Without coordinators, this cluster has no offsets.
    let all_missing = || groups.iter().map(|it| (&*it.id, MirrorAnswer::Compared(LateCommit::Missing))).collect();
    for (name, answer) in answers.unwrap_or_else(all_missing) {
        let (is_problem, text) = match answer {
            MirrorAnswer::Compared(LateCommit::None) => continue,
            MirrorAnswer::Compared(LateCommit::Overtaken) => {
                (false, "it has committed offsets on the source after the promotion, and higher ones here")
            }
            MirrorAnswer::Compared(LateCommit::MissingOrReset) => {
                (false, "it has higher offsets on the source than here, after a later commit there or a reset here")
            }
            MirrorAnswer::Compared(LateCommit::Missing) => (
                true,
                "the source has committed offsets that this cluster lacks; stop the group there, and set them here \
                 with `ailurus group reset`",
            ),
            _ => (true, "the offsets were not compared, because their coordinator here is not available"),
        };
        notes.about("group", name, is_problem, text);
    }
}

/// Returns whether all brokers know the calls with [`SourceCommits`].
fn takes_source_offsets(cluster: &ClusterShard) -> bool {
    cluster.state().brokers().all(|broker| *broker.levels().end() >= FormatLevel::THIRD)
}

/// The function that returns the highest offset that a group may have in a partition.
type OffsetLimit<'a> = &'a dyn Fn(&TopicPartition) -> Option<Offset>;

/// Sends the offsets of `groups` to their coordinators, in parts. Returns each answer with its
/// group, or `None` if the cluster has no coordinators.
async fn ask_coordinators<'a>(
    service: &MirrorService,
    mirror: MirrorId,
    groups: &'a [SourceGroup],
    end_of: OffsetLimit<'_>,
    call: &dyn Fn(SourceCommits) -> MirrorCall,
) -> Option<Vec<(&'a str, MirrorAnswer)>> {
    let (mut calls, mut names, mut answers) = (Vec::new(), Vec::new(), Vec::new());
    for (place, group) in groups.iter().enumerate() {
        let coordinator = service.groups.partition_of(&group.id)?;
        for part in group.offsets.chunks(COMMIT_OFFSETS_MAX) {
            let read = limited(mirror, group, part, end_of);
            if !read.original.is_empty() {
                calls.push((coordinator, call(read)));
                names.push(&*group.id);
            }
        }
        if calls.len() >= COMMITS_MAX || place + 1 == groups.len() {
            answers.extend(names.drain(..).zip(service.ask(std::mem::take(&mut calls)).await));
        }
    }
    Some(answers)
}

/// Limits some `offsets` of a group to the ends of their partitions. A consumer beyond the end of a
/// copy would skip the records that get these offsets after a forced promotion.
fn limited(
    mirror: MirrorId,
    group: &SourceGroup,
    offsets: &[(String, i32, i64, String)],
    end_of: OffsetLimit<'_>,
) -> SourceCommits {
    let limit = |(topic, index, offset, text): &(String, i32, i64, String)| {
        let Offset(end) = end_of(&(topic.clone(), *index))?;
        // The text describes the position of the source's offset, and no other one.
        let text = if *offset <= end { text.clone() } else { String::new() };
        Some(((topic.clone(), *index, end.min(*offset), text), *offset))
    };
    let (offsets, original) = offsets.iter().filter_map(limit).unzip();
    let limited = GroupOffsets { mirror, group: group.id.clone(), offsets, promoted_at: None };
    SourceCommits { limited, original, is_active: group.is_active }
}
