//! A world of simulated machines in one thread.
//!
//! ```text
//! step:  events that are due -> notified shards look at their inboxes
//!        -> one choice of all machines: poll a task, or deliver a message between two shards
//!        nothing to choose? advance the clock to the next event
//! ```
//!
//! Invariant: the cost of a step does not depend on the number of machines and shards. A shard
//! without ready tasks is visited only for an event or after a notification.

use crate::calls::lane::Direction;
use crate::process::failure::FatalPayload;
use crate::random::generator::mix;
use crate::reactor::shard::Shard;
use crate::sim::disk::SimDisk;
use crate::sim::machine::{MachineConfig, SimMachine};
use crate::sim::machine_id::MachineId;
use crate::sim::network::{NetworkFaults, SimNetwork};
use crate::sim::process::{Life, Process, ProcessHandle, Seat};
use crate::sim::seeds::{variant, varied};
use crate::sim::shared::{ProcessShard, SharedWorld, TimedEvent};
use crate::sim::store::SimStore;
use crate::task::boxed::LocalBoxFuture;
use crate::task::class::TaskClass;
use crate::task::spawn;
use crate::time::Instant;
use ailurus_model::ShardId;
use std::any::Any;
use std::cell::{Cell, RefCell, RefMut};
use std::collections::BTreeMap;
use std::future::Future;
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

/// Maximum duration of one step, in virtual nanoseconds, if one shard is busy.
const STEP_NS_MAX: u64 = 3_000;
/// The time at which every simulation starts, in nanoseconds.
const START_NS: u64 = 1_000_000_000;

/// Machines without a configured address get the addresses that follow this one: 10.0.0.0.
const OWN_ADDRESSES: u32 = 10 << 24;

/// The configuration of a world, for all of its machines.
#[derive(Clone, Debug)]
pub struct WorldConfig {
    /// The faults of the network.
    pub network: NetworkFaults,
    /// Maximum number of steps in one call of [`World::run_for`] or [`World::run_until`]. A call
    /// that needs more is considered a livelock and panics.
    pub steps_max: u64,
}

impl Default for WorldConfig {
    fn default() -> Self {
        WorldConfig { network: NetworkFaults::default(), steps_max: 50_000_000 }
    }
}

/// Several simulated machines with one clock and one seed.
///
/// Each machine has its own disk, shards and wall clock, and runs one process at a time. The
/// methods are called between two steps, from outside the machines.
pub struct World {
    seed: u64,
    config: WorldConfig,
    shared: Rc<SharedWorld>,
    nodes: Vec<MachineState>,
    /// The possible next steps.
    choices: Vec<SchedulerChoice>,
    /// Shards whose messages wait for a free slot in a queue.
    blocked: Vec<ProcessShard>,
    steps: u64,
}

/// A machine and its current process.
struct MachineState {
    machine: Rc<SimMachine>,
    config: MachineConfig,
    process: Option<Process>,
    paused_until_ns: u64,
    /// See [`World::set_work_cost`].
    work_cost_ns: u64,
    disks: u64,
}

#[derive(Clone, Copy)]
enum SchedulerChoice {
    /// Polls one of the ready tasks of a shard. A shard is listed once, however many of its tasks
    /// are ready.
    Poll(ProcessShard),
    /// Delivers the next message from one shard to another.
    Deliver { to: ProcessShard, from: ShardId, direction: Direction },
}

impl SchedulerChoice {
    fn machine(self) -> MachineId {
        match self {
            SchedulerChoice::Poll(place) | SchedulerChoice::Deliver { to: place, .. } => place.machine,
        }
    }
}

impl Drop for World {
    /// Ends all processes. After a failed test, prints the seed instead, which is needed to
    /// reproduce the failure.
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the simulated world had seed {} in variant {}", varied(self.seed), variant());
            // After a panic, the state of the shards cannot be dropped in a defined order.
            std::mem::forget(std::mem::take(&mut self.nodes));
            return;
        }
        for node in 0..self.nodes.len() {
            self.end(MachineId(node as u16), Life::Crashed);
        }
        if let Some(ledger) = std::env::var_os("AILURUS_SIM_REACHED") {
            write_reached(Path::new(&ledger), &self.reached()).expect("the file for reached marks can be written");
        }
    }
}

/// Appends the names of these marks to `ledger`. `cargo xtask rare` collects them from all tests.
#[allow(clippy::disallowed_methods, reason = "this file is for the developer, not for the simulated program")]
fn write_reached(ledger: &Path, reached: &BTreeMap<&'static str, u64>) -> io::Result<()> {
    let names: String = reached.keys().map(|name| format!("{name}\n")).collect();
    // One write keeps the lines of tests apart that run at the same time.
    std::fs::OpenOptions::new().create(true).append(true).open(ledger)?.write_all(names.as_bytes())
}

impl World {
    /// Creates a world without machines. `AILURUS_SIM_VARIANT` selects another run of the seed.
    pub fn new(seed: u64, config: WorldConfig) -> World {
        let seed = varied(seed);
        World {
            seed,
            shared: SharedWorld::new(seed, START_NS, config.network.clone()),
            config,
            nodes: Vec::new(),
            choices: Vec::new(),
            blocked: Vec::new(),
            steps: 0,
        }
    }

    /// Adds a machine with an empty disk, on which no process runs.
    pub fn add_machine(&mut self, config: MachineConfig) -> MachineId {
        assert!(config.shards > 0, "a machine has at least one shard");
        let id = MachineId(self.nodes.len() as u16);
        let address = match config.address.is_unspecified() {
            true => Ipv4Addr::from(OWN_ADDRESSES + 1 + u32::from(id.0)).into(),
            false => config.address,
        };
        self.network().add_machine(id, &config.name, address);
        let machine = SimMachine::new(id, &self.shared, self.seed_of(id), config.disk.clone());
        self.nodes.push(MachineState { machine, config, process: None, paused_until_ns: 0, work_cost_ns: 0, disks: 1 });
        id
    }

    fn seed_of(&self, machine: MachineId) -> u64 {
        mix(self.seed ^ mix(u64::from(machine.0) + 1))
    }

    fn node(&self, machine: MachineId) -> &MachineState {
        &self.nodes[usize::from(machine.0)]
    }

    fn node_mut(&mut self, machine: MachineId) -> &mut MachineState {
        &mut self.nodes[usize::from(machine.0)]
    }

    // -- processes --------------------------------------------------------------------------------

    /// Starts a process: `main` on shard 0 of `machine`. The process ends when `main` returns, when
    /// the machine crashes, or when the process ends itself.
    ///
    /// # Panics
    /// Panics if a process runs on this machine.
    pub fn start<T: 'static, F: Future<Output = T> + 'static>(
        &mut self,
        machine: MachineId,
        main: impl FnOnce() -> F + 'static,
    ) -> ProcessHandle<T> {
        let run = ProcessHandle { life: Rc::new(Cell::new(Life::Runs)), value: Rc::new(RefCell::new(None)) };
        let (life, value) = (run.life.clone(), run.value.clone());
        let main = Box::pin(async move {
            let output = main().await;
            *value.borrow_mut() = Some(output);
        });
        self.start_process(machine, life, main);
        run
    }

    /// The part of [`World::start`] that is not compiled again for each test.
    fn start_process(&mut self, machine: MachineId, life: Rc<Cell<Life>>, main: LocalBoxFuture<()>) {
        let seed = self.seed_of(machine);
        let node = self.node_mut(machine);
        assert!(node.process.is_none(), "a process runs on {}", node.config.name);
        node.paused_until_ns = 0;
        node.machine.shared.with_network(|network| network.machine_started(machine));
        let process = Process::start(&node.machine, &node.config, seed, life.clone());
        let place = ProcessShard { machine, process: process.number, shard: ShardId(0) };
        node.process = Some(process);
        self.visit(place, |_| {
            spawn(TaskClass::Cluster, async move {
                main.await;
                life.set(Life::Returned);
            })
            .detach();
        });
    }

    /// Returns true if a process runs on `machine`.
    pub fn is_running(&self, machine: MachineId) -> bool {
        self.node(machine).process.is_some()
    }

    /// Calls `f` on a shard of the process on `machine`, as if a task had called it. Returns `None`
    /// if no process runs there, or if the machine is paused.
    pub fn enter<T>(&mut self, machine: MachineId, shard: ShardId, f: impl FnOnce() -> T) -> Option<T> {
        let (process, mut result) = (self.node(machine).process.as_ref()?.number, None);
        self.visit(ProcessShard { machine, process, shard }, |_| result = Some(f()));
        result
    }

    /// Simulates a power failure. The process ends, and the seed decides which unflushed data
    /// survives on the disk.
    pub fn crash(&mut self, machine: MachineId) {
        self.end(machine, Life::Crashed);
    }

    /// Kills the process on `machine`, as `kill -9` does. The machine keeps running, so unflushed
    /// data remains available to the next process.
    pub fn kill(&mut self, machine: MachineId) {
        self.end(machine, Life::Killed);
    }

    /// Stops a machine for `duration`: none of its shards runs, and its timers and messages wait.
    /// The machine's clocks continue, so the process sees a jump of the time.
    pub fn pause(&mut self, machine: MachineId, duration: Duration) {
        let until = self.now_ns().saturating_add(duration.as_nanos() as u64);
        let node = self.node_mut(machine);
        node.paused_until_ns = node.paused_until_ns.max(until);
        let until = node.paused_until_ns;
        self.shared.at(until, TimedEvent::Resume(machine));
        for choice in self.take_choices(machine) {
            match choice {
                SchedulerChoice::Poll(place) => {
                    self.seat(place).expect("a choice is of a current process").is_listed = false
                }
                SchedulerChoice::Deliver { to, from, direction } => {
                    self.shared.at(until, TimedEvent::Message { to, from, direction });
                }
            }
        }
    }

    /// Sets the CPU time of each [`crate::unit_of_work`] on `machine`, which is zero at first. Each
    /// shard has a CPU of its own.
    pub fn set_work_cost(&mut self, machine: MachineId, cost: Duration) {
        self.node_mut(machine).work_cost_ns = cost.as_nanos() as u64;
    }

    /// Returns the number of units of work that `machine` has done.
    pub fn work_done(&self, machine: MachineId) -> u64 {
        self.node(machine).machine.work.get()
    }

    /// Sets the number of shards of the next process on `machine`.
    pub fn set_shards(&mut self, machine: MachineId, shards: u16) {
        assert!(shards > 0, "a machine has at least one shard");
        self.node_mut(machine).config.shards = shards;
    }

    // -- the network ------------------------------------------------------------------------------

    /// Returns the network, to cause faults in it.
    pub fn network(&mut self) -> RefMut<'_, SimNetwork> {
        self.shared.network()
    }

    /// Returns the object store of all machines, to cause faults in it.
    pub fn store(&mut self) -> RefMut<'_, SimStore> {
        self.shared.store()
    }

    // -- disks and clocks -------------------------------------------------------------------------

    /// Returns the disk of `machine`.
    pub fn disk(&mut self, machine: MachineId) -> RefMut<'_, SimDisk> {
        self.node(machine).machine.disk.borrow_mut()
    }

    /// Replaces the disk of `machine` with an empty one.
    ///
    /// # Panics
    /// Panics if a process runs on this machine.
    pub fn replace_disk(&mut self, machine: MachineId) {
        let seed = self.seed_of(machine);
        let node = self.node_mut(machine);
        assert!(node.process.is_none(), "a process uses the disk of {}", node.config.name);
        node.disks += 1;
        node.machine.replace_disk(mix(seed ^ mix(node.disks)));
    }

    /// Moves the wall clock of `machine` by `ms` milliseconds, which may be negative.
    pub fn shift_clock(&mut self, machine: MachineId, ms: i64) {
        self.node(machine).machine.shift_clock(ms);
    }

    /// Lets the wall clock of `machine` run faster than the others by `ppm` parts per million, or
    /// slower if `ppm` is negative. Monotonic clocks all run at the same rate.
    pub fn set_clock_rate(&mut self, machine: MachineId, ppm: i32) {
        self.node(machine).machine.set_clock_rate(ppm);
    }

    // -- time -------------------------------------------------------------------------------------

    /// Returns the time of the monotonic clock, which all machines share.
    pub fn now(&self) -> Instant {
        Instant::from_nanos(self.now_ns())
    }

    fn now_ns(&self) -> u64 {
        self.shared.now_ns()
    }

    /// Runs all machines for `duration`.
    ///
    /// # Panics
    /// Panics if a task of any machine panics.
    pub fn run_for(&mut self, duration: Duration) {
        self.run_until(self.now() + duration, || false);
    }

    /// Runs all machines until `condition` is true or `deadline` has passed. Returns whether the
    /// condition is true. The condition is checked before each step.
    ///
    /// # Panics
    /// Panics if a task of any machine panics.
    pub fn run_until(&mut self, deadline: Instant, mut condition: impl FnMut() -> bool) -> bool {
        let steps_max = self.steps.saturating_add(self.config.steps_max);
        while !condition() {
            assert!(self.steps < steps_max, "still running after {} steps: a livelock?", self.config.steps_max);
            if self.now() >= deadline || !self.step(deadline) {
                self.shared.advance_to(deadline.as_nanos());
                return condition();
            }
        }
        true
    }

    // -- comparing runs ---------------------------------------------------------------------------

    /// Returns a hash of all steps so far. Two runs have the same hash only if all of their steps
    /// were the same.
    pub fn trace_hash(&self) -> u64 {
        self.shared.trace_hash()
    }

    /// Returns the number of steps so far. A step polls a task or delivers a message.
    pub fn steps(&self) -> u64 {
        self.steps
    }

    /// Draws a number from each random stream and combines them. Two runs return the same number
    /// only if they have made equally many random choices of each kind.
    pub fn next_random(&mut self) -> u64 {
        let shared = mix(self.shared.schedule.next()) ^ self.shared.crossing.next() ^ self.network().next_random();
        self.nodes.iter().fold(shared, |all, node| mix(all ^ node.machine.next_random()))
    }

    /// Returns the marks of [`crate::rare!`] that were reached so far, with the number of times.
    pub fn reached(&self) -> BTreeMap<&'static str, u64> {
        self.shared.reached()
    }

    /// Switches on a bug that the code marks with [`crate::planted!`]. A simulation that does not
    /// find it is broken.
    pub fn plant(&mut self, bug: &'static str) {
        self.shared.planted.set(Some(bug));
    }

    // -- steps ------------------------------------------------------------------------------------

    /// Performs one step. If nothing can run, first advances the time to the next event. Returns
    /// false if nothing happens until `deadline`.
    pub(crate) fn step(&mut self, deadline: Instant) -> bool {
        while !self.prepare() {
            match self.shared.next_event_ns() {
                Some(next) if next <= deadline.as_nanos() => self.shared.advance_to(next),
                _ => return false,
            }
        }
        self.steps += 1;
        let busy = self.choices.len() as u64;
        let choice = self.choices.swap_remove(self.shared.schedule.below(busy) as usize);
        // Busy shards run at the same time. A step is the part of one of them.
        self.shared.advance_to(self.now_ns() + 1 + self.shared.schedule.below(STEP_NS_MAX) / busy);
        match choice {
            SchedulerChoice::Poll(place) => self.poll(place),
            SchedulerChoice::Deliver { to, from, direction } => self.deliver(to, from, direction),
        }
        self.shared.note(self.now_ns());
        true
    }

    /// Performs the events that are due, and all other work that takes no virtual time. Returns
    /// true if there is a choice afterwards.
    fn prepare(&mut self) -> bool {
        self.shared.advance_network();
        while let Some((due_ns, event)) = self.shared.take_due() {
            match event {
                TimedEvent::Timer(place) => self.fire_timers(place, due_ns),
                TimedEvent::Message { to, from, direction } => self.arrive(to, from, direction),
                TimedEvent::Resume(machine) => self.resume(machine),
                TimedEvent::WorkEnds(place) => self.end_work(place),
            }
        }
        for place in std::mem::take(&mut self.blocked) {
            if let Some(seat) = self.seat(place) {
                seat.is_blocked = false;
                self.exchange_messages(place);
            }
        }
        while let Some(place) = self.shared.take_notified() {
            if let Some(seat) = self.seat(place) {
                seat.waker.reset();
                // A blocked shard is visited once per step. Two of them would notify each other
                // without end.
                if !seat.is_blocked {
                    self.exchange_messages(place);
                }
            }
        }
        !self.choices.is_empty()
    }

    fn poll(&mut self, place: ProcessShard) {
        let now = self.now_ns();
        let shared = self.shared.clone();
        let seat = self.seat(place).expect("a choice is of a current process");
        if now < seat.works_until_ns {
            // The shard counts as listed until the event.
            return shared.at(seat.works_until_ns, TimedEvent::WorkEnds(place));
        }
        seat.is_listed = false;
        self.visit(place, |shard| {
            let ready = shard.queues.borrow().ready();
            let nth = shared.schedule.below(ready as u64) as usize;
            let (class, runnable) = shard.queues.borrow_mut().take_nth(nth);
            shared.note(0xb000_0000 | u64::from(place.machine.0) << 32 | u64::from(place.shard.0) << 8 | class as u64);
            shard.run_task(class, runnable, now, u64::MAX);
        });
        if self.node(place.machine).process.as_ref().is_some_and(|process| process.life.get() == Life::Returned) {
            self.end(place.machine, Life::Finished);
        }
    }

    fn end_work(&mut self, place: ProcessShard) {
        if let Some(seat) = self.seat(place) {
            seat.is_listed = false;
            self.exchange_messages(place);
        }
    }

    fn deliver(&mut self, to: ProcessShard, from: ShardId, direction: Direction) {
        self.shared.note(0xa000_0000 | u64::from(to.machine.0) << 32 | u64::from(from.0) << 16 | u64::from(to.shard.0));
        self.visit(to, |shard| {
            assert!(shard.crossing.deliver(shard, from, direction), "a message that was published is in its ring");
        });
    }

    fn fire_timers(&mut self, place: ProcessShard, due_ns: u64) {
        if self.seat(place).is_none() || self.is_paused(place.machine) {
            return;
        }
        if self.node(place.machine).machine.take_timer(place.shard, due_ns) {
            self.visit_timers(place);
        }
    }

    /// Wakes the tasks whose timers are due, and sets the event for the next timer.
    fn visit_timers(&mut self, place: ProcessShard) {
        let machine = self.node(place.machine).machine.clone();
        self.visit(place, |shard| {
            shard.fire_timers();
            if let Some(next) = shard.timers.borrow().next_ns() {
                machine.arm_timer(shard.id, next);
            }
        });
    }

    fn arrive(&mut self, to: ProcessShard, from: ShardId, direction: Direction) {
        if self.seat(to).is_none() {
            return;
        }
        if self.is_paused(to.machine) {
            let until = self.node(to.machine).paused_until_ns;
            self.shared.at(until, TimedEvent::Message { to, from, direction });
        } else {
            self.choices.push(SchedulerChoice::Deliver { to, from, direction });
        }
    }

    fn is_paused(&self, machine: MachineId) -> bool {
        self.now_ns() < self.node(machine).paused_until_ns
    }

    fn resume(&mut self, machine: MachineId) {
        let Some(process) = &self.node(machine).process else { return };
        if self.is_paused(machine) {
            return;
        }
        let (process, shards) = (process.number, process.seats.len() as u16);
        for shard in (0..shards).map(ShardId) {
            self.node(machine).machine.disarm_timer(shard);
            self.visit_timers(ProcessShard { machine, process, shard });
        }
    }

    /// Returns the shard at `place`, or `None` if its process has ended.
    fn seat(&mut self, place: ProcessShard) -> Option<&mut Seat> {
        let process = self.node_mut(place.machine).process.as_mut()?;
        (process.number == place.process).then(|| &mut process.seats[usize::from(place.shard.0)])
    }

    /// Lets a shard take its inbox and send its waiting messages.
    fn exchange_messages(&mut self, place: ProcessShard) {
        self.visit(place, |_| ());
    }

    /// Runs `f` on a shard, followed by the work of the shard that takes no virtual time.
    fn visit(&mut self, place: ProcessShard, f: impl FnOnce(&Rc<Shard>)) {
        if self.is_paused(place.machine) {
            // The shard catches up when its machine resumes.
            return;
        }
        let node = &mut self.nodes[usize::from(place.machine.0)];
        let process = node.process.as_mut().expect("only shards of a current process are visited");
        let work_before = node.machine.work.get();
        let visited = catch_unwind(AssertUnwindSafe(|| {
            process.enter(place.shard, |shard| {
                f(shard);
                shard.take_inbox();
                shard.take_outsiders();
                shard.crossing.flush(shard);
                (shard.queues.borrow().ready() > 0, shard.crossing.is_dirty())
            })
        }));
        match visited {
            Ok((is_ready, is_blocked)) => {
                let seat = &mut process.seats[usize::from(place.shard.0)];
                let work_ns = (node.machine.work.get() - work_before) * node.work_cost_ns;
                seat.works_until_ns = seat.works_until_ns.max(self.shared.now_ns()) + work_ns;
                if is_ready && !seat.is_listed {
                    seat.is_listed = true;
                    self.choices.push(SchedulerChoice::Poll(place));
                }
                if is_blocked && !seat.is_blocked {
                    seat.is_blocked = true;
                    self.blocked.push(place);
                }
            }
            Err(panic) => self.on_panic(place.machine, panic),
        }
    }

    fn on_panic(&mut self, machine: MachineId, panic: Box<dyn Any + Send>) {
        match panic.downcast::<FatalPayload>() {
            Ok(fatal) => self.end(machine, Life::Fatal(fatal.0)),
            Err(panic) => {
                eprintln!("a task on {} panicked at {:?}", self.node(machine).config.name, self.now());
                resume_unwind(panic)
            }
        }
    }

    /// Ends the process on `machine`, if one runs. The machine loses power in a crash, and after
    /// half of the fatal errors.
    fn end(&mut self, machine: MachineId, how: Life) {
        self.take_choices(machine);
        let node = self.node_mut(machine);
        // The disk and the network come first. Destructors can then no longer change them, because
        // all of their handles are invalid.
        match how {
            Life::Finished => {}
            Life::Killed => node.machine.disk.borrow_mut().process_killed(),
            Life::Fatal(_) if node.machine.draw_keeps_power() => node.machine.disk.borrow_mut().process_killed(),
            _ => {
                node.machine.disk.borrow_mut().crash();
                node.machine.shared.with_network(|network| network.machine_crashed(machine));
            }
        }
        node.paused_until_ns = 0;
        if let Some(process) = node.process.take() {
            let life = process.life.clone();
            process.end();
            node.machine.shared.with_network(|network| network.process_ended(machine));
            life.set(how);
        }
    }

    /// Removes and returns the choices of one machine.
    fn take_choices(&mut self, machine: MachineId) -> Vec<SchedulerChoice> {
        self.choices.extract_if(.., |choice| choice.machine() == machine).collect()
    }
}
