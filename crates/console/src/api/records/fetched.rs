//! The batches that one fetch has returned for a partition, and the records in them.
//!
//! Compressed batches are read as a stream, with memory from the shard's budget for background
//! work. Other tasks run in between.

use std::cell::Cell;
use std::future::poll_fn;
use std::ops::{ControlFlow, Range};
use std::task::Poll;

use ailurus_base::sync::race;
use ailurus_client::{FetchedBatch, FetchedBatches};
use ailurus_record::{BatchHeader, Codec, Limits, OversizedRecord, Record, RecordError, read_fitting_records, records};
use ailurus_rt as rt;
use ailurus_storage::Background;
use bytes::Bytes;

/// Size of one record of a compressed batch. Such a record is held in memory as a whole.
pub(super) const RECORD_BYTES_MAX: usize = 8 << 20;
/// The reason why a larger record is passed over.
const OVERSIZED: RecordError = RecordError::TooLarge { limit: RECORD_BYTES_MAX as u64 };
/// A batch is always read from its beginning, so that it must decompress well within one request.
const BATCH_LIMITS: Limits = Limits { bytes_max: 256 << 20, ..Limits::STORED };
/// Records that are visited between two looks at the time slice, unless they are large.
const RECORDS_PER_STEP: usize = 16;
/// Size of a value after which the time slice is looked at in any case.
const LARGE_VALUE_BYTES: usize = 1024;

/// The batches of one partition, with the offsets in them that may be read.
#[derive(Clone)]
pub(super) struct ReadableBatches {
    pub(super) batches: FetchedBatches,
    /// The offsets that may be read. A filter that is evaluated beforehand narrows them.
    pub(super) evaluated: Range<i64>,
}

/// The result of [`ReadableBatches::read`].
pub(super) struct ReadProgress {
    /// The first offset that was not read.
    pub(super) next: i64,
    /// The size of the batches that were read, as stored.
    pub(super) stored_bytes: usize,
    /// Offsets that could not be decoded and were passed over, with the reason.
    pub(super) skipped: Vec<(Range<i64>, RecordError)>,
}

impl ReadableBatches {
    /// Returns the first offset of the first batch, if there is a complete batch.
    pub(super) fn base_offset(&self) -> Option<i64> {
        self.batches.iter().next()?.ok().map(|batch| batch.header.base_offset)
    }

    /// Visits the records at `offsets` in order, without markers and aborted transactions. A record
    /// at which `visit` breaks counts as not read. After `deadline` no further batch is begun.
    pub(super) async fn read(
        self,
        offsets: Range<i64>,
        deadline: rt::Instant,
        mut visit: impl FnMut(&Record) -> ControlFlow<()>,
    ) -> ReadProgress {
        let offsets = offsets.start..offsets.end.min(self.evaluated.end);
        let mut reading = ReadProgress { next: offsets.start, stored_bytes: 0, skipped: Vec::new() };
        for FetchedBatch { header, bytes, has_consumer_records } in self.batches.iter().map_while(Result::ok) {
            if header.base_offset >= offsets.end {
                reading.next = offsets.end;
                break;
            }
            reading.stored_bytes += bytes.len();
            let end = header.next_offset().0.clamp(reading.next, offsets.end);
            if has_consumer_records {
                let mut is_stopped = false;
                let within = |record: Result<&Record, &OversizedRecord>| {
                    let offset = record.map_or_else(|oversized| oversized.offset, |record| record.offset).0;
                    if offset >= reading.next && offset < end {
                        match record {
                            Ok(record) => is_stopped = visit(record).is_break(),
                            Err(_) => reading.skipped.push((offset..offset + 1, OVERSIZED)),
                        }
                        reading.next = if is_stopped { offset } else { offset + 1 };
                    }
                    is_stopped || reading.next == end
                };
                let outcome = read_batch(&header, &bytes, within).await;
                if is_stopped {
                    break;
                }
                reading.skipped.extend(outcome.err().map(|error| (reading.next..end, error)));
            }
            reading.next = end;
            if end == offsets.end || (end > offsets.start && rt::now() >= deadline) {
                break;
            }
            rt::yield_if_needed().await;
        }
        reading
    }
}

/// Visits the records of one batch until `is_last` returns true.
async fn read_batch(
    header: &BatchHeader,
    batch: &Bytes,
    mut is_last: impl FnMut(Result<&Record, &OversizedRecord>) -> bool,
) -> Result<(), RecordError> {
    if header.codec()? == Codec::None {
        for (index, record) in records(batch, &BATCH_LIMITS)?.enumerate() {
            let record = record?;
            if is_last(Ok(&record)) {
                break;
            }
            let is_large = record.value.is_some_and(|value| value.len() >= LARGE_VALUE_BYTES);
            if is_large || (index + 1).is_multiple_of(RECORDS_PER_STEP) {
                rt::yield_if_needed().await;
            }
        }
        return Ok(());
    }
    let is_done = Cell::new(false);
    let visit = |record: Result<Record, _>| is_done.set(is_done.get() || is_last(record.as_ref()));
    // The stream has no way to stop, so it is dropped at its next pause.
    let done = poll_fn(|_| if is_done.get() { Poll::Ready(()) } else { Poll::Pending });
    match race(read_fitting_records(batch, &BATCH_LIMITS, RECORD_BYTES_MAX, &Background, visit), done).await {
        Some(Err(error)) if !is_done.get() => Err(error),
        _ => Ok(()),
    }
}
