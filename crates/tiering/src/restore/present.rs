//! Compares a topic that the cluster has with its saved state. A cluster that has started from a
//! backup has its topics under the same ids as the store, but may have older lists.

use super::report::RestoreError;
use crate::admission::rules::{is_restored_since, lacks_tier};
use crate::concerns;
use crate::manifests::catalog::ManifestCatalog;
use crate::manifests::format::SavedTopic;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::state::Topic;

/// The reason why a topic that is behind is not replaced: it may have records that the store lacks.
const BEHIND: &str = "the cluster has an older state of it than the store; copy the records that it has received \
                      since, delete it, and restore again";

/// Returns why the topic with the id of `saved` cannot stay as it is.
pub(super) async fn objection(
    cluster: &ClusterShard,
    catalog: &ManifestCatalog,
    saved: &SavedTopic,
) -> Result<Option<String>, RestoreError> {
    let ids: Vec<_> = {
        let state = cluster.state();
        if lacks_tier(&state, saved) {
            return Ok(Some(BEHIND.to_owned()));
        }
        let tiered = state.topic_by_id(saved.id).filter(|topic| cluster.topic_config(topic).remote_storage_enable);
        tiered.into_iter().flat_map(Topic::iter).map(|(id, _)| id).collect()
    };
    let mut lists = Vec::new();
    for id in ids {
        let found = catalog.root(id)?.filter(|(_, version)| !is_restored_since(&cluster.state(), id, version.term));
        lists.extend(found.map(|(root, version)| (id, version.term, root.position())));
    }
    let led = concerns::led_lists(cluster, lists.iter().map(|(id, ..)| *id).collect()).await;
    if lists.iter().any(|(id, term, position)| led.get(id).is_some_and(|led| led.is_behind_former(*term, position))) {
        return Ok(Some(BEHIND.to_owned()));
    }
    let unled = lists.iter().find(|(id, ..)| !led.contains_key(id));
    Ok(unled
        .map(|(id, ..)| format!("it cannot be compared with the store while partition {} has no leader", id.partition)))
}
