//! Handles the requests with which producers begin and end transactions, and those with which
//! operators inspect and abort them. This module checks the client's rights and which partitions
//! exist, and translates. The transaction coordinator does everything else.

use std::collections::BTreeSet;

use ailurus_cluster::OFFSETS_TOPIC;
use ailurus_cluster::metadata::state::is_internal;
use ailurus_coordinator::RegexPattern;
use ailurus_coordinator::transaction::{
    AddMode, AddPartitionsToTxn, ProducerIdAndEpoch, TransactionError, TransactionFilter, TransactionMetadata,
    TransactionPartitions, TransactionVersion,
};
use ailurus_partition::TransactionOutcome;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_security::audit;
use ailurus_wire::add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use ailurus_wire::add_partitions_to_txn::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddPartitionsToTxnTopicResult,
};
use ailurus_wire::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, TopicData, TransactionState,
};
use ailurus_wire::end_txn::{EndTxnRequest, EndTxnResponse};
use ailurus_wire::list_transactions::{self, ListTransactionsRequest, ListTransactionsResponse};
use ailurus_wire::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use ailurus_wire::{ErrorCode, Str};

use ailurus_kafka::errors;
use ailurus_kafka::request::RequestContext;
use ailurus_kafka::request::duplicates::{distinct, once};
use ailurus_kafka::routing::partitions;

/// The first version of AddPartitionsToTxn, AddOffsetsToTxn and EndTxn whose clients know
/// PRODUCER_FENCED.
const FENCED_VERSION_MIN: i16 = 2;
/// The first version of EndTxn that belongs to version 2 of the transaction protocol.
const END_TWO_VERSION_MIN: i16 = 5;

/// The states that a transaction can have in Kafka.
const STATES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "Dead",
    "PrepareEpochFence",
];

/// Notes the refusal of the coordinator, and returns its code. `knows_fenced` says whether the
/// client's version knows PRODUCER_FENCED.
pub(crate) fn refusal(request: &RequestContext, error: TransactionError, knows_fenced: bool) -> ErrorCode {
    request.note_transaction_refusal(error);
    errors::of_transaction(error, knows_fenced)
}

pub(crate) async fn add_partitions_to_txn(
    request: &mut RequestContext,
    body: AddPartitionsToTxnRequest,
) -> AddPartitionsToTxnResponse {
    let topics = distinct(body.v3_and_below_topics.into_iter().map(|topic| (topic.name, topic.partitions)));
    let right = request.check_transactional_id(Operation::Write, &body.v3_and_below_transactional_id);
    let rights: Vec<_> = topics.iter().map(|(topic, _)| right.and_then(|()| check_addition(request, topic))).collect();
    let is_allowed = right.is_ok() && rights.iter().all(Result::is_ok);
    let missing = |topic: &str, number| partitions::find(request.cluster(), topic, number).err();
    let all_exist = || topics.iter().all(|(topic, numbers)| numbers.iter().all(|it| missing(topic, *it).is_none()));
    // A partition may just have been created through another broker.
    if is_allowed && !all_exist() {
        request.cluster().catch_up().await;
    }
    let error_code = if is_allowed && all_exist() {
        let producer =
            ProducerIdAndEpoch { id: body.v3_and_below_producer_id, epoch: body.v3_and_below_producer_epoch };
        let named = topics.iter().filter(|(_, numbers)| !numbers.is_empty());
        let named = named.map(|(topic, numbers)| (topic.to_string(), numbers.iter().copied().collect()));
        add(request, &body.v3_and_below_transactional_id, producer, named.collect()).await
    } else {
        ErrorCode::OperationNotAttempted
    };
    let result = |((name, numbers), right): (&(Str, Vec<i32>), Result<(), ErrorCode>)| {
        let partition = |number: &i32| AddPartitionsToTxnPartitionResult {
            partition_index: *number,
            partition_error_code: right.err().or_else(|| missing(name, *number)).unwrap_or(error_code),
        };
        AddPartitionsToTxnTopicResult {
            name: name.clone(),
            results_by_partition: numbers.iter().map(partition).collect(),
        }
    };
    AddPartitionsToTxnResponse {
        results_by_topic_v3_and_below: topics.iter().zip(rights).map(result).collect(),
        ..Default::default()
    }
}

/// Checks that the client may add a topic to a transaction. As in Kafka, nobody may add an internal
/// one: that would bypass the right on the group.
fn check_addition(request: &RequestContext, topic: &str) -> Result<(), ErrorCode> {
    match is_internal(topic) || request.cluster().state().topic(topic).is_some_and(|it| it.is_registry()) {
        true => Err(ErrorCode::TopicAuthorizationFailed),
        false => request.check_topic(Operation::Write, topic),
    }
}

pub(crate) async fn add_offsets_to_txn(
    request: &mut RequestContext,
    body: AddOffsetsToTxnRequest,
) -> AddOffsetsToTxnResponse {
    let right = request.check_transactional_id(Operation::Write, &body.transactional_id);
    if let Err(error_code) = right.and_then(|()| request.check_group(Operation::Read, &body.group_id)) {
        return AddOffsetsToTxnResponse { error_code, ..Default::default() };
    }
    // Producers look for the coordinator of the group only after this request.
    if request.groups().partition_of(&body.group_id).is_none() {
        super::find_coordinator::create_internal(request, request.cluster().offsets_topic()).await;
    }
    let error_code = match request.groups().partition_of(&body.group_id) {
        Some(id) => {
            let producer = ProducerIdAndEpoch { id: body.producer_id, epoch: body.producer_epoch };
            let partitions =
                TransactionPartitions::from([(OFFSETS_TOPIC.to_owned(), BTreeSet::from([id.partition.0]))]);
            let error_code = add(request, &body.transactional_id, producer, partitions).await;
            if error_code.is_none() {
                request.expect_offsets(&body.transactional_id, id);
            }
            error_code
        }
        None => ErrorCode::CoordinatorNotAvailable,
    };
    AddOffsetsToTxnResponse { error_code, ..Default::default() }
}

async fn add(
    request: &RequestContext,
    id: &str,
    producer: ProducerIdAndEpoch,
    partitions: TransactionPartitions,
) -> ErrorCode {
    if id.is_empty() {
        return ErrorCode::InvalidRequest;
    }
    let addition =
        AddPartitionsToTxn { id: id.to_owned(), producer, how: AddMode::Add(TransactionVersion::One), partitions };
    let added = request.transactions().add(addition, request.connected_at()).await;
    added.map_or_else(|error| refusal(request, error, request.version() >= FENCED_VERSION_MIN), |()| ErrorCode::None)
}

pub(crate) async fn end_txn(request: &mut RequestContext, body: EndTxnRequest) -> EndTxnResponse {
    request.expect_no_offsets();
    if let Err(error_code) = request.check_transactional_id(Operation::Write, &body.transactional_id) {
        return EndTxnResponse { error_code, ..Default::default() };
    }
    if body.transactional_id.is_empty() {
        return EndTxnResponse { error_code: ErrorCode::InvalidRequest, ..Default::default() };
    }
    let (id, producer) =
        (body.transactional_id.to_string(), ProducerIdAndEpoch { id: body.producer_id, epoch: body.producer_epoch });
    let version =
        if request.version() >= END_TWO_VERSION_MIN { TransactionVersion::Two } else { TransactionVersion::One };
    match request.transactions().end(id, producer, outcome(body.committed), version, request.connected_at()).await {
        Ok(next) => EndTxnResponse { producer_id: next.id, producer_epoch: next.epoch, ..Default::default() },
        Err(error) => {
            let error_code = refusal(request, error, request.version() >= FENCED_VERSION_MIN);
            EndTxnResponse { error_code, ..Default::default() }
        }
    }
}

fn outcome(commits: bool) -> TransactionOutcome {
    if commits { TransactionOutcome::Commit } else { TransactionOutcome::Abort }
}

pub(crate) async fn write_txn_markers(
    request: &mut RequestContext,
    body: WriteTxnMarkersRequest,
) -> WriteTxnMarkersResponse {
    // Kafka's brokers have the second right, and operators who abort a transaction have the first.
    let right = match request.has_cluster_right(Operation::Alter) {
        true => Ok(()),
        false => request.check_cluster(Operation::ClusterAction),
    };
    let mut markers = Vec::new();
    for marker in body.markers {
        markers.push(write_marker(request, right, marker).await);
    }
    WriteTxnMarkersResponse { markers }
}

async fn write_marker(
    request: &RequestContext,
    right: Result<(), ErrorCode>,
    marker: WritableTxnMarker,
) -> WritableTxnMarkerResult {
    let producer = ProducerIdAndEpoch { id: marker.producer_id, epoch: marker.producer_epoch };
    let find = |topic: &str, number| match producer.id >= 0 && producer.epoch >= 0 {
        true if topic == audit::TOPIC => Err(ErrorCode::InvalidTopicException),
        true => partitions::find(request.cluster(), topic, number),
        false => Err(ErrorCode::InvalidRequest),
    };
    let mut topics = Vec::new();
    for (name, numbers) in distinct(marker.topics.into_iter().map(|topic| (topic.name, topic.partition_indexes))) {
        let found: Vec<_> = numbers.iter().map(|number| right.and_then(|()| find(&name, *number))).collect();
        let existing = found.iter().flatten().copied().collect();
        let (transactions, outcome) = (request.transactions(), outcome(marker.transaction_result));
        let mut written =
            transactions.write_markers(producer, outcome, marker.coordinator_epoch, existing).await.into_iter();
        let result = |(partition_index, found): (i32, Result<_, ErrorCode>)| {
            let written = found.map(|_| errors::of_marker(written.next().expect("each partition has a result")));
            WritableTxnMarkerPartitionResult { partition_index, error_code: written.unwrap_or_else(|code| code) }
        };
        topics.push(WritableTxnMarkerTopicResult {
            name,
            partitions: numbers.into_iter().zip(found).map(result).collect(),
        });
    }
    WritableTxnMarkerResult { producer_id: producer.id, topics }
}

pub(crate) async fn list_transactions(
    request: &mut RequestContext,
    body: ListTransactionsRequest,
) -> ListTransactionsResponse {
    let refused = |error_code| ListTransactionsResponse { error_code, ..Default::default() };
    let pattern = body.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
    let bytes_max = request.shard().settings().max_regex_bytes as usize;
    let Ok(pattern) = pattern.map(|pattern| RegexPattern::compile(pattern, bytes_max)).transpose() else {
        return refused(ErrorCode::InvalidRegularExpression);
    };
    let states: Vec<_> =
        STATES.into_iter().filter(|state| body.state_filters.iter().any(|it| **it == **state)).collect();
    let matches_nothing = states.is_empty() && !body.state_filters.is_empty();
    let unknown_state_filters = body.state_filters.into_iter().filter(|state| !STATES.contains(&&**state)).collect();
    let producer_ids = body.producer_id_filters.into_iter().collect();
    let older_than_ms = (body.duration_filter >= 0).then_some(body.duration_filter);
    let filter = TransactionFilter { states, producer_ids, older_than_ms, pattern };
    // Clients ask every node and combine the responses. If each shard is a node, a node therefore
    // returns only its own ids.
    let listed = match request.nodes().is_direct() {
        _ if matches_nothing => Ok(Vec::new()),
        true => request.transactions().list_here(&filter).await,
        false => request.transactions().list(filter).await,
    };
    match listed {
        Ok(mut listed) => {
            request.retain_visible(ResourceType::TransactionalId, &mut listed, |(id, ..)| id);
            let states = listed.into_iter().map(|(id, producer_id, state)| list_transactions::TransactionState {
                transactional_id: id.into(),
                producer_id,
                transaction_state: Str::from_static(state.name()),
            });
            ListTransactionsResponse {
                unknown_state_filters,
                transaction_states: states.collect(),
                ..Default::default()
            }
        }
        Err(error) => refused(error.into()),
    }
}

pub(crate) async fn describe_transactions(
    request: &mut RequestContext,
    body: DescribeTransactionsRequest,
) -> DescribeTransactionsResponse {
    let mut transaction_states = Vec::new();
    for transactional_id in once(body.transactional_ids, Str::clone) {
        let found = describe(request, &transactional_id).await;
        let state = found.map_or_else(|error_code| TransactionState { error_code, ..Default::default() }, described);
        transaction_states.push(TransactionState { transactional_id, ..state });
    }
    DescribeTransactionsResponse { transaction_states, ..Default::default() }
}

/// Returns a transaction without the topics that the client may not describe.
async fn describe(request: &RequestContext, id: &str) -> Result<TransactionMetadata, ErrorCode> {
    request.check_transactional_id(Operation::Describe, id)?;
    if id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    request.transactions().partition_of(id).ok_or(ErrorCode::TransactionalIdNotFound)?;
    let mut transaction = request.transactions().describe(id.to_owned()).await.map_err(why_not_described)?;
    transaction.partitions.retain(|topic, _| request.may_see(ResourceType::Topic, topic));
    Ok(transaction)
}

fn why_not_described(error: TransactionError) -> ErrorCode {
    match error {
        TransactionError::UnknownProducer => ErrorCode::TransactionalIdNotFound,
        error => errors::of_transaction(error, true),
    }
}

fn described(transaction: TransactionMetadata) -> TransactionState {
    let topic = |(topic, numbers): (String, BTreeSet<i32>)| TopicData {
        topic: topic.into(),
        partitions: Vec::from_iter(numbers),
    };
    TransactionState {
        transaction_state: Str::from_static(transaction.state.name()),
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_start_time_ms: transaction.started_ms,
        producer_id: transaction.producer.id,
        producer_epoch: transaction.producer.epoch,
        topics: transaction.partitions.into_iter().map(topic).collect(),
        ..Default::default()
    }
}
