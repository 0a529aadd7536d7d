//! One shard's part of the cluster service: its view of the metadata, the partitions that are open
//! on the shard, and the way to the controller.
//!
//! Reads use the shard's own view and need no other shard. Changes go through [`Cluster::submit`],
//! which sends a command to the controller on shard 0 and returns when this shard's view contains
//! the result.

use std::cell::{OnceCell, Ref, RefCell};
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::sync::{Notify, Semaphore};
use ailurus_model::{NodeId, ShardId, Term, TopicId, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_settings::{BrokerConfig, BrokerSettings, TopicConfig};
use ailurus_storage::{DataDir, Log, Storage, StorageConfig};

use crate::brokers::{BrokerRegistration, Endpoint};
use crate::change::Delta;
use crate::command::{Command, ConfigChange, ConfigRefusal, MorePartitions, Reply, alter_configs};
use crate::controller::{Controller, QuorumView, Unavailable};
use crate::identity::Identity;
use crate::limits::ClientLimits;
use crate::plan::{self, Defaults, NewTopic, TopicRefusal};
use crate::reconciler::Reconciler;
use crate::replica_ids::ReplicaIds;
use crate::state::{ClusterState, Topic};
use crate::view::View;

/// Options for starting the cluster service of a broker.
#[derive(Clone)]
pub struct ClusterOptions {
    /// The broker's settings as of the start, without those altered at run time.
    pub settings: Arc<BrokerSettings>,
    /// Configuration of the storage, including the data directory.
    pub storage: StorageConfig,
    /// Memory limits of each shard for the state it keeps about clients.
    pub limits: ClientLimits,
    /// The addresses at which the broker can be reached.
    pub endpoints: Vec<Endpoint>,
}

/// One shard's part of the cluster service.
pub struct Cluster {
    identity: Identity,
    options: ClusterOptions,
    /// This service on all shards.
    handle: OnceCell<Sharded<Cluster>>,
    views: Sharded<View>,
    view: Rc<View>,
    storage: Rc<Storage>,
    reconciler: Rc<Reconciler>,
    /// Held by the append that waits for memory, so that appends keep their order.
    append_turn: Rc<Semaphore>,
    /// The controller. Only shard 0 has it, until the service stops.
    controller: RefCell<Option<Rc<Controller>>>,
    /// The lock on the data directory. Only shard 0 has it.
    _data_dir: Option<Rc<DataDir>>,
    /// Background tasks, which run until the partitions are closed.
    background: RefCell<Vec<rt::Task<()>>>,
}

/// The parts of the service that were opened on one shard before the service starts.
pub(crate) struct Opened {
    pub(crate) storage: Rc<Storage>,
    /// Logs of partitions that storage found.
    pub(crate) logs: Vec<Rc<Log>>,
    /// The controller. Only shard 0 has it.
    pub(crate) controller: Option<Rc<Controller>>,
    /// The lock on the data directory. Only shard 0 has it.
    pub(crate) data_dir: Option<Rc<DataDir>>,
}

impl Cluster {
    /// Creates this shard's part of the service.
    pub(crate) fn new(identity: Identity, options: ClusterOptions, views: Sharded<View>, opened: Opened) -> Self {
        let Opened { storage, logs, controller, data_dir } = opened;
        let producer_bytes = options.limits.producer_bytes;
        Cluster {
            reconciler: Reconciler::new(identity.node, views, storage.clone(), logs, producer_bytes),
            identity,
            options,
            handle: OnceCell::new(),
            views,
            view: views.local(),
            storage,
            append_turn: Semaphore::new(1),
            controller: RefCell::new(controller),
            _data_dir: data_dir,
            background: RefCell::default(),
        }
    }

    /// Sets the handle to this service on all shards. Must be called once, before the service is
    /// used.
    pub(crate) fn connect(&self, handle: Sharded<Cluster>) {
        assert!(self.handle.set(handle).is_ok(), "a service starts once");
    }

    /// Returns the id of this broker.
    pub fn node(&self) -> NodeId {
        self.identity.node
    }

    /// Returns the properties that this broker reports to the controller.
    pub(crate) fn registration(&self) -> BrokerRegistration {
        BrokerRegistration {
            broker: self.identity.node,
            directory: Some(self.identity.directory),
            endpoints: self.options.endpoints.clone(),
            rack: self.settings().broker_rack.clone(),
        }
    }

    /// Returns the cluster's id.
    pub fn cluster_id(&self) -> &str {
        &self.identity.cluster_id
    }

    /// Returns the path of the data directory.
    pub fn data_dir(&self) -> &Path {
        &self.options.storage.dir
    }

    /// Returns the handle to this service on all shards.
    pub fn sharded(&self) -> Sharded<Cluster> {
        *self.handle.get().expect("the handle was set when the service started")
    }

    /// Returns this shard's memory limits for the state it keeps about clients.
    pub fn limits(&self) -> ClientLimits {
        self.options.limits
    }

    /// Borrows the state of the cluster. The borrow must not be held across an await.
    pub fn state(&self) -> Ref<'_, ClusterState> {
        self.view.state()
    }

    /// Returns the topics that were deleted since the last call, with their names, as far as this
    /// shard knows. Only one service per shard may call this: the group coordinator, which stores
    /// committed offsets for topics. A new topic with the same name may exist already.
    pub fn take_deleted_topics(&self) -> BTreeMap<TopicId, Rc<str>> {
        self.view.take_deleted_topics()
    }

    /// Returns the broker's current settings, including those altered at run time.
    pub fn settings(&self) -> Rc<BrokerConfig> {
        self.view.settings()
    }

    /// Returns the broker's current settings by layer, which shows the source of each value.
    pub fn layers(&self) -> Rc<BrokerSettings> {
        self.view.layers()
    }

    /// Returns the current settings of a topic.
    pub fn topic_config(&self, topic: &Topic) -> Rc<TopicConfig> {
        self.view.topic_config(topic)
    }

    /// Returns the shard that owns `partition`, if this broker has a replica of it.
    pub fn shard_of(&self, partition: TopicIdPartition) -> Option<ShardId> {
        self.view.shard_of(partition)
    }

    /// Returns the leader of `partition` and its epoch, or `None` while the partition has no
    /// leader.
    pub fn leader(&self, partition: TopicIdPartition) -> Option<(NodeId, Term)> {
        self.view.leader(partition)
    }

    /// Returns the partition if this shard owns it and it is open.
    pub fn partition(&self, partition: TopicIdPartition) -> Option<Rc<Partition>> {
        self.reconciler.partition(partition)
    }

    /// Returns all partitions that are open on this shard.
    pub fn partitions(&self) -> Vec<Rc<Partition>> {
        self.reconciler.partitions()
    }

    /// Notified when the state, the leaders or the partitions of this shard have changed.
    pub fn changed(&self) -> &Notify {
        self.view.changed()
    }

    /// Returns the storage of this shard.
    pub fn storage(&self) -> &Rc<Storage> {
        &self.storage
    }

    /// Waits until this shard has memory for more entries that are not yet in segments. Callers
    /// proceed in the order of their calls. A call that need not wait completes at its first poll.
    pub async fn until_space(&self) {
        let _turn = self.append_turn.acquire(1).await;
        self.storage.until_space().await;
    }

    /// Sends `command` to the controller and returns its reply. By then, this shard's state
    /// contains the result.
    ///
    /// # Errors
    /// [`Unavailable`].
    pub async fn submit(&self, command: Command) -> Result<Reply, Unavailable> {
        let decide = |cluster: Rc<Cluster>| async move {
            let controller = cluster.controller().ok_or(Unavailable)?;
            controller.submit(command, &cluster.layers()).await
        };
        self.sharded().on_async(ShardId(0), Lane::Cluster, decide).await
    }

    /// Returns the state of the controller's log.
    ///
    /// # Errors
    /// [`Unavailable`] if the controller is being stopped.
    pub async fn quorum(&self) -> Result<QuorumView, Unavailable> {
        let view = |cluster: &Rc<Cluster>| Some(cluster.controller()?.quorum());
        self.sharded().on(ShardId(0), Lane::Cluster, view).await.ok_or(Unavailable)
    }

    /// Returns the topic for group state as the settings define it. It is compacted, and has
    /// fewer replicas as long as there are fewer brokers. Its compaction settings do not follow
    /// the broker's defaults, because the time to load a coordinator depends on them.
    pub fn offsets_topic(&self) -> NewTopic {
        let settings = self.settings();
        let configs = [
            ("cleanup.policy", "compact".to_string()),
            ("compression.type", "producer".to_string()),
            ("min.cleanable.dirty.ratio", "0.3".to_string()),
            ("min.compaction.lag.ms", "0".to_string()),
            ("segment.bytes", settings.offsets_topic_segment_bytes.to_string()),
        ];
        NewTopic {
            name: crate::OFFSETS_TOPIC.into(),
            partitions: Some(settings.offsets_topic_num_partitions),
            replication_factor: Some(settings.offsets_topic_replication_factor),
            allows_fewer_replicas: true,
            assignments: Vec::new(),
            configs: configs.map(|(name, value)| (name.to_string(), value)).into(),
        }
    }

    /// Validates the creation of `topics`, each on its own, without creating them.
    pub fn check_create(&self, topics: &[NewTopic]) -> Vec<Result<TopicId, TopicRefusal>> {
        let (state, layers) = (self.state(), self.layers());
        let defaults = Defaults::new(&layers);
        let check = |topic| {
            let mut ids = ReplicaIds::unused();
            plan::create_topic(&state, topic, TopicId::NONE, &mut ids, &defaults).map(|_| TopicId::NONE)
        };
        topics.iter().map(check).collect()
    }

    /// Validates an alteration of settings without applying it.
    ///
    /// # Errors
    /// The reason for which the alteration would be refused.
    pub fn check_alter(&self, change: ConfigChange) -> Result<(), ConfigRefusal> {
        alter_configs(&self.state(), &self.layers(), change).map(|_| ())
    }

    /// Validates a request for more partitions without creating them.
    ///
    /// # Errors
    /// The reason for which the request would be refused.
    pub fn check_create_partitions(&self, more: &MorePartitions) -> Result<TopicId, TopicRefusal> {
        let (layers, sets) = (self.layers(), more.assignments.as_deref());
        let defaults = Defaults::new(&layers);
        let mut ids = ReplicaIds::unused();
        plan::create_partitions(&self.state(), &more.name, more.count, sets, &mut ids, &defaults).map(|_| TopicId::NONE)
    }

    /// Waits until every partition of the topic has a leader. Returns false if the topic does not
    /// exist, or if not all partitions have a leader after `limit`.
    pub async fn until_led(&self, name: &str, limit: Duration) -> bool {
        let led = || {
            let state = self.state();
            let Some(topic) = state.topic(name) else { return Some(false) };
            topic.iter().all(|(partition, _)| self.leader(partition).is_some()).then_some(true)
        };
        rt::timeout(limit, self.changed().until(led)).await.unwrap_or(false)
    }

    /// Applies one committed delta to this shard. `placed` has the shards of the partitions that
    /// the delta creates.
    pub(crate) fn apply(&self, delta: &Delta, placed: &[(TopicIdPartition, ShardId)]) {
        let gone = self.view.apply(delta, placed);
        self.reconciler.reconcile(placed.iter().map(|(partition, _)| *partition).chain(gone));
        self.reconciler.reconfigure(delta);
    }

    /// Returns the views of all shards.
    pub(crate) fn views(&self) -> Sharded<View> {
        self.views
    }

    /// Returns this shard's view.
    pub(crate) fn view(&self) -> &View {
        &self.view
    }

    /// Returns this shard's reconciler.
    pub(crate) fn reconciler(&self) -> &Rc<Reconciler> {
        &self.reconciler
    }

    /// Returns the controller if it runs on this shard.
    pub(crate) fn controller(&self) -> Option<Rc<Controller>> {
        self.controller.borrow().clone()
    }

    /// Adds background tasks, which run until the partitions are closed.
    pub(crate) fn run_in_background(&self, tasks: impl IntoIterator<Item = rt::Task<()>>) {
        self.background.borrow_mut().extend(tasks);
    }

    /// Ends the background tasks and closes all partitions of this shard.
    pub(crate) async fn close_partitions(&self) {
        self.background.take();
        self.reconciler.close().await;
    }

    /// Closes the controller, if it runs on this shard.
    pub(crate) fn close_controller(&self) {
        if let Some(controller) = self.controller.take() {
            controller.close();
        }
    }
}
