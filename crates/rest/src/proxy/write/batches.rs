//! Collects the records of one request into batches, without I/O.
//!
//! Invariant: the batches of a partition have the order of their records, and consecutive sequence
//! numbers.

use std::collections::BTreeMap;

use ailurus_client::partition_of_key;
use ailurus_record::header::sequence_plus;
use ailurus_record::{BatchBuilder, HEADER_LEN};
use bytes::Bytes;

use crate::error::RestError;
use crate::http::body::BODY_BYTES_MAX;
use crate::proxy::context::missing_partition;

/// An upper bound for the bytes that a record needs beside its key, its value and its headers.
const RECORD_OVERHEAD_BYTES: usize = 36;
/// The same for a header.
const HEADER_OVERHEAD_BYTES: usize = 10;
/// The size of a batch with several records, if the topic allows it.
const BATCH_BYTES_MAX: usize = 1 << 20;
/// The size of all records of a request. The defaults of a schema can make them larger than the
/// body.
const ENCODED_BYTES_MAX: usize = 2 * BODY_BYTES_MAX;

/// An idempotent producer, with the next sequence number of each partition that it has written.
pub(super) struct ProxyProducer {
    pub(super) id: i64,
    pub(super) epoch: i16,
    pub(super) sequences: BTreeMap<(String, i32), i32>,
}

/// A record that is to be written.
pub(super) struct OutgoingRecord<'a> {
    pub(super) partition: Option<i32>,
    pub(super) timestamp: i64,
    pub(super) key: Option<&'a [u8]>,
    pub(super) value: Option<&'a [u8]>,
    pub(super) headers: &'a [(&'a [u8], Option<&'a [u8]>)],
}

/// The place of a record among the batches of its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BatchPlace {
    pub(super) partition: i32,
    /// The number of the batch within the partition.
    pub(super) batch: u32,
    pub(super) index: u32,
}

/// The settings of a topic that decide about single records.
#[derive(Clone, Copy)]
pub(super) struct RecordRules {
    pub(super) batch_bytes_max: usize,
    pub(super) needs_key: bool,
    /// Whether records keep the timestamps of their producers.
    pub(super) keeps_timestamps: bool,
}

impl RecordRules {
    /// The rules of a topic that this broker does not know yet. Its leader checks the records.
    pub(super) const UNKNOWN: Self =
        RecordRules { batch_bytes_max: usize::MAX, needs_key: false, keeps_timestamps: true };

    /// Refuses a record for which the broker would refuse its whole batch.
    pub(super) fn check(&self, record: &OutgoingRecord<'_>) -> Result<(), RestError> {
        let (bytes, most) =
            (record.key.iter().chain(&record.value).map(|it| it.len()).sum::<usize>(), self.batch_bytes_max);
        if HEADER_LEN + bytes > most {
            return Err(RestError::new(413, format_args!("the record is too large for max.message.bytes={most}")));
        }
        match record.key {
            None if self.needs_key => Err(RestError::new(40002, "a compacted topic needs a key in every record")),
            _ => Ok(()),
        }
    }
}

/// The batches of a request while they are filled.
pub(super) struct BatchCollector {
    topic: String,
    partitions: i32,
    pub(super) rules: RecordRules,
    /// The partition of all records that have neither a partition nor a key.
    default_partition: i32,
    producer: ProxyProducer,
    /// The complete batches and the open one of each partition.
    batches: BTreeMap<i32, (Vec<Bytes>, BatchBuilder)>,
    bytes: usize,
}

/// The batches of a request, by partition.
pub(super) struct CollectedBatches {
    pub(super) topic: String,
    pub(super) producer: ProxyProducer,
    pub(super) batches: Vec<(i32, Vec<Bytes>)>,
}

impl BatchCollector {
    pub(super) fn new(
        topic: String,
        partitions: i32,
        rules: RecordRules,
        turn: usize,
        producer: ProxyProducer,
    ) -> Self {
        let default_partition = (turn % partitions as usize) as i32;
        let batches = BTreeMap::new();
        BatchCollector { topic, partitions, rules, default_partition, producer, batches, bytes: 0 }
    }

    pub(super) fn push(&mut self, record: &OutgoingRecord<'_>) -> Result<BatchPlace, RestError> {
        let partition = match (record.partition, record.key) {
            (Some(partition), _) if (0..self.partitions).contains(&partition) => partition,
            (Some(partition), _) => return Err(missing_partition(&self.topic, partition, self.partitions)),
            (None, Some(key)) => partition_of_key(key, self.partitions),
            (None, None) => self.default_partition,
        };
        let bytes = record.bytes_max();
        if self.bytes + bytes > ENCODED_BYTES_MAX {
            return Err(RestError::new(413, format_args!("the encoded records exceed {ENCODED_BYTES_MAX} bytes")));
        }
        self.bytes += bytes;
        let (complete, open) = self.batches.entry(partition).or_default();
        if !open.is_empty() && HEADER_LEN + open.body_len() + bytes > self.rules.batch_bytes_max.min(BATCH_BYTES_MAX) {
            complete.push(self.producer.seal(&self.topic, partition, std::mem::take(open)));
        }
        let place = BatchPlace { partition, batch: complete.len() as u32, index: open.len() as u32 };
        open.push(record.timestamp, record.key, record.value, record.headers);
        Ok(place)
    }

    pub(super) fn finish(self) -> CollectedBatches {
        let BatchCollector { topic, mut producer, batches, .. } = self;
        let seal = |(partition, (mut complete, open)): (i32, (Vec<Bytes>, BatchBuilder))| {
            complete.push(producer.seal(&topic, partition, open));
            (partition, complete)
        };
        CollectedBatches { batches: batches.into_iter().map(seal).collect(), topic, producer }
    }

    /// Drops the records, and returns the producer unless they have used its sequence numbers.
    pub(super) fn abandon(self) -> Option<ProxyProducer> {
        self.batches.values().all(|(complete, _)| complete.is_empty()).then_some(self.producer)
    }
}

impl ProxyProducer {
    fn seal(&mut self, topic: &str, partition: i32, batch: BatchBuilder) -> Bytes {
        let next = self.sequences.entry((topic.to_owned(), partition)).or_default();
        let first = std::mem::replace(next, sequence_plus(*next, batch.len() as i32));
        batch.producer(self.id, self.epoch, first).build()
    }
}

impl OutgoingRecord<'_> {
    fn bytes_max(&self) -> usize {
        let length = |field: Option<&[u8]>| field.map_or(0, <[u8]>::len);
        let headers = self.headers.iter().map(|(name, value)| name.len() + length(*value) + HEADER_OVERHEAD_BYTES);
        RECORD_OVERHEAD_BYTES + length(self.key) + length(self.value) + headers.sum::<usize>()
    }
}

#[cfg(test)]
mod tests {
    use ailurus_record::BatchHeader;

    use super::*;

    #[test]
    fn batches_stay_below_their_limit_and_continue_their_sequence() {
        let producer = ProxyProducer { id: 7, epoch: 0, sequences: [(("t".to_owned(), 1), 10)].into() };
        let mut collector = BatchCollector::new(
            "t".into(),
            3,
            RecordRules { batch_bytes_max: 400, ..RecordRules::UNKNOWN },
            4,
            producer,
        );
        let record =
            |partition| OutgoingRecord { partition, timestamp: 1, key: None, value: Some(&[0; 120]), headers: &[] };
        let places = [None, Some(1), None].map(|partition| collector.push(&record(partition)).unwrap());
        assert_eq!(places.map(|it| (it.partition, it.batch, it.index)), [(1, 0, 0), (1, 0, 1), (1, 1, 0)]);
        assert_eq!(collector.push(&record(Some(3))).unwrap_err().code, 40402);
        let (_, batches) = collector.finish().batches.remove(0);
        assert!(batches.iter().all(|batch| batch.len() <= 400));
        let sequences: Vec<i32> =
            batches.iter().map(|batch| BatchHeader::parse(batch).unwrap().base_sequence).collect();
        assert_eq!(sequences, [10, 12]);
    }
}
