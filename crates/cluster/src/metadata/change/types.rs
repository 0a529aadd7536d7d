//! The content of the controller's log, as it is stored.

use std::collections::BTreeMap;

use ailurus_model::{DirectoryId, NodeId, ReplicaId, TopicId, TopicIdPartition};
use ailurus_security as security;
use ailurus_security::delegation::DelegationChange;
use serde::{Deserialize, Serialize};

use crate::metadata::brokers::{Address, BrokerRegistration, KnownBroker, RegisteredEndpoint};
use crate::metadata::deleted::{DeletedTopic, DeletedTopicChange};
use crate::metadata::mirrors::MirrorChange;
use crate::metadata::moves::{PinnedShards, Plan, PlanChange};
use crate::metadata::resource_configs::NamedConfig;
use crate::metadata::restore::{Restore, RestoreChange};

/// All changes of one command. Readers see the state before or after a delta, never in between.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Delta {
    /// The changes, in the order in which they are applied.
    pub changes: Vec<Change>,
}

/// One change of the cluster's state.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Change {
    /// A broker started with new properties, or became a member of the cluster.
    BrokerRegistered(RegisteredBroker),
    /// A topic was created.
    TopicCreated {
        /// The topic's id. It was never used before.
        id: u128,
        /// The topic's name. No other topic has it.
        name: String,
        /// See [`TopicSnapshot::replication_factor`].
        replication_factor: Option<u16>,
        /// The topic's own settings: Kafka's name and value.
        configs: Vec<(String, String)>,
    },
    /// A partition was created. The partitions of a topic are created in order from 0.
    PartitionCreated {
        /// The topic's id.
        topic: u128,
        /// The partition's id.
        partition: i32,
        /// The partition's replicas. The first one is the preferred leader. Their ids were never
        /// used before.
        replicas: Vec<StoredReplica>,
    },
    /// A topic was deleted, with all its partitions and settings.
    TopicDeleted {
        /// The topic's id.
        id: u128,
    },
    /// A setting of a topic was set or, if `value` is `None`, removed. The broker's value applies
    /// to removed settings.
    TopicConfigSet {
        /// The topic's id.
        topic: u128,
        /// Kafka's name of the setting.
        name: String,
        /// The value as text.
        value: Option<String>,
    },
    /// A setting of one broker, or the default for all brokers, was set or removed.
    BrokerConfigSet {
        /// The broker. `None` for the default of all brokers (Kafka's dynamic default).
        broker: Option<i32>,
        /// Kafka's name of the setting.
        name: String,
        /// The value as text. `None` if the setting was removed.
        value: Option<String>,
    },
    /// Producer ids below `upto` were reserved. They are never reserved again.
    ProducerIdsReserved {
        /// The lowest producer id that is still free.
        upto: i64,
    },
    /// The whole state, which replaces the effect of all earlier records. It is the only change in
    /// its delta.
    Snapshot(Box<Snapshot>),
    /// A partition got other replicas.
    ReplicasChanged {
        /// The topic's id.
        topic: u128,
        /// The partition's id.
        partition: i32,
        /// The partition's replicas from now on. Those that it had before keep their ids. The ids
        /// of the others were never used before.
        replicas: Vec<StoredReplica>,
    },
    /// A partition has lost the majority of its voters, and continues with one replica. The same
    /// delta has replaced all other replicas by new ones.
    PartitionRefounded {
        /// The topic's id.
        topic: u128,
        /// The partition's id.
        partition: i32,
        /// The replica with which the partition continues.
        founder: StoredReplica,
    },
    /// The plan has changed.
    Plan(PlanChange),
    /// A decommissioned broker has left the cluster. It had no replicas of partitions.
    BrokerRemoved(NodeId),
    /// The settings of a group or of a telemetry subscription were replaced.
    NamedConfigSet(NamedConfig),
    /// An ACL, a role, a user or a quota has changed.
    Security(security::SecurityChange),
    /// A feature has a new level.
    FeatureSet {
        /// The name of the feature.
        name: String,
        /// Its level.
        level: i16,
    },
    /// The cluster has requested or confirmed its ownership of an object store.
    StoreOwnerSet(StoreOwner),
    /// The restore from the object store has advanced.
    Restore(RestoreChange),
    /// A mirror, or the link of a topic with one, has changed.
    Mirror(MirrorChange),
    /// A deleted topic has expired, or has left the store.
    DeletedTopic(DeletedTopicChange),
    /// The replicas of a pinned partition belong on these shards. An empty map lets the brokers
    /// choose, and so does the release of the partition.
    ShardsPinned(TopicIdPartition, PinnedShards),
    /// A delegation token was created, has a new expiry, or was removed.
    Delegation(DelegationChange),
}

/// The name under which a cluster owns its place in an object store.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoreOwner {
    /// A random number.
    pub id: u128,
    /// Whether a broker has seen that the place has no other owner.
    pub is_confirmed: bool,
}

/// A broker as it registered last.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RegisteredBroker {
    /// The broker's id.
    pub broker: i32,
    /// The id of the broker's data directory. `None` if the broker has not started since version 1
    /// of this format.
    pub directory: Option<u128>,
    /// The addresses at which the broker can be reached.
    pub endpoints: Vec<RegisteredEndpoint>,
    /// The broker's rack.
    pub rack: Option<String>,
    /// The address to which other brokers connect.
    pub address: Option<Address>,
    /// The id of the broker's replica of the controller's log.
    pub replica: u64,
}

impl RegisteredBroker {
    pub(crate) fn new(broker: BrokerRegistration, replica: ReplicaId) -> Self {
        let BrokerRegistration { broker, directory, endpoints, rack, address } = broker;
        RegisteredBroker {
            broker: broker.0,
            directory: directory.map(|id| id.0),
            endpoints,
            rack,
            address,
            replica: replica.0,
        }
    }

    /// Returns how to connect to the broker, if it listens for other brokers.
    pub(crate) fn known(&self) -> Option<KnownBroker> {
        let (directory, address) = (DirectoryId(self.directory?), self.address.clone()?);
        Some(KnownBroker { broker: NodeId(self.broker), directory, replica: ReplicaId(self.replica), address })
    }
}

/// A replica of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoredReplica {
    /// The broker that holds the replica.
    pub broker: i32,
    /// The replica id.
    pub id: u64,
}

/// The whole state of the cluster, as returned by
/// [`crate::metadata::state::ClusterState::snapshot`].
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct Snapshot {
    /// Number of deltas that led to this state.
    pub revision: u64,
    /// The brokers, ordered by id.
    pub brokers: Vec<RegisteredBroker>,
    /// The topics, ordered by name.
    pub topics: Vec<TopicSnapshot>,
    /// Settings of brokers: the broker (`None` for the default of all brokers), Kafka's name, and
    /// the value.
    pub broker_configs: Vec<(Option<i32>, String, String)>,
    /// The highest replica id that was ever given, or 0.
    pub last_replica_id: u64,
    /// The lowest producer id that is still free.
    pub next_producer_id: i64,
    /// The moves, and what operators have asked for.
    pub plan: Plan,
    /// The settings of groups, then those of telemetry subscriptions, each ordered by name.
    pub named_configs: Vec<NamedConfig>,
    /// The changes that create all ACLs, roles, users and quotas.
    pub security: Vec<security::SecurityChange>,
    /// The levels of features that were set, ordered by name.
    pub features: Vec<(String, i16)>,
    /// The cluster's ownership of an object store.
    pub store_owner: Option<StoreOwner>,
    /// The restore, if the cluster has begun one.
    pub restore: Option<Restore>,
    /// The changes that create all mirrors, and the links of topics.
    pub mirrors: Vec<MirrorChange>,
    /// The deleted topics whose objects may still be in the store.
    pub deleted_topics: BTreeMap<TopicId, DeletedTopic>,
    /// The shards that operators have chosen.
    pub pinned_shards: BTreeMap<TopicIdPartition, PinnedShards>,
    /// The changes that create all delegation tokens.
    pub delegation_tokens: Vec<DelegationChange>,
}

/// A topic in a [`Snapshot`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TopicSnapshot {
    /// The topic's id.
    pub id: u128,
    /// The topic's name.
    pub name: String,
    /// The number of replicas that each partition should have. It has fewer if there were too few
    /// brokers when it was created. `None` if the topic is from version 1 of this format, or if its
    /// replicas were assigned by hand.
    pub replication_factor: Option<u16>,
    /// The topic's own settings: Kafka's name and value.
    pub configs: Vec<(String, String)>,
    /// The topic's partitions, indexed by partition id.
    pub partitions: Vec<PartitionSnapshot>,
}

/// A partition in a [`Snapshot`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PartitionSnapshot {
    /// The partition's replicas. The first one is the preferred leader.
    pub replicas: Vec<StoredReplica>,
    /// Revision of the state that created the partition or changed it last.
    pub revision: u64,
    /// The voters with which the partition's log began. Empty if these are `replicas`.
    pub founders: Vec<StoredReplica>,
    /// Number of [`Change::PartitionRefounded`] so far.
    pub refoundings: u16,
}

impl Delta {
    /// Iterates over the brokers that this delta registers with an address for other brokers.
    pub(crate) fn known_brokers(&self) -> impl Iterator<Item = KnownBroker> + '_ {
        let registered = self.changes.iter().flat_map(|change| match change {
            Change::BrokerRegistered(broker) => std::slice::from_ref(broker),
            Change::Snapshot(snapshot) => &snapshot.brokers,
            _ => &[],
        });
        registered.filter_map(RegisteredBroker::known)
    }

    /// Returns the snapshot if this delta is one.
    pub fn snapshot(&self) -> Option<&Snapshot> {
        match &self.changes[..] {
            [Change::Snapshot(snapshot)] => Some(snapshot),
            _ => None,
        }
    }
}
