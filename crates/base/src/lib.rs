//! Utilities for code that runs on a single shard.
//!
//! This crate uses no clock, disk or network, and does not depend on Kafka's protocol. Its types
//! are deliberately single-threaded: each value stays on one shard, so waiting needs no locks and
//! no atomics.
//!
//! - [`crc`]: the checksum of batches and files.
//! - [`hash`]: hash maps with a seeded hasher. Simulated runs are reproducible, and clients cannot
//!   cause hash collisions in production.
//! - [`sync`]: waiting for a change on the same shard: [`sync::Notify`], [`sync::Watch`],
//!   [`sync::oneshot`], [`sync::Semaphore`].
//! - [`text`]: escapes for the texts of clients in terminals and logs, and sizes for people.

pub mod crc;
pub mod hash;
pub mod sync;
pub mod text;

pub use hash::{HashMap, HashSet};
