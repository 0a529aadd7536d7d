//! The CPUs of the process, and the shards that work on them.
//!
//! All shards start with the process. The first ones are *active*. The others are *spare*: they get
//! no connections, and sleep unless another shard calls them.

use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::reactor::shard::Shard;
use crate::task::blocking::run_blocking;
use crate::time::kernel::thread_cpu_ns;

/// Returns the number of active shards. At first, all shards are active.
pub fn active_shards() -> u16 {
    Shard::with(|shard| shard.hub.active.load(Ordering::Relaxed))
}

/// Sets the number of active shards.
///
/// # Panics
/// Panics unless `count` is between 1 and the number of shards.
pub fn set_active_shards(count: u16) {
    Shard::with(|shard| {
        assert!((1..=shard.hub.shards()).contains(&count), "{count} shards cannot be active");
        shard.hub.active.store(count, Ordering::Relaxed);
    });
}

/// Returns the number of CPUs that the process may use now, given its affinity and its cgroup
/// quota. A simulated machine has one for each shard.
pub async fn usable_cpus() -> usize {
    match Shard::with(|shard| shard.is_simulated().then(|| shard.hub.shards())) {
        Some(shards) => shards.into(),
        // A shard may be bound to one CPU. The threads of the pool are not.
        None => run_blocking(crate::process::cgroup::cpus).await,
    }
}

/// Returns the CPU time that this shard has used. Simulated shards use none.
pub fn cpu_time() -> Duration {
    Duration::from_nanos(if Shard::with(|shard| shard.is_simulated()) { 0 } else { thread_cpu_ns() })
}
