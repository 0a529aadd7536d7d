//! Open files, locks and operations on the disk of a simulated machine.

use crate::fs::file::options::OpenOptions;
use crate::sim::SimMachine;
use crate::sim::disk::{DiskOp, FileId, Flush, OpenMode, SimDisk};
use crate::time::{Sleep, sleep};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// Alignment in bytes that the simulated disk requires for direct I/O.
const ALIGNMENT: usize = 4096;
// Every buffer that can be written to a real disk can also be written to the simulated one.
const _: () = assert!(crate::memory::dma::PAGE.is_multiple_of(ALIGNMENT));

/// An open file on a simulated disk.
pub(crate) struct SimFile {
    machine: Rc<SimMachine>,
    id: FileId,
    pub(crate) direct: bool,
    pub(crate) synchronous: bool,
    write: bool,
}

impl SimFile {
    pub(crate) async fn open(machine: Rc<SimMachine>, path: &Path, options: OpenOptions) -> io::Result<SimFile> {
        let OpenOptions { direct, create, create_new, write, truncate, synchronous } = options;
        let mode = OpenMode { create, create_new, truncate };
        let id = machine.name_op(|disk| disk.open(path, mode)).await?;
        Ok(SimFile { machine, id, direct, synchronous, write })
    }

    pub(crate) async fn read_whole(machine: Rc<SimMachine>, path: &Path) -> io::Result<Vec<u8>> {
        let file = SimFile::open(machine, path, OpenOptions::default()).await?;
        let mut bytes = vec![0; file.len()? as usize];
        let read = file.read(0, &mut bytes).await?;
        bytes.truncate(read);
        Ok(bytes)
    }

    pub(crate) fn alignment(&self) -> usize {
        if self.direct { ALIGNMENT } else { 1 }
    }

    pub(crate) async fn write(&self, offset: u64, slices: &[&[u8]]) -> io::Result<()> {
        self.check_writable()?;
        self.machine.shared.note(offset ^ 0x77);
        self.machine.file_op(DiskOp::Write, |disk| disk.write_slices_at(self.id, offset, slices)).await?;
        if self.synchronous {
            let len: usize = slices.iter().map(|slice| slice.len()).sum();
            self.machine.flush(|disk| disk.flush_range_begin(self.id, offset..offset + len as u64)).await?;
        }
        Ok(())
    }

    pub(crate) async fn read(&self, offset: u64, bytes: &mut [u8]) -> io::Result<usize> {
        self.machine.file_op(DiskOp::Read, |disk| disk.read_at(self.id, offset, bytes)).await
    }

    pub(crate) async fn sync(&self) -> io::Result<()> {
        self.machine.flush(|disk| disk.flush_begin(self.id)).await
    }

    pub(crate) async fn allocate(&self, offset: u64, len: u64) -> io::Result<()> {
        self.check_writable()?;
        self.machine.file_op(DiskOp::Write, |disk| disk.allocate(self.id, offset, len)).await
    }

    pub(crate) async fn punch_hole(&self, offset: u64, len: u64) -> io::Result<()> {
        self.check_writable()?;
        self.machine.file_op(DiskOp::Write, |disk| disk.punch_hole(self.id, offset, len)).await
    }

    pub(crate) async fn set_len(&self, len: u64) -> io::Result<()> {
        self.check_writable()?;
        self.machine.file_op(DiskOp::Write, |disk| disk.set_len(self.id, len)).await
    }

    pub(crate) fn len(&self) -> io::Result<u64> {
        self.machine.disk.borrow().len(self.id)
    }

    fn check_writable(&self) -> io::Result<()> {
        const EBADF: i32 = 9;
        if self.write { Ok(()) } else { Err(io::Error::from_raw_os_error(EBADF)) }
    }
}

impl Drop for SimFile {
    fn drop(&mut self) {
        self.machine.disk.borrow_mut().close(self.id);
    }
}

/// A file lock held by a simulated process. It ends with its process at the latest.
pub(crate) struct SimLock {
    machine: Rc<SimMachine>,
    path: PathBuf,
    process: u32,
}

impl SimLock {
    pub(crate) async fn take(machine: Rc<SimMachine>, path: PathBuf) -> io::Result<SimLock> {
        let mode = OpenMode { create: true, ..OpenMode::default() };
        machine.name_op(|disk| disk.open(&path, mode).map(|id| disk.close(id))).await?;
        let process = machine.process();
        if machine.locks.borrow_mut().insert(path.clone(), process) == Some(process) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(SimLock { machine, path, process })
    }
}

impl Drop for SimLock {
    fn drop(&mut self) {
        let mut locks = self.machine.locks.borrow_mut();
        // A value that outlived its process must not release the lock of a later process.
        if locks.get(&self.path) == Some(&self.process) {
            locks.remove(&self.path);
        }
    }
}

/// A flush that a task waits for. If the task stops waiting, an error of the flush is lost.
struct RunningFlush<'a> {
    machine: &'a SimMachine,
    flush: Option<Flush>,
}

impl Drop for RunningFlush<'_> {
    fn drop(&mut self) {
        if let Some(flush) = self.flush.take().and_then(Flush::cancelled) {
            _ = self.machine.disk.borrow_mut().flush_end(flush);
        }
    }
}

/// The disk operations that a task waits for.
impl SimMachine {
    /// Performs one operation on a file. The seed decides whether the operation takes effect when
    /// it is submitted or when it completes. A flush that begins in between may therefore include
    /// the operation or not. If the future is dropped, the operation may or may not have taken
    /// effect.
    async fn file_op<T>(&self, op: DiskOp, run: impl FnOnce(&mut SimDisk) -> io::Result<T>) -> io::Result<T> {
        if self.draw_early_effect() {
            let result = run(&mut self.disk.borrow_mut());
            self.latency(op).await;
            result
        } else {
            self.latency(op).await;
            run(&mut self.disk.borrow_mut())
        }
    }

    /// Performs one operation on names. It takes effect immediately, and its result arrives after
    /// the latency.
    pub(crate) async fn name_op<T>(&self, run: impl FnOnce(&mut SimDisk) -> io::Result<T>) -> io::Result<T> {
        let result = run(&mut self.disk.borrow_mut());
        self.shared.note(0x4e);
        self.latency(DiskOp::Name).await;
        result
    }

    /// Performs one flush. It covers the operations that took effect before it began, and makes
    /// them durable when it completes.
    pub(crate) async fn flush(&self, begin: impl FnOnce(&mut SimDisk) -> io::Result<Flush>) -> io::Result<()> {
        let mut running = RunningFlush { machine: self, flush: Some(begin(&mut self.disk.borrow_mut())?) };
        self.latency(DiskOp::Flush).await;
        self.shared.note(0xf1);
        self.disk.borrow_mut().flush_end(running.flush.take().expect("a flush ends once"))
    }

    fn latency(&self, op: DiskOp) -> Sleep {
        sleep(self.draw_latency(op))
    }
}
