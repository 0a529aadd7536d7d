//! The listeners for applications: the schema registry, the HTTP proxy, and the Iceberg catalog.
//!
//! One thread beside the shards has the connections of all listeners. The work of a request runs
//! on the first shard, in the class of admin tasks, with a Kafka client that acts as the caller.
//! Records are parsed, encoded and decoded on the threads for blocking work, so that they delay
//! neither the shard nor other connections.
//!
//! Invariants:
//! - Every read and every change is a Kafka request of the caller, with the same rights, quotas and
//!   audit.
//! - No body is read before its caller is known and its memory is granted.
//! - Every error has a JSON body with `error_code` and `message`, or in the form of Iceberg.
//! - A request that waits for records holds no memory, and no call between brokers.
//!
//! Reading order:
//! - `service`: starts and stops the listeners; `memory`: the division of their memory.
//! - `http`: connections, callers, bodies and responses; `error`: the refusal of a request.
//! - `shard`: the clients on the shard.
//! - `registry`: passes requests on to the registry; `proxy`: the API of the proxy.
//! - `catalog`: the API for the readers of tables.

mod catalog;
mod error;
mod http;
mod memory;
mod proxy;
mod registry;
mod service;
mod shard;

pub use http::counts::{ListenerCounts, STATUS_CLASSES};
pub use memory::RestLimits;
pub use service::{RestListener, RestServer};
