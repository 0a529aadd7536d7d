//! Reads the batches of a partition as a consumer gets them, and compares a copy with its source.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ailurus_client::{Client, ClientError, FetchBuilder, FetchPosition, Isolation, Target, TopicPartition, When};
use ailurus_record::{BatchHeader, Batches, Limits, is_filler, records};
use ailurus_wire::fetch::PartitionData;
use ailurus_wire::{ErrorCode, Records};
use bytes::Bytes;

/// The most bytes in one fetch.
const FETCH_BYTES: i32 = 1 << 20;
/// The position of the magic byte in a batch. Only the leader epoch before it may differ in a copy.
const MAGIC_AT: usize = 16;
/// The key of a marker that aborts a transaction.
const ABORT_KEY: [u8; 4] = [0; 4];

/// The keys and values of records, by their offsets.
pub(super) type RecordsByOffset = BTreeMap<i64, (Option<Bytes>, Option<Bytes>)>;

/// A batch that a broker has returned.
#[derive(Clone)]
pub(super) struct ServedBatch {
    pub(super) header: BatchHeader,
    bytes: Bytes,
}

impl ServedBatch {
    /// Returns the batches of an answer.
    pub(super) fn all_of(answer: &PartitionData) -> Vec<ServedBatch> {
        let all = answer.records.as_ref().map(Records::to_bytes).unwrap_or_default();
        let batches = Batches::new(&all).map(|batch| batch.expect("a broker returns valid batches"));
        batches.map(|(header, bytes)| ServedBatch { header, bytes: all.slice_ref(bytes) }).collect()
    }

    /// Returns the records, or the one record of a marker.
    pub(super) fn records(&self) -> RecordsByOffset {
        let records = records(&self.bytes, &Limits::STORED).expect("a stored batch is valid");
        records.map(|it| it.expect("a stored record is valid")).map(|it| (it.offset.0, (it.key, it.value))).collect()
    }

    pub(super) fn is_abort(&self) -> bool {
        self.header.is_control() && self.records().values().all(|(key, _)| key.as_deref() == Some(&ABORT_KEY[..]))
    }
}

/// The content of a partition.
#[derive(Clone)]
pub(super) struct ServedLog {
    pub(super) start: i64,
    pub(super) end: i64,
    /// The batches by their first offsets, without fillers.
    pub(super) batches: BTreeMap<i64, ServedBatch>,
}

/// Fetches from an offset without waiting. Returns `None` if the offset is out of range.
pub(super) async fn fetch(
    client: &Client,
    (topic, index): &TopicPartition,
    fetch_offset: i64,
) -> Result<Option<PartitionData>, ClientError> {
    let builder = FetchBuilder::new([FetchPosition::new(topic, *index, fetch_offset)], FETCH_BYTES).min_bytes(0);
    let (request, what) = (builder.build(Duration::ZERO, i32::MAX), format!("{topic} partition {index}"));
    let attempt = async || {
        // Up to version 12, topics are identified by name.
        let response = client.call_in(Target::Leader(topic, *index), 5..=12, &request).await?;
        let answer = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
        match answer.as_ref().map_or(response.error_code, |answer| answer.error_code) {
            ErrorCode::OffsetOutOfRange => Ok(None),
            code if code.is_error() => Err(ClientError::refused(&what, code, None)),
            _ => Ok(answer),
        }
    };
    client.retry(&what, attempt).await
}

/// Returns the log start of a partition.
pub(super) async fn start_of(client: &Client, partition: &TopicPartition) -> Result<i64, ClientError> {
    let starts = client.list_offsets(std::slice::from_ref(partition), When::Earliest, Isolation::ReadUncommitted);
    Ok(starts.await?[partition].offset)
}

impl ServedLog {
    /// Reads a partition from its start to its end.
    pub(super) async fn read(client: &Client, partition: &TopicPartition) -> Result<ServedLog, String> {
        let start = start_of(client, partition).await.map_err(|error| error.to_string())?;
        let (mut next, mut batches) = (start, BTreeMap::new());
        loop {
            let answer = fetch(client, partition, next).await.map_err(|error| error.to_string())?;
            let answer = answer.ok_or_else(|| format!("{partition:?} has no offset {next}"))?;
            let (from, fetched) = (next, ServedBatch::all_of(&answer));
            next = fetched.last().map_or(next, |last| last.header.next_offset().0);
            batches
                .extend(fetched.into_iter().filter(|it| !is_filler(&it.bytes)).map(|it| (it.header.base_offset, it)));
            if next >= answer.high_watermark {
                return Ok(ServedLog { start, end: answer.high_watermark, batches });
            } else if next == from {
                return Err(format!("{partition:?} returns nothing at offset {next}, before its end"));
            }
        }
    }

    /// Returns the part before an offset at which a batch begins.
    pub(super) fn before(&self, end: i64) -> ServedLog {
        let batches = self.batches.range(..end).map(|(offset, batch)| (*offset, batch.clone())).collect();
        ServedLog { start: self.start, end, batches }
    }

    /// Returns all records other than markers.
    pub(super) fn records(&self) -> RecordsByOffset {
        self.batches.values().filter(|batch| !batch.header.is_control()).flat_map(ServedBatch::records).collect()
    }

    /// Returns whether the log has this batch at the same offset.
    pub(super) fn has(&self, batch: &ServedBatch) -> bool {
        self.batches.get(&batch.header.base_offset).is_some_and(|own| own.bytes[MAGIC_AT..] == batch.bytes[MAGIC_AT..])
    }

    /// Returns the offsets of the records of committed transactions, and of open ones.
    pub(super) fn committed_and_open(&self) -> (BTreeSet<i64>, BTreeSet<i64>) {
        let (mut committed, mut open) = (BTreeSet::new(), BTreeMap::<i64, Vec<i64>>::new());
        for batch in self.batches.values().filter(|batch| batch.header.is_transactional()) {
            let offsets = open.entry(batch.header.producer_id).or_default();
            match batch.header.is_control() {
                true if batch.is_abort() => offsets.clear(),
                true => committed.extend(offsets.drain(..)),
                false => offsets.extend(batch.records().into_keys()),
            }
        }
        (committed, open.into_values().flatten().collect())
    }

    /// Returns the first offset that shows that this log is no prefix of `source`.
    pub(super) fn first_difference(&self, source: &ServedLog, is_compacted: bool) -> Option<i64> {
        let differing = if is_compacted {
            let (own, other) = (self.records(), source.records());
            first_lost(&own, &other, i64::MAX).into_iter().chain(first_lost(&other, &own, self.end)).min()
        } else {
            let range = self.start.max(source.start)..self.end;
            let all = self.batches.iter().chain(&source.batches).filter(|(offset, _)| range.contains(*offset));
            all.filter(|(_, batch)| !self.has(batch) || !source.has(batch)).map(|(offset, _)| *offset).min()
        };
        differing.or((self.end > source.end).then_some(source.end))
    }
}

/// Returns the first offset below `end` of a record of `one` that `other` neither has, nor can have
/// removed for a later record with the same key.
fn first_lost(one: &RecordsByOffset, other: &RecordsByOffset, end: i64) -> Option<i64> {
    let latest: BTreeMap<_, _> = other.iter().map(|(offset, (key, _))| (key, offset)).collect();
    let lost = one.range(..end).find(|(offset, record)| match other.get(*offset) {
        Some(found) => found != *record,
        None => latest.get(&record.0).is_none_or(|latest| latest < offset),
    });
    lost.map(|(offset, _)| *offset)
}
