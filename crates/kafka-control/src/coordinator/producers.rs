//! Handles InitProducerId, and DescribeProducers, which returns the producers that a partition
//! remembers.

use std::rc::Rc;

use ailurus_coordinator::transaction::ProducerIdAndEpoch;
use ailurus_partition::Partition;
use ailurus_partition::producers::ProducerView;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_wire::ErrorCode;
use ailurus_wire::describe_producers::{
    DescribeProducersRequest, DescribeProducersResponse, PartitionResponse, ProducerState, TopicRequest, TopicResponse,
};
use ailurus_wire::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};

use crate::coordinator::transactions;
use ailurus_kafka::request::duplicates::once;
use ailurus_kafka::request::{RequestContext, enqueued};
use ailurus_kafka::routing::partitions::{self, ask_replicas};

/// The first version of InitProducerId whose clients know PRODUCER_FENCED.
const FENCED_VERSION_MIN: i16 = 4;

pub(crate) async fn init_producer_id(
    request: &mut RequestContext,
    body: InitProducerIdRequest,
) -> InitProducerIdResponse {
    request.end_turn();
    match init(request, body).await {
        Ok(ProducerIdAndEpoch { id, epoch }) => {
            InitProducerIdResponse { producer_id: id, producer_epoch: epoch, ..Default::default() }
        }
        Err(error_code) => InitProducerIdResponse { error_code, producer_epoch: -1, ..Default::default() },
    }
}

async fn init(request: &RequestContext, body: InitProducerIdRequest) -> Result<ProducerIdAndEpoch, ErrorCode> {
    let Some(id) = body.transactional_id else { return without_transactions(request).await };
    request.check_transactional_id(Operation::Write, &id)?;
    let resumes = match (body.producer_id, body.producer_epoch) {
        _ if id.is_empty() => return Err(ErrorCode::InvalidRequest),
        (-1, -1) => None,
        (-1, _) | (_, -1) => return Err(ErrorCode::InvalidRequest),
        (id, epoch) => Some(ProducerIdAndEpoch { id, epoch }),
    };
    let assigned = request.transactions().init(id.to_string(), body.transaction_timeout_ms, resumes).await;
    assigned.map_err(|error| transactions::refusal(request, error, request.version() >= FENCED_VERSION_MIN))
}

async fn without_transactions(request: &RequestContext) -> Result<ProducerIdAndEpoch, ErrorCode> {
    // The right to write to any topic is enough (KIP-679).
    if !request.has_cluster_right(Operation::IdempotentWrite)
        && !request.allows_any(Operation::Write, ResourceType::Topic)
    {
        return Err(ErrorCode::ClusterAuthorizationFailed);
    }
    let principal = request.client().principal().clone();
    let id = request.transactions().next_producer_id(&principal).await;
    id.map(|id| ProducerIdAndEpoch { id, epoch: 0 }).ok_or_else(|| {
        request.close_if_cut_off();
        // As in Kafka. After COORDINATOR_NOT_AVAILABLE, the Java client would look for the
        // coordinator of a transactional id that it does not have.
        ErrorCode::CoordinatorLoadInProgress
    })
}

pub(crate) async fn describe_producers(
    request: &mut RequestContext,
    body: DescribeProducersRequest,
) -> DescribeProducersResponse {
    let cluster = request.cluster().clone();
    let topics: Vec<TopicRequest> = once(body.topics, |topic| topic.name.clone())
        .into_iter()
        .map(|topic| TopicRequest { partition_indexes: once(topic.partition_indexes, |index| *index), ..topic })
        .collect();
    let mut wanted = Vec::new();
    for topic in &topics {
        let right = request.check_topic(Operation::Read, &topic.name);
        let find = |index: &i32| Ok((right.and_then(|()| partitions::find(&cluster, &topic.name, *index))?, ()));
        wanted.extend(topic.partition_indexes.iter().map(find));
    }
    let producers = async |partition: Rc<Partition>, ()| Ok(partition.describe_producers());
    // As in Kafka, followers answer as well. Its tool looks for hanging transactions on one broker.
    let mut found =
        enqueued(request, ask_replicas(&cluster, wanted, None, Partition::is_open, producers)).await.into_iter();
    let mut response = DescribeProducersResponse::default();
    for topic in topics {
        let partition = |(index, found): (&i32, Result<Vec<ProducerView>, ErrorCode>)| {
            let blank = PartitionResponse { partition_index: *index, ..Default::default() };
            match found {
                Ok(producers) => {
                    PartitionResponse { active_producers: producers.into_iter().map(producer).collect(), ..blank }
                }
                Err(error_code) => PartitionResponse { error_code, ..blank },
            }
        };
        let partitions = topic.partition_indexes.iter().zip(&mut found).map(partition).collect();
        response.topics.push(TopicResponse { name: topic.name, partitions });
    }
    response
}

fn producer(view: ProducerView) -> ProducerState {
    ProducerState {
        producer_id: view.producer_id,
        producer_epoch: view.producer_epoch.into(),
        last_sequence: view.last_sequence,
        last_timestamp: view.last_timestamp,
        coordinator_epoch: view.coordinator_epoch,
        current_txn_start_offset: view.transaction_start.map_or(-1, |start| start.0),
    }
}
