//! Snappy in the variants that Kafka clients write: blocks in the framing of xerial's snappy-java,
//! or one block without framing.
//!
//! ```text
//! 0x82 "SNAPPY" 0x00 | version i32 = 1 | readable from i32 = 1 | then per block: length i32 | snappy block
//! ```

use std::io::{self, Read, Write};

use super::DecoderBounds;

const MAGIC: [u8; 8] = *b"\x82SNAPPY\0";
const PREAMBLE_LEN: usize = 16;
/// The size of the blocks that snappy-java writes.
const BLOCK_BYTES: usize = 32 << 10;
/// Maximum compression ratio. A snappy element of three bytes copies at most 64 bytes, so no valid
/// block declares a larger size. The length field takes a few additional bytes.
const RATIO_MAX: usize = 22;

/// Blocks that declare a larger size than this are decompressed in steps of this size, so that no
/// block delays the other tasks of a shard. Some clients write a whole batch as one block.
const STEP_BYTES: usize = 256 << 10;

/// A decompressor that holds one block at a time.
pub(super) struct SnappyReader<'a> {
    input: &'a [u8],
    framed: bool,
    block: Vec<u8>,
    consumed: usize,
    /// The remaining elements of a block that is decompressed in steps. `declared` is the
    /// decompressed length that the block declares.
    elements: &'a [u8],
    declared: usize,
    left: u64,
}

impl<'a> SnappyReader<'a> {
    /// Creates a reader. `limit` is the maximum decompressed size of all blocks together.
    pub(super) fn new(bytes: &'a [u8], limit: u64) -> Self {
        let framed = bytes.len() >= PREAMBLE_LEN && bytes.starts_with(&MAGIC);
        let input = if framed { &bytes[PREAMBLE_LEN..] } else { bytes };
        SnappyReader { input, framed, block: Vec::new(), consumed: 0, elements: &[], declared: 0, left: limit }
    }

    fn next_block(&mut self) -> io::Result<()> {
        let compressed = self.take_block()?;
        if snap::raw::decompress_len(compressed)? as u64 > self.left {
            return Err(io::Error::other(TooLarge));
        }
        let declared = declared_len(compressed)?;
        self.left -= declared as u64;
        self.consumed = 0;
        self.declared = declared;
        self.block.clear();
        if declared > STEP_BYTES {
            self.block.reserve_exact(declared);
            self.elements = &compressed[compressed.iter().take_while(|byte| **byte >= 0x80).count() + 1..];
            return Ok(());
        }
        self.block.resize(declared, 0);
        let written = snap::raw::Decoder::new().decompress(compressed, &mut self.block)?;
        self.block.truncate(written);
        Ok(())
    }

    /// Decompresses the next step of a large block.
    fn next_step(&mut self) -> io::Result<()> {
        let until = self.declared.min(self.block.len() + STEP_BYTES);
        let invalid = || io::Error::new(io::ErrorKind::InvalidData, "a snappy block is damaged");
        while self.block.len() < until {
            self.next_element().ok_or_else(invalid)?;
        }
        let is_whole = self.block.len() == self.declared;
        if is_whole && !self.elements.is_empty() { Err(invalid()) } else { Ok(()) }
    }

    /// Appends a literal, or a copy of earlier bytes. Returns `None` if the element is invalid.
    fn next_element(&mut self) -> Option<()> {
        let tag = self.take_number(1)?;
        let code = tag >> 2;
        let (len, distance) = match tag & 3 {
            0 => {
                let len = 1 + if code < 60 { code } else { self.take_number(code - 59)? };
                let (literal, rest) = self.elements.split_at_checked(len)?;
                self.elements = rest;
                self.space_for(len)?;
                self.block.extend_from_slice(literal);
                return Some(());
            }
            1 => (4 + (code & 7), (tag >> 5) << 8 | self.take_number(1)?),
            2 => (1 + code, self.take_number(2)?),
            _ => (1 + code, self.take_number(4)?),
        };
        self.space_for(len)?;
        let start = self.block.len().checked_sub(distance).filter(|_| distance > 0)?;
        if distance >= len {
            self.block.extend_from_within(start..start + len);
        } else {
            // The copied range overlaps the bytes that the copy appends.
            (start..start + len).for_each(|from| self.block.push(self.block[from]));
        }
        Some(())
    }

    /// Checks that the block does not become longer than it declares.
    fn space_for(&self, len: usize) -> Option<()> {
        (len <= self.declared - self.block.len()).then_some(())
    }

    /// Takes a little-endian number of `len` bytes, at most 4.
    fn take_number(&mut self, len: usize) -> Option<usize> {
        let (number, rest) = self.elements.split_at_checked(len)?;
        self.elements = rest;
        Some(number.iter().rev().fold(0, |value, byte| value << 8 | usize::from(*byte)))
    }

    fn take_block(&mut self) -> io::Result<&'a [u8]> {
        if self.framed { self.take_framed() } else { Ok(std::mem::take(&mut self.input)) }
    }

    fn take_framed(&mut self) -> io::Result<&'a [u8]> {
        // If a stream was appended to another one, it has its own preamble.
        if self.input.len() >= PREAMBLE_LEN && self.input.starts_with(&MAGIC) {
            self.input = &self.input[PREAMBLE_LEN..];
        }
        let cut = || io::Error::new(io::ErrorKind::UnexpectedEof, "a snappy frame is incomplete");
        let (len, rest) = self.input.split_first_chunk::<4>().ok_or_else(cut)?;
        let len = usize::try_from(i32::from_be_bytes(*len)).map_err(|_| cut())?;
        let (block, rest) = rest.split_at_checked(len).ok_or_else(cut)?;
        self.input = rest;
        Ok(block)
    }
}

impl Read for SnappyReader<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.consumed == self.block.len() {
            if self.block.len() < self.declared {
                self.next_step()?;
            } else if self.input.is_empty() {
                return Ok(0);
            } else {
                self.next_block()?;
            }
        }
        let len = out.len().min(self.block.len() - self.consumed);
        out[..len].copy_from_slice(&self.block[self.consumed..self.consumed + len]);
        self.consumed += len;
        Ok(len)
    }
}

/// Returns the decompressed length that a block declares.
fn declared_len(block: &[u8]) -> io::Result<usize> {
    let declared = snap::raw::decompress_len(block)?;
    match declared > block.len().saturating_mul(RATIO_MAX) {
        true => Err(io::Error::new(io::ErrorKind::InvalidData, "a snappy block claims an impossible length")),
        false => Ok(declared),
    }
}

/// The error inside an [`io::Error`] if the decompressed size exceeds the limit.
#[derive(Debug)]
struct TooLarge;

impl std::fmt::Display for TooLarge {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("more than allowed")
    }
}

impl std::error::Error for TooLarge {}

/// Returns whether a read failed because the decompressed size exceeds the limit.
pub(super) fn is_too_large(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<TooLarge>())
}

/// Returns the memory for decompressing `bytes`, which is the size of the largest block, and the
/// decompressed size.
pub(super) fn need(bytes: &[u8]) -> DecoderBounds {
    let mut reader = SnappyReader::new(bytes, u64::MAX);
    let mut need = DecoderBounds { memory: 0, content: 0 };
    while !reader.input.is_empty() {
        let Ok(Ok(declared)) = reader.take_block().map(declared_len) else { break };
        need.memory = need.memory.max(declared as u64);
        need.content += declared as u64;
    }
    need
}

/// A compressor that uses xerial's framing, which every client can read.
pub(super) struct SnappyWriter<W: Write> {
    out: W,
    encoder: snap::raw::Encoder,
    block: Vec<u8>,
    compressed: Vec<u8>,
}

impl<W: Write> SnappyWriter<W> {
    pub(super) fn new(mut out: W) -> io::Result<Self> {
        out.write_all(&MAGIC)?;
        // The version, and the oldest version that can read this one.
        out.write_all(&1i32.to_be_bytes())?;
        out.write_all(&1i32.to_be_bytes())?;
        let compressed = vec![0; snap::raw::max_compress_len(BLOCK_BYTES)];
        Ok(SnappyWriter { out, encoder: snap::raw::Encoder::new(), block: Vec::with_capacity(BLOCK_BYTES), compressed })
    }

    pub(super) fn write_all(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let (taken, rest) = bytes.split_at(bytes.len().min(BLOCK_BYTES - self.block.len()));
            self.block.extend_from_slice(taken);
            bytes = rest;
            if self.block.len() == BLOCK_BYTES {
                self.write_block()?;
            }
        }
        Ok(())
    }

    pub(super) fn finish(mut self) -> io::Result<W> {
        if !self.block.is_empty() {
            self.write_block()?;
        }
        Ok(self.out)
    }

    fn write_block(&mut self) -> io::Result<()> {
        let len = self.encoder.compress(&self.block, &mut self.compressed)?;
        self.block.clear();
        self.out.write_all(&(len as i32).to_be_bytes())?;
        self.out.write_all(&self.compressed[..len])
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Returns the decompressed contents of one block without framing.
    fn read(block: &[u8]) -> io::Result<Vec<u8>> {
        let mut out = Vec::new();
        SnappyReader::new(block, 1 << 30).read_to_end(&mut out)?;
        Ok(out)
    }

    /// Returns text that has matches of all lengths and distances.
    pub(in crate::codec) fn text(len: usize, seed: u32) -> Vec<u8> {
        let mut state = seed;
        let mut text: Vec<u8> = Vec::with_capacity(len);
        while text.len() < len {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            let (distance, run) = ((state >> 8) as usize % 70_000 + 1, (state >> 24) as usize % 90 + 1);
            match text.len().checked_sub(distance) {
                Some(start) if state & 0x30 != 0 => (start..start + run).for_each(|from| text.push(text[from])),
                _ => text.extend((0..run).map(|n| (state >> (n % 24)) as u8)),
            }
        }
        text.truncate(len);
        text
    }

    #[test]
    fn a_large_block_is_decoded_as_by_the_library() {
        for seed in 0..20 {
            let text = text(STEP_BYTES + seed as usize * 50_000, seed);
            let block = snap::raw::Encoder::new().compress_vec(&text).expect("compresses");
            assert!(read(&block).expect("reads") == text, "seed {seed}");
            // If a byte is wrong, both decoders must return the same result.
            for at in (0..block.len()).step_by(block.len() / 40 + 1) {
                let mut damaged = block.clone();
                damaged[at] ^= 1 << (seed % 8);
                if declared_len(&damaged).is_ok_and(|declared| declared > STEP_BYTES) {
                    let expected = snap::raw::Decoder::new().decompress_vec(&damaged);
                    assert!(read(&damaged).ok() == expected.ok(), "seed {seed}, byte {at}");
                }
            }
        }
    }

    #[test]
    fn copies_may_reach_back_over_the_whole_block() {
        // klauspost's encoder for Go writes distances above 64 KiB, which take four bytes.
        let literal = text(1 << 20, 5);
        let mut block = vec![0xc0, 0x80, 0x40];
        block.push(63 << 2);
        block.extend(((literal.len() - 1) as u32).to_le_bytes());
        block.extend(&literal);
        block.push((64 - 1) << 2 | 3);
        block.extend(((1 << 20) as u32).to_le_bytes());
        let expected = [&literal[..], &literal[..64]].concat();
        assert!(read(&block).expect("reads") == expected);
    }
}
