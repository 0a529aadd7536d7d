//! The balancer runs the planner on the controller, and stores its proposals. It keeps no state of
//! its own, so the next controller simply continues.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::NodeId;
use ailurus_rt::{self as rt, Lane};

use super::measuring::{ANSWER_TIME_MAX, INTERVAL};
use super::report::{self, BalanceReport};
use crate::controller::Unavailable;
use crate::controller::orders::{self, Order};
use crate::peers::messages::{PeerRequest, ReplicaPosition, call};
use crate::shard::ClusterShard;

/// The shortest time between two rounds.
const INTERVAL_MIN: Duration = Duration::from_millis(300);
/// Rounds follow each other quickly for this time after a change of the cluster.
const ALERT_TIME: Duration = Duration::from_secs(3);
/// The pause after a round is this many times as long as the round, up to [`INTERVAL`].
const PAUSE_FACTOR: u32 = 5;
/// A decommissioned broker keeps answering for this time after its last replica has left. Members
/// of groups learn of their new coordinator from a heartbeat, by default every three seconds.
const LINGER: Duration = Duration::from_secs(4);

/// The decommissioned brokers without replicas, and when this controller first saw them so.
type Vacated = BTreeMap<NodeId, rt::Instant>;

/// Balances the cluster whenever this broker is the controller. Runs on shard 0, until the future
/// is dropped.
pub(crate) async fn run(cluster: Rc<ClusterShard>) {
    let (view, mut due_at, mut vacated) = (cluster.view(), rt::Instant::ZERO, Vacated::new());
    loop {
        view.changed().until(|| (view.has_been_controller(Duration::ZERO) && view.has_peers()).then_some(())).await;
        let (begun, is_alert) = (rt::now(), view.changed_at().elapsed() < ALERT_TIME);
        if is_alert || begun >= due_at || vacated.values().any(|since| since.elapsed() < LINGER + ALERT_TIME) {
            due_at = begun + INTERVAL;
            // The next round repeats what has failed.
            let _ = round(&cluster, &mut vacated, if is_alert { INTERVAL_MIN } else { INTERVAL }).await;
        }
        rt::sleep_coarse((PAUSE_FACTOR * begun.elapsed()).clamp(INTERVAL_MIN, INTERVAL)).await;
    }
}

async fn round(cluster: &ClusterShard, vacated: &mut Vacated, age_max: Duration) -> Result<(), Unavailable> {
    let report = report::take(cluster, age_max, false).await;
    cluster.order(about_brokers(cluster, &report, vacated)).await?;
    begin(cluster, &report).await?;
    for (broker, pace) in &report.paces {
        tell_pace(cluster, *broker, pace.bytes_per_second).await;
    }
    recover_pairs(cluster, &report).await
}

/// Begins the moves that `report` proposes.
///
/// # Errors
/// [`Unavailable`]. Some of the moves may have begun.
pub fn begin<'a>(
    cluster: &'a ClusterShard,
    report: &'a BalanceReport,
) -> rt::BorrowingFuture<'a, Result<(), Unavailable>> {
    Box::pin(
        async move { cluster.order(report.proposal.steps.iter().cloned().map(Order::Begin).collect()).await.map(drop) },
    )
}

/// Returns the orders that record changed numbers of active shards, and that remove decommissioned
/// brokers.
fn about_brokers(cluster: &ClusterShard, report: &BalanceReport, vacated: &mut Vacated) -> Vec<Order> {
    let state = cluster.state();
    let counts = report.loads.iter().map(|(broker, load)| (*broker, load.broker.active_shards));
    let changed = counts.filter(|(broker, shards)| state.plan().shards.get(broker) != Some(shards));
    let has_no_vote =
        |broker: &NodeId| cluster.controller().is_some_and(|it| it.accepts() && !it.quorum().voters.contains(broker));
    vacated.retain(|broker, _| orders::is_vacated(&state, *broker));
    let gone = state
        .nodes()
        .filter(|broker| *broker != cluster.node() && orders::is_vacated(&state, *broker))
        .filter(|broker| vacated.entry(*broker).or_insert_with(rt::now).elapsed() >= LINGER)
        .filter(has_no_vote);
    changed.map(|(broker, shards)| Order::CountShards(broker, shards)).chain(gone.map(Order::Remove)).collect()
}

async fn tell_pace(cluster: &ClusterShard, broker: NodeId, bytes_per_second: u64) {
    if broker == cluster.node() {
        set_pace(cluster, bytes_per_second).await;
    } else if let Some(peer) = cluster.reachable_peers().get(&broker) {
        // The next round tells the pace again.
        let _ = call::<u64>(peer, &PeerRequest::Pace(bytes_per_second), ANSWER_TIME_MAX).await;
    }
}

/// Sets the rate at which moves copy to this broker.
pub(crate) async fn set_pace(cluster: &ClusterShard, bytes_per_second: u64) {
    let set = move |local: &Rc<ClusterShard>| {
        local.balancing().pace.set(Some(bytes_per_second));
        local.balancing().share_pace(local.view(), local.host());
    };
    cluster.sharded().map(Lane::Cluster, set).await;
}

/// Refounds the partitions that have lost a disk while they had learners and at most two voters, as
/// admission does for partitions without learners. With two voters, each of them has all committed
/// entries.
async fn recover_pairs(cluster: &ClusterShard, report: &BalanceReport) -> Result<(), Unavailable> {
    let leaderless = report.facts.partitions.iter().filter(|partition| partition.in_sync.is_empty());
    let leaderless: BTreeMap<_, _> = leaderless.map(|partition| (partition.id, partition.revision)).collect();
    if leaderless.is_empty() {
        return Ok(());
    }
    let mut positions = cluster.positions(leaderless.keys().copied().collect()).await;
    positions.sort_by_key(|position| (position.partition, position.last_term, position.last_index));
    let survivor = |all: &[ReplicaPosition]| {
        let best = all.last().filter(|best| best.voters <= 2 && best.lost_voters == 1)?;
        let (revision, placed) =
            (*leaderless.get(&best.partition)?, cluster.state().partition(best.partition)?.clone());
        let are_all =
            all.len() == placed.replicas.len() && all.iter().all(|it| placed.replica_on(it.broker) == Some(it.replica));
        // The founder of a refounded log is about to lead by itself.
        let is_refounding = placed.refoundings > best.refoundings;
        (are_all && !is_refounding).then_some(Order::Recover(best.partition, revision, best.broker))
    };
    cluster
        .order(positions.chunk_by(|one, next| one.partition == next.partition).filter_map(survivor).collect())
        .await
        .map(drop)
}
