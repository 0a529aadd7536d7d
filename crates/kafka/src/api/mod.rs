//! The handlers of the Kafka APIs, one module for each family of APIs.
//!
//! A handler translates: it decides from the request's version what the client means, asks the
//! crates below, and builds the response. No handler knows connections or other handlers' requests.
//!
//! - [`produce`], [`fetch`] and [`share`] carry records; [`logs`] inspects and shortens logs.
//! - [`coordinator`] serves groups and transactions.
//! - [`cluster`] reads and changes the metadata; [`security`] has users, ACLs and quotas.
//! - [`api_versions`] and [`telemetry`] concern the client itself.
//! - [`services`] passes all other requests to the services of the broker.

pub(crate) mod api_versions;
pub(crate) mod cluster;
pub(crate) mod coordinator;
pub(crate) mod fetch;
pub(crate) mod logs;
pub(crate) mod produce;
pub(crate) mod security;
pub(crate) mod services;
pub(crate) mod share;
pub(crate) mod telemetry;
