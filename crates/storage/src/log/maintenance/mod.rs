//! The jobs of the background tasks on one log. [`crate::tasks`] decides when they run.
//!
//! Modules in reading order:
//! - `state`: the maintenance lock, and the requests for the tasks.
//! - `checkpoint`, `drain`: moving entries to segments, and recording this in the journal.
//! - `spill`: moving them to extents first.
//! - `recycle`: freeing old journal files.
//! - `retention`, `compact`, `erase`: deleting records, and erasing their bytes.
//! - `handover`: how a log enters and leaves a shard.

pub(super) mod checkpoint;
pub(super) mod compact;
pub(crate) mod drain;
mod erase;
mod handover;
mod recycle;
pub(super) mod retention;
pub(crate) mod spill;
pub(super) mod state;
