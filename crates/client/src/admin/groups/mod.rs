//! Administration of consumer groups: listing, describing and deleting groups, and reading and
//! changing their committed offsets.

mod settings;
pub mod share;
pub mod streams;

use std::collections::BTreeMap;

use ailurus_wire::consumer_group_describe::{ConsumerGroupDescribeRequest, Member};
use ailurus_wire::delete_groups::DeleteGroupsRequest;
use ailurus_wire::describe_groups::{DescribeGroupsRequest, DescribedGroupMember};
use ailurus_wire::list_groups::ListGroupsRequest;
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ailurus_wire::offset_delete::{OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use ailurus_wire::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestTopic};
use ailurus_wire::streams_group_describe::StreamsGroupDescribeRequest;
use ailurus_wire::{ApiKey, ErrorCode};
use bytes::Bytes;

use crate::admin::NamedResult;
use crate::admin::groups::streams::{StreamsLayout, source_topics};
use crate::client::incomplete;
use crate::consumer::assignor::{Assignment, decode_assignment};
use crate::consumer::offsets::TopicPartition;
use crate::error::check;
use crate::{Client, ClientError, Target};

/// A group as listed by [`Client::list_groups`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    /// The group id.
    pub id: String,
    /// The state of the group. Empty if the broker is too old to report it.
    pub state: String,
    /// `consumer` for consumer groups, otherwise the protocol type of the members. Empty for groups
    /// that only commit offsets.
    pub protocol_type: String,
    /// `classic`, `consumer`, `share` or `streams`. Empty if the broker is too old to report it.
    pub group_type: String,
    /// The node id of the group's coordinator.
    pub coordinator: i32,
}

/// A group with its members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupDescription {
    /// The group id.
    pub id: String,
    /// `classic`, `consumer`, `share` or `streams`.
    pub group_type: &'static str,
    /// `Empty`, `Stable`, `Dead`, or a step of a rebalance: `PreparingRebalance` and
    /// `CompletingRebalance` for a classic group, `Assigning` and `Reconciling` for a consumer
    /// group or a streams group. A streams group that lacks topics is `NotReady`.
    pub state: String,
    /// See [`GroupListing::protocol_type`].
    pub protocol_type: String,
    /// The assignor that the members agreed on.
    pub protocol: String,
    /// The members.
    pub members: Vec<GroupMember>,
    /// The tasks and processes of a streams group.
    pub streams: Option<StreamsLayout>,
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMember {
    /// The member id.
    pub id: String,
    /// The static member id (KIP-345), if the member has one.
    pub instance_id: Option<String>,
    /// The client id of the member.
    pub client_id: String,
    /// The host from which the member connects.
    pub client_host: String,
    /// The assigned partitions. `None` if the assignment is not in the format of the consumer
    /// protocol.
    pub assignment: Option<Assignment>,
}

/// A committed offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The offset of the next record to read.
    pub offset: i64,
    /// The leader epoch of the last consumed record. -1 if unknown.
    pub leader_epoch: i32,
    /// The metadata text that was committed with the offset.
    pub metadata: String,
}

/// The identity under which offsets are committed: a member in a generation, or [`OUTSIDER`].
#[derive(Clone, Debug)]
pub struct Committer<'a> {
    pub(crate) generation: i32,
    pub(crate) member_id: &'a str,
    pub(crate) instance_id: Option<&'a str>,
}

/// The identity for committing offsets of a group without members.
pub const OUTSIDER: Committer<'static> = Committer { generation: -1, member_id: "", instance_id: None };

impl Client {
    /// Returns all groups of all brokers, sorted by id.
    pub async fn list_groups(&self) -> Result<Vec<GroupListing>, ClientError> {
        let ask = async |broker| {
            let what = format!("the groups of broker {broker}");
            let attempt = async || {
                let response = self.call(Target::Node(broker), &ListGroupsRequest::default()).await?;
                check(|| what.clone(), response.error_code, None).map(|()| response)
            };
            self.retry(&what, attempt).await
        };
        let mut groups = Vec::new();
        for (coordinator, response) in self.ask_each_broker(ask).await? {
            groups.extend(response.groups.iter().map(|group| GroupListing {
                id: group.group_id.to_string(),
                state: group.group_state.to_string(),
                protocol_type: group.protocol_type.to_string(),
                group_type: group.group_type.to_string(),
                coordinator,
            }));
        }
        groups.sort_by(|a, b| a.id.cmp(&b.id));
        Ok(groups)
    }

    /// Returns one group with its members. If the group does not exist, older brokers report the
    /// state `Dead` and newer ones return an error.
    pub async fn describe_group(&self, group: &str) -> Result<GroupDescription, ClientError> {
        self.check_findable(group).await?;
        let classic = match self.describe_consumer_group(group).await {
            Err(error) if is_other_type(&error) => self.describe_classic_group(group).await,
            described => return described,
        };
        if !classic.as_ref().is_err_and(is_other_type) {
            return classic;
        }
        match Box::pin(self.describe_streams_group(group)).await {
            Err(error) if is_other_type(&error) => classic,
            described => described,
        }
    }

    async fn describe_streams_group(&self, group: &str) -> Result<GroupDescription, ClientError> {
        let request = StreamsGroupDescribeRequest { group_ids: vec![group.into()], ..Default::default() };
        let what = format!("group {group}");
        let attempts = self.retry(&what, async || {
            let mut response = self.call(Target::Coordinator(group), &request).await?;
            let found = response.groups.pop().ok_or_else(|| incomplete(ApiKey::StreamsGroupDescribe, &what))?;
            check(|| what.clone(), found.error_code, found.error_message.as_deref())?;
            Ok(found)
        });
        let found = attempts.await?;
        let topics = Vec::from_iter(source_topics(&found));
        let layout = StreamsLayout::new(&found, &self.metadata(Some(&topics), false).await?);
        let members = found.members.iter().zip(layout.assignments()).map(|(member, assignment)| GroupMember {
            id: member.member_id.to_string(),
            instance_id: member.instance_id.as_ref().map(ToString::to_string),
            client_id: member.client_id.to_string(),
            client_host: member.client_host.to_string(),
            assignment: Some(assignment),
        });
        Ok(GroupDescription {
            id: group.to_owned(),
            group_type: "streams",
            state: found.group_state.to_string(),
            protocol_type: "streams".to_owned(),
            protocol: found.assignor_name.as_deref().unwrap_or_default().to_owned(),
            members: members.collect(),
            streams: Some(layout),
        })
    }

    async fn describe_consumer_group(&self, group: &str) -> Result<GroupDescription, ClientError> {
        let request = ConsumerGroupDescribeRequest { group_ids: vec![group.into()], ..Default::default() };
        let what = format!("group {group}");
        self.retry(&what, async || {
            let response = self.call(Target::Coordinator(group), &request).await?;
            let found = response.groups.first().ok_or_else(|| incomplete(ApiKey::ConsumerGroupDescribe, &what))?;
            check(|| what.clone(), found.error_code, found.error_message.as_deref())?;
            Ok(GroupDescription {
                id: group.to_owned(),
                group_type: "consumer",
                state: found.group_state.to_string(),
                protocol_type: "consumer".to_owned(),
                protocol: found.assignor_name.to_string(),
                members: found.members.iter().map(consumer).collect(),
                streams: None,
            })
        })
        .await
    }

    async fn describe_classic_group(&self, group: &str) -> Result<GroupDescription, ClientError> {
        let request = DescribeGroupsRequest { groups: vec![group.into()], include_authorized_operations: false };
        let what = format!("group {group}");
        self.retry(&what, async || {
            let response = self.call(Target::Coordinator(group), &request).await?;
            let found = response.groups.first().ok_or_else(|| incomplete(ApiKey::DescribeGroups, &what))?;
            check(|| what.clone(), found.error_code, found.error_message.as_deref())?;
            Ok(GroupDescription {
                id: group.to_owned(),
                group_type: "classic",
                state: found.group_state.to_string(),
                protocol_type: found.protocol_type.to_string(),
                protocol: found.protocol_data.to_string(),
                members: found.members.iter().map(member).collect(),
                streams: None,
            })
        })
        .await
    }

    /// Returns the node id of a group's coordinator.
    pub async fn find_coordinator(&self, group: &str) -> Result<i32, ClientError> {
        let what = format!("the coordinator of group {group}");
        self.retry(&what, async || self.coordinator(group).await).await
    }

    /// Deletes groups. Groups with members cannot be deleted.
    pub async fn delete_groups(&self, groups: &[String]) -> Result<Vec<NamedResult<()>>, ClientError> {
        let mut outcomes = Vec::new();
        for group in groups {
            let request = DeleteGroupsRequest { groups_names: vec![group.into()] };
            let what = format!("group {group}");
            let outcome = self.retry(&what, async || {
                let response = self.call(Target::Coordinator(group), &request).await?;
                let result = response.results.first().ok_or_else(|| incomplete(ApiKey::DeleteGroups, &what))?;
                check(|| what.clone(), result.error_code, None)
            });
            outcomes.push((group.clone(), outcome.await));
        }
        Ok(outcomes)
    }

    /// Returns all committed offsets of a group.
    pub async fn committed(&self, group: &str) -> Result<BTreeMap<TopicPartition, Committed>, ClientError> {
        if !self.is_findable(group).await? {
            return Ok(BTreeMap::new());
        }
        self.all_offsets(group).await
    }

    /// Returns all committed offsets of a group that exists.
    pub async fn all_offsets(&self, group: &str) -> Result<BTreeMap<TopicPartition, Committed>, ClientError> {
        self.fetch_offsets(&OffsetFetchRequest { group_id: group.into(), topics: None, ..Default::default() }).await
    }

    /// Returns the committed offsets of a group for these partitions, once no open transaction has
    /// offsets for them (KIP-447).
    pub async fn stable_offsets(
        &self,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, Committed>, ClientError> {
        let topics = partitions.chunk_by(|a, b| a.0 == b.0).map(|of_topic| OffsetFetchRequestTopic {
            name: (&of_topic[0].0).into(),
            partition_indexes: of_topic.iter().map(|(_, number)| *number).collect(),
        });
        let (group_id, topics) = (group.into(), Some(topics.collect()));
        self.fetch_offsets(&OffsetFetchRequest { group_id, topics, require_stable: true, ..Default::default() }).await
    }

    async fn fetch_offsets(
        &self,
        request: &OffsetFetchRequest,
    ) -> Result<BTreeMap<TopicPartition, Committed>, ClientError> {
        // From version 8 on, a request can name several groups. Before version 2, it could not
        // request all topics.
        let (group, oldest) = (&*request.group_id, if request.require_stable { 7 } else { 2 });
        let what = format!("the offsets of group {group}");
        let response = self.retry(&what, async || {
            let response = self.call_in(Target::Coordinator(group), oldest..=7, request).await?;
            check(|| what.clone(), response.error_code, None)?;
            for partition in response.topics.iter().flat_map(|topic| &topic.partitions) {
                check(|| what.clone(), partition.error_code, None)?;
            }
            Ok(response)
        });
        let mut committed = BTreeMap::new();
        for topic in response.await?.topics {
            for partition in topic.partitions.iter().filter(|partition| partition.committed_offset >= 0) {
                let found = Committed {
                    offset: partition.committed_offset,
                    leader_epoch: partition.committed_leader_epoch,
                    metadata: partition.metadata.as_deref().unwrap_or_default().to_owned(),
                };
                committed.insert((topic.name.to_string(), partition.partition_index), found);
            }
        }
        Ok(committed)
    }

    /// Sets the committed offsets of a group that has no members.
    pub async fn commit(&self, group: &str, offsets: &BTreeMap<TopicPartition, i64>) -> Result<(), ClientError> {
        self.commit_as(group, &OUTSIDER, offsets).await
    }

    /// Commits offsets of a group. The coordinator refuses them if `committer` is out of date.
    pub async fn commit_as(
        &self,
        group: &str,
        committer: &Committer<'_>,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<(), ClientError> {
        let entries = offsets.iter().map(|(partition, offset)| (partition, *offset, ""));
        self.send_commit(&commit_request(group, committer, entries)).await
    }

    /// Like [`Client::commit`], with a text beside each offset.
    pub(crate) async fn commit_with_texts(
        &self,
        group: &str,
        offsets: &BTreeMap<TopicPartition, (i64, String)>,
    ) -> Result<(), ClientError> {
        let entries = offsets.iter().map(|(partition, (offset, text))| (partition, *offset, &**text));
        self.send_commit(&commit_request(group, &OUTSIDER, entries)).await
    }

    async fn send_commit(&self, request: &OffsetCommitRequest) -> Result<(), ClientError> {
        let group = &*request.group_id;
        let what = format!("committing offsets of group {group}");
        self.retry(&what, async || {
            // Up to version 9, topics are identified by name.
            let response = self.call_in(Target::Coordinator(group), 2..=9, request).await?;
            for topic in &response.topics {
                for answer in &topic.partitions {
                    let what = || format!("{what}: {} partition {}", topic.name, answer.partition_index);
                    check(what, answer.error_code, None)?;
                }
            }
            Ok(())
        })
        .await
    }

    /// Deletes the committed offsets of a group for these partitions. No member of the group may be
    /// subscribed to their topics.
    pub async fn delete_offsets(
        &self,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<Vec<(TopicPartition, Result<(), ClientError>)>, ClientError> {
        let mut topics: BTreeMap<&str, Vec<OffsetDeleteRequestPartition>> = BTreeMap::new();
        for (topic, partition) in partitions {
            let partition = OffsetDeleteRequestPartition { partition_index: *partition };
            topics.entry(topic).or_default().push(partition);
        }
        let topic = |(name, partitions): (&str, _)| OffsetDeleteRequestTopic { name: name.into(), partitions };
        let topics = topics.into_iter().map(topic).collect();
        let request = OffsetDeleteRequest { group_id: group.into(), topics };
        let what = format!("deleting offsets of group {group}");
        let response = self.retry(&what, async || {
            let response = self.call(Target::Coordinator(group), &request).await?;
            check(|| what.clone(), response.error_code, None)?;
            Ok(response)
        });
        let mut outcomes = Vec::new();
        for topic in response.await?.topics {
            for answer in &topic.partitions {
                let place = (topic.name.to_string(), answer.partition_index);
                let what = || format!("{} partition {}", place.0, place.1);
                let outcome = check(what, answer.error_code, None);
                outcomes.push((place, outcome));
            }
        }
        Ok(outcomes)
    }
}

/// Returns whether the group may have another type than the one that a request describes.
fn is_other_type(error: &ClientError) -> bool {
    matches!(error, ClientError::Unsupported { .. })
        || matches!(error.code(), Some(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion))
}

fn consumer(member: &Member) -> GroupMember {
    let topics = member.assignment.topic_partitions.iter();
    GroupMember {
        id: member.member_id.to_string(),
        instance_id: member.instance_id.as_ref().map(ToString::to_string),
        client_id: member.client_id.to_string(),
        client_host: member.client_host.to_string(),
        assignment: Some(topics.map(|topic| (topic.topic_name.to_string(), topic.partitions.clone())).collect()),
    }
}

fn member(member: &DescribedGroupMember) -> GroupMember {
    GroupMember {
        id: member.member_id.to_string(),
        instance_id: member.group_instance_id.as_ref().map(ToString::to_string),
        client_id: member.client_id.to_string(),
        client_host: member.client_host.to_string(),
        assignment: decode_assignment(&Bytes::copy_from_slice(&member.member_assignment)),
    }
}

fn commit_request<'a>(
    group: &str,
    committer: &Committer<'_>,
    offsets: impl Iterator<Item = (&'a TopicPartition, i64, &'a str)>,
) -> OffsetCommitRequest {
    let mut topics: BTreeMap<&str, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
    for ((topic, partition), offset, text) in offsets {
        topics.entry(topic).or_default().push(OffsetCommitRequestPartition {
            partition_index: *partition,
            committed_offset: offset,
            committed_metadata: Some(text.into()),
            ..Default::default()
        });
    }
    let topic = |(name, partitions): (&str, _)| OffsetCommitRequestTopic {
        name: name.into(),
        partitions,
        ..Default::default()
    };
    OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: committer.generation,
        member_id: committer.member_id.into(),
        group_instance_id: committer.instance_id.map(Into::into),
        topics: topics.into_iter().map(topic).collect(),
        ..Default::default()
    }
}
