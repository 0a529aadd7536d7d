//! Handles InitProducerId for idempotent producers, and DescribeProducers, which returns the
//! producers that a partition remembers.
//!
//! The controller reserves ids in blocks, and each shard uses one block at a time. No id is used
//! twice. The unused ids of a block are lost when the broker restarts.

use std::rc::Rc;

use ailurus_cluster::command::{Command, Reply};
use ailurus_partition::Partition;
use ailurus_partition::producers::ProducerView;
use ailurus_wire::ErrorCode;
use ailurus_wire::describe_producers::{
    DescribeProducersRequest, DescribeProducersResponse, PartitionResponse, ProducerState, TopicRequest, TopicResponse,
};
use ailurus_wire::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};

use crate::entries::once;
use crate::partitions::{self, ask_leaders};
use crate::refusals::NO_TRANSACTIONS;
use crate::request::{Request, enqueued};

/// Number of ids that a shard reserves at once. A Kafka broker reserves as many.
const BLOCK: i64 = 1000;

pub(crate) async fn init_producer_id(request: &mut Request, body: InitProducerIdRequest) -> InitProducerIdResponse {
    let refused = |error_code| InitProducerIdResponse { error_code, ..Default::default() };
    match &body.transactional_id {
        Some(id) if id.is_empty() => return refused(ErrorCode::InvalidRequest),
        Some(_) => {
            request.log_refusal(NO_TRANSACTIONS);
            return refused(ErrorCode::UnsupportedVersion);
        }
        None => {}
    }
    request.end_turn();
    match next_id(request).await {
        Some(producer_id) => InitProducerIdResponse { producer_id, producer_epoch: 0, ..Default::default() },
        // As in Kafka. After COORDINATOR_NOT_AVAILABLE, the Java client would look for the
        // coordinator of a transactional id that it does not have.
        None => refused(ErrorCode::CoordinatorLoadInProgress),
    }
}

async fn next_id(request: &Request) -> Option<i64> {
    let shard = request.shard();
    loop {
        if let Some(id) = shard.producer_ids().next() {
            return Some(id);
        }
        match request.submit(Command::ReserveProducerIds(BLOCK)).await {
            // Several requests may have reserved a block at the same time. A block that still has
            // ids is not replaced.
            Ok(Reply::ProducerIds(first)) => {
                let mut ids = shard.producer_ids();
                if ids.is_empty() {
                    *ids = first..first + BLOCK;
                }
            }
            _ => return None,
        }
    }
}

pub(crate) async fn describe_producers(
    request: &mut Request,
    body: DescribeProducersRequest,
) -> DescribeProducersResponse {
    let cluster = request.cluster().clone();
    let topics: Vec<TopicRequest> = once(body.topics, |topic| topic.name.clone())
        .into_iter()
        .map(|topic| TopicRequest { partition_indexes: once(topic.partition_indexes, |index| *index), ..topic })
        .collect();
    let named = topics.iter().flat_map(|topic| topic.partition_indexes.iter().map(|index| (&*topic.name, *index)));
    let wanted = named.map(|(topic, index)| Ok((partitions::find(&cluster, topic, index)?, ()))).collect();
    let producers = async |partition: Rc<Partition>, ()| Ok(partition.describe_producers());
    let mut found = enqueued(request, ask_leaders(&cluster, wanted, None, producers)).await.into_iter();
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
        ..Default::default()
    }
}
