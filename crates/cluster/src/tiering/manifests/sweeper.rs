//! Deletes the manifests that their writers have left behind, because a leader has changed or a
//! topic was deleted, and the origins of deleted topics.

use std::collections::BTreeSet;
use std::time::Duration;

use ailurus_model::Revision;
use ailurus_rt::{self as rt, ObjectStoreError};

use super::catalog::ManifestCatalog;
use super::format::{Manifest, ManifestError, SavedContent};
use super::saving;
use super::writer::ManifestWriter;
use crate::metadata::change::CONTROLLER;
use crate::shard::ClusterShard;
use crate::tiering::claim::{self, ClaimError};
use crate::tiering::origin::{self, ORIGINS_FOLDER};
use crate::tiering::shard::Tiering;

/// Time after which all manifests are read although nothing seems to have changed.
const READ_INTERVAL: Duration = Duration::from_secs(3600);
/// Time beyond two upload intervals for which the manifests of former owners outlive a restore.
/// Until the coordinators have saved the restored offsets, only these manifests have them.
const HANDOVER_TIME: Duration = Duration::from_secs(20);

/// The result of the controller's last sweep of the manifests.
#[derive(Default)]
pub(in crate::tiering) struct ManifestSweeper {
    /// The number of manifests after the sweep, the revision of the cluster's state, and the time.
    last: Option<(usize, Revision, rt::Instant)>,
    /// When a sweep first saw that no restore is open.
    finished_at: Option<rt::Instant>,
}

impl ManifestSweeper {
    /// Reads all manifests and deletes the replaced ones. Does nothing if their number and the
    /// cluster's state are unchanged.
    pub(in crate::tiering) async fn sweep(
        &mut self,
        cluster: &ClusterShard,
        tiering: &Tiering,
    ) -> Result<(), ClaimError> {
        let (mut names, revision) = (ManifestCatalog::names_in(tiering.store()).await?, cluster.state().revision());
        self.finished_at = (!cluster.state().is_restoring()).then(|| self.finished_at.unwrap_or_else(rt::now));
        if self.finished_at.is_none_or(|at| at.elapsed() < 2 * ManifestWriter::interval(cluster) + HANDOVER_TIME) {
            names.retain(|name| name.generation >= cluster.state().restore().map_or(0, |it| it.generation));
        }
        if self
            .last
            .is_some_and(|(count, known, at)| (count, known) == (names.len(), revision) && at.elapsed() < READ_INTERVAL)
        {
            return Ok(());
        }
        let mut catalog = ManifestCatalog::default();
        for name in &names {
            match Manifest::read(tiering.store(), *name).await {
                Ok(mut manifest) => {
                    // Only the versions matter here.
                    manifest.0.iter_mut().for_each(|entry| entry.content = SavedContent::Root(Vec::new()));
                    catalog.add(*name, manifest);
                }
                Err(ManifestError::Store(ObjectStoreError::NotFound)) => {}
                Err(ManifestError::Store(error)) => return Err(error.into()),
                Err(error) => tiering.note_failure("a sweep of the manifests", &error),
            }
        }
        // After this, the state has each partition of these manifests, unless it was deleted.
        if !cluster.catch_up().await {
            return Ok(());
        }
        let replaced = catalog.replaced(|id| id == CONTROLLER || cluster.state().partition(id).is_some());
        let garbage =
            replaced.iter().map(ToString::to_string).chain(unneeded_origins(cluster, tiering).await?).collect();
        if saving::until_cluster_saved(cluster, tiering).await {
            claim::delete(cluster, tiering, garbage).await?;
            self.last = Some((names.len() - replaced.len(), revision, rt::now()));
        }
        Ok(())
    }
}

/// Returns the origins that no partition has or may get, once the restore is finished.
async fn unneeded_origins(cluster: &ClusterShard, tiering: &Tiering) -> Result<Vec<String>, ObjectStoreError> {
    let names = tiering.store().list_all(ORIGINS_FOLDER).await?;
    // After this, the state has each deleted topic for which one of these objects was written.
    if names.is_empty() || !cluster.catch_up().await || cluster.state().is_restoring() {
        return Ok(Vec::new());
    }
    let state = cluster.state();
    let needed: BTreeSet<u128> =
        state.restore().iter().flat_map(|it| it.origins.values()).map(|it| it.object).collect();
    let restorable = || state.deleted_topics().iter().filter(|(_, topic)| !topic.is_expired);
    let is_unneeded = |id| !needed.contains(&id) && !restorable().any(|(topic, _)| origin::may_belong_to(id, *topic));
    Ok(names
        .into_iter()
        .filter(|name| state.restore().is_some() && origin::id_of(name).is_some_and(is_unneeded))
        .collect())
}
