//! The explanation of one partition, as `ailurus explain partition` gives it.

use ailurus_cluster::health::{PartitionHealth, survey};
use ailurus_model::{NodeId, PartitionId};
use ailurus_security::acl::Operation;
use ailurus_wire::describe_balance::ReplicaBalance;
use serde::Serialize;

use super::leadership::LeaderCandidates;
use super::map::percent;
use super::rights;
use crate::http::{ApiCaller, ApiError, Json, Path};
use crate::shard::WorkContext;

/// The place of a partition, its load, and the reason why it moves or stays.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct PartitionExplanation {
    topic: String,
    partition: i32,
    /// `staying`, `proposed`, `copying`, `switching`, `waiting` or `blocked`.
    state: String,
    /// The reason why the partition moves, or why it does not.
    reason: String,
    leader: Option<i32>,
    /// The reason why another broker leads than the preferred one.
    substitution: Option<String>,
    /// The brokers before the move. The first one is the preferred leader.
    from: Vec<i32>,
    /// The brokers after the move. The same as `from` if the partition stays.
    to: Vec<i32>,
    left_bytes: i64,
    time_left_ms: Option<u64>,
    /// The reason for the last move that has ended.
    last_move: Option<String>,
    last_move_age_ms: Option<u64>,
    replicas: Vec<ExplainedReplica>,
}

/// One replica of an explained partition.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ExplainedReplica {
    broker: i32,
    shard: Option<u16>,
    /// Whether the replica leads, is in sync, or why not. Null while a move adds or removes it.
    condition: Option<String>,
    /// The CPU time as a percentage of one core.
    cpu_percent: f64,
    bytes_in_per_second: i64,
    bytes_out_per_second: i64,
    size_bytes: i64,
    /// The reason for which the replica last changed its shard.
    relocation: Option<String>,
}

/// Explains why a partition moves or stays. Also needs the right Describe on the topic.
#[cfg_attr(test, utoipa::path(get, path = "/cores/partitions/{topic}/{partition}", tag = "cores",
    operation_id = "explain_partition", params(("topic" = String, Path), ("partition" = i32, Path, minimum = 0)),
    responses((status = 200, body = PartitionExplanation))))]
pub(super) async fn explain(
    caller: ApiCaller,
    Path((topic, partition)): Path<(String, i32)>,
) -> Result<Json<PartitionExplanation>, ApiError> {
    caller.run(async move |context: WorkContext| explanation(&context, &topic, partition).await).await.map(Json)
}

async fn explanation(context: &WorkContext, topic: &str, partition: i32) -> Result<PartitionExplanation, ApiError> {
    let cluster = context.shard.cluster();
    if !context.shard.has_controller().await {
        rights::require(context, Operation::Describe).await?;
        return Err(ApiError::unavailable("there is no controller, so no partition moves and none can be explained"));
    }
    context.client.topic(topic, false).await?;
    let missing = || ApiError::not_found(format!("topic {topic} has no partition {partition}"));
    let balance = context.client.describe_balance(Some(topic), false).await?;
    let found = balance.partitions.into_iter().find(|it| it.partition_index == partition).ok_or_else(missing)?;
    let id = cluster.state().topic(topic).ok_or_else(missing)?.partition(PartitionId(partition));
    let health = survey::partition(&cluster, id);
    Ok(PartitionExplanation {
        topic: topic.to_owned(),
        partition,
        state: found.state.to_string(),
        reason: found.reason.to_string(),
        leader: Some(found.leader_id).filter(|leader| *leader >= 0),
        substitution: LeaderCandidates::of(&cluster, id).and_then(|leadership| leadership.substitution(&cluster)),
        left_bytes: found.bytes_left,
        time_left_ms: u64::try_from(found.time_left_ms).ok(),
        last_move: found.last_move.as_deref().map(str::to_owned),
        last_move_age_ms: u64::try_from(found.last_move_age_ms).ok(),
        replicas: found.replicas.iter().map(|it| replica(it, health.as_ref())).collect(),
        from: found.origin,
        to: found.target,
    })
}

fn replica(replica: &ReplicaBalance, health: Option<&PartitionHealth>) -> ExplainedReplica {
    ExplainedReplica {
        broker: replica.broker_id,
        shard: u16::try_from(replica.shard).ok(),
        condition: health.and_then(|it| it.condition_on(NodeId(replica.broker_id))).map(|it| it.to_string()),
        cpu_percent: percent(replica.cpu_micros.unsigned_abs()),
        bytes_in_per_second: replica.bytes_in,
        bytes_out_per_second: replica.bytes_out,
        size_bytes: replica.size_bytes,
        relocation: replica.relocation.as_deref().map(str::to_owned),
    }
}
