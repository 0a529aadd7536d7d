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
//! - Features are known only as items of an [`ailurus_service::ServiceList`].
//! - No input makes this crate panic.
//!
//! Reading order:
//! - [`server`]: starts and stops the API; [`listener`]: its listeners; [`shard`]: the state that a
//!   shard's connections and handlers share.
//! - `connection`: reads requests and sends the responses in order.
//! - [`request`]: a request that is being handled; `dispatch`: its way to its handler; [`api`]: the
//!   handlers that carry records or concern a connection. `kafka-control` has the others.
//! - [`routing`]: the nodes and leaders that responses name; [`errors`]: Kafka's code for each
//!   refusal.
//! - Security: [`sasl`], `authorization`, `throttling` and [`audit`].
//! - [`telemetry`]: the metrics that clients send; [`stats`]: those of this crate.
//! - [`slow`]: the stages of requests, and the slow ones among them.
//! - [`relay`]: requests for the users of the HTTP API, to any broker.
//! - [`loggers`]: the log levels that clients change.
//! - [`in_process`]: requests without sockets, for benchmarks; `testing`: the parts that tests of
//!   whole brokers need.

pub mod api;
pub mod audit;
mod authorization;
mod connection;
mod dispatch;
pub mod errors;
pub mod in_process;
pub mod listener;
pub mod loggers;
pub mod relay;
pub mod request;
pub mod routing;
pub mod sasl;
pub mod server;
pub mod shard;
pub mod slow;
pub mod stats;
pub mod telemetry;
#[cfg(feature = "testing")]
pub mod testing;
pub mod throttling;

pub use audit::log::AuditLog;
pub use authorization::denials::DenialCounts;
pub use listener::{BoundListener, ClientListener};
pub use routing::nodes::{NodeEndpoint, Nodes};
pub use server::{KafkaParts, KafkaServer};
pub use shard::KafkaShard;
