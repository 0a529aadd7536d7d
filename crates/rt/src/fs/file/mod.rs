//! Files: with direct I/O where possible, through io_uring where available, and simulated on a
//! simulated machine.
//!
//! Invariants: a buffer is returned with the result, also after an error. A read or write that the
//! kernel interrupted or shortened is continued. If the future of a write is dropped, the write may
//! still take effect.

pub(crate) mod options;

use crate::fs::deferral_state::RATIONED_PIECE_BYTES;
use crate::fs::rationing::{RationedRead, has_rationed_reads};
use crate::memory::dma::{DmaBuf, PAGE};
use crate::memory::parts::UnwrittenParts;
use crate::reactor::driver::Driver;
use crate::reactor::shard::Shard;
use crate::stats::counters::{ShardCounter, record};
use crate::task::blocking::{run_blocking, run_blocking_as};
use bytes::Bytes;
use compio::BufResult;
use compio::buf::{IntoInner, IoBuf, IoBufMut, SetLen};
use compio::driver::op;
use rustix::fs::{AtFlags, FallocateFlags, Mode, OFlags, StatxFlags};
use std::cell::Cell;
use std::io;
use std::mem::MaybeUninit;
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

pub use crate::fs::disk_queue::IoClass;
pub use options::OpenOptions;

/// An open file of this shard. Clones refer to the same open file.
#[derive(Clone)]
pub struct File(Rc<FileBackend>);

enum FileBackend {
    Real(Real),
    #[cfg(feature = "sim")]
    Sim(crate::sim::SimFile),
}

struct Real {
    fd: Arc<OwnedFd>,
    driver: Rc<Driver>,
    direct: bool,
    synchronous: bool,
    alignment: usize,
    /// The file size that the space limit has counted. `None` if the file does not count towards
    /// the limit.
    counted: Option<Cell<u64>>,
}

impl File {
    /// Opens `path`.
    ///
    /// # Errors
    /// Returns the error of the operating system.
    pub async fn open(path: &Path, options: OpenOptions) -> io::Result<File> {
        let shard = Shard::current();
        #[cfg(feature = "sim")]
        if let crate::reactor::shard::Machine::Sim(machine) = &shard.machine {
            let file = crate::sim::SimFile::open(machine.clone(), path, options).await?;
            return Ok(File(Rc::new(FileBackend::Sim(file))));
        }
        let driver = shard.driver().expect("a machine that is not simulated has a driver").clone();
        let hub = shard.hub.clone();
        let counted = hub.space.covers(path);
        let wanted = OpenOptions { direct: options.direct && hub.config.direct_io, ..options };
        let path = path.to_path_buf();
        let (fd, direct, alignment, size) = run_blocking(move || {
            let cut = if counted && options.truncate { size_of(&path) } else { 0 };
            let opened = open_real(&path, wanted)?;
            hub.space.release(cut);
            Ok::<_, io::Error>(opened)
        })
        .await?;
        let (counted, synchronous) = (counted.then(|| Cell::new(size)), options.synchronous);
        Ok(File(Rc::new(FileBackend::Real(Real { fd: Arc::new(fd), driver, direct, synchronous, alignment, counted }))))
    }

    /// Returns true if the file bypasses the page cache. Offsets, lengths and buffers must then be
    /// multiples of [`File::alignment`].
    pub fn is_direct(&self) -> bool {
        match &*self.0 {
            FileBackend::Real(file) => file.direct,
            #[cfg(feature = "sim")]
            FileBackend::Sim(file) => file.direct,
        }
    }

    /// Returns the alignment in bytes that offsets and lengths of direct reads and writes need: 512
    /// to 4096, or 1 for files that use the page cache.
    pub fn alignment(&self) -> usize {
        match &*self.0 {
            FileBackend::Real(file) => file.alignment,
            #[cfg(feature = "sim")]
            FileBackend::Sim(file) => file.alignment(),
        }
    }

    /// Writes all of `buf` at `offset`.
    ///
    /// # Errors
    /// Returns the error of the operating system, or `InvalidInput` if the file is direct and the
    /// offset or the length is not aligned. After an error, any part of the bytes may have been
    /// written.
    pub async fn write_at(&self, class: IoClass, offset: u64, buf: DmaBuf) -> (io::Result<()>, DmaBuf) {
        if let Err(error) = self.check_aligned(offset, buf.len()) {
            return (Err(error), buf);
        }
        let len = buf.len();
        let (result, buf) = self.timed(class, FileOperation::Write, move |file| file.write(class, offset, buf)).await;
        count(class, FileOperation::Write, if result.is_ok() { len } else { 0 });
        (result, buf)
    }

    /// Writes all of `parts` at `offset`, one after the other, without copying them. Each part
    /// consists of whole pages of memory.
    ///
    /// # Errors
    /// See [`File::write_at`].
    ///
    /// # Panics
    /// Panics if a part does not begin and end at a page boundary.
    pub async fn write_pages_at(&self, class: IoClass, offset: u64, parts: Vec<Bytes>) -> io::Result<()> {
        let is_whole = |part: &Bytes| part.as_ptr().addr().is_multiple_of(PAGE) && part.len().is_multiple_of(PAGE);
        assert!(parts.iter().all(is_whole), "direct I/O needs whole pages");
        let len = parts.iter().map(Bytes::len).sum();
        self.check_aligned(offset, len)?;
        let write = async move |file: &FileBackend| {
            if let Err(error) = file.grow(offset + len as u64) {
                return (Err(error), ());
            }
            let result = file.write_parts(class, offset, UnwrittenParts::new(parts)).await;
            file.correct_size(offset + len as u64, result.is_ok());
            (result, ())
        };
        let (result, ()) = self.timed(class, FileOperation::Write, write).await;
        count(class, FileOperation::Write, if result.is_ok() { len } else { 0 });
        result
    }

    /// Writes all of `bytes` at `offset`, one after the other.
    ///
    /// # Errors
    /// See [`File::write_at`].
    ///
    /// # Panics
    /// Panics if the file is direct, because these bytes are not aligned.
    pub(crate) async fn write_all_at(&self, class: IoClass, offset: u64, bytes: Vec<Bytes>) -> io::Result<()> {
        assert!(!self.is_direct(), "a direct file is written from aligned buffers");
        let mut place = offset;
        let mut buf = DmaBuf::new(bytes.iter().map(Bytes::len).sum::<usize>().min(1 << 20));
        for mut part in bytes {
            while !part.is_empty() {
                let fits = part.len().min(buf.capacity() - buf.len());
                buf.extend_from_slice(&part.split_to(fits));
                if buf.len() == buf.capacity() {
                    buf = self.write_some(class, &mut place, buf).await?;
                }
            }
        }
        self.write_some(class, &mut place, buf).await.map(drop)
    }

    async fn write_some(&self, class: IoClass, place: &mut u64, buf: DmaBuf) -> io::Result<DmaBuf> {
        let (result, mut buf) = self.write_at(class, *place, buf).await;
        result?;
        *place += buf.len() as u64;
        buf.clear();
        Ok(buf)
    }

    /// Reads from `offset` until `buf` is filled to its capacity or the file ends. Sets the length
    /// of `buf` to the number of bytes read, and returns this number.
    ///
    /// # Errors
    /// See [`File::write_at`]. After an error, the buffer is empty.
    pub async fn read_at(&self, class: IoClass, offset: u64, buf: DmaBuf) -> (io::Result<usize>, DmaBuf) {
        self.read_into(class, offset, buf.capacity(), buf).await
    }

    /// Reads the bytes of `range` into a new buffer, or fewer if the file ends before.
    ///
    /// # Errors
    /// See [`File::write_at`].
    pub async fn read_range(&self, class: IoClass, range: Range<u64>) -> io::Result<DmaBuf> {
        let len = (range.end - range.start) as usize;
        let (result, buf) = self.read_into(class, range.start, len, DmaBuf::new(len)).await;
        result.map(|_| buf)
    }

    async fn read_into(&self, class: IoClass, offset: u64, len: usize, buf: DmaBuf) -> (io::Result<usize>, DmaBuf) {
        if let Err(error) = self.check_aligned(offset, len) {
            return (Err(error), buf);
        }
        let (result, mut buf) =
            self.timed(class, FileOperation::Read, move |file| file.read(class, offset, len, buf)).await;
        buf.set_filled(*result.as_ref().unwrap_or(&0));
        count(class, FileOperation::Read, buf.len());
        (result, buf)
    }

    /// Makes all writes that completed before this call durable: the data, and the size if it grew
    /// (fdatasync).
    ///
    /// # Errors
    /// Returns the error of the operating system. After an error, the content of the disk is
    /// unknown. Never retry a failed flush.
    pub async fn sync_data(&self, class: IoClass) -> io::Result<()> {
        let (result, ()) =
            self.timed(class, FileOperation::Flush, |file| async move { (file.sync(class).await, ()) }).await;
        count(class, FileOperation::Flush, 0);
        result
    }

    /// Reserves disk space for `offset..offset + len`, and grows the file to the end of this range
    /// if it is shorter. New bytes read as zeros.
    ///
    /// # Errors
    /// Returns the error of the operating system, or ENOSPC if the space limit would be exceeded.
    pub async fn allocate(&self, offset: u64, len: u64) -> io::Result<()> {
        match &*self.0 {
            FileBackend::Real(file) => {
                file.grow(offset + len)?;
                let fd = file.fd.clone();
                let allocated = run_blocking(move || allocate_real(&fd, offset, len)).await;
                file.correct_size(offset + len, allocated.is_ok());
                allocated
            }
            #[cfg(feature = "sim")]
            FileBackend::Sim(file) => file.allocate(offset, len).await,
        }
    }

    /// Makes the pages of `range` read as zeros, and frees their disk space. The range must lie
    /// within the file, whose size stays the same, also for the space limit. On a file system
    /// without holes, the pages are overwritten and keep their space.
    ///
    /// # Errors
    /// Returns the error of the operating system.
    ///
    /// # Panics
    /// Panics if the range does not begin and end at a page boundary.
    pub async fn punch_hole(&self, range: Range<u64>) -> io::Result<()> {
        assert!([range.start, range.end].iter().all(|at| at.is_multiple_of(PAGE as u64)), "a hole has whole pages");
        let (offset, len) = (range.start, range.end - range.start);
        let punched = match &*self.0 {
            FileBackend::Real(file) => {
                let (fd, flags) = (file.fd.clone(), FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE);
                run_blocking(move || rustix::fs::fallocate(&*fd, flags, offset, len)).await
            }
            #[cfg(feature = "sim")]
            FileBackend::Sim(file) => return file.punch_hole(offset, len).await,
        };
        match punched {
            Err(rustix::io::Errno::OPNOTSUPP | rustix::io::Errno::NOSYS) => self.write_zeros(range).await,
            other => Ok(other?),
        }
    }

    async fn write_zeros(&self, range: Range<u64>) -> io::Result<()> {
        let piece_bytes = IoClass::Background.piece_bytes();
        for at in range.clone().step_by(piece_bytes) {
            let mut zeros = DmaBuf::new(piece_bytes);
            zeros.set_len(piece_bytes.min((range.end - at) as usize));
            self.write_at(IoClass::Background, at, zeros).await.0?;
        }
        Ok(())
    }

    /// Truncates or grows the file to `len`. New bytes read as zeros.
    ///
    /// # Errors
    /// Returns the error of the operating system, or ENOSPC if the space limit would be exceeded.
    pub async fn set_len(&self, len: u64) -> io::Result<()> {
        match &*self.0 {
            FileBackend::Real(file) => {
                file.grow(len)?;
                let fd = file.fd.clone();
                let cut = run_blocking(move || rustix::fs::ftruncate(&*fd, len)).await;
                if cut.is_ok() {
                    file.shrink(len);
                }
                file.correct_size(len, cut.is_ok());
                Ok(cut?)
            }
            #[cfg(feature = "sim")]
            FileBackend::Sim(file) => file.set_len(len).await,
        }
    }

    /// Returns the size in bytes.
    ///
    /// # Errors
    /// Returns the error of the operating system.
    pub async fn len(&self) -> io::Result<u64> {
        match &*self.0 {
            FileBackend::Real(file) => Ok(rustix::fs::fstat(&*file.fd)?.st_size as u64),
            #[cfg(feature = "sim")]
            FileBackend::Sim(file) => file.len(),
        }
    }

    /// Closes this clone of the file, without a flush. If it is the last clone, the file is closed
    /// on the thread pool, because closing a removed file may free its blocks.
    ///
    /// # Errors
    /// Currently never fails.
    pub async fn close(self) -> io::Result<()> {
        let Some(inside) = Rc::into_inner(self.0) else { return Ok(()) };
        match inside {
            FileBackend::Real(file) => run_blocking(move || drop(file.fd)).await,
            #[cfg(feature = "sim")]
            FileBackend::Sim(file) => drop(file),
        }
        Ok(())
    }

    fn check_aligned(&self, offset: u64, len: usize) -> io::Result<()> {
        let alignment = self.alignment();
        if offset.is_multiple_of(alignment as u64) && len.is_multiple_of(alignment) {
            return Ok(());
        }
        let what = format!("direct I/O of {len} bytes at {offset} is not aligned to {alignment}");
        Err(io::Error::new(io::ErrorKind::InvalidInput, what))
    }

    /// Runs one operation and updates the metrics. A synchronous write also counts as a flush.
    async fn timed<'a, T, B, F>(
        &'a self,
        class: IoClass,
        kind: FileOperation,
        run: impl FnOnce(&'a FileBackend) -> F,
    ) -> (io::Result<T>, B)
    where
        F: Future<Output = (io::Result<T>, B)> + 'a,
    {
        let shard = Shard::current();
        let counters = &shard.stats.disk[class as usize];
        let begun = shard.now_ns();
        counters.in_flight.add(1);
        let _flight = InFlight(&counters.in_flight);
        let _commit = (class == IoClass::Produce).then(|| {
            shard.hub.reclaim.on_commit(begun);
            shard.deferral.begin_operation(begun)
        });
        let outcome = run(&self.0).await;
        let histogram = match kind {
            FileOperation::Read => &counters.read_ns,
            FileOperation::Write => &counters.write_ns,
            FileOperation::Flush => &counters.flush_ns,
        };
        let took_ns = shard.now_ns() - begun;
        record(histogram, took_ns);
        if matches!(kind, FileOperation::Write) && self.0.is_synchronous() {
            record(&counters.flush_ns, took_ns);
            counters.flushes.add(1);
        }
        if outcome.0.is_err() {
            counters.errors.add(1);
        }
        outcome
    }
}

struct InFlight<'a>(&'a ShardCounter);

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.sub(1);
    }
}

#[derive(Clone, Copy)]
enum FileOperation {
    Read,
    Write,
    Flush,
}

fn count(class: IoClass, kind: FileOperation, bytes: usize) {
    Shard::with(|shard| {
        let counters = &shard.stats.disk[class as usize];
        match kind {
            FileOperation::Read => {
                counters.reads.add(1);
                counters.read_bytes.add(bytes as u64);
            }
            FileOperation::Write => {
                counters.writes.add(1);
                counters.write_bytes.add(bytes as u64);
            }
            FileOperation::Flush => counters.flushes.add(1),
        }
    });
}

impl FileBackend {
    fn is_synchronous(&self) -> bool {
        match self {
            FileBackend::Real(file) => file.synchronous,
            #[cfg(feature = "sim")]
            FileBackend::Sim(file) => file.synchronous,
        }
    }

    async fn write(&self, class: IoClass, offset: u64, buf: DmaBuf) -> (io::Result<()>, DmaBuf) {
        let end = offset + buf.len() as u64;
        if let Err(error) = self.grow(end) {
            return (Err(error), buf);
        }
        let (result, buf) = self.write_pieces(class, offset, buf).await;
        self.correct_size(end, result.is_ok());
        (result, buf)
    }

    /// See [`Real::grow`].
    fn grow(&self, end: u64) -> io::Result<()> {
        match self {
            FileBackend::Real(file) => file.grow(end),
            #[cfg(feature = "sim")]
            FileBackend::Sim(_) => Ok(()),
        }
    }

    /// See [`Real::correct_size`].
    fn correct_size(&self, end: u64, went_well: bool) {
        match self {
            FileBackend::Real(file) => file.correct_size(end, went_well),
            #[cfg(feature = "sim")]
            FileBackend::Sim(_) => {}
        }
    }

    async fn write_parts(&self, class: IoClass, mut offset: u64, mut rest: UnwrittenParts) -> io::Result<()> {
        while !rest.is_done() {
            let _turn = Shard::with(|shard| shard.disk.turn(class)).await;
            match self.write_vectored(class, offset, rest.first(class.piece_bytes())).await {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => {
                    rest.advance(written);
                    offset += written as u64;
                }
                Err(error) if is_retried(&error) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    async fn write_vectored(&self, class: IoClass, offset: u64, parts: UnwrittenParts) -> io::Result<usize> {
        match self {
            FileBackend::Real(file) if file.driver.is_uring() => {
                file.driver.submit(op::WriteVectoredAt::new(file.driver.hold(file.fd.clone()), offset, parts)).await.0
            }
            FileBackend::Real(file) => {
                let fd = file.fd.clone();
                let write = move || {
                    let slices: Vec<_> = parts.slices().map(io::IoSlice::new).collect();
                    rustix::io::pwritev(&*fd, &slices, offset)
                };
                Ok(run_blocking_as(class.urgency(), write).await?)
            }
            #[cfg(feature = "sim")]
            FileBackend::Sim(file) => {
                let slices: Vec<_> = parts.slices().collect();
                file.write(offset, &slices).await.map(|()| parts.bytes_up_to(usize::MAX))
            }
        }
    }

    async fn write_pieces(&self, class: IoClass, offset: u64, mut buf: DmaBuf) -> (io::Result<()>, DmaBuf) {
        let (mut done, end) = (0, buf.len());
        while done < end {
            let upto = end.min(done.saturating_add(class.piece_bytes()));
            let _turn = Shard::with(|shard| shard.disk.turn(class)).await;
            let result;
            (result, buf) = self.write_piece(class, offset, buf, (done, upto)).await;
            match result {
                Ok(0) => return (Err(io::ErrorKind::WriteZero.into()), buf),
                Ok(written) => done += written,
                Err(error) if is_retried(&error) => {}
                Err(error) => return (Err(error), buf),
            }
        }
        (Ok(()), buf)
    }

    async fn read(&self, class: IoClass, offset: u64, end: usize, mut buf: DmaBuf) -> (io::Result<usize>, DmaBuf) {
        let mut done = 0;
        while done < end {
            let (piece_bytes, _ration, _turn) = match class == IoClass::Fetch && has_rationed_reads() {
                true => (RATIONED_PIECE_BYTES, Some(RationedRead::begin().await), None),
                false => (class.piece_bytes(), None, Shard::with(|shard| shard.disk.turn(class)).await),
            };
            let upto = end.min(done.saturating_add(piece_bytes));
            let result;
            (result, buf) = self.read_piece(class, offset, buf, (done, upto)).await;
            match result {
                Ok(0) => break,
                Ok(read) => done += read,
                Err(error) if is_retried(&error) => continue,
                Err(error) => return (Err(error), buf),
            }
            // Direct I/O returns an unaligned length only at the end of the file. Continuing from
            // there would fail.
            if let FileBackend::Real(file) = self
                && !done.is_multiple_of(file.alignment)
            {
                break;
            }
        }
        (Ok(done), buf)
    }

    async fn write_piece(
        &self,
        class: IoClass,
        offset: u64,
        buf: DmaBuf,
        (from, to): (usize, usize),
    ) -> (io::Result<usize>, DmaBuf) {
        let place = offset + from as u64;
        match self {
            FileBackend::Real(file) if file.driver.is_uring() => {
                let operation =
                    op::WriteAt::new(file.driver.hold(file.fd.clone()), place, BufferPiece { buf, from, to });
                let BufResult(result, piece) = file.driver.submit(operation).await.into_inner();
                (result, piece.buf)
            }
            FileBackend::Real(file) => {
                let fd = file.fd.clone();
                run_blocking_as(class.urgency(), move || {
                    let result = rustix::io::pwrite(&*fd, &buf[from..to], place);
                    (result.map_err(io::Error::from), buf)
                })
                .await
            }
            #[cfg(feature = "sim")]
            FileBackend::Sim(file) => {
                let result = file.write(place, &[&buf[from..to]]).await;
                (result.map(|()| to - from), buf)
            }
        }
    }

    async fn read_piece(
        &self,
        class: IoClass,
        offset: u64,
        mut buf: DmaBuf,
        (from, to): (usize, usize),
    ) -> (io::Result<usize>, DmaBuf) {
        let place = offset + from as u64;
        match self {
            FileBackend::Real(file) if file.driver.is_uring() => {
                let operation =
                    op::ReadAt::new(file.driver.hold(file.fd.clone()), place, BufferPiece { buf, from, to });
                let BufResult(result, piece) = file.driver.submit(operation).await.into_inner();
                (result, piece.buf)
            }
            FileBackend::Real(file) => {
                let fd = file.fd.clone();
                run_blocking_as(class.urgency(), move || {
                    let result = rustix::io::pread(&*fd, &mut buf.whole_mut()[from..to], place);
                    (result.map_err(io::Error::from), buf)
                })
                .await
            }
            #[cfg(feature = "sim")]
            FileBackend::Sim(file) => {
                let result = file.read(place, &mut buf.whole_mut()[from..to]).await;
                (result, buf)
            }
        }
    }

    async fn sync(&self, class: IoClass) -> io::Result<()> {
        let _turn = Shard::with(|shard| shard.disk.turn(class)).await;
        match self {
            FileBackend::Real(file) if file.driver.is_uring() => {
                file.driver.submit(op::Sync::new(file.driver.hold(file.fd.clone()), true)).await.0.map(drop)
            }
            FileBackend::Real(file) => {
                let fd = file.fd.clone();
                run_blocking_as(class.urgency(), move || rustix::fs::fdatasync(&*fd)).await.map_err(io::Error::from)
            }
            #[cfg(feature = "sim")]
            FileBackend::Sim(file) => file.sync().await,
        }
    }
}

impl Real {
    /// Counts the bytes by which the file is about to grow, if it will reach up to `end`.
    fn grow(&self, end: u64) -> io::Result<()> {
        let Some(counted) = &self.counted else { return Ok(()) };
        if end > counted.get() {
            Shard::with(|shard| shard.hub.space.reserve(end - counted.get()))?;
            counted.set(end);
        }
        Ok(())
    }

    /// Corrects the counted size after an operation that was to make the file reach `end`. If the
    /// operation failed, the actual size of the file is counted. If it succeeded, the file reaches
    /// `end`, even if another operation failed in the meantime and reduced the counted size.
    fn correct_size(&self, end: u64, went_well: bool) {
        let Some(counted) = &self.counted else { return };
        if !went_well {
            // If the size cannot be read, the counted size stays unchanged.
            if let Ok(about) = rustix::fs::fstat(&*self.fd) {
                self.shrink(about.st_size as u64);
            }
        } else if end > counted.get() {
            Shard::with(|shard| shard.hub.space.add(end - counted.get()));
            counted.set(end);
        }
    }

    /// Reduces the counted size after the file was truncated to `len`.
    fn shrink(&self, len: u64) {
        let Some(counted) = &self.counted else { return };
        if len < counted.get() {
            Shard::with(|shard| shard.hub.space.release(counted.get() - len));
            counted.set(len);
        }
    }
}

/// The part of a buffer that one operation uses.
struct BufferPiece {
    buf: DmaBuf,
    from: usize,
    to: usize,
}

impl IoBuf for BufferPiece {
    fn as_init(&self) -> &[u8] {
        self.buf.whole().get(self.from..self.to).expect("a piece lies inside its buffer")
    }
}

impl SetLen for BufferPiece {
    // SAFETY: all bytes of a piece are initialized and its length is fixed, so the new length can
    // be ignored.
    #[allow(unsafe_code, reason = "see SAFETY")]
    unsafe fn set_len(&mut self, _: usize) {}
}

impl IoBufMut for BufferPiece {
    fn as_uninit(&mut self) -> &mut [MaybeUninit<u8>] {
        crate::net::as_uninit(&mut self.buf.whole_mut()[self.from..self.to])
    }
}

fn is_retried(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::Interrupted | io::ErrorKind::WouldBlock)
}

#[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
fn size_of(path: &Path) -> u64 {
    std::fs::metadata(path).map_or(0, |about| about.len())
}

fn open_real(path: &PathBuf, options: OpenOptions) -> io::Result<(OwnedFd, bool, usize, u64)> {
    let mut flags = OFlags::CLOEXEC;
    flags |= if options.write { OFlags::RDWR } else { OFlags::RDONLY };
    flags.set(OFlags::CREATE, options.create || options.create_new);
    flags.set(OFlags::EXCL, options.create_new);
    flags.set(OFlags::TRUNC, options.truncate);
    flags.set(OFlags::DSYNC, options.synchronous);
    let open = |flags| rustix::fs::openat(rustix::fs::CWD, path, flags, Mode::from_raw_mode(0o644));
    let (fd, direct) = match options.direct.then(|| open(flags | OFlags::DIRECT)) {
        Some(Ok(fd)) => (fd, true),
        // This happens on tmpfs before Linux 6.6 and on some FUSE and network file systems. The
        // refused call may have created the file.
        Some(Err(rustix::io::Errno::INVAL)) => (open(flags - OFlags::EXCL)?, false),
        Some(Err(error)) => return Err(error.into()),
        None => (open(flags)?, false),
    };
    let size = rustix::fs::fstat(&fd)?.st_size as u64;
    match direct.then(|| alignment_of(&fd)) {
        None => Ok((fd, false, 1, size)),
        Some(Some(alignment)) => Ok((fd, true, alignment, size)),
        Some(None) => Ok((open(flags - OFlags::EXCL - OFlags::TRUNC)?, false, 1, size)),
    }
}

/// Returns the alignment for direct I/O, or `None` if the file system does not support direct I/O
/// for this file.
fn alignment_of(fd: &OwnedFd) -> Option<usize> {
    let about = rustix::fs::statx(fd, "", AtFlags::EMPTY_PATH, StatxFlags::DIOALIGN).ok();
    let Some(about) = about.filter(|about| about.stx_mask & StatxFlags::DIOALIGN.bits() != 0) else {
        // The kernel does not report the alignment before Linux 6.1. The page size is sufficient
        // for every known disk.
        return Some(PAGE);
    };
    let alignment = about.stx_dio_offset_align.max(about.stx_dio_mem_align) as usize;
    (about.stx_dio_offset_align != 0 && alignment <= PAGE).then(|| alignment.max(512).next_power_of_two())
}

fn allocate_real(fd: &OwnedFd, offset: u64, len: u64) -> io::Result<()> {
    match rustix::fs::fallocate(fd, FallocateFlags::empty(), offset, len) {
        Err(rustix::io::Errno::OPNOTSUPP | rustix::io::Errno::NOSYS) => {
            // The file system cannot reserve space. Only the size is set, and a full disk is
            // reported by a later write.
            let size = rustix::fs::fstat(fd)?.st_size as u64;
            Ok(rustix::fs::ftruncate(fd, size.max(offset + len))?)
        }
        result => Ok(result?),
    }
}
