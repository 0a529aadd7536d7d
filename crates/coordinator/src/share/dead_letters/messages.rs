//! The requests about dead letters that brokers send each other, from format level 3 on.

use ailurus_model::TopicIdPartition;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::fault::QueueFault;

/// Maximum number of partitions in the reply to [`DeadLetterVerb::ListHeld`].
pub(crate) const LISTED_MAX: usize = 1000;

/// Maximum size of one of them in bytes: a topic id, a partition and a number of records.
pub(crate) const LISTED_BYTES_MAX: usize = 19 + 5 + 3;

/// A request about the dead letters of a group. New variants may only be added at the end.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum DeadLetterVerb {
    /// Asks the leader of a queue's partition to commit this batch.
    Append {
        /// A random number, which stays the same when a round is repeated.
        round: u64,
        #[serde(serialize_with = "write_at_once", deserialize_with = "read_at_once")]
        batch: Vec<u8>,
    },
    /// Asks the leader of a partition to write the dead letters of its held records.
    Resume,
    /// Asks the coordinator for the partitions with held records.
    ListHeld,
}

/// Encodes bytes with one copy. Serde would treat each byte as an element of a list.
fn write_at_once<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_bytes(bytes)
}

fn read_at_once<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    <&[u8]>::deserialize(deserializer).map(<[u8]>::to_vec)
}

/// The reason why a share-partition cannot write its dead letters, with its duration.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct QueueBlockage {
    /// The reason of the latest failure.
    pub(crate) fault: QueueFault,
    /// The time since the first failure at this leader, in milliseconds.
    pub(crate) age_ms: u64,
}

impl From<QueueFault> for QueueBlockage {
    fn from(fault: QueueFault) -> Self {
        QueueBlockage { fault, age_ms: 0 }
    }
}

/// The receiver of [`DeadLetterVerb::Resume`]: the share-partitions of a shard.
pub(crate) trait ResumeHeld {
    /// Loads the share-partition if this shard leads its partition. Returns what blocks it.
    fn resume(&self, group_id: &str, partition: TopicIdPartition) -> Option<QueueBlockage>;
}
