//! Reads chosen records of a partition in bounded memory, however well they are compressed.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use ailurus_record::{Limits, OversizedRecord, Record, RecordError, Workspace, read_fitting_records};
use ailurus_rt as rt;
use ailurus_wire::{ApiKey, ErrorCode};

use super::letter::LetterContent;
use super::tally::Unsendable;
use crate::client::incomplete;
use crate::error::check;
use crate::{Client, ClientError, FetchBuilder, FetchPosition, FetchedBatches, Isolation, Target};
use crate::{TopicPartition, When};

/// Size of a fetch. A first batch that is larger is still returned.
const FETCH_BYTES_MAX: i32 = 1 << 20;
/// Time for which a leader may wait for records.
const FETCH_WAIT: Duration = Duration::from_millis(500);
/// A read ends once it has kept this many bytes.
pub(super) const KEPT_BYTES_MAX: usize = 2 << 20;
/// A read ends once it has kept this many records. This is also the size of a transaction.
const KEPT_RECORDS_MAX: usize = 1000;

const NO_RECORDS: &str = "the leader has sent no records in time";

/// The process in which records are read. It decides how much memory they may take.
#[derive(Clone, Copy, Debug)]
pub enum ReadingProcess {
    /// A process that does nothing else.
    Command,
    /// A broker, whose budget for background work applies.
    Broker,
}

impl ReadingProcess {
    fn record_bytes_max(self) -> usize {
        match self {
            ReadingProcess::Command => 128 << 20,
            ReadingProcess::Broker => 8 << 20,
        }
    }
}

impl Workspace for ReadingProcess {
    type Permit = Option<rt::Permit>;

    async fn memory(&self, bytes: u64) -> Option<Self::Permit> {
        match self {
            ReadingProcess::Command => Some(None),
            ReadingProcess::Broker => rt::decompression_memory().acquire_background(bytes).await.map(Some),
        }
    }

    async fn pause(&self) {
        rt::yield_if_needed().await;
    }
}

/// The result of one read.
#[derive(Default)]
pub(super) struct KeptRecords {
    /// The wanted records before `next` that exist and are committed, by offset.
    pub(super) records: BTreeMap<i64, Result<LetterContent, Unsendable>>,
    /// The offsets of markers and of aborted records.
    pub(super) uncommitted: Vec<Range<i64>>,
    /// The offsets of transactional records from the last stable offset on.
    pub(super) undecided: Vec<Range<i64>>,
    /// The first offset that was not read. A read advances unless it begins after the last record.
    pub(super) next: i64,
    bytes: usize,
}

impl KeptRecords {
    /// Makes one fetch, and keeps the wanted records at `offsets`.
    pub(super) async fn read(
        client: &Client,
        process: ReadingProcess,
        place: &TopicPartition,
        offsets: Range<i64>,
        is_wanted: &dyn Fn(i64) -> bool,
    ) -> Result<Self, ClientError> {
        let what = format!("reading {} partition {} at offset {}", place.0, place.1, offsets.start);
        let mut kept = KeptRecords { next: offsets.start, ..KeptRecords::default() };
        match client.retry(&what, async || fetch(client, place, offsets.start, &what).await).await {
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                let starts = client.list_offsets(std::slice::from_ref(place), When::Earliest, Isolation::ReadCommitted);
                kept.next = starts.await?[place].offset.clamp(offsets.start, offsets.end);
            }
            fetched => {
                let (batches, isolation) = fetched?;
                let decoded = kept.decode(&batches, isolation, process, offsets.end, is_wanted).await;
                decoded.map_err(|error| ClientError::Damaged { what, error })?;
            }
        }
        Ok(kept)
    }

    async fn decode(
        &mut self,
        batches: &FetchedBatches,
        isolation: Isolation,
        process: ReadingProcess,
        end: i64,
        is_wanted: &dyn Fn(i64) -> bool,
    ) -> Result<(), RecordError> {
        let bytes_max = process.record_bytes_max();
        for batch in batches.iter() {
            let batch = batch?;
            let offsets = batch.header.base_offset..batch.header.next_offset().0;
            if batch.has_consumer_records && batch.header.is_transactional() && isolation != Isolation::ReadCommitted {
                self.undecided.push(offsets.clone());
            } else if batch.has_consumer_records {
                let visit = |record: Result<Record, OversizedRecord>| {
                    let offset = record.as_ref().map_or_else(|oversized| oversized.offset, |record| record.offset).0;
                    if !self.is_full() && (self.next..end).contains(&offset) && is_wanted(offset) {
                        let fitting = record.ok().filter(|record| LetterContent::size_of(record) <= bytes_max);
                        let content = fitting.as_ref().map(LetterContent::new);
                        self.keep(offset, content.ok_or(Unsendable::TooLarge(bytes_max)));
                    }
                };
                read_fitting_records(&batch.bytes, &Limits::STORED, bytes_max, &process, visit).await?;
            } else {
                self.uncommitted.push(offsets.clone());
            }
            if !self.is_full() {
                self.next = offsets.end.clamp(self.next, end);
            }
            if self.is_full() || self.next == end {
                break;
            }
        }
        Ok(())
    }

    fn keep(&mut self, offset: i64, content: Result<LetterContent, Unsendable>) {
        self.bytes += content.as_ref().map_or(0, |content| content.size);
        self.records.insert(offset, content);
        self.next = offset + 1;
    }

    fn is_full(&self) -> bool {
        self.bytes >= KEPT_BYTES_MAX || self.records.len() >= KEPT_RECORDS_MAX
    }
}

/// Fetches stable records, or the others if an open transaction holds `from` back. The result is
/// empty only at the end of the partition.
async fn fetch(
    client: &Client,
    place: &TopicPartition,
    from: i64,
    what: &str,
) -> Result<(FetchedBatches, Isolation), ClientError> {
    for isolation in [Isolation::ReadCommitted, Isolation::ReadUncommitted] {
        if let Some(batches) = fetch_with(isolation, client, place, from, what).await? {
            return Ok((batches, isolation));
        }
    }
    Err(ClientError::refused(what, ErrorCode::OffsetNotAvailable, Some(NO_RECORDS)))
}

/// Fetches once. Returns `None` if there is no record because `from` is not stable.
async fn fetch_with(
    isolation: Isolation,
    client: &Client,
    place: &TopicPartition,
    from: i64,
    what: &str,
) -> Result<Option<FetchedBatches>, ClientError> {
    let builder = FetchBuilder::new([FetchPosition::new(&place.0, place.1, from)], FETCH_BYTES_MAX);
    let request = builder.isolation(isolation).build(FETCH_WAIT, FETCH_BYTES_MAX);
    let response = client.call_in(Target::Leader(&place.0, place.1), FetchBuilder::VERSIONS_BY_NAME, &request).await?;
    check(|| what.to_owned(), response.error_code, None)?;
    let later = |why| Err(ClientError::refused(what, ErrorCode::OffsetNotAvailable, Some(why)));
    let data = match response.responses.first().and_then(|topic| topic.partitions.first()) {
        Some(data) => data,
        None if response.throttle_time_ms > 0 => return later("your quota for reading is used up"),
        None => return Err(incomplete(ApiKey::Fetch, what)),
    };
    check(|| what.to_owned(), data.error_code, None)?;
    let batches = FetchedBatches::of(data);
    if !batches.is_empty() || (0..=from).contains(&data.high_watermark) {
        return Ok(Some(batches));
    }
    match (0..=from).contains(&data.last_stable_offset) {
        true => Ok(None),
        false => later(NO_RECORDS),
    }
}
