//! The controller: decides all changes of the cluster's state and writes them to its log.
//!
//! Each broker has a replica of the log on shard 0, and the broker whose replica leads is the
//! controller. Two parts share the log:
//!
//! - While this replica leads, commands are decided against the *head*, the state that includes all
//!   enqueued deltas, committed or not. Deciding and enqueueing is one atomic step, so commands can
//!   overlap without races. The head is discarded when the log refuses a delta, when a term begins,
//!   and when entries were truncated. The next command then waits until the log is applied up to
//!   its end, and begins with that state.
//! - Whether this replica leads or not, each delta is published to all shards once it is committed
//!   and durable on this disk.
//!
//! A command is answered when every shard has applied its delta. A command that changes nothing was
//! decided against the head as well, so it is answered when the head is applied.
//!
//! The whole log is read at every start and must stay short. When the deltas have become several
//! times as long as the state, the controller appends a snapshot of the head. Once the snapshot is
//! committed, the records before it are deleted.
//!
//! Invariants:
//!
//! - Deltas are published in the order of the log.
//! - Only committed deltas are published, and none that a crash of this broker could undo here.
//! - No reply depends on a delta that is not committed.
//! - No record has a version above that of the format level to which it leads.
//!
//! [`command`] has the commands and their replies. The pure decisions about them are in [`topics`],
//! `membership`, [`features`], [`orders`], [`restore`], [`mirrors`], `voters`, `audit_topic`,
//! [`catalog_topic`], `registry_topic`, `table_settings`, `topic_rules` and [`delegation`].
//! `events` and `emptied` tell operators what the committed changes have done.

pub(crate) mod audit_topic;
pub mod catalog_topic;
pub mod command;
pub mod delegation;
pub(crate) mod emptied;
pub(crate) mod events;
pub mod features;
pub(crate) mod membership;
pub mod mirrors;
pub mod orders;
mod registry_topic;
pub mod restore;
mod table_settings;
pub mod tiered_default;
pub(crate) mod topic_rules;
pub mod topics;
pub(crate) mod voters;

use std::cell::{Cell, Ref, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_model::{Acks, Format, NodeId, Offset, Revision, Term, TopicId};
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{AppendOutcome, AppendedBatch, Partition};
use ailurus_record::{BatchBuilder, Limits, records, verify};
use ailurus_replica::{AckOutcome, Receipt, Replica, ReplicaRole};
use ailurus_rt as rt;
use ailurus_settings::BrokerSettings;
use ailurus_storage::Log;

use crate::controller::command::{Command, Reply, decide};
use crate::controller::emptied::Emptied;
use crate::metadata::change::{DecodeError, Delta};
use crate::metadata::state::ClusterState;

/// Bytes of the log that one read requests.
const READ_BYTES: usize = 1 << 20;

/// A snapshot is due when the history since the last snapshot is this many times as long as the
/// snapshot. So snapshots add at most a quarter to the bytes written, and a start reads at most
/// five times the size of the state (or the state and the minimum history for a snapshot).
const SNAPSHOT_FACTOR: u64 = 4;

/// Delay before committed records that could not be read are read again.
const READ_RETRY: Duration = Duration::from_secs(1);

/// The reason why the controller's log could not be replayed.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// The log could not be read.
    #[error("the controller's log cannot be read at offset {0}")]
    Unreadable(Offset),
    /// A record is malformed or has an unsupported version.
    #[error(transparent)]
    Delta(#[from] DecodeError),
    /// A batch is malformed.
    #[error("the controller's log is malformed: {0}")]
    Batch(#[from] ailurus_record::RecordError),
}

/// The controller did not accept a command, or does not know whether it was carried out. The client
/// may retry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Unavailable;

/// The state of the controller's log, as this broker's replica knows it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumView {
    /// The controller, if there is one.
    pub leader: Option<NodeId>,
    /// The brokers that vote.
    pub voters: Vec<NodeId>,
    /// The brokers that only receive the log.
    pub learners: Vec<NodeId>,
    /// The epoch of the log's leader.
    pub leader_epoch: Term,
    /// The high watermark: the end of the committed part of the log.
    pub high_watermark: Offset,
    /// The log end offset.
    pub log_end: Offset,
}

/// The controller, described in the [module documentation](self).
pub struct Controller {
    log: Rc<Partition>,
    /// The part of the log that every shard has applied.
    applied: RefCell<LogPrefix>,
    head: RefCell<Option<UncommittedState>>,
    /// The latest term in which this replica has led, with the revision to which earlier terms led.
    term_start: Cell<Option<(Term, Revision)>>,
    /// Notified when `applied` has grown or can no longer grow.
    progress: Notify,
    publisher: Cell<Option<rt::Task<()>>>,
    /// Minimum length of the deltas before a snapshot is written, in bytes.
    delta_bytes_min: u64,
}

/// The log up to some position, and the state to which it leads.
#[derive(Clone, Default)]
struct LogPrefix {
    state: ClusterState,
    /// Offset of the first record that is not part of this history.
    end: Offset,
    /// Bytes of the last snapshot.
    snapshot_bytes: u64,
    /// Bytes of the deltas since the last snapshot.
    delta_bytes: u64,
    /// Whether records were deleted before they were added. Only a snapshot can follow then.
    has_gap: bool,
    emptied: Emptied,
}

/// The whole log of a leader, including entries that are not committed.
struct UncommittedState {
    /// The term and the log's number of truncations. The head is valid only as long as both are
    /// current.
    valid_in: (Term, u32),
    history: LogPrefix,
    /// The last entry that was enqueued.
    last: Option<Receipt>,
}

impl LogPrefix {
    /// Skips the records before the log start, and returns the offset of the next record.
    fn skip_to(&mut self, log_start: Offset) -> Offset {
        self.has_gap |= log_start > self.end;
        self.end = self.end.max(log_start);
        self.end
    }

    /// Adds a record.
    fn push(&mut self, record: &ControllerRecord) {
        if self.is_changed_by(&record.delta) {
            self.emptied.note(&self.state, &record.delta, record.time_ms);
            self.state.apply(&record.delta);
        }
        let is_snapshot = record.delta.snapshot().is_some();
        self.has_gap &= !is_snapshot;
        self.count(record.bytes, is_snapshot);
        self.end = record.offset.next();
    }

    /// Returns whether `delta` must be applied. A snapshot contains the state to which the records
    /// before it lead, so it changes the state only if those records were deleted.
    fn is_changed_by(&self, delta: &Delta) -> bool {
        delta.snapshot().map_or(!self.has_gap, |snapshot| snapshot.revision != self.state.revision().0)
    }

    fn count(&mut self, bytes: u64, is_snapshot: bool) {
        match is_snapshot {
            true => (self.snapshot_bytes, self.delta_bytes) = (bytes, 0),
            false => self.delta_bytes += bytes,
        }
    }
}

impl Controller {
    /// Creates the controller. It has applied nothing before [`Controller::start`]. It writes no
    /// snapshot before the deltas since the last one have `delta_bytes_min` bytes.
    pub fn new(log: Rc<Partition>, delta_bytes_min: u64) -> Rc<Controller> {
        let (applied, head, term_start, progress, publisher) = Default::default();
        Rc::new(Controller { log, applied, head, term_start, progress, publisher, delta_bytes_min })
    }

    /// Returns this broker's replica of the log.
    pub(crate) fn replica(&self) -> &Rc<Replica> {
        self.log.replica()
    }

    /// Returns the broker that is the controller, if this broker hears it.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        let replica = self.replica();
        replica.leader().map(|leader| leader.node).filter(|leader| *leader == replica.node() || replica.hears_leader())
    }

    /// Returns whether this broker decides commands now.
    pub(crate) fn accepts(&self) -> bool {
        self.replica().accepts()
    }

    /// Returns the revision to which the terms before `term` have led, if this broker has decided
    /// commands in `term`.
    pub(crate) fn revision_before(&self, term: Term) -> Option<Revision> {
        self.term_start.get().filter(|(led, _)| *led == term).map(|(_, revision)| revision)
    }

    /// Returns whether this broker's replica of the log has failed or was closed.
    pub(crate) fn is_offline(&self) -> bool {
        self.replica().role() == ReplicaRole::Offline
    }

    /// Borrows the state to which the published deltas lead.
    pub(crate) fn state(&self) -> Ref<'_, ClusterState> {
        Ref::map(self.applied.borrow(), |applied| &applied.state)
    }

    /// Borrows the partitions that the published deltas have emptied.
    pub(crate) fn emptied(&self) -> Ref<'_, Emptied> {
        Ref::map(self.applied.borrow(), |applied| &applied.emptied)
    }

    /// Waits until the published deltas have led to `revision`.
    pub(crate) async fn until_revision(&self, revision: Revision) {
        self.progress.until(|| (self.state().revision() >= revision).then_some(())).await;
    }

    /// Stops publishing until the next [`Controller::start`], and returns the state so far.
    pub(crate) fn pause(&self) -> ClusterState {
        self.publisher.set(None);
        self.state().clone()
    }

    /// Starts publishing: calls `publish` with each committed delta, in order, and awaits it before
    /// the next call.
    pub fn start<F: Future<Output = ()> + 'static>(self: &Rc<Self>, publish: impl Fn(Arc<Delta>) -> F + 'static) {
        let task = rt::spawn(rt::TaskClass::Cluster, self.clone().publish_all(publish));
        self.publisher.set(Some(task));
    }

    async fn publish_all<F: Future<Output = ()>>(self: Rc<Self>, publish: impl Fn(Arc<Delta>) -> F) {
        loop {
            let (next, end) = self.until_applicable().await;
            let records = match read(self.replica().log(), next, end).await {
                Ok(records) => records,
                // A snapshot has replaced the records meanwhile.
                Err(_) if self.log.log_start() > next => continue,
                Err(error) => {
                    tracing::error!(%error, "changes of the cluster cannot be applied and will be tried again");
                    self.progress.notify_all();
                    rt::sleep(READ_RETRY).await;
                    continue;
                }
            };
            for record in records {
                if self.applied.borrow().is_changed_by(&record.delta) {
                    publish(record.delta.clone()).await;
                }
                self.applied.borrow_mut().push(&record);
                if record.delta.snapshot().is_some() && self.accepts() && record.offset > self.log.log_start() {
                    self.begin_with(record.offset);
                }
                self.progress.notify_all();
            }
        }
    }

    /// Waits until the next record is committed, which for a replica includes that it is durable on
    /// this disk. Returns its offset and the end of the committed records.
    async fn until_applicable(&self) -> (Offset, Offset) {
        let applicable = || {
            let next = self.applied.borrow_mut().skip_to(self.log.log_start());
            Some((next, self.replica().committed_end())).filter(|(next, end)| end > next)
        };
        self.replica().moved().until(applicable).await
    }

    /// Decides `command` and returns the reply once every shard has applied the resulting changes,
    /// and all changes on which the decision is based.
    ///
    /// # Errors
    /// [`Unavailable`]. The command may or may not have been carried out.
    pub async fn submit(
        &self,
        command: Command,
        settings: &BrokerSettings,
        unreachable: &[NodeId],
    ) -> Result<Reply, Unavailable> {
        self.try_submit(command, settings, unreachable).await?.ok_or(Unavailable)
    }

    /// Like [`Controller::submit`], but returns `None` if the leadership has ended and the command
    /// has certainly changed nothing.
    pub(crate) async fn try_submit(
        &self,
        command: Command,
        settings: &BrokerSettings,
        unreachable: &[NodeId],
    ) -> Result<Option<Reply>, Unavailable> {
        if self.until_head().await.is_err() || !self.accepts() {
            return Ok(None);
        }
        let end = self.replica().next_offset();
        let (reply, last) = self.enqueue(command, settings, unreachable)?;
        let has_changed = self.replica().next_offset() > end;
        if let Some(last) = last {
            self.until_applied(last).await?;
        }
        // A reply that has changed nothing is valid only if no other broker has become the
        // controller. The round of the barrier also tells all brokers at once what is committed.
        let still_leads = self.replica().read_barrier().await.is_ok();
        Ok((has_changed || still_leads).then_some(reply))
    }

    /// Waits until there is a valid head and the log is not stalled. A stalled log refuses deltas,
    /// for example while a large snapshot waits for a majority.
    async fn until_head(&self) -> Result<(), Unavailable> {
        let replica = self.log.replica();
        while self.log.is_leader() {
            let valid_in = (self.log.leader_epoch(), replica.log().frontiers().truncations);
            let has_head = self.head.borrow().as_ref().is_some_and(|head| head.valid_in == valid_in);
            if has_head && !replica.log().is_stalled() {
                return Ok(());
            }
            let (history, end) = (self.applied.borrow().clone(), replica.next_offset());
            if history.end >= end {
                if self.revision_before(valid_in.0).is_none() {
                    self.term_start.set(Some((valid_in.0, history.state.revision())));
                }
                *self.head.borrow_mut() = Some(UncommittedState { valid_in, history, last: None });
                return Ok(());
            }
            let last = Offset(end.0 - 1);
            self.until_applied(replica.receipt_of(last, last)).await?;
        }
        Err(Unavailable)
    }

    /// Waits until every shard has applied the log up to the entry at `receipt`.
    async fn until_applied(&self, receipt: Receipt) -> Result<(), Unavailable> {
        if self.log.until_acked(receipt, Acks::All).await != AckOutcome::Acked {
            return Err(Unavailable);
        }
        let applied = || match self.applied.borrow().end > receipt.last {
            true => Some(Ok(())),
            false => self.is_offline().then_some(Err(Unavailable)),
        };
        self.progress.until(applied).await
    }

    /// Returns the state of the controller's log.
    pub fn quorum(&self) -> QuorumView {
        let members = self.replica().members();
        QuorumView {
            leader: self.leader(),
            voters: members.voters.iter().map(|voter| voter.node).collect(),
            learners: members.learners.iter().map(|learner| learner.node).collect(),
            leader_epoch: self.log.leader_epoch(),
            high_watermark: self.log.replica().committed_end(),
            log_end: self.log.replica().next_offset(),
        }
    }

    /// Decides a command, appends its delta to the log and updates the head, all without an await.
    /// Also returns the last entry on which the reply depends, unless all are applied.
    fn enqueue(
        &self,
        command: Command,
        settings: &BrokerSettings,
        unreachable: &[NodeId],
    ) -> Result<(Reply, Option<Receipt>), Unavailable> {
        let mut slot = self.head.borrow_mut();
        let mut head = slot.take().ok_or(Unavailable)?;
        let index = self.log.replica().log().frontiers().appended.next();
        let (reply, changes) =
            decide(&mut head.history.state, command, settings, unreachable, index, &mut new_topic_id);
        if !changes.is_empty() {
            let bytes = encode(&Delta { changes }, &head.history.state);
            // If the log refuses the delta, the head contains a decision that was never written. It
            // is discarded.
            head.last = Some(append(&self.log, &bytes).ok_or(Unavailable)?);
            head.history.count(bytes.len() as u64, false);
            self.append_snapshot(&mut head);
        }
        let last = head.last;
        *slot = Some(head);
        Ok((reply, last))
    }

    /// Appends a snapshot of the head if one is due. If the log refuses it, the next command tries
    /// again.
    fn append_snapshot(&self, head: &mut UncommittedState) {
        let history = &mut head.history;
        if history.delta_bytes < self.delta_bytes_min.max(SNAPSHOT_FACTOR * history.snapshot_bytes) {
            return;
        }
        let snapshot = encode(&history.state.as_stored_delta(), &history.state);
        if append(&self.log, &snapshot).is_some() {
            history.count(snapshot.len() as u64, true);
        }
    }

    /// Moves the log's start to the snapshot at `offset`, which is committed. If a crash undoes the
    /// move, the next start only reads more records: a replayed snapshot replaces the state of all
    /// records before it.
    fn begin_with(&self, offset: Offset) {
        if let Err(error) = self.log.delete_records(offset) {
            tracing::error!(%error, "the controller's log could not be shortened");
        }
    }

    /// Stops the controller. Pending commands are answered with [`Unavailable`].
    pub fn close(&self) {
        self.publisher.set(None);
        self.log.close();
        self.progress.notify_all();
    }
}

/// Encodes a delta that leads to `state`.
fn encode(delta: &Delta, state: &ClusterState) -> Vec<u8> {
    let (version, level) = (u32::from(delta.version()), state.format_level());
    assert!(
        version <= Format::ControllerLog.version_at(level),
        "format level {level} has no records of version {version}"
    );
    delta.encode()
}

/// Appends a record. Returns `None` if the log refuses it.
fn append(log: &Partition, bytes: &[u8]) -> Option<Receipt> {
    let now = rt::unix_ms();
    let mut batch = BatchBuilder::new();
    batch.push(now, None, Some(bytes), &[]);
    let batch = verify(batch.build(), &Limits::PRODUCE).expect("a batch that was just built is right");
    match log.append(&batch, AppendAuthor::Coordinator, now) {
        AppendOutcome::Appended(AppendedBatch { receipt, .. }) => Some(receipt),
        AppendOutcome::Duplicate(_) => unreachable!("the controller is no idempotent producer"),
        AppendOutcome::Refused(refusal) => {
            tracing::error!(?refusal, "the controller's log refused a change");
            None
        }
    }
}

/// Returns a random topic id. Low ids are reserved for the broker. An id that prints with a leading
/// dash is avoided, because command-line tools would take it for a flag.
fn new_topic_id() -> TopicId {
    loop {
        let id = TopicId(rt::random_u128());
        if id.0 > u128::from(u16::MAX) && !id.to_string().starts_with('-') {
            return id;
        }
    }
}

/// A record of the log.
struct ControllerRecord {
    offset: Offset,
    /// The time of the decision, in milliseconds since 1970.
    time_ms: i64,
    bytes: u64,
    delta: Arc<Delta>,
}

/// Reads some records at `from`, at least one, and none from `below` on.
async fn read(log: &Rc<Log>, from: Offset, below: Offset) -> Result<Vec<ControllerRecord>, ReplayError> {
    let read = log.reader().read(from, below, READ_BYTES, true).await;
    let mut found = Vec::new();
    for batch in read.map_err(|_| ReplayError::Unreadable(from))?.batches {
        for record in records(&batch, &Limits::STORED)? {
            let record = record?;
            let value = record.value.unwrap_or_default();
            let delta = Arc::new(Delta::decode(&value)?);
            found.push(ControllerRecord {
                offset: record.offset,
                time_ms: record.timestamp,
                bytes: value.len() as u64,
                delta,
            });
        }
    }
    Ok(found)
}

/// Returns the state to which all records of the log lead, whether they are committed or not. Only
/// the state is kept in memory, because the deltas may be several times as large.
pub(crate) async fn latest_state(log: &Rc<Log>) -> Result<ClusterState, ReplayError> {
    let mut history = LogPrefix::default();
    while history.skip_to(log.log_start().offset) < log.end_offset() {
        read(log, history.end, log.end_offset()).await?.iter().for_each(|record| history.push(record));
    }
    Ok(history.state)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test")]

    use std::future::poll_fn;
    use std::pin::pin;
    use std::task::Poll;

    use ailurus_model::{OwnerEpoch, ShardId};
    use ailurus_rt::sim::{Sim, SimConfig};
    use ailurus_settings::TopicOverrides;
    use ailurus_storage::{DataDir, LogConfig, LogId, Storage, StorageConfig};

    use super::*;
    use crate::controller::command::{ConfigChange, ConfigResource, HowToAlter, TopicRef};
    use crate::controller::topics::NewTopic;
    use crate::metadata::brokers::BrokerRegistration;
    use crate::metadata::change::{CONTROLLER, CONTROLLER_REPLICA, Change};

    struct Bench {
        _dir: DataDir,
        storage: Rc<Storage>,
        controller: Rc<Controller>,
        history: Arc<Delta>,
    }

    async fn bench(history_bytes_min: u64) -> Bench {
        let config = StorageConfig::tiny("/data");
        let dir = DataDir::open(&config, 1).await.unwrap();
        let (storage, _) = Storage::open(config, ShardId(0)).await.unwrap();
        let id = LogId { replica: CONTROLLER_REPLICA, topic: CONTROLLER, owner_epoch: OwnerEpoch(1) };
        let log = storage.create_log(id, LogConfig::keeping()).await.unwrap();
        let settings = Rc::new(TopicOverrides::default().config(&BrokerSettings::default()));
        let partition = Partition::open_alone(log, NodeId(1), settings).await.unwrap();
        partition.lead().await.unwrap();
        let controller = Controller::new(partition, history_bytes_min);
        controller.start(|_| async {});
        controller.until_head().await.unwrap();
        let history = Arc::new(controller.pause().as_delta());
        Bench { _dir: dir, storage, controller, history }
    }

    fn simulated<F: Future<Output = ()> + 'static>(test: impl FnOnce(Bench) -> F + 'static) {
        let mut sim = Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() });
        sim.run(|| async {
            let bench = bench(u64::MAX).await;
            // The log is written only as long as its storage exists.
            let _storage = bench.storage.clone();
            test(bench).await;
        })
        .finished();
    }

    fn register(broker: i32) -> Command {
        let broker = NodeId(broker);
        Command::RegisterBroker(BrokerRegistration {
            broker,
            directory: None,
            endpoints: vec![],
            rack: None,
            address: None,
        })
    }

    async fn submitted(controller: &Controller, command: Command) -> Result<Reply, Unavailable> {
        controller.submit(command, &BrokerSettings::default(), &[]).await
    }

    #[test]
    fn commands_in_progress_are_answered_when_the_log_fails() {
        simulated(|Bench { controller, .. }| async move {
            controller.start(|_| async {});
            let under_way: Vec<_> = (0..3)
                .map(|node| {
                    let controller = controller.clone();
                    rt::spawn(rt::TaskClass::Cluster, async move { submitted(&controller, register(node)).await })
                })
                .collect();
            while controller.log.replica().next_offset() < Offset(3) {
                rt::yield_now().await;
            }
            controller.log.close();
            for command in under_way {
                assert_eq!(command.await, Err(Unavailable));
            }
            // The command would change nothing, but the state on which that decision is based was
            // never committed.
            assert_eq!(submitted(&controller, register(0)).await, Err(Unavailable));
        });
    }

    #[test]
    fn a_command_that_cannot_be_logged_has_no_effect() {
        simulated(|Bench { controller, storage, .. }| async move {
            let settings = BrokerSettings::default();
            controller.until_head().await.unwrap();
            let (reply, _under_way) = controller.enqueue(register(1), &settings, &[]).unwrap();
            assert_eq!(reply, Reply::Done);
            let mut removal = pin!(storage.remove_log(CONTROLLER_REPLICA));
            // The first poll removes the log from storage. The replica is not yet informed.
            let begun = poll_fn(|context| Poll::Ready(removal.as_mut().poll(context))).await;
            assert!(begun.is_pending() && controller.log.is_leader());
            assert!(matches!(controller.enqueue(register(2), &settings, &[]), Err(Unavailable)));
            assert!(controller.head.borrow().is_none(), "no command is decided against it any more");
            removal.await.unwrap();
        });
    }

    fn create(name: &str, config: (&str, &str)) -> Command {
        let configs = [(config.0.to_owned(), config.1.to_owned())].into();
        Command::CreateTopics(vec![NewTopic { name: name.into(), configs, ..NewTopic::default() }])
    }

    fn created(reply: &Result<Reply, Unavailable>) -> bool {
        matches!(reply, Ok(Reply::Topics(topics)) if topics[0].is_ok())
    }

    /// Entries that were appended but not committed are truncated, as by a newer leader. Their
    /// commands fail, and the controller continues as if they had never been decided.
    #[test]
    fn commands_continue_after_their_predecessors_were_truncated() {
        simulated(|Bench { controller, .. }| async move {
            let published = Rc::new(RefCell::new(ClusterState::default()));
            let follower = published.clone();
            controller.start(move |delta| {
                follower.borrow_mut().apply(&delta);
                async {}
            });
            submitted(&controller, register(1)).await.unwrap();
            let policy = ("cleanup.policy", "compact");
            let lost = controller.clone();
            let lost = rt::spawn(rt::TaskClass::Cluster, async move { submitted(&lost, create("a", policy)).await });
            let (replica, end) = (controller.log.replica(), controller.log.replica().next_offset());
            while replica.next_offset() == end {
                rt::yield_now().await;
            }
            replica.resign();
            replica.truncate_suffix(replica.log().index_of(end)).await.unwrap();
            assert_eq!(lost.await, Err(Unavailable));
            assert_eq!(submitted(&controller, register(2)).await, Err(Unavailable), "it does not lead");
            controller.log.lead().await.unwrap();
            assert!(created(&submitted(&controller, create("a", policy)).await), "the name is free");
            assert_eq!(published.borrow().topics().len(), 1);
            assert_eq!(*published.borrow(), controller.applied.borrow().state);
        });
    }

    /// The log grows while another broker leads, and nothing is truncated.
    #[test]
    fn a_controller_that_leads_again_decides_against_the_latest_state() {
        simulated(|Bench { controller, .. }| async move {
            controller.start(|_| async {});
            submitted(&controller, register(1)).await.unwrap();
            controller.log.resign();
            controller.log.lead().await.unwrap();
            let reserved = Delta { changes: vec![Change::ProducerIdsReserved { upto: 50 }] };
            append(&controller.log, &reserved.encode()).unwrap();
            assert_eq!(submitted(&controller, Command::ReserveProducerIds(1)).await, Ok(Reply::ProducerIds(50)));
        });
    }

    #[test]
    fn a_committed_command_succeeds_although_the_leadership_ends() {
        simulated(|Bench { controller, .. }| async move {
            let log = controller.log.clone();
            controller.start(move |_| {
                log.resign();
                rt::yield_now()
            });
            assert_eq!(submitted(&controller, register(1)).await, Ok(Reply::Done));
        });
    }

    fn any_command() -> Command {
        let name = || format!("t.{}", rt::random_below(6));
        match rt::random_below(5) {
            0 | 1 => {
                let partitions = Some(1 + rt::random_below(5) as i32);
                let value = rt::random_below(1000).to_string();
                let configs = [("retention.ms".to_string(), value)].into();
                Command::CreateTopics(vec![NewTopic { name: name(), partitions, configs, ..NewTopic::default() }])
            }
            2 => Command::DeleteTopics(vec![TopicRef::Name(name())]),
            3 => {
                let value = Some(rt::random_below(1000).to_string());
                let how = HowToAlter::Replace(vec![("log.retention.ms".into(), value)]);
                Command::AlterConfigs(vec![ConfigChange { resource: ConfigResource::Broker(None), how }])
            }
            _ => Command::ReserveProducerIds(10),
        }
    }

    /// Snapshots never change the state, whenever they are written, and they keep the part of the
    /// log short that a start reads.
    #[test]
    fn a_snapshot_replaces_the_history() {
        /// Upper bound of the length of a delta in this test.
        const DELTA_BYTES_MAX: u64 = 200;
        for history_bytes_min in [1, 60, 250, 1000, 4000] {
            let state = Rc::new(RefCell::new(ClusterState::default()));
            let mut sim = Sim::new(history_bytes_min, SimConfig { shards: 1, ..SimConfig::default() });
            let mut start = Offset::ZERO;
            for _life in 0..8 {
                let state = state.clone();
                let life = async move || {
                    let Bench { controller, history, _dir, storage } = bench(history_bytes_min).await;
                    let mut replayed = ClusterState::default();
                    replayed.apply(&history);
                    assert_eq!(replayed, *state.borrow());
                    let LogPrefix { snapshot_bytes, delta_bytes, .. } = controller.applied.borrow().clone();
                    assert!(delta_bytes < history_bytes_min.max(SNAPSHOT_FACTOR * snapshot_bytes) + DELTA_BYTES_MAX);
                    let register = submitted(&controller, register(1));
                    controller.start(move |delta| {
                        state.borrow_mut().apply(&delta);
                        async {}
                    });
                    register.await.unwrap();
                    for _ in 0..30 {
                        submitted(&controller, any_command()).await.unwrap();
                    }
                    storage.flush_all().await;
                    controller.log.log_start()
                };
                start = sim.run(life).finished();
                sim.crash();
            }
            assert!(start > Offset::ZERO, "it never began with a snapshot");
        }
    }
}
