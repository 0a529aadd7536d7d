//! The reasons why a message or a key of Kerberos is refused.

/// The reason why a message or a key is refused. The text never quotes a text of the peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KerberosError {
    /// The bytes do not have the form that Kerberos prescribes.
    #[error("a Kerberos message is malformed")]
    Malformed,
    /// The encryption type with this name is deprecated (RFC 6649 and RFC 8429).
    #[error("the encryption type {0} is too weak; give the principal keys for AES")]
    WeakEncryption(&'static str),
    /// The encryption type with this number is not implemented.
    #[error("the encryption type {0} is not supported; give the principal keys for AES")]
    UnknownEncryption(i32),
    /// A checksum does not match.
    #[error("a Kerberos message was made with another key, or was changed")]
    Integrity,
    /// The ticket is for the broker's principal, and no key decrypts it.
    #[error("no key in the broker's keytab fits the ticket, which has key version {version} and the type {etype}")]
    NoKey {
        /// The key version in the ticket, or 0 if the ticket has none.
        version: u32,
        /// The name of the ticket's encryption type.
        etype: &'static str,
    },
    /// The ticket is for a principal without a key in the keytab.
    #[error("the ticket is for another principal; check the service name and the host name that the client uses")]
    OtherService,
    /// The ticket's start is in the future.
    #[error("the ticket is not valid yet; check the clocks of the broker and the KDC")]
    NotYetValid,
    /// The broker has seen the authenticator before, or cannot exclude that.
    #[error("the Kerberos login is a replay of an earlier one")]
    Replay,
    /// Another rule is violated.
    #[error("{0}")]
    Refused(&'static str),
}

impl KerberosError {
    /// Returns whether the same client may succeed with its next attempt.
    pub fn is_transient(self) -> bool {
        matches!(self, KerberosError::NotYetValid | KerberosError::Replay)
    }
}

impl From<der::Error> for KerberosError {
    fn from(_: der::Error) -> Self {
        KerberosError::Malformed
    }
}
