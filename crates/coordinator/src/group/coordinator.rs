//! The coordinator on one shard: runs the state machines whose partitions are led on this shard,
//! and follows changes of the cluster's state.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::time::Duration;

use ailurus_cluster::{ClusterShard, OFFSETS_TOPIC};
use ailurus_model::{PartitionId, Revision, TopicId, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rt as rt;
use ailurus_settings::BrokerConfig;
use ailurus_stm::{Runtimes, until_space};

use crate::error::CoordinatorError;
use crate::group::assignor::Assignor;
use crate::group::config::GroupCoordinatorConfig;
use crate::group::driver::{self, GroupRuntime, is_there};
use crate::group::event_log::GroupEventLog;
use crate::group::request::CommitRequest;
use crate::group::stm::GroupStm;
use crate::share::budget::GroupBudget;
use crate::share::dead_letters::append::LetterAppender;
use crate::share::dead_letters::messages::ResumeHeld;

/// Limit for the time that a commit waits for this shard to apply the cluster state that another
/// shard has already applied. This normally takes one or two messages between shards. A longer wait
/// indicates that the broker is stopping.
const REVISION_WAIT_MAX: Duration = Duration::from_secs(5);

/// The coordinator on one shard. Used through [`crate::Groups`].
pub struct GroupCoordinator {
    cluster: Rc<ClusterShard>,
    runtimes: Runtimes<GroupStm>,
    loads: RefCell<BTreeMap<PartitionId, u64>>,
    /// Memory used by all groups of this shard, in bytes.
    held: Rc<Cell<u64>>,
    events: Rc<GroupEventLog>,
    reconciler: Cell<Option<rt::Task<()>>>,
    /// Owned by the Kafka API, which starts later and stops earlier.
    share_partitions: RefCell<Option<Weak<dyn ResumeHeld>>>,
    letter_appender: LetterAppender,
    gate: rt::Gate,
}

impl GroupCoordinator {
    pub(crate) fn new(cluster: Rc<ClusterShard>) -> Self {
        GroupCoordinator {
            runtimes: Runtimes::new(cluster.clone(), OFFSETS_TOPIC),
            cluster,
            loads: RefCell::default(),
            held: Rc::default(),
            events: Rc::new(GroupEventLog::new()),
            reconciler: Cell::new(None),
            share_partitions: RefCell::default(),
            letter_appender: LetterAppender::default(),
            gate: rt::Gate::new(),
        }
    }

    pub(crate) fn start(self: &Rc<Self>) {
        let reconciler = rt::spawn(rt::TaskClass::Cluster, self.clone().run_reconciler());
        self.reconciler.set(Some(reconciler));
    }

    /// Answers all parked requests and releases the partitions.
    pub(crate) async fn close(&self) {
        self.reconciler.set(None);
        self.runtimes.close();
        self.gate.close().await;
    }

    pub(crate) fn cluster(&self) -> &Rc<ClusterShard> {
        &self.cluster
    }

    /// Returns the gate that is closed when the coordinator stops.
    pub(crate) fn gate(&self) -> &rt::Gate {
        &self.gate
    }

    /// Returns this shard's share-partitions, while the Kafka API runs.
    pub(crate) fn share_partitions(&self) -> Option<Rc<dyn ResumeHeld>> {
        self.share_partitions.borrow().as_ref()?.upgrade()
    }

    pub(crate) fn set_share_partitions(&self, shares: Weak<dyn ResumeHeld>) {
        self.share_partitions.replace(Some(shares));
    }

    pub(crate) fn letter_appender(&self) -> &LetterAppender {
        &self.letter_appender
    }

    /// Returns the memory of this shard's groups.
    pub(crate) fn budget(&self) -> GroupBudget {
        GroupBudget::new(self.held.clone(), self.cluster.limits().group_bytes)
    }

    /// Returns the partition that stores this group, or `None` if `__consumer_offsets` does not
    /// exist.
    pub(crate) fn partition_of(&self, group_id: &str) -> Option<TopicIdPartition> {
        self.runtimes.partition_of(group_id)
    }

    /// Returns the runtime of a partition if this shard serves it.
    pub(crate) fn runtime(&self, id: PartitionId) -> Option<Rc<GroupRuntime>> {
        self.runtimes.get(id)
    }

    /// Returns all runtimes of this shard.
    pub(crate) fn runtimes(&self) -> Vec<Rc<GroupRuntime>> {
        self.runtimes.all()
    }

    /// Returns how often this shard has begun to load a partition.
    pub(crate) fn loads_of(&self, id: PartitionId) -> u64 {
        self.loads.borrow().get(&id).copied().unwrap_or(0)
    }

    async fn run_reconciler(self: Rc<Self>) {
        loop {
            let changed = self.runtimes.changed();
            self.runtimes.reconcile(|partition| self.begin(partition));
            self.forget_deleted_topics();
            changed.await;
        }
    }

    fn begin(&self, partition: Rc<Partition>) -> Rc<GroupRuntime> {
        *self.loads.borrow_mut().entry(partition.id().partition).or_default() += 1;
        let group_bytes_max = self.cluster.limits().group_bytes;
        let config = Rc::new(GroupCoordinatorConfig {
            group_bytes_max,
            ..GroupCoordinatorConfig::from(&*self.cluster.settings())
        });
        let (held, events, attention) = (self.held.clone(), self.events.clone(), self.runtimes.attention());
        driver::start(partition, config, held, events, attention, self.cluster.clone())
    }

    /// Waits until this shard has applied the cluster's state up to `revision`, and so knows all
    /// earlier deletions.
    ///
    /// # Errors
    /// [`CoordinatorError::CoordinatorNotAvailable`] if that takes too long.
    pub(crate) async fn until_known(&self, revision: Revision) -> Result<(), CoordinatorError> {
        let known = || (self.cluster.state().revision() >= revision).then_some(());
        let waited = rt::timeout(REVISION_WAIT_MAX, self.cluster.changed().until(known)).await;
        waited.map_err(|rt::Elapsed| CoordinatorError::CoordinatorNotAvailable)
    }

    /// Waits until a commit that was checked against the cluster's state at `revision` can be
    /// appended. By then, this shard knows all earlier deletions, so that they do not remove the
    /// new offsets, and has memory for more appends.
    ///
    /// # Errors
    /// [`CoordinatorError::CoordinatorNotAvailable`] if that takes too long.
    pub(crate) async fn until_commit(&self, revision: Revision) -> Result<(), CoordinatorError> {
        self.until_known(revision).await?;
        until_space(&self.cluster).await?;
        self.forget_deleted_topics();
        Ok(())
    }

    /// Marks the topics of a commit that were deleted since the request was checked.
    pub(crate) fn forget_missing_topics(&self, request: &mut CommitRequest) {
        for (name, id) in &mut request.topic_ids {
            *id = id.filter(|id| self.is_there(name, *id));
        }
    }

    /// Returns whether the topic `name` exists and has this id. [`TopicId::NONE`] matches any id.
    pub(crate) fn is_there(&self, name: &str, id: TopicId) -> bool {
        is_there(&self.cluster, name, id)
    }

    /// Removes the offsets of deleted topics. A later topic with the same name starts without
    /// offsets: until the old offsets are removed, and after a crash, the topic ids distinguish the
    /// two topics.
    fn forget_deleted_topics(&self) {
        let gone = self.cluster.take_deleted_topics();
        if !gone.is_empty() {
            self.runtimes().iter().for_each(|runtime| driver::on_topics_deleted(runtime, &gone));
        }
    }
}

impl From<&BrokerConfig> for GroupCoordinatorConfig {
    fn from(settings: &BrokerConfig) -> Self {
        GroupCoordinatorConfig {
            min_session_timeout_ms: settings.group_min_session_timeout_ms,
            max_session_timeout_ms: settings.group_max_session_timeout_ms,
            initial_rebalance_delay_ms: u64::try_from(settings.group_initial_rebalance_delay_ms).unwrap_or(0),
            max_size: usize::try_from(settings.group_max_size).unwrap_or(1),
            consumer_max_size: usize::try_from(settings.group_consumer_max_size).unwrap_or(1),
            streams_max_size: settings.group_streams_max_size as usize,
            member_bytes_max: settings.group_max_member_bytes as usize,
            protocols_max: settings.group_max_member_protocols as usize,
            regex_bytes_max: settings.max_regex_bytes as usize,
            write_bytes_max: settings.group_max_write_bytes as usize,
            subscribed_topics_max: settings.group_consumer_max_subscribed_topics as usize,
            assignors: settings.group_consumer_assignors.iter().filter_map(|name| Assignor::named(name)).collect(),
            migration_policy: settings.group_consumer_migration_policy,
            offset_metadata_max: usize::try_from(settings.offset_metadata_max_bytes).unwrap_or(0),
            offsets_retention_ms: i64::from(settings.offsets_retention_minutes) * 60_000,
            offsets_retention_check_interval_ms: u64::try_from(settings.offsets_retention_check_interval_ms)
                .unwrap_or(1),
            ..GroupCoordinatorConfig::default()
        }
    }
}
