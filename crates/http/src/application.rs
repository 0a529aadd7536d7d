//! The console's part of the admin port. The server passes these requests on without reading them.

use std::pin::Pin;

use bytes::Bytes;
use hyper::body::Incoming;

use crate::connections::HttpPeer;

/// The future of the response of an [`Application`].
pub type Responding = Pin<Box<dyn Future<Output = hyper::Response<Bytes>> + Send>>;

/// Answers the requests for `/console` and `/api`, and has a gate of its own. `B` is the body of a
/// request. The simulator has no HTTP connections, and uses another type.
pub type Application<B = Incoming> = Box<dyn Fn(hyper::Request<B>, HttpPeer) -> Responding + Send + Sync>;
