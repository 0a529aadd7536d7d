//! Transactional producers, a model of what they have committed, and a consumer with
//! `read_committed` that filters batches as Kafka's clients do.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_model::Offset;
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{
    AppendOutcome, AppendRefusal, BatchesRead, IsolationLevel, Partition, PartitionReadError, TransactionConfirmed,
    TransactionMarker, TransactionOutcome,
};
use ailurus_record::{BatchBuilder, BatchHeader, Limits, VerifiedBatch, verify};
use ailurus_replica::{AckOutcome, Receipt};
use ailurus_rt as rt;

use super::cluster::Cluster;
use super::records::{Batch, Record, Records};

/// Returns a transactional batch with one record.
pub(crate) fn transactional(producer: i64, epoch: i16, sequence: i32, record: Record) -> VerifiedBatch {
    let mut builder = BatchBuilder::new().producer(producer, epoch, sequence).transactional();
    let value = record.value.map(u64::to_le_bytes);
    builder.push(rt::unix_ms(), Some(&record.key.to_le_bytes()), value.as_ref().map(|value| &value[..]), &[]);
    verify(builder.build(), &Limits::PRODUCE).unwrap()
}

pub(crate) fn marker(producer_id: i64, producer_epoch: i16, outcome: TransactionOutcome) -> TransactionMarker {
    TransactionMarker { producer_id, producer_epoch, coordinator_epoch: 0, outcome, decided_at: None }
}

/// Appends a batch like a broker whose coordinator confirms every transaction.
pub(crate) fn append_confirmed(partition: &Partition, batch: &VerifiedBatch) -> AppendOutcome {
    match partition.append(batch, AppendAuthor::Client, rt::unix_ms()) {
        AppendOutcome::Refused(AppendRefusal::Unverified(guard)) => partition.append_confirmed(
            batch,
            AppendAuthor::Client,
            rt::unix_ms(),
            TransactionConfirmed { guard, opened_at: Offset(10) },
        ),
        other => other,
    }
}

#[track_caller]
pub(crate) fn receipt(outcome: AppendOutcome) -> Receipt {
    match outcome {
        AppendOutcome::Appended(appended) => appended.receipt,
        other => panic!("{other:?}"),
    }
}

#[derive(Clone, Default)]
struct Producer {
    epoch: i16,
    sequence: i32,
    open: Records,
}

/// The producers of log 0, and the records that they have committed.
#[derive(Clone, Default)]
pub(crate) struct Ledger {
    producers: BTreeMap<i64, Producer>,
    pub(crate) committed: Records,
    /// The last entry that was appended, unless it is known to be committed.
    last: Option<Receipt>,
}

impl Ledger {
    /// Appends a record to the transaction of a producer. Its value is its offset.
    pub(crate) fn send(&mut self, cluster: &mut Cluster, id: i64, key: u64, has_value: bool) {
        let (leader, producer) = (cluster.leader(0).unwrap(), self.producers.entry(id).or_default());
        let offset = cluster.replica(leader, 0).next_offset().0;
        let record = Record { key, value: has_value.then_some(offset as u64) };
        let append = |partition: &Partition| {
            append_confirmed(partition, &transactional(id, producer.epoch, producer.sequence, record))
        };
        let outcome = cluster.on(leader, 0, |partition| match append(&partition) {
            // A replica that has forgotten the producer asks it to send the batch again.
            AppendOutcome::Refused(AppendRefusal::MayOvertake) => append(&partition),
            other => other,
        });
        self.last = Some(receipt(outcome.unwrap()));
        producer.sequence += 1;
        producer.open.insert(offset, record);
    }

    /// Appends a record outside of transactions.
    pub(crate) fn send_plain(&mut self, cluster: &mut Cluster, key: u64) {
        let (leader, batch) = (cluster.leader(0).unwrap(), Batch::plain(key));
        let receipt = cluster.append(leader, 0, &batch);
        self.committed.insert(receipt.base.0, batch.records[0]);
        self.last = Some(receipt);
    }

    /// Ends the transaction of a producer. Those with odd ids get a new epoch each time (KIP-890).
    pub(crate) fn end(&mut self, cluster: &mut Cluster, id: i64, outcome: TransactionOutcome) {
        let (leader, producer) = (cluster.leader(0).unwrap(), self.producers.entry(id).or_default());
        if id % 2 == 1 {
            (producer.epoch, producer.sequence) = (producer.epoch + 1, 0);
        }
        let marker = marker(id, producer.epoch, outcome);
        self.last = cluster.on(leader, 0, |partition| receipt(partition.append_marker(&marker, rt::unix_ms())));
        let records = std::mem::take(&mut producer.open);
        self.committed.extend(records.into_iter().filter(|_| outcome == TransactionOutcome::Commit));
    }

    pub(crate) fn end_all(&mut self, cluster: &mut Cluster, outcome: TransactionOutcome) {
        self.producers.clone().into_keys().for_each(|id| self.end(cluster, id, outcome));
        self.settle(cluster);
    }

    /// Waits until all appended entries are committed.
    pub(crate) fn settle(&mut self, cluster: &mut Cluster) {
        let (leader, Some(last)) = (cluster.leader(0).unwrap(), self.last.take()) else { return };
        assert_eq!(cluster.run(leader, 0, async move |one| one.until_committed(last).await), AckOutcome::Acked);
    }

    /// Returns the first offset of the oldest open transaction.
    pub(crate) fn first_open(&self) -> Option<i64> {
        self.producers.values().filter_map(|producer| producer.open.keys().next().copied()).min()
    }

    /// Consumes from a replica, beginning `skipped` offsets after its log start. Compares the
    /// records with the model, and returns them, unless the replica does not serve consumers.
    #[track_caller]
    pub(crate) fn check(&self, cluster: &mut Cluster, node: usize, skipped: i64, max_bytes: usize) -> Option<Records> {
        let from = cluster.on(node, 0, |one| one.log_start().plus(skipped).min(one.replica().committed_end()))?;
        let (records, stable) = match cluster.run(node, 0, async move |one| consume(&one, from, max_bytes).await) {
            Err(PartitionReadError::NotLeader) => return None,
            consumed => consumed.unwrap(),
        };
        let mut expected = self.committed.clone();
        expected.retain(|offset, _| (from.0..stable.0).contains(offset));
        expected.retain(|offset, _| !cluster.setup.log.compact || records.contains_key(offset));
        let differences = |a: &Records, b: &Records| a.keys().filter(|at| a.get(at) != b.get(at)).copied().collect();
        let (wrong, missing): (Vec<i64>, Vec<i64>) =
            (differences(&records, &expected), differences(&expected, &records));
        assert!(records == expected, "broker {node}, {from}..{stable}: wrong {wrong:?}, missing {missing:?}");
        Some(records)
    }
}

/// Returns the records from `from` on, and the last stable offset at which they end.
async fn consume(
    partition: &Partition,
    from: Offset,
    max_bytes: usize,
) -> Result<(Records, Offset), PartitionReadError> {
    let (mut records, mut next) = (Records::new(), from);
    let number = |bytes: bytes::Bytes| u64::from_le_bytes(*bytes.first_chunk().unwrap());
    loop {
        let BatchesRead { batches, last_stable, aborted, .. } =
            partition.read(next, IsolationLevel::ReadCommitted, max_bytes, true).await?.ready().unwrap();
        if batches.is_empty() {
            return Ok((records, last_stable.max(next)));
        }
        let (mut aborted, mut skipped) = (aborted.into_iter().peekable(), BTreeSet::new());
        for batch in &batches {
            let header = BatchHeader::parse(batch).unwrap();
            next = header.next_offset();
            while let Some(begun) = aborted.next_if(|aborted| aborted.first_offset < next) {
                assert!(skipped.insert(begun.producer_id), "two transactions of {begun:?} have one marker");
            }
            if TransactionOutcome::of(batch) == Some(TransactionOutcome::Abort) {
                skipped.remove(&header.producer_id);
            }
            if !header.is_control() && !skipped.contains(&header.producer_id) {
                for record in ailurus_record::records(batch, &Limits::STORED).unwrap().map(Result::unwrap) {
                    records.insert(
                        record.offset.0,
                        Record { key: number(record.key.unwrap()), value: record.value.map(number) },
                    );
                }
            }
        }
        assert!(next <= last_stable && aborted.next().is_none());
    }
}
