//! Authentication with SASL. The rules are in [`ailurus_security::sasl`]; this module connects them
//! with sockets, clocks, settings and the stored users.
//!
//! Invariants:
//! - Before its client has authenticated, a connection has one frame at a time, and takes nothing
//!   from the memory for requests.
//! - Slow work (the hashing of passwords, the download of keys) never runs on a shard.
//! - Every authentication ends in `outcome::report`.
//!
//! Reading order:
//! - `config`: the settings of a listener; `state`: the state of a shard.
//! - `opening`: a connection up to its first success; `exchange`: the steps that it shares with
//!   re-authentication (`api::sasl`); `outcome`: logs and metrics.
//! - [`verify`]: checks passwords and tokens; `passwords`: limits the CPU time for passwords;
//!   `keys` and `refresh`: the public keys for bearer tokens; [`delegation`]: delegation tokens.
//! - `kerberos`: keytabs and tickets; `by_address`: limits for each client address.
//! - [`startup`]: checks the settings, and creates the first user.

mod by_address;
pub(crate) mod config;
pub mod delegation;
pub(crate) mod exchange;
pub mod http;
mod kerberos;
mod keys;
pub(crate) mod opening;
pub(crate) mod outcome;
mod passwords;
pub(crate) mod refresh;
pub mod startup;
pub(crate) mod state;
pub mod verify;

pub use refresh::Download;
pub use state::{Counted, SaslCounts};
