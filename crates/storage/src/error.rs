//! Errors of the storage: refused operations, I/O errors and damaged data directories.

use std::io;
use std::path::{Path, PathBuf};

use ailurus_model::ReplicaId;

use crate::disk_error::is_full;
use crate::segment::{DamagedRange, SegmentError};

/// An error of a log or of a shard's storage.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// Free disk space is below `storage.min.free.bytes`. Appends of clients are refused until
    /// enough space is free again; reads, deletions and the broker's own logs continue.
    #[error("the disk is below its reserve of free space")]
    Full,
    /// The log has too many entries that are durable here and not committed. Appends of clients are
    /// refused until a majority of the replicas has these entries.
    #[error("too many entries of the log wait to be committed")]
    Stalled,
    /// The log's files failed, or the log was closed or removed.
    #[error("the log is offline")]
    Offline,
    /// The entry is larger than a journal or a segment can hold.
    #[error("an entry of {bytes} bytes is larger than the {max} that a log takes")]
    TooLarge {
        /// Size of the entry in bytes.
        bytes: usize,
        /// Maximum size of an entry in bytes.
        max: usize,
    },
    /// Another process uses the data directory.
    #[error("the data directory {} is in use by another process", .0.display())]
    InUse(PathBuf),
    /// The data directory, or a file in it, has another format version.
    #[error("{} is of version {found}; this is version {expected}", path.display())]
    Version {
        /// The file that contains the version.
        path: PathBuf,
        /// The version that was found.
        found: String,
        /// The version that this program reads and writes.
        expected: u32,
    },
    /// Data that had been flushed is damaged. The storage is not opened, because it cannot know
    /// which records are lost.
    #[error("{} is damaged: {what}", path.display())]
    Corrupt {
        /// The file or directory.
        path: PathBuf,
        /// Description of the damage: the expected and the actual value.
        what: String,
    },
    /// The log of this replica was removed, or is in the journal of another shard, so this shard
    /// can neither take it over nor create it. A replica id is never used for another log.
    #[error("replica {0} was removed or belongs to another shard")]
    NotHere(ReplicaId),
    /// The journals in the directory were written by another number of shards. Open the
    /// [`crate::DataDir`] first.
    #[error("the journals in {} are laid out for {found} shards, not {expected}", path.display())]
    Layout {
        /// The directory of the journals.
        path: PathBuf,
        /// Number of shards that wrote the journals; 0 if the directory has no layout file.
        found: u16,
        /// Number of shards that this process runs.
        expected: u16,
    },
    /// The journals were written by another number of shards, and the disk has no space for moving
    /// the logs out of them. The journals were not changed.
    #[error(
        "{} has no space for a start with {expected} shards: the records in the journals of {found} shards must be moved to \
         segments first",
        path.display()
    )]
    NoSpaceToMove {
        /// The data directory.
        path: PathBuf,
        /// Number of shards that wrote the journals.
        found: u16,
        /// Number of shards that this process is to run.
        expected: u16,
    },
    /// The journals are for another number of shards, and the spilled records of a log cannot be
    /// read to move it out of them. The journals were not changed.
    #[error("the log in {} cannot leave the journals of {found} shards: {source}", path.display())]
    UnreadableSpill {
        /// The directory of the log.
        path: PathBuf,
        /// Number of shards that wrote the journals.
        found: u16,
        /// The error of the read.
        source: Box<SegmentError>,
    },
    /// An operation on a segment file failed.
    #[error(transparent)]
    Segment(#[from] SegmentError),
    /// An operating system call failed.
    #[error("{doing} failed on {}: {source}", path.display())]
    Io {
        /// The operation that failed, as a noun.
        doing: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
}

impl StorageError {
    pub(crate) fn io(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> StorageError {
        move |source| StorageError::Io { doing, path: path.into(), source }
    }

    /// Returns whether the cause is a full disk.
    pub fn is_full(&self) -> bool {
        match self {
            StorageError::Full | StorageError::NoSpaceToMove { .. } => true,
            StorageError::Io { source, .. } | StorageError::Segment(SegmentError::Io { source, .. }) => is_full(source),
            StorageError::Segment(error) => error.is_full(),
            _ => false,
        }
    }

    pub(crate) fn corrupt(path: &Path, what: impl Into<String>) -> StorageError {
        StorageError::Corrupt { path: path.into(), what: what.into() }
    }
}

/// The reason why a read returned no records.
#[derive(Debug, thiserror::Error)]
pub enum LogReadError {
    /// The offset is below the log start or above the log's end.
    #[error("the offset is not in the log")]
    OutOfRange,
    /// The log is offline.
    #[error("the log is offline")]
    Offline,
    /// The next record is damaged. Reading can continue after the damaged range.
    #[error(transparent)]
    Damaged(Box<DamagedRange>),
    /// Reading a segment file failed.
    #[error(transparent)]
    Segment(SegmentError),
    /// The records of a batch do not decode. Another version accepted them, or memory is damaged.
    #[error("a stored batch does not decode: {0}")]
    Record(#[from] ailurus_record::RecordError),
}

impl From<SegmentError> for LogReadError {
    fn from(error: SegmentError) -> Self {
        match error {
            SegmentError::OutOfRange { .. } => LogReadError::OutOfRange,
            SegmentError::Offline { .. } => LogReadError::Offline,
            SegmentError::Damaged(damage) => LogReadError::Damaged(damage),
            error => LogReadError::Segment(error),
        }
    }
}
