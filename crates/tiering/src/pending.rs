//! The records and manifests that the store lacks: for `ailurus storage upload`, which also makes
//! them urgent, and for the log of a broker that stops.
//!
//! The command asks every broker again and again, and remembers the ends that it waits for. So a
//! broker keeps no state for it, and a new leader continues where another has stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::OFFSETS_TOPIC;
use ailurus_cluster::store::rules;
use ailurus_model::{Offset, Revision, TopicId, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, Lane};

use crate::shard::{Tiering, TieringShard};

/// Time for which a request makes uploads urgent. The command asks several times within it.
const URGENT_TIME: Duration = Duration::from_secs(3);
/// Topics that the warning of a stop names. Further ones are only counted.
const NAMED_MAX: usize = 10;

/// The progress of one partition, as its leader sees it.
#[derive(Clone, Copy, Debug)]
pub struct PartitionProgress {
    /// A tiered partition, or one of `__consumer_offsets`.
    pub id: TopicIdPartition,
    /// The high watermark.
    pub end: Offset,
    /// The last stable offset, from which an open transaction holds uploads back.
    pub stable_end: Offset,
    /// The offset up to which a restore has the partition. `None` until this leader has saved it.
    pub saved_end: Option<Offset>,
    /// The size of the stable records that are not uploaded.
    pub pending_bytes: u64,
    /// Whether uploads are paused, and the store lacks records.
    pub is_paused: bool,
}

/// The progress of one broker.
#[derive(Debug, Default)]
pub struct BrokerProgress {
    /// The partitions that the broker leads.
    pub partitions: Vec<PartitionProgress>,
    /// Whether this broker has saved the cluster's state of the wanted revision.
    pub is_cluster_saved: bool,
    /// A recent failure of the broker's work on the store.
    pub failure: Option<String>,
}

/// Makes the uploads of `topics` on this broker urgent, and returns their progress. Manifests count
/// only if they have the cluster's state of `revision`.
pub async fn upload_now(cluster: &TieringShard, topics: BTreeSet<TopicId>, revision: Revision) -> BrokerProgress {
    let of_shard = move |local: &Rc<TieringShard>| {
        let Some(tiering) = local.tiering() else { return BrokerProgress::default() };
        let offsets = local.state().topic(OFFSETS_TOPIC).map(|topic| topic.id);
        let progress = |partition: &Rc<Partition>| match partition.id().topic {
            topic if !topics.contains(&topic) => None,
            topic if Some(topic) == offsets => hurry_groups(tiering, partition, revision),
            _ => hurry_records(tiering, partition),
        };
        BrokerProgress {
            partitions: local.partitions().iter().filter_map(progress).collect(),
            is_cluster_saved: tiering.saved_revision.get() >= revision,
            failure: tiering.recent_failure(),
        }
    };
    let mut all = BrokerProgress::default();
    for shard in cluster.shards().map(Lane::Cluster, of_shard).await {
        all.partitions.extend(shard.partitions);
        all.is_cluster_saved |= shard.is_cluster_saved;
        all.failure = all.failure.or(shard.failure);
    }
    all
}

fn hurry_records(tiering: &Tiering, partition: &Partition) -> Option<PartitionProgress> {
    let (id, end, pending_bytes) =
        (partition.id(), partition.high_watermark()?, partition.remote().pending_upload_bytes());
    if pending_bytes > 0 {
        tiering.urgent.borrow_mut().insert(id, rt::now() + URGENT_TIME);
    }
    let is_paused = partition.config().remote_log_copy_disable && partition.remote().uploaded_end() < end;
    let (stable_end, saved_end) = (partition.stable_below(end), partition.remote().saved_end());
    Some(PartitionProgress { id, end, stable_end, saved_end, pending_bytes, is_paused })
}

fn hurry_groups(tiering: &Tiering, partition: &Partition, revision: Revision) -> Option<PartitionProgress> {
    let (id, end, saved) = (partition.id(), partition.high_watermark()?, tiering.saved_groups.borrow());
    let saved_end = saved.1.get(&id).copied().filter(|_| saved.0 >= revision);
    if saved_end.is_none_or(|saved| saved < end) {
        tiering.groups_wanted.notify_all();
    }
    Some(PartitionProgress { id, end, stable_end: end, saved_end, pending_bytes: 0, is_paused: false })
}

/// Returns a sentence about the records and offsets on this broker that a restore would lack, if
/// there are any. Followers count too, because no leader may be left when a whole cluster stops.
pub async fn left_behind(cluster: &TieringShard) -> Option<String> {
    cluster.tiering()?;
    let (mut by_topic, mut lacks_groups) = (BTreeMap::<TopicId, u64>::new(), false);
    for (partitions, groups) in cluster.shards().map(Lane::Cluster, |local: &Rc<TieringShard>| of_shard(local)).await {
        partitions.into_iter().for_each(|(topic, offsets)| *by_topic.entry(topic).or_default() += offsets);
        lacks_groups |= groups;
    }
    let state = cluster.state();
    let named =
        by_topic.iter().filter_map(|(id, offsets)| Some(format!("{offsets} of {}", state.topic_by_id(*id)?.name)));
    let mut named: Vec<_> = named.collect();
    if named.len() > NAMED_MAX {
        let others = named.split_off(NAMED_MAX).len();
        named.push(format!("and those of {others} further topics"));
    }
    let has_tiers = state.topics().any(|topic| rules::copies(&cluster.topic_config(topic)));
    let records =
        (!named.is_empty()).then(|| format!("offsets that are not uploaded or in no manifest: {}", named.join(", ")));
    let groups = (lacks_groups && has_tiers).then(|| "the latest commits of groups may not be uploaded".to_owned());
    let parts: Vec<_> = records.into_iter().chain(groups).collect();
    (!parts.is_empty()).then(|| parts.join("; "))
}

/// Returns the offsets that each partition of this shard lacks in the store, and whether groups
/// have changed since they were saved.
fn of_shard(cluster: &TieringShard) -> (Vec<(TopicId, u64)>, bool) {
    let (offsets, partitions) = (cluster.state().topic(OFFSETS_TOPIC).map(|topic| topic.id), cluster.partitions());
    let lacking = |partition: &Rc<Partition>| {
        // Only a leader knows what its manifests have.
        let saved = partition.remote().saved_end().unwrap_or_else(|| partition.remote().uploaded_end());
        let count = partition.replica().committed_end().since(saved);
        (count > 0).then(|| (partition.id().topic, count.unsigned_abs()))
    };
    let is_unsaved = |partition: &Rc<Partition>| {
        let saved = cluster.tiering().and_then(|tiering| tiering.saved_groups.borrow().1.get(&partition.id()).copied());
        partition.high_watermark().is_some_and(|end| end > saved.unwrap_or(partition.log_start()))
    };
    (
        partitions.iter().filter(|partition| partition.config().remote_storage_enable).filter_map(lacking).collect(),
        partitions.iter().filter(|partition| Some(partition.id().topic) == offsets).any(is_unsaved),
    )
}
