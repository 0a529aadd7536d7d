//! Handles DeleteRecords, which moves the start of logs.

use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_model::{Offset, PartitionId, TopicId, TopicIdPartition};
use ailurus_partition::{DeletionRefusal, Partition};
use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use ailurus_wire::ErrorCode;
use ailurus_wire::delete_records::{
    DeleteRecordsPartition, DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsResponse,
    DeleteRecordsTopicResult,
};

use ailurus_kafka::errors;
use ailurus_kafka::request::{RequestContext, enqueued};
use ailurus_kafka::routing::partitions::ask_leaders;

/// Minimum time that DeleteRecords waits for the disk, even if the client's timeout is shorter. In
/// Kafka, this timeout limits only the wait for other replicas.
const FLUSH_TIME: Duration = Duration::from_secs(1);

pub(crate) async fn delete_records(request: &mut RequestContext, body: DeleteRecordsRequest) -> DeleteRecordsResponse {
    let cluster = request.cluster().clone();
    let deadline = request.deadline(body.timeout_ms).max(rt::now() + FLUSH_TIME);
    let mut wanted = Vec::new();
    for topic in &body.topics {
        let found = request.check_topic(Operation::Delete, &topic.name).and_then(|()| deletable(&cluster, &topic.name));
        for partition in &topic.partitions {
            let index = PartitionId(partition.partition_index);
            let target = found.map(|topic| TopicIdPartition { topic, partition: index });
            wanted.push(match target {
                Ok(target) if cluster.state().partition(target).is_some() => Ok((target, partition.offset)),
                Ok(_) => Err(ErrorCode::UnknownTopicOrPartition),
                Err(error) => Err(error),
            });
            rt::yield_if_needed().await;
        }
    }
    if !request.until_audited().await {
        return DeleteRecordsResponse::default();
    }
    let results = enqueued(request, ask_leaders(&cluster, wanted, Some(deadline), delete_before)).await;
    let mut results = results.into_iter();
    let mut response = DeleteRecordsResponse::default();
    for topic in body.topics {
        let result =
            |(partition, result): (&DeleteRecordsPartition, Result<i64, ErrorCode>)| DeleteRecordsPartitionResult {
                partition_index: partition.partition_index,
                low_watermark: result.unwrap_or(-1),
                error_code: result.err().unwrap_or(ErrorCode::None),
            };
        let partitions = topic.partitions.iter().zip(&mut results).map(result).collect();
        response.topics.push(DeleteRecordsTopicResult { name: topic.name, partitions });
    }
    response
}

fn deletable(cluster: &ClusterShard, name: &str) -> Result<TopicId, ErrorCode> {
    let state = cluster.state();
    let topic = state.topic(name).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if topic.is_internal() {
        return Err(ErrorCode::InvalidTopicException);
    }
    if !cluster.topic_config(topic).cleanup_policy.delete || topic.is_mirrored() {
        return Err(ErrorCode::PolicyViolation);
    }
    Ok(topic.id)
}

/// Runs at the owner: moves the log start to `offset` at once, or to the high watermark if `offset`
/// is -1. The returned future waits until the new log start is durable, and returns the log start
/// of that time.
fn delete_before(partition: Rc<Partition>, offset: i64) -> impl Future<Output = Result<i64, ErrorCode>> {
    let offset = (offset != -1).then_some(Offset(offset));
    let begun = partition.delete_committed_records(offset).map_err(|refusal| match refusal {
        DeletionRefusal::OutOfRange => ErrorCode::OffsetOutOfRange,
        DeletionRefusal::Propose(error) => errors::of_deletion(error),
    });
    async move {
        let start = partition.records_deleted(begun?).await;
        start.map(|start| start.0).map_err(errors::of_deletion)
    }
}
