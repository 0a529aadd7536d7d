//! Spill files: the committed entries of many logs, after they have left the tails and before they
//! are in segments.
//!
//! A spill file has *extents*, each with consecutive entries of one log. An extent refers to its
//! batches where the journal has flushed them, so a busy log writes them only once. The journal
//! then *keeps* these files instead of reusing them. Other entries are copied to the extent: those
//! of thousands of slow logs, which would cost a read each in the journal, and control entries.
//!
//! ```text
//! log        | segments | extent | extent | extent | tail in memory
//!                           |        |
//! spill file | runs, frames | runs, frames | table
//!               |   |
//! kept file  | commit: batches by log | commit: batches by log | ...
//! ```
//! Retention drops whole extents. The others are *gathered* when they are old or too many: moved to
//! the segments of their log.
//!
//! Invariants:
//! - A spill file, and the batches to which it refers, are flushed before a checkpoint names it.
//! - The bytes of an extent never change while its log owns it.
//! - Bytes are erased, and files are removed, only after durable checkpoints have dropped all
//!   extents with these bytes.
//!
//! Modules in reading order: `format`; `file` and `extent` are both in memory; `files` has the
//! files of a shard and their limits, and `found` reads them at a start; `write`; `ranges`, `read`
//! and `content` read extents; `holes` erases dropped ones.

mod content;
mod extent;
mod file;
mod files;
mod format;
mod found;
mod holes;
mod ranges;
mod read;
mod write;

pub(crate) use content::{ExtentContent, LostEntries};
pub(crate) use extent::{HeldExtent, OwnedExtent};
pub(crate) use files::{SpillFiles, spill_number};
pub(crate) use format::{ExtentList, ListedExtent, SpilledAt};
pub(crate) use found::{FoundExtents, NamedExtents, find_extents};
pub(crate) use holes::Garbage;
pub(crate) use read::{read_content, read_contents};
pub(crate) use write::{SpillEntry, SpillWriter};
