//! The errors of settings that are read at startup.

use thiserror::Error;

use crate::files::text::NotText;
use crate::resources::overrides;
use crate::schema::setting::excerpt;
use crate::startup::unknown_names;
use crate::{Invalid, registry};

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
    /// The file does not have the syntax of its format.
    #[error("{message}{hint}")]
    Syntax {
        /// The parser's message.
        message: String,
        /// A possible reason.
        hint: &'static str,
    },
    /// The file gives a setting a TOML type that the setting cannot have.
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
        let hint = match (registry::topic(name).map(|row| row.broker), unknown_names::advice(name)) {
            (Some([]), _) => ": it belongs to topics, not to brokers".to_owned(),
            (Some([(default, _), ..]), _) => {
                format!(": it belongs to topics; the broker's default for them is {default}")
            }
            (None, Some(advice)) => format!(": {advice}"),
            (None, None) => correction(name).unwrap_or_default(),
        };
        StartupError::Unknown { name: shown(name), hint }
    }

    /// Returns the error for a setting of security that does not exist.
    pub(crate) fn unknown_security(name: &str) -> Self {
        let remedy = correction(name).unwrap_or_else(|| "; remove it if it is not needed".to_owned());
        Self::unsupported(name, &format!("Ailurus lacks this security setting, and does not ignore it{remedy}"))
    }

    pub(crate) fn unsupported(name: &str, reason: &str) -> Self {
        StartupError::Unsupported { name: shown(name), reason: reason.to_owned() }
    }

    pub(crate) fn not_text(file: &str, error: NotText) -> Self {
        let place = match error {
            NotText::NotUtf8 { line } => format!("{file}:{line}"),
            _ => file.to_owned(),
        };
        StartupError::Syntax { message: error.to_string(), hint: "" }.at(place)
    }

    /// Fails with all of `errors`, if there are any.
    pub(crate) fn all(mut errors: Vec<StartupError>) -> Result<(), StartupError> {
        match errors.len() {
            0 => Ok(()),
            1 => Err(errors.remove(0)),
            _ => Err(StartupError::Several(errors)),
        }
    }

    pub(crate) fn at(self, place: impl Into<String>) -> Self {
        StartupError::At { place: place.into(), error: Box::new(self) }
    }
}

/// Returns the end of a sentence that says how to correct an unknown name.
fn correction(name: &str) -> Option<String> {
    let of_listener = "; after listener.name.NAME., write a setting of TLS or SASL, or a limit of connections";
    let near = unknown_names::suggestion(name).map(|near| format!("; did you mean {}?", shown(&near)));
    near.or_else(|| name.starts_with(overrides::PREFIX).then(|| of_listener.to_owned()))
}

/// Returns a name for a message. All names of settings are ASCII, so other characters are escaped:
/// an invisible one may be the mistake.
fn shown(name: &str) -> String {
    excerpt(name).escape_default().to_string()
}
