//! The group coordinator: classic, consumer and streams groups with their committed offsets, stored
//! in `__consumer_offsets`. Its state machine also holds the groups of [`crate::share`].
//!
//! A *parked* request has been accepted, but its reply must wait, for example for other members.
//!
//! Invariants:
//!
//! - A group belongs to one partition, and is coordinated by the shard that leads this partition.
//! - Everything that was acknowledged is committed to the log: generations that became Stable,
//!   offsets, deletions. A state machine that is loaded from its log equals the one that wrote it,
//!   except for rebalances in progress.
//! - Every parked request is answered exactly once.
//!
//! Reading order:
//!
//! - `request`: requests and replies; `config`: the settings; `catalog`: the topics that groups
//!   subscribe to; `topology`, `tasks`: the work that streams groups share
//! - [`mod@format`]: the records; `subscription`: the topics in a classic member's metadata
//! - `effects`, `event`: the results of decisions
//! - `offsets`, `classic`, `consumer`, `streams`: the decisions about one group, and the replay of
//!   its records, with `deadlines` and `record_value`; `assignor`: the strategies with which the
//!   broker assigns partitions; `state`: one group, made of these parts
//! - `stm`: all groups of a partition, with one timer; `deletions`: the topics that it must forget
//! - `event_log`: log lines about groups; `driver`: runs the state machine, with parked requests;
//!   `coordinator`: all state machines of a shard; `served`: their offsets for services
//! - `handle`: the interface for the Kafka API and the admin HTTP server

pub(crate) mod assignor;
pub(crate) mod catalog;
mod classic;
pub(crate) mod config;
mod consumer;
pub(crate) mod coordinator;
mod deadlines;
mod deletions;
pub(crate) mod driver;
pub(crate) mod effects;
pub(crate) mod event;
mod event_log;
pub mod format;
pub(crate) mod handle;
pub(crate) mod offsets;
mod record_value;
pub(crate) mod request;
pub(crate) mod served;
mod state;
pub(crate) mod stm;
mod streams;
mod subscription;
pub(crate) mod tasks;
pub(crate) mod topology;
