//! Metadata of brokers, topics and partitions as plain values.

use ailurus_base::HashMap;
use ailurus_model::TopicId;
use ailurus_wire::ErrorCode;
use ailurus_wire::describe_topic_partitions::DescribeTopicPartitionsResponseTopic;
use ailurus_wire::metadata::{MetadataResponse, MetadataResponsePartition, MetadataResponseTopic};

/// A broker with its advertised address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerMetadata {
    /// The node id.
    pub id: i32,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: i32,
    /// The rack of the broker, if it has one.
    pub rack: Option<String>,
}

/// Metadata of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionMetadata {
    /// The partition number.
    pub partition: i32,
    /// The leader's node id; -1 if there is none.
    pub leader: i32,
    /// The leader epoch. -1 if the broker is too old to report it.
    pub leader_epoch: i32,
    /// Node ids of the replicas, the preferred leader first.
    pub replicas: Vec<i32>,
    /// Node ids of the in-sync replicas.
    pub isr: Vec<i32>,
    /// Node ids of the offline replicas.
    pub offline: Vec<i32>,
    /// The error of the partition, if it has one.
    pub error: ErrorCode,
}

/// Metadata of one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicMetadata {
    /// The name of the topic.
    pub name: String,
    /// The topic id. [`TopicId::NONE`] if the broker is too old to report it.
    pub id: TopicId,
    /// Whether this is an internal topic of Kafka.
    pub internal: bool,
    /// The error of the topic, if it has one.
    pub error: ErrorCode,
    /// The partitions, sorted by number.
    pub partitions: Vec<PartitionMetadata>,
}

/// The content of one metadata response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metadata {
    /// The cluster id, if the broker reports one.
    pub cluster_id: Option<String>,
    /// The node id of the controller. -1 if unknown.
    pub controller: i32,
    /// The brokers, sorted by node id.
    pub brokers: Vec<BrokerMetadata>,
    /// The requested topics, sorted by name.
    pub topics: Vec<TopicMetadata>,
}

impl Metadata {
    /// Returns the broker with this node id.
    pub fn broker(&self, id: i32) -> Option<&BrokerMetadata> {
        self.brokers.iter().find(|broker| broker.id == id)
    }

    /// Returns the topic with this name.
    pub fn topic(&self, name: &str) -> Option<&TopicMetadata> {
        self.topics.iter().find(|topic| topic.name == name)
    }

    /// Adds a page of DescribeTopicPartitions. Its first topic may continue the page before.
    pub(crate) fn add_page(&mut self, page: &[DescribeTopicPartitionsResponseTopic]) {
        for from in page {
            let name = from.name.as_ref().map(ToString::to_string).unwrap_or_default();
            let partitions = from.partitions.iter().map(|from| PartitionMetadata {
                partition: from.partition_index,
                leader: from.leader_id,
                leader_epoch: from.leader_epoch,
                replicas: from.replica_nodes.clone(),
                isr: from.isr_nodes.clone(),
                offline: from.offline_replicas.clone(),
                error: from.error_code,
            });
            match self.topics.last_mut().filter(|last| last.name == name) {
                Some(last) => last.partitions.extend(partitions),
                None => {
                    let (id, internal, error) = (from.topic_id, from.is_internal, from.error_code);
                    self.topics.push(TopicMetadata { name, id, internal, error, partitions: partitions.collect() });
                }
            }
        }
    }
}

impl From<MetadataResponse> for Metadata {
    fn from(response: MetadataResponse) -> Self {
        let mut brokers: Vec<BrokerMetadata> = response.brokers.iter().map(broker).collect();
        brokers.sort_by_key(|broker| broker.id);
        let mut topics: Vec<TopicMetadata> = response.topics.iter().map(topic).collect();
        topics.sort_by(|a, b| a.name.cmp(&b.name));
        let cluster_id = response.cluster_id.map(String::from);
        Metadata { cluster_id, controller: response.controller_id, brokers, topics }
    }
}

fn broker(from: &ailurus_wire::metadata::MetadataResponseBroker) -> BrokerMetadata {
    let rack = from.rack.as_ref().map(ToString::to_string);
    BrokerMetadata { id: from.node_id, host: from.host.to_string(), port: from.port, rack }
}

fn topic(from: &MetadataResponseTopic) -> TopicMetadata {
    let mut partitions: Vec<PartitionMetadata> = from.partitions.iter().map(partition).collect();
    partitions.sort_by_key(|partition| partition.partition);
    TopicMetadata {
        name: from.name.as_ref().map(ToString::to_string).unwrap_or_default(),
        id: from.topic_id,
        internal: from.is_internal,
        error: from.error_code,
        partitions,
    }
}

fn partition(from: &MetadataResponsePartition) -> PartitionMetadata {
    PartitionMetadata {
        partition: from.partition_index,
        leader: from.leader_id,
        leader_epoch: from.leader_epoch,
        replicas: from.replica_nodes.clone(),
        isr: from.isr_nodes.clone(),
        offline: from.offline_replicas.clone(),
        error: from.error_code,
    }
}

/// The latest known metadata: brokers by node id, topics by name.
#[derive(Debug, Default)]
pub(crate) struct Cache {
    pub(crate) brokers: HashMap<i32, BrokerMetadata>,
    pub(crate) controller: i32,
    pub(crate) topics: HashMap<String, TopicMetadata>,
}

impl Cache {
    pub(crate) fn learn(&mut self, metadata: &Metadata) {
        self.controller = metadata.broker(metadata.controller).map_or(-1, |broker| broker.id);
        self.brokers = metadata.brokers.iter().map(|broker| (broker.id, broker.clone())).collect();
        for topic in &metadata.topics {
            match topic.error.is_none() {
                true => self.topics.insert(topic.name.clone(), topic.clone()),
                false => self.topics.remove(&topic.name),
            };
        }
    }

    /// Returns the node id and the leader epoch of a partition's leader, if one is known.
    pub(crate) fn leader(&self, topic: &str, partition: i32) -> Option<(i32, i32)> {
        let partitions = &self.topics.get(topic)?.partitions;
        let known = &partitions[partitions.binary_search_by_key(&partition, |known| known.partition).ok()?];
        (known.leader >= 0).then_some((known.leader, known.leader_epoch))
    }
}
