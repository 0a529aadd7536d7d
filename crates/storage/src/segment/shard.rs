//! The state that the segments of all logs of a shard share.

use std::cell::{Cell, RefCell};
use std::io;
use std::path::Path;
use std::rc::Rc;

use ailurus_base::sync::Semaphore;
use ailurus_rt::{File, OpenOptions};

use super::damage::Damages;
use super::format::index::SparseIndex;
use super::read::cache::{BatchCache, CacheStats};
use super::read::lru::Lru;
use super::write::reserve::Reservations;
use crate::config::StorageConfig;

/// The block size for direct I/O in bytes: all reads and writes are whole blocks. Every file system
/// that we know accepts it.
pub const BLOCK: u64 = 4096;
const _: () = assert!(BLOCK.is_multiple_of(ailurus_rt::memory::dma::PAGE as u64));

/// The divisor for the share of the key map memory that is reserved for the broker's internal logs.
/// They have few keys, and if a map is full, the next pass continues.
const INTERNAL_MAP_SHARE: u64 = 8;

/// The size limits of the segment module. Tests use small ones.
#[derive(Clone, Debug)]
pub struct SegmentLimits {
    /// Minimum and maximum number of bytes by which the file of a growing segment is extended.
    pub grow_bytes: (u64, u64),
    /// See [`StorageConfig::reserved_bytes_max`].
    pub reserved_bytes_max: u64,
    /// Minimum and maximum size of a read in bytes.
    pub read_bytes: (usize, usize),
    /// Number of collected bytes at which they are written.
    pub write_bytes: usize,
    /// See [`StorageConfig::aligned_bytes_min`].
    pub aligned_bytes_min: usize,
    /// Maximum size of the key maps of compaction in bytes.
    pub compaction_map_bytes: u64,
    /// Maximum size of the indexes of closed segments in memory, in bytes.
    pub index_bytes: u64,
    /// Maximum size of the batch cache in bytes.
    pub cache_bytes: u64,
    /// Maximum number of open files.
    pub handles_max: usize,
    /// Whether to use direct I/O where the file system supports it.
    pub direct_io: bool,
}

impl SegmentLimits {
    /// Returns the limits for production.
    pub fn of(config: &StorageConfig) -> Self {
        SegmentLimits {
            grow_bytes: (64 << 10, 32 << 20),
            reserved_bytes_max: config.reserved_bytes_max,
            read_bytes: (64 << 10, 1 << 20),
            write_bytes: 1 << 20,
            aligned_bytes_min: config.aligned_bytes_min,
            compaction_map_bytes: config.compaction_map_bytes,
            index_bytes: 4 << 20,
            cache_bytes: config.cache_bytes,
            handles_max: config.handles_max,
            direct_io: config.direct_io,
        }
    }

    /// Returns limits that are so small that tests reach them all the time.
    pub fn tiny() -> Self {
        SegmentLimits {
            grow_bytes: (4 << 10, 16 << 10),
            reserved_bytes_max: 64 << 10,
            read_bytes: (4 << 10, 16 << 10),
            write_bytes: 8 << 10,
            aligned_bytes_min: 4 << 10,
            compaction_map_bytes: 512,
            index_bytes: 1 << 10,
            cache_bytes: 16 << 10,
            handles_max: 2,
            direct_io: true,
        }
    }
}

/// The state that all logs of a shard share: the batch cache, open files and the indexes of closed
/// segments.
pub struct SegmentShard {
    pub(crate) limits: SegmentLimits,
    /// Current size limit of the key maps of compaction, in bytes. Never above the value in
    /// `limits`, because that memory was reserved at the start.
    pub(crate) compaction_map_bytes: Cell<u64>,
    pub(crate) cache: RefCell<BatchCache>,
    pub(crate) indexes: RefCell<Lru<Rc<SparseIndex>>>,
    pub(crate) damages: Damages,
    pub(crate) reservations: Reservations,
    /// Allows one compaction pass at a time, so that only one key map is in memory.
    compaction: Rc<Semaphore>,
    /// Like `compaction`, for the broker's internal logs, which must not wait for the compaction of
    /// a large topic.
    compaction_internal: Rc<Semaphore>,
    /// Held with the key map of users' topics. The compaction of objects takes only this semaphore,
    /// so it does not delay erasures and repairs.
    pub(crate) key_map: Rc<Semaphore>,
    /// Number of batches that compaction copied unchanged because it could not read them.
    pub(crate) unread_batches: Cell<u64>,
    handles: RefCell<Lru<File>>,
    next_id: Cell<u64>,
}

impl SegmentShard {
    /// Creates the shared state with the limits for production.
    pub fn new(config: &StorageConfig) -> Rc<Self> {
        Self::with(SegmentLimits::of(config))
    }

    /// Creates the shared state with the given limits.
    pub fn with(limits: SegmentLimits) -> Rc<Self> {
        Rc::new(SegmentShard {
            cache: RefCell::new(BatchCache::new(limits.cache_bytes)),
            indexes: RefCell::new(Lru::new(limits.index_bytes)),
            damages: Damages::default(),
            reservations: Reservations::new(limits.reserved_bytes_max),
            handles: RefCell::new(Lru::new(limits.handles_max as u64)),
            compaction: Semaphore::new(1),
            compaction_internal: Semaphore::new(1),
            key_map: Semaphore::new(1),
            unread_batches: Cell::new(0),
            next_id: Cell::new(0),
            compaction_map_bytes: Cell::new(limits.compaction_map_bytes),
            limits,
        })
    }

    /// Returns the semaphore that a compaction pass must acquire, and the maximum size of its key
    /// map in bytes.
    pub(crate) fn compaction_lane(&self, internal: bool) -> (Rc<Semaphore>, u64) {
        let map_bytes = self.compaction_map_bytes.get();
        let of_internal = map_bytes / INTERNAL_MAP_SHARE;
        match internal {
            true => (self.compaction_internal.clone(), of_internal),
            false => (self.compaction.clone(), map_bytes - of_internal),
        }
    }

    /// Returns the statistics of the batch cache.
    pub fn cache_stats(&self) -> CacheStats {
        self.cache.borrow().stats()
    }

    /// Returns the number of open segment files.
    pub fn handles_count(&self) -> usize {
        self.handles.borrow().count()
    }

    /// Returns a new id for a segment file. No other file of this shard ever has the same id, not
    /// even an earlier or later one with the same name.
    pub(crate) fn new_id(&self) -> u64 {
        self.next_id.set(self.next_id.get() + 1);
        self.next_id.get()
    }

    /// Returns the open file of the segment `id`, and opens it at `path` if necessary.
    pub(crate) async fn file(&self, id: u64, path: &Path) -> io::Result<File> {
        let open = self.handles.borrow_mut().get(id);
        match open {
            Some(file) => Ok(file),
            None => self.open(id, path, OpenOptions { write: true, ..self.options() }).await,
        }
    }

    /// Returns the file of the segment `id` if it is open.
    pub(crate) fn open_file(&self, id: u64) -> Option<File> {
        self.handles.borrow_mut().get(id)
    }

    /// Creates the file of the segment `id`, and replaces any file at `path`.
    pub(crate) async fn create(&self, id: u64, path: &Path) -> io::Result<File> {
        self.open(id, path, OpenOptions { create: true, truncate: true, write: true, ..self.options() }).await
    }

    /// Creates a file that is not a segment yet. [`SegmentShard::keep`] registers it later.
    pub(crate) async fn create_unlisted(&self, path: &Path) -> io::Result<File> {
        File::open(path, OpenOptions { create: true, truncate: true, write: true, ..self.options() }).await
    }

    /// Registers the open file of the segment `id`.
    pub(crate) fn keep(&self, id: u64, file: File) {
        self.handles.borrow_mut().put(id, file, 1);
    }

    /// Closes the least recently used file. Reads that are in progress can finish.
    pub(crate) fn close_oldest(&self) {
        self.handles.borrow_mut().remove_oldest();
    }

    async fn open(&self, id: u64, path: &Path, options: OpenOptions) -> io::Result<File> {
        let file = File::open(path, options).await?;
        self.handles.borrow_mut().put(id, file.clone(), 1);
        Ok(file)
    }

    /// Removes the file and the index of the segment `id`, because the segment was removed or
    /// replaced.
    pub(crate) fn forget(&self, id: u64) {
        self.handles.borrow_mut().remove(id);
        self.indexes.borrow_mut().remove(id);
    }

    fn options(&self) -> OpenOptions {
        OpenOptions { direct: self.limits.direct_io, ..OpenOptions::default() }
    }
}
