//! The refusal of a request, with the codes of Confluent's APIs.

use std::fmt::Display;

use ailurus_client::ClientError;
use ailurus_http::{CallFailure, HttpRefusal};
use ailurus_wire::ErrorCode;
use bytes::Bytes;
use serde_json::json;

/// Characters of a message. Messages quote input, which may be as large as a body.
const MESSAGE_CHARS_MAX: usize = 1000;

/// The codes for an unknown table and an unknown namespace of the catalog.
pub(crate) const NO_TABLE: i32 = 40490;
pub(crate) const NO_NAMESPACE: i32 = 40491;

/// A request that was not carried out, or whose outcome is unknown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RestError {
    pub(crate) status: u16,
    pub(crate) code: i32,
    pub(crate) message: String,
    /// Whether the cause may pass by itself. A read that fails in this way has taken no records.
    pub(crate) is_transient: bool,
}

impl RestError {
    /// Creates an error whose `code` is an HTTP status, or a status followed by two digits.
    pub(crate) fn new(code: i32, message: impl Display) -> Self {
        RestError::with_text(code, message.to_string())
    }

    fn with_text(code: i32, mut message: String) -> Self {
        if let Some((end, _)) = message.char_indices().nth(MESSAGE_CHARS_MAX) {
            message = format!("{}...", &message[..end]);
        }
        RestError { status: if code < 1000 { code } else { code / 100 } as u16, code, message, is_transient: false }
    }

    /// Creates the error for a request that may succeed later.
    pub(crate) fn unavailable(message: impl Display) -> Self {
        RestError { status: 503, is_transient: true, ..RestError::new(50003, message) }
    }

    /// Creates the error for a request that may or may not have been carried out.
    pub(crate) fn uncertain(message: impl Display) -> Self {
        RestError { is_transient: false, ..RestError::unavailable(message) }
    }

    /// Creates the error for a body that is not JSON, or has another form than the route expects.
    pub(crate) fn of_json(error: serde_json::Error) -> Self {
        RestError::new(if error.is_data() { 422 } else { 400 }, format_args!("the body is invalid: {error}"))
    }

    pub(crate) fn body(&self) -> Bytes {
        json!({ "error_code": self.code, "message": self.message }).to_string().into()
    }

    /// Returns the body in the form of Iceberg's API, whose clients decide by the type.
    pub(crate) fn iceberg_body(&self) -> Bytes {
        let exception = match (self.status, self.code) {
            (_, NO_TABLE) => "NoSuchTableException",
            (_, NO_NAMESPACE) => "NoSuchNamespaceException",
            (401, _) => "NotAuthorizedException",
            (403, _) => "ForbiddenException",
            (404, _) => "NotFoundException",
            (500.., _) => "ServiceUnavailableException",
            _ => "BadRequestException",
        };
        json!({ "error": { "message": self.message, "type": exception, "code": self.status } }).to_string().into()
    }
}

impl From<ClientError> for RestError {
    fn from(error: ClientError) -> Self {
        use ErrorCode::{ClusterAuthorizationFailed, GroupAuthorizationFailed, TopicAuthorizationFailed};
        let code = match error.code() {
            _ if error.missing_topic().is_some() => 40401,
            Some(TopicAuthorizationFailed | GroupAuthorizationFailed | ClusterAuthorizationFailed) => 40301,
            Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) => 413,
            // The protocol calls this retriable, but damaged records stay damaged.
            Some(ErrorCode::CorruptMessage | ErrorCode::UnknownServerError) => 50002,
            // The batch was not stored, and the next request gets another producer id.
            Some(ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId) | None => {
                return RestError::unavailable(error);
            }
            Some(code) if code.is_retriable() => return RestError::unavailable(error),
            Some(_) => 40002,
        };
        RestError::new(code, error)
    }
}

impl From<CallFailure> for RestError {
    fn from(failure: CallFailure) -> Self {
        match failure {
            CallFailure::Refused(refusal) => RestError::unavailable(refusal),
            CallFailure::Interrupted(refusal) => RestError::uncertain(refusal),
            CallFailure::Late => {
                RestError::uncertain("the cluster has not answered in time; the request may be partly carried out")
            }
        }
    }
}

impl From<HttpRefusal> for RestError {
    fn from(refusal: HttpRefusal) -> Self {
        match refusal {
            HttpRefusal::OtherSite | HttpRefusal::ForeignPage => RestError::new(40301, refusal),
            HttpRefusal::NoKeys => RestError::unavailable(refusal),
            _ => RestError::new(40101, refusal),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_of_the_broker_get_their_status() {
        let cases = [
            ("topic t", ErrorCode::UnknownTopicOrPartition, (404, 40401, false)),
            ("producing", ErrorCode::TopicAuthorizationFailed, (403, 40301, false)),
            ("producing", ErrorCode::NotLeaderOrFollower, (503, 50003, true)),
            ("producing", ErrorCode::MessageTooLarge, (413, 413, false)),
            ("producing", ErrorCode::InvalidRecord, (400, 40002, false)),
        ];
        for (what, code, expected) in cases {
            let error = RestError::from(ClientError::refused(what, code, None));
            assert_eq!((error.status, error.code, error.is_transient), expected, "{code}");
        }
    }

    #[test]
    fn a_long_message_is_cut_between_characters() {
        assert_eq!(RestError::new(400, "é".repeat(5000)).message.chars().count(), MESSAGE_CHARS_MAX + 3);
    }
}
