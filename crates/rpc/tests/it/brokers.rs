//! The brokers of the tests: simulated machines that only run the connections of this crate.

use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{DirectoryId, NodeId, Revision};
use ailurus_rpc::{PeerAddress, PeerIdentity, Registration, RemoteBroker, Rpc, RpcConfig, Server};
use ailurus_rt::sim::{MachineConfig, MachineId, NetworkFaults, World, WorldConfig};
use ailurus_rt::{Lane, Listener, Sharded};

pub(crate) const SECOND: Duration = Duration::from_secs(1);
pub(crate) const PORT: u16 = 7000;

/// Limits that are reached all the time.
pub(crate) fn small_limits() -> RpcConfig {
    RpcConfig { message_bytes_max: 1 << 20, queue_bytes_max: 600_000, calls_bytes_max: 1 << 20, ..RpcConfig::default() }
}

pub(crate) fn identity(node: i32) -> PeerIdentity {
    let registration = Registration { directory: DirectoryId(node as u128), revision: Revision(node as u64) };
    PeerIdentity { cluster: Some("red".to_owned()), node: Some(NodeId(node)), registration }
}

pub(crate) fn host(node: i32) -> String {
    format!("broker-{node}")
}

/// Creates a world with the machines of brokers 1, 2 and so on, with two shards each.
pub(crate) fn world(seed: u64, brokers: i32, network: NetworkFaults) -> (World, Vec<MachineId>) {
    let mut world = World::new(seed, WorldConfig { network, ..WorldConfig::default() });
    let machine = |node| MachineConfig { name: host(node), ..MachineConfig::default() };
    let machines = (1..=brokers).map(|node| world.add_machine(machine(node))).collect();
    (world, machines)
}

/// A running broker.
pub(crate) struct Running {
    pub(crate) shards: Sharded<Rpc>,
    pub(crate) server: Server,
}

/// Starts broker `node`, which knows brokers 1 to `brokers`. `prepare` runs on each shard before
/// there is a connection.
pub(crate) async fn start(
    node: i32,
    brokers: i32,
    config: RpcConfig,
    prepare: impl Fn(&Rc<Rpc>) + Clone + Send + 'static,
) -> Running {
    let shards = Sharded::start(move |_| Rpc::new(config.clone(), identity(node))).await;
    let introduce = move |rpc: &Rc<Rpc>| {
        for other in (1..=brokers).filter(|other| *other != node) {
            let address = PeerAddress { host: host(other), port: PORT };
            rpc.set_broker(NodeId(other), RemoteBroker { address, registration: Some(identity(other).registration) });
        }
        prepare(rpc);
    };
    shards.map(Lane::Raft, introduce).await;
    let any = SocketAddr::from((Ipv4Addr::UNSPECIFIED, PORT));
    let listener = Listener::bind(any).await.expect("the port is free");
    Running { shards, server: Server::start(shards, listener) }
}

impl Running {
    pub(crate) async fn stop(self) {
        self.server.stop().await;
        self.shards.map_async(Lane::Raft, |rpc| async move { rpc.close().await }).await;
        self.shards.stop().await;
    }
}
