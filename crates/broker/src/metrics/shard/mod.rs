//! Collects the numbers of one shard, which `topics`, `runtime` and `storage` name.

pub(crate) mod runtime;
pub(crate) mod storage;
pub(crate) mod topics;

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_admin::Family;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::shard::damage::LocatedDamage;
use ailurus_model::ShardId;
use ailurus_rt::{self as rt, ShardStats};
use ailurus_storage::StorageStats;

/// Time in milliseconds beyond `transaction.max.timeout.ms` after which an open transaction counts
/// as late. It is five minutes, as in Kafka (KIP-664).
const LATE_AFTER_MS: i64 = 5 * 60 * 1000;

/// The numbers of one shard.
#[derive(Default)]
pub(crate) struct ShardMetrics {
    pub(crate) reactor: ShardStats,
    pub(crate) storage: StorageStats,
    /// Per topic: partitions on this shard; appended records, bytes and batches; bytes on disk.
    pub(crate) topics: BTreeMap<String, TopicCounts>,
    pub(crate) leaders: u64,
    /// Number of partitions that this shard leads and that have a late transaction.
    pub(crate) late_transactions: u64,
    pub(crate) view: ClusterCounts,
    pub(crate) damages: Vec<Damaged>,
}

/// A damaged range of offsets in a partition.
#[derive(Default)]
pub(crate) struct Damaged {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) from: i64,
    pub(crate) count: i64,
}

/// Numbers about the whole cluster. They are the same on every shard, so only the first shard
/// reports them.
#[derive(Clone, Copy, Default)]
pub(crate) struct ClusterCounts {
    pub(crate) topics: u64,
    pub(crate) partitions: u64,
    pub(crate) without_leader: u64,
}

#[derive(Default)]
pub(crate) struct TopicCounts {
    pub(crate) partitions: u64,
    pub(crate) records: u64,
    pub(crate) bytes: u64,
    pub(crate) batches: u64,
    pub(crate) size: u64,
    /// Number of offsets between the last stable offsets and the high watermarks.
    pub(crate) unstable: u64,
}

pub(crate) async fn ask_shard(cluster: &Rc<ClusterShard>) -> ShardMetrics {
    let mut topics: BTreeMap<String, TopicCounts> = BTreeMap::new();
    let (mut leaders, mut late_transactions) = (0, 0);
    let late_before_ms = rt::unix_ms() - i64::from(cluster.settings().transaction_max_timeout_ms) - LATE_AFTER_MS;
    for partition in cluster.partitions() {
        rt::yield_if_needed().await;
        let state = cluster.state();
        // The topic is being deleted: it is no longer in the cluster state, but its partition is
        // not closed yet.
        let Some(topic) = state.topic_by_id(partition.id().topic) else { continue };
        let counts = topics.entry(topic.name.to_string()).or_default();
        let stats = partition.stats();
        counts.partitions += 1;
        counts.records += stats.records_in;
        counts.bytes += stats.bytes_in;
        counts.batches += stats.batches_in;
        counts.size += partition.size_bytes();
        if let Some(high_watermark) = partition.high_watermark() {
            leaders += 1;
            counts.unstable += (high_watermark.0 - partition.stable_below(high_watermark).0).unsigned_abs();
            late_transactions += u64::from(partition.oldest_transaction_ms().is_some_and(|ms| ms < late_before_ms));
        }
    }
    // Every shard has the same view of the cluster, so only one reports it.
    let view = if rt::this_shard() == ShardId(0) { view(cluster).await } else { ClusterCounts::default() };
    let damaged = |located: LocatedDamage| Damaged {
        topic: located.topic.as_deref().unwrap_or_default().to_owned(),
        partition: located.partition.partition.0,
        from: located.damage.from.0,
        count: located.damage.to.0 - located.damage.from.0,
    };
    let damages = cluster.damages().into_iter().map(damaged).collect();
    ShardMetrics {
        reactor: rt::stats(),
        storage: cluster.storage().stats(),
        topics,
        leaders,
        late_transactions,
        view,
        damages,
    }
}

async fn view(cluster: &Rc<ClusterShard>) -> ClusterCounts {
    let topics = cluster.state().topics().len() as u64;
    let partitions: Vec<_> =
        cluster.state().topics().flat_map(|topic| topic.iter()).map(|(partition, _)| partition).collect();
    let mut view = ClusterCounts { topics, partitions: partitions.len() as u64, without_leader: 0 };
    for partition in partitions {
        rt::yield_if_needed().await;
        view.without_leader += u64::from(cluster.leader(partition).is_none());
    }
    view
}

/// Returns a family with one counter per shard.
pub(crate) fn counters(
    shards: &[ShardMetrics],
    name: &'static str,
    help: &'static str,
    of: fn(&ShardMetrics) -> u64,
) -> Family {
    let numbered = shards.iter().enumerate();
    numbered.fold(Family::counter(name, help), |family, (shard, stats)| family.count(&[("shard", &shard)], of(stats)))
}

/// Returns a family with one fractional counter per shard.
pub(crate) fn amounts(
    shards: &[ShardMetrics],
    name: &'static str,
    help: &'static str,
    of: fn(&ShardMetrics) -> f64,
) -> Family {
    let numbered = shards.iter().enumerate();
    numbered.fold(Family::counter(name, help), |family, (shard, stats)| family.amount(&[("shard", &shard)], of(stats)))
}

/// Returns a family with one gauge per shard.
pub(crate) fn gauges(
    shards: &[ShardMetrics],
    name: &'static str,
    help: &'static str,
    of: fn(&ShardMetrics) -> f64,
) -> Family {
    let numbered = shards.iter().enumerate();
    numbered.fold(Family::gauge(name, help), |family, (shard, stats)| family.level(&[("shard", &shard)], of(stats)))
}
