//! The compression codecs of record batches: gzip, snappy, lz4 and zstd (KIP-110).
//!
//! Decompression supports all variants that clients write: gzip with several members, snappy with
//! or without the framing of xerial's snappy-java, lz4 frames with linked or independent blocks and
//! with or without checksums, and zstd of any level.
//!
//! In addition to the caller's buffers, a decompressor needs memory for one window. This is 256 KiB
//! for lz4, one block for snappy, 32 KiB for gzip, and for zstd the size that the frame requests.
//! At zstd level 22 this is 128 MiB, of which only the part that is written occupies memory.
//! [`Codec::need`] reads the actual size from the compressed bytes.

mod compressor;
mod decompressor;
mod lz4;
mod need;
mod snappy;

pub use compressor::Compression;
pub(crate) use compressor::{Compressor, with_growing_buffer};
pub(crate) use decompressor::Decompressor;

/// The compression codec of a batch.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Codec {
    /// The records are not compressed.
    #[default]
    None,
    /// Gzip (RFC 1952).
    Gzip,
    /// Snappy blocks in xerial's framing, or a single block without framing.
    Snappy,
    /// LZ4 frames.
    Lz4,
    /// Zstandard (RFC 8878).
    Zstd,
}

/// Limits for the size of decompressed records. Decompression stops at the limit, whatever size the
/// compressed bytes declare.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// Maximum size of all records in bytes. Only readers that hold all of them need a limit.
    pub bytes_max: u64,
    /// Maximum size in bytes of one record of a compressed batch, without its length field: Kafka's
    /// `max.decompressed.message.bytes`.
    pub record_bytes_max: u32,
    /// Size in bytes of the window, which is the part of the decompressed records that a stream
    /// holds at a time. Larger records are read in pieces.
    pub window_bytes: usize,
    /// Whether an lz4 frame must have its end mark. Releases up to `03f02289` have stored frames
    /// without one.
    pub needs_end_mark: bool,
}

/// Large enough for most records, and small enough that filling the window takes well below a
/// millisecond.
const WINDOW_BYTES: usize = 16 << 10;

impl Limits {
    /// Limits for batches from clients. As in Kafka, only the size of a record is limited, by
    /// default to that of the largest array in Java. Memory is bounded by streaming.
    pub const PRODUCE: Limits =
        Limits { record_bytes_max: i32::MAX as u32 - 8, needs_end_mark: true, ..Limits::STORED };
    /// Limits for batches that were accepted before, and that compaction may have rewritten since.
    pub const STORED: Limits =
        Limits { bytes_max: u64::MAX, record_bytes_max: u32::MAX, window_bytes: WINDOW_BYTES, needs_end_mark: false };
}

impl Default for Limits {
    fn default() -> Self {
        Limits::PRODUCE
    }
}

impl Codec {
    /// Returns the codec for the three codec bits of a batch's attributes, if there is one.
    pub fn from_id(id: u8) -> Option<Codec> {
        match id {
            0 => Some(Codec::None),
            1 => Some(Codec::Gzip),
            2 => Some(Codec::Snappy),
            3 => Some(Codec::Lz4),
            4 => Some(Codec::Zstd),
            _ => None,
        }
    }

    /// Returns the three codec bits for a batch's attributes.
    pub fn id(self) -> u8 {
        self as u8
    }

    /// Returns Kafka's name of the codec, as in `compression.type`.
    pub fn name(self) -> &'static str {
        match self {
            Codec::None => "none",
            Codec::Gzip => "gzip",
            Codec::Snappy => "snappy",
            Codec::Lz4 => "lz4",
            Codec::Zstd => "zstd",
        }
    }

    /// Returns the codec with this Kafka name.
    pub fn from_name(name: &str) -> Option<Codec> {
        [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd].into_iter().find(|c| c.name() == name)
    }
}

/// Upper bounds for the memory and the output size of a decompression.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DecoderBounds {
    /// Memory for the decoder in bytes, without the output.
    pub memory: u64,
    /// Size of the output in bytes.
    pub content: u64,
}
