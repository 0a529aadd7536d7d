//! The audit log of a broker: collects the events of each shard, and writes them to the audit topic
//! and to files. `ailurus_security::audit` selects, merges and encodes them.
//!
//! ```text
//! Handle  --> Recorder --+--> Output --writer--> leader of the topic, on any broker
//!    ^                   +--> Output --writer--> files, on shard 0
//!    +-- waits for its ticket, if `audit.lossless` is set
//! ```
//!
//! `docs/operations/audit.md` states what is guaranteed.
//!
//! Reading order:
//! - `handle`: reports the events of a request, and holds the request back; `pending`: the state of
//!   a connection for this; `changes`: the details of commands; `own`: the broker's own changes.
//! - `recorder`: the part on one shard; `output`: the events that wait for one destination.
//! - `log`: starts and stops the writers; `topic` and `files`: the destinations.

mod changes;
pub mod files;
pub(crate) mod handle;
pub(crate) mod log;
pub(crate) mod output;
mod own;
pub(crate) mod pending;
pub(crate) mod recorder;
mod topic;

pub use output::OutputStats;
pub use recorder::Recorder;
