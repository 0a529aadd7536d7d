//! Distinguishes tasks that compute for too long from threads that the kernel did not run.
//!
//! The monotonic clock shows how long a task took, but on a loaded machine most of that may be time
//! that the scheduler gave to other threads. The thread's CPU clock shows the difference. Reading
//! this clock is a system call, so it is not read for every task. The shard reads it at most once
//! per [`MARK_PERIOD_NS`], and again when a task has already taken too long. The CPU time of that
//! task is then known to within one period.

use crate::time::kernel::thread_cpu_ns;
use std::cell::Cell;

/// Maximum age of the last reading of the CPU clock when a turn begins. An error of this size is
/// small compared with a stall.
const MARK_PERIOD_NS: u64 = 5_000_000;

/// The last reading of the CPU clock of a shard's thread.
#[derive(Default)]
pub(crate) struct CpuMark {
    read_at_ns: Cell<u64>,
    cpu_ns: Cell<u64>,
}

impl CpuMark {
    /// Reads the CPU clock if the last reading is too old. Called once per turn, with the monotonic
    /// time.
    pub(crate) fn refresh(&self, now_ns: u64) {
        if now_ns - self.read_at_ns.get() >= MARK_PERIOD_NS {
            self.read(now_ns);
        }
    }

    /// Reads the CPU clock. Returns the CPU time since the reading before this one.
    pub(crate) fn read(&self, now_ns: u64) -> u64 {
        let cpu_ns = thread_cpu_ns();
        self.read_at_ns.set(now_ns);
        cpu_ns - self.cpu_ns.replace(cpu_ns)
    }
}
