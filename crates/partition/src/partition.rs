//! The partition: its parts, how it is opened and closed, and its offsets.

use std::cell::{Cell, OnceCell, Ref, RefCell, RefMut};
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Index, NodeId, Offset, Term, TopicIdPartition, Voter};
use ailurus_record::BatchHeader;
use ailurus_replica::{
    AckOutcome, LeadError, ProgressKind, ProposeError, Receipt, Replica, ReplicaHost, ReplicaInTransit,
    ReplicaObserver, ReplicaRole, Waiter, WaiterRegistration,
};
use ailurus_rt as rt;
use ailurus_settings::TopicConfig;
use ailurus_storage::segment::FrameBody;
use ailurus_storage::{Log, Lookahead, StorageError};

use crate::backlog::{AppendBacklog, BacklogSlot};
use crate::producer_budget::{BudgetShare, ProducerBudget};
use crate::producers::{self, ProducerView, Producers};
use crate::remote::entry::TierEntry;
use crate::remote::state::RemoteState;
use crate::transactions::OPEN_TRANSACTIONS_MAX;

/// The interval at which a leader checks whether more than a majority of the replicas has a batch.
pub(crate) const COPIES_INTERVAL: Duration = Duration::from_millis(1);
/// Time within which producers send a batch again that was refused, or lost with a leader.
const RESEND_TIME: Duration = Duration::from_secs(10);

/// The reason why a partition could not be opened: its log could not be read to rebuild the
/// producer state.
#[derive(Debug, thiserror::Error)]
#[error("the log could not be read: {0}")]
pub struct PartitionOpenError(#[from] ailurus_storage::LogReadError);

/// The leader epoch in a client's request differs from the partition's (KIP-320).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EpochMismatch {
    /// FENCED_LEADER_EPOCH: the client's epoch is older.
    Fenced,
    /// UNKNOWN_LEADER_EPOCH: the client's epoch is newer.
    Unknown,
}

/// Counters of one partition since it was opened.
#[derive(Clone, Copy, Default, Debug)]
pub struct PartitionStats {
    /// Number of batches appended.
    pub batches_in: u64,
    /// Number of records appended.
    pub records_in: u64,
    /// Bytes appended.
    pub bytes_in: u64,
}

/// The work that a replica has done, as a leader or as a follower.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Traffic {
    /// Number of appends and reads.
    pub operations: u64,
    /// Bytes appended.
    pub bytes_in: u64,
    /// Bytes sent to consumers and followers.
    pub bytes_out: u64,
}

/// The role of a partition whose topic is a copy or was one, according to the controller's state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MirrorRole {
    /// Rises each time that the topic becomes a copy.
    pub epoch: u64,
    /// Whether the copy is to end.
    pub is_promoted: bool,
}

/// The state of a partition on its way between two shards.
pub struct PartitionInTransit {
    replica: ReplicaInTransit,
    producers: Producers,
    interrupted_at: Option<rt::Instant>,
    stats: PartitionStats,
}

/// A partition on the shard that owns it.
pub struct Partition {
    id: TopicIdPartition,
    replica: Rc<Replica>,
    config: RefCell<Rc<TopicConfig>>,
    state: Rc<LogObserver>,
    backlog: Rc<AppendBacklog>,
    stats: Cell<PartitionStats>,
    pub(crate) mirror_role: Cell<Option<MirrorRole>>,
    /// The markers that the last consumer of old records has found ahead of its position.
    pub(crate) lookahead: Cell<Option<Box<Lookahead>>>,
    /// Set if the broker has an object store.
    pub(crate) remote: OnceCell<Rc<RemoteState>>,
}

/// The producers and the traffic of a partition. They follow the log on leaders and on followers.
struct LogObserver {
    producers: Rc<RefCell<Producers>>,
    /// The part of the shard's budget that `producers` takes.
    share: OnceCell<Rc<BudgetShare>>,
    /// When batches of producers may last have been refused, or lost with a leader.
    interrupted_at: Cell<Option<rt::Instant>>,
    traffic: Cell<Traffic>,
}

impl LogObserver {
    /// Connects `producers` with the checkpoints, the compaction and the copies of `log`.
    fn attach(producers: Producers, log: &Log) -> Rc<LogObserver> {
        let state = Rc::new(LogObserver {
            producers: Rc::new(RefCell::new(producers)),
            share: OnceCell::new(),
            interrupted_at: Cell::new(None),
            traffic: Cell::default(),
        });
        let source = state.producers.clone();
        log.hooks().set_state_source(Rc::new(move |committed| producers::encode(&source.borrow(), committed).into()));
        let source = state.producers.clone();
        log.hooks().set_producer_source(Rc::new(move |committed| source.borrow().last_batches(committed).collect()));
        let source = state.producers.clone();
        log.hooks().set_transaction_source(Rc::new(move |committed| source.borrow().transactions().decided(committed)));
        let sink = state.producers.clone();
        // Without a state, all producers are unknown and may continue with any sequence number.
        log.hooks().set_state_sink(Rc::new(move |copied| {
            *sink.borrow_mut() = copied.and_then(|copied| producers::decode(&copied)).unwrap_or_default();
        }));
        log.forget_recovered_state();
        state
    }

    fn count(&self, bytes_in: u64, bytes_out: u64) {
        self.traffic.update(|so_far| Traffic {
            operations: so_far.operations + 1,
            bytes_in: so_far.bytes_in + bytes_in,
            bytes_out: so_far.bytes_out + bytes_out,
        });
    }

    /// Updates the budget after the number of producers may have changed.
    fn changed(&self) {
        if let Some(share) = self.share.get() {
            share.update();
        }
    }
}

impl ReplicaObserver for LogObserver {
    fn on_replicated(&self, header: &BatchHeader, batch: &[u8], committed: Offset) {
        self.count(header.size_in_bytes() as u64, 0);
        if header.has_producer() {
            self.producers.borrow_mut().observe(header, batch, committed, rt::unix_ms());
            self.changed();
        }
    }

    fn on_truncated(&self, end: Offset) {
        self.producers.borrow_mut().truncate(end);
        self.changed();
    }

    fn on_import_ended(&self, end: Offset) {
        if !rt::planted!("keep the producers of a promoted mirror") {
            self.producers.borrow_mut().forget_before(end);
            self.changed();
        }
    }

    fn on_elected(&self, may_have_lost: bool) {
        let mut producers = self.producers.borrow_mut();
        producers.forget_refused();
        self.interrupted_at.set((!producers.is_empty()).then(rt::now));
        if may_have_lost {
            producers.note_loss();
        }
    }
}

impl Partition {
    /// Opens the partition over its log and rebuilds the producer state. The partition accepts
    /// nothing before its replica leads. See [`ReplicaHost::open`] for `founders`.
    ///
    /// # Errors
    /// [`PartitionOpenError`].
    pub fn open<'a>(
        log: Rc<Log>,
        host: &'a ReplicaHost,
        founders: &'a [Voter],
        config: Rc<TopicConfig>,
    ) -> rt::BorrowingFuture<'a, Result<Rc<Partition>, PartitionOpenError>> {
        Box::pin(async move {
            let (producers, is_news) = rebuild(&log).await?;
            let state = LogObserver::attach(producers, &log);
            if is_news {
                // The checkpoint must record that batches may be missing, because the next start
                // may not detect it.
                log.checkpointer().save_state().await;
            }
            let replica = host.open(log, founders);
            replica.observe(state.clone());
            Ok(Partition::assemble(replica, state, config, PartitionStats::default()))
        })
    }

    fn assemble(
        replica: Rc<Replica>,
        state: Rc<LogObserver>,
        config: Rc<TopicConfig>,
        stats: PartitionStats,
    ) -> Rc<Self> {
        let (id, config) = (replica.log().id().topic, RefCell::new(config));
        Rc::new(Partition {
            id,
            replica,
            config,
            state,
            backlog: Rc::default(),
            stats: Cell::new(stats),
            mirror_role: Cell::new(None),
            lookahead: Cell::new(None),
            remote: OnceCell::new(),
        })
    }

    /// Like [`Replica::leave`]. The batches in the backlog are appended first.
    pub async fn leave(&self, flushed: impl Future<Output = ()>) -> Option<PartitionInTransit> {
        self.replica.moved().until(|| self.backlog.is_empty().then_some(())).await;
        while self.awaits_copies() {
            rt::sleep(COPIES_INTERVAL).await;
        }
        let replica = self.replica.leave(flushed).await?;
        let (producers, interrupted_at) = (self.producers().clone(), self.state.interrupted_at.get());
        Some(PartitionInTransit { replica, producers, interrupted_at, stats: self.stats() })
    }

    /// Returns whether `min.insync.replicas` exceeds a majority, and the last batch still waits for
    /// that many replicas.
    fn awaits_copies(&self) -> bool {
        let replica = &self.replica;
        let wanted = (self.config().min_insync_replicas as usize).min(replica.voters_count());
        let last = replica.next_offset().plus(-1);
        self.is_leader()
            && !replica.log().caches()
            && last >= replica.log_start()
            && (replica.voters_count() / 2 + 2..=replica.in_sync_count()).contains(&wanted)
            && replica.copies_count(replica.receipt_of(last, last)) < wanted
    }

    /// Continues a partition that has left another shard.
    pub fn take_over(
        log: Rc<Log>,
        host: &ReplicaHost,
        transit: PartitionInTransit,
        config: Rc<TopicConfig>,
    ) -> Rc<Partition> {
        let state = LogObserver::attach(transit.producers, &log);
        state.interrupted_at.set(transit.interrupted_at);
        Partition::assemble(host.take_over(log, transit.replica, state.clone()), state, config, transit.stats)
    }

    /// Opens a partition that has no other replicas, and never gets any. It leads after
    /// [`Partition::lead`].
    ///
    /// # Errors
    /// [`PartitionOpenError`].
    pub async fn open_alone(
        log: Rc<Log>,
        node: NodeId,
        config: Rc<TopicConfig>,
    ) -> Result<Rc<Partition>, PartitionOpenError> {
        let own = Voter { node, replica: log.id().replica };
        Partition::open(log, &ReplicaHost::isolated(node), &[own], config).await
    }

    /// Begins a new term with this replica, the only member of its log, as the leader. Returns when
    /// the partition accepts appends and serves reads.
    ///
    /// # Errors
    /// [`LeadError`].
    ///
    /// # Panics
    /// If the partition already leads.
    pub async fn lead(&self) -> Result<(), LeadError> {
        self.replica.lead()?;
        self.replica.until_leader().await?;
        self.producers_mut().trim(self.replica.committed_end());
        Ok(())
    }

    /// Leads at once if the log has no other members. Other logs elect their leaders by themselves.
    ///
    /// # Errors
    /// [`LeadError`].
    pub async fn lead_if_alone(&self) -> Result<(), LeadError> {
        let own = Voter { node: self.replica.node(), replica: self.replica.log().id().replica };
        if self.replica.members().iter().eq([own]) && self.replica.role() == ReplicaRole::Follower {
            self.lead().await
        } else {
            Ok(())
        }
    }

    /// Ends the leadership. Appends and reads are refused from now on, and all waiting tasks are
    /// notified.
    pub fn resign(&self) {
        self.replica.resign();
    }

    /// Returns a slot if a client's batch must wait for the followers before it is appended.
    pub fn enter_backlog(&self) -> Option<BacklogSlot> {
        self.backlog.enter(&self.replica)
    }

    /// Returns the id of the partition.
    pub fn id(&self) -> TopicIdPartition {
        self.id
    }

    /// Returns the replica that stores the partition's log.
    pub fn replica(&self) -> &Rc<Replica> {
        &self.replica
    }

    /// Returns the current configuration of the topic.
    pub fn config(&self) -> Rc<TopicConfig> {
        self.config.borrow().clone()
    }

    /// Changes the configuration. It applies from the next append and the next cleaning on.
    pub fn set_config(&self, config: Rc<TopicConfig>) {
        *self.config.borrow_mut() = config;
    }

    /// Returns whether the partition accepts appends and serves reads.
    pub fn is_leader(&self) -> bool {
        self.replica.role() == ReplicaRole::Leader
    }

    /// Returns whether the partition follows its log, as a leader or as a follower.
    pub fn is_open(&self) -> bool {
        self.replica.role() != ReplicaRole::Offline
    }

    /// Returns the leader epoch.
    pub fn leader_epoch(&self) -> Term {
        self.replica.term()
    }

    /// Returns the first offset that is still retained, on the disk or in the object store.
    #[inline]
    pub fn log_start(&self) -> Offset {
        self.replica.first_offset()
    }

    /// Returns the first offset on this broker's disk.
    #[inline]
    pub fn local_start(&self) -> Offset {
        self.replica.log_start()
    }

    /// Returns the log start that applies once all entries are committed.
    pub fn proposed_start(&self) -> Offset {
        match TierEntry::logged(&self.replica) {
            Some(tier) if tier.start < tier.end => tier.start,
            _ => self.replica.proposed_start(),
        }
    }

    /// Returns the high watermark: consumers may read all records before this offset. `None` if the
    /// partition does not lead.
    pub fn high_watermark(&self) -> Option<Offset> {
        self.replica.high_watermark()
    }

    /// Compares the leader epoch in a client's request with the partition's. An epoch of -1 means
    /// that the client did not send one.
    ///
    /// # Errors
    /// [`EpochMismatch`].
    pub fn check_epoch(&self, current: i32) -> Result<(), EpochMismatch> {
        match current {
            -1 => Ok(()),
            epoch if epoch < self.leader_epoch().0 => Err(EpochMismatch::Fenced),
            epoch if epoch > self.leader_epoch().0 => Err(EpochMismatch::Unknown),
            _ => Ok(()),
        }
    }

    /// Registers `waiter`, which is notified whenever more records can be read, the log start
    /// moves, or the partition is closed.
    pub fn register(&self, waiter: &Rc<Waiter>) -> WaiterRegistration {
        self.replica.register(waiter)
    }

    /// Returns the producers for DescribeProducers.
    pub fn describe_producers(&self) -> Vec<ProducerView> {
        self.producers().describe()
    }

    /// Forgets producers that have appended nothing for `expiration_ms`. Also forgets the batches
    /// of other producers that were kept only for a truncation that can no longer happen.
    pub fn expire_producers(&self, now_ms: i64, expiration_ms: i64) {
        let mut producers = self.producers_mut();
        producers.expire(now_ms, expiration_ms);
        producers.trim(self.replica.committed_end());
        producers.truncate_prefix(self.replica.log_start());
        drop(producers);
        self.lookahead.set(None);
        self.producers_changed();
    }

    /// Counts the producers of this partition in the shard's `budget` from now on.
    pub fn count_producers(&self, budget: &Rc<ProducerBudget>) {
        self.state.share.get_or_init(|| budget.share(&self.state.producers));
    }

    /// Updates the budget after the number of producers may have changed.
    pub(crate) fn producers_changed(&self) {
        self.state.changed();
    }

    /// Returns whether there is memory for a further open transaction.
    pub(crate) fn admits_transaction(&self) -> bool {
        let open = self.producers().transactions().open().len();
        let has_budget = self.state.share.get().is_none_or(|share| share.admits_transaction());
        let reason = "a batch that opens a transaction is refused until others have ended";
        open == 0
            || (rt::Limit::PartitionProducers.admits(open < OPEN_TRANSACTIONS_MAX, reason)
                && rt::Limit::ProducerMemory.admits(has_budget, reason))
    }

    /// Returns when the oldest open transaction began, in milliseconds since 1970.
    pub fn oldest_transaction_ms(&self) -> Option<i64> {
        self.producers().transactions().oldest().map(|open| open.since_ms)
    }

    /// Waits until the deletion is committed, and returns the log start.
    ///
    /// # Errors
    /// The log is offline, or the partition no longer leads.
    pub async fn records_deleted(&self, deletion: Receipt) -> Result<Offset, ProposeError> {
        match self.replica.until_flushed_by_majority(deletion).await {
            AckOutcome::Acked => Ok(self.log_start()),
            _ if self.replica.log().failed() => Err(ProposeError::Log(StorageError::Offline)),
            AckOutcome::Truncated | AckOutcome::Unknown => Err(ProposeError::NotLeader),
        }
    }

    /// Returns the counters since the partition was opened.
    pub fn stats(&self) -> PartitionStats {
        self.stats.get()
    }

    /// Returns the traffic since the last call.
    pub fn take_traffic(&self) -> Traffic {
        self.state.traffic.take()
    }

    /// Returns the size of the log in bytes, in segments and in memory.
    pub fn size_bytes(&self) -> u64 {
        self.replica.log().size_bytes()
    }

    /// Closes the partition. Appends and reads are refused from now on, and all waiting tasks are
    /// notified.
    pub fn close(&self) {
        self.replica.close();
    }

    /// Records that a batch was refused through no fault of its producer.
    pub(crate) fn note_interruption(&self) {
        self.state.interrupted_at.set(Some(rt::now()));
    }

    /// Returns whether replication may be the reason for a gap in a producer's sequence: the
    /// missing batch went to another leader, or was refused, and is about to be sent again.
    pub(crate) fn awaits_resends(&self) -> bool {
        // A refounded log has one voter until its new replicas have caught up.
        let is_replicated = self.replica.knows_others() || ailurus_replica::refoundings(self.replica.log()) > 0;
        is_replicated && self.state.interrupted_at.get().is_some_and(|at| at.elapsed() < RESEND_TIME)
    }

    pub(crate) fn producers(&self) -> Ref<'_, Producers> {
        self.state.producers.borrow()
    }

    pub(crate) fn producers_mut(&self) -> RefMut<'_, Producers> {
        self.state.producers.borrow_mut()
    }

    pub(crate) fn count_append(&self, header: &BatchHeader) {
        let mut stats = self.stats.get();
        stats.batches_in += 1;
        stats.records_in += header.records_count as u64;
        stats.bytes_in += header.size_in_bytes() as u64;
        self.stats.set(stats);
        let (bytes, followers) = (header.size_in_bytes() as u64, self.replica.voters_count() as u64 - 1);
        self.state.count(bytes, followers * bytes);
    }

    pub(crate) fn count_read(&self, bytes: usize) {
        self.state.count(0, bytes as u64);
    }
}

/// Rebuilds the state of producers from the last checkpoint and every readable batch after it. Also
/// returns whether the log may lack batches although the checkpoint does not record that.
async fn rebuild(log: &Rc<Log>) -> Result<(Producers, bool), ailurus_storage::LogReadError> {
    let saved = log.recovered_state().and_then(|(index, state)| Some((producers::decode(&state)?, index.next())));
    let (mut producers, from) = saved.unwrap_or((Producers::default(), Index::ZERO));
    let was_incomplete = producers.is_incomplete();
    // Batches that were deleted since the checkpoint still count for their producers. They are in
    // the tail, unless the storage has drained or dropped them since it was opened.
    let has_gap = from < log.log_start().index.min(log.drained().index);
    let lacks_deleted = has_gap && !producers.is_empty();
    let (committed, now_ms) = (log.offset_after(log.last_committed()), rt::unix_ms());
    if has_gap {
        producers.forget_transactions(log.log_start().offset);
    }
    let mut sealed_at =
        ailurus_replica::stored_progress(log, ProgressKind::Import).find_map(|entry| Some(entry.offsets?.end));
    let mut replay = |header: &BatchHeader, batch: &[u8]| {
        if header.has_producer() {
            if let Some(end) = sealed_at.take_if(|end| end.0 <= header.base_offset) {
                producers.forget_before(end);
            }
            producers.observe(header, batch, committed, now_ms);
        }
    };
    replay_deleted(log, from, &mut replay);
    if !log.reader().replay(from, replay).await? || lacks_deleted || log.may_have_lost() {
        producers.note_loss();
    }
    sealed_at.into_iter().for_each(|end| producers.forget_before(end));
    let is_news = producers.is_incomplete() && !was_incomplete;
    Ok((producers, is_news))
}

/// Calls `visit` with each batch of the tail that lies between `from` and the log start.
fn replay_deleted(log: &Log, from: Index, mut visit: impl FnMut(&BatchHeader, &[u8])) {
    let start = log.log_start().offset;
    log.visit_tail(from.plus(-1), |frame, end| {
        let is_deleted = end.offset <= start;
        if let (Some(header), FrameBody::Batch(batch)) = (frame.header().batch.filter(|_| is_deleted), &frame.body) {
            visit(&header, batch);
        }
        is_deleted
    });
}
