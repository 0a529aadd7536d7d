//! One process on a simulated machine: its shards, and how it ended.

use crate::calls::crossing::connect;
use crate::calls::hub::Hub;
use crate::config::RuntimeConfig;
use crate::fs::space::SpaceLimit;
use crate::process::fatal::Fatal;
use crate::random::generator::mix;
use crate::reactor::shard::{Machine, Shard};
use crate::sim::machine::{MachineConfig, SimMachine};
use crate::sim::shared::{ProcessShard, ShardWaker};
use ailurus_model::ShardId;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The way in which a simulated process ended.
#[derive(Debug, PartialEq, Eq)]
pub enum Outcome<T> {
    /// `main` returned. Unflushed data remains available to the next process, until a crash.
    Finished(T),
    /// The machine lost power.
    Crashed,
    /// The process was killed. Its machine still has all unflushed data.
    Killed,
    /// The process ended itself with [`crate::fatal()`]. The seed decides whether the machine has
    /// also lost power, or keeps its unflushed data for the next process.
    Fatal(Fatal),
}

impl<T> Outcome<T> {
    /// Returns the result of `main`.
    ///
    /// # Panics
    /// Panics if `main` did not return.
    pub fn finished(self) -> T {
        match self {
            Outcome::Finished(value) => value,
            Outcome::Crashed => panic!("the simulated machine crashed"),
            Outcome::Killed => panic!("the simulated process was killed"),
            Outcome::Fatal(why) => panic!("the simulated process ended itself: {why}"),
        }
    }
}

/// The state of a process, from the outside.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Life {
    Runs,
    /// `main` has returned, and the shards are about to stop.
    Returned,
    Finished,
    Crashed,
    Killed,
    Fatal(Fatal),
}

/// A handle to a process that was started with [`crate::sim::World::start`]. Dropping it does not
/// end the process.
pub struct ProcessHandle<T> {
    pub(crate) life: Rc<Cell<Life>>,
    pub(crate) value: Rc<RefCell<Option<T>>>,
}

impl<T> ProcessHandle<T> {
    /// Returns true until the process has ended.
    pub fn is_running(&self) -> bool {
        matches!(self.life.get(), Life::Runs | Life::Returned)
    }

    /// Returns how the process ended, or `None` while it runs.
    ///
    /// # Panics
    /// Panics if an earlier call has already returned the result of `main`.
    pub fn outcome(&self) -> Option<Outcome<T>> {
        match self.life.get() {
            Life::Runs | Life::Returned => None,
            Life::Finished => {
                Some(Outcome::Finished(self.value.borrow_mut().take().expect("the result is returned once")))
            }
            Life::Crashed => Some(Outcome::Crashed),
            Life::Killed => Some(Outcome::Killed),
            Life::Fatal(why) => Some(Outcome::Fatal(why)),
        }
    }
}

/// The shards of one simulated process.
pub(crate) struct Process {
    pub(crate) number: u32,
    pub(crate) seats: Vec<Seat>,
    pub(crate) life: Rc<Cell<Life>>,
    hash_seed: u64,
}

/// A shard, as the scheduler of the simulation sees it.
pub(crate) struct Seat {
    pub(crate) shard: Rc<Shard>,
    pub(crate) waker: Arc<ShardWaker>,
    /// True while the shard is among the scheduler's choices because it has ready tasks.
    pub(crate) is_listed: bool,
    /// True if messages of the shard wait for a free slot in a queue.
    pub(crate) is_blocked: bool,
    /// The time until which the work of the shard occupies its CPU.
    pub(crate) works_until_ns: u64,
}

impl Process {
    pub(crate) fn start(machine: &Rc<SimMachine>, config: &MachineConfig, seed: u64, life: Rc<Cell<Life>>) -> Process {
        let number = machine.begin_process(config.shards);
        let seed = mix(seed ^ mix(u64::from(number)));
        let settings = RuntimeConfig {
            shards: usize::from(config.shards),
            memory: config.memory,
            decompression_memory: config.memory / 2,
            lane_credits: config.lane_credits,
            stall: Duration::MAX,
            blocking_threads: 1,
            ..RuntimeConfig::default()
        };
        let hub =
            Hub::new(settings, config.shards, 0, SpaceLimit::unlimited(), None).expect("an eventfd for blocking work");
        let seats = connect(config.shards, config.lane_credits).into_iter().enumerate().map(|(id, crossing)| {
            let shard = ShardId(id as u16);
            let waker = machine.shared.waker(ProcessShard { machine: machine.id, process: number, shard });
            let inbox = hub.inbox(shard);
            inbox.set_waker(waker.clone().into());
            // A simulated shard never looks at its inbox by itself, so it is always notified.
            inbox.parked.store(true, Ordering::Relaxed);
            let seed = mix(seed ^ mix(id as u64 + 1));
            let shard = Shard::new(shard, hub.clone(), crossing, seed, Machine::Sim(machine.clone()));
            Seat { shard, waker, is_listed: false, is_blocked: false, works_until_ns: 0 }
        });
        Process { number, seats: seats.collect(), life, hash_seed: seed }
    }

    /// Runs `f` on a shard of this process.
    pub(crate) fn enter<T>(&self, shard: ShardId, f: impl FnOnce(&Rc<Shard>) -> T) -> T {
        ailurus_base::hash::set_seed(self.hash_seed);
        let shard = &self.seats[usize::from(shard.0)].shard;
        shard.enter(|| f(shard))
    }

    /// Drops the state of each shard on that shard. Messages between shards return to their
    /// senders.
    pub(crate) fn end(self) {
        let each = |f: &mut dyn FnMut(&Rc<Shard>)| {
            for seat in &self.seats {
                self.enter(seat.shard.id, &mut *f);
            }
        };
        each(&mut |shard| {
            shard.drop_tasks();
            shard.drop_services();
        });
        let mut quiet = 0;
        while quiet < 2 {
            let mut any = false;
            each(&mut |shard| {
                shard.take_inbox();
                any |= shard.crossing.drain_without_serving(shard);
                shard.crossing.flush(shard);
                any |= !shard.crossing.is_flushed();
                shard.drop_tasks();
            });
            quiet = if any { 0 } else { quiet + 1 };
        }
    }
}
