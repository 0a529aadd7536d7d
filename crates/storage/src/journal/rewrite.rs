//! The blocks at the end of a recovered journal that may be only in the page cache.
//!
//! After a failed flush, Linux keeps the pages and marks them as clean. The next process reads
//! them, and its flush succeeds without storing them. So a start writes these blocks again, with
//! the same content. Dropping them from the cache is no alternative: ext4 then fails each read of a
//! preallocated block whose first write has failed.

use std::path::PathBuf;

use ailurus_rt::{File, IoClass};

use super::files::JournalFile;
use crate::StorageError;
use crate::disk_error::is_full;
use crate::pages::Pages;

/// Consecutive blocks of a journal file that may not be on the disk.
pub(crate) struct BlocksToRewrite {
    pub(super) file: File,
    pub(super) at: u64,
    pub(super) pages: Pages,
    path: PathBuf,
}

impl BlocksToRewrite {
    /// Returns the blocks at the position `at` of `file`, which were read as `bytes`.
    pub(crate) fn new(file: &JournalFile, at: u64, bytes: &[u8]) -> Self {
        let mut pages = Pages::default();
        pages.copy(bytes, 0);
        BlocksToRewrite { file: file.file.clone(), at, pages, path: file.path.clone() }
    }
}

/// Writes and flushes `list`, which is grouped by file. Returns the blocks for which the disk has
/// no space.
pub(crate) async fn rewrite(list: Vec<BlocksToRewrite>) -> Result<Vec<BlocksToRewrite>, StorageError> {
    let (mut written, mut left) = (Vec::new(), Vec::new());
    for mut blocks in list {
        match blocks.pages.write(&blocks.file, IoClass::Produce, blocks.at).await {
            Ok(()) => written.push(blocks),
            Err(error) if is_full(&error) => left.push(blocks),
            Err(error) => return Err(StorageError::io("a write", &blocks.path)(error)),
        }
    }
    written.dedup_by(|later, earlier| later.path == earlier.path);
    for blocks in written {
        blocks.file.sync_data(IoClass::Produce).await.map_err(StorageError::io("a flush", &blocks.path))?;
    }
    Ok(left)
}
