//! Rewrites a closed segment without some of its records.
//!
//! Modules in reading order:
//! - `skip`: removes damaged records.
//! - `erase`: removes the records before the log start from the first segment.

pub(super) mod erase;
pub(super) mod skip;
