//! The logins of the readers of Iceberg tables.
//!
//! A bearer token is the one credential that all of them can send. The token `USER:PASSWORD`
//! therefore stands for a password. No real token has a colon (RFC 6750).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::header::AUTHORIZATION;
use hyper::http::request::Parts;

use crate::error::RestError;

/// Gives a password in a bearer token its usual form, so that the gate's rules for passwords apply.
pub(super) fn adapt_login(head: &mut Parts) -> Result<(), RestError> {
    if head.uri.path().ends_with("/v1/oauth/tokens") {
        let advice = "this catalog issues no tokens: send the token USER:PASSWORD, or name the URL of your issuer";
        return Err(RestError::new(400, advice));
    }
    // pyiceberg sends this header when it has no credentials.
    if head.headers.get(AUTHORIZATION).is_some_and(|header| header == "Bearer None") {
        head.headers.remove(AUTHORIZATION);
    }
    if let Some(header) = head.headers.get_mut(AUTHORIZATION)
        && let Some((scheme, pair)) = header.as_bytes().split_at_checked("Bearer ".len())
        && scheme.eq_ignore_ascii_case(b"Bearer ")
        && pair.contains(&b':')
    {
        *header = format!("Basic {}", STANDARD.encode(pair)).parse().expect("Base64 is plain text");
    }
    Ok(())
}
