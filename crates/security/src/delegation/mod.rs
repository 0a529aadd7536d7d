//! Delegation tokens (KIP-48): passwords with a limited life, which act for their owner.
//!
//! A client logs in with SCRAM. The token's id is its user name, and the token's *HMAC* in base 64
//! its password. The HMAC follows from the id and `delegation.token.secret.key`.
//!
//! Invariants:
//! - Neither the key nor an HMAC is part of a command or a change.
//! - No token is valid after its `max_timestamp_ms`, and an expired token cannot be renewed.
//!
//! Reading order: `token` is one token, `key` has its secrets, and `store` has all tokens with the
//! commands that change them. The login is in [`crate::sasl`].

mod key;
mod store;
mod token;

pub use key::{DelegationKey, hmac_text};
pub(crate) use key::{TOKEN_ITERATIONS, salt};
pub use store::{DelegationChange, DelegationCommand, DelegationRefusal, DelegationTokens};
pub use token::{DelegationParties, DelegationToken, DelegationTokenId, HmacVerifiers};

/// The type of the renewer in a CreateDelegationToken request that only asks who the client is.
/// Kafka has no request for this, but it refuses such a renewer and names the client's principal.
pub const IDENTITY_QUERY: &str = "IdentityQuery";
