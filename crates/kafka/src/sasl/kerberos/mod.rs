//! Logins with Kerberos. The rules are in [`ailurus_security::kerberos::acceptor`].
//!
//! - `config`: the settings of a listener; `files`: reads `krb5.conf` and the keytab.
//! - `reader`: keeps a keytab current; `state`: the keytabs, the replay cache and the limits.
//! - `tickets`: checks a ticket; `detached`: work that a closed connection does not cancel.

pub(super) mod config;
mod detached;
pub(super) mod files;
mod reader;
pub(super) mod state;
pub(super) mod tickets;
