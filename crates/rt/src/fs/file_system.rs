//! The type of a file system, and the flush of a whole file system where that can be trusted.
//!
//! `fsync` reaches every file system. `syncfs` does not: it succeeds without an effect on FUSE and
//! 9p, and ZFS has reported success after errors. So it is used only on the file systems that are
//! listed here, and on kernels that report its errors.

use crate::fs::file::IoClass;
use crate::reactor::shard::Shard;
use crate::task::blocking::run_blocking;
use rustix::fs::{Mode, OFlags};
use std::fmt;
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::Arc;

/// The first version of Linux whose `syncfs` reports all errors. Errors of written data are
/// reported since 5.8, and those of the file system's own commit since 5.17.
const SYNCFS_KERNEL_MIN: (u32, u32) = (5, 17);

const EXT4: u32 = 0xEF53;
const XFS: u32 = 0x5846_5342;
const BTRFS: u32 = 0x9123_683E;
const FUSE: u32 = 0x6573_5546;

/// The known file systems, by the numbers that statfs(2) returns.
const KNOWN: &[(u32, &str, Medium)] = &[
    (EXT4, "ext4", Medium::Disk),
    (XFS, "XFS", Medium::Disk),
    (BTRFS, "Btrfs", Medium::CopyOnWrite),
    (0x2FC1_2FC1, "ZFS", Medium::CopyOnWrite),
    (0xCA45_1A4E, "bcachefs", Medium::CopyOnWrite),
    (0xF2F5_2010, "F2FS", Medium::CopyOnWrite),
    (0x794C_7630, "overlayfs", Medium::Overlay),
    (FUSE, "FUSE or virtiofs", Medium::Server),
    (0x6969, "NFS", Medium::Server),
    (0x0102_1997, "9p", Medium::Server),
    (0x00C3_6400, "CephFS", Medium::Server),
    (0xFF53_4D42, "SMB", Medium::Server),
    (0xFE53_4D42, "SMB", Medium::Server),
    (0x0102_1994, "tmpfs", Medium::Memory),
    (0x8584_58F6, "ramfs", Medium::Memory),
];

/// Where a file system keeps flushed data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Medium {
    /// On a disk, where blocks are overwritten in place.
    Disk,
    /// On a disk, where each write needs free space.
    CopyOnWrite,
    /// On another file system, usually in the writable layer of a container.
    Overlay,
    /// Wherever another program or machine puts it.
    Server,
    /// In memory only.
    Memory,
    /// The type of the file system is not known.
    Unknown,
}

/// The type of a file system. It is displayed as its name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileSystem {
    magic: u32,
    kernel: (u32, u32),
}

impl FileSystem {
    /// Returns the type for a number of statfs(2) and a release of Linux such as `6.1.0-18-amd64`.
    pub fn new(magic: u32, release: &str) -> FileSystem {
        let mut numbers = release.split(|c: char| !c.is_ascii_digit()).map(|number| number.parse().unwrap_or(0));
        FileSystem { magic, kernel: (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0)) }
    }

    /// Returns the type of the file system of `path`.
    ///
    /// # Errors
    /// Returns the error of the operating system.
    pub async fn of(path: &Path) -> io::Result<FileSystem> {
        #[cfg(feature = "sim")]
        if let Some(machine) = Shard::with(|shard| shard.sim_machine().cloned()) {
            let magic = if machine.disk.borrow().faults().honour_flush_all { EXT4 } else { FUSE };
            return Ok(FileSystem { magic, kernel: SYNCFS_KERNEL_MIN });
        }
        let path = path.to_path_buf();
        run_blocking(move || {
            let magic = rustix::fs::statfs(&path)?.f_type as u32;
            Ok(FileSystem::new(magic, &rustix::system::uname().release().to_string_lossy()))
        })
        .await
    }

    /// Returns where the file system keeps flushed data.
    pub fn medium(self) -> Medium {
        self.known().map_or(Medium::Unknown, |(_, _, medium)| *medium)
    }

    /// Returns whether one `syncfs` makes all files durable, or else reports an error.
    pub fn flushes_as_a_whole(self) -> bool {
        [EXT4, XFS, BTRFS].contains(&self.magic) && self.kernel >= SYNCFS_KERNEL_MIN
    }

    fn known(self) -> Option<&'static (u32, &'static str, Medium)> {
        KNOWN.iter().find(|(magic, ..)| *magic == self.magic)
    }
}

impl fmt::Display for FileSystem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.known() {
            Some((_, name, _)) => f.write_str(name),
            None => write!(f, "type {:#x}", self.magic),
        }
    }
}

/// A file system that can be flushed as a whole, so that many files need only one flush.
///
/// The kernel reports a failed write once to each descriptor that was open when it failed. A
/// descriptor that is opened later may not learn of it. So a volume is opened before the first
/// write, stays open, and is not shared between shards.
pub struct Volume(FileSystemBackend);

enum FileSystemBackend {
    Real(Arc<OwnedFd>, FileSystem),
    #[cfg(feature = "sim")]
    Sim(std::rc::Rc<crate::sim::SimMachine>),
}

impl Volume {
    /// Opens the file system that has both the directory `dir` and the regular file `file`. Returns
    /// `None` if there is no such file system, or if its files must be flushed one by one.
    ///
    /// # Errors
    /// Returns the error of the operating system.
    pub async fn open(dir: &Path, file: &Path) -> io::Result<Option<Volume>> {
        let file_system = FileSystem::of(dir).await?;
        if !file_system.flushes_as_a_whole() {
            return Ok(None);
        }
        #[cfg(feature = "sim")]
        if let Some(machine) = Shard::with(|shard| shard.sim_machine().cloned()) {
            return Ok(Some(Volume(FileSystemBackend::Sim(machine))));
        }
        let (dir, file) = (dir.to_path_buf(), file.to_path_buf());
        let open = move || {
            let fd = rustix::fs::open(&file, OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty())?;
            let is_same = rustix::fs::fstat(&fd)?.st_dev == rustix::fs::stat(&dir)?.st_dev;
            io::Result::Ok(is_same.then_some(fd))
        };
        Ok(run_blocking(open).await?.map(|fd| Volume(FileSystemBackend::Real(Arc::new(fd), file_system))))
    }

    /// Makes all files and names durable. Runs in the background class and waits for its turn.
    ///
    /// # Errors
    /// Returns the error of any write to the file system that failed since the last call, also that
    /// of another program. Never retry a failed flush.
    pub async fn flush(&self) -> io::Result<()> {
        let _turn = Shard::with(|shard| shard.disk.turn(IoClass::Background)).await;
        match &self.0 {
            FileSystemBackend::Real(fd, file_system) => {
                let (fd, is_xfs) = (fd.clone(), file_system.magic == XFS);
                let flush = move || {
                    rustix::fs::syncfs(&*fd)?;
                    // On XFS, `syncfs` empties the disk's cache only by writing the log, and a
                    // direct overwrite may leave the log empty. The flush of any file empties it.
                    if is_xfs { rustix::fs::fdatasync(&*fd) } else { Ok(()) }
                };
                Ok(run_blocking(flush).await?)
            }
            #[cfg(feature = "sim")]
            FileSystemBackend::Sim(machine) => machine.flush(|disk| disk.flush_all_begin()).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn syncfs_is_trusted_only_where_it_works_and_reports_errors() {
        let trusted = |release| {
            let all =
                KNOWN.iter().map(|(magic, ..)| *magic).chain([0x1234]).map(|magic| FileSystem::new(magic, release));
            all.filter(|found| found.flushes_as_a_whole()).map(|found| found.to_string()).collect::<Vec<_>>()
        };
        for release in ["5.17.0", "6.1.0-18-amd64", "10.0", "5.19-rc1"] {
            assert_eq!(trusted(release), ["ext4", "XFS", "Btrfs"], "{release}");
        }
        for release in ["5.16.20", "5.8.0", "4.18.0-553.el8_10.x86_64", "", "unknown"] {
            assert_eq!(trusted(release), [""; 0], "{release}");
        }
    }
}
