//! A second handle of the journal's head, whose writes are durable when they complete.
//!
//! One such write takes less time and CPU than a write and a flush. It covers only its own blocks,
//! so the handle is opened only after a flush of the whole file. That flush covers the file's first
//! block, its allocation, and the commits of an earlier process.

use std::io;
use std::path::{Path, PathBuf};

use ailurus_rt::fs::{FileSystem, Medium};
use ailurus_rt::{self as rt, File, OpenOptions};

use super::files::LiveFile;

/// The synchronous handle of a journal's head.
#[derive(Default)]
pub(super) struct SynchronousHead {
    /// The sequence number of the file that was flushed last; 0 if there is none.
    file_seq: u64,
    /// No commit waits for this task, because the thread pool may be busy.
    opening: Option<rt::Task<Option<File>>>,
    file: Option<File>,
}

impl SynchronousHead {
    /// Records that `head` is flushed as a whole, and begins to open it if it is new.
    pub(super) fn on_flushed(&mut self, head: &LiveFile) {
        if head.file_seq != self.file_seq {
            let opening = rt::spawn(rt::TaskClass::Raft, open(head.inner.path.clone(), head.inner.file.is_direct()));
            *self = SynchronousHead { file_seq: head.file_seq, opening: Some(opening), file: None };
        }
    }

    /// Returns the handle of the file `file_seq` without waiting, if it is open.
    pub(super) async fn of(&mut self, file_seq: u64) -> Option<File> {
        if let Some(opened) = self.opening.take_if(|opening| opening.is_finished() || is_premature()) {
            self.file = opened.await;
        }
        self.file.clone().filter(|_| self.file_seq == file_seq)
    }
}

/// Returns whether the planted bug is active that uses the handle before the first flush.
pub(super) fn is_premature() -> bool {
    rt::planted!("write synchronously to a file that was never flushed")
}

async fn open(path: PathBuf, direct: bool) -> Option<File> {
    let opened = try_open(&path, direct).await;
    opened.inspect_err(|error| tracing::debug!(%error, path = %path.display(), "commits get a separate flush")).ok()?
}

/// Opens the file if it is on ext4 or XFS. Other file systems may leave `O_DSYNC` to a server that
/// ignores it, and the broker requires only `fsync`.
async fn try_open(path: &Path, direct: bool) -> io::Result<Option<File>> {
    if FileSystem::of(path).await?.medium() != Medium::Disk {
        return Ok(None);
    }
    File::open(path, OpenOptions { direct, write: true, synchronous: true, ..OpenOptions::default() }).await.map(Some)
}
