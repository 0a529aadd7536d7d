//! The catalog: the part of the cluster's state that the coordinator reads in order to assign
//! partitions.
//!
//! The catalog changes only between two decisions. A group is not told about changes. Instead, a
//! group compares the catalog's revision with the last one that it has seen.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Bound;
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::state::Topic;
use ailurus_model::{PartitionId, Revision, TopicId, TopicIdPartition};
use ailurus_security::acl::{Caller, Operation, ResourceType};
use ailurus_settings::GroupConfig;

/// The facts about a topic that an assignment depends on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CatalogTopic {
    /// The topic's id.
    pub id: TopicId,
    /// The topic's name.
    pub name: Rc<str>,
    /// Number of partitions.
    pub partitions: i32,
    /// A revision that is not older than the topic's creation.
    pub revision: Revision,
}

impl CatalogTopic {
    /// Returns the partition with this number, if the topic has it.
    pub fn partition(&self, number: i32) -> Option<TopicIdPartition> {
        (0..self.partitions)
            .contains(&number)
            .then_some(TopicIdPartition { topic: self.id, partition: PartitionId(number) })
    }
}

/// The topics of the cluster, the rights on them, and the settings of groups; see
/// the [module documentation](self).
pub trait Catalog {
    /// Returns a number that increases whenever the catalog changes.
    fn revision(&self) -> Revision;

    /// Returns the topic with this name.
    fn topic(&self, name: &str) -> Option<CatalogTopic>;

    /// Returns the topic with this id.
    fn topic_by_id(&self, id: TopicId) -> Option<CatalogTopic>;

    /// Returns the first `count` topics whose names sort after `name`, ordered by name.
    fn topics_after(&self, name: &str, count: usize) -> Vec<CatalogTopic>;

    /// Returns whether a client may describe a topic.
    fn may_describe(&self, caller: Caller<'_>, topic: &str) -> bool;

    /// Returns the settings of a group, whether the group exists or not.
    fn group_config(&self, group_id: &str) -> Rc<GroupConfig>;
}

impl Catalog for ClusterShard {
    fn revision(&self) -> Revision {
        self.state().revision()
    }

    fn topic(&self, name: &str) -> Option<CatalogTopic> {
        self.state().topic(name).map(facts)
    }

    fn topic_by_id(&self, id: TopicId) -> Option<CatalogTopic> {
        self.state().topic_by_id(id).map(facts)
    }

    fn topics_after(&self, name: &str, count: usize) -> Vec<CatalogTopic> {
        self.state().topics_after(name).take(count).map(facts).collect()
    }

    fn may_describe(&self, caller: Caller<'_>, topic: &str) -> bool {
        self.allows(caller, Operation::Describe, ResourceType::Topic, topic)
    }

    fn group_config(&self, group_id: &str) -> Rc<GroupConfig> {
        ClusterShard::group_config(self, group_id)
    }
}

fn facts(topic: &Topic) -> CatalogTopic {
    CatalogTopic {
        id: topic.id,
        name: topic.name.clone(),
        partitions: i32::try_from(topic.partitions.len()).expect("a topic has at most i32::MAX partitions"),
        revision: topic.partitions.first().map(|first| first.revision).unwrap_or_default(),
    }
}

/// A catalog without a cluster and without an authorizer, for tests and measurements.
#[derive(Default, Debug)]
pub struct MemoryCatalog {
    revision: Cell<Revision>,
    topics: RefCell<BTreeMap<Rc<str>, CatalogTopic>>,
    config: RefCell<Rc<GroupConfig>>,
}

impl MemoryCatalog {
    /// Creates a topic, or replaces the topic with this name.
    pub fn set(&self, name: &str, id: TopicId, partitions: i32) {
        let topic = CatalogTopic { id, name: Rc::from(name), partitions, revision: self.advance() };
        self.topics.borrow_mut().insert(topic.name.clone(), topic);
    }

    /// Deletes a topic.
    pub fn remove(&self, name: &str) {
        self.advance();
        self.topics.borrow_mut().remove(name);
    }

    /// Replaces the settings of all groups.
    pub fn configure(&self, config: GroupConfig) {
        self.advance();
        self.config.replace(Rc::new(config));
    }

    fn advance(&self) -> Revision {
        self.revision.set(Revision(self.revision.get().0 + 1));
        self.revision.get()
    }
}

impl Catalog for MemoryCatalog {
    fn revision(&self) -> Revision {
        self.revision.get()
    }

    fn topic(&self, name: &str) -> Option<CatalogTopic> {
        self.topics.borrow().get(name).cloned()
    }

    fn topic_by_id(&self, id: TopicId) -> Option<CatalogTopic> {
        self.topics.borrow().values().find(|topic| topic.id == id).cloned()
    }

    fn topics_after(&self, name: &str, count: usize) -> Vec<CatalogTopic> {
        let topics = self.topics.borrow();
        let after = topics.range::<str, _>((Bound::Excluded(name), Bound::Unbounded));
        after.take(count).map(|(_, topic)| topic.clone()).collect()
    }

    fn may_describe(&self, _: Caller<'_>, _: &str) -> bool {
        true
    }

    fn group_config(&self, _: &str) -> Rc<GroupConfig> {
        self.config.borrow().clone()
    }
}
