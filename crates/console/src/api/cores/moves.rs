//! The moves that are under way, held up or complete, each with its reason.

use ailurus_cluster::balancing::report;
use ailurus_model::{NodeId, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use serde::Serialize;

use super::groups::{MOVED, MoveGroup, MoveGroups, MovedPartition, RELOCATED, SUBSTITUTED};
use super::leadership::{LeaderCandidates, all_partitions};
use super::rights;
use crate::http::{ApiCaller, ApiError, Json};
use crate::shard::WorkContext;

/// Moves are listed for this time after their end.
const AGE_MAX_MS: u64 = 60 * 60 * 1000;

/// The moves of the present and of the last hour.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct MoveList {
    /// At most 50 groups: first those of the present, then the latest.
    groups: Vec<MoveGroup>,
    /// The reason why load is not evened out at present.
    pause: Option<String>,
    /// Sentences about moves that are missing from the list.
    notes: Vec<String>,
}

/// Lists the moves of partitions, leaderships and replicas, grouped by their reason.
#[cfg_attr(test, utoipa::path(get, path = "/cores/moves", tag = "cores", operation_id = "list_moves",
    responses((status = 200, body = MoveList))))]
pub(super) async fn list(caller: ApiCaller) -> Result<Json<MoveList>, ApiError> {
    let list = async move |context: WorkContext| {
        rights::require(&context, Operation::Describe).await?;
        let (mut groups, mut notes) = (MoveGroups::default(), Vec::new());
        let pause = add_planned(&context, &mut groups).await.unwrap_or_else(|why| {
            notes.push(format!("The moves that are under way are unknown: {why}."));
            None
        });
        add_settled(&context, &mut groups).await;
        add_relocated(&context, &mut groups).await;
        Ok(MoveList { groups: groups.into_list(), pause, notes })
    };
    caller.run(list).await.map(Json)
}

/// Adds what the planner reports, and returns the reason for its pause.
async fn add_planned(context: &WorkContext, groups: &mut MoveGroups) -> Result<Option<String>, String> {
    if !context.shard.has_controller().await {
        return Err("there is no controller".to_owned());
    }
    let balance = context.client.describe_balance(None, false).await.map_err(|error| error.to_string())?;
    for planned in &balance.partitions {
        groups.add_planned(planned, rights::sees(context, &planned.topic));
        rt::yield_if_needed().await;
    }
    Ok(balance.pause.as_deref().map(str::to_owned))
}

/// Adds the moves that have ended, and the partitions that are not with their preferred leader.
async fn add_settled(context: &WorkContext, groups: &mut MoveGroups) {
    let (cluster, now_ms) = (context.shard.cluster(), rt::unix_ms());
    for id in all_partitions(&cluster) {
        rt::yield_if_needed().await;
        let state = cluster.state();
        let is_settled = |_: &LeaderCandidates| !state.plan().moves.contains_key(&id);
        let Some(leadership) = LeaderCandidates::of(&cluster, id).filter(is_settled) else { continue };
        if let Some(reason) = leadership.substitution(&cluster) {
            let name = || named(context, id, &leadership.preferred[..1], leadership.leader.as_slice());
            groups.add((SUBSTITUTED, reason), None, name);
        }
        let past = state.plan().past.get(&id).map(|past| (past.reason, now_ms.abs_diff(past.ended_ms)));
        if let Some((reason, age_ms)) = past.filter(|(_, age_ms)| *age_ms < AGE_MAX_MS) {
            groups.add((MOVED, reason.to_string()), Some(age_ms), || named(context, id, &[], &leadership.preferred));
        }
    }
}

/// Adds the replicas that have changed their shard.
async fn add_relocated(context: &WorkContext, groups: &mut MoveGroups) {
    for (broker, load) in report::loads(&context.shard.cluster()).await {
        for replica in &load.replicas {
            let relocated = replica.relocated.map(|(cause, age)| (cause, age.as_millis() as u64));
            if let Some((cause, age_ms)) = relocated.filter(|(_, age_ms)| *age_ms < AGE_MAX_MS) {
                let name = || named(context, replica.partition, &[], &[broker]);
                groups.add((RELOCATED, format!("on broker {broker}, {cause}")), Some(age_ms), name);
            }
            rt::yield_if_needed().await;
        }
    }
}

/// Names a partition, unless its topic is gone or the user may not describe it.
fn named(context: &WorkContext, id: TopicIdPartition, from: &[NodeId], to: &[NodeId]) -> Option<MovedPartition> {
    let topic = context.shard.cluster().state().topic_by_id(id.topic)?.name.to_string();
    let ids = |brokers: &[NodeId]| brokers.iter().map(|broker| broker.0).collect();
    let is_visible = rights::sees(context, &topic);
    is_visible.then(|| MovedPartition { topic, partition: id.partition.0, from: ids(from), to: ids(to) })
}
