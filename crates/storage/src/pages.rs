//! Collects the bytes of a direct write, and avoids copying large batches.
//!
//! A direct write takes whole pages of memory. If a batch begins at the same place within a page
//! of memory as within a block of the file, only its two ends are copied. The pages between them
//! are written from where they are.

use std::io;

use ailurus_rt::memory::dma::PAGE;
use ailurus_rt::{DmaBuf, File, IoClass};
use bytes::Bytes;

/// Minimum size of a buffer for copied bytes.
const BUFFER_BYTES_MIN: usize = 2 * PAGE;
/// Maximum size of a buffer for copied bytes. Larger buffers would not be reused.
const BUFFER_BYTES_MAX: usize = 1 << 20;

/// The bytes for consecutive blocks of a file. All parts except the last consist of whole pages.
#[derive(Default)]
pub(crate) struct Pages {
    parts: Vec<PagesPart>,
    len: usize,
}

enum PagesPart {
    Copied(DmaBuf),
    Shared(Bytes),
}

/// Returns the padding after which `from` has the same place within a page as `target`.
pub(crate) fn gap_to_align(from: usize, target: usize) -> usize {
    target.wrapping_sub(from) % PAGE
}

impl Pages {
    /// Returns the number of bytes.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Appends a copy of `bytes`. `follows` is the number of bytes that the caller expects to copy
    /// next; it only determines the size of buffers.
    pub(crate) fn copy(&mut self, mut bytes: &[u8], follows: usize) {
        self.len += bytes.len();
        while !bytes.is_empty() {
            match self.parts.last_mut() {
                Some(PagesPart::Copied(buffer)) if buffer.len() < buffer.capacity() => {
                    let (now, rest) = bytes.split_at(bytes.len().min(buffer.capacity() - buffer.len()));
                    buffer.extend_from_slice(now);
                    bytes = rest;
                }
                _ => self.add_buffer(bytes.len() + follows),
            }
        }
    }

    /// Adds a buffer that is at least twice as large as a full one before it, so that small writes
    /// use little memory and large ones have few buffers.
    fn add_buffer(&mut self, needed: usize) {
        let doubled = match self.parts.last() {
            Some(PagesPart::Copied(full)) => 2 * full.capacity(),
            _ => 0,
        };
        self.parts.push(PagesPart::Copied(DmaBuf::new(needed.max(doubled).clamp(BUFFER_BYTES_MIN, BUFFER_BYTES_MAX))));
    }

    /// Appends `bytes`. Their whole pages are shared if they are aligned with the blocks of the
    /// file. All other bytes are copied.
    pub(crate) fn share(&mut self, bytes: &Bytes) {
        let from = gap_to_align(self.len, 0);
        if gap_to_align(self.len, bytes.as_ptr().addr()) != 0 || bytes.len() < from + PAGE {
            return self.copy(bytes, 0);
        }
        let to = bytes.len() - (bytes.len() - from) % PAGE;
        self.copy(&bytes[..from], 0);
        self.parts.push(PagesPart::Shared(bytes.slice(from..to)));
        self.len += to - from;
        self.copy(&bytes[to..], 0);
    }

    /// Returns the first buffer, so that a header can be written into it afterwards.
    ///
    /// # Panics
    /// If the first bytes were not copied.
    pub(crate) fn front_mut(&mut self) -> &mut [u8] {
        match self.parts.first_mut() {
            Some(PagesPart::Copied(buffer)) => buffer,
            _ => panic!("space for the header was added first"),
        }
    }

    /// Removes the bytes after the last whole page, and returns them.
    pub(crate) fn take_partial_page(&mut self) -> Vec<u8> {
        let Some(PagesPart::Copied(buffer)) = self.parts.last_mut() else { return Vec::new() };
        let whole = buffer.len() - buffer.len() % PAGE;
        let partial = buffer[whole..].to_vec();
        buffer.set_len(whole);
        if whole == 0 {
            self.parts.pop();
        }
        self.len -= partial.len();
        partial
    }

    /// Returns the blocks that [`Pages::write`] will write, without a copy. No bytes may be added
    /// or changed afterwards.
    pub(crate) fn freeze(&mut self) -> Vec<Bytes> {
        self.pad();
        let parts = self.take_frozen();
        self.parts.extend(parts.iter().cloned().map(PagesPart::Shared));
        parts
    }

    fn pad(&mut self) {
        if let Some(PagesPart::Copied(last)) = self.parts.last_mut() {
            last.set_len(last.len().next_multiple_of(PAGE));
        }
    }

    fn take_frozen(&mut self) -> Vec<Bytes> {
        let freeze = |part| match part {
            PagesPart::Copied(buffer) => buffer.freeze(),
            PagesPart::Shared(pages) => pages,
        };
        self.parts.drain(..).map(freeze).collect()
    }

    /// Writes the bytes to `file` at `at`, followed by zeros up to the end of the last page. After
    /// a success no bytes are left. After an error, the same write can be repeated.
    pub(crate) async fn write(&mut self, file: &File, class: IoClass, at: u64) -> io::Result<()> {
        self.pad();
        // Small writes are the most frequent ones, and need no list of parts.
        if self.parts.len() == 1
            && let Some(PagesPart::Copied(only)) = self.parts.pop_if(|part| matches!(part, PagesPart::Copied(_)))
        {
            let (written, only) = file.write_at(class, at, only).await;
            return written.inspect_err(|_| self.parts.push(PagesPart::Copied(only)));
        }
        let parts = self.take_frozen();
        let written = file.write_pages_at(class, at, parts.clone()).await;
        written.inspect_err(|_| self.parts.extend(parts.into_iter().map(PagesPart::Shared)))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn content(pages: &Pages) -> Vec<&[u8]> {
        let bytes = pages.parts.iter().map(|part| match part {
            PagesPart::Copied(buffer) => &buffer[..],
            PagesPart::Shared(pages) => &pages[..],
        });
        bytes.collect()
    }

    /// Returns `len` bytes that begin at `place` within a page.
    fn placed(place: usize, len: usize) -> Bytes {
        let bytes: Vec<u8> = (0..place + len).map(|at| (at % 251) as u8).collect();
        DmaBuf::from_slice(&bytes).freeze().slice(place..)
    }

    #[test]
    fn only_the_ends_of_aligned_bytes_are_copied() {
        let mut pages = Pages::default();
        pages.copy(&[1; 100], 0);
        let batch = placed(100, 5 * PAGE);
        pages.share(&batch);
        assert_eq!(content(&pages).iter().map(|part| part.len()).collect::<Vec<_>>(), [PAGE, 4 * PAGE, 100]);
        assert_eq!(content(&pages)[1].as_ptr(), batch[PAGE - 100..].as_ptr());
        pages.share(&placed(101, 5 * PAGE));
        assert!(pages.parts[2..].iter().all(|part| matches!(part, PagesPart::Copied(_))), "these were not aligned");
    }

    proptest! {
        #[test]
        fn all_bytes_stay_in_order_and_in_whole_pages(
            steps in prop::collection::vec((any::<bool>(), 0..4 * PAGE, any::<bool>()), 1..12),
        ) {
            let (mut pages, mut model) = (Pages::default(), Vec::new());
            for (is_aligned, len, to_boundary) in steps {
                let len = len + if to_boundary { gap_to_align(model.len() + len, 0) } else { 0 };
                let bytes = placed((model.len() + usize::from(!is_aligned)) % PAGE, len);
                pages.share(&bytes);
                model.extend_from_slice(&bytes);
            }
            prop_assert_eq!(pages.len(), model.len());
            let partial = pages.take_partial_page();
            let parts = content(&pages);
            prop_assert!(parts.iter().all(|part| part.as_ptr().addr() % PAGE == 0 && part.len() % PAGE == 0));
            prop_assert_eq!(pages.len() + partial.len(), model.len());
            prop_assert_eq!([parts.concat(), partial].concat(), model);
        }
    }
}
