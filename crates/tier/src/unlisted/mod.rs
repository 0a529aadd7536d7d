//! Objects that no list names. `directory` says which segments an object has, and `contain` whether
//! a list has the same records.

mod contain;
mod directory;

pub use contain::{SegmentContainment, containment};
pub use directory::{ObjectDirectory, read_directory};
