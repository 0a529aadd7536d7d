//! A buffer that is filled from front to back while the filled part is already shared.
//!
//! Invariants: each byte is written once, before its piece is returned, and never afterwards. The
//! memory returns to its home shard when the chunk and all of its pieces are dropped.

use crate::memory::dma::DmaBuf;
use bytes::Bytes;
use std::cell::UnsafeCell;
use std::ops::Range;
use std::sync::Arc;

/// A buffer that is filled in pieces, which can be shared immediately. A [`DmaBuf`], in contrast,
/// has a single owner.
pub struct Chunk {
    memory: Arc<ChunkMemory>,
    filled: usize,
    capacity: usize,
}

struct ChunkMemory(UnsafeCell<DmaBuf>);

// SAFETY: pieces on other threads only read their own range, which was written before the piece was
// created. There is only one chunk for this memory. It writes only through `&mut self`, and only
// behind all ranges that were returned.
#[allow(unsafe_code, reason = "see SAFETY above")]
unsafe impl Sync for ChunkMemory {}

/// A filled range of a chunk.
struct ChunkPiece {
    memory: Arc<ChunkMemory>,
    range: Range<usize>,
}

impl Chunk {
    /// Creates a chunk for at least `capacity` bytes, rounded as by [`DmaBuf::new`].
    pub fn new(capacity: usize) -> Chunk {
        let memory = DmaBuf::for_chunk(capacity);
        let capacity = memory.capacity();
        Chunk { memory: Arc::new(ChunkMemory(UnsafeCell::new(memory))), filled: 0, capacity }
    }

    /// Returns the total capacity in bytes.
    pub fn capacity(&self) -> usize {
        self.capacity
    }

    /// Returns the number of bytes that can still be added.
    pub fn space(&self) -> usize {
        self.capacity - self.filled
    }

    /// Leaves the next `len` bytes unused.
    ///
    /// # Panics
    /// Panics if less than `len` bytes of capacity remain.
    pub fn skip(&mut self, len: usize) {
        assert!(len <= self.space(), "{len} more bytes do not fit into the chunk");
        self.filled += len;
    }

    /// Lets `fill` write the next `len` bytes, and returns them as shared bytes. `fill` must write
    /// all of them, because their previous content is arbitrary.
    ///
    /// # Panics
    /// Panics if less than `len` bytes of capacity remain.
    pub fn push(&mut self, len: usize, fill: impl FnOnce(&mut [u8])) -> Bytes {
        assert!(len <= self.space(), "{len} more bytes do not fit into the chunk");
        let range = self.filled..self.filled + len;
        // SAFETY: the range lies inside the buffer and behind all ranges that were returned. All
        // bytes of the buffer were written at least once, and `&mut self` gives exclusive access to
        // this range. The pointer to the block is created without a reference to its bytes, so this
        // does not alias the bytes of any piece.
        #[allow(unsafe_code, reason = "see SAFETY")]
        let bytes = unsafe {
            let start = (*self.memory.0.get()).start().as_ptr().add(range.start);
            std::slice::from_raw_parts_mut(start, len)
        };
        fill(bytes);
        self.filled = range.end;
        if len == 0 { Bytes::new() } else { Bytes::from_owner(ChunkPiece { memory: self.memory.clone(), range }) }
    }
}

impl AsRef<[u8]> for ChunkPiece {
    fn as_ref(&self) -> &[u8] {
        // SAFETY: the range was filled before the piece was created and is never written again. The
        // memory lives as long as `self`, and no code creates a reference to all of it.
        #[allow(unsafe_code, reason = "see SAFETY")]
        unsafe {
            let start = (*self.memory.0.get()).start().as_ptr().add(self.range.start);
            std::slice::from_raw_parts(start, self.range.len())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[allow(clippy::disallowed_methods, reason = "a second thread reads while this one fills")]
    fn pieces_follow_each_other_and_stay() {
        let mut chunk = Chunk::new(4096);
        assert_eq!(chunk.space(), 4096);
        let first = chunk.push(100, |bytes| bytes.fill(1));
        let second = chunk.push(3000, |bytes| bytes.fill(2));
        assert_eq!(first.as_ptr() as usize + 100, second.as_ptr() as usize);
        assert!(chunk.push(0, |_| {}).is_empty());
        assert_eq!(chunk.space(), 996);
        let last = std::thread::scope(|scope| {
            let read = second.clone();
            let reader = scope.spawn(move || read.iter().all(|byte| *byte == 2));
            let last = chunk.push(996, |bytes| bytes.fill(3));
            assert!(reader.join().expect("it reads"));
            last
        });
        drop(chunk);
        assert!(first.iter().all(|byte| *byte == 1));
        assert!(last.iter().all(|byte| *byte == 3));
    }

    #[test]
    #[should_panic(expected = "do not fit into the chunk")]
    fn more_than_fits_is_refused() {
        let mut chunk = Chunk::new(4096);
        chunk.push(4000, |bytes| bytes.fill(1));
        chunk.push(97, |bytes| bytes.fill(1));
    }
}
