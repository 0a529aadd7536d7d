//! The records of a batch, and searches by timestamp. `view` has records as borrowed slices.

mod view;

use std::ops::Range;

use ailurus_model::{Offset, TimestampType};
use bytes::Bytes;

pub use self::view::{RecordView, WholeRecords};
use crate::header::{HEADER_LEN, NO_TIMESTAMP};
use crate::layout::{RecordLayout, SliceSource, walk};
use crate::stream::check_delta;
use crate::{BatchHeader, Codec, Limits, RecordError, RecordStream, Workspace};

/// A record. Its parts are slices of the batch, or of the decompressed records.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Record {
    /// The offset in the partition.
    pub offset: Offset,
    /// The timestamp in milliseconds since 1970, of the timestamp type that the batch has; -1 if
    /// there is none.
    pub timestamp: i64,
    /// The key, if there is one.
    pub key: Option<Bytes>,
    /// The value. On a compacted topic, a record without a value is a tombstone.
    pub value: Option<Bytes>,
    /// The headers, in their original order.
    pub headers: RecordHeaders,
}

/// The headers of one record (KIP-82). They were checked together with the record, so iterating
/// over them cannot fail.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RecordHeaders {
    count: i32,
    bytes: Bytes,
}

impl RecordHeaders {
    /// Returns the number of headers.
    pub fn len(&self) -> usize {
        self.count as usize
    }

    /// Returns whether there are no headers.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Returns an iterator over the keys and values, in their original order. Keys are UTF-8 by
    /// convention, but this is not checked.
    pub fn iter(&self) -> impl Iterator<Item = (Bytes, Option<Bytes>)> + '_ {
        let mut at = 0;
        (0..self.count).map(move |_| {
            let key = self.field(&mut at).expect("the record's walk found a key");
            (key, self.field(&mut at))
        })
    }

    fn field(&self, at: &mut usize) -> Option<Bytes> {
        let mut source = SliceSource::new(&self.bytes, *at);
        let length = source.varint().unwrap_or(-1);
        let start = source.position();
        *at = start + usize::try_from(length).unwrap_or(0);
        (length >= 0).then(|| self.bytes.slice(start..*at))
    }
}

/// Returns an iterator over the records of `batch`, which are decompressed within `limits` if
/// necessary. In a compacted batch, the offsets may have gaps. No CRC is computed; see
/// [`crate::crc_ok`].
///
/// Compressed records are decompressed all at once, which is suitable for clients and tests. A
/// broker reads batches of clients with [`RecordStream`] or [`read_records`].
pub fn records(batch: &Bytes, limits: &Limits) -> Result<RecordIter, RecordError> {
    let (header, body) = open(batch, limits)?;
    Ok(RecordIter { header, body, at: 0, index: 0, last_delta: -1 })
}

/// Returns the header and the decompressed records of a whole batch.
fn open(batch: &Bytes, limits: &Limits) -> Result<(BatchHeader, Bytes), RecordError> {
    let header = BatchHeader::parse(batch)?;
    let body = body(&header, batch)?;
    let body = match header.codec()? {
        Codec::None => body,
        // Compaction removes all bytes after the header of an empty batch, whatever its codec was.
        _ if header.records_count == 0 => Bytes::new(),
        codec => Bytes::from(codec.decompress(&body, limits)?),
    };
    Ok((header, body))
}

/// Returns the bytes after the header of a whole batch.
fn body(header: &BatchHeader, batch: &Bytes) -> Result<Bytes, RecordError> {
    let size = header.size_in_bytes();
    match batch.len() < size {
        true => Err(RecordError::Truncated { needed: size, present: batch.len() }),
        false => Ok(batch.slice(HEADER_LEN..size)),
    }
}

/// An iterator over the records of one batch. It ends after an error.
#[derive(Clone, Debug)]
pub struct RecordIter {
    header: BatchHeader,
    body: Bytes,
    at: usize,
    index: i32,
    last_delta: i32,
}

impl RecordIter {
    /// Returns the header of the batch.
    pub fn header(&self) -> &BatchHeader {
        &self.header
    }

    /// Returns the positions of the fields of the next record.
    fn next_layout(&mut self) -> Option<Result<RecordLayout, RecordError>> {
        if self.index >= self.header.records_count {
            return None;
        }
        let index = self.index;
        let layout = self.walk_one(index);
        self.index = if layout.is_ok() { index + 1 } else { i32::MAX };
        Some(layout)
    }

    fn walk_one(&mut self, index: i32) -> Result<RecordLayout, RecordError> {
        let layout =
            walk(&mut SliceSource::new(&self.body, self.at)).map_err(|fault| RecordError::Record { index, fault })?;
        self.last_delta = check_delta(&self.header, self.last_delta, layout.offset_delta, index)?;
        self.at = layout.whole.end;
        Ok(layout)
    }
}

/// Returns the record with this layout in `body`.
fn record(header: &BatchHeader, body: &Bytes, layout: &RecordLayout) -> Record {
    let slice = |range: &Range<usize>| body.slice(range.clone());
    Record {
        offset: Offset(header.base_offset + i64::from(layout.offset_delta)),
        timestamp: header.record_timestamp(layout.timestamp_delta),
        key: layout.key.as_ref().map(slice),
        value: layout.value.as_ref().map(slice),
        headers: RecordHeaders { count: layout.headers_count, bytes: slice(&layout.headers) },
    }
}

impl Iterator for RecordIter {
    type Item = Result<Record, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        let layout = self.next_layout()?;
        Some(layout.map(|layout| record(&self.header, &self.body, &layout)))
    }
}

/// Calls `visit` with each record of `batch`, in order, with memory and pauses from `workspace`.
///
/// # Errors
/// [`RecordError::TooLarge`] if a compressed record is larger than `record_bytes_max`. `visit` has
/// been called with the records before it.
pub async fn read_records(
    batch: &Bytes,
    limits: &Limits,
    record_bytes_max: usize,
    workspace: &impl Workspace,
    mut visit: impl FnMut(Record),
) -> Result<(), RecordError> {
    let visit = |record: Result<Record, OversizedRecord>| record.into_iter().for_each(&mut visit);
    each_record(batch, limits, record_bytes_max, workspace, WhenOversized::Fail, visit).await
}

/// A record of a compressed batch that is larger than its reader allows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OversizedRecord {
    /// The offset of the record.
    pub offset: Offset,
}

/// Like [`read_records`], but continues after a compressed record that is larger than
/// `record_bytes_max`. Such a record takes no memory, and `visit` gets only its offset.
pub async fn read_fitting_records(
    batch: &Bytes,
    limits: &Limits,
    record_bytes_max: usize,
    workspace: &impl Workspace,
    visit: impl FnMut(Result<Record, OversizedRecord>),
) -> Result<(), RecordError> {
    each_record(batch, limits, record_bytes_max, workspace, WhenOversized::Continue, visit).await
}

/// A reader's reaction to an [`OversizedRecord`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum WhenOversized {
    Fail,
    Continue,
}

async fn each_record(
    batch: &Bytes,
    limits: &Limits,
    record_bytes_max: usize,
    workspace: &impl Workspace,
    when_oversized: WhenOversized,
    mut visit: impl FnMut(Result<Record, OversizedRecord>),
) -> Result<(), RecordError> {
    let header = BatchHeader::parse(batch)?;
    if header.codec()? == Codec::None {
        for record in records(batch, limits)? {
            visit(Ok(record?));
        }
        workspace.pause().await;
        return Ok(());
    }
    let mut stream = RecordStream::open_with(header, batch, limits, workspace, record_bytes_max as u64).await?;
    for index in 0..header.records_count {
        if when_oversized == WhenOversized::Continue
            && let Some(offset) = stream.skip_if_larger(record_bytes_max).await?
        {
            visit(Err(OversizedRecord { offset }));
        } else if let Some(bytes) = stream.next_whole(record_bytes_max).await? {
            let layout =
                walk(&mut SliceSource::new(&bytes, 0)).map_err(|fault| RecordError::Record { index, fault })?;
            visit(Ok(record(&header, &bytes, &layout)));
        }
    }
    Ok(())
}

/// The offset and the timestamp of a record, as in a ListOffsets response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecordTime {
    /// The offset of the record.
    pub offset: Offset,
    /// The timestamp of the record in milliseconds since 1970.
    pub timestamp: i64,
}

/// Returns the first record at or after offset `from` whose timestamp is at least `timestamp`, if
/// there is one. Decompresses no further than that record.
pub async fn find_by_time(
    batch: &Bytes,
    timestamp: i64,
    from: Offset,
    limits: &Limits,
    workspace: &impl Workspace,
) -> Result<Option<RecordTime>, RecordError> {
    let header = BatchHeader::parse(batch)?;
    if header.max_timestamp < timestamp || header.last_offset() < from {
        return Ok(None);
    }
    find(batch, limits, workspace, |time| time.timestamp >= timestamp && time.offset >= from).await
}

/// Returns the first record with the largest timestamp of the batch; `None` if the batch is empty
/// or its records have no timestamps.
pub async fn find_max_timestamp(
    batch: &Bytes,
    limits: &Limits,
    workspace: &impl Workspace,
) -> Result<Option<RecordTime>, RecordError> {
    let header = BatchHeader::parse(batch)?;
    if header.max_timestamp == NO_TIMESTAMP {
        return Ok(None);
    }
    find(batch, limits, workspace, |time| time.timestamp >= header.max_timestamp).await
}

/// Like [`find_max_timestamp`], but only for the records whose offsets are in `within`.
/// Decompresses all records.
pub async fn find_max_timestamp_within(
    batch: &Bytes,
    within: Range<Offset>,
    limits: &Limits,
    workspace: &impl Workspace,
) -> Result<Option<RecordTime>, RecordError> {
    let mut latest: Option<RecordTime> = None;
    find(batch, limits, workspace, |time| {
        let most = latest.map_or(NO_TIMESTAMP, |latest| latest.timestamp);
        if within.contains(&time.offset) && time.timestamp > most {
            latest = Some(*time);
        }
        false
    })
    .await?;
    Ok(latest)
}

async fn find(
    batch: &Bytes,
    limits: &Limits,
    workspace: &impl Workspace,
    mut wanted: impl FnMut(&RecordTime) -> bool,
) -> Result<Option<RecordTime>, RecordError> {
    let header = BatchHeader::parse(batch)?;
    // With LogAppendTime, all records have the timestamp of the header. If no record was removed,
    // their offsets are known, too.
    let untouched = header.offsets_count() == i64::from(header.records_count);
    if header.timestamp_type() == TimestampType::LogAppendTime && untouched {
        return Ok((header.base_offset..=header.last_offset().0)
            .map(|offset| RecordTime { offset: Offset(offset), timestamp: header.max_timestamp })
            .find(wanted));
    }
    let mut records = RecordStream::open_with(header, batch, limits, workspace, 0).await?;
    while let Some(record) = records.next(&mut |_| ()).await? {
        let time = RecordTime { offset: record.offset, timestamp: record.timestamp };
        if wanted(&time) {
            return Ok(Some(time));
        }
    }
    Ok(None)
}
