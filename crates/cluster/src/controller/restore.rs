//! Decides the steps of a restore from the object store. These are pure functions.

use ailurus_model::{FormatLevel, PartitionId, TopicId, TopicIdPartition};
use ailurus_replica::REFOUNDINGS_MAX;
use serde::{Deserialize, Serialize};

use crate::controller::topics::{self, Defaults, NewTopic, PARTITIONS_PER_REQUEST_MAX, TopicRefusal};
use crate::metadata::change::Change;
use crate::metadata::replica_ids::ReplicaIds;
use crate::metadata::restore::{RestoreChange, RestorePoint};
use crate::metadata::state::ClusterState;

/// The reason why a cluster that has its own objects restores nothing.
pub const OWNS_STORE: &str =
    "the cluster has no open restore, and cannot begin one, because it already owns the object store";

/// The level from which deleted topics can be brought back.
pub const UNDELETE_LEVEL: (FormatLevel, &str) = (FormatLevel::THIRD, "the restore of a deleted topic");
/// The level from which a read-only cluster can restore topics.
pub const VIEW_LEVEL: (FormatLevel, &str) = (FormatLevel::THIRD, "a restore with remote.storage.read.only");

/// A step of a restore.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum RestoreOrder {
    /// Open the restore.
    Begin {
        /// See [`Restore::generation`](crate::metadata::restore::Restore::generation).
        generation: u32,
        /// All producer ids in the store are lower.
        next_producer_id: i64,
    },
    /// Create a tiered topic with its former id, and with one partition for each restore point. The
    /// time to which it is restored is for the audit log.
    Topic(NewTopic, TopicId, Vec<RestorePoint>, Option<i64>),
    /// Finish the restore.
    End,
    /// Like [`RestoreOrder::Topic`], for a topic that this cluster has deleted.
    Undelete(NewTopic, TopicId, Vec<RestorePoint>, Option<i64>),
    /// Like [`RestoreOrder::Topic`], in a cluster that only reads the store of another one.
    View(NewTopic, TopicId, Vec<RestorePoint>),
}

impl RestoreOrder {
    /// Returns the format level that the order needs, and the name of its feature.
    pub(crate) fn level(&self) -> (FormatLevel, &'static str) {
        match self {
            RestoreOrder::Begin { .. } | RestoreOrder::Topic(..) | RestoreOrder::End => {
                (FormatLevel::SECOND, "a restore")
            }
            RestoreOrder::Undelete(..) => UNDELETE_LEVEL,
            RestoreOrder::View(..) => VIEW_LEVEL,
        }
    }
}

/// Returns the changes that carry out `order`.
pub(super) fn decide(
    state: &ClusterState,
    order: &RestoreOrder,
    ids: &mut ReplicaIds,
    defaults: &Defaults<'_>,
) -> Result<Vec<Change>, TopicRefusal> {
    let is_owner = state.store_owner().is_some_and(|owner| owner.is_confirmed);
    let refuse = |why: &str| Err(TopicRefusal::InvalidRequest(why.to_owned()));
    let (level, feature) = order.level();
    state.format_level().allows(level, feature).map_err(TopicRefusal::InvalidRequest)?;
    match order {
        RestoreOrder::Begin { .. } if is_owner => refuse(OWNS_STORE),
        RestoreOrder::Begin { generation, next_producer_id } => Ok(vec![
            Change::Restore(RestoreChange::Begun(state.restore().map_or(0, |it| it.generation).max(*generation))),
            Change::ProducerIdsReserved { upto: state.next_producer_id().max(*next_producer_id) },
        ]),
        RestoreOrder::Undelete(topic, id, points, _) => match state.deleted_topics().get(id) {
            // A sweep deletes the objects only after the entry has expired in this log.
            Some(deleted) if is_owner && !deleted.is_expired => restored(state, topic, *id, points, ids, defaults),
            _ if state.topic_by_id(*id).is_some() => Err(TopicRefusal::Exists),
            _ => refuse("its remote.delete.delay.ms has passed"),
        },
        RestoreOrder::View(..) if is_owner || state.is_restoring() => refuse("the cluster owns the object store"),
        RestoreOrder::View(topic, id, points) => restored(state, topic, *id, points, ids, defaults),
        _ if !is_owner || !state.is_restoring() => refuse("the cluster has no open restore"),
        RestoreOrder::End => Ok(vec![Change::Restore(RestoreChange::Ended)]),
        RestoreOrder::Topic(topic, id, points, _) => restored(state, topic, *id, points, ids, defaults),
    }
}

/// Creates a topic whose partitions begin at `points`, in terms above all that they have had here.
fn restored(
    state: &ClusterState,
    topic: &NewTopic,
    id: TopicId,
    points: &[RestorePoint],
    ids: &mut ReplicaIds,
    defaults: &Defaults<'_>,
) -> Result<Vec<Change>, TopicRefusal> {
    if state.topic_by_id(id).is_some() {
        return Err(TopicRefusal::Exists);
    }
    let mut changes = create(state, topic, id, points.len(), ids, defaults)?;
    let deleted = state.deleted_topics().get(&id).map_or(0, |deleted| deleted.refoundings);
    for (number, point) in points.iter().enumerate() {
        let partition = TopicIdPartition { topic: id, partition: PartitionId(number as i32) };
        let earlier = state.restore_point(partition).map_or(0, |earlier| earlier.refoundings).max(deleted);
        let refoundings = point.refoundings.max(earlier + 1);
        if refoundings > REFOUNDINGS_MAX {
            return Err(TopicRefusal::InvalidRequest("the topic was restored or recovered too often".to_owned()));
        }
        changes.push(Change::Restore(RestoreChange::Partition(partition, RestorePoint { refoundings, ..*point })));
    }
    Ok(changes)
}

/// Creates a topic with `count` partitions, which may be more than one request of a client creates.
fn create(
    state: &ClusterState,
    topic: &NewTopic,
    id: TopicId,
    count: usize,
    ids: &mut ReplicaIds,
    defaults: &Defaults<'_>,
) -> Result<Vec<Change>, TopicRefusal> {
    let mut created = count.min(PARTITIONS_PER_REQUEST_MAX);
    let first = NewTopic { partitions: Some(created as i32), ..topic.clone() };
    let mut changes = topics::create_topic(state, &first, id, ids, defaults)?;
    while created < count {
        let mut staged = state.copy_for_topics();
        staged.stage(&changes);
        created = count.min(created + PARTITIONS_PER_REQUEST_MAX);
        changes.extend(topics::create_partitions(&staged, &topic.name, created as i32, None, ids, defaults)?);
    }
    Ok(changes)
}
