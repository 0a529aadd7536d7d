//! Starts threads on chosen CPUs.

use crate::process::containment::Containment;
use rustix::thread::CpuSet;
use std::io;
use std::thread::JoinHandle;

/// Added to the nice value of threads for background work. Linux keeps that value for each thread.
pub(crate) const BACKGROUND_NICENESS: i32 = 5;

/// Starts a thread that may run on `cpus`. If `cpus` is `None`, the thread may run on the same CPUs
/// as the calling thread. It belongs to the same contained runtime, if there is one.
pub(crate) fn start_thread_on<T: Send + 'static>(
    cpus: Option<CpuSet>,
    name: &str,
    f: impl FnOnce() -> T + Send + 'static,
) -> io::Result<JoinHandle<T>> {
    let containment = Containment::current();
    let body = move || {
        if let Some(cpus) = cpus {
            // If this fails, the thread shares a CPU with a shard. That is slower, but still
            // correct.
            _ = rustix::thread::sched_setaffinity(None, &cpus);
        }
        Containment::enter(containment, f)
    };
    #[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
    std::thread::Builder::new().name(name.to_owned()).spawn(body)
}
