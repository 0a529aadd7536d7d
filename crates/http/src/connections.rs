//! The open connections of an HTTP port, and the choice of one that must make room.
//!
//! At a full port, a new connection waits for a place, and later ones wait in the kernel's queue.
//! A burst of complete requests is therefore answered in its order. So that slow clients cannot
//! block others, a connection is dismissed once it has kept the server waiting for [`PATIENCE`].
//! If the queue is long or stuck, [`STUCK_PATIENCE`] applies. Requests in progress are dismissed
//! only if it is stuck.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use ailurus_security::http::Credentials;
use tokio::sync::Mutex;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, timeout};

use crate::place::{ConnectionActivity, ConnectionPlace};

/// The time that a client has for its next step at a full port. The queue is stuck if no connection
/// ends after a request for this long.
const PATIENCE: Duration = Duration::from_secs(1);
/// The time that a client has for its next step while the queue is long or stuck. A port with 32
/// places then accepts 640 waiting connections in a second.
const STUCK_PATIENCE: Duration = Duration::from_millis(50);
/// The queue is long if it has not been empty for this time.
const QUEUE_TIME_MAX: Duration = Duration::from_secs(5);
/// The pause between two searches for a connection that must make room.
const SEARCH_PAUSE: Duration = Duration::from_millis(10);

/// The other end of a connection.
#[derive(Clone)]
pub struct HttpPeer {
    /// The client's address.
    pub address: IpAddr,
    /// Held while credentials are checked. All connections from the address share it.
    pub turn: Arc<Mutex<()>>,
    /// The connection's place at its port.
    pub place: ConnectionPlace,
    /// The broker's address to which the client has connected.
    pub(crate) reached: IpAddr,
    /// The client's certificate, once the TLS handshake has verified it.
    pub(crate) certificate: Credentials,
}

impl HttpPeer {
    /// Creates a client at `address` without a certificate, which shares its turn with no other.
    pub fn new(address: IpAddr, reached: IpAddr) -> Self {
        let place = ConnectionPlace::new(Arc::default());
        HttpPeer { address, turn: Arc::default(), place, reached, certificate: Credentials::None }
    }
}

/// The tasks of the open connections.
pub(crate) struct HttpConnections {
    connections_max: usize,
    tasks: JoinSet<()>,
    open: Vec<(IpAddr, ConnectionPlace, AbortHandle)>,
    /// The turns that a connection or a check still uses. A check may outlive its connection.
    turns: BTreeMap<IpAddr, Weak<Mutex<()>>>,
    /// Set from the first wait for a place until the kernel's queue is empty.
    queue: Option<QueueProgress>,
    /// Whether a new connection waits for a place.
    is_place_wanted: Arc<AtomicBool>,
}

/// The progress of the connections that wait for a place.
#[derive(Clone, Copy)]
struct QueueProgress {
    began_at: Instant,
    /// The latest time at which a connection has ended after a request, or else `began_at`.
    moved_at: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum QueueState {
    Moving,
    Long,
    Stuck,
}

impl QueueProgress {
    fn state(self, now: Instant) -> QueueState {
        if now - self.moved_at >= PATIENCE {
            QueueState::Stuck
        } else if now - self.began_at >= QUEUE_TIME_MAX {
            QueueState::Long
        } else {
            QueueState::Moving
        }
    }
}

impl HttpConnections {
    pub(crate) fn new(connections_max: usize) -> Self {
        let (tasks, open, turns, is_place_wanted) = Default::default();
        HttpConnections { connections_max, tasks, open, turns, queue: None, is_place_wanted }
    }

    /// Waits for a place, and starts `serve` for a new connection from `address` to `reached`.
    pub(crate) async fn add<F: Future<Output = ()> + Send + 'static>(
        &mut self,
        address: IpAddr,
        reached: IpAddr,
        serve: impl FnOnce(HttpPeer) -> F,
    ) {
        self.make_room().await;
        let (turn, place) = (self.turn_of(address), ConnectionPlace::new(self.is_place_wanted.clone()));
        let peer = HttpPeer { address, turn, place: place.clone(), reached, certificate: Credentials::None };
        let task = self.tasks.spawn(place.clone().hold(serve(peer)));
        self.open.push((address, place, task));
    }

    /// Notes that no connection waits in the kernel's queue.
    pub(crate) fn on_empty_queue(&mut self) {
        self.queue = None;
    }

    async fn make_room(&mut self) {
        loop {
            // The pause lets the connections read all that has arrived until `now`.
            let now = Instant::now();
            if self.open.len() >= self.connections_max {
                tokio::task::yield_now().await;
            }
            self.forget_ended(now);
            if self.open.len() < self.connections_max {
                break;
            }
            self.is_place_wanted.store(true, Ordering::Relaxed);
            let queue = *self.queue.get_or_insert(QueueProgress { began_at: now, moved_at: now });
            let open: Vec<_> = self.open.iter().map(|(address, place, _)| (*address, place.activity())).collect();
            match to_dismiss(&open, queue.state(now), now) {
                Some(index) => self.open.remove(index).1.dismiss(),
                None => drop(timeout(SEARCH_PAUSE, self.tasks.join_next()).await),
            }
        }
        self.is_place_wanted.store(false, Ordering::Relaxed);
    }

    fn forget_ended(&mut self, now: Instant) {
        while self.tasks.try_join_next().is_some() {}
        let ended = self.open.extract_if(.., |(.., task)| task.is_finished());
        let answered = ended.filter(|(_, place, _)| place.activity().has_request).count();
        if let Some(queue) = self.queue.as_mut().filter(|_| answered > 0) {
            queue.moved_at = now;
        }
    }

    fn turn_of(&mut self, address: IpAddr) -> Arc<Mutex<()>> {
        self.turns.retain(|_, turn| turn.strong_count() > 0);
        let turn = self.turns.get(&address).and_then(Weak::upgrade).unwrap_or_default();
        self.turns.insert(address, Arc::downgrade(&turn));
        turn
    }

    /// Waits until all connections have ended.
    pub(crate) async fn ended(mut self) {
        while self.tasks.join_next().await.is_some() {}
    }
}

/// Returns the index of the connection that must make room, if its time is up. It is the oldest of
/// the address that has the most. Busy ones are spared unless they hold most of a stuck port.
fn to_dismiss(open: &[(IpAddr, ConnectionActivity)], queue: QueueState, now: Instant) -> Option<usize> {
    let spares_busy = queue != QueueState::Stuck || 2 * open.iter().filter(|(_, it)| it.is_busy).count() <= open.len();
    let candidates = || open.iter().enumerate().filter(|(_, (_, it))| !(spares_busy && it.is_busy));
    let mut counts = BTreeMap::<IpAddr, usize>::new();
    candidates().for_each(|(_, (address, _))| *counts.entry(*address).or_default() += 1);
    let (index, (_, chosen)) = candidates().rev().max_by_key(|(_, (address, it))| (counts[address], now - it.since))?;
    (now - chosen.since >= if queue == QueueState::Moving { PATIENCE } else { STUCK_PATIENCE }).then_some(index)
}

#[cfg(test)]
mod tests {
    use super::QueueState::{Long, Moving, Stuck};
    use super::*;

    #[test]
    fn a_reconnect_does_not_evade_the_check_that_is_running() {
        let (mut connections, [first, second]) =
            (HttpConnections::new(2), [1, 2].map(|last| IpAddr::from([10, 0, 0, last])));
        let check = connections.turn_of(first).try_lock_owned().unwrap();
        assert!(connections.turn_of(first).try_lock().is_err());
        drop(check);
        assert!(connections.turn_of(second).try_lock().is_ok());
        assert_eq!(connections.turns.len(), 1);
    }

    /// Each connection has the last byte of its address, whether it is busy, and its age in ms.
    fn dismissed(connections: &[(u8, bool, u64)], queue: QueueState) -> Option<usize> {
        let now = Instant::now() + Duration::from_secs(60);
        let open = connections.iter().map(|&(last, is_busy, age_ms)| {
            (
                IpAddr::from([10, 0, 0, last]),
                ConnectionActivity { is_busy, since: now - Duration::from_millis(age_ms), has_request: is_busy },
            )
        });
        to_dismiss(&open.collect::<Vec<_>>(), queue, now)
    }

    #[test]
    fn the_address_with_the_most_connections_loses_its_oldest() {
        assert_eq!(dismissed(&[1, 2, 3, 2].map(|last| (last, false, 1000)), Moving), Some(1));
        assert_eq!(dismissed(&[1, 2, 3].map(|last| (last, false, 1000)), Moving), Some(0));
        assert_eq!(dismissed(&[(1, false, 1000), (1, false, 2000)], Moving), Some(1));
    }

    #[test]
    fn a_client_has_less_time_while_the_queue_is_stuck() {
        assert_eq!([Moving, Long, Stuck].map(|queue| dismissed(&[(1, false, 999)], queue)), [None, Some(0), Some(0)]);
        assert_eq!(dismissed(&[(1, false, 49)], Stuck), None);
    }

    #[test]
    fn a_request_in_progress_is_dismissed_only_if_such_requests_block_the_port() {
        let (busy, new) = ((1, true, 9000), (1, false, 0));
        assert_eq!([Moving, Long, Stuck].map(|queue| dismissed(&[busy, busy, new], queue)), [None, None, Some(0)]);
        assert_eq!(dismissed(&[busy, new], Stuck), None);
    }
}
