//! SASL: the exchanges by which a client proves its identity, for both sides.
//!
//! Invariants:
//! - No input makes this module panic.
//! - Until a client has proved its identity, neither the answers nor the work behind them depend on
//!   whether its user or its delegation token exists.
//! - No step of the broker's side is slow. Checks that are slow or need the issuer's keys are
//!   returned to the driver as a [`Proof`].
//!
//! Reading order:
//! - `mechanism`: the mechanisms; `failure`: why an authentication fails.
//! - `session`: the state of one connection, which uses the following modules.
//! - `plain`, `scram`, `bearer`: the messages of each mechanism; `gs2`: the header of the last two.
//! - `password`: checks passwords against stored credentials; `jaas`: passwords in the settings;
//!   `jwt`: checks bearer tokens; `delegation`: checks delegation tokens.
//! - `client`: the client's side.

mod bearer;
mod client;
mod delegation;
mod failure;
mod gs2;
mod jaas;
mod jwk;
mod jwt;
mod mechanism;
mod password;
mod plain;
mod scram;
mod session;
#[cfg(test)]
mod tests;

pub use client::{ClientExchange, Login};
pub use delegation::verify_delegation;
pub use failure::{ClientFailure, Failure};
pub use jaas::{JaasEntry, ListedUsers};
pub use jwt::{KeySet, TokenRules};
pub use mechanism::Mechanism;
pub use password::PasswordCheck;
pub use scram::ScramProof;
pub use session::{Grant, Proof, RequestKind, SaslSession, SaslStep};
