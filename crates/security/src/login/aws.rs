//! IAM of Amazon MSK. A token is a signed URL, which the broker has Amazon verify. The keys of a
//! role come from Amazon's Security Token Service (STS).

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::issuer::{IssuerRequest, IssuerResponse};
use super::signature::{AwsCall, AwsKeys, SIGNATURE_LIFETIME};
use super::token::BearerToken;

/// A token ends with its keys, and Amazon offers new keys only five minutes before that.
const RENEW_AFTER: Duration = Duration::from_secs(180);
/// The default name of a role's session. It is fixed, because it is a part of the principal.
const SESSION_NAME: &str = "ailurus";
/// Maximum length in bytes of an error code of STS that is shown.
const CODE_BYTES_MAX: usize = 64;

/// The identity with which a client signs. By default it is that of its machine.
pub struct AwsIdentity {
    /// The region of the cluster, if a property names it.
    pub region: Option<String>,
    /// The region of STS, if it is not that of the cluster.
    pub sts_region: Option<String>,
    /// Keys that replace those of the machine.
    pub keys: Option<AwsKeys>,
    /// The profile in the machine's files.
    pub profile: Option<String>,
    /// A role that is assumed with the keys.
    pub role: Option<AwsRole>,
}

/// A role to assume.
#[derive(Clone)]
pub struct AwsRole {
    /// The name of the role, as an ARN.
    pub arn: String,
    pub(super) session_name: Option<String>,
    pub(super) external_id: Option<String>,
}

impl AwsRole {
    /// Returns the request for the role's keys. `endpoint` replaces that of the region.
    pub fn request(&self, keys: &AwsKeys, region: &str, endpoint: Option<&str>, unix_ms: i64) -> IssuerRequest {
        let regional =
            format!("https://sts.{region}.amazonaws.com{}", if region.starts_with("cn-") { ".cn" } else { "" });
        let mut parameters = vec![
            ("Action", "AssumeRole"),
            ("Version", "2011-06-15"),
            ("RoleArn", self.arn.as_str()),
            ("RoleSessionName", self.session_name.as_deref().unwrap_or(SESSION_NAME)),
        ];
        parameters.extend(self.external_id.as_deref().map(|id| ("ExternalId", id)));
        let origin = endpoint.unwrap_or(&regional).trim_end_matches('/');
        let url = keys.sign(&AwsCall { origin, service: "sts", region, parameters: &parameters }, unix_ms);
        IssuerRequest { url, accepts: "text/xml", ..IssuerRequest::default() }
    }

    /// Returns the keys in the response of STS.
    ///
    /// # Errors
    /// A sentence for users.
    pub fn keys_in(response: &IssuerResponse) -> Result<AwsKeys, String> {
        let xml = String::from_utf8_lossy(&response.body);
        // None of these values has a character that XML escapes.
        let element = |name: &str| Some(xml.split_once(&format!("<{name}>"))?.1.split_once('<')?.0.trim());
        if response.status != 200 {
            let is_code = |code: &&str| code.len() <= CODE_BYTES_MAX && code.bytes().all(|it| it.is_ascii_alphabetic());
            return Err(response.refusal("STS", element("Code").filter(is_code)));
        }
        match ["AccessKeyId", "SecretAccessKey", "SessionToken"].map(element) {
            [Some(id), Some(secret), token @ Some(_)] => Ok(AwsKeys::new(id, secret, token)),
            _ => Err("the response of STS has no keys".to_owned()),
        }
    }
}

/// Returns a token for the clusters of MSK in `region`.
pub fn msk_token(keys: &AwsKeys, region: &str, unix_ms: i64) -> BearerToken {
    let origin = format!("https://kafka.{region}.amazonaws.com");
    let parameters = &[("Action", "kafka-cluster:Connect")];
    let url = keys.sign(&AwsCall { origin: &origin, service: "kafka-cluster", region, parameters }, unix_ms);
    let text = URL_SAFE_NO_PAD.encode(format!("{url}&User-Agent=ailurus"));
    BearerToken { text: text.into(), lifetime: SIGNATURE_LIFETIME, renew_after: RENEW_AFTER }
}

/// Returns the region in a name like `b-1.orders.a1b2c3.c2.kafka.eu-west-1.amazonaws.com`.
pub fn region_of_host(host: &str) -> Option<String> {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    let rest = [".amazonaws.com", ".amazonaws.com.cn", ".aws"].into_iter().find_map(|end| host.strip_suffix(end))?;
    rest.rsplit('.').find(|label| check_region(label).is_ok()).map(str::to_owned)
}

/// Checks the name of a region. It becomes a part of the host name of STS, so it must not be able
/// to name another server, such as a bucket at `s3-us-west-2`.
///
/// # Errors
/// A sentence for users.
pub fn check_region(region: &str) -> Result<(), String> {
    let has_only = |part: &str, is_allowed: fn(&u8) -> bool| !part.is_empty() && part.as_bytes().iter().all(is_allowed);
    let (words, number) = region.rsplit_once('-').unwrap_or_default();
    let has_words = words.contains('-') && words.split('-').all(|word| has_only(word, u8::is_ascii_lowercase));
    match has_words && has_only(number, u8::is_ascii_digit) {
        true => Ok(()),
        false => Err("a region of AWS must have a name like eu-west-1".to_owned()),
    }
}
