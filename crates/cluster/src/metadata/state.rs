//! The state of the cluster, as described by the controller's log. Every shard has its own copy,
//! made by applying the same deltas in the same order.
//!
//! Invariants:
//!
//! - A name belongs to one topic. No two names become equal when `.` is replaced by `_`, as in
//!   Kafka's metrics.
//! - The partitions of a topic are numbered from 0 without gaps.
//! - Replica ids, topic ids and producer ids are never reused. Only a restore gives a topic its id
//!   again.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_model::{
    DirectoryId, FormatLevel, NodeId, PartitionId, ReplicaId, Revision, TopicId, TopicIdPartition, Voter,
};
use ailurus_security::SecurityState;
use ailurus_security::delegation::DelegationTokens;
use ailurus_settings::TopicOverrides;

use crate::metadata::brokers::{BrokerRegistration, KnownBroker};
use crate::metadata::change::{
    Change, Delta, PartitionSnapshot, RegisteredBroker, Snapshot, StoreOwner, StoredReplica, TopicSnapshot,
};
use crate::metadata::deleted::{DeletedTopic, may_have_objects};
use crate::metadata::features::FeatureLevels;
use crate::metadata::mirrors::{MirrorChange, MirrorId, MirrorLink, MirrorState};
use crate::metadata::moves::{PinnedShards, Plan, PlanChange};
use crate::metadata::resource_configs::{NamedConfig, NamedConfigs, NamedKind};
use crate::metadata::restore::{Restore, RestoreChange, RestorePoint};

/// The name of the setting that changes the replication factor of a topic.
pub(crate) const FACTOR_SETTING: &str = "replication.factor";

/// A topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    /// The topic's id.
    pub id: TopicId,
    /// The topic's name.
    pub name: Rc<str>,
    /// The topic's partitions, indexed by partition id.
    pub partitions: Vec<PartitionState>,
    /// The number of replicas that each partition should have. `None` if it is not known: the
    /// partitions have as many as they should.
    pub replication_factor: Option<u16>,
    /// The topic's own settings: Kafka's name and value.
    pub configs: BTreeMap<String, String>,
    /// Set if the topic is the copy of one in another cluster, or was one.
    pub mirror: Option<MirrorLink>,
}

/// The desired state of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionState {
    /// The partition's replicas, each on another broker. The first one is the preferred leader.
    /// During a move, these are the old replicas followed by the new ones.
    pub replicas: Vec<PlacedReplica>,
    /// Revision of the state that created the partition or changed it last.
    pub revision: Revision,
    /// See [`PartitionState::founders`]. Empty while these are `replicas`.
    founders: Vec<PlacedReplica>,
    /// Number of times that the partition has continued with one replica after it had lost its
    /// majority.
    pub refoundings: u16,
}

/// A replica: one placement of a partition on a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlacedReplica {
    /// The broker that holds the replica.
    pub broker: NodeId,
    /// The replica id. A replica that is removed and added again on the same broker has another id.
    pub id: ReplicaId,
}

impl PlacedReplica {
    /// Returns the replica as a member of its log.
    pub fn voter(self) -> Voter {
        Voter { node: self.broker, replica: self.id }
    }
}

impl PartitionState {
    /// Returns the voters with which the partition's log began, or was last refounded. All other
    /// replicas become members through a leader.
    pub fn founders(&self) -> &[PlacedReplica] {
        if self.founders.is_empty() { &self.replicas } else { &self.founders }
    }

    /// Returns the id of the replica on `broker`, if there is one.
    pub fn replica_on(&self, broker: NodeId) -> Option<ReplicaId> {
        self.replicas.iter().find(|replica| replica.broker == broker).map(|replica| replica.id)
    }

    /// Iterates over the brokers that hold a replica.
    pub fn brokers(&self) -> impl ExactSizeIterator<Item = NodeId> + '_ {
        self.replicas.iter().map(|replica| replica.broker)
    }
}

/// The state of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterState {
    revision: Revision,
    /// The brokers, each with its replica of the controller's log.
    brokers: BTreeMap<NodeId, (BrokerRegistration, ReplicaId)>,
    topics: BTreeMap<Rc<str>, Topic>,
    names: HashMap<TopicId, Rc<str>>,
    /// Names of the topics whose names contain a `.` or `_`, by their [`folded`] names.
    folded: HashMap<String, Rc<str>>,
    /// Number of partitions of all topics.
    partitions_count: usize,
    /// Number of replicas of partitions on each broker that has any.
    replica_counts: BTreeMap<NodeId, usize>,
    /// Number of preferred leaders on each broker that has any.
    leader_counts: BTreeMap<NodeId, usize>,
    plan: Plan,
    /// Only pinned partitions have an entry, and no entry is empty.
    pinned_shards: BTreeMap<TopicIdPartition, PinnedShards>,
    broker_configs: BTreeMap<(Option<NodeId>, String), String>,
    /// Indexed by [`NamedKind`].
    named_configs: [NamedConfigs; 2],
    security: SecurityState,
    delegation_tokens: DelegationTokens,
    features: FeatureLevels,
    store_owner: Option<StoreOwner>,
    restore: Option<Restore>,
    mirrors: MirrorState,
    deleted_topics: BTreeMap<TopicId, DeletedTopic>,
    /// The highest replica id that was ever given.
    last_replica: ReplicaId,
    next_producer_id: i64,
}

impl Topic {
    /// Returns true for the broker's own topics.
    pub fn is_internal(&self) -> bool {
        is_internal(&self.name) || self.is_registry()
    }

    /// Returns whether the topic holds the brokers' own schema registry.
    pub fn is_registry(&self) -> bool {
        is_registry(&self.name, &self.configs)
    }

    /// Returns whether the topic is the read-only copy of one in another cluster.
    pub fn is_mirrored(&self) -> bool {
        self.mirror.is_some_and(|link| !link.is_promoted)
    }

    /// Returns the number of replicas that each partition should have at least.
    pub fn factor(&self) -> u16 {
        // Version 1 of the controller's log did not store the factor. These are Kafka's defaults.
        self.factor_setting().or(self.replication_factor).unwrap_or(if self.is_internal() { 3 } else { 1 })
    }

    /// Returns the setting `replication.factor`, if the topic has it.
    pub(crate) fn factor_setting(&self) -> Option<u16> {
        self.configs.get(FACTOR_SETTING)?.parse().ok()
    }

    /// Parses the topic's own settings. Settings that this version does not support are ignored.
    pub fn overrides(&self) -> TopicOverrides {
        let mut overrides = TopicOverrides::default();
        for (name, value) in &self.configs {
            if let Err(invalid) = overrides.set(name, value) {
                tracing::warn!(topic = %self.name, %invalid, "a stored topic setting is invalid and ignored");
            }
        }
        overrides
    }

    /// Iterates over the partitions with their ids.
    pub fn iter(&self) -> impl Iterator<Item = (TopicIdPartition, &PartitionState)> + '_ {
        self.partitions.iter().enumerate().map(|(place, state)| (self.partition(PartitionId(place as i32)), state))
    }

    fn snapshot(&self) -> TopicSnapshot {
        let partition = |partition: &PartitionState| PartitionSnapshot {
            replicas: partition.replicas.iter().copied().map(StoredReplica::from).collect(),
            revision: partition.revision.0,
            founders: partition.founders.iter().copied().map(StoredReplica::from).collect(),
            refoundings: partition.refoundings,
        };
        TopicSnapshot {
            id: self.id.0,
            name: self.name.to_string(),
            replication_factor: self.replication_factor,
            configs: self.configs.iter().map(|(name, value)| (name.clone(), value.clone())).collect(),
            partitions: self.partitions.iter().map(partition).collect(),
        }
    }

    /// Returns the cluster-wide id of one of the topic's partitions.
    pub fn partition(&self, partition: PartitionId) -> TopicIdPartition {
        TopicIdPartition { topic: self.id, partition }
    }
}

/// Returns `name` as it appears in Kafka's metrics, with `_` for each `.`. Names with equal results
/// cannot be distinguished there. Returns `None` for a name without `.` and `_`, which cannot
/// collide.
fn folded(name: &str) -> Option<String> {
    name.contains(['.', '_']).then(|| name.replace('.', "_"))
}

/// Names of the broker's own topics.
const INTERNAL_TOPICS: [&str; 5] = [
    crate::OFFSETS_TOPIC,
    crate::TRANSACTIONS_TOPIC,
    "__share_group_state",
    ailurus_security::audit::TOPIC,
    crate::CATALOG_TOPIC,
];

/// Returns true if `name` is the name of one of the broker's own topics.
pub fn is_internal(name: &str) -> bool {
    INTERNAL_TOPICS.contains(&name)
}

/// The setting with which `_schemas` is one of the broker's own topics.
pub const REGISTRY_SETTING: &str = "registry.managed";

/// Returns whether a topic with this name and these settings holds the brokers' schema registry.
pub(crate) fn is_registry(name: &str, configs: &BTreeMap<String, String>) -> bool {
    name == crate::SCHEMAS_TOPIC && is_set(configs, REGISTRY_SETTING)
}

/// Returns whether the own settings of a topic have `setting` with the value true.
pub fn is_set(configs: &BTreeMap<String, String>, setting: &str) -> bool {
    configs.get(setting).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

impl ClusterState {
    /// Returns the number of deltas that led to this state.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Returns the ids of the cluster's brokers, in ascending order.
    pub fn nodes(&self) -> impl ExactSizeIterator<Item = NodeId> + '_ {
        self.brokers.keys().copied()
    }

    /// Returns the ids of the brokers that are not being decommissioned.
    pub fn staying(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.nodes().filter(|broker| !self.plan.is_leaving(*broker))
    }

    /// Returns the moves that are under way, and what operators have asked for.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Returns the shards that operators have chosen. An entry may name a broker that has lost its
    /// replica since, or a shard that is not active.
    pub fn pinned_shards(&self) -> &BTreeMap<TopicIdPartition, PinnedShards> {
        &self.pinned_shards
    }

    /// Returns the replicas that a partition has once its move, if any, has ended.
    pub fn target<'a>(&self, partition: TopicIdPartition, placed: &'a PartitionState) -> Cow<'a, [PlacedReplica]> {
        let on =
            |&broker: &NodeId| PlacedReplica { broker, id: placed.replica_on(broker).expect("the move has placed it") };
        match self.plan.moves.get(&partition) {
            Some(under_way) => under_way.target.iter().map(on).collect(),
            None => Cow::Borrowed(&placed.replicas),
        }
    }

    /// Returns the number of replicas that must be in sync for `acks=all`: the `setting`
    /// `min.insync.replicas`, but at most the number of replicas, as in Kafka. During a move, the
    /// smaller of the numbers before and after it counts, so that no move stops the producers.
    pub fn in_sync_min(&self, partition: TopicIdPartition, setting: i32) -> usize {
        let replicas = match self.plan.moves.get(&partition) {
            Some(under_way) => Some(under_way.origin.len().min(under_way.target.len())),
            None => self.partition(partition).map(|placed| placed.replicas.len()),
        };
        (setting as usize).min(replicas.unwrap_or(usize::MAX))
    }

    /// Returns a broker as it registered last.
    pub fn broker(&self, id: NodeId) -> Option<&BrokerRegistration> {
        self.brokers.get(&id).map(|(broker, _)| broker)
    }

    /// Iterates over all brokers, ordered by id.
    pub fn brokers(&self) -> impl Iterator<Item = &BrokerRegistration> {
        self.brokers.values().map(|(broker, _)| broker)
    }

    /// Iterates over the brokers that listen for other brokers.
    pub(crate) fn known_brokers(&self) -> impl Iterator<Item = KnownBroker> + '_ {
        self.registered().filter_map(|broker| broker.known())
    }

    fn registered(&self) -> impl Iterator<Item = RegisteredBroker> + '_ {
        self.brokers.values().map(|(broker, replica)| RegisteredBroker::new(broker.clone(), *replica))
    }

    /// Returns the id of a broker's replica of the controller's log.
    pub(crate) fn controller_replica(&self, broker: NodeId) -> Option<ReplicaId> {
        self.brokers.get(&broker).map(|(_, replica)| *replica)
    }

    /// Iterates over the replicas of the controller's log. Each broker has one.
    pub(crate) fn controller_replicas(&self) -> impl Iterator<Item = Voter> + '_ {
        self.brokers.iter().map(|(node, (_, replica))| Voter { node: *node, replica: *replica })
    }

    /// Iterates over the replicas of partitions on one broker.
    pub fn replicas_on(&self, broker: NodeId) -> impl Iterator<Item = (TopicIdPartition, ReplicaId)> + '_ {
        let partitions = self.topics().flat_map(Topic::iter);
        partitions.filter_map(move |(partition, placed)| Some((partition, placed.replica_on(broker)?)))
    }

    /// Returns the highest replica id so far. A higher one belongs to a later state.
    pub(crate) fn last_replica(&self) -> ReplicaId {
        self.last_replica
    }

    /// Returns the delta that replaces any state by this one.
    pub fn as_delta(&self) -> Delta {
        Delta { changes: vec![Change::Snapshot(Box::new(self.snapshot()))] }
    }

    /// Like [`ClusterState::as_delta`], with only what the cluster's format level can store.
    pub(crate) fn as_stored_delta(&self) -> Delta {
        let mut snapshot = self.snapshot();
        snapshot.deleted_topics.retain(|_, _| self.format_level() >= FormatLevel::THIRD);
        Delta { changes: vec![Change::Snapshot(Box::new(snapshot))] }
    }

    /// Returns whether nothing but registrations of brokers and levels of features has ever led to
    /// this state.
    pub fn is_unused(&self) -> bool {
        let (brokers, features) = (self.brokers.clone(), self.features.clone());
        *self == ClusterState { revision: self.revision, brokers, features, ..Self::default() }
    }

    /// Iterates over all topics, ordered by name.
    pub fn topics(&self) -> impl ExactSizeIterator<Item = &Topic> {
        self.topics.values()
    }

    /// Iterates over the topics whose names sort after `name`, ordered by name.
    pub fn topics_after(&self, name: &str) -> impl Iterator<Item = &Topic> {
        self.topics.range::<str, _>((Bound::Excluded(name), Bound::Unbounded)).map(|(_, topic)| topic)
    }

    /// Returns the topic with this name.
    pub fn topic(&self, name: &str) -> Option<&Topic> {
        self.topics.get(name)
    }

    /// Returns the topic with this id.
    pub fn topic_by_id(&self, id: TopicId) -> Option<&Topic> {
        self.topics.get(self.names.get(&id)?)
    }

    /// Returns the desired state of a partition.
    pub fn partition(&self, partition: TopicIdPartition) -> Option<&PartitionState> {
        self.topic_by_id(partition.topic)?.partitions.get(usize::try_from(partition.partition.0).ok()?)
    }

    /// Returns the number of partitions of all topics.
    pub fn partitions_count(&self) -> usize {
        self.partitions_count
    }

    /// Returns the number of replicas of partitions on one broker.
    pub(crate) fn replicas_count(&self, broker: NodeId) -> usize {
        self.replica_counts.get(&broker).copied().unwrap_or(0)
    }

    /// Returns the number of partitions whose preferred leader is on one broker.
    pub(crate) fn leaders_count(&self, broker: NodeId) -> usize {
        self.leader_counts.get(&broker).copied().unwrap_or(0)
    }

    /// Like [`ClusterState::replicas_count`], without the broker's own topics.
    pub(crate) fn users_replicas_count(&self, broker: NodeId) -> usize {
        let internal = INTERNAL_TOPICS.iter().filter_map(|name| self.topic(name)).flat_map(|topic| &topic.partitions);
        self.replicas_count(broker) - internal.filter(|placed| placed.replica_on(broker).is_some()).count()
    }

    /// Returns the settings that were altered at run time, for one broker or (`None`) for all
    /// brokers.
    pub fn broker_configs(&self, node: Option<NodeId>) -> BTreeMap<String, String> {
        let of_node = self.broker_configs.iter().filter(|((of, _), _)| *of == node);
        of_node.map(|((_, name), value)| (name.clone(), value.clone())).collect()
    }

    /// Returns the settings of all groups, or of all telemetry subscriptions.
    pub fn named_configs(&self, kind: NamedKind) -> &NamedConfigs {
        &self.named_configs[kind as usize]
    }

    /// Returns the ACLs, roles, users and quotas.
    pub fn security(&self) -> &SecurityState {
        &self.security
    }

    /// Returns the delegation tokens.
    pub fn delegation_tokens(&self) -> &DelegationTokens {
        &self.delegation_tokens
    }

    /// Returns the cluster's ownership of an object store.
    pub fn store_owner(&self) -> Option<StoreOwner> {
        self.store_owner
    }

    /// Returns the restore from the object store, if the cluster has begun one.
    pub fn restore(&self) -> Option<&Restore> {
        self.restore.as_ref()
    }

    /// Returns whether a restore has begun, and is not finished.
    pub fn is_restoring(&self) -> bool {
        self.restore().is_some_and(|restore| restore.is_open)
    }

    /// Returns whether a partition of the tiered `topic` continues from the store if it loses its
    /// replicas. A controller of release `03f02289` empties a copy without a restore point.
    pub(crate) fn may_resume(&self, topic: &Topic) -> bool {
        !topic.is_mirrored() || self.brokers().all(|broker| broker.levels().contains(&FormatLevel::THIRD))
    }

    /// Returns where a restored partition has begun.
    pub fn restore_point(&self, partition: TopicIdPartition) -> Option<RestorePoint> {
        self.restore()?.points.get(&partition).copied()
    }

    /// Returns the deleted topics whose objects may still be in the store.
    pub fn deleted_topics(&self) -> &BTreeMap<TopicId, DeletedTopic> {
        &self.deleted_topics
    }

    /// Returns the mirrors.
    pub fn mirrors(&self) -> &MirrorState {
        &self.mirrors
    }

    /// Iterates over the topics of a mirror with their links, including the promoted ones.
    pub fn topics_of(&self, mirror: MirrorId) -> impl Iterator<Item = (&Topic, MirrorLink)> {
        self.topics().filter_map(move |topic| Some((topic, topic.mirror.filter(|link| link.mirror == mirror)?)))
    }

    /// Returns the levels of features.
    pub fn features(&self) -> &FeatureLevels {
        &self.features
    }

    /// Returns the format level of the cluster.
    pub fn format_level(&self) -> FormatLevel {
        self.features.format()
    }

    /// Returns the lowest producer id that is still free.
    pub fn next_producer_id(&self) -> i64 {
        self.next_producer_id
    }

    /// Returns a topic whose name differs from `name` only in `.` and `_`. Kafka's metrics cannot
    /// distinguish the two names.
    pub fn colliding(&self, name: &str) -> Option<&Topic> {
        let other = self.folded.get(&folded(name)?)?;
        self.topics.get(other).filter(|topic| *topic.name != *name)
    }

    /// Applies all changes of `delta`. A snapshot replaces the whole state.
    pub fn apply(&mut self, delta: &Delta) {
        if let Some(snapshot) = delta.snapshot() {
            *self = ClusterState::from_snapshot(snapshot);
            return;
        }
        self.stage(&delta.changes);
        self.seal();
    }

    /// Returns the whole state for storage. [`ClusterState::apply`] restores it.
    pub fn snapshot(&self) -> Snapshot {
        let configs = self.broker_configs.iter();
        let named = |kind| {
            let all = self.named_configs(kind).iter();
            all.map(move |(name, configs)| NamedConfig { kind, name: name.to_owned(), configs: configs.clone() })
        };
        let links = self.topics().filter_map(|topic| Some(MirrorChange::Linked(topic.id, topic.mirror?)));
        Snapshot {
            revision: self.revision.0,
            brokers: self.registered().collect(),
            topics: self.topics.values().map(Topic::snapshot).collect(),
            broker_configs: configs
                .map(|((node, name), value)| (node.map(|node| node.0), name.clone(), value.clone()))
                .collect(),
            last_replica_id: self.last_replica.0,
            next_producer_id: self.next_producer_id,
            plan: self.plan.clone(),
            named_configs: named(NamedKind::Group).chain(named(NamedKind::Subscription)).collect(),
            security: self.security.snapshot(),
            features: self.features.snapshot(),
            store_owner: self.store_owner,
            restore: self.restore.clone(),
            mirrors: self.mirrors.snapshot().into_iter().chain(links).collect(),
            deleted_topics: self.deleted_topics.clone(),
            pinned_shards: self.pinned_shards.clone(),
            delegation_tokens: self.delegation_tokens.snapshot(),
        }
    }

    fn from_snapshot(snapshot: &Snapshot) -> ClusterState {
        let configs = snapshot.broker_configs.iter();
        let mut state = ClusterState {
            revision: Revision(snapshot.revision),
            brokers: snapshot.brokers.iter().cloned().map(by_id).collect(),
            broker_configs: configs
                .map(|(node, name, value)| ((node.map(NodeId), name.clone()), value.clone()))
                .collect(),
            last_replica: ReplicaId(snapshot.last_replica_id),
            next_producer_id: snapshot.next_producer_id,
            plan: snapshot.plan.clone(),
            pinned_shards: snapshot.pinned_shards.clone(),
            store_owner: snapshot.store_owner,
            restore: snapshot.restore.clone(),
            deleted_topics: snapshot.deleted_topics.clone(),
            ..ClusterState::default()
        };
        snapshot.named_configs.iter().for_each(|named| state.named_configs[named.kind as usize].set(named));
        snapshot.security.iter().for_each(|change| state.security.apply(change));
        snapshot.delegation_tokens.iter().for_each(|change| state.delegation_tokens.apply(change));
        snapshot.features.iter().for_each(|(name, level)| state.features.set(name, *level));
        for topic in &snapshot.topics {
            state.create_topic(TopicId(topic.id), &topic.name, topic.replication_factor, &topic.configs);
            let partition = |partition: &PartitionSnapshot| PartitionState {
                replicas: replicas(&partition.replicas),
                revision: Revision(partition.revision),
                founders: replicas(&partition.founders),
                refoundings: partition.refoundings,
            };
            state.topic_mut(TopicId(topic.id)).partitions = topic.partitions.iter().map(partition).collect();
            state.partitions_count += topic.partitions.len();
            topic.partitions.iter().for_each(|partition| state.count_replicas(&[], &partition.replicas));
        }
        snapshot.mirrors.iter().for_each(|change| state.apply_mirror(change));
        state
    }

    /// Applies changes of a delta that is still being decided. [`ClusterState::seal`] completes the
    /// delta.
    pub(crate) fn stage(&mut self, changes: &[Change]) {
        for change in changes {
            self.apply_change(change);
        }
    }

    /// Returns a copy on which topics can be staged. It lacks the parts that may be large and that
    /// no topic depends on: the rules of security, and the settings of groups and subscriptions.
    pub(crate) fn copy_for_topics(&self) -> ClusterState {
        ClusterState {
            brokers: self.brokers.clone(),
            topics: self.topics.clone(),
            names: self.names.clone(),
            folded: self.folded.clone(),
            replica_counts: self.replica_counts.clone(),
            leader_counts: self.leader_counts.clone(),
            plan: self.plan.clone(),
            broker_configs: self.broker_configs.clone(),
            named_configs: Default::default(),
            security: SecurityState::default(),
            delegation_tokens: DelegationTokens::default(),
            features: self.features.clone(),
            restore: None,
            mirrors: MirrorState::default(),
            deleted_topics: BTreeMap::new(),
            pinned_shards: BTreeMap::new(),
            ..*self
        }
    }

    /// Completes the delta whose changes were staged, by increasing the revision.
    pub(crate) fn seal(&mut self) {
        self.revision = Revision(self.revision.0 + 1);
    }

    fn apply_change(&mut self, change: &Change) {
        let revision = Revision(self.revision.0 + 1);
        match change {
            Change::BrokerRegistered(broker) => {
                self.last_replica = self.last_replica.max(ReplicaId(broker.replica));
                self.brokers.extend([by_id(broker.clone())]);
            }
            Change::TopicCreated { id, name, replication_factor, configs } => {
                self.create_topic(TopicId(*id), name, *replication_factor, configs);
            }
            Change::PartitionCreated { topic, partition, replicas: new } => {
                self.place(&[], new);
                let created =
                    PartitionState { replicas: replicas(new), revision, founders: Vec::new(), refoundings: 0 };
                let topic = self.topic_mut(TopicId(*topic));
                assert_eq!(*partition as usize, topic.partitions.len(), "partitions are created in order");
                topic.partitions.push(created);
                self.partitions_count += 1;
            }
            Change::ReplicasChanged { topic, partition, replicas: new } => {
                let (id, place) = (TopicId(*topic), *partition as usize);
                let old = self.topic_mut(id).partitions[place].clone();
                self.place(&old.replicas, new);
                let changed =
                    PartitionState { replicas: replicas(new), revision, founders: old.founders().to_vec(), ..old };
                self.topic_mut(id).partitions[place] = changed;
            }
            Change::PartitionRefounded { topic, partition, founder } => {
                let placed = &mut self.topic_mut(TopicId(*topic)).partitions[*partition as usize];
                placed.founders = replicas(&[*founder]);
                placed.refoundings += 1;
            }
            Change::TopicDeleted { id } => self.delete_topic(TopicId(*id)),
            Change::TopicConfigSet { topic, name, value } => {
                set(&mut self.topic_mut(TopicId(*topic)).configs, name.clone(), value.clone());
            }
            Change::BrokerConfigSet { broker, name, value } => {
                set(&mut self.broker_configs, (broker.map(NodeId), name.clone()), value.clone());
            }
            Change::NamedConfigSet(named) => self.named_configs[named.kind as usize].set(named),
            Change::Security(change) => self.security.apply(change),
            Change::Delegation(change) => self.delegation_tokens.apply(change),
            Change::FeatureSet { name, level } => self.features.set(name, *level),
            Change::StoreOwnerSet(owner) => self.store_owner = Some(*owner),
            Change::Restore(change) => self.apply_restore(*change),
            Change::Mirror(change) => self.apply_mirror(change),
            Change::DeletedTopic(change) => change.apply(&mut self.deleted_topics),
            Change::ProducerIdsReserved { upto } => self.next_producer_id = self.next_producer_id.max(*upto),
            Change::Plan(change) => self.apply_plan(change),
            Change::ShardsPinned(partition, shards) if shards.is_empty() => _ = self.pinned_shards.remove(partition),
            Change::ShardsPinned(partition, shards) => _ = self.pinned_shards.insert(*partition, shards.clone()),
            Change::BrokerRemoved(broker) => self.remove_broker(*broker),
            Change::Snapshot(_) => unreachable!("a snapshot stands alone in its delta, and is no decision"),
        }
    }

    fn delete_topic(&mut self, id: TopicId) {
        let name = self.names.remove(&id).expect("only a topic that exists is deleted");
        let topic = self.topics.remove(&name).expect("every id has its topic");
        self.partitions_count -= topic.partitions.len();
        for (partition, placed) in topic.iter() {
            self.plan.forget_partition(partition);
            self.pinned_shards.remove(&partition);
            self.restore.iter_mut().for_each(|restore| restore.forget(partition, placed.refoundings));
            self.count_replicas(&placed.replicas, &[]);
        }
        if let Some(folded) = folded(&name) {
            self.folded.remove(&folded);
        }
        if self.store_owner.is_some() && may_have_objects(&topic.configs) {
            let deleted = DeletedTopic {
                name: name.to_string(),
                partitions: topic.partitions.len() as u32,
                factor: topic.factor(),
                refoundings: topic.partitions.iter().map(|placed| placed.refoundings).max().unwrap_or(0),
                configs: topic.configs,
                is_expired: false,
            };
            self.deleted_topics.insert(id, deleted);
        }
    }

    fn apply_plan(&mut self, change: &PlanChange) {
        if let PlanChange::Pinned(released, false) = change {
            self.pinned_shards.remove(released);
        }
        self.plan.apply(change);
    }

    fn apply_mirror(&mut self, change: &MirrorChange) {
        match change {
            MirrorChange::Linked(topic, link) => self.topic_mut(*topic).mirror = Some(*link),
            change => self.mirrors.apply(change),
        }
    }

    fn apply_restore(&mut self, change: RestoreChange) {
        let mut restore = self.restore.take().unwrap_or_default();
        match change {
            RestoreChange::Begun(generation) => (restore.generation, restore.is_open) = (generation, true),
            RestoreChange::Partition(partition, point) => {
                let placed = &mut self.topic_mut(partition.topic).partitions[partition.partition.0 as usize];
                (placed.founders, placed.refoundings) = (vec![placed.replicas[0]], point.refoundings);
                restore.points.insert(partition, point);
            }
            RestoreChange::Ended => {
                restore.is_open = false;
                restore.points.retain(|partition, _| self.partition(*partition).is_some());
            }
        }
        self.restore = Some(restore);
    }

    fn remove_broker(&mut self, broker: NodeId) {
        assert_eq!(self.replicas_count(broker), 0, "broker {broker} leaves without replicas");
        let (registration, _) = self.brokers.remove(&broker).expect("only a broker that exists is removed");
        self.broker_configs.retain(|(of, _), _| *of != Some(broker));
        self.plan.remove_broker(broker, registration.directory);
    }

    /// Checks that a partition whose replicas were `old` gets no replica id that was used before.
    fn place(&mut self, old: &[PlacedReplica], new: &[StoredReplica]) {
        for replica in replicas(new).into_iter().filter(|replica| !old.contains(replica)) {
            assert!(replica.id > self.last_replica, "replica id {} was used before", replica.id);
            self.last_replica = replica.id;
        }
        self.count_replicas(old, new);
    }

    fn count_replicas(&mut self, removed: &[PlacedReplica], added: &[StoredReplica]) {
        added.iter().for_each(|replica| *self.replica_counts.entry(NodeId(replica.broker)).or_default() += 1);
        removed.iter().for_each(|replica| *self.replica_counts.entry(replica.broker).or_default() -= 1);
        self.replica_counts.retain(|_, count| *count > 0);
        added.iter().take(1).for_each(|first| *self.leader_counts.entry(NodeId(first.broker)).or_default() += 1);
        removed.iter().take(1).for_each(|first| *self.leader_counts.entry(first.broker).or_default() -= 1);
        self.leader_counts.retain(|_, count| *count > 0);
    }

    fn create_topic(&mut self, id: TopicId, name: &str, replication_factor: Option<u16>, configs: &[(String, String)]) {
        let name: Rc<str> = name.into();
        self.deleted_topics.remove(&id);
        if let Some(folded) = folded(&name) {
            self.folded.insert(folded, name.clone());
        }
        let configs = configs.iter().cloned().collect();
        let topic = Topic { id, name: name.clone(), partitions: Vec::new(), replication_factor, configs, mirror: None };
        assert!(self.topics.insert(name.clone(), topic).is_none(), "a name belongs to one topic");
        assert!(self.names.insert(id, name).is_none(), "a topic id is never given twice");
    }

    fn topic_mut(&mut self, id: TopicId) -> &mut Topic {
        let name = self.names.get(&id).expect("a change names a topic that exists");
        self.topics.get_mut(name).expect("names and topics agree")
    }
}

impl From<PlacedReplica> for StoredReplica {
    fn from(replica: PlacedReplica) -> Self {
        StoredReplica { broker: replica.broker.0, id: replica.id.0 }
    }
}

fn replicas(stored: &[StoredReplica]) -> Vec<PlacedReplica> {
    stored.iter().map(|replica| PlacedReplica { broker: NodeId(replica.broker), id: ReplicaId(replica.id) }).collect()
}

fn by_id(stored: RegisteredBroker) -> (NodeId, (BrokerRegistration, ReplicaId)) {
    let RegisteredBroker { broker, directory, endpoints, rack, address, replica } = stored;
    let (broker, directory) = (NodeId(broker), directory.map(DirectoryId));
    (broker, (BrokerRegistration { broker, directory, endpoints, rack, address }, ReplicaId(replica)))
}

fn set<K: Ord>(map: &mut BTreeMap<K, String>, key: K, value: Option<String>) {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    fn applied(changes: Vec<Change>) -> ClusterState {
        let mut state = ClusterState::default();
        state.apply(&Delta { changes });
        state
    }

    fn topic(id: u128, name: &str) -> Change {
        Change::TopicCreated { id, name: name.into(), replication_factor: None, configs: vec![] }
    }

    fn on(broker: i32, id: u64) -> StoredReplica {
        StoredReplica { broker, id }
    }

    #[test]
    fn a_topic_is_found_by_name_and_id_until_it_is_deleted() {
        let mut state = applied(vec![
            topic(7, "a"),
            Change::PartitionCreated { topic: 7, partition: 0, replicas: vec![on(1, 16)] },
        ]);
        let partition = TopicIdPartition { topic: TopicId(7), partition: PartitionId(0) };
        assert_eq!(state.topic_by_id(TopicId(7)).map(|topic| &*topic.name), Some("a"));
        assert_eq!(state.partition(partition).and_then(|state| state.replica_on(NodeId(1))), Some(ReplicaId(16)));
        state.apply(&Delta { changes: vec![Change::TopicDeleted { id: 7 }] });
        assert!(state.topic("a").is_none() && state.partition(partition).is_none());
        assert_eq!(state.revision(), Revision(2));
    }

    #[test]
    fn a_replica_that_stays_keeps_its_id() {
        let created = Change::PartitionCreated { topic: 7, partition: 0, replicas: vec![on(1, 16), on(2, 17)] };
        let mut state = applied(vec![topic(7, "a"), created]);
        let change = |replicas| Delta { changes: vec![Change::ReplicasChanged { topic: 7, partition: 0, replicas }] };
        state.apply(&change(vec![on(2, 17), on(3, 18)]));
        let partition = &state.topic("a").expect("created").partitions[0];
        assert_eq!(partition.brokers().collect::<Vec<_>>(), [NodeId(2), NodeId(3)]);
        assert_eq!(partition.revision, Revision(2));
    }

    #[test]
    #[should_panic(expected = "replica id 16 was used before")]
    fn a_replica_id_is_never_used_again() {
        let created = |topic| Change::PartitionCreated { topic, partition: 0, replicas: vec![on(1, 16)] };
        let mut state = applied(vec![topic(7, "a"), created(7), Change::TopicDeleted { id: 7 }, topic(8, "a")]);
        let mut restored = ClusterState::default();
        restored.apply(&Delta { changes: vec![Change::Snapshot(Box::new(state.snapshot()))] });
        assert_eq!(restored, state);
        state = restored;
        state.apply(&Delta { changes: vec![created(8)] });
    }

    #[test]
    fn names_that_differ_in_dots_and_underscores_collide() {
        let state = applied(vec![topic(7, "a.b_c")]);
        assert!(state.colliding("a_b.c").is_some());
        assert!(state.colliding("a.b_c").is_none(), "the same name is another matter");
        assert!(state.colliding("abc").is_none());
        let mut state = state;
        state.apply(&Delta { changes: vec![Change::TopicDeleted { id: 7 }] });
        assert!(state.colliding("a_b.c").is_none());
    }

    #[test]
    fn an_unset_setting_is_removed() {
        let set = |value: Option<&str>| Change::TopicConfigSet {
            topic: 7,
            name: "retention.ms".into(),
            value: value.map(Into::into),
        };
        let mut state = applied(vec![topic(7, "a"), set(Some("5"))]);
        assert_eq!(state.topic("a").expect("created").configs["retention.ms"], "5");
        state.apply(&Delta { changes: vec![set(None)] });
        assert!(state.topic("a").expect("created").configs.is_empty());
    }
}
