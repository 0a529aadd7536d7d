//! The segment files of a log. They hold the entries that have been drained from the journal.
//!
//! A segment is a file of frames in index order, one frame per entry. A log has at most one growing
//! segment (Kafka's active segment), which receives appends. All other segments are closed. The
//! file formats are described in `docs/formats/segment.md`.
//!
//! The journal, not this module, decides which entries a log has. Segments are authoritative only
//! for entries that a durable checkpoint covers. So a scan that ends early loses nothing. Only
//! committed entries are written to segments, so segments are never truncated at their end. A log
//! start is durable in the journal before the segments before it are removed.
//!
//! Invariants:
//! - A frame is served only if its header CRC matches this log, this file and its contents, and if
//!   the CRC of its batch was checked after the frame was read from the disk.
//! - Opening a log reads no frames that are older than the checkpoint.
//! - Segments are contiguous: each one begins where the previous one ends. Gaps exist only inside
//!   closed segments. Compaction and the removal of damaged records leave them.
//!
//! Modules, in reading order:
//! - [`frame`], [`header`], [`name`]: the format of an entry, of a file header, and of file names.
//! - [`index`], [`summary`], [`checkpoint`]: lookup in a segment, the metadata of a segment, and
//!   the state that a restart needs.
//! - [`cache`], [`lru`], `shard`: state that all logs of a shard share.
//! - `state`: the list of a log's segments, and their positions; `set`: their files, and flushing;
//!   `open`: opening them after a restart.
//! - `blocks`, `append`: writing; `walker`, `consumers`, `readers`, `read`, `time`: reading;
//!   `truncate`: removing the oldest segments.
//! - [`retention`], [`compaction`]: deciding which records may be deleted; `skip`: removing damaged
//!   records; `erase`: removing the records before the log start from the first segment.
//! - `markers`: how far the log is compacted; `piece`, `copy`, `install`: reading segments for
//!   another replica, writing its copy, and making the copy a segment.
//! - [`damage`], [`error`]: damaged ranges and errors; `scrub`: searching a segment for damage.

mod append;
mod blocks;
pub mod cache;
pub mod checkpoint;
pub mod compaction;
mod consumers;
mod copy;
pub mod damage;
mod erase;
pub mod error;
pub mod frame;
pub mod header;
pub mod index;
mod install;
pub mod lru;
mod markers;
pub mod name;
mod open;
mod piece;
mod read;
mod readers;
pub mod retention;
mod scrub;
mod set;
mod shard;
mod skip;
mod state;
pub mod summary;
mod time;
mod truncate;
mod walker;

pub use crate::position::Position;
pub(crate) use append::{DrainRound, TailFacts};
pub use cache::{BatchCache, CacheStats, CachedBatch};
pub use checkpoint::SegmentCheckpoint;
pub use compaction::CompactionReport;
pub(crate) use copy::CopyFile;
pub use damage::{Damage, Damages};
pub use error::SegmentError;
pub use frame::{Body, Frame};
pub(crate) use install::Replaced;
pub use open::OpenAt;
pub use piece::Piece;
pub(crate) use piece::PieceRange;
pub use read::SegmentRead;
pub(crate) use scrub::ListedSegment;
pub use set::SegmentSet;
pub use shard::{BLOCK, SegmentLimits, SegmentShard};
pub use state::PendingFlush;
pub use time::TimeFound;
pub(crate) use time::or_start;

#[cfg(test)]
mod tests;
