//! A member of a share group (KIP-932): its heartbeats, and its sessions at the leaders.
//!
//! The caller chooses the leaders, and limits the time of the requests to them. It passes a client
//! to each call, so that a member can outlive the client with which it has joined.
//!
//! Invariant: after a request that fails or is dropped, its session is opened anew, which keeps the
//! member's locks.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_model::TopicId;
use ailurus_rt as rt;
use ailurus_wire::share_acknowledge::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
};
use ailurus_wire::share_fetch::{FetchPartition, FetchTopic, ShareFetchRequest, ShareFetchResponse};
use ailurus_wire::share_group_heartbeat::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};

use crate::consumer::consumer_member::{JOINING, LEAVING};
use crate::consumer::offsets::TopicPartition;
use crate::error::check;
use crate::{Client, ClientError, Target};

/// The session epoch that opens a session.
const OPEN: i32 = 0;
/// The session epoch that closes a session.
const CLOSE: i32 = -1;
/// The acquire mode in which a fetch gets no more records than it asks for (KIP-1206).
const EXACT_COUNT: i8 = 1;

/// The type of the acknowledgement for each of some offsets, by partition.
pub type OffsetAcknowledgements = BTreeMap<TopicPartition, BTreeMap<i64, i8>>;

/// A member of a share group.
pub struct ShareGroupMember {
    group: String,
    id: String,
    epoch: i32,
    topics: Vec<String>,
    assigned: Vec<(TopicId, Vec<i32>)>,
    fetch_bytes_max: i32,
    /// The epoch of the next request at each node that may have a session.
    sessions: BTreeMap<i32, i32>,
}

impl ShareGroupMember {
    /// The type of an acknowledgement that renews a lock.
    pub const RENEW: i8 = 4;

    /// Creates a member that has not joined yet. Each fetch asks for at most `fetch_bytes_max`.
    pub fn new(group: String, id: String, fetch_bytes_max: i32) -> Self {
        ShareGroupMember {
            group,
            id,
            epoch: JOINING,
            topics: Vec::new(),
            assigned: Vec::new(),
            fetch_bytes_max,
            sessions: BTreeMap::new(),
        }
    }

    /// Returns the partitions that the coordinator has assigned last, by the id of their topic.
    pub fn assignment(&self) -> &[(TopicId, Vec<i32>)] {
        &self.assigned
    }

    /// Joins the group or changes the topics, unless the member has them already.
    pub async fn subscribe(&mut self, client: &Client, topics: Vec<String>) -> Result<(), ClientError> {
        if self.epoch != JOINING && self.topics == topics {
            return Ok(());
        }
        for topic in &topics {
            Box::pin(client.topic(topic, false)).await?;
        }
        let before = std::mem::replace(&mut self.topics, topics);
        self.heartbeat(client).await.inspect_err(|_| self.topics = before)
    }

    /// Sends a heartbeat, if the member has topics.
    pub async fn heartbeat(&mut self, client: &Client) -> Result<(), ClientError> {
        if self.topics.is_empty() {
            return Ok(());
        }
        let response = match self.send(client, self.epoch).await {
            Err(error) if error.is_removal() => {
                self.epoch = JOINING;
                self.send(client, JOINING).await?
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

    /// Acquires up to `records_max` records from these partitions of one leader, without waiting.
    pub async fn acquire(
        &mut self,
        client: &Client,
        leader: i32,
        partitions: &[(TopicId, i32)],
        records_max: i32,
    ) -> Result<ShareFetchResponse, ClientError> {
        let topics = partitions.chunk_by(|one, other| one.0 == other.0).map(|same| FetchTopic {
            topic_id: same[0].0,
            partitions: same.iter().map(|it| FetchPartition { partition_index: it.1, ..Default::default() }).collect(),
        });
        self.fetch(client, leader, topics.collect(), records_max).await
    }

    /// Opens the session at a leader, unless it is open.
    pub async fn open_session(&mut self, client: &Client, leader: i32) -> Result<(), ClientError> {
        if self.sessions.get(&leader).is_none_or(|epoch| *epoch == OPEN) {
            self.fetch(client, leader, Vec::new(), 0).await?;
        }
        Ok(())
    }

    /// Sends the acknowledgements of these partitions to their leader, whose session must be open.
    pub async fn acknowledge(
        &mut self,
        client: &Client,
        leader: i32,
        partitions: &[&TopicPartition],
        types: &OffsetAcknowledgements,
    ) -> Result<ShareAcknowledgeResponse, ClientError> {
        let mut topics = Vec::new();
        for same in partitions.chunk_by(|one, other| one.0 == other.0) {
            let partition = |it: &&TopicPartition| AcknowledgePartition {
                partition_index: it.1,
                acknowledgement_batches: ranges(&types[*it]),
            };
            let topic_id = client.topic(&same[0].0, false).await?.id;
            topics.push(AcknowledgeTopic { topic_id, partitions: same.iter().map(partition).collect() });
        }
        let epoch = self.take_epoch(leader);
        let request = ShareAcknowledgeRequest {
            group_id: Some((&self.group).into()),
            member_id: Some((&self.id).into()),
            share_session_epoch: epoch,
            is_renew_ack: partitions.iter().any(|it| types[*it].values().any(|kind| *kind == Self::RENEW)),
            topics,
        };
        let response = client.call_in(Target::Node(leader), 2..=2, &request).await?;
        check(|| "acknowledging".to_owned(), response.error_code, response.error_message.as_deref())?;
        self.sessions.insert(leader, next_epoch(epoch));
        Ok(response)
    }

    /// Makes the sessions forget their partitions with their next requests.
    pub fn reopen_sessions(&mut self) {
        self.sessions.values_mut().for_each(|epoch| *epoch = OPEN);
    }

    /// Closes each session within `close_time_max`, which releases its records. Then leaves.
    pub async fn leave(mut self, client: &Client, close_time_max: Duration) -> Result<(), ClientError> {
        for node in Vec::from_iter(self.sessions.keys().copied()) {
            self.sessions.insert(node, CLOSE);
            let _the_locks_expire = rt::timeout(close_time_max, self.fetch(client, node, Vec::new(), 0)).await;
        }
        if self.epoch == JOINING {
            return Ok(());
        }
        self.send(client, LEAVING).await.err().filter(|error| !error.is_removal()).map_or(Ok(()), Err)
    }

    fn fetch<'a>(
        &'a mut self,
        client: &'a Client,
        node: i32,
        topics: Vec<FetchTopic>,
        max_records: i32,
    ) -> rt::BorrowingFuture<'a, Result<ShareFetchResponse, ClientError>> {
        let epoch = self.take_epoch(node);
        let request = ShareFetchRequest {
            group_id: Some((&self.group).into()),
            member_id: Some((&self.id).into()),
            share_session_epoch: epoch,
            max_bytes: self.fetch_bytes_max,
            max_records,
            batch_size: max_records,
            share_acquire_mode: EXACT_COUNT,
            topics,
            ..Default::default()
        };
        Box::pin(async move {
            let response = client.call_in(Target::Node(node), 2..=2, &request).await?;
            check(|| "taking records".to_owned(), response.error_code, response.error_message.as_deref())?;
            self.sessions.insert(node, next_epoch(epoch));
            Ok(response)
        })
    }

    /// Returns the epoch for a request. Unless that succeeds, the next one opens the session.
    fn take_epoch(&mut self, node: i32) -> i32 {
        self.sessions.insert(node, OPEN).unwrap_or(OPEN)
    }

    fn send<'a>(
        &'a self,
        client: &'a Client,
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
            let what = format!("the heartbeat of group {}", self.group);
            let attempts = client.retry(&what, async || {
                let response = client.call_in(Target::Coordinator(&self.group), 1..=1, &request).await?;
                check(|| what.clone(), response.error_code, response.error_message.as_deref()).map(|()| response)
            });
            attempts.await
        })
    }
}

fn next_epoch(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(1)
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
