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
//! - A commit needs one journal flush, whatever the number of partitions in it.
//! - After a crash, every log contains all entries that were durable, in order and without gaps. It
//!   may also contain some of the entries that were appended after them.
//! - Damaged records are reported and never served. They are removed only on an operator's request.
//! - A record is served only if its checksum is correct.
//! - Deleted records leave all files within [`LogConfig::erase_within`].
//!
//! Modules in reading order:
//! - [`config`], [`entry`], [`position`], [`frontiers`], [`epochs`], `controls`, [`error`],
//!   `disk_error`, `aborts`: the basic types.
//! - `pages`: the bytes of a direct write, in which large batches are shared instead of copied.
//! - [`journal`]: the journal, into which all entries are written first.
//! - [`recovery`], `cursor`: how the logs are rebuilt from the journal after a restart, and the
//!   formats that this needs.
//! - [`background`]: memory and pauses for background tasks that read stored records.
//! - [`tail`], [`log`]: the end of a log in memory, and the log itself.
//! - [`segment`]: the segment files, where entries are stored permanently.
//! - `offline`: reports of logs that went offline.
//! - [`shared`], [`logs`], [`drain`], [`housekeeping`], `scrubber`, [`storage`], [`datadir`]: the
//!   storage of one shard, its background tasks, and the data directory.
//! - `erasures`, `eraser`: how deleted records leave the files that stay.
//! - `relocation`: how a log changes its shard while it is in use.
//! - `set_aside`: how a data directory with a damaged journal is emptied.

mod aborts;
mod background;
mod config;
mod controls;
mod cursor;
mod datadir;
mod disk_error;
mod drain;
mod entry;
mod epochs;
mod eraser;
mod erasures;
mod error;
mod frontiers;
mod housekeeping;
mod journal;
mod log;
mod logs;
mod offline;
mod pages;
mod position;
mod recovery;
mod relocation;
mod scrubber;
pub mod segment;
mod set_aside;
mod shared;
mod storage;
mod tail;

pub use aborts::{ABORTS_LISTED_MAX, Abort, AbortIndex, Decided, Unlisted};
pub use background::Background;
pub use config::{LogConfig, StorageConfig, WriteCaching};
pub use datadir::{DataDir, VERSION as DATA_DIR_VERSION};
pub use entry::{Entry, HardState, LogId, Ticket};
pub use epochs::{EpochRow, EpochTable};
pub use error::{ReadError, StorageError};
pub use frontiers::Frontiers;
pub use journal::JournalStats;
pub use log::{
    AbortedRuns, CopiedState, FoundByTime, Log, Lookahead, ProducerSource, Read, SegmentCopy, StateSink, StateSource,
    TransactionSource,
};
pub use offline::OfflineLog;
pub use position::{LogStart, Position};
pub use relocation::{Arrival, Departed, Departure, FrozenSegments, LogInTransit};
pub use scrubber::ScrubCounts;
pub use segment::{Damage, Piece, SegmentError};
pub use shared::DrainCounts;
pub use storage::{ScannedJournal, Storage, StorageStats};
