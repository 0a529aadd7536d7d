//! Reads settings from environment variables that begin with `AILURUS_`.
//!
//! The environment is shared with other programs. So an unknown name only causes a warning, unless
//! it concerns security.

use super::pair::SettingSyntax;
use super::providers::ProviderDeclarations;
use crate::files::text;
use crate::resources::overrides::{Override, row_of};
use crate::startup::unknown_names;
use crate::{BrokerSettings, Layer, StartupError};

/// The prefix of environment variables that hold settings.
const PREFIX: &str = "AILURUS_";

/// The end of a variable that names the file with a setting's value.
const FILE_SUFFIX: &str = "_FILE";

/// A function that returns the content of the file at a path, or a sentence about the failure.
pub type ReadFile<'a> = &'a dyn Fn(&str) -> Result<Vec<u8>, String>;

impl ProviderDeclarations {
    /// Adds the declarations in the variables that begin with `AILURUS_`.
    pub fn add_environment(&mut self, variables: &[(String, String)]) {
        for (variable, value) in variables {
            if let Some(name) = variable.strip_prefix(PREFIX).and_then(|rest| setting_name(rest, value)) {
                self.add(&name, value);
            }
        }
    }
}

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
                _ if is_ours => self.apply(SettingSyntax::Environment, &name, &value, &variable),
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

    /// Applies and removes the variables that name a file with a value, such as
    /// `AILURUS_SASL_BOOTSTRAP_PASSWORD_FILE`. White space at the ends of the file is left out.
    ///
    /// # Errors
    /// A file cannot be read or has a wrong value, or the variable without `_FILE` is set too.
    pub fn load_value_files(
        &mut self,
        variables: &mut Vec<(String, String)>,
        read: ReadFile<'_>,
    ) -> Result<(), StartupError> {
        let setting_of = |variable: &str| {
            let name = setting_name(variable.strip_prefix(PREFIX)?.strip_suffix(FILE_SUFFIX)?, "")?;
            (row_of(&name).is_some() && row_of(&format!("{name}.file")).is_none()).then_some(name)
        };
        let files: Vec<_> = variables.extract_if(.., |(variable, _)| setting_of(variable).is_some()).collect();
        for (variable, path) in files.iter().filter(|(_, path)| !path.is_empty()) {
            let name = setting_of(variable).expect("the variable was chosen by its setting");
            let plain = variable.strip_suffix(FILE_SUFFIX);
            if let Some((other, _)) = variables.iter().find(|(other, _)| Some(&other[..]) == plain) {
                return Err(StartupError::unsupported(variable, &format!("{other} is set too; remove one of them")));
            }
            let bytes = read(path).map_err(|reason| StartupError::unsupported(variable, &reason))?;
            let value = text::decode(&bytes).map_err(|error| StartupError::not_text(path, error).at(variable))?;
            // A secret that is not filled yet must not switch a protection off.
            if value.trim().is_empty() && unknown_names::protects(&name) {
                return Err(StartupError::unsupported(variable, &format!("{path} is empty")));
            }
            self.apply(SettingSyntax::Environment, &name, &value, variable).map_err(|error| error.at(variable))?;
        }
        Ok(())
    }

    /// Gives the overrides from the environment the names that they have in a file. A variable
    /// cannot tell `.` from `_` and `-`, so this needs the listeners of all layers.
    pub fn respell_overrides(&mut self) {
        let config = self.config();
        let listeners = || config.listeners.iter().map(|it| &it.listener).chain(&config.controller_listener_names);
        let spelled = |name: &str| Override::parse(name).and_then(|it| listeners().find_map(|one| it.spelled_for(one)));
        for layer in [Layer::KafkaEnvironment, Layer::Environment] {
            for name in self.layer(layer).clone().keys() {
                if let Some(spelled) = spelled(name) {
                    self.rename(layer, name, spelled);
                }
            }
        }
    }
}

/// Returns the setting that a variable without its prefix names. Returns `None` for a variable that
/// describes a service.
fn setting_name(variable: &str, value: &str) -> Option<String> {
    let name = variable.to_ascii_lowercase().replace('_', ".");
    (row_of(&name).is_some() || !describes_service(&name, value)).then_some(name)
}

/// Returns whether Kubernetes, or a link of Docker, sets this variable for a service. The names of
/// the service and of its ports are part of it, and may be words like `sasl`.
pub(super) fn describes_service(name: &str, value: &str) -> bool {
    let words: Vec<&str> = name.split('.').collect();
    let is_transport = |word: &str| ["tcp", "udp", "sctp"].contains(&word);
    let is_url = value.split_once("://").is_some_and(|(scheme, _)| is_transport(scheme));
    words.ends_with(&["service", "host"])
        || words.windows(2).any(|pair| pair == ["service", "port"])
        || words.windows(3).any(|it| it[0] == "port" && it[1].parse::<u16>().is_ok() && is_transport(it[2]))
        || words.ends_with(&["port"]) && is_url
        || words.starts_with(&["env"])
}
