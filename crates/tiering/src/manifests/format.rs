//! The names and the content of manifests. `docs/formats/tier.md` describes them.

use std::fmt;

use ailurus_base::crc::crc32c;
use ailurus_cluster::metadata::resource_configs::NamedConfig;
use ailurus_model::{Format, Term, TopicId, TopicIdPartition};
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use ailurus_security::SecurityChange;
use ailurus_settings::Texts;
use ailurus_tier::TierRoot;
use bytes::{BufMut, Bytes};
use serde::{Deserialize, Serialize};

/// The folder of the manifests.
pub const MANIFESTS_FOLDER: &str = "manifests";

pub(super) const FORMAT_VERSION: u8 = Format::Manifest.only_version() as u8;
/// The last bytes of every manifest.
const MAGIC: &[u8; 7] = b"AILSAVE";
/// A larger object is not read, because no broker has written it.
const MANIFEST_BYTES_MAX: u64 = 256 << 20;
/// No cluster reaches this offset or producer id. Sums of lower ones cannot overflow.
const NUMBER_MAX: i64 = 1 << 61;
/// No topic has more partitions.
pub(crate) const PARTITIONS_MAX: u32 = 1 << 18;
/// Reads of a manifest with a wrong checksum, after which it counts as damaged.
const ATTEMPTS_MAX: u32 = 3;

/// The name of a manifest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ManifestName {
    /// The number of owners that the store has had before the cluster that wrote it.
    pub generation: u32,
    /// A random number.
    pub id: u128,
}

/// The entries of a manifest.
#[derive(Default, Debug)]
pub struct Manifest(pub Vec<ManifestEntry>);

/// The saved state of one partition.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ManifestEntry {
    /// The partition.
    pub partition: TopicIdPartition,
    /// The place of the entry among those of the partition.
    pub version: EntryVersion,
    /// The state.
    pub content: SavedContent,
}

impl ManifestEntry {
    /// Returns the entry's root, if it has a valid one.
    pub(crate) fn root(&self) -> Option<TierRoot> {
        let SavedContent::Root(bytes) = &self.content else { return None };
        TierRoot::decode(self.partition, bytes).filter(|root| root.start().0 >= 0 && root.end().0 < NUMBER_MAX)
    }
}

/// Orders the entries that one cluster writes for a partition. No two of them are equal.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct EntryVersion {
    /// The term of the leader that wrote the entry.
    pub term: Term,
    /// The position of that leader in its log.
    pub position: u64,
    /// That leader's monotonic clock, in nanoseconds.
    pub clock_ns: u64,
}

/// The content of an entry.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum SavedContent {
    /// The encoded root of a tiered partition.
    Root(Vec<u8>),
    /// The groups of a partition of `__consumer_offsets`.
    Groups(Vec<SavedGroup>),
    /// The state of the cluster, the time of the entry in milliseconds since 1970, and the
    /// milliseconds after which a running cluster writes the next one.
    Cluster(Box<SavedCluster>, i64, u64),
}

/// The committed offsets of a group in tiered topics.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SavedGroup {
    /// The group's id.
    pub id: String,
    /// Each partition with its offset, and with the text that the client has stored beside it.
    pub offsets: Vec<(TopicIdPartition, i64, String)>,
}

/// The part of a cluster's state that does not depend on its brokers.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct SavedCluster {
    /// The cluster id.
    pub cluster_id: String,
    /// Whether the cluster had an open restore, so that the state of its predecessor still counts.
    pub is_restoring: bool,
    /// The lowest producer id that was free.
    pub next_producer_id: i64,
    /// The topics of users.
    pub topics: Vec<SavedTopic>,
    /// The defaults of all brokers that were set at run time, without secrets.
    pub broker_configs: Texts,
    /// The settings of groups and of telemetry subscriptions.
    pub named_configs: Vec<NamedConfig>,
    /// The changes that create all ACLs, roles, users and quotas.
    pub security: Vec<SecurityChange>,
}

/// A topic in a [`SavedCluster`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SavedTopic {
    /// The topic's id.
    pub id: TopicId,
    /// The topic's name.
    pub name: String,
    /// The number of partitions.
    pub partitions: u32,
    /// The replication factor.
    pub factor: u16,
    /// The topic's own settings.
    pub configs: Texts,
    /// For a tiered topic, the values in effect of the settings that delete records.
    pub retention: Option<Texts>,
}

/// The reason why a manifest cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    /// The store has failed.
    #[error(transparent)]
    Store(#[from] ObjectStoreError),
    /// The object has other bytes than were written.
    #[error("the object {0} is damaged")]
    Damaged(ManifestName),
    /// A later release has written the object.
    #[error("the object {0} has format {1}, and this release reads format {FORMAT_VERSION}")]
    Version(ManifestName, u8),
}

impl ManifestName {
    /// Returns the name that is shown as exactly this text, if there is one.
    pub fn parse(text: &str) -> Option<ManifestName> {
        let (generation, id) = text.strip_prefix(MANIFESTS_FOLDER)?.strip_prefix('/')?.split_once('-')?;
        let name = ManifestName { generation: generation.parse().ok()?, id: u128::from_str_radix(id, 16).ok()? };
        (name.to_string() == text).then_some(name)
    }
}

impl fmt::Display for ManifestName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{MANIFESTS_FOLDER}/{}-{:032x}", self.generation, self.id)
    }
}

impl EntryVersion {
    /// Returns the version for a state that the leader of `term` has at this moment.
    pub fn now(term: Term, position: u64) -> EntryVersion {
        EntryVersion { term, position, clock_ns: rt::now().as_nanos() }
    }
}

impl ManifestEntry {
    /// Returns whether a broker can have written these numbers.
    fn is_plausible(&self) -> bool {
        let is_plausible = |cluster: &SavedCluster| {
            (0..NUMBER_MAX).contains(&cluster.next_producer_id)
                && cluster.topics.iter().all(|topic| (1..=PARTITIONS_MAX).contains(&topic.partitions))
        };
        self.version.term.0 >= 0
            && !matches!(&self.content, SavedContent::Cluster(cluster, ..) if !is_plausible(cluster))
    }

    /// Appends the entry to the body of a manifest.
    pub(super) fn encode(&self, mut body: Vec<u8>) -> Vec<u8> {
        postcard::to_extend(self, &mut body).expect("an entry is plain data");
        body
    }
}

impl Manifest {
    /// Returns the object with the encoded entries in `body`.
    pub(super) fn seal(mut body: Vec<u8>) -> Bytes {
        body.put_u32_le(crc32c(&body));
        body.put_u8(FORMAT_VERSION);
        body.put_slice(MAGIC);
        body.into()
    }

    /// Decodes the object `name`.
    ///
    /// # Errors
    /// The object is damaged, or has another version.
    pub fn decode(name: ManifestName, bytes: &[u8]) -> Result<Manifest, ManifestError> {
        let damaged = || ManifestError::Damaged(name);
        let (version, rest) = bytes.strip_suffix(MAGIC).and_then(<[u8]>::split_last).ok_or_else(damaged)?;
        if *version != FORMAT_VERSION {
            return Err(ManifestError::Version(name, *version));
        }
        let checked = rest.split_last_chunk().filter(|(body, crc)| crc32c(body) == u32::from_le_bytes(**crc));
        let (mut body, mut entries) = (checked.ok_or_else(damaged)?.0, Vec::new());
        while !body.is_empty() {
            let entry;
            (entry, body) = postcard::take_from_bytes(body).map_err(|_| damaged())?;
            entries.push(entry);
        }
        entries.iter().all(ManifestEntry::is_plausible).then_some(Manifest(entries)).ok_or_else(damaged)
    }

    /// Reads the object `name`.
    ///
    /// # Errors
    /// [`ManifestError`].
    pub async fn read(store: &ObjectStore, name: ManifestName) -> Result<Manifest, ManifestError> {
        let (size, mut read) = (store.size(name.to_string()).await?, Err(ManifestError::Damaged(name)));
        // The fault may have happened on the way.
        for _ in (0..ATTEMPTS_MAX).take_while(|_| (1..=MANIFEST_BYTES_MAX).contains(&size)) {
            read = Manifest::decode(name, &store.get(name.to_string(), 0..size).await?);
            if read.is_ok() {
                break;
            }
        }
        read
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::PartitionId;

    use super::*;

    const NAME: ManifestName = ManifestName { generation: 2, id: 0xc };

    /// The fixture has the bytes of version 1, with one entry of each kind.
    #[test]
    fn the_first_version_is_read_and_written_unchanged() {
        const FIXTURE: &[u8] = include_bytes!("../../testdata/v1.manifest");
        let partition = TopicIdPartition { topic: TopicId(9), partition: PartitionId(3) };
        let configs: Texts = [("a".into(), "b".into())].into();
        let retention = Some(configs.clone());
        let topics =
            vec![SavedTopic { id: TopicId(9), name: "t".into(), partitions: 4, factor: 3, configs, retention }];
        let cluster = SavedCluster { cluster_id: "c".into(), next_producer_id: 7, topics, ..Default::default() };
        let entries = [
            SavedContent::Root(vec![1, 2]),
            SavedContent::Groups(vec![SavedGroup { id: "g".into(), offsets: vec![(partition, 5, "m".into())] }]),
            SavedContent::Cluster(Box::new(cluster), 1000, 60),
        ];
        let version = EntryVersion { term: Term(1), position: 2, clock_ns: 3 };
        let entries = entries.map(|content| ManifestEntry { partition, version, content });
        assert_eq!(Manifest::seal(entries.iter().fold(Vec::new(), |body, entry| entry.encode(body))), FIXTURE);
        assert_eq!(Manifest::decode(NAME, FIXTURE).expect("sound").0, entries);
        let negative = ManifestEntry { version: EntryVersion { term: Term(-1), ..version }, ..entries[0].clone() };
        assert!(Manifest::decode(NAME, &Manifest::seal(negative.encode(Vec::new()))).is_err());
        for position in 0..FIXTURE.len() {
            let mut wrong = FIXTURE.to_vec();
            wrong[position] ^= 1;
            assert!(Manifest::decode(NAME, &wrong).is_err() && Manifest::decode(NAME, &FIXTURE[..position]).is_err());
        }
    }

    #[test]
    fn only_the_names_that_brokers_write_are_recognized() {
        let text = "manifests/2-0000000000000000000000000000000c";
        assert_eq!((NAME.to_string().as_str(), ManifestName::parse(text)), (text, Some(NAME)));
        for foreign in ["manifests/2-c", &text.replace("/2", "/02"), &format!("{text}.bak"), ""] {
            assert_eq!(ManifestName::parse(foreign), None, "{foreign}");
        }
    }
}
