//! Chooses the replica from which a consumer reads, by the consumer's rack (KIP-392).

use ailurus_model::{NodeId, Offset};
use ailurus_partition::Partition;

use crate::shard::ClusterShard;
use crate::shard::status::Presence;

/// Where a consumer is, relative to this broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Locality {
    /// The consumer reads from leaders.
    Anywhere,
    /// The consumer is in the rack of this broker.
    Here,
    /// The consumer is in the rack of these other brokers.
    Near(Box<[NodeId]>),
    /// The consumer is a tool that compares replicas, and reads the one on this broker.
    ThisReplica,
}

impl Locality {
    /// Returns the locality of a consumer that names `rack`. Only leaders look at
    /// `replica.selector.class`, so brokers with different settings send nobody back and forth.
    pub fn of(cluster: &ClusterShard, rack: &str, listener: &str) -> Locality {
        if rack.is_empty() {
            return Locality::Anywhere;
        }
        let (settings, state) = (cluster.settings(), cluster.state());
        if settings.broker_rack.as_deref() == Some(rack) {
            return Locality::Here;
        }
        if settings.replica_selector_class.is_none() {
            return Locality::Anywhere;
        }
        let serves =
            |broker: &NodeId| cluster.broker_status(*broker).is_some_and(|it| it.presence == Presence::Serving);
        let in_rack = state.brokers().filter(|broker| broker.rack.as_deref() == Some(rack) && !broker.lacks(listener));
        Locality::Near(in_rack.map(|broker| broker.broker).filter(serves).collect())
    }

    /// Returns the broker to which the leader of `partition` sends a reader of `offset`.
    pub fn closer_replica(&self, cluster: &ClusterShard, partition: &Partition, offset: Offset) -> Option<NodeId> {
        let Locality::Near(brokers) = self else { return None };
        // Only the leader reads from the object store.
        let status = cluster.status(partition.id()).filter(|_| offset >= partition.local_start())?;
        status.in_sync().iter().copied().find(|broker| brokers.contains(broker) && !status.has_deleted(*broker, offset))
    }

    /// Returns whether `follower` serves the consumer.
    pub fn may_read_from(&self, cluster: &ClusterShard, follower: &Partition) -> bool {
        let is_in_sync = || cluster.status(follower.id()).is_some_and(|it| it.in_sync().contains(&cluster.node()));
        match self {
            Locality::Anywhere | Locality::Near(_) => false,
            Locality::Here => follower.replica().hears_leader() && is_in_sync(),
            // The tool reports how far a replica is behind.
            Locality::ThisReplica => follower.replica().hears_leader(),
        }
    }
}
