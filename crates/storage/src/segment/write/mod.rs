//! Writes drained entries to the growing segment.
//!
//! Modules in reading order:
//! - `blocks`: collects bytes into the whole blocks that direct I/O needs.
//! - `roll`: decides when the growing segment is closed.
//! - `append`: appends to the growing segment, and closes it.
//! - `early`: frames that are written before their entries are committed.
//! - `reserve`: decides how much disk space a busy log reserves.
//! - `flush`: flushes the files, and returns their checkpoint.

pub(super) mod append;
pub(super) mod blocks;
pub(super) mod early;
pub(super) mod flush;
pub(super) mod reserve;
pub(super) mod roll;
