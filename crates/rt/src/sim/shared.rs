//! The state that all simulated machines share: the clock, the events that are due later, the
//! trace, and a random stream for each concern.

use crate::calls::lane::Direction;
use crate::random::generator::{Random, mix};
use crate::sim::store::SimStore;
use crate::sim::{MachineId, NetworkFaults, SimNetwork};
use ailurus_model::ShardId;
use crossbeam_queue::SegQueue;
use std::cell::{Cell, RefCell, RefMut};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Wake, Waker};

/// One shard of one process. A later process of the same machine has another number, so that events
/// of an earlier one never reach it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ProcessShard {
    pub(crate) machine: MachineId,
    pub(crate) process: u32,
    pub(crate) shard: ShardId,
}

/// An event that is due at a given time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimedEvent {
    /// A timer of this shard is due.
    Timer(ProcessShard),
    /// A message from another shard of the same process arrives.
    Message { to: ProcessShard, from: ShardId, direction: Direction },
    /// The pause of a machine ends.
    Resume(MachineId),
    /// The work of this shard ends, so that it can run its ready tasks.
    WorkEnds(ProcessShard),
}

/// The state that all machines share.
pub(crate) struct SharedWorld {
    now_ns: Cell<u64>,
    /// Decides which shard runs next, which of its tasks, and how long the step takes.
    pub(crate) schedule: Random,
    /// Decides how long messages between shards take.
    pub(crate) crossing: Random,
    /// Later events by time. Events of the same time happen in the order of their numbers.
    events: RefCell<BinaryHeap<Reverse<(u64, u64, TimedEvent)>>>,
    events_made: Cell<u64>,
    network: RefCell<SimNetwork>,
    store: RefCell<SimStore>,
    hash: Cell<u64>,
    /// For each reached mark of [`crate::rare!`], how often it was reached.
    reached: RefCell<BTreeMap<&'static str, u64>>,
    /// The bug that [`crate::planted!`] switches on.
    pub(crate) planted: Cell<Option<&'static str>>,
    /// Shards that were notified and must look at their inboxes.
    notified: Arc<SegQueue<ProcessShard>>,
}

impl SharedWorld {
    pub(crate) fn new(seed: u64, now_ns: u64, network: NetworkFaults) -> Rc<SharedWorld> {
        Rc::new(SharedWorld {
            now_ns: Cell::new(now_ns),
            schedule: Random::new(mix(seed ^ 0x5c4e)),
            crossing: Random::new(mix(seed ^ 0xc405)),
            events: RefCell::default(),
            events_made: Cell::new(0),
            network: RefCell::new(SimNetwork::new(mix(seed ^ 0x4e77), network)),
            store: RefCell::new(SimStore::new(seed ^ 0x0b1e)),
            hash: Cell::new(seed),
            reached: RefCell::default(),
            planted: Cell::new(None),
            notified: Arc::default(),
        })
    }

    /// Returns the time that has passed since the start of the simulation.
    pub(crate) fn now_ns(&self) -> u64 {
        self.now_ns.get()
    }

    /// Moves the clock forward to `ns`, or not at all if it is already later.
    pub(crate) fn advance_to(&self, ns: u64) {
        self.now_ns.set(self.now_ns.get().max(ns));
    }

    /// Adds `fact` to the trace hash.
    pub(crate) fn note(&self, fact: u64) {
        self.hash.set(mix(self.hash.get() ^ fact).wrapping_add(fact));
    }

    pub(crate) fn trace_hash(&self) -> u64 {
        mix(self.hash.get() ^ self.network.borrow().trace_hash())
    }

    /// Returns the network at the current time. The next call of [`SharedWorld::advance_network`]
    /// wakes the tasks that can continue.
    pub(crate) fn network(&self) -> RefMut<'_, SimNetwork> {
        let mut network = self.network.borrow_mut();
        network.set_now(self.now_ns.get());
        network
    }

    /// Returns the object store at the current time.
    pub(crate) fn store(&self) -> RefMut<'_, SimStore> {
        let mut store = self.store.borrow_mut();
        store.advance_to(self.now_ns.get());
        store
    }

    /// Runs `with` on the network, and then wakes the tasks that can continue.
    pub(crate) fn with_network<T>(&self, with: impl FnOnce(&mut SimNetwork) -> T) -> T {
        let mut network = self.network();
        let result = with(&mut network);
        let woken = network.take_woken();
        drop(network);
        woken.into_iter().for_each(Waker::wake);
        result
    }

    /// Performs the events of the network that are due.
    pub(crate) fn advance_network(&self) {
        if !self.network().is_idle() {
            self.with_network(SimNetwork::advance);
        }
    }

    /// Counts a mark of [`crate::rare!`].
    pub(crate) fn reach(&self, name: &'static str) {
        *self.reached.borrow_mut().entry(name).or_default() += 1;
    }

    /// Returns the marks that were reached, with the number of times.
    pub(crate) fn reached(&self) -> BTreeMap<&'static str, u64> {
        self.reached.borrow().clone()
    }

    /// Adds an event that is due at `due_ns`.
    pub(crate) fn at(&self, due_ns: u64, event: TimedEvent) {
        let number = self.events_made.get();
        self.events_made.set(number + 1);
        self.events.borrow_mut().push(Reverse((due_ns, number, event)));
    }

    /// Returns when the next event is due.
    pub(crate) fn next_event_ns(&self) -> Option<u64> {
        let own = self.events.borrow().peek().map(|Reverse((due_ns, ..))| *due_ns);
        own.into_iter().chain(self.network.borrow().next_event_ns()).min()
    }

    /// Removes and returns the next event that is due now, with the time when it was due.
    pub(crate) fn take_due(&self) -> Option<(u64, TimedEvent)> {
        let mut events = self.events.borrow_mut();
        events.peek().filter(|Reverse((due_ns, ..))| *due_ns <= self.now_ns.get())?;
        events.pop().map(|Reverse((due_ns, _, event))| (due_ns, event))
    }

    /// Returns the waker with which other shards notify the shard at `place`.
    pub(crate) fn waker(&self, place: ProcessShard) -> Arc<ShardWaker> {
        Arc::new(ShardWaker { place, notified: self.notified.clone(), is_queued: AtomicBool::new(false) })
    }

    /// Removes and returns the next shard that was notified.
    pub(crate) fn take_notified(&self) -> Option<ProcessShard> {
        // The queue is usually empty, which `is_empty` finds out sooner than `pop`.
        if self.notified.is_empty() { None } else { self.notified.pop() }
    }
}

/// Notifies a simulated shard, as the waker of the I/O driver does on a real machine.
pub(crate) struct ShardWaker {
    place: ProcessShard,
    notified: Arc<SegQueue<ProcessShard>>,
    /// True while the shard is in `notified`.
    is_queued: AtomicBool,
}

impl ShardWaker {
    /// Allows the next notification. The shard calls this before it looks at its inbox.
    pub(crate) fn reset(&self) {
        self.is_queued.store(false, Ordering::Relaxed);
    }
}

impl Wake for ShardWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.is_queued.swap(true, Ordering::Relaxed) {
            self.notified.push(self.place);
        }
    }
}
