//! Reads segments. Readers take no lock. They try again if segments were removed or compacted while
//! they waited for the disk.
//!
//! Modules in reading order:
//! - `walker`: the frames of one file, in order.
//! - `source`: finds and opens segments. Reads by offset, index or time get their bytes from it.
//! - [`lru`], [`cache`]: the caches that all logs of a shard share.
//! - `consumers`, `readers`: the positions of a log's readers, which decide what is cached and read
//!   ahead.
//! - `log_cache`: one log's part of the cache, with these positions.
//! - `reader`: reads by offset and by index.
//! - `time`: searches by timestamp.

pub mod cache;
mod consumers;
pub(super) mod log_cache;
pub mod lru;
pub(super) mod reader;
mod readers;
pub(super) mod source;
pub(super) mod time;
pub(super) mod walker;
