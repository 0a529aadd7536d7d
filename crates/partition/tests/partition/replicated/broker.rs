//! A simulated broker that has only storage, partitions and connections to other brokers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::rc::{Rc, Weak};

use ailurus_model::{
    DirectoryId, FormatLevel, NodeId, OwnerEpoch, PartitionId, ReplicaId, Revision, TopicId, TopicIdPartition, Voter,
};
use ailurus_partition::Partition;
use ailurus_replica::{ReplicaHost, ReplicationConfig, RpcNetwork};
use ailurus_rpc::{PeerAddress, PeerIdentity, Registration, RemoteBroker, Rpc, Server};
use ailurus_rt::{self as rt, Lane, Listener, Sharded};
use ailurus_settings::{BrokerSettings, TopicOverrides};
use ailurus_storage::{LogConfig, LogId, Storage, StorageConfig, StorageError};

use super::by_hand::ByHand;

const PORT: u16 = 7000;

/// One shard of a running broker.
pub(crate) struct Shard {
    pub(crate) storage: Rc<Storage>,
    pub(crate) host: Rc<ReplicaHost>,
    pub(crate) by_hand: ByHand,
    /// By the number of the log.
    pub(crate) partitions: RefCell<BTreeMap<usize, Rc<Partition>>>,
}

/// A replica that a broker opens at each start.
#[derive(Clone)]
pub(crate) struct Placed {
    pub(crate) replica: ReplicaId,
    pub(crate) founders: Vec<Voter>,
}

impl Shard {
    /// Opens the storage of the current shard. The shard lives until the process ends.
    pub(crate) async fn start(
        config: StorageConfig,
        level: Option<FormatLevel>,
        host: Rc<ReplicaHost>,
        by_hand: ByHand,
    ) -> Result<Weak<Shard>, StorageError> {
        let (storage, _) = Storage::open(config, rt::this_shard()).await?;
        if let Some(level) = level {
            storage.set_format_level(level);
        }
        let shard = Rc::new(Shard { storage, host, by_hand, partitions: RefCell::default() });
        let weak = Rc::downgrade(&shard);
        rt::spawn(rt::TaskClass::Recovery, async move { shard.host.repair_damage(&shard.storage).await }).detach();
        Ok(weak)
    }

    /// Opens a partition. It stays closed if its log cannot be read.
    pub(crate) async fn open(&self, number: usize, placed: Placed, config: LogConfig) {
        let topic = TopicIdPartition { topic: TopicId(99), partition: PartitionId(number as i32) };
        let id = LogId { replica: placed.replica, topic, owner_epoch: OwnerEpoch(0) };
        let settings = Rc::new(TopicOverrides::default().config(&BrokerSettings::default()));
        if let Ok(log) = self.storage.create_log(id, config).await
            && let Ok(partition) = Partition::open(log, &self.host, &placed.founders, settings).await
        {
            self.partitions.borrow_mut().insert(number, partition);
        }
    }

    pub(crate) async fn remove(&self, number: usize, replica: ReplicaId) {
        self.partitions.borrow_mut().remove(&number).inspect(|partition| partition.close());
        self.storage.remove_log(replica).await.unwrap();
    }
}

/// Keeps a value until the process ends.
pub(crate) fn keep(value: impl Sized + 'static) {
    let hold = async move {
        let _value = value;
        std::future::pending::<()>().await;
    };
    rt::spawn(rt::TaskClass::Cluster, hold).detach();
}

pub(crate) fn name(node: usize) -> String {
    format!("broker-{node}")
}

/// Starts the hosts of all shards, connected over `rpc` with the other ones of `nodes` brokers.
pub(crate) async fn connect(node: usize, nodes: usize, config: ReplicationConfig) -> Sharded<ReplicaHost> {
    let rpcs = Sharded::start(move |_| rpc(node, nodes)).await;
    let networks = Sharded::start(move |_| RpcNetwork::new(rpcs.local())).await;
    let hosts =
        Sharded::start(move |_| ReplicaHost::new(NodeId(node as i32), config.clone(), (*networks.local()).clone()))
            .await;
    networks.map(Lane::Raft, move |network| network.deliver_to(hosts)).await;
    keep(Server::start(rpcs, Listener::bind(SocketAddr::from((Ipv4Addr::UNSPECIFIED, PORT))).await.unwrap()));
    hosts
}

fn rpc(node: usize, nodes: usize) -> Rpc {
    let registration = Registration { directory: DirectoryId(1 + node as u128), revision: Revision(1) };
    let identity = PeerIdentity { cluster: Some("red".to_owned()), node: Some(NodeId(node as i32)), registration };
    let rpc = Rpc::new(ailurus_rpc::RpcConfig { queue_bytes_max: 16 << 10, ..Default::default() }, identity);
    for other in (0..nodes).filter(|other| *other != node) {
        let address = PeerAddress { host: name(other), port: PORT };
        rpc.set_broker(NodeId(other as i32), RemoteBroker { address, registration: None });
    }
    rpc
}
