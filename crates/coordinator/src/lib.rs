//! The coordinators. Groups of all four types are stored in `__consumer_offsets`, with their
//! committed offsets. Transactions are stored in `__transaction_state`.
//!
//! Each partition of these topics has a state machine, which [`ailurus_stm`] runs on the shard that
//! leads the partition. This crate contains the decisions, which are pure functions of their
//! arguments and `now`, and the drivers, which supply them with requests. It does not know the
//! Kafka protocol: requests arrive as plain structs without versions. The caller checks
//! authorization and the existence of topics, and translates replies for old versions.
//!
//! Reading order (each folder has its invariants and a reading order of its own):
//!
//! - `error`: the errors in replies; `codec`: Kafka's primitive types in stored records; `pattern`:
//!   regular expressions that clients send; `late_requests`: requests that a producer has given up
//! - `group`: classic, consumer and streams groups, and offsets; its interface is [`Groups`]
//! - [`share`]: share groups
//! - [`transaction`]: the transaction coordinator

mod codec;
mod error;
mod group;
mod late_requests;
mod pattern;
pub mod share;
pub mod transaction;

pub use error::CoordinatorError;
pub use group::assignor::Assignor;
pub use group::catalog::{Catalog, CatalogTopic, MemoryCatalog};
pub use group::config::GroupCoordinatorConfig;
pub use group::coordinator::GroupCoordinator;
pub use group::effects::{GroupEffects, ParkedReply};
pub use group::event::{EventKind, GroupEvent, RebalanceCause, RebalanceReason};
pub use group::format;
pub use group::handle::{Groups, ListReply};
pub use group::offsets::lag::{GroupLag, Readable, TopicLag};
pub use group::request::consumer::*;
pub use group::request::streams::*;
pub use group::request::*;
pub use group::served::OffsetsPartition;
pub use group::stm::GroupStm;
pub use group::tasks::{StreamsRole, StreamsTaskId, TaskOffsetSums, TaskRoles, by_subtopology};
pub use group::topology::*;
pub use pattern::RegexPattern;
