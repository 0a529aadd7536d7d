//! Mirrors: copies of the topics of another Kafka-compatible cluster that keep every offset, with
//! its committed offsets, ACLs and schemas.
//!
//! The controller's state says which mirrors and mirrored topics exist. The shard that leads a
//! mirrored partition fetches it from the source like a consumer. The controller's broker compares
//! everything else with the source every few seconds.
//!
//! Invariants:
//! - The source is only read.
//! - A batch is appended only after its checksum is verified, and only to a log whose last batch
//!   the present leader of the source has confirmed.
//! - The copy has no state beside its log, so a new leader continues at the end of the log.
//! - No record after a gap is stored until the log records what the gap may have held.
//! - A fault stops only its partitions, and the status names it.
//!
//! Reading order:
//! - `hooks`: the mirrors as a service of the broker; `service`: the part on one shard;
//!   `messages`: the calls between brokers.
//! - `source`: the client of the other cluster, and its credentials.
//! - `copy`: the records; `follow`: topics, settings, committed offsets and ACLs;
//!   `copied_offsets`: which of these offsets are later than the commits of clients.
//! - `status`: the lag and the faults; `verify`: the comparison of both sides; `check`: that of
//!   a copy which may have missed a tombstone.
//! - `actions`: the requests of operators.

mod actions;
mod check;
mod copied_offsets;
mod copy;
mod follow;
mod hooks;
mod messages;
mod service;
mod source;
mod status;
mod verify;

pub use hooks::Mirrors;
