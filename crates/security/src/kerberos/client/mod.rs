//! The client's side of Kerberos. The crate `client` reads the files and sends the messages.
//!
//! ```text
//! keytab --initial--> ticket-granting ticket --service--> service ticket --initiator--> login
//!            cache ---^
//! ```
//!
//! Invariants:
//! - A reply of a KDC counts only if it has the request's nonce, under a key of the client.
//! - A login succeeds only after the broker has proved that it can read the ticket.
//! - Only `krb5.conf` names addresses. No property, file of secrets or message does.
//!
//! Reading order:
//! - `identity`: the files that a login uses; `config` and `config_reader`: `krb5.conf`.
//! - `credential`: a ticket with its key; `cache`: the file that `kinit` writes.
//! - `exchange`: the messages of a KDC; `refusal`: its errors.
//! - `initial`, `service`, `initiator`: the three steps above.

mod cache;
mod config;
mod config_reader;
mod credential;
mod exchange;
mod identity;
mod initial;
mod initiator;
mod refusal;
mod service;
#[cfg(test)]
mod tests;

pub use cache::{CacheLocation, CredentialCache};
pub use config::Krb5Config;
pub use config_reader::{Krb5ConfigReader, Krb5Include};
pub use credential::{KerberosCredential, MessageSeed};
pub use exchange::KdcExchange;
pub use identity::{KerberosFile, KerberosIdentity, without_file_type};
pub use initial::InitialExchange;
pub(crate) use initiator::GssInitiator;
pub use refusal::is_unavailable;
pub use service::ServiceExchange;
