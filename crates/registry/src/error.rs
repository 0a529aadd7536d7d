//! The reasons why the registry does not carry out a request.

use std::fmt::Display;

use ailurus_rt::log_excerpt;
use ailurus_security::acl::Operation;
use ailurus_stm::StmError;
use bytes::Bytes;
use serde_json::json;

/// Confluent's error codes. The first three digits are the HTTP status.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RefusalCode {
    BadRequest = 400,
    UnknownPath = 404,
    WrongMethod = 405,
    Forbidden = 40301,
    SubjectNotFound = 40401,
    VersionNotFound = 40402,
    SchemaNotFound = 40403,
    SubjectSoftDeleted = 40404,
    SubjectNotSoftDeleted = 40405,
    VersionSoftDeleted = 40406,
    VersionNotSoftDeleted = 40407,
    NoCompatibility = 40408,
    NoMode = 40409,
    Incompatible = 40901,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidCompatibility = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    Referenced = 42206,
    InvalidSubject = 42208,
    TooLarge = 42209,
    Store = 50001,
    Off = 50301,
}

/// The final answer that a request is not carried out.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RegistryRefusal {
    pub(crate) code: RefusalCode,
    pub(crate) message: String,
}

impl RegistryRefusal {
    /// Returns the refusal of a caller who lacks the right for `operation` on `resource`.
    pub(crate) fn forbidden(operation: Operation, resource: impl Display) -> Self {
        RefusalCode::Forbidden.because(format_args!("The user lacks the right {operation} on {resource}."))
    }

    /// Returns the refusal of a registry that cannot be used, for this reason.
    pub(crate) fn off(reason: impl Display) -> Self {
        RefusalCode::Off.because(reason)
    }

    /// Returns the HTTP status.
    pub(crate) fn status(&self) -> u16 {
        let code = self.code as u16;
        if code < 1000 { code } else { code / 100 }
    }

    /// Returns the body of the HTTP response.
    pub(crate) fn body(&self) -> Bytes {
        json!({ "error_code": self.code as u16, "message": self.message }).to_string().into()
    }
}

impl RefusalCode {
    pub(crate) fn because(self, message: impl Display) -> RegistryRefusal {
        RegistryRefusal { code: self, message: message.to_string() }
    }
}

/// The reason why a request has no result.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum RegistryError {
    /// The request is refused.
    Refused(RegistryRefusal),
    /// This broker cannot answer at present. A change may have been stored nevertheless.
    Unavailable(StmError),
}

impl From<RegistryRefusal> for RegistryError {
    fn from(refusal: RegistryRefusal) -> Self {
        RegistryError::Refused(refusal)
    }
}

impl From<StmError> for RegistryError {
    fn from(error: StmError) -> Self {
        match error {
            StmError::Loading | StmError::NotLeader | StmError::Unavailable => RegistryError::Unavailable(error),
            StmError::ProducerFenced | StmError::Rejected => RefusalCode::Store
                .because("The topic _schemas has rejected the change; the broker's log says why.")
                .into(),
        }
    }
}

// Some clients match the beginnings of these three messages.

pub(crate) fn no_subject(subject: &str) -> RegistryRefusal {
    RefusalCode::SubjectNotFound.because(format_args!("Subject '{subject}' not found."))
}

pub(crate) fn no_version(version: impl Display) -> RegistryRefusal {
    RefusalCode::VersionNotFound.because(format_args!("Version {version} not found."))
}

pub(crate) fn no_schema(key: &str) -> RegistryRefusal {
    let key = if key.is_empty() { String::new() } else { format!(" {}", log_excerpt(key)) };
    RefusalCode::SchemaNotFound.because(format_args!("Schema{key} not found"))
}

pub(crate) fn invalid_schema(reason: impl Display) -> RegistryRefusal {
    RefusalCode::InvalidSchema.because(format_args!("Invalid schema: {reason}"))
}
