//! The errors of share-partitions.

use ailurus_partition::PartitionReadError;

/// The reason why records could not be acquired or acknowledged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ShareError {
    /// This shard does not lead the partition.
    #[error("this broker does not lead the partition")]
    NotLeader,
    /// The partition could not be read.
    #[error("the partition could not be read")]
    Read(PartitionReadError),
    /// The coordinator knows no share group with this id.
    #[error("the group does not exist, or is not a share group")]
    NoGroup,
    /// Another leader or an operator has changed the share-partition.
    #[error("the share-partition was changed elsewhere")]
    Fenced,
    /// The coordinator has not answered in time. Acknowledgements may or may not be stored.
    #[error("the group's coordinator has not confirmed the change; the records may be delivered again")]
    Unconfirmed,
    /// The memory for groups is used up, here or at the coordinator.
    #[error("the broker's memory for groups is used up")]
    NoMemory,
    /// An acknowledged record is not acquired by the member.
    #[error("the member does not hold the acquisition lock of a record; the lock may have expired")]
    NotHeld,
    /// The group does not allow the renewal of locks.
    #[error("share.renew.acknowledge.enable is false for this group")]
    NoRenewal,
}
