//! The parts of a broker that talk to other brokers: the listener, the connections, the gateway,
//! and the hosts of the replicas.

use std::cell::{Cell, RefCell};
use std::io;
use std::rc::Rc;

use ailurus_model::FormatLevel;
use ailurus_replica::{ReplicaHost, RpcNetwork};
use ailurus_rpc::{self as rpc, Rpc, Server};
use ailurus_rt::{self as rt, Lane, Sharded};

use crate::metadata::brokers::{Address, KnownBroker};
use crate::node::identity::Identity;
use crate::node::options::Peering;
use crate::peers::addresses::{anonymous, registration};
use crate::peers::gateway::{CONNECT_PAUSE_MAX, Gateway};

/// Bytes that may wait on one connection. Heartbeats wait behind them, so they are few; further
/// entries wait in their logs.
const QUEUE_BYTES_MAX: u64 = 1 << 20;

/// Returns the memory that one shard plans for replication with `peers` other brokers: a full link
/// and a full connection for each, and the pieces of segments that it copies or serves.
pub fn replication_bytes(peers: u64) -> u64 {
    let config = ailurus_replica::ReplicationConfig::default();
    peers * (config.link_bytes_max as u64 + QUEUE_BYTES_MAX) + config.copies_max * u64::from(config.piece_bytes)
}

/// The connections of a broker with other brokers. Shard 0 holds this value.
pub(crate) struct Transport {
    pub(crate) rpcs: Sharded<Rpc>,
    pub(crate) gateway: Rc<Gateway>,
    /// The address to which other brokers connect.
    pub(crate) address: Option<Address>,
    replication: ailurus_replica::ReplicationConfig,
    /// The port for other brokers, while it is not known whether it is needed.
    reserved: RefCell<Option<rt::Listener>>,
    server: RefCell<Option<Server>>,
    hosts: Cell<Option<Sharded<ReplicaHost>>>,
}

impl Transport {
    /// Begins to listen for other brokers, if there is `peering`. A port that is closed for a
    /// single broker is only reserved, until [`Transport::open_reserved`].
    pub(crate) async fn start(peering: Option<&Peering>, level_max: FormatLevel) -> io::Result<Transport> {
        let listener = match peering {
            Some(peering) => Some(rt::Listener::bind(peering.listen).await?),
            None => None,
        };
        let address = peering.zip(listener.as_ref()).map(|(peering, listener)| match peering.advertised.clone() {
            Address { host, port: 0 } => Address { host, port: listener.local_addr().port() },
            address => address,
        });
        let protection = peering.map(|peering| peering.protection.clone()).unwrap_or_default();
        let of_visitor =
            rpc::RpcConfig { pause_max: CONNECT_PAUSE_MAX, level_max, protection, ..rpc::RpcConfig::default() };
        let config = rpc::RpcConfig { queue_bytes_max: QUEUE_BYTES_MAX, ..of_visitor.clone() };
        let identity = anonymous();
        let rpcs = Sharded::start(move |_| Rpc::new(config.clone(), identity.clone())).await;
        let is_reserved = peering.is_some_and(|peering| peering.is_closed_if_alone);
        let (reserved, listener) = if is_reserved { (listener, None) } else { (None, listener) };
        Ok(Transport {
            rpcs,
            gateway: Gateway::start(rpcs, of_visitor, peering),
            address,
            replication: peering.map(|peering| peering.replication.clone()).unwrap_or_default(),
            reserved: RefCell::new(reserved),
            server: RefCell::new(listener.map(|listener| Server::start(rpcs, listener))),
            hosts: Cell::new(None),
        })
    }

    /// Opens the reserved port if it `is_needed`, and releases it otherwise.
    pub(crate) fn open_reserved(&self, is_needed: bool) {
        let Some(listener) = self.reserved.take().filter(|_| is_needed) else { return };
        tracing::warn!(
            listen = %listener.local_addr(),
            "THE PORT FOR BROKERS IS NOT PROTECTED: it is open because the cluster has several brokers, and any \
             user of this machine can read and change all data; set cluster.ssl.mode=require"
        );
        self.server.replace(Some(Server::start(self.rpcs, listener)));
    }

    /// Returns the address to which other brokers connect, if the port is open.
    pub(crate) fn open_address(&self) -> Option<Address> {
        self.address.clone().filter(|_| self.server.borrow().is_some())
    }

    /// Tells other brokers from now on who this broker is, and starts the hosts of its replicas.
    /// Earlier connections are closed, because their cluster id was not checked.
    pub(crate) async fn start_hosts(&self, identity: &Identity) -> Sharded<ReplicaHost> {
        let Identity { cluster_id, node, directory, controller_replica: replica, .. } = identity.clone();
        let told = rpc::PeerIdentity {
            cluster: Some(cluster_id),
            node: Some(node),
            registration: registration(directory, replica),
        };
        self.rpcs.map(Lane::Cluster, move |rpc| rpc.set_identity(told.clone())).await;
        let (rpcs, config) = (self.rpcs, self.replication.clone());
        let networks = Sharded::start(move |_| RpcNetwork::new(rpcs.local())).await;
        let hosts =
            Sharded::start(move |_| ReplicaHost::new(node, config.clone(), Rc::<RpcNetwork>::clone(&networks.local())))
                .await;
        self.hosts.set(Some(hosts));
        networks.map(Lane::Cluster, move |network| network.deliver_to(hosts)).await;
        networks.stop().await;
        if let Some(address) = self.open_address() {
            self.gateway.addresses.learn(KnownBroker { broker: node, directory, replica, address });
        }
        hosts
    }

    /// Closes the controller, all replicas and all connections.
    pub(crate) async fn stop(&self) {
        let (rpcs, hosts) = (self.rpcs, self.hosts.take());
        if let Some(server) = self.server.take() {
            server.stop().await;
        }
        self.gateway.close().await;
        if let Some(hosts) = hosts {
            hosts.map(Lane::Cluster, |host| host.close()).await;
        }
        rpcs.map_async(Lane::Cluster, async |rpc| rpc.close().await).await;
        // Calls may still be in the queues between shards. A call from each shard to all shards in
        // the same lane arrives behind them.
        for lane in [Lane::Raft, Lane::Admin, Lane::Cluster] {
            rpcs.map_async(Lane::Cluster, move |_| async move { rpcs.map(lane, |_| ()).await }).await;
        }
        if let Some(hosts) = hosts {
            hosts.stop().await;
        }
        rpcs.stop().await;
    }
}
