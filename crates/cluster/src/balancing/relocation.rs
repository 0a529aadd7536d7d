//! Hands a replica to another shard of this broker while clients use it.
//!
//! Requests for the partition wait on the shards of their connections, so they keep their order and
//! none is refused. The pause lasts until the earlier appends are acknowledged, plus a few calls
//! between shards.
//!
//! The backlog of a log is gathered first. That may take minutes, so it is spread over many
//! attempts, and each of them belongs to a new plan.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{ShardId, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, Foreign, Lane};
use ailurus_storage::{Arrival, Departed, Departure, StorageError};

use crate::planner::load::Meter;
use crate::planner::shards::RelocationCause;
use crate::shard::ClusterShard;
use crate::shard::status::Presence;

/// A relocation is given up if the earlier appends are not acknowledged within this time.
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// An attempt begins no further step of gathering after this time.
const GATHERING_MAX: Duration = Duration::from_secs(5);

/// The reason why a replica has stayed on its shard.
#[derive(Debug, thiserror::Error)]
pub(super) enum Stayed {
    #[error("the replica is no longer open")]
    Closed,
    #[error("the replica waits for other replicas or for the disk")]
    Busy,
    #[error("the backlog of the replica has shrunk, but some of it is left")]
    Gathering,
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// Relocates a replica of this shard to the shard `to`. The future must not be dropped.
pub(super) async fn relocate(
    cluster: &ClusterShard,
    id: TopicIdPartition,
    to: ShardId,
    cause: RelocationCause,
) -> Result<(), Stayed> {
    gather_backlog(cluster, id).await?;
    let (partition, all) = (cluster.partition(id).ok_or(Stayed::Closed)?, cluster.sharded());
    let log = partition.replica().log().clone();
    let is_unready = move |next: &Rc<ClusterShard>| next.reconciler().is_occupied(id) || next.storage().is_full();
    if log.is_stalled() || cluster.storage().is_full() || all.on(to, Lane::Cluster, is_unready).await {
        return Err(Stayed::Busy);
    }
    let _no_copies = cluster.host().forbid_copies(log.id().replica).ok_or(Stayed::Busy)?;
    let departure = Departure::begin(cluster.storage(), log).await?;
    let segments = departure.segments();
    let prepare = async move |next: Rc<ClusterShard>| {
        Arrival::prepare(next.storage(), segments).await.map(|arrival| next.balancing().arrival.set(Some(arrival)))
    };
    all.on_async(to, Lane::Cluster, prepare).await?;

    let lock = async |first: Rc<ClusterShard>| Foreign::new(first.balancing().placing.acquire(1).await);
    let (no_deltas, paused_at) = (all.on_async(ShardId(0), Lane::Cluster, lock).await, rt::now());
    pause(cluster, id).await;
    let departed = hand_over(cluster, &partition, departure, to, cause).await;
    resume(cluster, id, departed.is_ok().then_some(to)).await;
    drop(no_deltas);
    let departed = departed?;
    let (from, pause_us) = (rt::this_shard(), paused_at.elapsed().as_micros() as u64);
    tracing::debug!(partition = %id, %from, %to, pause_us, %cause, "replica relocated");

    let confirm = async move |next: Rc<ClusterShard>| {
        next.reconciler().report_again(id);
        if !rt::planted!("release a relocated log before its new journal is flushed") {
            next.storage().flush_all().await;
        }
    };
    all.on_async(to, Lane::Cluster, confirm).await;
    departed.release().await;
    Ok(())
}

/// Moves the backlog of a replica to its segments, for at most [`GATHERING_MAX`] and one step.
async fn gather_backlog(cluster: &ClusterShard, id: TopicIdPartition) -> Result<(), Stayed> {
    let log = cluster.partition(id).ok_or(Stayed::Closed)?.replica().log().clone();
    let records_left = || log.end_offset().0 - log.segments_end().offset.0;
    let (begun, left_before) = (rt::now(), records_left());
    while log.has_backlog() {
        if cluster.partition(id).is_none() {
            return Err(Stayed::Closed);
        }
        // A stop waits for the relocation in progress, and nothing else does.
        let is_awaited = |first: &Rc<ClusterShard>| first.balancing().relocating.waiting() > 0;
        if cluster.view().own_presence() != Presence::Serving
            || cluster.sharded().on(ShardId(0), Lane::Cluster, is_awaited).await
        {
            return Err(Stayed::Busy);
        }
        if begun.elapsed() >= GATHERING_MAX {
            // Producers may be faster than the gathering.
            return Err(if records_left() < left_before { Stayed::Gathering } else { Stayed::Busy });
        }
        let end_before = log.segments_end();
        Departure::gather_step(&log).await?;
        if log.has_backlog() && log.segments_end() == end_before {
            return Err(Stayed::Busy);
        }
    }
    Ok(())
}

/// Lets new requests for the partition wait, and returns when all earlier ones have arrived here.
async fn pause(cluster: &ClusterShard, id: TopicIdPartition) {
    let owner = rt::this_shard();
    let pause = move |local: Rc<ClusterShard>| {
        local.balancing().paused.set(Some(id));
        // This call arrives behind the requests that the shard has sent.
        local.sharded().on(owner, Lane::Kafka, |_| ())
    };
    cluster.sharded().map_async(Lane::Cluster, pause).await;
}

/// Lets requests continue, to the new owner if there is one.
async fn resume(cluster: &ClusterShard, id: TopicIdPartition, owner: Option<ShardId>) {
    let resume = move |local: &Rc<ClusterShard>| {
        if let Some(owner) = owner {
            local.balancing().relocations.update(|count| count + 1);
            local.view().note_relocation(id, owner);
        }
        local.balancing().arrival.take();
        local.balancing().paused.set(None);
    };
    cluster.sharded().map(Lane::Cluster, resume).await;
}

async fn hand_over(
    cluster: &ClusterShard,
    partition: &Partition,
    departure: Departure,
    to: ShardId,
    cause: RelocationCause,
) -> Result<Departed, Stayed> {
    let leave = async {
        // Appends that wait for memory come first.
        cluster.until_space().await;
        partition.leave(departure.until_flushed()).await
    };
    let transit = rt::timeout(PAUSE_MAX, leave).await.ok().flatten().ok_or(Stayed::Busy)?;
    let ((log, departed), id) = (departure.leave(), partition.id());
    cluster.reconciler().forget_relocated(id);
    let mut meter: Meter = cluster.balancing().meters.borrow_mut().replicas.remove(&id).unwrap_or_default();
    meter.relocated = Some((cause, rt::now()));
    let take_over = move |next: &Rc<ClusterShard>| {
        let log = next.balancing().arrival.take().expect("the segments were opened").complete(next.storage(), log);
        next.balancing().meters.borrow_mut().replicas.insert(id, meter);
        next.view().note_relocation(id, to);
        next.reconciler().take_over(log, transit);
    };
    // Memos that this shard passes on from now on use the same lane, and so arrive afterwards.
    cluster.sharded().on(to, Lane::Raft, take_over).await;
    Ok(departed)
}
