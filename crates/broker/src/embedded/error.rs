//! The errors of embedded brokers.

use std::fmt;

use ailurus_rt as rt;

use crate::error::StartError;

/// The reason why a broker did not start, or why it has ended.
#[derive(Clone, Debug)]
pub struct EmbeddedError {
    kind: EmbeddedErrorKind,
    broker: Option<i32>,
    message: String,
}

/// The class of an [`EmbeddedError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum EmbeddedErrorKind {
    /// A setting, the number of brokers or the id of a broker is wrong, or the cluster refuses the
    /// broker.
    InvalidInput,
    /// Another socket has a port that a setting names.
    PortInUse,
    /// The disk has failed or is full, or the data directory is damaged.
    Storage,
    /// The operating system refuses a resource, such as a thread or a file.
    System,
    /// The broker was removed from its cluster.
    Decommissioned,
    /// The broker has panicked.
    Panicked,
    /// The broker was not ready in time.
    TimedOut,
}

impl EmbeddedError {
    /// Returns the class of the error.
    pub fn kind(&self) -> EmbeddedErrorKind {
        self.kind
    }

    /// Returns the id of the broker that has failed, if the error concerns only one.
    pub fn broker(&self) -> Option<i32> {
        self.broker
    }

    pub(super) fn new(kind: EmbeddedErrorKind, message: impl fmt::Display) -> Self {
        EmbeddedError { kind, broker: None, message: message.to_string() }
    }

    pub(super) fn invalid(message: impl fmt::Display) -> Self {
        EmbeddedError::new(EmbeddedErrorKind::InvalidInput, message)
    }

    pub(super) fn system(message: impl fmt::Display) -> Self {
        EmbeddedError::new(EmbeddedErrorKind::System, message)
    }

    pub(super) fn of_broker(self, id: i32) -> Self {
        EmbeddedError { broker: Some(id), ..self }
    }

    /// Converts the error of a start. Its hint is left out, because hints name flags of the binary.
    pub(super) fn of_start(error: StartError) -> Self {
        use rt::Fatal::*;
        let kind = match error.reason() {
            Config => EmbeddedErrorKind::InvalidInput,
            PortTaken => EmbeddedErrorKind::PortInUse,
            DiskFailed | DiskFull | DataDirVersion | DataDirInUse | DataDirCorrupt => EmbeddedErrorKind::Storage,
            System | Killed => EmbeddedErrorKind::System,
            Decommissioned => EmbeddedErrorKind::Decommissioned,
        };
        EmbeddedError::new(kind, error.message())
    }

    pub(super) fn of_runtime(error: rt::RuntimeError) -> Self {
        match error {
            rt::RuntimeError::Panicked(_) => EmbeddedError::new(EmbeddedErrorKind::Panicked, error),
            error => EmbeddedError::of_start(error.into()),
        }
    }
}

impl fmt::Display for EmbeddedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.broker {
            Some(id) => write!(f, "broker {id}: {}", self.message),
            None => f.write_str(&self.message),
        }
    }
}

impl std::error::Error for EmbeddedError {}
