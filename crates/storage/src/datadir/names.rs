//! Makes the names in the directories of the logs durable at a start.
//!
//! A killed process may have removed or renamed files without flushing their directories. The logs
//! rely on the names that they find, so a power cut must not bring the earlier ones back.

use std::path::{Path, PathBuf};

use ailurus_rt as rt;

use crate::StorageError;

/// Maximum number of directories that are flushed one by one if the file system can be flushed as a
/// whole. That flush also waits for the data of other programs.
const FLUSH_EACH_MAX: usize = 64;
/// Number of directories that are flushed at the same time.
const FLUSHES_AT_ONCE: usize = 8;

/// Flushes the directories `logs` of the data directory `dir`. `volume` is their file system, if it
/// can be flushed as a whole.
pub(super) async fn flush_log_dirs(
    dir: &Path,
    logs: &[PathBuf],
    volume: Option<rt::fs::Volume>,
) -> Result<(), StorageError> {
    if let Some(volume) = volume.filter(|_| logs.len() > FLUSH_EACH_MAX) {
        return volume.flush().await.map_err(StorageError::io("a flush", dir));
    }
    for group in logs.chunks(FLUSHES_AT_ONCE) {
        let flushes: Vec<_> = group.iter().map(|log| rt::spawn(rt::TaskClass::Cluster, flush(log.clone()))).collect();
        for flush in flushes {
            flush.await?;
        }
    }
    Ok(())
}

async fn flush(log: PathBuf) -> Result<(), StorageError> {
    match rt::fs::sync_dir(&log).await {
        // The log cannot open such a directory either. It goes offline, and reports the error.
        Err(_) if rt::fs::read_dir(&log).await.is_err() => Ok(()),
        flushed => flushed.map_err(StorageError::io("a flush", &log)),
    }
}
