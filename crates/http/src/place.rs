//! The place of one connection among those of its port.
//!
//! The server reports here whether it works for the connection. A full port reads that to choose a
//! connection, and dismisses it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ailurus_base::sync::race;
use tokio::sync::watch;
use tokio::time::Instant;

/// The current phase of a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConnectionActivity {
    /// Whether the server works on a request. Otherwise it waits for the client.
    pub(crate) is_busy: bool,
    /// The beginning of this phase.
    pub(crate) since: Instant,
    /// Whether the client has sent a request.
    pub(crate) has_request: bool,
}

/// The place of one connection. Clones refer to the same place.
#[derive(Clone)]
pub struct ConnectionPlace {
    activity: watch::Sender<ConnectionActivity>,
    is_dismissed: watch::Sender<bool>,
    /// Shared by all places of a port.
    is_wanted: Arc<AtomicBool>,
}

impl ConnectionPlace {
    pub(crate) fn new(is_wanted: Arc<AtomicBool>) -> Self {
        let activity =
            watch::Sender::new(ConnectionActivity { is_busy: false, since: Instant::now(), has_request: false });
        ConnectionPlace { activity, is_dismissed: watch::Sender::new(false), is_wanted }
    }

    /// Runs the `handler` of a request. Returns `None` if the connection is dismissed first. The
    /// server must then answer without waiting, because the connection is about to end.
    pub async fn answer<T>(&self, handler: impl Future<Output = T>) -> Option<T> {
        if *self.is_dismissed.borrow() {
            return None;
        }
        self.begin_phase(true);
        let response = race(handler, self.dismissal()).await;
        self.begin_phase(false);
        response
    }

    /// Notes that the response has further parts, on which the server works.
    pub fn on_stream(&self) {
        self.begin_phase(true);
    }

    /// Returns whether a new connection waits for a place. This one should then end after its
    /// response.
    pub fn is_wanted(&self) -> bool {
        self.is_wanted.load(Ordering::Relaxed)
    }

    pub(crate) fn activity(&self) -> ConnectionActivity {
        *self.activity.borrow()
    }

    pub(crate) fn dismiss(&self) {
        self.is_dismissed.send_replace(true);
    }

    /// Runs `connection` until it ends or is dismissed. After a dismissal it is polled once more,
    /// so that it can write its last response.
    pub(crate) async fn hold(self, connection: impl Future<Output = ()>) {
        let end = async {
            self.dismissal().await;
            tokio::task::yield_now().await;
        };
        race(connection, end).await;
    }

    async fn dismissal(&self) {
        let mut receiver = self.is_dismissed.subscribe();
        receiver.wait_for(|is_dismissed| *is_dismissed).await.map(drop).expect("this place has a sender");
    }

    fn begin_phase(&self, is_busy: bool) {
        self.activity.send_replace(ConnectionActivity { is_busy, since: Instant::now(), has_request: true });
    }
}
