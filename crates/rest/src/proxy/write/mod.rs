//! Writes records.
//!
//! A request is parsed into slices of its body, gets its schemas and its topic on the shard, and is
//! then encoded into batches. The first and the last step run on a thread for blocking work.
//!
//! `v2`, `v3` and `v3_fields` have the two APIs, and `splitter` finds the records in a stream.
//! `encoding` turns JSON into keys and values, `batches` collects them, and `producers` sends them.

mod batches;
mod encoding;
pub(super) mod producers;
pub(super) mod splitter;
pub(super) mod v2;
pub(super) mod v3;
mod v3_fields;
