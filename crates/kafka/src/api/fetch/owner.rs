//! The part of a fetch that runs at the owner of its partitions: waits until there are enough
//! records, then reads them.

use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::shard::locality::Locality;
use ailurus_model::{NodeId, Offset, Term, TopicIdPartition};
use ailurus_partition::{
    AbortedTransaction, BatchesRead, Divergence, IsolationLevel, Partition, ReadOutcome, Waiter, WaiterRegistration,
};
use ailurus_rt::{self as rt, Foreign, Instant, Notice, Permit};
use ailurus_wire::ErrorCode;
use bytes::Bytes;

use super::session::{PartitionFetch, SentOffsets};
use super::times::ReadTimes;
use super::waits::WaitingFetch;
use super::watchlist::{WatchedPartition, Watchlist, WatchlistUpdate};
use crate::errors;
use crate::shard::KafkaShard;

/// Bytes that a waiting fetch keeps for each of its partitions, besides the topic's name. This
/// covers the wanted offsets and limits at the connection and at the owner, the entry in the plan,
/// and the outstanding response.
pub(crate) const KEPT_PER_PARTITION: u64 = 512;

/// Bytes that a fetch reads when the memory for responses is used up. They are few enough for every
/// possible connection to hold as many.
pub(crate) const MEAGRE_BYTES: usize = 64 << 10;

/// A large response with less space than this ends at the first batch that does not fit. The size
/// of a batch is known only after it is read, so each further partition could cost an unnecessary
/// read from the disk. This is about the largest batch that producers send by default.
const NEARLY_FULL_BYTES: usize = 1 << 20;
/// A response is large from this size on. By default, one owner reads at most twice as much.
const LARGE_BYTES: usize = 2 * NEARLY_FULL_BYTES;
/// A smaller response ends after this many batches that do not fit. On a broker with little memory,
/// all responses are small, and a fetch may have hundreds of partitions.
pub(crate) const MISFITS_MAX: u32 = 8;

/// The part of a fetch that concerns one owner.
pub(crate) struct OwnerFetch {
    pub(crate) partitions: Vec<(TopicIdPartition, PartitionFetch)>,
    /// If this is set, the due partitions of the watchlist take the place of `partitions`.
    pub(crate) watchlist: Option<WatchlistUpdate>,
    pub(crate) min_bytes: u64,
    pub(crate) max_bytes: usize,
    /// Without a deadline, only the shard that asked ends a wait for too few records.
    pub(crate) deadline: Option<Instant>,
    pub(crate) locality: Locality,
    /// Whether records are read only up to the last stable offset.
    pub(crate) read_committed: bool,
}

/// The result of a fetch for one partition.
pub(crate) struct PartitionRead {
    pub(crate) error: ErrorCode,
    pub(crate) high_watermark: i64,
    pub(crate) last_stable: i64,
    pub(crate) log_start: i64,
    pub(crate) advice: Option<Advice>,
    pub(crate) batches: Vec<Bytes>,
    /// The aborted transactions among `batches`. Empty without `read_committed`.
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// Whether the wanted offset is only in the object store.
    pub(crate) is_remote: bool,
}

/// The answer that a client gets in place of records.
#[derive(Clone, Copy)]
pub(crate) enum Advice {
    /// The epoch and end offset at which the client's log diverges from this one (KIP-595).
    Diverging(i32, i64),
    /// The broker with a replica that is closer to the client (KIP-392).
    ReadFrom(NodeId),
}

/// The results of one owner in the order of the request, with the memory that they take.
pub(crate) struct OwnerRead {
    pub(crate) partitions: Vec<PartitionRead>,
    /// With a watchlist, the partitions to which the results belong.
    pub(crate) due: Vec<WatchedPartition>,
    /// Set if there is something to report to the client at once, even if there are no records.
    pub(crate) urgent: bool,
    pub(crate) held: Option<Foreign<Permit>>,
    pub(crate) times: ReadTimes,
}

/// The amount of data that a fetch could read at its owner.
#[derive(Clone, Copy)]
pub(crate) struct ReadableAmount {
    /// Bytes that look readable. The first partition that has any counts with all of its bytes,
    /// every other one with at most its own limit.
    pub(crate) available: u64,
    /// Set if there is something to report to the client at once, even if there are no records.
    pub(crate) urgent: bool,
}

impl ReadableAmount {
    fn suffices(self, fetch: &OwnerFetch) -> bool {
        self.urgent || self.available >= fetch.min_bytes
    }
}

impl OwnerFetch {
    fn isolation(&self) -> IsolationLevel {
        if self.read_committed { IsolationLevel::ReadCommitted } else { IsolationLevel::ReadUncommitted }
    }

    /// Returns by how many places the partitions must be rotated to the left to make this fetch
    /// equal to `other`, if that is possible. Clients rotate their partitions from fetch to fetch.
    pub(super) fn rotation_to(&self, other: &OwnerFetch) -> Option<usize> {
        let terms = |it: &OwnerFetch| (it.min_bytes, it.max_bytes, it.deadline, it.read_committed);
        let rotation = match (&self.watchlist, &other.watchlist) {
            (Some(update), Some(earlier)) => update.continues(earlier).then_some(0)?,
            _ => self.partitions.iter().position(|partition| Some(partition) == other.partitions.first())?,
        };
        let (front, back) = self.partitions.split_at(rotation);
        let has_same_terms = terms(self) == terms(other) && self.locality == other.locality;
        (has_same_terms && back.iter().chain(front).eq(&other.partitions)).then_some(rotation)
    }

    /// Returns the due partitions of `watchlist`, and a fetch of them on the same terms.
    fn of_due(&self, cluster: &ClusterShard, watchlist: &Watchlist) -> (Vec<WatchedPartition>, OwnerFetch) {
        let due = watchlist.due(|watched| find_quiet(cluster, watched, self.read_committed));
        let partitions = due.iter().map(|(target, wanted)| (*target, wanted.partition_fetch)).collect();
        (due, OwnerFetch { partitions, watchlist: None, locality: self.locality.clone(), ..*self })
    }

    /// Returns whether the deadline has passed, or the shard that asked has ended the wait.
    fn is_over(&self, waiting: &WaitingFetch) -> bool {
        waiting.has_ended() || self.deadline.is_some_and(|deadline| rt::now() >= deadline)
    }

    /// Waits for the next notification, or until the deadline.
    async fn until_notified(&self, waiting: &WaitingFetch) {
        match self.deadline {
            Some(deadline) => _ = rt::timeout_at(deadline, waiting.waiter().notified()).await,
            None => waiting.waiter().notified().await,
        }
        waiting.on_resumed();
    }
}

impl PartitionRead {
    pub(crate) fn failed(error: ErrorCode) -> Self {
        PartitionRead {
            error,
            high_watermark: -1,
            last_stable: -1,
            log_start: -1,
            advice: None,
            batches: Vec::new(),
            aborted: Vec::new(),
            is_remote: false,
        }
    }

    /// Returns the offsets that the client is told, or `None` with an error.
    pub(super) fn offsets(&self) -> Option<SentOffsets> {
        let &PartitionRead { high_watermark, last_stable, log_start, .. } = self;
        (!self.error.is_error()).then_some(SentOffsets { high_watermark, last_stable, log_start })
    }

    fn of(read: BatchesRead) -> Self {
        PartitionRead {
            error: ErrorCode::None,
            high_watermark: read.high_watermark.0,
            last_stable: read.last_stable.0,
            log_start: read.log_start.0,
            advice: None,
            batches: read.batches,
            aborted: read.aborted,
            is_remote: false,
        }
    }

    fn without_batches(partition: &Partition, advice: Option<Advice>) -> Self {
        PartitionRead {
            error: ErrorCode::None,
            high_watermark: partition.high_watermark().map_or(-1, |offset| offset.0),
            last_stable: partition.last_stable_offset().map_or(-1, |offset| offset.0),
            log_start: partition.log_start().0,
            advice,
            batches: Vec::new(),
            aborted: Vec::new(),
            is_remote: false,
        }
    }
}

impl OwnerRead {
    /// Returns the results of partitions with these offsets that have nothing else to report.
    pub(super) fn without_records(offsets: &[SentOffsets]) -> Self {
        let read = |&SentOffsets { high_watermark, last_stable, log_start }| PartitionRead {
            high_watermark,
            last_stable,
            log_start,
            ..PartitionRead::failed(ErrorCode::None)
        };
        let partitions = offsets.iter().map(read).collect();
        OwnerRead { partitions, due: Vec::new(), urgent: false, held: None, times: ReadTimes::default() }
    }

    /// Returns whether there are neither records nor anything else to report to the client.
    fn is_empty(&self) -> bool {
        let silent = |read: &PartitionRead| read.batches.is_empty() && read.advice.is_none() && !read.error.is_error();
        !self.urgent && self.partitions.iter().all(silent)
    }
}

/// Waits until `min_bytes` can be read, there is something to report at once, the time is over, or
/// `waiting` is ended. Then reads the records. If there is nothing to read at first, the offsets of
/// the partitions are posted to `notice` until one of them changes.
pub(crate) async fn fetch_here(
    shard: &KafkaShard,
    fetch: &OwnerFetch,
    waiting: &WaitingFetch,
    notice: Option<Notice<Vec<SentOffsets>>>,
) -> OwnerRead {
    if shard.slow_log().is_enabled() {
        waiting.on_arrived();
    }
    if let Some(update) = &fetch.watchlist {
        let watchlist = shard.watchlists().apply(update, waiting.waiter());
        return fetch_due(shard, fetch, &watchlist, waiting, notice).await;
    }
    let cluster = shard.cluster();
    let (mut standing, mut registered) = (look(cluster, fetch), None);
    if let Some(notice) = notice.filter(|_| standing.available == 0 && !standing.suffices(fetch))
        && let Some(offsets) = offsets_of_leaders(cluster, fetch)
    {
        waiting.waiter().post_until_notified(notice.post(offsets));
    }
    loop {
        standing = until_enough(cluster, fetch, waiting, standing, &mut registered).await;
        let read = read_all(shard, fetch, standing, waiting).await;
        if fetch.min_bytes == 0 || !read.is_empty() || fetch.is_over(waiting) {
            return read;
        }
        // Compaction may have removed all records from the wanted offset to the end of the log,
        // which the check before the read does not notice. A client that reads there must wait like
        // a client at the end of the log. If it were answered at once, it would ask again at once,
        // for ever.
        match registered {
            Some(_) => fetch.until_notified(waiting).await,
            None => registered = Some(register(cluster, fetch, waiting.waiter())),
        }
        standing = look(cluster, fetch);
    }
}

/// Like [`fetch_here`], for the due partitions of a watchlist. The notice has no offsets, and is
/// posted once no partition is due.
async fn fetch_due(
    shard: &KafkaShard,
    terms: &OwnerFetch,
    watchlist: &Watchlist,
    waiting: &WaitingFetch,
    mut notice: Option<Notice<Vec<SentOffsets>>>,
) -> OwnerRead {
    let (cluster, mut has_read_nothing) = (shard.cluster(), false);
    loop {
        let (due, fetch) = terms.of_due(cluster, watchlist);
        let standing = look(cluster, &fetch);
        let reads = standing.suffices(&fetch) || fetch.is_over(waiting);
        // After a read that has found nothing, the next one is followed by a wait.
        let registered = (!reads || has_read_nothing).then(|| register(cluster, &fetch, waiting.waiter()));
        if reads {
            let read = read_all(shard, &fetch, standing, waiting).await;
            if fetch.min_bytes == 0 || !read.is_empty() || fetch.is_over(waiting) {
                return OwnerRead { due, ..read };
            }
            has_read_nothing = true;
        } else if let Some(notice) = notice.take_if(|_| due.is_empty()) {
            waiting.waiter().post_until_notified(notice.post(Vec::new()));
        }
        if registered.is_some() {
            fetch.until_notified(waiting).await;
        }
    }
}

/// Waits like [`fetch_here`], but reads no records. Returns the amount of data that could be read
/// then.
pub(crate) async fn wait_here(shard: &KafkaShard, fetch: OwnerFetch, waiting: &WaitingFetch) -> ReadableAmount {
    let cluster = shard.cluster();
    let Some(update) = &fetch.watchlist else {
        return until_enough(cluster, &fetch, waiting, look(cluster, &fetch), &mut None).await;
    };
    let watchlist = shard.watchlists().apply(update, waiting.waiter());
    loop {
        let (_, due) = fetch.of_due(cluster, &watchlist);
        let standing = look(cluster, &due);
        if standing.suffices(&fetch) || fetch.is_over(waiting) {
            return standing;
        }
        let _registered = register(cluster, &due, waiting.waiter());
        fetch.until_notified(waiting).await;
    }
}

/// Returns the partition if it has nothing to report until it notifies its waiters: it leads, and
/// the client knows its offsets and has read all records.
fn find_quiet(
    cluster: &ClusterShard,
    (target, wanted): &WatchedPartition,
    read_committed: bool,
) -> Option<Rc<Partition>> {
    let told = wanted.told?;
    let end = if read_committed { told.last_stable } else { told.high_watermark };
    let partition = (wanted.partition_fetch.offset >= end).then(|| cluster.partition(*target))??;
    let is_quiet =
        offsets_of_leader(&partition)? == told && check_position(&partition, &wanted.partition_fetch).is_ok();
    is_quiet.then_some(partition)
}

/// Returns the offsets of all partitions, unless one of them is not led here.
fn offsets_of_leaders(cluster: &ClusterShard, fetch: &OwnerFetch) -> Option<Vec<SentOffsets>> {
    fetch.partitions.iter().map(|(target, _)| offsets_of_leader(&*cluster.partition(*target)?)).collect()
}

/// Returns the offsets of a partition that leads. A follower may cease to serve reads without a
/// notification.
fn offsets_of_leader(partition: &Partition) -> Option<SentOffsets> {
    let high_watermark = partition.high_watermark()?;
    let (last_stable, log_start) = (partition.stable_below(high_watermark).0, partition.log_start().0);
    Some(SentOffsets { high_watermark: high_watermark.0, last_stable, log_start })
}

/// Registers for the notifications of every partition. No event after this call is missed.
fn register(cluster: &ClusterShard, fetch: &OwnerFetch, waiter: &Rc<Waiter>) -> Vec<WaiterRegistration> {
    let open = fetch.partitions.iter().filter_map(|(target, _)| cluster.partition(*target));
    open.map(|partition| partition.register(waiter)).collect()
}

/// Waits until there is enough to report, or the wait is over. `standing` must have been computed
/// since the last await.
async fn until_enough(
    cluster: &ClusterShard,
    fetch: &OwnerFetch,
    waiting: &WaitingFetch,
    mut standing: ReadableAmount,
    registered: &mut Option<Vec<WaiterRegistration>>,
) -> ReadableAmount {
    while !standing.suffices(fetch) && !fetch.is_over(waiting) {
        registered.get_or_insert_with(|| register(cluster, fetch, waiting.waiter()));
        fetch.until_notified(waiting).await;
        standing = look(cluster, fetch);
    }
    standing
}

fn look(cluster: &ClusterShard, fetch: &OwnerFetch) -> ReadableAmount {
    let mut standing = ReadableAmount { available: 0, urgent: false };
    for (target, partition_fetch) in &fetch.partitions {
        match cluster.partition(*target) {
            Some(partition) if check(cluster, &partition, partition_fetch, &fetch.locality).is_ok() => {
                let readable = partition.readable_bytes(Offset(partition_fetch.offset), fetch.isolation());
                // The first partition that has records returns its first batch whole, however
                // large. The size of this batch is not known cheaply, so all readable bytes are
                // counted. If the batch is smaller, the response comes sooner than necessary, with
                // as many records as the partition's limit allows. It is never empty.
                let most = if standing.available == 0 { readable } else { partition_fetch.max_bytes.max(0) as u64 };
                standing.available += readable.min(most);
            }
            _ => standing.urgent = true,
        }
    }
    standing
}

async fn read_all(
    shard: &KafkaShard,
    fetch: &OwnerFetch,
    standing: ReadableAmount,
    waiting: &WaitingFetch,
) -> OwnerRead {
    let memory = shard.admission().for_answers();
    let wanted = (fetch.max_bytes as u64).min(shard.admission().answer_bytes_max());
    let mut permit = memory.try_acquire(wanted);
    let mut space = if permit.is_some() { wanted as usize } else { fetch.max_bytes.min(MEAGRE_BYTES) };
    let mut partitions = Vec::with_capacity(fetch.partitions.len());
    let (mut total, mut misfits) = (0, 0);
    for (target, partition_fetch) in &fetch.partitions {
        // The first partition that has records returns at least one batch, however large.
        let read = read_one(shard.cluster(), *target, partition_fetch, fetch, space, total == 0).await;
        let bytes: usize = read.batches.iter().map(Bytes::len).sum();
        total += bytes;
        space = space.saturating_sub(bytes);
        let readable_end = if fetch.read_committed { read.last_stable } else { read.high_watermark };
        if bytes == 0 && total > 0 && space < NEARLY_FULL_BYTES && partition_fetch.offset < readable_end {
            misfits += 1;
            if total >= LARGE_BYTES || misfits >= MISFITS_MAX {
                space = 0;
            }
        }
        partitions.push(read);
    }
    if let Some(permit) = &mut permit {
        drop(permit.split(permit.bytes().saturating_sub(total as u64)));
    }
    let held = permit.filter(|_| total > 0).map(Foreign::unawaited);
    OwnerRead { partitions, due: Vec::new(), urgent: standing.urgent, held, times: waiting.read_times() }
}

async fn read_one(
    cluster: &ClusterShard,
    target: TopicIdPartition,
    partition_fetch: &PartitionFetch,
    fetch: &OwnerFetch,
    space: usize,
    at_least_one: bool,
) -> PartitionRead {
    let Some(partition) = cluster.partition(target) else {
        return PartitionRead::failed(ErrorCode::NotLeaderOrFollower);
    };
    if let Err(read) = check(cluster, &partition, partition_fetch, &fetch.locality) {
        // A client resets its position after this error. It may have read from a newer leader.
        if read.error == ErrorCode::OffsetOutOfRange && Box::pin(partition.replica().read_barrier()).await.is_err() {
            return PartitionRead::failed(ErrorCode::NotLeaderOrFollower);
        }
        return read;
    }
    let max_bytes = space.min(partition_fetch.max_bytes.max(0) as usize);
    let from = Offset(partition_fetch.offset);
    let mut read = match partition.read(from, fetch.isolation(), max_bytes, at_least_one).await {
        Ok(ReadOutcome::Batches(read)) => PartitionRead::of(read),
        Ok(ReadOutcome::Waiting) => PartitionRead::without_batches(&partition, None),
        Err(error) => PartitionRead::failed(errors::of_read(error)),
    };
    read.is_remote = from < partition.local_start();
    read
}

/// Checks whether this replica serves the wanted offset. If not, returns the response for the
/// partition.
fn check(
    cluster: &ClusterShard,
    partition: &Partition,
    partition_fetch: &PartitionFetch,
    locality: &Locality,
) -> Result<(), PartitionRead> {
    match locality {
        Locality::Anywhere | Locality::Here if partition.is_leader() => check_position(partition, partition_fetch),
        _ => check_by_locality(cluster, partition, partition_fetch, locality),
    }
}

#[cold]
fn check_by_locality(
    cluster: &ClusterShard,
    partition: &Partition,
    partition_fetch: &PartitionFetch,
    locality: &Locality,
) -> Result<(), PartitionRead> {
    if partition.is_leader() {
        check_position(partition, partition_fetch)?;
        let closer = locality.closer_replica(cluster, partition, Offset(partition_fetch.offset));
        return closer
            .map_or(Ok(()), |broker| Err(PartitionRead::without_batches(partition, Some(Advice::ReadFrom(broker)))));
    }
    // Only the leader can tell that a position is wrong. A follower may merely lack the records.
    match locality.may_read_from(cluster, partition) && check_position(partition, partition_fetch).is_ok() {
        true => Ok(()),
        false => Err(PartitionRead::failed(ErrorCode::NotLeaderOrFollower)),
    }
}

/// Checks the client's epochs and offset against the log. Fails with an error, or with the point at
/// which the logs diverge.
fn check_position(partition: &Partition, partition_fetch: &PartitionFetch) -> Result<(), PartitionRead> {
    let failed = |error| Err(PartitionRead::failed(error));
    if let Err(mismatch) = partition.check_epoch(partition_fetch.current_leader_epoch) {
        return failed(errors::of_epoch(mismatch));
    }
    let offset = Offset(partition_fetch.offset);
    if offset < partition.log_start() {
        return failed(ErrorCode::OffsetOutOfRange);
    }
    // This check must come before the one of the upper bound. If the log was truncated below the
    // client's position, the response says where, and the client need not start from the beginning.
    if partition_fetch.last_fetched_epoch >= 0 {
        match partition.divergence(Term(partition_fetch.last_fetched_epoch), offset) {
            Divergence::None => {}
            Divergence::At(epoch, end) => {
                return Err(PartitionRead::without_batches(partition, Some(Advice::Diverging(epoch.0, end.0))));
            }
            // As in Kafka.
            Divergence::UnknownEpoch => return failed(ErrorCode::OffsetOutOfRange),
        }
    }
    if offset > partition.replica().next_offset() {
        return failed(ErrorCode::OffsetOutOfRange);
    }
    Ok(())
}
