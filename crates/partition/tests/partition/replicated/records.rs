//! The batches that tests append, and the content that they read back.

use std::collections::BTreeMap;

use ailurus_model::Offset;
use ailurus_partition::Partition;
use ailurus_record::{BatchBuilder, Limits, VerifiedBatch, verify};
use ailurus_rt as rt;
use ailurus_storage::LogReadError;

/// A record. Without a value it is a tombstone.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Record {
    pub(crate) key: u64,
    pub(crate) value: Option<u64>,
}

/// Records by their offsets.
pub(crate) type Records = BTreeMap<i64, Record>;

/// A batch that a test appends.
#[derive(Clone, Debug)]
pub(crate) struct Batch {
    /// The id of the producer, and the first sequence number.
    pub(crate) producer: Option<(i64, i32)>,
    pub(crate) records: Vec<Record>,
    /// Size of each value in bytes, at least 8.
    pub(crate) value_bytes: usize,
}

impl Batch {
    /// Returns a batch with one record and without a producer.
    pub(crate) fn keyed(key: u64, value: Option<u64>) -> Batch {
        Batch { producer: None, records: vec![Record { key, value }], value_bytes: 200 }
    }

    /// Returns a batch with one record, whose key and value are `number`.
    pub(crate) fn plain(number: u64) -> Batch {
        Batch::keyed(number, Some(number))
    }

    /// Returns the batch of a producer with one record.
    pub(crate) fn of(producer: i64, sequence: i32) -> Batch {
        Batch { producer: Some((producer, sequence)), ..Batch::plain(1000 * producer as u64 + sequence as u64) }
    }

    pub(crate) fn build(&self) -> VerifiedBatch {
        let mut builder = BatchBuilder::new();
        if let Some((id, sequence)) = self.producer {
            builder = builder.producer(id, 0, sequence);
        }
        for record in &self.records {
            let value = record.value.map(|value| value.to_le_bytes().repeat(self.value_bytes / 8));
            builder.push(rt::unix_ms(), Some(&record.key.to_le_bytes()), value.as_deref(), &[]);
        }
        verify(builder.build(), &Limits::PRODUCE).unwrap()
    }
}

/// The committed records of one replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Content {
    pub(crate) start: i64,
    pub(crate) end: i64,
    pub(crate) records: Records,
}

impl Content {
    /// Reads the log of a leader or a follower.
    pub(crate) async fn read(partition: &Partition) -> Result<Content, LogReadError> {
        let (start, end) = (partition.log_start(), partition.replica().committed_end());
        let number = |bytes: bytes::Bytes| u64::from_le_bytes(*bytes.first_chunk().unwrap());
        let (mut records, mut next) = (Records::new(), start);
        while next < end {
            let read = partition.replica().log().reader().read(next, end, 1 << 20, true).await?;
            assert!(read.next > next, "a read of {next}..{end} returns nothing");
            for record in read.batches.iter().flat_map(|batch| ailurus_record::records(batch, &Limits::STORED).unwrap())
            {
                let ailurus_record::Record { offset: Offset(offset), key, value, .. } = record.unwrap();
                records.insert(offset, Record { key: number(key.unwrap()), value: value.map(number) });
            }
            next = read.next;
        }
        // The log start may have moved during the read.
        let start = partition.log_start().min(end).0;
        Ok(Content { start, end: end.0, records: records.split_off(&start) })
    }
}

/// Returns the keys that exist after these records, with their values.
pub(crate) fn table<'a>(records: impl IntoIterator<Item = (&'a i64, &'a Record)>) -> BTreeMap<u64, u64> {
    let mut latest = BTreeMap::new();
    latest.extend(records.into_iter().map(|(_, record)| (record.key, record.value)));
    latest.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}
