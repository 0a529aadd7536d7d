//! Decompresses the records of a batch, as a stream or all at once.

use std::cell::RefCell;
use std::io::{self, BufRead, Read};

use super::snappy::{self, SnappyReader};
use super::{Codec, Limits, lz4};
use crate::RecordError;
use crate::workspace::Workspace;

impl Codec {
    /// Decompresses a small batch of at most `content_max` bytes into one buffer, if that is
    /// cheaper than a stream.
    ///
    /// Creating a zstd context takes ten times as long as decompressing a small batch, so each
    /// thread keeps one. In this use, the context has no window.
    pub(crate) fn decompress_small(self, bytes: &[u8], content_max: usize) -> Option<Result<Vec<u8>, RecordError>> {
        thread_local! {
            static ZSTD: RefCell<Option<zstd::bulk::Decompressor<'static>>> = const { RefCell::new(None) };
        }
        let decompress = |kept: &RefCell<Option<zstd::bulk::Decompressor<'static>>>| {
            let mut kept = kept.borrow_mut();
            let decompressor = match &mut *kept {
                Some(decompressor) => decompressor,
                none => none.insert(zstd::bulk::Decompressor::new()?),
            };
            let mut out = Vec::with_capacity(content_max);
            decompressor.decompress_to_buffer(bytes, &mut out)?;
            Ok(out)
        };
        let fault = |error: io::Error| RecordError::Decompression { codec: self, reason: error.to_string() };
        (self == Codec::Zstd).then(|| ZSTD.with(decompress).map_err(fault))
    }

    /// Decompresses all of `bytes`. Returns an error as soon as the result exceeds `limits`.
    pub fn decompress(self, bytes: &[u8], limits: &Limits) -> Result<Vec<u8>, RecordError> {
        let mut stream = Decompressor::new(self, bytes, limits)?;
        let mut out = Vec::with_capacity(bytes.len().saturating_mul(2));
        let mut chunk = [0; 8 << 10];
        loop {
            match stream.read(&mut chunk)? {
                None => {}
                Some(0) => return Ok(out),
                Some(read) => out.extend_from_slice(&chunk[..read]),
            }
        }
    }

    /// Like [`Codec::decompress`], with the memory and the pauses of `workspace`. The permit covers
    /// the result.
    pub async fn decompress_in<W: Workspace>(
        self,
        bytes: &[u8],
        limits: &Limits,
        workspace: &W,
    ) -> Result<(Vec<u8>, W::Permit), RecordError> {
        let need = self.need(bytes, limits);
        let needed = need.memory.saturating_add(need.content);
        let permit = workspace.memory(needed).await.ok_or(RecordError::Memory { needed })?;
        let mut stream = Decompressor::new(self, bytes, limits)?;
        let mut out = Vec::with_capacity(need.content as usize);
        let mut chunk = vec![0; limits.window_bytes];
        loop {
            match stream.read(&mut chunk)? {
                None => {}
                Some(0) => return Ok((out, permit)),
                Some(read) => out.extend_from_slice(&chunk[..read]),
            }
            workspace.pause().await;
        }
    }
}

/// A stream of decompressed bytes, which returns an error at its size limit.
pub(crate) struct Decompressor<'a> {
    inner: CodecDecoder<'a>,
    codec: Codec,
    limit: u64,
    left: u64,
}

enum CodecDecoder<'a> {
    None(&'a [u8]),
    Gzip(Box<flate2::bufread::MultiGzDecoder<Metered<'a>>>),
    Snappy(SnappyReader<'a>),
    Lz4(Box<lz4_flex::frame::FrameDecoder<&'a [u8]>>),
    /// The input has only whole blocks, and ends with the last one.
    Lz4WithoutEndMark(Box<lz4_flex::frame::FrameDecoder<&'a [u8]>>),
    Lz4Large(Box<lz4::Lz4Reader<'a>>),
    Zstd(zstd::stream::read::Decoder<'static, Metered<'a>>),
}

/// Compressed bytes that are passed to a decoder in small parts. Gzip members and zstd frames may
/// be empty, and otherwise a decoder would process thousands of them before it returns.
struct Metered<'a> {
    rest: &'a [u8],
    left: usize,
}

/// Number of bytes per call for gzip. An empty member has 20 bytes and takes microseconds.
const GZIP_METER_BYTES: usize = 4 << 10;
/// Number of bytes per call for zstd. An empty frame has 9 bytes, and a block of up to 128 KiB is
/// best read at once.
const ZSTD_METER_BYTES: usize = 128 << 10;

impl<'a> Metered<'a> {
    fn new(bytes: &'a [u8]) -> Self {
        Metered { rest: bytes, left: 0 }
    }
}

impl Read for Metered<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let len = self.fill_buf()?.read(out)?;
        self.consume(len);
        Ok(len)
    }
}

impl BufRead for Metered<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        match self.left {
            0 if !self.rest.is_empty() => Err(io::ErrorKind::WouldBlock.into()),
            left => Ok(&self.rest[..left.min(self.rest.len())]),
        }
    }

    fn consume(&mut self, len: usize) {
        self.rest = &self.rest[len..];
        self.left -= len;
    }
}

/// The largest window that zstd's own decoder accepts by default, and the one that its level 22
/// uses. Java producers can be configured to use this level.
pub(super) const ZSTD_WINDOW_LOG_MAX: u32 = 27;

fn lz4_decoder(bytes: &[u8], needs_end_mark: bool) -> io::Result<CodecDecoder<'_>> {
    let in_steps = || Ok(CodecDecoder::Lz4Large(Box::new(lz4::Lz4Reader::new(bytes, needs_end_mark)?)));
    let library = |bytes| Box::new(lz4_flex::frame::FrameDecoder::new(bytes));
    if !lz4::has_small_blocks(bytes) {
        return in_steps();
    }
    match lz4::Lz4EarlyEnd::find(bytes) {
        None => Ok(CodecDecoder::Lz4(library(bytes))),
        Some(end) if !needs_end_mark => Ok(CodecDecoder::Lz4WithoutEndMark(library(end.blocks))),
        Some(end) if end.has_end_mark => in_steps(),
        Some(_) => Err(io::Error::new(io::ErrorKind::InvalidData, "no end mark follows the content of the frame")),
    }
}

impl<'a> Decompressor<'a> {
    pub(crate) fn new(codec: Codec, bytes: &'a [u8], limits: &Limits) -> Result<Self, RecordError> {
        let limit = limits.bytes_max;
        let fault = |error: io::Error| RecordError::Decompression { codec, reason: error.to_string() };
        let inner = match codec {
            Codec::None => CodecDecoder::None(bytes),
            Codec::Gzip => CodecDecoder::Gzip(Box::new(flate2::bufread::MultiGzDecoder::new(Metered::new(bytes)))),
            Codec::Snappy => CodecDecoder::Snappy(SnappyReader::new(bytes, limit)),
            Codec::Lz4 => lz4_decoder(bytes, limits.needs_end_mark).map_err(fault)?,
            Codec::Zstd => {
                let mut decoder = zstd::stream::read::Decoder::with_buffer(Metered::new(bytes)).map_err(fault)?;
                decoder.window_log_max(ZSTD_WINDOW_LOG_MAX).map_err(fault)?;
                CodecDecoder::Zstd(decoder)
            }
        };
        Ok(Decompressor { inner, codec, limit, left: limit })
    }

    /// Reads the next bytes. Returns 0 at the end, and `None` if this step produced no bytes.
    pub(crate) fn read(&mut self, out: &mut [u8]) -> Result<Option<usize>, RecordError> {
        let read = match &mut self.inner {
            CodecDecoder::None(bytes) => bytes.read(out),
            CodecDecoder::Gzip(stream) => {
                stream.get_mut().left = GZIP_METER_BYTES;
                stream.read(out)
            }
            CodecDecoder::Snappy(stream) => stream.read(out),
            CodecDecoder::Lz4(stream) => stream.read(out),
            CodecDecoder::Lz4WithoutEndMark(stream) => match stream.read(out) {
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(0),
                read => read,
            },
            CodecDecoder::Lz4Large(stream) => stream.read(out),
            CodecDecoder::Zstd(stream) => {
                stream.get_mut().left = ZSTD_METER_BYTES;
                stream.read(out)
            }
        };
        if read.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
            return Ok(None);
        }
        let read = read.map_err(|error| match snappy::is_too_large(&error) {
            true => RecordError::TooLarge { limit: self.limit },
            false => RecordError::Decompression { codec: self.codec, reason: error.to_string() },
        })?;
        if read as u64 > self.left {
            return Err(RecordError::TooLarge { limit: self.limit });
        }
        self.left -= read as u64;
        Ok(Some(read))
    }
}
