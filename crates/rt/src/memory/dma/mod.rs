//! Aligned buffers for direct I/O, and the per-shard pool (slab) that reuses their memory.
//!
//! A [`DmaBuf`] starts at a 4 KiB boundary and its capacity is a whole number of 4 KiB pages, as
//! direct I/O requires. Each buffer belongs to the shard that created it (its home shard). Blocks
//! of the size classes from 4 KiB to 32 MiB return to the slab of their home shard, which keeps
//! them up to a limit. Other blocks are not reused.
//!
//! Invariants: every byte of a block was written at least once, because new blocks are zeroed. A
//! buffer that is dropped on another shard returns to its slab when its home shard is awake for
//! another reason.

mod load;
pub(crate) mod slab;

use crate::calls::crossing::Return;
use crate::calls::hub::{HubMessage, Inbox};
use crate::reactor::shard::Shard;
use bytes::Bytes;
use slab::{PageBlock, class, rounded, rounded_to_class};
use std::ops::{Deref, DerefMut, Range};
use std::ptr::NonNull;
use std::slice;
use std::sync::Arc;
use std::sync::atomic::Ordering;

pub use slab::PAGE;

/// A buffer for direct I/O, aligned to 4 KiB. Its length can change up to its capacity.
pub struct DmaBuf {
    /// `None` only while the buffer is being dropped.
    block: Option<PageBlock>,
    len: usize,
    home: Option<Arc<Inbox>>,
}

impl DmaBuf {
    /// Creates an empty buffer for at least `capacity` bytes. The capacity is rounded up to a size
    /// class, or to whole pages above 1 MiB. The buffer belongs to the current shard, or to none if
    /// this is called outside a shard.
    pub fn new(capacity: usize) -> DmaBuf {
        let capacity = rounded(capacity);
        let (block, home) =
            Shard::try_with(|shard| (shard.slab.lend(capacity, || shard.now_ns()), Some(shard.inbox.clone())))
                .unwrap_or_else(|| (PageBlock::new(capacity), None));
        DmaBuf { block: Some(block), len: 0, home }
    }

    /// Like [`DmaBuf::new`], for bytes that a peer has announced but may never send. This
    /// creates an arena only while other buffers of this size need arenas too. Any other new block
    /// that is not on the heap uses no memory for a page until the page is written. The capacity is
    /// rounded up to a size class above 1 MiB, too.
    pub(crate) fn announced(capacity: usize) -> DmaBuf {
        let capacity = rounded_to_class(capacity);
        let (block, home) = Shard::try_with(|shard| {
            (shard.slab.lend_announced(capacity, || shard.now_ns()), Some(shard.inbox.clone()))
        })
        .unwrap_or_else(|| (PageBlock::new(capacity), None));
        DmaBuf { block: Some(block), len: 0, home }
    }

    /// Like [`DmaBuf::announced`], but does not use the slab. All pages of a kept block use memory,
    /// even those that are not needed.
    pub(crate) fn untouched(capacity: usize) -> DmaBuf {
        DmaBuf { block: Some(PageBlock::new(rounded(capacity))), len: 0, home: None }
    }

    /// Like [`DmaBuf::new`], for a buffer that [`chunk_around`] finds.
    pub(crate) fn for_chunk(capacity: usize) -> DmaBuf {
        let buf = DmaBuf::new(capacity);
        Shard::try_with(|shard| shard.slab.list_chunk(buf.block()));
        buf
    }

    /// Creates a buffer with a copy of `bytes`.
    pub fn from_slice(bytes: &[u8]) -> DmaBuf {
        let mut buf = DmaBuf::new(bytes.len());
        buf.extend_from_slice(bytes);
        buf
    }

    /// Returns the capacity in bytes.
    pub fn capacity(&self) -> usize {
        self.block().capacity()
    }

    /// Returns the number of bytes in the buffer.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns true if the buffer contains no bytes.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Truncates the buffer to `len` bytes, or fills it with zeros up to `len`.
    ///
    /// # Panics
    /// Panics if `len` exceeds the capacity.
    pub fn set_len(&mut self, len: usize) {
        assert!(len <= self.capacity(), "{len} bytes in a buffer of {}", self.capacity());
        let old = std::mem::replace(&mut self.len, len);
        if len > old {
            self[old..].fill(0);
        }
    }

    /// Appends `bytes`.
    ///
    /// # Panics
    /// Panics if the remaining capacity is too small.
    pub fn extend_from_slice(&mut self, bytes: &[u8]) {
        let start = self.len;
        assert!(bytes.len() <= self.capacity() - start, "{} bytes more in a full buffer", bytes.len());
        self.len += bytes.len();
        self[start..].copy_from_slice(bytes);
    }

    /// Removes all bytes and keeps the capacity.
    pub fn clear(&mut self) {
        self.len = 0;
    }

    /// Sets the length without changing the bytes. For reads, which have just written them.
    pub(crate) fn set_filled(&mut self, len: usize) {
        assert!(len <= self.capacity(), "a read stays inside its buffer");
        self.len = len;
    }

    /// Returns the whole capacity, with arbitrary content beyond the length.
    pub(crate) fn whole_mut(&mut self) -> &mut [u8] {
        let block = self.block();
        // SAFETY: the block has `capacity` bytes, all of which were written at least once, and
        // `&mut self` gives exclusive access.
        #[allow(unsafe_code, reason = "see SAFETY")]
        unsafe {
            slice::from_raw_parts_mut(block.start().as_ptr(), block.capacity())
        }
    }

    /// Returns the whole capacity, read only.
    pub(crate) fn whole(&self) -> &[u8] {
        let block = self.block();
        // SAFETY: as in `whole_mut`. `&self` excludes writes.
        #[allow(unsafe_code, reason = "see SAFETY")]
        unsafe {
            slice::from_raw_parts(block.start().as_ptr(), block.capacity())
        }
    }

    /// Returns the address of the first byte.
    pub(crate) fn start(&self) -> NonNull<u8> {
        self.block().start()
    }

    fn block(&self) -> &PageBlock {
        self.block.as_ref().expect("a buffer has its block until it is dropped")
    }

    /// Converts the buffer to shared bytes. When the last clone is dropped, the block returns to
    /// its home shard.
    pub fn freeze(self) -> Bytes {
        if self.is_empty() { Bytes::new() } else { Bytes::from_owner(self) }
    }
}

impl Deref for DmaBuf {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.whole()[..self.len]
    }
}

impl DerefMut for DmaBuf {
    fn deref_mut(&mut self) -> &mut [u8] {
        let len = self.len;
        &mut self.whole_mut()[..len]
    }
}

impl AsRef<[u8]> for DmaBuf {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl std::fmt::Debug for DmaBuf {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "DmaBuf({} of {})", self.len, self.capacity())
    }
}

impl Drop for DmaBuf {
    fn drop(&mut self) {
        let (Some(block), Some(home)) = (self.block.take(), self.home.take()) else { return };
        if class(block.capacity()).is_some() {
            go_home(&home, Return::Buffer(block));
        }
    }
}

/// Returns the addresses of the memory that `bytes` keep allocated, if they are a piece of a
/// [`Chunk`](crate::Chunk) of this shard whose capacity is a size class.
pub fn chunk_around(bytes: &[u8]) -> Option<Range<usize>> {
    Shard::try_with(|shard| shard.slab.chunk_around(bytes.as_ptr().addr())).flatten()
}

/// Returns `bytes` for code that depends on their offset within a page. The allocator chooses this
/// offset for bytes on the heap, so a simulation gets a page-aligned copy.
pub fn with_repeatable_alignment(bytes: &Bytes) -> Bytes {
    match Shard::try_with(|shard| shard.is_simulated()) {
        Some(true) => DmaBuf::from_slice(bytes).freeze(),
        _ => bytes.clone(),
    }
}

/// Sends `value` to the shard that owns the inbox `home`. This happens immediately on that shard
/// itself, with the next batch of messages from another shard of the same runtime, and through the
/// inbox from any other thread.
pub(crate) fn go_home(home: &Arc<Inbox>, value: Return) {
    let mut value = Some(value);
    Shard::try_with(|shard| {
        if Arc::ptr_eq(&shard.inbox, home) {
            value.take().expect("the value is sent once").arrive();
        } else if shard.hub.inboxes.get(usize::from(home.id.0)).is_some_and(|inbox| Arc::ptr_eq(inbox, home)) {
            let value = value.take().expect("the value is sent once");
            shard.crossing.send_home(shard, home.id, value);
        }
    });
    let Some(value) = value else { return };
    if home.closed.load(Ordering::Acquire) {
        value.home_is_gone();
    } else {
        home.push(HubMessage::Home(value));
    }
}

#[cfg(test)]
mod tests {
    use super::slab::{ARENA, CUT_MAX, MAPPED_MIN};
    use super::*;

    #[test]
    fn a_buffer_is_aligned_and_zero_filled() {
        let mut buf = DmaBuf::new(5000);
        assert_eq!(buf.capacity(), 8192);
        assert_eq!(buf.as_ptr() as usize % PAGE, 0);
        buf.extend_from_slice(&[7; 100]);
        buf.clear();
        buf.set_len(200);
        assert!(buf.iter().all(|byte| *byte == 0));
        assert_eq!(DmaBuf::new((1 << 20) + 1).capacity(), (1 << 20) + PAGE);
    }

    /// Returns the number of pages of the buffer that are in memory.
    #[allow(clippy::disallowed_methods, reason = "the kernel's table, which is no file")]
    fn pages_there(buf: &DmaBuf) -> usize {
        use std::os::unix::fs::FileExt;
        let (first, pages) = (buf.start().as_ptr() as usize / PAGE, buf.capacity() / PAGE);
        let mut entries = vec![0; pages * 8];
        let table = std::fs::File::open("/proc/self/pagemap").expect("Linux has one for each process");
        table.read_exact_at(&mut entries, first as u64 * 8).expect("the buffer is mapped");
        // Bit 63, which marks a page that is present, is in the last byte of each entry.
        entries.chunks(8).filter(|entry| entry[7] & 0x80 != 0).count()
    }

    #[test]
    fn announced_buffers_use_no_memory_before_they_are_written() {
        const TOTAL: usize = 32 << 20;
        let machine = crate::run(crate::RuntimeConfig { shards: 1, ..crate::RuntimeConfig::small() }, || async {
            let kept = || Shard::with(|shard| shard.slab.kept_bytes() as usize);
            for size in [MAPPED_MIN, 256 << 10, CUT_MAX, CUT_MAX + PAGE, 3 << 20] {
                Shard::with(|shard| shard.slab.load.assume_heavy());
                // With this many buffers, [`DmaBuf::new`] would have created arenas and kept some
                // blocks of the last one.
                let mut announced: Vec<DmaBuf> = (0..=TOTAL / size).map(|_| DmaBuf::announced(size)).collect();
                assert_eq!(kept(), 0, "an arena would have left blocks of {size} bytes");
                // If the kernel creates huge pages on its own, a huge page of a neighbouring
                // mapping may reach into the first and the last buffer.
                let there = announced.iter().map(pages_there).sum::<usize>();
                assert!(there <= 2 * ARENA / PAGE, "{there} pages of buffers of {size} bytes");
                announced[0].whole_mut().fill(7);
                assert_eq!(pages_there(&announced[0]), announced[0].capacity() / PAGE);
                drop(announced);
                while kept() > 0 {
                    Shard::with(|shard| shard.slab.trim());
                }
            }
            // A kept block may be reused, because its pages already use memory.
            let mut used = DmaBuf::new(CUT_MAX);
            used.whole_mut().fill(7);
            let place = used.start();
            drop(used);
            assert_eq!(kept(), CUT_MAX);
            let again = DmaBuf::announced(CUT_MAX);
            assert_eq!((again.start(), again.len(), kept()), (place, 0, 0));
            // The block returns to the slab like that of any other buffer.
            drop(again);
            assert_eq!(kept(), CUT_MAX);
        });
        machine.expect("the machine runs");
    }

    #[test]
    fn large_frames_of_similar_sizes_use_the_same_pages() {
        let machine = crate::run(crate::RuntimeConfig { shards: 1, ..crate::RuntimeConfig::small() }, || async {
            DmaBuf::announced(1_600_000).whole_mut().fill(7);
            assert!(DmaBuf::announced(1_700_000).whole().iter().all(|byte| *byte == 7));
        });
        machine.expect("the machine runs");
    }

    #[test]
    fn a_chunk_is_found_as_long_as_a_piece_keeps_it_allocated() {
        let machine = crate::run(crate::RuntimeConfig { shards: 1, ..crate::RuntimeConfig::small() }, || async {
            let piece = crate::Chunk::new(MAPPED_MIN).push(100, |bytes| bytes.fill(1));
            let start = piece.as_ptr().addr();
            assert_eq!(chunk_around(&piece[50..]), Some(start..start + MAPPED_MIN));
            drop(piece);
            let reused = DmaBuf::from_slice(&vec![2; MAPPED_MIN]);
            assert_eq!((reused.as_ptr().addr(), chunk_around(&reused)), (start, None));
        });
        machine.expect("the machine runs");
    }
}
