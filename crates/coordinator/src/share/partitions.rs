//! The share-partitions of one shard. Each is loaded by its first fetch or for its held records,
//! and dropped when its partition is no longer led here or it has no more work.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_model::TopicIdPartition;
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, Sharded};

use super::budget::GroupBudget;
use super::dead_letters::copier::{LetterCopier, RoundMemory};
use super::dead_letters::fault::QueueFault;
use super::dead_letters::messages::{QueueBlockage, ResumeHeld};
use super::dead_letters::reminder::remind_leaders;
use super::delivery::{Acknowledgement, LockHolder};
use super::error::ShareError;
use super::link::CoordinatorLink;
use super::partition::{SharePartition, fixed_bytes};
use crate::group::coordinator::GroupCoordinator;

/// Interval between two searches for share-partitions that can be dropped.
const SWEEP_INTERVAL: Duration = Duration::from_secs(5);

type ByGroup = RefCell<BTreeMap<Rc<str>, BTreeMap<TopicIdPartition, SharePartitionEntry>>>;

struct SharePartitionEntry {
    share: Rc<SharePartition>,
    _task: rt::Task<()>,
}

impl Drop for SharePartitionEntry {
    fn drop(&mut self) {
        self.share.end(ShareError::NotLeader);
    }
}

/// The share-partitions of one shard. They must be dropped before the coordinators are stopped.
pub struct SharePartitions {
    cluster: Rc<ClusterShard>,
    coordinators: Sharded<GroupCoordinator>,
    budget: GroupBudget,
    groups: Rc<ByGroup>,
    /// Started with the first share-partition.
    sweeper: OnceCell<rt::Task<()>>,
    round_memory: RoundMemory,
    /// `None` after [`SharePartitions::close`].
    reminder: RefCell<Option<rt::Task<()>>>,
}

impl SharePartitions {
    pub(super) fn new(coordinators: Sharded<GroupCoordinator>) -> Rc<Self> {
        let local = coordinators.local();
        let shares = Rc::new(SharePartitions {
            cluster: local.cluster().clone(),
            coordinators,
            budget: local.budget(),
            groups: Rc::default(),
            sweeper: OnceCell::new(),
            round_memory: RoundMemory::of_shard(),
            reminder: RefCell::new(Some(rt::spawn(rt::TaskClass::Admin, remind_leaders(coordinators)))),
        });
        local.set_share_partitions(Rc::<Self>::downgrade(&shares));
        shares
    }

    /// Returns the memory for the groups of this shard.
    pub fn budget(&self) -> &GroupBudget {
        &self.budget
    }

    /// Returns the share-partition for a fetch, and begins to load it if necessary. `is_new` says
    /// whether the fetch's session has just added the partition.
    ///
    /// # Errors
    /// [`ShareError::NotLeader`] and [`ShareError::NoMemory`].
    pub fn open(
        &self,
        group_id: &str,
        id: TopicIdPartition,
        holder: LockHolder,
        is_new: bool,
    ) -> Result<Rc<SharePartition>, ShareError> {
        let share = self.get_or_load(group_id, id)?;
        share.note_fetch(holder, is_new);
        Ok(share)
    }

    /// Applies all acknowledgements or none. They must be in the order of their offsets, without
    /// overlaps. Returns a future that completes when they are committed.
    ///
    /// # Errors
    /// [`ShareError`]. After an error of the future, it is unknown whether they are stored.
    pub fn acknowledge(
        &self,
        group_id: &str,
        id: TopicIdPartition,
        holder: LockHolder,
        acknowledgements: &[Acknowledgement],
    ) -> Result<impl Future<Output = Result<(), ShareError>> + use<>, ShareError> {
        self.led(id)?;
        self.get(group_id, id).ok_or(ShareError::NotHeld)?.acknowledge(holder, acknowledgements)
    }

    /// Ends the locks of a session that has ended.
    pub fn release(&self, group_id: &str, holder: LockHolder) {
        let groups = self.groups.borrow();
        groups.get(group_id).into_iter().flat_map(BTreeMap::values).for_each(|entry| entry.share.release(holder));
    }

    /// Drops all share-partitions. Acknowledgements that are not committed yet fail.
    pub fn close(&self) {
        self.reminder.take();
        self.groups.take();
    }

    fn led(&self, id: TopicIdPartition) -> Result<Rc<Partition>, ShareError> {
        self.cluster.partition(id).filter(|partition| partition.is_leader()).ok_or(ShareError::NotLeader)
    }

    fn get(&self, group_id: &str, id: TopicIdPartition) -> Option<Rc<SharePartition>> {
        Some(self.groups.borrow().get(group_id)?.get(&id)?.share.clone()).filter(|share| !share.is_outdated())
    }

    fn get_or_load(&self, group_id: &str, id: TopicIdPartition) -> Result<Rc<SharePartition>, ShareError> {
        let partition = self.led(id)?;
        self.get(group_id, id).map_or_else(|| self.load(group_id, &partition), Ok)
    }

    fn load(&self, group_id: &str, partition: &Rc<Partition>) -> Result<Rc<SharePartition>, ShareError> {
        let bytes = fixed_bytes(group_id);
        if !self.budget.has_space(bytes) {
            return Err(ShareError::NoMemory);
        }
        let (group_id, id): (Rc<str>, _) = (Rc::from(group_id), partition.id());
        let share = SharePartition::new(self.cluster.clone(), group_id.clone(), partition, self.budget.charge(bytes));
        let share = Rc::new(share);
        let link = CoordinatorLink::new(self.coordinators, &group_id, id);
        let task = rt::spawn(rt::TaskClass::Kafka, run(share.clone(), link, self.round_memory.clone()));
        self.groups
            .borrow_mut()
            .entry(group_id)
            .or_default()
            .insert(id, SharePartitionEntry { share: share.clone(), _task: task });
        self.sweeper.get_or_init(|| rt::spawn(rt::TaskClass::Admin, sweep(self.groups.clone())));
        Ok(share)
    }
}

impl ResumeHeld for SharePartitions {
    fn resume(&self, group_id: &str, partition: TopicIdPartition) -> Option<QueueBlockage> {
        let is_open = self.reminder.borrow().is_some();
        match is_open.then(|| self.get_or_load(group_id, partition))? {
            Ok(share) => share.blockage(),
            Err(ShareError::NoMemory) => Some(QueueFault::NoMemory.into()),
            // The next reminder goes to the new leader.
            Err(_) => None,
        }
    }
}

impl Drop for SharePartitions {
    fn drop(&mut self) {
        self.close();
    }
}

/// The task of a share-partition.
async fn run(share: Rc<SharePartition>, mut link: CoordinatorLink, memory: RoundMemory) {
    let Err(error) = load_and_serve(&share, &mut link, memory).await;
    tracing::debug!(group = rt::log_excerpt(share.group_id()), %error, "a share-partition has ended");
    share.end(error);
}

async fn load_and_serve(
    share: &Rc<SharePartition>,
    link: &mut CoordinatorLink,
    memory: RoundMemory,
) -> Result<Infallible, ShareError> {
    share.begin(link).await?;
    let _copier =
        rt::spawn(rt::TaskClass::Kafka, LetterCopier { share: share.clone(), link: link.clone(), memory }.run());
    share.keep_stored(link).await
}

async fn sweep(groups: Rc<ByGroup>) {
    loop {
        rt::sleep_lazily(SWEEP_INTERVAL).await;
        groups.borrow_mut().retain(|_, entries| {
            entries.retain(|_, entry| !entry.share.is_outdated() && !entry.share.is_idle());
            !entries.is_empty()
        });
    }
}
