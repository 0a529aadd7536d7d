//! Metrics of one shard, as plain numbers without locks or metric names. The caller combines the
//! shards and names the metrics.

pub(crate) mod counters;

use crate::calls::lane::LANES;
use crate::fs::file::IoClass;
use crate::reactor::shard::Shard;
use crate::task::class::{TASK_CLASSES, TaskClass};
use counters::{CLASSES, DiskCounters, read};
use std::sync::atomic::Ordering;

pub use counters::Histogram;

/// The metrics of a shard since it started. Fields that end in `_now` are current values, and all
/// other counters only increase.
#[derive(Clone, Debug, Default)]
pub struct ShardStats {
    /// Number of task polls per task class, in the order of [`TaskClass::ALL`].
    pub polls: [u64; TASK_CLASSES],
    /// Run time per task class in nanoseconds. This includes tasks and the inline parts of calls
    /// from other shards and threads.
    pub run_ns: [u64; TASK_CLASSES],
    /// Number of turns of the main loop.
    pub turns: u64,
    /// Number of times the shard slept.
    pub parks: u64,
    /// Time asleep, in nanoseconds.
    pub park_ns: u64,
    /// Number of times that polling the queues before sleeping found an event.
    pub spin_hits: u64,
    /// Number of times that polling the queues before sleeping found no event.
    pub spin_misses: u64,
    /// Number of tasks and calls that used more CPU time than the stall limit without yielding.
    pub stalls: u64,
    /// The longest CPU time that one of them used, in nanoseconds.
    pub stall_worst_ns: u64,
    /// Number of tasks and calls that took longer than the stall limit although they used less CPU
    /// time. Either the kernel ran other threads, or the task waited in a system call.
    pub pauses: u64,
    /// The longest time for which one of them did not run, in nanoseconds.
    pub pause_worst_ns: u64,
    /// Number of calls to other shards, per lane.
    pub crossings: [u64; LANES],
    /// Number of calls that had to wait for a credit.
    pub credit_waits: u64,
    /// Whether the shard is pinned to a CPU.
    pub is_pinned_now: bool,
    /// Number of unfinished tasks.
    pub tasks_now: u64,
    /// Number of open connections.
    pub connections_now: u64,
    /// Number of connections accepted on this shard.
    pub accepted: u64,
    /// Number of accepts that failed on this shard, except for errors caused by the client.
    pub accepts_failed: u64,
    /// Bytes received.
    pub bytes_received: u64,
    /// Bytes sent.
    pub bytes_sent: u64,
    /// Free bytes in the budget for decompression.
    pub decompression_memory_free_now: u64,
    /// Bytes in unused blocks that the buffer slab keeps.
    pub slab_kept_now: u64,
    /// Disk metrics per I/O class, in the order of [`IoClass::ALL`].
    pub disk: [DiskStats; CLASSES],
}

/// The disk metrics of a shard for one I/O class.
#[derive(Clone, Debug, Default)]
pub struct DiskStats {
    /// Number of completed reads.
    pub reads: u64,
    /// Bytes read.
    pub read_bytes: u64,
    /// Number of completed writes.
    pub writes: u64,
    /// Bytes written.
    pub write_bytes: u64,
    /// Number of completed flushes.
    pub flushes: u64,
    /// Number of operations that are in progress or waiting to start.
    pub in_flight_now: u64,
    /// Number of failed operations.
    pub errors: u64,
    /// Durations of reads.
    pub read_ns: Histogram,
    /// Durations of writes.
    pub write_ns: Histogram,
    /// Durations of flushes.
    pub flush_ns: Histogram,
}

impl ShardStats {
    /// Returns the number of polls and the run time in nanoseconds of one task class.
    pub fn class(&self, class: TaskClass) -> (u64, u64) {
        (self.polls[class as usize], self.run_ns[class as usize])
    }

    /// Returns the disk metrics of one I/O class.
    pub fn disk(&self, class: IoClass) -> &DiskStats {
        &self.disk[class as usize]
    }
}

/// Returns the metrics of the current shard.
///
/// # Panics
/// Panics outside a shard.
pub fn stats() -> ShardStats {
    Shard::with(|shard| {
        let counters = &shard.stats;
        ShardStats {
            polls: std::array::from_fn(|class| counters.polls[class].get()),
            run_ns: std::array::from_fn(|class| counters.run_ns[class].get()),
            turns: counters.turns.get(),
            parks: counters.parks.get(),
            park_ns: counters.park_ns.get(),
            spin_hits: counters.spin_hits.get(),
            spin_misses: counters.spin_misses.get(),
            stalls: counters.stalls.get(),
            stall_worst_ns: counters.stall_worst_ns.get(),
            pauses: counters.pauses.get(),
            pause_worst_ns: counters.pause_worst_ns.get(),
            crossings: std::array::from_fn(|lane| counters.crossings[lane].get()),
            credit_waits: counters.credit_waits.get(),
            is_pinned_now: shard.hub.pin_state.get().is_pinned(),
            tasks_now: shard.tasks.live() as u64,
            connections_now: u64::from(shard.inbox.connections.load(Ordering::Relaxed)),
            accepted: counters.accepted.get(),
            accepts_failed: counters.accepts_failed.get(),
            bytes_received: counters.bytes_received.get(),
            bytes_sent: counters.bytes_sent.get(),
            decompression_memory_free_now: shard.decompression.free(),
            slab_kept_now: shard.slab.kept_bytes(),
            disk: std::array::from_fn(|class| counters.disk[class].read()),
        }
    })
}

impl DiskCounters {
    fn read(&self) -> DiskStats {
        DiskStats {
            reads: self.reads.get(),
            read_bytes: self.read_bytes.get(),
            writes: self.writes.get(),
            write_bytes: self.write_bytes.get(),
            flushes: self.flushes.get(),
            in_flight_now: self.in_flight.get(),
            errors: self.errors.get(),
            read_ns: read(&self.read_ns),
            write_ns: read(&self.write_ns),
            flush_ns: read(&self.flush_ns),
        }
    }
}
