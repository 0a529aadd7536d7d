//! The coordinators. Classic, consumer and share groups are stored in `__consumer_offsets`,
//! with their committed offsets. Transactions are stored in `__transaction_state`.
//!
//! The crate contains the decisions, which are pure functions of their arguments and `now`, and the
//! drivers, which supply them with requests, time and a log. It does not know the Kafka protocol:
//! requests arrive as plain structs without versions. The caller checks authorization and the
//! existence of topics, and translates replies for old versions.
//!
//! Terms: a *slice* is one partition of an internal topic with all state that is stored in it. A
//! *parked* request has been accepted, but its reply must wait, for example for other members.
//!
//! Invariants:
//!
//! - A group belongs to one slice, and a slice to the shard on which its partition is led.
//! - Everything that was acknowledged is committed to the log: generations that became Stable,
//!   offsets, deletions. A slice that is loaded from its log equals the one that wrote it, except
//!   for rebalances in progress.
//! - Decisions never wait and never read a clock.
//! - Every parked request is answered exactly once.
//!
//! Reading order:
//!
//! - `request`, `consumer_request`: requests and replies; `error`: the errors in replies;
//!   `config`: the settings
//! - [`format`]: the records of `__consumer_offsets`; `subscription`: the topics in a member's
//!   metadata
//! - `catalog`: the topics that groups subscribe to; `pattern`: regular expressions
//! - `group`: decisions about one group, and the replay of its records; `assignor`: the strategies
//!   with which the broker assigns partitions
//! - `slice`: all groups of a partition, with one timer; `pending`: offsets in open transactions
//! - `slice_log`: the log of a slice; `runtime`: runs a state machine on such a log; `slices`: the
//!   runtimes of a shard; `routing`: calls to the leader of a partition on any broker
//! - `group_log`: log lines about groups; `driver`: the runtime of a slice of groups;
//!   `coordinator`: all such slices of a shard
//! - `lag`: consumer lag
//! - [`share`]: share groups, with a reading order of their own
//! - `groups`: the interface for the Kafka API and the admin HTTP server
//! - [`transaction`]: the transaction coordinator, with a reading order of its own

mod assignor;
mod catalog;
mod config;
mod consumer_request;
mod coordinator;
mod driver;
mod error;
pub mod format;
mod group;
mod group_log;
mod groups;
mod lag;
mod pattern;
mod pending;
mod request;
pub mod share;
mod slice;
mod subscription;
pub mod transaction;

pub use assignor::Assignor;
pub use catalog::{Catalog, MemoryCatalog, TopicFacts};
pub use config::GroupConfig;
pub use consumer_request::*;
pub use coordinator::Coordinator;
pub use error::CoordinatorError;
pub use group::{Answer, Cause, Effects, EventKind, GroupEvent, Why};
pub use groups::{Groups, ListReply};
pub use lag::{GroupLag, Readable, TopicLag};
pub use pattern::Pattern;
pub use request::*;
pub use slice::Slice;
