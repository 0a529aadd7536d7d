//! The handlers of the Kafka APIs, one module for each family of APIs.
//!
//! A handler translates: it decides from the request's version what the client means, asks the
//! crates below, and builds the response. No handler knows connections or other handlers' requests.

pub(crate) mod acls;
pub(crate) mod api_versions;
pub(crate) mod balance;
pub(crate) mod configs;
pub(crate) mod consumer_groups;
pub(crate) mod damage;
pub(crate) mod delete_records;
pub(crate) mod fetch;
pub(crate) mod find_coordinator;
pub(crate) mod groups;
pub(crate) mod health;
pub(crate) mod list_offsets;
pub(crate) mod log_dirs;
pub(crate) mod metadata;
pub(crate) mod offsets;
pub(crate) mod produce;
pub(crate) mod producers;
pub(crate) mod quorum;
pub(crate) mod quotas;
pub(crate) mod reassignments;
pub(crate) mod sasl;
pub(crate) mod share;
pub(crate) mod telemetry;
pub(crate) mod topics;
pub(crate) mod transactions;
pub(crate) mod users;
