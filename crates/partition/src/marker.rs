//! Ends transactions: appends their markers.

use ailurus_model::TimestampType;
use ailurus_record::{BatchBuilder, BatchHeader, MarkerRecord};
use ailurus_replica::{AckOutcome, Receipt};
use ailurus_storage::LogEntry;

use crate::Partition;
use crate::append::{AppendOutcome, AppendRefusal, AppendedBatch, refusal};
use crate::transactions::TransactionMarker;

impl Partition {
    /// Appends a marker, which ends the open transaction of its producer and raises the producer's
    /// epoch. Never waits. [`Partition::until_committed`] waits until the marker cannot be lost.
    ///
    /// A repeated marker is appended again, so that it invalidates guards. A marker that was
    /// decided before the open transaction began is ignored, as an [`AppendOutcome::Duplicate`].
    ///
    /// The limits for clients do not apply: a marker is accepted on a full disk, and in a stalled
    /// log if it ends a transaction.
    pub fn append_marker(&self, marker: &TransactionMarker, now_ms: i64) -> AppendOutcome {
        let open = self.producers().transactions().of(marker.producer_id).copied();
        if self.is_leader() && self.mirror().ignores_marker(open.is_some()) {
            return self.without_marker();
        }
        if let Err(refusal) = self.check_marker(marker) {
            return AppendOutcome::Refused(refusal);
        }
        let opened_at = open.and_then(|open| open.opened_at);
        if marker.decided_at.zip(opened_at).is_some_and(|(decided_at, opened_at)| decided_at < opened_at) {
            ailurus_rt::rare!("partition: a marker of an earlier transaction arrives late");
            return self.without_marker();
        }
        if open.is_none() && self.replica().log().is_stalled() {
            // Otherwise the retries of a coordinator would let the log grow without a limit.
            return AppendOutcome::Refused(AppendRefusal::Stalled);
        }
        self.enqueue_marker(marker, now_ms).map_or_else(AppendOutcome::Refused, AppendOutcome::Appended)
    }

    /// Waits until an entry is flushed on a majority of the replicas, even with `write.caching`.
    /// The flush of a marker is never delayed.
    pub async fn until_committed(&self, receipt: Receipt) -> AckOutcome {
        if self.replica().log().caches() {
            self.replica().log().flush_soon();
        }
        self.replica().until_flushed_by_majority(receipt).await
    }

    fn without_marker(&self) -> AppendOutcome {
        let last = self.replica().next_offset().plus(-1);
        let receipt = self.replica().receipt_of(last, last);
        AppendOutcome::Duplicate(AppendedBatch { receipt, log_append_time: None, is_transactional: true })
    }

    fn check_marker(&self, marker: &TransactionMarker) -> Result<(), AppendRefusal> {
        if !self.is_leader() {
            return Err(AppendRefusal::NotLeader);
        }
        if marker.producer_id < 0 || marker.producer_epoch < 0 {
            return Err(AppendRefusal::InvalidRecord("a marker needs the id and the epoch of a producer"));
        }
        let producers = self.producers();
        if let Some(current) = producers.epoch_of(marker.producer_id).filter(|epoch| marker.producer_epoch < *epoch) {
            return Err(AppendRefusal::ProducerFenced { current });
        }
        let current = producers.coordinator_epoch_of(marker.producer_id);
        match marker.coordinator_epoch {
            epoch if (0..current).contains(&epoch) => Err(AppendRefusal::CoordinatorFenced { current }),
            _ => Ok(()),
        }
    }

    pub(crate) fn enqueue_marker(
        &self,
        marker: &TransactionMarker,
        now_ms: i64,
    ) -> Result<AppendedBatch, AppendRefusal> {
        let replica = self.replica();
        let offset = replica.next_offset();
        let builder = BatchBuilder::new().at(offset, replica.term());
        let log_append_time = (self.config().message_timestamp_type == TimestampType::LogAppendTime).then_some(now_ms);
        let builder = if log_append_time.is_some() { builder.log_append_time(now_ms) } else { builder };
        let record = MarkerRecord { outcome: marker.outcome, coordinator_epoch: marker.coordinator_epoch };
        let bytes = record.build(builder, marker.producer_id, marker.producer_epoch, now_ms);
        let header = BatchHeader::parse(&bytes).expect("the batch was just built");
        let receipt = replica.propose(offset, offset, LogEntry::Batch { header, bytes }).map_err(refusal)?;
        self.producers_mut().replay_marker(&header, record, replica.committed_end(), now_ms);
        self.producers_changed();
        self.count_append(&header);
        Ok(AppendedBatch { receipt, log_append_time, is_transactional: true })
    }
}
