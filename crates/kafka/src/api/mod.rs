//! The handlers of the APIs that carry records or concern a connection, one module for each family.
//!
//! A handler translates: it decides from the request's version what the client means, asks the
//! crates below, and builds the response. No handler knows connections or other handlers' requests.
//!
//! - `produce`, [`fetch`] and [`share`] carry records.
//! - `api_versions`, `sasl` and `telemetry` concern the client itself.
//! - [`services`] passes private requests to the services of the broker.

pub(crate) mod api_versions;
pub mod fetch;
pub(crate) mod produce;
pub(crate) mod sasl;
pub mod services;
pub mod share;
pub(crate) mod telemetry;
