//! The Kafka API of the broker: reads requests from client connections, calls the crates that carry
//! them out, and sends the responses.
//!
//! This crate only translates. The crates below decide what a request means: `partition` appends
//! and reads records, `cluster` knows the topics and brokers, and `coordinator` runs consumer
//! groups. This crate handles protocol versions, error codes and the order of responses, and it
//! enforces the limits that keep one client from harming another.
//!
//! Invariants:
//! - Responses leave a connection in the order of its requests.
//! - Memory for a frame is granted before the frame is read.
//! - An API that is not served is not advertised.
//! - No input makes this crate panic.
//!
//! Reading order:
//! - [`server`]: starts and stops the listeners; [`shard`]: the state that a shard's connections
//!   and handlers share; [`nodes`]: the broker nodes that clients see.
//! - [`listener`]: the listeners; `handshake`: TLS and SASL at the beginning of a connection.
//! - `connection`: reads requests and sends the responses in order; `intake`: reads frames;
//!   `admission`: how the memory for requests is divided; `connections` and `addresses`: count
//!   connections; `liveness` and `sweeper`: close connections that are idle or too slow; `affinity`
//!   and `connection_moves`: when a connection moves to another shard.
//! - `throttling`: applies quotas to connections and requests.
//! - [`sasl`]: authenticates the client of a connection.
//! - `request`: a request that is being handled; `dispatch`: the handler of each API; `api`: the
//!   handlers, one module for each family of APIs.
//! - `checks`: the forms in which handlers check rights.
//! - `brokers`: the nodes and leaders that responses name; `partitions`: finds partitions and asks
//!   their leaders; `entries`: requests that name an item more than once; `errors`: Kafka's code
//!   for each refusal; `succession`: responses wait for the next leader of a partition.
//! - [`telemetry`]: the metrics that clients send; `origin`: the client of a connection.
//! - [`audit`]: the records of who did what.
//! - [`stats`]: metrics; `refusals`: log lines about refused clients; [`in_process`]: requests
//!   without sockets, for benchmarks; `testing`: the view that tests of whole brokers have.

mod access;
mod addresses;
mod admission;
mod affinity;
mod api;
pub mod audit;
mod brokers;
mod checks;
mod connection;
mod connection_moves;
mod connections;
mod denials;
mod dispatch;
mod entries;
mod errors;
mod handshake;
pub mod in_process;
mod intake;
pub mod listener;
mod liveness;
pub mod nodes;
mod origin;
mod partitions;
mod refusals;
mod request;
pub mod sasl;
pub mod server;
pub mod shard;
pub mod stats;
mod succession;
mod sweeper;
pub mod telemetry;
#[cfg(feature = "testing")]
pub mod testing;
mod throttling;

pub use audit::log::AuditLog;
pub use denials::DenialCounts;
pub use listener::{BoundListener, ClientListener};
pub use nodes::{Endpoint, Nodes};
pub use server::{KafkaServer, KafkaServices};
pub use shard::KafkaShard;
