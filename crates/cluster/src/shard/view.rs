//! The metadata of the cluster as one shard sees it: topics and settings, the shards and leaders of
//! partitions. Reads need no other shard.
//!
//! Invariant: a view changes only by whole deltas and by reports about the actual state.

use std::cell::{Cell, Ref, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_model::{NodeId, PartitionId, ReplicaId, ShardId, Term, TopicId, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_settings::{BrokerConfig, BrokerSettings, GroupConfig, TelemetrySubscription, TopicConfig};

use crate::metadata::change::{Change, Delta, StoredReplica};
use crate::metadata::moves::PinnedShards;
use crate::metadata::state::{ClusterState, Topic};
use crate::shard::configs::Configs;
use crate::shard::shard_assignment::Placement;
use crate::shard::status::{OwnerReport, Presence, Statuses};

/// One shard's read copy of the cluster's metadata.
pub(crate) struct View {
    node: NodeId,
    state: RefCell<ClusterState>,
    /// The shards of the replicas on this broker.
    placement: RefCell<Placement>,
    statuses: RefCell<Statuses>,
    /// The controller, and the time since which this is known.
    controller: Cell<(Option<NodeId>, rt::Instant)>,
    /// See [`View::intermediaries`].
    intermediaries: RefCell<BTreeMap<NodeId, NodeId>>,
    configs: RefCell<Configs>,
    /// Deleted topics that [`View::take_deleted_topics`] has not returned yet, with their names.
    deleted: RefCell<BTreeMap<TopicId, Rc<str>>>,
    changed: Notify,
    /// The time at which the last delta was applied.
    applied_at: Cell<rt::Instant>,
}

impl View {
    /// Creates a view that has only the settings with which the broker was started.
    pub(crate) fn new(node: NodeId, settings: Arc<BrokerSettings>) -> Self {
        let mut statuses = Statuses::default();
        statuses.set_presence(node, Presence::Starting, rt::now());
        View {
            node,
            state: RefCell::default(),
            placement: RefCell::new(Placement::new(rt::shard_count())),
            statuses: RefCell::new(statuses),
            controller: Cell::new((None, rt::now())),
            intermediaries: RefCell::default(),
            configs: RefCell::new(Configs::new(node, settings)),
            deleted: RefCell::default(),
            changed: Notify::new(),
            applied_at: Cell::new(rt::now()),
        }
    }

    /// Borrows the state of the cluster. The borrow must not be held across an await.
    pub(crate) fn state(&self) -> Ref<'_, ClusterState> {
        self.state.borrow()
    }

    /// Returns the broker's current settings, including those altered at run time.
    pub(crate) fn settings(&self) -> Rc<BrokerConfig> {
        self.configs.borrow().broker()
    }

    /// Returns the broker's current settings by layer.
    pub(crate) fn layers(&self) -> Rc<BrokerSettings> {
        self.configs.borrow().layers()
    }

    /// Returns the current settings of a topic.
    pub(crate) fn topic_config(&self, topic: &Topic) -> Rc<TopicConfig> {
        self.configs.borrow_mut().topic(topic)
    }

    /// Returns the current settings of a group.
    pub(crate) fn group_config(&self, group: &str) -> Rc<GroupConfig> {
        self.configs.borrow_mut().group(&self.state(), group)
    }

    /// Returns the current telemetry subscriptions.
    pub(crate) fn subscriptions(&self) -> Rc<[TelemetrySubscription]> {
        self.configs.borrow_mut().subscriptions(&self.state())
    }

    /// Returns the id of the replica of `partition` on this broker, if there is one.
    pub(crate) fn replica_here(&self, partition: TopicIdPartition) -> Option<ReplicaId> {
        self.state.borrow().partition(partition)?.replica_on(self.node)
    }

    /// Returns the shard that owns the replica of `partition` on this broker.
    pub(crate) fn shard_of(&self, partition: TopicIdPartition) -> Option<ShardId> {
        self.placement.borrow().shard_of(partition)
    }

    /// Chooses a shard for each replica that `delta`, which is not applied yet, places on this
    /// broker.
    pub(crate) fn place(&self, delta: &Delta) -> Vec<(TopicIdPartition, ShardId)> {
        let rank = |(partition, replicas): (_, &[StoredReplica])| {
            Some((partition, replicas.iter().position(|replica| replica.broker == self.node.0)?))
        };
        let mut placement = self.placement.borrow_mut();
        for change in &delta.changes {
            // A replica that exists reaches its shard by a relocation.
            if let Change::ShardsPinned(partition, shards) = change
                && let Some(shard) = self.own_shard_among(shards).filter(|_| placement.shard_of(*partition).is_none())
            {
                placement.put(*partition, shard);
            }
        }
        placement.place_all(placed_by(delta).into_iter().filter_map(rank).collect())
    }

    /// Returns the shard that an operator has chosen on this broker, unless the choice has no
    /// effect: the shard is not active, or clients no longer see shards.
    pub(crate) fn own_shard_among(&self, pinned: &PinnedShards) -> Option<ShardId> {
        pinned.get(&self.node).copied().filter(|shard| shard.0 < rt::active_shards() && self.settings().shard_direct)
    }

    /// Sets the shards among which [`View::place`] chooses.
    pub(crate) fn set_open_shards(&self, shards: Vec<usize>) {
        self.placement.borrow_mut().set_open(shards);
    }

    /// Records that the replica of `partition` on this broker has another shard.
    pub(crate) fn note_relocation(&self, partition: TopicIdPartition, shard: ShardId) {
        self.placement.borrow_mut().put(partition, shard);
        self.changed.notify_all();
    }

    /// Returns the id of this broker.
    pub(crate) fn node(&self) -> NodeId {
        self.node
    }

    /// Returns whether the cluster has another broker to which this one can connect.
    pub(crate) fn has_peers(&self) -> bool {
        self.state().brokers().any(|broker| broker.broker != self.node && broker.address.is_some())
    }

    /// Borrows the actual state. The borrow must not be held across an await.
    pub(crate) fn statuses(&self) -> Ref<'_, Statuses> {
        self.statuses.borrow()
    }

    /// Returns the broker that leads `partition`, and its term.
    pub(crate) fn leader(&self, partition: TopicIdPartition) -> Option<(NodeId, Term)> {
        self.statuses().partition(partition)?.leader()
    }

    /// Returns the broker that is the controller.
    pub(crate) fn controller(&self) -> Option<NodeId> {
        self.controller.get().0
    }

    /// Returns whether this broker has been the controller for at least `time`.
    pub(crate) fn has_been_controller(&self, time: Duration) -> bool {
        let (controller, since) = self.controller.get();
        controller == Some(self.node) && since.elapsed() >= time
    }

    /// Returns what this broker is doing.
    pub(crate) fn own_presence(&self) -> Presence {
        self.statuses().broker(self.node).expect("a view begins with the presence of its broker").presence
    }

    /// Returns whether a broker has had its `presence` for at least `time`.
    pub(crate) fn has_been(&self, broker: NodeId, presence: Presence, time: Duration) -> bool {
        self.statuses()
            .broker(broker)
            .is_some_and(|status| status.presence == presence && status.since.elapsed() >= time)
    }

    /// Returns the brokers that do not answer this broker.
    pub(crate) fn unreachable(&self) -> Vec<NodeId> {
        self.state().nodes().filter(|broker| self.has_been(*broker, Presence::Unreachable, Duration::ZERO)).collect()
    }

    /// Returns the topics that were deleted since the last call, with their names.
    pub(crate) fn take_deleted_topics(&self) -> BTreeMap<TopicId, Rc<str>> {
        self.deleted.take()
    }

    /// Notified when the view has changed, or the partitions of this shard.
    pub(crate) fn changed(&self) -> &Notify {
        &self.changed
    }

    /// Returns when the desired state or the presence of a broker last changed.
    pub(crate) fn changed_at(&self) -> rt::Instant {
        self.statuses().presence_changed_at().max(self.applied_at.get())
    }

    /// Applies one committed delta, or the snapshot with which a start begins. `placed` has the
    /// shards of the replicas that the delta places on this broker. Returns the partitions that the
    /// delta creates or deletes, or whose replicas it changes.
    pub(crate) fn apply(&self, delta: &Delta, placed: &[(TopicIdPartition, ShardId)]) -> Vec<TopicIdPartition> {
        let touched = self.touched(delta);
        self.applied_at.set(rt::now());
        self.state.borrow_mut().apply(delta);
        let state = self.state.borrow();
        self.configs.borrow_mut().apply(&state, delta);
        let mut placement = self.placement.borrow_mut();
        placed.iter().for_each(|(partition, shard)| placement.put(*partition, *shard));
        for partition in &touched {
            if self.replica_here(*partition).is_none() {
                placement.remove(*partition);
            }
        }
        self.statuses.borrow_mut().state_changed(&state, &touched, rt::now());
        self.changed.notify_all();
        touched
    }

    /// Returns the partitions that `delta` places or deletes, and notes the topics that it deletes.
    fn touched(&self, delta: &Delta) -> Vec<TopicIdPartition> {
        let state = self.state.borrow();
        let mut touched: Vec<_> = placed_by(delta).into_iter().map(|(partition, _)| partition).collect();
        for topic in deleted_by(&state, delta) {
            touched.extend(topic.iter().map(|(partition, _)| partition));
            self.deleted.borrow_mut().insert(topic.id, topic.name.clone());
        }
        touched
    }

    /// Processes reports from the shards that own the replicas.
    pub(crate) fn note_reports(&self, reports: &[OwnerReport]) {
        let (state, now) = (self.state(), rt::now());
        reports.iter().for_each(|report| self.statuses.borrow_mut().note(&state, report.clone(), now));
        self.changed.notify_all();
    }

    /// Processes news of a broker. With `is_outdated`, its earlier reports no longer hold.
    pub(crate) fn note_broker(&self, broker: NodeId, presence: Presence, is_outdated: bool, reports: &[OwnerReport]) {
        self.statuses.borrow_mut().set_presence(broker, presence, rt::now());
        if is_outdated {
            self.statuses.borrow_mut().forget(&self.state(), broker, rt::now());
        }
        self.note_reports(reports);
    }

    /// Returns the brokers to which this one cannot connect, each with a broker that reaches both.
    pub(crate) fn intermediaries(&self) -> BTreeMap<NodeId, NodeId> {
        self.intermediaries.borrow().clone()
    }

    /// Records through which other broker, if any, `broker` is reached.
    pub(crate) fn note_intermediary(&self, broker: NodeId, intermediary: Option<NodeId>) {
        match intermediary {
            Some(intermediary) => self.intermediaries.borrow_mut().insert(broker, intermediary),
            None => self.intermediaries.borrow_mut().remove(&broker),
        };
    }

    /// Records which broker is the controller.
    pub(crate) fn note_controller(&self, controller: Option<NodeId>) {
        self.controller.set((controller, rt::now()));
        self.changed.notify_all();
    }
}

/// Returns the partitions whose replicas `delta` sets, each with these replicas.
fn placed_by(delta: &Delta) -> Vec<(TopicIdPartition, &[StoredReplica])> {
    let mut placed = Vec::new();
    for topic in delta.snapshot().iter().flat_map(|snapshot| &snapshot.topics) {
        placed.extend((0..).zip(&topic.partitions).map(|(id, partition)| (at(topic.id, id), &partition.replicas[..])));
    }
    for change in &delta.changes {
        if let Change::PartitionCreated { topic, partition, replicas }
        | Change::ReplicasChanged { topic, partition, replicas } = change
        {
            placed.push((at(*topic, *partition), replicas));
        }
    }
    placed
}

/// Returns the topics of `state` that `delta` deletes. A snapshot deletes those that it lacks.
fn deleted_by<'a>(state: &'a ClusterState, delta: &Delta) -> Vec<&'a Topic> {
    if let Some(snapshot) = delta.snapshot() {
        let kept: BTreeSet<u128> = snapshot.topics.iter().map(|topic| topic.id).collect();
        return state.topics().filter(|topic| !kept.contains(&topic.id.0)).collect();
    }
    let deleted = |change: &Change| match change {
        Change::TopicDeleted { id } => {
            Some(state.topic_by_id(TopicId(*id)).expect("only a topic that exists is deleted"))
        }
        _ => None,
    };
    delta.changes.iter().filter_map(deleted).collect()
}

fn at(topic: u128, partition: i32) -> TopicIdPartition {
    TopicIdPartition { topic: TopicId(topic), partition: PartitionId(partition) }
}
