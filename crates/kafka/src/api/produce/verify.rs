//! Verifies the record batches of a produce request, on the shard that received it.

use ailurus_cluster::Cluster;
use ailurus_model::{Acks, PartitionId, TopicId, TopicIdPartition};
use ailurus_partition::{Refusal, Verified};
use ailurus_record::{Codec, Limits, VerifiedBatch, Workspace, verify_in};
use ailurus_rt::{self as rt, Permit};
use ailurus_wire::ErrorCode;
use ailurus_wire::produce::{ProduceRequest, ProduceResponse};
use bytes::Bytes;

use super::response::{Failure, Place, fill};
use crate::request::Request;

/// One partition of the request, with its verified batch.
pub(crate) struct Item {
    pub(crate) place: Place,
    pub(crate) target: TopicIdPartition,
    pub(crate) batch: VerifiedBatch,
    /// The permission to open a transaction in the partition.
    pub(crate) verified: Option<Box<Verified>>,
}

/// Verifies all batches. Enters the refused ones in `response` and returns the others.
pub(crate) async fn accept(
    request: &Request,
    body: ProduceRequest,
    acks: Option<Acks>,
    response: &mut ProduceResponse,
) -> Vec<Item> {
    let cluster = request.cluster();
    let mut items = Vec::new();
    for (topic, data) in body.topic_data.into_iter().enumerate() {
        let found = topic_for(cluster, request, &data.name, data.topic_id);
        for (partition, data) in data.partition_data.into_iter().enumerate() {
            let place = (topic, partition);
            let accepted = match acks {
                None => Err(Failure::of(ErrorCode::InvalidRequiredAcks)),
                Some(_) => accept_batch(request.version(), &found, data.index, data.records).await,
            };
            match accepted {
                Ok((target, batch)) => items.push(Item { place, target, batch, verified: None }),
                Err(failure) => fill(response, [(place, Err(failure))]),
            }
            // A request of one megabyte may decompress to gigabytes, so other tasks may run between
            // its batches.
            rt::yield_if_needed().await;
        }
    }
    items
}

/// The properties of a topic that are needed to accept a batch for it.
struct Target {
    topic: TopicId,
    partitions: usize,
    /// The topic's `max.message.bytes`.
    bytes_max: usize,
}

/// Finds the topic by its name, or from version 13 on by its id.
fn topic_for(cluster: &Cluster, request: &Request, name: &str, id: TopicId) -> Result<Target, ErrorCode> {
    let state = cluster.state();
    let topic = match request.version() {
        ..13 => state.topic(name).ok_or(ErrorCode::UnknownTopicOrPartition)?,
        _ => state.topic_by_id(id).ok_or(ErrorCode::UnknownTopicId)?,
    };
    // As in Kafka, only clients with this client id, which Kafka's own tools use, may write to
    // internal topics.
    if topic.is_internal() && request.client_id() != "__admin_client" {
        return Err(ErrorCode::InvalidTopicException);
    }
    let bytes_max = cluster.topic_config(topic).max_message_bytes as usize;
    Ok(Target { topic: topic.id, partitions: topic.partitions.len(), bytes_max })
}

async fn accept_batch(
    version: i16,
    found: &Result<Target, ErrorCode>,
    index: i32,
    records: Option<Bytes>,
) -> Result<(TopicIdPartition, VerifiedBatch), Failure> {
    let Target { topic, partitions, bytes_max } = found.as_ref().map_err(|code| Failure::of(*code))?;
    if !(0..*partitions as i32).contains(&index) {
        return Err(Failure::of(ErrorCode::UnknownTopicOrPartition));
    }
    let records = records.filter(|records| !records.is_empty());
    let records =
        records.ok_or_else(|| Failure::because(ErrorCode::InvalidRecord, "the request contains no record batch"))?;
    // This is checked before the batch is decompressed, because the owner would refuse the batch
    // anyway.
    if records.len() > *bytes_max {
        return Err(Refusal::TooLarge { size: records.len(), max: *bytes_max }.into());
    }
    let batch = verify_in(records, &Limits::PRODUCE, &ForProducer).await.map_err(Failure::from)?;
    if version < 7 && batch.codec == Codec::Zstd {
        return Err(Failure::because(ErrorCode::UnsupportedCompressionType, "zstd needs Produce version 7 or above"));
    }
    Ok((TopicIdPartition { topic: *topic, partition: PartitionId(index) }, batch))
}

/// Provides memory and pauses for reading records while a producer waits.
pub(crate) struct ForProducer;

impl Workspace for ForProducer {
    type Permit = Permit;

    async fn memory(&self, bytes: u64) -> Option<Permit> {
        rt::decompression_memory().acquire(bytes).await
    }

    /// Most batches are smaller. Decompressing this much takes a fraction of a millisecond.
    fn one_step_bytes_max(&self) -> u64 {
        256 << 10
    }

    async fn pause(&self) {
        rt::yield_if_needed().await;
    }
}
