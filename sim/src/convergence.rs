//! Without faults a cluster converges: each broker sees that all replicas vote and are in sync, and
//! that the preferred replicas lead. Then nothing moves any more.

use ailurus_cluster::metadata::change::CONTROLLER;
use ailurus_model::ShardId;
use ailurus_rt::sim::World;

use crate::cluster::Cluster;

/// Checks that the cluster has converged.
pub fn check(world: &mut World, cluster: &Cluster) -> Result<(), String> {
    on_each_broker(world, cluster, |view| {
        plan_is_complete(cluster, view)?;
        preferred_replicas_lead(view)?;
        all_have_caught_up(cluster, view)?;
        if cluster.brokers.len() > 2 { all_vote(cluster, view, 1) } else { Ok(()) }
    })
}

/// Returns a number that grows with each move and each relocation.
pub fn changes(world: &mut World, cluster: &Cluster) -> Result<u64, String> {
    let mut sum = 0;
    on_each_broker(world, cluster, |view| {
        sum += view.state().revision().0 + view.relocations();
        Ok(())
    })?;
    Ok(sum)
}

/// Returns whether each log survives the loss of any one disk.
pub fn is_redundant(world: &mut World, cluster: &Cluster) -> bool {
    on_each_broker(world, cluster, |view| all_vote(cluster, view, 2)).is_ok()
}

fn on_each_broker(
    world: &mut World,
    cluster: &Cluster,
    mut check: impl FnMut(&ailurus_cluster::ClusterShard) -> Result<(), String>,
) -> Result<(), String> {
    let mut check = |view: &ailurus_cluster::ClusterShard| {
        for (log, placed) in view.state().topics().flat_map(|topic| topic.iter()) {
            cluster.monitor.note_placed(log, &placed.replicas);
        }
        check(view)
    };
    cluster.brokers.iter().try_for_each(|broker| {
        let result =
            broker.service().and_then(|service| world.enter(broker.machine, ShardId(0), || check(&service.local())));
        result
            .unwrap_or_else(|| Err("it does not serve".to_owned()))
            .map_err(|problem| format!("{}: {problem}", broker.name))
    })
}

fn plan_is_complete(cluster: &Cluster, view: &ailurus_cluster::ClusterShard) -> Result<(), String> {
    let state = view.state();
    let is_on_spare = |(partition, _): &(_, _)| view.shard_of(*partition) >= Some(ShardId(ailurus_rt::active_shards()));
    if let Some((partition, _)) = state.replicas_on(view.node()).find(is_on_spare) {
        return Err(format!("{partition} is on a spare shard"));
    }
    let (plan, brokers) = (state.plan(), state.nodes().len());
    match plan.moves.is_empty() && plan.modes.is_empty() && brokers == cluster.brokers.len() {
        true => Ok(()),
        false => Err(format!("there are {brokers} brokers, {:?} and {:?}", plan.modes, plan.moves)),
    }
}

fn preferred_replicas_lead(view: &ailurus_cluster::ClusterShard) -> Result<(), String> {
    for topic in view.state().topics() {
        for (partition, placed) in topic.iter() {
            let (status, leader) = (view.status(partition), view.leader(partition).map(|(broker, _)| broker));
            let in_sync = status.as_ref().map_or(0, |status| status.in_sync().len());
            if leader != placed.brokers().next() || in_sync != placed.replicas.len() {
                return Err(format!("{partition} of {} is on {:?}, and has {status:?}", topic.name, placed.replicas));
            }
        }
    }
    Ok(())
}

/// A replica that is in sync may still lack the latest entries.
fn all_have_caught_up(cluster: &Cluster, view: &ailurus_cluster::ClusterShard) -> Result<(), String> {
    let state = view.state();
    let mut logs = state.topics().flat_map(|topic| topic.iter()).map(|(log, _)| log);
    logs.find(|log| !cluster.monitor.all_have_caught_up(*log))
        .map_or(Ok(()), |log| Err(format!("a replica of {log} lags")))
}

fn all_vote(cluster: &Cluster, view: &ailurus_cluster::ClusterShard, replicas_min: usize) -> Result<(), String> {
    let state = view.state();
    let partitions = state.topics().flat_map(|topic| topic.iter()).map(|(log, placed)| (log, placed.replicas.len()));
    partitions.chain([(CONTROLLER, cluster.brokers.len())]).try_for_each(|(log, replicas)| {
        cluster.monitor.all_vote(log, replicas.max(replicas_min)).map_err(|problem| format!("{log}: {problem}"))
    })
}
