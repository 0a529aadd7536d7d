//! The console's part of the port. The server passes these requests on without reading them.

use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use hyper::body::Incoming;
use tokio::sync::Mutex;

/// The other end of a request's connection.
#[derive(Clone)]
pub struct Visitor {
    /// The client's address.
    pub address: IpAddr,
    /// To be held while credentials are checked. All connections from the address share it.
    pub turn: Arc<Mutex<()>>,
}

/// The future of the response of an [`Application`].
pub type Responding = Pin<Box<dyn Future<Output = hyper::Response<Bytes>> + Send>>;

/// Answers the requests for `/console` and `/api`, and decides by itself whom it admits. `B` is
/// the body of a request. The simulator has no HTTP connections, and uses another type.
pub type Application<B = Incoming> = Box<dyn Fn(hyper::Request<B>, Visitor) -> Responding + Send + Sync>;

/// Returns whether requests for `path` belong to the [`Application`].
pub(crate) fn owns(path: &str) -> bool {
    matches!(path.split('/').nth(1), Some("console" | "api"))
}
