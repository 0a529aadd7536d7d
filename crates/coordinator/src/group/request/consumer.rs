//! Requests and replies of the consumer protocol (KIP-848), without versions and encodings.

use std::borrow::Cow;
use std::collections::BTreeSet;

use ailurus_model::{TopicId, TopicIdPartition};
use ailurus_security::Principal;

use crate::error::CoordinatorError;
use crate::group::request::GroupState;

/// The member epoch with which a member joins.
pub const JOIN_EPOCH: i32 = 0;
/// The member epoch with which a member leaves.
pub const LEAVE_EPOCH: i32 = -1;
/// The member epoch with which a static member leaves in order to return. Its partitions are kept
/// until its session ends.
pub const AWAY_EPOCH: i32 = -2;

/// A ConsumerGroupHeartbeat request, versions 0-1. Fields that are `None` have not changed since
/// the member's previous request.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ConsumerHeartbeat {
    /// The group's id.
    pub group_id: String,
    /// The member's id, which the member chooses.
    pub member_id: String,
    /// The member's epoch, [`JOIN_EPOCH`], [`LEAVE_EPOCH`] or [`AWAY_EPOCH`].
    pub member_epoch: i32,
    /// `group.instance.id`.
    pub instance_id: Option<String>,
    /// The member's rack.
    pub rack_id: Option<String>,
    /// The client id from the request header. Empty if it is null.
    pub client_id: String,
    /// The client's address as Kafka shows it, with a `/` in front.
    pub client_host: String,
    /// Time in which the member revokes partitions, in milliseconds.
    pub rebalance_timeout_ms: Option<i32>,
    /// Names of the subscribed topics.
    pub topics: Option<BTreeSet<String>>,
    /// The subscribed regular expression (v1+). An empty one ends that subscription.
    pub regex: Option<String>,
    /// The client's principal, if the broker has an authorizer.
    pub principal: Option<Principal>,
    /// The assignor that the member prefers.
    pub assignor: Option<String>,
    /// The partitions that the member owns.
    pub owned: Option<BTreeSet<TopicIdPartition>>,
}

/// The reply to a [`ConsumerHeartbeat`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConsumerHeartbeatReply {
    /// The member's epoch from now on.
    pub member_epoch: i32,
    /// Time after which the member sends its next heartbeat, in milliseconds.
    pub heartbeat_interval_ms: i32,
    /// The partitions that the member may own, by topic. `None` if the member knows them already.
    pub assignment: Option<Vec<(TopicId, Vec<i32>)>>,
}

/// An error with an explanation for the user.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupRefusal {
    /// The error.
    pub error: CoordinatorError,
    /// The explanation, if the error alone is not clear.
    pub message: Option<Cow<'static, str>>,
}

impl GroupRefusal {
    pub(crate) fn new(error: CoordinatorError, message: impl Into<Cow<'static, str>>) -> Self {
        GroupRefusal { error, message: Some(message.into()) }
    }
}

impl From<CoordinatorError> for GroupRefusal {
    fn from(error: CoordinatorError) -> Self {
        GroupRefusal { error, message: None }
    }
}

/// The description of one group in the reply to ConsumerGroupDescribe, versions 0-1.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribedConsumerGroup {
    /// The group's state.
    pub state: GroupState,
    /// The group epoch.
    pub epoch: i32,
    /// The group epoch for which the target assignment was computed.
    pub target_epoch: i32,
    /// Name of the assignor that the group uses.
    pub assignor: &'static str,
    /// The members, ordered by id.
    pub members: Vec<DescribedConsumer>,
}

/// A member in the reply to ConsumerGroupDescribe.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribedConsumer {
    /// The member's id.
    pub member_id: String,
    /// The member's `group.instance.id`.
    pub instance_id: Option<String>,
    /// The member's rack.
    pub rack_id: Option<String>,
    /// The member's epoch.
    pub epoch: i32,
    /// The member's client id.
    pub client_id: String,
    /// The address of the member.
    pub client_host: String,
    /// Names of the subscribed topics.
    pub topics: Vec<String>,
    /// The subscribed regular expression.
    pub regex: Option<String>,
    /// The partitions that the member may consume.
    pub assignment: Vec<NamedPartitions>,
    /// The partitions that the member will consume.
    pub target: Vec<NamedPartitions>,
    /// Whether the member uses the classic protocol.
    pub is_classic: bool,
}

/// Partitions of a topic that exists.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NamedPartitions {
    /// The topic's id.
    pub id: TopicId,
    /// The topic's name.
    pub name: String,
    /// The partitions, in ascending order.
    pub partitions: Vec<i32>,
}
