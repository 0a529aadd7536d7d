//! The metrics of TLS, authentication, authorization and the audit log.

pub(crate) mod acls;
pub(crate) mod audit;
pub(crate) mod certificates;
pub(crate) mod listeners;
pub(crate) mod sasl;
