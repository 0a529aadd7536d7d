//! The cluster's brokers as this broker describes them to clients: their nodes, and the nodes that
//! lead partitions.
//!
//! Metadata, FindCoordinator and the answers that send a client to another broker all use this
//! view, so they name the same nodes. Addresses are those of the listener through which the client
//! has connected. A broker that lacks this listener is left out.

use std::collections::BTreeSet;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::brokers::{BrokerRegistration, RegisteredListener};
use ailurus_cluster::metadata::state::PartitionState;
use ailurus_cluster::shard::status::{PartitionStatus, Presence};
use ailurus_model::{NodeId, ShardId, TopicIdPartition};
use ailurus_wire::Str;

use crate::listener::ClientListener;
use crate::routing::nodes::{NodeEndpoint, Nodes, id_of_shard};

/// A broker node with the address at which clients reach it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// The id by which clients know the node.
    pub id: i32,
    /// The broker to which the node belongs.
    pub broker: NodeId,
    /// The advertised host.
    pub host: Str,
    /// The advertised port.
    pub port: i32,
    /// The rack of the broker.
    pub rack: Option<Str>,
}

/// The leader of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leader {
    pub(crate) broker: NodeId,
    /// The node to which clients send their requests for the partition.
    pub node: i32,
    pub(crate) epoch: i32,
}

/// The nodes that hold the replicas of a partition, in the order of preference.
pub struct Replicas {
    /// The leader, if one is known.
    pub leader: Option<i32>,
    /// The epoch of the latest known leader, or -1.
    pub epoch: i32,
    /// All replicas.
    pub all: Vec<i32>,
    /// The replicas that are in sync.
    pub in_sync: Vec<i32>,
    /// The replicas that are offline.
    pub offline: Vec<i32>,
}

/// One shard's view of the brokers.
#[derive(Clone, Copy)]
pub struct BrokerDirectory<'a> {
    cluster: &'a ClusterShard,
    /// The nodes of this broker.
    own: &'a Nodes,
}

impl<'a> BrokerDirectory<'a> {
    pub(crate) fn new(cluster: &'a ClusterShard, own: &'a Nodes) -> Self {
        BrokerDirectory { cluster, own }
    }

    /// Returns the nodes of all brokers that have `listener`, alive or not, ordered by id.
    pub fn nodes(self, listener: &ClientListener) -> Vec<Node> {
        let rack: Option<Str> = self.cluster.settings().broker_rack.as_deref().map(Into::into);
        let node = |(id, endpoint): (i32, &NodeEndpoint)| {
            let host = endpoint.host.as_str().into();
            Node { id, broker: self.cluster.node(), host, port: endpoint.port.into(), rack: rack.clone() }
        };
        let mut nodes: Vec<Node> = self.own.all(listener.index).map(node).collect();
        let state = self.cluster.state();
        for broker in state.nodes().filter(|broker| *broker != self.cluster.node()) {
            nodes.extend(state.broker(broker).into_iter().flat_map(|broker| registered(broker, &listener.name)));
        }
        nodes.sort_by_key(|node| node.id);
        nodes
    }

    /// Returns the node `id`, if a broker has registered it with an address for `listener`.
    pub fn node(self, id: i32, listener: &ClientListener) -> Option<Node> {
        self.nodes(listener).into_iter().find(|node| node.id == id)
    }

    /// Returns the nodes of other brokers that cannot be reached through `listener`.
    pub fn lacking(self, listener: &ClientListener) -> Vec<i32> {
        let state = self.cluster.state();
        let lacking = state.brokers().filter(|it| it.broker != self.cluster.node() && it.lacks(&listener.name));
        lacking.flat_map(node_ids).collect()
    }

    /// Returns whether clients can use `broker`, as far as this broker knows. A broker that has not
    /// answered since this one has started may never do so.
    pub fn is_alive(self, broker: NodeId) -> bool {
        broker == self.cluster.node()
            || match self.cluster.broker_status(broker) {
                Some(status) => !matches!(status.presence, Presence::Starting | Presence::Unreachable),
                // A broker without a cluster address is never asked.
                None => self.cluster.state().broker(broker).is_none_or(|it| it.address.is_none()),
            }
    }

    /// Returns the node to which clients should send commands. Every broker forwards them, so this
    /// broker stands in while there is no controller.
    pub fn controller(self, listener: &ClientListener) -> i32 {
        // A founder can be elected before it has registered its addresses.
        let has_address = |it: &BrokerRegistration| it.endpoints.iter().any(|it| it.listener.name() == listener.name);
        let is_listed = |broker| self.cluster.state().broker(broker).is_some_and(has_address);
        let controller = self.cluster.controller_id().filter(|broker| self.is_alive(*broker) && is_listed(*broker));
        self.first_node(controller.unwrap_or(self.cluster.node()))
    }

    /// Returns the node of `broker` that has its replica of the controller's log.
    pub fn first_node(self, broker: NodeId) -> i32 {
        self.node_on(broker, ShardId(0))
    }

    /// Returns the leader of `partition`, or `None` while it has none.
    pub fn leader(self, partition: TopicIdPartition) -> Option<Leader> {
        let (broker, epoch) = self.cluster.leader(partition).filter(|(broker, _)| self.is_alive(*broker))?;
        Some(Leader { broker, node: self.node_of(broker, partition), epoch: epoch.0 })
    }

    /// Returns the replicas of `partition`, whose desired state is `placed`.
    pub fn replicas(self, partition: TopicIdPartition, placed: &PartitionState) -> Replicas {
        let (status, count) = (self.cluster.status(partition), placed.replicas.len());
        let status = status.as_deref();
        let leader = status.and_then(PartitionStatus::leader).map(|(broker, _)| broker);
        let mut replicas = Replicas {
            leader: None,
            epoch: status.map_or(-1, |status| status.epoch().0),
            all: Vec::with_capacity(count),
            in_sync: Vec::with_capacity(count),
            offline: Vec::new(),
        };
        for broker in placed.brokers() {
            let open_on = status.and_then(|status| status.shard_on(broker)).filter(|_| self.is_alive(broker));
            let node = open_on.map_or_else(|| self.node_of(broker, partition), |shard| self.node_on(broker, shard));
            replicas.all.push(node);
            if open_on.is_none() {
                replicas.offline.push(node);
            } else if leader == Some(broker) {
                replicas.leader = Some(node);
                replicas.in_sync.push(node);
            } else if status.is_some_and(|status| status.in_sync().contains(&broker)) {
                replicas.in_sync.push(node);
            }
        }
        replicas
    }

    /// Returns the node of `broker` that clients ask about `partition`. While the owner is not
    /// known, this is the first node: each node of a broker serves all of its partitions.
    pub fn node_of(self, broker: NodeId, partition: TopicIdPartition) -> i32 {
        let owner = match broker == self.cluster.node() {
            true => self.cluster.shard_of(partition),
            false => self.cluster.status(partition).and_then(|status| status.shard_on(broker)),
        };
        self.node_on(broker, owner.unwrap_or(ShardId(0)))
    }

    /// Returns the node to which a shard of `broker` belongs.
    pub fn node_on(self, broker: NodeId, shard: ShardId) -> i32 {
        if broker == self.cluster.node() {
            return self.own.id(shard);
        }
        let state = self.cluster.state();
        let endpoints = state.broker(broker).map_or(&[][..], |broker| &broker.endpoints);
        let of_shard = endpoints.iter().find(|endpoint| endpoint.listener.shard() == Some(shard.0));
        of_shard.or(endpoints.first()).map_or(broker.0, |endpoint| node_id(broker, &endpoint.listener))
    }

    /// Returns the shard that the node `id` of `broker` is. Returns `None` without
    /// `shard.direct`.
    pub fn shard_behind(self, broker: NodeId, id: i32) -> Option<ShardId> {
        if broker == self.cluster.node() {
            return (0..)
                .zip(self.own.ids())
                .find(|(_, own)| self.own.is_direct() && *own == id)
                .map(|it| ShardId(it.0));
        }
        let state = self.cluster.state();
        let endpoint = state.broker(broker)?.endpoints.iter().find(|it| node_id(broker, &it.listener) == id)?;
        endpoint.listener.shard().map(ShardId)
    }

    /// Returns the brokers to which a set of node ids from a client belongs.
    ///
    /// # Errors
    /// Returns a message for users that names the first unknown id.
    pub fn behind(self, ids: &[i32]) -> Result<Vec<i32>, String> {
        let state = self.cluster.state();
        let others = || state.nodes().filter(|broker| *broker != self.cluster.node());
        let has = |broker: &NodeId, id| state.broker(*broker).is_some_and(|it| node_ids(it).any(|node| node == id));
        let broker = |id: &i32| {
            let broker = others().find(|broker| has(broker, *id)).or_else(|| self.own.broker(*id));
            broker.map(|broker| broker.0).ok_or_else(|| format!("there is no broker {id}"))
        };
        ids.iter().map(broker).collect()
    }
}

fn node_id(broker: NodeId, listener: &RegisteredListener) -> i32 {
    listener.shard().map_or(broker.0, |shard| id_of_shard(broker, ShardId(shard)))
}

/// Returns the ids of the nodes of another broker, once for each of its listeners.
fn node_ids(broker: &BrokerRegistration) -> impl Iterator<Item = i32> + '_ {
    broker.endpoints.iter().map(|endpoint| node_id(broker.broker, &endpoint.listener))
}

/// Returns the nodes of another broker, with their addresses for the listener with this name.
fn registered<'a>(broker: &'a BrokerRegistration, listener: &'a str) -> impl Iterator<Item = Node> + 'a {
    broker.endpoints.iter().filter(move |endpoint| endpoint.listener.name() == listener).map(|endpoint| Node {
        id: node_id(broker.broker, &endpoint.listener),
        broker: broker.broker,
        host: endpoint.host.as_str().into(),
        port: endpoint.port.into(),
        rack: broker.rack.as_deref().map(Into::into),
    })
}

/// The other brokers to which one response sends its client, because they lead partitions that the
/// client asked this broker about (KIP-951).
pub(crate) struct Redirects {
    this: NodeId,
    nodes: BTreeSet<i32>,
}

impl Redirects {
    /// Returns no redirects from the broker `this`.
    pub(crate) fn from(this: NodeId) -> Self {
        Redirects { this, nodes: BTreeSet::new() }
    }

    /// Adds the leader of a partition if it is another broker, and returns it then.
    pub(crate) fn add(&mut self, leader: Option<Leader>) -> Option<Leader> {
        let leader = leader.filter(|leader| leader.broker != self.this)?;
        self.nodes.insert(leader.node);
        Some(leader)
    }

    /// Returns the nodes of all leaders that were added.
    pub(crate) fn nodes(self, brokers: BrokerDirectory<'_>, listener: &ClientListener) -> Vec<Node> {
        match self.nodes.is_empty() {
            true => Vec::new(),
            false => brokers.nodes(listener).into_iter().filter(|node| self.nodes.contains(&node.id)).collect(),
        }
    }
}
