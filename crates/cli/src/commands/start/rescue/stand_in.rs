//! A temporary copy of a data directory, on which the dry run of a rescue works.
//!
//! Opening a data directory changes it: recovery writes to the journals and trims segments, and an
//! older format or another number of shards is converted. The plan needs only the journals and the
//! controller's log. So the segments of all other logs become sparse files of the same length,
//! except for the parts that the journals refer to. So do the kept files, which have only records
//! of these logs.
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "the copy outlives the reactor that reads it")]

use std::fs::{self, DirBuilder, File};
use std::io::{self, Seek, SeekFrom};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use ailurus_client::error::plain;
use ailurus_cluster::metadata::change::CONTROLLER;
use ailurus_rt as rt;
use ailurus_storage::{DataDir, StorageConfig, StorageError};

use crate::output::report::tell;
use ailurus_broker::StartError;

/// The copy. It is removed when this value is dropped.
pub(crate) struct StandIn {
    dir: PathBuf,
}

impl StandIn {
    /// Creates an empty directory for the copy.
    pub(crate) fn new() -> Result<StandIn, StartError> {
        let name = format!("ailurus-rescue-{}-{}", std::process::id(), jiff::Timestamp::now().as_nanosecond());
        let dir = std::env::temp_dir().join(name);
        // The journals contain records, which other users of the machine must not read.
        DirBuilder::new().mode(0o700).create(&dir).map_err(|error| cannot_copy(&dir, &error))?;
        Ok(StandIn { dir })
    }

    pub(crate) fn dir(&self) -> PathBuf {
        self.dir.clone()
    }
}

/// Copies the data directory `original` to the directory of a [`StandIn`], which `storage` names.
pub(super) async fn fill(original: PathBuf, storage: &StorageConfig) -> Result<(), StartError> {
    let copy = storage.dir.clone();
    let _lock = match rt::fs::lock(&original.join("ailurus.lock")).await {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Err(StorageError::InUse(original).into()),
        lock => lock.map_err(|error| cannot_copy(&copy, &error))?,
    };
    let (from, to) = (original.clone(), copy.clone());
    rt::run_blocking(move || copy_dir(&from, &to, &from)).await.map_err(|error| cannot_copy(&copy, &error))?;
    // The start on the copy meets the same error, and reports it as a real start would.
    let Ok(parts) = DataDir::referenced_parts(storage).await else { return Ok(()) };
    for (to, position) in parts {
        let from = original.join(to.strip_prefix(&copy).expect("segments are in the data directory"));
        rt::run_blocking(move || copy_end(&from, &to, position)).await.map_err(|error| cannot_copy(&copy, &error))?;
    }
    Ok(())
}

/// Copies the bytes of a file from `position` on, unless the file is missing.
fn copy_end(from: &Path, to: &Path, position: u64) -> io::Result<()> {
    if !from.try_exists()? {
        return Ok(());
    }
    let (mut from, mut to) = (File::open(from)?, File::options().write(true).open(to)?);
    from.seek(SeekFrom::Start(position))?;
    to.seek(SeekFrom::Start(position))?;
    io::copy(&mut from, &mut to).map(drop)
}

fn cannot_copy(to: &Path, error: &io::Error) -> StartError {
    StartError::new(rt::Fatal::System, format!("cannot copy the data directory to {}: {}", to.display(), plain(error)))
        .hint("a dry run needs room for the journals and spill files; TMPDIR says where")
}

impl Drop for StandIn {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.dir) {
            tell(&format!("warning: cannot remove {}: {}", self.dir.display(), plain(&error)));
        }
    }
}

/// Copies the content of `from`, which is `root` or lies within it.
fn copy_dir(from: &Path, to: &Path, root: &Path) -> io::Result<()> {
    let topics = root.join("topics");
    let is_hollow = from.starts_with(&topics) && !from.starts_with(topics.join(CONTROLLER.topic.to_string()));
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        let (from, to) = (from.join(&name), to.join(&name));
        let metadata = fs::metadata(&from)?;
        match from.extension().and_then(|extension| extension.to_str()) {
            _ if metadata.is_dir() && (from.starts_with(&topics) || from.starts_with(root.join("journal"))) => {
                fs::create_dir(&to)?;
                copy_dir(&from, &to, root)?;
            }
            _ if !metadata.is_file() => {}
            // A missing index is rebuilt when it is needed.
            Some("index") if is_hollow => {}
            Some("log") if is_hollow => File::create(&to)?.set_len(metadata.len())?,
            Some("kept") => File::create(&to)?.set_len(metadata.len())?,
            _ => _ = fs::copy(&from, &to)?,
        }
    }
    Ok(())
}
