//! Removes the oldest segments of a log.
//!
//! Modules in reading order:
//! - [`plan`]: decides which segments have exceeded the limits.
//! - `truncate`: collects the facts for the plan, and removes the files.

pub mod plan;
pub(crate) mod truncate;
