//! A member of a group whose coordinator computes the assignment (KIP-848).
//!
//! The member is simple: it stops reading all partitions whenever its assignment changes, and each
//! heartbeat has all fields, so that a lost response needs no special handling.

use std::collections::BTreeMap;

use ailurus_model::TopicId;
use ailurus_rt as rt;
use ailurus_wire::ApiKey;
use ailurus_wire::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};

use crate::admin::groups::Committer;
use crate::client::incomplete;
use crate::consumer::assignor::Assignment;
use crate::consumer::member::{MemberConfig, Sign};
use crate::error::check;
use crate::{Client, ClientError, Target};

/// The member epoch with which a member joins.
pub(super) const JOINING: i32 = 0;
/// The member epoch with which a member leaves.
pub(super) const LEAVING: i32 = -1;

/// A member that has joined its group with the consumer protocol.
pub struct ConsumerMember {
    client: Client,
    config: MemberConfig,
    topic_ids: BTreeMap<String, TopicId>,
    id: String,
    epoch: i32,
    /// The partitions that the caller may be reading.
    owned: Assignment,
    /// The partitions that the coordinator has assigned last.
    assigned: Assignment,
}

impl ConsumerMember {
    /// Joins the group. The topics must exist. The broker chooses the session timeout, and the
    /// first assignment may be empty.
    pub async fn start(client: Client, config: MemberConfig) -> Result<ConsumerMember, ClientError> {
        let mut topic_ids = BTreeMap::new();
        for topic in &config.topics {
            topic_ids.insert(topic.clone(), client.topic(topic, false).await?.id);
        }
        let (id, (owned, assigned)) = (format!("{:032x}", rt::random_u128()), Default::default());
        let mut member = ConsumerMember { client, config, topic_ids, id, epoch: JOINING, owned, assigned };
        member.join().await?;
        Ok(member)
    }

    /// Returns the partitions that the member may read since the last join.
    pub fn assignment(&self) -> &Assignment {
        &self.owned
    }

    /// Returns the identity under which this member commits offsets in its current epoch.
    pub fn committer(&self) -> Committer<'_> {
        Committer { generation: self.epoch, member_id: &self.id, instance_id: self.config.instance_id.as_deref() }
    }

    /// Gives up the revoked partitions and takes the assigned ones. The caller has stopped reading.
    pub async fn join(&mut self) -> Result<(), ClientError> {
        loop {
            self.owned = self.assigned.clone();
            if self.heartbeat().await? == Sign::Steady {
                return Ok(());
            }
        }
    }

    /// Sends a heartbeat to the coordinator.
    pub async fn heartbeat(&mut self) -> Result<Sign, ClientError> {
        let response = match self.send(self.epoch).await {
            Err(error) if error.is_removal() => {
                (self.epoch, self.assigned) = (JOINING, Assignment::new());
                return Ok(Sign::Lost);
            }
            response => response?,
        };
        self.epoch = response.member_epoch;
        if let Some(assignment) = response.assignment {
            let topics = assignment.topic_partitions.into_iter().filter(|topic| !topic.partitions.is_empty());
            self.assigned = topics.map(|topic| self.named(topic)).collect::<Result<_, _>>()?;
        }
        Ok(if self.assigned == self.owned { Sign::Steady } else { Sign::Rebalance })
    }

    /// Leaves the group, so that the other members take over the partitions immediately.
    pub async fn leave(self) -> Result<(), ClientError> {
        self.send(LEAVING).await.map(drop)
    }

    fn named(&self, mut topic: TopicPartitions) -> Result<(String, Vec<i32>), ClientError> {
        let found = self.topic_ids.iter().find(|(_, id)| **id == topic.topic_id);
        let (name, _) = found.ok_or_else(|| incomplete(ApiKey::ConsumerGroupHeartbeat, "a subscribed topic"))?;
        topic.partitions.sort_unstable();
        Ok((name.clone(), topic.partitions))
    }

    async fn send(&self, member_epoch: i32) -> Result<ConsumerGroupHeartbeatResponse, ClientError> {
        let owned = self.owned.iter().map(|(name, partitions)| TopicPartitions {
            topic_id: self.topic_ids[name],
            partitions: partitions.clone(),
        });
        let request = ConsumerGroupHeartbeatRequest {
            group_id: (&self.config.group).into(),
            member_id: (&self.id).into(),
            member_epoch,
            instance_id: self.config.instance_id.as_ref().map(Into::into),
            rebalance_timeout_ms: self.config.rebalance_timeout.as_millis() as i32,
            subscribed_topic_names: Some(self.config.topics.iter().map(Into::into).collect()),
            topic_partitions: Some(owned.collect()),
            ..Default::default()
        };
        let what = format!("the heartbeat of group {}", self.config.group);
        let attempts = self.client.retry(&what, async || {
            // From version 1 on, the member chooses its id.
            let response = self.client.call_in(Target::Coordinator(&self.config.group), 1..=1, &request).await?;
            check(|| what.clone(), response.error_code, response.error_message.as_deref())?;
            Ok(response)
        });
        attempts.await
    }
}
