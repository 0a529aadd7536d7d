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

/// A task that was running at a check.
#[derive(Clone, Copy)]
struct RunningTask {
    /// The start time, which identifies the task.
    since_us: u32,
    /// The time for which the task had run.
    ran_us: u32,
    /// CPU time of the shard's thread.
    cpu_ns: Option<u64>,
}

/// A task that runs for too long, with the CPU time that it used between two checks.
#[derive(Debug, PartialEq)]
enum Overrun {
    Waits { cpu_ms: u64 },
    Blocks { cpu_ms: Option<u64> },
}

/// What the watchdog remembers of a shard.
#[derive(Clone, Default)]
struct Seen {
    /// Start time of the last reported task.
    reported_us: u32,
    /// The task that was running at the last check.
    last: Option<RunningTask>,
}

impl Seen {
    /// Returns an overrun once for each task that runs for too long.
    ///
    /// The last check must have seen the same task. A task that is old when it is first seen was
    /// stopped together with this thread, as by `SIGSTOP` or a pause of the virtual machine.
    fn judge(&mut self, task: RunningTask) -> Option<Overrun> {
        let before = self.last.replace(task).filter(|before| before.since_us == task.since_us)?;
        // If a task has just begun, its start time may be later than this thread's reading of the
        // clock. The difference then wraps around to a very large value.
        let is_long = (PERIOD.as_micros() as u32..u32::MAX / 2).contains(&task.ran_us);
        if !is_long || task.since_us == self.reported_us {
            return None;
        }
        self.reported_us = task.since_us;
        match before.cpu_ns.zip(task.cpu_ns).map(|(before, now)| now.saturating_sub(before) / 1_000_000) {
            Some(cpu_ms) if u128::from(cpu_ms) < PERIOD.as_millis() / 2 => Some(Overrun::Waits { cpu_ms }),
            cpu_ms => Some(Overrun::Blocks { cpu_ms }),
        }
    }
}

/// Logs the task of a shard if it runs for too long. Both clocks are read only while a task runs.
fn look(inbox: &Inbox, seen: &mut Seen) {
    let since_us = inbox.running_since_us.load(Ordering::Relaxed);
    if since_us == 0 {
        seen.last = None;
        return;
    }
    let ran_us = ((monotonic_ns() / 1000) as u32).wrapping_sub(since_us);
    let cpu_ns = cpu_ns_of(inbox.thread.load(Ordering::Relaxed));
    let (shard, ms) = (inbox.id.0, ran_us / 1000);
    match seen.judge(RunningTask { since_us, ran_us, cpu_ns }) {
        Some(Overrun::Waits { cpu_ms }) => {
            tracing::warn!(shard, ms, cpu_ms, "the system does not run the shard, or a task waits in a system call");
        }
        Some(Overrun::Blocks { cpu_ms }) => tracing::error!(shard, ms, cpu_ms, "a task blocks the shard"),
        None => {}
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

#[cfg(test)]
mod tests {
    use super::*;

    fn task(since_ms: u32, ran_ms: u32, cpu_ms: u64) -> RunningTask {
        RunningTask { since_us: since_ms * 1000, ran_us: ran_ms * 1000, cpu_ns: Some(cpu_ms * 1_000_000) }
    }

    #[test]
    fn a_task_that_computes_is_reported_once() {
        let mut seen = Seen::default();
        assert_eq!(seen.judge(task(10, 300, 400)), None);
        assert_eq!(seen.judge(task(10, 1300, 1390)), Some(Overrun::Blocks { cpu_ms: Some(990) }));
        assert_eq!(seen.judge(task(10, 2300, 2390)), None);
    }

    #[test]
    fn a_task_that_gets_no_cpu_time_waits() {
        let mut seen = Seen::default();
        assert_eq!(seen.judge(task(10, 300, 400)), None);
        assert_eq!(seen.judge(task(10, 1300, 402)), Some(Overrun::Waits { cpu_ms: 2 }));
    }

    #[test]
    fn a_task_is_reported_without_the_cpu_time_of_the_kernel() {
        let mut seen = Seen::default();
        assert_eq!(seen.judge(RunningTask { cpu_ns: None, ..task(10, 300, 0) }), None);
        let found = seen.judge(RunningTask { cpu_ns: None, ..task(10, 1300, 0) });
        assert_eq!(found, Some(Overrun::Blocks { cpu_ms: None }));
    }

    #[test]
    fn a_pause_of_the_process_is_not_blamed_on_a_task() {
        assert_eq!(Seen::default().judge(task(10, 8000, 400)), None);

        // Other tasks have used the CPU time between the last check and the pause.
        let mut busy = Seen::default();
        assert_eq!(busy.judge(task(10, 0, 400)), None);
        assert_eq!(busy.judge(task(910, 8000, 1300)), None);
        // A task that keeps computing after the pause is still found.
        assert_eq!(busy.judge(task(910, 9000, 2300)), Some(Overrun::Blocks { cpu_ms: Some(1000) }));
    }
}
