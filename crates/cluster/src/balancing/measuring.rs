//! Collects the load of this broker and of the other brokers. All functions run on shard 0.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_model::NodeId;
use ailurus_rpc::Peer;
use ailurus_rt::{self as rt, Lane, TaskClass};

use crate::peers::messages::{ITEMS_MAX, PeerRequest, call};
use crate::planner::load::{BrokerLoad, LoadReport, ReplicaLoad, ShardLoad};
use crate::shard::ClusterShard;

/// The interval at which the load is measured and judged while nothing else changes.
pub(crate) const INTERVAL: Duration = Duration::from_secs(5);
/// Time within which another broker must send a part of its report.
pub(super) const ANSWER_TIME_MAX: Duration = Duration::from_secs(2);

/// Returns the load of this broker, as measured within the last `age_max`.
pub(crate) async fn own(cluster: &ClusterShard, age_max: Duration) -> Arc<LoadReport> {
    let latest = cluster.balancing().report.borrow().clone();
    if let Some((_, report)) = latest.filter(|(at, _)| at.elapsed() < age_max) {
        return report;
    }
    let space = rt::fs::space(cluster.data_dir()).await.ok();
    let (shards, replicas): (_, Vec<_>) =
        cluster.sharded().map_async(Lane::Cluster, read_meters).await.into_iter().unzip();
    let settings = cluster.settings();
    let broker = BrokerLoad {
        shards,
        active_shards: rt::active_shards(),
        disk_bytes: space
            .as_ref()
            .map(|space| space.used.saturating_add(space.free).saturating_sub(cluster.disk_reserve())),
        used_bytes: space.map_or(0, |space| space.used),
        replicas_max: settings.max_partitions.map(|most| most as u64 + settings.internal_partitions()),
    };
    let report = Arc::new(rt::run_blocking(move || LoadReport::new(broker, replicas.concat())).await);
    cluster.balancing().report.replace(Some((rt::now(), report.clone())));
    report
}

async fn read_meters(local: Rc<ClusterShard>) -> (ShardLoad, Vec<ReplicaLoad>) {
    let mut counts = Vec::new();
    for partition in local.partitions() {
        let has_records = partition.replica().next_offset() > partition.local_start();
        let bytes = partition.replica().staged_bytes() + if has_records { partition.size_bytes() } else { 0 };
        counts.push((partition.id(), partition.take_traffic(), bytes));
        rt::yield_if_needed().await;
    }
    local.balancing().meters.borrow_mut().read(rt::this_shard(), (rt::now(), rt::cpu_time()), counts)
}

/// Answers [`PeerRequest::Load`].
pub(crate) async fn answer(cluster: &ClusterShard, age_max: Duration, skip: usize) -> LoadReport {
    let report = own(cluster, if skip == 0 { age_max } else { Duration::MAX }).await;
    let replicas = report.replicas.iter().filter(|replica| !replica.is_blank()).skip(skip).take(ITEMS_MAX / 2);
    LoadReport { broker: report.broker.clone(), replicas: replicas.copied().collect() }
}

/// Returns the load of all brokers that answer.
pub(crate) async fn all(cluster: &ClusterShard, age_max: Duration) -> BTreeMap<NodeId, Arc<LoadReport>> {
    let ask = |(broker, peer)| (broker, rt::spawn(TaskClass::Cluster, ask(peer, age_max)));
    let calls: Vec<_> = cluster.reachable_peers().into_iter().map(ask).collect();
    let mut reports = BTreeMap::from([(cluster.node(), own(cluster, age_max).await)]);
    for (broker, call) in calls {
        reports.extend(call.await.map(|report| (broker, Arc::new(report))));
    }
    reports
}

async fn ask(peer: Rc<Peer>, age_max: Duration) -> Option<LoadReport> {
    let mut replicas = Vec::new();
    loop {
        let part: LoadReport =
            call(&peer, &PeerRequest::Load { age_max, skip: replicas.len() }, ANSWER_TIME_MAX).await.ok()?;
        replicas.extend(&part.replicas);
        if part.replicas.len() < ITEMS_MAX / 2 {
            return Some(LoadReport { replicas, ..part });
        }
    }
}
