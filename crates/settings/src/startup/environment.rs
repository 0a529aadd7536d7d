//! Reads settings from environment variables, and recognizes those that are meant for Kafka.
//!
//! The environment is shared with other programs. So an unknown name only causes a warning, unless
//! it concerns security.

use super::pair::SettingSyntax;
use crate::resources::overrides::{Override, row_of};
use crate::startup::unknown_names;
use crate::{BrokerSettings, Layer, StartupError};

/// The prefix of environment variables that hold settings.
const PREFIX: &str = "AILURUS_";

/// The prefixes of settings in the images of Bitnami, and in those of Apache and Confluent.
const KAFKA_PREFIXES: [&str; 2] = ["KAFKA_CFG_", "KAFKA_"];

/// Settings of clients, which applications often take from variables that begin with `KAFKA_`.
const OF_CLIENTS: &[&str] = &[
    "sasl.mechanism",
    "sasl.mechanisms",
    "sasl.password",
    "sasl.user",
    "sasl.username",
    "security.protocol",
    "ssl.ca.location",
    "ssl.certificate.location",
    "ssl.key.location",
];

impl BrokerSettings {
    /// Applies environment variables that begin with `AILURUS_`: `AILURUS_NUM_PARTITIONS` sets
    /// `num.partitions`. Variables in `others` are skipped, because they belong to the command
    /// line.
    ///
    /// Returns an error with a suggestion for each variable that is ignored.
    ///
    /// # Errors
    /// All variables whose setting does not accept the value, and all that are unsafe to ignore.
    pub fn load_environment(
        &mut self,
        variables: impl IntoIterator<Item = (String, String)>,
        others: &[&str],
    ) -> Result<Vec<StartupError>, StartupError> {
        let (mut ignored, mut errors) = (Vec::new(), Vec::new());
        for (variable, value) in variables.into_iter().filter(|(variable, _)| !others.contains(&&variable[..])) {
            let upper = variable.to_ascii_uppercase();
            let Some(name) = upper.strip_prefix(PREFIX).and_then(|rest| setting_name(rest, &value)) else { continue };
            let is_ours = variable.starts_with(PREFIX);
            let applied = match row_of(&name) {
                _ if is_ours => self.apply(SettingSyntax::Environment, &name, &value),
                Some(_) => Err(StartupError::unsupported(&name, &format!("write {PREFIX} in upper case"))),
                None => continue,
            };
            let Err(error) = applied else { continue };
            let is_unread = !is_ours || matches!(error, StartupError::Unknown { .. });
            let is_harmless = is_unread && (value.is_empty() || !unknown_names::is_unsafe_to_ignore(&name));
            let list = if is_harmless { &mut ignored } else { &mut errors };
            list.push(error.at(variable.escape_default().to_string()));
        }
        StartupError::all(errors).map(|()| ignored)
    }

    /// Gives the overrides from the environment the names that they have in a file. A variable
    /// cannot tell `.` from `_` and `-`, so this needs the listeners of all layers.
    pub fn respell_overrides(&mut self) {
        let config = self.config();
        let listeners = || config.listeners.iter().map(|it| &it.listener).chain(&config.controller_listener_names);
        for name in self.layer(Layer::Environment).clone().keys() {
            if let Some(spelled) = Override::parse(name).and_then(|it| listeners().find_map(|one| it.spelled_for(one)))
            {
                self.rename(Layer::Environment, name, spelled);
            }
        }
    }
}

/// Returns the warning about the variables that would configure a broker in an image of Kafka, if
/// there are any. It contains no values.
pub fn kafka_variables_warning(variables: &[(String, String)]) -> Option<String> {
    let describe = |(variable, value): &(String, String)| {
        let rest = KAFKA_PREFIXES.iter().find_map(|prefix| variable.strip_prefix(prefix))?;
        let (name, ours) = (setting_name(rest, value)?, format!("{PREFIX}{rest}"));
        let is_of_kafka = unknown_names::is_without_effect(&name)
            || unknown_names::needs_java(&name)
            || unknown_names::is_of_security(&name) && !OF_CLIENTS.contains(&&name[..]);
        let advice = match row_of(&name) {
            _ if variables.iter().any(|(other, _)| *other == ours) => return None,
            Some(_) => format!("write {ours}"),
            None if is_of_kafka => "Ailurus has no such setting".to_owned(),
            None => return None,
        };
        Some(format!("{variable} ({advice})").escape_default().to_string())
    };
    let mut found: Vec<String> = variables.iter().filter_map(describe).collect();
    found.sort();
    let warning = "variables that begin with KAFKA_ are not read, so these have no effect";
    (!found.is_empty()).then(|| format!("{warning}: {}", found.join(", ")))
}

/// Returns the setting that a variable without its prefix names. Returns `None` for a variable that
/// describes a service.
fn setting_name(variable: &str, value: &str) -> Option<String> {
    let name = variable.to_ascii_lowercase().replace('_', ".");
    (row_of(&name).is_some() || !describes_service(&name, value)).then_some(name)
}

/// Returns whether Kubernetes, or a link of Docker, sets this variable for a service. The names of
/// the service and of its ports are part of it, and may be words like `sasl`.
fn describes_service(name: &str, value: &str) -> bool {
    let words: Vec<&str> = name.split('.').collect();
    let is_transport = |word: &str| ["tcp", "udp", "sctp"].contains(&word);
    let is_url = value.split_once("://").is_some_and(|(scheme, _)| is_transport(scheme));
    words.ends_with(&["service", "host"])
        || words.windows(2).any(|pair| pair == ["service", "port"])
        || words.windows(3).any(|it| it[0] == "port" && it[1].parse::<u16>().is_ok() && is_transport(it[2]))
        || words.ends_with(&["port"]) && is_url
        || words.starts_with(&["env"])
}
