//! Runs a pure state machine on a partition of an internal topic, with a timer: *decide, then
//! replay*.
//!
//! Invariants:
//!
//! - An operation, the append of its records and their replay are one atomic step without an await.
//! - A reply is sent only after everything appended before it is committed. So no client learns of
//!   a state that can still be lost. Replies that promise nothing durable are exceptions.
//! - When the log fails or its leader changes, the state is dropped. The next runtime of the
//!   partition loads the state from the log again.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_cluster::ClusterShard;
use ailurus_model::Offset;
use ailurus_partition::Partition;
use ailurus_replica::Receipt;
use ailurus_rt as rt;

use crate::clock::{Now, Tick};
use crate::error::{Refuse, StmError};
use crate::log::{Loaded, LogRecord, StmLog};

/// Delay between a failed load and the next attempt.
const LOAD_RETRY: Duration = Duration::from_secs(1);

/// Limit for the time that a request waits for memory. After this time it is refused with an error
/// after which clients try again, as in Kafka (`offsets.commit.timeout.ms`).
const SPACE_WAIT_MAX: Duration = Duration::from_secs(5);

/// A state machine that is fed from a partition of an internal topic.
pub trait Stm: Sized + 'static {
    /// The records of the log.
    type Record: LogRecord;
    /// The results of a decision: records, and anything for [`Stm::deliver`].
    type Effects: Default;
    /// The impure state that receives the effects.
    type EffectSink;
    /// The error in replies.
    type Error: From<StmError> + Copy;

    /// Applies an entry of the log that was read while the state loads.
    fn load(&mut self, now: Now, loaded: Loaded<Self::Record>);

    /// Removes the records from the effects of a decision.
    fn take_records(effects: &mut Self::Effects) -> Vec<Self::Record>;

    /// Applies the records of a decision after they were appended.
    fn appended(&mut self, now: Now, records: &[Self::Record], effects: &mut Self::Effects);

    /// Handles the records of a decision that the log has refused.
    fn append_failed(&mut self, now: Now, records: &[Self::Record], error: Self::Error, effects: &mut Self::Effects);

    /// Returns the time at which [`Stm::on_time`] must be called next.
    fn next_deadline(&self) -> Option<Tick>;

    /// Processes the deadlines that have passed.
    fn on_time(&mut self, now: Now, effects: &mut Self::Effects);

    /// Drops the state. Waiting requests are refused with `error`.
    fn close(self, error: Self::Error) -> Self::Effects;

    /// Carries out the effects other than records. They depend on the records up to `last`.
    fn deliver(sink: &Self::EffectSink, effects: Self::Effects, last: Option<Receipt>);
}

/// A state machine with its log and its timer.
pub struct Runtime<S: Stm> {
    /// The impure state that receives the effects of decisions.
    pub sink: S::EffectSink,
    log: StmLog,
    state: RefCell<RuntimeState<S>>,
    /// Bytes that were read to load the state.
    loaded_bytes: Cell<u64>,
    /// Notified when the next deadline has become earlier.
    alarm: Notify,
    alarm_at: Cell<Option<Tick>>,
    /// Notified when the runtime has closed itself, or has found that its term is over.
    attention: Rc<Notify>,
    tasks: RefCell<Vec<rt::Task<()>>>,
}

enum RuntimeState<S> {
    Loading,
    Ready(S),
    Closed,
}

impl<S: Stm> Runtime<S> {
    /// Creates the runtime for the term in which `partition` leads now. It refuses requests until
    /// [`Runtime::serve`] is called.
    pub fn new(partition: Rc<Partition>, sink: S::EffectSink, attention: Rc<Notify>) -> Rc<Self> {
        Rc::new(Runtime {
            sink,
            log: StmLog::new(partition),
            state: RefCell::new(RuntimeState::Loading),
            loaded_bytes: Cell::new(0),
            alarm: Notify::new(),
            alarm_at: Cell::new(None),
            attention,
            tasks: RefCell::default(),
        })
    }

    /// Runs a task until the runtime is closed.
    pub fn spawn(&self, class: rt::TaskClass, task: impl Future<Output = ()> + 'static) {
        let task = rt::spawn(class, task);
        let mut tasks = self.tasks.borrow_mut();
        if tasks.len() == tasks.capacity() {
            tasks.retain(|task| !task.is_finished());
            // Without free capacity, the search would be repeated for each new task.
            let running = tasks.len();
            tasks.reserve(running);
        }
        tasks.push(task);
    }

    /// Replays the whole log into the state machine that `empty` returns. Tries again after errors.
    /// Returns `None` if the term ends first.
    pub async fn read_log(&self, empty: impl Fn() -> S) -> Option<S> {
        self.read_log_from(Offset::ZERO, empty).await
    }

    /// Like [`Runtime::read_log`], without the records before `from`.
    pub async fn read_log_from(&self, from: Offset, empty: impl Fn() -> S) -> Option<S> {
        let (partition, began) = (self.log.partition().id(), rt::now());
        loop {
            let mut stm = empty();
            match self.log.load(from, |loaded| stm.load(now(), loaded)).await {
                Ok(bytes) => {
                    tracing::debug!(%partition, bytes, took = ?began.elapsed(), "coordinator state is loaded");
                    self.loaded_bytes.set(bytes);
                    return Some(stm);
                }
                Err(_) if !self.log.leads() => {
                    self.attention.notify_all();
                    return None;
                }
                Err(error) => {
                    tracing::error!(%partition, %error, "coordinator state could not be loaded and will be tried again");
                    rt::sleep(LOAD_RETRY).await;
                }
            }
        }
    }

    /// Begins to serve requests and deadlines with the loaded state machine.
    pub fn serve(self: &Rc<Self>, stm: S) {
        *self.state.borrow_mut() = RuntimeState::Ready(stm);
        self.spawn(rt::TaskClass::Kafka, self.clone().keep_time());
    }

    /// Returns the log.
    pub fn log(&self) -> &StmLog {
        &self.log
    }

    /// Returns whether the state is still being read from the log.
    pub fn is_loading(&self) -> bool {
        matches!(*self.state.borrow(), RuntimeState::Loading)
    }

    /// Returns true if the runtime was started for this incarnation of the open `partition` and for
    /// the term in which it leads now, and has not closed itself.
    pub(crate) fn serves(&self, partition: &Rc<Partition>) -> bool {
        self.log.is_on(partition) && !matches!(*self.state.borrow(), RuntimeState::Closed)
    }

    /// Returns whether this broker still leads the partition, as a majority has confirmed since
    /// this call.
    pub async fn confirm_leadership(&self) -> bool {
        self.log.confirm_leadership().await
    }

    /// Returns the number of bytes that were read from the log to load the state.
    pub fn loaded_bytes(&self) -> u64 {
        self.loaded_bytes.get()
    }

    /// Closes the runtime. Waiting requests are refused with [`StmError::NotLeader`].
    pub(crate) fn close(&self) {
        self.drop_state(StmError::NotLeader);
        drop(self.tasks.take());
    }

    /// Drops the state, so that the next runtime loads it from the log again.
    pub fn reload(&self) {
        self.drop_state(StmError::Loading);
        self.attention.notify_all();
    }

    fn drop_state(&self, error: StmError) {
        if let RuntimeState::Ready(stm) = self.state.replace(RuntimeState::Closed) {
            S::deliver(&self.sink, stm.close(error.into()), None);
        }
    }

    /// Runs an operation and returns its reply once everything appended so far is committed.
    pub async fn ask<R: Refuse<S::Error>>(
        &self,
        verb: impl FnOnce(&mut S, Now, &mut S::Effects) -> R,
    ) -> Result<R, S::Error> {
        let mut result = self.carry_out(verb)?;
        self.until_acked(&mut result).await;
        Ok(result)
    }

    /// Checks that the state is loaded and that the partition still leads.
    pub fn check_serving(&self) -> Result<(), S::Error> {
        self.look(|_| ())
    }

    /// Reads the state without waiting for commits.
    pub fn look<R>(&self, look: impl FnOnce(&S) -> R) -> Result<R, S::Error> {
        match &*self.state.borrow() {
            RuntimeState::Ready(stm) if self.log.leads() => Ok(look(stm)),
            RuntimeState::Loading => Err(StmError::Loading.into()),
            RuntimeState::Ready(_) => {
                // The partition lost its leadership, and may have regained it in a later term. Then
                // the state must be loaded again.
                self.attention.notify_all();
                Err(StmError::NotLeader.into())
            }
            RuntimeState::Closed => Err(StmError::NotLeader.into()),
        }
    }

    /// Runs an operation, appends its records and replays them in one atomic step.
    pub fn carry_out<R: Refuse<S::Error>>(
        &self,
        verb: impl FnOnce(&mut S, Now, &mut S::Effects) -> R,
    ) -> Result<R, S::Error> {
        self.step(|stm, now, effects| {
            let mut result = verb(stm, now, effects);
            if let Some(error) = self.store(stm, now, effects) {
                result.refuse(error);
            }
            result
        })
    }

    /// Appends and replays the records of a decision. Returns the error if the log refuses some.
    fn store(&self, stm: &mut S, now: Now, effects: &mut S::Effects) -> Option<S::Error> {
        let records = S::take_records(effects);
        if records.is_empty() {
            return None;
        }
        let appended = self.log.append(&records, now.unix_ms);
        let (kept, lost) = records.split_at(appended.count);
        let refused = appended.refused.map(S::Error::from);
        if let Some(error) = refused {
            stm.append_failed(now, lost, error, effects);
        }
        stm.appended(now, kept, effects);
        refused
    }

    /// Runs one atomic step that appends and replays its records itself. Then sets the timer and
    /// delivers the other effects.
    pub fn step<R>(&self, step: impl FnOnce(&mut S, Now, &mut S::Effects) -> R) -> Result<R, S::Error> {
        self.check_serving()?;
        let mut state = self.state.borrow_mut();
        let RuntimeState::Ready(stm) = &mut *state else { return Err(StmError::NotLeader.into()) };
        let mut effects = S::Effects::default();
        let result = step(stm, now(), &mut effects);
        let deadline = stm.next_deadline();
        drop(state);
        if deadline.is_some_and(|deadline| self.alarm_at.get().is_none_or(|alarm| deadline < alarm)) {
            self.alarm.notify_all();
        }
        S::deliver(&self.sink, effects, self.log.last());
        Ok(result)
    }

    /// Waits until everything appended so far is committed; see [`Runtime::until_acked_at`].
    pub async fn until_acked(&self, answer: &mut impl Refuse<S::Error>) {
        self.until_acked_at(answer, self.log.last()).await;
    }

    /// Waits until the records up to `last` are committed. If that fails, the answer becomes a
    /// refusal and the state is dropped: it may differ from the log, so it must be loaded
    /// again.
    pub async fn until_acked_at(&self, answer: &mut impl Refuse<S::Error>, last: Option<Receipt>) {
        let Some(receipt) = last else { return };
        if rt::planted!("confirm offsets before they are stored") {
            return;
        }
        if let Err(error) = self.log.until_acked(receipt).await {
            answer.refuse(error.into());
            self.drop_state(error);
            self.attention.notify_all();
        }
    }

    /// Runs the deadlines, with one timer for all of them.
    async fn keep_time(self: Rc<Self>) {
        loop {
            let changed = self.alarm.notified();
            let Ok(deadline) = self.look(S::next_deadline) else { return };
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
            if self.carry_out(S::on_time).is_err() {
                return;
            }
            rt::yield_if_needed().await;
        }
    }
}

/// Waits until this shard has memory for more appends.
pub async fn until_space(cluster: &ClusterShard) -> Result<(), StmError> {
    rt::timeout(SPACE_WAIT_MAX, cluster.until_space()).await.map_err(|rt::Elapsed| StmError::Unavailable)
}

const NANOS_PER_MS: u64 = 1_000_000;

/// Reads both clocks.
pub fn now() -> Now {
    Now { tick: tick_of(rt::now()), unix_ms: rt::unix_ms() }
}

/// Converts a point in time for the decisions.
fn tick_of(instant: rt::Instant) -> Tick {
    Tick(instant.as_nanos() / NANOS_PER_MS)
}
