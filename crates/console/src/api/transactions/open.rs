//! Lists the open transactions of all coordinators.

use ailurus_client::{Client, ClientError, Target};
use ailurus_cluster::{ClusterShard, TRANSACTIONS_TOPIC};
use ailurus_model::PartitionId;
use ailurus_rt as rt;
use ailurus_wire::Str;
use ailurus_wire::describe_transactions::{DescribeTransactionsRequest, TopicData, TransactionState};
use ailurus_wire::list_transactions::{self, ListTransactionsRequest};
use serde::Serialize;

use crate::api::each_node::{NodeAnswers, gather, nodes};
use crate::http::{ApiCaller, ApiError, Json, Paging, Query};
use crate::shard::WorkContext;

/// The states in which a transaction has partitions without its marker.
const OPEN_STATES: [&str; 4] = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];

/// Number of transactions that one request describes.
const DESCRIBED_MAX: usize = 1000;

/// Maximum number of topics that are listed for one transaction, and of partitions for one topic.
const LISTED_MAX: usize = 100;

/// A page of open transactions, oldest first.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct TransactionList {
    /// The number of open transactions that match the search.
    total: usize,
    transactions: Vec<OpenTransaction>,
    /// A sentence for each part that is left out.
    notes: Vec<String>,
}

/// A transaction that has begun, and of which some partition has no marker yet.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct OpenTransaction {
    transactional_id: String,
    /// `Ongoing`, or `PrepareCommit`, `PrepareAbort` or `PrepareEpochFence` while it ends.
    state: String,
    producer_id: i64,
    producer_epoch: i16,
    /// The node id of the coordinator.
    coordinator: i32,
    age_ms: Option<i64>,
    /// The age at which the coordinator aborts the transaction.
    timeout_ms: i32,
    /// The number of its partitions in the topics that the caller may describe.
    partition_count: usize,
    /// Up to 100 of these topics.
    topics: Vec<TransactionTopic>,
}

/// The partitions of one topic in a transaction.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct TransactionTopic {
    name: String,
    /// Up to 100 partitions.
    partitions: Vec<i32>,
}

/// Lists the open transactions whose transactional ids the caller may describe.
#[cfg_attr(test, utoipa::path(get, path = "/transactions", tag = "transactions", operation_id = "list_transactions",
    params(Paging), responses((status = 200, description = "A page of open transactions.", body = TransactionList))))]
pub(super) async fn list(caller: ApiCaller, Query(paging): Query<Paging>) -> Result<Json<TransactionList>, ApiError> {
    let list = async move |WorkContext { client, shard, .. }: WorkContext| {
        let questions = nodes(&client).await?.into_iter().map(|node| (node, described(client.clone(), node)));
        let NodeAnswers { answers, mut notes } = gather(questions).await?;
        if lacks_coordinator(&shard.cluster()) {
            notes.push("Transactions may be missing: some of their coordinators are unavailable.".to_owned());
        }
        let mut open: Vec<_> =
            answers.iter().flatten().filter(|(_, it)| paging.matches(&it.transactional_id)).collect();
        open.sort_by_key(|(_, it)| (it.transaction_start_time_ms, it.producer_id));
        // While a coordinator moves, two nodes may list its transactions.
        open.dedup_by_key(|(_, it)| it.producer_id);
        let ((total, page), now_ms) = (paging.cut(open), rt::unix_ms());
        let transactions = page.into_iter().map(|(node, it)| transaction(*node, it, now_ms)).collect();
        Ok(TransactionList { total, transactions, notes })
    };
    caller.run(list).await.map(Json)
}

/// Returns whether some transactional ids have no coordinator that could list them.
fn lacks_coordinator(cluster: &ClusterShard) -> bool {
    let state = cluster.state();
    let Some(topic) = state.topic(TRANSACTIONS_TOPIC) else { return false };
    let mut leaders = (0..topic.partitions.len()).map(|it| cluster.leader(topic.partition(PartitionId(it as i32))));
    leaders.any(|leader| leader.is_none_or(|(broker, _)| !cluster.reaches(broker)))
}

/// Returns the open transactions that `node` coordinates: those of `producers`, or all if it is
/// empty.
pub(super) async fn listed(
    client: Client,
    node: i32,
    producers: Vec<i64>,
) -> Result<Vec<list_transactions::TransactionState>, ClientError> {
    let state_filters = OPEN_STATES.map(Str::from_static).into();
    let request = ListTransactionsRequest { state_filters, producer_id_filters: producers, ..Default::default() };
    let response = client.call(Target::Node(node), &request).await?;
    match response.error_code.is_none() {
        true => Ok(response.transaction_states),
        false => Err(ClientError::refused("listing transactions", response.error_code, None)),
    }
}

async fn described(client: Client, node: i32) -> Result<Vec<(i32, TransactionState)>, ClientError> {
    let mut open = Vec::new();
    for part in listed(client.clone(), node, Vec::new()).await?.chunks(DESCRIBED_MAX) {
        let transactional_ids = part.iter().map(|it| it.transactional_id.clone()).collect();
        let response = client.call(Target::Node(node), &DescribeTransactionsRequest { transactional_ids }).await?;
        for found in response.transaction_states {
            if found.error_code.is_retriable() {
                return Err(ClientError::refused("describing transactions", found.error_code, None));
            }
            // A transaction may have ended since it was listed.
            open.extend(OPEN_STATES.contains(&&*found.transaction_state).then_some((node, found)));
        }
    }
    Ok(open)
}

fn transaction(coordinator: i32, described: &TransactionState, now_ms: i64) -> OpenTransaction {
    let topic = |topic: &TopicData| TransactionTopic {
        name: topic.topic.to_string(),
        partitions: topic.partitions.iter().take(LISTED_MAX).copied().collect(),
    };
    let start_ms = described.transaction_start_time_ms;
    OpenTransaction {
        transactional_id: described.transactional_id.to_string(),
        state: described.transaction_state.to_string(),
        producer_id: described.producer_id,
        producer_epoch: described.producer_epoch,
        coordinator,
        age_ms: (start_ms >= 0).then(|| (now_ms - start_ms).max(0)),
        timeout_ms: described.transaction_timeout_ms,
        partition_count: described.topics.iter().map(|topic| topic.partitions.len()).sum(),
        topics: described.topics.iter().take(LISTED_MAX).map(topic).collect(),
    }
}
