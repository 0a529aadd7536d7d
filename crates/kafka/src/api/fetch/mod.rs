//! Handles Fetch: groups the partitions by the shard that owns them, waits at the owners until
//! there are enough records, reads them there, and builds one response. The record batches are not
//! copied into the response. They are sent with it in one vectored write.
//!
//! A fetch usually needs one call per owner. It needs more calls when it waits at several owners:
//!
//! - With one owner, the owner waits until it has enough.
//! - With several owners, each waits for its share. The first owner that has enough ends the waits
//!   of the others. So no owner is polled, and the response is not late.
//! - The wait at an owner with nothing to report is not ended. The connection's next fetch
//!   continues it (see `lasting`).
//!
//! Records are read only once all owners together have enough, or the wait is over.
//!
//! An incremental fetch visits only the partitions that have changed or have unread records. The
//! owners keep the others in watchlists (see `watchlist` and `watcher`).
//!
//! A fetch that waits has released its frame. It keeps copies of the data that it needs, and memory
//! is granted for them.
//!
//! Rights are checked with each request, for all partitions of its session. They are checked again
//! before the response if the cluster's state has changed while the fetch waited.

pub(crate) mod calls;
mod item;
pub(crate) mod lasting;
mod leader_hint;
pub(crate) mod owner;
mod plan;
pub(crate) mod session;
mod times;
pub(crate) mod waits;
pub(crate) mod watcher;
pub(crate) mod watchlist;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::shard::locality::Locality;
use ailurus_model::{ShardId, TopicIdPartition};
use ailurus_rt::{self as rt, Foreign, Instant, Permit};
use ailurus_wire::fetch::{
    AbortedTransaction, EpochEndOffset, FetchRequest, FetchResponse, FetchableTopicResponse, NodeEndpoint,
    PartitionData,
};
use ailurus_wire::{ErrorCode, Records, Str, TopicId};

use crate::request::RequestContext;
use crate::routing::brokers::{Node, Redirects};
use crate::routing::leader_wait::until_succeeded;
use crate::shard::KafkaShard;
use crate::slow::stage::Stage;
use calls::{OwnerCall, first_ends_the_others};
use item::{FetchItem, OwnedPartitions};
use lasting::FetchPart;
use leader_hint::name_leader;
use owner::{Advice, KEPT_PER_PARTITION, OwnerFetch, OwnerRead, PartitionRead};
use plan::{TopicFinder, is_denial, plan};
use session::{Fetchable, PartitionFetch, PartitionKey, SessionRequest, TopicKey};
use times::ReadTimes;
use waits::WaitingFetch;
use watcher::{SessionWatcher, WatchBasis};
use watchlist::WatchlistUpdate;

/// The value of `isolation_level` for `read_committed`.
pub const READ_COMMITTED: i8 = 1;

/// The replica id with which `kafka-replica-verification` reads leaders and followers. As in Kafka,
/// it needs the rights of a consumer.
const DEBUGGING_CONSUMER_ID: i32 = -2;

/// Maximum wait of a fetch if there is no memory left for waiting fetches. It is long enough that
/// the client does not send requests without pause.
pub(crate) const WAIT_WITHOUT_MEMORY: Duration = Duration::from_millis(100);

/// Maximum time that a request waits for the earlier responses of its connection, if the request
/// has got no memory for waits. After that, the connection is closed.
pub(crate) const STAY_WITHOUT_MEMORY: Duration = Duration::from_secs(5);

/// Handles a fetch request. Returns `None` if the connection must be closed, because there is no
/// memory for a waiting fetch and earlier responses were not sent in time.
pub(crate) async fn fetch(request: &mut RequestContext, body: FetchRequest) -> Option<FetchResponse> {
    let shard = request.shard().clone();
    let limits = FetchLimits::of(&body, shard.settings().fetch_max_bytes as usize);
    let locality = locality_of(request, &body);
    let is_replica = body.replica_id >= 0 || body.replica_state.replica_id >= 0;
    let mut fetchable = match begin(request, body) {
        Ok(fetchable) => fetchable,
        Err(error_code) => return Some(FetchResponse { error_code, ..Default::default() }),
    };
    let (revision, mut relocations) = (shard.cluster().state().revision(), shard.cluster().relocations());
    let basis = WatchBasis { revision, relocations, version: request.version(), read_committed: limits.read_committed };
    let (mut items, mut watcher) =
        plan(TopicFinder::new(request, &fetchable, is_replica), &mut fetchable, basis, &locality);
    // A client without rights must take neither sessions nor memory for waits from others.
    let is_denied =
        request.has_authorizer() && watcher.is_none() && items.iter().all(|it| it.target.is_err_and(is_denial));
    if is_denied {
        shard.sessions().end(std::mem::take(&mut fetchable.session));
    }
    let bytes = request.client_id().len() as u64 + if watcher.is_some() { 0 } else { kept_bytes(&items) };
    let kept = if is_denied { None } else { shard.admission().for_waits().try_acquire(bytes) };
    let mut limits = if kept.is_some() { limits } else { limits.waiting_at_most(WAIT_WITHOUT_MEMORY) };
    let stay = if kept.is_some() { Duration::MAX } else { STAY_WITHOUT_MEMORY };
    request.keep_of_frame(bytes, kept);
    let session_end = request.client().session_end();
    request.end_turn();
    // Records are read only once all earlier responses have been sent. So a client that does not
    // read its responses holds no memory for further ones.
    rt::timeout(stay, request.until_next()).await.ok()?;
    if let Some(end) = session_end {
        if rt::now() >= end {
            return Some(throttled(&shard, &fetchable));
        }
        limits = limits.waiting_at_most(end - rt::now());
    }
    let Some(allowance) = request.fetch_allowance() else { return Some(throttled(&shard, &fetchable)) };
    limits = limits.returning_at_most(allowance);
    loop {
        let (begun, relocations_before_read) = (rt::now(), shard.cluster().relocations());
        request.trace().enter_wait(begun, begun + limits.wait);
        let (mut reads, held, times) =
            read_at_owners(request, &mut items, watcher.as_mut(), limits, &locality, begun).await;
        measure(request, &items, &reads, times, begun + limits.wait);
        let not_led = items.iter().zip(&reads).filter(|(_, read)| read.error == ErrorCode::NotLeaderOrFollower);
        let not_led: Vec<_> = not_led.filter_map(|(item, _)| item.target.ok()).collect();
        if !not_led.is_empty() {
            request.trace().enter(Stage::Leader);
            if Box::pin(has_relocated(shard.cluster(), &not_led, relocations)).await {
                limits.wait = limits.wait.saturating_sub(begun.elapsed());
                // A watched partition that has moved during this read is refused only in the next.
                relocations = relocations_before_read;
                continue;
            }
            Box::pin(until_succeeded(shard.cluster(), not_led)).await;
        }
        if request.has_authorizer() && shard.cluster().state().revision() != revision {
            withhold_denied(TopicFinder::new(request, &fetchable, is_replica), &items, &mut reads);
        }
        if let Some(watcher) = watcher {
            shard.watchers().keep(watcher, reported(&items, &reads));
        }
        request.hold(held);
        return Some(respond(request, &fetchable, &items, trimmed(reads, limits.max_bytes), limits.read_committed));
    }
}

/// Enters the stages of a read into the trace of its request, with the most relevant partition:
/// one in the object store, or else one with records.
fn measure(
    request: &RequestContext,
    items: &[FetchItem],
    reads: &[PartitionRead],
    times: ReadTimes,
    wait_end: Instant,
) {
    let Some(mut measured) = request.trace().measured() else { return };
    let remote = reads.iter().position(|read| read.is_remote);
    let named = remote.or_else(|| reads.iter().position(|read| !read.batches.is_empty())).unwrap_or(0);
    (measured.partition, measured.partition_count) = (items.get(named).and_then(|it| it.target.ok()), items.len());
    times.divide(&mut measured, wait_end, remote.is_some());
}

fn locality_of(request: &RequestContext, body: &FetchRequest) -> Locality {
    if body.replica_id == DEBUGGING_CONSUMER_ID || body.replica_state.replica_id == DEBUGGING_CONSUMER_ID {
        return Locality::ThisReplica;
    }
    Locality::of(request.cluster(), &body.rack_id, &request.listener().name)
}

/// Returns the empty response of a fetch that is throttled, or whose SASL session has expired. As
/// in Kafka, it continues a fetch session but opens none.
fn throttled(shard: &KafkaShard, fetchable: &Fetchable) -> FetchResponse {
    if fetchable.incremental {
        return FetchResponse { session_id: fetchable.session, ..Default::default() };
    }
    shard.sessions().end(fetchable.session);
    FetchResponse::default()
}

/// Returns whether a shard has refused a partition that this broker leads, while replicas were
/// relocated. `before` is the number of relocations when the fetch began.
pub(crate) async fn has_relocated(cluster: &ClusterShard, refused: &[TopicIdPartition], before: u64) -> bool {
    cluster.until_relocated(|paused| refused.contains(&paused)).await;
    let leads = |partition: &TopicIdPartition| cluster.leader(*partition).is_some_and(|(at, _)| at == cluster.node());
    cluster.relocations() > before && refused.iter().any(leads)
}

/// The limits of a fetch: how many bytes it returns, up to which offset, and how long it waits for
/// how many bytes.
#[derive(Clone, Copy)]
struct FetchLimits {
    min_bytes: u64,
    max_bytes: usize,
    wait: Duration,
    read_committed: bool,
}

impl FetchLimits {
    fn of(body: &FetchRequest, most: usize) -> Self {
        let max_bytes = (body.max_bytes.max(0) as usize).min(most);
        let min_bytes = (body.min_bytes.max(0) as u64).min(max_bytes as u64);
        let wait = Duration::from_millis(u64::try_from(body.max_wait_ms).unwrap_or(0));
        FetchLimits { min_bytes, max_bytes, wait, read_committed: body.isolation_level == READ_COMMITTED }
    }

    fn returning_at_most(self, bytes: usize) -> Self {
        FetchLimits { min_bytes: self.min_bytes.min(bytes as u64), max_bytes: self.max_bytes.min(bytes), ..self }
    }

    fn waiting_at_most(self, most: Duration) -> Self {
        FetchLimits { wait: self.wait.min(most), ..self }
    }
}

/// Applies the request to its fetch session.
fn begin(request: &RequestContext, body: FetchRequest) -> Result<Fetchable, ErrorCode> {
    let (version, principal) = (request.version(), &*request.client().principal());
    let asked =
        SessionRequest { principal, id: body.session_id, epoch: if version < 7 { -1 } else { body.session_epoch } };
    let new_id = || (rt::random_u64() & i32::MAX as u64) as i32;
    let (partition_fetches, forgotten) = partition_fetches(&body, version >= 13);
    let fetchable = request.shard().sessions().begin(asked, partition_fetches, forgotten, rt::now(), new_id)?;
    request.client().fetch_session().set(fetchable.session);
    Ok(fetchable)
}

/// Returns the wanted partitions and the forgotten ones. The topic names of the wanted partitions
/// are copies. Those of the forgotten partitions are slices of the frame, because they are dropped
/// soon.
fn partition_fetches(body: &FetchRequest, by_id: bool) -> (Vec<(PartitionKey, PartitionFetch)>, Vec<PartitionKey>) {
    let topic_key = |name: Str, id: TopicId| if by_id { TopicKey::Id(id) } else { TopicKey::Name(name) };
    let mut partition_fetches = Vec::new();
    for topic in &body.topics {
        let topic_key = topic_key(topic.topic.detached(), topic.topic_id);
        partition_fetches.extend(topic.partitions.iter().map(|partition| {
            let partition_fetch = PartitionFetch {
                offset: partition.fetch_offset,
                max_bytes: partition.partition_max_bytes,
                current_leader_epoch: partition.current_leader_epoch,
                last_fetched_epoch: partition.last_fetched_epoch,
            };
            ((topic_key.clone(), partition.partition), partition_fetch)
        }));
    }
    let forgotten = body.forgotten_topics_data.iter().flat_map(|topic| {
        let topic_key = topic_key(topic.topic.clone(), topic.topic_id);
        topic.partitions.iter().map(move |partition| (topic_key.clone(), *partition))
    });
    (partition_fetches, forgotten.collect())
}

/// Returns the number of bytes that a fetch of these partitions keeps while it waits.
fn kept_bytes(items: &[FetchItem]) -> u64 {
    let mut last = None;
    let bytes = |item: &FetchItem| {
        // The partitions of a topic share one copy of its name.
        let name = match &item.wanted.key.0 {
            TopicKey::Name(name) if last.replace(name.as_ptr()) != Some(name.as_ptr()) => name.len(),
            TopicKey::Name(_) | TopicKey::Id(_) => 0,
        };
        KEPT_PER_PARTITION + name as u64
    };
    items.iter().map(bytes).sum()
}

/// Replaces the reads of the partitions to which the client has lost its right.
fn withhold_denied(mut finder: TopicFinder<'_>, items: &[FetchItem], reads: &mut [PartitionRead]) {
    for (item, read) in items.iter().zip(reads) {
        if let Err(denial @ ErrorCode::TopicAuthorizationFailed) = finder.target(&item.wanted.key) {
            *read = PartitionRead::failed(denial);
        }
    }
}

/// Returns the partitions with records, new offsets or an error. The response changes their state
/// in the session, or they must be resolved again.
fn reported(items: &[FetchItem], reads: &[PartitionRead]) -> Vec<PartitionKey> {
    let is_reported = |(item, read): &(&FetchItem, &PartitionRead)| {
        !read.batches.is_empty() || read.error.is_error() || read.offsets() != item.wanted.told
    };
    items.iter().zip(reads).filter(is_reported).map(|(item, _)| item.wanted.key.clone()).collect()
}

/// Divides the partitions among the shards that own them. Partitions that do not exist, or that
/// this broker does not have, are left out.
fn by_owner(cluster: &ClusterShard, items: &[FetchItem]) -> BTreeMap<ShardId, OwnedPartitions> {
    let each = items.len().div_ceil(rt::active_shards().into());
    let empty =
        || OwnedPartitions { places: Vec::with_capacity(each), listed: Vec::with_capacity(each), ..Default::default() };
    let mut owners = BTreeMap::new();
    for (place, item) in items.iter().enumerate() {
        if let Ok(target) = item.target
            && let Some(owner) = cluster.shard_of(target)
        {
            let owned = owners.entry(owner).or_insert_with(empty);
            owned.places.push(place);
            owned.listed.push((target, item.wanted.partition_fetch));
            owned.count += 1;
        }
    }
    owners
}

/// Returns the result for each of `items`. With a watcher, `items` are first sent to the
/// watchlists, and then replaced by the partitions that are due or have no owner. Also returns the
/// times of the owner that has delayed the read most. `begun` is the start of the read.
async fn read_at_owners(
    request: &RequestContext,
    items: &mut Vec<FetchItem>,
    watcher: Option<&mut SessionWatcher>,
    mut limits: FetchLimits,
    locality: &Locality,
    begun: Instant,
) -> (Vec<PartitionRead>, Vec<Foreign<Permit>>, ReadTimes) {
    let (shard, is_watched) = (request.shard(), watcher.is_some());
    let mut owners = match watcher {
        Some(watcher) => watcher.place(items, |target| shard.cluster().shard_of(target)),
        None => by_owner(shard.cluster(), items),
    };
    let refused = |item: &FetchItem| item.target.err().unwrap_or(ErrorCode::NotLeaderOrFollower);
    request.client().note_owners(owners.keys().copied());
    // If there is an error to report already, the fetch does not wait.
    let unowned = items.len() - owners.values().map(|owned| owned.places.len()).sum::<usize>();
    if unowned > 0 {
        limits.wait = Duration::ZERO;
    }
    // The results of the only owner are in the order of `items` already.
    let has_one_owner = !is_watched && unowned == 0 && owners.len() == 1;
    let unanswered = if has_one_owner { &[] } else { &items[..] };
    let mut reads: Vec<PartitionRead> = unanswered.iter().map(|item| PartitionRead::failed(refused(item))).collect();
    if owners.is_empty() {
        // A session without partitions still waits for the requested time. Otherwise its client
        // would ask without pause.
        rt::sleep(limits.wait).await;
        return (reads, Vec::new(), ReadTimes::default());
    }
    let waits_first = owners.len() > 1 && limits.min_bytes > 1;
    if waits_first {
        let deadline = rt::now() + limits.wait;
        wait_at_owners(shard, &mut owners, limits, deadline, locality).await;
        (limits.min_bytes, limits.wait) = (1, deadline - rt::now());
    }
    let count = unowned + owners.values().map(|owned| owned.count).sum::<usize>();
    let got = call_owners(request, &mut owners, count, limits, locality).await;
    let (mut held, mut times) = (Vec::new(), ReadTimes::default());
    for (owned, read) in owners.into_values().zip(got) {
        times = times.or_slower(read.times, begun);
        held.extend(read.held);
        if is_watched {
            items.extend(read.due.into_iter().map(|(target, wanted)| FetchItem { wanted, target: Ok(target) }));
            reads.extend(read.partitions);
        } else if has_one_owner {
            reads = read.partitions;
        } else {
            owned.places.into_iter().zip(read.partitions).for_each(|(place, read)| reads[place] = read);
        }
    }
    if is_watched && !items.is_sorted_by_key(|item| item.wanted.turn) {
        let mut results: Vec<_> = items.drain(..).zip(reads).collect();
        results.sort_by_cached_key(|(item, _)| item.wanted.turn);
        (*items, reads) = results.into_iter().unzip();
    }
    (reads, held, if waits_first { ReadTimes { arrived: begun, ..times } } else { times })
}

/// Reads at each owner, as soon as one of them has `min_bytes`. The fetch has `count` partitions.
/// The results of an owner have the order in which its places are afterwards.
async fn call_owners(
    request: &RequestContext,
    owners: &mut BTreeMap<ShardId, OwnedPartitions>,
    count: usize,
    FetchLimits { min_bytes, max_bytes, wait, read_committed }: FetchLimits,
    locality: &Locality,
) -> Vec<OwnerRead> {
    let shard = request.shard();
    let may_last = owners.len() > 1 && min_bytes > 0 && !wait.is_zero();
    let deadline = (!may_last).then(|| rt::now() + wait);
    let parts = owners.iter_mut().map(|(owner, owned)| {
        let (partitions, watchlist) = (std::mem::take(&mut owned.listed), owned.watchlist.take());
        let (max_bytes, locality) = (share_of(max_bytes, owned.count, count), locality.clone());
        let fetch = OwnerFetch { partitions, watchlist, min_bytes, max_bytes, deadline, locality, read_committed };
        FetchPart { owner: *owner, fetch, places: &mut owned.places }
    });
    match may_last {
        true => request.lasting_waits().read(shard, parts, wait).await,
        false => first_ends_the_others(parts.map(|part| start_read(shard, part)).collect()).await,
    }
}

fn start_read(shard: &Rc<KafkaShard>, FetchPart { owner, fetch, .. }: FetchPart<'_>) -> OwnerCall<OwnerRead> {
    let read = move |owner: Rc<KafkaShard>, waiting: Rc<WaitingFetch>| async move {
        owner::fetch_here(&owner, &fetch, &waiting, None).await
    };
    OwnerCall::start(shard, owner, read)
}

/// Waits until all owners together have `min_bytes`, one of them has something to report at once,
/// or `deadline` has passed.
async fn wait_at_owners(
    shard: &Rc<KafkaShard>,
    owners: &mut BTreeMap<ShardId, OwnedPartitions>,
    FetchLimits { min_bytes, read_committed, .. }: FetchLimits,
    deadline: Instant,
    locality: &Locality,
) {
    let count = owners.len() as u64;
    let mut min_bytes_each = vec![min_bytes.div_ceil(count); owners.len()];
    loop {
        let call = |((owner, owned), min_bytes): ((&ShardId, &mut OwnedPartitions), &u64)| {
            let fetch = OwnerFetch {
                partitions: owned.listed.clone(),
                watchlist: owned.watchlist.as_mut().map(WatchlistUpdate::take),
                min_bytes: *min_bytes,
                max_bytes: 0,
                deadline: Some(deadline),
                locality: locality.clone(),
                read_committed,
            };
            let look = move |owner: Rc<KafkaShard>, waiting: Rc<WaitingFetch>| async move {
                owner::wait_here(&owner, fetch, &waiting).await
            };
            OwnerCall::start(shard, *owner, look)
        };
        let got = first_ends_the_others(owners.iter_mut().zip(&min_bytes_each).map(call).collect()).await;
        let available: u64 = got.iter().map(|standing| standing.available).sum();
        if available >= min_bytes || rt::now() >= deadline || got.iter().any(|standing| standing.urgent) {
            return;
        }
        // One owner has its share, but all together do not have enough. Now each owner waits for
        // its part of the missing bytes.
        let missing = (min_bytes - available).div_ceil(count);
        min_bytes_each = got.iter().map(|standing| standing.available + missing).collect();
    }
}

/// Returns an owner's share of `limit`, in proportion to its share of the partitions.
fn share_of(limit: usize, partitions: usize, all: usize) -> usize {
    if partitions == all { limit } else { (limit as u128 * partitions as u128 / all as u128) as usize }
}

/// Keeps the response within `limit` bytes, in the order of the request. This is needed because the
/// owners read at the same time, each within its share, and the first batch of an owner may exceed
/// that share. The batches of the first partition that has any are always kept, however large.
fn trimmed(mut reads: Vec<PartitionRead>, limit: usize) -> Vec<PartitionRead> {
    let mut total = 0;
    for read in &mut reads {
        let bytes: usize = read.batches.iter().map(|batch| batch.len()).sum();
        if total > 0 && total + bytes > limit {
            read.batches.clear();
            read.aborted.clear();
        } else {
            total += bytes;
        }
    }
    reads
}

fn respond(
    request: &RequestContext,
    fetchable: &Fetchable,
    items: &[FetchItem],
    reads: Vec<PartitionRead>,
    read_committed: bool,
) -> FetchResponse {
    let shard = request.shard();
    let mut response = FetchResponse { session_id: fetchable.session, ..Default::default() };
    let mut redirects = Redirects::from(shard.cluster().node());
    let mut sessions = shard.sessions();
    for (place, (item, read)) in items.iter().zip(reads).enumerate() {
        let key = &item.wanted.key;
        let news = fetchable.session != 0 && sessions.is_news(fetchable.session, key, read.offsets());
        let has_records = !read.batches.is_empty();
        if has_records {
            if fetchable.session != 0 {
                sessions.served(fetchable.session, key);
            }
            shard.stats().bytes_fetched.update(|sum| sum + read.batches.iter().map(|it| it.len() as u64).sum::<u64>());
        }
        if !fetchable.incremental || news || has_records || read.advice.is_some() || read.error.is_error() {
            let mut data = partition_data(shard, item, read, read_committed);
            if data.error_code == ErrorCode::NotLeaderOrFollower {
                name_leader(request, item, &mut redirects, &mut data);
            }
            push(&mut response, key, data, if fetchable.incremental { &[] } else { &items[place + 1..] });
        }
    }
    let endpoint = |node: Node| NodeEndpoint { node_id: node.id, host: node.host, port: node.port, rack: node.rack };
    response.node_endpoints = redirects.nodes(shard.brokers(), request.listener()).into_iter().map(endpoint).collect();
    response
}

/// Adds a partition to the response. `following` has those that are known to be added next.
fn push(response: &mut FetchResponse, key: &PartitionKey, data: PartitionData, following: &[FetchItem]) {
    let same_topic = |topic: &FetchableTopicResponse| match &key.0 {
        TopicKey::Name(name) => topic.topic == *name,
        TopicKey::Id(id) => topic.topic_id == *id,
    };
    match response.responses.last_mut().filter(|topic| same_topic(topic)) {
        Some(topic) => topic.partitions.push(data),
        None => {
            let (topic, topic_id) = match &key.0 {
                TopicKey::Name(name) => (name.clone(), TopicId::NONE),
                TopicKey::Id(id) => (Str::new(), *id),
            };
            let mut partitions =
                Vec::with_capacity(1 + following.iter().take_while(|it| it.wanted.key.0 == key.0).count());
            partitions.push(data);
            response.responses.push(FetchableTopicResponse { topic, topic_id, partitions });
        }
    }
}

fn partition_data(shard: &KafkaShard, item: &FetchItem, read: PartitionRead, read_committed: bool) -> PartitionData {
    let (diverging_epoch, preferred_read_replica) = match (read.advice, item.target) {
        (Some(Advice::Diverging(epoch, end_offset)), _) => (EpochEndOffset { epoch, end_offset }, -1),
        (Some(Advice::ReadFrom(broker)), Ok(target)) => (Default::default(), shard.brokers().node_of(broker, target)),
        _ => (Default::default(), -1),
    };
    PartitionData {
        partition_index: item.wanted.key.1,
        error_code: read.error,
        high_watermark: read.high_watermark,
        last_stable_offset: read.last_stable,
        log_start_offset: read.log_start,
        diverging_epoch,
        preferred_read_replica,
        aborted_transactions: read_committed.then(|| read.aborted.into_iter().map(aborted).collect()),
        records: Some(Records::from(read.batches)),
        ..Default::default()
    }
}

fn aborted(transaction: ailurus_partition::AbortedTransaction) -> AbortedTransaction {
    AbortedTransaction { producer_id: transaction.producer_id, first_offset: transaction.first_offset.0 }
}
