//! Writes the manifests of one task, and deletes those that they replace.

use std::collections::BTreeSet;
use std::mem::take;
use std::time::Duration;

use ailurus_cluster::metadata::change::CONTROLLER;
use ailurus_cluster::store::rules;
use ailurus_model::TopicIdPartition;
use ailurus_rt::{self as rt, ObjectStoreError};

use super::format::{Manifest, ManifestEntry, ManifestError, ManifestName};
use crate::ownership;
use crate::shard::TieringShard;

/// The shortest time between two checks for unsaved state.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// Time by which each byte of the last manifests lengthens the pause. So a task writes at most
/// 100 kB a second, unless the upload interval demands more.
const PAUSE_PER_BYTE: Duration = Duration::from_micros(10);
/// Upload intervals after which a writer checks that its manifests still exist.
const CHECK_INTERVALS: u32 = 10;

/// The writer of one task's manifests.
#[derive(Default)]
pub(crate) struct ManifestWriter {
    /// The manifests of the last save, each with its partitions.
    previous: Vec<(ManifestName, Vec<TopicIdPartition>)>,
    /// Their size, until the next pause.
    bytes: usize,
    /// When the store last had them.
    checked_at: Option<rt::Instant>,
}

impl ManifestWriter {
    /// Returns whether the cluster owns a store, and this shard may write there.
    pub(crate) fn is_needed(cluster: &TieringShard) -> bool {
        cluster.tiering().is_some_and(|tiering| ownership::admitted_owner(cluster, tiering).is_some())
    }

    /// Returns the longest time for which a change stays unsaved while the store works.
    pub(crate) fn interval(cluster: &TieringShard) -> Duration {
        rules::upload_interval(&cluster.settings())
    }

    /// Returns whether one of the last manifests is missing or damaged, so that the task
    /// must save again. The store is asked only from time to time.
    pub(crate) async fn has_lost(&mut self, cluster: &TieringShard) -> bool {
        let is_due =
            self.checked_at.is_some_and(|at| at.elapsed() >= CHECK_INTERVALS * ManifestWriter::interval(cluster));
        let Some(tiering) = cluster.tiering().filter(|_| is_due) else { return false };
        self.checked_at = Some(rt::now());
        for (name, _) in &self.previous {
            let read = Manifest::read(tiering.store(), *name).await;
            if matches!(read, Err(ManifestError::Damaged(_) | ManifestError::Store(ObjectStoreError::NotFound))) {
                return true;
            }
        }
        false
    }

    /// Waits until the task may save again.
    pub(super) async fn pause(&mut self, cluster: &TieringShard) {
        let pause = PAUSE_MIN + PAUSE_PER_BYTE * u32::try_from(take(&mut self.bytes)).unwrap_or(u32::MAX);
        rt::sleep(pause.min(ManifestWriter::interval(cluster))).await;
    }

    /// Writes `entries`, however long the store fails. Returns false if the cluster does not own
    /// the store, or gives it up meanwhile.
    pub(crate) async fn save(
        &mut self,
        cluster: &TieringShard,
        entries: &mut dyn Iterator<Item = ManifestEntry>,
    ) -> bool {
        let Some(tiering) = cluster.tiering() else { return false };
        let (owner, generation) = (ownership::admitted_owner(cluster, tiering), ownership::generation(cluster));
        let is_owner = || owner.is_some() && ownership::confirmed_owner(cluster) == owner;
        let (mut entries, mut replaced) = (entries.peekable(), take(&mut self.previous));
        while entries.peek().is_some() {
            let _turn = tiering.manifest_turn.acquire(1).await;
            let (mut body, mut partitions) = (Vec::new(), Vec::new());
            while let Some(entry) = entries.next_if(|_| body.len() < tiering.sizes.object_bytes / 4) {
                body = entry.encode(body);
                partitions.push(entry.partition);
                rt::yield_if_needed().await;
            }
            // The objects can replace a root, but not the names and the settings of topics.
            let (copies, content) = (if partitions.contains(&CONTROLLER) { 2 } else { 1 }, Manifest::seal(body));
            for name in (0..copies).map(|_| ManifestName { generation, id: rt::random_u128() }) {
                if !ownership::put(cluster, tiering, &name.to_string(), vec![content.clone()], &is_owner).await {
                    return false;
                }
                self.bytes += content.len();
                self.previous.push((name, partitions.clone()));
            }
        }
        self.checked_at = Some(rt::now());
        // A manifest with a partition that was not saved again stays until a sweep deletes it.
        let saved: BTreeSet<_> = self.previous.iter().flat_map(|(_, partitions)| partitions).collect();
        replaced.retain(|(name, all)| name.generation == generation && all.iter().all(|it| saved.contains(it)));
        if !replaced.is_empty()
            && ownership::holds(cluster, tiering).await
            && let Err(error) =
                tiering.store().delete(replaced.iter().map(|(name, _)| name.to_string()).collect()).await
        {
            tiering.note_failure("the deletion of a manifest", &error);
        }
        is_owner()
    }
}
