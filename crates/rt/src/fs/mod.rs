//! Operations on directories and whole files: names, removal, locks and free space.
//!
//! These operations are rare and run on the small thread pool, or on the simulated disk. A name is
//! durable only after [`sync_dir`] of its directory.
//!
//! [`file`](mod@file) has open files, `disk_queue` the order of their operations, `deferral` the
//! work that gives way to commits, `rationing` its reads, `reclaim` the blocks of removed files,
//! and `space` the limit of disk space.

pub(crate) mod deferral;
pub(crate) mod deferral_state;
pub(crate) mod disk_queue;
pub mod file;
mod file_system;
pub(crate) mod rationing;
mod reclaim;
pub(crate) mod reclaim_backlog;
pub(crate) mod space;

pub use file_system::{FileSystem, Medium, Volume};

use crate::fs::file::{File, IoClass, OpenOptions};
use crate::fs::reclaim::{DoomedFile, free_in_steps};
use crate::fs::space::size_below;
use crate::process::containment::Containment;
use crate::reactor::shard::Shard;
use crate::task::blocking::run_blocking;
use bytes::Bytes;
use rustix::fs::FlockOperation;
use std::ffi::OsString;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An entry of a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryEntry {
    /// The name, without the path of the directory.
    pub name: OsString,
    /// True if the entry is a directory.
    pub is_dir: bool,
    /// The size in bytes. For a directory, the value that the operating system reports.
    pub len: u64,
}

/// Runs `$real` on the thread pool, or `$sim` on the simulated machine.
macro_rules! on_machine {
    ($machine:ident => $sim:expr, $real:expr) => {{
        #[cfg(feature = "sim")]
        if let Some($machine) = Shard::with(|shard| shard.sim_machine().cloned()) {
            return $sim;
        }
        run_blocking($real).await
    }};
}

/// Creates a directory and all missing parent directories. Succeeds if the directory exists.
///
/// # Errors
/// Returns the error of the operating system.
pub async fn create_dir_all(path: &Path) -> io::Result<()> {
    let path = path.to_path_buf();
    let real = {
        let path = path.clone();
        move || create_dir_all_blocking(&path)
    };
    on_machine!(machine => machine.name_op(|disk| disk.create_dir_all(&path)).await, real)
}

/// Like [`create_dir_all`], for a thread that may block. It always uses the real file system.
///
/// # Errors
/// Returns the error of the operating system.
#[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
pub fn create_dir_all_blocking(path: &Path) -> io::Result<()> {
    // If the name exists and cannot be examined, as on a failed disk, the standard library reports
    // `AlreadyExists` and hides the cause.
    std::fs::create_dir_all(path).map_err(|error| match (error.kind(), std::fs::metadata(path)) {
        (io::ErrorKind::AlreadyExists, Err(cause)) if cause.kind() != io::ErrorKind::NotFound => cause,
        _ => error,
    })
}

/// Removes a directory and all of its contents; see [`remove_file`].
///
/// # Errors
/// Returns the error of the operating system.
pub async fn remove_dir_all(path: &Path) -> io::Result<()> {
    #[cfg(feature = "sim")]
    if let Some(machine) = Shard::with(|shard| shard.sim_machine().cloned()) {
        return machine.name_op(|disk| disk.remove_dir_all(path)).await;
    }
    #[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
    remove_real(path, |path| std::fs::remove_dir_all(path)).await
}

async fn remove_real(path: &Path, remove: fn(&Path) -> io::Result<()>) -> io::Result<()> {
    let (path, hub) = (path.to_path_buf(), Shard::with(|shard| shard.hub.clone()));
    let removed = run_blocking(move || {
        let bytes = if hub.space.covers(&path) { size_below(&path) } else { 0 };
        let large = DoomedFile::below(&hub, &path);
        remove(&path)?;
        hub.space.release(bytes);
        Ok(large)
    });
    removed.await.map(free_in_steps)
}

/// Removes an empty directory.
///
/// # Errors
/// Returns `DirectoryNotEmpty` if the directory has entries, or another error of the operating
/// system.
pub async fn remove_dir(path: &Path) -> io::Result<()> {
    let path = path.to_path_buf();
    #[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
    let real = {
        let path = path.clone();
        move || std::fs::remove_dir(path)
    };
    on_machine!(machine => machine.name_op(|disk| disk.remove_dir(&path)).await, real)
}

/// Removes the name of a file. Open files continue to work. On a disk with much free space, the
/// blocks of a large file become free a little later.
///
/// # Errors
/// Returns the error of the operating system.
pub async fn remove_file(path: &Path) -> io::Result<()> {
    #[cfg(feature = "sim")]
    if let Some(machine) = Shard::with(|shard| shard.sim_machine().cloned()) {
        return machine.name_op(|disk| disk.remove_file(path)).await;
    }
    #[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
    remove_real(path, |path| std::fs::remove_file(path)).await
}

/// Renames a file or directory. An existing file at `to` is replaced.
///
/// # Errors
/// Returns the error of the operating system.
pub async fn rename(from: &Path, to: &Path) -> io::Result<()> {
    let (from, to) = (from.to_path_buf(), to.to_path_buf());
    let hub = Shard::with(|shard| shard.hub.clone());
    #[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
    let real = {
        let (from, to) = (from.clone(), to.clone());
        move || {
            let bytes = if hub.space.covers(&to) { size_below(&to) } else { 0 };
            std::fs::rename(from, to)?;
            hub.space.release(bytes);
            Ok(())
        }
    };
    on_machine!(machine => machine.name_op(|disk| disk.rename(&from, &to)).await, real)
}

/// Returns the entries of a directory, sorted by name.
///
/// # Errors
/// Returns the error of the operating system.
pub async fn read_dir(path: &Path) -> io::Result<Vec<DirectoryEntry>> {
    let path = path.to_path_buf();
    let real = {
        let path = path.clone();
        move || read_dir_real(&path)
    };
    on_machine!(machine => machine.name_op(|disk| {
        let entries = disk.read_dir(&path)?;
        Ok(entries.into_iter().map(|entry| DirectoryEntry { name: entry.name, is_dir: entry.is_dir, len: entry.len }).collect())
    }).await, real)
}

#[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
fn read_dir_real(path: &Path) -> io::Result<Vec<DirectoryEntry>> {
    let mut entries = Vec::new();
    for entry in std::fs::read_dir(path)? {
        let entry = entry?;
        match entry.metadata() {
            Ok(about) => {
                entries.push(DirectoryEntry { name: entry.file_name(), is_dir: about.is_dir(), len: about.len() })
            }
            // The entry was removed after the directory was read.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(entries)
}

/// Makes the names in a directory durable.
///
/// # Errors
/// Returns the error of the operating system.
pub async fn sync_dir(path: &Path) -> io::Result<()> {
    let path = path.to_path_buf();
    let real = {
        let path = path.clone();
        move || {
            let dir = open_dir(&path)?;
            Ok(rustix::fs::fsync(dir)?)
        }
    };
    on_machine!(machine => machine.flush(|disk| disk.flush_dir_begin(&path)).await, real)
}

/// Asks the file system of `path` to make everything durable (syncfs), for the preparation of
/// tests. Some file systems ignore this, and errors of earlier writes may not be reported. Data
/// that must be durable needs a [`Volume`].
///
/// # Errors
/// Returns the error of the operating system.
pub async fn sync_fs(path: &Path) -> io::Result<()> {
    let path = path.to_path_buf();
    let _turn = Shard::with(|shard| shard.disk.turn(IoClass::Background)).await;
    let real = move || {
        let dir = open_dir(&path)?;
        Ok(rustix::fs::syncfs(dir)?)
    };
    on_machine!(machine => machine.flush(|disk| disk.flush_all_begin()).await, real)
}

/// Reads a whole file.
///
/// # Errors
/// Returns the error of the operating system.
pub async fn read(path: &Path) -> io::Result<Vec<u8>> {
    let path = path.to_path_buf();
    #[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
    let real = {
        let path = path.clone();
        move || std::fs::read(path)
    };
    on_machine!(machine => crate::sim::SimFile::read_whole(machine, &path).await, real)
}

/// Atomically replaces the file at `path` with `bytes`. After a successful return, the new content
/// survives a crash.
///
/// The bytes are written to a temporary file in the same directory, which is flushed and renamed.
/// Then the directory is flushed.
///
/// # Errors
/// Returns the error of the operating system.
pub async fn write_durably(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut name = path.file_name().ok_or(io::ErrorKind::InvalidInput)?.to_os_string();
    name.push(".new");
    let temporary = parent.join(name);
    let file = write_anew(&temporary, bytes).await?;
    file.sync_data(IoClass::Raft).await?;
    file.close().await?;
    rename(&temporary, path).await?;
    sync_dir(parent).await
}

/// Replaces the content of the file at `path` with `bytes`, without a flush. After a crash, the
/// file may have its old content, any part of the new content, or not exist. Use this only for
/// files that can be recreated and whose damage is detected when they are read.
///
/// # Errors
/// Returns the error of the operating system. The file may then also have any part of the new
/// content.
pub async fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    write_anew(path, bytes).await?.close().await
}

async fn write_anew(path: &Path, bytes: &[u8]) -> io::Result<File> {
    let options = OpenOptions { create: true, write: true, truncate: true, ..OpenOptions::default() };
    let file = File::open(path, options).await?;
    file.write_all_at(IoClass::Raft, 0, vec![Bytes::copy_from_slice(bytes)]).await?;
    Ok(file)
}

/// Returns true if `path` exists.
///
/// # Errors
/// Returns the error of the operating system, unless it is that the path does not exist.
pub async fn exists(path: &Path) -> io::Result<bool> {
    let path = path.to_path_buf();
    #[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
    let real = {
        let path = path.clone();
        move || path.try_exists()
    };
    on_machine!(machine => machine.name_op(|disk| Ok(disk.find(&path).is_some())).await, real)
}

/// The disk space for files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Space {
    /// Total number of bytes that files may occupy.
    pub total: u64,
    /// Number of free bytes.
    pub free: u64,
    /// Number of bytes in use. The remainder of `total` is reserved for other users.
    pub used: u64,
}

/// Returns the disk space of the file system of `path`, limited by
/// [`crate::RuntimeConfig::disk_space_max`].
///
/// # Errors
/// Returns the error of the operating system.
pub async fn space(path: &Path) -> io::Result<Space> {
    let path = path.to_path_buf();
    let hub = Shard::with(|shard| shard.hub.clone());
    let real = move || {
        let about = rustix::fs::statvfs(&path)?;
        let blocks = [about.f_blocks, about.f_bavail, about.f_blocks.saturating_sub(about.f_bfree)];
        // ramfs, a tmpfs without a limit, and some FUSE servers report no blocks at all.
        let is_unlimited = about.f_blocks == 0;
        let [total, free, used] = if is_unlimited {
            [u64::MAX, u64::MAX, 0]
        } else {
            blocks.map(|count| count.saturating_mul(about.f_frsize))
        };
        let limits = hub.space.covers(&path).then(|| (hub.space.max(), hub.space.free()));
        let (max, left) = limits.unwrap_or((u64::MAX, u64::MAX));
        Ok(Space { total: total.min(max), free: free.min(left), used: if left < free { max - left } else { used } })
    };
    on_machine!(machine => machine.name_op(|disk| Ok(Space { total: disk.used().saturating_add(disk.free()), free: disk.free(), used: disk.used() })).await, real)
}

/// Returns the number of bytes that can still be written to the file system of `path`.
///
/// # Errors
/// Returns the error of the operating system.
pub async fn free_space(path: &Path) -> io::Result<u64> {
    Ok(space(path).await?.free)
}

/// Checks that this process may create files in the directory `path`. A simulated disk has no
/// permissions.
///
/// # Errors
/// Returns the error of the operating system.
pub async fn check_writable(path: &Path) -> io::Result<()> {
    use rustix::fs::Access;
    let path = path.to_path_buf();
    let real = move || Ok(rustix::fs::access(path, Access::WRITE_OK | Access::EXEC_OK)?);
    on_machine!(_machine => Ok(()), real)
}

/// Returns the number of files that this process may have open. Each connection is a file. A
/// simulated machine has no limit.
pub fn open_files_max() -> usize {
    if Shard::with(|shard| shard.is_simulated()) {
        return usize::MAX;
    }
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    limit.map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX))
}

/// A lock on a file. It is released when this value is dropped or when the process ends.
pub struct Lock(#[allow(dead_code, reason = "it is held to be dropped")] HeldLock);

enum HeldLock {
    Real(#[allow(dead_code, reason = "closing it gives the lock back")] Arc<OwnedFd>),
    #[cfg(feature = "sim")]
    Sim(#[allow(dead_code, reason = "dropping it gives the lock back")] crate::sim::SimLock),
}

/// Locks the file at `path` against other processes. Creates the file if it does not exist.
///
/// # Errors
/// Returns `WouldBlock` if another process holds the lock, or another error of the operating
/// system.
pub async fn lock(path: &Path) -> io::Result<Lock> {
    let path = path.to_path_buf();
    let real = {
        let path = path.clone();
        move || {
            use rustix::fs::{Mode, OFlags};
            let flags = OFlags::RDWR | OFlags::CREATE | OFlags::CLOEXEC;
            let fd = rustix::fs::open(&path, flags, Mode::from_raw_mode(0o644))?;
            rustix::fs::flock(&fd, FlockOperation::NonBlockingLockExclusive)?;
            Ok(fd)
        }
    };
    let fd: io::Result<OwnedFd> = on_machine!(machine => crate::sim::SimLock::take(machine, path).await.map(|lock| Lock(HeldLock::Sim(lock))), real);
    let fd = Arc::new(fd?);
    if let Some(containment) = Containment::current() {
        containment.unlock_at_end(&fd);
    }
    Ok(Lock(HeldLock::Real(fd)))
}

fn open_dir(path: &PathBuf) -> io::Result<OwnedFd> {
    use rustix::fs::{Mode, OFlags};
    Ok(rustix::fs::open(path, OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty())?)
}
