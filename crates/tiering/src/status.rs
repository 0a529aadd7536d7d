//! The size of each tier and the age of what is not uploaded, from the leaders of the partitions.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::store::rules;
use ailurus_cluster::store::{ITEMS_MAX, StoreQuery, call};
use ailurus_model::{NodeId, Offset, ShardId, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, Lane};
use serde::{Deserialize, Serialize};

use crate::shard::TieringShard;

/// Time within which another broker must answer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(2);
/// Upload intervals after which records count as late. They usually wait for at most two.
const LATE_INTERVALS: u32 = 3;
/// The least time after which records count as late.
const LATE_TIME_MIN: Duration = Duration::from_secs(20);

/// The two tiers of a partition, as its leader sees them.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct TierStatus {
    /// The broker that leads the partition.
    pub leader: NodeId,
    /// The first offset on the leader's disk.
    pub local_start: Offset,
    /// The size on the leader's disk.
    pub local_bytes: u64,
    /// The size in the store.
    pub remote_bytes: u64,
    /// The number of offsets that are not in the store.
    pub pending_offsets: u64,
    /// The time for which stable records have awaited their upload.
    pub pending_ms: u64,
    /// Whether `pending_ms` exceeds the delay that the settings allow.
    pub is_late: bool,
}

/// A broker's response to [`StoreQuery::Tiers`].
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct TierReport {
    partitions: Vec<(TopicIdPartition, TierStatus)>,
    /// A recent failure of the broker's work on the store.
    failure: Option<String>,
}

/// The tiered partitions of a cluster. Those whose leader has not answered are missing.
#[derive(Default, Debug)]
pub struct ClusterTiers {
    /// The status of each partition.
    pub partitions: BTreeMap<TopicIdPartition, TierStatus>,
    /// A recent failure of each broker that has had one.
    pub failures: BTreeMap<NodeId, String>,
}

/// Asks the leaders of all tiered partitions.
pub fn of_cluster(cluster: &TieringShard) -> rt::BorrowingFuture<'_, ClusterTiers> {
    Box::pin(
        cluster.shards().on_async(ShardId(0), Lane::Cluster, async |first: Rc<TieringShard>| ask_all(&first).await),
    )
}

async fn ask_all(cluster: &TieringShard) -> ClusterTiers {
    let (mut by_leader, mut tiers) = (BTreeMap::<NodeId, Vec<_>>::new(), ClusterTiers::default());
    for topic in cluster.state().topics().filter(|topic| cluster.topic_config(topic).remote_storage_enable) {
        for (id, placed) in topic.iter() {
            // The founder of a partition without a leader may be waiting for the store.
            let founder = placed.founders().first().filter(|_| placed.refoundings > 0).map(|founder| founder.broker);
            if let Some(broker) = cluster.leader(id).map(|(leader, _)| leader).or(founder) {
                by_leader.entry(broker).or_default().push(id);
            }
        }
    }
    for (leader, partitions) in by_leader {
        for part in partitions.chunks(ITEMS_MAX) {
            // This task outlives a request that was dropped.
            if cluster.is_stopping.get() {
                return tiers;
            }
            let report = match cluster.reachable_peers().get(&leader) {
                Some(peer) => call(peer, StoreQuery::Tiers(part.to_vec()), ANSWER_TIME_MAX).await.ok(),
                None if leader == cluster.node() => Some(of_broker(cluster, part.to_vec()).await),
                None => None,
            };
            let Some(TierReport { partitions, failure }) = report else { break };
            tiers.partitions.extend(partitions);
            tiers.failures.extend(failure.map(|failure| (leader, failure)));
        }
    }
    tiers
}

/// Returns the status of those `partitions` that this broker leads.
pub(crate) async fn of_broker(cluster: &TieringShard, partitions: Vec<TopicIdPartition>) -> TierReport {
    let of_shard = move |local: &Rc<TieringShard>| TierReport {
        partitions: partitions
            .iter()
            .filter_map(|id| Some((*id, of_partition(local, &*local.partition(*id)?)?)))
            .collect(),
        failure: match local.tiering() {
            Some(tiering) => tiering.recent_failure(),
            None => Some("remote.storage.url is not set".to_owned()),
        },
    };
    let mut all = TierReport::default();
    for TierReport { partitions, failure } in cluster.shards().map(Lane::Cluster, of_shard).await {
        all.partitions.extend(partitions);
        all.failure = all.failure.or(failure);
    }
    all
}

/// Returns the status of a partition of this shard, if it is tiered and leads.
pub fn of_partition(cluster: &TieringShard, partition: &Partition) -> Option<TierStatus> {
    let config = partition.config();
    let end = partition.high_watermark().filter(|_| config.remote_storage_enable)?;
    let (local_start, age) = (partition.local_start(), partition.remote().pending_upload_age());
    let uploaded = partition.remote().offsets().map_or(local_start, |offsets| offsets.end.max(local_start));
    let usual = (LATE_INTERVALS * rules::upload_interval(&cluster.settings())).max(LATE_TIME_MIN);
    let is_late = cluster.tiering().is_none_or(|tiering| {
        let lag_ms = rules::upload_rules(&config, tiering.sizes).lag_ms;
        age.saturating_sub(usual) > Duration::from_millis(lag_ms.unsigned_abs())
    });
    // A cluster that only reads the store of another one is not expected to upload.
    let is_view = cluster.tiering().is_some_and(|tiering| tiering.store().is_read_only())
        && cluster.state().store_owner().is_none_or(|owner| !owner.is_confirmed);
    let is_late = is_late && !is_view;
    Some(TierStatus {
        leader: cluster.node(),
        local_start,
        local_bytes: partition.size_bytes(),
        remote_bytes: partition.remote().bytes(),
        pending_offsets: end.since(uploaded).max(0).unsigned_abs(),
        pending_ms: age.as_millis() as u64,
        is_late: is_late && rules::copies(&config),
    })
}

/// Returns a partition as `TOPIC:NUMBER`, or with the id of its topic if that is deleted.
pub(super) fn name_of(cluster: &ClusterShard, id: TopicIdPartition) -> String {
    cluster
        .state()
        .topic_by_id(id.topic)
        .map_or_else(|| id.to_string(), |topic| format!("{}:{}", topic.name, id.partition))
}
