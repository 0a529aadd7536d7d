//! Finds the records in fetched batches, up to a limit and without I/O.

use std::fmt::Display;
use std::ops::{Range, RangeInclusive};

use ailurus_client::{FetchedBatch, FetchedBatches, TopicPartition};
use ailurus_record::{Codec, Limits, OversizedRecord, Record, Unlimited, at_once, read_fitting_records};
use bytes::Bytes;

use crate::error::RestError;

/// The size of one record of a compressed batch.
const RECORD_BYTES_MAX: usize = 4 << 20;
/// A batch is always read as a whole, so this bounds the time for one.
const BATCH_LIMITS: Limits = Limits { bytes_max: 256 << 20, ..Limits::STORED };
/// The memory of a decoded record beside its bytes.
const RECORD_STATE_BYTES: usize = size_of::<Record>();

/// The batches that a fetch has returned for one partition.
pub(in crate::proxy) struct PartitionBatches {
    pub(in crate::proxy) partition: TopicPartition,
    /// The first offset that is wanted.
    pub(in crate::proxy) from: i64,
    /// The offset after the last readable record of the partition.
    pub(in crate::proxy) end: i64,
    pub(in crate::proxy) batches: FetchedBatches,
    /// For a share group: the only offsets that are wanted, with the numbers of their deliveries.
    pub(in crate::proxy) acquired: Option<Vec<(RangeInclusive<i64>, i16)>>,
}

/// The first records of some [`PartitionBatches`].
pub(super) struct PartitionRecords {
    pub(super) source: PartitionBatches,
    pub(super) records: Vec<Record>,
    /// The first offset that was neither decoded nor passed over.
    pub(super) next: i64,
    /// The reason why the record at `next` cannot be read.
    pub(super) failure: Option<RestError>,
    /// For a share group: the offsets before `next` that cannot be read.
    pub(super) unreadable: Vec<UnreadableRecords>,
}

/// Offsets that cannot be read, of which a share group has acquired at least one.
pub(in crate::proxy) struct UnreadableRecords {
    pub(in crate::proxy) partition: TopicPartition,
    pub(in crate::proxy) offsets: Range<i64>,
    pub(in crate::proxy) error: RestError,
}

/// The room that is left in a response.
pub(super) struct PageRoom {
    pub(super) records: usize,
    /// Bytes of keys and values. The record that exceeds them is the last one.
    pub(super) bytes: usize,
    /// Bytes of the decoded records.
    pub(super) memory: usize,
}

impl PageRoom {
    fn is_full(&self) -> bool {
        self.records == 0 || self.bytes == 0 || self.memory == 0
    }

    fn take(&mut self, record: &Record) {
        let bytes: usize = record.key.iter().chain(&record.value).map(Bytes::len).sum();
        let headers = record.headers.iter().map(|(name, value)| 2 + name.len() + value.map_or(0, |it| it.len()));
        self.records -= 1;
        self.bytes = self.bytes.saturating_sub(bytes);
        self.memory = self.memory.saturating_sub(bytes + headers.sum::<usize>() + RECORD_STATE_BYTES);
    }
}

impl PartitionBatches {
    /// Returns the number of the delivery of an offset that a share group has acquired.
    pub(super) fn delivery_count(&self, offset: i64) -> Option<i16> {
        let acquired = self.acquired.as_ref()?;
        let (range, count) = acquired.get(acquired.partition_point(|(range, _)| *range.end() < offset))?;
        range.contains(&offset).then_some(*count)
    }

    /// Returns the memory of the decoded records, unless a batch is compressed.
    pub(super) fn decoded_bytes(&self) -> Option<usize> {
        let of_batch = |FetchedBatch { header, bytes, .. }| {
            let state = header.offsets_count().clamp(0, bytes.len() as i64) as usize * RECORD_STATE_BYTES;
            (header.codec().ok()? == Codec::None).then_some(bytes.len() + state)
        };
        self.batches.iter().map_while(Result::ok).map(of_batch).sum()
    }

    /// Decodes records while there is room, without markers and aborted transactions.
    pub(super) fn decode(self, room: &mut PageRoom) -> PartitionRecords {
        let (batches, next) = (self.batches.clone(), self.from);
        let mut found =
            PartitionRecords { source: self, records: Vec::new(), next, failure: None, unreadable: Vec::new() };
        for batch in batches.iter() {
            if room.is_full() || found.failure.is_some() {
                break;
            }
            match batch {
                Ok(batch) => found.add_batch(&batch, room),
                Err(error) => found.failure = Some(found.cannot_read(found.next, &error)),
            }
        }
        found
    }

    /// Returns whether a share group has acquired one of `offsets`; true for other readers.
    fn wants_any(&self, offsets: &Range<i64>) -> bool {
        self.acquired.as_ref().is_none_or(|acquired| {
            let first = acquired.get(acquired.partition_point(|(range, _)| *range.end() < offsets.start));
            first.is_some_and(|(range, _)| *range.start() < offsets.end)
        })
    }
}

impl PartitionRecords {
    /// Adds the wanted records of a batch, until the room is used or the reading fails.
    fn add_batch(&mut self, batch: &FetchedBatch, room: &mut PageRoom) {
        let FetchedBatch { header, bytes, has_consumer_records } = batch;
        let (mut is_cut, end) = (false, header.next_offset().0);
        if *has_consumer_records {
            let visit = |record: Result<Record, OversizedRecord>| {
                let offset = record.as_ref().map_or_else(|oversized| oversized.offset, |record| record.offset).0;
                if is_cut || offset < self.next || !self.source.wants_any(&(offset..offset + 1)) {
                    return;
                }
                match record {
                    _ if room.is_full() => is_cut = true,
                    Ok(record) => {
                        room.take(&record);
                        self.next = offset + 1;
                        self.records.push(record);
                    }
                    Err(_) => {
                        let why = format_args!("it has more than {} MiB", RECORD_BYTES_MAX >> 20);
                        self.fail(offset..offset + 1, &format_args!("{why}; the next record begins at {}", offset + 1));
                        is_cut = self.failure.is_some();
                    }
                }
            };
            let read = at_once(read_fitting_records(bytes, &BATCH_LIMITS, RECORD_BYTES_MAX, &Unlimited, visit));
            let rest = self.next.max(header.base_offset)..end;
            if let Err(error) = read
                && !is_cut
                && !rest.is_empty()
                && self.source.wants_any(&rest)
            {
                self.fail(rest, &format_args!("{error}; the next batch begins at {end}"));
            }
        }
        if !is_cut && self.failure.is_none() {
            self.next = self.next.max(end);
        }
    }

    /// Records that `offsets` cannot be read. A share group continues after them, because it
    /// acknowledges each record by itself. Other readers stop before them.
    fn fail(&mut self, offsets: Range<i64>, why: &dyn Display) {
        let error = self.cannot_read(offsets.start, why);
        if self.source.acquired.is_some() {
            self.next = offsets.end;
            self.unreadable.push(UnreadableRecords { partition: self.source.partition.clone(), offsets, error });
        } else {
            (self.next, self.failure) = (offsets.start, Some(error));
        }
    }

    fn cannot_read(&self, offset: i64, why: &dyn Display) -> RestError {
        let (topic, number) = &self.source.partition;
        RestError::new(50002, format_args!("offset {offset} of {topic} partition {number} cannot be read: {why}"))
    }
}

#[cfg(test)]
mod tests {
    use ailurus_client::AbortFilter;
    use ailurus_model::{Offset, Term};
    use ailurus_record::BatchBuilder;

    use super::*;

    /// Returns the offsets that are decoded from three records of an aborted transaction, its
    /// marker, and four compressed records, and the offset at which to continue.
    fn decoded(from: i64, records: usize, acquired: Option<Vec<(RangeInclusive<i64>, i16)>>) -> (Vec<i64>, i64) {
        let batch = |base, count, builder: BatchBuilder| {
            let mut builder = builder.at(Offset(base), Term(0));
            (0..count).for_each(|_| _ = builder.push(1, None, Some(b"value"), &[]));
            builder.build()
        };
        let aborted = || BatchBuilder::new().producer(7, 0, 0).transactional();
        let batches =
            [batch(0, 3, aborted()), batch(3, 1, aborted().control()), batch(4, 4, aborted().codec(Codec::Lz4))];
        let batches = FetchedBatches::new(batches.concat().into(), AbortFilter::new([(7, 0)]));
        let batches = PartitionBatches { partition: ("t".to_owned(), 0), from, end: 8, batches, acquired };
        let found = batches.decode(&mut PageRoom { records, bytes: 1000, memory: 10_000 });
        (found.records.iter().map(|record| record.offset.0).collect(), found.next)
    }

    #[test]
    fn a_read_continues_after_its_last_record() {
        assert_eq!(decoded(0, 10, None), (vec![4, 5, 6, 7], 8));
        assert_eq!(decoded(5, 2, None), (vec![5, 6], 7));
        assert_eq!(decoded(1, 0, None), (vec![], 1));
        assert_eq!(decoded(0, 10, Some(vec![(3..=4, 1), (6..=6, 2)])), (vec![4, 6], 8));
    }
}
