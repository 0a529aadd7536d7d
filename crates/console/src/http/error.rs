//! The errors of the API, and the status for each of Kafka's error codes.

use ailurus_client::ClientError;
use ailurus_http::{CallFailure, HttpRefusal};
use ailurus_registry_client::RegistryFailure;
use ailurus_rt::CallRefused;
use ailurus_wire::ErrorCode;
use axum::http::StatusCode;
use axum::http::header::WWW_AUTHENTICATE;
use axum::response::{IntoResponse, Response};
use serde::Serialize;

/// A refusal or a failure of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ApiError {
    status: StatusCode,
    detail: ErrorDetail,
}

/// The body of every response with an error.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct ErrorBody {
    error: ErrorDetail,
}

/// The reason why a request has failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ErrorDetail {
    /// The kind of error, for programs.
    code: &'static str,
    /// The reason, for people.
    message: String,
}

impl ApiError {
    pub(crate) fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> Self {
        ApiError { status, detail: ErrorDetail { code, message: message.into() } }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        ApiError::new(StatusCode::BAD_REQUEST, "invalid", message)
    }

    pub(crate) fn unauthenticated(message: impl Into<String>) -> Self {
        ApiError::new(StatusCode::UNAUTHORIZED, "unauthenticated", message)
    }

    pub(crate) fn forbidden(message: impl Into<String>) -> Self {
        ApiError::new(StatusCode::FORBIDDEN, "forbidden", message)
    }

    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        ApiError::new(StatusCode::NOT_FOUND, "not_found", message)
    }

    pub(crate) fn conflict(message: impl Into<String>) -> Self {
        ApiError::new(StatusCode::CONFLICT, "conflict", message)
    }

    pub(crate) fn too_large(message: impl Into<String>) -> Self {
        ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, "too_large", message)
    }

    pub(crate) fn unavailable(message: impl Into<String>) -> Self {
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", message)
    }

    /// Returns the error that a broker means by `code`.
    pub(crate) fn of_code(code: ErrorCode, message: impl Into<String>) -> Self {
        use ErrorCode::*;
        match code {
            TopicAuthorizationFailed
            | GroupAuthorizationFailed
            | ClusterAuthorizationFailed
            | TransactionalIdAuthorizationFailed
            | TopicDeletionDisabled => ApiError::forbidden(message),
            UnknownTopicOrPartition | UnknownTopicId | GroupIdNotFound | TransactionalIdNotFound | ResourceNotFound => {
                ApiError::not_found(message)
            }
            TopicAlreadyExists
            | NonEmptyGroup
            | GroupSubscribedToTopic
            | UnknownMemberId
            | RebalanceInProgress
            | ReassignmentInProgress
            | SecurityDisabled => ApiError::conflict(message),
            MessageTooLarge | RecordListTooLarge => ApiError::too_large(message),
            ThrottlingQuotaExceeded => ApiError::new(StatusCode::TOO_MANY_REQUESTS, "throttled", message),
            UnknownServerError | BrokerNotAvailable => ApiError::unavailable(message),
            code if code.is_retriable() => ApiError::unavailable(message),
            _ => ApiError::invalid(message),
        }
    }
}

impl From<ClientError> for ApiError {
    fn from(error: ClientError) -> Self {
        let message = error.to_string();
        match error {
            ClientError::Refused { code, .. } => ApiError::of_code(code, message),
            // A request cannot be encoded if a name in it is too long.
            ClientError::Malformed { .. } => ApiError::invalid(message),
            _ => ApiError::unavailable(message),
        }
    }
}

impl From<RegistryFailure> for ApiError {
    fn from(failure: RegistryFailure) -> Self {
        let message = failure.to_string();
        match (failure.status(), failure) {
            (_, RegistryFailure::Client(error)) => error.into(),
            // Asking again does not help, as without an authorizer.
            (_, failure) if failure.is_off() => ApiError::conflict(message),
            (401 | 403, _) => ApiError::forbidden(message),
            (404, _) => ApiError::not_found(message),
            (409, _) => ApiError::conflict(message),
            (..500, _) => ApiError::invalid(message),
            _ => ApiError::unavailable(message),
        }
    }
}

impl From<CallRefused> for ApiError {
    fn from(refusal: CallRefused) -> Self {
        ApiError::unavailable(refusal.to_string())
    }
}

impl From<CallFailure> for ApiError {
    fn from(failure: CallFailure) -> Self {
        match failure {
            CallFailure::Refused(refusal) | CallFailure::Interrupted(refusal) => refusal.into(),
            CallFailure::Late => {
                ApiError::unavailable("the cluster has not answered in time; a change may be partly made")
            }
        }
    }
}

impl From<HttpRefusal> for ApiError {
    fn from(refusal: HttpRefusal) -> Self {
        use HttpRefusal::*;
        match refusal {
            OtherSite => ApiError::new(StatusCode::FORBIDDEN, "cross_site", refusal.to_string()),
            // The page may read, so a sign-in form would return it to the same refusal.
            ForeignPage => {
                let advice = "sign in, or add this page's host name to console.allowed.hosts";
                ApiError::new(StatusCode::FORBIDDEN, "cross_site", advice)
            }
            NoKeys => ApiError::unavailable(refusal.to_string()),
            Password | WrongCredentials => ApiError::unauthenticated(refusal.to_string()),
            ClusterClosed => ApiError::unauthenticated("sign in with a user of this cluster"),
            AnonymousOff => {
                ApiError::unauthenticated("sign in with a user of this cluster; console.anonymous.access is none")
            }
            Remote => ApiError::unauthenticated("sign in, or open the console with console.anonymous.access=all"),
            ForeignHost => ApiError::unauthenticated("sign in, or add this host's name to console.allowed.hosts"),
        }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        // `Basic` is not offered, because browsers would ask for it in a dialog of their own.
        let challenge = [(WWW_AUTHENTICATE, r#"Bearer realm="Ailurus""#)];
        let challenge = (self.status == StatusCode::UNAUTHORIZED).then_some(challenge);
        (self.status, challenge, axum::Json(ErrorBody { error: self.detail })).into_response()
    }
}
