//! The old content of a journal file, and how it is erased while the file is in use.
//!
//! A file is reused without being cleared, so bytes of earlier uses follow its last commit. Each
//! use overwrites a prefix of the file, so the oldest bytes are the last ones:
//!
//! ```text
//! | commits of this use | last use ......... | an earlier, longer use | zeros |
//! 0                 allocated           layers[0].to             layers[1].to
//! ```
//! Invariant: zeros are written only after `allocated`, and commits only before `writable`. While
//! zeros are written, `writable` is where they begin, so the two writers never meet.
//!
//! The zeros are not flushed. After a restart, all bytes after the commits count as remnants again.

use std::cell::{Cell, RefCell};
use std::io;
use std::ops::Range;
use std::rc::Rc;

use ailurus_rt::{self as rt, DmaBuf, File, IoClass};

use super::format::BLOCK;
use super::pace::DiskPace;

/// Bytes that are read and overwritten at a time.
const PIECE_BYTES: u64 = 128 << 10;
const _: () = assert!(PIECE_BYTES.is_multiple_of(BLOCK as u64), "direct I/O writes whole blocks");

/// The old content of one journal file.
pub(crate) struct Remnants {
    file: File,
    bytes: u64,
    /// The end of the bytes that the journal needs or is writing; 0 in a spare file.
    allocated: Cell<u64>,
    /// The end of the bytes that the journal may allocate.
    writable: Cell<u64>,
    /// The earlier uses of which bytes may be left, the latest first.
    layers: RefCell<Vec<RemnantLayer>>,
}

/// The bytes that one use of a file has left. They begin where those of the next use end.
#[derive(Clone, Copy)]
struct RemnantLayer {
    to: u64,
    /// Number of the first commit of this use; 0 if it is not known.
    first_commit: u64,
}

impl Remnants {
    /// Returns the remnants of a new file of `bytes` bytes.
    pub(crate) fn none(file: File, bytes: u64) -> Rc<Self> {
        Rc::new(Remnants {
            file,
            bytes,
            allocated: Cell::new(0),
            writable: Cell::new(bytes),
            layers: RefCell::default(),
        })
    }

    /// Returns the remnants of a file that an earlier process has used.
    pub(crate) fn unknown(file: File, bytes: u64) -> Rc<Self> {
        let remnants = Remnants::none(file, bytes);
        remnants.layers.borrow_mut().push(RemnantLayer { to: bytes, first_commit: 0 });
        remnants
    }

    /// Returns the end of the bytes that the journal may allocate now.
    pub(crate) fn writable(&self) -> u64 {
        self.writable.get()
    }

    /// Returns the end of the bytes that the journal needs.
    pub(crate) fn allocated(&self) -> u64 {
        self.allocated.get()
    }

    /// Records that the journal needs the bytes before `end`.
    pub(crate) fn on_allocated(&self, end: u64) {
        assert!(end <= self.writable.get(), "a commit that ends at {end} would be overwritten with zeros");
        self.allocated.set(end);
    }

    /// Records that the commits in the file, from `first_commit` on, are no longer needed.
    pub(crate) fn on_freed(&self, first_commit: u64) {
        let (to, mut layers) = (self.allocated.take(), self.layers.borrow_mut());
        layers.retain(|layer| layer.to > to);
        layers.insert(0, RemnantLayer { to, first_commit });
    }

    /// Records that the file was deleted, or has left the journal.
    pub(crate) fn forget(&self) {
        self.layers.take();
    }

    /// Overwrites the remnants of commits before `commit`, from the end of the file backwards. Only
    /// one task may call this. If it is cancelled, a part of the file stays closed to commits,
    /// because its write may still take effect. The work keeps to `pace` until `hurry_at`.
    ///
    /// # Errors
    /// An error of the disk. The call can be repeated.
    pub(crate) async fn erase_before(&self, commit: u64, pace: &DiskPace, hurry_at: rt::Instant) -> io::Result<()> {
        while let Some(read) = self.last_piece(commit) {
            let (begun, mut written) = (rt::now(), 0);
            let buffer = DmaBuf::new((read.end - read.start) as usize);
            let (result, found) = self.file.read_at(IoClass::Background, read.start, buffer).await;
            result?;
            // Commits may have reached the piece meanwhile.
            let Some(piece) = self.last_piece(commit).filter(|piece| piece.end == read.end) else { continue };
            let from = piece.start.max(read.start);
            let blocks = found.chunks(BLOCK).zip((read.start..read.end).step_by(BLOCK));
            let mut used = blocks.filter(|(block, at)| *at >= from && **block != [0; BLOCK]).map(|(_, at)| at);
            if let Some(first) = used.next() {
                rt::rare!("storage: old content of a journal file is erased");
                self.write_zeros(from, first..used.last().unwrap_or(first) + BLOCK as u64).await?;
                written = read.end - first;
            }
            if let Some(layer) = self.layers.borrow_mut().last_mut().filter(|layer| layer.to == read.end) {
                layer.to = from;
            }
            pace.rest(begun, written, Some(hurry_at)).await;
        }
        Ok(())
    }

    /// Writes zeros to `range`, while commits must end at `writable` or before.
    async fn write_zeros(&self, writable: u64, range: Range<u64>) -> io::Result<()> {
        assert!(self.allocated.get() <= writable && writable <= range.start, "zeros would overwrite a commit");
        let zeros = DmaBuf::from_slice(&vec![0; (range.end - range.start) as usize]);
        self.writable.set(writable);
        let (written, _) = self.file.write_at(IoClass::Background, range.start, zeros).await;
        self.writable.set(self.bytes);
        written
    }

    /// Returns the last bytes that may be remnants of commits before `commit`.
    fn last_piece(&self, commit: u64) -> Option<Range<u64>> {
        let mut layers = self.layers.borrow_mut();
        loop {
            let (oldest, later) = layers.split_last().filter(|(oldest, _)| oldest.first_commit < commit)?;
            let from = later.last().map_or(0, |later| later.to).max(self.allocated.get());
            if from < oldest.to {
                return Some(from.max(oldest.to.saturating_sub(PIECE_BYTES))..oldest.to);
            }
            layers.pop();
        }
    }
}
