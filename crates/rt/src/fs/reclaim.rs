//! Frees the blocks of large removed files in steps.
//!
//! A file system that is mounted with `discard` passes freed blocks to the disk, which may stall
//! all flushes for a millisecond per MiB. So a large file loses its name at once, but stays open
//! and is shortened step by step, with rests while producers are active.
//!
//! Invariants:
//! - A file is shortened only if it has no name and no other descriptor, in any process. So readers
//!   and hard links keep their bytes.
//! - The waiting files take a limited share of the free space and of the descriptors. A file beyond
//!   these limits is freed at once.
//! - Nothing needs recovery: the kernel frees the files when the process ends.

use crate::calls::hub::Hub;
use crate::fs::{FileSystem, Medium};
use crate::reactor::shard::Shard;
use crate::task::blocking::run_blocking;
use crate::task::class::TaskClass;
use rustix::fs::{Mode, OFlags};
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The bytes that one step frees. Smaller files are freed at once.
const STEP_BYTES: u64 = 4 << 20;
/// The time for which others may close a file before it is left to them.
const CLOSE_WAIT: Duration = Duration::from_millis(100);
/// The command of fcntl(2) that chooses the signal for a broken lease. `libc` lacks it.
const F_SETSIG: libc::c_int = 10;

/// A file that is kept open beyond its removal. Dropping it frees its remaining blocks.
pub(super) struct DoomedFile {
    hub: Arc<Hub>,
    fd: OwnedFd,
    /// The bytes that are not freed yet. They count towards the backlog.
    bytes: u64,
}

impl DoomedFile {
    /// Opens the files at and below `path` that are to be freed in steps. The caller removes them
    /// next. A file that cannot be opened is freed by its removal. Blocks.
    #[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
    pub(super) fn below(hub: &Arc<Hub>, path: &Path) -> Vec<DoomedFile> {
        match std::fs::symlink_metadata(path) {
            Ok(about) if about.is_dir() => {
                let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
                entries.flat_map(|entry| DoomedFile::below(hub, &entry.path())).collect()
            }
            Ok(about) if about.is_file() && about.len() > STEP_BYTES && is_in_place(path) => {
                let file = DoomedFile::open(hub, path, about.len());
                file.filter(|file| hub.reclaim.fill(&file.fd).is_some()).into_iter().collect()
            }
            _ => Vec::new(),
        }
    }

    fn open(hub: &Arc<Hub>, path: &Path, bytes: u64) -> Option<DoomedFile> {
        let flags = OFlags::WRONLY | OFlags::CLOEXEC | OFlags::NOFOLLOW | OFlags::NONBLOCK;
        let fd = rustix::fs::open(path, flags, Mode::empty()).ok()?;
        hub.reclaim.files.fetch_add(1, Relaxed);
        hub.reclaim.bytes.fetch_add(bytes, Relaxed);
        Some(DoomedFile { hub: hub.clone(), fd, bytes })
    }

    /// Returns whether nothing else can reach the file. That cannot change any more.
    fn is_unreachable(&self) -> bool {
        let fcntl = |command, argument: libc::c_int| {
            // SAFETY: the descriptor is open, and these commands take an integer and no memory.
            #[allow(unsafe_code, reason = "see SAFETY")]
            let result = unsafe { libc::fcntl(self.fd.as_raw_fd(), command, argument) };
            result == 0
        };
        // The kernel grants a write lease only for the sole descriptor of a file. An opening in
        // /proc would break the lease with SIGIO, which ends a process, whereas SIGURG is ignored.
        rustix::fs::fstat(&self.fd).is_ok_and(|about| about.st_nlink == 0)
            && fcntl(F_SETSIG, libc::SIGURG)
            && fcntl(libc::F_SETLEASE, libc::F_WRLCK)
            && fcntl(libc::F_SETLEASE, libc::F_UNLCK)
    }

    /// Frees the last blocks of an unreachable file, and returns it with the fill of the backlog.
    /// Frees all blocks if few are left, the backlog is full, or the step fails.
    fn shorten(mut self) -> Option<(DoomedFile, f64)> {
        let left = self.bytes.checked_sub(STEP_BYTES).filter(|left| *left > 0)?;
        let fill = self.hub.reclaim.fill(&self.fd)?;
        rustix::fs::ftruncate(&self.fd, left).ok()?;
        self.hub.reclaim.bytes.fetch_sub(STEP_BYTES, Relaxed);
        self.bytes = left;
        Some((self, fill))
    }
}

impl Drop for DoomedFile {
    fn drop(&mut self) {
        self.hub.reclaim.files.fetch_sub(1, Relaxed);
        self.hub.reclaim.bytes.fetch_sub(self.bytes, Relaxed);
    }
}

/// Returns whether the file system of `path` overwrites blocks in place. The others free blocks in
/// the background, or have readers that this machine does not know.
fn is_in_place(path: &Path) -> bool {
    rustix::fs::statfs(path).is_ok_and(|about| FileSystem::new(about.f_type as u32, "").medium() == Medium::Disk)
}

/// Frees the removed `files` in the background, one file of the shard at a time.
pub(super) fn free_in_steps(files: Vec<DoomedFile>) {
    for file in files {
        crate::task::spawn(TaskClass::Compaction, free(file)).detach();
    }
}

/// Frees a file, and returns the number of steps before the last one.
async fn free(mut file: DoomedFile) -> u64 {
    let mut is_unreachable = false;
    for wait in [Duration::ZERO, CLOSE_WAIT] {
        if !is_unreachable {
            crate::sleep(wait).await;
            (is_unreachable, file) = run_blocking(move || (file.is_unreachable(), file)).await;
        }
    }
    if !is_unreachable {
        run_blocking(move || drop(file)).await;
        return 0;
    }
    let shard = Shard::current();
    let (_turn, backlog) = (shard.reclaim_turn.acquire(1).await, &shard.hub.reclaim);
    backlog.shards.fetch_add(1, Relaxed);
    let (mut next, mut steps) = (Some(file), 0);
    while let Some(file) = next {
        let begun = crate::now();
        let shortened = run_blocking(move || file.shorten()).await;
        let fill = shortened.as_ref().map_or(0.0, |(_, fill)| *fill);
        next = shortened.map(|(file, _)| file);
        steps += u64::from(next.is_some());
        crate::sleep(backlog.rest(shard.now_ns(), begun.elapsed(), fill)).await;
    }
    backlog.shards.fetch_sub(1, Relaxed);
    steps
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the tests prepare and examine real files")]
mod tests {
    use super::*;
    use std::io::Read;
    use std::path::PathBuf;

    const BYTES: u64 = 3 * STEP_BYTES + 1;

    /// Removes and frees a file after `prepare`. Returns the steps and the result of `prepare`.
    fn remove<T: Send + 'static>(name: &str, prepare: fn(&Path) -> T) -> (u64, T) {
        let path = std::env::temp_dir().join(format!("ailurus-reclaim-{}-{name}", std::process::id()));
        std::fs::write(&path, vec![7; BYTES as usize]).unwrap();
        let prepared = prepare(&path);
        let steps = crate::run(crate::RuntimeConfig { shards: 1, ..Default::default() }, async move || {
            let hub = Shard::with(|shard| shard.hub.clone());
            let file = DoomedFile::open(&hub, &path, BYTES).unwrap();
            std::fs::remove_file(&path).unwrap();
            let steps = free(file).await;
            assert_eq!((hub.reclaim.files.load(Relaxed), hub.reclaim.bytes.load(Relaxed)), (0, 0));
            steps
        });
        (steps.unwrap(), prepared)
    }

    #[test]
    fn a_large_file_is_freed_in_steps() {
        assert_eq!(remove("alone", |_| ()).0, 3);
    }

    #[test]
    fn a_reader_keeps_the_bytes_of_a_removed_file() {
        let (steps, mut reader) = remove("read", |path| std::fs::File::open(path).unwrap());
        assert_eq!((steps, reader.read_to_end(&mut Vec::new()).unwrap() as u64), (0, BYTES));
    }

    #[test]
    fn a_hard_link_keeps_the_bytes_of_a_removed_file() {
        let link = |path: &Path| -> PathBuf {
            std::fs::hard_link(path, path.with_extension("link")).unwrap();
            path.with_extension("link")
        };
        let (steps, link) = remove("linked", link);
        let bytes = std::fs::read(&link).unwrap().len() as u64;
        std::fs::remove_file(link).unwrap();
        assert_eq!((steps, bytes), (0, BYTES));
    }
}
