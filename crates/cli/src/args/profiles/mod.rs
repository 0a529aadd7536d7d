//! Named profiles: the options with which commands connect to one cluster.
//!
//! An option has the name of its flag. Only [`SECRETS`] have no flag, and they are never printed.
//! [`store`] reads and writes the file with all profiles of a user.

pub(crate) mod store;

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::output::error::CommandError;

/// The environment variable that selects a profile.
pub(crate) const PROFILE_VARIABLE: &str = "AILURUS_PROFILE";

/// The name that selects no profile.
pub(crate) const NO_PROFILE: &str = "none";

/// Maximum length of a profile's name in bytes.
const NAME_BYTES_MAX: usize = 64;

/// All options, in the order in which they are shown.
pub(crate) const OPTIONS: [&str; 13] = [
    "bootstrap",
    "admin-addr",
    "command-config",
    "tls",
    "tls-ca",
    "tls-cert",
    "tls-key",
    "sasl-mechanism",
    "sasl-user",
    "sasl-password",
    "sasl-password-file",
    "sasl-token",
    "sasl-token-file",
];

/// The options whose values are secret.
pub(crate) const SECRETS: [&str; 2] = ["sasl-password", "sasl-token"];

/// The options of one profile, by their names. It has no `Debug` output, because of its secrets.
pub(crate) type ProfileOptions = BTreeMap<String, String>;

/// All profiles of a user.
#[derive(Default)]
pub(crate) struct ProfileSet {
    /// The profile that applies unless a flag or the environment selects another one.
    pub(crate) current: Option<String>,
    pub(crate) profiles: BTreeMap<String, ProfileOptions>,
}

impl ProfileSet {
    /// Parses the text of the file. An error never quotes a value.
    fn parse(text: &str) -> Result<ProfileSet, String> {
        let mut set = ProfileSet::default();
        if text.trim().is_empty() {
            return Ok(set);
        }
        let json: Value = serde_json::from_str(text).map_err(|error| format!("it is not JSON: {error}"))?;
        for (field, value) in json.as_object().ok_or("it is not a JSON object")? {
            match (&field[..], value) {
                ("current", Value::Null) => {}
                ("current", Value::String(name)) => set.current = Some(name.clone()),
                ("profiles", Value::Object(profiles)) => {
                    for (name, options) in profiles {
                        let options = parse_options(options).map_err(|why| format!("profile `{name}`: {why}"))?;
                        set.profiles.insert(name.clone(), options);
                    }
                }
                _ => return Err(format!("the field `{field}` is unknown, or has the wrong type")),
            }
        }
        Ok(set)
    }

    /// Returns the text of the file.
    fn text(&self) -> String {
        format!("{:#}\n", json!({ "current": self.current, "profiles": self.profiles }))
    }

    /// Returns the options of an existing profile.
    pub(crate) fn named(&self, name: &str) -> Result<&ProfileOptions, CommandError> {
        self.profiles.get(name).ok_or_else(|| {
            let missing = CommandError::usage(format!("profile `{name}` does not exist"));
            let near = self.profiles.keys().map(|known| (strsim::damerau_levenshtein(name, known), known)).min();
            match near.filter(|(typos, _)| *typos <= 2) {
                Some((_, near)) => missing.did_you_mean(near),
                None => missing.hint("`ailurus profile list` shows all profiles"),
            }
        })
    }
}

/// An unknown option is refused, because a connection without it might be less protected.
fn parse_options(options: &Value) -> Result<ProfileOptions, String> {
    let option = |(name, value): (&String, &Value)| match (&name[..], value) {
        _ if !OPTIONS.contains(&&name[..]) => Err(format!("the option `{name}` is unknown")),
        ("tls", Value::Bool(is_on)) => Ok((name.clone(), is_on.to_string())),
        ("tls", _) if value != "true" && value != "false" => Err("`tls` must be true or false".to_owned()),
        (_, Value::String(text)) if !text.is_empty() => Ok((name.clone(), text.clone())),
        _ => Err(format!("`{name}` must be a string that is not empty")),
    };
    options.as_object().ok_or("it is not a JSON object")?.iter().map(option).collect()
}

/// Checks the name of a profile. The error does not quote it: `NAME=VALUE` may have a secret.
pub(crate) fn check_name(name: &str) -> Result<(), CommandError> {
    if name.contains('=') {
        return Err(CommandError::usage("the options of a profile are flags, not NAME=VALUE")
            .hint("for example: ailurus profile set prod --bootstrap kafka-1:9092"));
    }
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    if name.len() > NAME_BYTES_MAX || !name.starts_with(char::is_alphanumeric) || !name.chars().all(is_allowed) {
        return Err(CommandError::usage(format!(
            "the name of a profile has 1 to {NAME_BYTES_MAX} characters: a letter or digit, then also `.`, `_` and `-`"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_file_is_refused_without_its_values() {
        for (text, part) in [
            (r#"{"profiles":{"a":{"sasl-password":"hunter2"#, "it is not JSON"),
            (r#"["hunter2"]"#, "not a JSON object"),
            (r#"{"profile":"hunter2"}"#, "the field `profile`"),
            (r#"{"profiles":{"a":{"sasl-pasword":"hunter2"}}}"#, "profile `a`: the option `sasl-pasword` is unknown"),
            (r#"{"profiles":{"a":{"sasl-password":["hunter2"]}}}"#, "must be a string"),
            (r#"{"profiles":{"a":{"tls":"hunter2"}}}"#, "true or false"),
        ] {
            let error = ProfileSet::parse(text).err().unwrap();
            assert!(error.contains(part) && !error.contains("hunter2"), "{error}");
        }
    }
}
