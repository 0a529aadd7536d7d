//! Copies segments between replicas.
//!
//! Modules in reading order:
//! - `piece`: reads segments in pieces, on the replica that has them.
//! - `file`: writes the pieces to a temporary file, on the replica that receives them.
//! - `install`: the steps on the disk that make this file a segment.
//! - `extend`, `replace`: the copy becomes the last segment, or replaces a closed one.

pub(super) mod extend;
pub(super) mod file;
pub(super) mod install;
pub(super) mod piece;
pub(super) mod replace;
