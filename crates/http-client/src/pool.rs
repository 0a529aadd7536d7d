//! The idle connections that later requests use again.

#![allow(clippy::disallowed_types, reason = "users need `Sync`; only the thread of the requests takes the lock")]

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::Duration;

use tokio::time::{Instant, timeout};

use crate::connection::{HttpConnection, HttpOrigin};

/// Time for which an idle connection is used again. Servers close older ones.
const IDLE_TIME_MAX: Duration = Duration::from_secs(15);

/// Maximum number of idle connections. Each has a file descriptor and buffers.
const IDLE_CONNECTIONS_MAX: usize = 32;

/// Time in which an idle connection must become ready for a request.
const READY_TIME_MAX: Duration = Duration::from_secs(1);

/// A pool of idle connections. Adding the first one starts a task that closes expired ones.
#[derive(Debug, Default)]
pub struct HttpPool(OnceLock<Arc<IdleHttpConnections>>);

/// The connections, each with the time of its last use. The latest is the last.
#[derive(Debug, Default)]
struct IdleHttpConnections(Mutex<Vec<(HttpOrigin, Instant, HttpConnection)>>);

impl HttpPool {
    /// Removes and returns the latest connection to `origin` that is ready for a request.
    pub async fn take(&self, origin: &HttpOrigin) -> Option<HttpConnection> {
        loop {
            let mut connection = {
                let mut idle = self.0.get()?.current();
                let latest = idle.iter().rposition(|(other, ..)| other == origin)?;
                idle.remove(latest).2
            };
            if let Ok(true) = timeout(READY_TIME_MAX, connection.ready()).await {
                return Some(connection);
            }
        }
    }

    /// Keeps a connection whose response was read completely, or closes it if the pool is full.
    pub fn put(&self, origin: HttpOrigin, connection: HttpConnection) {
        let start = || {
            let idle: Arc<IdleHttpConnections> = Arc::default();
            tokio::spawn(close_expired(Arc::downgrade(&idle)));
            idle
        };
        let mut idle = self.0.get_or_init(start).current();
        if idle.len() < IDLE_CONNECTIONS_MAX {
            idle.push((origin, Instant::now(), connection));
        }
    }
}

impl IdleHttpConnections {
    /// Returns the connections after closing those that have expired.
    fn current(&self) -> MutexGuard<'_, Vec<(HttpOrigin, Instant, HttpConnection)>> {
        let mut idle = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        idle.retain(|(_, since, connection)| since.elapsed() < IDLE_TIME_MAX && !connection.is_closed());
        idle
    }
}

async fn close_expired(idle: Weak<IdleHttpConnections>) {
    while idle.upgrade().map(|idle| drop(idle.current())).is_some() {
        tokio::time::sleep(IDLE_TIME_MAX).await;
    }
}
