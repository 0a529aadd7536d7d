//! The damage in the store that the leaders of partitions know, for health and metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::store::{StoreQuery, call};
use ailurus_model::{NodeId, Offset, ShardId, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, Lane};
use serde::{Deserialize, Serialize};

/// Time within which another broker must answer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(2);
/// Partitions in the response of a broker. Each takes less than 400 bytes.
const PARTITIONS_MAX: usize = 1000;

/// The damaged objects of one partition.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoreDamage {
    /// The number of objects that are missing or damaged.
    pub objects: u64,
    /// The number of offsets that cannot be read from the store.
    pub offsets: u64,
    /// Whether a repair has found no good copy for some of them.
    pub is_beyond_repair: bool,
    /// A sentence about one of the objects.
    pub example: String,
}

/// Asks the brokers that lead tiered partitions. Those that do not answer are left out.
pub fn of_cluster(cluster: &ClusterShard) -> rt::BorrowingFuture<'_, BTreeMap<TopicIdPartition, StoreDamage>> {
    Box::pin(
        cluster.sharded().on_async(ShardId(0), Lane::Cluster, async |first: Rc<ClusterShard>| ask_all(&first).await),
    )
}

async fn ask_all(cluster: &ClusterShard) -> BTreeMap<TopicIdPartition, StoreDamage> {
    let mut leaders = BTreeSet::<NodeId>::new();
    for topic in cluster.state().topics().filter(|topic| cluster.topic_config(topic).remote_storage_enable) {
        leaders.extend(topic.iter().filter_map(|(id, _)| Some(cluster.leader(id)?.0)));
    }
    let mut all = BTreeMap::new();
    for leader in leaders {
        all.extend(match cluster.reachable_peers().get(&leader) {
            Some(peer) => call(peer, StoreQuery::StoreDamage, ANSWER_TIME_MAX).await.unwrap_or_default(),
            None if leader == cluster.node() => of_broker(cluster).await,
            None => Vec::new(),
        });
    }
    all
}

/// Returns the damage of the partitions that this broker leads.
pub(crate) async fn of_broker(cluster: &ClusterShard) -> Vec<(TopicIdPartition, StoreDamage)> {
    let of_shard = |local: &Rc<ClusterShard>| -> Vec<_> {
        local.partitions().iter().filter_map(|partition| Some((partition.id(), of_partition(partition)?))).collect()
    };
    cluster.sharded().map(Lane::Cluster, of_shard).await.into_iter().flatten().take(PARTITIONS_MAX).collect()
}

/// Returns the damage of a partition of this shard, if it leads and knows any.
pub fn of_partition(partition: &Partition) -> Option<StoreDamage> {
    let mut known = partition.remote().damage();
    known.sort_by_key(|(damage, _)| damage.offsets.start);
    let (example, is_beyond_repair) = known.iter().find(|(_, is_beyond_repair)| *is_beyond_repair).or(known.first())?;
    let (mut offsets, mut counted_below) = (0, Offset::ZERO);
    for (damage, _) in known.iter().filter(|(damage, _)| !damage.is_readable) {
        offsets += damage.offsets.end.since(damage.offsets.start.max(counted_below)).max(0).unsigned_abs();
        counted_below = counted_below.max(damage.offsets.end);
    }
    let objects = known.iter().map(|(damage, _)| &damage.name).collect::<BTreeSet<_>>().len() as u64;
    Some(StoreDamage { objects, offsets, is_beyond_repair: *is_beyond_repair, example: example.to_string() })
}
