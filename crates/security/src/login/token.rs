//! A bearer token as its holder sees it. Only the broker verifies it.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use zeroize::Zeroizing;

/// Maximum size of a token in bytes. By default, brokers accept no larger message of SASL.
const TOKEN_BYTES_MAX: usize = 512 << 10;
/// The lifetime of a token that states none.
const LIFETIME_ASSUMED: Duration = Duration::from_secs(300);
/// A token with a longer lifetime is treated as if it had this one.
const LIFETIME_MAX: Duration = Duration::from_secs(86_400);

/// A token that has expired less than this many seconds ago is replaced at once. Beyond that, this
/// machine's clock is assumed to be wrong.
const JUST_EXPIRED_SECONDS: f64 = 30.0;

/// A token for OAUTHBEARER.
pub struct BearerToken {
    pub(super) text: Zeroizing<String>,
    /// The time from the request for the token to its expiry.
    pub lifetime: Duration,
    /// The time from that request to the one for the next token.
    pub renew_after: Duration,
}

impl BearerToken {
    /// Reads the text of a file: a token, which may be quoted or follow `Bearer`, or the whole
    /// response of an issuer.
    ///
    /// # Errors
    /// The end of a sentence that begins with the name of the file.
    pub fn of_file(text: &str, unix_ms: i64) -> Result<BearerToken, String> {
        match text.trim() {
            json if json.starts_with('{') => BearerToken::of_json(json.as_bytes(), unix_ms),
            text => BearerToken::new(text.trim_matches('"').trim_start_matches("Bearer "), None, unix_ms),
        }
    }

    /// Reads the response of an issuer (RFC 6749, section 5.1).
    pub(super) fn of_json(json: &[u8], unix_ms: i64) -> Result<BearerToken, String> {
        let response: Value = serde_json::from_slice(json).map_err(|_| "is not valid JSON")?;
        let field = |name: &str| response[name].as_str().map(str::trim).filter(|text| !text.is_empty());
        let text = field("access_token").or(field("id_token")).ok_or("has no access_token")?;
        // Some issuers send the number as a string.
        let expires_in = response["expires_in"].as_f64().or_else(|| field("expires_in")?.parse().ok());
        BearerToken::new(text, expires_in, unix_ms)
    }

    fn new(text: &str, expires_in: Option<f64>, unix_ms: i64) -> Result<BearerToken, String> {
        if text.is_empty() {
            return Err("is empty".to_owned());
        }
        if text.len() > TOKEN_BYTES_MAX {
            return Err(format!("has a token of more than {TOKEN_BYTES_MAX} bytes"));
        }
        if !text.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err("must have one token on one line, in ASCII and without spaces".to_owned());
        }
        // Only the broker decides that a token has expired.
        let remaining = expiry(text).map(|at| at - unix_ms as f64 / 1000.0);
        let is_spent = remaining.is_some_and(|seconds| (-JUST_EXPIRED_SECONDS..=0.0).contains(&seconds));
        let seconds = expires_in.into_iter().chain(remaining).filter(|seconds| *seconds > 0.0).reduce(f64::min);
        let lifetime =
            seconds.map_or(LIFETIME_ASSUMED, |it| Duration::from_secs_f64(it.min(LIFETIME_MAX.as_secs_f64())));
        let renew_after = if is_spent { Duration::ZERO } else { lifetime / 2 };
        Ok(BearerToken { text: text.to_owned().into(), lifetime, renew_after })
    }

    /// Returns the token.
    pub fn expose(&self) -> &str {
        &self.text
    }
}

/// Returns the expiry of a JWT in seconds since 1970.
fn expiry(token: &str) -> Option<f64> {
    let claims = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?.trim_end_matches('=')).ok()?;
    serde_json::from_slice::<Value>(&claims).ok()?["exp"].as_f64()
}
