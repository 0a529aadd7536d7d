//! Keeps the committed offsets in tiered topics in the object store, for a restore.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_coordinator::{FetchedPartition, Groups, OffsetsPartition};
use ailurus_model::PartitionId;
use ailurus_rt as rt;

use super::format::{EntryVersion, ManifestEntry, SavedContent, SavedGroup};
use super::writer::ManifestWriter;
use crate::shard::{Tiering, TieringShard};

/// Saves the offsets of this shard's `groups` once in each upload interval in which they may have
/// changed, until it is dropped.
pub(crate) async fn run(cluster: Rc<TieringShard>, tiering: Rc<Tiering>, groups: Groups) {
    let (mut writer, mut saved) = (ManifestWriter::default(), None);
    loop {
        // An operator may ask for the offsets before the interval has passed.
        _ = rt::timeout(ManifestWriter::interval(&cluster), tiering.groups_wanted.notified()).await;
        let serving = groups.partitions_here();
        // A change of the cluster's state may have turned tiering on for a topic.
        let current =
            Some((cluster.state().revision(), serving.iter().map(OffsetsPartition::position).collect::<Vec<_>>()));
        if !ManifestWriter::is_needed(&cluster) || (current == saved && !writer.has_lost(&cluster).await) {
            continue;
        }
        let (revision, mut entries, mut ends) = (cluster.state().revision(), Vec::new(), BTreeMap::new());
        for served in &serving {
            let (_, _, end) = served.position();
            if let Some(entry) = entry(&cluster, served).await {
                ends.insert(entry.partition, end);
                entries.push(entry);
            }
        }
        if writer.save(&cluster, &mut entries.into_iter()).await {
            tiering.saved_groups.replace((revision, ends));
            saved = current;
        }
    }
}

/// Returns the entry of a partition, unless its leadership ends meanwhile.
async fn entry(cluster: &ClusterShard, served: &OffsetsPartition) -> Option<ManifestEntry> {
    let (partition, term, end) = served.position();
    let (version, mut groups) = (EntryVersion::now(term, end.0.unsigned_abs()), Vec::new());
    for id in served.group_ids()? {
        let mut offsets = Vec::new();
        for (name, partitions) in served.offsets(&id)? {
            let state = cluster.state();
            let Some(topic) = state.topic(&name).filter(|it| cluster.topic_config(it).remote_storage_enable) else {
                continue;
            };
            let saved = |it: FetchedPartition| (topic.partition(PartitionId(it.partition)), it.offset, it.metadata);
            offsets.extend(partitions.into_iter().map(saved));
        }
        groups.extend((!offsets.is_empty()).then_some(SavedGroup { id: id.to_string(), offsets }));
        rt::yield_if_needed().await;
    }
    Some(ManifestEntry { partition, version, content: SavedContent::Groups(groups) })
}
