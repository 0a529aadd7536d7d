//! Metadata of the cluster: its brokers, topics and settings, the placement of replicas on brokers
//! and shards, and the reconciler that opens and removes replicas accordingly.
//!
//! Every change is a command to the controller, which writes the resulting delta to its replicated
//! log. Each broker has a replica of this log on shard 0, from where committed deltas go to every
//! shard in the order of the log. Each shard applies them to its own view, and then opens and
//! removes replicas until it has the desired state. The actual state (which replicas lead, which
//! are in sync) is not in the log: the brokers report it to each other.
//!
//! Invariants:
//!
//! - A shard applies a delta completely or not at all.
//! - A shard sees only committed deltas that are durable on this broker's disk.
//! - Replica ids, topic ids and producer ids are never reused.
//!
//! This crate knows neither Kafka's protocol nor the contents of partitions.
//!
//! Reading order:
//!
//! 1. The state and its changes: [`state`], [`brokers`], [`moves`], [`named`], [`change`].
//! 2. Pure decisions: [`plan`] with `spread`, `admission`, [`command`], `replica_ids`, `voters`,
//!    [`placement`], [`health`], [`orders`], [`planner`] with [`load`].
//! 3. The log: [`controller`], `events` (log lines about changes), `emptied` (lost partitions).
//! 4. One shard: `view` (its read copy of the metadata, with [`status`] and `configs`),
//!    `reconciler` (brings the shard to the desired state), [`cluster`] (its part of the service),
//!    `leading` (the duties of its leaders).
//! 5. One broker: `options`, [`identity`], `peers` and `transport` (the other brokers), [`node`]
//!    (start and stop), `housekeeping`, [`balancing`], [`damage`], [`survey`] (for operators).

mod admission;
mod audit_topic;
pub mod balancing;
pub mod brokers;
pub mod change;
pub mod cluster;
pub mod command;
mod configs;
pub mod controller;
pub mod damage;
mod emptied;
mod events;
pub mod health;
mod housekeeping;
pub mod identity;
mod leading;
mod limits;
pub mod load;
mod log_config;
pub mod moves;
pub mod named;
pub mod node;
mod options;
pub mod orders;
mod peers;
pub mod placement;
pub mod plan;
pub mod planner;
mod reconciler;
mod replica_ids;
mod spread;
pub mod state;
pub mod status;
pub mod survey;
mod transport;
mod view;
mod voters;

pub use ailurus_replica::ReplicationConfig;
pub use ailurus_rpc::Protection;
pub use cluster::Cluster;
pub use identity::Identity;
pub use limits::{ClientLimits, acl_bytes, name_limit, security_capacity};
pub use options::{ClusterOptions, Peering, RETRY_PAUSE, Rescue};
pub use peers::invitations::INVITATION_TIME_MAX;
pub use peers::messages::ReplicaPosition;
pub use transport::replication_bytes;

/// Kafka's topic of group state and committed offsets.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// The internal topic that stores the state of transactions.
pub const TRANSACTIONS_TOPIC: &str = "__transaction_state";
