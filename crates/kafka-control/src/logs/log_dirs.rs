//! Handles DescribeLogDirs, which returns the sizes of partitions on disk, and AlterReplicaLogDirs.
//! This broker has one log directory, so no partition ever moves to another one.

use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;

use ailurus_base::{HashMap, HashSet};
use ailurus_cluster::ClusterShard;
use ailurus_model::TopicIdPartition;
use ailurus_rt::{self as rt, Lane};
use ailurus_security::acl::Operation;
use ailurus_wire::alter_replica_log_dirs::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};
use ailurus_wire::describe_log_dirs::{
    DescribeLogDirsPartition, DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeLogDirsResult,
    DescribeLogDirsTopic,
};
use ailurus_wire::{ErrorCode, Str};

use ailurus_kafka::request::RequestContext;
use ailurus_kafka::routing::partitions;

pub(crate) async fn describe_log_dirs(
    request: &mut RequestContext,
    body: DescribeLogDirsRequest,
) -> DescribeLogDirsResponse {
    if let Err(error_code) = request.check_cluster(Operation::Describe) {
        return DescribeLogDirsResponse { error_code, ..Default::default() };
    }
    let cluster = request.cluster().clone();
    // If a node is a shard, clients expect only the partitions of that shard.
    let sizes = match request.nodes().is_direct() {
        true => sizes_here(&cluster).into_iter().collect(),
        false => sizes(&cluster).await,
    };
    let journal_bytes = match request.nodes().is_direct() {
        true => journal_bytes_here(&cluster),
        false => cluster.sharded().map(Lane::Kafka, |shard| journal_bytes_here(shard)).await.into_iter().sum(),
    };
    let topics = asked(&cluster, &body, &sizes);
    let space = rt::fs::space(cluster.data_dir()).await;
    let (total_bytes, usable_bytes) = space.map_or((-1, -1), |space| (space.total as i64, space.free as i64));
    let result = DescribeLogDirsResult {
        log_dir: cluster.data_dir().display().to_string().into(),
        topics,
        total_bytes,
        usable_bytes,
        is_cordoned: cluster.state().plan().is_leaving(cluster.node()),
        journal_bytes: journal_bytes as i64,
        ..Default::default()
    };
    DescribeLogDirsResponse { results: vec![result], ..Default::default() }
}

/// Returns the requested partitions that exist, with their sizes.
fn asked(
    cluster: &ClusterShard,
    body: &DescribeLogDirsRequest,
    sizes: &HashMap<TopicIdPartition, u64>,
) -> Vec<DescribeLogDirsTopic> {
    let mut topics: BTreeMap<Str, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    let asked = body.topics.as_ref().map(|topics| -> HashSet<(&str, i32)> {
        topics.iter().flat_map(|topic| topic.partitions.iter().map(|index| (&*topic.topic, *index))).collect()
    });
    for topic in cluster.state().topics() {
        for (partition, _) in topic.iter() {
            let Some(size) = sizes.get(&partition) else { continue };
            if asked.as_ref().is_none_or(|asked| asked.contains(&(&*topic.name, partition.partition.0))) {
                topics.entry(Str::from(&*topic.name)).or_default().push(DescribeLogDirsPartition {
                    partition_index: partition.partition.0,
                    partition_size: *size as i64,
                    ..Default::default()
                });
            }
        }
    }
    topics.into_iter().map(|(name, partitions)| DescribeLogDirsTopic { name, partitions }).collect()
}

/// Returns the size in bytes of every partition of this broker.
async fn sizes(cluster: &ClusterShard) -> HashMap<TopicIdPartition, u64> {
    let sizes = |shard: &Rc<ClusterShard>| sizes_here(shard);
    cluster.sharded().map(Lane::Kafka, sizes).await.into_iter().flatten().collect()
}

/// Returns the size in bytes of every partition of this shard.
fn sizes_here(cluster: &ClusterShard) -> Vec<(TopicIdPartition, u64)> {
    cluster.partitions().iter().map(|partition| (partition.id(), partition.size_bytes())).collect()
}

/// Returns the size in bytes of this shard's journal files. They are allocated in advance and used
/// in turn.
fn journal_bytes_here(cluster: &ClusterShard) -> u64 {
    cluster.storage().stats().journal.file_bytes
}

pub(crate) async fn alter_replica_log_dirs(
    request: &mut RequestContext,
    body: AlterReplicaLogDirsRequest,
) -> AlterReplicaLogDirsResponse {
    let (cluster, right) = (request.cluster(), request.check_cluster(Operation::Alter));
    // As in Kafka, there is one entry per topic, whichever directories were named.
    let mut results: BTreeMap<Str, BTreeMap<i32, ErrorCode>> = BTreeMap::new();
    for dir in body.dirs {
        let is_ours = Path::new(&*dir.path) == cluster.data_dir();
        for topic in dir.topics {
            let results = results.entry(topic.name.clone()).or_default();
            for partition in topic.partitions {
                let error_code = match right.and_then(|()| partitions::find(cluster, &topic.name, partition)) {
                    Err(error) => error,
                    Ok(target) if cluster.shard_of(target).is_none() => ErrorCode::ReplicaNotAvailable,
                    Ok(_) if is_ours => ErrorCode::None,
                    Ok(_) => ErrorCode::LogDirNotFound,
                };
                results.insert(partition, error_code);
            }
        }
    }
    let partition = |(partition_index, error_code)| AlterReplicaLogDirPartitionResult { partition_index, error_code };
    let topic = |(topic_name, partitions): (Str, BTreeMap<i32, ErrorCode>)| AlterReplicaLogDirTopicResult {
        topic_name,
        partitions: partitions.into_iter().map(partition).collect(),
    };
    AlterReplicaLogDirsResponse { results: results.into_iter().map(topic).collect(), ..Default::default() }
}
