//! Connects the hosts of a broker with those of other brokers, over `rpc`.
//!
//! A shard answers on the connection on which a message has arrived, so two shards usually share
//! one connection. A message that arrives on the wrong shard is passed to the other shards.

use std::cell::RefCell;
use std::rc::{Rc, Weak};
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_model::{FormatLevel, NodeId, ShardId};
use ailurus_rpc::{CallError, Channel, Connection, Content, Peer, Received, Rpc};
use ailurus_rt::{self as rt, Lane, LocalBoxFuture, Sharded};

use super::bundles::BundleNetwork;
use super::network::{ReplicaNetwork, ShardAddress};
use super::pulses::BundledPulse;
use crate::format::fields::{FieldReader, Malformed};
use crate::format::pieces::PieceResponse;
use crate::host::ReplicaHost;

/// Time limit for a request for one piece. A connection that fails ends the request much earlier.
const CALL_TIME_MAX: Duration = Duration::from_secs(30);

/// The time for which a message waits for a connection. Followers do not talk to each other, so a
/// request for votes is often the first message. Its loss would cost another election timeout.
const CONNECT_WAIT_MAX: Duration = Duration::from_millis(250);

/// For this time after a message has begun to wait, further ones without a connection are dropped
/// at once. Otherwise the memos for a broker that is down would pile up.
const CONNECT_WAIT_INTERVAL: Duration = Duration::from_secs(1);

/// The [`ReplicaNetwork`] of one shard of a broker.
pub struct RpcNetwork {
    rpc: Rc<Rpc>,
    /// The connection that is used for each endpoint, until it ends. Memos keep their order so
    /// long.
    connections: RefCell<HashMap<ShardAddress, Rc<Connection>>>,
    /// For each of `connections`, the task that tells `host` when the other broker's process ends.
    watchers: RefCell<HashMap<ShardAddress, rt::Task<()>>>,
    host: RefCell<Weak<ReplicaHost>>,
    /// The time from which a message for each endpoint may wait for a connection again.
    next_waits: RefCell<HashMap<ShardAddress, rt::Instant>>,
}

impl RpcNetwork {
    /// Creates the network of this shard. It receives nothing before [`RpcNetwork::deliver_to`].
    pub fn new(rpc: Rc<Rpc>) -> Rc<RpcNetwork> {
        let (connections, watchers, host, next_waits) = Default::default();
        Rc::new(RpcNetwork { rpc, connections, watchers, host, next_waits })
    }

    /// Gives the messages and requests that arrive on this shard to `hosts`. The connections of all
    /// shards must be closed before `hosts` is stopped.
    pub fn deliver_to(self: &Rc<Self>, hosts: Sharded<ReplicaHost>) {
        let (this, host) = (self.clone(), hosts.local());
        self.host.replace(Rc::downgrade(&host));
        host.links().use_bundles(Rc::new(RpcBundles { network: self.clone(), hosts }));
        self.rpc.on_messages(Channel::Pulses, move |connection, bundle| {
            if let Some(broker) = connection.remote().broker.node
                && let Err(error) = split_bundle(hosts, broker, &bundle)
            {
                hosts.local().note_malformed(broker, error);
            }
        });
        self.rpc.on_messages(Channel::Raft, move |connection, message| {
            let Some(node) = connection.remote().broker.node else { return };
            let from = ShardAddress { node, shard: connection.remote().shard };
            this.connection_or(from, || Some(connection.clone()));
            if !host.receive(from, &message) {
                pass_on(hosts, from, &message);
            }
        });
        self.rpc.on_requests(Channel::CatchUp, move |_, request, _| Box::pin(serve(hosts, request)));
    }

    /// Returns the connection that is used for `to`. If there is none, `other` takes its place.
    fn connection_or(
        &self,
        to: ShardAddress,
        other: impl FnOnce() -> Option<Rc<Connection>>,
    ) -> Option<Rc<Connection>> {
        let mut connections = self.connections.borrow_mut();
        if connections.get(&to).is_none_or(|connection| connection.is_ended()) {
            let connection = other()?;
            self.watch(to, connection.clone());
            connections.insert(to, connection);
        }
        connections.get(&to).cloned()
    }

    fn watch(&self, to: ShardAddress, connection: Rc<Connection>) {
        let (rpc, host) = (self.rpc.clone(), self.host.borrow().clone());
        let watch = async move {
            if rpc.ends_with_process(&connection).await
                && let Some(host) = host.upgrade()
            {
                host.on_broker_ended(to.node);
            }
        };
        self.watchers.borrow_mut().insert(to, rt::spawn(rt::TaskClass::Raft, watch));
    }

    /// Returns an open connection to the shard, or else to shard 0 of its broker, which may have
    /// started again with fewer shards.
    fn connection(&self, to: ShardAddress) -> Option<Rc<Connection>> {
        let open =
            |shard| self.connection_or(ShardAddress { shard, ..to }, || self.rpc.peer(to.node, shard).connection());
        open(to.shard).or_else(|| open(ShardId(0)))
    }

    /// Returns the peer for whose connection a message may wait now. Every broker has a shard 0.
    fn begin_wait(&self, to: ShardAddress) -> Option<Rc<Peer>> {
        let (mut next_waits, now) = (self.next_waits.borrow_mut(), rt::now());
        if next_waits.get(&to).is_some_and(|next| now < *next) {
            return None;
        }
        next_waits.insert(to, now + CONNECT_WAIT_INTERVAL);
        Some(self.rpc.peer(to.node, ShardId(0)))
    }
}

impl ReplicaNetwork for RpcNetwork {
    fn send(&self, to: ShardAddress, message: Content) -> LocalBoxFuture<()> {
        let mut connection = self.connection(to);
        let opening = if connection.is_none() { self.begin_wait(to) } else { None };
        Box::pin(async move {
            if let Some(peer) = opening {
                connection = rt::timeout(CONNECT_WAIT_MAX, peer.until_connected()).await.ok();
            }
            if let Some(connection) = connection {
                // Raft repeats what is lost.
                let _ = connection.send_or_wait(Channel::Raft, message).await;
            }
        })
    }

    fn call(
        &self,
        to: ShardAddress,
        request: Content,
        response_bytes_max: u32,
    ) -> LocalBoxFuture<Result<Received, CallError>> {
        let connection = self.connection(to);
        Box::pin(async move {
            let connection = connection.ok_or_else(|| CallError::Unconnected("it is being opened".to_owned()))?;
            let response = rt::timeout(CALL_TIME_MAX, connection.call(Channel::CatchUp, request, response_bytes_max));
            response.await.unwrap_or_else(|_| Err(CallError::Unanswered("the time limit has passed".to_owned())))
        })
    }
}

/// The [`BundleNetwork`] of one shard of a broker.
struct RpcBundles {
    network: Rc<RpcNetwork>,
    hosts: Sharded<ReplicaHost>,
}

impl BundleNetwork for RpcBundles {
    /// Requires an open connection to `to`, because its end shows the end of the other process.
    fn accepts(&self, to: ShardAddress) -> bool {
        let is_usable = |it: &Rc<Connection>| !it.is_ended() && it.supports(FormatLevel::THIRD);
        rt::shard_count() > 1 && self.network.connections.borrow().get(&to).is_some_and(is_usable)
    }

    fn gather(&self, pulses: Vec<(NodeId, BundledPulse)>) {
        self.hosts.post(ShardId(0), Lane::Raft, move |host| host.links().gather(pulses));
    }

    fn send(&self, to: NodeId, bundle: Content) {
        let connection = self.network.connection(ShardAddress { node: to, shard: ShardId(0) });
        if let Some(connection) = connection.filter(|it| it.supports(FormatLevel::THIRD)) {
            // Pulses that are missed return to their links.
            let _ = connection.send(Channel::Pulses, bundle);
        }
    }
}

/// Gives each shard its pulses of a bundle. A shard that is overloaded loses them.
fn split_bundle(hosts: Sharded<ReplicaHost>, broker: NodeId, bundle: &Received) -> Result<(), Malformed> {
    let (mut reader, arrived_at) = (FieldReader::new(bundle), rt::now());
    let mut by_shard = vec![Vec::new(); rt::shard_count().into()];
    while !reader.is_empty() {
        let bundled = BundledPulse::read(&mut reader)?;
        // This broker may have started again with fewer shards.
        if let Some(pulses) = by_shard.get_mut(usize::from(bundled.pulse.shard.0)) {
            pulses.push(bundled);
        }
    }
    for (shard, pulses) in (0..).map(ShardId).zip(by_shard).filter(|(_, pulses)| !pulses.is_empty()) {
        hosts.post(shard, Lane::Raft, move |host| host.links().on_bundle(broker, pulses, arrived_at));
    }
    Ok(())
}

fn other_shards() -> impl Iterator<Item = ShardId> {
    (0..rt::shard_count()).map(ShardId).filter(|shard| *shard != rt::this_shard())
}

/// Gives a message to all other shards. A shard that is overloaded loses it.
fn pass_on(hosts: Sharded<ReplicaHost>, from: ShardAddress, message: &Received) {
    for shard in other_shards() {
        let message = message.clone();
        let _ = hosts.try_on(shard, Lane::Raft, move |host| host.receive(from, &message));
    }
}

/// Answers a request on the shard that has its replica.
async fn serve(hosts: Sharded<ReplicaHost>, request: Received) -> Content {
    if let Some(response) = hosts.local().serve(&request).await {
        return response;
    }
    for shard in other_shards() {
        let request = request.clone();
        if let Some(response) = hosts.on_async(shard, Lane::Admin, async move |host| host.serve(&request).await).await {
            return response;
        }
    }
    PieceResponse::Unavailable("the replica is not open".to_owned()).encode()
}
