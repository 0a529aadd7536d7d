//! Requests to the coordinator and its replies: those of the Kafka protocol, without versions and
//! encodings.
//!
//! All types own their data, so that they can be sent to another shard and stored in group state
//! without keeping a connection's buffer in memory. Code that creates a request must copy its bytes
//! out of that buffer.
//!
//! [`consumer`] has those of the consumer protocol, and [`streams`] those of the streams protocol.

pub(crate) mod consumer;
pub(crate) mod streams;

use std::collections::BTreeMap;

use ailurus_model::TopicId;
use ailurus_stm::Refuse;
use bytes::Bytes;

use crate::error::CoordinatorError;
use crate::group::subscription;

/// Identifies a parked request. The driver chooses the token and waits for its answer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ReplyToken(pub u64);

/// An assignment protocol that a member supports.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JoinProtocol {
    /// The protocol's name, such as `range` or `cooperative-sticky`.
    pub name: String,
    /// The member's metadata for this protocol. The broker reads only the subscribed topics of
    /// protocol type `consumer`.
    pub metadata: Bytes,
}

/// A JoinGroup request, versions 0-9.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct JoinRequest {
    /// The group's id.
    pub group_id: String,
    /// The member's id. Empty if the member has none yet.
    pub member_id: String,
    /// `group.instance.id` (v5+, KIP-345).
    pub instance_id: Option<String>,
    /// The client id from the request header. Empty if it is null.
    pub client_id: String,
    /// The client's address as Kafka shows it, with a `/` in front.
    pub client_host: String,
    /// Session timeout in milliseconds.
    pub session_timeout_ms: i32,
    /// Rebalance timeout in milliseconds. If it is negative, as for v0, the session timeout
    /// applies.
    pub rebalance_timeout_ms: i32,
    /// The protocol type: `consumer`, `connect`, ...
    pub protocol_type: String,
    /// The supported protocols in order of preference.
    pub protocols: Vec<JoinProtocol>,
    /// Whether a dynamic member without an id must first obtain one and join again (v4+, KIP-394).
    pub requires_known_member_id: bool,
    /// Whether a leader understands that it must skip the assignment (v9+, KIP-814).
    pub supports_skip_assignment: bool,
}

/// A member as described to the leader.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JoinedMember {
    /// The member's id.
    pub member_id: String,
    /// The member's `group.instance.id`.
    pub instance_id: Option<String>,
    /// The member's metadata for the chosen protocol.
    pub metadata: Bytes,
}

/// The reply to a [`JoinRequest`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JoinReply {
    /// The error, or `None` on success.
    pub error: Option<CoordinatorError>,
    /// The group's new generation, or -1 with an error.
    pub generation: i32,
    /// The group's protocol type. `None` with an error.
    pub protocol_type: Option<String>,
    /// The chosen protocol. `None` with an error, which is encoded as null from v7 on and as ""
    /// before.
    pub protocol_name: Option<String>,
    /// The leader's member id. Empty with an error.
    pub leader: String,
    /// Whether the leader must not compute an assignment (v9+).
    pub skip_assignment: bool,
    /// The member id to use from now on, also with MEMBER_ID_REQUIRED.
    pub member_id: String,
    /// All members of the group. Only the leader receives them.
    pub members: Vec<JoinedMember>,
}

impl JoinReply {
    /// Creates a refusal for `member_id`.
    pub fn refused(member_id: impl Into<String>, error: CoordinatorError) -> Self {
        JoinReply {
            error: Some(error),
            generation: -1,
            protocol_type: None,
            protocol_name: None,
            leader: String::new(),
            skip_assignment: false,
            member_id: member_id.into(),
            members: Vec::new(),
        }
    }
}

/// A SyncGroup request, versions 0-5.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SyncRequest {
    /// The group's id.
    pub group_id: String,
    /// The generation from the reply to the join.
    pub generation: i32,
    /// The member's id.
    pub member_id: String,
    /// `group.instance.id` (v3+).
    pub instance_id: Option<String>,
    /// The protocol type (v5+). If present, it must be that of the group.
    pub protocol_type: Option<String>,
    /// The chosen protocol (v5+). If present, it must be that of the group.
    pub protocol_name: Option<String>,
    /// Member ids with their assignments. Only the leader sends them.
    pub assignments: Vec<(String, Bytes)>,
}

/// The reply to a [`SyncRequest`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SyncReply {
    /// The error, or `None` on success.
    pub error: Option<CoordinatorError>,
    /// The group's protocol type. `None` with an error.
    pub protocol_type: Option<String>,
    /// The chosen protocol. `None` with an error.
    pub protocol_name: Option<String>,
    /// The assignment of this member. Empty if the leader assigned nothing to it.
    pub assignment: Bytes,
    /// Whether the broker has computed the assignment, and not the leader of the group.
    pub is_computed: bool,
}

impl SyncReply {
    /// Creates a refusal.
    pub fn refused(error: CoordinatorError) -> Self {
        SyncReply {
            error: Some(error),
            protocol_type: None,
            protocol_name: None,
            assignment: Bytes::new(),
            is_computed: false,
        }
    }

    /// Keeps only these topics in an assignment that the broker has computed.
    pub fn retain_computed(&mut self, keeps: impl Fn(&str) -> bool) {
        if self.is_computed {
            let mut topics = subscription::assignment(&self.assignment).unwrap_or_default();
            topics.retain(|(name, _)| keeps(name));
            self.assignment = subscription::encode_assignment(&self.assignment, &topics);
        }
    }
}

/// A Heartbeat request, versions 0-4.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct HeartbeatRequest {
    /// The group's id.
    pub group_id: String,
    /// The member's generation.
    pub generation: i32,
    /// The member's id.
    pub member_id: String,
    /// `group.instance.id` (v3+).
    pub instance_id: Option<String>,
}

/// A member that leaves, identified by its member id, its instance id, or both.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LeavingMember {
    /// The member's id. Empty when an administrator removes a static member by its instance id.
    pub member_id: String,
    /// `group.instance.id` (v3+).
    pub instance_id: Option<String>,
}

/// A LeaveGroup request, versions 0-5. Versions 0-2 name exactly one member.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LeaveRequest {
    /// The group's id.
    pub group_id: String,
    /// The members that leave.
    pub members: Vec<LeavingMember>,
}

/// The reply to a [`LeaveRequest`]. Versions 0-2 return a single error: that of the request, or
/// else that of the member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LeaveReply {
    /// The error, if the whole request was refused.
    pub error: Option<CoordinatorError>,
    /// The result for each member, in the order of the request. Empty if the whole request was
    /// refused.
    pub members: Vec<(LeavingMember, Option<CoordinatorError>)>,
}

/// An offset to commit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommitPartition {
    /// The partition's id.
    pub partition: i32,
    /// The next offset to consume.
    pub offset: i64,
    /// Leader epoch of the last consumed record, or -1 if unknown (v6+).
    pub leader_epoch: i32,
    /// Text that the client stores with the offset. Empty if it is null.
    pub metadata: String,
}

/// An OffsetCommit request, versions 2-10. The caller must refuse topics that do not exist.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CommitRequest {
    /// The group's id, which may be empty.
    pub group_id: String,
    /// The member's generation or epoch. Negative for clients without group membership.
    pub generation: i32,
    /// The member's id. Empty for clients without group membership.
    pub member_id: String,
    /// `group.instance.id` (v7+).
    pub instance_id: Option<String>,
    /// Whether the version of the request is older than member epochs (v2-8).
    pub predates_epochs: bool,
    /// Whether a producer commits the offsets as part of a transaction.
    pub transactional: bool,
    /// Retention time in milliseconds, which replaces `offsets.retention.minutes` (v2-4). `None` is
    /// encoded as -1.
    pub retention_ms: Option<i64>,
    /// The offsets by topic.
    pub topics: Vec<(String, Vec<CommitPartition>)>,
    /// Ids of the topics by name, as far as they are known. `None` for a topic that was deleted
    /// after the request had been checked. Filled in by [`crate::Groups::commit`].
    pub topic_ids: BTreeMap<String, Option<TopicId>>,
    /// Set if a mirror copies the offsets.
    pub mirrored: Option<MirroredCommit>,
}

/// The times of the offsets that a mirror copies. An offset that a client has committed since the
/// creation of the mirror is only replaced by a higher one that the source has received later.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MirroredCommit {
    /// The time of the mirror's creation, in milliseconds since 1970.
    pub since_ms: i64,
    /// The time after which the source is known to have received an offset, by topic and partition.
    pub received_after_ms: BTreeMap<(String, i32), i64>,
}

/// The result for each partition of a request, by topic and in the order of the request. `None`
/// means success.
pub type PartitionErrors = Vec<(String, Vec<(i32, Option<CoordinatorError>)>)>;

impl Refuse<CoordinatorError> for LeaveReply {
    fn refuse(&mut self, error: CoordinatorError) {
        *self = LeaveReply { error: Some(error), members: Vec::new() };
    }
}

/// Partitions that already have an error keep it.
impl Refuse<CoordinatorError> for PartitionErrors {
    fn refuse(&mut self, error: CoordinatorError) {
        for (_, result) in self.iter_mut().flat_map(|(_, partitions)| partitions) {
            result.get_or_insert(error);
        }
    }
}

/// An OffsetFetch request for one group, versions 1-10.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FetchRequest {
    /// The group's id, which may be empty.
    pub group_id: String,
    /// Id of the member that has `member_epoch`. Empty for all other clients.
    pub member_id: String,
    /// Epoch of a member that uses the consumer protocol (v9+, KIP-848), whose group must
    /// exist. Negative for all other clients.
    pub member_epoch: i32,
    /// Whether partitions with pending offsets are reported as unstable (v7+, KIP-447).
    pub require_stable: bool,
    /// The partitions by topic. `None` requests all offsets of the group.
    pub topics: Option<Vec<(String, Vec<i32>)>>,
}

/// The committed offset of a partition, if there is one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FetchedPartition {
    /// The partition's id.
    pub partition: i32,
    /// The committed offset. -1 if there is none, which is not an error.
    pub offset: i64,
    /// Leader epoch of the last consumed record. -1 if it is unknown or there is no offset.
    pub leader_epoch: i32,
    /// Text that the client stored with the offset.
    pub metadata: String,
    /// Whether the offset is withheld, because an open transaction may replace it.
    pub is_unstable: bool,
    /// Whether a mirror has copied the offset.
    pub is_mirrored: bool,
}

impl FetchedPartition {
    /// Returns the reply for a partition without an offset.
    pub fn missing(partition: i32) -> Self {
        FetchedPartition {
            partition,
            offset: -1,
            leader_epoch: -1,
            metadata: String::new(),
            is_unstable: false,
            is_mirrored: false,
        }
    }
}

/// The reply to a [`FetchRequest`]: committed offsets by topic.
pub type FetchedTopics = Vec<(String, Vec<FetchedPartition>)>;

/// An OffsetDelete request, version 0. The caller must refuse topics that do not exist.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct OffsetDeleteRequest {
    /// The group's id.
    pub group_id: String,
    /// The partitions by topic.
    pub topics: Vec<(String, Vec<i32>)>,
}

/// The state of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum GroupState {
    /// The group has no members. It may have offsets.
    Empty,
    /// The coordinator waits for members to join again.
    PreparingRebalance,
    /// The coordinator waits for the leader's assignment.
    CompletingRebalance,
    /// Topics of a streams group are missing, or have the wrong numbers of partitions.
    NotReady,
    /// The target assignment of a consumer or streams group is older than its epoch.
    Assigning,
    /// Members of a consumer or streams group have not reached their target assignments yet.
    Reconciling,
    /// The members have their assignments.
    Stable,
    /// The group does not exist.
    Dead,
}

impl GroupState {
    /// Returns Kafka's name of the state, which tools parse.
    pub fn name(self) -> &'static str {
        match self {
            GroupState::Empty => "Empty",
            GroupState::PreparingRebalance => "PreparingRebalance",
            GroupState::CompletingRebalance => "CompletingRebalance",
            GroupState::NotReady => "NotReady",
            GroupState::Assigning => "Assigning",
            GroupState::Reconciling => "Reconciling",
            GroupState::Stable => "Stable",
            GroupState::Dead => "Dead",
        }
    }
}

/// A member in the reply to DescribeGroups.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribedMember {
    /// The member's id.
    pub member_id: String,
    /// The member's `group.instance.id`.
    pub instance_id: Option<String>,
    /// The member's client id.
    pub client_id: String,
    /// The address from which the member joined.
    pub client_host: String,
    /// The member's metadata for the chosen protocol. Empty unless the group is Stable.
    pub metadata: Bytes,
    /// The member's assignment. Empty unless the group is Stable.
    pub assignment: Bytes,
}

/// The description of one group in the reply to DescribeGroups, versions 0-6.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupSummary {
    /// The error, if any. GROUP_ID_NOT_FOUND is sent only from v6 on; earlier versions rely on the
    /// state `Dead`.
    pub error: Option<CoordinatorError>,
    /// The group's id.
    pub group_id: String,
    /// The group's state.
    pub state: GroupState,
    /// The group's protocol type. Empty if it has none.
    pub protocol_type: String,
    /// The chosen protocol. Empty unless the group is Stable.
    pub protocol: String,
    /// The members, in the order in which they joined.
    pub members: Vec<DescribedMember>,
}

impl GroupSummary {
    /// Removes the subscription and the assignment of each consumer that has a topic which is not
    /// visible. They are removed as a whole, because their user data may repeat the name.
    pub fn hide_topics(&mut self, is_visible: impl Fn(&str) -> bool) {
        for member in self.members.iter_mut().filter(|_| self.protocol_type == subscription::CONSUMER) {
            if !subscription::named_topics(&member.metadata, &member.assignment).all(|topic| is_visible(&topic)) {
                (member.metadata, member.assignment) = (Bytes::new(), Bytes::new());
            }
        }
    }

    /// Creates the description of a group that cannot be shown.
    pub fn refused(group_id: impl Into<String>, error: CoordinatorError) -> Self {
        GroupSummary {
            error: Some(error),
            group_id: group_id.into(),
            state: GroupState::Dead,
            protocol_type: String::new(),
            protocol: String::new(),
            members: Vec::new(),
        }
    }
}

/// The filters of a ListGroups request, versions 0-5. An empty filter accepts all groups. A name
/// that does not exist accepts none.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ListFilter {
    /// Names of group states, compared without regard to case (v4+).
    pub states: Vec<String>,
    /// Group types, such as `classic`, compared without regard to case (v5+).
    pub types: Vec<String>,
}

/// The protocol with which the members of a group share its partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum GroupType {
    /// One of the members assigns the partitions. Also the type of a group that only has offsets.
    Classic,
    /// The broker assigns the partitions (KIP-848).
    Consumer,
    /// Members consume the same partitions together (KIP-932).
    Share,
    /// The broker assigns the tasks of a topology (KIP-1071).
    Streams,
}

impl GroupType {
    /// Returns Kafka's name of the type.
    pub fn name(self) -> &'static str {
        match self {
            GroupType::Classic => "classic",
            GroupType::Consumer => "consumer",
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        }
    }
}

/// A group in the reply to ListGroups.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupOverview {
    /// The group's id.
    pub group_id: String,
    /// The group's protocol type. Empty if it has none.
    pub protocol_type: String,
    /// The group's state.
    pub state: GroupState,
    /// The group's type.
    pub group_type: GroupType,
}
