//! The state of one simulated machine: a disk, file locks, a wall clock, and the messages between
//! its shards.

use crate::calls::lane::Direction;
use crate::random::generator::{Random, mix};
use crate::sim::disk::{DiskFaults, DiskOp, SimDisk};
use crate::sim::machine_id::MachineId;
use crate::sim::shared::{ProcessShard, SharedWorld, TimedEvent};
use ailurus_model::ShardId;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

/// The usual maximum latency of a message between two shards, in nanoseconds.
const CROSSING_NS_MAX: u64 = 20_000;
/// The maximum latency of an occasional slow message, in nanoseconds.
const CROSSING_NS_SLOW: u64 = 2_000_000;
/// Maximum random latency that is added to the disk's own latency, so that operations complete in
/// different orders.
const DISK_JITTER_NS: u64 = 30_000;
/// The initial time of all wall clocks: 2026-01-01, in nanoseconds since 1970.
const WALL_START_NS: i64 = 1_767_225_600_000_000_000;

/// The configuration of one simulated machine.
#[derive(Clone, Debug)]
pub struct MachineConfig {
    /// The name of the machine in messages and in the network.
    pub name: String,
    /// The address of the machine in the network. If it is unspecified, which is the default, the
    /// machine gets an address of its own in 10.0.0.0/8.
    pub address: IpAddr,
    /// Number of shards, at least 1. [`crate::sim::World::set_shards`] changes it.
    pub shards: u16,
    /// The faults of the disk.
    pub disk: DiskFaults,
    /// Credits per pair of shards and lane. The default is small, so that calls often have to wait
    /// for a credit.
    pub lane_credits: u16,
    /// Memory for the requests of all shards together, in bytes.
    pub memory: u64,
}

impl Default for MachineConfig {
    fn default() -> Self {
        MachineConfig {
            name: "broker".to_owned(),
            address: Ipv4Addr::UNSPECIFIED.into(),
            shards: 2,
            disk: DiskFaults::default(),
            lane_credits: 4,
            memory: 64 << 20,
        }
    }
}

/// A simulated machine, as seen by its shards.
pub(crate) struct SimMachine {
    pub(crate) id: MachineId,
    pub(crate) shared: Rc<SharedWorld>,
    pub(crate) disk: RefCell<SimDisk>,
    /// The process that holds the lock on each path.
    pub(crate) locks: RefCell<BTreeMap<PathBuf, u32>>,
    /// Number of calls of [`crate::unit_of_work`] so far.
    pub(crate) work: Cell<u64>,
    disk_jitter: Random,
    wall: Cell<WallClock>,
    /// The number of the current process, or of the last one.
    process: Cell<u32>,
    /// For each shard, when its next timer event is due. `u64::MAX` if there is none.
    timers_ns: RefCell<Vec<u64>>,
    /// For each queue between two shards, when its last message arrives.
    last_arrival_ns: RefCell<Vec<u64>>,
}

/// A wall clock, as its value at one moment and its rate since then.
#[derive(Clone, Copy)]
struct WallClock {
    since_ns: u64,
    unix_ns: i64,
    /// How much faster than the world's clock it runs, in parts per million.
    ppm: i32,
}

impl WallClock {
    fn unix_ns(self, now_ns: u64) -> i64 {
        let passed = (now_ns - self.since_ns) as i64;
        let gained = i128::from(passed) * i128::from(self.ppm) / 1_000_000;
        self.unix_ns + passed + gained as i64
    }
}

impl SimMachine {
    pub(crate) fn new(id: MachineId, shared: &Rc<SharedWorld>, seed: u64, faults: DiskFaults) -> Rc<SimMachine> {
        let wall = WallClock { since_ns: shared.now_ns(), unix_ns: WALL_START_NS + shared.now_ns() as i64, ppm: 0 };
        Rc::new(SimMachine {
            id,
            shared: shared.clone(),
            disk: RefCell::new(SimDisk::new(mix(seed ^ 0xd15c), faults)),
            locks: RefCell::default(),
            work: Cell::new(0),
            disk_jitter: Random::new(mix(seed ^ 0x1a7e)),
            wall: Cell::new(wall),
            process: Cell::new(0),
            timers_ns: RefCell::default(),
            last_arrival_ns: RefCell::default(),
        })
    }

    // -- the process ------------------------------------------------------------------------------

    /// Returns the number of the current process, or of the last one.
    pub(crate) fn process(&self) -> u32 {
        self.process.get()
    }

    /// Begins a process with this many shards. Returns its number.
    pub(crate) fn begin_process(&self, shards: u16) -> u32 {
        let shards = usize::from(shards);
        *self.timers_ns.borrow_mut() = vec![u64::MAX; shards];
        *self.last_arrival_ns.borrow_mut() = vec![0; 2 * shards * shards];
        self.process.set(self.process.get() + 1);
        self.process.get()
    }

    fn place(&self, shard: ShardId) -> ProcessShard {
        ProcessShard { machine: self.id, process: self.process.get(), shard }
    }

    /// Records that a message was added to a queue, and chooses its arrival time.
    pub(crate) fn published(&self, from: ShardId, to: ShardId, direction: Direction) {
        let slow = self.shared.crossing.below(64) == 0;
        let delay = self.shared.crossing.below(if slow { CROSSING_NS_SLOW } else { CROSSING_NS_MAX });
        let mut last_arrival = self.last_arrival_ns.borrow_mut();
        let shards = self.timers_ns.borrow().len();
        let last = &mut last_arrival[2 * (usize::from(from.0) * shards + usize::from(to.0)) + direction as usize];
        *last = (*last).max(self.shared.now_ns() + delay);
        self.shared.at(*last, TimedEvent::Message { to: self.place(to), from, direction });
    }

    /// Ensures that the timers of `shard` are checked at `deadline_ns` at the latest.
    pub(crate) fn arm_timer(&self, shard: ShardId, deadline_ns: u64) {
        let armed = &mut self.timers_ns.borrow_mut()[usize::from(shard.0)];
        if deadline_ns < *armed {
            *armed = deadline_ns;
            self.shared.at(deadline_ns, TimedEvent::Timer(self.place(shard)));
        }
    }

    /// Returns true if the timer event that is due at `due_ns` is the current one of `shard`, and
    /// clears it. Other events were replaced by an earlier one.
    pub(crate) fn take_timer(&self, shard: ShardId, due_ns: u64) -> bool {
        let armed = &mut self.timers_ns.borrow_mut()[usize::from(shard.0)];
        let current = *armed == due_ns;
        if current {
            *armed = u64::MAX;
        }
        current
    }

    /// Forgets the timer event of `shard`.
    pub(crate) fn disarm_timer(&self, shard: ShardId) {
        self.timers_ns.borrow_mut()[usize::from(shard.0)] = u64::MAX;
    }

    // -- the wall clock ---------------------------------------------------------------------------

    pub(crate) fn unix_ms(&self) -> i64 {
        self.wall.get().unix_ns(self.shared.now_ns()) / 1_000_000
    }

    /// Moves the wall clock by `ms` milliseconds, which may be negative.
    pub(crate) fn shift_clock(&self, ms: i64) {
        self.wall.update(|wall| WallClock { unix_ns: wall.unix_ns + ms * 1_000_000, ..wall });
    }

    /// Lets the wall clock run faster than the world's clock by `ppm` parts per million, or slower
    /// if `ppm` is negative.
    pub(crate) fn set_clock_rate(&self, ppm: i32) {
        assert!(ppm > -1_000_000, "a wall clock runs forward between its jumps");
        let now_ns = self.shared.now_ns();
        self.wall.update(|wall| WallClock { since_ns: now_ns, unix_ns: wall.unix_ns(now_ns), ppm });
    }

    // -- the disk ---------------------------------------------------------------------------------

    /// Replaces the disk with an empty one that has the same faults.
    pub(crate) fn replace_disk(&self, seed: u64) {
        let faults = self.disk.borrow().faults().clone();
        self.disk.replace(SimDisk::new(seed, faults));
    }

    /// Draws the duration of a disk operation.
    pub(crate) fn draw_latency(&self, op: DiskOp) -> Duration {
        let latency = self.disk.borrow_mut().latency(op);
        latency + Duration::from_nanos(self.disk_jitter.below(DISK_JITTER_NS))
    }

    /// Draws whether a disk operation takes effect when it is submitted, and not when it completes.
    pub(crate) fn draw_early_effect(&self) -> bool {
        self.disk_jitter.below(2) == 0
    }

    /// Decides whether the machine keeps its power after its process has ended itself.
    pub(crate) fn draw_keeps_power(&self) -> bool {
        self.disk_jitter.below(2) == 0
    }

    /// Returns a number that depends on all random choices of this machine so far.
    pub(crate) fn next_random(&self) -> u64 {
        mix(self.disk_jitter.next() ^ self.disk.borrow_mut().next_random())
    }
}
