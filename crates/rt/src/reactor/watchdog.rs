//! The watchdog thread, which finds shards that are blocked by a task.
//!
//! A task that never yields cannot be reported by its own shard. The shard itself counts tasks that
//! ended too late ([`crate::ShardStats::stalls`]). Once per second, this thread checks for tasks
//! that have not ended at all. It also takes the samples for `pinning`.

use crate::calls::hub::{Hub, Inbox};
use crate::reactor::pinning::Pinner;
use crate::reactor::thread::start_thread_on;
use crate::time::kernel::monotonic_ns;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

/// The interval between checks, and the run time after which a task is reported.
const PERIOD: Duration = Duration::from_secs(1);

/// The watchdog thread. Dropping this value ends the thread.
pub(crate) struct Watchdog {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Watchdog {
    pub(crate) fn start(hub: Arc<Hub>, mut pinner: Option<Pinner>) -> std::io::Result<Watchdog> {
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = stop.clone();
        let thread = start_thread_on(None, "watchdog", move || {
            let mut seen = vec![Seen::default(); hub.inboxes.len()];
            while !stopped.load(Ordering::Acquire) {
                #[allow(clippy::disallowed_methods, reason = "this thread is no shard")]
                std::thread::park_timeout(PERIOD);
                for (inbox, seen) in hub.inboxes.iter().zip(&mut seen) {
                    look(inbox, seen);
                }
                if let Some(pinner) = &mut pinner {
                    pinner.sample(&hub);
                }
            }
        })?;
        Ok(Watchdog { stop, thread: Some(thread) })
    }
}

/// The state of a shard at the watchdog's last check.
#[derive(Clone, Default)]
struct Seen {
    /// Start time of the last reported task.
    reported_us: u32,
    /// CPU time of the shard's thread, if a task was running.
    cpu_ns: Option<u64>,
}

/// Reports each task that runs for too long once, with the CPU time that its thread used since the
/// last check. Both clocks are read only while a task runs.
fn look(inbox: &Inbox, seen: &mut Seen) {
    let since_us = inbox.running_since_us.load(Ordering::Relaxed);
    if since_us == 0 {
        seen.cpu_ns = None;
        return;
    }
    let ran_us = ((monotonic_ns() / 1000) as u32).wrapping_sub(since_us);
    let cpu_ns = cpu_ns_of(inbox.thread.load(Ordering::Relaxed));
    let before = std::mem::replace(&mut seen.cpu_ns, cpu_ns);
    // If a task has just begun, its start time may be later than this thread's reading of the
    // clock. The difference then wraps around to a very large value.
    if since_us != seen.reported_us && (PERIOD.as_micros() as u32..u32::MAX / 2).contains(&ran_us) {
        seen.reported_us = since_us;
        let (shard, ms) = (inbox.id.0, ran_us / 1000);
        let cpu_ms = before.zip(cpu_ns).map(|(before, now)| now.saturating_sub(before) / 1_000_000);
        if cpu_ms.is_some_and(|cpu_ms| u128::from(cpu_ms) < PERIOD.as_millis() / 2) {
            tracing::warn!(shard, ms, cpu_ms, "the system does not run the shard, or a task waits in a system call");
        } else {
            tracing::error!(shard, ms, cpu_ms, "a task blocks the shard");
        }
    }
}

/// Returns the CPU time that a thread of this process has used, or `None` if the kernel does not
/// provide it.
fn cpu_ns_of(thread: i32) -> Option<u64> {
    #[allow(clippy::disallowed_methods, reason = "a counter of the kernel, read on a thread that is no shard")]
    let text = std::fs::read_to_string(format!("/proc/self/task/{thread}/schedstat")).ok()?;
    text.split_whitespace().next()?.parse().ok()
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            // The result of the thread is not needed, even if it panicked.
            _ = thread.join();
        }
    }
}
