//! The arguments that several commands share, and their syntax.
//!
//! Reading order: [`flags`] has the global flags, and [`client_options`] those for TLS and SASL.
//! [`connection`] joins them with one of the [`profiles`], for brokers or for an [`admin_port`].
//! [`units`] parses times and durations, and [`position`] places in a partition, which [`resolve`]
//! turns into offsets. [`names`] finds the topics and groups that a name or a pattern means.
//! [`registry`] selects a schema registry, and [`subjects`] parses the names in it.
//! [`amounts`] warns of plain numbers that were probably meant in another unit.
//! [`providers`] reads the files and variables to which the values of properties refer.

pub(crate) mod admin_port;
pub(crate) mod amounts;
pub(crate) mod client_options;
pub(crate) mod connection;
pub(crate) mod flags;
pub(crate) mod login;
pub(crate) mod names;
pub(crate) mod position;
pub(crate) mod profiles;
pub(crate) mod providers;
pub(crate) mod registry;
pub(crate) mod resolve;
mod secret_files;
pub(crate) mod subjects;
pub(crate) mod units;
