//! Revokes the commits that a start drops, so that they never return.
//!
//! The process acts on the absence of such a commit: it cuts segments, answers other brokers, and
//! continues a log on the shard that had it before a relocation. But the blocks of the commit are
//! still on the disk, and a second power cut can complete them. For example, the next commit
//! writes the same header into the same file, and only this block reaches the disk.

use std::path::PathBuf;

use ailurus_rt::{DmaBuf, File, IoClass};

use crate::StorageError;
use crate::journal::files::JournalFile;
use crate::journal::format::BLOCK;

/// A commit that is not known to be complete, and whose header is on the disk.
pub(crate) struct UnprovenCommit {
    pub(crate) number: u64,
    file: File,
    path: PathBuf,
    at: u64,
}

impl UnprovenCommit {
    /// Returns the commit with this `number`, whose header is at the position `at` of `file`.
    pub(super) fn new(number: u64, file: &JournalFile, at: u64) -> Self {
        UnprovenCommit { number, file: file.file.clone(), path: file.path.clone(), at }
    }

    /// Makes the commit unreadable, durably.
    pub(crate) async fn revoke(&self) -> Result<(), StorageError> {
        let (written, _) = self.file.write_at(IoClass::Produce, self.at, DmaBuf::from_slice(&[0; BLOCK])).await;
        written.map_err(StorageError::io("a write", &self.path))?;
        self.file.sync_data(IoClass::Produce).await.map_err(StorageError::io("a flush", &self.path))
    }
}
