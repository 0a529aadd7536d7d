//! The topology of a streams group: the topics that each part of the application reads and writes.

use std::sync::Arc;

/// Maximum length of the id of a subtopology, in bytes. Kafka Streams uses numbers. Each comparison
/// of two tasks reads their ids.
pub const SUBTOPOLOGY_ID_BYTES_MAX: usize = 255;

/// The topology, as the first member of the group has sent it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GroupTopology {
    epoch: i32,
    /// Ordered by id.
    subtopologies: Vec<GroupSubtopology>,
}

/// A part of a topology that is connected with the other parts only through topics.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GroupSubtopology {
    /// The id, which is unique in the topology.
    pub id: Arc<str>,
    /// The topics that it reads and that users create.
    pub sources: Vec<String>,
    /// The repartition topics that it reads.
    pub repartition_sources: Vec<InternalTopicSpec>,
    /// The repartition topics that it writes.
    pub repartition_sinks: Vec<String>,
    /// The changelogs of its state stores.
    pub changelogs: Vec<InternalTopicSpec>,
    /// Sets of its inputs that must have the same number of partitions.
    pub copartitions: Vec<CopartitionedTopics>,
}

/// A repartition topic or a changelog. The broker creates it if it is missing.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct InternalTopicSpec {
    /// The topic's name.
    pub name: String,
    /// Number of partitions, or 0 if it follows from other topics.
    pub partitions: i32,
    /// The replication factor. 0 and -1 mean the broker's default.
    pub replication_factor: i16,
    /// The topic's settings, as names and values.
    pub configs: Vec<(String, String)>,
}

/// Topics that are joined, and therefore need the same number of partitions.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CopartitionedTopics {
    /// Indexes into [`GroupSubtopology::sources`].
    pub sources: Vec<i16>,
    /// Indexes into [`GroupSubtopology::repartition_sources`].
    pub repartition_sources: Vec<i16>,
}

impl GroupTopology {
    /// Creates a topology. The order of the subtopologies has no meaning.
    pub fn new(epoch: i32, mut subtopologies: Vec<GroupSubtopology>) -> Self {
        subtopologies.sort_by(|one, other| one.id.cmp(&other.id));
        GroupTopology { epoch, subtopologies }
    }

    /// Returns the version that the application has given to the topology.
    pub fn epoch(&self) -> i32 {
        self.epoch
    }

    /// Returns the subtopologies, ordered by id.
    pub fn subtopologies(&self) -> &[GroupSubtopology] {
        &self.subtopologies
    }

    /// Iterates over the names of all topics. A name may occur several times.
    pub fn topics(&self) -> impl Iterator<Item = &String> {
        self.subtopologies.iter().flat_map(|it| {
            it.sources.iter().chain(&it.repartition_sinks).chain(it.internal_topics().map(|topic| &topic.name))
        })
    }

    /// Returns the index of a subtopology.
    pub(crate) fn index_of(&self, id: &str) -> Option<usize> {
        self.subtopologies.binary_search_by(|it| (*it.id).cmp(id)).ok()
    }

    /// Iterates over all ids, names and values.
    pub(crate) fn strings(&self) -> impl Iterator<Item = &str> {
        let internal = self.subtopologies.iter().flat_map(GroupSubtopology::internal_topics);
        let configs = internal.flat_map(|topic| &topic.configs).flat_map(|(name, value)| [name, value]);
        self.topics().chain(configs).map(String::as_str).chain(self.subtopologies.iter().map(|it| &*it.id))
    }

    /// Returns the size in bytes, if each string and each set of copartitioned topics needs
    /// `overhead` bytes besides its content.
    pub(crate) fn bytes(&self, overhead: usize) -> usize {
        let copartitions = self.subtopologies.iter().flat_map(|it| &it.copartitions);
        let indexes = copartitions.map(|it| size_of::<i16>() * (it.sources.len() + it.repartition_sources.len()));
        self.strings().map(str::len).chain(indexes).map(|content| overhead + content).sum()
    }
}

impl GroupSubtopology {
    /// Iterates over the names of the topics that the subtopology reads.
    pub(crate) fn inputs(&self) -> impl Iterator<Item = &str> {
        self.sources.iter().chain(self.repartition_sources.iter().map(|topic| &topic.name)).map(String::as_str)
    }

    pub(crate) fn internal_topics(&self) -> impl Iterator<Item = &InternalTopicSpec> {
        self.repartition_sources.iter().chain(&self.changelogs)
    }

    /// Returns true if the tasks have state that a standby can copy.
    pub(crate) fn is_stateful(&self) -> bool {
        !self.changelogs.is_empty()
    }
}
