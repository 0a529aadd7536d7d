//! Lets a response wait for the next leader of a partition.
//!
//! A transfer of leadership takes milliseconds. A client that is refused meanwhile, and finds no
//! leader in the metadata, pauses for much longer. So the response waits until it can name the
//! successor.

use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::shard::status::{BrokerStatus, Presence};
use ailurus_model::TopicIdPartition;
use ailurus_rt as rt;

/// Longest wait of a response. A partition that has had no leader for longer delays no response.
const WAIT_MAX: Duration = Duration::from_millis(300);

/// Waits for new leaders of `partitions`, which have refused a request or have no leader. Returns
/// whether one of them was changing its leader.
pub async fn until_succeeded(cluster: &ClusterShard, partitions: Vec<TopicIdPartition>) -> bool {
    let changing = partitions.into_iter().filter(|partition| is_changing(cluster, *partition));
    let mut pending: Vec<_> = changing.map(|partition| (partition, cluster.leader(partition))).collect();
    if pending.is_empty() {
        return false;
    }
    let have_succeeded = || {
        pending.retain(|(partition, before)| cluster.leader(*partition).is_none_or(|now| Some(now) == *before));
        pending.is_empty().then_some(())
    };
    let _still_unknown = Box::pin(rt::timeout(WAIT_MAX, cluster.changed().until(have_succeeded))).await;
    true
}

/// Returns whether a partition that has refused a request, or has no leader, will probably have
/// another leader in a moment.
pub fn is_changing(cluster: &ClusterShard, partition: TopicIdPartition) -> bool {
    let is_replicated = cluster.state().partition(partition).is_some_and(|placed| placed.replicas.len() > 1);
    is_replicated
        && cluster.status(partition).is_some_and(|status| match status.leader() {
            // A leader that refuses requests is handing over.
            Some((leader, _)) => leader == cluster.node(),
            None => status.since().elapsed() < WAIT_MAX && !has_lost_broker(cluster),
        })
}

/// Returns whether a broker has just become unreachable. The elections then take longer than a
/// response waits, and the wait would only delay the later requests of its connection.
fn has_lost_broker(cluster: &ClusterShard) -> bool {
    let is_lost = |status: BrokerStatus| status.presence == Presence::Unreachable && status.since.elapsed() < WAIT_MAX;
    cluster.state().nodes().any(|broker| cluster.broker_status(broker).is_some_and(is_lost))
}
