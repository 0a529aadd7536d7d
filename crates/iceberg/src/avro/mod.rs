//! Avro's container files, as far as manifests need them.
//!
//! The crate `schema` resolves Avro by names. Iceberg identifies fields by ids instead, and its
//! writers disagree about the names.

pub(crate) mod container;
pub(crate) mod input;
pub(crate) mod output;
pub(crate) mod shape;
pub(crate) mod value;
