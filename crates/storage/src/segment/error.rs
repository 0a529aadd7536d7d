//! Errors of segment files.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use ailurus_model::Offset;

use super::damage::DamagedRange;
use crate::disk_error::{is_full, is_out_of_handles};

/// An error of an operation on the segment files of a log.
#[derive(Debug, Error)]
pub enum SegmentError {
    /// The disk is full, or the configured space limit is reached. Nothing was appended. The caller
    /// may retry later.
    #[error("no space to append to {}", path.display())]
    Full {
        /// The file that could not grow.
        path: PathBuf,
    },
    /// The process or the machine has no free file handle. Nothing was changed. The caller may
    /// retry later.
    #[error("no file handle is left for {}", path.display())]
    NoHandles {
        /// The file or directory that could not be opened.
        path: PathBuf,
    },
    /// The operating system reported an error. After a failed write or flush the log is offline.
    #[error("{} failed on {}: {source}", doing, path.display())]
    Io {
        /// The operation that failed, as a noun: "write", "flush".
        doing: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// Records cannot be read, because their bytes are not the ones that were written. All other
    /// records of the log are still served.
    #[error(transparent)]
    Damaged(Box<DamagedRange>),
    /// The bytes are not the ones that were written, and it is not known which records are lost.
    #[error("{} is corrupt at byte {position}: {what}", path.display())]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// Byte position in the file.
        position: u64,
        /// Description of the damage: the expected and the actual value.
        what: String,
    },
    /// A file is missing that the checkpoint names, or that must exist between two other files.
    #[error("{} is missing: {what}", path.display())]
    Missing {
        /// The missing file, or the directory in which it should be.
        path: PathBuf,
        /// The expected content.
        what: String,
    },
    /// The files of this log were closed, or a write or flush failed. After a failure, their
    /// contents are unknown until the log is opened again.
    #[error("the log in {} is offline: it was closed, or a write has failed", path.display())]
    Offline {
        /// The directory of the log.
        path: PathBuf,
    },
    /// Entries or positions of another replica do not fit this log. Nothing was changed.
    #[error("the copy for {} is not valid: {what}", path.display())]
    InvalidCopy {
        /// The file of the copy, or the directory of the log.
        path: PathBuf,
        /// The expected and the actual value.
        what: String,
    },
    /// The requested offset is not in the files.
    #[error("offset {wanted} is outside {start}..{end}")]
    OutOfRange {
        /// The requested offset.
        wanted: Offset,
        /// The first offset in the files.
        start: Offset,
        /// The offset after the last record.
        end: Offset,
    },
}

impl SegmentError {
    pub(crate) fn io(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> SegmentError {
        // A flush that reports "no space" may have lost earlier writes, and the next flush would
        // report success. So only operations that can be repeated return `Full`. On a
        // copy-on-write file system, even cutting a file needs space.
        let takes_space = matches!(doing, "create" | "grow" | "write" | "cut");
        move |source| match () {
            _ if takes_space && is_full(&source) => SegmentError::Full { path: path.into() },
            _ if is_out_of_handles(&source) => SegmentError::NoHandles { path: path.into() },
            _ => SegmentError::Io { doing, path: path.into(), source },
        }
    }

    pub(crate) fn corrupt(path: &Path, position: u64, what: impl Into<String>) -> SegmentError {
        SegmentError::Corrupt { path: path.into(), position, what: what.into() }
    }

    /// Returns whether the operation can succeed once disk space is free.
    pub fn is_full(&self) -> bool {
        matches!(self, SegmentError::Full { .. })
    }

    /// Returns whether the error is temporary: the files are intact, and the caller may retry
    /// later.
    pub fn is_passing(&self) -> bool {
        matches!(self, SegmentError::Full { .. } | SegmentError::NoHandles { .. })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_operations_that_need_space_can_wait_for_it() {
        const ENOSPC: i32 = 28;
        const EMFILE: i32 = 24;
        let of = |doing, errno| SegmentError::io(doing, Path::new("f"))(io::Error::from_raw_os_error(errno));
        assert!(["create", "grow", "write", "cut"].into_iter().all(|doing| of(doing, ENOSPC).is_full()));
        assert!(["flush", "remove", "rename"].into_iter().all(|doing| !of(doing, ENOSPC).is_passing()));
        assert!(of("open", EMFILE).is_passing() && !of("open", EMFILE).is_full());
    }
}
