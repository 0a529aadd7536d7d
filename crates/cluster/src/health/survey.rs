//! Collects the facts that [`crate::health`] judges from the view of one shard.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{NodeId, ShardId, TopicIdPartition};
use ailurus_rt::{self as rt, Lane};

use crate::controller::Unavailable;
use crate::health::{Condition, Health, PartitionHealth};
use crate::metadata::moves::Move;
use crate::metadata::state::Topic;
use crate::shard::ClusterShard;
use crate::shard::status::{PartitionStatus, Presence};
use crate::upgrade::status::UpgradeStatus;

/// Returns the cluster as this broker sees it. The partitions of users' topics come first.
///
/// # Errors
/// [`Unavailable`] if the broker is being stopped.
pub fn health(cluster: &ClusterShard) -> rt::BorrowingFuture<'_, Result<Health, Unavailable>> {
    Box::pin(async move {
        let quorum = cluster.quorum().await?;
        let ids: Vec<TopicIdPartition> = {
            let state = cluster.state();
            let (internal, users): (Vec<&Topic>, Vec<&Topic>) = state.topics().partition(|topic| topic.is_internal());
            users.into_iter().chain(internal).flat_map(Topic::iter).map(|(id, _)| id).collect()
        };
        let mut partitions = Vec::with_capacity(ids.len());
        for id in ids {
            partitions.extend(partition(cluster, id));
            rt::yield_if_needed().await;
        }
        let recent = |first: &Rc<ClusterShard>| {
            Some((first.controller()?.emptied().recent(rt::unix_ms()), first.known_delays().current(rt::now())))
        };
        let (emptied, delays) = cluster.sharded().on(ShardId(0), Lane::Cluster, recent).await.ok_or(Unavailable)?;
        let brokers = cluster.state().nodes().map(|broker| (broker, presence(cluster, broker))).collect();
        Ok(Health {
            own: cluster.node(),
            brokers,
            modes: cluster.state().plan().modes.clone(),
            intermediaries: cluster.view().intermediaries(),
            controller: quorum.leader,
            voters: quorum.voters,
            partitions,
            emptied,
            delays,
            upgrade: UpgradeStatus::new(&cluster.state(), cluster.release()),
        })
    })
}

/// Returns one partition as this broker sees it, or `None` if it does not exist.
pub fn partition(cluster: &ClusterShard, id: TopicIdPartition) -> Option<PartitionHealth> {
    let (state, status) = (cluster.state(), cluster.status(id));
    let (topic, status) = (state.topic_by_id(id.topic)?, status.as_deref());
    let replica = |broker| (broker, condition(broker, presence(cluster, broker).0, status));
    // A replica that a move adds or removes is not missing while the partition has a leader.
    let under_way = state.plan().moves.get(&id).filter(|_| cluster.leader(id).is_some());
    let counts = |(broker, condition): &(NodeId, Condition)| {
        let is_replaced =
            |it: &Move| it.added().all(|added| replica(added).1 <= Condition::InSync) && !it.target.contains(broker);
        *condition <= Condition::InSync || under_way.is_none_or(|it| it.origin.contains(broker) && !is_replaced(it))
    };
    Some(PartitionHealth {
        id,
        topic: topic.name.clone(),
        replicas: state.partition(id)?.brokers().map(replica).filter(counts).collect(),
        in_sync_min: state.in_sync_min(id, cluster.topic_config(topic).min_insync_replicas),
        is_resumed: cluster.topic_config(topic).remote_storage_enable && state.may_resume(topic),
        age: status.map(|status| status.since().elapsed()),
    })
}

/// Returns what a broker is doing, and for how long. It is unreachable until it first answers.
fn presence(cluster: &ClusterShard, broker: NodeId) -> (Presence, Duration) {
    let status = cluster.broker_status(broker);
    status.map_or((Presence::Unreachable, Duration::ZERO), |status| (status.presence, status.since.elapsed()))
}

fn condition(broker: NodeId, presence: Presence, status: Option<&PartitionStatus>) -> Condition {
    match (presence, status.filter(|status| status.shard_on(broker).is_some())) {
        (Presence::Unreachable, _) => Condition::Unreachable,
        (Presence::Starting, None) => Condition::Starting,
        (_, None) => Condition::Offline,
        (_, Some(status)) if status.leader().is_some_and(|(leader, _)| leader == broker) => Condition::Leader,
        (_, Some(status)) if status.in_sync().contains(&broker) => Condition::InSync,
        (Presence::DiskFull, Some(_)) => Condition::DiskFull,
        (_, Some(_)) => Condition::Behind,
    }
}
