//! Sends the requests of a member of a share group to the leaders of its partitions.

use std::collections::BTreeMap;

use ailurus_client::{AbortFilter, FetchedBatches, OffsetAcknowledgements, ShareGroupMember, TopicPartition};
use ailurus_model::TopicId;
use ailurus_wire::share_fetch::ShareFetchResponse;
use ailurus_wire::{ErrorCode, Records};

use super::membership::{check, named};
use crate::error::RestError;
use crate::proxy::context::ProxyContext;
use crate::proxy::read::decode::PartitionBatches;
use crate::proxy::read::fetch::{by_leader, in_time, refresh_leaders, refusal};

/// Acquires up to `records_max` records from the first leader that has some.
pub(super) async fn acquire(
    context: &ProxyContext,
    member: &mut ShareGroupMember,
    records_max: i32,
) -> Result<Vec<PartitionBatches>, RestError> {
    let assigned = named(context, member.assignment());
    let (leaders, mut failure) = by_leader(context, &mut assigned.keys()).await;
    let mut found = Vec::new();
    for (leader, partitions) in leaders {
        let partitions = Vec::from_iter(partitions.into_iter().map(|it| (assigned[it], it.1)));
        match in_time(leader, member.acquire(context.client(), leader, &partitions, records_max)).await {
            Ok(response) => found = acquired(response, &assigned, &mut failure),
            Err(error) => failure = Some(error),
        }
        if !found.is_empty() {
            break;
        }
    }
    let Some(failure) = failure else { return Ok(found) };
    member.reopen_sessions();
    refresh_leaders(context, &mut assigned.keys()).await;
    if found.is_empty() { Err(failure) } else { Ok(found) }
}

/// Sends acknowledgements to all their leaders, and returns the last failure if there is one.
pub(super) async fn acknowledge(
    context: &ProxyContext,
    member: &mut ShareGroupMember,
    types: &OffsetAcknowledgements,
) -> Result<(), RestError> {
    let (leaders, mut failure) = by_leader(context, &mut types.keys()).await;
    for (leader, partitions) in leaders {
        failure = Box::pin(acknowledge_at(context, member, leader, &partitions, types)).await.err().or(failure);
    }
    if failure.is_some() {
        refresh_leaders(context, &mut types.keys()).await;
    }
    failure.map_or(Ok(()), Err)
}

async fn acknowledge_at(
    context: &ProxyContext,
    member: &mut ShareGroupMember,
    leader: i32,
    partitions: &[&TopicPartition],
    types: &OffsetAcknowledgements,
) -> Result<(), RestError> {
    in_time(leader, member.open_session(context.client(), leader)).await?;
    let response = member.acknowledge(context.client(), leader, partitions, types).await?;
    for (id, answer) in
        response.responses.iter().flat_map(|it| it.partitions.iter().map(|answer| (it.topic_id, answer)))
    {
        let state = context.shared.shard.kafka.cluster().state();
        let topic = state.topic_by_id(id).map_or("a deleted topic's", |topic| &topic.name);
        let what = format!("acknowledging records of {topic} partition {}", answer.partition_index);
        match check(&what, answer.error_code, answer.error_message.as_deref()) {
            Err(error) if answer.error_code == ErrorCode::InvalidRecordState => {
                return Err(RestError::new(40903, error));
            }
            other => other?,
        }
    }
    Ok(())
}

/// Returns the partitions in which records were acquired, and notes a failure of another one.
fn acquired(
    response: ShareFetchResponse,
    assigned: &BTreeMap<TopicPartition, TopicId>,
    failure: &mut Option<RestError>,
) -> Vec<PartitionBatches> {
    let mut found = Vec::new();
    for topic in response.responses {
        let Some(((name, _), _)) = assigned.iter().find(|(_, id)| **id == topic.topic_id) else { continue };
        for data in topic.partitions {
            let what = format_args!("{name} partition {}", data.partition_index);
            *failure = refusal(what, data.error_code, data.error_message.as_deref()).or(failure.take());
            let Some((first, last)) = data.acquired_records.first().zip(data.acquired_records.last()) else { continue };
            let ranges = data.acquired_records.iter().map(|it| (it.first_offset..=it.last_offset, it.delivery_count));
            let bytes = data.records.as_ref().map(Records::to_bytes).unwrap_or_default();
            found.push(PartitionBatches {
                partition: (name.clone(), data.partition_index),
                from: first.first_offset,
                end: last.last_offset + 1,
                batches: FetchedBatches::new(bytes, AbortFilter::default()),
                acquired: Some(ranges.collect()),
            });
        }
    }
    found
}
