//! Bytes in several buffers, which one operation writes to a socket or to a file.

use bytes::Bytes;
use compio::buf::IoVectoredBuf;
use std::collections::VecDeque;

/// Maximum number of buffers per operation: the kernel's IOV_MAX.
const PARTS_MAX: usize = 1024;

/// The buffers that are still to be written.
pub(crate) struct UnwrittenParts {
    parts: VecDeque<Bytes>,
}

impl UnwrittenParts {
    pub(crate) fn new(parts: Vec<Bytes>) -> Self {
        UnwrittenParts { parts: parts.into_iter().filter(|part| !part.is_empty()).collect() }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.parts.is_empty()
    }

    /// Returns the buffers of the next operation.
    pub(crate) fn slices(&self) -> impl Iterator<Item = &[u8]> + Clone {
        self.parts.iter().take(PARTS_MAX).map(|part| &part[..])
    }

    /// Returns the number of bytes that are still to be written, or `most` if there are more.
    pub(crate) fn bytes_up_to(&self, most: usize) -> usize {
        let sum = self.parts.iter().try_fold(0, |sum, part| Some(sum + part.len()).filter(|sum| *sum < most));
        sum.unwrap_or(most)
    }

    /// Returns the first `bytes` as one slice. They are copied to `gathered` if they are in several
    /// parts.
    pub(crate) fn front<'a>(&'a self, bytes: usize, gathered: &'a mut Vec<u8>) -> &'a [u8] {
        if let Some(whole) = self.parts.front().and_then(|first| first.get(..bytes)) {
            return whole;
        }
        gathered.clear();
        gathered.reserve(bytes);
        for part in &self.parts {
            gathered.extend_from_slice(&part[..part.len().min(bytes - gathered.len())]);
            if gathered.len() == bytes {
                break;
            }
        }
        gathered
    }

    /// Returns the buffers of the next operation, cut after `most` bytes.
    pub(crate) fn first(&self, mut most: usize) -> UnwrittenParts {
        let cut = |part: &Bytes| {
            let len = part.len().min(most);
            most -= len;
            (len > 0).then(|| part.slice(..len))
        };
        UnwrittenParts { parts: self.parts.iter().take(PARTS_MAX).map_while(cut).collect() }
    }

    pub(crate) fn advance(&mut self, mut written: usize) {
        while written > 0 {
            let first = self.parts.front_mut().expect("no more is written than there was");
            let whole = first.len().min(written);
            written -= whole;
            if whole == first.len() {
                self.parts.pop_front();
            } else {
                bytes::Buf::advance(first, whole);
            }
        }
    }
}

impl IoVectoredBuf for UnwrittenParts {
    fn iter_slice(&self) -> impl Iterator<Item = &[u8]> {
        self.slices()
    }
}
