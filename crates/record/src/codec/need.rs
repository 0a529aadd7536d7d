//! Determines the memory that a decoder needs from the compressed bytes, before anything is
//! decompressed.
//!
//! The results are upper bounds. Damaged frames are counted as far as they can be read. The decoder
//! itself detects the damage, within the same bounds.

use super::decompressor::ZSTD_WINDOW_LOG_MAX;
use super::{Codec, DecoderBounds, Limits, lz4, snappy};

/// Size of the gzip decoder in bytes: a window of 32 KiB, tables and buffers.
const GZIP_BYTES: u64 = 128 << 10;
/// Maximum ratio of deflate, in which two bits can copy 258 bytes (RFC 1951).
const GZIP_RATIO_MAX: u64 = 258 * 4;
/// Size of the zstd decoder without its window, in bytes. The next constant is the size of the
/// largest block (RFC 8878, 3.1.1.2.4).
const ZSTD_STATE_BYTES: u64 = 360 << 10;
const ZSTD_BLOCK_BYTES_MAX: u64 = 128 << 10;

impl Codec {
    /// Returns the memory and the output size for decompressing `bytes` within `limits`.
    pub fn need(self, bytes: &[u8], limits: &Limits) -> DecoderBounds {
        let need = match self {
            Codec::None => DecoderBounds { memory: 0, content: bytes.len() as u64 },
            Codec::Gzip => DecoderBounds { memory: GZIP_BYTES, content: GZIP_RATIO_MAX * bytes.len() as u64 },
            Codec::Snappy => snappy::need(bytes),
            Codec::Lz4 => lz4::need(bytes),
            Codec::Zstd => zstd(bytes, limits.bytes_max),
        };
        DecoderBounds { content: need.content.min(limits.bytes_max), ..need }
    }
}

fn zstd(mut bytes: &[u8], bytes_max: u64) -> DecoderBounds {
    let (mut window, mut content) = (0, 0u64);
    while let Some(frame) = ZstdFrame::read(&mut bytes) {
        window = window.max(frame.window.saturating_add(ZSTD_BLOCK_BYTES_MAX).min(frame.content_max));
        // Consumers do not accept such a window. Only the streaming decoder rejects it, so the size
        // makes the caller use that decoder.
        let is_refused = frame.window > 1 << ZSTD_WINDOW_LOG_MAX;
        content = content.saturating_add(if is_refused { u64::MAX } else { frame.content_max });
    }
    DecoderBounds { memory: ZSTD_STATE_BYTES + window.min(bytes_max), content }
}

/// The sizes in the headers of a frame and its blocks (RFC 8878, 3.1.1).
struct ZstdFrame {
    window: u64,
    /// Maximum decompressed size of the frame in bytes.
    content_max: u64,
}

impl ZstdFrame {
    /// Reads one frame and moves `bytes` after it. Returns `None` at the end, or if no further
    /// frame can be found.
    fn read(bytes: &mut &[u8]) -> Option<ZstdFrame> {
        const MAGIC: u64 = 0xfd2f_b528;
        const SKIPPABLE: std::ops::RangeInclusive<u64> = 0x184d_2a50..=0x184d_2a5f;
        let magic = take(bytes, 4)?;
        if SKIPPABLE.contains(&magic) {
            let len = take(bytes, 4)?;
            *bytes = bytes.get(usize::try_from(len).ok()?..)?;
            return Some(ZstdFrame { window: 0, content_max: 0 });
        }
        if magic != MAGIC {
            return None;
        }
        let descriptor = take(bytes, 1)?;
        let is_single_segment = descriptor & 0x20 != 0;
        let window = if is_single_segment { None } else { Some(window_size(take(bytes, 1)?)) };
        take(bytes, [0, 1, 2, 4][(descriptor & 3) as usize])?;
        let content = match (descriptor >> 6, is_single_segment) {
            (0, false) => None,
            (0, true) => Some(take(bytes, 1)?),
            (1, _) => Some(take(bytes, 2)? + 256),
            (2, _) => Some(take(bytes, 4)?),
            _ => Some(take(bytes, 8)?),
        };
        let window = window.or(content).unwrap_or(u64::MAX);
        let content_max = read_blocks(bytes).min(content.unwrap_or(u64::MAX));
        if descriptor & 4 != 0 {
            // The checksum of the content.
            take(bytes, 4);
        }
        Some(ZstdFrame { window, content_max })
    }
}

fn window_size(descriptor: u64) -> u64 {
    let base = 1u64 << (10 + (descriptor >> 3));
    base + base / 8 * (descriptor & 7)
}

/// Moves `bytes` after the blocks of a frame, and returns their maximum decompressed size.
fn read_blocks(bytes: &mut &[u8]) -> u64 {
    let mut content_max = 0u64;
    while let Some(header) = take(bytes, 3) {
        let (is_last, kind, size) = (header & 1 != 0, header >> 1 & 3, header >> 3);
        let (stored, content) = match kind {
            0 => (size, size),
            1 => (1, size),
            _ => (size, ZSTD_BLOCK_BYTES_MAX),
        };
        content_max += content;
        *bytes = bytes.get(stored as usize..).unwrap_or_default();
        if is_last {
            break;
        }
    }
    content_max
}

/// Takes a little-endian number of `len` bytes, at most 8.
fn take(bytes: &mut &[u8], len: usize) -> Option<u64> {
    let (number, rest) = bytes.split_at_checked(len)?;
    *bytes = rest;
    Some(number.iter().rev().fold(0, |value, byte| value << 8 | u64::from(*byte)))
}
