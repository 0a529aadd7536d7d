//! Reads a log.
//!
//! Modules in reading order: `extents` reads the entries between the segments and the tail;
//! `batches` reads and searches the whole log; `outcomes` finds aborted transactions.

pub(super) mod batches;
mod extents;
pub(super) mod outcomes;
