//! Simulated machines: all shards of all machines on one thread, a virtual clock, disks that lose
//! unflushed data in a crash, and randomness from a single seed.
//!
//! The program under test is the real one. Only the implementation of this crate's types differs.
//! The seed determines which ready task of which shard runs next, how long each step takes, when a
//! message between two shards arrives (in order, per pair and direction), how long a disk operation
//! takes, when a packet arrives, and which faults occur on the disks and in the network.
//!
//! [`World`] runs several machines side by side. Each has its own disk, shards and wall clock, and
//! can crash, pause or restart while the others continue. [`Sim`] is a world with one machine, for
//! tests that run one process after another.
//!
//! Invariants:
//! - The same seed and the same program result in the same run ([`World::trace_hash`]).
//! - Virtual time advances only with each step, or when no task can run.
//! - The state of a disk after a crash follows the rules of [`disk::SimDisk`].
//! - Each concern has its own random stream: the schedule, messages between shards, the network,
//!   each disk, and each shard of the program. A fault that draws more numbers changes the others
//!   only through the program.
//!
//! Reading order: `world` (the steps), `machine` (the state of one machine), `process`, `shared`
//! (the state that all machines share), `network`, `file`, [`disk`], `store`, `single`.

mod dice;
pub mod disk;
mod file;
mod machine;
mod machine_id;
mod network;
mod process;
mod seeds;
mod shared;
mod single;
mod store;
mod world;

use crate::reactor::shard::Shard;
use ailurus_model::ShardId;
use std::time::Duration;

pub use dice::Dice;
pub use disk::{DiskFaults, DiskOp, SimDisk};
pub(crate) use file::{SimFile, SimLock};
pub use machine::MachineConfig;
pub(crate) use machine::SimMachine;
pub use machine_id::MachineId;
pub use network::{NetworkFaults, SentData, SimNetwork};
pub(crate) use network::{SimListener, SimSocket, own_address, resolve};
pub use process::{Outcome, ProcessHandle};
pub use seeds::seeds;
pub use single::{Sim, SimConfig};
pub use store::{SimStore, StoreCounts, StoreFaults};
pub use world::{World, WorldConfig};

/// Runs `with` on the disk of the current simulated machine. Tests use this to cause a fault at a
/// chosen moment.
///
/// # Panics
/// Panics on a real machine.
pub fn with_disk<T>(with: impl FnOnce(&mut SimDisk) -> T) -> T {
    let machine = Shard::with(|shard| shard.sim_machine().cloned()).expect("the machine is simulated");
    let mut disk = machine.disk.borrow_mut();
    with(&mut disk)
}

/// Runs `with` on the simulated network. Tests use this to name hosts and to cause faults.
///
/// # Panics
/// Panics on a real machine.
pub fn with_network<T>(with: impl FnOnce(&mut SimNetwork) -> T) -> T {
    let machine = Shard::with(|shard| shard.sim_machine().cloned()).expect("the machine is simulated");
    machine.shared.with_network(with)
}

/// Runs `with` on the simulated object store. Tests use this to cause faults and to see objects.
///
/// # Panics
/// Panics on a real machine.
pub fn with_store<T>(with: impl FnOnce(&mut SimStore) -> T) -> T {
    let machine = Shard::with(|shard| shard.sim_machine().cloned()).expect("the machine is simulated");
    with(&mut machine.shared.store())
}

/// Returns the machine and the shard on which the current code runs, and the time since the start
/// of the simulation. Returns `None` outside a simulated machine.
pub fn here() -> Option<(MachineId, ShardId, Duration)> {
    Shard::try_with(|shard| {
        let machine = shard.sim_machine()?;
        Some((machine.id, shard.id, Duration::from_nanos(machine.shared.now_ns())))
    })?
}
