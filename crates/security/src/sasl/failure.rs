//! The reasons why an authentication fails.

use crate::kerberos::error::KerberosError;

/// The broker's message for a token that it does not accept (RFC 7628).
pub(super) const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

/// The reason why the broker refuses a client. The text is for the operator, and never quotes the
/// client. The client is told only [`Failure::for_client`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// The request is not allowed in the state of the connection.
    #[error("{0}")]
    OutOfOrder(&'static str),
    /// The listener does not offer the mechanism.
    #[error("the mechanism is not in sasl.enabled.mechanisms")]
    MechanismNotEnabled,
    /// A message violates the mechanism, or asks for an option that is not supported.
    #[error("{0}")]
    Protocol(&'static str),
    /// The user has no credential for the mechanism.
    #[error("the user is unknown, or has no credential for the mechanism")]
    UnknownUser,
    /// The user exists, and the client does not know the password.
    #[error("the password is wrong")]
    WrongPassword,
    /// The token names a key that the broker does not have.
    #[error("the token is signed with an unknown key")]
    UnknownKey,
    /// The token cannot be verified yet. It may be valid, so its client should try again.
    #[error("no keys for tokens have been loaded from sasl.oauthbearer.jwks.endpoint.url yet")]
    NoKeys,
    /// The token is invalid for another reason.
    #[error("{0}")]
    Token(&'static str),
    /// The delegation token is not valid on this broker.
    #[error("{0}")]
    Delegation(&'static str),
    /// The delegation token may be newer than this broker's state, so its client should try again.
    #[error("the delegation token is not valid here, and the controller cannot be asked about it")]
    Unconfirmed,
    /// The Kerberos ticket or a later message of its exchange is refused.
    #[error(transparent)]
    Kerberos(#[from] KerberosError),
    /// The client has sent a request after the end of its session.
    #[error("the session has expired, and the client has not authenticated again")]
    Expired,
    /// A re-authentication would change the principal or the mechanism.
    #[error("a re-authentication must keep the {0}")]
    Changed(&'static str),
}

impl Failure {
    /// Returns whether the client should try again with the same credentials.
    pub fn is_transient(self) -> bool {
        match self {
            Failure::Kerberos(error) => error.is_transient(),
            _ => matches!(self, Failure::NoKeys | Failure::Unconfirmed),
        }
    }

    /// Returns the message for the client. It does not say whether the user exists.
    pub fn for_client(self) -> String {
        match self {
            Failure::UnknownUser | Failure::WrongPassword | Failure::Delegation(_) => {
                "Authentication failed: invalid credentials".to_owned()
            }
            Failure::UnknownKey | Failure::Token(_) => INVALID_TOKEN.to_owned(),
            other => format!("Authentication failed: {other}"),
        }
    }
}

/// The reason why a client ends an exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientFailure {
    /// A message of the broker violates the mechanism.
    #[error("the broker's SASL message is malformed")]
    Malformed,
    /// Too few iterations would make the password easy to guess from the exchange.
    #[error("the broker asks for {0} SCRAM iterations, which is outside the allowed range")]
    Iterations(u32),
    /// The broker does not have the user's credential, so it may be an impostor.
    #[error("the broker could not prove that it knows the user's credential")]
    WrongSignature,
    /// A message of GSSAPI fails its check, so the broker may be an impostor.
    #[error("the broker's Kerberos message cannot be used: {0}")]
    Kerberos(KerberosError),
}
