//! Finds the records in fetched batches, up to a limit and without I/O.

use std::ops::RangeInclusive;

use ailurus_client::TopicPartition;
use ailurus_record::{BatchHeader, Batches, Codec, Limits, Record, Unlimited, at_once, read_records};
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
    pub(in crate::proxy) bytes: Bytes,
    /// Producer ids, each with the first offset of a transaction that was aborted.
    pub(in crate::proxy) aborted: Vec<(i64, i64)>,
    /// For a share group: the only offsets that are wanted, with the numbers of their deliveries.
    pub(in crate::proxy) acquired: Option<Vec<(RangeInclusive<i64>, i16)>>,
}

/// The first records of some [`PartitionBatches`].
pub(super) struct PartitionRecords {
    pub(super) source: PartitionBatches,
    pub(super) records: Vec<Record>,
    /// The first offset that was neither decoded nor passed over.
    pub(super) next: i64,
    /// The reason why the batch at `next` cannot be read.
    pub(super) failure: Option<RestError>,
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
        let of_batch = |(header, batch): (BatchHeader, &[u8])| {
            let state = header.offsets_count().clamp(0, batch.len() as i64) as usize * RECORD_STATE_BYTES;
            (header.codec().ok()? == Codec::None).then_some(batch.len() + state)
        };
        Batches::new(&self.bytes).map_while(Result::ok).map(of_batch).sum()
    }

    /// Decodes records while there is room, without markers and aborted transactions.
    pub(super) fn decode(mut self, room: &mut PageRoom) -> PartitionRecords {
        let (bytes, mut records, mut next, mut failure) = (self.bytes.clone(), Vec::new(), self.from, None);
        for batch in Batches::new(&bytes) {
            if room.is_full() {
                break;
            }
            let (mut is_cut, after) = (false, batch.as_ref().ok().map(|(header, _)| header.next_offset().0));
            let read = batch.and_then(|(header, batch)| {
                if self.is_visible(&header) {
                    let visit = |record: Record| {
                        let offset = record.offset.0;
                        let is_wanted =
                            offset >= next && (self.acquired.is_none() || self.delivery_count(offset).is_some());
                        is_cut |= is_wanted && room.is_full();
                        if is_wanted && !is_cut {
                            room.take(&record);
                            next = offset + 1;
                            records.push(record);
                        }
                    };
                    at_once(read_records(&bytes.slice_ref(batch), &BATCH_LIMITS, RECORD_BYTES_MAX, &Unlimited, visit))?;
                }
                Ok(header.next_offset().0)
            });
            match read {
                _ if is_cut => break,
                Ok(end) => next = next.max(end),
                Err(error) => {
                    let (topic, number) = &self.partition;
                    let after = after.map(|offset| format!("; the next batch begins at {offset}")).unwrap_or_default();
                    let message = format!("offset {next} of {topic} partition {number} cannot be read: {error}{after}");
                    failure = Some(RestError::new(50002, message));
                    break;
                }
            }
        }
        PartitionRecords { source: self, records, next, failure }
    }

    /// Returns whether a batch has records to show. A marker ends its producer's aborted
    /// transaction.
    fn is_visible(&mut self, header: &BatchHeader) -> bool {
        let covers = |(producer, first): &(i64, i64)| *producer == header.producer_id && *first <= header.base_offset;
        if header.is_control() {
            self.aborted.retain(|transaction| !covers(transaction));
            return false;
        }
        !(header.is_transactional() && self.aborted.iter().any(covers))
    }
}

#[cfg(test)]
mod tests {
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
        let (partition, bytes) = (("t".to_owned(), 0), batches.concat().into());
        let batches = PartitionBatches { partition, from, end: 8, bytes, aborted: vec![(7, 0)], acquired };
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
