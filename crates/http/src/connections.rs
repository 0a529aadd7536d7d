//! The open connections of an HTTP port, and the choice of one that must make room.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Weak};

use ailurus_security::http::Credentials;
use tokio::sync::Mutex;
use tokio::task::{AbortHandle, JoinSet};

/// The other end of a connection.
#[derive(Clone)]
pub struct HttpPeer {
    /// The client's address.
    pub address: IpAddr,
    /// Held while credentials are checked. All connections from the address share it.
    pub turn: Arc<Mutex<()>>,
    /// The broker's address to which the client has connected.
    pub(crate) reached: IpAddr,
    /// The client's certificate, once the TLS handshake has verified it.
    pub(crate) certificate: Credentials,
}

impl HttpPeer {
    /// Creates a client at `address` without a certificate, which shares its turn with no other.
    pub fn new(address: IpAddr, reached: IpAddr) -> Self {
        HttpPeer { address, turn: Arc::default(), reached, certificate: Credentials::None }
    }
}

/// The tasks of the open connections. Beyond the limit, a new connection replaces the oldest one of
/// the address that has the most, so that clients that never finish cannot block others.
pub(crate) struct HttpConnections {
    connections_max: usize,
    tasks: JoinSet<()>,
    /// The oldest is first.
    open: Vec<(IpAddr, AbortHandle)>,
    /// The turns that a connection or a check still uses. A check may outlive its connection.
    turns: BTreeMap<IpAddr, Weak<Mutex<()>>>,
}

impl HttpConnections {
    pub(crate) fn new(connections_max: usize) -> Self {
        HttpConnections { connections_max, tasks: JoinSet::new(), open: Vec::new(), turns: BTreeMap::new() }
    }

    /// Runs `serve` for a new connection from `address` to `reached`.
    pub(crate) fn add<F: Future<Output = ()> + Send + 'static>(
        &mut self,
        address: IpAddr,
        reached: IpAddr,
        serve: impl FnOnce(HttpPeer) -> F,
    ) {
        while self.tasks.try_join_next().is_some() {}
        self.open.retain(|(_, task)| !task.is_finished());
        let peer = HttpPeer { turn: self.turn_of(address), ..HttpPeer::new(address, reached) };
        if self.open.len() >= self.connections_max {
            let addresses: Vec<IpAddr> = self.open.iter().map(|(address, _)| *address).collect();
            self.open.remove(to_replace(&addresses)).1.abort();
        }
        self.open.push((address, self.tasks.spawn(serve(peer))));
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

/// Returns the first place of the most frequent address.
fn to_replace(addresses: &[IpAddr]) -> usize {
    let mut counts = BTreeMap::<IpAddr, usize>::new();
    addresses.iter().for_each(|address| *counts.entry(*address).or_default() += 1);
    (0..addresses.len()).rev().max_by_key(|place| counts[&addresses[*place]]).expect("the server is full")
}

#[cfg(test)]
mod tests {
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

    #[test]
    fn the_address_with_the_most_connections_loses_its_oldest() {
        let addresses = |last: &[u8]| last.iter().map(|last| IpAddr::from([10, 0, 0, *last])).collect::<Vec<_>>();
        assert_eq!(to_replace(&addresses(&[1, 2, 3, 2])), 1);
        assert_eq!(to_replace(&addresses(&[1, 2, 3])), 0);
    }
}
