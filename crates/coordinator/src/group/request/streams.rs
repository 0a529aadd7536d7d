//! Requests and replies of the streams protocol (KIP-1071), without versions and encodings.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::request::GroupState;
use crate::group::tasks::{TaskOffsetSums, TaskRoles};
use crate::group::topology::{GroupTopology, InternalTopicSpec};

/// A StreamsGroupHeartbeat request, versions 0-1. Fields that are `None` have not changed since
/// the member's previous request.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StreamsHeartbeat {
    /// The group's id.
    pub group_id: String,
    /// The member's id, which the member chooses.
    pub member_id: String,
    /// The member's epoch, with the special values of the consumer protocol.
    pub member_epoch: i32,
    /// The epoch of the endpoints that the member knows.
    pub endpoints_epoch: i32,
    /// `group.instance.id`.
    pub instance_id: Option<String>,
    /// The member's rack.
    pub rack_id: Option<String>,
    /// The client id from the request header. Empty if it is null.
    pub client_id: String,
    /// The client's address as Kafka shows it, with a `/` in front.
    pub client_host: String,
    /// Time in which the member revokes tasks, in milliseconds.
    pub rebalance_timeout_ms: Option<i32>,
    /// The member's topology. Only a member that joins sends it.
    pub topology: Option<Arc<GroupTopology>>,
    /// The tasks that the member runs.
    pub owned: Option<TaskRoles>,
    /// The id of the member's process.
    pub process_id: Option<String>,
    /// The address at which the process answers interactive queries.
    pub endpoint: Option<QueryEndpoint>,
    /// The member's `client.tag.*` settings.
    pub client_tags: Option<BTreeMap<String, String>>,
    /// The positions of the state that the member has.
    pub task_offsets: Option<TaskOffsetSums>,
    /// The ends of the changelogs, as far as the member knows them.
    pub task_end_offsets: Option<TaskOffsetSums>,
    /// Whether all members shall be told to shut down.
    pub requests_shutdown: bool,
}

/// The address at which a process answers interactive queries: its `application.server`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct QueryEndpoint {
    /// The host. The broker only passes it on.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// The properties that a member of a streams group has reported.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct StreamsProfile {
    /// The member's `group.instance.id`.
    pub instance_id: Option<String>,
    /// The member's rack.
    pub rack_id: Option<String>,
    /// The member's client id.
    pub client_id: String,
    /// The address of the member.
    pub client_host: String,
    /// Time in which the member must revoke tasks, in milliseconds.
    pub rebalance_timeout_ms: i32,
    /// The epoch of the member's topology.
    pub topology_epoch: i32,
    /// The id of the member's process. The members of a process share one directory for state.
    pub process_id: String,
    /// The address for interactive queries.
    pub endpoint: Option<QueryEndpoint>,
    /// The member's `client.tag.*` settings.
    pub client_tags: BTreeMap<String, String>,
}

/// The reply to a [`StreamsHeartbeat`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StreamsHeartbeatReply {
    /// The member's epoch from now on.
    pub member_epoch: i32,
    /// The conditions that currently apply, each with an explanation for the user.
    pub statuses: Vec<(StreamsStatus, String)>,
    /// The tasks that the member may run. `None` if the member knows them already.
    pub tasks: Option<TaskRoles>,
    /// The epoch of the endpoints.
    pub endpoints_epoch: i32,
    /// The endpoints of all members. `None` if the member knows them already.
    pub endpoints: Option<BTreeMap<QueryEndpoint, HostedPartitions>>,
    /// The topics that the caller must create, with their numbers of partitions.
    pub missing_topics: Vec<InternalTopicSpec>,
    /// The group's topology, whose topics the other fields may name.
    pub topology: Arc<GroupTopology>,
}

/// A condition of a group or a member that is no error. The numbers are Kafka's.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StreamsStatus {
    /// The member's topology is older than that of the group.
    StaleTopology = 0,
    /// Topics that users must create do not exist.
    MissingSourceTopics = 1,
    /// Topics do not have the numbers of partitions that the topology needs.
    IncorrectlyPartitionedTopics = 2,
    /// Repartition topics or changelogs do not exist.
    MissingInternalTopics = 3,
    /// A member has asked all members to shut down.
    ShutdownApplication = 4,
    /// The group's epoch has no assignment yet.
    AssignmentDelayed = 5,
    /// The member lacks tags of `streams.rack.aware.assignment.tags`.
    MissingClientTags = 6,
}

impl StreamsStatus {
    /// Returns true if the explanation names topics.
    pub fn names_topics(self) -> bool {
        matches!(self, Self::MissingSourceTopics | Self::IncorrectlyPartitionedTopics | Self::MissingInternalTopics)
    }
}

/// The input partitions of the tasks at one endpoint, by topic.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct HostedPartitions {
    /// The partitions of active tasks.
    pub active: BTreeMap<String, Vec<i32>>,
    /// The partitions of standby tasks.
    pub standby: BTreeMap<String, Vec<i32>>,
}

/// The description of one group in the reply to StreamsGroupDescribe, versions 0-1.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribedStreamsGroup {
    /// The group's state.
    pub state: GroupState,
    /// The group epoch.
    pub epoch: i32,
    /// The group epoch for which the target assignment was computed.
    pub target_epoch: i32,
    /// Name of the assignor.
    pub assignor: &'static str,
    /// The topology. Once all topics are in order, internal ones have their numbers of partitions.
    pub topology: GroupTopology,
    /// The members, ordered by id.
    pub members: Vec<DescribedStreamsMember>,
}

/// A member in the reply to StreamsGroupDescribe.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribedStreamsMember {
    /// The member's id.
    pub member_id: String,
    /// The member's epoch.
    pub epoch: i32,
    /// The properties that the member has reported.
    pub profile: StreamsProfile,
    /// The positions of its state that the member has last reported to this coordinator.
    pub task_offsets: TaskOffsetSums,
    /// The ends of the changelogs that the member has last reported to this coordinator.
    pub task_end_offsets: TaskOffsetSums,
    /// The tasks that the member may run.
    pub assignment: TaskRoles,
    /// The tasks that the member will run.
    pub target: TaskRoles,
}
