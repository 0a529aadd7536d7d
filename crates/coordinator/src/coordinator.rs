//! The coordinator on one shard: drives the slices whose partitions are led on this shard, and
//! follows changes of the cluster's state.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_base::sync::Notify;
use ailurus_cluster::{Cluster, OFFSETS_TOPIC};
use ailurus_model::{PartitionId, Revision, TopicId, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rt as rt;
use ailurus_settings::BrokerConfig;

use crate::config::GroupConfig;
use crate::driver::{SliceDriver, is_there};
use crate::error::GroupError;
use crate::group_log::GroupLog;
use crate::slice::{Slice, slice_of};

/// Limit for the time that a commit waits for this shard to apply the cluster state that another
/// shard has already applied. This normally takes one or two messages between shards. A longer wait
/// indicates that the broker is stopping.
const REVISION_WAIT_MAX: Duration = Duration::from_secs(5);

/// Limit for the time that a commit waits for memory. After this time the commit is refused with an
/// error after which clients try again, as in Kafka (`offsets.commit.timeout.ms`).
const SPACE_WAIT_MAX: Duration = Duration::from_secs(5);

/// The coordinator on one shard. Used through [`crate::Groups`].
pub struct Coordinator {
    cluster: Rc<Cluster>,
    slices: RefCell<HashMap<PartitionId, Rc<SliceDriver>>>,
    /// Memory used by all groups of this shard, in bytes.
    held: Rc<Cell<u64>>,
    events: Rc<GroupLog>,
    /// Notified when a slice has closed itself, or has found that its term is over.
    attention: Rc<Notify>,
    reconciler: Cell<Option<rt::Task<()>>>,
    gate: rt::Gate,
}

impl Coordinator {
    pub(crate) fn new(cluster: Rc<Cluster>) -> Self {
        Coordinator {
            cluster,
            slices: RefCell::default(),
            held: Rc::default(),
            events: Rc::new(GroupLog::new()),
            attention: Rc::default(),
            reconciler: Cell::new(None),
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
        for (_, slice) in self.slices.take() {
            slice.close();
        }
        self.gate.close().await;
    }

    pub(crate) fn cluster(&self) -> &Rc<Cluster> {
        &self.cluster
    }

    /// Returns the partition that stores this group, or `None` if `__consumer_offsets` does not
    /// exist.
    pub(crate) fn partition_of(&self, group_id: &str) -> Option<TopicIdPartition> {
        let state = self.cluster.state();
        let topic = state.topic(OFFSETS_TOPIC)?;
        let partitions = i32::try_from(topic.partitions.len()).expect("a topic has at most i32::MAX partitions");
        Some(topic.partition(slice_of(group_id, partitions)))
    }

    /// Returns the slice if this shard serves it.
    pub(crate) fn slice(&self, id: PartitionId) -> Option<Rc<SliceDriver>> {
        self.slices.borrow().get(&id).cloned()
    }

    /// Returns all slices that this shard serves.
    pub(crate) fn slices(&self) -> Vec<Rc<SliceDriver>> {
        self.slices.borrow().values().cloned().collect()
    }

    async fn run_reconciler(self: Rc<Self>) {
        loop {
            let mut changed = pin!(self.cluster.changed().notified());
            let mut attention = pin!(self.attention.notified());
            self.reconcile();
            self.forget_deleted_topics();
            poll_fn(|context| {
                let woken = changed.as_mut().poll(context).is_ready() || attention.as_mut().poll(context).is_ready();
                if woken { Poll::Ready(()) } else { Poll::Pending }
            })
            .await;
        }
    }

    /// Closes slices that this shard no longer leads, and starts to load those that it newly leads.
    fn reconcile(&self) {
        let led = self.led_here();
        let mut slices = self.slices.borrow_mut();
        slices.retain(|id, slice| {
            let keep = led.get(id).is_some_and(|partition| slice.serves(partition));
            if !keep {
                slice.close();
            }
            keep
        });
        for (id, partition) in led {
            slices.entry(id).or_insert_with(|| self.begin(id, partition));
        }
    }

    fn led_here(&self) -> BTreeMap<PartitionId, Rc<Partition>> {
        let state = self.cluster.state();
        let Some(topic) = state.topic(OFFSETS_TOPIC) else { return BTreeMap::new() };
        let open = topic.iter().filter_map(|(id, _)| Some((id.partition, self.cluster.partition(id)?)));
        open.filter(|(_, partition)| partition.is_leader()).collect()
    }

    fn begin(&self, id: PartitionId, partition: Rc<Partition>) -> Rc<SliceDriver> {
        let group_bytes_max = self.cluster.limits().group_bytes;
        let config = Rc::new(GroupConfig { group_bytes_max, ..GroupConfig::from(&*self.cluster.settings()) });
        let (held, events, attention) = (self.held.clone(), self.events.clone(), self.attention.clone());
        SliceDriver::start(id, partition, config, held, events, attention, self.cluster.clone())
    }

    /// Waits until this shard has applied the cluster's state up to `revision`, and so knows all
    /// earlier deletions.
    ///
    /// # Errors
    /// [`GroupError::CoordinatorNotAvailable`] if that takes too long.
    pub(crate) async fn until_known(&self, revision: Revision) -> Result<(), GroupError> {
        let known = || (self.cluster.state().revision() >= revision).then_some(());
        let waited = rt::timeout(REVISION_WAIT_MAX, self.cluster.changed().until(known)).await;
        waited.map_err(|rt::Elapsed| GroupError::CoordinatorNotAvailable)
    }

    /// Waits until a commit that was checked against the cluster's state at `revision` can be
    /// appended. By then, this shard knows all earlier deletions, so that they do not remove the
    /// new offsets, and has memory for more appends.
    ///
    /// # Errors
    /// [`GroupError::CoordinatorNotAvailable`] if that takes too long.
    pub(crate) async fn until_commit(&self, revision: Revision) -> Result<(), GroupError> {
        self.until_known(revision).await?;
        let space = rt::timeout(SPACE_WAIT_MAX, self.cluster.until_space()).await;
        space.map_err(|rt::Elapsed| GroupError::CoordinatorNotAvailable)?;
        self.forget_deleted_topics();
        Ok(())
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
        let Ok(pass) = self.gate.enter() else { return };
        if gone.is_empty() {
            return;
        }
        let names: BTreeSet<Rc<str>> = gone.values().cloned().collect();
        let end = |slice: Rc<SliceDriver>| {
            // A slice that is loading removes these offsets itself once it is loaded.
            slice.note_deleted(names.iter().cloned());
            Some((slice.look(Slice::offsets_end).ok()?, slice))
        };
        let slices: Vec<_> = self.slices().into_iter().filter_map(end).collect();
        let forget = async move {
            let _inside = pass;
            let gone = |name: &str, id| if id == TopicId::NONE { names.contains(name) } else { gone.contains_key(&id) };
            for (end, slice) in slices {
                slice.forget_topics(gone, end).await;
            }
        };
        rt::spawn(rt::TaskClass::Compaction, forget).detach();
    }
}

impl From<&BrokerConfig> for GroupConfig {
    fn from(settings: &BrokerConfig) -> Self {
        GroupConfig {
            min_session_timeout_ms: settings.group_min_session_timeout_ms,
            max_session_timeout_ms: settings.group_max_session_timeout_ms,
            initial_rebalance_delay_ms: u64::try_from(settings.group_initial_rebalance_delay_ms).unwrap_or(0),
            max_size: usize::try_from(settings.group_max_size).unwrap_or(1),
            offset_metadata_max: usize::try_from(settings.offset_metadata_max_bytes).unwrap_or(0),
            offsets_retention_ms: i64::from(settings.offsets_retention_minutes) * 60_000,
            offsets_retention_check_interval_ms: u64::try_from(settings.offsets_retention_check_interval_ms)
                .unwrap_or(1),
            ..GroupConfig::default()
        }
    }
}
