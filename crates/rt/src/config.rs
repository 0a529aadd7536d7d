//! The configuration of the runtime: the number of shards, the I/O backend and the memory limits.

use crate::process::failure::Fatal;
use crate::reactor::backend::report::Rung;
use std::path::PathBuf;
use std::time::Duration;

/// The configuration for [`crate::run`]. [`RuntimeConfig::default`] is suitable for production.
#[derive(Clone, Debug)]
pub struct RuntimeConfig {
    /// Number of shards. 0 means one per CPU that this process may use, given its affinity and
    /// cgroup quota.
    pub shards: usize,
    /// The requested I/O backend.
    pub backend: Backend,
    /// Bytes that the requests of all shards together may occupy. Each shard grants permits for an
    /// equal share ([`crate::memory`]).
    pub memory: u64,
    /// Bytes that the decoders and encoders of compressed records may occupy on all shards
    /// together. Each shard grants permits for an equal share ([`crate::decompression_memory`]).
    /// With less than 16 MiB per shard, some batches of ordinary clients are refused.
    pub decompression_memory: u64,
    /// Bytes that are reserved for the buffers of storage on all shards together. As far as buffers
    /// do not use this memory, the shards keep free buffers in it.
    pub storage_memory: u64,
    /// When each shard is pinned to one CPU.
    pub pin: Pinning,
    /// How a shard waits for messages from other shards before it sleeps.
    pub spin: Spin,
    /// Entries in each shard's io_uring submission queue. The number is halved until the kernel
    /// accepts it.
    pub ring_entries: u32,
    /// Maximum number of calls per lane from one shard to another whose inline part has not yet
    /// run.
    pub lane_credits: u16,
    /// Bytes that files below `disk_space_root` may occupy. Writes that would grow a file beyond
    /// this limit fail with ENOSPC.
    pub disk_space_max: Option<u64>,
    /// The directory to which the space limit applies. Files that exist there at startup count as
    /// well.
    pub disk_space_root: Option<PathBuf>,
    /// Uses O_DIRECT for files that are opened with `direct`. If false, these files use the page
    /// cache.
    pub direct_io: bool,
    /// Seed of the random generators and hashers of all shards. `None` takes seeds from the kernel.
    pub seed: Option<u64>,
    /// A task that uses more CPU time than this without yielding is counted and logged as a stall.
    pub stall: Duration,
    /// Number of threads in the process for [`crate::run_blocking`] and, with epoll, for file
    /// operations. One additional thread runs only the operations that producers and replication
    /// wait for.
    pub blocking_threads: usize,
    /// The most threads for [`crate::run_in_background`]. With 0, it uses those for blocking work.
    pub background_threads: usize,
    /// Returns the free pages of the global allocator to the operating system. Each shard calls it
    /// whenever it frees its unused buffers, unless it is busy.
    pub trim_allocator: fn(),
}

impl Default for RuntimeConfig {
    fn default() -> Self {
        RuntimeConfig {
            shards: 0,
            backend: Backend::Auto,
            memory: 1 << 30,
            decompression_memory: 512 << 20,
            storage_memory: 0,
            pin: Pinning::Auto,
            spin: Spin::Auto,
            ring_entries: 1024,
            lane_credits: 256,
            disk_space_max: None,
            disk_space_root: None,
            direct_io: true,
            seed: None,
            stall: Duration::from_millis(25),
            blocking_threads: 4,
            background_threads: 0,
            trim_allocator: || {},
        }
    }
}

impl RuntimeConfig {
    /// Returns a configuration for tests: two shards that are not bound to CPUs, short queues, few
    /// credits and 64 MiB of memory.
    pub fn small() -> Self {
        RuntimeConfig {
            shards: 2,
            memory: 64 << 20,
            decompression_memory: 32 << 20,
            pin: Pinning::Never,
            ring_entries: 64,
            lane_credits: 8,
            blocking_threads: 2,
            ..RuntimeConfig::default()
        }
    }
}

/// The requested I/O backend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    /// The best backend that the kernel supports.
    Auto,
    /// io_uring. Startup fails if the kernel does not support it.
    Uring,
    /// epoll, with file operations on the small thread pool.
    Epoll,
    /// Exactly this backend. Startup fails if the kernel does not support it. Used in tests, and to
    /// find the backend with which a kernel has a problem.
    Exactly(Rung),
}

/// When each shard is pinned to one CPU. Shards are pinned only if there are exactly as many as
/// CPUs that this process may use, and no lower cgroup quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pinning {
    /// While other processes leave the CPUs alone.
    Auto,
    /// Even if other processes use the CPUs.
    Always,
    /// The kernel places the shards.
    Never,
}

/// How a shard waits for messages from other shards before it sleeps. An idle shard always sleeps
/// in the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spin {
    /// [`Spin::Adaptive`] with 10 us. Disabled if there is only one shard, or if spinning would
    /// take CPU time from other shards or from a cgroup quota.
    Auto,
    /// Polls the queues for up to `max` before the shard sleeps, as long as most recent polls were
    /// successful.
    Adaptive {
        /// The longest time to poll.
        max: Duration,
    },
    /// Sleeps immediately.
    Off,
}

/// An error of the start or the end of the runtime.
#[derive(Debug, thiserror::Error)]
pub enum RuntimeError {
    /// The requested I/O backend is not available.
    #[error("no I/O driver: {0}")]
    NoDriver(String),
    /// A thread could not be started.
    #[error("cannot start shard {shard}: {source}")]
    Thread {
        /// The shard whose thread could not be started.
        shard: u16,
        /// The error of the operating system.
        source: std::io::Error,
    },
    /// The configuration is invalid.
    #[error("bad configuration: {0}")]
    Config(String),
    /// A shard ended before `main` did, without a panic of its own.
    #[error("the main task was lost")]
    Lost,
    /// A task of a contained runtime has called [`crate::fatal()`].
    #[error(transparent)]
    Fatal(Fatal),
    /// A task of a contained runtime has panicked, with this message.
    #[error("a shard has panicked: {0}")]
    Panicked(String),
}
