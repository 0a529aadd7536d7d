//! The coordinator's side of the calls that the leaders of partitions make.

use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_model::{Revision, TopicIdPartition};
use ailurus_rpc::Channel;
use ailurus_rt::{self as rt, LocalBoxFuture};
use ailurus_service::routing::LeaderService;

use super::progress::PROGRESS_BYTES_MAX;
use super::request::{Claimed, LeaderRequest, LeaderVerb};
use crate::error::CoordinatorError;
use crate::group::coordinator::GroupCoordinator;
use crate::group::effects::GroupEffects;
use crate::group::stm::GroupStm;

/// Maximum size of a response without its progress: three tags and a state epoch.
const ENVELOPE_BYTES_MAX: u32 = 8;

impl LeaderService for GroupCoordinator {
    const CHANNEL: Channel = Channel::Shares;
    const RESPONSE_BYTES_MAX: u32 = PROGRESS_BYTES_MAX + ENVELOPE_BYTES_MAX;
    type Request = LeaderRequest;
    /// `Some` if the request is a claim.
    type Response = Result<Option<Claimed>, CoordinatorError>;

    fn cluster(&self) -> &Rc<ClusterShard> {
        GroupCoordinator::cluster(self)
    }

    fn gate(&self) -> &rt::Gate {
        GroupCoordinator::gate(self)
    }

    fn serve(self: Rc<Self>, partition: TopicIdPartition, request: LeaderRequest) -> LocalBoxFuture<Self::Response> {
        Box::pin(async move { serve(&self, partition, &request).await })
    }
}

async fn serve(
    coordinator: &GroupCoordinator,
    partition: TopicIdPartition,
    request: &LeaderRequest,
) -> Result<Option<Claimed>, CoordinatorError> {
    coordinator.until_commit(Revision::default()).await?;
    let runtime = coordinator.runtime(partition.partition).ok_or(CoordinatorError::NotCoordinator)?;
    let (group_id, is_claim) = (&request.group_id, matches!(request.verb, LeaderVerb::Claim { .. }));
    let serve = |stm: &mut GroupStm, _, effects: &mut GroupEffects| {
        stm.decide_share(group_id, effects, |shares| shares.serve_leader(request))
    };
    // No await separates the decision from its reply, which needs the replayed state.
    let claimed = |stm: &GroupStm| is_claim.then(|| stm.shares().claimed(group_id, request.partition)).flatten();
    let mut reply = runtime.carry_out(serve)?.and_then(|()| runtime.look(claimed));
    runtime.until_acked(&mut reply).await;
    // A check writes nothing, so a coordinator that was replaced would not notice it.
    if request.verb == LeaderVerb::Check && !runtime.confirm_leadership().await {
        return Err(CoordinatorError::NotCoordinator);
    }
    reply
}
