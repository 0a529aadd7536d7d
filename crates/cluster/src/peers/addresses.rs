//! The addresses at which this broker reaches the other brokers.
//!
//! The cluster's state has these addresses, but a broker needs them to learn the state. A starting
//! broker therefore also takes them from its identity file, from the uncommitted end of the
//! controller's log, and from the brokers that answer at its seeds.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_model::{DirectoryId, FormatLevel, NodeId, ReplicaId, Revision, ShardId};
use ailurus_rpc::{self as rpc, Peer, Rpc};
use ailurus_rt::{self as rt, Lane, Sharded};

use crate::metadata::brokers::{Address, KnownBroker};

/// The known brokers. Only shard 0 has this table; it passes each change on to all shards.
pub(crate) struct Addresses {
    rpcs: Sharded<Rpc>,
    known: RefCell<BTreeMap<NodeId, KnownBroker>>,
    guessed: RefCell<BTreeMap<NodeId, Address>>,
}

impl Addresses {
    pub(crate) fn new(rpcs: Sharded<Rpc>) -> Addresses {
        Addresses { rpcs, known: RefCell::default(), guessed: RefCell::default() }
    }

    /// Returns all known brokers, ordered by id.
    pub(crate) fn all(&self) -> Vec<KnownBroker> {
        self.known.borrow().values().cloned().collect()
    }

    pub(crate) fn get(&self, broker: NodeId) -> Option<KnownBroker> {
        self.known.borrow().get(&broker).cloned()
    }

    /// Returns shard 0 of a broker.
    pub(crate) fn peer(&self, broker: NodeId) -> Rc<Peer> {
        self.rpcs.local().peer(broker, ShardId(0))
    }

    /// Records a broker, unless a newer data directory of it is known.
    pub(crate) fn learn(&self, broker: KnownBroker) {
        if self.get(broker.broker).is_some_and(|known| known == broker || known.replica > broker.replica) {
            return;
        }
        self.tell_shards(&broker, Some(registration(broker.directory, broker.replica)));
        self.known.borrow_mut().insert(broker.broker, broker);
    }

    /// Uses the address of a broker whose registration may not be committed. It is not told to
    /// other brokers, and no data directory is refused because of it.
    pub(crate) fn guess(&self, broker: KnownBroker) {
        self.tell_shards(&broker, None);
        self.guessed.borrow_mut().insert(broker.broker, broker.address);
    }

    /// Forgets a broker that has left the cluster.
    pub(crate) fn forget(&self, broker: NodeId) {
        self.known.borrow_mut().remove(&broker);
        for shard in 0..rt::shard_count() {
            drop(self.rpcs.on(ShardId(shard), Lane::Cluster, move |rpc| rpc.remove_broker(broker)));
        }
    }

    /// Lets all shards refuse the brokers that do not support `level`.
    pub(crate) fn set_level(&self, level: FormatLevel) {
        for shard in 0..rt::shard_count() {
            drop(self.rpcs.on(ShardId(shard), Lane::Cluster, move |rpc| rpc.set_level(level)));
        }
    }

    /// Lets all shards check their idle connections with a broker.
    pub(crate) fn probe(&self, broker: NodeId) {
        for shard in 0..rt::shard_count() {
            drop(self.rpcs.on(ShardId(shard), Lane::Cluster, move |rpc| rpc.probe(broker)));
        }
    }

    /// Returns the addresses that were guessed.
    pub(crate) fn guessed(&self) -> Vec<Address> {
        self.guessed.borrow().values().cloned().collect()
    }

    fn tell_shards(&self, broker: &KnownBroker, registration: Option<rpc::Registration>) {
        let id = broker.broker;
        for shard in 0..rt::shard_count() {
            let told = rpc::RemoteBroker { address: to_rpc(&broker.address), registration };
            drop(self.rpcs.on(ShardId(shard), Lane::Cluster, move |rpc| rpc.set_broker(id, told)));
        }
    }
}

/// Returns the registration of a data directory. A later directory of a broker has a greater
/// replica id in the controller's log, so this id orders the registrations.
pub(crate) fn registration(directory: DirectoryId, controller_replica: ReplicaId) -> rpc::Registration {
    rpc::Registration { directory, revision: Revision(controller_replica.0 + 1) }
}

/// Returns the identity of a broker that belongs to no cluster. Every broker accepts it.
pub(crate) fn anonymous() -> rpc::PeerIdentity {
    let registration = rpc::Registration { directory: DirectoryId(rt::random_u128()), revision: Revision(0) };
    rpc::PeerIdentity { cluster: None, node: None, registration }
}

pub(crate) fn to_rpc(address: &Address) -> rpc::PeerAddress {
    rpc::PeerAddress { host: address.host.clone(), port: address.port }
}
