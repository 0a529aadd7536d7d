//! A disk for deterministic simulation: a pure model of files, directories and their state after a
//! power failure.
//!
//! The model has no executor, no clock and no I/O. Every call returns immediately, and every random
//! choice comes from the seed. The simulated machine reports the result of an operation
//! [`SimDisk::latency`] after it was submitted. A read or write takes effect either at that time or
//! when it is submitted, as the machine's seed decides. If the machine stops while an operation is
//! in progress, the operation may be complete, partial or not performed at all, as on a real
//! machine.
//!
//! Invariants:
//! - Reads return all writes, flushed or not, as on a running machine, until [`SimDisk::evict`].
//! - Data that a successful flush covered survives any number of crashes. A flush covers the writes
//!   that were submitted before it *began* ([`SimDisk::flush_begin`]), not those that were
//!   submitted while it was in progress.
//! - The data and size of a file become durable by a flush of the file, its name by a flush of its
//!   directory, and the name of the directory by a flush of the parent directory. Only a flush
//!   makes anything durable.
//! - [`SimDisk::crash`] decides the state of unflushed data, separately for each page (4 KiB):
//!   kept, lost, or an older unflushed version (if the disk reordered two writes). The same applies
//!   to sizes and names.
//! - The same seed and the same calls result in the same disk.
//!
//! This module does not simulate time, scheduling, the alignment rules of direct I/O, or locks.
//!
//! Functions that copy bytes are never inlined, because `bench/micro/run` excludes their
//! instructions from its counts by name.
//!
//! Reading order: [`SimDisk`] in this file, then `file` (pages and sizes), `names` (directories),
//! `dice`.

mod dice;
mod file;
mod flush;
mod names;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::ops::Range;
use std::path::{Component, Path};
use std::time::Duration;

use dice::{CrashOdds, DiskRandom};
use file::FileState;
use flush::{ALL_PAGES, FlushOutcome, FlushScope};
use names::{Ino, Namespace, ROOT};

pub use file::PAGE_BYTES;
pub use flush::Flush;

/// The faults and the size of a disk.
///
/// Fault rates are in parts per million of the operations of the given kind. The default is a disk
/// of unlimited size that never fails, has no latency and performs all flushes.
#[derive(Clone, Debug)]
pub struct DiskFaults {
    /// Space limit in bytes, counted in whole pages. `None` means unlimited.
    pub space: Option<u64>,
    /// If `false`, flushes report success and do nothing. Used by the test which proves that a
    /// missing flush is detected.
    pub honour_flush: bool,
    /// If `false`, a flush of the whole disk reports success and does nothing, as on FUSE.
    pub honour_flush_all: bool,
    /// If `true`, a page can be overwritten only while a page is free, as on Btrfs and ZFS.
    pub copy_on_write: bool,
    /// If `true`, flushes that fail report ENOSPC instead of EIO, as on a full NFS server.
    pub flushes_lack_space: bool,
    /// The unit of torn writes in a crash, in bytes: a divisor of 4096, at least 512. With 4096
    /// (the default), pages are never torn.
    pub sector_bytes: usize,
    /// Rate of reads that fail with EIO.
    pub read_error_ppm: u32,
    /// Rate of writes that fail with EIO. An arbitrary subset of their pages is still written.
    pub write_error_ppm: u32,
    /// Rate of flushes that fail with EIO. No later flush makes the data durable that such a flush
    /// should have covered.
    pub flush_error_ppm: u32,
    /// Rate of name operations (creating, renaming or removing a file or directory) that fail with
    /// EIO and have no effect.
    pub name_error_ppm: u32,
    /// Rate of pages that are written to another page of the same file, while the write reports
    /// success.
    pub misdirected_ppm: u32,
    /// The usual latency of an operation. The actual latency is between 0.5 and 1.5 times this
    /// value.
    pub latency: Duration,
    /// Rate of operations that take `latency_slow` instead.
    pub slow_ppm: u32,
    /// The latency of a slow operation. The actual latency is between 0.5 and 1.5 times this value.
    pub latency_slow: Duration,
}

impl Default for DiskFaults {
    fn default() -> DiskFaults {
        DiskFaults {
            space: None,
            honour_flush: true,
            honour_flush_all: true,
            copy_on_write: false,
            flushes_lack_space: false,
            sector_bytes: PAGE_BYTES,
            read_error_ppm: 0,
            write_error_ppm: 0,
            flush_error_ppm: 0,
            name_error_ppm: 0,
            misdirected_ppm: 0,
            latency: Duration::ZERO,
            slow_ppm: 0,
            latency_slow: Duration::ZERO,
        }
    }
}

/// The kind of an operation, which determines its faults and latency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskOp {
    /// Reads bytes from a file.
    Read,
    /// Writes bytes to a file, changes its size, or reserves space for it.
    Write,
    /// Flushes a file, a directory or the whole disk.
    Flush,
    /// Changes a name.
    Name,
}

const OPS: usize = 4;

/// An open file. Valid until the file is closed or the machine crashes. Afterwards, operations with
/// it fail with EBADF.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileId(u64);

/// An entry of a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirEntry {
    /// The name, without the path of the directory.
    pub name: OsString,
    /// True for a directory, false for a file.
    pub is_dir: bool,
    /// Size of the file in bytes, or 0 for a directory.
    pub len: u64,
}

/// Options for opening a file. Reading is always allowed.
#[derive(Clone, Copy, Debug, Default)]
pub struct OpenMode {
    /// Creates the file if it does not exist.
    pub create: bool,
    /// Creates the file, and fails if it exists.
    pub create_new: bool,
    /// Truncates the file to zero bytes.
    pub truncate: bool,
}

#[derive(Clone, Debug)]
enum Inode {
    Dir,
    File { state: FileState, linked: bool, opens: u32 },
}

/// The disk of one simulated machine. It survives the crashes of the machine. A clone that has
/// [crashed](SimDisk::crash) is a snapshot of the disk.
#[derive(Clone, Debug)]
pub struct SimDisk {
    faults: DiskFaults,
    dice: DiskRandom,
    nodes: BTreeMap<Ino, Inode>,
    names: Namespace,
    handles: BTreeMap<FileId, Ino>,
    /// The number of the latest change. A flush covers all changes up to a number. These numbers
    /// also identify nodes and open files.
    seq: u64,
    /// Number of processes that ended without closing their files.
    boot: u64,
    used_pages: u64,
    fail_in: [Option<u64>; OPS],
    /// Number of calls that may still succeed, and number of calls that fail after that. See
    /// [`SimDisk::lack_handles`].
    lacking: (u64, u64),
    done: [u64; OPS],
}

impl SimDisk {
    /// Creates an empty disk. All of its random choices follow from `seed`.
    pub fn new(seed: u64, faults: DiskFaults) -> SimDisk {
        check(&faults);
        SimDisk {
            faults,
            dice: DiskRandom::new(seed),
            nodes: BTreeMap::from([(ROOT, Inode::Dir)]),
            names: Namespace::default(),
            handles: BTreeMap::new(),
            seq: 0,
            boot: 0,
            used_pages: 0,
            fail_in: [None; OPS],
            lacking: (0, 0),
            done: [0; OPS],
        }
    }

    // -- faults -----------------------------------------------------------------------------------

    /// Sets the faults that can occur from now on.
    pub fn set_faults(&mut self, faults: DiskFaults) {
        check(&faults);
        self.faults = faults;
    }

    /// Returns the faults that can occur.
    pub fn faults(&self) -> &DiskFaults {
        &self.faults
    }

    /// Makes the `n`-th operation of this kind fail once with EIO, counted from now. 0 is the next
    /// operation.
    pub fn fail_nth(&mut self, op: DiskOp, n: u64) {
        self.fail_in[op as usize] = Some(n);
    }

    /// Makes the process run out of file descriptors: the next `after` files and directories can
    /// still be opened, and the `count` attempts after them fail with EMFILE.
    pub fn lack_handles(&mut self, after: u64, count: u64) {
        self.lacking = (after, count);
    }

    fn take_handle(&mut self) -> io::Result<()> {
        let (after, count) = &mut self.lacking;
        if *after > 0 {
            *after -= 1;
            return Ok(());
        }
        match count.checked_sub(1) {
            Some(left) => {
                *count = left;
                Err(EMFILE.into())
            }
            None => Ok(()),
        }
    }

    /// Returns the latency that the executor must apply to the next operation of this kind.
    pub fn latency(&mut self, op: DiskOp) -> Duration {
        let slow = op != DiskOp::Name && self.dice.chance(self.faults.slow_ppm);
        self.dice.around(if slow { self.faults.latency_slow } else { self.faults.latency })
    }

    /// Returns the next number of the disk's random stream, to compare two runs.
    pub(super) fn next_random(&mut self) -> u64 {
        self.dice.word()
    }

    /// Returns the number of operations of this kind so far.
    pub fn ops(&self, op: DiskOp) -> u64 {
        self.done[op as usize]
    }

    /// Flips bit `bit % 8` of the durable byte at `offset`. Returns false if no byte is stored
    /// there, that is, beyond the durable size or in a hole. Unflushed writes of the same page hide
    /// the flipped bit, because they will overwrite it.
    pub fn flip_bit(&mut self, path: impl AsRef<Path>, offset: u64, bit: u8) -> io::Result<bool> {
        let ino = self.resolve(path.as_ref())?;
        Ok(self.file_mut(ino)?.flip_bit(offset, bit))
    }

    /// Flips a random durable bit of `path`. Returns the offset of its byte, or `None` if the
    /// random position is in a hole.
    pub fn flip_random_bit(&mut self, path: impl AsRef<Path>) -> io::Result<Option<u64>> {
        let ino = self.resolve(path.as_ref())?;
        let size = self.file_mut(ino)?.size_durable();
        if size == 0 {
            return Ok(None);
        }
        let (offset, bit) = (self.dice.below(size), self.dice.below(8) as u8);
        Ok(self.file_mut(ino)?.flip_bit(offset, bit).then_some(offset))
    }

    /// Simulates a power failure and a restart. Flushed data survives, and the seed decides the
    /// state of all other data. All open files become invalid. The resulting content of the disk is
    /// durable.
    pub fn crash(&mut self) {
        let odds = CrashOdds::draw(&mut self.dice);
        self.names.crash(&mut self.dice, odds);
        let known = self.names.known();
        self.nodes.retain(|ino, _| known.contains(ino));
        for node in self.nodes.values_mut() {
            if let Inode::File { state, linked, opens } = node {
                state.crash(&mut self.dice, odds, self.faults.sector_bytes);
                (*linked, *opens) = (true, 0);
            }
        }
        self.handles.clear();
        self.boot += 1;
        self.used_pages = self.nodes.values().map(Inode::pages_counted).sum();
    }

    /// Evicts the clean pages from the cache, which loses the writes whose flush has failed.
    pub fn evict(&mut self) {
        for node in self.nodes.values_mut() {
            if let Inode::File { state, .. } = node {
                state.evict();
            }
        }
    }

    /// Ends all uses of the disk by a process that was killed. All data remains, flushed or not. A
    /// file that was removed remains as long as a crash can undo its removal.
    pub(crate) fn process_killed(&mut self) {
        for node in self.nodes.values_mut() {
            if let Inode::File { opens, .. } = node {
                *opens = 0;
            }
        }
        self.handles.clear();
        self.boot += 1;
        self.forget_lost_nodes();
        self.used_pages = self.nodes.values().map(Inode::pages_counted).sum();
    }

    /// Counts one operation. Returns true if the operation must fail.
    fn strike(&mut self, op: DiskOp) -> bool {
        self.done[op as usize] += 1;
        let planned = match &mut self.fail_in[op as usize] {
            Some(0) => self.fail_in[op as usize].take().is_some(),
            Some(n) => {
                *n -= 1;
                false
            }
            None => false,
        };
        let ppm = match op {
            DiskOp::Read => self.faults.read_error_ppm,
            DiskOp::Write => self.faults.write_error_ppm,
            DiskOp::Flush => self.faults.flush_error_ppm,
            DiskOp::Name => self.faults.name_error_ppm,
        };
        planned || self.dice.chance(ppm)
    }

    // -- space ------------------------------------------------------------------------------------

    /// Returns the number of used bytes: all pages that are written or reserved in files that have
    /// a name or are open.
    pub fn used(&self) -> u64 {
        self.used_pages * PAGE_BYTES as u64
    }

    /// Returns the number of free bytes, or `u64::MAX` if there is no limit.
    pub fn free(&self) -> u64 {
        self.faults.space.map_or(u64::MAX, |space| space.saturating_sub(self.used()))
    }

    /// Returns the number of pages whose latest write has not been flushed.
    pub fn unflushed_pages(&self) -> u64 {
        self.nodes
            .values()
            .map(|node| if let Inode::File { state, .. } = node { state.pages_unflushed() } else { 0 })
            .sum()
    }

    // -- files ------------------------------------------------------------------------------------

    /// Opens a file.
    ///
    /// # Errors
    /// Returns ENOENT, EEXIST (with `create_new`), EISDIR and ENOTDIR like the operating system.
    /// Returns EIO if the file must be created and a fault is due, and EMFILE after
    /// [`SimDisk::lack_handles`].
    pub fn open(&mut self, path: impl AsRef<Path>, mode: OpenMode) -> io::Result<FileId> {
        self.take_handle()?;
        let place = self.place(path.as_ref())?;
        let ino = match self.names.lookup(place.0, &place.1) {
            Some(_) if mode.create_new => return Err(EEXIST.into()),
            Some(ino) => ino,
            None if mode.create || mode.create_new => self.make(place, Inode::new_file())?,
            None => return Err(ENOENT.into()),
        };
        self.file_mut(ino)?;
        if mode.truncate {
            self.resize(ino, 0);
        }
        let id = FileId(self.next_seq());
        self.handles.insert(id, ino);
        if let Some(Inode::File { opens, .. }) = self.nodes.get_mut(&ino) {
            *opens += 1;
        }
        Ok(id)
    }

    /// Closes a file, without a flush.
    pub fn close(&mut self, id: FileId) {
        if let Some(ino) = self.handles.remove(&id) {
            self.recount(ino, |linked, opens| (linked, opens - 1));
            if matches!(self.nodes.get(&ino), Some(Inode::File { linked: false, opens: 0, .. })) {
                self.forget_lost_nodes();
            }
        }
    }

    /// Returns the size in bytes.
    pub fn len(&self, id: FileId) -> io::Result<u64> {
        match self.nodes.get(self.handles.get(&id).ok_or(EBADF)?) {
            Some(Inode::File { state, .. }) => Ok(state.size()),
            _ => Err(EBADF.into()),
        }
    }

    /// Reads until the buffer is full or the file ends. Returns the number of bytes read.
    #[inline(never)]
    pub fn read_at(&mut self, id: FileId, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        let ino = self.handle(id)?;
        if self.strike(DiskOp::Read) {
            return Err(EIO.into());
        }
        Ok(self.file_mut(ino)?.read(offset, buf))
    }

    /// Writes all of `bytes`, and grows the file if necessary.
    ///
    /// # Errors
    /// Returns ENOSPC if the disk becomes full. The pages that still fitted are written. Returns
    /// EIO if a fault is due. An arbitrary subset of the pages is then written.
    pub fn write_at(&mut self, id: FileId, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.write_slices_at(id, offset, &[bytes])
    }

    /// Like [`SimDisk::write_at`], for the concatenation of `slices`.
    #[inline(never)]
    pub(crate) fn write_slices_at(&mut self, id: FileId, mut offset: u64, slices: &[&[u8]]) -> io::Result<()> {
        let ino = self.handle(id)?;
        let fails = self.strike(DiskOp::Write);
        let seq = self.next_seq();
        for bytes in slices {
            self.write_slice(ino, offset, bytes, seq, fails)?;
            offset += bytes.len() as u64;
        }
        if fails { Err(EIO.into()) } else { Ok(()) }
    }

    /// Writes `bytes` as a part of the operation `seq`. If it `fails`, only some pages are written.
    fn write_slice(&mut self, ino: Ino, offset: u64, bytes: &[u8], seq: u64, fails: bool) -> io::Result<()> {
        for part in file::parts(offset, bytes.len()) {
            if fails && self.dice.chance(500_000) {
                continue;
            }
            if self.faults.copy_on_write && self.free() < PAGE_BYTES as u64 {
                return Err(ENOSPC.into());
            }
            self.take_page(ino, part.page)?;
            let page = self.aim(ino, part.page);
            let state = self.file_mut(ino)?;
            state.write_page(page, part.within, &bytes[part.at..part.at + part.len], seq);
            let end = offset + (part.at + part.len) as u64;
            if end > state.size() {
                state.set_size(end, seq);
            }
        }
        Ok(())
    }

    /// Reserves space for `offset..offset + len`, and grows the file to the end of this range if it
    /// is shorter. New bytes read as zeros.
    ///
    /// # Errors
    /// Returns ENOSPC without reserving any space, or EIO if a fault is due.
    #[inline(never)]
    pub fn allocate(&mut self, id: FileId, offset: u64, len: u64) -> io::Result<()> {
        let ino = self.handle(id)?;
        if self.strike(DiskOp::Write) {
            return Err(EIO.into());
        }
        let end = offset + len;
        let pages = offset / PAGE_BYTES as u64..end.div_ceil(PAGE_BYTES as u64);
        let state = self.file_mut(ino)?;
        let missing = pages.clone().filter(|page| !state.is_allocated(*page)).count() as u64;
        if missing * PAGE_BYTES as u64 > self.free() {
            return Err(ENOSPC.into());
        }
        for page in pages {
            self.take_page(ino, page)?;
        }
        let grown = self.file_mut(ino)?.size().max(end);
        self.resize(ino, grown);
        Ok(())
    }

    /// Truncates the file, or extends it with a hole.
    pub fn set_len(&mut self, id: FileId, len: u64) -> io::Result<()> {
        let ino = self.handle(id)?;
        if self.strike(DiskOp::Write) {
            return Err(EIO.into());
        }
        self.resize(ino, len);
        Ok(())
    }

    /// Frees the pages of `offset..offset + len`, which then read as zeros.
    pub(crate) fn punch_hole(&mut self, id: FileId, offset: u64, len: u64) -> io::Result<()> {
        let ino = self.handle(id)?;
        if self.strike(DiskOp::Write) {
            return Err(EIO.into());
        }
        let (seq, state) = (self.next_seq(), self.file_mut(ino)?);
        let before = state.pages_allocated();
        state.free_pages(offset / PAGE_BYTES as u64..(offset + len) / PAGE_BYTES as u64, seq);
        self.used_pages -= before - state.pages_allocated();
        Ok(())
    }

    fn resize(&mut self, ino: Ino, len: u64) {
        let seq = self.next_seq();
        if let Some(Inode::File { state, .. }) = self.nodes.get_mut(&ino) {
            let before = state.pages_allocated();
            state.set_size(len, seq);
            self.used_pages -= before - state.pages_allocated();
        }
    }

    /// Allocates space for a page, unless the page already has some.
    fn take_page(&mut self, ino: Ino, page: u64) -> io::Result<()> {
        if self.file_mut(ino)?.is_allocated(page) {
            return Ok(());
        }
        if self.free() < PAGE_BYTES as u64 {
            return Err(ENOSPC.into());
        }
        self.file_mut(ino)?.allocate(page);
        self.used_pages += 1;
        Ok(())
    }

    /// Returns the page to which a write of `page` really goes.
    fn aim(&mut self, ino: Ino, page: u64) -> u64 {
        if !self.dice.chance(self.faults.misdirected_ppm) {
            return page;
        }
        let known = self.file_mut(ino).map_or(0, |state| state.pages_known());
        let other = self.dice.below(known.max(1));
        self.file_mut(ino).ok().and_then(|state| state.nth_page(other)).unwrap_or(page)
    }

    // -- flushes ----------------------------------------------------------------------------------

    /// Begins a flush of a file's data and size. The flush covers everything that has been written
    /// so far.
    pub fn flush_begin(&mut self, id: FileId) -> io::Result<Flush> {
        self.flush_range_begin(id, 0..u64::MAX)
    }

    /// Like [`SimDisk::flush_begin`], for the size and the pages with these `bytes`.
    pub fn flush_range_begin(&mut self, id: FileId, bytes: Range<u64>) -> io::Result<Flush> {
        let (ino, page) = (self.handle(id)?, PAGE_BYTES as u64);
        self.file_mut(ino)?.flushing += 1;
        Ok(self.flush_of(FlushScope::File(ino, bytes.start / page..bytes.end.div_ceil(page))))
    }

    /// Begins a flush of the names in a directory.
    pub fn flush_dir_begin(&mut self, path: impl AsRef<Path>) -> io::Result<Flush> {
        self.take_handle()?;
        let ino = self.resolve(path.as_ref())?;
        match self.nodes.get(&ino) {
            Some(Inode::Dir) => Ok(self.flush_of(FlushScope::Dir(ino))),
            _ => Err(ENOTDIR.into()),
        }
    }

    /// Begins a flush of the whole disk.
    pub fn flush_all_begin(&mut self) -> io::Result<Flush> {
        for node in self.nodes.values_mut() {
            if let Inode::File { state, .. } = node {
                state.flushing += 1;
            }
        }
        Ok(self.flush_of(FlushScope::All))
    }

    /// Completes a flush, which makes the covered changes durable.
    ///
    /// # Errors
    /// Returns EIO if a fault is due. The covered changes may then be lost, and no other flush
    /// makes them durable. Returns EBADF, without any effect, if the flush began before a crash.
    #[inline(never)]
    pub fn flush_end(&mut self, flush: Flush) -> io::Result<()> {
        if flush.boot != self.boot {
            return Err(EBADF.into());
        }
        let is_supported = self.faults.honour_flush_all || !matches!(flush.scope, FlushScope::All);
        let has_effect = self.faults.honour_flush && is_supported && !flush.is_cancelled;
        let outcome = match (self.strike(DiskOp::Flush), has_effect) {
            (true, _) => FlushOutcome::Failed,
            (false, true) => FlushOutcome::Done,
            (false, false) => FlushOutcome::Ignored,
        };
        match &flush.scope {
            FlushScope::File(ino, pages) => {
                self.nodes.get_mut(ino).into_iter().for_each(|node| node.flushed(pages.clone(), flush.upto, outcome))
            }
            FlushScope::All => self.nodes.values_mut().for_each(|node| node.flushed(ALL_PAGES, flush.upto, outcome)),
            FlushScope::Dir(_) => {}
        }
        match (outcome, flush.scope) {
            (FlushOutcome::Failed, _) if self.faults.flushes_lack_space => return Err(ENOSPC.into()),
            (FlushOutcome::Failed, _) => return Err(EIO.into()),
            (FlushOutcome::Ignored, _) | (_, FlushScope::File(..)) => return Ok(()),
            (FlushOutcome::Done, FlushScope::Dir(ino)) => self.names.flush(Some(ino), flush.upto),
            (FlushOutcome::Done, FlushScope::All) => self.names.flush(None, flush.upto),
        }
        self.forget_lost_nodes();
        Ok(())
    }

    /// Flushes a file's data and size immediately.
    pub fn sync_data(&mut self, id: FileId) -> io::Result<()> {
        let flush = self.flush_begin(id)?;
        self.flush_end(flush)
    }

    /// Flushes the names in a directory immediately.
    pub fn sync_dir(&mut self, path: impl AsRef<Path>) -> io::Result<()> {
        let flush = self.flush_dir_begin(path)?;
        self.flush_end(flush)
    }

    /// Flushes the whole disk immediately.
    pub fn sync_fs(&mut self) -> io::Result<()> {
        let flush = self.flush_all_begin()?;
        self.flush_end(flush)
    }

    fn flush_of(&self, scope: FlushScope) -> Flush {
        Flush { scope, upto: self.seq, boot: self.boot, is_cancelled: false }
    }

    // -- names ------------------------------------------------------------------------------------

    /// Creates one directory.
    pub fn create_dir(&mut self, path: impl AsRef<Path>) -> io::Result<()> {
        let place = self.place(path.as_ref())?;
        if self.names.lookup(place.0, &place.1).is_some() {
            return Err(EEXIST.into());
        }
        self.make(place, Inode::Dir).map(drop)
    }

    /// Creates a directory and all missing parent directories.
    pub fn create_dir_all(&mut self, path: impl AsRef<Path>) -> io::Result<()> {
        let mut dir = ROOT;
        for name in names_of(path.as_ref())? {
            dir = match self.names.lookup(dir, &name) {
                Some(ino) => ino,
                None => self.make((dir, name), Inode::Dir)?,
            };
            if !matches!(self.nodes.get(&dir), Some(Inode::Dir)) {
                return Err(ENOTDIR.into());
            }
        }
        Ok(())
    }

    /// Removes the name of a file. Open files continue to work. The space becomes free when the
    /// last of them is closed.
    pub fn remove_file(&mut self, path: impl AsRef<Path>) -> io::Result<()> {
        let place = self.place(path.as_ref())?;
        let ino = self.names.lookup(place.0, &place.1).ok_or(ENOENT)?;
        self.file_mut(ino)?;
        self.unlink(place, ino)
    }

    /// Removes an empty directory. Fails with ENOTEMPTY, ENOENT or ENOTDIR.
    pub fn remove_dir(&mut self, path: impl AsRef<Path>) -> io::Result<()> {
        let place = self.place(path.as_ref())?;
        let ino = self.names.lookup(place.0, &place.1).ok_or(ENOENT)?;
        match self.nodes.get(&ino) {
            Some(Inode::Dir) if self.names.entries(ino).next().is_some() => Err(ENOTEMPTY.into()),
            Some(Inode::Dir) => self.unlink(place, ino),
            _ => Err(ENOTDIR.into()),
        }
    }

    /// Removes a directory and all of its contents.
    pub fn remove_dir_all(&mut self, path: impl AsRef<Path>) -> io::Result<()> {
        let place = self.place(path.as_ref())?;
        let ino = self.names.lookup(place.0, &place.1).ok_or(ENOENT)?;
        match self.nodes.get(&ino) {
            Some(Inode::Dir) => self.remove_tree(place, ino),
            _ => Err(ENOTDIR.into()),
        }
    }

    fn remove_tree(&mut self, place: (Ino, OsString), ino: Ino) -> io::Result<()> {
        let inside: Vec<(OsString, Ino)> = self.names.entries(ino).map(|(name, ino)| (name.clone(), ino)).collect();
        for (name, child) in inside {
            self.remove_tree((ino, name), child)?;
        }
        self.unlink(place, ino)
    }

    fn unlink(&mut self, place: (Ino, OsString), ino: Ino) -> io::Result<()> {
        if self.strike(DiskOp::Name) {
            return Err(EIO.into());
        }
        let seq = self.next_seq();
        self.names.unlink(seq, place);
        self.recount(ino, |_, opens| (false, opens));
        Ok(())
    }

    /// Renames a file or directory atomically. An existing file at `to` is replaced.
    pub fn rename(&mut self, from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
        let (from, to) = (self.place(from.as_ref())?, self.place(to.as_ref())?);
        let moved = self.names.lookup(from.0, &from.1).ok_or(ENOENT)?;
        let replaced = self.names.lookup(to.0, &to.1).filter(|ino| *ino != moved);
        if replaced.is_some_and(|ino| matches!(self.nodes.get(&ino), Some(Inode::Dir))) {
            return Err(EISDIR.into());
        }
        if self.strike(DiskOp::Name) {
            return Err(EIO.into());
        }
        let seq = self.next_seq();
        self.names.rename(seq, from, to);
        if let Some(ino) = replaced {
            self.recount(ino, |_, opens| (false, opens));
        }
        Ok(())
    }

    /// Returns the entries of a directory, sorted by name.
    pub fn read_dir(&self, path: impl AsRef<Path>) -> io::Result<Vec<DirEntry>> {
        let dir = self.resolve(path.as_ref())?;
        if !matches!(self.nodes.get(&dir), Some(Inode::Dir)) {
            return Err(ENOTDIR.into());
        }
        Ok(self.names.entries(dir).map(|(name, ino)| self.entry(name.clone(), ino)).collect())
    }

    /// Returns the entry at `path`, or `None` if the path does not exist.
    pub fn find(&self, path: impl AsRef<Path>) -> Option<DirEntry> {
        let path = path.as_ref();
        let ino = self.resolve(path).ok()?;
        Some(self.entry(path.file_name().unwrap_or_default().to_owned(), ino))
    }

    fn entry(&self, name: OsString, ino: Ino) -> DirEntry {
        match self.nodes.get(&ino) {
            Some(Inode::File { state, .. }) => DirEntry { name, is_dir: false, len: state.size() },
            _ => DirEntry { name, is_dir: true, len: 0 },
        }
    }

    fn make(&mut self, place: (Ino, OsString), node: Inode) -> io::Result<Ino> {
        if self.strike(DiskOp::Name) {
            return Err(EIO.into());
        }
        let ino = self.next_seq();
        self.nodes.insert(ino, node);
        self.names.link(ino, place, ino);
        Ok(ino)
    }

    /// Returns the directory that contains `path`, and the name in it. The directory must exist.
    fn place(&self, path: &Path) -> io::Result<(Ino, OsString)> {
        let mut names = names_of(path)?;
        let name = names.pop().ok_or(EEXIST)?;
        let dir = self.walk(names)?;
        match self.nodes.get(&dir) {
            Some(Inode::Dir) => Ok((dir, name)),
            _ => Err(ENOTDIR.into()),
        }
    }

    fn resolve(&self, path: &Path) -> io::Result<Ino> {
        self.walk(names_of(path)?)
    }

    fn walk(&self, names: Vec<OsString>) -> io::Result<Ino> {
        let found = names.iter().try_fold(ROOT, |dir, name| self.names.lookup(dir, name));
        found.ok_or_else(|| ENOENT.into())
    }

    // -- book-keeping -----------------------------------------------------------------------------

    fn next_seq(&mut self) -> u64 {
        self.seq += 1;
        self.seq
    }

    fn handle(&self, id: FileId) -> io::Result<Ino> {
        self.handles.get(&id).copied().ok_or_else(|| EBADF.into())
    }

    fn file_mut(&mut self, ino: Ino) -> io::Result<&mut FileState> {
        match self.nodes.get_mut(&ino) {
            Some(Inode::File { state, .. }) => Ok(state),
            Some(Inode::Dir) => Err(EISDIR.into()),
            None => Err(EBADF.into()),
        }
    }

    /// Changes whether a file has a name and how often it is open. Updates the number of used pages
    /// accordingly.
    fn recount(&mut self, ino: Ino, change: impl FnOnce(bool, u32) -> (bool, u32)) {
        let Some(node) = self.nodes.get_mut(&ino) else { return };
        self.used_pages -= node.pages_counted();
        if let Inode::File { linked, opens, .. } = node {
            (*linked, *opens) = change(*linked, *opens);
        }
        self.used_pages += node.pages_counted();
    }

    /// Drops the nodes that no crash can restore.
    fn forget_lost_nodes(&mut self) {
        let known = self.names.known();
        self.nodes.retain(|ino, node| known.contains(ino) || node.is_open());
    }
}

impl Inode {
    fn new_file() -> Inode {
        Inode::File { state: FileState::default(), linked: true, opens: 0 }
    }

    fn flushed(&mut self, pages: Range<u64>, upto: u64, outcome: FlushOutcome) {
        let Inode::File { state, .. } = self else { return };
        // A file that was created during a flush of the whole disk was not counted by that flush.
        state.flushing = state.flushing.saturating_sub(1);
        match outcome {
            FlushOutcome::Done => state.flush(pages, upto),
            FlushOutcome::Failed => state.abandon(pages, upto),
            FlushOutcome::Ignored => {}
        }
    }

    fn is_open(&self) -> bool {
        matches!(self, Inode::File { opens: 1.., .. })
    }

    fn pages_counted(&self) -> u64 {
        match self {
            Inode::File { state, linked, opens } if *linked || *opens > 0 => state.pages_allocated(),
            _ => 0,
        }
    }
}

fn check(faults: &DiskFaults) {
    let sector = faults.sector_bytes;
    assert!(
        (512..=PAGE_BYTES).contains(&sector) && PAGE_BYTES.is_multiple_of(sector),
        "no disk has sectors of {sector} bytes"
    );
}

/// Returns the components of a path from the root. Relative paths also start at the root. Links and
/// `..` are not supported.
fn names_of(path: &Path) -> io::Result<Vec<OsString>> {
    let mut names = Vec::new();
    for component in path.components() {
        match component {
            Component::Normal(name) => names.push(name.to_owned()),
            Component::RootDir | Component::CurDir => {}
            Component::ParentDir | Component::Prefix(_) => return Err(io::ErrorKind::InvalidInput.into()),
        }
    }
    Ok(names)
}

/// A Linux error number, so that callers that check `raw_os_error` get the same values as on a real
/// machine.
#[derive(Clone, Copy)]
struct Errno(i32);

const ENOENT: Errno = Errno(2);
const EIO: Errno = Errno(5);
const EMFILE: Errno = Errno(24);
const EBADF: Errno = Errno(9);
const EEXIST: Errno = Errno(17);
const ENOTDIR: Errno = Errno(20);
const EISDIR: Errno = Errno(21);
const ENOSPC: Errno = Errno(28);
const ENOTEMPTY: Errno = Errno(39);

impl From<Errno> for io::Error {
    fn from(errno: Errno) -> io::Error {
        io::Error::from_raw_os_error(errno.0)
    }
}
