//! Kerberos 5, as the SASL mechanism GSSAPI uses it. Times are seconds since 1970.
//!
//! Invariants:
//! - No input makes this module panic.
//! - Every key has one of the four encryption types with AES.
//!
//! Reading order:
//! - [`name`]: principals; [`crypto`]: keys and encryption; [`keytab`]: files with keys.
//! - `asn1`: the encoding of [`ticket`] and [`messages`]; [`gss`]: the tokens around them.
//! - [`acceptor`]: the broker's side; [`client`]: the other side.
//! - [`error`]: why a message is refused.

pub mod acceptor;
mod asn1;
pub mod client;
pub mod crypto;
pub mod error;
pub mod gss;
pub mod keytab;
pub mod messages;
pub mod name;
#[cfg(test)]
mod tests;
pub mod ticket;
