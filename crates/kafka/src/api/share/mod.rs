//! Handles the requests that carry the records of share groups (KIP-932).
//!
//! - `table` has the share sessions of a shard, and `session` reaches them from any shard.
//! - `acknowledge` and `fetch` handle the requests to the leaders of partitions. `owner` is the
//!   part of a fetch that runs on the shards that own its partitions. `leaders` finds them.
//!
//! A connection reads no further request while it handles a ShareFetch. So the requests of a share
//! session take effect in the order in which they were sent, as in Kafka.

pub(crate) mod acknowledge;
pub(crate) mod fetch;
mod leaders;
mod owner;
pub(crate) mod session;
pub(crate) mod table;

use ailurus_model::{PartitionId, TopicId, TopicIdPartition};

/// Returns the partition that a request names by the id of its topic and its number.
pub fn partition_id(topic: TopicId, partition: i32) -> TopicIdPartition {
    TopicIdPartition { topic, partition: PartitionId(partition) }
}
