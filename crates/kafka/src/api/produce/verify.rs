//! Verifies the record batches of a produce request, on the shard that received it.

use std::fmt::Display;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::state::Topic;
use ailurus_model::{Acks, FormatLevel, PartitionId, TopicId, TopicIdPartition};
use ailurus_partition::TransactionConfirmed;
use ailurus_record::{BatchHeader, Codec, Limits, RecordError, VerifiedBatch, verify_in};
use ailurus_rt::{self as rt, Limit};
use ailurus_security::acl::Operation;
use ailurus_security::audit;
use ailurus_service::{BatchCheck, ForProducer, ValidationFailure};
use ailurus_settings::{CompressionType, TopicConfig};
use ailurus_wire::ErrorCode;
use ailurus_wire::produce::{ProduceRequest, ProduceResponse};
use bytes::Bytes;

use super::response::{AppendFailure, RequestPosition, fill};
use crate::request::RequestContext;

/// One partition of the request, with its verified batch.
pub(crate) struct ProduceItem {
    pub(crate) place: RequestPosition,
    pub(crate) target: TopicIdPartition,
    pub(crate) batch: VerifiedBatch,
    /// The permission to open a transaction in the partition.
    pub(crate) confirmed: Option<Box<TransactionConfirmed>>,
    /// Whether the topic has a `compression.type` other than `producer`.
    pub(crate) has_own_codec: bool,
}

/// Size of the largest batch in bytes that fits a message between brokers.
const REPLICATED_BYTES_MAX: usize = 100 << 20;
/// Size of the largest batch in bytes that fits a frame of a segment.
const STORED_BYTES_MAX: usize = 256 << 20;

/// Size in bytes of the most decompressed records in one batch that brokers of the first format
/// level can search and compact.
const FIRST_LEVEL_DECOMPRESSED_BYTES_MAX: u64 = 256 << 20;

/// Checks the client's rights and verifies all batches. Enters the refused ones in `response` and
/// returns the others.
pub(crate) async fn accept(
    request: &RequestContext,
    body: ProduceRequest,
    transactional_id: Option<&str>,
    acks: Option<Acks>,
    response: &mut ProduceResponse,
) -> Vec<ProduceItem> {
    let cluster = request.cluster();
    let mut items = Vec::new();
    let may_transact =
        transactional_id.filter(|_| request.is_watched()).map_or(Ok(()), |id| check_transaction(request, id, &body));
    for (topic, data) in body.topic_data.into_iter().enumerate() {
        let found = may_transact.and_then(|()| topic_for(cluster, request, &data.name, data.topic_id));
        for (partition, data) in data.partition_data.into_iter().enumerate() {
            let place = (topic, partition);
            let accepted = match acks {
                None if !is_denied(&found) => Err(AppendFailure::of(ErrorCode::InvalidRequiredAcks)),
                _ => accept_batch(request, &found, data.index, data.records).await,
            };
            match accepted {
                Ok((target, batch)) => {
                    let has_own_codec = found.as_ref().is_ok_and(|found| found.has_own_codec);
                    items.push(ProduceItem { place, target, batch, confirmed: None, has_own_codec });
                }
                Err(failure) => fill(response, [(place, Err(failure))]),
            }
            // A request of one megabyte may decompress to gigabytes, so other tasks may run between
            // its batches.
            rt::yield_if_needed().await;
        }
    }
    items
}

/// Checks the right on the transactional id, if any batch belongs to a transaction. As in Kafka, a
/// denial concerns all partitions of the request.
fn check_transaction(request: &RequestContext, id: &str, body: &ProduceRequest) -> Result<(), ErrorCode> {
    let partitions = body.topic_data.iter().flat_map(|topic| &topic.partition_data);
    let mut headers = partitions.filter_map(|partition| BatchHeader::parse(partition.records.as_ref()?).ok());
    match headers.any(|header| header.is_transactional()) {
        true => request.check_transactional_id(Operation::Write, id),
        false => Ok(()),
    }
}

fn is_denied(found: &Result<TargetTopic, ErrorCode>) -> bool {
    matches!(found, Err(ErrorCode::TopicAuthorizationFailed | ErrorCode::TransactionalIdAuthorizationFailed))
}

/// The properties of a topic that are needed to accept a batch for it.
struct TargetTopic {
    topic: TopicId,
    partitions: usize,
    /// See [`batch_bytes_max`].
    bytes_max: (usize, Limit),
    /// The topic's `max.decompressed.message.bytes`.
    record_bytes_max: u32,
    level: FormatLevel,
    has_own_codec: bool,
    check: Option<Box<dyn BatchCheck>>,
}

/// Returns the size of the largest batch of a topic in bytes, and the limit that decides it.
pub(super) fn batch_bytes_max(topic: &Topic, config: &TopicConfig) -> (usize, Limit) {
    let configured = config.max_message_bytes as usize;
    if configured <= REPLICATED_BYTES_MAX {
        return (configured, Limit::BatchBytes);
    }
    let is_replicated = topic.partitions.first().is_some_and(|partition| partition.replicas.len() > 1);
    match if is_replicated { REPLICATED_BYTES_MAX } else { STORED_BYTES_MAX } {
        stored if stored < configured => (stored, Limit::StoredBatchBytes),
        _ => (configured, Limit::BatchBytes),
    }
}

/// Logs and returns the refusal of a batch that exceeds [`batch_bytes_max`].
#[cold]
pub(super) fn too_large((bytes_max, limit): (usize, Limit), batch: impl Display) -> AppendFailure {
    let reason = match limit {
        Limit::BatchBytes => format!("{batch} is too large, the topic's max.message.bytes is {bytes_max}"),
        _ => format!("{batch} is too large, the topic can store batches of {bytes_max} bytes"),
    };
    limit.reached(&reason);
    AppendFailure::because(ErrorCode::MessageTooLarge, reason)
}

/// Finds the topic by its name, or from version 13 on by its id, if the client may write to it.
fn topic_for(
    cluster: &ClusterShard,
    request: &RequestContext,
    name: &str,
    id: TopicId,
) -> Result<TargetTopic, ErrorCode> {
    let state = cluster.state();
    let topic = match request.version() {
        ..13 => state.topic(name),
        _ => Some(state.topic_by_id(id).ok_or(ErrorCode::UnknownTopicId)?),
    };
    request.check_topic(Operation::Write, topic.map_or(name, |topic| &topic.name))?;
    let topic = topic.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    // As in Kafka, only clients with this client id, which Kafka's own tools use, may write to
    // internal topics. Nobody may write to those of the audit log, the catalog or the registry.
    if topic.is_internal()
        && (request.client_id() != "__admin_client"
            || matches!(&*topic.name, audit::TOPIC | ailurus_cluster::CATALOG_TOPIC)
            || topic.is_registry())
    {
        return Err(ErrorCode::InvalidTopicException);
    }
    let config = cluster.topic_config(topic);
    Ok(TargetTopic {
        topic: topic.id,
        partitions: topic.partitions.len(),
        bytes_max: batch_bytes_max(topic, &config),
        record_bytes_max: config.max_decompressed_message_bytes as u32,
        level: state.format_level(),
        has_own_codec: config.compression_type != CompressionType::Producer,
        check: request.shard().services().batch_check(&topic.name, &config),
    })
}

async fn accept_batch(
    request: &RequestContext,
    found: &Result<TargetTopic, ErrorCode>,
    index: i32,
    records: Option<Bytes>,
) -> Result<(TopicIdPartition, VerifiedBatch), AppendFailure> {
    let TargetTopic { topic, partitions, bytes_max, record_bytes_max, level, check, .. } =
        found.as_ref().map_err(|code| AppendFailure::of(*code))?;
    if !(0..*partitions as i32).contains(&index) {
        return Err(AppendFailure::of(ErrorCode::UnknownTopicOrPartition));
    }
    let records = records.filter(|records| !records.is_empty());
    let records = records
        .ok_or_else(|| AppendFailure::because(ErrorCode::InvalidRecord, "the request contains no record batch"))?;
    // This is checked before the batch is decompressed, because the owner would refuse the batch
    // anyway.
    if records.len() > bytes_max.0 {
        return Err(too_large(*bytes_max, format_args!("the batch of {} bytes", records.len())));
    }
    let mut limits = Limits { record_bytes_max: *record_bytes_max, ..Limits::PRODUCE };
    if *level < FormatLevel::SECOND {
        limits.bytes_max = FIRST_LEVEL_DECOMPRESSED_BYTES_MAX;
    }
    let batch = match check {
        None => verify_in(records, &limits, &ForProducer).await.map_err(|error| refused(error, *level))?,
        Some(check) => {
            let valid = check.verify(records, limits, request.received()).await;
            valid.map_err(|failure| match failure {
                ValidationFailure::Unreadable(error) => refused(error, *level),
                failure => failure.into(),
            })?
        }
    };
    if request.version() < 7 && batch.codec == Codec::Zstd {
        return Err(AppendFailure::because(
            ErrorCode::UnsupportedCompressionType,
            "zstd needs Produce version 7 or above",
        ));
    }
    if let Err(reason) = request.check_producer(&batch.header, *topic) {
        return Err(AppendFailure::because(ErrorCode::ClusterAuthorizationFailed, reason));
    }
    Ok((TopicIdPartition { topic: *topic, partition: PartitionId(index) }, batch))
}

/// Returns the refusal of a batch that has failed its verification in a cluster at `level`.
#[cold]
fn refused(error: RecordError, level: FormatLevel) -> AppendFailure {
    if let RecordError::TooLarge { limit } = error
        && let Err(why) =
            level.allows(FormatLevel::SECOND, format_args!("a batch of more than {limit} decompressed bytes"))
    {
        return AppendFailure::because(ErrorCode::MessageTooLarge, why);
    }
    AppendFailure::from(error)
}
