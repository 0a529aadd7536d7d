//! Reads the profiles in the files `config` and `credentials` of Amazon's tools.

use std::collections::BTreeMap;

use super::aws::AwsRole;
use super::signature::AwsKeys;

/// Maximum number of profiles that lead to each other with `source_profile`.
const CHAIN_MAX: usize = 8;

/// The settings with which a profile gets its keys in a way that is not supported.
const UNSUPPORTED: [&str; 6] =
    ["credential_process", "login_session", "mfa_serial", "sso_session", "sso_start_url", "web_identity_token_file"];

/// The settings of all profiles, by profile and name.
#[derive(Default)]
pub struct AwsProfiles(BTreeMap<String, BTreeMap<String, String>>);

/// The way to the keys of a profile.
#[derive(Default)]
pub struct AwsProfile {
    /// The first keys. `None` for those of the machine.
    pub keys: Option<AwsKeys>,
    /// The roles that are assumed one after the other.
    pub roles: Vec<AwsRole>,
}

impl AwsProfiles {
    /// Adds the text of a file, whose settings replace earlier ones.
    pub fn add(&mut self, text: &str) {
        let mut section = None;
        for line in text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';'])) {
            if let Some((name, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
                let name = name.trim().trim_start_matches("profile ").trim().trim_matches('"');
                section = Some(self.0.entry(name.to_owned()).or_default());
            } else if let Some((settings, (name, value))) = section.as_mut().zip(line.split_once('=')) {
                // No value that is used has a space, so a second word begins a comment.
                let value = value.split_whitespace().next();
                settings.extend(value.map(|value| (name.trim().to_ascii_lowercase(), value.to_owned())));
            }
        }
    }

    /// Returns the profile with this name, or the default one, which need not exist.
    ///
    /// # Errors
    /// A sentence for users.
    pub fn resolve(&self, name: Option<&str>) -> Result<AwsProfile, String> {
        match name {
            None if !self.0.contains_key("default") => Ok(AwsProfile::default()),
            name => self.follow(name.unwrap_or("default"), 1),
        }
    }

    fn follow(&self, name: &str, depth: usize) -> Result<AwsProfile, String> {
        let wrong = |why: &str| format!("the AWS profile `{}` {why}", name.escape_debug());
        let settings = self.0.get(name).ok_or_else(|| wrong("does not exist"))?;
        let get = |name: &str| settings.get(name).map(String::as_str);
        let keys = match (get("aws_access_key_id"), get("aws_secret_access_key")) {
            (Some(id), Some(secret)) => Some(AwsKeys::new(id, secret, get("aws_session_token"))),
            (None, None) => None,
            _ => return Err(wrong("has only one of aws_access_key_id and aws_secret_access_key")),
        };
        if let Some(setting) = UNSUPPORTED.into_iter().find(|setting| keys.is_none() && settings.contains_key(*setting))
        {
            let remedy = "set the variables that `aws configure export-credentials --format env` prints";
            return Err(wrong(&format!("has {setting}, which is not supported; {remedy}")));
        }
        // A source with keys ends the chain, so a profile can be its own source.
        let Some(arn) = get("role_arn").filter(|_| depth == 1 || keys.is_none()) else {
            return match keys {
                None if depth > 1 => Err(wrong("has no keys")),
                keys => Ok(AwsProfile { keys, roles: Vec::new() }),
            };
        };
        let mut profile = match get("source_profile") {
            Some(_) if depth == CHAIN_MAX => {
                return Err(wrong(&format!("is in a chain of more than {CHAIN_MAX} profiles")));
            }
            Some(source) => self.follow(source, depth + 1)?,
            None => AwsProfile { keys, roles: Vec::new() },
        };
        let [session_name, external_id] = ["role_session_name", "external_id"].map(|name| settings.get(name).cloned());
        profile.roles.push(AwsRole { arn: arn.to_owned(), session_name, external_id });
        Ok(profile)
    }
}
