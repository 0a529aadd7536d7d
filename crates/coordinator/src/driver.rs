//! The driver of a slice: connects its groups with the log, the parked requests and a timer.
//!
//! Invariants:
//!
//! - An operation, the append of its records and their replay are one atomic step without an await.
//! - A reply is sent only after everything appended before it is committed. Replies to Heartbeat
//!   and ListGroups are exceptions, because they promise nothing durable.
//! - When the log fails or its leader changes, all parked requests are refused and the state is
//!   dropped. The next driver of the slice loads the state from the log again.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_base::sync::{Notify, oneshot};
use ailurus_cluster::Cluster;
use ailurus_model::{PartitionId, TopicId};
use ailurus_partition::Partition;
use ailurus_replica::Receipt;
use ailurus_rt as rt;

use crate::clock::{Now, Tick};
use crate::config::GroupConfig;
use crate::error::GroupError;
use crate::group::{Answer, Effects};
use crate::group_log::GroupLog;
use crate::request::{Refuse, Token};
use crate::slice::Slice;
use crate::slice_log::SliceLog;

/// Delay between a failed load and the next attempt.
const LOAD_RETRY: Duration = Duration::from_secs(1);
/// Delay before a slice asks again for a controller that confirms the deletion of topics.
const CATCH_UP_RETRY: Duration = Duration::from_millis(100);

type Parked = oneshot::Sender<(Answer, Option<Receipt>)>;

/// The driver of one slice.
pub(crate) struct SliceDriver {
    id: PartitionId,
    log: SliceLog,
    config: Rc<GroupConfig>,
    /// See [`Slice::with_held`].
    held: Rc<Cell<u64>>,
    events: Rc<GroupLog>,
    state: RefCell<State>,
    parked: RefCell<HashMap<Token, Parked>>,
    next_token: Cell<u64>,
    /// Bytes that were read to load the slice.
    loaded_bytes: Cell<u64>,
    /// Names of topics that were deleted while the slice was loading.
    deleted_meanwhile: RefCell<BTreeSet<Rc<str>>>,
    /// Receipt of the last append.
    last: Cell<Option<Receipt>>,
    /// Notified when the next deadline has become earlier.
    alarm: Notify,
    alarm_at: Cell<Option<Tick>>,
    /// Notified when the slice has closed itself, or has found that its term is over.
    attention: Rc<Notify>,
    tasks: RefCell<Vec<rt::Task<()>>>,
}

enum State {
    Loading,
    Ready(Slice),
    Closed,
}

impl SliceDriver {
    /// Starts to load the slice. Afterwards, the offsets of deleted topics are removed; see
    /// [`Slice::forget_topics`].
    pub(crate) fn start(
        id: PartitionId,
        partition: Rc<Partition>,
        config: Rc<GroupConfig>,
        held: Rc<Cell<u64>>,
        events: Rc<GroupLog>,
        attention: Rc<Notify>,
        cluster: Rc<Cluster>,
    ) -> Rc<Self> {
        let driver = Rc::new(SliceDriver {
            id,
            log: SliceLog::new(partition),
            config,
            held,
            events,
            state: RefCell::new(State::Loading),
            parked: RefCell::default(),
            next_token: Cell::new(0),
            loaded_bytes: Cell::new(0),
            deleted_meanwhile: RefCell::default(),
            last: Cell::new(None),
            alarm: Notify::new(),
            alarm_at: Cell::new(None),
            attention,
            tasks: RefCell::default(),
        });
        let loading = rt::spawn(rt::TaskClass::Recovery, driver.clone().load(cluster));
        driver.tasks.borrow_mut().push(loading);
        driver
    }

    /// Returns true if the driver was started for this incarnation of the open `partition` and for
    /// the term in which it leads now, and has not closed itself.
    pub(crate) fn serves(&self, partition: &Rc<Partition>) -> bool {
        self.log.is_on(partition) && !matches!(*self.state.borrow(), State::Closed)
    }

    /// Returns whether this broker still coordinates the slice, as a majority has confirmed since
    /// this call.
    pub(crate) async fn confirm_leadership(&self) -> bool {
        self.log.confirm_leadership().await
    }

    /// Returns the number of bytes that were read from the log to load the slice.
    pub(crate) fn loaded_bytes(&self) -> u64 {
        self.loaded_bytes.get()
    }

    /// Closes the slice. Parked requests are answered with `NOT_COORDINATOR`.
    pub(crate) fn close(&self) {
        self.drop_state(GroupError::NotCoordinator);
        self.tasks.borrow_mut().clear();
    }

    fn drop_state(&self, error: GroupError) {
        let state = self.state.replace(State::Closed);
        if let State::Ready(slice) = state {
            self.deliver(slice.close(error), None);
        }
    }

    async fn load(self: Rc<Self>, cluster: Rc<Cluster>) {
        let began = rt::now();
        let (slice, bytes) = loop {
            let mut slice = Slice::with_held(self.config.clone(), self.held.clone()).with_catalog(cluster.clone());
            match self.log.load(|record| slice.load(now(), record)).await {
                Ok(bytes) => break (slice, bytes),
                Err(_) if !self.log.leads() => return self.attention.notify_all(),
                Err(error) => {
                    tracing::error!(slice = %self.id, %error, "group state could not be loaded and will be tried again");
                    rt::sleep(LOAD_RETRY).await;
                }
            }
        };
        // The previous coordinator may have known topics that this broker has not heard of yet.
        // Their offsets must not be taken for those of deleted topics.
        let gone = |name: &str, id| !is_there(&cluster, name, id);
        if has_offsets_of(&slice, gone).await {
            while !cluster.catch_up().await {
                rt::sleep(CATCH_UP_RETRY).await;
            }
        }
        self.loaded_bytes.set(bytes);
        let groups = slice.group_ids().len();
        tracing::debug!(slice = %self.id, groups, bytes, took = ?began.elapsed(), "group state is loaded");
        let loaded_end = slice.offsets_end();
        *self.state.borrow_mut() = State::Ready(slice);
        // Must happen after the state is set to ready: if the log refuses an append, the driver
        // closes the slice, which requires a loaded state.
        let _closed = self.carry_out(|slice, now, effects| slice.loaded(now, effects));
        // A new topic with the same name may exist. Offsets without a topic id can only be matched
        // by the name of the deleted topic.
        let deleted = self.deleted_meanwhile.take();
        let gone = |name: &str, id| gone(name, id) || (id == TopicId::NONE && deleted.contains(name));
        self.forget_topics(gone, loaded_end).await;
        let timer = rt::spawn(rt::TaskClass::Kafka, self.clone().keep_time());
        let sweeper = rt::spawn(rt::TaskClass::Compaction, self.clone().sweep());
        self.tasks.borrow_mut().extend([timer, sweeper]);
    }

    /// Runs an operation and returns its reply once everything appended so far is committed.
    pub(crate) async fn ask<R: Refuse>(
        &self,
        verb: impl FnOnce(&mut Slice, Now, &mut Effects) -> R,
    ) -> Result<R, GroupError> {
        let mut result = self.carry_out(verb)?;
        self.until_acked(&mut result).await;
        Ok(result)
    }

    /// Runs an operation whose reply is sent under a token, possibly by a later operation. Waits
    /// for that reply.
    pub(crate) async fn ask_parked(
        &self,
        verb: impl FnOnce(&mut Slice, Now, Token, &mut Effects),
    ) -> Result<Answer, GroupError> {
        let token = Token(self.next_token.get());
        self.next_token.set(token.0 + 1);
        let (sender, receiver) = oneshot::channel();
        self.parked.borrow_mut().insert(token, sender);
        if let Err(error) = self.carry_out(|slice, now, effects| verb(slice, now, token, effects)) {
            self.parked.borrow_mut().remove(&token);
            return Err(error);
        }
        let (mut answer, last) = receiver.await.map_err(|oneshot::Dropped| GroupError::NotCoordinator)?;
        self.until_acked_at(&mut answer, last).await;
        Ok(answer)
    }

    /// Reads the state of the slice without waiting for commits.
    pub(crate) fn look<R>(&self, look: impl FnOnce(&Slice) -> R) -> Result<R, GroupError> {
        match &*self.state.borrow() {
            State::Ready(slice) if self.log.leads() => Ok(look(slice)),
            State::Loading => Err(GroupError::CoordinatorLoadInProgress),
            State::Ready(_) => {
                // The partition lost its leadership, and may have regained it in a later term. Then
                // the slice must be loaded again.
                self.attention.notify_all();
                Err(GroupError::NotCoordinator)
            }
            State::Closed => Err(GroupError::NotCoordinator),
        }
    }

    /// Runs an operation, appends its records and replays them in one atomic step.
    pub(crate) fn carry_out<R: Refuse>(
        &self,
        verb: impl FnOnce(&mut Slice, Now, &mut Effects) -> R,
    ) -> Result<R, GroupError> {
        self.look(|_| ())?;
        let mut state = self.state.borrow_mut();
        let State::Ready(slice) = &mut *state else { return Err(GroupError::NotCoordinator) };
        let now = now();
        let mut effects = Effects::default();
        let mut result = verb(slice, now, &mut effects);
        let records = std::mem::take(&mut effects.records);
        if !records.is_empty() {
            let appended = self.log.append(&records, now.unix_ms);
            self.last.set(appended.receipt.or(self.last.get()));
            let (kept, lost) = records.split_at(appended.count);
            if let Some(error) = appended.refused {
                effects.answers.iter_mut().for_each(|(_, answer)| answer.refuse(error));
                result.refuse(error);
                slice.append_failed(now, lost, error, &mut effects);
            }
            slice.appended(now, kept, &mut effects);
        }
        let deadline = slice.next_deadline();
        drop(state);
        if deadline.is_some_and(|deadline| self.alarm_at.get().is_none_or(|alarm| deadline < alarm)) {
            self.alarm.notify_all();
        }
        self.deliver(effects, self.last.get());
        Ok(result)
    }

    /// Writes the events to the broker's log output, and passes the answers to the parked requests.
    /// Each answer is sent once `last` is committed.
    fn deliver(&self, effects: Effects, last: Option<Receipt>) {
        effects.events.iter().for_each(|event| self.events.write(event));
        for (token, answer) in effects.answers {
            let sender = self.parked.borrow_mut().remove(&token).expect("a token is answered once");
            let _nobody_waits_any_more = sender.send((answer, last));
        }
    }

    /// Waits until everything appended so far is committed; see [`SliceDriver::until_acked_at`].
    pub(crate) async fn until_acked(&self, answer: &mut impl Refuse) {
        self.until_acked_at(answer, self.last.get()).await;
    }

    /// Waits until the records up to `last` are committed. If that fails, the answer becomes a
    /// refusal and the state is dropped: it may differ from the log, so the slice must be loaded
    /// again.
    async fn until_acked_at(&self, answer: &mut impl Refuse, last: Option<Receipt>) {
        let Some(receipt) = last else { return };
        if rt::planted!("confirm offsets before they are stored") {
            return;
        }
        if let Err(error) = self.log.until_acked(receipt).await {
            answer.refuse(error);
            self.drop_state(error);
            self.attention.notify_all();
        }
    }

    /// Runs the slice's deadlines, with one timer for all groups.
    async fn keep_time(self: Rc<Self>) {
        loop {
            let changed = self.alarm.notified();
            let Ok(deadline) = self.look(Slice::next_deadline) else { return };
            self.alarm_at.set(deadline);
            match deadline {
                None => changed.await,
                // An early or late wake-up is harmless, because `on_time` checks which deadlines
                // have passed.
                Some(deadline) => {
                    let due = rt::Instant::from_nanos(deadline.0.saturating_mul(NANOS_PER_MS));
                    let _what_woke_us = rt::timeout(due - rt::now(), changed).await;
                }
            }
            if self.carry_out(|slice, now, effects| slice.on_time(now, effects)).is_err() {
                return;
            }
            rt::yield_if_needed().await;
        }
    }

    /// Periodically removes expired offsets.
    async fn sweep(self: Rc<Self>) {
        let interval = Duration::from_millis(self.config.offsets_retention_check_interval_ms);
        loop {
            rt::sleep_coarse(interval).await;
            let Ok(groups) = self.look(Slice::group_ids) else { return };
            for group in groups {
                if self.carry_out(|slice, now, effects| slice.expire(now, &group, effects)).is_err() {
                    return;
                }
                rt::yield_if_needed().await;
            }
        }
    }

    /// Records the names of deleted topics while the slice is loading. Their offsets are removed
    /// after the load.
    pub(crate) fn note_deleted(&self, names: impl Iterator<Item = Rc<str>>) {
        if matches!(*self.state.borrow(), State::Loading) {
            self.deleted_meanwhile.borrow_mut().extend(names);
        }
    }

    /// Removes the offsets of deleted topics; see [`Slice::forget_topics`].
    pub(crate) async fn forget_topics(&self, gone: impl Fn(&str, TopicId) -> bool, before: u64) {
        let Ok(groups) = self.look(Slice::group_ids) else { return };
        for group in groups {
            let forget = |slice: &mut Slice, now, effects: &mut Effects| {
                slice.forget_topics(now, &group, &gone, before, effects)
            };
            if self.carry_out(forget).is_err() {
                return;
            }
            rt::yield_if_needed().await;
        }
    }
}

/// Returns whether the topic `name` exists and has this id. [`TopicId::NONE`] matches any id.
pub(crate) fn is_there(cluster: &Cluster, name: &str, id: TopicId) -> bool {
    cluster.state().topic(name).is_some_and(|topic| id == TopicId::NONE || id == topic.id)
}

/// Returns whether any group of `slice` has an offset of one of the `topics`.
async fn has_offsets_of(slice: &Slice, topics: impl Fn(&str, TopicId) -> bool) -> bool {
    for group in slice.group_ids() {
        if slice.has_offsets_of(&group, &topics) {
            return true;
        }
        rt::yield_if_needed().await;
    }
    false
}

const NANOS_PER_MS: u64 = 1_000_000;

fn now() -> Now {
    Now { tick: Tick(rt::now().as_nanos() / NANOS_PER_MS), unix_ms: rt::unix_ms() }
}
