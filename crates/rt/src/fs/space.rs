//! The space limit: the maximum number of bytes that files below a directory may occupy.
//!
//! Each file counts with its size. Files that exist at startup are counted then. After that, the
//! count is updated by the operations of this crate that grow, truncate, remove or replace files.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

const ENOSPC: i32 = 28;

/// The space limit of one runtime.
pub(crate) struct SpaceLimit {
    max: u64,
    root: PathBuf,
    used: AtomicU64,
}

impl SpaceLimit {
    /// Creates a limit that is never reached. Nothing is counted.
    pub(crate) fn unlimited() -> SpaceLimit {
        SpaceLimit { max: u64::MAX, root: PathBuf::new(), used: AtomicU64::new(0) }
    }

    /// Creates a limit of `max` bytes for files below `root`.
    pub(crate) fn new(max: u64, root: &Path) -> io::Result<SpaceLimit> {
        // Callers may use a relative path for the directory and an absolute path for its files, or
        // the other way round. Both are compared as absolute paths.
        let root = std::path::absolute(root)?;
        let used = AtomicU64::new(size_below(&root));
        Ok(SpaceLimit { max, root, used })
    }

    /// Returns true if files at `path` count towards the limit.
    pub(crate) fn covers(&self, path: &Path) -> bool {
        self.max != u64::MAX && std::path::absolute(path).is_ok_and(|path| path.starts_with(&self.root))
    }

    /// Adds `bytes` to the count. Returns ENOSPC if that would exceed the limit.
    pub(crate) fn reserve(&self, bytes: u64) -> io::Result<()> {
        let grow = |used: u64| used.checked_add(bytes).filter(|used| *used <= self.max);
        match self.used.try_update(Ordering::Relaxed, Ordering::Relaxed, grow) {
            Ok(_) => Ok(()),
            Err(_) => Err(io::Error::from_raw_os_error(ENOSPC)),
        }
    }

    /// Adds `bytes` that already exist to the count, even beyond the limit.
    pub(crate) fn add(&self, bytes: u64) {
        _ = self.used.try_update(Ordering::Relaxed, Ordering::Relaxed, |used| Some(used.saturating_add(bytes)));
    }

    /// Subtracts `bytes` from the count.
    pub(crate) fn release(&self, bytes: u64) {
        // The count saturates at zero, because it may be inexact: two handles that grow a file at
        // the same time count it twice, and files may be removed without this crate.
        _ = self.used.try_update(Ordering::Relaxed, Ordering::Relaxed, |used| Some(used.saturating_sub(bytes)));
    }

    /// Returns the limit in bytes.
    pub(crate) fn max(&self) -> u64 {
        self.max
    }

    /// Returns the number of bytes below the limit that are free.
    pub(crate) fn free(&self) -> u64 {
        self.max - self.used.load(Ordering::Relaxed).min(self.max)
    }
}

/// Returns the total size of all files below `path`. Files that cannot be read count as zero.
#[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
pub(crate) fn size_below(path: &Path) -> u64 {
    let Ok(about) = std::fs::symlink_metadata(path) else { return 0 };
    if !about.is_dir() {
        return about.len();
    }
    let Ok(entries) = std::fs::read_dir(path) else { return 0 };
    entries.flatten().map(|entry| size_below(&entry.path())).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_space_is_reserved_beyond_the_limit() {
        let space = SpaceLimit::new(100, Path::new("/nowhere/at/all")).expect("an absolute path");
        assert!(space.covers(Path::new("/nowhere/at/all/file")));
        assert!(!space.covers(Path::new("/elsewhere")));
        assert!(!space.covers(Path::new("file")), "the tests run elsewhere");
        space.reserve(60).expect("fits");
        assert_eq!(space.reserve(41).expect_err("full").raw_os_error(), Some(ENOSPC));
        assert_eq!(space.free(), 40);
        space.release(30);
        space.reserve(70).expect("fits again");
        space.release(u64::MAX);
        assert_eq!(space.free(), 100);
    }
}
