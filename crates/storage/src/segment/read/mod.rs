//! Reads segments. Readers take no lock. They try again if segments were removed or compacted while
//! they waited for the disk.
//!
//! Modules in reading order:
//! - `walker`: the frames of one file, in order.
//! - [`lru`], [`cache`]: the caches that all logs of a shard share.
//! - `consumers`, `readers`: the positions of a log's readers, which decide what is cached and read
//!   ahead.
//! - `reader`: reads by offset and by index.
//! - `time`: searches by timestamp.

pub mod cache;
mod consumers;
pub mod lru;
pub(super) mod reader;
pub(super) mod readers;
pub(super) mod time;
pub(super) mod walker;
