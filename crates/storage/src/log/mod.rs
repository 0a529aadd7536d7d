//! The log of one partition replica.
//!
//! Invariants:
//! - Appends, truncations, hard states and log starts become durable in the order of the calls.
//!   Each gets the next sequence number, which orders the entries within a commit.
//! - [`crate::Frontiers`] never claim more than what this disk holds. A truncation invalidates the
//!   results of writes and flushes that are in progress (S4).
//! - Entries up to and including `committed` are never truncated (S3). Only they are drained, so
//!   segments are never truncated at their end.
//! - `committed <= durable <= visible`. With `write.caching`, entries are visible before they are
//!   durable, and a truncation may remove them. Logs of the broker itself never cache writes.
//!
//! Modules in reading order:
//! - [`frontiers`], [`epochs`], `controls`, `aborts`, [`tail`]: the positions, the terms, the kept
//!   control entries, the aborted transactions, and the entries in memory.
//! - `spans`, `journal_progress`: the log's progress in the journal, and the files that it needs.
//! - `spilled`: the entries between the segments and the tail.
//! - `state`: the state in memory, and the rules for moving its positions.
//! - `budget`, `erasure`, `hooks`: the tail's memory, the deadlines for deleted records, and the
//!   functions of the layer above.
//! - `replica_log`: [`Log`], which owns this state. Each module below has a type that borrows a log
//!   for one job.
//! - `journal`, `write`: appends and truncations; `early`: writes that bypass the journal.
//! - `read`: reads, and the search for aborted transactions.
//! - [`maintenance`]: the jobs of the background tasks.
//! - `copy`: copies between replicas; `damage`: records that cannot be read.

pub(crate) mod aborts;
pub(crate) mod budget;
pub(crate) mod controls;
mod copy;
mod damage;
mod early;
mod early_state;
pub(crate) mod epochs;
mod erasure;
pub(crate) mod frontiers;
mod hooks;
mod journal;
mod journal_progress;
pub(crate) mod maintenance;
mod read;
mod replica_log;
mod spans;
mod spilled;
mod state;
pub(crate) mod tail;
mod write;

pub use copy::receiver::{CopyReceiver, SegmentCopy};
pub use copy::source::{CopiedState, CopySource};
pub use damage::DamageRepair;
pub use hooks::{LogHooks, ProducerSource, StateSink, StateSource, TransactionSource};
pub use maintenance::checkpoint::Checkpointer;
pub use maintenance::compact::CompactionPause;
pub use maintenance::retention::LogRetention;
pub use read::batches::{FoundByTime, LogRead, LogReader};
pub use read::outcomes::{AbortedRuns, Lookahead};
pub use replica_log::Log;
pub use write::LogWriter;
