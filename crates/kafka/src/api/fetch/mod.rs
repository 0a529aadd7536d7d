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
//! A fetch that waits has released its frame. It keeps copies of the data that it needs, and memory
//! is granted for them.
//!
//! Rights are checked with each request, for all partitions of its session. They are checked again
//! before the response if the cluster's state has changed while the fetch waited.

pub(crate) mod calls;
pub(crate) mod lasting;
pub(crate) mod owner;
pub(crate) mod session;
pub(crate) mod waits;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::state::Topic;
use ailurus_cluster::shard::locality::Locality;
use ailurus_model::{PartitionId, ShardId, TopicIdPartition};
use ailurus_rt::{self as rt, Foreign, Instant, Permit};
use ailurus_security::acl::Operation;
use ailurus_wire::fetch::{
    AbortedTransaction, EpochEndOffset, FetchRequest, FetchResponse, FetchableTopicResponse, LeaderIdAndEpoch,
    NodeEndpoint, PartitionData,
};
use ailurus_wire::{ErrorCode, Records, Str, TopicId};

use crate::request::RequestContext;
use crate::routing::brokers::{Node, Redirects};
use crate::routing::leader_wait::until_succeeded;
use crate::shard::KafkaShard;
use calls::{OwnerCall, first_ends_the_others};
use lasting::FetchPart;
use owner::{Advice, KEPT_PER_PARTITION, OwnerFetch, OwnerRead, PartitionRead};
use session::{Fetchable, PartitionFetch, PartitionKey, SentOffsets, SessionRequest, TopicKey};
use waits::WaitingFetch;

/// The value of `isolation_level` for `read_committed`.
pub const READ_COMMITTED: i8 = 1;

/// The first version whose responses name leaders with their addresses (KIP-951).
const HINTS_VERSION_MIN: i16 = 16;

/// Maximum wait of a fetch if there is no memory left for waiting fetches. It is long enough that
/// the client does not send requests without pause.
pub(crate) const WAIT_WITHOUT_MEMORY: Duration = Duration::from_millis(100);

/// Maximum time that such a fetch waits until the earlier responses of its connection have been
/// sent. After that, the connection is closed.
const STAY_WITHOUT_MEMORY: Duration = Duration::from_secs(5);

/// The first version whose clients can read zstd (KIP-110).
const ZSTD_VERSION_MIN: i16 = 10;

/// One partition of a fetch, and the topic that it was resolved to.
struct FetchItem {
    key: PartitionKey,
    target: Result<TopicIdPartition, ErrorCode>,
    partition_fetch: PartitionFetch,
}

impl FetchItem {
    /// Returns whether the partition is denied. An unknown id counts too, since no ACL can name it.
    fn lacks_right(&self) -> bool {
        matches!(self.target, Err(ErrorCode::TopicAuthorizationFailed | ErrorCode::UnknownTopicId))
    }
}

/// Handles a fetch request. Returns `None` if the connection must be closed, because there is no
/// memory for a waiting fetch and earlier responses were not sent in time.
pub(crate) async fn fetch(request: &mut RequestContext, body: FetchRequest) -> Option<FetchResponse> {
    let shard = request.shard().clone();
    let limits = FetchLimits::of(&body, shard.settings().fetch_max_bytes as usize);
    let locality = Locality::of(shard.cluster(), &body.rack_id, &request.listener().name);
    let is_replica = body.replica_id >= 0 || body.replica_state.replica_id >= 0;
    let mut fetchable = match begin(request, body) {
        Ok(fetchable) => fetchable,
        Err(error_code) => return Some(FetchResponse { error_code, ..Default::default() }),
    };
    let (items, planned_at) = (plan(request, &fetchable, is_replica), shard.cluster().state().revision());
    // A client without rights must take neither sessions nor memory for waits from others.
    let is_denied = request.has_authorizer() && items.iter().all(FetchItem::lacks_right);
    if is_denied {
        shard.sessions().end(std::mem::take(&mut fetchable.session));
    }
    let bytes = request.client_id().len() as u64 + kept_bytes(&items);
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
        let (begun, relocations) = (rt::now(), shard.cluster().relocations());
        let (mut reads, held) = read_at_owners(request, &items, limits, &locality).await;
        let not_led = items.iter().zip(&reads).filter(|(_, read)| read.error == ErrorCode::NotLeaderOrFollower);
        let not_led: Vec<_> = not_led.filter_map(|(item, _)| item.target.ok()).collect();
        if !not_led.is_empty() {
            if Box::pin(has_relocated(shard.cluster(), &not_led, relocations)).await {
                limits.wait = limits.wait.saturating_sub(begun.elapsed());
                continue;
            }
            Box::pin(until_succeeded(shard.cluster(), not_led)).await;
        }
        if request.has_authorizer() && shard.cluster().state().revision() != planned_at {
            withhold_denied(&plan(request, &fetchable, is_replica), &mut reads);
        }
        request.hold(held);
        return Some(respond(request, &fetchable, &items, trimmed(reads, limits.max_bytes), limits.read_committed));
    }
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

/// Applies the request to its fetch session, and returns the partitions to fetch. Nothing of the
/// request's frame is kept.
fn begin(request: &RequestContext, body: FetchRequest) -> Result<Fetchable, ErrorCode> {
    let (version, principal) = (request.version(), &*request.client().principal());
    let asked =
        SessionRequest { principal, id: body.session_id, epoch: if version < 7 { -1 } else { body.session_epoch } };
    let new_id = || (rt::random_u64() & i32::MAX as u64) as i32;
    let (partition_fetches, forgotten) = partition_fetches(&body, version >= 13);
    let fetchable = request.shard().sessions().begin(asked, partition_fetches, &forgotten, rt::now(), new_id)?;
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
        let name = match &item.key.0 {
            TopicKey::Name(name) if last.replace(name.as_ptr()) != Some(name.as_ptr()) => name.len(),
            TopicKey::Name(_) | TopicKey::Id(_) => 0,
        };
        KEPT_PER_PARTITION + name as u64
    };
    items.iter().map(bytes).sum()
}

/// Finds the partitions that the client may read. As in Kafka, a client that claims to be a replica
/// needs a right on the cluster in place of those on the topics.
fn plan(request: &RequestContext, fetchable: &Fetchable, is_replica: bool) -> Vec<FetchItem> {
    let state = request.cluster().state();
    let as_replica = is_replica.then(|| request.allows_cluster(Operation::ClusterAction));
    let find = |key: &TopicKey| -> Result<&Topic, ErrorCode> {
        let (name, topic) = match key {
            _ if as_replica == Some(false) => return Err(ErrorCode::TopicAuthorizationFailed),
            TopicKey::Name(name) => (name.as_str(), state.topic(name)),
            TopicKey::Id(id) => {
                state.topic_by_id(*id).map(|it| (&*it.name, Some(it))).ok_or(ErrorCode::UnknownTopicId)?
            }
        };
        if !is_replica {
            request.check_topic(Operation::Read, name)?;
        }
        match topic {
            Some(topic) if request.version() < ZSTD_VERSION_MIN && stores_zstd(request.cluster(), topic) => {
                Err(ErrorCode::UnsupportedCompressionType)
            }
            _ => topic.ok_or(ErrorCode::UnknownTopicOrPartition),
        }
    };
    // In a session, the partitions of a topic do not stay together.
    let mut found = (fetchable.incremental && request.is_watched()).then(HashMap::default);
    let mut items = Vec::with_capacity(fetchable.partitions.len());
    for run in fetchable.partitions.chunk_by(|((one, _), _), ((next, _), _)| one == next) {
        let ((key, _), _) = &run[0];
        let topic = found.as_mut().map_or_else(|| find(key), |found| *found.entry(key).or_insert_with(|| find(key)));
        let target = |topic: &Topic, number| match (0..topic.partitions.len() as i32).contains(&number) {
            true => Ok(topic.partition(PartitionId(number))),
            false => Err(ErrorCode::UnknownTopicOrPartition),
        };
        let item = |(key, partition_fetch): &(PartitionKey, PartitionFetch)| FetchItem {
            key: key.clone(),
            target: topic.and_then(|topic| target(topic, key.1)),
            partition_fetch: *partition_fetch,
        };
        items.extend(run.iter().map(item));
    }
    items
}

/// Returns whether the broker compresses the batches of a topic with zstd.
#[cold]
fn stores_zstd(cluster: &ClusterShard, topic: &Topic) -> bool {
    let compression = super::produce::recompress::compression_of(topic, &cluster.topic_config(topic));
    compression.is_some_and(|compression| compression.codec == ailurus_record::Codec::Zstd)
}

/// Replaces the reads of the partitions to which the client has lost its right. `items` is a new
/// plan of the same partitions.
fn withhold_denied(items: &[FetchItem], reads: &mut [PartitionRead]) {
    for (item, read) in items.iter().zip(reads) {
        if let Err(denial @ ErrorCode::TopicAuthorizationFailed) = item.target {
            *read = PartitionRead::failed(denial);
        }
    }
}

/// The partitions that one shard owns, with their places in the request, and what the client wants
/// from each.
type Owned = rt::Share<usize, (TopicIdPartition, PartitionFetch)>;

/// Divides the partitions among the shards that own them. Partitions that do not exist, or that
/// this broker does not have, are left out.
fn by_owner(cluster: &ClusterShard, items: &[FetchItem]) -> BTreeMap<ShardId, Owned> {
    let owned = items.iter().enumerate().filter_map(|(place, item)| {
        let target = item.target.ok()?;
        Some((cluster.shard_of(target)?, place, (target, item.partition_fetch)))
    });
    rt::by_owner(owned)
}

async fn read_at_owners(
    request: &RequestContext,
    items: &[FetchItem],
    mut limits: FetchLimits,
    locality: &Locality,
) -> (Vec<PartitionRead>, Vec<Foreign<Permit>>) {
    let refused = |item: &FetchItem| item.target.err().unwrap_or(ErrorCode::NotLeaderOrFollower);
    let mut reads: Vec<PartitionRead> = items.iter().map(|item| PartitionRead::failed(refused(item))).collect();
    let (shard, mut owners) = (request.shard(), by_owner(request.cluster(), items));
    request.client().note_owners(owners.keys().copied());
    // If there is an error to report already, the fetch does not wait.
    if owners.values().map(|owned| owned.places.len()).sum::<usize>() < items.len() {
        limits.wait = Duration::ZERO;
    }
    if owners.is_empty() {
        // A session without partitions still waits for the requested time. Otherwise its client
        // would ask without pause.
        rt::sleep(limits.wait).await;
        return (reads, Vec::new());
    }
    if owners.len() > 1 && limits.min_bytes > 1 {
        let deadline = rt::now() + limits.wait;
        wait_at_owners(shard, &owners, limits, deadline, locality).await;
        (limits.min_bytes, limits.wait) = (1, deadline - rt::now());
    }
    let got = call_owners(request, &mut owners, items.len(), limits, locality).await;
    let mut held = Vec::new();
    for (owned, read) in owners.into_values().zip(got) {
        held.extend(read.held);
        for (place, read) in owned.places.into_iter().zip(read.partitions) {
            reads[place] = read;
        }
    }
    (reads, held)
}

/// Reads at each owner, as soon as one of them has `min_bytes`. The fetch has `count` partitions.
/// The results of an owner have the order in which its places are afterwards.
async fn call_owners(
    request: &RequestContext,
    owners: &mut BTreeMap<ShardId, Owned>,
    count: usize,
    FetchLimits { min_bytes, max_bytes, wait, read_committed }: FetchLimits,
    locality: &Locality,
) -> Vec<OwnerRead> {
    let shard = request.shard();
    let may_last = owners.len() > 1 && min_bytes > 0 && !wait.is_zero();
    let deadline = (!may_last).then(|| rt::now() + wait);
    let parts = owners.iter_mut().map(|(owner, Owned { places, items: partitions })| {
        let (partitions, locality) = (std::mem::take(partitions), locality.clone());
        let max_bytes = share_of(max_bytes, places.len(), count);
        let fetch = OwnerFetch { partitions, min_bytes, max_bytes, deadline, locality, read_committed };
        FetchPart { owner: *owner, fetch, places }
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
    owners: &BTreeMap<ShardId, Owned>,
    FetchLimits { min_bytes, read_committed, .. }: FetchLimits,
    deadline: Instant,
    locality: &Locality,
) {
    let count = owners.len() as u64;
    let mut min_bytes_each = vec![min_bytes.div_ceil(count); owners.len()];
    loop {
        let call = |((owner, owned), min_bytes): ((&ShardId, &Owned), &u64)| {
            let partitions = owned.items.clone();
            let fetch = OwnerFetch {
                partitions,
                min_bytes: *min_bytes,
                max_bytes: 0,
                deadline: Some(deadline),
                locality: locality.clone(),
                read_committed,
            };
            let look = move |owner: Rc<KafkaShard>, waiting: Rc<WaitingFetch>| async move {
                owner::wait_here(owner.cluster(), fetch, &waiting).await
            };
            OwnerCall::start(shard, *owner, look)
        };
        let got = first_ends_the_others(owners.iter().zip(&min_bytes_each).map(call).collect()).await;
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
    let mut got_records = Vec::new();
    for (place, (item, read)) in items.iter().zip(reads).enumerate() {
        let told = SentOffsets {
            high_watermark: read.high_watermark,
            last_stable: read.last_stable,
            log_start: read.log_start,
        };
        let told = (!read.error.is_error()).then_some(told);
        let news = fetchable.session != 0 && sessions.is_news(fetchable.session, &item.key, told);
        let has_records = !read.batches.is_empty();
        if has_records {
            got_records.extend((fetchable.session != 0).then_some(&item.key));
            shard.stats().bytes_fetched.update(|sum| sum + read.batches.iter().map(|it| it.len() as u64).sum::<u64>());
        }
        if !fetchable.incremental || news || has_records || read.advice.is_some() || read.error.is_error() {
            let mut data = partition_data(shard, item, read, read_committed);
            if data.error_code == ErrorCode::NotLeaderOrFollower
                && request.version() >= HINTS_VERSION_MIN
                && let Some(leader) = redirects.add(item.target.ok().and_then(|target| shard.brokers().leader(target)))
            {
                data.current_leader = LeaderIdAndEpoch { leader_id: leader.node, leader_epoch: leader.epoch };
            }
            push(&mut response, &item.key, data, if fetchable.incremental { &[] } else { &items[place + 1..] });
        }
    }
    if !got_records.is_empty() {
        let got_records: ailurus_base::HashSet<&PartitionKey> = got_records.into_iter().collect();
        sessions.served(fetchable.session, |key| got_records.contains(key));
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
            let mut partitions = Vec::with_capacity(1 + following.iter().take_while(|it| it.key.0 == key.0).count());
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
        partition_index: item.key.1,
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
