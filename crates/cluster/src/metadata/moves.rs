//! The plan: the moves that are under way, and the pins and broker modes that operators have set.
//! It is part of the cluster's state, so these types are part of the format of the controller's
//! log. New variants are only added at the end.
//!
//! Invariant: a partition that moves has a replica on each broker of its origin and of its target.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use ailurus_model::{DirectoryId, NodeId, ShardId, TopicId, TopicIdPartition};
use serde::{Deserialize, Serialize};

/// The stored state of balancing.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct Plan {
    /// The moves that are under way.
    pub moves: BTreeMap<TopicIdPartition, Move>,
    /// The latest complete move of each partition that has moved.
    pub past: BTreeMap<TopicIdPartition, PastMove>,
    /// The partitions that an operator has placed.
    pub pinned: BTreeSet<TopicIdPartition>,
    /// The topics that were created with the default replication factor, and grow with it.
    pub default_factor: BTreeSet<TopicId>,
    /// The brokers that an operator has taken out of normal service.
    pub modes: BTreeMap<NodeId, BrokerMode>,
    /// The number of active shards of each broker, as last reported.
    pub shards: BTreeMap<NodeId, u16>,
    /// The data directories of decommissioned brokers. They never return.
    pub removed: BTreeMap<DirectoryId, NodeId>,
}

/// The shards that an operator has chosen for the replicas of one partition, by their brokers.
pub type PinnedShards = BTreeMap<NodeId, ShardId>;

/// A change of the brokers that hold the replicas of one partition.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Move {
    /// The brokers before the move. The first one was the preferred leader.
    pub origin: Vec<NodeId>,
    /// The brokers after the move. The first one is the preferred leader.
    pub target: Vec<NodeId>,
    /// The reason for the move.
    pub reason: MoveReason,
    /// The beginning of the move, in milliseconds since 1970.
    pub begun_ms: i64,
    /// Whether the partition was pinned before the move, and so stays pinned if it is cancelled.
    pub was_pinned: bool,
}

/// A move that has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PastMove {
    /// The reason for the move.
    pub reason: MoveReason,
    /// The end of the move, in milliseconds since 1970.
    pub ended_ms: i64,
}

/// The way in which a broker is out of normal service.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum BrokerMode {
    /// The broker keeps its replicas, and leads only where no other broker can.
    Drained,
    /// The broker gives up all replicas, and is then removed from the cluster.
    Decommissioning,
}

/// The reason for a move. A `NodeId` names the broker that gives up a replica or a leadership.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "`Display` describes each variant")]
pub enum MoveReason {
    ByHand,
    Cancelled,
    Stuck,
    Dead(NodeId),
    Decommission(NodeId),
    Factor(u16),
    Rack(NodeId),
    Disk(NodeId),
    LeaderRack(NodeId),
    Load(NodeId),
    Replicas(NodeId),
    Leaders(NodeId),
}

/// One change of the [`Plan`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum PlanChange {
    /// A move has begun, or has another target.
    MoveBegun(TopicIdPartition, Move),
    /// A move has ended. A move that only changes the preferred leader ends without having begun.
    MoveEnded(TopicIdPartition, PastMove),
    /// A partition was pinned or released.
    Pinned(TopicIdPartition, bool),
    /// A topic was created with the default replication factor.
    DefaultFactor(TopicId),
    /// A broker has left normal service, or has returned to it.
    Mode(NodeId, Option<BrokerMode>),
    /// A broker has another number of active shards.
    Shards(NodeId, u16),
}

impl Plan {
    /// Returns whether `broker` is being decommissioned.
    pub fn is_leaving(&self, broker: NodeId) -> bool {
        self.modes.get(&broker) == Some(&BrokerMode::Decommissioning)
    }

    pub(crate) fn apply(&mut self, change: &PlanChange) {
        match change.clone() {
            PlanChange::MoveBegun(partition, begun) => _ = self.moves.insert(partition, begun),
            PlanChange::MoveEnded(partition, past) => {
                self.moves.remove(&partition);
                self.past.insert(partition, past);
            }
            PlanChange::Pinned(partition, true) => _ = self.pinned.insert(partition),
            PlanChange::Pinned(partition, false) => _ = self.pinned.remove(&partition),
            PlanChange::DefaultFactor(topic) => _ = self.default_factor.insert(topic),
            PlanChange::Mode(broker, Some(mode)) => _ = self.modes.insert(broker, mode),
            PlanChange::Mode(broker, None) => _ = self.modes.remove(&broker),
            PlanChange::Shards(broker, shards) => _ = self.shards.insert(broker, shards),
        }
    }

    /// Forgets a partition whose topic was deleted.
    pub(crate) fn forget_partition(&mut self, partition: TopicIdPartition) {
        self.moves.remove(&partition);
        self.past.remove(&partition);
        self.pinned.remove(&partition);
        self.default_factor.remove(&partition.topic);
    }

    pub(crate) fn remove_broker(&mut self, broker: NodeId, directory: Option<DirectoryId>) {
        self.modes.remove(&broker);
        self.shards.remove(&broker);
        self.removed.extend(directory.map(|directory| (directory, broker)));
    }
}

impl Move {
    /// Iterates over the brokers that get a replica.
    pub fn added(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.target.iter().copied().filter(|broker| !self.origin.contains(broker))
    }
}

impl fmt::Display for BrokerMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            BrokerMode::Drained => "drained",
            BrokerMode::Decommissioning => "decommissioning",
        })
    }
}

impl fmt::Display for MoveReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MoveReason::ByHand => write!(f, "an operator has placed the partition"),
            MoveReason::Cancelled => write!(f, "an operator has cancelled a move"),
            MoveReason::Stuck => write!(f, "a move was given up, because a new replica could not be stored"),
            MoveReason::Dead(broker) => {
                write!(f, "broker {broker} has been unreachable for longer than balance.dead.broker.ms")
            }
            MoveReason::Decommission(broker) => write!(f, "broker {broker} is being decommissioned"),
            MoveReason::Factor(factor) => write!(f, "the topic has the replication factor {factor}"),
            MoveReason::Rack(broker) => write!(f, "the rack of broker {broker} has too many of the replicas"),
            MoveReason::Disk(broker) => write!(f, "the disk of broker {broker} is above balance.disk.max.percent"),
            MoveReason::LeaderRack(broker) => write!(f, "broker {broker} is not in preferred.leader.racks"),
            MoveReason::Load(broker) => write!(f, "broker {broker} has more than its share of the load"),
            MoveReason::Replicas(broker) => write!(f, "broker {broker} has more than its share of the replicas"),
            MoveReason::Leaders(broker) => write!(f, "broker {broker} has more than its share of the leaders"),
        }
    }
}
