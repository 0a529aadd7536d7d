//! Keeps the committed offsets in tiered topics in the object store, for a restore.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_model::PartitionId;
use ailurus_rt as rt;
use ailurus_tiering::TieringShard;
use ailurus_tiering::manifests::format::{EntryVersion, ManifestEntry, SavedContent, SavedGroup};
use ailurus_tiering::manifests::writer::ManifestWriter;

use crate::group::driver::{GroupRuntime, is_there};
use crate::group::request::{FetchRequest, FetchedPartition};
use crate::group::stm::GroupStm;

/// Saves the offsets of this shard's `runtimes` once in each upload interval in which they may have
/// changed, until it is dropped.
pub(crate) async fn run(cluster: Rc<TieringShard>, runtimes: impl Fn() -> Vec<Rc<GroupRuntime>>) {
    let (mut writer, mut saved) = (ManifestWriter::default(), None);
    loop {
        ManifestWriter::until_groups_due(&cluster).await;
        let mut serving = runtimes();
        serving.retain(|runtime| runtime.check_serving().is_ok());
        let position =
            |runtime: &Rc<GroupRuntime>| (runtime.log().partition().id(), runtime.log().term(), runtime.log().end());
        // A change of the cluster's state may have turned tiering on for a topic.
        let current = Some((cluster.state().revision(), serving.iter().map(position).collect::<Vec<_>>()));
        if !ManifestWriter::is_needed(&cluster) || (current == saved && !writer.has_lost(&cluster).await) {
            continue;
        }
        let (revision, mut entries, mut ends) = (cluster.state().revision(), Vec::new(), BTreeMap::new());
        for runtime in &serving {
            let end = runtime.log().end();
            if let Some(entry) = entry(&cluster, runtime).await {
                ends.insert(entry.partition, end);
                entries.push(entry);
            }
        }
        if writer.save(&cluster, &mut entries.into_iter()).await {
            ManifestWriter::note_saved_groups(&cluster, revision, ends);
            saved = current;
        }
    }
}

/// Returns the entry of a partition, unless its leadership ends meanwhile.
async fn entry(cluster: &ClusterShard, runtime: &GroupRuntime) -> Option<ManifestEntry> {
    let version = EntryVersion::now(runtime.log().term(), runtime.log().end().0.unsigned_abs());
    let mut groups = Vec::new();
    for id in runtime.look(GroupStm::group_ids).ok()? {
        let request = FetchRequest {
            group_id: id.to_string(),
            member_id: String::new(),
            member_epoch: -1,
            require_stable: false,
            topics: None,
        };
        // A share group refuses the request, because it has no committed offsets.
        let fetched = runtime.look(|stm| stm.fetch(&request, |name, id| is_there(cluster, name, id))).ok()?;
        let mut offsets = Vec::new();
        for (name, partitions) in fetched.unwrap_or_default() {
            let state = cluster.state();
            let Some(topic) = state.topic(&name).filter(|it| cluster.topic_config(it).remote_storage_enable) else {
                continue;
            };
            let saved = |it: FetchedPartition| (topic.partition(PartitionId(it.partition)), it.offset, it.metadata);
            offsets.extend(partitions.into_iter().map(saved));
        }
        groups.extend((!offsets.is_empty()).then_some(SavedGroup { id: request.group_id, offsets }));
        rt::yield_if_needed().await;
    }
    Some(ManifestEntry { partition: runtime.log().partition().id(), version, content: SavedContent::Groups(groups) })
}
