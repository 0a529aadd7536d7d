//! A member of a share group in Kafka's protocol: its heartbeats, and its sessions at the leaders.
//!
//! Invariant: after any failure a session is opened anew, which keeps the member's locks.

use std::collections::BTreeMap;

use ailurus_client::{ClientError, Target, TopicPartition};
use ailurus_model::TopicId;
use ailurus_rt as rt;
use ailurus_wire::share_acknowledge::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch, ShareAcknowledgeRequest,
};
use ailurus_wire::share_fetch::{FetchPartition, FetchTopic, ShareFetchRequest, ShareFetchResponse};
use ailurus_wire::share_group_heartbeat::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use ailurus_wire::{ErrorCode, Records};

use super::membership::{JOINING, LEAVING, PartitionsById, check, is_removal, named};
use crate::error::RestError;
use crate::proxy::context::ProxyContext;
use crate::proxy::read::decode::PartitionBatches;
use crate::proxy::read::fetch::{FETCH_BYTES_MAX, FETCH_TIME_MAX, by_leader, late, refresh_leaders, refusal};

/// The session epoch that opens a session.
const OPEN: i32 = 0;
/// The session epoch that closes a session.
const CLOSE: i32 = -1;
/// The acquire mode in which a fetch gets no more records than it asks for (KIP-1206).
const EXACT_COUNT: i8 = 1;
/// The type of an acknowledgement that renews a lock.
pub(super) const RENEW: i8 = 4;

/// The type of the acknowledgement for each of some offsets, by partition.
pub(super) type OffsetAcknowledgements = BTreeMap<TopicPartition, BTreeMap<i64, i8>>;

/// A member of a share group.
pub(super) struct ShareMembership {
    group: String,
    id: String,
    epoch: i32,
    topics: Vec<String>,
    assigned: PartitionsById,
    /// The epoch of the next request at each node that may have a session.
    sessions: BTreeMap<i32, i32>,
}

impl ShareMembership {
    pub(super) fn new(group: String, id: String) -> Self {
        ShareMembership {
            group,
            id,
            epoch: JOINING,
            topics: Vec::new(),
            assigned: Vec::new(),
            sessions: BTreeMap::new(),
        }
    }

    /// Joins the group or changes the topics, unless the member has them already.
    pub(super) async fn subscribe(&mut self, context: &ProxyContext, topics: Vec<String>) -> Result<(), RestError> {
        if self.epoch != JOINING && self.topics == topics {
            return Ok(());
        }
        for topic in &topics {
            context.topic(topic, false).await?;
        }
        let before = std::mem::replace(&mut self.topics, topics);
        self.heartbeat(context).await.inspect_err(|_| self.topics = before)
    }

    /// Sends a heartbeat, if the member has topics.
    pub(super) async fn heartbeat(&mut self, context: &ProxyContext) -> Result<(), RestError> {
        if self.topics.is_empty() {
            return Ok(());
        }
        let response = match self.send(context, self.epoch).await {
            Err(error) if is_removal(&error) => {
                self.epoch = JOINING;
                self.send(context, JOINING).await?
            }
            response => response?,
        };
        self.epoch = response.member_epoch;
        let assigned =
            response.assignment.map(|it| it.topic_partitions.into_iter().map(|it| (it.topic_id, it.partitions)));
        if let Some(assigned) = assigned.map(Vec::from_iter).filter(|assigned| *assigned != self.assigned) {
            self.assigned = assigned;
            self.reopen_sessions();
        }
        Ok(())
    }

    /// Acquires up to `records_max` records from the first leader that has some.
    pub(super) async fn acquire(
        &mut self,
        context: &ProxyContext,
        records_max: i32,
    ) -> Result<Vec<PartitionBatches>, RestError> {
        let assigned = named(context, &self.assigned);
        let (leaders, mut failure) = by_leader(context, &mut assigned.keys()).await;
        let mut found = Vec::new();
        for (leader, partitions) in leaders {
            let topics = partitions.chunk_by(|one, other| one.0 == other.0).map(|same| FetchTopic {
                topic_id: assigned[same[0]],
                partitions: same
                    .iter()
                    .map(|it| FetchPartition { partition_index: it.1, ..Default::default() })
                    .collect(),
            });
            match self.fetch(context, leader, topics.collect(), records_max).await {
                Ok(response) => found = acquired(response, &assigned, &mut failure),
                Err(error) => failure = Some(error),
            }
            if !found.is_empty() {
                break;
            }
        }
        let Some(failure) = failure else { return Ok(found) };
        self.reopen_sessions();
        refresh_leaders(context, &mut assigned.keys()).await;
        if found.is_empty() { Err(failure) } else { Ok(found) }
    }

    /// Sends acknowledgements to all their leaders, and returns the last failure if there is one.
    pub(super) async fn acknowledge(
        &mut self,
        context: &ProxyContext,
        types: &OffsetAcknowledgements,
    ) -> Result<(), RestError> {
        let (leaders, mut failure) = by_leader(context, &mut types.keys()).await;
        for (leader, partitions) in leaders {
            failure = Box::pin(self.acknowledge_at(context, leader, &partitions, types)).await.err().or(failure);
        }
        if failure.is_some() {
            refresh_leaders(context, &mut types.keys()).await;
        }
        failure.map_or(Ok(()), Err)
    }

    /// Closes the sessions, which releases their records, and leaves the group.
    pub(super) async fn leave(mut self, context: &ProxyContext) -> Result<(), RestError> {
        for node in Vec::from_iter(self.sessions.keys().copied()) {
            self.sessions.insert(node, CLOSE);
            let _the_locks_expire = self.fetch(context, node, Vec::new(), 0).await;
        }
        if self.epoch == JOINING {
            return Ok(());
        }
        self.send(context, LEAVING).await.err().filter(|error| !is_removal(error)).map_or(Ok(()), |it| Err(it.into()))
    }

    async fn acknowledge_at(
        &mut self,
        context: &ProxyContext,
        leader: i32,
        partitions: &[&TopicPartition],
        types: &OffsetAcknowledgements,
    ) -> Result<(), RestError> {
        if self.sessions.get(&leader).is_none_or(|epoch| *epoch == OPEN) {
            self.fetch(context, leader, Vec::new(), 0).await?;
        }
        let mut topics = Vec::new();
        for same in partitions.chunk_by(|one, other| one.0 == other.0) {
            let partition = |it: &&TopicPartition| AcknowledgePartition {
                partition_index: it.1,
                acknowledgement_batches: ranges(&types[*it]),
            };
            let topic_id = context.topic(&same[0].0, false).await?.id;
            topics.push(AcknowledgeTopic { topic_id, partitions: same.iter().map(partition).collect() });
        }
        let epoch = self.take_epoch(leader);
        let request = ShareAcknowledgeRequest {
            group_id: Some((&self.group).into()),
            member_id: Some((&self.id).into()),
            share_session_epoch: epoch,
            is_renew_ack: partitions.iter().any(|it| types[*it].values().any(|kind| *kind == RENEW)),
            topics,
        };
        let response = context.client().call_in(Target::Node(leader), 2..=2, &request).await?;
        check("acknowledging", response.error_code, response.error_message.as_deref())?;
        self.sessions.insert(leader, next_epoch(epoch));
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

    fn fetch<'a>(
        &'a mut self,
        context: &'a ProxyContext,
        node: i32,
        topics: Vec<FetchTopic>,
        max_records: i32,
    ) -> rt::BorrowingFuture<'a, Result<ShareFetchResponse, RestError>> {
        let epoch = self.take_epoch(node);
        let request = ShareFetchRequest {
            group_id: Some((&self.group).into()),
            member_id: Some((&self.id).into()),
            share_session_epoch: epoch,
            max_bytes: FETCH_BYTES_MAX as i32,
            max_records,
            batch_size: max_records,
            share_acquire_mode: EXACT_COUNT,
            topics,
            ..Default::default()
        };
        Box::pin(async move {
            let call = context.client().call_in(Target::Node(node), 2..=2, &request);
            let response = rt::timeout(FETCH_TIME_MAX, call).await.map_err(|_| late(node))??;
            check("taking records", response.error_code, response.error_message.as_deref())?;
            self.sessions.insert(node, next_epoch(epoch));
            Ok(response)
        })
    }

    /// Returns the epoch for a request. Unless that succeeds, the next one opens the session.
    fn take_epoch(&mut self, node: i32) -> i32 {
        self.sessions.insert(node, OPEN).unwrap_or(OPEN)
    }

    /// Makes the sessions forget their partitions with their next requests.
    fn reopen_sessions(&mut self) {
        self.sessions.values_mut().for_each(|epoch| *epoch = OPEN);
    }

    fn send<'a>(
        &'a self,
        context: &'a ProxyContext,
        member_epoch: i32,
    ) -> rt::BorrowingFuture<'a, Result<ShareGroupHeartbeatResponse, ClientError>> {
        let request = ShareGroupHeartbeatRequest {
            group_id: (&self.group).into(),
            member_id: (&self.id).into(),
            member_epoch,
            subscribed_topic_names: Some(self.topics.iter().map(Into::into).collect()),
            ..Default::default()
        };
        Box::pin(async move {
            let (client, what) = (context.client(), format!("the heartbeat of group {}", self.group));
            let attempts = client.retry(&what, async || {
                let response = client.call_in(Target::Coordinator(&self.group), 1..=1, &request).await?;
                check(&what, response.error_code, response.error_message.as_deref()).map(|()| response)
            });
            attempts.await
        })
    }
}

fn next_epoch(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(1)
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
            found.push(PartitionBatches {
                partition: (name.clone(), data.partition_index),
                from: first.first_offset,
                end: last.last_offset + 1,
                bytes: data.records.as_ref().map(Records::to_bytes).unwrap_or_default(),
                aborted: Vec::new(),
                acquired: Some(ranges.collect()),
            });
        }
    }
    found
}

/// Joins consecutive offsets with the same type.
fn ranges(types: &BTreeMap<i64, i8>) -> Vec<AcknowledgementBatch> {
    let all = Vec::from_iter(types);
    let runs = all.chunk_by(|one, next| one.1 == next.1 && *one.0 + 1 == *next.0);
    let range = |run: &[(&i64, &i8)]| AcknowledgementBatch {
        first_offset: *run[0].0,
        last_offset: *run[run.len() - 1].0,
        acknowledge_types: vec![*run[0].1],
    };
    runs.map(range).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_with_the_same_type_form_a_range() {
        let found = ranges(&[(0, 1), (1, 1), (2, 3), (4, 3), (i64::MAX, 3)].into());
        let found: Vec<_> = found.iter().map(|it| (it.first_offset, it.last_offset, it.acknowledge_types[0])).collect();
        assert_eq!(found, [(0, 1, 1), (2, 2, 3), (4, 4, 3), (i64::MAX, i64::MAX, 3)]);
    }
}
