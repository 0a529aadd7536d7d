//! Removes records from a batch, for compaction.
//!
//! The offsets, term, producer and sequences of the batch never change. So fetches, the epoch table
//! and the producer state are the same before and after. A batch may therefore be left without
//! records.
//!
//! The records are read twice, each time as a stream. The first pass decides which records are
//! kept. The second pass copies these records, and only runs if the batch changes. Between the
//! passes, one bit per record is stored.

use std::io;

use ailurus_model::TimestampType;
use bytes::Bytes;

use crate::builder::with_header;
use crate::codec::{Compression, Compressor, with_growing_buffer};
use crate::header::{DELETE_HORIZON_BIT, HEADER_LEN, NO_TIMESTAMP};
use crate::stream::{RecordBytes, StreamError};
use crate::{BatchHeader, Codec, Limits, RecordError, RecordFacts, RecordStream, Workspace, crc_ok, varint};

/// The result of [`retain`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Retained {
    /// All records are kept, and the delete horizon does not change. The caller keeps the original
    /// bytes.
    Unchanged,
    /// Some records were removed, or the delete horizon was set.
    Rewritten(Bytes),
    /// No records are left. The bytes are a batch without records and codec, for a caller that must
    /// keep the batch because it is the last one of an active producer or the end of the log.
    Emptied(Bytes),
}

/// Decides which records of a batch are kept.
pub trait Judge {
    /// Receives the key of the next record, in one or more pieces. Not called for a record without
    /// a key.
    fn key(&mut self, piece: &[u8]);

    /// Returns whether to keep the record whose key was received last.
    fn keeps(&mut self, record: &RecordFacts) -> bool;

    /// Returns whether a batch that keeps a tombstone gets a delete horizon.
    fn sets_delete_horizon(&self) -> bool {
        true
    }
}

/// Size of the smallest record in bytes: seven fields of one byte.
const RECORD_BYTES_MIN: u64 = 7;

/// The highest `bytes_max` of [`retain`] that applies. The batch must fit a message between
/// brokers.
const GROWN_BYTES_MAX: usize = 64 << 20;

/// Removes the records of `batch` that `judge` does not keep. The base offset, last offset,
/// producer and timestamp type of the batch do not change, nor does the codec if a record stays.
/// The largest timestamp becomes that of the remaining records.
///
/// `delete_horizon` is the time from which tombstones may be removed (KIP-534). It is written to
/// the batch if a tombstone or a transaction marker is kept and the batch has no delete horizon
/// yet.
///
/// The new batch may be larger than the old one: by half, or up to `bytes_max` if that is more.
///
/// # Errors
/// [`RecordError::Memory`] and [`RecordError::Grown`] if the batch cannot be rewritten within the
/// memory that `workspace` grants. The batch is valid, and may be kept unchanged.
pub async fn retain(
    batch: &Bytes,
    limits: &Limits,
    workspace: &impl Workspace,
    delete_horizon: i64,
    bytes_max: u32,
    judge: &mut impl Judge,
) -> Result<Retained, RecordError> {
    let header = BatchHeader::parse(batch)?;
    let survey = Survey::of(header, batch, limits, workspace, judge).await?;
    let horizon = (survey.has_tombstone && header.delete_horizon().is_none()).then_some(delete_horizon);
    let horizon = horizon.filter(|_| judge.sets_delete_horizon());
    if survey.count == header.records_count && horizon.is_none() && survey.count > 0 {
        return Ok(Retained::Unchanged);
    }
    let mut header = header;
    header.records_count = survey.count;
    if survey.count == 0 {
        // Zero bytes are not valid for any codec, and librdkafka would try to decompress them.
        return Ok(Retained::Emptied(with_header(header, Codec::None, vec![0; HEADER_LEN])));
    }
    let first = rewritten_len_guess(header.codec()?, batch.len());
    let copy = async |limit| copy(batch, limits, workspace, &survey, horizon, limit).await;
    let body = with_growing_buffer(first, first.max(GROWN_BYTES_MAX.min(bytes_max as usize)), copy).await?;
    if header.timestamp_type() == TimestampType::CreateTime {
        header.max_timestamp = survey.max_timestamp;
    }
    if let Some(horizon) = horizon {
        header.attributes |= DELETE_HORIZON_BIT;
        header.base_timestamp = horizon;
    }
    Ok(Retained::Rewritten(with_header(header, header.codec()?, body)))
}

/// Gives a batch without records the form of [`Retained::Emptied`]. Release `0e9bfa30` has stored
/// such batches with their codec, and librdkafka cannot read past them. The size does not change,
/// and a damaged batch gets no new checksum.
#[inline]
pub fn clear_codec_if_empty(batch: &mut Bytes) {
    if batch.len() == HEADER_LEN {
        clear_codec(batch);
    }
}

#[cold]
fn clear_codec(batch: &mut Bytes) {
    if let Ok(header) = BatchHeader::parse(batch)
        && header.records_count == 0
        && header.codec() != Ok(Codec::None)
        && crc_ok(batch)
    {
        *batch = with_header(header, Codec::None, vec![0; HEADER_LEN]);
    }
}

/// The decisions about the records of a batch.
struct Survey {
    /// One bit per record, which is set if the record is kept.
    stays: Vec<u8>,
    /// Number of records that are kept.
    count: i32,
    /// The largest timestamp of the records that are kept.
    max_timestamp: i64,
    /// Whether any of the records that are kept has no value, or is a transaction marker.
    has_tombstone: bool,
}

impl Survey {
    async fn of(
        header: BatchHeader,
        batch: &Bytes,
        limits: &Limits,
        workspace: &impl Workspace,
        judge: &mut impl Judge,
    ) -> Result<Survey, RecordError> {
        let bits = bits_needed(&header, batch, limits);
        let mut records = RecordStream::open_with(header, batch, limits, workspace, bits).await?;
        let stays = Vec::with_capacity(bits as usize);
        let mut survey = Survey { stays, count: 0, max_timestamp: NO_TIMESTAMP, has_tombstone: false };
        let mut index = 0;
        while let Some(record) = records.next(&mut |piece| judge.key(piece)).await? {
            if index % 8 == 0 {
                survey.stays.push(0);
            }
            if judge.keeps(&record) {
                survey.stays[index / 8] |= 1 << (index % 8);
                survey.count += 1;
                survey.max_timestamp = survey.max_timestamp.max(record.timestamp);
                survey.has_tombstone |= !record.has_value || header.is_control();
            }
            index += 1;
        }
        Ok(survey)
    }

    fn stays(&self, index: usize) -> bool {
        self.stays[index / 8] >> (index % 8) & 1 == 1
    }
}

/// Returns the number of bytes for one bit per record. The number of records is limited by the size
/// of the batch.
fn bits_needed(header: &BatchHeader, batch: &Bytes, limits: &Limits) -> u64 {
    let body_max = header.codec().map_or(0, |codec| codec.need(&batch[HEADER_LEN..], limits).content);
    (header.records_count as u64).min(body_max / RECORD_BYTES_MIN).div_ceil(8)
}

/// Returns the remaining records, compressed again, after space for a batch header, in at most
/// `limit` bytes. With a new `horizon`, the timestamps become relative to it.
async fn copy(
    batch: &Bytes,
    limits: &Limits,
    workspace: &impl Workspace,
    survey: &Survey,
    horizon: Option<i64>,
    limit: usize,
) -> Result<Vec<u8>, RecordError> {
    let header = BatchHeader::parse(batch)?;
    let codec = header.codec()?;
    let compression = Compression::of(codec);
    let content_max = codec.need(&batch[HEADER_LEN..], limits).content;
    let more = compression.memory_needed(content_max) + limit as u64 + survey.stays.len() as u64;
    let mut from = RecordBytes::open(&header, batch, limits, workspace, more).await?;
    let fault = |error: io::Error| codec.encoding_fault(&error, limit);
    // Allocate the final capacity at once, because growing the buffer would take the memory of both
    // the old and the new one.
    let mut out = Vec::with_capacity(limit);
    out.resize(HEADER_LEN, 0);
    let to = Compressor::new(compression, out, limit, content_max).map_err(fault)?;
    let shift = horizon.map_or(0, |horizon| header.base_timestamp.wrapping_sub(horizon));
    let mut copier = Copier { to, shift, delta: Vec::new(), prefix: Vec::new(), fault };
    for index in 0..header.records_count {
        let length = from.read(|source| source.varint()).await.map_err(|broken| broken.at(index))? as usize;
        let copied = match survey.stays(index as usize) {
            true => copier.copy(&mut from, length).await,
            false => from.pass(length, &mut |_| Ok(())).await,
        };
        copied.map_err(|broken| broken.at(index))?;
    }
    copier.to.finish().map_err(copier.fault)
}

/// Copies records, and adds `shift` to their timestamp deltas.
struct Copier<F> {
    to: Compressor,
    shift: i64,
    // These buffers are reused, because there may be millions of records.
    delta: Vec<u8>,
    prefix: Vec<u8>,
    fault: F,
}

impl<F: Fn(io::Error) -> RecordError> Copier<F> {
    /// Copies the next record, which has `length` bytes.
    async fn copy(&mut self, from: &mut RecordBytes<'_, impl Workspace>, length: usize) -> Result<(), StreamError> {
        let start = from.position();
        let attributes = from.read(|source| source.byte()).await?;
        // This is the inverse of the addition in readers, also for numbers that wrap.
        let delta = from.read(|source| source.varlong()).await?.wrapping_add(self.shift);
        let rest = length - (from.position() - start);
        self.delta.clear();
        self.prefix.clear();
        varint::put_i64(&mut self.delta, delta);
        let length = i32::try_from(1 + self.delta.len() + rest);
        varint::put_i32(&mut self.prefix, length.map_err(|_| RecordError::Grown { limit: i32::MAX as usize })?);
        self.prefix.push(attributes);
        self.prefix.extend_from_slice(&self.delta);
        self.to.write(&self.prefix).map_err(&self.fault)?;
        from.pass(rest, &mut |piece| self.to.write(piece).map_err(&self.fault)).await
    }
}

/// Returns the size that most batches of `len` bytes have at most after the rewrite. A batch can
/// grow although records are removed: the original may have been compressed better, and timestamps
/// that are relative to a delete horizon are longer.
fn rewritten_len_guess(codec: Codec, len: usize) -> usize {
    const FREE: usize = 64 << 10;
    match codec {
        Codec::None => 3 * len + FREE,
        _ => len + len / 2 + FREE,
    }
}
