//! The connections of one shard with all other brokers.

use std::cell::RefCell;
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_model::{FormatLevel, NodeId, ShardId};
use ailurus_rt::{self as rt, LocalBoxFuture};

use crate::channel::Channel;
use crate::config::RpcConfig;
use crate::connection::{CloseReason, Connection, Opened};
use crate::core::{Core, PeerAddress, RemoteBroker};
use crate::peer::{Destination, Peer};
use crate::protocol::admission::check_level;
use crate::protocol::frame::{Content, Received};
use crate::protocol::hello::PeerIdentity;
use crate::stats::RpcStats;

/// The connections of one shard with all other brokers.
pub struct Rpc {
    pub(crate) core: Rc<Core>,
    peers: RefCell<HashMap<(NodeId, ShardId), Rc<Peer>>>,
}

impl Rpc {
    /// Creates the part of one shard. Must be called on that shard.
    pub fn new(config: RpcConfig, identity: PeerIdentity) -> Rpc {
        Rpc { core: Core::new(config, identity), peers: RefCell::default() }
    }

    /// Sets the function that takes the messages of a channel. It receives the connection, on which
    /// it may respond. It runs between two messages, so it must be short.
    ///
    /// The content is part of a received frame. To keep a small part of it for long, copy it.
    pub fn on_messages(&self, channel: Channel, handler: impl Fn(&Rc<Connection>, Received) + 'static) {
        self.core.handlers.set_messages(channel, Rc::new(handler));
    }

    /// Sets the function that serves the requests of a channel. Its last argument is the largest
    /// response that the caller accepts, in bytes. The future is dropped if the caller cancels the
    /// request or the connection ends.
    pub fn on_requests(
        &self,
        channel: Channel,
        handler: impl Fn(&Rc<Connection>, Received, u32) -> LocalBoxFuture<Content> + 'static,
    ) {
        self.core.handlers.set_requests(channel, Rc::new(handler));
    }

    /// Sets what this shard knows of another broker. Connections to an earlier data directory of
    /// this broker end.
    pub fn set_broker(&self, node: NodeId, broker: RemoteBroker) {
        let registration = broker.registration;
        self.core.brokers.borrow_mut().insert(node, broker);
        let Some(new) = registration else { return };
        self.core.end_where(CloseReason::Here, |connection| {
            let PeerIdentity { node: theirs, registration: old, .. } = connection.remote().broker;
            theirs == Some(node) && old.directory != new.directory && old.revision < new.revision
        });
    }

    /// Forgets a broker that has left the cluster, and closes the connections to it.
    pub fn remove_broker(&self, node: NodeId) {
        self.core.brokers.borrow_mut().remove(&node);
        // A peer that is still in use stays. If the broker is added again, two peers for the same
        // shard would replace each other's connection all the time.
        let is_unused = |(of, _): &(NodeId, ShardId), peer: &mut Rc<Peer>| *of == node && Rc::strong_count(peer) == 1;
        let dropped: Vec<Rc<Peer>> = self.peers.borrow_mut().extract_if(is_unused).map(|(_, peer)| peer).collect();
        drop(dropped);
        self.core.end_where(CloseReason::Here, |connection| {
            connection.remote().broker.node == Some(node) && connection.opened() == Opened::Here
        });
    }

    /// Sets what this broker says about itself, for example when it has joined a cluster. All
    /// connections are closed. They are opened again with the new identity when they are used.
    pub fn set_identity(&self, identity: PeerIdentity) {
        self.core.identity.replace(identity);
        self.core.end_where(CloseReason::Here, |_| true);
    }

    /// Sets the format level of the cluster. Brokers that do not support it lose their connections,
    /// and get no new ones.
    pub fn set_level(&self, level: FormatLevel) {
        self.core.level.set(level);
        self.core.end_where(CloseReason::Here, |it| check_level(&it.remote().broker, it.level_max(), level).is_err());
    }

    /// Returns a shard of another broker. The first call begins to open the connection.
    ///
    /// The peer is reached at the address of [`Rpc::set_broker`] at the time of each attempt.
    pub fn peer(&self, node: NodeId, shard: ShardId) -> Rc<Peer> {
        let mut peers = self.peers.borrow_mut();
        let new = || Rc::new(Peer::new(self.core.clone(), Destination::Broker(node), shard));
        peers.entry((node, shard)).or_insert_with(new).clone()
    }

    /// Returns shard 0 of the broker at an address, whatever the id of this broker is. Used to join
    /// a cluster.
    pub fn peer_at(&self, address: PeerAddress) -> Peer {
        Peer::new(self.core.clone(), Destination::Address(address), ShardId(0))
    }

    /// Waits until `connection` ends, and returns whether the process of the other broker has
    /// ended: its machine has closed or reset the connection, and then refuses a new one. The end
    /// of a connection alone does not show this.
    pub async fn ends_with_process(&self, connection: &Connection) -> bool {
        let is_cut = matches!(connection.until_ended().await, CloseReason::Closed | CloseReason::Lost(_));
        let Some(node) = connection.remote().broker.node.filter(|_| is_cut) else { return false };
        // The port of a process that ends may stay open a little longer than its connections.
        rt::timeout(self.core.config.opening_max, self.peer(node, ShardId(0)).until_refused()).await.is_ok()
    }

    /// Checks the idle connections with a broker that may have failed. Otherwise the next message
    /// on such a connection would be lost, even long after the broker has returned.
    pub fn probe(&self, node: NodeId) {
        self.core.probe(node);
    }

    /// Returns the metrics of this shard.
    pub fn stats(&self) -> &RpcStats {
        &self.core.stats
    }

    /// Returns the number of open connections, in both directions.
    pub fn connection_count(&self) -> usize {
        self.core.open_count()
    }

    /// Closes all connections and waits until no function of the layers above runs. No connection
    /// is opened or accepted afterwards.
    pub async fn close(&self) {
        let peers = self.peers.take();
        drop(peers);
        self.core.end_where(CloseReason::Here, |_| true);
        self.core.handlers.tasks.close().await;
        self.core.handlers.clear();
    }
}
