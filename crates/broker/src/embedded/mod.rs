//! Real brokers inside the process of an application's test.
//!
//! ```no_run
//! use ailurus_broker::embedded::EmbeddedCluster;
//!
//! let cluster = EmbeddedCluster::start(3)?;
//! let servers = cluster.bootstrap_servers();
//! # Ok::<(), ailurus_broker::embedded::EmbeddedError>(())
//! ```
//!
//! Later versions stay compatible with programs that use this module. It therefore shows no type of
//! another crate of Ailurus.
//!
//! Invariants:
//! - A failure of a broker is an [`EmbeddedError`], and never ends the process.
//! - A stopped or failed broker has no thread, listener or lock.
//! - Each broker keeps its ports and its data until the cluster is dropped.
//!
//! Reading order: `cluster` has the API, and `error` its errors. `settings` gives each broker its
//! settings and ports, `directory` is the temporary directory, and `thread` runs one broker.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "the application's thread is no shard")]

mod cluster;
pub(crate) mod directory;
mod error;
mod settings;
#[cfg(test)]
mod tests;
mod thread;

pub use cluster::{EmbeddedCluster, EmbeddedClusterBuilder};
pub use error::{EmbeddedError, EmbeddedErrorKind};
