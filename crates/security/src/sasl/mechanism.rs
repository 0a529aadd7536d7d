//! The supported SASL mechanisms.

use crate::users::ScramHash;

/// A SASL mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mechanism {
    /// The client sends its password (RFC 4616).
    Plain,
    /// Both sides prove that they know the password (RFC 7677).
    ScramSha256,
    /// Like [`Mechanism::ScramSha256`], with SHA-512.
    ScramSha512,
    /// The client sends a signed token (RFC 7628).
    OAuthBearer,
    /// The client presents a Kerberos ticket (RFC 4752).
    Gssapi,
}

impl Mechanism {
    /// All mechanisms.
    pub const ALL: [Mechanism; 5] =
        [Mechanism::Plain, Mechanism::ScramSha256, Mechanism::ScramSha512, Mechanism::OAuthBearer, Mechanism::Gssapi];

    /// Returns the mechanism with this name, in upper or lower case.
    pub fn from_name(name: &str) -> Option<Mechanism> {
        Self::ALL.into_iter().find(|mechanism| mechanism.name().eq_ignore_ascii_case(name))
    }

    /// Returns the registered name of the mechanism.
    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => "PLAIN",
            Mechanism::ScramSha256 => ScramHash::Sha256.name(),
            Mechanism::ScramSha512 => ScramHash::Sha512.name(),
            Mechanism::OAuthBearer => "OAUTHBEARER",
            Mechanism::Gssapi => "GSSAPI",
        }
    }

    /// Returns the hash function, if this is a SCRAM mechanism.
    pub fn scram_hash(self) -> Option<ScramHash> {
        match self {
            Mechanism::ScramSha256 => Some(ScramHash::Sha256),
            Mechanism::ScramSha512 => Some(ScramHash::Sha512),
            Mechanism::Plain | Mechanism::OAuthBearer | Mechanism::Gssapi => None,
        }
    }
}
