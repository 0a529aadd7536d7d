//! The rules of security: who a client is, what it may do, and how much of the broker it may use.
//!
//! This crate only decides. It does not await, read a clock or touch a socket. The crate `cluster`
//! stores [`SecurityState`] in the controller's log, and the crate `kafka` applies the rules to
//! connections and requests.
//!
//! Invariant: the `Debug` and `Display` output of every type is free of secrets.
//!
//! Reading order:
//! - `principal`: the identity of a client; `protocol`: the protection of a listener.
//! - [`users`]: credentials; [`sasl`]: authentication; [`acl`]: rights; [`quota`]: limits.
//! - [`delegation`]: tokens that act for a user.
//! - [`kerberos`]: tickets and keytabs; `substitution`: the patterns in rules for user names.
//! - [`login`]: the logins of this program's own clients, and their sources of tokens.
//! - [`tls`]: keys, certificates and the configurations of rustls.
//! - [`audit`]: the records of who did what.
//! - `state`: all stored rules, and the commands that change them; `refusal`: why a command fails.
//! - `capacity`: how many rules there may be. A limit that refuses one is logged (`rt::Limit`).

pub mod acl;
pub mod audit;
mod capacity;
pub mod delegation;
pub mod http;
pub mod kerberos;
pub mod login;
mod principal;
mod protocol;
pub mod quota;
mod refusal;
pub mod sasl;
pub mod sealed;
mod state;
mod substitution;
pub mod tls;
pub mod users;

pub use capacity::{Capacity, NameLimit};
pub use principal::Principal;
pub use protocol::SecurityProtocol;
pub use refusal::SecurityRefusal;
pub use state::{SecurityChange, SecurityCommand, SecurityState};
