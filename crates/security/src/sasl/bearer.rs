//! The messages of OAUTHBEARER (RFC 7628).
//!
//! The client sends its token. The broker accepts it with an empty message. To refuse it, the
//! broker sends [`REFUSAL`], and fails the exchange after the client has acknowledged that.

use super::failure::Failure;
use super::gs2::FirstMessage;

/// Separates the pairs of the client's message.
const SEPARATOR: char = '\x01';

/// The broker's message for a token that it does not accept.
pub(super) const REFUSAL: &[u8] = br#"{"status":"invalid_token"}"#;

/// The client's answer to [`REFUSAL`].
pub(super) const ACKNOWLEDGEMENT: &[u8] = b"\x01";

const MALFORMED: Failure = Failure::Protocol("the OAUTHBEARER message has no bearer token");

pub(super) fn message(token: &str) -> Vec<u8> {
    format!("n,,{SEPARATOR}auth=Bearer {token}{SEPARATOR}{SEPARATOR}").into_bytes()
}

/// Returns the token and the authorization identity. Extensions (KIP-342) are not signed, and are
/// ignored.
pub(super) fn parse(message: &[u8]) -> Result<(&str, Option<String>), Failure> {
    let FirstMessage { acts_as, body, .. } = FirstMessage::parse(message)?;
    let pairs = body.strip_prefix(SEPARATOR).and_then(|pairs| pairs.strip_suffix(SEPARATOR)).ok_or(MALFORMED)?;
    let authorization = pairs.split(SEPARATOR).find_map(|pair| pair.strip_prefix("auth="));
    match authorization.and_then(|value| value.split_once(' ')) {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => Ok((token.trim_matches(' '), acts_as)),
        _ => Err(MALFORMED),
    }
}
