//! Asks the transaction coordinator before a batch opens a transaction in its partition (KIP-890).
//!
//! The partition issues a guard first, which any later marker of the producer invalidates. A batch
//! that is appended with a valid guard therefore belongs to the transaction that the coordinator
//! has confirmed, and the marker of that transaction is still to come.
//!
//! A partition does not know the transactional id of an open transaction. Later batches therefore
//! need the connection's proof that their producer id belongs to the id in the request.
//!
//! All of this happens within the request's turn, so later batches of the connection cannot
//! overtake the first one.

use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_coordinator::transaction::{
    AddMode, AddPartitionsToTxn, ProducerIdAndEpoch, TransactionError, TransactionPartitions, TransactionVersion,
    VERIFICATIONS_MAX,
};
use ailurus_model::TopicIdPartition;
use ailurus_partition::{Partition, TransactionConfirmed, VerificationGuard};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::produce::ProduceResponse;

use super::response::{AppendFailure, RequestPosition, fill};
use super::verify::ProduceItem;
use crate::errors;
use crate::request::RequestContext;
use crate::routing::partitions::ask_leaders;

/// The first version whose clients know TRANSACTION_ABORTABLE.
const ABORTABLE_VERSION_MIN: i16 = 11;
/// The first version that adds its partitions to the transaction.
const ADDS_VERSION_MIN: i16 = 12;

/// Obtains the permissions that the transactional batches among `items` need. Enters the refused
/// batches in `response`, and returns the others.
pub(crate) async fn add_partitions(
    request: &RequestContext,
    id: Option<&str>,
    mut items: Vec<ProduceItem>,
    response: &mut ProduceResponse,
) -> Vec<ProduceItem> {
    let mut producers = items.iter().filter_map(producer_of);
    let Some(producer) = producers.next() else { return items };
    let refused = match id {
        None => {
            AppendFailure::because(ErrorCode::TransactionalIdAuthorizationFailed, "the request has no transactional id")
        }
        Some(_) if producers.any(|other| other != producer) => AppendFailure::because(
            ErrorCode::InvalidProducerIdMapping,
            "the batches have different producer ids or epochs",
        ),
        Some(id) => {
            for _ in 0..VERIFICATIONS_MAX {
                let unverified = unverified(request.cluster(), producer, &items).await;
                if unverified.is_empty() {
                    break;
                }
                verify(request, id, producer, &unverified, &mut items, response).await;
            }
            if items.iter().any(|item| producer_of(item).is_some())
                && let Err(error) = request.check_transactional_producer(id, producer).await
            {
                let refused = items.extract_if(.., |item| producer_of(item).is_some()).collect();
                refuse(request, error, refused, response).await;
            }
            return items;
        }
    };
    let transactional = items.extract_if(.., |item| producer_of(item).is_some());
    fill(response, transactional.map(|item| (item.place, Err(refused.clone()))));
    items
}

fn producer_of(item: &ProduceItem) -> Option<ProducerIdAndEpoch> {
    let header = &item.batch.header;
    header.is_transactional().then_some(ProducerIdAndEpoch { id: header.producer_id, epoch: header.producer_epoch })
}

/// Returns the indexes in `items` of the batches that would be refused for lack of a permission,
/// each with a new guard. Partitions that this broker does not lead refuse their batches later.
async fn unverified(
    cluster: &ClusterShard,
    producer: ProducerIdAndEpoch,
    items: &[ProduceItem],
) -> Vec<(usize, VerificationGuard)> {
    let transactional = items.iter().enumerate().filter(|(_, item)| producer_of(item).is_some());
    let (places, wanted): (Vec<_>, _) =
        transactional.map(|(place, item)| (place, Ok((item.target, item.confirmed.as_deref().copied())))).unzip();
    let guard = move |partition: Rc<Partition>, confirmed: Option<TransactionConfirmed>| {
        let is_confirmed = confirmed.is_some_and(|confirmed| partition.is_valid(producer.id, confirmed.guard));
        std::future::ready(Ok(partition.transaction_guard(producer.id, producer.epoch).filter(|_| !is_confirmed)))
    };
    let guards = ask_leaders(cluster, wanted, None, guard).await;
    places.into_iter().zip(guards).filter_map(|(place, guard)| Some((place, guard.ok()??))).collect()
}

/// Asks the coordinator about the `unverified` batches. They get their permissions, or are moved
/// from `items` to `response`.
async fn verify(
    request: &RequestContext,
    id: &str,
    producer: ProducerIdAndEpoch,
    unverified: &[(usize, VerificationGuard)],
    items: &mut Vec<ProduceItem>,
    response: &mut ProduceResponse,
) {
    let how =
        if request.version() >= ADDS_VERSION_MIN { AddMode::Add(TransactionVersion::Two) } else { AddMode::Verify };
    let partitions = named(request.cluster(), unverified.iter().map(|(place, _)| items[*place].target));
    let question = AddPartitionsToTxn { id: id.to_owned(), producer, how, partitions };
    let answer = request.transactions().add_partitions(question).await;
    request.note_verification(id, producer.id, answer.map(drop));
    match answer {
        Ok(opened_at) => {
            for (place, guard) in unverified {
                items[*place].confirmed = Some(Box::new(TransactionConfirmed { guard: *guard, opened_at }));
            }
        }
        Err(error) => {
            let places: BTreeSet<RequestPosition> = unverified.iter().map(|(index, _)| items[*index].place).collect();
            let refused = items.extract_if(.., |item| places.contains(&item.place)).collect();
            refuse(request, error, refused, response).await;
        }
    }
}

/// Enters batches that the coordinator has not confirmed in `response`.
async fn refuse(
    request: &RequestContext,
    error: TransactionError,
    items: Vec<ProduceItem>,
    response: &mut ProduceResponse,
) {
    request.note_transaction_refusal(error);
    let (code, message) = errors::of_add_partitions(error, request.version() >= ABORTABLE_VERSION_MIN);
    let places: Vec<RequestPosition> = items.iter().map(|item| item.place).collect();
    let noted = match code {
        ErrorCode::NotEnoughReplicas => note_refused(request.cluster(), items).await,
        _ => vec![Ok(()); places.len()],
    };
    // After the coordinator's error, a client would try again at a broker that is not the leader.
    let failure = |noted| match noted {
        Err(ErrorCode::NotLeaderOrFollower) => Err(AppendFailure::of(ErrorCode::NotLeaderOrFollower)),
        _ => Err(AppendFailure::because(code, message)),
    };
    fill(response, places.into_iter().zip(noted.into_iter().map(failure)));
}

/// Tells the partitions that these batches will be sent again, so that no later one overtakes them.
/// Returns an error for each partition that this broker does not lead.
async fn note_refused(cluster: &ClusterShard, items: Vec<ProduceItem>) -> Vec<Result<(), ErrorCode>> {
    let wanted = items.into_iter().map(|item| Ok((item.target, item.batch))).collect();
    let note = |partition: Rc<Partition>, batch| {
        partition.refused(&batch, rt::unix_ms());
        std::future::ready(Ok(()))
    };
    ask_leaders(cluster, wanted, None, note).await
}

/// Returns the partitions by the names of their topics. A topic that was deleted meanwhile is left
/// out; it gets no markers, and needs none.
fn named(cluster: &ClusterShard, ids: impl Iterator<Item = TopicIdPartition>) -> TransactionPartitions {
    let (state, mut partitions) = (cluster.state(), TransactionPartitions::new());
    for id in ids {
        if let Some(topic) = state.topic_by_id(id.topic) {
            partitions.entry(topic.name.to_string()).or_default().insert(id.partition.0);
        }
    }
    partitions
}
