//! Moves the content of a data directory into a subdirectory, so that the broker can start empty.
//!
//! The content is collected in `set-aside.partial`, which is then renamed to `set-aside-<number>`.
//!
//! Invariant: `set-aside.partial` is durable before anything is moved, and is renamed only after
//! all moves are durable. So a data directory without it has all of its old content, or none.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use ailurus_rt as rt;

use crate::StorageError;

/// The lock file. It is never moved, because another process could then lock a new one.
pub(crate) const LOCK_FILE: &str = "ailurus.lock";
const PARTIAL: &str = "set-aside.partial";
const PREFIX: &str = "set-aside-";

/// Moves the content of `dir`, or continues an interrupted move. Returns the new subdirectory. The
/// caller holds the lock.
pub(crate) async fn run(dir: &Path) -> Result<PathBuf, StorageError> {
    let partial = dir.join(PARTIAL);
    rt::fs::create_dir_all(&partial).await.map_err(StorageError::io("a creation", &partial))?;
    sync_dir(dir).await?;
    let entries = rt::fs::read_dir(dir).await.map_err(StorageError::io("a listing", dir))?;
    for entry in entries.iter().filter(|entry| !stays(&entry.name)) {
        rename(&dir.join(&entry.name), &partial.join(&entry.name)).await?;
    }
    sync_dir(&partial).await?;
    sync_dir(dir).await?;
    let last = entries.iter().filter_map(|entry| number(&entry.name)).max().unwrap_or(0);
    let complete = dir.join(format!("{PREFIX}{}", u64::from(last) + 1));
    rename(&partial, &complete).await?;
    sync_dir(dir).await?;
    Ok(complete)
}

/// Completes an interrupted move, if there is one. The caller holds the lock.
pub(crate) async fn resume(dir: &Path) -> Result<(), StorageError> {
    if rt::fs::exists(&dir.join(PARTIAL)).await.map_err(StorageError::io("a look", dir))? {
        let path = run(dir).await?;
        tracing::warn!(path = %path.display(), "finished setting the old data aside; the data directory is empty");
    }
    Ok(())
}

/// Warns of each subdirectory with earlier content. It may have the only copy of some records, so
/// only an operator deletes it.
pub(crate) async fn remind(dir: &Path) -> Result<(), StorageError> {
    let entries = rt::fs::read_dir(dir).await.map_err(StorageError::io("a listing", dir))?;
    for entry in entries.iter().filter(|entry| number(&entry.name).is_some()) {
        let path = dir.join(&entry.name);
        tracing::warn!(path = %path.display(), "deleted records are not erased from data that was set aside; delete this directory when you have no use for it");
    }
    Ok(())
}

/// Returns whether an entry of the data directory is not moved. `lost+found` belongs to the file
/// system, and only root may move it.
fn stays(name: &OsStr) -> bool {
    name == LOCK_FILE || name == PARTIAL || name == "lost+found" || number(name).is_some()
}

/// Returns the number in the name of a complete subdirectory.
fn number(name: &OsStr) -> Option<u32> {
    name.to_str()?.strip_prefix(PREFIX)?.parse().ok()
}

async fn rename(from: &Path, to: &Path) -> Result<(), StorageError> {
    rt::fs::rename(from, to).await.map_err(StorageError::io("a rename", from))
}

async fn sync_dir(dir: &Path) -> Result<(), StorageError> {
    rt::fs::sync_dir(dir).await.map_err(StorageError::io("a flush", dir))
}
