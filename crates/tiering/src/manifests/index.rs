//! A summary of all manifests of a store, which is small enough to stay in memory. Manifests never
//! change, so each one is read once.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_model::{Term, TopicIdPartition};
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use ailurus_tier::{ListPosition, ObjectName};

use super::format::{EntryVersion, MANIFESTS_FOLDER, Manifest, ManifestEntry, ManifestError, ManifestName};

/// Listings after which a reader is content, although it has missed a manifest that was replaced.
const LISTINGS_MAX: u32 = 5;
/// Manifests that are read at the same time. A broker that starts uploads nothing until it has read
/// all. The reads reserve no memory, and four full manifests have about the size of one object.
const READS_AT_ONCE: usize = 4;

/// The latest saved list of a partition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SavedList {
    /// The manifest with the root.
    pub(crate) manifest: ManifestName,
    /// The term of the leader that has saved it.
    pub(crate) term: Term,
    pub(crate) position: ListPosition,
}

/// An entry without its content.
#[derive(Clone, Copy)]
struct EntrySummary {
    partition: TopicIdPartition,
    version: EntryVersion,
    /// Set if the entry has a root.
    position: Option<ListPosition>,
}

/// The summary, as of the last [`ManifestIndex::refresh`].
#[derive(Default)]
pub(crate) struct ManifestIndex {
    readable: BTreeMap<ManifestName, Vec<EntrySummary>>,
    damaged: BTreeSet<ManifestName>,
    /// The entry that counts for each partition, with one of the manifests that have it.
    latest: BTreeMap<TopicIdPartition, (ManifestName, EntrySummary)>,
    /// The shared objects that the roots name, since the last [`ManifestIndex::take_listed`].
    listed: BTreeSet<ObjectName>,
}

impl ManifestIndex {
    /// Reads the manifests that are new. After an error, the next call continues.
    pub(crate) async fn refresh(&mut self, store: &ObjectStore) -> Result<(), ObjectStoreError> {
        for _ in 0..LISTINGS_MAX {
            let texts = store.list_all(MANIFESTS_FOLDER).await?;
            let names: BTreeSet<ManifestName> = texts.iter().filter_map(|text| ManifestName::parse(text)).collect();
            self.readable.retain(|name, _| names.contains(name));
            // The operator may have put a damaged manifest back.
            self.damaged.clear();
            let mut is_complete = true;
            let new = Vec::from_iter(names.into_iter().filter(|name| !self.readable.contains_key(name)));
            let begin = |&name: &ManifestName| {
                let store = store.clone();
                (name, rt::spawn(rt::TaskClass::Compaction, async move { Manifest::read(&store, name).await }))
            };
            for part in new.chunks(READS_AT_ONCE) {
                for (name, task) in Vec::from_iter(part.iter().map(begin)) {
                    is_complete &= self.add(name, task.await).await?;
                }
            }
            if is_complete {
                break;
            }
        }
        self.latest.clear();
        for (name, entries) in &self.readable {
            for entry in entries {
                let (known_name, known) = self.latest.entry(entry.partition).or_insert((*name, *entry));
                if (known_name.generation, known.version) < (name.generation, entry.version) {
                    (*known_name, *known) = (*name, *entry);
                }
            }
            rt::yield_if_needed().await;
        }
        Ok(())
    }

    /// Adds a manifest. Returns false if it has disappeared.
    async fn add(
        &mut self,
        name: ManifestName,
        read: Result<Manifest, ManifestError>,
    ) -> Result<bool, ObjectStoreError> {
        match read {
            Ok(Manifest(entries)) => {
                let mut summaries = Vec::with_capacity(entries.len());
                for entry in &entries {
                    summaries.push(self.summarize(entry));
                    rt::yield_if_needed().await;
                }
                self.readable.insert(name, summaries);
            }
            Err(ManifestError::Store(ObjectStoreError::NotFound)) => return Ok(false),
            Err(ManifestError::Store(error)) => return Err(error),
            Err(ManifestError::Damaged(_)) => _ = self.damaged.insert(name),
            // The manifest of a later release is neither used nor deleted.
            Err(ManifestError::Version(..)) => {}
        }
        Ok(true)
    }

    fn summarize(&mut self, entry: &ManifestEntry) -> EntrySummary {
        let root = entry.root();
        self.listed.extend(root.iter().flat_map(|root| root.own_and_shared().1).map(|row| row.object()));
        EntrySummary { partition: entry.partition, version: entry.version, position: root.map(|it| it.position()) }
    }

    /// Returns the shared objects that the roots have named, and forgets them.
    pub(crate) fn take_listed(&mut self) -> BTreeSet<ObjectName> {
        std::mem::take(&mut self.listed)
    }

    /// Returns the manifest and the version of the entry that counts for a partition.
    pub(crate) fn latest(&self, partition: TopicIdPartition) -> Option<(ManifestName, EntryVersion)> {
        self.latest.get(&partition).map(|(name, entry)| (*name, entry.version))
    }

    /// Returns the saved list of a partition.
    pub(crate) fn list(&self, partition: TopicIdPartition) -> Option<SavedList> {
        let (manifest, entry) = self.latest.get(&partition)?;
        Some(SavedList { manifest: *manifest, term: entry.version.term, position: entry.position? })
    }

    /// Iterates over the saved lists of all partitions.
    pub(crate) fn lists(&self) -> impl Iterator<Item = (TopicIdPartition, SavedList)> {
        self.latest.keys().filter_map(|partition| Some((*partition, self.list(*partition)?)))
    }

    /// Iterates over the names of all manifests.
    pub(crate) fn names(&self) -> impl Iterator<Item = ManifestName> {
        self.readable.keys().chain(&self.damaged).copied()
    }

    /// Returns the manifests that cannot be read.
    pub(crate) fn damaged(&self) -> &BTreeSet<ManifestName> {
        &self.damaged
    }

    /// Returns the readable manifests without the latest entry of any partition that `is_kept`.
    pub(crate) fn replaced(&self, is_kept: impl Fn(TopicIdPartition) -> bool) -> Vec<ManifestName> {
        let counts = |name: &ManifestName, entry: &EntrySummary| {
            let latest = self.latest(entry.partition).map(|(name, version)| (name.generation, version));
            latest == Some((name.generation, entry.version)) && is_kept(entry.partition)
        };
        let all = self.readable.iter();
        all.filter(|(name, entries)| !entries.iter().any(|entry| counts(name, entry))).map(|(name, _)| *name).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ailurus_rt::sim::{Sim, SimConfig, StoreFaults, with_store};

    use super::*;

    #[test]
    fn the_latency_of_the_store_is_not_paid_for_each_manifest() {
        let main = async || {
            let (count, latency) = (80, Duration::from_millis(100));
            let names = Vec::from_iter((0..count).map(|id| ManifestName { generation: 0, id: u128::from(id) }));
            with_store(|store| {
                store.objects().extend(names.iter().map(|name| (name.to_string(), Manifest::seal(Vec::new()))));
                store.set_faults(StoreFaults { latency, ..StoreFaults::default() });
            });
            let (mut index, begun) = (ManifestIndex::default(), rt::now());
            index.refresh(&ObjectStore::simulated()).await.unwrap();
            assert!(begun.elapsed() < count * latency, "{:?} of simulated time", begun.elapsed());
            assert_eq!(Vec::from_iter(index.names()), names);
            assert!(index.damaged().is_empty());
        };
        Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() }).run(main).finished();
    }
}
