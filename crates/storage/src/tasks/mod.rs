//! The background tasks of a shard's storage. Each one decides when it works and on which logs. The
//! operations on a single log are in [`crate::log`].
//!
//! Modules in reading order:
//! - [`drain`]: moves entries from tails to segments, and frees journal files. [`round`] writes and
//!   flushes several logs, `spread` paces that, and `spill` writes extents instead.
//! - [`gather`]: moves old extents to segments. [`sweeper`] frees their files.
//! - [`housekeeping`]: the check of free disk space, retention and compaction.
//! - [`eraser`]: erases deleted records from the files that stay.
//! - [`scrubber`]: reads all segments to find damage.

pub(crate) mod drain;
pub(crate) mod eraser;
pub(crate) mod gather;
pub(crate) mod housekeeping;
pub(crate) mod round;
pub(crate) mod scrubber;
mod spill;
mod spread;
pub(crate) mod sweeper;
