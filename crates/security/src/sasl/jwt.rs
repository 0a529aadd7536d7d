//! Checks JSON Web Tokens (RFC 7519) against the public keys of their issuer (RFC 7517).
//!
//! Invariants:
//! - A key has a fixed list of algorithms, all of them with public keys. A token cannot choose
//!   `none`, or an HMAC with the public key as its secret.
//! - Keys come only from the key set. Header fields that point to keys are ignored.
//! - Claims are read only after the signature has been verified.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;

use super::failure::Failure;
use super::jwk::{self, VerificationKey};
use crate::capacity::NameLimit;
use crate::users::check_name;

/// Maximum number of keys in a set. Issuers have a few: the current one and those around it.
const KEYS_MAX: usize = 256;

/// Maximum length of a token's encoded header in bytes. The header is parsed before the signature
/// is verified. This leaves room for a chain of certificates.
const HEADER_BYTES_MAX: usize = 8 << 10;

const MALFORMED: Failure = Failure::Token("the token is not a signed JWT");

/// The public keys of an issuer.
#[derive(Default)]
pub struct KeySet {
    keys: Vec<VerificationKey>,
}

impl KeySet {
    /// Reads a JSON Web Key Set. Keys that cannot verify signatures are left out.
    ///
    /// # Errors
    /// The reason why the bytes are not a key set.
    pub fn parse(bytes: &[u8]) -> Result<KeySet, String> {
        if bytes.contains(&0) {
            return Err("the key set is UTF-16 or binary; save it as UTF-8".to_owned());
        }
        let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
        let set: Value = serde_json::from_slice(bytes).map_err(|error| format!("the key set is not JSON: {error}"))?;
        let keys = set["keys"].as_array().ok_or("the key set has no list `keys`")?;
        if keys.len() > KEYS_MAX {
            return Err(format!("the key set has {} keys; {KEYS_MAX} are allowed", keys.len()));
        }
        Ok(KeySet { keys: keys.iter().filter_map(VerificationKey::parse).collect() })
    }

    /// Returns the number of usable keys.
    pub fn count(&self) -> usize {
        self.keys.len()
    }

    /// Verifies the signature of a token, and returns its claims.
    fn open(&self, token: &str) -> Result<Value, Failure> {
        let (signed, signature) = token.rsplit_once('.').ok_or(MALFORMED)?;
        let (header, claims) =
            signed.split_once('.').filter(|parts| parts.0.len() <= HEADER_BYTES_MAX).ok_or(MALFORMED)?;
        let header = object(header).ok_or(MALFORMED)?;
        if header.get("crit").is_some() {
            return Err(Failure::Token("the token needs an extension that is not supported"));
        }
        let algorithm = header["alg"].as_str().filter(|name| jwk::is_supported(name));
        let algorithm = algorithm.ok_or(Failure::Token("the token is unsigned, or its algorithm is not supported"))?;
        let key = self.key(header["kid"].as_str(), algorithm)?;
        match URL_SAFE_NO_PAD.decode(signature) {
            Ok(signature) if key.verifies(algorithm, signed.as_bytes(), &signature) => object(claims).ok_or(MALFORMED),
            _ => Err(Failure::Token("the signature of the token is wrong")),
        }
    }

    /// Returns the only key that fits. Trying several would multiply the cost of a forged token.
    fn key(&self, id: Option<&str>, algorithm: &str) -> Result<&VerificationKey, Failure> {
        let mut named = self.keys.iter().filter(|key| id.is_none() || key.id() == id).peekable();
        named.peek().ok_or(Failure::UnknownKey)?;
        let mut fitting = named.filter(|key| key.allows(algorithm));
        match (fitting.next(), fitting.next()) {
            (Some(key), None) => Ok(key),
            (None, _) => Err(Failure::Token("the algorithm of the token does not fit its key")),
            (Some(_), Some(_)) => Err(Failure::Token("the token does not say which key has signed it")),
        }
    }
}

fn object(part: &str) -> Option<Value> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok().filter(Value::is_object)
}

/// The claims that a listener requires of tokens.
#[derive(Clone, Debug)]
pub struct TokenRules {
    /// If set, the token must have this issuer.
    pub issuer: Option<String>,
    /// The token must be meant for one of these. If there are none, it must name no audience.
    pub audiences: Vec<String>,
    /// The tolerated difference between the clocks of the issuer and the broker.
    pub clock_skew: Duration,
    /// The claim that contains the name of the user.
    pub subject_claim: String,
    /// The limit for the name of the user.
    pub names: NameLimit,
}

impl TokenRules {
    /// Verifies a token. Returns the name of its user, and how long it remains valid.
    ///
    /// # Errors
    /// [`Failure::UnknownKey`] if a newer key set may accept the token, otherwise
    /// [`Failure::Token`].
    pub fn verify(&self, token: &str, keys: &KeySet, unix_ms: i64) -> Result<(String, Duration), Failure> {
        let claims = keys.open(token)?;
        if self.issuer.as_deref().is_some_and(|issuer| claims["iss"] != issuer) {
            return Err(Failure::Token("the issuer of the token is not sasl.oauthbearer.expected.issuer"));
        }
        if !self.is_audience(&claims["aud"]) {
            return Err(Failure::Token("the audience of the token is not in sasl.oauthbearer.expected.audience"));
        }
        let remaining = self.remaining(&claims, unix_ms as f64 / 1000.0)?;
        let user = claims[&self.subject_claim].as_str().filter(|user| check_name(user, self.names).is_ok());
        let user = user.ok_or(Failure::Token("the token has no user name in sasl.oauthbearer.sub.claim.name"))?;
        Ok((user.to_owned(), remaining))
    }

    fn is_audience(&self, claim: &Value) -> bool {
        let is_expected = |audience: &Value| self.audiences.iter().any(|expected| audience == expected);
        match claim {
            Value::Null => self.audiences.is_empty(),
            Value::Array(audiences) => audiences.iter().any(is_expected),
            audience => is_expected(audience),
        }
    }

    /// Returns the time until the token expires. If it is valid only thanks to the clock skew,
    /// returns the rest of the skew. `now` is in seconds since 1970.
    fn remaining(&self, claims: &Value, now: f64) -> Result<Duration, Failure> {
        let skew = self.clock_skew.as_secs_f64();
        if claims.get("nbf").is_some_and(|begin| begin.as_f64().is_none_or(|begin| begin > now + skew)) {
            return Err(Failure::Token("the token is not valid yet"));
        }
        let left = claims["exp"].as_f64().ok_or(Failure::Token("the token has no expiry"))? - now;
        match if left > 0.0 { left } else { left + skew } {
            left if left > 0.0 => Ok(Duration::try_from_secs_f64(left).unwrap_or(Duration::MAX)),
            _ => Err(Failure::Token("the token has expired")),
        }
    }
}
