//! The errors of settings that are read at startup.

use thiserror::Error;

use crate::Invalid;
use crate::overrides;
use crate::registry::{self, nearest};

/// The reason why the broker cannot start with these settings.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum StartupError {
    /// The setting does not exist.
    #[error("unknown setting {name}{hint}")]
    Unknown {
        /// The name as it was written.
        name: String,
        /// A suggestion, as the end of a sentence.
        hint: String,
    },
    /// The setting does not accept this value.
    #[error(transparent)]
    Invalid(#[from] Invalid),
    /// The argument of `--set` has no `=`.
    #[error("`{0}` has no value: write NAME=VALUE")]
    NotAPair(String),
    /// The file is not valid TOML.
    #[error("{message}{hint}")]
    Syntax {
        /// The parser's message.
        message: String,
        /// A possible reason.
        hint: &'static str,
    },
    /// The file gives a setting a TOML type that no setting has.
    #[error("{name} cannot be {kind}")]
    Shape {
        /// The setting.
        name: String,
        /// The TOML type of the value.
        kind: &'static str,
    },
    /// A setting of Apache Kafka that would be unsafe to ignore.
    #[error("{name}: {reason}")]
    Unsupported {
        /// The setting.
        name: String,
        /// The reason, and what the user can do.
        reason: String,
    },
    /// Several errors, one per line.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
    Several(Vec<StartupError>),
    /// One of the other errors, with the place where it occurred.
    #[error("{place}: {error}")]
    At {
        /// `file:line`, or the name of the environment variable.
        place: String,
        /// The error at this place.
        error: Box<StartupError>,
    },
}

impl StartupError {
    /// Returns the error for a name that is not a broker setting.
    pub(crate) fn unknown(name: &str) -> Self {
        let hint = match registry::topic(name).map(|row| row.broker) {
            Some([]) => ": it belongs to topics, not to brokers".to_owned(),
            Some([(default, _), ..]) => format!(": it belongs to topics; the broker's default for them is {default}"),
            None if name.starts_with(overrides::PREFIX) => {
                ": after listener.name.NAME., write a setting of TLS or SASL, or a limit of connections".to_owned()
            }
            None => match nearest(name, registry::broker_settings()) {
                Some(near) => format!("; did you mean {near}?"),
                None => String::new(),
            },
        };
        StartupError::Unknown { name: name.to_owned(), hint }
    }

    pub(crate) fn at(self, place: impl Into<String>) -> Self {
        StartupError::At { place: place.into(), error: Box::new(self) }
    }
}
