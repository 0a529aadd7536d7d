//! Errors that a coordinator returns to clients. They are a subset of Kafka's error codes.

use std::fmt;

use ailurus_stm::StmError;
use ailurus_wire::ErrorCode;

/// Declares the enum and its conversion to [`ErrorCode`] from one list. The names are those of
/// [`ErrorCode`].
macro_rules! errors {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// The reason why the coordinator refused a request, as an error of the Kafka protocol.
        /// Success is represented by the surrounding `Ok` or `None`.
        #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize, serde::Deserialize)]
        pub enum CoordinatorError {
            $($(#[$doc])* $name,)*
        }

        impl CoordinatorError {
            /// All errors.
            pub const ALL: &'static [CoordinatorError] = &[$(CoordinatorError::$name,)*];
        }

        impl From<CoordinatorError> for ErrorCode {
            fn from(error: CoordinatorError) -> ErrorCode {
                match error { $(CoordinatorError::$name => ErrorCode::$name,)* }
            }
        }
    };
}

errors! {
    /// The records were refused for a reason that has no specific error code.
    UnknownServerError,
    /// The metadata string of a committed offset is longer than `offset.metadata.max.bytes`.
    OffsetMetadataTooLarge,
    /// The state is being loaded from its log. Retriable.
    CoordinatorLoadInProgress,
    /// The decision could not be made durable, or the partition currently has no leader. Retriable.
    CoordinatorNotAvailable,
    /// Another broker coordinates this group. Retriable after FindCoordinator.
    NotCoordinator,
    /// The generation in the request is not the group's current one.
    IllegalGeneration,
    /// The member and the group have no protocol in common, or different protocol types.
    InconsistentGroupProtocol,
    /// The group id is invalid, for example empty where it must not be.
    InvalidGroupId,
    /// The group has no member with this id.
    UnknownMemberId,
    /// The session timeout is outside `group.{min,max}.session.timeout.ms`.
    InvalidSessionTimeout,
    /// The group is rebalancing. The member must join again.
    RebalanceInProgress,
    /// A string is too long for a record of `__consumer_offsets`, or the request has more entries
    /// than any real client sends.
    InvalidRequest,
    /// One commit has more offsets than can be stored at once.
    InvalidCommitOffsetSize,
    /// A later epoch of the producer has written to the partition of the group.
    InvalidProducerEpoch,
    /// The group has members and cannot be deleted.
    NonEmptyGroup,
    /// The group does not exist.
    GroupIdNotFound,
    /// The client must join again with the member id in this reply (KIP-394).
    MemberIdRequired,
    /// The group already has `group.max.size` members.
    GroupMaxSizeReached,
    /// Another process has joined with the same `group.instance.id` (KIP-345).
    FencedInstanceId,
    /// The offsets belong to a topic that the group consumes, so they cannot be deleted.
    GroupSubscribedToTopic,
    /// The topic was deleted after the request had been checked.
    UnknownTopicOrPartition,
    /// The member's epoch is not the current one. The member must give up its partitions and join
    /// again (KIP-848).
    FencedMemberEpoch,
    /// The member's epoch is too old for this offset. The member retries with its next epoch.
    StaleMemberEpoch,
    /// The member with the same `group.instance.id` has not left yet.
    UnreleasedInstanceId,
    /// The assignor is not one of `group.consumer.assignors`.
    UnsupportedAssignor,
    /// The regular expression cannot be compiled.
    InvalidRegularExpression,
    /// The version of the request cannot express what the group requires.
    UnsupportedVersion,
    /// A later leader of the partition has claimed the share-partition.
    FencedLeaderEpoch,
    /// The claim on a share-partition has ended.
    FencedStateEpoch,
    /// No tasks can be derived from the topology of a streams group. Brokers never send this error
    /// to each other.
    StreamsInvalidTopology,
}

impl CoordinatorError {
    /// Returns Kafka's name of the error, such as `UNKNOWN_MEMBER_ID`.
    pub fn name(self) -> &'static str {
        ErrorCode::from(self).name()
    }
}

impl From<StmError> for CoordinatorError {
    fn from(error: StmError) -> Self {
        match error {
            StmError::Loading => CoordinatorError::CoordinatorLoadInProgress,
            StmError::NotLeader => CoordinatorError::NotCoordinator,
            StmError::Unavailable => CoordinatorError::CoordinatorNotAvailable,
            StmError::ProducerFenced => CoordinatorError::InvalidProducerEpoch,
            StmError::Rejected => CoordinatorError::UnknownServerError,
        }
    }
}

impl fmt::Display for CoordinatorError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl std::error::Error for CoordinatorError {}
