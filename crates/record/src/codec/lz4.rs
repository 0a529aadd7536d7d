//! Decompresses LZ4 frames with large blocks in steps.
//!
//! ```text
//! magic u32 | flags u8 | block size u8 | content size u64, if flagged | checksum u8 | blocks | 0 u32 | checksum u32, if flagged
//! block:    length u32 (top bit: not compressed) | sequences | checksum u32, if flagged
//! sequence: token | more literal length | literal | distance u16 | more match length      the last one ends after its literal
//! ```
//! Some clients write blocks of up to 4 MiB, even for a small batch. `lz4_flex` decompresses a
//! block at once into a buffer of the full block size. This reader keeps only 64 KiB of history,
//! because that is the maximum distance of a match. Frames with blocks of 64 KiB, which most
//! clients write, are still decompressed by the library.
//!
//! The library refuses an empty block, or takes it for the end. [`Lz4EarlyEnd`] finds such frames.

use std::hash::Hasher;
use std::io::{self, Read};

use twox_hash::XxHash32;

use super::DecoderBounds;

const MAGIC: u32 = 0x184d_2204;
/// Maximum distance of a match in bytes.
const WINDOW_BYTES: usize = 64 << 10;
/// Number of bytes that are decompressed at a time.
const STEP_BYTES: usize = 32 << 10;
/// The smallest block size, 64 KiB, as encoded in the frame header.
const SMALL_BLOCKS: u8 = 4;

const INDEPENDENT: u8 = 0x20;
const BLOCK_CHECKSUMS: u8 = 0x10;
const CONTENT_SIZE: u8 = 0x08;
const CONTENT_CHECKSUM: u8 = 0x04;
const DICTIONARY: u8 = 0x01;

/// Returns whether the frame in `bytes` has blocks of at most 64 KiB.
pub(super) fn has_small_blocks(bytes: &[u8]) -> bool {
    bytes.starts_with(&MAGIC.to_le_bytes()) && bytes.get(5).is_some_and(|size| size >> 4 & 7 == SMALL_BLOCKS)
}

/// Returns the memory for decompressing `bytes`, and the maximum decompressed size.
pub(super) fn need(bytes: &[u8]) -> DecoderBounds {
    // For small blocks, this is the memory that `lz4_flex` allocates: two blocks and a window, and
    // a compressed block.
    let memory = if has_small_blocks(bytes) { 4 * (64 << 10) } else { WINDOW_BYTES + 2 * STEP_BYTES } as u64;
    let Some(mut frame) = Lz4Frame::read(bytes) else { return DecoderBounds { memory, content: 0 } };
    let mut content = 0;
    while let Some(Lz4Block { bytes, is_compressed }) = frame.next_block().ok().flatten() {
        // One byte of a match length represents at most 255 bytes.
        content += (bytes.len() * if is_compressed { 255 } else { 1 }).min(frame.block_bytes_max) as u64;
    }
    DecoderBounds { memory, content }
}

/// A frame whose content ends at an empty block, or with the input.
pub(super) struct Lz4EarlyEnd<'a> {
    /// The header and the blocks before that point.
    pub(super) blocks: &'a [u8],
    /// Whether only empty blocks and the end mark follow, which is valid.
    pub(super) has_end_mark: bool,
}

impl<'a> Lz4EarlyEnd<'a> {
    /// Returns `None` if the end mark or a damaged block comes first.
    pub(super) fn find(bytes: &'a [u8]) -> Option<Self> {
        let mut frame = Lz4Frame::read(bytes)?;
        loop {
            let blocks = &bytes[..bytes.len() - frame.rest.len()];
            if frame.is_cut() || frame.next_block().ok()??.is_empty() {
                return Some(Lz4EarlyEnd { blocks, has_end_mark: frame.has_only_empty_blocks() });
            }
        }
    }
}

/// A frame whose header has been read.
struct Lz4Frame<'a> {
    flags: u8,
    block_bytes_max: usize,
    content_size: Option<u64>,
    rest: &'a [u8],
}

struct Lz4Block<'a> {
    bytes: &'a [u8],
    is_compressed: bool,
}

impl Lz4Block<'_> {
    /// A compressed block of one byte has only a token.
    fn is_empty(&self) -> bool {
        self.bytes.len() <= usize::from(self.is_compressed)
    }
}

impl<'a> Lz4Frame<'a> {
    /// Parses a frame header. Returns `None` if it is not a frame that Kafka clients can read.
    fn read(bytes: &'a [u8]) -> Option<Lz4Frame<'a>> {
        let rest = bytes.strip_prefix(&MAGIC.to_le_bytes())?;
        let (&flags, &size) = (rest.first()?, rest.get(1)?);
        let header_len = if flags & CONTENT_SIZE != 0 { 10 } else { 2 };
        let (header, rest) = rest.split_at_checked(header_len)?;
        let (checksum, rest) = rest.split_first()?;
        let is_known =
            flags >> 6 == 1 && flags & (DICTIONARY | 0x02) == 0 && size & 0x8f == 0 && size >> 4 >= SMALL_BLOCKS;
        if !is_known || (checksum_of(header) >> 8) as u8 != *checksum {
            return None;
        }
        let content_size = header.get(2..).and_then(|size| Some(u64::from_le_bytes(size.try_into().ok()?)));
        let block_bytes_max = 1 << (8 + 2 * (size >> 4));
        Some(Lz4Frame { flags, block_bytes_max, content_size, rest })
    }

    fn has(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    fn take_u32(&mut self) -> io::Result<u32> {
        let (number, rest) = self.rest.split_first_chunk().ok_or_else(damaged)?;
        self.rest = rest;
        Ok(u32::from_le_bytes(*number))
    }

    /// Returns whether the input ends where the length of a block or the end mark must be.
    fn is_cut(&self) -> bool {
        self.rest.len() < size_of::<u32>()
    }

    /// Returns whether the end mark follows, and all blocks before it are empty.
    fn has_only_empty_blocks(mut self) -> bool {
        loop {
            match self.next_block() {
                Ok(Some(block)) if block.is_empty() => {}
                next => return matches!(next, Ok(None)),
            }
        }
    }

    /// Returns the next block; `None` at the end of the frame.
    fn next_block(&mut self) -> io::Result<Option<Lz4Block<'a>>> {
        let length = self.take_u32()?;
        if length == 0 {
            return Ok(None);
        }
        let len = (length & !(1 << 31)) as usize;
        let (bytes, rest) = self.rest.split_at_checked(len).ok_or_else(damaged)?;
        self.rest = rest;
        if len > self.block_bytes_max || (self.has(BLOCK_CHECKSUMS) && self.take_u32()? != checksum_of(bytes)) {
            return Err(damaged());
        }
        Ok(Some(Lz4Block { bytes, is_compressed: length >> 31 == 0 }))
    }
}

fn checksum_of(bytes: &[u8]) -> u32 {
    XxHash32::oneshot(0, bytes)
}

fn damaged() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "an lz4 frame is damaged")
}

/// The next part of a frame to decompress.
#[derive(Clone, Copy)]
enum Next {
    /// The header of the next block.
    Block,
    Token,
    /// The remaining bytes of a literal, and the length bits of the match that follows it.
    Literal(usize, u8),
    /// The remaining length of a match, and its distance.
    Match(usize, usize),
    /// The remaining bytes of an uncompressed block.
    Plain(usize),
}

/// A decompressor for one frame.
pub(super) struct Lz4Reader<'a> {
    frame: Lz4Frame<'a>,
    /// The remaining bytes of the block.
    block: &'a [u8],
    next: Next,
    /// Number of bytes that were decompressed from the block.
    in_block: usize,
    /// Decompressed bytes: the history, then the bytes that have not been read yet.
    window: Vec<u8>,
    read: usize,
    hasher: XxHash32,
    len: u64,
    needs_end_mark: bool,
    ended: bool,
}

impl<'a> Lz4Reader<'a> {
    pub(super) fn new(bytes: &'a [u8], needs_end_mark: bool) -> io::Result<Self> {
        Ok(Lz4Reader {
            frame: Lz4Frame::read(bytes).ok_or_else(damaged)?,
            block: &[],
            next: Next::Block,
            in_block: 0,
            window: Vec::with_capacity(WINDOW_BYTES + 2 * STEP_BYTES),
            read: 0,
            hasher: XxHash32::with_seed(0),
            len: 0,
            needs_end_mark,
            ended: false,
        })
    }

    /// Decompresses the next bytes. At the end of the frame there are none.
    fn next_step(&mut self) -> io::Result<()> {
        if self.window.len() > WINDOW_BYTES + STEP_BYTES {
            let start = self.window.len() - WINDOW_BYTES;
            self.window.copy_within(start.., 0);
            self.window.truncate(WINDOW_BYTES);
        }
        let start = self.window.len();
        self.read = start;
        while self.window.len() < start + STEP_BYTES && !self.ended {
            if matches!(self.next, Next::Block) {
                if self.frame.is_cut() && !self.needs_end_mark {
                    self.ended = true;
                    return Ok(());
                }
                self.begin_block()?;
            } else {
                self.advance(start + STEP_BYTES - self.window.len()).ok_or_else(damaged)?;
            }
        }
        let new = &self.window[start..];
        self.len += new.len() as u64;
        if self.frame.has(CONTENT_CHECKSUM) {
            self.hasher.write(new);
        }
        if self.ended { self.check_end() } else { Ok(()) }
    }

    fn begin_block(&mut self) -> io::Result<()> {
        match self.frame.next_block()? {
            None => self.ended = true,
            Some(Lz4Block { bytes, is_compressed }) => {
                self.block = bytes;
                self.in_block = 0;
                self.next = if is_compressed { Next::Token } else { Next::Plain(bytes.len()) };
            }
        }
        Ok(())
    }

    fn check_end(&mut self) -> io::Result<()> {
        let sum = self.hasher.finish() as u32;
        let has_sum = !self.frame.has(CONTENT_CHECKSUM) || self.frame.take_u32()? == sum;
        let has_size = self.frame.content_size.is_none_or(|size| size == self.len);
        if has_sum && has_size { Ok(()) } else { Err(damaged()) }
    }

    /// Decompresses at most `space` more bytes. Returns `None` if the block is invalid.
    fn advance(&mut self, space: usize) -> Option<()> {
        match self.next {
            Next::Block | Next::Plain(0) => self.next = Next::Block,
            Next::Token => {
                let token = self.take_byte()?;
                let literal = self.take_length(token >> 4)?;
                self.next = Next::Literal(literal, token & 15);
            }
            Next::Literal(0, _) if self.block.is_empty() => self.next = Next::Block,
            Next::Literal(0, code) => {
                let distance = usize::from(self.take_byte()?) | usize::from(self.take_byte()?) << 8;
                self.next = Next::Match(4 + self.take_length(code)?, distance);
            }
            Next::Literal(left, code) => self.next = Next::Literal(left - self.copy_plain(left.min(space))?, code),
            Next::Match(0, _) => self.next = Next::Token,
            Next::Match(left, distance) => {
                self.next = Next::Match(left - self.repeat(left.min(space), distance)?, distance)
            }
            Next::Plain(left) => self.next = Next::Plain(left - self.copy_plain(left.min(space))?),
        }
        Some(())
    }

    fn take_byte(&mut self) -> Option<u8> {
        let (byte, rest) = self.block.split_first()?;
        self.block = rest;
        Some(*byte)
    }

    /// Reads a length. `code` is the first four bits, which are part of a token.
    fn take_length(&mut self, code: u8) -> Option<usize> {
        let mut length = usize::from(code);
        if code == 15 {
            loop {
                let more = self.take_byte()?;
                length += usize::from(more);
                if more < 255 {
                    break;
                }
            }
        }
        Some(length)
    }

    fn copy_plain(&mut self, len: usize) -> Option<usize> {
        let (bytes, rest) = self.block.split_at_checked(len)?;
        self.block = rest;
        self.window.extend_from_slice(bytes);
        self.grown_by(len)
    }

    fn repeat(&mut self, len: usize, distance: usize) -> Option<usize> {
        let reach = if self.frame.has(INDEPENDENT) { self.in_block } else { self.window.len() };
        if distance == 0 || distance > reach {
            return None;
        }
        let start = self.window.len() - distance;
        let mut left = len;
        // A match that overlaps itself repeats the bytes after its start. The available bytes
        // double with each step.
        while left > 0 {
            let step = left.min(self.window.len() - start);
            self.window.extend_from_within(start..start + step);
            left -= step;
        }
        self.grown_by(len)
    }

    /// Checks that the block does not become longer than the block size of the frame.
    fn grown_by(&mut self, len: usize) -> Option<usize> {
        self.in_block += len;
        (self.in_block <= self.frame.block_bytes_max).then_some(len)
    }
}

impl Read for Lz4Reader<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.read == self.window.len() && !self.ended {
            self.next_step()?;
        }
        let len = out.len().min(self.window.len() - self.read);
        out[..len].copy_from_slice(&self.window[self.read..self.read + len]);
        self.read += len;
        Ok(len)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use lz4_flex::frame::{BlockMode, BlockSize, FrameDecoder, FrameEncoder, FrameInfo};
    use std::io::Write;

    fn all(mut reader: impl Read) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        reader.read_to_end(&mut out).ok().map(|_| out)
    }

    fn frame(info: FrameInfo, text: &[u8]) -> Vec<u8> {
        let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
        encoder.write_all(text).expect("writes");
        encoder.finish().expect("ends")
    }

    #[test]
    fn a_frame_is_decoded_as_by_the_library() {
        for (seed, size) in
            [BlockSize::Max64KB, BlockSize::Max256KB, BlockSize::Max1MB, BlockSize::Max4MB].iter().enumerate()
        {
            for (mode, flagged) in
                [(BlockMode::Linked, false), (BlockMode::Independent, true), (BlockMode::Linked, true)]
            {
                let text = super::super::snappy::tests::text(150_000 + 100_000 * seed, seed as u32);
                let info = FrameInfo::new().block_size(*size).block_mode(mode).content_checksum(flagged);
                let info = info.block_checksums(flagged).content_size(flagged.then_some(text.len() as u64));
                let frame = frame(info, &text);
                assert!(
                    all(Lz4Reader::new(&frame, true).expect("a frame")).as_ref() == Some(&text),
                    "{size:?} {mode:?}"
                );
                assert!(need(&frame).content >= text.len() as u64);
                for at in (4..frame.len()).step_by(frame.len() / 15) {
                    let mut damaged = frame.clone();
                    damaged[at] ^= 1 << (at % 8);
                    let ours = Lz4Reader::new(&damaged, true).ok().and_then(all);
                    // The library accepts some blocks that are larger than their frame declares.
                    let theirs = all(FrameDecoder::new(&damaged[..]));
                    assert!(ours.is_none() || ours == theirs, "{size:?} {mode:?}, byte {at}");
                }
            }
        }
    }
}
