//! Writes bytes to a file in whole blocks.

use ailurus_rt::{File, IoClass};
use bytes::Bytes;
use std::io;

use crate::pages::Pages;
use crate::segment::shard::BLOCK;

// A block of a file is written from one page of memory.
const _: () = assert!(BLOCK as usize == ailurus_rt::memory::dma::PAGE);

/// Collects bytes for consecutive positions of a file and writes them as whole blocks.
///
/// The last block is padded with zeros. A later writer that continues there must pass the bytes of
/// this block to [`BlockWriter::new`]. It is safe to overwrite the block, because the bytes before
/// the old end are the same in both versions.
pub(crate) struct BlockWriter {
    /// File position of the first byte that is not written yet; a multiple of the block size.
    at: u64,
    pages: Pages,
    /// Number of bytes that are still expected to be copied.
    expected: usize,
    write_bytes: usize,
    class: IoClass,
}

impl BlockWriter {
    /// Creates a writer that continues at `position`. `tail` has the bytes of the file from the
    /// start of the block that contains `position`. `expected` is the number of bytes that will be
    /// copied next; it determines the size of the buffers. Bytes are written once `write_bytes`
    /// are collected.
    pub(crate) fn new(position: u64, tail: &[u8], expected: u64, write_bytes: usize, class: IoClass) -> Self {
        let at = position / BLOCK * BLOCK;
        assert_eq!(at + tail.len() as u64, position, "the tail is what the last block holds");
        let expected = tail.len() + expected as usize;
        let mut writer = BlockWriter { at, pages: Pages::default(), expected, write_bytes, class };
        writer.put(tail);
        writer
    }

    /// Appends a copy of `bytes`.
    pub(crate) fn put(&mut self, bytes: &[u8]) {
        let follows = self.follows(bytes.len());
        self.pages.copy(bytes, follows);
    }

    /// Appends `bytes`, without copying them if they are aligned; see [`Pages::share`].
    pub(crate) fn put_shared(&mut self, bytes: &Bytes) {
        self.pages.share(bytes);
    }

    /// Counts `len` copied bytes, and returns how many more are expected before the next write.
    fn follows(&mut self, len: usize) -> usize {
        self.expected = self.expected.saturating_sub(len);
        self.expected.min(self.write_bytes.saturating_sub(self.pages.len() + len))
    }

    /// Writes the whole blocks, if there are enough bytes for a write.
    pub(crate) async fn write_full(&mut self, file: &File) -> io::Result<()> {
        if self.pages.len() < self.write_bytes {
            return Ok(());
        }
        let partial = self.pages.take_partial_page();
        let (mut whole, at) = (std::mem::take(&mut self.pages), self.at);
        self.at += whole.len() as u64;
        whole.write(file, self.class, at).await?;
        self.expected += partial.len();
        self.put(&partial);
        Ok(())
    }

    /// Writes the remaining bytes, and returns the contents of the last, partial block.
    pub(crate) async fn finish(mut self, file: &File) -> io::Result<Vec<u8>> {
        let partial = self.pages.take_partial_page();
        self.pages.copy(&partial, 0);
        if self.pages.len() > 0 {
            self.pages.write(file, self.class, self.at).await?;
        }
        Ok(partial)
    }
}
