//! A way to the brokers that needs no sockets, for a client inside a broker.

use ailurus_rt::{BorrowingFuture, LocalBoxFuture};
use bytes::Bytes;

/// Carries requests to brokers in place of connections.
pub trait RequestTransport {
    /// Sends a request to a node, or with `None` to any broker, and returns the response. Neither
    /// has the length of its frame in front. An error is the reason, for users.
    fn exchange(&self, node: Option<i32>, request: Bytes) -> BorrowingFuture<'_, Result<Bytes, String>>;
}

impl<F: Fn(Option<i32>, Bytes) -> LocalBoxFuture<Result<Bytes, String>>> RequestTransport for F {
    fn exchange(&self, node: Option<i32>, request: Bytes) -> BorrowingFuture<'_, Result<Bytes, String>> {
        self(node, request)
    }
}
