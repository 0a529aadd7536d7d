//! Tells who holds back a partition. Brokers report their unstable partitions; Kafka requests of
//! the caller then decide which of them it may see, and find the producers and their ids.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ailurus_client::{Client, ClientError, Target};
use ailurus_security::acl::Operation;
use ailurus_wire::describe_producers::{DescribeProducersRequest, ProducerState, TopicRequest};
use ailurus_wire::metadata::{MetadataRequest, MetadataResponseTopic};
use serde::Serialize;

use super::open::listed;
use super::unstable::{REPORTED_MAX, UnstablePartition, UnstablePartitions};
use crate::api::each_node::{gather, nodes};
use crate::http::{ApiCaller, ApiError, Json, Paging, Query};
use crate::shard::WorkContext;

/// A page of partitions, those that are held back longest first.
#[derive(Default, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct HeldPartitionList {
    /// The number of partitions whose topic matches the search.
    total: usize,
    partitions: Vec<HeldPartition>,
    /// A sentence for each part that is left out.
    notes: Vec<String>,
}

/// A partition in which consumers with `read_committed` wait for the end of a transaction.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct HeldPartition {
    topic: String,
    partition: i32,
    /// The offset before which these consumers stop.
    last_stable_offset: i64,
    high_watermark: i64,
    /// The age of the oldest open transaction in this partition.
    age_ms: Option<i64>,
    /// The producer of that transaction. Null if the caller may not read the topic, or if the
    /// transaction has just ended.
    producer_id: Option<i64>,
    /// Null also if the caller may not describe the id, or if no coordinator knows the transaction.
    transactional_id: Option<String>,
}

/// Lists the partitions whose last stable offset is before their high watermark, in the topics that
/// the caller may describe.
#[cfg_attr(test, utoipa::path(get, path = "/transactions/held-partitions", tag = "transactions",
    operation_id = "list_held_partitions", params(Paging),
    responses((status = 200, description = "A page of partitions.", body = HeldPartitionList))))]
pub(super) async fn list(caller: ApiCaller, Query(paging): Query<Paging>) -> Result<Json<HeldPartitionList>, ApiError> {
    let list = async move |context: WorkContext| {
        let topics = visible_topics(&context.client).await?;
        if topics.is_empty() {
            return Ok(HeldPartitionList::default());
        }
        let (mut unstable, mut notes) = reported(&context).await;
        unstable.retain(|it| topics.contains_key(&it.topic) && paging.matches(&it.topic));
        unstable.sort_by(|a, b| order(a).cmp(&order(b)));
        let (total, page) = paging.cut(unstable);
        let mut partitions: Vec<_> = page.into_iter().map(HeldPartition::from).collect();
        notes.extend(add_producers(&context.client, &topics, &mut partitions).await?);
        notes.extend(add_transactional_ids(&context.client, &mut partitions).await?);
        notes.sort();
        notes.dedup();
        Ok(HeldPartitionList { total, partitions, notes })
    };
    caller.run(list).await.map(Json)
}

/// Compares whole seconds, so that the partitions of one transaction tend to stay in their order.
fn order(unstable: &UnstablePartition) -> impl Ord {
    (Reverse(unstable.age_ms.map(|age_ms| age_ms / 1000)), &unstable.topic, unstable.partition)
}

impl From<UnstablePartition> for HeldPartition {
    fn from(unstable: UnstablePartition) -> HeldPartition {
        let UnstablePartition { topic, partition, last_stable_offset, high_watermark, age_ms } = unstable;
        let (producer_id, transactional_id) = (None, None);
        HeldPartition { topic, partition, last_stable_offset, high_watermark, age_ms, producer_id, transactional_id }
    }
}

async fn reported(context: &WorkContext) -> (Vec<UnstablePartition>, Vec<String>) {
    let (mut unstable, mut notes) = (Vec::new(), Vec::new());
    for (broker, answer) in context.ask_brokers(UnstablePartitions).await {
        match answer {
            Ok(partitions) => {
                if partitions.len() == REPORTED_MAX {
                    notes.push(format!("Broker {broker} reports only the {REPORTED_MAX} that are held back longest."));
                }
                unstable.extend(partitions);
            }
            Err(reason) => notes.push(format!("Partitions may be missing: {reason}.")),
        }
    }
    (unstable, notes)
}

/// Returns the topics that the caller may describe, with its rights on them. Naming topics in the
/// request would record a refusal for each of the others.
async fn visible_topics(client: &Client) -> Result<BTreeMap<String, MetadataResponseTopic>, ClientError> {
    let request = MetadataRequest { topics: None, include_topic_authorized_operations: true, ..Default::default() };
    let topics = client.call(Target::Any, &request).await?.topics;
    Ok(topics.into_iter().filter_map(|topic| Some((topic.name.as_deref()?.to_owned(), topic))).collect())
}

/// Asks the leaders for the producers of the topics that the caller may read. Returns the notes.
async fn add_producers(
    client: &Client,
    topics: &BTreeMap<String, MetadataResponseTopic>,
    partitions: &mut [HeldPartition],
) -> Result<Vec<String>, ApiError> {
    let mut by_leader = BTreeMap::<i32, BTreeMap<&str, Vec<i32>>>::new();
    for held in partitions.iter() {
        let topic = &topics[&held.topic];
        let may_read = topic.topic_authorized_operations & (1 << Operation::Read.code()) != 0;
        let found = topic.partitions.iter().find(|it| it.partition_index == held.partition);
        if let Some(found) = found.filter(|found| may_read && found.leader_id >= 0) {
            by_leader.entry(found.leader_id).or_default().entry(&held.topic).or_default().push(held.partition);
        }
    }
    let ask = |(leader, wanted): (i32, BTreeMap<&str, Vec<i32>>)| {
        let topics =
            wanted.into_iter().map(|(name, partition_indexes)| TopicRequest { name: name.into(), partition_indexes });
        let (client, request) = (client.clone(), DescribeProducersRequest { topics: topics.collect() });
        (leader, async move { client.call(Target::Node(leader), &request).await })
    };
    let gathered = gather(by_leader.into_iter().map(ask)).await?;
    let mut producers = BTreeMap::new();
    for topic in gathered.answers.iter().flat_map(|response| &response.topics) {
        producers.extend(topic.partitions.iter().map(|it| ((&*topic.name, it.partition_index), &it.active_producers)));
    }
    for held in partitions {
        let found = producers.get(&(held.topic.as_str(), held.partition));
        held.producer_id = found.and_then(|producers| holder(producers, held.last_stable_offset));
    }
    Ok(gathered.notes)
}

/// Returns the producer whose open transaction keeps the last stable offset where it is. That
/// transaction begins before the offset if its first records were deleted.
fn holder(producers: &[ProducerState], last_stable_offset: i64) -> Option<i64> {
    let holding = producers.iter().filter(|it| (0..=last_stable_offset).contains(&it.current_txn_start_offset));
    holding.min_by_key(|it| it.current_txn_start_offset).map(|it| it.producer_id)
}

/// Asks the coordinators for the transactional ids of the producers. Returns the notes.
async fn add_transactional_ids(client: &Client, partitions: &mut [HeldPartition]) -> Result<Vec<String>, ApiError> {
    let producers: Vec<i64> = partitions.iter().filter_map(|held| held.producer_id).collect();
    if producers.is_empty() {
        return Ok(Vec::new());
    }
    let ask = |node| (node, listed(client.clone(), node, producers.clone()));
    let gathered = gather(nodes(client).await?.into_iter().map(ask)).await?;
    let ids: BTreeMap<_, _> =
        gathered.answers.iter().flatten().map(|it| (it.producer_id, &it.transactional_id)).collect();
    for held in partitions {
        held.transactional_id = held.producer_id.and_then(|producer| ids.get(&producer)).map(ToString::to_string);
    }
    Ok(gathered.notes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_open_transaction_holds_the_partition() {
        let producers = [(1, -1), (2, 40), (3, 25)].map(|(producer_id, current_txn_start_offset)| ProducerState {
            producer_id,
            current_txn_start_offset,
            ..Default::default()
        });
        assert_eq!(holder(&producers, 25), Some(3));
        assert_eq!(holder(&producers, 50), Some(3), "both began before the log start");
        assert_eq!(holder(&producers, 10), None, "the transaction at offset 10 has ended");
    }
}
