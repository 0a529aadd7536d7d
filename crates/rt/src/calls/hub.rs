//! The state that the shards of one runtime share: inboxes, credit counters, connection counts, and
//! the progress of the shutdown.
//!
//! All of this state consists of atomics and lock-free queues. No invariant connects two of these
//! values.

use crate::calls::crossing::Return;
use crate::calls::lane::LANES;
use crate::calls::ring::Padded;
use crate::config::RuntimeConfig;
use crate::fs::reclaim_backlog::ReclaimBacklog;
use crate::fs::space::SpaceLimit;
use crate::reactor::pinning::state::AtomicPinState;
use crate::reactor::shard::Shard;
use crate::task::blocking::pool::Pool;
use crate::task::class::TaskClass;
use ailurus_model::ShardId;
use async_task::Runnable;
use crossbeam_queue::{ArrayQueue, SegQueue};
use rustix::thread::CpuSet;
use std::io;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU8, AtomicU16, AtomicU32, AtomicUsize, Ordering, fence};
use std::sync::{Arc, OnceLock};
use std::task::Waker;

/// Maximum number of jobs from other threads that may wait for one shard.
const OUTSIDE_QUEUE: usize = 256;

/// A job that another thread sends to a shard.
type OutsideJob = Box<dyn FnOnce(&Rc<Shard>) + Send>;

/// The state of one runtime, shared by its shards and its other threads.
pub(crate) struct Hub {
    pub(crate) config: RuntimeConfig,
    pub(crate) inboxes: Vec<Arc<Inbox>>,
    /// Credit counters, at `lanes[from * shards + to]`.
    lanes: Vec<Padded<Lanes>>,
    pub(crate) next_slot: AtomicUsize,
    /// See [`crate::active_shards`].
    pub(crate) active: AtomicU16,
    /// Number of connections of all shards. This is a single counter, so that when two shards add a
    /// connection at the same time, one of them comes first.
    pub(crate) connections: AtomicUsize,
    /// Number of these connections that were admitted. See [`crate::Conn::admit`].
    pub(crate) admitted: AtomicUsize,
    pub(crate) phase: Phase,
    pub(crate) pool: Arc<Pool>,
    pub(crate) background: Option<Arc<Pool>>,
    pub(crate) space: SpaceLimit,
    pub(crate) reclaim: ReclaimBacklog,
    /// The CPUs of the process. Threads that are started on a shard run on these, instead of
    /// sharing the shard's one CPU.
    pub(crate) cpus: Option<CpuSet>,
    /// See [`crate::pin_state`].
    pub(crate) pin_state: AtomicPinState,
    /// The longest time for adaptive spinning, in nanoseconds. 0 disables spinning.
    pub(crate) spin_max_ns: u64,
}

/// The credits of one ordered pair of shards, as the number of calls that the called shard has
/// served per lane.
#[derive(Default)]
pub(crate) struct Lanes {
    /// Number of calls served. Written only by the called shard. Wraps around.
    pub(crate) served: [AtomicU32; LANES],
    /// True if the calling shard has calls that wait for a credit, and must be notified when one is
    /// free.
    pub(crate) wanted: AtomicBool,
}

/// The part of a shard that all threads can reach: tasks woken by other threads, returned values,
/// and notifications.
pub(crate) struct Inbox {
    pub(crate) id: ShardId,
    queue: SegQueue<HubMessage>,
    pub(crate) outside: ArrayQueue<OutsideJob>,
    /// True if the shard sleeps, or is about to sleep and will check its queues once more.
    pub(crate) parked: AtomicBool,
    waker: OnceLock<Waker>,
    /// True if the shard has ended. Values that are sent after this must be freed by the sender.
    pub(crate) closed: AtomicBool,
    /// Number of connections that belong to the shard or are being moved to it. Used to find the
    /// shard with the fewest connections.
    pub(crate) connections: AtomicU32,
    /// When the running task or call began, in microseconds of the monotonic clock (wraps around).
    /// 0 means that nothing is running. Read by the watchdog.
    pub(crate) running_since_us: AtomicU32,
    /// The operating system's id of the shard's thread, for the watchdog.
    pub(crate) thread: AtomicI32,
}

pub(crate) enum HubMessage {
    /// A task that another thread woke.
    Wake(TaskClass, Runnable),
    /// A value that belongs to this shard and was dropped on a thread that is not a shard of this
    /// runtime.
    Home(Return),
}

impl Hub {
    /// Creates the shared state.
    ///
    /// # Errors
    /// See [`Pool::new`].
    pub(crate) fn new(
        config: RuntimeConfig,
        shards: u16,
        spin_max_ns: u64,
        space: SpaceLimit,
        cpus: Option<CpuSet>,
    ) -> io::Result<Arc<Hub>> {
        let pairs = usize::from(shards) * usize::from(shards);
        Ok(Arc::new(Hub {
            inboxes: (0..shards).map(|id| Arc::new(Inbox::new(ShardId(id)))).collect(),
            lanes: (0..pairs).map(|_| Padded::default()).collect(),
            next_slot: AtomicUsize::new(0),
            active: AtomicU16::new(shards),
            connections: AtomicUsize::new(0),
            admitted: AtomicUsize::new(0),
            phase: Phase::default(),
            pool: Pool::new(config.blocking_threads, cpus)?,
            background: (config.background_threads > 0)
                .then(|| Pool::background(config.background_threads, cpus))
                .transpose()?,
            space,
            reclaim: ReclaimBacklog::default(),
            cpus,
            pin_state: AtomicPinState::default(),
            spin_max_ns,
            config,
        }))
    }

    pub(crate) fn shards(&self) -> u16 {
        self.inboxes.len() as u16
    }

    pub(crate) fn lanes(&self, from: ShardId, to: ShardId) -> &Lanes {
        &self.lanes[usize::from(from.0) * self.inboxes.len() + usize::from(to.0)].0
    }

    pub(crate) fn inbox(&self, shard: ShardId) -> &Arc<Inbox> {
        &self.inboxes[usize::from(shard.0)]
    }

    /// Notifies every shard, whether it sleeps or not.
    pub(crate) fn wake_all(&self) {
        for inbox in &self.inboxes {
            inbox.wake();
        }
    }
}

impl Inbox {
    fn new(id: ShardId) -> Self {
        Inbox {
            id,
            queue: SegQueue::new(),
            outside: ArrayQueue::new(OUTSIDE_QUEUE),
            parked: AtomicBool::new(false),
            waker: OnceLock::new(),
            closed: AtomicBool::new(false),
            connections: AtomicU32::new(0),
            running_since_us: AtomicU32::new(0),
            thread: AtomicI32::new(0),
        }
    }

    /// Sets the shard's waker. The shard calls this once, before any other thread can send to it.
    pub(crate) fn set_waker(&self, waker: Waker) {
        assert!(self.waker.set(waker).is_ok(), "a shard starts once");
    }

    /// Adds `inbound` to the inbox and wakes the shard if it sleeps.
    pub(crate) fn push(&self, inbound: HubMessage) {
        self.queue.push(inbound);
        self.wake_if_parked();
    }

    pub(crate) fn pop(&self) -> Option<HubMessage> {
        // The queue is usually empty, which `is_empty` finds out sooner than `pop`.
        if self.queue.is_empty() { None } else { self.queue.pop() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty() && self.outside.is_empty()
    }

    /// Wakes the shard if it sleeps. Call this after a message for the shard was published.
    ///
    /// The fence pairs with the one that the shard executes between setting `parked` and its last
    /// check of the queues. Either the shard sees the message, or this function sees that the shard
    /// sleeps.
    pub(crate) fn wake_if_parked(&self) {
        fence(Ordering::SeqCst);
        if self.parked.load(Ordering::Relaxed) {
            self.wake();
        }
    }

    pub(crate) fn wake(&self) {
        if let Some(waker) = self.waker.get() {
            waker.wake_by_ref();
        }
    }
}

/// The progress of the shutdown: all shards run; `main` has returned; all tasks are dropped; all
/// queues are empty; the threads end.
#[derive(Default)]
pub(crate) struct Phase {
    stopping: AtomicU8,
    /// Number of shards that have reached each barrier.
    reached: [AtomicU32; BARRIERS],
}

/// Number of barriers at shutdown. Before each barrier, every shard drops its tasks and empties its
/// queues. Several rounds are necessary because a returned value may free another one when it is
/// dropped.
pub(crate) const BARRIERS: usize = 4;
const STOP: u8 = 1;
const PANIC: u8 = 2;

impl Phase {
    /// Records that `main` has returned. Every shard leaves its main loop.
    pub(crate) fn stop(&self) {
        self.stopping.fetch_max(STOP, Ordering::SeqCst);
    }

    /// Records that a shard has panicked. Every shard leaves its main loop and does not wait for
    /// the others.
    pub(crate) fn panic(&self) {
        self.stopping.fetch_max(PANIC, Ordering::SeqCst);
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed) >= STOP
    }

    pub(crate) fn has_panicked(&self) -> bool {
        self.stopping.load(Ordering::SeqCst) >= PANIC
    }

    pub(crate) fn arrive(&self, barrier: usize) {
        self.reached[barrier].fetch_add(1, Ordering::SeqCst);
    }

    pub(crate) fn all_arrived(&self, barrier: usize, shards: u16) -> bool {
        self.reached[barrier].load(Ordering::SeqCst) >= u32::from(shards)
    }
}

impl Drop for Inbox {
    fn drop(&mut self) {
        // These messages arrived after the shard had ended. The shard's tasks are already dropped.
        // The remains of a runnable or a value may be dropped only on the shard's thread, which no
        // longer exists.
        while let Some(inbound) = self.queue.pop() {
            match inbound {
                HubMessage::Wake(_, runnable) => std::mem::forget(runnable),
                HubMessage::Home(value) => value.home_is_gone(),
            }
        }
    }
}
