//! TLS on a connection, with rustls. After the handshake, the connection has the same interface as
//! one without TLS.
//!
//! rustls does all cryptography and keeps the state of the protocol. This module owns the buffers:
//!
//! ```text
//! socket -> Inbound (whole records) -> Session -> the reader's frame, or the read-ahead buffer
//! parts  -> Session (one record at a time) -> one buffer of up to 256 KiB -> socket
//! ```
//!
//! Invariants:
//! - A connection that waits for its next message holds its keys and one small receive buffer.
//! - A buffer that is larger than a record exists only while a message of that size is transferred.
//! - A shard encrypts or decrypts at most 256 KiB before other tasks can run.
//!
//! Reading order: `error`, `inbound`, `session` (these three do no I/O), `stream`.

mod error;
mod inbound;
pub(super) mod session;
pub(super) mod stream;

pub use error::TlsError;
pub use session::{TLS_HANDSHAKE_MEMORY_MAX, TlsInfo};
