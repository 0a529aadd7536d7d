//! Storage of partition logs on disk. Each shard has one journal, into which the logs of all its
//! partitions are committed together. Each log has a tail in memory and segments on disk, to which
//! the tail is drained.
//!
//! This crate knows entries, indexes and batches. It does not know leaders, quorums, producers or
//! topic names: the replica reports which entries are committed, and the producer state is stored
//! as opaque bytes.
//!
//! Invariants:
//! - `durable <= written <= appended`, and only flushed entries are called durable ([`Frontiers`]).
//!   Only durable entries are committed. In logs with `write.caching`, consumers may read entries
//!   earlier, but the number of unflushed bytes per shard that can be read is limited.
//! - A commit needs one journal flush, whatever the number of partitions in it. Only a log with
//!   large batches adds a flush of its own. A busy log writes its batches only once.
//! - After a crash, every log contains all entries that were durable, in order and without gaps. It
//!   may also contain some of the entries that were appended after them.
//! - Damaged records are reported and never served. They are removed only on an operator's request.
//! - A record is served only if its checksum is correct.
//! - Deleted records leave all files within [`LogConfig::erase_within`].
//!
//! Modules in reading order:
//! - [`config`], [`entry`], [`position`], [`error`], `disk_error`: the basic types.
//! - `cursor`, `pages`, [`background`]: decoding binary formats, the bytes of a direct write, and
//!   the memory for reading stored records in the background.
//! - [`journal`]: the journal, which has each new entry or a reference to it.
//! - [`segment`]: the segment files, where entries are stored permanently.
//! - `spill`: entries of many logs in shared files, until they are deleted or moved to segments.
//! - [`shared`], `offline`, `erasures`: the state that all logs of a shard share.
//! - [`mod@log`]: one log, with its tail in memory, and the operations on it.
//! - [`recovery`]: how the logs are rebuilt from the journal after a restart.
//! - [`logs`], [`tasks`], [`storage`]: the logs of one shard, their background tasks, and the type
//!   that starts and stops both.
//! - [`datadir`]: the data directory, which all shards share.
//! - `relocation`: how a log changes its shard while it is in use.

mod background;
mod config;
mod cursor;
mod datadir;
mod disk_error;
mod entry;
mod erasures;
mod error;
mod journal;
mod log;
mod logs;
mod offline;
mod pages;
mod position;
mod recovery;
mod relocation;
pub mod segment;
mod shared;
mod spill;
mod storage;
mod tasks;

pub use background::Background;
pub use config::{LogConfig, StorageConfig, WriteCaching};
pub use datadir::DataDir;
pub use entry::{JournalTicket, LogEntry, LogId, StoredHardState};
pub use error::{LogReadError, StorageError};
pub use journal::JournalStats;
pub use journal::recent::{EventSum, RecentSums};
pub use log::aborts::{ABORTS_LISTED_MAX, AbortIndex, AbortedRange, Decided, Unlisted};
pub use log::epochs::{EpochRow, EpochTable};
pub use log::frontiers::Frontiers;
pub use log::{
    AbortedRuns, Checkpointer, CompactionPause, CopiedState, CopyReceiver, CopySource, DamageRepair, FoundByTime, Log,
    LogHooks, LogRead, LogReader, LogRetention, LogWriter, Lookahead, ProducerSource, SegmentCopy, StateSink,
    StateSource, TransactionSource,
};
pub use offline::OfflineLog;
pub use position::{LogPosition, LogStart};
pub use relocation::{Arrival, Departed, Departure, FrozenSegments, LogInTransit};
pub use segment::{DamagedRange, SegmentError, SegmentPiece, or_start};
pub use shared::DrainCounts;
pub use storage::{ScannedJournal, Storage, StorageStats};
pub use tasks::scrubber::ScrubCounts;
