//! The numbers of one listener, which the admin thread reads for its metrics.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The classes of statuses by which requests are counted.
pub const STATUS_CLASSES: [&str; 3] = ["2xx", "4xx", "5xx"];

/// The requests and connections of a listener.
#[derive(Debug, Default)]
pub struct ListenerCounts {
    requests: [AtomicU64; STATUS_CLASSES.len()],
    request_micros: AtomicU64,
    connections: AtomicU64,
}

impl ListenerCounts {
    /// Returns the number of answered requests for each of [`STATUS_CLASSES`].
    pub fn requests(&self) -> [u64; STATUS_CLASSES.len()] {
        self.requests.each_ref().map(|count| count.load(Ordering::Relaxed))
    }

    /// Returns the total time from the heads of the requests to the heads of their responses.
    pub fn request_time(&self) -> Duration {
        Duration::from_micros(self.request_micros.load(Ordering::Relaxed))
    }

    /// Returns the number of open connections.
    pub fn connections(&self) -> u64 {
        self.connections.load(Ordering::Relaxed)
    }

    pub(super) fn on_response(&self, status: u16, time: Duration) {
        self.requests[usize::from(status >= 400) + usize::from(status >= 500)].fetch_add(1, Ordering::Relaxed);
        self.request_micros.fetch_add(time.as_micros() as u64, Ordering::Relaxed);
    }

    pub(super) fn on_connection(self: &Arc<Self>) -> CountedHttpConnection {
        self.connections.fetch_add(1, Ordering::Relaxed);
        CountedHttpConnection(self.clone())
    }
}

/// Counts as an open connection until it is dropped.
pub(super) struct CountedHttpConnection(Arc<ListenerCounts>);

impl Drop for CountedHttpConnection {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::Relaxed);
    }
}
