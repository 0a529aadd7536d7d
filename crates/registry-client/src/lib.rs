//! The client of a schema registry with Confluent's REST API, and records that refer to its
//! schemas. The registry is that of the brokers, or any other behind a [`RegistryTransport`].
//!
//! # Invariants
//!
//! - Schemas are parsed on the pool for blocking work, because this client also runs in brokers.
//! - No answer of a registry is trusted: references that are cyclic or endless end with an error.
//! - A [`Registry`] remembers a bounded number of schemas. It belongs to one user, because
//!   the registry checks the right to read a schema only when it is fetched.
//!
//! # Reading order
//!
//! `failure`, `documents` (the JSON of the API), `transport`, `registry` (the requests), `cache`,
//! `loading` (from an id or a version to a parsed schema), `formats` and `records` (decoding and
//! encoding), `topic` (the context of a topic's ids), and `difference` (the comparison of two
//! versions).

mod cache;
mod difference;
mod documents;
mod failure;
mod formats;
mod loading;
mod records;
mod registry;
mod topic;
mod transport;

pub use difference::{DifferenceLine, LineChange, SchemaDifference};
pub use documents::{
    RegisteredVersion, SchemaReference, SchemaSource, context_of, context_prefix, key_text, qualified,
};
pub use failure::RegistryFailure;
pub use formats::{FieldFormat, RecordConversion};
pub use records::{DecodedField, DecodedRecord, FieldEncoder, SchemaChoice, SchemaDecoder, SchemaSide};
pub use registry::{RegistryClient as Registry, RegistrySetting, SoftDeleted};
pub use topic::{context_of_setting, context_of_topic};
pub use transport::RegistryTransport;
