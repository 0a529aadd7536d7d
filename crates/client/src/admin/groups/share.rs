//! Describes share groups (KIP-932). They are listed and deleted like other groups.

use std::collections::BTreeMap;

use ailurus_wire::ApiKey;
use ailurus_wire::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use ailurus_wire::share_group_describe::{Member, ShareGroupDescribeRequest};

use crate::admin::groups::{GroupDescription, GroupMember};
use crate::client::incomplete;
use crate::consumer::offsets::TopicPartition;
use crate::error::check;
use crate::{Client, ClientError, Target};

/// How far a share group has come in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareOffset {
    /// The first offset whose delivery is not complete.
    pub start: i64,
    /// The number of offsets whose delivery is not complete, if the broker knows it.
    pub lag: Option<i64>,
}

impl Client {
    /// Returns a share group with its members.
    pub async fn describe_share_group(&self, group: &str) -> Result<GroupDescription, ClientError> {
        self.check_findable(group).await?;
        let request = ShareGroupDescribeRequest { group_ids: vec![group.into()], include_authorized_operations: false };
        let what = format!("group {group}");
        self.retry(&what, async || {
            let response = self.call(Target::Coordinator(group), &request).await?;
            let found = response.groups.first().ok_or_else(|| incomplete(ApiKey::ShareGroupDescribe, &what))?;
            check(|| what.clone(), found.error_code, found.error_message.as_deref())?;
            Ok(GroupDescription {
                id: group.to_owned(),
                state: found.group_state.to_string(),
                protocol_type: "share".to_owned(),
                group_type: "share",
                protocol: found.assignor_name.to_string(),
                members: found.members.iter().map(member).collect(),
                streams: None,
            })
        })
        .await
    }

    /// Returns the offsets of a share group in the partitions in which it has some.
    pub async fn share_offsets(&self, group: &str) -> Result<BTreeMap<TopicPartition, ShareOffset>, ClientError> {
        let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id: group.into(), topics: None }];
        let (request, what) = (DescribeShareGroupOffsetsRequest { groups }, format!("group {group}"));
        self.retry(&what, async || {
            let response = self.call(Target::Coordinator(group), &request).await?;
            let found = response.groups.first().ok_or_else(|| incomplete(ApiKey::DescribeShareGroupOffsets, &what))?;
            check(|| what.clone(), found.error_code, found.error_message.as_deref())?;
            let mut offsets = BTreeMap::new();
            for (topic, partition) in found.topics.iter().flat_map(|it| it.partitions.iter().map(move |of| (it, of))) {
                check(|| what.clone(), partition.error_code, partition.error_message.as_deref())?;
                let offset =
                    ShareOffset { start: partition.start_offset, lag: (partition.lag >= 0).then_some(partition.lag) };
                offsets.insert((topic.topic_name.to_string(), partition.partition_index), offset);
            }
            offsets.retain(|_, offset| offset.start >= 0);
            Ok(offsets)
        })
        .await
    }
}

fn member(member: &Member) -> GroupMember {
    let topics = member.assignment.topic_partitions.iter();
    GroupMember {
        id: member.member_id.to_string(),
        instance_id: None,
        client_id: member.client_id.to_string(),
        client_host: member.client_host.to_string(),
        assignment: Some(topics.map(|topic| (topic.topic_name.to_string(), topic.partitions.clone())).collect()),
    }
}
