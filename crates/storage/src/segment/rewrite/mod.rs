//! Rewrites a closed segment without some of its records.
//!
//! Modules in reading order:
//! - `install`: puts a rewritten file in the place of its segments, also for compaction.
//! - `skip`: removes damaged records.
//! - `erase`: removes the records before the log start from the first segment.

pub(super) mod erase;
pub(super) mod install;
pub(super) mod skip;
