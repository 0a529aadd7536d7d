//! The limits and the pace of the removed files that are [freed in steps](super::reclaim).

use crate::fs::deferral_state::ACTIVE_TIME;
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// The waiting files take at most the free space divided by this number.
const SPACE_SHARE: u64 = 4;
/// Their maximum size on any disk. A stop frees them at once, and must not take long.
const BYTES_MAX: u64 = 32 << 30;
/// They take at most the limit of descriptors divided by this number.
const DESCRIPTORS_SHARE: u64 = 32;
/// The maximum number of waiting files, whatever that limit is.
const FILES_MAX: u64 = 4096;
/// Time of rest per unit of time that a step has taken, if few files wait.
const REST_PER_WORK: u32 = 3;
/// A step counts as at least this long, because some file systems discard in the background.
const STEP_TIME_MIN: Duration = Duration::from_millis(1);
/// The longest rest, after a step that has met a stalled disk.
const REST_MAX: Duration = Duration::from_secs(1);
/// The time of the latest commit is this exact, so that shards seldom write to shared memory.
const COMMIT_PRECISION_NS: u64 = 100_000_000;

/// The removed files of all shards that still have blocks.
#[derive(Default)]
pub(crate) struct ReclaimBacklog {
    pub(super) files: AtomicU64,
    pub(super) bytes: AtomicU64,
    /// The number of shards that are shortening a file.
    pub(super) shards: AtomicU32,
    /// The time of the latest commit of any shard; 0 before the first.
    commit_ns: AtomicU64,
}

impl ReclaimBacklog {
    /// Records an operation of a commit.
    pub(crate) fn on_commit(&self, now_ns: u64) {
        if now_ns > self.commit_ns.load(Relaxed) + COMMIT_PRECISION_NS {
            self.commit_ns.store(now_ns, Relaxed);
        }
    }

    /// Returns the used part of the tighter limit, or `None` if the limit is exceeded or unknown.
    pub(super) fn fill(&self, fd: &OwnedFd) -> Option<f64> {
        let about = rustix::fs::fstatvfs(fd).ok()?;
        let bytes_max = (about.f_bavail.saturating_mul(about.f_frsize) / SPACE_SHARE).min(BYTES_MAX);
        let descriptors = rustix::process::getrlimit(rustix::process::Resource::Nofile).current.unwrap_or(u64::MAX);
        let files_max = (descriptors / DESCRIPTORS_SHARE).min(FILES_MAX);
        let (bytes, files) = (self.bytes.load(Relaxed), self.files.load(Relaxed));
        // A descriptor gets the lowest free number, so a high one shows that they are scarce.
        (bytes < bytes_max && files < files_max && (fd.as_raw_fd() as u64) < descriptors / 2)
            .then(|| (bytes as f64 / bytes_max as f64).max(files as f64 / files_max as f64))
    }

    /// Returns the rest after a step that `took` this long. It shrinks as the backlog fills, so the
    /// steps keep up with any rate of removals.
    pub(super) fn rest(&self, now_ns: u64, took: Duration, fill: f64) -> Duration {
        if Duration::from_nanos(now_ns.saturating_sub(self.commit_ns.load(Relaxed))) >= ACTIVE_TIME {
            return Duration::ZERO;
        }
        (took.max(STEP_TIME_MIN) * REST_PER_WORK * self.shards.load(Relaxed)).min(REST_MAX).mul_f64(1.0 - fill)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rests_end_without_producers_and_shrink_with_the_backlog() {
        let (backlog, took, now_ns) = (ReclaimBacklog::default(), Duration::from_millis(4), 5_000_000_000);
        backlog.shards.store(2, Relaxed);
        assert_eq!(backlog.rest(now_ns, took, 0.0), Duration::ZERO);
        backlog.on_commit(now_ns);
        assert_eq!([0.0, 0.5].map(|fill| backlog.rest(now_ns, took, fill)), [6 * took, 3 * took]);
    }
}
