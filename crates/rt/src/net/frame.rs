//! The buffers of a connection: frames that are received, and the sizes of the read-ahead buffer.

use crate::memory::dma::{DmaBuf, slab};
use bytes::Bytes;
use compio::buf::{IoBuf, IoBufMut, SetLen};
use std::mem::MaybeUninit;

/// Initial size of a connection's read-ahead buffer in bytes. A small request and its length field
/// arrive with a single receive operation.
pub const READ_AHEAD: usize = 512;
/// Size of the read-ahead buffer after a frame of [`READ_AHEAD`] to this many bytes.
pub const READ_AHEAD_MAX: usize = 2048;
/// Frames up to this size are allocated on the heap. Larger frames use blocks of the shard's slab.
pub(super) const SMALL_FRAME: usize = 2048;

/// A frame of `len` bytes that is being received.
pub struct Frame {
    pub(super) memory: FrameBuffer,
    pub(super) filled: usize,
    /// Number of bytes of the frame that the current read wants.
    pub(super) upto: usize,
    pub(super) len: usize,
}

pub(super) enum FrameBuffer {
    Small(Vec<u8>),
    Large(DmaBuf),
}

impl FrameBuffer {
    fn whole(&self) -> &[u8] {
        match self {
            FrameBuffer::Small(bytes) => bytes,
            FrameBuffer::Large(buf) => buf.whole(),
        }
    }

    fn whole_mut(&mut self) -> &mut [u8] {
        match self {
            FrameBuffer::Small(bytes) => bytes,
            FrameBuffer::Large(buf) => buf.whole_mut(),
        }
    }
}

impl Frame {
    pub(super) fn new(len: usize) -> Self {
        let memory = if len <= SMALL_FRAME {
            FrameBuffer::Small(vec![0; len])
        } else {
            FrameBuffer::Large(DmaBuf::announced(len))
        };
        Frame { memory, filled: 0, upto: len, len }
    }

    /// Creates a frame of `len` bytes that is received in parts: see [`ConnRx::read_part`]. The
    /// pages of a large frame use memory only once they are filled.
    pub fn in_parts(len: usize) -> Self {
        let memory = if len <= SMALL_FRAME {
            FrameBuffer::Small(vec![0; len])
        } else {
            FrameBuffer::Large(DmaBuf::untouched(len))
        };
        Frame { memory, filled: 0, upto: 0, len }
    }

    /// Returns the number of bytes that have not been received.
    pub fn missing(&self) -> usize {
        self.len - self.filled
    }

    pub(super) fn wanted(&self) -> usize {
        self.upto - self.filled
    }

    fn rest(&mut self) -> &mut [u8] {
        &mut self.memory.whole_mut()[self.filled..self.upto]
    }

    pub(super) fn received(&self) -> &[u8] {
        &self.memory.whole()[..self.filled]
    }

    pub(super) fn received_mut(&mut self) -> &mut [u8] {
        &mut self.memory.whole_mut()[..self.filled]
    }

    pub(super) fn append(&mut self, bytes: &[u8]) {
        self.rest()[..bytes.len()].copy_from_slice(bytes);
        self.filled += bytes.len();
    }

    /// Returns the complete frame.
    ///
    /// # Panics
    /// Panics if bytes are missing.
    pub fn freeze(self) -> Bytes {
        assert_eq!(self.missing(), 0, "a frame is whole before it is used");
        match self.memory {
            FrameBuffer::Small(bytes) => Bytes::from(bytes),
            FrameBuffer::Large(mut buf) => {
                buf.set_filled(self.len);
                buf.freeze()
            }
        }
    }
}

impl IoBuf for Frame {
    fn as_init(&self) -> &[u8] {
        &self.memory.whole()[self.filled..self.upto]
    }
}

impl SetLen for Frame {
    // SAFETY: all of the frame's memory is initialized, however many bytes were received, so the
    // new length can be ignored.
    #[allow(unsafe_code, reason = "see SAFETY")]
    unsafe fn set_len(&mut self, _: usize) {}
}

impl IoBufMut for Frame {
    fn as_uninit(&mut self) -> &mut [MaybeUninit<u8>] {
        as_uninit(self.rest())
    }
}

/// Returns the bytes of memory that [`ConnRx::read`] uses for `len` bytes. This is up to twice as
/// many, because there are few buffer sizes. Memory limits must use this number.
pub fn footprint(len: usize) -> usize {
    if len <= SMALL_FRAME { len } else { slab::rounded_to_class(len) }
}

/// Returns the memory as a target for writes by the kernel.
pub(crate) fn as_uninit(bytes: &mut [u8]) -> &mut [MaybeUninit<u8>] {
    // SAFETY: both types have the same layout. The kernel writes only initialized bytes through the
    // result, so `bytes` stays initialized.
    #[allow(unsafe_code, reason = "see SAFETY")]
    unsafe {
        &mut *(std::ptr::from_mut(bytes) as *mut [MaybeUninit<u8>])
    }
}
