//! The only message of PLAIN (RFC 4616): authorization identity, user and password, separated by
//! zero bytes.

use super::failure::Failure;
use super::gs2::OTHER_IDENTITY;

const MALFORMED: Failure = Failure::Protocol("the PLAIN message does not consist of a user and a password");

pub(super) fn message(user: &str, password: &str) -> Vec<u8> {
    format!("\0{user}\0{password}").into_bytes()
}

/// Returns the user and the password.
pub(super) fn parse(message: &[u8]) -> Result<(&str, &str), Failure> {
    let mut parts = str::from_utf8(message).map_err(|_| MALFORMED)?.split('\0');
    let (Some(acts_as), Some(user), Some(password), None) = (parts.next(), parts.next(), parts.next(), parts.next())
    else {
        return Err(MALFORMED);
    };
    if user.is_empty() || password.is_empty() {
        return Err(MALFORMED);
    }
    if acts_as.is_empty() || acts_as == user { Ok((user, password)) } else { Err(OTHER_IDENTITY) }
}
