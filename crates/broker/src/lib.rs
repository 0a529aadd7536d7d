//! The broker as a library, with one start and one stop. The binary, the simulator, the tests of
//! whole brokers and the instruction benchmark all use it.
//!
//! Applications use [`embedded`], which starts brokers for their tests. Only that module stays
//! compatible. All other items are hidden from the documentation, and may change in any version.
//!
//! Invariants:
//! - This crate changes no state of the process. Signals, resource limits, the umask, the logger
//!   and the allocator belong to the program.
//! - Ports and settings are checked before the data directory is changed.
//! - A part stops before the parts that it uses.
//!
//! Reading order:
//! - `options`: the input of a start; `memory`: the division of `memory.bytes`.
//! - `broker`: the start and the stop; `prepare`: the first half of a start; `error`: its failures.
//! - `services`: the list of the features that the broker starts.
//! - `listen`: ports and certificates; `data_dir`: the checks of the data directory.
//! - `admin`: the HTTP server for operators; `metrics`: the metrics of the core.
//! - [`embedded`]: brokers in the process of another program; `ephemeral`: the defaults of all
//!   brokers for tests.

mod admin;
mod broker;
mod data_dir;
pub mod embedded;
#[doc(hidden)]
pub mod ephemeral;
mod error;
#[doc(hidden)]
pub mod listen;
#[doc(hidden)]
pub mod memory;
#[cfg(feature = "monitoring")]
mod metrics;
mod options;
mod prepare;
mod services;
mod store;

#[doc(hidden)]
pub use self::{
    broker::Broker,
    data_dir::{SegmentFileAccess, disk_reserve, no_write_access},
    embedded::directory::TemporaryDirectory,
    error::{StartError, cannot_listen},
    options::{BrokerOptions, Mode},
    prepare::{Prepared, check, prepare},
    services::{BrokerCore, ServiceRow},
};
