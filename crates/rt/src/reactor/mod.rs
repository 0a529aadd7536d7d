//! The reactor: the thread of a shard, which runs tasks and completes their I/O.
//!
//! Reading order:
//! - `shard`: the state of one shard; `executor`: its main loop, and the start and end of all.
//! - [`backend`]: the choice between io_uring and epoll; `driver`: one I/O operation.
//! - `spin`: when a shard polls before it sleeps; `pinning`, `thread`: on which CPU it runs.
//! - `stall`, `watchdog`: tasks that ran, or are still running, for too long.

pub mod backend;
pub(crate) mod driver;
pub(crate) mod executor;
pub(crate) mod pinning;
pub(crate) mod shard;
pub(crate) mod spin;
pub(crate) mod stall;
pub(crate) mod thread;
pub(crate) mod watchdog;
