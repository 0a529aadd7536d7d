//! The plans that are shown before a broker is changed. Nothing here changes anything.
//!
//! Moves between brokers and between shards come from the planners that would make them.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::balancing::report;
use ailurus_cluster::planner::load::LoadReport;
use ailurus_cluster::planner::shards::{ReplicaFacts, propose};
use ailurus_model::NodeId;
use ailurus_rt as rt;
use ailurus_wire::describe_balance::PartitionBalance;
use serde::Serialize;

use super::groups::{MoveGroup, MoveGroups};
use super::leadership::{LeaderCandidates, all_partitions};
use super::rights;
use crate::http::ApiError;
use crate::shard::WorkContext;

/// The expected effect of a change. Load that changes meanwhile can lead to other moves.
#[derive(Default, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct ChangePlan {
    /// The steps in sentences.
    steps: Vec<String>,
    /// Sentences about what the change does not achieve, or puts at risk.
    warnings: Vec<String>,
    /// What `counts` has: leaderships by broker, replicas by broker, or replicas by shard.
    measure: PlanMeasure,
    counts: Vec<PlanCount>,
    /// The bytes that would be copied between brokers.
    copied_bytes: u64,
    /// The partitions that could not leave a decommissioned broker.
    blocked: Vec<MoveGroup>,
}

/// The thing that a plan counts.
#[derive(Default, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum PlanMeasure {
    #[default]
    BrokerLeaders,
    BrokerReplicas,
    ShardReplicas,
}

/// The count of one broker or shard, before and after a change.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct PlanCount {
    id: i32,
    before: usize,
    after: usize,
}

/// The counts before and after a change, by the id of a broker or a shard.
struct PlanCounts(BTreeMap<i32, (usize, usize)>);

/// Returns the plan for a drain, or the reason why the controller would refuse it.
pub(super) async fn drain(cluster: &ClusterShard, broker: NodeId) -> Result<ChangePlan, ApiError> {
    if cluster.state().plan().is_leaving(broker) {
        return Err(ApiError::invalid(format!("broker {broker} is being decommissioned")));
    }
    if cluster.state().nodes().all(|other| other == broker || cluster.state().plan().is_leaving(other)) {
        return Err(ApiError::invalid(format!("broker {broker} is the last one of the cluster")));
    }
    let counts = leaders_with(cluster, broker, true).await;
    let (before, after) = counts.of(broker.0);
    let steps = vec![
        format!("Broker {broker} hands {} to other brokers.", counted(before.saturating_sub(after), "leadership")),
        "Its replicas stay and keep following, so nothing is copied.".to_owned(),
        "It stays drained across restarts. Until it is resumed, load is not evened out.".to_owned(),
    ];
    let warning =
        format!("It keeps leading {} that no broker in normal service can lead.", counted(after, "partition"));
    let warnings = (after > 0).then_some(warning).into_iter().collect();
    Ok(ChangePlan { steps, warnings, counts: counts.into_list(), ..ChangePlan::default() })
}

/// Returns the plan for the end of a drain or of a decommission.
pub(super) async fn resume(cluster: &ClusterShard, broker: NodeId) -> ChangePlan {
    let counts = leaders_with(cluster, broker, false).await;
    let ((before, after), state) = (counts.of(broker.0), cluster.state());
    let mut steps = vec![match state.plan().modes.contains_key(&broker) {
        true => format!("Broker {broker} takes back {}.", counted(after.saturating_sub(before), "leadership")),
        false => format!("Broker {broker} is in normal service already, so nothing changes."),
    }];
    if state.plan().is_leaving(broker) {
        steps.push("Its decommission stops, and moves that still copy turn back.".to_owned());
        steps.push("It gets replicas again when the cluster evens out its load.".to_owned());
    }
    ChangePlan { steps, counts: counts.into_list(), ..ChangePlan::default() }
}

/// Counts the leaderships of all brokers, now and with `broker` drained or not.
async fn leaders_with(cluster: &ClusterShard, broker: NodeId, is_drained: bool) -> PlanCounts {
    let mut counts = PlanCounts::new(cluster.state().nodes().map(|id| id.0));
    let drained = |id| if id == broker { is_drained } else { cluster.state().plan().modes.contains_key(&id) };
    for id in all_partitions(cluster) {
        rt::yield_if_needed().await;
        let Some(leadership) = LeaderCandidates::of(cluster, id) else { continue };
        let Some((before, after)) = leadership.leader.zip(leadership.leader_with(drained)) else { continue };
        // Leaderships that are about to change for other reasons are no part of this plan.
        counts.add(before.0, if before == broker || after == broker { after.0 } else { before.0 });
    }
    counts
}

/// Returns the plan for a decommission, or the reason why the controller would refuse it.
pub(super) async fn decommission(context: &WorkContext, broker: NodeId) -> Result<ChangePlan, ApiError> {
    let too_old = || ApiError::unavailable("the controller is too old to plan a decommission");
    let balance = context.client.foresee_decommission(broker.0).await?.ok_or_else(too_old)?;
    let present = balance.brokers.iter().map(|it| (it.broker_id, (it.replicas as usize, it.replicas as usize)));
    let (mut counts, mut blocked, mut copied_bytes) = (PlanCounts(present.collect()), MoveGroups::default(), 0);
    let mut staying = 0;
    for planned in balance.partitions.iter().filter(|planned| planned.origin.contains(&broker.0)) {
        if matches!(&*planned.state, "blocked" | "waiting") || planned.target.contains(&broker.0) {
            blocked.add_planned(planned, rights::sees(context, &planned.topic));
            staying += 1;
        } else {
            counts.carry_out(planned);
            copied_bytes += u64::try_from(planned.bytes_left).unwrap_or(0);
        }
        rt::yield_if_needed().await;
    }
    let (before, after) = counts.of(broker.0);
    let steps = vec![
        format!("Broker {broker} gives up its leaderships and {}.", counted(before.saturating_sub(after), "replica")),
        "After its last replica has left, it ends. Its data directory is refused from then on.".to_owned(),
        "Until then, resuming the broker stops the decommission.".to_owned(),
    ];
    let warning = format!(
        "{} cannot leave, so the broker stays in the cluster until the cause is gone.",
        counted(staying, "replica")
    );
    Ok(ChangePlan {
        steps,
        warnings: (staying > 0).then_some(warning).into_iter().collect(),
        measure: PlanMeasure::BrokerReplicas,
        counts: counts.into_list(),
        copied_bytes,
        blocked: blocked.into_list(),
    })
}

/// Returns the plan for `count` active shards. With 0, the broker follows its setting again.
pub(super) async fn shards(cluster: &ClusterShard, broker: NodeId, count: u16) -> Result<ChangePlan, ApiError> {
    let load = report::loads(cluster).await.remove(&broker);
    let load = load.ok_or_else(|| ApiError::unavailable(format!("broker {broker} does not answer")))?;
    let (most, active, measure) = (load.broker.shards.len(), load.broker.active_shards, PlanMeasure::ShardReplicas);
    if usize::from(count) > most {
        return Err(ApiError::invalid(format!(
            "broker {broker} can use 1 to {most} shards; for more, start it with a higher --shards-max"
        )));
    }
    if count == 0 {
        let steps = vec![
            format!("The active shards of broker {broker} follow its setting `shards` and its CPU quota again."),
            "If their number changes, replicas change their shard without a copy or an election.".to_owned(),
        ];
        return Ok(ChangePlan { steps, measure, ..ChangePlan::default() });
    }
    let (facts, is_off) = (replica_facts(cluster, broker, &load).await, !cluster.settings().balance_enable);
    let (counts, relocated) = rt::run_blocking(move || relocations(&facts, (count.into(), most), is_off)).await;
    let steps = vec![
        match count == active {
            true => format!("Broker {broker} keeps {}, also after a restart.", counted(count.into(), "active shard")),
            false => format!(
                "Broker {broker} goes from {active} to {}, also after a restart.",
                counted(count.into(), "active shard")
            ),
        },
        format!("It relocates {} to other shards, without a copy or an election.", counted(relocated, "replica")),
    ];
    let warning = "While balance.enable is false, the added shards get only new partitions.".to_owned();
    let warnings = (is_off && count > active).then_some(warning).into_iter().collect();
    Ok(ChangePlan { steps, warnings, measure, counts: counts.into_list(), ..ChangePlan::default() })
}

/// Returns the open replicas of `broker` in the order in which its own planner gets them.
async fn replica_facts(cluster: &ClusterShard, broker: NodeId, load: &LoadReport) -> Vec<ReplicaFacts> {
    let settings = cluster.settings();
    let rest = Duration::from_millis(settings.balance_rest_ms as u64);
    let mut ids: Vec<_> = cluster.state().replicas_on(broker).map(|(id, _)| id).collect();
    ids.sort_unstable();
    let mut facts = Vec::new();
    for (topic, ids) in ids.chunk_by(|one, next| one.topic == next.topic).enumerate() {
        for &id in ids {
            rt::yield_if_needed().await;
            let Some(shard) = cluster.status(id).and_then(|status| status.shard_on(broker)) else { continue };
            let measured = load.replica(id);
            facts.push(ReplicaFacts {
                topic,
                is_internal: cluster.state().topic_by_id(id.topic).is_some_and(|topic| topic.is_internal()),
                shard: shard.0.into(),
                load: measured.map_or(0, |it| it.load(settings.balance_shard_bytes_per_second as u64)),
                resting: measured.and_then(|it| it.relocated).filter(|(_, age)| *age < rest).map(|(cause, _)| cause),
            });
        }
    }
    facts
}

/// Returns the replicas of each shard if `active` of `all` shards are active, and how many move.
fn relocations(facts: &[ReplicaFacts], (active, all): (usize, usize), is_off: bool) -> (PlanCounts, usize) {
    let (plan, mut counts) = (propose(facts, active, is_off), PlanCounts::new(0..all as i32));
    for (replica, relocation) in facts.iter().zip(&plan.relocations) {
        counts.add(replica.shard as i32, relocation.map_or(replica.shard, |(to, _)| to) as i32);
    }
    (counts, plan.relocations.iter().flatten().count())
}

fn counted(count: usize, thing: &str) -> String {
    format!("{count} {thing}{}", if count == 1 { "" } else { "s" })
}

impl PlanCounts {
    fn new(ids: impl Iterator<Item = i32>) -> PlanCounts {
        PlanCounts(ids.map(|id| (id, (0, 0))).collect())
    }

    fn of(&self, id: i32) -> (usize, usize) {
        self.0.get(&id).copied().unwrap_or_default()
    }

    /// Counts one thing that is at `before`, and will be at `after`.
    fn add(&mut self, before: i32, after: i32) {
        self.0.entry(before).or_default().0 += 1;
        self.0.entry(after).or_default().1 += 1;
    }

    /// Applies a move to counts of replicas. These already include the new replicas of a move that
    /// is under way.
    fn carry_out(&mut self, planned: &PartitionBalance) {
        for (id, (_, after)) in &mut self.0 {
            match (planned.origin.contains(id), planned.target.contains(id)) {
                (true, false) => *after = after.saturating_sub(1),
                (false, true) if &*planned.state == "proposed" => *after += 1,
                _ => {}
            }
        }
    }

    fn into_list(self) -> Vec<PlanCount> {
        self.0.into_iter().map(|(id, (before, after))| PlanCount { id, before, after }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_that_become_spare_are_emptied() {
        let replica = |at: usize| ReplicaFacts { topic: 0, is_internal: false, shard: at % 4, load: 0, resting: None };
        let (counts, relocated) = relocations(&(0..8).map(replica).collect::<Vec<_>>(), (2, 4), false);
        assert_eq!([0, 1, 2, 3].map(|shard| counts.of(shard)), [(2, 4), (2, 4), (2, 0), (2, 0)]);
        assert_eq!(relocated, 4);
    }

    #[test]
    fn a_move_that_is_under_way_adds_no_further_replica() {
        let mut counts = PlanCounts(BTreeMap::from([(1, (2, 2)), (2, (1, 1))]));
        for state in ["proposed", "copying"] {
            let (origin, target) = (vec![1], vec![2]);
            counts.carry_out(&PartitionBalance { state: state.into(), origin, target, ..Default::default() });
        }
        assert_eq!([counts.of(1), counts.of(2)], [(2, 0), (1, 2)]);
    }
}
