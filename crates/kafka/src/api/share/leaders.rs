//! Finds the owners of the partitions that a request names, and their leaders on other brokers.

use std::collections::BTreeMap;

use ailurus_cluster::ClusterShard;
use ailurus_model::{ShardId, TopicId, TopicIdPartition};
use ailurus_security::acl::Operation;
use ailurus_wire::ErrorCode;

use crate::errors::{self, Explained};
use crate::request::RequestContext;
use crate::routing::brokers::{Node, Redirects};
use crate::routing::leader_wait::until_succeeded;

/// Number of partitions that a request or a session may have beyond those of the cluster. Their
/// topics may have just been deleted, or not be known here yet.
const UNKNOWN_PARTITIONS_MAX: usize = 1000;

/// Returns the largest number of partitions of a request or a session. Each gets an answer, which
/// is much longer than its part of the request.
pub(super) fn partitions_max(cluster: &ClusterShard) -> usize {
    cluster.state().partitions_count() + UNKNOWN_PARTITIONS_MAX
}

/// Refuses a request that names more than [`partitions_max`] partitions.
pub(super) fn check_count(cluster: &ClusterShard, partitions: usize) -> Result<(), Explained> {
    let why = "the request names many more partitions than there are";
    match ailurus_rt::Limit::UnknownPartitions.admits(partitions <= partitions_max(cluster), why) {
        true => Ok(()),
        false => Err((ErrorCode::InvalidRequest, why.to_owned())),
    }
}

/// Finds the shards that own partitions, if the client may read their topics. Must not be kept
/// across an await, because it remembers the result for the latest topic.
pub(super) struct Owners<'a> {
    request: &'a RequestContext,
    latest: Option<(TopicId, Result<(), ErrorCode>)>,
}

impl<'a> Owners<'a> {
    pub(super) fn new(request: &'a RequestContext) -> Self {
        Owners { request, latest: None }
    }

    /// Checks that a topic exists and that the client may read it.
    fn check(&mut self, id: TopicId) -> Result<(), Explained> {
        let check = || {
            let state = self.request.cluster().state();
            self.request.check_topic(Operation::Read, &state.topic_by_id(id).ok_or(ErrorCode::UnknownTopicId)?.name)
        };
        let right = self.latest.filter(|(latest, _)| *latest == id).map_or_else(check, |(_, right)| right);
        self.latest = Some((id, right));
        right.map_err(errors::explained)
    }

    /// Returns the shard that owns a partition.
    pub(super) fn of(&mut self, id: TopicIdPartition) -> Result<ShardId, Explained> {
        self.check(id.topic)?;
        let cluster = self.request.cluster();
        let owner = match cluster.state().partition(id) {
            None => Err(ErrorCode::UnknownTopicOrPartition),
            Some(_) => cluster.shard_of(id).ok_or(ErrorCode::NotLeaderOrFollower),
        };
        owner.map_err(errors::explained)
    }
}

/// The leaders that a response names for the partitions that this broker has refused.
pub(super) struct Hints {
    leaders: BTreeMap<TopicIdPartition, (i32, i32)>,
    pub(super) nodes: Vec<Node>,
}

impl Hints {
    /// Looks up the leaders of the partitions with the error NOT_LEADER_OR_FOLLOWER. Waits a moment
    /// for those that are being elected.
    pub(super) async fn find(
        request: &RequestContext,
        errors: impl Iterator<Item = (TopicIdPartition, ErrorCode)>,
    ) -> Self {
        let shard = request.shard();
        let refused = errors.filter(|(_, code)| *code == ErrorCode::NotLeaderOrFollower);
        let refused: Vec<_> = refused.map(|(id, _)| id).collect();
        until_succeeded(shard.cluster(), refused.clone()).await;
        let mut redirects = Redirects::from(shard.cluster().node());
        let hint = |id| redirects.add(shard.brokers().leader(id)).map(|leader| (id, (leader.node, leader.epoch)));
        Hints {
            leaders: refused.into_iter().filter_map(hint).collect(),
            nodes: redirects.nodes(shard.brokers(), request.listener()),
        }
    }

    /// Returns the leader's node id and epoch, or -1 for both.
    pub(super) fn leader(&self, id: TopicIdPartition) -> (i32, i32) {
        self.leaders.get(&id).copied().unwrap_or((-1, -1))
    }
}
