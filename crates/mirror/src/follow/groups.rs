//! Copies the committed offsets of the source's groups.

use std::collections::BTreeMap;

use ailurus_client::admin::groups::Committed;
use ailurus_client::{ClientError, TopicPartition};
use ailurus_cluster::controller::command::Command;
use ailurus_cluster::metadata::mirrors::MirrorId;
use ailurus_cluster::{ClusterShard, OFFSETS_TOPIC};
use ailurus_model::{PartitionId, Revision, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;

use super::notes::MirrorNotes;
use crate::messages::{CopyFault, CopyStatus, GroupOffsets, MirrorAnswer, MirrorCall};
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
    let (mut is_complete, mut calls, mut names) = (true, Vec::new(), Vec::new());
    for (place, group) in groups.iter().enumerate() {
        let Some(coordinator) = service.groups.partition_of(&group.id) else { return false };
        for part in within_copies(cluster, group, statuses).chunks(COMMIT_OFFSETS_MAX) {
            let offsets = GroupOffsets { mirror, group: group.id.clone(), offsets: part.to_vec(), promoted_at };
            calls.push((coordinator, MirrorCall::Commit(offsets)));
            names.push(&group.id);
        }
        if calls.len() < COMMITS_MAX && place + 1 < groups.len() {
            continue;
        }
        for (name, answer) in names.drain(..).zip(service.ask(std::mem::take(&mut calls)).await) {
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
    }
    is_complete
}

/// Returns the offsets of a group, limited to the ends of the copies. A consumer beyond the end
/// would skip the records that get these offsets after a forced promotion.
fn within_copies(
    cluster: &ClusterShard,
    group: &SourceGroup,
    statuses: &BTreeMap<TopicIdPartition, CopyStatus>,
) -> Vec<(String, i32, i64, String)> {
    let state = cluster.state();
    let limited = |(topic, index, offset, text): &(String, i32, i64, String)| {
        let end = statuses.get(&state.topic(topic)?.partition(PartitionId(*index)))?.end.0;
        let end = if rt::planted!("copy offsets beyond the end of a mirror") { i64::MAX } else { end };
        // The text describes the position of the source's offset, and no other one.
        Some((topic.clone(), *index, end.min(*offset), if *offset <= end { text.clone() } else { String::new() }))
    };
    group.offsets.iter().filter_map(limited).collect()
}
