//! Appends the batches of a produce request at the shard that owns their partitions, and waits for
//! the acknowledgement.

use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_cluster::ClusterShard;
use ailurus_model::Acks;
use ailurus_partition::append::AppendAuthor;
use ailurus_partition::{AckPolicy, AppendOutcome, AppendedBatch, BacklogSlot, Partition};
use ailurus_record::{Limits, RecordStream, VerifiedBatch};
use ailurus_rt::{self as rt, Foreign, Instant, Permit};
use ailurus_service::ForProducer;
use ailurus_wire::ErrorCode;

use super::response::{AppendFailure, ItemResult, OwnerAppendResult};
use super::times::AppendTimes;
use super::verify::ProduceItem;
use crate::errors;

/// The result of each batch of a call, and the times of the call.
pub(super) type OwnerAppends = (Vec<ItemResult>, AppendTimes);

/// Runs `work`. Returns `None` if `deadline` passes before `work` ends.
pub(crate) async fn before<F: Future>(deadline: Option<Instant>, work: F) -> Option<F::Output> {
    match deadline {
        Some(deadline) => rt::timeout_at(deadline, work).await.ok(),
        None => Some(work.await),
    }
}

pub(crate) fn late() -> AppendFailure {
    AppendFailure::of(ErrorCode::RequestTimedOut)
}

/// Runs at the owner: appends all batches in one step, then waits for their acknowledgements. If
/// the shard cannot take more records before the deadline, none of the batches is appended. Batches
/// whose followers are far behind are appended later, in order.
pub(super) async fn append_all(
    owner: Rc<ClusterShard>,
    batches: Vec<ProduceItem>,
    policy: AckPolicy,
    permit: Option<Arc<Foreign<Permit>>>,
    is_measured: bool,
) -> OwnerAppends {
    let mut times = AppendTimes::begin(is_measured);
    let space = times.draining(pin!(before(policy.deadline, owner.until_space()))).await;
    let acks = policy.acks;
    let now = rt::unix_ms();
    if space.is_none() {
        let refuse = |ProduceItem { target, batch, .. }: &ProduceItem| {
            if let Some(partition) = owner.partition(*target) {
                partition.refused(batch, now);
            }
            Err(late())
        };
        return (batches.iter().map(refuse).collect(), times.end());
    }
    let mut appended = Vec::with_capacity(batches.len());
    let (mut at_fault, mut delayed) = (Vec::new(), Vec::new());
    for (place, item) in batches.into_iter().enumerate() {
        let partition = owner.partition(item.target);
        if let Some(slot) = partition.as_ref().and_then(|partition| partition.enter_backlog()) {
            appended.push(Err(late()));
            delayed.push((place, item, slot));
            continue;
        }
        appended.push(append(&owner, partition, &item, acks, now));
        // Batches are dropped here, because the tail has its own copy. Those with faulty records
        // are kept, so that the response can name all of these records.
        if let Err(AppendFailure { records, .. }) = &appended[place]
            && !records.is_empty()
            // The permit of a recompressed batch must not wait for more memory of its budget.
            && !item.has_own_codec
        {
            at_fault.push((place, item.batch));
        }
    }
    for (place, item, slot) in delayed {
        appended[place] = Box::pin(append_when_due(&owner, &item, slot, policy)).await;
        times.due = times.now();
    }
    for (place, batch) in at_fault {
        let lacking = without_key(&batch).await;
        if let Err(failure) = &mut appended[place] {
            failure.records = lacking;
        }
    }
    drop(permit);
    let mut results = Vec::with_capacity(appended.len());
    for appended in appended {
        results.push(match appended {
            Ok((partition, appended)) if is_measured && acks == Acks::All && partition.replica().voters_count() > 1 => {
                let (replica, index) = (partition.replica(), appended.receipt.index());
                let needs_flush = appended.is_transactional || !replica.log().caches();
                let acked = pin!(until_acked(&owner, &partition, appended, acks));
                replica.observe_ack(index, needs_flush, acked, &mut times.followers).await
            }
            Ok((partition, appended)) => until_acked(&owner, &partition, appended, acks).await,
            Err(failure) => Err(failure),
        });
    }
    (results, times.end())
}

async fn append_when_due(
    owner: &ClusterShard,
    item: &ProduceItem,
    slot: BacklogSlot,
    policy: AckPolicy,
) -> Result<(Rc<Partition>, AppendedBatch), AppendFailure> {
    let due = async {
        slot.until_due().await;
        owner.until_space().await;
        // The partition may have become stalled again meanwhile.
        slot.until_due().await;
    };
    let is_due = before(policy.deadline, due).await.is_some();
    match owner.partition(item.target) {
        Some(partition) if !is_due => {
            partition.refused(&item.batch, rt::unix_ms());
            Err(late())
        }
        partition => append(owner, partition, item, policy.acks, rt::unix_ms()),
    }
}

fn append(
    owner: &ClusterShard,
    partition: Option<Rc<Partition>>,
    ProduceItem { batch, confirmed, .. }: &ProduceItem,
    acks: Acks,
    now: i64,
) -> Result<(Rc<Partition>, AppendedBatch), AppendFailure> {
    let partition = partition.filter(|partition| partition.is_leader());
    let partition = partition.ok_or_else(|| AppendFailure::of(ErrorCode::NotLeaderOrFollower))?;
    if partition.lacks_replicas(acks, || in_sync_min(owner, &partition)) {
        partition.refused(batch, now);
        return Err(AppendFailure::of(ErrorCode::NotEnoughReplicas));
    }
    let outcome = match confirmed {
        Some(confirmed) => partition.append_confirmed(batch, AppendAuthor::Client, now, **confirmed),
        None => partition.append(batch, AppendAuthor::Client, now),
    };
    match outcome {
        AppendOutcome::Appended(appended) | AppendOutcome::Duplicate(appended) => Ok((partition, appended)),
        AppendOutcome::Refused(refusal) => Err(refusal.into()),
    }
}

/// Returns `min.insync.replicas`, or the number of replicas if that is smaller.
fn in_sync_min(owner: &ClusterShard, partition: &Partition) -> usize {
    owner.state().in_sync_min(partition.id(), partition.config().min_insync_replicas)
}

async fn until_acked(owner: &ClusterShard, partition: &Partition, appended: AppendedBatch, acks: Acks) -> ItemResult {
    let outcome = match appended.is_transactional {
        // If `write.caching` could lose the batch, its transaction would be committed without it.
        true => Box::pin(partition.until_committed(appended.receipt)).await,
        false => partition.until_acked(appended.receipt, acks).await,
    };
    errors::of_ack(outcome).map_err(AppendFailure::of)?;
    if partition.needs_more_than_majority(acks) {
        let copied = Box::pin(partition.until_enough_copies(appended.receipt, move || in_sync_min(owner, partition)));
        copied.await.map_err(|_| AppendFailure::of(ErrorCode::NotEnoughReplicasAfterAppend))?;
    }
    Ok(OwnerAppendResult {
        base_offset: appended.receipt.base.0,
        log_append_time: appended.log_append_time.unwrap_or(-1),
        log_start: partition.log_start().0,
    })
}

/// Largest number of records without a key that one response names. Without this limit, the list
/// would grow with the decompressed size of a batch, which may be many times its size.
const LACKING_KEYS_MAX: usize = 100;

/// Returns the indexes of all records without a key. Clients do not send the records again that the
/// response names, and may send the others again. If there are more than [`LACKING_KEYS_MAX`],
/// returns none, and the whole batch fails.
async fn without_key(batch: &VerifiedBatch) -> Vec<i32> {
    let mut lacking = Vec::new();
    // The batch was read before with as much memory. If reading fails now, the whole batch fails.
    let Ok(mut records) = RecordStream::open(&batch.bytes, &Limits::PRODUCE, &ForProducer).await else {
        return lacking;
    };
    let mut index = 0;
    while let Ok(Some(record)) = records.next(&mut |_| ()).await {
        if !record.has_key {
            if lacking.len() == LACKING_KEYS_MAX {
                return Vec::new();
            }
            lacking.push(index);
        }
        index += 1;
    }
    lacking
}
