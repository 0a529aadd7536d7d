//! The control batch that ends a transaction in a partition (KIP-98).
//!
//! ```text
//! key:   version i16 = 0 | type i16 (0 abort, 1 commit)
//! value: version i16 = 0 | coordinator epoch i32
//! ```
//! The batch has one record and is never compressed.

use bytes::Bytes;

use crate::header::NO_SEQUENCE;
use crate::{BatchBuilder, BatchHeader, Codec, Limits, records};

/// The end of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TransactionOutcome {
    /// Consumers with `read_committed` skip the records of the transaction.
    Abort = 0,
    /// All consumers read the records of the transaction.
    Commit = 1,
}

/// The record of a transaction marker. The producer is in the header of the batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MarkerRecord {
    /// Whether the transaction was committed.
    pub outcome: TransactionOutcome,
    /// The epoch of the coordinator that sent the marker; -1 for an operator's marker.
    pub coordinator_epoch: i32,
}

impl TransactionOutcome {
    /// Returns the outcome that a batch announces, or `None` if it is not a transaction marker.
    pub fn of(batch: &[u8]) -> Option<TransactionOutcome> {
        MarkerRecord::of(batch).map(|marker| marker.outcome)
    }
}

impl MarkerRecord {
    /// Returns the record of a batch, or `None` if the batch is not a transaction marker.
    pub fn of(batch: &[u8]) -> Option<MarkerRecord> {
        BatchHeader::parse(batch).ok().filter(|header| header.is_control() && header.codec() == Ok(Codec::None))?;
        let record = records(&Bytes::copy_from_slice(batch), &Limits::STORED).ok()?.next()?.ok()?;
        let outcome = match record.key?.get(2..4)? {
            [0, 0] => TransactionOutcome::Abort,
            [0, 1] => TransactionOutcome::Commit,
            _ => return None,
        };
        let coordinator_epoch = i32::from_be_bytes(record.value?.get(2..6)?.try_into().ok()?);
        Some(MarkerRecord { outcome, coordinator_epoch })
    }

    /// Returns the control batch with this record. `builder` must have no records; its offset and
    /// timestamp type are kept.
    pub fn build(self, builder: BatchBuilder, producer_id: i64, producer_epoch: i16, timestamp: i64) -> Bytes {
        let mut builder = builder.producer(producer_id, producer_epoch, NO_SEQUENCE).transactional().control();
        let mut value = [0; 6];
        value[2..].copy_from_slice(&self.coordinator_epoch.to_be_bytes());
        builder.push(timestamp, Some(&[0, 0, 0, self.outcome as u8]), Some(&value), &[]);
        builder.build()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::HEADER_LEN;

    #[test]
    fn a_marker_has_the_layout_of_the_protocol() {
        let marker = MarkerRecord { outcome: TransactionOutcome::Commit, coordinator_epoch: 258 };
        let batch = marker.build(BatchBuilder::new(), 7, 3, 1000);
        assert_eq!(batch[HEADER_LEN..], [32, 0, 0, 0, 8, 0, 0, 0, 1, 12, 0, 0, 0, 0, 1, 2, 0]);
        let header = BatchHeader::parse(&batch).expect("just built");
        assert_eq!((header.attributes, header.base_sequence), (0x30, -1));
        assert_eq!(MarkerRecord::of(&batch), Some(marker));
    }

    #[test]
    fn a_data_batch_is_not_a_marker() {
        let mut builder = BatchBuilder::new().producer(7, 3, 0).transactional();
        builder.push(1000, Some(&[0; 4]), Some(&[0; 6]), &[]);
        assert_eq!(TransactionOutcome::of(&builder.build()), None);
    }
}
