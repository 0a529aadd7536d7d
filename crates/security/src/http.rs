//! The credentials of HTTP requests.

use std::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use zeroize::Zeroizing;

use crate::principal::Principal;

/// The proof of identity in a request. It has no `Debug` output, because it contains secrets.
#[derive(Clone, PartialEq, Eq)]
pub enum Credentials {
    /// The request has none.
    None,
    /// A user and a password (RFC 7617).
    Basic(String, Zeroizing<String>),
    /// A token (RFC 6750).
    Bearer(Zeroizing<String>),
    /// The principal of a certificate that the TLS handshake has verified.
    Certificate(Principal),
    /// The header `Authorization` cannot be read, or no rule maps the certificate to a principal.
    Unusable,
}

impl Credentials {
    /// Reads the value of the header `Authorization`.
    pub fn parse(header: &[u8]) -> Credentials {
        let parsed = || {
            let (scheme, value) = str::from_utf8(header).ok()?.trim().split_once(' ')?;
            if scheme.eq_ignore_ascii_case("Bearer") {
                return Some(Credentials::Bearer(value.trim().to_owned().into()));
            }
            let pair =
                Zeroizing::new(STANDARD.decode(value.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("Basic"))?);
            let (user, password) = str::from_utf8(&pair).ok()?.split_once(':')?;
            Some(Credentials::Basic(user.to_owned(), password.to_owned().into()))
        };
        parsed().unwrap_or(Credentials::Unusable)
    }
}

/// A request that is not a probe, as far as its admission depends on it.
pub struct Visit {
    /// The client's address.
    pub address: IpAddr,
    /// The client's proof of identity.
    pub credentials: Credentials,
    /// Whether the address is admitted without credentials.
    pub may_be_anonymous: bool,
    /// The path if the server has it, and otherwise `*`.
    pub path: &'static str,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_read_from_the_header() {
        let cases: [(&[u8], _); 7] = [
            (b"Basic YTpiOmM=", Credentials::Basic("a".into(), "b:c".to_owned().into())),
            (b"bearer  x.y.z", Credentials::Bearer("x.y.z".to_owned().into())),
            (b"Basic YQ==", Credentials::Unusable),
            (b"Basic !", Credentials::Unusable),
            (b"Digest YTpiOmM=", Credentials::Unusable),
            (b"Bearer \xff", Credentials::Unusable),
            (b"", Credentials::Unusable),
        ];
        for (header, expected) in cases {
            assert!(Credentials::parse(header) == expected, "{header:?}");
        }
    }
}
