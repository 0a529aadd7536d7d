//! Makes the end of a recovered journal durable, even if its last flush has failed.
//!
//! A process exits when a flush of its journal fails. So only the writes of that flush can be
//! missing on the disk: a commit, the header of a new file, or a revocation.
//! [`crate::journal::rewrite`] explains why another flush is not enough.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::path::Path;

use ailurus_rt::IoClass;

use crate::StorageError;
use crate::journal::files::{JournalFile, LiveFile};
use crate::journal::format::{BLOCK, CommitHead, FileHead, check};
use crate::journal::rewrite::{BlocksToRewrite, rewrite};

/// The positions at which a scan has found zeros instead of the next commit, by the number of the
/// file. Each of these blocks may be a revocation.
#[derive(Default)]
pub(super) struct ZeroBlocks(BTreeMap<u64, u64>);

impl ZeroBlocks {
    /// Records the position `at` of `file` if its `block` consists of zeros.
    pub(super) fn note(&mut self, file: &JournalFile, at: u64, block: &[u8]) {
        if *block == [0; BLOCK] {
            self.0.insert(file.number, at);
        }
    }

    fn of(&self, file: &JournalFile) -> Option<BlocksToRewrite> {
        self.0.get(&file.number).map(|at| BlocksToRewrite::new(file, *at, &[0; BLOCK]))
    }
}

/// Stores the end of the files `live` again. `last` is their last commit, with its position.
/// Returns the blocks for which the disk has no space.
pub(super) async fn rewrite_live(
    live: &VecDeque<LiveFile>,
    last: Option<(CommitHead, u64)>,
    zeros: &ZeroBlocks,
    salt: u64,
) -> Result<Vec<BlocksToRewrite>, StorageError> {
    let (last_seq, last_number) = last.map_or((0, 0), |(head, _)| (head.file_seq, head.number));
    let mut list = Vec::new();
    for file in live.iter().filter(|file| file.file_seq >= last_seq) {
        if file.first_commit >= last_number {
            let is_same = |block: &[u8]| FileHead::decode(block).is_ok_and(|head| head.file_seq == file.file_seq);
            list.push(read_again(&file.inner, 0, BLOCK as u64, is_same).await?);
        }
        if let Some((head, at)) = last.filter(|_| file.file_seq == last_seq) {
            let is_same = |bytes: &[u8]| CommitHead::peek(bytes) == Some(head) && check(&head, bytes, salt).is_some();
            list.push(read_again(&file.inner, at, head.size(), is_same).await?);
        }
        list.extend(zeros.of(&file.inner));
    }
    rewrite(list).await
}

/// Stores a possible revocation in the spare `file` again. This is omitted on a full disk, where
/// the journal must remain able to delete the file.
pub(super) async fn rewrite_spare(file: &JournalFile, zeros: &ZeroBlocks) -> Result<(), StorageError> {
    rewrite(Vec::from_iter(zeros.of(file))).await.map(drop)
}

/// Reads blocks that the scan has accepted, and fails unless `is_same` accepts them too.
async fn read_again(
    file: &JournalFile,
    at: u64,
    len: u64,
    is_same: impl FnOnce(&[u8]) -> bool,
) -> Result<BlocksToRewrite, StorageError> {
    let read = file.file.read_range(IoClass::Produce, at..at + len).await;
    let bytes = read.map_err(StorageError::io("a read", &file.path))?;
    if bytes.len() as u64 != len || !is_same(&bytes) {
        return Err(changed(&file.path));
    }
    Ok(BlocksToRewrite::new(file, at, &bytes))
}

/// Returns the error for two reads of `path` that differ. The kernel has evicted pages whose flush
/// had failed, and the next start reads the disk.
pub(super) fn changed(path: &Path) -> StorageError {
    StorageError::io("a read", path)(io::Error::other("the content has changed during the start; start again"))
}
