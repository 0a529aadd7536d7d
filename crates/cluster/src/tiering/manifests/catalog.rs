//! The entries that count, among all manifests of a store.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ailurus_model::{TopicId, TopicIdPartition};
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use ailurus_tier::TierRoot;

use super::format::{
    EntryVersion, MANIFESTS_FOLDER, Manifest, ManifestEntry, ManifestError, ManifestName, NUMBER_MAX, SavedCluster,
    SavedContent, SavedTopic,
};

/// Listings after which a reader gives up, if a running cluster keeps replacing its manifests.
const LISTINGS_MAX: u32 = 20;
/// The pauses after which the read of a manifest is repeated. A restore reads many of them, so a
/// store that throttles would otherwise refuse one in each attempt.
const RETRY_PAUSES_MS: [u64; 4] = [100, 300, 900, 2700];

/// The latest entries of a store.
#[derive(Default)]
pub struct ManifestCatalog {
    /// The latest entry of each partition in each generation, with the name of its manifest.
    entries: BTreeMap<(TopicIdPartition, u32), (ManifestName, ManifestEntry)>,
    /// All manifests that were added.
    names: Vec<ManifestName>,
}

/// The state of a cluster in its latest manifest.
#[derive(Clone, Copy)]
pub struct ClusterSaving<'a> {
    /// The state.
    pub cluster: &'a SavedCluster,
    /// When it was saved, in milliseconds since 1970.
    pub saved_ms: i64,
    /// The milliseconds after which a running cluster saves it again.
    pub period_ms: u64,
}

impl ManifestCatalog {
    /// Reads the manifests of all generations before `below`, or all of a store whose owner may
    /// still run.
    ///
    /// # Errors
    /// [`ManifestError`].
    pub async fn read(store: &ObjectStore, below: Option<u32>) -> Result<ManifestCatalog, ManifestError> {
        let mut catalog = ManifestCatalog::default();
        for _ in 0..LISTINGS_MAX {
            let (mut names, mut is_complete) = (ManifestCatalog::names_in(store).await?, true);
            names.retain(|name| below.is_none_or(|below| name.generation < below) && !catalog.names.contains(name));
            // A listing may miss both a manifest and its successor, so a restore looks again.
            is_complete &= below.is_none() || names.is_empty();
            for name in names {
                match read_patiently(store, name).await {
                    Ok(manifest) => catalog.add(name, manifest),
                    // The next listing has the manifest that has replaced it.
                    Err(ManifestError::Store(ObjectStoreError::NotFound)) => is_complete = false,
                    Err(error) => return Err(error),
                }
                rt::yield_if_needed().await;
            }
            if is_complete {
                return Ok(catalog);
            }
        }
        Err(ObjectStoreError::Unavailable("its manifests are replaced faster than they can be read".to_owned()).into())
    }

    /// Returns the names of all manifests in `store`.
    pub(super) async fn names_in(store: &ObjectStore) -> Result<Vec<ManifestName>, ObjectStoreError> {
        Ok(store.list_all(MANIFESTS_FOLDER).await?.iter().filter_map(|text| ManifestName::parse(text)).collect())
    }

    /// Adds the entries of a manifest, unless newer ones are known.
    pub fn add(&mut self, name: ManifestName, Manifest(entries): Manifest) {
        self.names.push(name);
        for entry in entries {
            let key = (entry.partition, name.generation);
            if self.entries.get(&key).is_none_or(|(_, known)| known.version < entry.version) {
                self.entries.insert(key, (name, entry));
            }
        }
    }

    /// Returns the highest generation that has a manifest.
    pub fn generation(&self) -> Option<u32> {
        self.names.iter().map(|name| name.generation).max()
    }

    /// Returns the states that count, the latest one first. The state of a cluster with an open
    /// restore is followed by that of its predecessor.
    pub fn clusters(&self) -> Vec<ClusterSaving<'_>> {
        let mut found: Vec<ClusterSaving<'_>> = Vec::new();
        for (_, entry) in self.entries.values().rev() {
            if let SavedContent::Cluster(cluster, saved_ms, period_ms) = &entry.content
                && found.last().is_none_or(|later| later.cluster.is_restoring)
            {
                found.push(ClusterSaving { cluster, saved_ms: *saved_ms, period_ms: *period_ms });
            }
        }
        found
    }

    /// Returns the topics by name. A tiered topic takes precedence over one that is not.
    pub fn topics(&self) -> BTreeMap<&str, &SavedTopic> {
        let mut topics = BTreeMap::<&str, &SavedTopic>::new();
        for topic in self.clusters().iter().flat_map(|saving| &saving.cluster.topics) {
            let later = topics.entry(&topic.name).or_insert(topic);
            if later.retention.is_none() && topic.retention.is_some() {
                *later = topic;
            }
        }
        topics
    }

    /// Returns the latest root of a partition, with its version.
    ///
    /// # Errors
    /// The entry has no valid root.
    pub fn root(&self, partition: TopicIdPartition) -> Result<Option<(TierRoot, EntryVersion)>, ManifestError> {
        let Some((name, entry)) = self.latest(partition) else { return Ok(None) };
        let SavedContent::Root(bytes) = &entry.content else { return Err(ManifestError::Damaged(*name)) };
        let root = TierRoot::decode(partition, bytes).filter(|root| root.start().0 >= 0 && root.end().0 < NUMBER_MAX);
        Ok(Some((root.ok_or(ManifestError::Damaged(*name))?, entry.version)))
    }

    /// Returns the committed offsets in the topics that are `wanted`, with their texts, by group.
    pub fn offsets(&self, wanted: impl Fn(TopicId) -> bool) -> BTreeMap<(&str, TopicIdPartition), (i64, &str)> {
        let mut entries: Vec<_> = self.entries.values().collect();
        entries.sort_by_key(|(name, _)| name.generation);
        let mut found = BTreeMap::new();
        for (_, entry) in entries {
            let SavedContent::Groups(groups) = &entry.content else { continue };
            for group in groups {
                let offsets = group.offsets.iter().filter(|(partition, ..)| wanted(partition.topic));
                found.extend(offsets.map(|(partition, offset, text)| ((&*group.id, *partition), (*offset, &**text))));
            }
        }
        found
    }

    /// Returns the manifests without the latest entry of any partition that `exists`.
    pub(super) fn replaced(&self, exists: impl Fn(TopicIdPartition) -> bool) -> Vec<ManifestName> {
        let partitions = self.entries.keys().map(|(partition, _)| *partition).filter(|partition| exists(*partition));
        let needed: BTreeSet<_> = partitions.filter_map(|it| Some(self.latest(it)?.0)).collect();
        self.names.iter().filter(|name| !needed.contains(name)).copied().collect()
    }

    fn latest(&self, partition: TopicIdPartition) -> Option<&(ManifestName, ManifestEntry)> {
        self.entries.range((partition, 0)..=(partition, u32::MAX)).next_back().map(|(_, latest)| latest)
    }
}

async fn read_patiently(store: &ObjectStore, name: ManifestName) -> Result<Manifest, ManifestError> {
    for pause_ms in RETRY_PAUSES_MS {
        match Manifest::read(store, name).await {
            Err(ManifestError::Store(ObjectStoreError::Unavailable(_))) => {
                rt::sleep(Duration::from_millis(pause_ms)).await
            }
            read => return read,
        }
    }
    Manifest::read(store, name).await
}
