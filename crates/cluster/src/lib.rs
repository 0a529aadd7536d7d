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
//! 1. [`metadata`]: the state and its changes.
//! 2. [`controller`]: commands, the pure decisions about them, and the log.
//! 3. [`shard`]: one shard's view of the state, and its reconciler.
//! 4. `peers`: the other brokers; [`node`]: the start and the stop of one broker.
//! 5. [`planner`]: which replicas should move; [`balancing`]: the drivers that move them.
//! 6. [`health`]: the judgement of the cluster for operators.
//! 7. [`upgrade`]: the steps that raise the format level.
//! 8. [`store`]: the settings of tiered topics, and the places where tiered storage joins.

pub mod balancing;
pub mod controller;
pub mod health;
pub mod metadata;
pub mod node;
mod peers;
pub mod planner;
pub mod shard;
pub mod store;
pub mod upgrade;

pub use ailurus_replica::ReplicationConfig;
pub use ailurus_rpc::Protection;
pub use metadata::release::Release;
pub use node::identity::Identity;
pub use node::options::{ClusterOptions, Peering, RETRY_PAUSE, Rescue, WaitObserver};
pub use peers::invitations::INVITATION_TIME_MAX;
pub use peers::messages::ReplicaPosition;
pub use peers::transport::replication_bytes;
pub use shard::ClusterShard;
pub use shard::limits::{ClientLimits, acl_bytes, name_limit, security_capacity};

/// Kafka's topic of group state and committed offsets.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// The internal topic that stores the state of transactions.
pub const TRANSACTIONS_TOPIC: &str = "__transaction_state";
/// The internal topic that stores the built-in catalog of Iceberg tables.
pub const CATALOG_TOPIC: &str = "__ailurus_tables";
/// The topic of the schema registry: that of the brokers, or an outside one.
pub const SCHEMAS_TOPIC: &str = "_schemas";
