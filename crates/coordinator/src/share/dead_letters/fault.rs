//! The reasons why a dead-letter queue is blocked, and their remedies.

use serde::{Deserialize, Serialize};

/// The reason why dead letters cannot be written. Its text continues a sentence that begins with
/// the queue's topic. New variants may only be added at the end.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum QueueFault {
    #[error("is not a valid name")]
    InvalidName,
    #[error("does not begin with the brokers' errors.deadletterqueue.topic.name.prefix")]
    WrongPrefix,
    #[error("does not exist")]
    Missing,
    #[error("cannot be created: {0}")]
    NotCreated(String),
    #[error("is not enabled as a dead-letter queue")]
    NotEnabled,
    #[error("is internal")]
    Internal,
    #[error("is a read-only mirror")]
    Mirrored,
    #[error("is compacted, which would remove dead letters")]
    Compacted,
    #[error("requires schemas, which the copied records may not have")]
    NeedsSchemas,
    #[error("has no leader that commits records")]
    Uncommitted,
    #[error("has fewer replicas in sync than its min.insync.replicas")]
    TooFewReplicas,
    #[error("has a leader whose disk is full")]
    DiskFull,
    #[error("cannot be written, because there is no controller")]
    NoController,
    #[error("cannot be written, because the disk or the object store does not return the original records")]
    Unreadable,
    #[error("cannot be written, because a broker's memory for groups is used up")]
    NoMemory,
}

impl QueueFault {
    /// Returns what an operator must do.
    pub(super) fn remedy(&self) -> &'static str {
        match self {
            QueueFault::InvalidName | QueueFault::WrongPrefix | QueueFault::Internal => {
                "name another topic in the group's errors.deadletterqueue.topic.name"
            }
            QueueFault::Missing | QueueFault::NotCreated(_) => {
                "create the topic with errors.deadletterqueue.group.enable=true"
            }
            QueueFault::NotEnabled => "run `ailurus topic alter TOPIC --set errors.deadletterqueue.group.enable=true`",
            QueueFault::Mirrored => "promote the topic, or give the group another queue",
            QueueFault::Compacted => "run `ailurus topic alter TOPIC --set cleanup.policy=delete`",
            QueueFault::NeedsSchemas => "switch the topic's schema validation off, or give the group another queue",
            QueueFault::Uncommitted | QueueFault::TooFewReplicas | QueueFault::NoController => {
                "start or repair the brokers that the other findings name"
            }
            QueueFault::DiskFull => "free some disk space",
            QueueFault::Unreadable => {
                "repair the storage, or set the group's errors.deadletterqueue.copy.record.enable to false"
            }
            QueueFault::NoMemory => "raise memory.bytes, or delete unused groups",
        }
    }
}
