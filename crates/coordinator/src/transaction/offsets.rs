//! Commits offsets as part of a transaction, on the shard that coordinates their group.

use std::collections::BTreeSet;

use ailurus_cluster::OFFSETS_TOPIC;
use ailurus_model::Revision;
use ailurus_partition::TransactionConfirmed;
use ailurus_rt::{self as rt, Instant};
use ailurus_stm::{Refuse, StmWriter};

use super::request::{AddMode, AddPartitionsToTxn, TransactionError, VERIFICATIONS_MAX};
use super::service::TransactionService;
use super::state::{ProducerIdAndEpoch, TransactionPartitions};
use crate::error::CoordinatorError;
use crate::group::driver::GroupRuntime;
use crate::group::request::{CommitRequest, PartitionErrors};
use crate::late_requests::RequestArrival;

/// A TxnOffsetCommit request.
pub struct TransactionalCommit {
    /// The transactional id.
    pub id: String,
    /// The producer.
    pub producer: ProducerIdAndEpoch,
    /// Whether the group's partition is added to the transaction or verified.
    pub how: AddMode,
    /// The offsets, and the member that has consumed them.
    pub offsets: CommitRequest,
}

/// Stores the offsets as pending. The request was checked against the cluster's state at
/// `checked_at`, and its connection was accepted at `connected_at`.
pub(super) async fn commit(
    service: &TransactionService,
    request: TransactionalCommit,
    checked_at: Revision,
    connected_at: Instant,
) -> Result<PartitionErrors, TransactionError> {
    let TransactionalCommit { id, producer, how, mut offsets } = request;
    let groups = &service.groups;
    let number = groups.partition_of(&offsets.group_id).ok_or(CoordinatorError::CoordinatorNotAvailable)?.partition;
    let runtime = groups.runtime(number).ok_or(CoordinatorError::NotCoordinator)?;
    groups.until_commit(checked_at).await?;
    runtime.check_serving()?;
    let may_precede_load = runtime.sink.connections.borrow().may_precede_load(producer.id, connected_at);
    let is_doubtful = how == AddMode::Verify && may_precede_load && service.has_reloaded_groups(number).await;
    let partitions = TransactionPartitions::from([(OFFSETS_TOPIC.to_owned(), BTreeSet::from([number.0]))]);
    let confirmed = verify(service, &runtime, AddPartitionsToTxn { id, producer, how, partitions }).await?;
    let arrival = RequestArrival { connected_at, arrived_at: rt::now() };
    if how == AddMode::Verify && !runtime.sink.connections.borrow_mut().follow(producer.id, arrival) {
        return Err(TransactionError::OldConnection);
    }
    if is_doubtful {
        // Another broker may have taken later commits. Only a client that still waits asks again.
        return Err(CoordinatorError::CoordinatorLoadInProgress.into());
    }
    if !runtime.look(|stm| stm.has_space_for_pending(&offsets))? {
        return Err(TransactionError::NoMemory);
    }
    groups.forget_missing_topics(&mut offsets);
    let writer = StmWriter::Transaction { producer_id: producer.id, producer_epoch: producer.epoch, confirmed };
    let mut answer = runtime.step(|stm, now, effects| {
        let mut answer = stm.commit(now, CommitRequest { transactional: true, ..offsets }, effects);
        let records = std::mem::take(&mut effects.records);
        let appended = runtime.log().append_as(writer, &records, now.unix_ms);
        appended.refused.into_iter().for_each(|error| answer.refuse(CoordinatorError::from(error)));
        records.into_iter().take(appended.count).for_each(|record| stm.replay_pending(producer.id, record));
        answer
    })?;
    runtime.until_acked(&mut answer).await;
    Ok(answer)
}

/// Returns the permission to open the transaction in the group's partition, or `None` if it is open
/// there. The result holds until the next await.
async fn verify(
    service: &TransactionService,
    runtime: &GroupRuntime,
    request: AddPartitionsToTxn,
) -> Result<Option<TransactionConfirmed>, TransactionError> {
    let (partition, ProducerIdAndEpoch { id, epoch }) = (runtime.log().partition(), request.producer);
    for _ in 0..VERIFICATIONS_MAX {
        let Some(guard) = partition.transaction_guard(id, epoch) else { return Ok(None) };
        let opened_at = service.add_partitions_anywhere(request.clone()).await?;
        if partition.is_valid(id, guard) {
            return Ok(Some(TransactionConfirmed { guard, opened_at }));
        }
    }
    Err(TransactionError::Ending)
}
