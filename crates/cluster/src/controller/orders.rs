//! Orders change the plan. They come from the planner, from operators, and from the leaders that
//! complete moves. Pure functions that take the state and return the changes or a refusal.

use ailurus_model::{FormatLevel, NodeId, Revision, TopicIdPartition};
use serde::{Deserialize, Serialize};

use crate::controller::topics::{self, Defaults, TopicRefusal};
use crate::controller::{membership, topic_rules};
use crate::metadata::change::Change;
use crate::metadata::moves::{BrokerMode, Move, MoveReason, PastMove, PinnedShards, PlanChange};
use crate::metadata::replica_ids::ReplicaIds;
use crate::metadata::state::{ClusterState, PartitionState};
use crate::planner::PlannedMove;

/// A request to change the plan. New variants are only added at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Order {
    /// Begin a move of the planner, unless the partition has changed since.
    Begin(PlannedMove),
    /// Move a partition to these brokers, and pin it there.
    Place(TopicIdPartition, Vec<NodeId>),
    /// Move a partition back to the brokers that it had before its present move.
    Cancel(TopicIdPartition),
    /// Let the planner move a pinned partition again.
    Release(TopicIdPartition),
    /// End a move, and delete the old replicas. The leader has committed a membership that consists
    /// only of the target of this revision.
    End(TopicIdPartition, Revision),
    /// Take a broker out of normal service, or back into it.
    SetMode(NodeId, Option<BrokerMode>),
    /// Record the number of active shards of a broker.
    CountShards(NodeId, u16),
    /// Remove a decommissioned broker that has no replicas and no vote.
    Remove(NodeId),
    /// Let this revision of a partition continue with its replica on one broker.
    Recover(TopicIdPartition, Revision, NodeId),
    /// Like [`Order::Place`], and pin the replicas to these shards.
    PlaceOnShards(TopicIdPartition, Vec<NodeId>, PinnedShards),
}

impl Order {
    /// Returns the format level from which brokers can decode the order.
    pub(crate) fn level(&self) -> FormatLevel {
        if matches!(self, Order::PlaceOnShards(..)) { FormatLevel::THIRD } else { FormatLevel::FIRST }
    }
}

/// Returns the changes for one order at the time `now_ms`.
pub(crate) fn decide(
    state: &ClusterState,
    order: Order,
    now_ms: i64,
    ids: &mut ReplicaIds,
    defaults: &Defaults<'_>,
) -> Result<Vec<Change>, TopicRefusal> {
    let under_way = |partition| state.plan().moves.get(&partition).ok_or(TopicRefusal::NotMoving);
    match order {
        Order::Begin(PlannedMove { partition, revision, target, reason }) => {
            check_revision(state, partition, revision)?;
            begin(state, partition, target, (reason, now_ms), ids)
        }
        Order::Place(partition, target) => {
            place(state, partition, (target, PinnedShards::new()), now_ms, ids, defaults)
        }
        Order::PlaceOnShards(partition, target, shards) => {
            state
                .format_level()
                .allows(FormatLevel::THIRD, "choosing a shard")
                .map_err(TopicRefusal::InvalidAssignment)?;
            place(state, partition, (target, shards), now_ms, ids, defaults)
        }
        Order::Cancel(partition) => {
            let cancelled = under_way(partition)?;
            let changes = begin(state, partition, cancelled.origin.clone(), (MoveReason::Cancelled, now_ms), ids)?;
            let released = release(state, partition).filter(|_| !cancelled.was_pinned);
            Ok(changes.into_iter().chain(pin_shards(state, partition, PinnedShards::new())).chain(released).collect())
        }
        Order::Release(partition) => Ok(release(state, partition).into_iter().collect()),
        Order::End(partition, revision) => {
            let (placed, ended) = (check_revision(state, partition, revision)?, under_way(partition)?);
            let past = PlanChange::MoveEnded(partition, PastMove { reason: ended.reason, ended_ms: now_ms });
            Ok(vec![topics::place_replicas(partition, placed, &ended.target, ids), Change::Plan(past)])
        }
        Order::Recover(partition, revision, survivor) => {
            check_revision(state, partition, revision)?;
            membership::recover(state, partition, survivor, ids)
        }
        Order::SetMode(broker, mode) => set_mode(state, broker, mode).map_err(TopicRefusal::InvalidRequest),
        Order::CountShards(broker, shards) => {
            Ok(state.broker(broker).map(|_| Change::Plan(PlanChange::Shards(broker, shards))).into_iter().collect())
        }
        Order::Remove(broker) => {
            Ok(is_vacated(state, broker).then_some(Change::BrokerRemoved(broker)).into_iter().collect())
        }
    }
}

/// Returns whether a broker is being decommissioned and has no replicas of partitions left.
pub(crate) fn is_vacated(state: &ClusterState, broker: NodeId) -> bool {
    state.plan().is_leaving(broker) && state.replicas_count(broker) == 0
}

/// Returns the change that releases a partition, if it is pinned.
pub(crate) fn release(state: &ClusterState, partition: TopicIdPartition) -> Option<Change> {
    state.plan().pinned.contains(&partition).then_some(Change::Plan(PlanChange::Pinned(partition, false)))
}

/// Returns the changes that move a partition to the brokers `target`, and pin it there.
fn place(
    state: &ClusterState,
    partition: TopicIdPartition,
    (target, shards): (Vec<NodeId>, PinnedShards),
    now_ms: i64,
    ids: &mut ReplicaIds,
    defaults: &Defaults<'_>,
) -> Result<Vec<Change>, TopicRefusal> {
    check_memory(state, partition, &target, defaults)?;
    let count = target.len();
    let mut changes = begin(state, partition, target, (MoveReason::ByHand, now_ms), ids)?;
    topic_rules::check_placement(state, partition, count, defaults)?;
    changes.push(Change::Plan(PlanChange::Pinned(partition, true)));
    changes.extend(pin_shards(state, partition, shards));
    Ok(changes)
}

/// Returns the change that replaces the pinned shards of a partition, if they differ.
fn pin_shards(state: &ClusterState, partition: TopicIdPartition, shards: PinnedShards) -> Option<Change> {
    let is_same = state.pinned_shards().get(&partition).map_or(shards.is_empty(), |pinned| *pinned == shards);
    (!is_same).then_some(Change::ShardsPinned(partition, shards))
}

fn check_memory(
    state: &ClusterState,
    partition: TopicIdPartition,
    target: &[NodeId],
    defaults: &Defaults<'_>,
) -> Result<(), TopicRefusal> {
    let (topic, placed) =
        state.topic_by_id(partition.topic).zip(state.partition(partition)).ok_or(TopicRefusal::UnknownTopicId)?;
    let mut added = target.iter().filter(|broker| placed.replica_on(**broker).is_none());
    added.try_for_each(|broker| defaults.check_partition_count(state, &topic.name, *broker, 1))
}

fn check_revision(
    state: &ClusterState,
    partition: TopicIdPartition,
    revision: Revision,
) -> Result<&PartitionState, TopicRefusal> {
    let placed = state.partition(partition).filter(|placed| placed.revision == revision);
    placed.ok_or_else(|| TopicRefusal::InvalidRequest("the partition has changed meanwhile".to_owned()))
}

/// Begins a move, or gives a move another target. No replica is deleted before the end, because
/// only the leader knows which ones vote.
fn begin(
    state: &ClusterState,
    partition: TopicIdPartition,
    target: Vec<NodeId>,
    (reason, now_ms): (MoveReason, i64),
    ids: &mut ReplicaIds,
) -> Result<Vec<Change>, TopicRefusal> {
    let placed = state.partition(partition).ok_or(TopicRefusal::UnknownTopicId)?;
    let (present, earlier): (Vec<NodeId>, _) = (placed.brokers().collect(), state.plan().moves.get(&partition));
    let numbers: Vec<i32> = target.iter().map(|broker| broker.0).collect();
    topics::check_replicas(state, &numbers, &present).map_err(TopicRefusal::InvalidAssignment)?;
    let added = target.iter().filter(|broker| !present.contains(broker));
    let all: Vec<NodeId> = present.iter().chain(added).copied().collect();
    if earlier.is_none() && all.len() == present.len() && target.len() == present.len() {
        let past = PlanChange::MoveEnded(partition, PastMove { reason, ended_ms: now_ms });
        return Ok(vec![topics::place_replicas(partition, placed, &target, ids), Change::Plan(past)]);
    }
    let origin = earlier.map_or(present, |earlier| earlier.origin.clone());
    let was_pinned = earlier.map_or(state.plan().pinned.contains(&partition), |earlier| earlier.was_pinned);
    let begun = PlanChange::MoveBegun(partition, Move { origin, target, reason, begun_ms: now_ms, was_pinned });
    Ok(vec![topics::place_replicas(partition, placed, &all, ids), Change::Plan(begun)])
}

/// Returns the changes that take a broker out of normal service, or back into it.
pub(crate) fn set_mode(state: &ClusterState, broker: NodeId, mode: Option<BrokerMode>) -> Result<Vec<Change>, String> {
    state.broker(broker).ok_or_else(|| format!("there is no broker {broker}"))?;
    match mode {
        _ if state.plan().modes.get(&broker) == mode.as_ref() => Ok(Vec::new()),
        Some(_) if state.plan().is_leaving(broker) => Err(format!("broker {broker} is being decommissioned")),
        Some(_) if state.staying().eq([broker]) => Err(format!("broker {broker} is the last one of the cluster")),
        _ => Ok(vec![Change::Plan(PlanChange::Mode(broker, mode))]),
    }
}
