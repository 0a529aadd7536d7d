//! The state of one shard, and the pointer to the current shard.
//!
//! The current shard is a pointer that the executor sets around each poll. It is not a property of
//! the OS thread, because in simulation all shards take turns on one thread.
//!
//! The parts of a shard, such as its timers and counters, do not know the shard. The exceptions are
//! `crossing` and `hub`, whose queues carry functions that are called with a shard.

use crate::calls::crossing::Crossing;
use crate::calls::hub::{Hub, Inbox};
use crate::calls::lane::Direction;
use crate::fs::deferral_state::Deferral;
use crate::fs::disk_queue::DiskQueue;
use crate::memory::budget::{DecompressionMemory, Memory};
use crate::memory::dma::slab::Slab;
use crate::random::generator::Random;
use crate::reactor::driver::Driver;
use crate::reactor::stall::CpuMark;
use crate::stats::counters::Counters;
use crate::task::class::RunQueues;
use crate::task::registry::Registry;
use crate::time::timers::Timers;
use ailurus_base::sync::Semaphore;
use ailurus_model::ShardId;
use std::any::Any;
use std::cell::{Cell, RefCell};
use std::ptr;
use std::rc::Rc;
use std::sync::Arc;

/// The state of one shard.
pub(crate) struct Shard {
    pub(crate) id: ShardId,
    pub(crate) hub: Arc<Hub>,
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) queues: RefCell<RunQueues>,
    pub(crate) tasks: Rc<Registry>,
    pub(crate) timers: RefCell<Timers>,
    pub(crate) random: Random,
    pub(crate) services: RefCell<Vec<Option<Rc<dyn Any>>>>,
    pub(crate) crossing: Crossing,
    pub(crate) slab: Slab,
    pub(crate) memory: Rc<Memory>,
    pub(crate) decompression: Rc<DecompressionMemory>,
    pub(crate) disk: DiskQueue,
    pub(crate) deferral: Deferral,
    /// Held while a removed file is freed in steps.
    pub(crate) reclaim_turn: Rc<Semaphore>,
    pub(crate) stats: Counters,
    pub(crate) machine: Machine,
    /// When the running task should yield, in nanoseconds of [`crate::now`].
    pub(crate) slice_end_ns: Cell<u64>,
    pub(crate) cpu_mark: CpuMark,
}

/// The implementation of the effects. It is a closed enum, and every type that uses time, disk or
/// network matches on it.
pub(crate) enum Machine {
    /// The kernel, used through the I/O driver.
    Real(Rc<Driver>),
    /// The simulated machine.
    #[cfg(feature = "sim")]
    Sim(Rc<crate::sim::SimMachine>),
}

thread_local! {
    static CURRENT: Cell<*const Rc<Shard>> = const { Cell::new(ptr::null()) };
}

struct CurrentShardGuard(*const Rc<Shard>);

impl Drop for CurrentShardGuard {
    fn drop(&mut self) {
        CURRENT.set(self.0);
    }
}

impl Shard {
    pub(crate) fn new(id: ShardId, hub: Arc<Hub>, crossing: Crossing, seed: u64, machine: Machine) -> Rc<Shard> {
        let memory = hub.config.memory / u64::from(hub.shards());
        let decompression = hub.config.decompression_memory / u64::from(hub.shards());
        Rc::new(Shard {
            id,
            inbox: hub.inbox(id).clone(),
            queues: RefCell::default(),
            tasks: Rc::default(),
            timers: RefCell::default(),
            random: Random::new(seed),
            services: RefCell::default(),
            crossing,
            slab: Slab::new(memory / 4, hub.config.storage_memory / u64::from(hub.shards())),
            memory: Memory::new(memory),
            decompression: DecompressionMemory::new(decompression),
            disk: DiskQueue::new(),
            deferral: Deferral::new(),
            reclaim_turn: Semaphore::new(1),
            stats: Counters::default(),
            machine,
            slice_end_ns: Cell::new(u64::MAX),
            cpu_mark: CpuMark::default(),
            hub,
        })
    }

    /// Runs `f` with `self` as the current shard.
    pub(crate) fn enter<T>(self: &Rc<Self>, f: impl FnOnce() -> T) -> T {
        let _leave = CurrentShardGuard(CURRENT.replace(self));
        f()
    }

    /// Runs `f` with the current shard. Returns `None` if there is none.
    pub(crate) fn try_with<T>(f: impl FnOnce(&Rc<Shard>) -> T) -> Option<T> {
        let current = CURRENT.get();
        if current.is_null() {
            return None;
        }
        // SAFETY: `enter` sets the pointer from a reference that outlives the call, and restores
        // the previous pointer before it returns (also when it unwinds). This code runs inside such
        // a call, on the same thread.
        #[allow(unsafe_code, reason = "see SAFETY")]
        Some(f(unsafe { &*current }))
    }

    /// Runs `f` with the current shard.
    ///
    /// # Panics
    /// Panics outside a shard, because the caller cannot work without one.
    #[track_caller]
    pub(crate) fn with<T>(f: impl FnOnce(&Rc<Shard>) -> T) -> T {
        match Shard::try_with(f) {
            Some(value) => value,
            None => panic!("this must be called on a shard (inside rt::run)"),
        }
    }

    /// Returns a shared reference to the current shard.
    #[track_caller]
    pub(crate) fn current() -> Rc<Shard> {
        Shard::with(Rc::clone)
    }

    /// Returns the time of the shard's clock in nanoseconds.
    pub(crate) fn now_ns(&self) -> u64 {
        match &self.machine {
            Machine::Real(_) => crate::time::kernel::monotonic_ns(),
            #[cfg(feature = "sim")]
            Machine::Sim(machine) => machine.shared.now_ns(),
        }
    }

    /// Tells the simulated machine that a message was added to a queue. Does nothing on a real
    /// machine.
    pub(crate) fn published(&self, to: ShardId, direction: Direction) {
        match &self.machine {
            Machine::Real(_) => _ = (to, direction),
            #[cfg(feature = "sim")]
            Machine::Sim(machine) => machine.published(self.id, to, direction),
        }
    }

    /// Returns true if this shard runs on a simulated machine.
    pub(crate) fn is_simulated(&self) -> bool {
        !matches!(self.machine, Machine::Real(_))
    }

    /// Returns the simulated machine, or `None` on a real one.
    #[cfg(feature = "sim")]
    pub(crate) fn sim_machine(&self) -> Option<&Rc<crate::sim::SimMachine>> {
        match &self.machine {
            Machine::Real(_) => None,
            Machine::Sim(machine) => Some(machine),
        }
    }

    /// Returns the I/O driver, or `None` in simulation.
    pub(crate) fn driver(&self) -> Option<&Rc<Driver>> {
        match &self.machine {
            Machine::Real(driver) => Some(driver),
            #[cfg(feature = "sim")]
            Machine::Sim(_) => None,
        }
    }
}

/// Returns the id of the current shard.
///
/// # Panics
/// Panics outside a shard.
pub fn this_shard() -> ShardId {
    Shard::with(|shard| shard.id)
}

/// Returns the number of shards, which is at least 1.
///
/// # Panics
/// Panics outside a shard.
pub fn shard_count() -> u16 {
    Shard::with(|shard| shard.hub.shards())
}
