//! A share-partition at the leader of its partition: a window, and a task that loads it, ends its
//! locks and stores its progress.
//!
//! The window changes at once, and the task stores it afterwards, with one write at a time. So all
//! acknowledgements that arrive during a write share the next one. If a write fails, the
//! share-partition *ends*, and the next fetch loads a new one from the stored progress.
//!
//! An operator may change the start offset while the group is empty, and the leader is not told.
//! So the claim is *doubted* when a session adds the partition, or when it was last confirmed long
//! ago. That session, or in the second case every session, acquires no record until the
//! coordinator has resolved the doubt.
//!
//! A group may have a dead-letter queue of which this shard has not heard yet. Without a lease on
//! the cluster's state, records that are given up are therefore held *as a precaution*. In a
//! cluster that uses no queues, the precaution *yields* to a full window while no controller
//! answers, because groups must not stop for a feature that is not used.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::ops::Range;
use std::rc::{Rc, Weak};
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_base::sync::{Notify, Semaphore};
use ailurus_cluster::ClusterShard;
use ailurus_model::{Offset, Term};
use ailurus_partition::{Partition, Waiter};
use ailurus_rt::{self as rt, Instant};
use ailurus_settings::{GroupConfig, IsolationLevel, OffsetReset};
use ailurus_stm::{Tick, now};

use super::budget::Charge;
use super::dead_letters::fault::QueueFault;
use super::dead_letters::messages::QueueBlockage;
use super::dead_letters::queue;
use super::delivery::{Acknowledgement, Acquired, LockHolder};
use super::error::ShareError;
use super::link::CoordinatorLink;
use super::progress::{HeldRecord, ShareProgress};
use super::window::{NotHeld, SPAN_BYTES, ShareWindow, WindowConfig};

/// Memory of a share-partition and its tasks, without the window's spans and the group's id.
const FIXED_BYTES: u64 = 4096;

/// Age of the coordinator's last answer at which the claim is doubted.
const CONFIRMATION_AGE_MAX: Duration = Duration::from_secs(10);

/// Time for which a share-partition reports its error to fetches, before it is loaded again.
const ERROR_REPORT_TIME: Duration = Duration::from_millis(500);

/// Time without a fetch after which a share-partition without locks is dropped.
const IDLE_TIME_MAX: Duration = Duration::from_secs(120);

/// Number of ranges that one request may acknowledge even if the memory is used up, because
/// acknowledgements are what frees the memory of a window.
const RANGES_FREE: usize = 4;

/// The size of a record that is assumed before the first read, in bytes.
const RECORD_BYTES_GUESS: u64 = 128;

/// Returns the memory of a share-partition without spans, in bytes.
pub(super) fn fixed_bytes(group_id: &str) -> u64 {
    // The id is here, in two links, and in the request that is on its way.
    FIXED_BYTES + 4 * group_id.len() as u64
}

enum SharePartitionPhase {
    Loading,
    Ready(ShareWindow),
    Ended(ShareError, Instant),
}

/// A share-partition, as described in the [module documentation](self).
pub struct SharePartition {
    cluster: Rc<ClusterShard>,
    group_id: Rc<str>,
    /// Not kept alive from here, so that a deleted partition frees its memory at once.
    partition: Weak<Partition>,
    leader_epoch: Term,
    state: RefCell<SharePartitionPhase>,
    charge: RefCell<Charge>,
    /// The latest version of the window that is committed.
    stored: Cell<u64>,
    /// Number of calls to the coordinator that have begun.
    calls: Cell<u64>,
    /// The holders that doubt the claim, each with the number of the first call that can resolve
    /// its doubt. `None` stands for all holders.
    doubts: RefCell<HashMap<Option<LockHolder>, u64>>,
    confirmed_at: Cell<Instant>,
    used_at: Cell<Instant>,
    /// False while the share-partition is loaded only for its held records.
    is_fetched: Cell<bool>,
    /// Notified when the window holds records for their dead letters.
    holding: Notify,
    /// Whether all held records are held only as a precaution.
    is_precaution: Cell<bool>,
    /// Whether these records are completed when the window is full.
    precaution_yields: Cell<bool>,
    /// The reason why the latest dead letters were not written, and the time of the first failure.
    blocked: RefCell<Option<(QueueFault, Instant)>>,
    /// Notified when the task has work, and when it has finished some.
    changed: Notify,
    /// The fetches that wait for available records. Each is notified once.
    waiters: RefCell<Vec<Weak<Waiter>>>,
    /// Held while the log is read, so that several fetches do not read the same batches.
    pub(super) reading: Rc<Semaphore>,
    /// The average size of the records that were last read, in bytes.
    pub(super) record_bytes: Cell<u64>,
}

impl SharePartition {
    /// Creates a share-partition for the term in which `partition` leads now.
    pub(super) fn new(cluster: Rc<ClusterShard>, group_id: Rc<str>, partition: &Rc<Partition>, charge: Charge) -> Self {
        SharePartition {
            cluster,
            group_id,
            partition: Rc::downgrade(partition),
            leader_epoch: partition.leader_epoch(),
            state: RefCell::new(SharePartitionPhase::Loading),
            charge: RefCell::new(charge),
            stored: Cell::new(0),
            calls: Cell::new(0),
            doubts: RefCell::default(),
            confirmed_at: Cell::new(rt::now()),
            used_at: Cell::new(rt::now()),
            is_fetched: Cell::new(false),
            holding: Notify::new(),
            is_precaution: Cell::new(false),
            precaution_yields: Cell::new(false),
            blocked: RefCell::default(),
            changed: Notify::new(),
            waiters: RefCell::default(),
            reading: Semaphore::new(1),
            record_bytes: Cell::new(RECORD_BYTES_GUESS),
        }
    }

    /// Returns the partition, as long as it leads in the term of this share-partition.
    ///
    /// # Errors
    /// [`ShareError::NotLeader`].
    pub fn partition(&self) -> Result<Rc<Partition>, ShareError> {
        let leads = |partition: &Rc<Partition>| partition.is_leader() && partition.leader_epoch() == self.leader_epoch;
        self.partition.upgrade().filter(leads).ok_or(ShareError::NotLeader)
    }

    pub(super) fn cluster(&self) -> &ClusterShard {
        &self.cluster
    }

    pub(super) fn group_id(&self) -> &str {
        &self.group_id
    }

    /// Returns the name of the partition's topic.
    pub(super) fn topic(&self) -> Result<Rc<str>, ShareError> {
        let id = self.partition()?.id().topic;
        Ok(self.cluster.state().topic_by_id(id).ok_or(ShareError::NotLeader)?.name.clone())
    }

    pub(super) fn config(&self) -> Rc<GroupConfig> {
        self.cluster.group_config(&self.group_id)
    }

    fn rules(&self) -> WindowConfig {
        let config = self.config();
        WindowConfig {
            // Ticks are rounded down, and a lock must last for the time that its holder was told.
            lock_ms: u64::from(config.share_record_lock_duration_ms.unsigned_abs()) + 1,
            deliveries_max: u8::try_from(config.share_delivery_count_limit).expect("the settings allow at most 25"),
            in_flight_max: config.share_partition_max_record_locks.into(),
            delay_ms: config.share_redelivery_delay_ms.unsigned_abs().into(),
            delay_ms_max: config.share_redelivery_delay_max_ms.unsigned_abs().into(),
            has_queue: queue::is_in_use(&self.cluster, &config),
            may_have_queue: queue::may_be_unknown(&self.cluster),
        }
    }

    /// Returns whether a fetch must load a new share-partition in place of this one.
    pub(super) fn is_outdated(&self) -> bool {
        match *self.state.borrow() {
            SharePartitionPhase::Ended(ShareError::Fenced | ShareError::Unconfirmed, _) => true,
            SharePartitionPhase::Ended(_, at) => at.elapsed() >= ERROR_REPORT_TIME,
            SharePartitionPhase::Loading | SharePartitionPhase::Ready(_) => self.partition().is_err(),
        }
    }

    /// Returns whether the share-partition can be dropped without a loss.
    pub(super) fn is_idle(&self) -> bool {
        let is_at_rest = |window: &ShareWindow| {
            window.deadline().is_none() && !window.has_held() && window.version() == self.stored.get()
        };
        self.used_at.get().elapsed() >= IDLE_TIME_MAX && self.look(is_at_rest).unwrap_or(true)
    }

    /// Notes a fetch. `is_new` says whether its session has just added the partition.
    pub(super) fn note_fetch(&self, holder: LockHolder, is_new: bool) {
        self.used_at.set(rt::now());
        self.is_fetched.set(true);
        let (mut doubts, next_call) = (self.doubts.borrow_mut(), self.calls.get() + 1);
        if is_new {
            doubts.insert(Some(holder), next_call);
        }
        if self.confirmed_at.get().elapsed() >= CONFIRMATION_AGE_MAX {
            doubts.entry(None).or_insert(next_call);
        }
        if doubts.values().any(|call| *call == next_call) {
            self.changed.notify_all();
        }
    }

    fn is_settled(&self, holder: LockHolder) -> bool {
        match *self.state.borrow() {
            SharePartitionPhase::Loading => false,
            SharePartitionPhase::Ready(_) => {
                [None, Some(holder)].iter().all(|who| !self.doubts.borrow().contains_key(who))
            }
            SharePartitionPhase::Ended(..) => true,
        }
    }

    /// Waits until the share-partition is loaded and `holder` has no doubt, or until it has ended.
    pub async fn until_settled(&self, holder: LockHolder) {
        self.changed.until(|| self.is_settled(holder).then_some(())).await;
    }

    /// Returns the first consecutive offsets from `from` on that `holder` can acquire now.
    ///
    /// # Errors
    /// The reason why the share-partition has ended. An end that a reload repairs gives `Ok(None)`.
    pub fn available(&self, holder: LockHolder, from: Offset) -> Result<Option<Range<Offset>>, ShareError> {
        let partition = self.partition()?;
        let end = match self.config().share_isolation_level {
            IsolationLevel::ReadUncommitted => partition.high_watermark(),
            IsolationLevel::ReadCommitted => partition.last_stable_offset(),
        };
        let end = end.ok_or(ShareError::NotLeader)?;
        let available = self.change(|window, now, rules| {
            window.expire(now, rules);
            window.follow_log_start(rules, partition.log_start());
            let yields = self.precaution_yields.get() && self.is_precaution() && !rules.has_queue;
            if yields && window.next_available(Offset::ZERO, rules).is_none() {
                window.archive_all();
            }
            window.next_available(from, rules)
        });
        match available {
            Ok(available) => {
                let available = available.filter(|range| range.start < end && self.is_settled(holder));
                Ok(available.map(|range| range.start..range.end.min(end)))
            }
            Err(ShareError::Fenced | ShareError::Unconfirmed) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Notifies `waiter` once, when records may have become available for another reason than a
    /// change of the log.
    pub fn register(&self, waiter: &Rc<Waiter>) {
        let mut waiters = self.waiters.borrow_mut();
        waiters.retain(|other| other.strong_count() > 0 && other.as_ptr() != Rc::as_ptr(waiter));
        waiters.push(Rc::downgrade(waiter));
    }

    fn wake_fetches(&self) {
        self.waiters.take().iter().filter_map(Weak::upgrade).for_each(|waiter| waiter.notify());
    }

    /// Applies all acknowledgements or none. They must be in the order of their offsets. Returns a
    /// future that completes when they are committed.
    pub(super) fn acknowledge(
        self: Rc<Self>,
        holder: LockHolder,
        acknowledgements: &[Acknowledgement],
    ) -> Result<impl Future<Output = Result<(), ShareError>> + use<>, ShareError> {
        if !self.config().share_renew_acknowledge_enable && acknowledgements.iter().any(Acknowledgement::renews) {
            return Err(ShareError::NoRenewal);
        }
        let splits = acknowledgements.iter().flat_map(Acknowledgement::ranges).skip(RANGES_FREE).count() as u64;
        if !self.charge.borrow().may_grow(2 * splits * SPAN_BYTES) {
            return Err(ShareError::NoMemory);
        }
        let version = self.change(|window, now, rules| {
            window.acknowledge(now, rules, holder, acknowledgements).map(|()| window.version())
        });
        // Without a window there are no locks.
        let version = version.unwrap_or(Err(NotHeld)).map_err(|NotHeld| ShareError::NotHeld)?;
        Ok(async move { self.until_stored(version).await })
    }

    /// Waits until this version of the window is committed.
    async fn until_stored(&self, version: u64) -> Result<(), ShareError> {
        let outcome = || match *self.state.borrow() {
            _ if self.stored.get() >= version => Some(Ok(())),
            SharePartitionPhase::Ended(error, _) => Some(Err(error)),
            SharePartitionPhase::Loading | SharePartitionPhase::Ready(_) => None,
        };
        self.changed.until(outcome).await
    }

    /// Waits until records are held and stored as archiving. Returns the first of them.
    pub(super) async fn until_held(&self, count_max: usize) -> Result<Vec<HeldRecord>, ShareError> {
        let first = |window: &ShareWindow| {
            window.has_held().then(|| (window.held().take(count_max).collect::<Vec<_>>(), window.version()))
        };
        let (held, version) = self.holding.until(|| self.look(first).flatten()).await;
        self.until_stored(version).await?;
        Ok(held)
    }

    /// Returns whether no record is held for a queue that this shard has known.
    pub(super) fn is_precaution(&self) -> bool {
        self.is_precaution.get()
    }

    /// Notes an attempt to write dead letters, with its fault if it has failed.
    pub(super) fn note_round(&self, fault: Option<&QueueFault>) {
        let yields = fault.is_some() && self.is_precaution() && queue::are_unused(&self.cluster);
        if !self.precaution_yields.replace(yields) && yields {
            self.wake_fetches();
        }
        let before = self.blocked.take();
        let Some(fault) = fault else { return };
        if before.as_ref().is_none_or(|(known, _)| known != fault) {
            let config = self.config();
            let (group, topic) = (rt::log_excerpt(&self.group_id), rt::log_excerpt(&config.dead_letter_topic));
            match topic {
                "" => tracing::warn!(group, yields, "no controller tells whether the group has a dead-letter queue"),
                _ => tracing::warn!(group, topic, reason = fault.to_string(), "a dead-letter queue is blocked"),
            }
        }
        self.blocked.replace(Some((fault.clone(), before.map_or_else(rt::now, |(_, since)| since))));
    }

    /// Returns why the latest attempt to write dead letters has failed.
    pub(super) fn blockage(&self) -> Option<QueueBlockage> {
        let (fault, since) = self.blocked.borrow().clone()?;
        Some(QueueBlockage { fault, age_ms: since.elapsed().as_millis() as u64 })
    }

    /// Ends the locks of a session that has ended.
    pub(super) fn release(&self, holder: LockHolder) {
        let _no_window_no_locks = self.change(|window, now, rules| window.release(now, rules, holder));
    }

    /// Undoes the acquisition of records that were never sent.
    pub fn take_back(&self, holder: LockHolder, acquired: &[Acquired]) {
        for Acquired { offsets, .. } in acquired {
            let _no_window_no_locks = self.change(|window, _, _| window.take_back(holder, offsets.clone()));
        }
    }

    fn look<R>(&self, look: impl FnOnce(&ShareWindow) -> R) -> Option<R> {
        match &*self.state.borrow() {
            SharePartitionPhase::Ready(window) => Some(look(window)),
            SharePartitionPhase::Loading | SharePartitionPhase::Ended(..) => None,
        }
    }

    /// Changes the window, and notifies the task and the fetches for which the change matters.
    pub(super) fn change<R>(
        &self,
        change: impl FnOnce(&mut ShareWindow, Tick, WindowConfig) -> R,
    ) -> Result<R, ShareError> {
        let (mut state, rules) = (self.state.borrow_mut(), self.rules());
        let window = match &mut *state {
            SharePartitionPhase::Ready(window) => window,
            SharePartitionPhase::Loading => return Err(ShareError::Unconfirmed),
            SharePartitionPhase::Ended(error, _) => return Err(*error),
        };
        let first_available =
            |window: &ShareWindow| window.next_available(Offset::ZERO, rules).map_or(i64::MAX, |it| it.start.0);
        let (work, available) = ((window.version(), window.deadline()), first_available(window));
        let result = change(window, now().tick, rules);
        self.charge.borrow_mut().set(fixed_bytes(&self.group_id) + window.bytes());
        if work != (window.version(), window.deadline()) {
            self.changed.notify_all();
        }
        self.is_precaution.set(!rules.has_queue && (self.is_precaution.get() || !window.has_held()));
        if window.has_held() {
            self.holding.notify_all();
        }
        if first_available(window) < available {
            self.wake_fetches();
        }
        Ok(result)
    }

    /// Drops the window. Acknowledgements that are not committed yet fail with `error`.
    pub(super) fn end(&self, error: ShareError) {
        if !matches!(*self.state.borrow(), SharePartitionPhase::Ended(..)) {
            self.state.replace(SharePartitionPhase::Ended(error, rt::now()));
            self.charge.borrow_mut().set(fixed_bytes(&self.group_id));
            self.changed.notify_all();
            self.wake_fetches();
        }
    }

    /// Claims the share-partition, and loads its window.
    pub(super) async fn begin(&self, link: &mut CoordinatorLink) -> Result<(), ShareError> {
        self.calls.set(1);
        let window = self.load(link).await?;
        self.state.replace(SharePartitionPhase::Ready(window));
        self.confirm(0);
        self.wake_fetches();
        Ok(())
    }

    /// Stores the changes of the loaded window, until the share-partition must end.
    pub(super) async fn keep_stored(&self, link: &mut CoordinatorLink) -> Result<Infallible, ShareError> {
        loop {
            self.until_work().await?;
            if self.is_precaution() && self.blockage().is_none() && self.look(ShareWindow::has_held) == Some(true) {
                Box::pin(self.end_precaution()).await?;
            }
            self.calls.set(self.calls.get() + 1);
            let stored = self.stored.get();
            let (version, progress) =
                self.change(|window, _, _| (window.version(), (window.version() > stored).then(|| window.progress())))?;
            match progress {
                Some(progress) => link.store(progress).await?,
                None => link.check().await?,
            }
            self.confirm(version);
        }
    }

    /// Completes the held records if the controller confirms that the group has no queue. This
    /// precedes the write, so that such a group needs only one.
    async fn end_precaution(&self) -> Result<(), ShareError> {
        self.cluster.renew_state_lease().await;
        self.change(|window, _, rules| {
            if !rules.has_queue && !rules.may_have_queue {
                window.archive_all();
            }
        })
    }

    /// Records that the latest call has confirmed the claim, and that `version` is committed.
    fn confirm(&self, version: u64) {
        self.confirmed_at.set(rt::now());
        self.stored.set(version);
        self.changed.notify_all();
        if self.doubts.borrow_mut().extract_if(|_, call| *call <= self.calls.get()).count() > 0 {
            self.wake_fetches();
        }
    }

    /// Ends locks and delays on time, until there is something to store or a doubt to resolve.
    async fn until_work(&self) -> Result<(), ShareError> {
        loop {
            let (version, wait_ms) = self.change(|window, now, rules| {
                window.expire(now, rules);
                (window.version(), window.deadline().map(|deadline| deadline.0 - now.0))
            })?;
            if version > self.stored.get() || !self.doubts.borrow().is_empty() {
                return Ok(());
            }
            match wait_ms {
                Some(wait_ms) => _ = rt::timeout(Duration::from_millis(wait_ms), self.changed.notified()).await,
                None => self.changed.notified().await,
            }
        }
    }

    async fn load(&self, link: &mut CoordinatorLink) -> Result<ShareWindow, ShareError> {
        let stored = link.claim(self.topic()?.to_string(), self.leader_epoch).await?;
        let progress = match &stored {
            Some(progress) => progress.clone(),
            // The offsets were deleted after the reminder was sent. Only a fetch chooses new ones.
            None if !self.is_fetched.get() => return Err(ShareError::Fenced),
            None => ShareProgress::at(self.first_start().await?),
        };
        let window = ShareWindow::new(now().tick, self.rules(), &progress, self.partition()?.replica().next_offset());
        if stored != Some(window.progress()) {
            link.store(window.progress()).await?;
        }
        Ok(window)
    }

    /// Returns the offset at which a group without progress begins.
    async fn first_start(&self) -> Result<Offset, ShareError> {
        // The operator may have set `share.auto.offset.reset` through another broker a moment ago.
        // If no controller answers, the known settings are used.
        self.cluster.catch_up().await;
        let partition = self.partition()?;
        let latest = partition.high_watermark().ok_or(ShareError::NotLeader)?;
        match self.config().share_auto_offset_reset {
            OffsetReset::Earliest => Ok(partition.log_start()),
            OffsetReset::Latest => Ok(latest),
            OffsetReset::ByDuration(age) => {
                let since = rt::unix_ms().saturating_sub(i64::try_from(age.as_millis()).unwrap_or(i64::MAX));
                let found = partition.offset_for_time(since.max(0)).await.map_err(ShareError::Read)?;
                Ok(found.map_or(latest, |found| found.offset))
            }
        }
    }
}
