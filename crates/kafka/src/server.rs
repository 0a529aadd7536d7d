//! The Kafka server: starts and stops its listeners and its parts on all shards.

use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Lane, Listener, Sharded};
use ailurus_service::ServiceList;

use crate::connection;
use crate::connection::sweeper;
pub use crate::dispatch::ControlHandlers;
use crate::listener::{BoundListener, ClientListener};
use crate::routing::nodes::Nodes;
use crate::sasl::{self, Download};
pub use crate::shard::KafkaParts;
use crate::shard::KafkaShard;
use crate::throttling::accounts::Accounts;

/// The Kafka server of the broker, on all shards.
pub struct KafkaServer {
    shards: Sharded<KafkaShard>,
    nodes: Arc<Nodes>,
    local_addrs: Vec<SocketAddr>,
}

impl KafkaServer {
    /// Starts the server. Must be called on shard 0.
    ///
    /// With `is_direct`, each shard is a node with its own socket in each listener, and its
    /// connections stay on it. Otherwise connections are spread over the shards.
    ///
    /// # Panics
    /// If a listener lacks the socket or the address of a node, or the certificates for its TLS.
    pub fn start(
        cluster: Sharded<ClusterShard>,
        parts: KafkaParts,
        control: ControlHandlers,
        services: ServiceList,
        bound: Vec<BoundListener>,
        is_direct: bool,
    ) -> rt::LocalBoxFuture<KafkaServer> {
        Box::pin(async move {
            let (mut listeners, mut sockets, mut endpoints) = (Vec::new(), Vec::new(), Vec::new());
            for (index, BoundListener { listener, sockets: own, advertised }) in bound.into_iter().enumerate() {
                assert_eq!((listener.index, own.len()), (index, advertised.len()), "clients connect to every node");
                assert_eq!(listener.protocol.has_tls(), listener.tls.is_some(), "TLS needs certificates");
                listeners.push(Arc::new(listener));
                sockets.push(own);
                endpoints.push(advertised);
            }
            let nodes = Arc::new(Nodes::new(cluster.local().node(), is_direct, endpoints));
            let shards = start_shards(cluster, parts, control, services, nodes.clone(), listeners.clone()).await;
            sasl::startup::start(&shards.local()).await;
            let local_addrs = sockets.iter().map(|sockets| sockets[0].local_addr()).collect();
            for (listener, sockets) in listeners.into_iter().zip(sockets) {
                for (shard, socket) in (0..).map(ShardId).zip(sockets) {
                    let listener = listener.clone();
                    shards.on(shard, Lane::Kafka, move |shard: &Rc<KafkaShard>| accept(shard, listener, socket)).await;
                }
            }
            KafkaServer { shards, nodes, local_addrs }
        })
    }

    /// Starts to load the public keys for bearer tokens. Until then, OAUTHBEARER accepts no client.
    /// Must be called once, on shard 0.
    pub fn load_token_keys(&self, download: Download) {
        sasl::refresh::start(&self.shards.local(), download);
    }

    /// Returns the address of each listener's first socket.
    pub fn local_addrs(&self) -> &[SocketAddr] {
        &self.local_addrs
    }

    /// Returns the nodes that responses to clients contain.
    pub fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    /// Returns the parts of the server on all shards. Metrics are read from them.
    pub fn shards(&self) -> Sharded<KafkaShard> {
        self.shards
    }

    /// Stops accepting connections, closes all open ones and waits until they have ended, for at
    /// most `patience`. Then waits as long again, at most, for fetches between shards to end.
    /// Afterwards the server makes no more calls to its [`KafkaParts`] and to the services.
    pub fn close(&self, patience: Duration) -> rt::BorrowingFuture<'_, ()> {
        Box::pin(async move {
            let stop_accepting = |shard: Rc<KafkaShard>| async move { shard.connections().stop_accepting().await };
            self.shards.map_async(Lane::Kafka, stop_accepting).await;
            let close = move |shard: Rc<KafkaShard>| async move { close_connections(&shard, patience).await };
            self.shards.map_async(Lane::Kafka, close).await;
            self.shards.local().sasl().stop().await;
            // A fetch that is dropped sends the owners of its partitions a message that ends the
            // waits there, and nothing waits for that message to arrive. The shards must still
            // exist when it does, so a call from each shard to all shards is sent behind these
            // messages.
            let shards = self.shards;
            let behind = move |_: Rc<KafkaShard>| async move { shards.map(Lane::Kafka, |_: &Rc<KafkaShard>| ()).await };
            self.shards.map_async(Lane::Kafka, behind).await;
            let finish = move |shard: Rc<KafkaShard>| async move { finish_waits(&shard, patience).await };
            self.shards.map_async(Lane::Kafka, finish).await;
        })
    }

    /// Drops the parts of a closed server.
    pub async fn stop(self) {
        self.shards.stop().await;
    }
}

/// Starts to accept the connections of one socket of a listener.
fn accept(shard: &KafkaShard, listener: Arc<ClientListener>, socket: Listener) {
    let shards = shard.sharded();
    let serve = move |conn| connection::serve(shards.local(), listener.clone(), conn);
    match shard.nodes().is_direct() {
        true => shard.connections().accept(|stop| socket.serve_here(Lane::Kafka, stop, serve)),
        false => shard.connections().accept(|stop| socket.serve(Lane::Kafka, stop, serve)),
    }
}

/// Starts the server's part on each shard, without sockets.
async fn start_shards(
    cluster: Sharded<ClusterShard>,
    parts: KafkaParts,
    control: ControlHandlers,
    services: ServiceList,
    nodes: Arc<Nodes>,
    listeners: Vec<Arc<ClientListener>>,
) -> Sharded<KafkaShard> {
    let accounts = Sharded::start(|_| Accounts::default()).await;
    let make = move |_| {
        KafkaShard::new(
            cluster.local(),
            parts,
            Box::new(control),
            services.clone(),
            nodes.clone(),
            listeners.clone(),
            accounts,
        )
    };
    let shards = Sharded::start(make).await;
    let start = move |shard: &Rc<KafkaShard>| {
        shard.join(shards);
        shard.accounts().start(shard.cluster().clone(), accounts);
        shard.connections().sweep_by(rt::spawn(rt::TaskClass::Admin, sweeper::sweep(shard.clone())));
    };
    shards.map(Lane::Kafka, start).await;
    shards
}

/// Closes all connections of a shard and drops their requests, then waits for the connection tasks
/// to end. These tasks only need to be scheduled a few times.
async fn close_connections(shard: &KafkaShard, patience: Duration) {
    let connections = shard.connections();
    connections.close();
    shard.accounts().stop();
    if !within(patience, || connections.count() == 0).await {
        tracing::warn!(left = connections.count(), "stopping although some client connections are still open");
    }
}

/// Waits until no fetch from another shard is waiting or reading at this shard.
async fn finish_waits(shard: &KafkaShard, patience: Duration) {
    shard.share_partitions().close();
    let waits = shard.waits();
    if !within(patience, || waits.len() == 0).await {
        tracing::warn!(left = waits.len(), "stopping although some fetch requests are still waiting");
    }
}

/// Waits until `so` returns true, for at most `patience`. Returns whether it did.
async fn within(patience: Duration, so: impl Fn() -> bool) -> bool {
    let deadline = rt::now() + patience;
    while !so() && rt::now() < deadline {
        rt::sleep(Duration::from_millis(1)).await;
    }
    so()
}
