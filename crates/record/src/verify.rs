//! Verifies batches that clients sent, before they are stored.

use ailurus_model::TimestampType;
use bytes::Bytes;

use crate::batches::crc;
use crate::error::RecordFault;
use crate::header::{CONTROL_BIT, DELETE_HORIZON_BIT};
use crate::layout::RecordLayout;
use crate::workspace::at_once;
use crate::{BatchHeader, Codec, Limits, RecordError, RecordStream, RecordView, Unlimited, Workspace, varint};

/// A verified batch: exactly one batch of format v2 with a correct CRC32C. The number of records
/// matches the header, each record is well-formed, and the offsets have no gaps. Control batches
/// and batches with a delete horizon are rejected, because only brokers write them.
///
/// The caller must still check that the base offset is 0, the size limit, whether transactions and
/// this codec are allowed, the range of the timestamps, and the keys on a compacted topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VerifiedBatch {
    /// The header of the batch.
    pub header: BatchHeader,
    /// The bytes of the batch: a slice of the request in which they arrived.
    pub bytes: Bytes,
    /// The compression codec of the records.
    pub codec: Codec,
    /// The smallest timestamp, and the index of the first record that has it.
    pub min_timestamp: (i64, i32),
    /// The largest timestamp, and the index of the first record that has it. The header may have
    /// another value; see [`VerifiedBatch::time`].
    pub max_timestamp: (i64, i32),
    /// The index of the first record without a key, if there is one. Compacted topics do not accept
    /// such records.
    pub first_null_key: Option<i32>,
}

/// Verifies that `bytes` is one batch that may be stored, without pauses. For batches that the
/// broker has built itself, and for programs in which no other task waits.
pub fn verify(bytes: Bytes, limits: &Limits) -> Result<VerifiedBatch, RecordError> {
    at_once(verify_in(bytes, limits, &Unlimited))
}

/// Verifies that `bytes` is one batch that may be stored. Reads every record. Compressed records
/// are decompressed within `limits`, one window at a time, with memory and pauses from `workspace`.
pub fn verify_in(
    bytes: Bytes,
    limits: &Limits,
    workspace: &impl Workspace,
) -> impl Future<Output = Result<VerifiedBatch, RecordError>> {
    verify_with(bytes, limits, workspace, |_, _| ())
}

/// Like [`verify_in`], and passes the records to `show` on the way, so that a caller need not
/// decompress them again. A compressed record that is larger than the window may be left out.
pub fn verify_and_show(
    bytes: Bytes,
    limits: &Limits,
    workspace: &impl Workspace,
    mut show: impl FnMut(RecordView<'_>),
) -> impl Future<Output = Result<VerifiedBatch, RecordError>> {
    verify_with(bytes, limits, workspace, move |bytes, layout| show(RecordView::new(bytes, layout)))
}

async fn verify_with(
    bytes: Bytes,
    limits: &Limits,
    workspace: &impl Workspace,
    whole: impl FnMut(&[u8], &RecordLayout),
) -> Result<VerifiedBatch, RecordError> {
    let header = BatchHeader::parse(&bytes)?;
    check_extent(&header, bytes.len())?;
    let computed = crc(&bytes);
    if header.crc != computed {
        return Err(RecordError::Crc { expected: header.crc, computed });
    }
    check_header(&header)?;
    let codec = header.codec()?;
    if limits.record_bytes_max < Limits::PRODUCE.record_bytes_max && codec != Codec::None {
        Box::pin(check_sizes(header, &bytes, limits, workspace)).await?;
    }
    let facts = check_records(RecordStream::open_with(header, &bytes, limits, workspace, 0).await?, whole).await?;
    let RecordsSummary { min_timestamp, max_timestamp, first_null_key } = facts;
    Ok(VerifiedBatch { header, bytes, codec, min_timestamp, max_timestamp, first_null_key })
}

/// Checks that the batch is complete and that no bytes follow it.
fn check_extent(header: &BatchHeader, present: usize) -> Result<(), RecordError> {
    let needed = header.size_in_bytes();
    if present < needed {
        return Err(RecordError::Truncated { needed, present });
    }
    if present > needed {
        return Err(RecordError::NotOneBatch { trailing: present - needed });
    }
    Ok(())
}

/// Checks the header fields that a client's batch must have.
fn check_header(header: &BatchHeader) -> Result<(), RecordError> {
    if header.attributes & (CONTROL_BIT | DELETE_HORIZON_BIT) != 0 {
        return Err(RecordError::BrokerOnlyAttributes(header.attributes));
    }
    if header.timestamp_type() == TimestampType::LogAppendTime {
        return Err(RecordError::SentLogAppendTime);
    }
    if header.offsets_count() != i64::from(header.records_count) {
        return Err(RecordError::Counts {
            base_offset: header.base_offset,
            last_offset_delta: header.last_offset_delta,
            records: header.records_count,
        });
    }
    if header.has_producer() && header.base_sequence < 0 {
        return Err(RecordError::Sequence { producer_id: header.producer_id, base_sequence: header.base_sequence });
    }
    Ok(())
}

/// Checks the size of each record, and stops at the first that is too large. This is a pass of its
/// own, so that topics without such a limit pay nothing for each record.
async fn check_sizes(
    header: BatchHeader,
    bytes: &Bytes,
    limits: &Limits,
    workspace: &impl Workspace,
) -> Result<(), RecordError> {
    let mut length_field = Vec::new();
    varint::put_i64(&mut length_field, limits.record_bytes_max.into());
    let whole_max = length_field.len() + limits.record_bytes_max as usize;
    let mut records = RecordStream::open_with(header, bytes, limits, workspace, 0).await?;
    for index in 0..header.records_count {
        let start = records.position();
        records.next(&mut |_| ()).await?;
        if records.position() - start > whole_max {
            return Err(RecordError::Record { index, fault: RecordFault::TooLarge(limits.record_bytes_max) });
        }
    }
    Ok(())
}

/// The properties of the records of a batch.
struct RecordsSummary {
    min_timestamp: (i64, i32),
    max_timestamp: (i64, i32),
    first_null_key: Option<i32>,
}

async fn check_records(
    mut records: RecordStream<'_, impl Workspace>,
    mut whole: impl FnMut(&[u8], &RecordLayout),
) -> Result<RecordsSummary, RecordError> {
    let mut facts = RecordsSummary { min_timestamp: (i64::MAX, 0), max_timestamp: (i64::MIN, 0), first_null_key: None };
    let header = *records.header();
    let mut index = 0;
    loop {
        let record = match records.next_here(&mut |_| (), &mut whole)? {
            Some(record) => record,
            None => match records.next_shown(&mut |_| (), &mut whole).await? {
                Some(record) => record,
                None => break,
            },
        };
        let offset_delta = (record.offset.0 - header.base_offset) as i32;
        if offset_delta != index {
            return Err(RecordError::Record { index, fault: RecordFault::OffsetDelta(offset_delta) });
        }
        if record.timestamp < facts.min_timestamp.0 {
            facts.min_timestamp = (record.timestamp, index);
        }
        if record.timestamp > facts.max_timestamp.0 {
            facts.max_timestamp = (record.timestamp, index);
        }
        if !record.has_key && facts.first_null_key.is_none() {
            facts.first_null_key = Some(index);
        }
        index += 1;
    }
    match records.is_at_end().await? {
        true => Ok(facts),
        false => Err(RecordError::TrailingBytes { records: header.records_count }),
    }
}
