//! Deletes the manifests that their writers have left behind, because a leader has changed or a
//! topic was deleted, and the origins of deleted topics.

use std::collections::BTreeSet;

use ailurus_model::Revision;
use ailurus_rt::ObjectStoreError;

use super::catalog::ManifestCatalog;
use super::format::{Manifest, ManifestError, SavedContent};
use super::saving;
use crate::metadata::change::CONTROLLER;
use crate::shard::ClusterShard;
use crate::tiering::claim::{self, ClaimError};
use crate::tiering::origin::{self, ORIGINS_FOLDER};
use crate::tiering::shard::Tiering;

/// The controller's knowledge of its last sweep of the manifests.
#[derive(Default)]
pub(in crate::tiering) struct ManifestSweeper {
    /// The number of manifests that it has left, and the revision of the cluster's state.
    last: Option<(usize, Revision)>,
}

impl ManifestSweeper {
    /// Reads all manifests and deletes the replaced ones, unless nothing suggests that there are
    /// any.
    pub(in crate::tiering) async fn sweep(
        &mut self,
        cluster: &ClusterShard,
        tiering: &Tiering,
    ) -> Result<(), ClaimError> {
        let (mut names, revision) = (ManifestCatalog::names_in(tiering.store()).await?, cluster.state().revision());
        let kept_below = cluster.state().restore().filter(|restore| restore.is_open).map_or(0, |it| it.generation);
        names.retain(|name| name.generation >= kept_below);
        if self.last == Some((names.len(), revision)) {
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
            self.last = Some((names.len() - replaced.len(), revision));
        }
        Ok(())
    }
}

/// Returns the origins that no partition has, once the restore is finished.
async fn unneeded_origins(cluster: &ClusterShard, tiering: &Tiering) -> Result<Vec<String>, ObjectStoreError> {
    let needed: BTreeSet<u128> = match cluster.state().restore() {
        Some(restore) if !restore.is_open => restore.origins.values().map(|origin| origin.object).collect(),
        _ => return Ok(Vec::new()),
    };
    let is_unneeded = |name: &String| {
        let id = name.rsplit('/').next().and_then(|id| u128::from_str_radix(id, 16).ok());
        id.is_some_and(|id| *name == origin::name_of(id) && !needed.contains(&id))
    };
    Ok(tiering.store().list_all(ORIGINS_FOLDER).await?.into_iter().filter(is_unneeded).collect())
}
