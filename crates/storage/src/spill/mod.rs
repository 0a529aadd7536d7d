//! Spill files: the committed entries of many slow logs in one file.
//!
//! When thousands of small tails fill their memory, a drain would write a few KiB to each of
//! thousands of segments. Instead, these tails are *spilled*: written one after the other to a new
//! file, as one extent each. Later, the drain moves all extents of a log to its segment with one
//! write. All files have the logs in the same order, so it reads them in large pieces, too.
//!
//! ```text
//! log | segments | extents in spill files | tail in memory
//! ```
//! Invariants:
//! - A spill file is flushed before a checkpoint lists one of its extents, and never changes.
//! - A spill file is removed only after durable checkpoints have dropped all of its extents.
//!
//! Modules in reading order: `extent` is the format; `files` has the files of a shard, and decides
//! when they are emptied; `emptying` limits producers meanwhile; `write` and `read` do the I/O.

mod emptying;
mod extent;
mod files;
mod read;
mod write;

pub(crate) use extent::{Extent, ListedExtents};
pub(crate) use files::{HeldExtent, SpillFiles};
pub(crate) use read::{read_extents, read_frames};
pub(crate) use write::SpillWriter;
