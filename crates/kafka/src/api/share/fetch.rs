//! Handles ShareFetch: applies the acknowledgements, and acquires records meanwhile.
//!
//! The limits of a fetch hold for all of its partitions together. So the owners acquire one after
//! the other, each with the demand that the earlier ones have left. If there are no records, all
//! owners wait at the same time, and the first that has some begins the next round.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_coordinator::share::{AcquireMode, Acquired, Delivery, FetchDemand};
use ailurus_model::{ShardId, TopicId, TopicIdPartition};
use ailurus_rt::{self as rt, Instant};
use ailurus_wire::share_fetch::{
    AcquiredRecords, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareFetchRequest, ShareFetchResponse,
    ShareFetchableTopicResponse,
};
use ailurus_wire::{ErrorCode, Records};

use super::acknowledge::{Acknowledgements, Outcomes, failures};
use super::leaders::{Hints, Owners, check_count, partitions_max};
use super::owner::{OwnerShareFetch, acquire_here, wait_here};
use super::partition_id;
use super::session::{ShareSessionHandle, key_of};
use super::table::{CLOSE, OPEN, SessionPartition, Update};
use crate::api::fetch::calls::{OwnerCall, first_ends_the_others};
use crate::api::fetch::owner::KEPT_PER_PARTITION;
use crate::api::fetch::waits::WaitingFetch;
use crate::api::fetch::{WAIT_WITHOUT_MEMORY, has_relocated};
use crate::errors::{self, Explained};
use crate::request::RequestContext;
use crate::routing::brokers::Node;
use crate::shard::KafkaShard;
use crate::slow::stage::Stage;

/// Longest wait of a fetch. The connection is not read meanwhile, so this is also the longest time
/// for which a client that is gone keeps its session.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// The records or the error of each partition that the response mentions.
type Deliveries = BTreeMap<TopicIdPartition, Result<Delivery, Explained>>;

/// The limits of a fetch.
#[derive(Clone, Copy)]
struct ShareFetchLimits {
    mode: AcquireMode,
    /// 0 if the request only acknowledges.
    records_max: i64,
    range_length: i64,
    bytes_min: u64,
    bytes_max: usize,
    deadline: Instant,
}

impl ShareFetchLimits {
    fn of(request: &RequestContext, body: &ShareFetchRequest) -> Result<Self, Explained> {
        let invalid = |reason: &str| Err((ErrorCode::InvalidRequest, reason.to_owned()));
        if body.is_renew_ack && [body.max_wait_ms, body.min_bytes, body.max_bytes, body.max_records] != [0; 4] {
            return invalid("with IsRenewAck, the wait and the limits of bytes and records must be 0");
        }
        let mode = match body.share_acquire_mode {
            0 => AcquireMode::BatchOptimized,
            1 => AcquireMode::RecordLimit,
            _ => return invalid("the acquire mode is unknown"),
        };
        let bytes_max = body.max_bytes.clamp(0, request.shard().settings().fetch_max_bytes);
        Ok(ShareFetchLimits {
            mode,
            records_max: if bytes_max > 0 { body.max_records.max(0).into() } else { 0 },
            range_length: body.batch_size.into(),
            bytes_min: body.min_bytes.min(bytes_max).max(1) as u64,
            bytes_max: bytes_max as usize,
            deadline: request.deadline(body.max_wait_ms).min(request.received() + WAIT_MAX),
        })
    }
}

pub(crate) async fn share_fetch(request: &mut RequestContext, body: ShareFetchRequest) -> ShareFetchResponse {
    fetch(request, body).await.unwrap_or_else(|(error_code, message)| ShareFetchResponse {
        error_code,
        error_message: Some(message.into()),
        ..Default::default()
    })
}

async fn fetch(request: &mut RequestContext, body: ShareFetchRequest) -> Result<ShareFetchResponse, Explained> {
    let (key, epoch) = (key_of(request, body.group_id.as_ref(), body.member_id.as_ref())?, body.share_session_epoch);
    let mut limits = ShareFetchLimits::of(request, &body)?;
    let session_end = request.client().session_end();
    limits.deadline = session_end.map_or(limits.deadline, |end| end.min(limits.deadline));
    check_count(request.cluster(), body.topics.iter().map(|topic| topic.partitions.len()).sum())?;
    let (update, acknowledgements) = parse(body, partitions_max(request.cluster()));
    if epoch == OPEN && !acknowledgements.is_empty() {
        return Err((ErrorCode::InvalidRequest, "the request that opens a share session cannot acknowledge".into()));
    }
    let (session, wanted) = match ShareSessionHandle::enter(request, key, epoch, Some(update)).await {
        Err(refusal) if refusal.0 == ErrorCode::ShareSessionLimitReached => {
            request
                .log_refusal("there are group.share.max.share.sessions sessions, or groups have used up their memory");
            request.let_go_of_frame();
            // Clients ask again at once.
            request.trace().enter_wait(rt::now(), limits.deadline);
            rt::sleep(limits.deadline - rt::now()).await;
            return Err(refusal);
        }
        entered => entered?,
    };
    let shard = request.shard().clone();
    let bytes = (wanted.len() + acknowledgements.partitions_count()) as u64 * KEPT_PER_PARTITION;
    let outcomes = acknowledgements.send(request, &session);
    let kept = shard.admission().for_waits().try_acquire(bytes);
    if kept.is_none() {
        limits.deadline = limits.deadline.min(rt::now() + WAIT_WITHOUT_MEMORY);
    }
    request.keep_of_frame(bytes, kept);
    // A client that does not read its responses gets no memory for further ones.
    request.until_next().await;
    match request.fetch_allowance().filter(|_| session_end.is_none_or(|end| rt::now() < end)) {
        Some(bytes) => {
            limits.bytes_max = limits.bytes_max.min(bytes);
            limits.bytes_min = limits.bytes_min.min(bytes as u64);
        }
        // A fetch that is throttled, or whose SASL session has expired, only acknowledges.
        None => limits.records_max = 0,
    }
    request.trace().enter_wait(shard.slow_log().now(), limits.deadline);
    let mut deliveries = poll(request, &session, wanted, limits).await;
    request.trace().enter(Stage::Coordinator);
    let outcomes = outcomes.await;
    // After this error, the locks of the records that were acquired meanwhile are gone.
    for (id, _) in failures(&outcomes).filter(|(_, code)| *code == ErrorCode::CoordinatorNotAvailable) {
        deliveries.remove(&id);
    }
    if epoch == CLOSE {
        session.close().await;
    }
    let errors = deliveries.iter().filter_map(|(id, delivery)| Some((*id, delivery.as_ref().err()?.0)));
    let hints = Hints::find(request, errors.chain(failures(&outcomes))).await;
    let lock_ms = shard.cluster().group_config(session.group_id()).share_record_lock_duration_ms;
    Ok(ShareFetchResponse { acquisition_lock_timeout_ms: lock_ms, ..response(deliveries, outcomes, hints) })
}

fn parse(body: ShareFetchRequest, partitions_max: usize) -> (Update, Acknowledgements) {
    let mut update = Update { partitions_max, added: Vec::new(), forgotten: Vec::new() };
    let mut acknowledgements = Acknowledgements::new(body.is_renew_ack);
    for topic in &body.topics {
        for partition in &topic.partitions {
            let id = partition_id(topic.topic_id, partition.partition_index);
            update.added.push(id);
            for batch in &partition.acknowledgement_batches {
                acknowledgements.push(id, batch.first_offset, batch.last_offset, &batch.acknowledge_types);
            }
        }
    }
    for topic in &body.forgotten_topics_data {
        update.forgotten.extend(topic.partitions.iter().map(|partition| partition_id(topic.topic_id, *partition)));
    }
    (update, acknowledgements)
}

/// Acquires records, and waits for some if there are none. Partitions that the request has added to
/// the session are always in the result.
async fn poll(
    request: &mut RequestContext,
    session: &ShareSessionHandle,
    mut wanted: Vec<SessionPartition>,
    limits: ShareFetchLimits,
) -> Deliveries {
    let shard = request.shard().clone();
    let added: Vec<_> = wanted.iter().filter(|wanted| wanted.is_new).map(|wanted| wanted.id).collect();
    let may_wait = limits.records_max > 0 && !wanted.is_empty();
    let mut waits = may_wait && limits.bytes_min > 1;
    let mut deliveries = loop {
        let relocations = shard.cluster().relocations();
        shard.cluster().until_relocated(|paused| wanted.iter().any(|wanted| wanted.id == paused)).await;
        let (mut owners, mut deliveries) = by_owner(request, &wanted);
        if waits && deliveries.is_empty() {
            wait_at_owners(&shard, session, &owners, limits).await;
            if !session.is_current().await {
                break deliveries;
            }
            // The client may have lost a right while it waited.
            if request.has_authorizer() {
                (owners, deliveries) = by_owner(request, &wanted);
            }
        }
        deliveries.extend(acquire_at_owners(request, session, owners, limits).await);
        wanted.iter_mut().for_each(|wanted| wanted.is_new = false);
        let is_refused = |delivery: &Result<_, Explained>| matches!(delivery, Err((ErrorCode::NotLeaderOrFollower, _)));
        let refused: Vec<_> = deliveries.iter().filter(|(_, it)| is_refused(it)).map(|(id, _)| *id).collect();
        if !refused.is_empty() && has_relocated(shard.cluster(), &refused, relocations).await {
            deliveries.retain(|_, delivery| !is_refused(delivery));
        }
        if !deliveries.is_empty() || !may_wait || rt::now() >= limits.deadline {
            break deliveries;
        }
        waits = true;
        rt::yield_if_needed().await;
    };
    // Clients ask again at once after these errors, and no new metadata repairs them.
    if deliveries.values().all(|delivery| matches!(delivery, Err((ErrorCode::UnknownServerError, _))))
        && !deliveries.is_empty()
    {
        rt::sleep(limits.deadline - rt::now()).await;
    }
    if deliveries.values().any(Result::is_ok) && session.release_if_ended().await {
        deliveries.retain(|_, delivery| delivery.is_err());
    }
    for id in added {
        deliveries.entry(id).or_insert_with(|| Ok(Delivery::default()));
    }
    deliveries
}

/// Divides the partitions among their owners, in the order of each owner's first partition. Returns
/// the errors of those that are denied or have no owner.
fn by_owner(
    request: &RequestContext,
    wanted: &[SessionPartition],
) -> (Vec<(ShardId, Vec<SessionPartition>)>, Deliveries) {
    let (mut owners, mut errors) = (Owners::new(request), Deliveries::new());
    let owned = wanted.iter().enumerate().filter_map(|(place, wanted)| {
        let owner = owners.of(wanted.id).map_err(|error| errors.insert(wanted.id, Err(error)));
        Some((owner.ok()?, place, *wanted))
    });
    let mut owners: Vec<_> = rt::by_owner(owned).into_iter().collect();
    owners.sort_by_key(|(_, owned)| owned.places[0]);
    (owners.into_iter().map(|(owner, owned)| (owner, owned.items)).collect(), errors)
}

/// Waits until an owner has its share of the wanted bytes.
async fn wait_at_owners(
    shard: &Rc<KafkaShard>,
    session: &ShareSessionHandle,
    owners: &[(ShardId, Vec<SessionPartition>)],
    limits: ShareFetchLimits,
) {
    let goal = (limits.bytes_min.div_ceil(owners.len() as u64), limits.deadline);
    let call = |(owner, partitions): &(ShardId, Vec<SessionPartition>)| {
        let (group_id, holder, partitions) = (session.group_id().clone(), session.holder(), partitions.clone());
        let wait = async move |owner: Rc<KafkaShard>, waiting: Rc<WaitingFetch>| {
            wait_here(&owner, &group_id, holder, &partitions, goal, &waiting).await;
        };
        OwnerCall::start(shard, *owner, wait)
    };
    first_ends_the_others(owners.iter().map(call).collect()).await;
}

/// Returns the partitions with records or with an error.
async fn acquire_at_owners(
    request: &mut RequestContext,
    session: &ShareSessionHandle,
    owners: Vec<(ShardId, Vec<SessionPartition>)>,
    limits: ShareFetchLimits,
) -> Deliveries {
    let ShareFetchLimits { mode, records_max: records, range_length, .. } = limits;
    let mut demand = FetchDemand { holder: session.holder(), mode, records, range_length };
    let (mut deliveries, mut bytes) = (Deliveries::new(), 0);
    for (owner, partitions) in owners {
        // An owner must hear of new partitions even if the fetch wants no more records.
        if demand.records <= 0 && !partitions.iter().any(|wanted| wanted.is_new) {
            continue;
        }
        let (group_id, bytes_max) = (session.group_id().clone(), limits.bytes_max.saturating_sub(bytes));
        let fetch = OwnerShareFetch { group_id, partitions, demand, bytes_max, at_least_one: bytes == 0 };
        let acquire =
            async move |owner: Rc<KafkaShard>, waiting: Rc<WaitingFetch>| acquire_here(&owner, fetch, &waiting).await;
        let got = OwnerCall::start(request.shard(), owner, acquire).answer().await;
        (demand, bytes) = (got.demand, bytes + got.bytes);
        request.hold(got.held.into_iter().collect());
        deliveries
            .extend(got.partitions.into_iter().map(|(id, delivery)| (id, delivery.map_err(errors::of_share_fetch))));
    }
    deliveries
}

fn response(mut deliveries: Deliveries, mut outcomes: Outcomes, hints: Hints) -> ShareFetchResponse {
    for id in outcomes.keys() {
        deliveries.entry(*id).or_insert_with(|| Ok(Delivery::default()));
    }
    let mut topics: BTreeMap<TopicId, Vec<PartitionData>> = BTreeMap::new();
    for (id, delivery) in deliveries {
        let (acknowledge_error_code, acknowledge_error_message) =
            errors::fields(outcomes.remove(&id).and_then(Result::err));
        let (error_code, error_message) = errors::fields(delivery.as_ref().err().cloned());
        let (delivery, (leader_id, leader_epoch)) = (delivery.unwrap_or_default(), hints.leader(id));
        topics.entry(id.topic).or_default().push(PartitionData {
            partition_index: id.partition.0,
            error_code,
            error_message,
            acknowledge_error_code,
            acknowledge_error_message,
            current_leader: LeaderIdAndEpoch { leader_id, leader_epoch },
            records: Some(Records::from(delivery.batches)),
            acquired_records: delivery.acquired.into_iter().map(acquired_records).collect(),
        });
    }
    let topic = |(topic_id, partitions)| ShareFetchableTopicResponse { topic_id, partitions };
    let endpoint = |node: Node| NodeEndpoint { node_id: node.id, host: node.host, port: node.port, rack: node.rack };
    ShareFetchResponse {
        responses: topics.into_iter().map(topic).collect(),
        node_endpoints: hints.nodes.into_iter().map(endpoint).collect(),
        ..Default::default()
    }
}

fn acquired_records(Acquired { offsets, deliveries }: Acquired) -> AcquiredRecords {
    AcquiredRecords { first_offset: offsets.start.0, last_offset: offsets.end.0 - 1, delivery_count: deliveries.into() }
}
