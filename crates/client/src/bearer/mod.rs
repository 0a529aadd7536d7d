//! Bearer tokens that are renewed while a client runs.
//!
//! Invariants:
//! - Nothing is read or requested before the first connection.
//! - While a token is valid, no login waits for its issuer.
//! - A supply with a list of hosts gives no token to another host, even if a broker advertises it.
//!
//! Reading order: `supply`: the current token and its renewal; `sources`: the way to one token;
//! `effects`: what the program provides for that.

mod effects;
mod sources;
mod supply;

pub use effects::BearerEffects;
pub use sources::aws_keys;
pub use supply::{AllowedHosts, BearerSupply};
