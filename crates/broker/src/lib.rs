//! The broker as a library.

mod access;
mod admin;
mod broker;
mod error;
pub mod listen;
pub mod memory;
mod metrics;
mod options;

pub use access::no_write_access;
pub use broker::{Broker, Files, Prepared, disk_reserve, prepare, start};
pub use error::{StartError, cannot_listen};
pub use options::{BrokerOptions, Mode};
