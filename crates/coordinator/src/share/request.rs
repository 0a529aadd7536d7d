//! The requests to the coordinator of a share group, and their replies.

use std::ops::Range;

use ailurus_model::{Term, TopicId, TopicIdPartition};
use serde::{Deserialize, Serialize};

use super::dead_letters::messages::{DeadLetterVerb, QueueBlockage};
use super::progress::ShareProgress;
use crate::codec::string_fits;
use crate::group::config::admits_subscription;
use crate::group::format::share::{Claim, ShareMember};

/// The member epoch with which a member joins.
pub(super) const JOIN: i32 = 0;
/// The member epoch with which a member leaves.
pub(super) const LEAVE: i32 = -1;

/// A ShareGroupHeartbeat request.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ShareHeartbeat {
    /// The group's id.
    pub group_id: String,
    /// The id that the member has chosen.
    pub member_id: String,
    /// The epoch that the member knows: 0 to join, -1 to leave.
    pub member_epoch: i32,
    /// The member's client id.
    pub client_id: String,
    /// The member's address.
    pub client_host: String,
    /// The member's rack. `None` if it has none or has not changed.
    pub rack: Option<String>,
    /// The subscribed topics. `None` if they have not changed.
    pub topics: Option<Vec<String>>,
}

impl ShareHeartbeat {
    /// Returns the reason, for users, why the request is invalid. `bytes_max` is
    /// `group.max.member.bytes`.
    pub fn defect(&self, bytes_max: usize) -> Option<&'static str> {
        let topics = self.topics.as_deref().unwrap_or_default();
        let names = [&self.group_id, &self.member_id, &self.client_id].into_iter().chain(&self.rack);
        let defects = [
            (self.group_id.is_empty(), "the group id is empty"),
            (self.member_id.is_empty(), "the member id is empty"),
            (self.rack.as_ref().is_some_and(String::is_empty), "the rack is empty"),
            (self.member_epoch < LEAVE, "the member epoch is below -1"),
            (self.member_epoch == JOIN && topics.is_empty(), "a member that joins must name its topics"),
            (!names.into_iter().all(|name| string_fits(name)), "a name has more than 32767 bytes"),
            (
                !admits_subscription(topics.iter().map(|name| name.len() + 1).sum(), bytes_max),
                "the names of the topics are too large for group.max.member.bytes",
            ),
        ];
        defects.into_iter().find_map(|(applies, defect)| applies.then_some(defect))
    }
}

/// The settings of a group on which its membership depends.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MembershipRules {
    /// `group.share.max.size`.
    pub(crate) members_max: usize,
    /// `group.max.member.bytes`.
    pub(crate) member_bytes_max: usize,
    /// `share.session.timeout.ms`.
    pub(crate) session_timeout_ms: u32,
}

/// The partitions of one topic that a member should fetch from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AssignedTopic {
    /// The topic's id.
    pub id: TopicId,
    /// The topic's name.
    pub name: String,
    /// The numbers of the partitions.
    pub partitions: Range<i32>,
}

/// The reply to a heartbeat.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShareHeartbeatReply {
    /// The member's epoch, or -1 if it has left.
    pub member_epoch: i32,
    /// The member's partitions. `None` if the member knows them.
    pub assignment: Option<Vec<AssignedTopic>>,
}

/// A share group, for ShareGroupDescribe.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribedShareGroup {
    /// The group's epoch.
    pub epoch: i32,
    /// The members, ordered by id.
    pub members: Vec<DescribedShareMember>,
}

/// A member of a [`DescribedShareGroup`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribedShareMember {
    /// The member's id.
    pub member_id: String,
    /// The epoch that the member was last told.
    pub epoch: i32,
    /// The properties that the member has reported.
    pub stored: ShareMember,
    /// The member's partitions in the group's current epoch.
    pub assignment: Vec<AssignedTopic>,
}

/// A request between brokers about one share group. It may arrive twice or late.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LeaderRequest {
    pub(crate) group_id: String,
    pub(crate) partition: TopicIdPartition,
    pub(crate) claim: Claim,
    /// The state epoch that the claim was given. A claim itself has none yet, and sends 0.
    pub(crate) state_epoch: u32,
    pub(crate) verb: LeaderVerb,
}

/// The reply to a [`LeaderRequest`]. New variants may only be added at the end.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum LeaderReply {
    /// The request has succeeded.
    Done,
    /// The claim is accepted.
    Claimed(Claimed),
    /// Dead letters cannot be written.
    Blocked(QueueBlockage),
    /// The partitions in which the group holds records, each with their number.
    Held(Vec<(TopicIdPartition, u64)>),
}

/// The reply to [`LeaderVerb::Claim`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Claimed {
    pub(crate) state_epoch: u32,
    pub(crate) progress: Option<ShareProgress>,
}

/// The operation of a [`LeaderRequest`]. New variants may only be added at the end.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum LeaderVerb {
    /// Replaces all earlier claims, and returns the stored progress.
    Claim { topic: String, leader_epoch: Term },
    /// Stores the progress, unless the claim has stored one with a greater sequence number.
    Store { sequence: u64, progress: ShareProgress },
    /// Only checks that the claim is still valid.
    Check,
    /// Changes no progress, and so needs no claim.
    DeadLetters(DeadLetterVerb),
}
