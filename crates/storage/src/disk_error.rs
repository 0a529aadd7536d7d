//! Classifies disk errors. A lack of disk space or file handles can be temporary. A failed write or
//! flush of the journal ends the process.

use std::io;
use std::path::Path;

use ailurus_rt as rt;

/// Ends the process, because the content of the journal on disk is unknown after a failed write or
/// flush. The exit code tells a full disk from a failed one.
pub(crate) fn disk_failed(doing: &str, path: &Path, error: &io::Error) -> ! {
    if is_full(error) {
        tracing::error!(%error, path = %path.display(), "{doing} failed on a full disk; free some space and start again");
        rt::fatal(rt::Fatal::DiskFull)
    }
    tracing::error!(%error, path = %path.display(), "{doing} failed on the disk of the journal");
    rt::fatal(rt::Fatal::DiskFailed)
}

/// Returns whether the disk is full or the disk quota is exhausted.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Returns whether the process or the system has no file handles left. This can pass when other
/// files are closed.
pub(crate) fn is_out_of_handles(error: &io::Error) -> bool {
    const ENFILE: i32 = 23;
    const EMFILE: i32 = 24;
    matches!(error.raw_os_error(), Some(ENFILE | EMFILE))
}

/// Returns whether the error of a read reports an unreadable sector.
pub(crate) fn is_unreadable(error: &io::Error) -> bool {
    const EIO: i32 = 5;
    error.raw_os_error() == Some(EIO)
}
