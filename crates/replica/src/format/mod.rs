//! The bytes that replicas store and send to each other; see `docs/formats/replication.md`.
//!
//! These modules are pure. Decoding never panics, and never allocates in proportion to a length
//! that was only announced.
//!
//! `fields` has the parts that all formats share, `control` the control entries, `memos` the
//! messages of the consensus protocol, and `pieces` the requests for segments.

pub(crate) mod control;
pub(crate) mod fields;
pub(crate) mod memos;
pub(crate) mod pieces;
#[cfg(test)]
mod tests;
