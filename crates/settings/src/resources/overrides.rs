//! The names of settings that apply to one listener: `listener.name.NAME.SETTING`, and
//! `listener.name.NAME.MECHANISM.SETTING` for one of its SASL mechanisms.
//!
//! An environment variable cannot tell `.` from `_` and `-`. So names of listeners and mechanisms
//! are compared without regard to these characters, and to upper and lower case.

use crate::registry;
use crate::schema::setting::Setting;

pub(crate) const PREFIX: &str = "listener.name.";

/// The SASL mechanisms for which Kafka's files have settings.
const MECHANISMS: [&str; 5] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"];

/// The settings that a listener can override, beside those of TLS and SASL.
const OVERRIDABLE: [&str; 7] = [
    "connection.authentication.timeout.ms",
    "connection.failed.authentication.delay.ms",
    "connections.max.reauth.ms",
    "max.connection.creation.rate",
    "max.connections",
    "num.network.threads",
    "principal.builder.class",
];

/// Maximum length of the name of an override. Clients can set such names, and each is stored.
const NAME_BYTES_MAX: usize = 255;

/// The name of a setting of one listener.
pub(crate) struct Override<'a> {
    /// The whole name.
    pub(crate) name: &'a str,
    /// The name of the listener, possibly followed by that of a mechanism.
    pub(crate) scope: &'a str,
    /// The setting that is overridden.
    pub(crate) row: &'static Setting,
}

impl<'a> Override<'a> {
    /// Returns `None` unless `name` ends with a setting that a listener can override.
    pub(crate) fn parse(name: &'a str) -> Option<Self> {
        let rest = name.strip_prefix(PREFIX).filter(|_| name.len() <= NAME_BYTES_MAX)?;
        rest.match_indices('.').find_map(|(dot, _)| {
            let row = registry::broker(&rest[dot + 1..]).filter(|row| is_overridable(row.name))?;
            Some(Override { name, scope: &rest[..dot], row })
        })
    }

    /// Returns whether this is a setting of the whole listener, or of this one of its mechanisms.
    pub(crate) fn is_for(&self, listener: &str, mechanism: Option<&str>) -> bool {
        let is_of_mechanism = self.row.name.starts_with("sasl.") || self.row.name == "connections.max.reauth.ms";
        match mechanism {
            None => fold(self.scope) == fold(listener),
            Some(mechanism) => is_of_mechanism && fold(self.scope) == fold(&format!("{listener}.{mechanism}")),
        }
    }

    /// Returns the name as Kafka spells it, if this is a setting of the listener or of one of its
    /// mechanisms.
    pub(crate) fn spelled_for(&self, listener: &str) -> Option<String> {
        let scope = match MECHANISMS.iter().find(|mechanism| self.is_for(listener, Some(mechanism))) {
            Some(mechanism) => format!("{listener}.{mechanism}"),
            None => self.is_for(listener, None).then(|| listener.to_owned())?,
        };
        Some(format!("{PREFIX}{}.{}", scope.to_ascii_lowercase(), self.row.name))
    }

    /// Returns whether this is a setting of the listener or of any of its mechanisms.
    pub(crate) fn concerns(&self, listener: &str) -> bool {
        self.is_for(listener, None) || MECHANISMS.iter().any(|mechanism| self.is_for(listener, Some(mechanism)))
    }
}

/// Returns whether a listener can have its own value of this setting.
pub(crate) fn is_overridable(name: &str) -> bool {
    name.starts_with("ssl.") || name.starts_with("sasl.") || OVERRIDABLE.contains(&name)
}

/// Returns the row that checks the values of a broker setting or of an override.
pub(crate) fn row_of(name: &str) -> Option<&'static Setting> {
    registry::broker(name).or_else(|| Some(Override::parse(name)?.row))
}

/// Returns the form in which names of listeners and mechanisms are compared.
pub(crate) fn fold(name: &str) -> String {
    let words: Vec<&str> = name.split(['.', '_', '-']).filter(|word| !word.is_empty()).collect();
    words.join(".").to_ascii_lowercase()
}
