//! The HTTP client: `connector` sends requests, `progress` limits their silence, and `trust` checks
//! the certificates of servers.

pub(crate) mod connector;
mod progress;
mod trust;
