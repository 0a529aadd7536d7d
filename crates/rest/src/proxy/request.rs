//! A request on its way to the shard, and its reply.

use std::time::Duration;

use ailurus_kafka::relay::RelayedUser;
use bytes::Bytes;
use serde_json::Value;

use super::format::EmbeddedFormat;
use super::route::ProxyRoute;

/// Everything that the shard needs to know about a request.
#[derive(Clone)]
pub(super) struct ProxyRequest {
    pub(super) user: RelayedUser,
    pub(super) route: ProxyRoute,
    pub(super) query: String,
    /// The format of the records in the body, or else the one that the client accepts.
    pub(super) format: Option<EmbeddedFormat>,
    /// The URL of the proxy's root as the client sees it, without a slash at its end.
    pub(super) base_url: String,
    /// The positions at which a read continues.
    pub(super) cursor: Option<String>,
    pub(super) body: Bytes,
}

/// The answer of the shard.
pub(super) struct ProxyReply {
    pub(super) status: u16,
    pub(super) body: Bytes,
    /// Set if a read has found no records: the time for which the request may be repeated.
    pub(super) wait: Option<Duration>,
    /// The positions at which the next read continues.
    pub(super) cursor: Option<String>,
}

impl ProxyReply {
    pub(super) fn new(status: u16, body: Bytes) -> Self {
        ProxyReply { status, body, wait: None, cursor: None }
    }

    /// Creates a reply that is small, or no larger than its request.
    pub(super) fn json(value: &Value) -> Self {
        ProxyReply::new(200, value.to_string().into())
    }

    pub(super) fn no_content() -> Self {
        ProxyReply::new(204, Bytes::new())
    }
}
