//! The mirrors of the cluster: their sources, and the topics that are copies of topics there.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_base::text::matches_pattern;
use ailurus_model::{TopicId, TopicIdPartition};
use serde::{Deserialize, Serialize};

/// The id of a mirror: the revision of the state that has created it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct MirrorId(pub u64);

/// The addresses and credentials of the source of a mirror.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct SourceAccess {
    /// The addresses of some of its brokers, as `host:port`.
    pub addresses: Vec<String>,
    /// The id of its cluster. Nothing is copied from another one.
    pub cluster_id: String,
    /// The encrypted settings of TLS and SASL.
    pub credentials: Vec<u8>,
}

/// The topics of the source that a mirror copies, as names and patterns.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct MirrorSelection {
    /// A topic must match one of these.
    pub included: Vec<String>,
    /// A topic must match none of these.
    pub excluded: Vec<String>,
}

/// A mirror as an operator has defined it.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct MirrorDefinition {
    /// The name, which no other mirror has.
    pub name: String,
    /// The time of the creation, in milliseconds since 1970.
    pub created_ms: i64,
    /// The source.
    pub source: SourceAccess,
    /// The topics.
    pub selection: MirrorSelection,
    /// The topics that existed here before the mirror, and become copies.
    pub adopted: BTreeSet<TopicId>,
    /// The topics that were promoted before the others. Their names are never copied again.
    pub released: BTreeSet<String>,
    /// Settings that all topics get, in place of those of the source.
    pub settings: BTreeMap<String, String>,
    /// Whether committed offsets are copied.
    pub copies_groups: bool,
    /// Whether ACLs are copied.
    pub copies_acls: bool,
    /// Whether the topic of the schema registry is copied, whatever the selection includes.
    pub copies_schemas: bool,
    /// The limit for all partitions together; 0 for none.
    pub bytes_per_second: u64,
    /// Whether nothing is copied at present.
    pub is_paused: bool,
    /// Whether all topics were promoted together. Nothing is copied any more.
    pub is_promoted: bool,
}

/// A sentence about something that a mirror does not copy as it is.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct MirrorNote {
    /// Whether topics or offsets are missing. Otherwise the note describes a difference.
    pub is_problem: bool,
    /// The sentence.
    pub text: String,
}

/// A mirror.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Mirror {
    /// The definition.
    pub definition: MirrorDefinition,
    /// The findings of the latest comparison with the source.
    pub notes: Vec<MirrorNote>,
    /// The digests of the copied ACLs. Only these are removed when the source lacks them.
    pub acls: BTreeSet<u64>,
}

/// The connection of a topic with its source. A promoted topic keeps it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct MirrorLink {
    /// The mirror. If the topic is promoted, the mirror may no longer exist.
    pub mirror: MirrorId,
    /// The id of the topic in the source; [`TopicId::NONE`] if the source has no ids.
    pub source_id: TopicId,
    /// The revision of the state that has created the link.
    pub epoch: u64,
    /// Whether the copy has ended.
    pub is_promoted: bool,
}

/// One change of the mirrors, as the controller's log stores it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum MirrorChange {
    /// A mirror was created, or has another definition.
    Defined(MirrorId, Box<MirrorDefinition>),
    /// A mirror was removed. All its remaining topics are promoted.
    Removed(MirrorId),
    /// A topic has a new link, or was promoted.
    Linked(TopicId, MirrorLink),
    /// The notes of a mirror were replaced.
    Noted(MirrorId, Vec<MirrorNote>),
    /// The ACL with this digest was copied, or with `false` was removed again.
    AclCopied(MirrorId, u64, bool),
    /// No producer id below this one is given out any more, even if it is reserved.
    ProducerIdsFrom(i64),
    /// The mirror copies this partition again. Other changes in the same delta empty it.
    Recopied(TopicIdPartition),
}

/// All mirrors of the cluster.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct MirrorState {
    by_id: BTreeMap<MirrorId, Mirror>,
    producer_id_min: i64,
}

impl MirrorDefinition {
    /// Returns the word for what the mirror does.
    pub fn state(&self) -> &'static str {
        match self {
            MirrorDefinition { is_promoted: true, .. } => "promoted",
            MirrorDefinition { is_paused: true, .. } => "paused",
            _ => "copying",
        }
    }
}

impl MirrorSelection {
    /// Returns whether the topic with this name is selected.
    pub fn selects(&self, name: &str) -> bool {
        self.included.iter().any(|pattern| matches_pattern(pattern, name)) && !self.excludes(name)
    }

    /// Returns whether the topic with this name is excluded.
    pub fn excludes(&self, name: &str) -> bool {
        self.excluded.iter().any(|pattern| matches_pattern(pattern, name))
    }
}

impl MirrorState {
    /// Returns the mirror with this id.
    pub fn get(&self, id: MirrorId) -> Option<&Mirror> {
        self.by_id.get(&id)
    }

    /// Returns the mirror with this name.
    pub fn named(&self, name: &str) -> Option<(MirrorId, &Mirror)> {
        self.iter().find(|(_, mirror)| mirror.definition.name == name)
    }

    /// Iterates over the mirrors, the oldest first.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (MirrorId, &Mirror)> {
        self.by_id.iter().map(|(id, mirror)| (*id, mirror))
    }

    /// Returns the lowest id that a new producer may get.
    pub fn producer_id_min(&self) -> i64 {
        self.producer_id_min
    }

    /// Returns whether the cluster has ever had a mirror.
    pub fn was_used(&self) -> bool {
        self.producer_id_min > 0
    }

    /// Applies a change, except for its effect on topics.
    pub(super) fn apply(&mut self, change: &MirrorChange) {
        match change {
            MirrorChange::Defined(id, definition) => {
                self.by_id.entry(*id).or_default().definition = (**definition).clone();
            }
            MirrorChange::Removed(id) => _ = self.by_id.remove(id),
            MirrorChange::Noted(id, notes) => self.existing(*id).notes = notes.clone(),
            MirrorChange::AclCopied(id, digest, true) => _ = self.existing(*id).acls.insert(*digest),
            MirrorChange::AclCopied(id, digest, false) => _ = self.existing(*id).acls.remove(digest),
            MirrorChange::ProducerIdsFrom(first) => self.producer_id_min = *first,
            MirrorChange::Linked(..) | MirrorChange::Recopied(_) => {}
        }
    }

    /// Returns the changes that turn an empty state into this one.
    pub(super) fn snapshot(&self) -> Vec<MirrorChange> {
        let mut changes =
            Vec::from_iter(self.was_used().then_some(MirrorChange::ProducerIdsFrom(self.producer_id_min)));
        for (id, mirror) in self.iter() {
            changes.push(MirrorChange::Defined(id, Box::new(mirror.definition.clone())));
            changes.push(MirrorChange::Noted(id, mirror.notes.clone()));
            changes.extend(mirror.acls.iter().map(|digest| MirrorChange::AclCopied(id, *digest, true)));
        }
        changes
    }

    fn existing(&mut self, id: MirrorId) -> &mut Mirror {
        self.by_id.get_mut(&id).expect("a change names a mirror that exists")
    }
}
