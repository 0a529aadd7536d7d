//! Compresses the records of a verified batch with another codec, for `compression.type`.
//!
//! The decompressed records are copied byte for byte. Of the header, only the codec, the length and
//! the CRC change. So the batch keeps its producer, sequences, transaction and timestamps.

use crate::builder::with_header;
use crate::codec::{Compression, Compressor, with_growing_buffer};
use crate::stream::RecordBytes;
use crate::{BatchHeader, HEADER_LEN, Limits, RecordError, VerifiedBatch, Workspace};

/// Typical ratio of the decompressed to the compressed size. It sizes the first buffer.
const RATIO_GUESS: usize = 4;
/// An encoder's window is sized for at most this multiple of the batch. The bound for the
/// decompressed size is often far too high, and a larger window costs time for each batch.
const WINDOW_RATIO_MAX: u64 = 32;
/// Upper bound for the headers and the end of a compressed stream, in bytes.
const FRAMING_BYTES: usize = 1 << 10;

/// Returns `batch` with its records compressed as `to` says, and the permit that covers the new
/// batch. The permit is larger than the batch, because it also covered the decoder and the encoder.
///
/// # Errors
/// [`RecordError::Grown`] if the new batch would have more than `len_max` bytes, and
/// [`RecordError::Memory`] if `workspace` never grants enough memory.
pub async fn recompress<W: Workspace>(
    batch: &VerifiedBatch,
    to: Compression,
    len_max: usize,
    workspace: &W,
) -> Result<(VerifiedBatch, Option<W::Permit>), RecordError> {
    let len = batch.bytes.len();
    let content_max = batch.codec.need(&batch.bytes[HEADER_LEN..], &Limits::STORED).content;
    // No codec makes records larger by more than a quarter.
    let needed_max = (content_max.saturating_add(content_max / 4) as usize).saturating_add(FRAMING_BYTES);
    let first = needed_max.min(RATIO_GUESS * len + FRAMING_BYTES);
    let content_guess = content_max.min(WINDOW_RATIO_MAX * len as u64);
    let copy = async |limit| copy(batch, to, limit, content_guess, workspace).await;
    let (mut out, permit) = with_growing_buffer(first, len_max, copy).await?;
    out.shrink_to_fit();
    let bytes = with_header(batch.header, to.codec, out);
    Ok((VerifiedBatch { header: BatchHeader::parse(&bytes)?, bytes, codec: to.codec, ..*batch }, permit))
}

/// Returns the compressed records after space for a batch header, in at most `limit` bytes.
async fn copy<W: Workspace>(
    batch: &VerifiedBatch,
    to: Compression,
    limit: usize,
    content_guess: u64,
    workspace: &W,
) -> Result<(Vec<u8>, Option<W::Permit>), RecordError> {
    let more = to.memory_needed(content_guess) + limit as u64;
    let mut from = RecordBytes::open(&batch.header, &batch.bytes, &Limits::STORED, workspace, more).await?;
    let fault = |error| to.codec.encoding_fault(&error, limit);
    let mut out = Vec::with_capacity(limit.max(HEADER_LEN));
    out.resize(HEADER_LEN, 0);
    let mut compressor = Compressor::new(to, out, limit, content_guess).map_err(fault)?;
    while let Some(piece) = from.next_piece(to.step_bytes()).await? {
        compressor.write(piece).map_err(fault)?;
        compressor.end_step().map_err(fault)?;
        workspace.pause().await;
    }
    Ok((compressor.finish().map_err(fault)?, from.into_permit()))
}
