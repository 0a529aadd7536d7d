//! The arguments that several commands share, and their syntax.
//!
//! Reading order: [`flags`] has the global flags, and [`client_options`] those for TLS and SASL.
//! [`units`] parses times and durations, and [`position`] places in a partition, which [`resolve`]
//! turns into offsets. [`names`] finds the topics and groups that a name or a pattern means.

pub(crate) mod client_options;
pub(crate) mod flags;
pub(crate) mod names;
pub(crate) mod position;
pub(crate) mod resolve;
pub(crate) mod units;
