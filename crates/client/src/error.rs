//! The client's error type.

use std::time::Duration;

use ailurus_record::RecordError;
use ailurus_wire::{ApiKey, ErrorCode, WireError};

/// The reason why an operation failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ClientError {
    /// There is no Kafka broker at any of the bootstrap addresses.
    #[error("no broker responds at {addresses}: {last}")]
    Unreachable {
        /// The addresses that were tried, separated by commas.
        addresses: String,
        /// The error of the last attempt.
        last: String,
    },
    /// An established connection was closed or failed during a request.
    #[error("the connection to {peer} was lost: {why}")]
    Lost {
        /// The broker's address.
        peer: String,
        /// The reason, from the operating system or the protocol.
        why: String,
    },
    /// Most of the brokers that elect the controller are unreachable. Holds the evidence.
    #[error("the cluster has no majority ({0})")]
    NoMajority(String),
    /// A partition cannot elect a leader before unreachable brokers return.
    #[error("{what} is unavailable, because {}", are_unreachable(unreachable))]
    NoLeader {
        /// The partition, or the coordinator that its leader would be.
        what: String,
        /// The unreachable brokers that have its replicas.
        unreachable: Vec<i32>,
    },
    /// The client and the broker do not agree on TLS, or on a certificate.
    #[error("TLS with {peer} failed: {why}")]
    Tls {
        /// The broker's address.
        peer: String,
        /// The reason.
        why: String,
    },
    /// The broker does not accept the client's login, or requires one.
    #[error("authentication at {peer} failed: {why}")]
    Authentication {
        /// The broker's address.
        peer: String,
        /// The reason, usually from the broker.
        why: String,
    },
    /// The operation did not finish within its time limit.
    #[error("{what} took longer than {}{}", seconds(*after), last.as_ref().map(|last| format!("; the last attempt failed: {last}")).unwrap_or_default())]
    Timeout {
        /// The operation.
        what: String,
        /// The time limit.
        after: Duration,
        /// The error of the last completed attempt, if there was one.
        last: Option<Box<ClientError>>,
    },
    /// A broker answered with an error code.
    #[error("{what}: {} ({code})", message.strip_suffix('.').unwrap_or(message))]
    Refused {
        /// The operation, or the object that it concerned.
        what: String,
        /// Kafka's error code.
        code: ErrorCode,
        /// The broker's error message, or the standard message of the code if the broker sent none.
        message: String,
    },
    /// The broker does not support this API, or none of the versions that this client can use.
    #[error("{peer} does not support {api} requests of version {from} to {to}")]
    Unsupported {
        /// The broker's address.
        peer: String,
        /// The API.
        api: ApiKey,
        /// The lowest version that the client can use.
        from: i16,
        /// The highest version that the client can use.
        to: i16,
    },
    /// A response violates the protocol, or a request cannot be encoded.
    #[error("{what} cannot be decoded or encoded: {error}")]
    Malformed {
        /// The message concerned.
        what: String,
        /// The encoding or decoding error.
        error: WireError,
    },
    /// A stored record batch is invalid.
    #[error("a stored batch is damaged, {what}: {error}")]
    Damaged {
        /// The topic and partition.
        what: String,
        /// The reason why the batch is invalid.
        error: RecordError,
    },
    /// An address does not have the form `host:port`, or its host cannot be resolved.
    #[error("{0}")]
    Address(String),
    /// A response lacks the item that was requested.
    #[error("the response of {peer} to {api} lacks {what}")]
    Incomplete {
        /// The broker's address, or "the broker".
        peer: String,
        /// The API.
        api: ApiKey,
        /// The missing item.
        what: String,
    },
}

impl ClientError {
    /// Creates a [`ClientError::Refused`] with the broker's message, if it is not empty, or else
    /// the standard message of `code`.
    pub fn refused(what: impl Into<String>, code: ErrorCode, message: Option<&str>) -> Self {
        let message = message.filter(|text| !text.is_empty()).unwrap_or(code.message()).to_owned();
        ClientError::Refused { what: what.into(), code, message }
    }

    /// Returns Kafka's error code, if a broker answered with one.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            ClientError::Refused { code, .. } => Some(*code),
            _ => None,
        }
    }

    /// Returns the name of the topic, if the operation failed because the topic does not exist.
    pub fn missing_topic(&self) -> Option<&str> {
        match self {
            ClientError::Refused {
                what, code: ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId, ..
            } => what.strip_prefix(TOPIC),
            _ => None,
        }
    }

    /// Returns the id of the group, if the operation failed because the group does not exist.
    pub fn missing_group(&self) -> Option<&str> {
        match self {
            ClientError::Refused { what, code: ErrorCode::GroupIdNotFound, .. } => {
                // The text may begin with the operation, as in "the offsets of group g".
                what.split_once(GROUP).map(|(_, group)| group)
            }
            _ => None,
        }
    }

    /// Returns whether the same request may succeed if it is sent again later.
    pub fn is_retriable(&self) -> bool {
        match self {
            ClientError::Refused { code, .. } => code.is_retriable(),
            ClientError::Lost { .. } => true,
            _ => false,
        }
    }

    /// Returns whether a consumer group or a share group no longer has the member that has asked.
    pub fn is_removal(&self) -> bool {
        matches!(self.code(), Some(ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId))
    }

    /// Returns whether the connection failed because of the client's [`crate::Security`]. Other
    /// brokers would refuse it, too.
    pub fn is_of_security(&self) -> bool {
        matches!(self, ClientError::Tls { .. } | ClientError::Authentication { .. })
    }

    /// Returns whether a response was larger than [`crate::ClientConfig::frame_max`].
    pub fn is_oversized(&self) -> bool {
        matches!(self, ClientError::Lost { why, .. } if why == OVERSIZED)
    }

    /// Returns whether the error suggests that the cached leaders and coordinators are out of date.
    pub(crate) fn is_stale(&self) -> bool {
        match self.code() {
            Some(code) => matches!(
                code,
                ErrorCode::NotLeaderOrFollower
                    | ErrorCode::LeaderNotAvailable
                    | ErrorCode::ListenerNotFound
                    | ErrorCode::UnknownTopicOrPartition
                    | ErrorCode::FencedLeaderEpoch
                    | ErrorCode::UnknownLeaderEpoch
                    | ErrorCode::NotController
                    | ErrorCode::NotCoordinator
                    | ErrorCode::CoordinatorNotAvailable
                    | ErrorCode::ReplicaNotAvailable
                    | ErrorCode::KafkaStorageError
            ),
            None => matches!(self, ClientError::Lost { .. } | ClientError::Unreachable { .. }),
        }
    }
}

fn are_unreachable(brokers: &[i32]) -> String {
    match &brokers.iter().map(ToString::to_string).collect::<Vec<_>>()[..] {
        [one] => format!("broker {one} is unreachable"),
        several => format!("brokers {} are unreachable", several.join(", ")),
    }
}

fn seconds(time: Duration) -> String {
    match time.subsec_millis() {
        0 => format!("{} s", time.as_secs()),
        _ => format!("{} ms", time.as_millis()),
    }
}

/// The reason of a connection that has ended at a response above the limit.
pub(crate) const OVERSIZED: &str = "the response is larger than this client accepts; is this the Kafka port?";

/// Prefixes with which [`ClientError::Refused`] names a whole topic or group. Errors about a part
/// of a topic or group begin differently.
const TOPIC: &str = "topic ";
const GROUP: &str = "group ";

/// Returns the text of a system error without its number, for example "connection refused".
pub fn plain(error: &std::io::Error) -> String {
    let text = error.to_string();
    let text = text.split(" (os error").next().unwrap_or_default();
    let mut chars = text.chars();
    chars.next().map_or_else(String::new, |first| first.to_lowercase().chain(chars).collect())
}

/// Converts an error code to a result: `Ok` for code 0, otherwise [`ClientError::Refused`].
pub(crate) fn check(what: impl FnOnce() -> String, code: ErrorCode, message: Option<&str>) -> Result<(), ClientError> {
    if code.is_none() { Ok(()) } else { Err(ClientError::refused(what(), code, message)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_messages_are_sentences() {
        let refused = ClientError::refused("topic orders", ErrorCode::TopicAlreadyExists, Some("It is there."));
        assert_eq!(refused.to_string(), "topic orders: It is there (TOPIC_ALREADY_EXISTS)");
        let what = "creating topics".to_owned();
        let timeout = ClientError::Timeout { what, after: Duration::from_secs(1), last: Some(Box::new(refused)) };
        assert_eq!(
            timeout.to_string(),
            "creating topics took longer than 1 s; the last attempt failed: topic orders: It is there \
             (TOPIC_ALREADY_EXISTS)"
        );
    }

    #[test]
    fn a_missing_topic_is_not_confused_with_a_missing_partition() {
        let refused = |what: &str, code| ClientError::refused(what, code, None);
        assert_eq!(refused("topic a", ErrorCode::UnknownTopicOrPartition).missing_topic(), Some("a"));
        assert_eq!(refused("partition 7 of topic a", ErrorCode::UnknownTopicOrPartition).missing_topic(), None);
        assert_eq!(refused("topic a", ErrorCode::TopicAlreadyExists).missing_topic(), None);
        assert_eq!(refused("group g", ErrorCode::GroupIdNotFound).missing_group(), Some("g"));
    }

    #[test]
    fn a_lost_leader_is_retried_and_makes_metadata_stale() {
        let moved = ClientError::refused("t-0", ErrorCode::NotLeaderOrFollower, None);
        assert!(moved.is_retriable() && moved.is_stale());
        let denied = ClientError::refused("t-0", ErrorCode::TopicAuthorizationFailed, None);
        assert!(!denied.is_retriable() && !denied.is_stale());
    }
}
