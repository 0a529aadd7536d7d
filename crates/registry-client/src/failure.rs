//! The failure of a request to a schema registry.

use ailurus_client::ClientError;
use bytes::Bytes;
use serde_json::Value;

/// Characters that a message quotes from a response that is not an error of the API.
const QUOTED_CHARS_MAX: usize = 200;

/// The reason why a registry has not given what was asked for.
#[derive(Clone, Debug, thiserror::Error)]
pub enum RegistryFailure {
    /// The registry has answered with an error.
    #[error("{message}")]
    Refused {
        /// The HTTP status.
        status: u16,
        /// The `error_code` of the API, or the status if the response has none.
        code: i32,
        /// The reason.
        message: String,
    },
    /// The request has failed on its way, or has taken too long.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// An HTTP server cannot be reached. Holds a sentence that names it.
    #[error("{0}")]
    Unreachable(String),
    /// A response does not have the form of the API. Holds what is wrong with it.
    #[error("the answer of the schema registry {0}")]
    Malformed(String),
    /// A schema or its references cannot be parsed. Holds the reason.
    #[error("{0}")]
    Unusable(String),
}

impl RegistryFailure {
    /// Returns the failure that a response with this status and body means.
    pub(crate) fn of_response(status: u16, body: &Bytes) -> RegistryFailure {
        let json: Value = serde_json::from_slice(body).unwrap_or_default();
        let code = json["error_code"].as_i64().and_then(|code| i32::try_from(code).ok());
        let message = json["message"].as_str().map(|message| message.trim_end_matches('.').to_owned());
        let message = message.unwrap_or_else(|| {
            let start: String = String::from_utf8_lossy(body).trim().chars().take(QUOTED_CHARS_MAX).collect();
            format!("the server answers with status {status}{}{start}", if start.is_empty() { "" } else { ": " })
        });
        RegistryFailure::Refused { status, code: code.unwrap_or(status.into()), message }
    }

    /// Returns the HTTP status with which a server would pass this failure on.
    pub fn status(&self) -> u16 {
        match self {
            RegistryFailure::Refused { status, .. } => *status,
            RegistryFailure::Client(_) | RegistryFailure::Unreachable(_) => 503,
            RegistryFailure::Malformed(_) => 502,
            RegistryFailure::Unusable(_) => 422,
        }
    }

    /// Returns the `error_code` with which a server would pass this failure on.
    pub fn code(&self) -> i32 {
        match self {
            RegistryFailure::Refused { code, .. } => *code,
            RegistryFailure::Unusable(_) => 42201,
            other => other.status().into(),
        }
    }

    /// Returns whether the brokers serve no registry.
    pub fn is_off(&self) -> bool {
        self.code() == 50301
    }

    /// Returns whether the failure concerns only one schema or subject, and not the registry.
    pub fn is_of_one_schema(&self) -> bool {
        matches!(self.status(), 403 | 404 | 422)
    }

    /// Puts the object that was asked for in front of the message, unless the registry has failed.
    pub fn about(self, what: &str) -> RegistryFailure {
        match self {
            RegistryFailure::Refused { status: status @ ..500, code, message } => {
                RegistryFailure::Refused { status, code, message: format!("{what}: {message}") }
            }
            RegistryFailure::Unusable(why) => RegistryFailure::Unusable(format!("{what}: {why}")),
            other => other,
        }
    }
}

/// Turns the answer "not found" into `None`.
pub(crate) fn if_found<T>(outcome: Result<T, RegistryFailure>) -> Result<Option<T>, RegistryFailure> {
    match outcome {
        Err(failure) if failure.status() == 404 => Ok(None),
        outcome => outcome.map(Some),
    }
}
