//! Compresses a stream into a buffer of bounded size.

use std::io::{self, Write};

use zstd::zstd_safe::CParameter;

use super::{Codec, decompressor, snappy};
use crate::RecordError;

/// Number of bytes that are collected before a codec is called. Many records are so small that a
/// call for each would cost more than the compression.
const STAGED_BYTES: usize = 16 << 10;

/// A window of 1 MiB, which is as large as most batches. It determines the memory that each reader
/// needs.
const ZSTD_WINDOW_LOG_MAX: u32 = 20;
// The broker and the consumers must be able to read what the broker compresses.
const _: () = assert!(ZSTD_WINDOW_LOG_MAX <= decompressor::ZSTD_WINDOW_LOG_MAX);
/// Memory of a zstd encoder in addition to its window, tables and blocks, in bytes.
const ZSTD_STATE_BYTES: u64 = 128 << 10;

/// The highest zstd level whose search needs no more than the tables of the default level.
const ZSTD_FAST_LEVEL_MAX: i32 = 4;
/// Memory that the searches of higher levels need in addition to the two main tables, in bytes.
const ZSTD_SEARCH_BYTES: u64 = 768 << 10;
/// Kafka's default of `compression.lz4.level`, which stands for the fast encoder.
const LZ4_FAST_LEVEL: i32 = 9;
/// The levels of liblz4 that select its encoder for high compression.
const LZ4_HIGH_LEVELS: (i32, i32) = (3, 12);

/// A codec, and how much time its encoder may take.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Compression {
    /// The codec.
    pub codec: Codec,
    /// The level, as in Kafka's `compression.gzip.level`, `compression.lz4.level` and
    /// `compression.zstd.level`. `None` is Kafka's default. The other codecs have no levels.
    pub level: Option<i32>,
}

impl Compression {
    /// Returns the default compression of `codec`.
    pub fn of(codec: Codec) -> Compression {
        Compression { codec, level: None }
    }

    /// Returns the maximum memory in bytes for compressing `content_max` bytes, without the output.
    pub(crate) fn memory_needed(self, content_max: u64) -> u64 {
        match self.codec {
            Codec::None => STAGED_BYTES as u64,
            Codec::Lz4 if self.lz4_high_level().is_some() => 768 << 10,
            Codec::Gzip | Codec::Snappy | Codec::Lz4 => 512 << 10,
            Codec::Zstd => {
                let (window, hash, chain) = self.zstd_logs(content_max);
                // The encoder collects one block of input, and the sequences of the block take
                // several times as much memory.
                let block = (1 << window).min(128 << 10);
                let search = if self.zstd_level() > ZSTD_FAST_LEVEL_MAX { ZSTD_SEARCH_BYTES } else { 0 };
                ZSTD_STATE_BYTES + search + (1 << window) + 8 * block + (4 << hash) + (4 << chain)
            }
        }
    }

    /// Returns the number of bytes to compress between two pauses.
    pub(crate) fn step_bytes(self) -> usize {
        if self.codec == Codec::Zstd && self.zstd_level() >= 16 { STAGED_BYTES / 4 } else { STAGED_BYTES }
    }

    /// Returns whether a whole block of 128 KiB would occupy a shard for many milliseconds.
    fn is_slow(self) -> bool {
        self.codec == Codec::Zstd && self.zstd_level() >= 10
    }

    fn lz4_high_level(self) -> Option<u32> {
        let (least, most) = LZ4_HIGH_LEVELS;
        self.level.filter(|level| *level != LZ4_FAST_LEVEL).map(|level| level.clamp(least, most) as u32)
    }

    fn zstd_level(self) -> i32 {
        self.level.unwrap_or(zstd::DEFAULT_COMPRESSION_LEVEL)
    }

    /// Returns the base-2 logarithms of the smallest window for `content_max` bytes, and of the
    /// number of entries in the two tables for this window.
    fn zstd_logs(self, content_max: u64) -> (u32, u32, u32) {
        let window = content_max.clamp(1 << 10, 1 << ZSTD_WINDOW_LOG_MAX).next_power_of_two().ilog2();
        match self.zstd_level() {
            ..=ZSTD_FAST_LEVEL_MAX => (window, (window - 1).min(17), (window - 2).min(16)),
            _ => (window, window.min(17), (window + 1).min(18)),
        }
    }

    fn zstd_parameters(self, content_max: u64) -> [CParameter; 3] {
        let (window, hash, chain) = self.zstd_logs(content_max);
        [CParameter::WindowLog(window), CParameter::HashLog(hash), CParameter::ChainLog(chain)]
    }
}

/// Calls `attempt` with the size of its output buffer: first with `first`, and with twice as much
/// each time that the output does not fit, up to `len_max`. So the memory that a batch needs
/// follows its real size, which is not known before it is compressed.
pub(crate) async fn with_growing_buffer<T>(
    first: usize,
    len_max: usize,
    attempt: impl AsyncFn(usize) -> Result<T, RecordError>,
) -> Result<T, RecordError> {
    let mut len = first.min(len_max);
    loop {
        match attempt(len).await {
            Err(RecordError::Grown { .. }) if len < len_max => len = len.saturating_mul(2).min(len_max),
            result => return result,
        }
    }
}

impl Codec {
    /// Translates the error of a [`Compressor`] whose buffer has `limit` bytes.
    pub(crate) fn encoding_fault(self, error: &io::Error, limit: usize) -> RecordError {
        match error.kind() {
            io::ErrorKind::FileTooLarge => RecordError::Grown { limit },
            _ => RecordError::Decompression { codec: self, reason: error.to_string() },
        }
    }

    /// Compresses `bytes` with the defaults of Kafka's producer: gzip level 6, xerial snappy in
    /// blocks of 32 KiB, lz4 frames with independent blocks of 64 KiB, and zstd level 3 with a
    /// window of 1 MiB.
    pub fn compress(self, bytes: &[u8]) -> Vec<u8> {
        self.compress_behind(Vec::new(), bytes)
    }

    /// Like [`Codec::compress`], but appends to `out`.
    pub(crate) fn compress_behind(self, out: Vec<u8>, bytes: &[u8]) -> Vec<u8> {
        let compressed =
            Compressor::new(Compression::of(self), out, usize::MAX, bytes.len() as u64).and_then(|mut compressor| {
                compressor.write(bytes)?;
                compressor.finish()
            });
        compressed.expect("writing to memory cannot fail")
    }
}

/// A compressor that appends its output to a buffer.
pub(crate) struct Compressor {
    inner: CodecEncoder,
    staged: Vec<u8>,
    is_slow: bool,
}

enum CodecEncoder {
    None(BoundedOutput),
    Gzip(flate2::write::GzEncoder<BoundedOutput>),
    Snappy(Box<snappy::SnappyWriter<BoundedOutput>>),
    Lz4(Box<lz4_flex::frame::FrameEncoder<BoundedOutput>>),
    Lz4High(lz4::Encoder<BoundedOutput>),
    Zstd(zstd::stream::write::Encoder<'static, BoundedOutput>),
}

impl Compressor {
    /// Creates a compressor that appends to `out`. The buffer never exceeds `len_max` bytes. The
    /// window is sized for `content_max` bytes.
    pub(crate) fn new(how: Compression, out: Vec<u8>, len_max: usize, content_max: u64) -> io::Result<Compressor> {
        let out = BoundedOutput { bytes: out, len_max };
        let inner = match how.codec {
            Codec::None => CodecEncoder::None(out),
            Codec::Gzip => {
                // -1 stands for the default.
                let level = how.level.and_then(|level| u32::try_from(level).ok()).map(flate2::Compression::new);
                CodecEncoder::Gzip(flate2::write::GzEncoder::new(out, level.unwrap_or_default()))
            }
            Codec::Snappy => CodecEncoder::Snappy(Box::new(snappy::SnappyWriter::new(out)?)),
            Codec::Lz4 => lz4_encoder(how.lz4_high_level(), out)?,
            Codec::Zstd => {
                let mut encoder = zstd::stream::write::Encoder::new(out, how.zstd_level())?;
                for parameter in how.zstd_parameters(content_max) {
                    encoder.set_parameter(parameter)?;
                }
                CodecEncoder::Zstd(encoder)
            }
        };
        Ok(Compressor { inner, staged: Vec::with_capacity(STAGED_BYTES), is_slow: how.is_slow() })
    }

    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.staged.len() + bytes.len() > STAGED_BYTES {
            self.flush()?;
        }
        if bytes.len() >= STAGED_BYTES {
            return self.inner.write_all(bytes);
        }
        self.staged.extend_from_slice(bytes);
        Ok(())
    }

    /// Ends the current block if the encoder is slow, so that its work is spread over the steps.
    pub(crate) fn end_step(&mut self) -> io::Result<()> {
        self.flush()?;
        match &mut self.inner {
            CodecEncoder::Zstd(encoder) if self.is_slow => encoder.flush(),
            _ => Ok(()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.write_all(&self.staged)?;
        self.staged.clear();
        Ok(())
    }

    /// Finishes the stream and returns the buffer, with the original bytes followed by the
    /// compressed ones.
    pub(crate) fn finish(mut self) -> io::Result<Vec<u8>> {
        self.flush()?;
        let out = match self.inner {
            CodecEncoder::None(out) => out,
            CodecEncoder::Gzip(encoder) => encoder.finish()?,
            CodecEncoder::Snappy(encoder) => encoder.finish()?,
            CodecEncoder::Lz4(mut encoder) => {
                // Without the flush, a frame of one block would get the optional content size.
                encoder.flush()?;
                encoder.finish()?
            }
            CodecEncoder::Lz4High(encoder) => {
                let (out, result) = encoder.finish();
                result.map(|()| out)?
            }
            CodecEncoder::Zstd(encoder) => encoder.finish()?,
        };
        Ok(out.bytes)
    }
}

impl CodecEncoder {
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self {
            CodecEncoder::None(out) => out.write_all(bytes),
            CodecEncoder::Gzip(encoder) => encoder.write_all(bytes),
            CodecEncoder::Snappy(encoder) => encoder.write_all(bytes),
            CodecEncoder::Lz4(encoder) => encoder.write_all(bytes),
            CodecEncoder::Lz4High(encoder) => encoder.write_all(bytes),
            CodecEncoder::Zstd(encoder) => encoder.write_all(bytes),
        }
    }
}

/// Returns an encoder for frames with independent blocks of 64 KiB, which Kafka's clients need.
fn lz4_encoder(high_level: Option<u32>, out: BoundedOutput) -> io::Result<CodecEncoder> {
    let Some(level) = high_level else {
        let info = lz4_flex::frame::FrameInfo::new().block_size(lz4_flex::frame::BlockSize::Max64KB);
        return Ok(CodecEncoder::Lz4(Box::new(lz4_flex::frame::FrameEncoder::with_frame_info(info, out))));
    };
    let mut builder = lz4::EncoderBuilder::new();
    builder.level(level).block_size(lz4::BlockSize::Max64KB).block_mode(lz4::BlockMode::Independent);
    builder.checksum(lz4::ContentChecksum::NoChecksum).block_checksum(lz4::liblz4::BlockChecksum::NoBlockChecksum);
    builder.build(out).map(CodecEncoder::Lz4High)
}

/// The output buffer, with a maximum length.
struct BoundedOutput {
    bytes: Vec<u8>,
    len_max: usize,
}

impl Write for BoundedOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.bytes.len() + bytes.len() > self.len_max {
            return Err(io::Error::from(io::ErrorKind::FileTooLarge));
        }
        self.bytes.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zstd::zstd_safe::{CCtx, InBuffer, OutBuffer};

    #[test]
    fn a_zstd_encoder_stays_within_the_requested_memory() {
        let sizes = |level| [100, 100_000, 400_000, 1_500_000].map(|content| (level, content));
        for (level, content) in [-5, 3, 4, 5, 9, 15, 19, 22].into_iter().flat_map(sizes) {
            let how = Compression { codec: Codec::Zstd, level: Some(level) };
            let mut context = CCtx::create();
            context.set_parameter(CParameter::CompressionLevel(level)).expect("a level");
            for parameter in how.zstd_parameters(content) {
                context.set_parameter(parameter).expect("a parameter");
            }
            let (text, mut out) = (vec![1; content as usize], vec![0; 1 << 20]);
            let (mut input, mut output) = (InBuffer::around(&text), OutBuffer::around(&mut out[..]));
            while input.pos() < text.len() {
                context.compress_stream(&mut output, &mut input).expect("compresses");
            }
            let (held, asked) = (context.sizeof() as u64, how.memory_needed(content));
            let slack = (128 << 10) + if level > ZSTD_FAST_LEVEL_MAX { ZSTD_SEARCH_BYTES } else { 0 };
            assert!(held <= asked && asked < 2 * held + slack, "{how:?}, {content} bytes: {held} held of {asked}");
        }
    }
}
