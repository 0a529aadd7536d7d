//! The way to a schema registry.

use ailurus_client::{Client, RegistryResponse};
use ailurus_rt::BorrowingFuture;
use bytes::Bytes;

use crate::failure::RegistryFailure;

/// Carries the requests of the REST API to a registry.
pub trait RegistryTransport {
    /// Sends a request, and returns the response with any status. `target` is the path with its
    /// query, percent-encoded. `body` is JSON, or empty.
    fn call<'a>(
        &'a self,
        method: &'static str,
        target: &'a str,
        body: Bytes,
    ) -> BorrowingFuture<'a, Result<RegistryResponse, RegistryFailure>>;
}

/// The registry of the brokers, which a client reaches with its own credentials.
pub(crate) struct RegistryOfBrokers(pub(crate) Client);

impl RegistryTransport for RegistryOfBrokers {
    fn call<'a>(
        &'a self,
        method: &'static str,
        target: &'a str,
        body: Bytes,
    ) -> BorrowingFuture<'a, Result<RegistryResponse, RegistryFailure>> {
        Box::pin(async move { Ok(self.0.call_registry(method, target, body).await?) })
    }
}
