//! Obtains one token from a file, from an issuer, or with keys for AWS.

use std::io::ErrorKind;
use std::path::Path;

use ailurus_rt as rt;
use ailurus_security::login::{
    self, AwsIdentity, AwsKeys, AwsProfile, AwsProfiles, AwsRole, BearerSource, BearerToken, IssuerClient,
    IssuerResponse,
};

use super::effects::BearerEffects;
use crate::error::plain;

/// The variables that name the files of Amazon's tools, with their default names in `~/.aws`.
const AWS_FILES: [(&str, &str); 2] = [("AWS_CONFIG_FILE", "config"), ("AWS_SHARED_CREDENTIALS_FILE", "credentials")];

/// The reason why a source has given no token.
pub(super) struct BearerFailure {
    pub(super) why: String,
    /// Whether the issuer is unavailable, so that a login should wait for the next attempt.
    pub(super) may_pass: bool,
}

impl From<String> for BearerFailure {
    fn from(why: String) -> Self {
        BearerFailure { why, may_pass: false }
    }
}

/// Returns a new token for the cluster that has a broker at `host`.
pub(super) async fn obtain(
    source: &BearerSource,
    host: &str,
    effects: &BearerEffects,
) -> Result<BearerToken, BearerFailure> {
    let unix_ms = rt::unix_ms();
    match source {
        BearerSource::File(path) => {
            let text = read(path, effects).await?.ok_or_else(|| format!("{path} does not exist"))?;
            BearerToken::of_file(&text, unix_ms).map_err(|why| format!("{path} {why}").into())
        }
        BearerSource::Issuer(client) => {
            let response = (effects.ask_issuer)(client.request()).await;
            let may_pass = matches!(response, Err(_) | Ok(IssuerResponse { status: 408 | 429 | 500.., .. }));
            let response = response.map_err(|why| format!("the issuer does not answer: {why}"));
            response.and_then(|it| IssuerClient::token_in(&it, unix_ms)).map_err(|why| BearerFailure { why, may_pass })
        }
        BearerSource::Aws(identity) => {
            let region = identity.region.clone().or_else(|| login::region_of_host(host));
            let region = region.or_else(|| variable(&["AWS_REGION", "AWS_DEFAULT_REGION"], effects));
            let region = region.ok_or_else(|| "the host name has no region of AWS; set sasl.aws.region".to_owned())?;
            login::check_region(&region)?;
            let keys = aws_keys(identity, identity.sts_region.as_ref().unwrap_or(&region), effects).await?;
            Ok(login::msk_token(&keys, &region, unix_ms))
        }
    }
}

/// Returns the keys of `identity`, after its roles are assumed.
///
/// # Errors
/// A sentence for users.
pub async fn aws_keys(identity: &AwsIdentity, sts_region: &str, effects: &BearerEffects) -> Result<AwsKeys, String> {
    let AwsProfile { keys, roles } = aws_profile(identity, effects).await?;
    let mut keys = match keys {
        Some(keys) => keys,
        None => {
            let found = (effects.machine_keys)(sts_region.to_owned()).await;
            let (id, secret, session_token) =
                found.map_err(|why| format!("no credentials for AWS were found: {why}"))?;
            AwsKeys::new(&id, &secret, session_token.as_deref())
        }
    };
    let endpoint = variable(&["AWS_ENDPOINT_URL_STS"], effects);
    for role in roles.iter().chain(&identity.role) {
        let response = (effects.ask_issuer)(role.request(&keys, sts_region, endpoint.as_deref(), rt::unix_ms())).await;
        let assumed = response.and_then(|response| AwsRole::keys_in(&response));
        keys = assumed.map_err(|why| format!("the role cannot be assumed: {why}"))?;
    }
    Ok(keys)
}

/// Follows the order of Amazon's library for Java: the properties, the variables, the files, and
/// then the container or the instance.
async fn aws_profile(identity: &AwsIdentity, effects: &BearerEffects) -> Result<AwsProfile, String> {
    let has_variables = variable(&["AWS_ACCESS_KEY_ID", "AWS_WEB_IDENTITY_TOKEN_FILE"], effects).is_some();
    if identity.keys.is_some() || (has_variables && identity.profile.is_none()) {
        return Ok(AwsProfile { keys: identity.keys.clone(), roles: Vec::new() });
    }
    let mut profiles = AwsProfiles::default();
    let name = identity.profile.clone().or_else(|| variable(&["AWS_PROFILE"], effects));
    for (file_variable, file) in AWS_FILES {
        let usual = || variable(&["HOME"], effects).map(|home| format!("{home}/.aws/{file}"));
        if let Some(path) = variable(&[file_variable], effects).or_else(usual) {
            profiles.add(&read(&path, effects).await?.unwrap_or_default());
        }
    }
    profiles.resolve(name.as_deref())
}

/// Returns the first of these variables that has a value.
fn variable(names: &[&str], effects: &BearerEffects) -> Option<String> {
    names.iter().copied().filter_map(effects.variable).find(|value| !value.is_empty())
}

/// Returns the text of a file, if it exists.
async fn read(path: &str, effects: &BearerEffects) -> Result<Option<String>, String> {
    let text = match rt::fs::read(Path::new(path)).await {
        Ok(bytes) => (effects.decode)(&bytes).map(Some),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        Err(error) => Err(plain(&error)),
    };
    text.map_err(|why| format!("cannot read {path}: {why}"))
}
