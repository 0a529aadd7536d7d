//! The broker's side of a Kerberos login. The broker needs a keytab, and never contacts a KDC.
//!
//! Invariants:
//! - The identity comes only from the encrypted part of a ticket.
//! - One token costs a bounded number of decryptions, whatever the size of the keytab.
//!
//! Reading order:
//! - `settings` lead to `rules`; `verify`: the check of a client's first token, with `keys`.
//! - `replay`: refuses a token that was seen before; `mapping`: from a principal to a user.
//! - `exchange`: the messages after the first token.

mod exchange;
mod keys;
mod mapping;
mod replay;
mod rules;
mod settings;
mod verify;

pub use exchange::AcceptorExchange;
pub use mapping::LocalNameRules;
pub use replay::{ReplayCache, ReplayEntry};
pub use rules::AcceptorRules;
pub use settings::AcceptorSettings;
pub use verify::{AcceptedTicket, TicketAcceptor};
