//! The runtime: one thread per core, and the only access to the five effects: time, randomness,
//! disk, network and object stores.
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
//! - [`config`]: the configuration of the runtime.
//! - [`reactor`]: one shard, its main loop and its I/O driver.
//! - [`task`]: tasks, their scheduler and their orderly end.
//! - [`calls`]: everything that passes between shards, or between a shard and another thread.
//! - The five effects: [`time`], [`random`], [`fs`], [`net`] and [`objects`].
//! - [`memory`](mod@memory): permits and buffers.
//! - [`process`]: signals, exit codes, and the resources that the kernel allows.
//! - [`stats`](mod@stats), `limits`: metrics, and log lines about limits.
//! - `sim`: simulated machines; [`marks`]: the places in other crates that a simulation uses.

pub mod calls;
pub mod config;
pub mod fs;
mod limits;
pub mod marks;
pub mod memory;
pub mod net;
pub mod objects;
pub mod process;
pub mod random;
pub mod reactor;
#[cfg(feature = "sim")]
pub mod sim;
pub mod stats;
pub mod task;
pub mod time;

pub use calls::foreign::Foreign;
pub use calls::notice::{Notice, Posted};
pub use calls::outside::{CallRefused, Outside, OutsideCall, start_background_thread, start_thread};
pub use calls::owners::{Share, by_owner};
pub use calls::sharded::{Call, Lane, Overloaded, Sharded};
pub use config::{Backend, Pinning, RuntimeConfig, RuntimeError, Spin};
pub use fs::deferral::{deferring, is_deferring};
pub use fs::file::{File, IoClass, OpenOptions};
pub use fs::rationing::has_rationed_reads;
pub use limits::Limit;
pub use limits::log_limit::{LOG_KEYS_MAX, LOG_WINDOW, LogLimit, log_excerpt};
pub use marks::stuck::stuck_call;
pub use marks::work::unit_of_work;
pub use memory::chunk::Chunk;
pub use memory::dma::DmaBuf;
pub use memory::{DecompressionMemory, Memory, Permit, decompression_memory, memory};
pub use net::{Closer, Conn, ConnRx, ConnTx, Listener, TlsError, TlsInfo, connection_count, resolve};
pub use objects::{ObjectStore, ObjectStoreError};
pub use process::cpus::{active_shards, cpu_time, set_active_shards, usable_cpus};
pub use process::fatal::{Fatal, fatal};
pub use process::signal::{Signal, catch_shutdown_signals, interrupt_signal, shutdown_signal};
pub use process::supervisor::{ServiceStatus, notify_supervisor};
pub use random::{random_below, random_u64, random_u128, secret_bytes};
pub use reactor::backend::{BackendReport, Rung, backend};
pub use reactor::executor::{run, run_contained};
pub use reactor::pinning::{PinState, pin_state};
pub use reactor::shard::{shard_count, this_shard};
pub use stats::{Histogram, ShardStats, stats};
pub use task::blocking::{run_blocking, run_in_background};
pub use task::boxed::{BorrowingFuture, LocalBoxFuture};
pub use task::class::TaskClass;
pub use task::gate::{Closed, Gate, Pass, StopRequest};
pub use task::{Task, need_preempt, spawn, spawn_now, yield_if_needed, yield_now};
pub use time::timers::LAZY_DELAY_MAX;
pub use time::{
    Elapsed, Instant, Sleep, now, sleep, sleep_coarse, sleep_lazily, timeout, timeout_at, timeout_lazily, unix_ms,
};
