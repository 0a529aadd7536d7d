//! The messages of OAUTHBEARER (RFC 7628).
//!
//! The client sends its token. The broker accepts it with an empty message. To refuse it, the
//! broker sends an error in JSON, and fails the exchange after the client's acknowledgement.

use super::failure::Failure;
use super::gs2::FirstMessage;

/// Separates the pairs of the client's message.
const SEPARATOR: char = '\x01';

/// The client's answer to the broker's error.
pub(super) const ACKNOWLEDGEMENT: &[u8] = b"\x01";

const MALFORMED: Failure = Failure::Protocol("the OAUTHBEARER message has no bearer token");

pub(super) fn message(token: &str, extensions: &[(String, String)]) -> Vec<u8> {
    let extensions: String = extensions.iter().map(|(name, value)| format!("{name}={value}{SEPARATOR}")).collect();
    format!("n,,{SEPARATOR}auth=Bearer {token}{SEPARATOR}{extensions}{SEPARATOR}").into_bytes()
}

/// Returns whether a client's message may have this extension.
pub(super) fn is_extension(name: &str, value: &str) -> bool {
    let is_name = !name.is_empty() && name != "auth" && name.bytes().all(|byte| byte.is_ascii_alphabetic());
    is_name && value.bytes().all(|byte| byte.is_ascii_graphic() || b" \t\r\n".contains(&byte))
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
