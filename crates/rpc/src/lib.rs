//! Calls between the shards of different brokers.
//!
//! A shard keeps one connection to each shard of other brokers that it uses. Everything that the
//! tasks of a shard send to the same peer within one turn leaves in one frame, and payloads are
//! sent without being copied. There are messages, which have an order and no response, and requests
//! with a response, a deadline and cancellation. This crate moves bytes; the layers above define
//! their meaning.
//!
//! Invariants:
//! - Messages of one connection arrive in the order in which they were sent, each at most once.
//!   Messages that were on their way when a connection ended are lost.
//! - Everything that waits for a peer is limited. A sender waits for space or gets an error; memory
//!   never grows with the number of messages.
//! - No peer delays another one. A peer that is silent, stops reading, or violates the protocol
//!   loses its connection. An idle connection is probed only twice a minute.
//! - The heads of messages and all fields of the protocol are protected by checksums. Payloads are
//!   not: see [`Content`].
//!
//! Modules, in reading order:
//! - [`config`]: the limits and the use of TLS; [`stats`]: the metrics.
//! - [`protocol`]: the formats, and the decision whether a connection is accepted.
//! - `channel`, `handlers`: which layer receives what.
//! - [`connection`]: one end of a connection.
//! - `core`, `peer`, `rpc`, `server`: the state of a shard, a connection that stays open, all
//!   connections of a shard, and the listener.

mod channel;
pub mod config;
pub mod connection;
mod core;
mod handlers;
mod peer;
pub mod protocol;
mod rpc;
mod server;
pub mod stats;

pub use self::core::{PeerAddress, RemoteBroker};
pub use channel::Channel;
pub use config::{Protection, RpcConfig};
pub use connection::{CallError, Connection, Remote, Unsent};
pub use peer::Peer;
pub use protocol::frame::{Content, Received};
pub use protocol::hello::{PeerIdentity, Registration};
pub use rpc::Rpc;
pub use server::Server;
pub use stats::RpcStats;
