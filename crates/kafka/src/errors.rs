//! Translates the refusals and errors of the crates below to Kafka's error codes.
//!
//! Handlers choose a code themselves only for a fault that they find in the request.

use ailurus_cluster::controller::command::ConfigRefusal;
use ailurus_cluster::controller::features::FeatureRefusal;
use ailurus_coordinator::CoordinatorError;
use ailurus_coordinator::share::ShareError;
use ailurus_coordinator::transaction::{MarkerError, TransactionError};
use ailurus_partition::{AppendRefusal, EpochMismatch, PartitionReadError, ProposeError};
use ailurus_record::RecordError;
use ailurus_replica::AckOutcome;
pub use ailurus_service::protocol::of_topic;
use ailurus_settings::AlterError;
use ailurus_wire::{ErrorCode, Str};

/// The reason why a mirrored topic refuses a batch.
const MIRRORED: &str = "the topic is a mirror, and is read-only until `ailurus mirror promote`";

/// An error code, and its reason as a text for users.
pub type Explained = (ErrorCode, String);

/// Returns `code` with its standard reason.
pub fn explained(code: ErrorCode) -> Explained {
    (code, code.message().to_owned())
}

/// Returns the code for the result of an operation on a consumer group. `None` stands for success.
pub fn of_group(error: Option<CoordinatorError>) -> ErrorCode {
    error.map_or(ErrorCode::None, ErrorCode::from)
}

/// Returns the code for a refusal of the transaction coordinator. `knows_fenced` says whether the
/// client's version knows PRODUCER_FENCED.
pub fn of_transaction(error: TransactionError, knows_fenced: bool) -> ErrorCode {
    match error {
        TransactionError::Coordinator(error) => error.into(),
        TransactionError::InvalidId => ErrorCode::InvalidRequest,
        TransactionError::InvalidTimeout => ErrorCode::InvalidTransactionTimeout,
        TransactionError::UnknownProducer => ErrorCode::InvalidProducerIdMapping,
        TransactionError::Fenced if knows_fenced => ErrorCode::ProducerFenced,
        TransactionError::Fenced => ErrorCode::InvalidProducerEpoch,
        TransactionError::InvalidState | TransactionError::PartitionNotAdded => ErrorCode::InvalidTxnState,
        TransactionError::Ending => ErrorCode::ConcurrentTransactions,
        TransactionError::NoMemory | TransactionError::NoProducerId | TransactionError::OldConnection => {
            ErrorCode::CoordinatorNotAvailable
        }
    }
}

/// Returns the code for a TxnOffsetCommit that was refused as a whole. `knows_abortable` says
/// whether the client's version knows TRANSACTION_ABORTABLE.
pub fn of_transactional_commit(error: TransactionError, knows_abortable: bool) -> ErrorCode {
    match error {
        TransactionError::PartitionNotAdded if knows_abortable => ErrorCode::TransactionAbortable,
        // Old clients do not expect CONCURRENT_TRANSACTIONS here.
        TransactionError::Ending => ErrorCode::CoordinatorLoadInProgress,
        error => of_transaction(error, false),
    }
}

/// Returns the code and the reason for a write that its transaction coordinator has not confirmed.
/// `knows_abortable` says whether the client's version knows TRANSACTION_ABORTABLE.
pub(crate) fn of_add_partitions(error: TransactionError, knows_abortable: bool) -> (ErrorCode, &'static str) {
    let not_added = "the partition is not part of an open transaction";
    match error {
        TransactionError::PartitionNotAdded if knows_abortable => (ErrorCode::TransactionAbortable, not_added),
        TransactionError::PartitionNotAdded | TransactionError::InvalidState => (ErrorCode::InvalidTxnState, not_added),
        TransactionError::Fenced => (ErrorCode::InvalidProducerEpoch, "the transaction has ended or was fenced"),
        TransactionError::UnknownProducer | TransactionError::InvalidId | TransactionError::InvalidTimeout => {
            (ErrorCode::InvalidProducerIdMapping, "the transactional id does not have this producer id")
        }
        // This is the only code after which all clients send a batch again.
        TransactionError::Ending => (ErrorCode::NotEnoughReplicas, "the previous transaction is still ending"),
        TransactionError::NoMemory => (ErrorCode::NotEnoughReplicas, "the memory for transactions is used up"),
        TransactionError::Coordinator(_) | TransactionError::NoProducerId | TransactionError::OldConnection => {
            (ErrorCode::NotEnoughReplicas, "the coordinator of the transaction is not available")
        }
    }
}

/// Returns the code for the result of writing a marker.
pub fn of_marker(result: Result<(), MarkerError>) -> ErrorCode {
    match result {
        Ok(()) => ErrorCode::None,
        Err(MarkerError::NotLeader) => ErrorCode::NotLeaderOrFollower,
        Err(MarkerError::Unavailable) => ErrorCode::NotEnoughReplicas,
        Err(MarkerError::ProducerFenced) => ErrorCode::InvalidProducerEpoch,
        Err(MarkerError::CoordinatorFenced) => ErrorCode::TransactionCoordinatorFenced,
    }
}

/// Returns the error code and the error message of a response. `None` stands for success.
pub fn fields(error: Option<Explained>) -> (ErrorCode, Option<Str>) {
    error.map_or((ErrorCode::None, None), |(code, reason)| (code, Some(reason.into())))
}

/// Returns the code and the reason for a request that the coordinator of a share group has refused.
pub fn of_share_group(error: CoordinatorError) -> Explained {
    let code = ErrorCode::from(error);
    match error {
        CoordinatorError::GroupIdNotFound => of_share(ShareError::NoGroup),
        CoordinatorError::InvalidCommitOffsetSize => of_share(ShareError::NoMemory),
        CoordinatorError::GroupMaxSizeReached => {
            (code, "the group has group.share.max.size members, or the broker's memory for groups is used up".into())
        }
        _ => (code, code.message().into()),
    }
}

/// Returns the code and the reason for records that could not be acquired or acknowledged.
pub(crate) fn of_share(error: ShareError) -> Explained {
    let code = match error {
        ShareError::NotLeader | ShareError::Fenced => ErrorCode::NotLeaderOrFollower,
        ShareError::Read(error) => of_read(error),
        ShareError::NoGroup => ErrorCode::GroupIdNotFound,
        ShareError::Unconfirmed => ErrorCode::CoordinatorNotAvailable,
        ShareError::NoMemory => ErrorCode::UnknownServerError,
        ShareError::NotHeld | ShareError::NoRenewal => ErrorCode::InvalidRecordState,
    };
    (code, error.to_string())
}

/// Like [`of_share`], for a partition of a ShareFetch. There, the Java client throws an exception
/// for GROUP_ID_NOT_FOUND, although its next heartbeat may create the group again.
pub(crate) fn of_share_fetch(error: ShareError) -> Explained {
    match error {
        ShareError::NoGroup => (ErrorCode::UnknownServerError, error.to_string()),
        _ => of_share(error),
    }
}

/// Returns the code for a read that failed.
pub fn of_read(error: PartitionReadError) -> ErrorCode {
    match error {
        PartitionReadError::OutOfRange => ErrorCode::OffsetOutOfRange,
        PartitionReadError::NotLeader => ErrorCode::NotLeaderOrFollower,
        // Clients report this error to the application. After KAFKA_STORAGE_ERROR they would retry
        // for ever.
        PartitionReadError::Damaged { .. } => ErrorCode::CorruptMessage,
        PartitionReadError::Storage => ErrorCode::KafkaStorageError,
    }
}

/// Returns the code for a deletion of records that was not committed.
pub fn of_deletion(refused: ProposeError) -> ErrorCode {
    match refused {
        ProposeError::NotLeader => ErrorCode::NotLeaderOrFollower,
        ProposeError::Log(_) => ErrorCode::KafkaStorageError,
    }
}

/// Returns the code for a leader epoch in a request that is not the partition's.
pub fn of_epoch(mismatch: EpochMismatch) -> ErrorCode {
    match mismatch {
        EpochMismatch::Fenced => ErrorCode::FencedLeaderEpoch,
        EpochMismatch::Unknown => ErrorCode::UnknownLeaderEpoch,
    }
}

/// Returns the code and the reason for a batch that is malformed.
pub(crate) fn of_record(error: &RecordError) -> Explained {
    (ErrorCode::from_code(error.kind().code()), error.to_string())
}

/// Returns the code and the explanation for levels of features that were not changed.
pub fn of_features(refusal: FeatureRefusal) -> Explained {
    match refusal {
        FeatureRefusal::Invalid(why) => (ErrorCode::InvalidUpdateVersion, why),
        FeatureRefusal::Unprepared(why) => (ErrorCode::FeatureUpdateFailed, why),
        FeatureRefusal::Unanswered(why) => (ErrorCode::RequestTimedOut, why),
    }
}

/// Returns the code for a batch that the partition refused to append, and an explanation if the
/// code alone is not enough.
pub(crate) fn of_append(refusal: &AppendRefusal) -> (ErrorCode, Option<String>) {
    let (code, reason) = match refusal {
        AppendRefusal::NotLeader => return (ErrorCode::NotLeaderOrFollower, None),
        AppendRefusal::Offline => return (ErrorCode::KafkaStorageError, None),
        AppendRefusal::TooLarge { size, max } => {
            (ErrorCode::MessageTooLarge, format!("the batch has {size} bytes, the topic's max.message.bytes is {max}"))
        }
        AppendRefusal::InvalidRecord(reason) => (ErrorCode::InvalidRecord, (*reason).into()),
        // A marker or an election has voided the confirmation. The next attempt asks again.
        AppendRefusal::Unverified(_) => {
            (ErrorCode::NotEnoughReplicas, "the coordinator has not confirmed that the transaction is open".into())
        }
        AppendRefusal::TransactionOpen => (
            ErrorCode::InvalidTxnState,
            "the batch is not transactional, but its producer has an open transaction".into(),
        ),
        AppendRefusal::TooManyTransactions => (
            ErrorCode::NotEnoughReplicas,
            "the broker has no memory for a further open transaction until others have ended".into(),
        ),
        AppendRefusal::CoordinatorFenced { current } => {
            (ErrorCode::TransactionCoordinatorFenced, format!("the current epoch of the coordinator is {current}"))
        }
        AppendRefusal::KeyMissing { .. } => {
            (ErrorCode::InvalidRecord, "a compacted topic needs a key in every record".into())
        }
        AppendRefusal::InvalidTimestamp { timestamp } => (
            ErrorCode::InvalidTimestamp,
            format!(
                "timestamp {timestamp} is outside message.timestamp.before.max.ms and message.timestamp.after.max.ms, \
                 or message.timestamp.difference.max.ms"
            ),
        ),
        AppendRefusal::OutOfOrderSequence { expected, got } => {
            (ErrorCode::OutOfOrderSequenceNumber, format!("the next sequence must be {expected}, not {got}"))
        }
        AppendRefusal::MayOvertake => (
            ErrorCode::NotLeaderOrFollower,
            "an earlier batch is missing; send all unacknowledged batches again, oldest first".into(),
        ),
        AppendRefusal::ProducerFenced { current } => {
            (ErrorCode::InvalidProducerEpoch, format!("the current epoch of the producer is {current}"))
        }
        AppendRefusal::Stalled => (
            ErrorCode::NotEnoughReplicas,
            "too many earlier records of the partition wait for a majority of its replicas".into(),
        ),
        AppendRefusal::Mirrored => (ErrorCode::PolicyViolation, MIRRORED.into()),
        AppendRefusal::Promoting => (ErrorCode::NotEnoughReplicas, "the topic is being promoted".into()),
        AppendRefusal::DiskFull => (
            ErrorCode::KafkaStorageError,
            "the disk has less than storage.min.free.bytes left; appends resume when enough space is free".into(),
        ),
    };
    (code, Some(reason))
}

/// Returns the code for an appended batch as an error, unless the batch was acknowledged.
pub(crate) fn of_ack(outcome: AckOutcome) -> Result<(), ErrorCode> {
    match outcome {
        AckOutcome::Acked => Ok(()),
        AckOutcome::Truncated => Err(ErrorCode::NotLeaderOrFollower),
        // It is unknown whether the batch survives, which is the meaning of this error. An
        // idempotent producer sends the batch again.
        AckOutcome::Unknown => Err(ErrorCode::RequestTimedOut),
    }
}

/// Returns the code and the reason for a refused change of ACLs, roles, users or quotas.
pub fn of_security(refusal: &ailurus_security::SecurityRefusal) -> Explained {
    use ailurus_security::SecurityRefusal::*;
    let code = match refusal {
        Invalid(_) => ErrorCode::InvalidRequest,
        NotFound(_) => ErrorCode::ResourceNotFound,
        Full(_) => ErrorCode::PolicyViolation,
        Unavailable => ErrorCode::RequestTimedOut,
    };
    (code, refusal.to_string())
}

/// Returns the code for a refused change of delegation tokens.
pub fn of_delegation(refusal: &ailurus_security::delegation::DelegationRefusal) -> ErrorCode {
    use ailurus_security::delegation::DelegationRefusal::*;
    match refusal {
        NotFound => ErrorCode::DelegationTokenNotFound,
        NotRenewer => ErrorCode::DelegationTokenOwnerMismatch,
        Expired => ErrorCode::DelegationTokenExpired,
        ClusterFull | RequesterFull => ErrorCode::PolicyViolation,
        Level(_) => ErrorCode::UnsupportedVersion,
    }
}

/// Returns the code and the reason for a refused change of settings.
pub fn of_config(refusal: ConfigRefusal) -> Explained {
    match refusal {
        ConfigRefusal::UnknownTopic => (ErrorCode::UnknownTopicOrPartition, "the topic was deleted".into()),
        ConfigRefusal::Factor(text) => (ErrorCode::InvalidConfig, text),
        ConfigRefusal::Full(text) => (ErrorCode::PolicyViolation, text),
        ConfigRefusal::Refused(error) => of_alteration(&error),
        ConfigRefusal::Unavailable => (ErrorCode::RequestTimedOut, "the controller could not write the change".into()),
    }
}

/// Returns the code and the reason for a setting that is unknown or has an invalid value.
pub fn of_alteration(error: &AlterError) -> Explained {
    (ErrorCode::from_code(error.code()), error.to_string())
}
