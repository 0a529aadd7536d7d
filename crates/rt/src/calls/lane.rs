//! The kinds of messages between shards: the lane of a call, and the direction of a message.

use crate::task::class::TaskClass;

/// Number of lanes.
pub(crate) const LANES: usize = 4;

/// The purpose of a call. Each lane has its own credits between each pair of shards, so that one
/// kind of traffic cannot block another. While a call on one lane runs, it may itself wait only for
/// calls on later lanes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Lane {
    /// Client requests.
    Kafka,
    /// Replication.
    Raft,
    /// Metadata and placement.
    Cluster,
    /// Requests of operators, and the start and stop of services.
    Admin,
}

impl Lane {
    /// All lanes, in their order.
    pub const ALL: [Lane; LANES] = [Lane::Kafka, Lane::Raft, Lane::Cluster, Lane::Admin];

    /// Returns the task class in which the futures of [`crate::Sharded::on_async`] run.
    pub fn class(self) -> TaskClass {
        match self {
            Lane::Kafka => TaskClass::Kafka,
            Lane::Raft => TaskClass::Raft,
            Lane::Cluster => TaskClass::Cluster,
            Lane::Admin => TaskClass::Admin,
        }
    }

    /// Returns the lower-case name for metrics.
    pub fn name(self) -> &'static str {
        match self {
            Lane::Kafka => "kafka",
            Lane::Raft => "raft",
            Lane::Cluster => "cluster",
            Lane::Admin => "admin",
        }
    }
}

/// One of the two queues from one shard to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Direction {
    Request,
    Return,
}
