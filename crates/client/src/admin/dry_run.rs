//! Questions whose answers predict the outcome of requests that cannot be validated. None of them
//! changes anything.

use std::collections::BTreeSet;

use ailurus_security::acl::Operation;
use ailurus_wire::consumer_group_describe::ConsumerGroupDescribeRequest;
use ailurus_wire::describe_cluster::DescribeClusterRequest;
use ailurus_wire::describe_groups::{DescribeGroupsRequest, DescribedGroup};
use ailurus_wire::metadata::{MetadataRequest, MetadataRequestTopic};
use ailurus_wire::{ApiKey, ErrorCode};
use bytes::Bytes;

use crate::client::{OFFSETS_TOPIC, incomplete};
use crate::consumer::assignor::decode_subscription;
use crate::error::check;
use crate::{Client, ClientError, Target};

/// The operations that the client may perform on a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rights(i32);

impl Rights {
    /// The value from a broker that does not tell.
    const UNKNOWN: Rights = Rights(i32::MIN);

    /// Returns whether `operation` is allowed, or `None` if the broker does not tell.
    pub fn allow(self, operation: Operation) -> Option<bool> {
        (self != Rights::UNKNOWN).then(|| self.0 & (1 << operation.code()) != 0)
    }
}

impl Client {
    /// Returns the client's rights on the cluster.
    pub async fn cluster_rights(&self) -> Result<Rights, ClientError> {
        let request = DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
        match self.retry("the rights on the cluster", async || self.call(Target::Any, &request).await).await {
            Err(ClientError::Unsupported { .. }) => Ok(Rights::UNKNOWN),
            response => Ok(Rights(response?.cluster_authorized_operations)),
        }
    }

    /// Returns the client's rights on an existing topic.
    pub async fn topic_rights(&self, topic: &str) -> Result<Rights, ClientError> {
        let request = MetadataRequest {
            topics: Some(vec![MetadataRequestTopic { name: Some(topic.into()), ..Default::default() }]),
            allow_auto_topic_creation: false,
            include_topic_authorized_operations: true,
            ..Default::default()
        };
        let what = format!("topic {topic}");
        let response = match self.retry(&what, async || self.call_in(Target::Any, 8..=12, &request).await).await {
            Err(ClientError::Unsupported { .. }) => return Ok(Rights::UNKNOWN),
            response => response?,
        };
        let found = response.topics.first().ok_or_else(|| incomplete(ApiKey::Metadata, &what))?;
        check(|| what.clone(), found.error_code, None).map(|()| Rights(found.topic_authorized_operations))
    }

    /// Returns the client's rights on a group, which need not exist.
    pub async fn group_rights(&self, group: &str) -> Result<Rights, ClientError> {
        let target = if self.is_findable(group).await? { Target::Coordinator(group) } else { Target::Any };
        let found = self.describe_with_rights(target, group).await?;
        let is_denied = found.error_code == ErrorCode::GroupAuthorizationFailed;
        Ok(Rights(if is_denied { 0 } else { found.authorized_operations }))
    }

    /// Returns the topics that the members of a group read. Returns `None` if the group has members
    /// that do not tell.
    pub async fn subscribed_topics(&self, group: &str) -> Result<Option<BTreeSet<String>>, ClientError> {
        let described = self.describe_group(group).await?;
        if let Some(streams) = described.streams {
            return Ok(Some(if described.members.is_empty() { BTreeSet::new() } else { streams.source_topics }));
        }
        if described.group_type == "classic" {
            let members = self.describe_with_rights(Target::Coordinator(group), group).await?.members;
            let topics = members.iter().map(|it| decode_subscription(&Bytes::copy_from_slice(&it.member_metadata)));
            return Ok(topics.collect::<Option<Vec<_>>>().map(|topics| topics.into_iter().flatten().collect()));
        }
        let request = ConsumerGroupDescribeRequest { group_ids: vec![group.into()], ..Default::default() };
        let what = format!("group {group}");
        let response = self.retry(&what, async || self.call(Target::Coordinator(group), &request).await).await?;
        let mut topics = BTreeSet::new();
        for member in response.groups.iter().flat_map(|group| &group.members) {
            topics.extend(member.subscribed_topic_names.iter().map(ToString::to_string));
            // The topics that match a pattern show only in the assignments.
            topics.extend(member.target_assignment.topic_partitions.iter().map(|it| it.topic_name.to_string()));
        }
        Ok(Some(topics))
    }

    async fn describe_with_rights(&self, target: Target<'_>, group: &str) -> Result<DescribedGroup, ClientError> {
        let request = DescribeGroupsRequest { groups: vec![group.into()], include_authorized_operations: true };
        let what = format!("group {group}");
        // From version 6 on, a missing group is an error.
        let mut response = self.retry(&what, async || self.call_in(target, 3..=5, &request).await).await?;
        response.groups.pop().ok_or_else(|| incomplete(ApiKey::DescribeGroups, &what))
    }

    /// Returns false if the client is to [create nothing](Client::create_nothing), and the search
    /// for the group's coordinator might create a topic. The group does not exist then.
    pub(crate) async fn is_findable(&self, group: &str) -> Result<bool, ClientError> {
        if !self.creates_nothing() {
            return Ok(true);
        }
        match self.topic(OFFSETS_TOPIC, false).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(false),
            Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                Ok(self.list_groups().await?.iter().any(|listed| listed.id == group))
            }
            topic => topic.map(|_| true),
        }
    }

    /// Fails as for a missing group unless it [is findable](Client::is_findable).
    pub(crate) async fn check_findable(&self, group: &str) -> Result<(), ClientError> {
        match self.is_findable(group).await? {
            true => Ok(()),
            false => Err(ClientError::refused(format!("group {group}"), ErrorCode::GroupIdNotFound, None)),
        }
    }
}
