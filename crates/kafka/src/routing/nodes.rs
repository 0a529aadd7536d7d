//! The broker nodes that clients see: one Kafka node for the whole broker, or in shard-direct mode
//! one node per shard.
//!
//! A client connects to the node that leads a partition. In shard-direct mode, each shard is a node
//! with its own port, so the client's connection ends on the core that owns the partition, and
//! requests need not cross to another shard. The mode changes only the metadata that clients
//! receive. Each node still serves the partitions of the other nodes, by a call to the shard that
//! owns them, as without this mode.
//!
//! Invariants:
//! - Responses name this broker by the node ids of [`Nodes::all`] and no others.
//! - A node id in a request stands for the broker behind it. The broker decides which of its shards
//!   owns a partition.

use std::fmt;

use ailurus_model::{NodeId, ShardId};

/// Number of node ids that a broker reserves for its shards.
/// Shard S of broker B is node `B * SHARDS_MAX + S`.
pub const SHARDS_MAX: u16 = 1000;

/// The largest broker id whose shards can have node ids.
pub const BROKER_MAX: NodeId = NodeId((i32::MAX - (SHARDS_MAX as i32 - 1)) / SHARDS_MAX as i32);

/// The network address at which clients reach a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeEndpoint {
    /// A host name or address that clients can connect to.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl fmt::Display for NodeEndpoint {
    /// Writes `host:port`, with brackets around an IPv6 address.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let NodeEndpoint { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// The broker nodes that clients see. See the [module documentation](self).
#[derive(Clone, Debug)]
pub struct Nodes {
    broker: NodeId,
    direct: bool,
    /// The endpoints of each listener: one for the broker, or one per shard in the order of the
    /// shards.
    endpoints: Vec<Vec<NodeEndpoint>>,
}

impl Nodes {
    /// Returns one node for the whole broker, or with `direct` one for each shard. `endpoints` has
    /// the addresses of these nodes for each listener.
    ///
    /// # Panics
    /// If a listener lacks the address of a node, or if [`why_not_direct`] returns a reason why the
    /// shards cannot have ids.
    pub(crate) fn new(broker: NodeId, direct: bool, endpoints: Vec<Vec<NodeEndpoint>>) -> Nodes {
        let count = if direct { endpoints[0].len() } else { 1 };
        assert!(count > 0 && endpoints.iter().all(|it| it.len() == count), "each listener reaches each node");
        assert!(!direct || why_not_direct(broker, count).is_none(), "asked before the start");
        Nodes { broker, direct, endpoints }
    }

    /// Returns whether each shard is a node.
    pub fn is_direct(&self) -> bool {
        self.direct
    }

    /// Returns the ids of all nodes in ascending order, with their addresses for the listener with
    /// this index.
    pub fn all(&self, listener: usize) -> impl Iterator<Item = (i32, &NodeEndpoint)> {
        self.ids().zip(&self.endpoints[listener])
    }

    /// Returns the ids of all nodes in ascending order.
    pub(crate) fn ids(&self) -> impl Iterator<Item = i32> {
        (0..).take(self.count()).map(|shard| self.id(ShardId(shard)))
    }

    fn count(&self) -> usize {
        self.endpoints[0].len()
    }

    /// Returns the id of the node to which `shard` belongs.
    pub fn id(&self, shard: ShardId) -> i32 {
        match self.direct {
            true => id_of_shard(self.broker, shard),
            false => self.broker.0,
        }
    }

    /// Returns the broker to which a node id from a client belongs. In shard-direct mode this is
    /// `None` if this broker has no such node. Otherwise a node is a broker, and the id may belong
    /// to a broker that is not known here.
    pub(crate) fn broker(&self, id: i32) -> Option<NodeId> {
        match self.direct {
            true => self.ids().any(|shown| shown == id).then_some(self.broker),
            false => Some(NodeId(id)),
        }
    }

    /// Returns the replication factor that `factor` stands for in a cluster of `brokers` brokers.
    /// Clients ask for one replica on each of several nodes, or for as many replicas as there are
    /// nodes. In shard-direct mode, fewer brokers may be behind these nodes, and a broker holds one
    /// replica of a partition. A factor that exceeds the number of nodes is returned unchanged, so
    /// that it is refused.
    pub fn copies(&self, factor: i16, brokers: usize) -> i16 {
        match usize::try_from(factor) {
            Ok(asked) if self.direct && asked > brokers && asked <= brokers * self.count() => brokers as i16,
            _ => factor,
        }
    }
}

/// Returns the node id of a shard in shard-direct mode.
pub(crate) fn id_of_shard(broker: NodeId, shard: ShardId) -> i32 {
    broker.0 * i32::from(SHARDS_MAX) + i32::from(shard.0)
}

/// Returns the reason, for users, why the shards of this broker cannot have node ids. Returns
/// `None` if they can.
pub fn why_not_direct(broker: NodeId, shards: usize) -> Option<String> {
    if shards > usize::from(SHARDS_MAX) {
        return Some(format!("shard.direct: {shards} shards are more than the {SHARDS_MAX} that can have ids"));
    }
    (broker > BROKER_MAX)
        .then(|| format!("shard.direct: node.id {broker} is above {BROKER_MAX}: its shards have no ids"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoints(count: u16) -> Vec<Vec<NodeEndpoint>> {
        vec![(0..count).map(|shard| NodeEndpoint { host: "h".into(), port: 9092 + shard }).collect()]
    }

    #[test]
    fn each_shard_is_a_node_of_the_broker() {
        let nodes = Nodes::new(NodeId(7), true, endpoints(3));
        let shown: Vec<(i32, u16)> = nodes.all(0).map(|(id, endpoint)| (id, endpoint.port)).collect();
        assert_eq!(shown, [(7000, 9092), (7001, 9093), (7002, 9094)]);
        assert_eq!((nodes.id(ShardId(0)), nodes.id(ShardId(1))), (7000, 7001));
        let named = [7, 6999, 7000, 7002, 7003, -1].map(|id| nodes.broker(id));
        assert_eq!(named, [None, None, Some(NodeId(7)), Some(NodeId(7)), None, None]);
        assert_eq!([-1, 0, 1, 2, 3, 4].map(|factor| nodes.copies(factor, 1)), [-1, 0, 1, 1, 1, 4]);
    }

    #[test]
    fn one_node_has_the_brokers_id() {
        let nodes = Nodes::new(NodeId(7), false, endpoints(1));
        assert_eq!(nodes.ids().collect::<Vec<_>>(), [7]);
        assert_eq!((nodes.id(ShardId(5)), nodes.broker(9)), (7, Some(NodeId(9))));
        assert_eq!([-1, 0, 1, 2].map(|factor| nodes.copies(factor, 1)), [-1, 0, 1, 2]);
    }

    #[test]
    fn ids_have_a_limit() {
        assert_eq!(why_not_direct(BROKER_MAX, usize::from(SHARDS_MAX)), None);
        let last = Nodes::new(BROKER_MAX, true, endpoints(SHARDS_MAX)).ids().last();
        assert!(last.is_some_and(|id| id > i32::MAX - i32::from(SHARDS_MAX)), "{last:?}");
        assert!(why_not_direct(NodeId(BROKER_MAX.0 + 1), 1).is_some_and(|why| why.contains("node.id 2147483")));
        assert!(why_not_direct(NodeId(0), usize::from(SHARDS_MAX) + 1).is_some());
    }
}
