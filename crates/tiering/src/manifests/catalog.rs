//! The entries that count, among all manifests of a store.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_cluster::metadata::change::CONTROLLER;
use ailurus_model::TopicIdPartition;
use ailurus_replica::refoundings_before;
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use ailurus_tier::TierRoot;

use super::format::{
    EntryVersion, FORMAT_VERSION, MANIFESTS_FOLDER, Manifest, ManifestEntry, ManifestError, ManifestName, SavedCluster,
    SavedContent, SavedTopic,
};

/// Listings after which a reader gives up, if a running cluster keeps replacing its manifests.
const LISTINGS_MAX: u32 = 20;
/// Manifests that are read at the same time. A busy shard replaces its manifest every second, so a
/// reader that takes longer for a listing never catches up.
const READS_AT_ONCE: usize = 64;

/// The latest entries of a store.
#[derive(Default)]
pub struct ManifestCatalog {
    /// The latest entry of each partition in each generation, with the name of its manifest.
    entries: BTreeMap<(TopicIdPartition, u32), (ManifestName, ManifestEntry)>,
    /// All manifests that were added.
    names: Vec<ManifestName>,
    /// The manifests that [`ManifestCatalog::read_intact`] has left out, each with the reason.
    unreadable: BTreeMap<ManifestName, ManifestError>,
}

/// The root of a partition in the manifests of one generation.
#[derive(Clone, Debug)]
pub struct SavedRoot {
    /// The root.
    pub root: TierRoot,
    /// How often the partition had been refounded when its leader saved the root.
    pub refoundings: u16,
    /// The generation.
    pub generation: u32,
}

/// The state of a cluster in its latest manifest.
#[derive(Clone, Copy)]
pub struct ClusterSaving<'a> {
    /// The state.
    pub cluster: &'a SavedCluster,
    /// The generation that has saved it.
    pub generation: u32,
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
        let mut catalog = ManifestCatalog::read_all(store, below, 1).await?;
        catalog.unreadable.pop_first().map_or(Ok(catalog), |(_, error)| Err(error))
    }

    /// Like [`ManifestCatalog::read`], but leaves damaged manifests out.
    ///
    /// # Errors
    /// The store has failed, or a later release has written to it.
    pub async fn read_intact(store: &ObjectStore, below: Option<u32>) -> Result<ManifestCatalog, ManifestError> {
        let catalog = ManifestCatalog::read_all(store, below, 2).await?;
        // No checksum covers the version, so a single higher one may be damage.
        let mut versions = BTreeSet::new();
        for error in catalog.unreadable.values() {
            if let ManifestError::Version(name, version) = *error
                && version > FORMAT_VERSION
                && !versions.insert(version)
            {
                return Err(ManifestError::Version(name, version));
            }
        }
        Ok(catalog)
    }

    async fn read_all(store: &ObjectStore, below: Option<u32>, listings_min: u32) -> Result<Self, ManifestError> {
        let (mut catalog, store) = (ManifestCatalog::default(), &store.patient());
        for listings in 1..=LISTINGS_MAX {
            let (mut names, mut is_complete) = (ManifestCatalog::names_in(store).await?, true);
            names.retain(|name| below.is_none_or(|below| name.generation < below) && !catalog.names.contains(name));
            names.retain(|name| !catalog.unreadable.contains_key(name));
            // A listing may miss both a manifest and its successor, so a restore looks again.
            is_complete &= below.is_none() || names.is_empty();
            let begin = |&name: &ManifestName| {
                let store = store.clone();
                (name, rt::spawn(rt::TaskClass::Compaction, async move { Manifest::read(&store, name).await }))
            };
            for (name, task) in names.chunks(READS_AT_ONCE).flat_map(|part| Vec::from_iter(part.iter().map(begin))) {
                match task.await {
                    Ok(manifest) => catalog.add(name, manifest),
                    // The next listing has the manifest that has replaced it.
                    Err(ManifestError::Store(ObjectStoreError::NotFound)) => is_complete = false,
                    Err(error @ ManifestError::Store(_)) => return Err(error),
                    Err(error) => _ = catalog.unreadable.insert(name, error),
                }
                rt::yield_if_needed().await;
            }
            if is_complete && listings >= listings_min {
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
        self.names.iter().chain(self.unreadable.keys()).map(|name| name.generation).max()
    }

    /// Returns the reasons why manifests were left out.
    pub fn unreadable(&self) -> impl Iterator<Item = &ManifestError> {
        self.unreadable.values()
    }

    /// Returns the partitions that have an entry, once for each generation.
    pub fn partitions(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.entries.keys().map(|(partition, _)| *partition)
    }

    /// Returns the states that count, the latest one first. The state of a cluster with an open
    /// restore is followed by that of its predecessor.
    pub fn clusters(&self) -> Vec<ClusterSaving<'_>> {
        let mut found: Vec<ClusterSaving<'_>> = Vec::new();
        for (name, entry) in self.entries.values().rev() {
            if let SavedContent::Cluster(cluster, saved_ms, period_ms) = &entry.content
                && found.last().is_none_or(|later| later.cluster.is_restoring)
            {
                found.push(ClusterSaving {
                    cluster,
                    generation: name.generation,
                    saved_ms: *saved_ms,
                    period_ms: *period_ms,
                });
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
        Ok(Some((entry.root().ok_or(ManifestError::Damaged(*name))?, entry.version)))
    }

    /// Returns the valid root of a partition in each generation, the latest one first.
    pub fn saved_roots(&self, partition: TopicIdPartition) -> impl Iterator<Item = SavedRoot> {
        self.entries.range((partition, 0)..=(partition, u32::MAX)).rev().filter_map(|(_, (name, entry))| {
            let refoundings = refoundings_before(entry.version.term);
            Some(SavedRoot { root: entry.root()?, refoundings, generation: name.generation })
        })
    }

    /// Returns the root from which a restore continues. The root of a cluster with an open restore
    /// may end at a wrong time. It counts only if that cluster has appended records and still had
    /// the topic, and unless the caller `discards_unfinished` restores.
    pub fn restorable_root(&self, partition: TopicIdPartition, discards_unfinished: bool) -> Option<SavedRoot> {
        let mut roots = self.saved_roots(partition).peekable();
        while let Some(saved) = roots.next() {
            let (earlier, cluster) = (roots.peek().map(|it| it.refoundings), self.cluster_in(saved.generation));
            let is_open = cluster.map_or(earlier.is_some(), |cluster| cluster.is_restoring);
            let appended = saved.root.term_of(saved.root.end()).map_or(0, refoundings_before);
            let has_appended = earlier.map_or(appended >= saved.refoundings, |earlier| appended > earlier);
            let has_topic = || cluster.is_none_or(|it| it.topics.iter().any(|topic| topic.id == partition.topic));
            if !is_open || saved.refoundings == 0 || (has_appended && !discards_unfinished && has_topic()) {
                return Some(saved);
            }
        }
        None
    }

    fn cluster_in(&self, generation: u32) -> Option<&SavedCluster> {
        match &self.entries.get(&(CONTROLLER, generation))?.1.content {
            SavedContent::Cluster(cluster, ..) => Some(cluster),
            SavedContent::Root(_) | SavedContent::Groups(_) => None,
        }
    }

    /// Returns the committed offsets with their texts, by group. `wanted` gets the partition of
    /// each, and the generation that has saved it.
    pub fn offsets(
        &self,
        wanted: impl Fn(TopicIdPartition, u32) -> bool,
    ) -> BTreeMap<(&str, TopicIdPartition), (i64, &str)> {
        let mut entries: Vec<_> = self.entries.values().collect();
        entries.sort_by_key(|(name, _)| name.generation);
        let mut found = BTreeMap::new();
        for (name, entry) in entries {
            let SavedContent::Groups(groups) = &entry.content else { continue };
            for group in groups {
                let offsets = group.offsets.iter().filter(|(partition, ..)| wanted(*partition, name.generation));
                found.extend(offsets.map(|(partition, offset, text)| ((&*group.id, *partition), (*offset, &**text))));
            }
        }
        found
    }

    fn latest(&self, partition: TopicIdPartition) -> Option<&(ManifestName, ManifestEntry)> {
        self.entries.range((partition, 0)..=(partition, u32::MAX)).next_back().map(|(_, latest)| latest)
    }
}
