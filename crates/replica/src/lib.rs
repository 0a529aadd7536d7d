//! One replica of a replicated log. The layer above sees the log; the layers below are
//! [`ailurus_storage::Log`] and the consensus core `raft`, which decides about terms, leaders and
//! commits.
//!
//! ```text
//!  proposals -> Replica -> Consensus -> Log (tail, journal, segments)
//!                             |  ^                      ^
//!                       memos v  |                      | pieces of segments
//!                   ShardLinks, ReplicaHost ----------> copy
//!                             |  ^                      |
//!                             v  |                      v
//!                        ReplicaNetwork (rpc): the shards of other brokers
//! ```
//!
//! A leader sends entries from the tail of its log, while it writes them to its own journal. A
//! follower that needs older entries copies them from the leader's segments.
//!
//! Invariants:
//! - The term increases with every election and becomes durable before the first entry of this
//!   term (S11).
//! - The replica accepts and serves nothing before an entry of its own term is committed (S9).
//!   Until then the high watermark is unknown.
//! - Committed entries are never truncated (S3). Only in topics with `write.caching` may entries be
//!   truncated that consumers have already read.
//! - An append is acknowledged only if the log still contains the entry of the term in which it was
//!   appended (S6).
//! - All replicas have one log start, which only rises (S21).
//!
//! This crate knows the offsets of records, but not their content, nor producers, nor the Kafka
//! protocol. Higher layers record their own work on a log in a [`ProgressEntry`].
//!
//! Modules, in reading order:
//! - `config`, `inspection`, `membership`, `observer`: what the layer above provides.
//! - `format`: control entries and messages; `transport`: carries the messages to other brokers.
//! - `activity`: the bookkeeping that lets idle logs cost no CPU.
//! - `clock`: the time of the replicas, which stands still while the shard is late.
//! - `pace`: how many idle logs may wake in a round.
//! - `consensus`: connects the core with the log and the transport.
//! - `replica`: what the layer above sees of one replica.
//! - `copy`: catch-up and repair; `refound`: the way out after a majority is lost.
//! - `host`: all replicas of a shard.

mod activity;
mod clock;
mod config;
mod consensus;
mod copy;
mod format;
mod host;
mod inspection;
mod membership;
mod observer;
mod pace;
mod refound;
mod replica;
mod transport;

pub use config::ReplicationConfig;
pub use consensus::stored::stored_progress;
pub use consensus::{ProgressEntries, ReplicaInTransit};
pub use format::control::{ProgressEntry, ProgressKind};
pub use host::{NoCopiesGuard, ReplicaHost};
pub use inspection::Inspection;
pub use membership::ReplicaSet;
pub use observer::ReplicaObserver;
pub use refound::{REFOUNDINGS_MAX, adopt_offload, begin_after_offload, refound, refoundings, refoundings_before};
pub use replica::{
    AckOutcome, FollowerWait, LeadError, NAMED_FOLLOWERS_MAX, ProposeError, ProposedBatch, Receipt, Replica,
    ReplicaRole, StatusChanges, Waiter, WaiterRegistration,
};
pub use transport::network::{ReplicaNetwork, ShardAddress};
pub use transport::rpc::RpcNetwork;
