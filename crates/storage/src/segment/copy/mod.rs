//! Copies segments between replicas.
//!
//! Modules in reading order:
//! - `piece`: reads segments in pieces, on the replica that has them.
//! - `file`: writes the pieces to a temporary file, on the replica that receives them.
//! - `install`: makes this file a segment.

pub(super) mod file;
pub(super) mod install;
pub(super) mod piece;
