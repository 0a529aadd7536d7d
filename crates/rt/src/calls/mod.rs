//! Calls between shards, and values that pass from one thread to another.
//!
//! Reading order:
//! - [`sharded`]: services with one instance per shard, which is what other crates use; [`owners`]:
//!   one call to each shard that owns some items of a request.
//! - `lane`: the kinds of calls; `crossing`: a call and its credit; `ring`: the queue between two
//!   shards; `shard_bits`: the queues that have messages; `hub`: the state that all shards
//!   share.
//! - [`foreign`]: values that are dropped on the shard that created them; `notice`: values that
//!   another shard reads without a call.
//! - [`outside`]: threads that are not shards.

pub(crate) mod crossing;
pub mod foreign;
pub(crate) mod hub;
pub(crate) mod lane;
pub(crate) mod notice;
pub mod outside;
pub mod owners;
pub(crate) mod ring;
pub(crate) mod shard_bits;
pub mod sharded;
