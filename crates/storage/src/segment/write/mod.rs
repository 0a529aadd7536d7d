//! Writes drained entries to the growing segment.
//!
//! Modules in reading order:
//! - `blocks`: collects bytes into the whole blocks that direct I/O needs.
//! - `append`: appends to the growing segment, and closes it.

pub(super) mod append;
pub(super) mod blocks;
