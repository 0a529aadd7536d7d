//! The input and the output of the planner.

use std::fmt;
use std::time::Duration;

use ailurus_model::{NodeId, Revision, TopicIdPartition};
use serde::{Deserialize, Serialize};

use crate::metadata::moves::MoveReason;

/// The load of one shard that is fully used.
pub const FULL_LOAD: u64 = 1_000_000;

/// Everything that the planner knows.
#[derive(Clone, Default, Debug)]
pub struct Facts {
    /// The brokers, ordered by id.
    pub brokers: Vec<BrokerFacts>,
    /// The topics.
    pub topics: Vec<PlannedTopic>,
    /// The partitions, ordered by topic.
    pub partitions: Vec<PartitionFacts>,
    /// The settings.
    pub policy: BalancePolicy,
}

/// The settings of the planner.
#[derive(Clone, Copy, Default, Debug)]
pub struct BalancePolicy {
    /// Whether only the commands of operators cause moves.
    pub is_off: bool,
    /// `balance.rest.ms`.
    pub rest: Duration,
    /// `balance.disk.max.percent`.
    pub disk_percent_max: u64,
}

/// One broker.
#[derive(Clone, Default, Debug)]
pub struct BrokerFacts {
    /// The broker's id.
    pub id: NodeId,
    /// The broker's rack.
    pub rack: Option<String>,
    /// Whether the broker keeps its replicas and takes more.
    pub fitness: Fitness,
    /// The number of active shards.
    pub shards: u16,
    /// The bytes that the broker can store before it refuses records, if this is known.
    pub disk_bytes: Option<u64>,
    /// The part of `disk_bytes` that is in use.
    pub used_bytes: u64,
    /// The number of replicas for which the broker has memory.
    pub replicas_max: Option<u64>,
    /// The number of replicas of partitions that are not among the facts.
    pub other_replicas: u64,
    /// The number of preferred leaders among `other_replicas`.
    pub other_leaders: u64,
}

/// The ability of a broker to hold replicas.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Fitness {
    /// The broker takes replicas.
    #[default]
    Fit,
    /// The broker takes no replicas for the time being, and keeps its own.
    Away(Absence),
    /// The broker has been unreachable for `balance.dead.broker.ms`.
    Dead,
    /// The broker is being decommissioned.
    Leaving,
}

/// The reason why a broker is [`Fitness::Away`]. Reasons that last longer come first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[expect(missing_docs, reason = "`Display` describes each variant")]
pub enum Absence {
    Drained,
    Unreachable,
    Stopping,
    Starting,
    Silent,
    JustStarted,
}

/// One topic.
#[derive(Clone, Default, Debug)]
pub struct PlannedTopic {
    /// The replication factor. Partitions with fewer replicas get more.
    pub factor: u16,
    /// Whether an operator has set `factor`. Partitions with more replicas then lose some.
    pub is_factor_set: bool,
    /// Whether the topic is one of the broker's own.
    pub is_internal: bool,
    /// `preferred.leader.racks`.
    pub leader_racks: Vec<String>,
}

/// One partition.
#[derive(Clone, Debug)]
pub struct PartitionFacts {
    /// The partition's id.
    pub id: TopicIdPartition,
    /// The place of its topic in [`Facts::topics`].
    pub topic: usize,
    /// The revision of its placement.
    pub revision: Revision,
    /// The brokers that hold the replicas once a move under way has ended.
    pub target: Vec<NodeId>,
    /// The brokers whose replicas are in sync. Empty without a leader.
    pub in_sync: Vec<NodeId>,
    /// The move that is under way.
    pub under_way: Option<UnderWay>,
    /// The reason for the last move, and the time since its end.
    pub last_move: Option<(MoveReason, Duration)>,
    /// Whether an operator has placed the partition.
    pub is_pinned: bool,
    /// The size of one replica.
    pub bytes: u64,
    /// Bytes per second that producers append.
    pub inflow: u64,
    /// The load of the leader; see [`FULL_LOAD`].
    pub leader_load: u64,
    /// The load of one follower. At most `leader_load`.
    pub follower_load: u64,
}

/// The progress of a move.
#[derive(Clone, Debug)]
pub struct UnderWay {
    /// The brokers before the move.
    pub origin: Vec<NodeId>,
    /// The brokers that were only part of an earlier target. They keep their replicas until the
    /// end.
    pub abandoned: Vec<NodeId>,
    /// The reason for the move.
    pub reason: MoveReason,
    /// The time since the move began.
    pub age: Duration,
    /// The bytes that the slowest new replica still lacks.
    pub bytes_left: u64,
    /// Whether a broker cannot store its new replica.
    pub is_stuck: bool,
}

/// The result of planning.
#[derive(Clone, Debug)]
pub struct ProposedMoves {
    /// The moves that should begin.
    pub steps: Vec<PlannedMove>,
    /// For each of [`Facts::partitions`], the reason why it does not move, or not any further.
    pub blocked_reasons: Vec<Option<BlockedReason>>,
    /// The reason why nothing is evened out at present.
    pub pause: Option<BlockedReason>,
}

/// A move that should begin.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PlannedMove {
    /// The partition.
    pub partition: TopicIdPartition,
    /// The step applies only to this revision of the partition's placement.
    pub revision: Revision,
    /// The brokers after the move. The first one is the preferred leader.
    pub target: Vec<NodeId>,
    /// The reason for the move.
    pub reason: MoveReason,
}

/// The reason why a partition does not move. A [`MoveReason`] says why it should.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "`Display` describes each variant")]
pub enum BlockedReason {
    NoLeader(MoveReason),
    NoBroker(MoveReason),
    NoRoom(MoveReason),
    Queued,
    Pinned,
    Off,
    Waiting(NodeId, Absence),
    OutOfSync,
    Resting(Duration),
    Even,
}

impl PartitionFacts {
    /// Returns an empty, idle partition whose replicas are in sync.
    pub fn new(id: TopicIdPartition, topic: usize, target: Vec<NodeId>) -> Self {
        PartitionFacts {
            id,
            topic,
            revision: Revision(0),
            in_sync: target.clone(),
            target,
            under_way: None,
            last_move: None,
            is_pinned: false,
            bytes: 0,
            inflow: 0,
            leader_load: 0,
            follower_load: 0,
        }
    }

    /// Iterates over the brokers to which a move under way brings a replica.
    pub fn added(&self) -> impl Iterator<Item = NodeId> + '_ {
        let is_new = |broker: &NodeId| self.under_way.as_ref().is_some_and(|it| !it.origin.contains(broker));
        self.target.iter().copied().filter(is_new)
    }
}

impl BlockedReason {
    /// Returns why the partition should move, if it is unable to.
    pub fn unmet(self) -> Option<MoveReason> {
        match self {
            BlockedReason::NoLeader(reason) | BlockedReason::NoBroker(reason) | BlockedReason::NoRoom(reason) => {
                Some(reason)
            }
            _ => None,
        }
    }
}

impl fmt::Display for Absence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Absence::Drained => "is drained",
            Absence::Starting => "is starting",
            Absence::JustStarted => "has only just started",
            Absence::Stopping => "is stopping",
            Absence::Silent => "has not reported its load",
            Absence::Unreachable => "is unreachable",
        })
    }
}

impl fmt::Display for BlockedReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BlockedReason::NoLeader(reason) => write!(
                f,
                "{reason}, but the partition has no leader: start its brokers, recover it, or delete its topic"
            ),
            BlockedReason::NoBroker(reason) => write!(
                f,
                "{reason}, but each available broker has a replica: add or resume a broker, or lower replication.factor"
            ),
            BlockedReason::NoRoom(reason) => {
                write!(f, "{reason}, but the other brokers lack room, are in the wrong racks, or failed to store it")
            }
            BlockedReason::Queued => write!(f, "too many other moves are under way"),
            BlockedReason::Pinned => {
                write!(f, "an operator has placed the partition; `ailurus partition release` ends this")
            }
            BlockedReason::Off => write!(f, "balance.enable is false"),
            BlockedReason::Waiting(broker, absence) => write!(f, "broker {broker} {absence}"),
            BlockedReason::OutOfSync => write!(f, "a replica is not in sync"),
            BlockedReason::Resting(left) => {
                write!(f, "the partition rests for another {} s after its last move", left.as_secs())
            }
            BlockedReason::Even => write!(f, "no move of the partition makes the brokers noticeably more even"),
        }
    }
}
