//! The membership of a consumer instance in its group, and its commits.
//!
//! It uses the protocol in which the coordinator assigns partitions (KIP-848), because no request
//! of that protocol waits for other members. Each heartbeat has all fields, so that a lost response
//! needs no special handling.

use std::collections::BTreeMap;

use ailurus_client::{ClientError, Target, TopicPartition};
use ailurus_model::TopicId;
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};

use crate::error::RestError;
use crate::proxy::context::ProxyContext;

/// The member epoch with which a member joins.
const JOINING: i32 = 0;
/// The member epoch with which a member leaves.
const LEAVING: i32 = -1;
/// The time in which a member gives up revoked partitions, in milliseconds.
const REBALANCE_TIMEOUT_MS: i32 = 60_000;

/// The topics that a member reads.
pub(super) enum TopicSelection {
    Names(Vec<String>),
    Pattern(String),
}

/// Partitions by the id of their topic.
type PartitionsById = Vec<(TopicId, Vec<i32>)>;

/// A member of a consumer group.
pub(super) struct ConsumerMembership {
    pub(super) topics: TopicSelection,
    id: String,
    epoch: i32,
    /// The partitions that the coordinator has assigned last.
    assigned: PartitionsById,
    /// The partitions that the instance may be reading.
    owned: PartitionsById,
}

impl ConsumerMembership {
    pub(super) fn new(topics: TopicSelection) -> Self {
        let id = format!("{:032x}", rt::random_u128());
        ConsumerMembership { topics, id, epoch: JOINING, assigned: Vec::new(), owned: Vec::new() }
    }

    /// Sends a heartbeat. Returns false if the group has removed the member, which has then lost
    /// its partitions, and joins again with the next one.
    pub(super) async fn heartbeat(&mut self, context: &ProxyContext, group: &str) -> Result<bool, RestError> {
        let response = match self.send(context, group, self.epoch).await {
            Err(error) if error.is_removal() => {
                (self.epoch, self.assigned, self.owned) = (JOINING, Vec::new(), Vec::new());
                return Ok(false);
            }
            response => response?,
        };
        self.epoch = response.member_epoch;
        if let Some(assignment) = response.assignment {
            self.assigned = assignment.topic_partitions.into_iter().map(|it| (it.topic_id, it.partitions)).collect();
        }
        Ok(true)
    }

    /// Returns the assigned partitions, which the instance must read from now on. Also returns
    /// whether the coordinator has yet to learn that.
    pub(super) fn accept(&mut self, context: &ProxyContext) -> (Vec<TopicPartition>, bool) {
        let has_changed = std::mem::replace(&mut self.owned, self.assigned.clone()) != self.assigned;
        (named(context, &self.assigned).into_keys().collect(), has_changed)
    }

    pub(super) async fn leave(self, context: &ProxyContext, group: &str) -> Result<(), RestError> {
        match self.send(context, group, LEAVING).await {
            Err(error) if !error.is_removal() && self.epoch != JOINING => Err(error.into()),
            _ => Ok(()),
        }
    }

    fn send<'a>(
        &self,
        context: &'a ProxyContext,
        group: &'a str,
        member_epoch: i32,
    ) -> rt::BorrowingFuture<'a, Result<ConsumerGroupHeartbeatResponse, ClientError>> {
        let (names, pattern) = match &self.topics {
            TopicSelection::Names(names) => (names.iter().map(Into::into).collect(), ""),
            TopicSelection::Pattern(pattern) => (Vec::new(), pattern.as_str()),
        };
        let owned = self.owned.iter().cloned().map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions });
        let request = ConsumerGroupHeartbeatRequest {
            group_id: group.into(),
            member_id: (&self.id).into(),
            member_epoch,
            rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
            subscribed_topic_names: Some(names),
            subscribed_topic_regex: Some(pattern.into()),
            topic_partitions: Some(owned.collect()),
            ..Default::default()
        };
        Box::pin(async move {
            let (client, what) = (context.client(), format!("the heartbeat of group {group}"));
            let attempts = client.retry(&what, async || {
                // From version 1 on, the member chooses its id.
                let response = client.call_in(Target::Coordinator(group), 1..=1, &request).await?;
                check(&what, response.error_code, response.error_message.as_deref()).map(|()| response)
            });
            attempts.await
        })
    }
}

/// Returns the partitions by the names of their topics, as far as this broker knows them yet.
pub(super) fn named(context: &ProxyContext, partitions: &[(TopicId, Vec<i32>)]) -> BTreeMap<TopicPartition, TopicId> {
    let (state, mut named) = (context.shared.shard.kafka.cluster().state(), BTreeMap::new());
    for (id, numbers) in partitions {
        let Some(topic) = state.topic_by_id(*id) else { continue };
        named.extend(numbers.iter().map(|number| ((topic.name.to_string(), *number), *id)));
    }
    named
}

pub(super) fn check(what: &str, code: ErrorCode, message: Option<&str>) -> Result<(), ClientError> {
    if code.is_error() { Err(ClientError::refused(what, code, message)) } else { Ok(()) }
}

/// Commits offsets, each with its text. Without a `member`, the group must have no members.
pub(super) fn commit<'a>(
    context: &'a ProxyContext,
    group: &'a str,
    member: Option<&ConsumerMembership>,
    offsets: &BTreeMap<TopicPartition, (i64, String)>,
) -> rt::BorrowingFuture<'a, Result<(), RestError>> {
    let mut request = OffsetCommitRequest { group_id: group.into(), ..Default::default() };
    if let Some(member) = member {
        (request.member_id, request.generation_id_or_member_epoch) = ((&member.id).into(), member.epoch);
    }
    for same in Vec::from_iter(offsets).chunk_by(|(one, _), (other, _)| one.0 == other.0) {
        let partitions = same.iter().map(|((_, number), (offset, text))| OffsetCommitRequestPartition {
            partition_index: *number,
            committed_offset: *offset,
            committed_metadata: Some(text.into()),
            ..Default::default()
        });
        let (name, partitions) = ((&same[0].0.0).into(), partitions.collect());
        request.topics.push(OffsetCommitRequestTopic { name, partitions, ..Default::default() });
    }
    Box::pin(async move {
        if request.topics.is_empty() {
            return Ok(());
        }
        let (client, what) = (context.client(), format!("committing offsets of group {group}"));
        let attempts = client.retry(&what, async || {
            // Version 9 has member epochs, and is the last in which topics are identified by name.
            let response = client.call_in(Target::Coordinator(group), 9..=9, &request).await?;
            response
                .topics
                .iter()
                .flat_map(|topic| &topic.partitions)
                .try_for_each(|it| check(&what, it.error_code, None))
        });
        Ok(attempts.await?)
    })
}
