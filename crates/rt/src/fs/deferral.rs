//! Work that gives way to journal commits, such as a search through a topic.
//!
//! A share of the CPU does not protect a commit from such work. The commit waits for the kernel's
//! threads, which need the same CPU as the shard, and for a disk that is busy with large reads.
//! So deferring work pauses while a commit is at the disk, and reads in small pieces. A virtual
//! disk may stall all operations when it is saturated, so these reads are also rationed.
//!
//! Invariants:
//! - All deferring work of a shard shares one credit for pauses. The work pauses for at most
//!   three quarters of the time, and no pause is longer than `CREDIT_MAX`.
//! - While producers are active, deferring reads use a quarter of the disk's time, one at a time.
//! - On a shard without commits, deferring work is not delayed.

use crate::reactor::shard::Shard;
use crate::time::timeout;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

/// Waits until no commit is at the disk, or the credit is used up.
async fn give_way(shard: &Shard) {
    if let Some(credit) = shard.deferral.begin_pause(shard.now_ns()) {
        let _pause = PauseGuard(shard);
        let _quiet_or_late = timeout(credit, shard.deferral.until_quiet()).await;
    }
}

/// Ends a pause, also if the work is dropped during it.
struct PauseGuard<'a>(&'a Shard);

impl Drop for PauseGuard<'_> {
    fn drop(&mut self) {
        self.0.deferral.end_pause(self.0.now_ns());
    }
}

/// Runs `work` so that it gives way to the commits of this shard at each of its awaits. Tasks that
/// `work` starts are not covered; see [`is_deferring`].
pub fn deferring<'a, T: 'a>(mut work: Pin<&'a mut dyn Future<Output = T>>) -> Pin<Box<impl Future<Output = T>>> {
    Box::pin(async move {
        let shard = Shard::current();
        let deferral = &shard.deferral;
        loop {
            let woken_ns = deferral.woken_ns.get().unwrap_or_else(|| shard.now_ns());
            give_way(&shard).await;
            let mut is_polled = false;
            // Polls the work once, and ends when the task is woken.
            let step = poll_fn(|context| {
                if std::mem::replace(&mut is_polled, true) {
                    return Poll::Ready(None);
                }
                let outer = deferral.woken_ns.replace(Some(woken_ns));
                let poll = work.as_mut().poll(context);
                deferral.woken_ns.set(outer);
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
    Shard::with(|shard| shard.deferral.woken_ns.get().is_some())
}

#[cfg(all(test, feature = "sim"))]
mod tests {
    use super::*;
    use crate::fs::deferral_state::{ACTIVE_TIME, CREDIT_MAX, RATIONED_PIECE_BYTES};
    use crate::sim::{DiskFaults, Sim, SimConfig};
    use crate::{DmaBuf, File, IoClass, OpenOptions, TaskClass, now, sleep, spawn};
    use std::path::Path;
    use std::pin::pin;
    use std::time::Duration;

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
        let _operation = shard.deferral.begin_operation(shard.now_ns());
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
    fn tasks_that_pause_together_share_the_credit() {
        run(async || {
            let _commit = spawn(TaskClass::Raft, commit(Duration::from_secs(60)));
            let others = (1..8).map(|number| async move {
                sleep(number * 3 * MILLISECOND).await;
                time_of(steps(10_000)).await
            });
            let _others: Vec<_> = others.map(|work| spawn(TaskClass::Fetch, work)).collect();
            let time = time_of(steps(1000)).await;
            assert!(time < 4200 * MILLISECOND, "{time:?}");
        });
    }

    /// Returns the time of a large read as a multiple of its time at the disk.
    async fn slowdown_of_read() -> f64 {
        const PIECES: usize = 100;
        let options = OpenOptions { create: true, write: true, ..OpenOptions::default() };
        let file = File::open(Path::new("/file"), options).await.expect("opens");
        file.set_len((PIECES * RATIONED_PIECE_BYTES) as u64).await.expect("grows");
        let read = async |bytes| {
            assert_eq!(file.read_at(IoClass::Fetch, 0, DmaBuf::new(bytes)).await.0.expect("reads"), bytes)
        };
        let begun = now();
        for _ in 0..PIECES {
            read(RATIONED_PIECE_BYTES).await;
        }
        let at_disk = begun.elapsed();
        time_of(read(PIECES * RATIONED_PIECE_BYTES)).await.div_duration_f64(at_disk)
    }

    #[test]
    fn reads_use_a_quarter_of_the_disk_however_long_the_commits_are() {
        for duration in [MILLISECOND, Duration::from_secs(60)] {
            run(async move || {
                let _commit = spawn(TaskClass::Raft, commit(duration));
                let slowdown = slowdown_of_read().await;
                assert!((3.5..4.7).contains(&slowdown), "{slowdown} with a commit of {duration:?}");
            });
        }
    }

    #[test]
    fn reads_are_split_only_while_producers_are_active() {
        run(async || {
            let options = OpenOptions { create: true, write: true, ..OpenOptions::default() };
            let file = File::open(Path::new("/file"), options).await.unwrap();
            let content = vec![7; 16 * RATIONED_PIECE_BYTES];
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
