//! The part of tiered storage in the response to DescribeHealth.

use ailurus_cluster::ClusterShard;
use ailurus_cluster::health::Finding;
use ailurus_model::TopicIdPartition;
use ailurus_service::HealthInquiry;
use ailurus_wire::describe_health::TierHealth;

use crate::shard::TieringShard;
use crate::status::{self, ClusterTiers};
use crate::{concerns, damage, findings};

pub(super) async fn inquire(cluster: &TieringShard, inquiry: HealthInquiry<'_>) -> Vec<Finding> {
    let HealthInquiry { health, topic, response } = inquiry;
    let mut found = Vec::new();
    found.extend(findings::of_store_damage(health, &damage::report::of_cluster(cluster).await));
    let tiers = status::of_cluster(cluster).await;
    found.extend(findings::of_store(health, &concerns::of_cluster(cluster).await));
    found.extend(findings::of_tiers(health, &tiers, cluster.state().is_restoring()));
    response.tiers = tier_answers(cluster, &tiers, topic);
    found
}

/// Returns the tiers of the partitions of `only`, or else the sums for all tiered topics.
fn tier_answers(cluster: &ClusterShard, tiers: &ClusterTiers, only: Option<&str>) -> Vec<TierHealth> {
    let (state, mut answers) = (cluster.state(), Vec::new());
    let wanted = state.topics().filter(|topic| only.is_none_or(|name| *topic.name == *name));
    for topic in wanted.filter(|topic| cluster.topic_config(topic).remote_storage_enable) {
        let answer = |(id, _): (TopicIdPartition, _)| {
            let status = tiers.partitions.get(&id)?;
            Some(TierHealth {
                topic: (*topic.name).into(),
                partition_index: id.partition.0,
                local_start_offset: status.local_start.0,
                local_bytes: status.local_bytes as i64,
                remote_bytes: status.remote_bytes as i64,
                pending_offsets: status.pending_offsets as i64,
                pending_ms: status.pending_ms as i64,
                unknown_partitions: 0,
            })
        };
        let known = topic.iter().filter_map(answer);
        let unknown_partitions = topic.partitions.len() as i32;
        let none =
            TierHealth { topic: (*topic.name).into(), partition_index: -1, unknown_partitions, ..Default::default() };
        if only.is_some() { answers.extend(known) } else { answers.push(known.fold(none, add_tier)) }
    }
    answers
}

fn add_tier(sum: TierHealth, part: TierHealth) -> TierHealth {
    TierHealth {
        local_bytes: sum.local_bytes + part.local_bytes,
        remote_bytes: sum.remote_bytes + part.remote_bytes,
        pending_offsets: sum.pending_offsets + part.pending_offsets,
        pending_ms: sum.pending_ms.max(part.pending_ms),
        unknown_partitions: sum.unknown_partitions - 1,
        ..sum
    }
}
