//! Work that gives way to the commits of producers, such as a search through a topic.
//!
//! A share of the CPU does not protect a commit from such work. The commit waits for the kernel's
//! threads, which need the same CPU as the shard, and for a disk that is busy with large reads.
//! So deferring work pauses while a commit is at the disk, and reads in small pieces.
//!
//! Invariants:
//! - All deferring work of a shard shares one credit for pauses. A task that is alone pauses for
//!   at most three quarters of the time, and no pause is longer than [`CREDIT_MAX`].
//! - On a shard without commits, deferring work is not delayed.

use crate::reactor::shard::Shard;
use crate::time::{Instant, now, timeout};
use ailurus_base::sync::{Notify, Semaphore, Units};
use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

/// Maximum size of a deferring read while producers are active, in bytes.
pub(crate) const DEFERRED_PIECE_BYTES: usize = 128 << 10;
/// Time after an operation of a commit during which producers count as active.
const ACTIVE_TIME: Duration = Duration::from_secs(1);
/// The longest pause.
const CREDIT_MAX: Duration = Duration::from_millis(20);
/// Time for which work may pause per unit of time without a pause.
const PAUSE_PER_RUN: u32 = 3;

/// The commits of a shard, as far as deferring work needs to know them.
pub(crate) struct Deferral {
    /// Whether the code that is running is deferring work.
    is_polling: Cell<bool>,
    /// Number of operations of commits at the disk.
    operations: Cell<u32>,
    /// The beginning of the latest of these operations.
    latest: Cell<Option<Instant>>,
    quiet: Notify,
    /// The time for which work could still pause at `accounted`.
    credit: Cell<Duration>,
    accounted: Cell<Instant>,
    /// Held during a deferring read.
    read: Rc<Semaphore>,
}

impl Deferral {
    pub(crate) fn new() -> Self {
        let (is_polling, operations, latest, quiet, credit) = Default::default();
        let (accounted, read) = (Cell::new(Instant::from_nanos(0)), Semaphore::new(1));
        Deferral { is_polling, operations, latest, quiet, credit, accounted, read }
    }

    /// Counts an operation of a commit until the result is dropped.
    pub(crate) fn begin_operation(&self, begun: Instant) -> CommitOperation<'_> {
        self.operations.update(|count| count + 1);
        self.latest.set(Some(begun));
        CommitOperation(self)
    }

    /// Returns whether the running code must read in small pieces.
    pub(crate) fn limits_reads(&self) -> bool {
        self.is_polling.get() && self.latest.get().is_some_and(|latest| latest.elapsed() < ACTIVE_TIME)
    }

    /// Waits until no other deferring read is at the disk.
    pub(crate) fn read_turn(&self) -> impl Future<Output = Units> + use<> {
        self.read.acquire(1)
    }

    /// Waits until no commit is at the disk, or the credit is used up.
    async fn give_way(&self) {
        if self.operations.get() == 0 {
            return;
        }
        self.credit.set((self.credit.get() + self.account() * PAUSE_PER_RUN).min(CREDIT_MAX));
        let quiet = self.quiet.until(|| (self.operations.get() == 0).then_some(()));
        // The work continues in both cases.
        let _quiet_or_late = timeout(self.credit.get(), quiet).await;
        self.credit.set(self.credit.get().saturating_sub(self.account()));
    }

    /// Returns the time since the previous call. Tasks that pause together are thus charged once.
    fn account(&self) -> Duration {
        let now = now();
        now - self.accounted.replace(now)
    }
}

/// An operation of a commit that is at the disk.
pub(crate) struct CommitOperation<'a>(&'a Deferral);

impl Drop for CommitOperation<'_> {
    fn drop(&mut self) {
        self.0.operations.update(|count| count - 1);
        if self.0.operations.get() == 0 {
            self.0.quiet.notify_all();
        }
    }
}

/// Runs `work` so that it gives way to the commits of this shard at each of its awaits. Tasks that
/// `work` starts are not covered; see [`is_deferring`].
pub fn deferring<'a, T: 'a>(mut work: Pin<&'a mut dyn Future<Output = T>>) -> Pin<Box<impl Future<Output = T>>> {
    Box::pin(async move {
        let shard = Shard::current();
        let deferral = &shard.deferral;
        loop {
            deferral.give_way().await;
            let mut is_polled = false;
            // Polls the work once, and ends when the task is woken.
            let step = poll_fn(|context| {
                if std::mem::replace(&mut is_polled, true) {
                    return Poll::Ready(None);
                }
                let outer = deferral.is_polling.replace(true);
                let poll = work.as_mut().poll(context);
                deferral.is_polling.set(outer);
                poll.map(Some)
            });
            if let Some(output) = step.await {
                return output;
            }
        }
    })
}

/// Returns whether the caller runs within [`deferring`]. Code that starts a task or calls another
/// shard for such work uses [`deferring`] there too.
pub fn is_deferring() -> bool {
    Shard::with(|shard| shard.deferral.is_polling.get())
}

#[cfg(all(test, feature = "sim"))]
mod tests {
    use super::*;
    use crate::sim::{DiskFaults, Sim, SimConfig};
    use crate::{DmaBuf, File, IoClass, OpenOptions, TaskClass, sleep, spawn};
    use std::path::Path;
    use std::pin::pin;

    const MILLISECOND: Duration = Duration::from_millis(1);

    fn run<F: Future<Output = ()> + 'static>(test: impl FnOnce() -> F + 'static) {
        let disk = DiskFaults { latency: MILLISECOND, ..DiskFaults::default() };
        Sim::new(1, SimConfig { shards: 1, disk, ..SimConfig::default() }).run(test).finished();
    }

    /// Returns the simulated time that `work` takes as deferring work.
    async fn time_of(work: impl Future<Output = ()>) -> Duration {
        let begun = now();
        deferring(pin!(work)).await;
        begun.elapsed()
    }

    async fn steps(count: u32) {
        for _ in 0..count {
            assert!(is_deferring());
            sleep(MILLISECOND).await;
        }
    }

    async fn commit(duration: Duration) {
        let shard = Shard::current();
        let _operation = shard.deferral.begin_operation(now());
        sleep(duration).await;
        assert!(!is_deferring());
    }

    #[test]
    fn work_pauses_until_the_commit_ends() {
        run(async || {
            sleep(CREDIT_MAX).await;
            assert!(time_of(steps(2)).await < 3 * MILLISECOND);
            let _commit = spawn(TaskClass::Raft, commit(10 * MILLISECOND));
            let time = time_of(steps(2)).await;
            assert!(time >= 10 * MILLISECOND && time < 13 * MILLISECOND, "{time:?}");
        });
    }

    #[test]
    fn endless_commits_leave_a_quarter_of_the_time() {
        run(async || {
            let _commit = spawn(TaskClass::Raft, commit(Duration::from_secs(60)));
            let time = time_of(steps(1000)).await;
            assert!(time > 3900 * MILLISECOND && time < 4200 * MILLISECOND, "{time:?}");
        });
    }

    #[test]
    fn reads_are_split_only_while_producers_are_active() {
        run(async || {
            let options = OpenOptions { create: true, write: true, ..OpenOptions::default() };
            let file = File::open(Path::new("/file"), options).await.unwrap();
            let content = vec![7; 16 * DEFERRED_PIECE_BYTES];
            file.write_at(IoClass::Produce, 0, DmaBuf::from_slice(&content)).await.0.unwrap();
            let read = async || {
                let (result, buf) = file.read_at(IoClass::Fetch, 0, DmaBuf::new(content.len())).await;
                assert!(result.is_ok() && buf[..] == content[..]);
            };
            assert!(time_of(read()).await >= 8 * MILLISECOND, "16 operations");
            sleep(ACTIVE_TIME).await;
            assert!(time_of(read()).await < 2 * MILLISECOND, "one operation");
        });
    }
}
