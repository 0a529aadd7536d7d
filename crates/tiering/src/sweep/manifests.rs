//! Finds the manifests that their writers have left behind, because a leader has changed or a topic
//! has expired, and the restore points that no partition has.

use std::collections::BTreeSet;
use std::time::Duration;

use ailurus_cluster::metadata::change::CONTROLLER;
use ailurus_cluster::store::restore_point::{self, RESTORE_POINTS_FOLDER};
use ailurus_model::{TopicId, TopicIdPartition};
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};

use crate::manifests::format::ManifestName;
use crate::manifests::index::ManifestIndex;
use crate::manifests::writer::ManifestWriter;
use crate::ownership;
use crate::shard::TieringShard;

/// Time beyond two upload intervals for which the manifests of former owners outlive a restore.
/// Until the coordinators have saved the restored offsets, only these manifests have them.
const HANDOVER_TIME: Duration = Duration::from_secs(20);

/// Returns whether this cluster has saved everything that it has restored, if its restore was
/// finished at `finished_at` or earlier.
pub(super) fn is_handed_over(cluster: &TieringShard, finished_at: rt::Instant) -> bool {
    finished_at.elapsed() >= 2 * ManifestWriter::interval(cluster) + HANDOVER_TIME
}

/// Returns the manifests in which no entry counts. The state must be at least as new as `index`.
pub(super) fn replaced(
    cluster: &TieringShard,
    index: &ManifestIndex,
    expired: &BTreeSet<TopicId>,
    keeps_former: bool,
) -> Vec<ManifestName> {
    let (state, generation) = (cluster.state(), ownership::generation(cluster));
    let is_kept = |id: TopicIdPartition| {
        let is_restorable = state.deleted_topics().contains_key(&id.topic) && !expired.contains(&id.topic);
        // Only a restore gives up the list of a topic that this cluster has never known.
        let is_unknown = || {
            let is_saved_here = index.list(id).is_some_and(|saved| saved.manifest.generation == generation);
            is_saved_here && !expired.contains(&id.topic)
        };
        id == CONTROLLER || state.partition(id).is_some() || is_restorable || is_unknown()
    };
    let mut names = index.replaced(is_kept);
    names.retain(|name| name.generation >= generation || !keeps_former);
    names
}

/// Returns the ids and the names of the restore points that no partition has, or may get.
pub(super) async fn unused_restore_points(
    cluster: &TieringShard,
    store: &ObjectStore,
) -> Result<Vec<(u128, String)>, ObjectStoreError> {
    if cluster.state().restore().is_none() {
        return Ok(Vec::new());
    }
    let names = store.list_all(RESTORE_POINTS_FOLDER).await?;
    let state = cluster.state();
    let used: BTreeSet<u128> = state.restore().iter().flat_map(|it| it.points.values()).map(|it| it.object).collect();
    let restorable = || state.deleted_topics().iter().filter(|(_, topic)| !topic.is_expired);
    let may_get = |id: u128| restorable().any(|(topic, _)| restore_point::may_belong_to(id, *topic));
    let with_id = names.into_iter().filter_map(|name| Some((restore_point::id_of(&name)?, name)));
    Ok(with_id.filter(|(id, _)| !used.contains(id) && !may_get(*id)).collect())
}
