//! Version 1 of the records in the controller's log. These types are only read, and never change.
//!
//! A cluster of this version had one broker. So each partition had one replica, and the partition
//! itself had the replica id.

use std::convert::Infallible;

use postcard::{DeserializerError, UnexpectedEnd};
use serde::Deserialize;

use super::types::{Change, Delta, PartitionSnapshot, RegisteredBroker, Snapshot, StoredReplica, TopicSnapshot};

#[derive(Deserialize)]
struct DeltaV1 {
    changes: Vec<ChangeV1>,
}

#[derive(Deserialize)]
enum ChangeV1 {
    NodeRegistered { node: i32 },
    TopicCreated { id: u128, name: String, configs: Vec<(String, String)> },
    PartitionCreated { topic: u128, partition: i32, replica_id: u64, brokers: Vec<i32> },
    TopicDeleted { id: u128 },
    TopicConfigSet { topic: u128, name: String, value: Option<String> },
    BrokerConfigSet { node: Option<i32>, name: String, value: Option<String> },
    ProducerIdsReserved { upto: i64 },
    Snapshot(Box<SnapshotV1>),
}

#[derive(Deserialize)]
struct SnapshotV1 {
    revision: u64,
    nodes: Vec<i32>,
    topics: Vec<TopicV1>,
    broker_configs: Vec<(Option<i32>, String, String)>,
    next_replica_id: u64,
    next_producer_id: i64,
}

#[derive(Deserialize)]
struct TopicV1 {
    id: u128,
    name: String,
    configs: Vec<(String, String)>,
    partitions: Vec<PartitionV1>,
}

#[derive(Deserialize)]
struct PartitionV1 {
    replica_id: u64,
    brokers: Vec<i32>,
    revision: u64,
}

/// Decodes a delta of version 1, without the byte for the version.
pub(super) fn decode(body: &[u8]) -> Result<Delta, DeserializerError<UnexpectedEnd, Infallible>> {
    let delta: DeltaV1 = postcard::from_bytes(body)?;
    Ok(Delta { changes: delta.changes.into_iter().map(Change::from).collect() })
}

impl From<ChangeV1> for Change {
    fn from(change: ChangeV1) -> Self {
        match change {
            ChangeV1::NodeRegistered { node } => Change::BrokerRegistered(registered(node)),
            ChangeV1::TopicCreated { id, name, configs } => {
                Change::TopicCreated { id, name, replication_factor: None, configs }
            }
            ChangeV1::PartitionCreated { topic, partition, replica_id, brokers } => {
                Change::PartitionCreated { topic, partition, replicas: replicas(replica_id, brokers) }
            }
            ChangeV1::TopicDeleted { id } => Change::TopicDeleted { id },
            ChangeV1::TopicConfigSet { topic, name, value } => Change::TopicConfigSet { topic, name, value },
            ChangeV1::BrokerConfigSet { node, name, value } => Change::BrokerConfigSet { broker: node, name, value },
            ChangeV1::ProducerIdsReserved { upto } => Change::ProducerIdsReserved { upto },
            ChangeV1::Snapshot(snapshot) => Change::Snapshot(Box::new((*snapshot).into())),
        }
    }
}

impl From<SnapshotV1> for Snapshot {
    fn from(snapshot: SnapshotV1) -> Self {
        let partition = |partition: PartitionV1| PartitionSnapshot {
            replicas: replicas(partition.replica_id, partition.brokers),
            revision: partition.revision,
            founders: Vec::new(),
            refoundings: 0,
        };
        let topic = |topic: TopicV1| TopicSnapshot {
            id: topic.id,
            name: topic.name,
            replication_factor: None,
            configs: topic.configs,
            partitions: topic.partitions.into_iter().map(partition).collect(),
        };
        Snapshot {
            revision: snapshot.revision,
            brokers: snapshot.nodes.into_iter().map(registered).collect(),
            topics: snapshot.topics.into_iter().map(topic).collect(),
            broker_configs: snapshot.broker_configs,
            last_replica_id: snapshot.next_replica_id.saturating_sub(1),
            next_producer_id: snapshot.next_producer_id,
            plan: Default::default(),
            named_configs: Vec::new(),
            security: Vec::new(),
            features: Vec::new(),
            store_owner: None,
            restore: None,
            mirrors: Vec::new(),
            deleted_topics: Default::default(),
            pinned_shards: Default::default(),
            delegation_tokens: Vec::new(),
        }
    }
}

fn registered(broker: i32) -> RegisteredBroker {
    RegisteredBroker { broker, directory: None, endpoints: Vec::new(), rack: None, address: None, replica: 0 }
}

fn replicas(id: u64, brokers: Vec<i32>) -> Vec<StoredReplica> {
    brokers.into_iter().map(|broker| StoredReplica { broker, id }).collect()
}
