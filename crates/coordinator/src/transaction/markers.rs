//! Appends a marker at the leader of a partition.

use std::rc::Rc;

use ailurus_cluster::OFFSETS_TOPIC;
use ailurus_model::TopicIdPartition;
use ailurus_partition::{AppendOutcome, AppendRefusal, Partition, TransactionMarker};
use ailurus_replica::{AckOutcome, Receipt};
use ailurus_rt as rt;

use super::messages::{MarkerError, MarkerRequest};
use crate::group::coordinator::GroupCoordinator;
use crate::group::driver::GroupRuntime;

/// Appends a marker to a partition of this shard, and waits until it is committed.
pub(super) async fn write(
    groups: &GroupCoordinator,
    id: TopicIdPartition,
    request: MarkerRequest,
) -> Result<(), MarkerError> {
    let cluster = groups.cluster();
    cluster.until_space().await;
    let in_term = |partition: &Rc<Partition>| request.fence.is_none_or(|(_, term)| term == partition.leader_epoch());
    let partition = cluster.partition(id).filter(in_term).ok_or(MarkerError::NotLeader)?;
    let has_groups = cluster.state().topic(OFFSETS_TOPIC).is_some_and(|topic| topic.id == id.topic);
    let outcome = match has_groups {
        true => append_to_groups(&*groups.runtime(id.partition).ok_or(MarkerError::NotLeader)?, &request.marker())?,
        false => partition.append_marker(&request.marker(), rt::unix_ms()),
    };
    match partition.until_committed(receipt(outcome)?).await {
        AckOutcome::Acked => Ok(()),
        AckOutcome::Truncated | AckOutcome::Unknown => Err(MarkerError::NotLeader),
    }
}

/// Appends a marker to a partition of `__consumer_offsets`, and applies it to the pending offsets
/// in the same step.
fn append_to_groups(runtime: &GroupRuntime, marker: &TransactionMarker) -> Result<AppendOutcome, MarkerError> {
    let appended = runtime.step(|stm, now, _| {
        let outcome = runtime.log().append_marker(marker, now.unix_ms);
        if matches!(outcome, AppendOutcome::Appended(_)) {
            stm.end_transaction(marker.producer_id, marker.outcome);
        }
        outcome
    });
    appended.map_err(|_| MarkerError::Unavailable)
}

fn receipt(outcome: AppendOutcome) -> Result<Receipt, MarkerError> {
    match outcome {
        AppendOutcome::Appended(appended) | AppendOutcome::Duplicate(appended) => Ok(appended.receipt),
        AppendOutcome::Refused(AppendRefusal::NotLeader) => Err(MarkerError::NotLeader),
        AppendOutcome::Refused(AppendRefusal::ProducerFenced { .. }) => Err(MarkerError::ProducerFenced),
        AppendOutcome::Refused(AppendRefusal::CoordinatorFenced { .. }) => Err(MarkerError::CoordinatorFenced),
        AppendOutcome::Refused(_) => Err(MarkerError::Unavailable),
    }
}
