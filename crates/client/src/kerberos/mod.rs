//! Kerberos tickets that are renewed while a client runs.
//!
//! Invariants:
//! - Nothing is read or requested before the first connection, and no file is ever written.
//! - While a ticket is valid and accepted, no login waits for a KDC.
//! - A supply with a list of hosts requests no ticket for another host.
//!
//! Reading order: `supply`: the ticket for each host and its renewal; `source`: the way to one
//! ticket; `files`: `krb5.conf`, caches and keytabs; `kdc`: the connections to KDCs.

mod files;
mod kdc;
mod source;
mod supply;
#[cfg(test)]
mod tests;

pub use files::{KerberosEnvironment, read_krb5_config};
pub(crate) use kdc::message_seed;
pub(crate) use supply::LentTicket;
pub use supply::TicketSupply;
