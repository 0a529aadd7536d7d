//! The temporary directory of brokers for tests.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use super::error::{EmbeddedError, EmbeddedErrorKind};

/// The number in the name of the next directory of this process.
static NEXT: AtomicU64 = AtomicU64::new(0);

/// A new directory that only its owner can enter. Dropping this value removes it.
pub struct TemporaryDirectory(PathBuf);

impl TemporaryDirectory {
    /// Creates a directory in the one that `TMPDIR` names.
    pub fn create() -> Result<Self, EmbeddedError> {
        loop {
            let name = format!("ailurus-{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
            let path = std::env::temp_dir().join(name);
            // The test may change its working directory later.
            let create = |path: PathBuf| DirBuilder::new().mode(0o700).create(&path).map(|()| path);
            match std::path::absolute(&path).and_then(create) {
                Ok(path) => return Ok(TemporaryDirectory(path)),
                // A killed process with the same id has left it behind.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(failure("create", &path, &error)),
            }
        }
    }

    /// Returns the absolute path.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Removes the directory, if it still exists.
    pub fn remove(&self) -> Result<(), EmbeddedError> {
        match std::fs::remove_dir_all(&self.0) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failure("remove", &self.0, &error)),
            _ => Ok(()),
        }
    }
}

impl Drop for TemporaryDirectory {
    fn drop(&mut self) {
        if let Err(error) = self.remove() {
            tracing::warn!("{error}");
        }
    }
}

fn failure(verb: &str, path: &Path, error: &io::Error) -> EmbeddedError {
    EmbeddedError::new(EmbeddedErrorKind::Storage, format!("cannot {verb} {}: {error}", path.display()))
}
