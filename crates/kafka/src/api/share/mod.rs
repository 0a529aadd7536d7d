//! Handles the requests of share groups (KIP-932).
//!
//! - `groups` and `offsets` translate the requests to a group's coordinator.
//! - `table` has the share sessions of a shard, and `session` reaches them from any shard.
//! - `acknowledge` and `fetch` handle the requests to the leaders of partitions. `owner` is the
//!   part of a fetch that runs on the shards that own its partitions. `leaders` finds them.
//!
//! A connection reads no further request while it handles a ShareFetch. So the requests of a share
//! session take effect in the order in which they were sent, as in Kafka.

pub(crate) mod acknowledge;
pub(crate) mod fetch;
pub(crate) mod groups;
mod leaders;
pub(crate) mod offsets;
mod owner;
pub(crate) mod session;
pub(crate) mod table;
