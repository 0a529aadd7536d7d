//! The open connections of the admin server, and the choice of one that must make room.

use std::net::IpAddr;
use std::sync::Arc;

use tokio::sync::Mutex;
use tokio::task::{AbortHandle, JoinSet};

/// The maximum number of connections. A request takes milliseconds, and few programs use this port.
/// A new connection replaces the oldest one of the address that has the most, so that clients that
/// never finish their requests cannot block others.
pub(crate) const CONNECTIONS_MAX: usize = 32;

/// The other end of a connection.
#[derive(Clone)]
pub(crate) struct Peer {
    pub(crate) address: IpAddr,
    /// Held while credentials are checked. All connections from the address share it.
    pub(crate) turn: Arc<Mutex<()>>,
}

#[derive(Default)]
pub(crate) struct Connections {
    tasks: JoinSet<()>,
    /// The oldest is first.
    open: Vec<(Peer, AbortHandle)>,
}

impl Connections {
    /// Runs `serve` for a new connection from `address`.
    pub(crate) fn add<F: Future<Output = ()> + Send + 'static>(
        &mut self,
        address: IpAddr,
        serve: impl FnOnce(Peer) -> F,
    ) {
        while self.tasks.try_join_next().is_some() {}
        self.open.retain(|(_, task)| !task.is_finished());
        let known = self.open.iter().map(|(peer, _)| peer).find(|peer| peer.address == address);
        let peer = known.cloned().unwrap_or_else(|| Peer { address, turn: Arc::default() });
        if self.open.len() >= CONNECTIONS_MAX {
            let addresses: Vec<IpAddr> = self.open.iter().map(|(peer, _)| peer.address).collect();
            self.open.remove(to_replace(&addresses)).1.abort();
        }
        self.open.push((peer.clone(), self.tasks.spawn(serve(peer))));
    }

    pub(crate) async fn ended(mut self) {
        while self.tasks.join_next().await.is_some() {}
    }
}

/// Returns the first place of the most frequent address.
fn to_replace(addresses: &[IpAddr]) -> usize {
    let frequency = |place: &usize| addresses.iter().filter(|other| **other == addresses[*place]).count();
    (0..addresses.len()).rev().max_by_key(frequency).expect("the server is full")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_with_the_most_connections_loses_its_oldest() {
        let addresses = |last: &[u8]| last.iter().map(|last| IpAddr::from([10, 0, 0, *last])).collect::<Vec<_>>();
        assert_eq!(to_replace(&addresses(&[1, 2, 3, 2])), 1);
        assert_eq!(to_replace(&addresses(&[1, 2, 3])), 0);
    }
}
