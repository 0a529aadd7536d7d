//! One shard's part of the cluster service: its view of the metadata, the partitions that are open
//! on the shard, and the way to the controller.
//!
//! Reads use the shard's own view and need no other shard. Changes go through
//! [`ClusterShard::submit`], which sends a command through shard 0 to the controller, on whichever
//! broker it is, and returns when this shard's view contains the result.
//!
//! Reading order:
//! - `view`: the read copy of the metadata, with [`status`] and `configs`.
//! - [`shard_assignment`]: the shard of each replica; `reconciler`: opens and removes replicas,
//!   with `log_config` and `limits`.
//! - `leading`: the duties of leaders; [`damage`]: damaged records.
//! - [`locality`]: the replica from which a consumer reads.
//! - [`auditor`]: the audit log, for the broker's own changes.
//! - [`waiting`]: waits for many partitions.

pub mod auditor;
pub(crate) mod configs;
pub mod damage;
pub(crate) mod leading;
pub(crate) mod limits;
pub mod locality;
pub(crate) mod log_config;
pub(crate) mod reconciler;
pub mod shard_assignment;
pub mod status;
pub(crate) mod view;
pub mod waiting;

use std::cell::{Cell, OnceCell, Ref, RefCell, RefMut};
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::{Rc, Weak};
use std::time::Duration;

use ailurus_base::sync::{Notify, Semaphore};
use ailurus_model::{NodeId, Revision, ShardId, Term, TopicId, TopicIdPartition, Voter};
use ailurus_partition::Partition;
use ailurus_replica::{Replica, ReplicaHost, ReplicaRole};
use ailurus_rpc::{Peer, Rpc};
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_security::acl::{Authorizer, Caller, Operation, ResourceType};
use ailurus_settings::{BrokerConfig, BrokerSettings, GroupConfig, TelemetrySubscription, TopicConfig};
use ailurus_storage::Storage;

use crate::balancing::shard_state::Balancing;
use crate::controller::command::{Command, ConfigChange, ConfigRefusal, MorePartitions, Reply, alter_configs};
use crate::controller::features::{self, FeatureRefusal, FeatureUpdate};
use crate::controller::orders::Order;
use crate::controller::topic_rules;
use crate::controller::topics::{self, Defaults, NewTopic, TopicRefusal};
use crate::controller::{Controller, QuorumView, Unavailable};
use crate::controller::{mirrors, tiered_default};
use crate::health::delays::{FollowerDelays, KnownDelays};
use crate::metadata::change::{CONTROLLER, Delta};
use crate::metadata::features::Feature;
use crate::metadata::release::Release;
use crate::metadata::replica_ids::ReplicaIds;
use crate::metadata::state::{ClusterState, PartitionState, Topic};
use crate::node::identity::Identity;
use crate::node::options::ClusterOptions;
use crate::peers::gateway::Gateway;
use crate::peers::messages::{ITEMS_MAX, PeerRequest, ReplicaPosition, call};
use crate::peers::transport::Transport;
use crate::shard::auditor::BrokerAuditor;
use crate::shard::limits::ClientLimits;
use crate::shard::reconciler::Reconciler;
use crate::shard::status::{BrokerStatus, PartitionStatus, Presence};
use crate::shard::view::View;
use crate::store::replicas::ReplicaStore;
use crate::store::requests::StoreServer;
use crate::upgrade::directory::DirectoryLevel;

/// Time within which other brokers must tell the positions of their replicas.
const POSITIONS_TIME_MAX: Duration = Duration::from_secs(2);
/// Time after which a broker that has just started again is known to be reachable.
const RECONNECT_TIME: Duration = Duration::from_secs(2);
/// Time limit of [`ClusterShard::catch_up`]. It is short, because clients wait meanwhile.
const CATCH_UP_TIME_MAX: Duration = Duration::from_millis(500);
/// Time for which a shard may rely on its state after it has caught up with the controller.
const STATE_LEASE: Duration = Duration::from_millis(500);
/// Time within which the shards of a busy broker learn that it has lost its controller.
const CONTROLLER_NEWS_MAX: Duration = Duration::from_secs(5);

/// Maximum number of orders in one command, so that its delta stays small.
const ORDERS_MAX: usize = 1000;

/// One shard's part of the cluster service.
pub struct ClusterShard {
    identity: Identity,
    options: ClusterOptions,
    /// This service on all shards.
    handle: OnceCell<Sharded<ClusterShard>>,
    views: Sharded<View>,
    view: Rc<View>,
    storage: Rc<Storage>,
    reconciler: Rc<Reconciler>,
    balancing: Balancing,
    follower_delays: RefCell<FollowerDelays>,
    /// Used only on shard 0.
    known_delays: RefCell<KnownDelays>,
    store_server: RefCell<Option<StoreServer>>,
    authorizer: Option<Authorizer>,
    auditor: RefCell<Option<Weak<dyn BrokerAuditor>>>,
    /// Held by the append that waits for memory, so that appends keep their order.
    append_turn: Rc<Semaphore>,
    /// Held while the controller is asked for its latest state.
    catch_up_turn: Rc<Semaphore>,
    /// This shard has applied all changes that were committed before this time.
    caught_up_at: Cell<rt::Instant>,
    host: Rc<ReplicaHost>,
    rpc: Rc<Rpc>,
    /// The way to the controller and the lock on the data directory. Only shard 0 has them.
    attached: OnceCell<(Transport, DirectoryLevel)>,
    /// Background tasks, which run until the partitions are closed.
    background: RefCell<Vec<rt::Task<()>>>,
}

/// The services on which the cluster service builds.
#[derive(Clone, Copy)]
pub(crate) struct Parts {
    pub(crate) views: Sharded<View>,
    pub(crate) hosts: Sharded<ReplicaHost>,
    pub(crate) rpcs: Sharded<Rpc>,
}

impl ClusterShard {
    /// Creates this shard's part of the service.
    pub(crate) fn new(identity: Identity, options: ClusterOptions, parts: Parts, storage: Rc<Storage>) -> Self {
        let Parts { views, hosts, rpcs } = parts;
        let found = storage.logs().into_iter().filter(|log| log.id().replica != identity.controller_replica).collect();
        let settings = views.local().settings();
        let authorizer = || Authorizer::new(&settings.super_users, settings.allow_everyone_if_no_acl_found);
        ClusterShard {
            store_server: RefCell::default(),
            auditor: RefCell::default(),
            authorizer: (!settings.authorizer_class_name.is_empty()).then(authorizer),
            reconciler: Reconciler::new(
                views,
                hosts.local(),
                storage.clone(),
                found,
                options.limits.producer_bytes,
                options.tiering.as_ref().map(|open| open(&settings)),
                options.keeps_tiered_records,
            ),
            identity,
            options,
            handle: OnceCell::new(),
            views,
            view: views.local(),
            storage,
            balancing: Balancing::new(),
            follower_delays: RefCell::default(),
            known_delays: RefCell::default(),
            append_turn: Semaphore::new(1),
            catch_up_turn: Semaphore::new(1),
            caught_up_at: Cell::new(rt::Instant::ZERO),
            host: hosts.local(),
            rpc: rpcs.local(),
            attached: OnceCell::new(),
            background: RefCell::default(),
        }
    }

    /// Gives shard 0 the parts that only it has. Must be called once, before the service is used.
    pub(crate) fn attach(&self, transport: Transport, directory: DirectoryLevel) {
        assert!(self.attached.set((transport, directory)).is_ok(), "a service starts once");
    }

    /// Sets the handle to this service on all shards. Must be called once, before the service is
    /// used.
    pub(crate) fn connect(&self, handle: Sharded<ClusterShard>) {
        assert!(self.handle.set(handle).is_ok(), "a service starts once");
    }

    /// Returns the id of this broker.
    pub fn node(&self) -> NodeId {
        self.identity.node
    }

    /// Returns the program that this broker runs.
    pub fn release(&self) -> &Release {
        &self.options.release
    }

    /// Returns the level of a feature that is in effect.
    pub fn feature_level(&self, feature: Feature) -> i16 {
        self.state().features().level(feature, &self.settings())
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
    pub fn sharded(&self) -> Sharded<ClusterShard> {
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

    /// Returns the authorizer, if `authorizer.class.name` is set.
    #[inline]
    pub fn authorizer(&self) -> Option<&Authorizer> {
        self.authorizer.as_ref()
    }

    /// Returns whether operations that the authorizer denies are refused, and not only reported.
    pub fn enforces_acls(&self) -> bool {
        self.settings().authorizer_mode != "observe"
    }

    /// Returns whether this broker lets `caller` perform `operation` on a resource.
    pub fn allows(&self, caller: Caller<'_>, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.authorizer().is_none_or(|authorizer| {
            authorizer.allows(self.state().security().acls(), caller, operation, resource_type, name)
                || !self.enforces_acls()
        })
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

    /// Returns the current settings of a group, whether the group exists or not. This is cheap
    /// enough for each request.
    pub fn group_config(&self, group: &str) -> Rc<GroupConfig> {
        self.view.group_config(group)
    }

    /// Returns the current telemetry subscriptions.
    pub fn subscriptions(&self) -> Rc<[TelemetrySubscription]> {
        self.view.subscriptions()
    }

    /// Borrows the counts of the produce requests that followers have delayed. The borrow must not
    /// be held across an await.
    #[inline]
    pub fn follower_delays(&self) -> RefMut<'_, FollowerDelays> {
        self.follower_delays.borrow_mut()
    }

    /// Borrows the delays that brokers have reported. Only shard 0 knows them.
    pub(crate) fn known_delays(&self) -> RefMut<'_, KnownDelays> {
        self.known_delays.borrow_mut()
    }

    /// Returns the shard that owns `partition`, if this broker has a replica of it.
    pub fn shard_of(&self, partition: TopicIdPartition) -> Option<ShardId> {
        self.view.shard_of(partition)
    }

    /// Returns the partition that is between two shards. Requests for it must not be sent to its
    /// owner before [`ClusterShard::until_relocated`].
    pub fn paused_partition(&self) -> Option<TopicIdPartition> {
        self.balancing.paused.get()
    }

    /// Waits until no partition that `is_wanted` is between two shards.
    pub async fn until_relocated(&self, is_wanted: impl Fn(TopicIdPartition) -> bool) {
        self.balancing.paused.until(|paused| !paused.is_some_and(&is_wanted)).await;
    }

    /// Returns the number of replicas that have changed their shard since the start.
    pub fn relocations(&self) -> u64 {
        self.balancing.relocations.get()
    }

    /// Returns the leader of `partition` and its epoch, or `None` while the partition has no
    /// leader.
    pub fn leader(&self, partition: TopicIdPartition) -> Option<(NodeId, Term)> {
        self.view.leader(partition)
    }

    /// Borrows the actual state of `partition`, unless none of its replicas was reported yet. The
    /// borrow must not be held across an await.
    pub fn status(&self, partition: TopicIdPartition) -> Option<Ref<'_, PartitionStatus>> {
        Ref::filter_map(self.view.statuses(), |statuses| statuses.partition(partition)).ok()
    }

    /// Returns what a broker is doing, or `None` if this is not known yet.
    pub fn broker_status(&self, broker: NodeId) -> Option<BrokerStatus> {
        self.view.statuses().broker(broker)
    }

    /// Returns the broker that is the controller, or `None` if this broker hears of none.
    pub fn controller_id(&self) -> Option<NodeId> {
        self.view.controller()
    }

    /// Returns the positions of the open replicas of `partitions` on all brokers that answer. The
    /// partition [`CONTROLLER`] stands for the controller's log.
    pub fn positions(&self, partitions: Vec<TopicIdPartition>) -> rt::BorrowingFuture<'_, Vec<ReplicaPosition>> {
        Box::pin(async move {
            let ask_all = async move |cluster: Rc<ClusterShard>| {
                let mut positions = ClusterShard::own_positions(cluster.sharded(), partitions.clone()).await;
                for peer in cluster.reachable_peers().into_values() {
                    for part in partitions.chunks(ITEMS_MAX) {
                        let Ok(told) = call(&peer, &PeerRequest::Positions(part.to_vec()), POSITIONS_TIME_MAX).await
                        else {
                            break;
                        };
                        positions.extend::<Vec<ReplicaPosition>>(told);
                    }
                }
                positions
            };
            self.sharded().on_async(ShardId(0), Lane::Cluster, ask_all).await
        })
    }

    /// Returns whether `broker` has answered this broker's latest request for its status.
    pub fn reaches(&self, broker: NodeId) -> bool {
        self.broker_status(broker).is_some_and(|status| status.presence != Presence::Unreachable)
    }

    /// Returns the other brokers that this one reaches. Must be called on shard 0.
    pub fn reachable_peers(&self) -> BTreeMap<NodeId, Rc<Peer>> {
        let (gateway, state) = (self.gateway().expect("this is shard 0"), self.state());
        let others = state.known_brokers().map(|known| known.broker).filter(|broker| *broker != self.node());
        others.filter(|broker| self.reaches(*broker)).map(|broker| (broker, gateway.addresses.peer(broker))).collect()
    }

    /// Returns the positions of this broker's open replicas of `partitions`.
    pub(crate) async fn own_positions(
        cluster: Sharded<ClusterShard>,
        partitions: Vec<TopicIdPartition>,
    ) -> Vec<ReplicaPosition> {
        let of_shard = move |local: &Rc<ClusterShard>| {
            let replica = |partition: &TopicIdPartition| match *partition {
                CONTROLLER => Some(local.controller()?.replica().clone()),
                partition => Some(local.partition(partition)?.replica().clone()),
            };
            let open = partitions.iter().filter_map(replica).filter(|replica| replica.role() != ReplicaRole::Offline);
            open.map(|replica| position(&local.state(), &replica)).collect::<Vec<_>>()
        };
        cluster.map(Lane::Cluster, of_shard).await.concat()
    }

    /// Returns the host of this shard's replicas.
    pub fn host(&self) -> &ReplicaHost {
        &self.host
    }

    /// Returns this shard's connections with other brokers.
    pub fn rpc(&self) -> &Rpc {
        &self.rpc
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
    pub fn submit(&self, command: Command) -> rt::BorrowingFuture<'_, Result<Reply, Unavailable>> {
        Box::pin(async move {
            let decide =
                async move |cluster: Rc<ClusterShard>| cluster.gateway().ok_or(Unavailable)?.submit(command).await;
            self.sharded().on_async(ShardId(0), Lane::Cluster, decide).await
        })
    }

    /// Like [`ClusterShard::submit`], but the audit log records the command as the broker's own.
    ///
    /// # Errors
    /// [`Unavailable`], also if a lossless audit log is stalled.
    pub async fn submit_audited(&self, command: Command) -> Result<Reply, Unavailable> {
        match self.auditor() {
            Some(auditor) => auditor.submit(command).await,
            None => self.submit(command).await,
        }
    }

    /// Sets the audit log of this shard.
    pub fn set_auditor(&self, auditor: Weak<dyn BrokerAuditor>) {
        self.auditor.replace(Some(auditor));
    }

    pub(crate) fn auditor(&self) -> Option<Rc<dyn BrokerAuditor>> {
        self.auditor.borrow().as_ref()?.upgrade()
    }

    /// Sends `orders` to the controller, and returns the result of each.
    ///
    /// # Errors
    /// [`Unavailable`]. Some of the orders may have been carried out.
    pub async fn order(&self, orders: Vec<Order>) -> Result<Vec<Result<(), TopicRefusal>>, Unavailable> {
        order_through(orders, |command| self.submit(command)).await
    }

    /// Waits until this shard has applied all changes that were committed before this call, through
    /// whichever broker. Returns false if no controller confirms this soon. Calls that overlap
    /// share one command.
    pub async fn catch_up(&self) -> bool {
        if !self.view.has_peers() {
            return true;
        }
        if self.controller_id().is_none_or(|controller| self.view.unreachable().contains(&controller)) {
            return false;
        }
        let called_at = rt::now();
        let ask = async {
            let (_turn, asked_at) = (self.catch_up_turn.acquire(1).await, rt::now());
            if self.caught_up_at.get() <= called_at {
                self.submit(Command::CatchUp).await?;
                self.caught_up_at.set(asked_at);
            }
            Ok::<(), Unavailable>(())
        };
        matches!(Box::pin(rt::timeout(CATCH_UP_TIME_MAX, ask)).await, Ok(Ok(())))
    }

    /// Returns whether this shard has caught up recently. If so, it has each change after which
    /// [`ClusterShard::outlast_state_leases`] has returned on any broker.
    pub fn has_state_lease(&self) -> bool {
        let at = self.caught_up_at.get();
        (at != rt::Instant::ZERO && at.elapsed() < STATE_LEASE) || !self.view.has_peers()
    }

    /// Like [`ClusterShard::catch_up`], but asks the controller only if the lease has ended.
    pub async fn renew_state_lease(&self) -> bool {
        self.has_state_lease() || self.catch_up().await
    }

    /// Waits until all leases that have begun before this call have ended, even by a clock that
    /// runs a tenth slower.
    pub async fn outlast_state_leases(&self) {
        if self.view.has_peers() {
            rt::sleep(STATE_LEASE + STATE_LEASE / 8).await;
        }
    }

    /// Returns whether so many brokers are unreachable that they may carry on without this one.
    /// This broker cannot tell whether they do, or have failed.
    pub fn is_cut_off(&self) -> bool {
        self.misses_majority() && self.controller_id().is_none()
    }

    /// Like [`ClusterShard::is_cut_off`], but also true while the loss of the brokers is so recent
    /// that the loss of the controller may not have been noticed.
    pub fn may_be_cut_off(&self) -> bool {
        if !self.misses_majority() {
            return false;
        }
        // A controller resigns within two election timeouts, and the shards learn of that later.
        let doubt = 2 * Duration::from_millis(self.settings().raft_election_timeout_ms as u64) + CONTROLLER_NEWS_MAX;
        let is_recent = |broker: &NodeId| !self.view.has_been(*broker, Presence::Unreachable, doubt);
        self.controller_id().is_none() || self.view.unreachable().iter().any(is_recent)
    }

    /// Returns whether the unreachable brokers may have the majority of a log.
    fn misses_majority(&self) -> bool {
        let (unreachable, all) = (self.view.unreachable().len(), self.state().nodes().len());
        // Half of the brokers can be two of the three replicas of a log. One broker cannot.
        2 * unreachable > all || (2 * unreachable == all && unreachable > 1)
    }

    /// Returns the state of the controller's log.
    ///
    /// # Errors
    /// [`Unavailable`] if the controller is being stopped.
    pub async fn quorum(&self) -> Result<QuorumView, Unavailable> {
        let view = |cluster: &Rc<ClusterShard>| Some(cluster.controller()?.quorum());
        self.sharded().on(ShardId(0), Lane::Cluster, view).await.ok_or(Unavailable)
    }

    /// Returns the topic for group state as the settings define it.
    pub fn offsets_topic(&self) -> NewTopic {
        let settings = self.settings();
        let (partitions, factor) = (settings.offsets_topic_num_partitions, settings.offsets_topic_replication_factor);
        internal_topic(crate::OFFSETS_TOPIC, partitions, factor, settings.offsets_topic_segment_bytes)
    }

    /// Returns the topic for the state of transactions as the settings define it.
    pub fn transactions_topic(&self) -> NewTopic {
        let settings = self.settings();
        let (partitions, factor) =
            (settings.transaction_state_log_num_partitions, settings.transaction_state_log_replication_factor);
        internal_topic(crate::TRANSACTIONS_TOPIC, partitions, factor, settings.transaction_state_log_segment_bytes)
    }

    /// Returns the topic for the schema registry. It has as many replicas as that for groups.
    pub fn schemas_topic(&self) -> NewTopic {
        let settings = self.settings();
        let (factor, segment_bytes) = (settings.offsets_topic_replication_factor, settings.offsets_topic_segment_bytes);
        let mut topic = internal_topic(crate::SCHEMAS_TOPIC, 1, factor, segment_bytes);
        topic.configs.insert(crate::metadata::state::REGISTRY_SETTING.to_owned(), "true".to_owned());
        topic
    }

    /// Validates the creation of `topics` without creating them. Each one is validated as if those
    /// before it had been created, because they may use up a limit or a name.
    pub fn check_create(&self, topics: &[NewTopic]) -> Vec<Result<TopicId, TopicRefusal>> {
        let (applied, layers, unreachable) = (self.state(), self.layers(), self.view.unreachable());
        let (mut staged, defaults) = (None, Defaults::new(&layers).avoiding(&unreachable));
        let mut ids = ReplicaIds::after(applied.last_replica());
        let check = |(place, topic): (usize, &NewTopic)| {
            let topic = tiered_default::as_defined(topic.clone(), &defaults);
            let state = staged.as_ref().unwrap_or(&*applied);
            let changes = topic_rules::create_topic(state, &topic, TopicId(rt::random_u128()), &mut ids, &defaults)?;
            if place + 1 < topics.len() {
                staged.get_or_insert_with(|| applied.copy_for_topics()).stage(&changes);
            }
            Ok(TopicId::NONE)
        };
        topics.iter().enumerate().map(check).collect()
    }

    /// Validates an alteration of settings without applying it.
    ///
    /// # Errors
    /// The reason for which the alteration would be refused.
    pub fn check_alter(&self, change: ConfigChange) -> Result<(), ConfigRefusal> {
        alter_configs(&self.state(), &Defaults::new(&self.layers()), change).map(|_| ())
    }

    /// Validates updates of features without applying them. Returns whether they change anything.
    ///
    /// # Errors
    /// The reason for which the updates would be refused.
    pub fn check_features(&self, updates: &[FeatureUpdate]) -> Result<bool, FeatureRefusal> {
        features::update(&self.state(), &self.settings(), updates).map(|changes| !changes.is_empty())
    }

    /// Validates a request for more partitions without creating them.
    ///
    /// # Errors
    /// The reason for which the request would be refused.
    pub fn check_create_partitions(&self, more: &MorePartitions) -> Result<TopicId, TopicRefusal> {
        let (layers, sets) = (self.layers(), more.assignments.as_deref());
        let defaults = Defaults::new(&layers);
        let mut ids = ReplicaIds::unused();
        mirrors::check_growth(&self.state(), &more.name)?;
        topic_rules::check_growth(&self.state(), &more.name, more.count, &defaults)?;
        topics::create_partitions(&self.state(), &more.name, more.count, sets, &mut ids, &defaults)
            .map(|_| TopicId::NONE)
    }

    /// Waits until every partition of the topic has a leader. Returns false if the topic does not
    /// exist, or if not all partitions have a leader after `limit`. The wait is short if most
    /// replicas of a partition are on unreachable brokers.
    pub async fn until_led(&self, name: &str, limit: Duration) -> bool {
        let unreachable = self.view.unreachable();
        let is_stranded = |placed: &PartitionState| {
            2 * placed.brokers().filter(|broker| unreachable.contains(broker)).count() >= placed.replicas.len()
        };
        let has_stranded = self.state().topic(name).is_some_and(|topic| topic.partitions.iter().any(is_stranded));
        let limit = if has_stranded { limit.min(RECONNECT_TIME) } else { limit };
        let partitions =
            || Vec::from_iter(self.state().topic(name).into_iter().flat_map(Topic::iter).map(|(id, _)| id));
        let lacks_leader = |id: TopicIdPartition| self.leader(id).is_none() && self.state().partition(id).is_some();
        let waited = rt::timeout(limit, waiting::until_none_pending(self.changed(), partitions, lacks_leader)).await;
        waited.is_ok() && self.state().topic(name).is_some()
    }

    /// Applies one committed delta to this shard. `placed` has the shards of the partitions that
    /// the delta creates.
    pub(crate) fn apply(&self, delta: &Delta, placed: &[(TopicIdPartition, ShardId)]) {
        self.reconciler.reconcile(self.view.apply(delta, placed));
        self.storage.set_format_level(self.state().format_level());
        self.reconciler.reconfigure(delta);
        self.balancing.share_pace(&self.view, &self.host);
    }

    /// Returns this shard's access to the object store, from [`ClusterOptions::tiering`].
    pub fn store(&self) -> Option<&dyn ReplicaStore> {
        self.reconciler.store.as_deref()
    }

    /// Sets the server for the requests about the store. Without one, other brokers are told that
    /// this one cannot answer yet. Must be called on shard 0.
    pub fn set_store_server(&self, server: Option<StoreServer>) {
        self.store_server.replace(server);
    }

    pub(crate) fn store_server(&self) -> Option<StoreServer> {
        self.store_server.borrow().clone()
    }

    /// Returns the term of the controller's log, if this is shard 0 of the controller.
    pub fn controller_term(&self) -> Option<Term> {
        self.controller().filter(|controller| controller.accepts()).map(|controller| controller.replica().term())
    }

    /// Returns the revision with which this broker has begun `term` as the controller. Must be
    /// called on shard 0.
    pub fn revision_before(&self, term: Term) -> Option<Revision> {
        self.controller()?.revision_before(term)
    }

    pub(crate) fn balancing(&self) -> &Balancing {
        &self.balancing
    }

    /// Returns the free disk space in bytes below which this broker refuses records.
    pub(crate) fn disk_reserve(&self) -> u64 {
        self.options.storage.min_free_bytes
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

    /// Returns this broker's part of the controller if this is shard 0.
    pub(crate) fn controller(&self) -> Option<Rc<Controller>> {
        Some(self.gateway()?.services()?.controller.clone())
    }

    /// Returns the data directory with its format level. Must be called on shard 0.
    pub(crate) fn directory_level(&self) -> &DirectoryLevel {
        &self.attached.get().expect("this is shard 0").1
    }

    /// Returns the gateway if this is shard 0.
    pub(crate) fn gateway(&self) -> Option<&Rc<Gateway>> {
        self.attached.get().map(|(transport, _)| &transport.gateway)
    }

    /// Tells all shards which broker is the controller, if this has changed.
    pub(crate) fn share_controller_status(&self, controller: &Controller) {
        let leader = controller.leader();
        if self.view.controller() != leader {
            for shard in 0..rt::shard_count() {
                drop(self.views.on(ShardId(shard), Lane::Cluster, move |view| view.note_controller(leader)));
            }
        }
    }

    /// Tells all shards, and through shard 0 all other brokers, what this broker is doing.
    pub(crate) async fn set_presence(&self, presence: Presence) {
        self.views.map(Lane::Cluster, move |view| view.note_broker(view.node(), presence, false, &[])).await;
    }

    /// Adds background tasks, which run until the partitions are closed.
    pub(crate) fn run_in_background(&self, tasks: impl IntoIterator<Item = rt::Task<()>>) {
        self.background.borrow_mut().extend(tasks);
    }

    /// Ends the background tasks and closes all partitions of this shard.
    pub(crate) async fn close_partitions(&self) {
        // Dropping a handle is not enough: the tasks that a task has spawned run until its future
        // is dropped, and could use services that have stopped by then.
        for task in self.background.take() {
            task.cancel().await;
        }
        self.reconciler.close().await;
    }

    /// Closes the controller and the connections with other brokers, if this is shard 0.
    pub(crate) async fn close_transport(&self) {
        if let Some((transport, _)) = self.attached.get() {
            transport.stop().await;
        }
    }
}

fn position(state: &ClusterState, replica: &Replica) -> ReplicaPosition {
    let log = replica.log();
    let is_replaced =
        |voter: &&Voter| state.partition(log.id().topic).and_then(|it| it.replica_on(voter.node)) > Some(voter.replica);
    ReplicaPosition {
        partition: log.id().topic,
        broker: replica.node(),
        last_term: log.last_term(),
        start: replica.first_offset(),
        committed: replica.committed_end(),
        end: log.end_offset(),
        is_voter: replica.members().voters.iter().any(|voter| voter.replica == log.id().replica),
        voters: replica.members().voters.len(),
        bytes: log.size_bytes(),
        replica: log.id().replica,
        last_index: log.frontiers().appended,
        lost_voters: replica.members().voters.iter().filter(is_replaced).count(),
        refoundings: ailurus_replica::refoundings(log),
    }
}

/// Like [`ClusterShard::order`], but each command is sent by `submit`.
///
/// # Errors
/// [`Unavailable`]. Some of the orders may have been carried out.
pub async fn order_through<F: Future<Output = Result<Reply, Unavailable>>>(
    orders: Vec<Order>,
    submit: impl Fn(Command) -> F,
) -> Result<Vec<Result<(), TopicRefusal>>, Unavailable> {
    let mut results = Vec::new();
    for part in orders.chunks(ORDERS_MAX) {
        let Reply::Orders(decided) = submit(Command::Orders(part.to_vec(), rt::unix_ms())).await? else {
            return Err(Unavailable);
        };
        results.extend(decided);
    }
    Ok(results)
}

/// Returns the topic of a coordinator. It is compacted, and has fewer replicas as long as there are
/// fewer brokers. Its compaction settings do not follow the broker's defaults, because the time to
/// load a coordinator depends on them.
fn internal_topic(name: &str, partitions: i32, factor: i16, segment_bytes: i32) -> NewTopic {
    let configs = [
        ("cleanup.policy", "compact".to_string()),
        ("compression.type", "producer".to_string()),
        ("min.cleanable.dirty.ratio", "0.3".to_string()),
        ("min.compaction.lag.ms", "0".to_string()),
        ("segment.bytes", segment_bytes.to_string()),
    ];
    NewTopic {
        name: name.into(),
        partitions: Some(partitions),
        replication_factor: Some(factor),
        allows_fewer_replicas: true,
        assignments: Vec::new(),
        configs: configs.map(|(name, value)| (name.to_string(), value)).into(),
    }
}
