//! Gathers the facts for the planner, and runs it.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_model::{NodeId, ShardId, TopicIdPartition};
use ailurus_rt::{self as rt, Lane};

use super::measuring;
use super::shard_state::THROTTLE_MIN;
use crate::controller::orders;
use crate::metadata::moves::{BrokerMode, Move};
use crate::metadata::state::Topic;
use crate::planner::load::LoadReport;
use crate::planner::pace::{self, Pace};
use crate::planner::{
    self, Absence, BalancePolicy, BrokerFacts, Facts, Fitness, PartitionFacts, PlannedTopic, ProposedMoves, UnderWay,
};
use crate::shard::ClusterShard;
use crate::shard::status::Presence;

/// Time for which a broker must have served before it gets replicas.
const PROBATION: Duration = Duration::from_secs(1);
/// Time after which a move counts as stuck if a broker cannot store its new replica.
const STUCK_AFTER: Duration = Duration::from_secs(30);

/// The load of the brokers that have answered.
pub type Loads = BTreeMap<NodeId, Arc<LoadReport>>;

/// The cluster as the planner sees it, and the planner's conclusions.
pub struct BalanceReport {
    /// The measurements behind the facts.
    pub loads: Loads,
    /// The input of the planner.
    pub facts: Facts,
    /// The output of the planner.
    pub proposal: ProposedMoves,
    /// The pace of each broker that receives replicas.
    pub paces: BTreeMap<NodeId, Pace>,
}

/// Returns the current report. With `is_forced`, the planner ignores `balance.enable`.
pub fn present(cluster: &ClusterShard, is_forced: bool) -> rt::BorrowingFuture<'_, BalanceReport> {
    Box::pin(async move {
        let look = async move |first: Rc<ClusterShard>| take(&first, Duration::ZERO, is_forced).await;
        cluster.sharded().on_async(ShardId(0), Lane::Cluster, look).await
    })
}

/// Returns the report as it would be if `leaving` were being decommissioned. It has only the
/// necessary moves.
///
/// # Errors
/// The reason for which the controller would refuse the decommission.
pub fn without(cluster: &ClusterShard, leaving: NodeId) -> rt::BorrowingFuture<'_, Result<BalanceReport, String>> {
    Box::pin(async move {
        orders::set_mode(&cluster.state(), leaving, Some(BrokerMode::Decommissioning))?;
        let mut report = present(cluster, false).await;
        for broker in &mut report.facts.brokers {
            match broker.fitness {
                _ if broker.id == leaving => broker.fitness = Fitness::Leaving,
                // The probation ends long before a decommission counts as blocked.
                Fitness::Away(Absence::JustStarted) => broker.fitness = Fitness::Fit,
                _ => {}
            }
        }
        Ok(rt::run_blocking(move || BalanceReport { proposal: planner::forecast(&report.facts), ..report }).await)
    })
}

/// Returns the present load without planning.
pub fn loads(cluster: &ClusterShard) -> rt::BorrowingFuture<'_, Loads> {
    Box::pin(async move {
        let measure = async |first: Rc<ClusterShard>| measuring::all(&first, Duration::ZERO).await;
        cluster.sharded().on_async(ShardId(0), Lane::Cluster, measure).await
    })
}

/// Like [`present`], but on shard 0 and with loads that are at most `age_max` old.
pub(super) async fn take(cluster: &ClusterShard, age_max: Duration, is_forced: bool) -> BalanceReport {
    let (loads, settings) = (measuring::all(cluster, age_max).await, cluster.settings());
    let policy = BalancePolicy {
        is_off: !settings.balance_enable && !is_forced,
        rest: Duration::from_millis(settings.balance_rest_ms as u64),
        disk_percent_max: settings.balance_disk_max_percent as u64,
    };
    let facts = gather(cluster, &loads, policy).await;
    let deadline = Duration::from_millis(settings.balance_move_deadline_ms as u64);
    let rate_max = settings.raft_catch_up_bytes_per_second as u64;
    let plan = move || BalanceReport {
        proposal: planner::propose(&facts),
        paces: pace::paces(&facts, deadline, rate_max),
        facts,
        loads,
    };
    let mut report = rt::run_blocking(plan).await;
    for (broker, pace) in &mut report.paces {
        pace.bytes_per_second = pace.bytes_per_second.min(throttle(cluster, *broker).unwrap_or(u64::MAX));
    }
    report
}

/// Returns the rate to which an operator has throttled the moves to a broker.
fn throttle(cluster: &ClusterShard, broker: NodeId) -> Option<u64> {
    let rate = |of| cluster.state().broker_configs(of).get("follower.replication.throttled.rate")?.parse().ok();
    rate(Some(broker)).or_else(|| rate(None)).map(|rate| THROTTLE_MIN.max(rate))
}

async fn gather(cluster: &ClusterShard, loads: &Loads, policy: BalancePolicy) -> Facts {
    // The state must not change while this task yields.
    let _unchanged = cluster.balancing().placing.acquire(1).await;
    let brokers = cluster.state().nodes().map(|id| broker(cluster, id, loads.get(&id).map(|it| &**it))).collect();
    let mut facts = Facts { brokers, policy, ..Facts::default() };
    let ids: Vec<TopicIdPartition> = cluster.state().topics().flat_map(Topic::iter).map(|(id, _)| id).collect();
    for id in ids {
        if id.partition.0 == 0 {
            facts.topics.extend(cluster.state().topic_by_id(id.topic).map(|it| topic(cluster, it, policy)));
        }
        facts.partitions.push(partition(cluster, loads, id, facts.topics.len() - 1));
        rt::yield_if_needed().await;
    }
    facts
}

fn broker(cluster: &ClusterShard, id: NodeId, load: Option<&LoadReport>) -> BrokerFacts {
    let (state, view, load) = (cluster.state(), cluster.view(), load.map(|load| &load.broker));
    let dead_after = Duration::from_millis(cluster.settings().balance_dead_broker_ms as u64);
    let is_full = view.has_been(id, Presence::DiskFull, Duration::ZERO);
    let fitness = match state.plan().modes.get(&id) {
        Some(BrokerMode::Decommissioning) => Fitness::Leaving,
        // Maintenance may take longer than a failure is tolerated.
        Some(BrokerMode::Drained) => Fitness::Away(Absence::Drained),
        None if view.has_been(id, Presence::Unreachable, dead_after) => Fitness::Dead,
        None if load.is_some() && (is_full || view.has_been(id, Presence::Serving, PROBATION)) => Fitness::Fit,
        None => Fitness::Away(match cluster.broker_status(id).map(|status| status.presence) {
            None | Some(Presence::Unreachable) => Absence::Unreachable,
            Some(Presence::Starting) => Absence::Starting,
            Some(Presence::Stopping) => Absence::Stopping,
            Some(Presence::Serving | Presence::DiskFull) if load.is_none() => Absence::Silent,
            Some(Presence::Serving | Presence::DiskFull) => Absence::JustStarted,
        }),
    };
    let disk_bytes = load.and_then(|load| load.disk_bytes);
    BrokerFacts {
        id,
        rack: state.broker(id).and_then(|broker| broker.rack.clone()),
        fitness,
        shards: load.map_or(0, |load| load.active_shards),
        disk_bytes,
        used_bytes: load.map_or(0, |load| load.used_bytes).max(disk_bytes.filter(|_| is_full).unwrap_or(0)),
        replicas_max: load.and_then(|load| load.replicas_max),
        ..BrokerFacts::default()
    }
}

fn topic(cluster: &ClusterShard, topic: &Topic, policy: BalancePolicy) -> PlannedTopic {
    let is_factor_set = topic.factor_setting().is_some();
    let follows_default = cluster.state().plan().default_factor.contains(&topic.id) && !is_factor_set && !policy.is_off;
    let default = u16::try_from(cluster.settings().default_replication_factor).ok().filter(|_| follows_default);
    PlannedTopic {
        factor: topic.factor().max(default.unwrap_or(0)),
        is_factor_set,
        is_internal: topic.is_internal(),
        leader_racks: cluster.topic_config(topic).preferred_leader_racks.clone(),
    }
}

fn partition(cluster: &ClusterShard, loads: &Loads, id: TopicIdPartition, topic: usize) -> PartitionFacts {
    let (state, shard_bytes) = (cluster.state(), cluster.settings().balance_shard_bytes_per_second as u64);
    let (placed, plan) = (state.partition(id).expect("the state is unchanged"), state.plan());
    let in_sync = cluster.status(id).map(|status| status.in_sync().to_vec()).unwrap_or_default();
    let measured = || in_sync.iter().filter_map(|broker| loads.get(broker)?.replica(id));
    let leader_load = measured().map(|replica| replica.load(shard_bytes)).max().unwrap_or(0);
    let followers_load = measured().map(|replica| replica.load(shard_bytes)).sum::<u64>() - leader_load;
    let bytes = measured().map(|replica| replica.bytes).max().unwrap_or(0);
    PartitionFacts {
        id,
        topic,
        revision: placed.revision,
        target: state.target(id, placed).iter().map(|replica| replica.broker).collect(),
        under_way: plan.moves.get(&id).map(|begun| progress(cluster, loads, id, begun, bytes)),
        last_move: plan.past.get(&id).map(|past| (past.reason, age(past.ended_ms))),
        is_pinned: plan.pinned.contains(&id),
        bytes,
        inflow: measured().map(|replica| replica.rates.bytes_in as u64).max().unwrap_or(0),
        leader_load,
        follower_load: followers_load / (in_sync.len().max(2) as u64 - 1),
        in_sync,
    }
}

fn progress(cluster: &ClusterShard, loads: &Loads, id: TopicIdPartition, begun: &Move, bytes: u64) -> UnderWay {
    let (status, view, age) = (cluster.status(id), cluster.view(), age(begun.begun_ms));
    let copying = || begun.added().filter(|broker| status.as_ref().is_none_or(|it| !it.in_sync().contains(broker)));
    let copied = |broker| loads.get(&broker).and_then(|load| load.replica(id)).map_or(0, |replica| replica.bytes);
    let is_unable = |broker| {
        let is_offline = status.as_ref().is_none_or(|status| status.shard_on(broker).is_none());
        cluster.state().plan().modes.contains_key(&broker)
            || view.has_been(broker, Presence::DiskFull, STUCK_AFTER)
            || is_offline && view.has_been(broker, Presence::Serving, STUCK_AFTER)
    };
    let (state, is_involved) =
        (cluster.state(), |broker: &NodeId| begun.origin.contains(broker) || begun.target.contains(broker));
    UnderWay {
        abandoned: state
            .partition(id)
            .into_iter()
            .flat_map(|placed| placed.brokers())
            .filter(|it| !is_involved(it))
            .collect(),
        origin: begun.origin.clone(),
        reason: begun.reason,
        age,
        bytes_left: copying().map(|broker| bytes.saturating_sub(copied(broker))).max().unwrap_or(0),
        is_stuck: age > STUCK_AFTER && copying().any(is_unable),
    }
}

/// Returns the time since `then_ms`. A time far in the future comes from a wrong clock, and must
/// not delay anything until then.
fn age(then_ms: i64) -> Duration {
    Duration::from_millis(rt::unix_ms().abs_diff(then_ms))
}
