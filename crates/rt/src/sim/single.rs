//! A world with a single machine, which runs one process after another on the same disk.

use crate::sim::disk::{DiskFaults, SimDisk};
use crate::sim::machine::MachineConfig;
use crate::sim::machine_id::MachineId;
use crate::sim::network::NetworkFaults;
use crate::sim::process::{Outcome, ProcessHandle};
use crate::sim::world::{World, WorldConfig};
use crate::time::Instant;
use std::cell::RefMut;
use std::future::Future;
use std::time::Duration;

/// Virtual time between the end of one process and the start of the next.
const REBOOT: Duration = Duration::from_secs(1);

/// The configuration of a single simulated machine.
#[derive(Clone, Debug)]
pub struct SimConfig {
    /// Number of shards, at least 1. [`Sim::set_shards`] can change it between two runs.
    pub shards: u16,
    /// The faults of the disk.
    pub disk: DiskFaults,
    /// The faults of the network.
    pub network: NetworkFaults,
    /// Credits per pair of shards and lane. The default is small, so that calls often have to wait
    /// for a credit.
    pub lane_credits: u16,
    /// Memory for the requests of all shards together, in bytes.
    pub memory: u64,
    /// Maximum number of steps in a run. A longer run is considered a livelock and panics.
    pub steps_max: u64,
}

impl Default for SimConfig {
    fn default() -> Self {
        let MachineConfig { shards, disk, lane_credits, memory, .. } = MachineConfig::default();
        let WorldConfig { network, steps_max } = WorldConfig::default();
        SimConfig { shards, disk, network, lane_credits, memory, steps_max }
    }
}

/// A single simulated machine, on which processes run one after the other.
pub struct Sim {
    world: World,
    machine: MachineId,
    steps_max: u64,
    crash_after: Option<u64>,
}

impl Sim {
    /// Creates a machine with an empty disk.
    pub fn new(seed: u64, config: SimConfig) -> Self {
        let SimConfig { shards, disk, network, lane_credits, memory, steps_max } = config;
        let mut world = World::new(seed, WorldConfig { network, steps_max });
        let machine =
            world.add_machine(MachineConfig { shards, disk, lane_credits, memory, ..MachineConfig::default() });
        Sim { world, machine, steps_max, crash_after: None }
    }

    /// Sets the number of shards of the next process.
    pub fn set_shards(&mut self, shards: u16) {
        self.world.set_shards(self.machine, shards);
    }

    /// Switches on a bug that the code marks with [`crate::planted!`].
    pub fn plant(&mut self, bug: &'static str) {
        self.world.plant(bug);
    }

    /// Makes the next run lose power after this many steps (task polls and message deliveries), if
    /// it lasts that long.
    pub fn crash_after(&mut self, steps: u64) {
        self.crash_after = Some(steps);
    }

    /// Simulates a power failure now. The seed decides which unflushed data survives.
    pub fn crash(&mut self) {
        self.world.crash(self.machine);
    }

    /// Returns the disk.
    pub fn disk(&mut self) -> RefMut<'_, SimDisk> {
        self.world.disk(self.machine)
    }

    /// Returns a hash of all steps so far. Two runs have the same hash only if all of their steps
    /// were the same.
    pub fn trace_hash(&self) -> u64 {
        self.world.trace_hash()
    }

    /// Returns the number of steps of all runs so far.
    pub fn steps(&self) -> u64 {
        self.world.steps()
    }

    /// Runs a process: `main` on shard 0, until it returns, the power fails, or the process ends
    /// itself.
    ///
    /// # Panics
    /// Panics if a task panics, if no task can ever run again although `main` has not returned
    /// (because of a lost wake-up or an endless wait), or if the run takes more than `steps_max`
    /// steps.
    pub fn run<T: 'static, F: Future<Output = T> + 'static>(
        &mut self,
        main: impl FnOnce() -> F + 'static,
    ) -> Outcome<T> {
        let run = self.world.start(self.machine, main);
        self.run_to_end(&run)
    }

    fn run_to_end<T>(&mut self, run: &ProcessHandle<T>) -> Outcome<T> {
        let begun = self.world.steps();
        let crash_at = self.crash_after.take().map(|steps| begun + steps);
        loop {
            if let Some(outcome) = run.outcome() {
                self.world.run_for(REBOOT);
                return outcome;
            }
            if crash_at == Some(self.world.steps()) {
                self.world.crash(self.machine);
                continue;
            }
            let steps = self.world.steps() - begun;
            assert!(steps < self.steps_max, "still running after {steps} steps: a livelock?");
            let stepped = self.world.step(Instant::from_nanos(u64::MAX));
            assert!(stepped, "nothing can run any more and nothing is due: a wake was lost, or main waits for ever");
        }
    }
}
