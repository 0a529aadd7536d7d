//! The runtime: one thread per core, and the only access to the four effects: time, randomness,
//! disk and network.
//!
//! A *shard* is one thread with its own executor, its own I/O driver, its own share of the memory
//! and its own connections. Shards share no mutable state. They call each other through bounded
//! queues ([`Sharded::on`]). The exception is a [`Notice`].
//!
//! This crate does not depend on Kafka, on logs or on any protocol. It has no thread pool for the
//! data path. [`run_blocking`] is meant for rare blocking work; reads and writes of files use the
//! same pool only if the kernel does not provide io_uring.
//!
//! Invariants:
//! - A value that is created on a shard is polled, used and dropped on that shard. Values that are
//!   passed to another shard are `Send` and are moved.
//! - Calls from one shard to another start in the order in which they were made, per lane. Answers
//!   are never refused.
//! - An I/O operation owns its buffer until the kernel has finished with it, even if the
//!   operation's future is dropped.
//! - Nothing in this crate blocks a shard. Blocking work runs on the small thread pool of
//!   [`run_blocking`].
//! - With the feature `sim`, the same program runs on a simulated machine ([`sim::Sim`]): one
//!   thread, a virtual clock, randomness from a seed, and a disk that loses unflushed data in a
//!   crash.
//!
//! Modules, in reading order:
//! - [`config`]: the configuration of the runtime; [`backend`]: the selection of the I/O backend.
//! - `hub`, `ring`, `lane`, `crossing`: state shared between shards, the queues between shards, the
//!   kinds of calls, and calls with their credits.
//! - `shard`, `task_class`, `task`, `executor`, `stall`, `watchdog`: the state of one shard, its
//!   scheduler, its tasks, its main loop, the report of tasks that ran for too long, and the
//!   detection of tasks that are still running for too long.
//! - `spin`, `pinning`: when a shard polls before it sleeps, and when it is pinned to a CPU.
//! - [`sharded`]: services with one instance per shard; [`owners`]: one call to each shard that
//!   owns some items of a request; [`foreign`]: values that are dropped on the shard that created
//!   them; `notice`: values that another shard reads without a call; [`outside`], `thread`: threads
//!   that are not shards.
//! - [`time`], [`random`], [`gate`], [`memory`], [`signal`], `supervisor`: clocks and timers,
//!   random numbers, orderly shutdown of tasks, memory permits, shutdown signals, and messages to
//!   the service manager.
//! - [`dma`], `chunk`, `parts`, [`file`], [`fs`], `disk_queue`, `space`, `blocking`: I/O buffers,
//!   shared buffers, lists of buffers, files, directories, the queue for disk access, the limit of
//!   disk space, and the thread pool.
//! - [`cgroup`]: the memory and the CPUs that the kernel allows.
//! - [`allocator`]: the return of free heap memory to the operating system.
//! - [`net`]: listeners and connections, with or without TLS.
//! - [`stats`], `log_limit`, `failure`, [`fatal`]: metrics, a limit for repeated log lines, and
//!   errors that end the process; `containment`: runtimes whose failures must not end it.
//! - `sim`: simulated machines; [`rare`]: marks for paths that simulated runs must reach;
//!   [`planted`]: bugs that simulated runs must find; [`stuck_call`]: calls that arrive late.

pub mod allocator;
pub mod backend;
mod blocking;
pub mod cgroup;
mod chunk;
pub mod config;
mod containment;
pub mod cpus;
mod crossing;
mod disk_queue;
pub mod dma;
mod driver;
mod executor;
mod failure;
pub mod fatal;
pub mod file;
pub mod foreign;
pub mod fs;
pub mod gate;
mod hub;
mod lane;
mod limits;
mod log_limit;
pub mod memory;
pub mod net;
mod notice;
pub mod outside;
pub mod owners;
mod parts;
mod pinning;
pub mod planted;
pub mod random;
pub mod rare;
mod ring;
mod shard;
pub mod sharded;
pub mod signal;
#[cfg(feature = "sim")]
pub mod sim;
mod space;
mod spin;
mod stall;
pub mod stats;
mod stuck;
mod supervisor;
mod task;
mod task_class;
mod thread;
pub mod time;
mod watchdog;

pub use backend::{BackendReport, Rung, backend};
pub use blocking::run_blocking;
pub use chunk::Chunk;
pub use config::{Backend, Config, Error, Pinning, Spin};
pub use cpus::{active_shards, cpu_time, set_active_shards, usable_cpus};
pub use dma::DmaBuf;
pub use executor::{run, run_contained};
pub use fatal::{Fatal, fatal};
pub use file::{File, IoClass, OpenOptions};
pub use foreign::Foreign;
pub use gate::{Abort, Closed, Gate, Pass};
pub use limits::Limit;
pub use log_limit::{LOG_KEYS_MAX, LOG_WINDOW, LogLimit, log_excerpt};
pub use memory::{DecompressionMemory, Memory, Permit, decompression_memory, memory};
pub use net::{Closer, Conn, ConnRx, ConnTx, Listener, TlsError, TlsInfo, connection_count, resolve};
pub use notice::{Notice, Posted};
pub use outside::{LocalBoxFuture, Outside, OutsideCall, Refused, start_thread};
pub use owners::{Share, by_owner};
pub use pinning::{PinState, pin_state};
pub use random::{random_below, random_u64, random_u128, secret_bytes};
pub use shard::{shard_count, this_shard};
pub use sharded::{Call, Lane, Overloaded, Sharded};
pub use signal::{Signal, catch_shutdown_signals, interrupt_signal, shutdown_signal};
pub use stats::{Histogram, ShardStats, stats};
pub use stuck::stuck_call;
pub use supervisor::{Service, notify_supervisor};
pub use task::{Task, need_preempt, spawn, spawn_now, yield_if_needed, yield_now};
pub use task_class::TaskClass;
pub use time::{Elapsed, Instant, Sleep, now, sleep, sleep_coarse, timeout, unix_ms};
