//! Appends dead letters at the leader of a queue's partition.
//!
//! A call may end before its batch is committed. Its repetition then waits for that batch.
//! Otherwise a queue whose commits take longer than a call would get the same batch without end.

use std::cell::RefCell;
use std::collections::VecDeque;

use ailurus_cluster::ClusterShard;
use ailurus_model::{Acks, Term, TopicIdPartition};
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{AppendOutcome, AppendRefusal, Partition};
use ailurus_record::{Limits, VerifiedBatch, verify};
use ailurus_replica::{AckOutcome, Receipt};
use ailurus_rt as rt;

use super::fault::QueueFault;

/// Number of batches that a shard remembers. The repetition of an older one is appended again.
const REMEMBERED_MAX: usize = 1024;

/// The identity of a batch: its round, its number of dead letters, and its log with the term.
type LetterBatchKey = (u64, i32, TopicIdPartition, Term);

/// The writer to the queues that one shard leads.
#[derive(Default)]
pub(crate) struct LetterAppender {
    /// The latest batches, oldest first.
    appended: RefCell<VecDeque<(LetterBatchKey, Receipt)>>,
}

impl LetterAppender {
    /// Appends a batch as a producer with `acks=all` would, but waits for the flushes even with
    /// `write.caching`. The sender has checked the topic's settings.
    pub(crate) async fn commit(
        &self,
        cluster: &ClusterShard,
        queue: TopicIdPartition,
        round: u64,
        batch: Vec<u8>,
    ) -> Result<(), QueueFault> {
        let batch = verify(batch.into(), &Limits::PRODUCE).map_err(|error| {
            tracing::error!(%queue, %error, "a broker has sent an invalid batch of dead letters");
            QueueFault::Uncommitted
        })?;
        cluster.until_space().await;
        let partition = cluster.partition(queue).filter(|it| it.is_leader()).ok_or(QueueFault::Uncommitted)?;
        let in_sync_min = || cluster.state().in_sync_min(queue, partition.config().min_insync_replicas);
        if partition.lacks_replicas(Acks::All, in_sync_min) {
            return Err(QueueFault::TooFewReplicas);
        }
        let receipt = self.append_once(&partition, round, batch)?;
        if !matches!(partition.until_committed(receipt).await, AckOutcome::Acked) {
            return Err(QueueFault::Uncommitted);
        }
        if partition.needs_more_than_majority(Acks::All) {
            partition.until_enough_copies(receipt, in_sync_min).await.map_err(|_| QueueFault::TooFewReplicas)?;
        }
        Ok(())
    }

    fn append_once(&self, partition: &Partition, round: u64, batch: VerifiedBatch) -> Result<Receipt, QueueFault> {
        let key = (round, batch.header.records_count, partition.id(), partition.leader_epoch());
        let mut appended = self.appended.borrow_mut();
        if let Some((_, receipt)) = appended.iter().find(|(known, _)| *known == key) {
            return Ok(*receipt);
        }
        let receipt = match partition.append(&batch, AppendAuthor::Coordinator, rt::unix_ms()) {
            AppendOutcome::Appended(batch) | AppendOutcome::Duplicate(batch) => batch.receipt,
            AppendOutcome::Refused(AppendRefusal::DiskFull) => return Err(QueueFault::DiskFull),
            AppendOutcome::Refused(AppendRefusal::Mirrored) => return Err(QueueFault::Mirrored),
            AppendOutcome::Refused(_) => return Err(QueueFault::Uncommitted),
        };
        if appended.len() == REMEMBERED_MAX {
            appended.pop_front();
        }
        appended.push_back((key, receipt));
        Ok(receipt)
    }
}
