//! The coordinator's side of the calls that the leaders of partitions make.

use std::rc::Rc;

use ailurus_cluster::Cluster;
use ailurus_model::{Revision, TopicIdPartition};
use ailurus_rpc::Channel;
use ailurus_rt::{self as rt, LocalBoxFuture};

use super::progress::{PROGRESS_BYTES_MAX, Progress};
use super::request::{LeaderRequest, LeaderVerb};
use crate::coordinator::Coordinator;
use crate::error::GroupError;
use crate::relay::Service;

impl Service for Coordinator {
    const CHANNEL: Channel = Channel::Shares;
    const RESPONSE_BYTES_MAX: u32 = PROGRESS_BYTES_MAX + 2;
    type Request = LeaderRequest;
    /// The stored progress if the request is a claim.
    type Response = Result<Option<Progress>, GroupError>;

    fn cluster(&self) -> &Rc<Cluster> {
        Coordinator::cluster(self)
    }

    fn gate(&self) -> &rt::Gate {
        Coordinator::gate(self)
    }

    fn serve(self: Rc<Self>, slice: TopicIdPartition, request: LeaderRequest) -> LocalBoxFuture<Self::Response> {
        Box::pin(async move { serve(&self, slice, &request).await })
    }
}

async fn serve(
    coordinator: &Coordinator,
    slice: TopicIdPartition,
    request: &LeaderRequest,
) -> Result<Option<Progress>, GroupError> {
    coordinator.until_commit(Revision::default()).await?;
    let slice = coordinator.slice(slice.partition).ok_or(GroupError::NotCoordinator)?;
    let (group_id, is_claim) = (&request.group_id, matches!(request.verb, LeaderVerb::Claim { .. }));
    let progress = slice.ask(|slice, _, effects| {
        slice.decide_share(group_id, effects, |shares| shares.serve_leader(request))?;
        Ok(is_claim.then(|| slice.shares().progress_in(group_id, request.partition)).flatten())
    });
    let progress = progress.await??;
    // A check writes nothing, so a coordinator that was replaced would not notice it.
    if request.verb == LeaderVerb::Check && !slice.confirm_leadership().await {
        return Err(GroupError::NotCoordinator);
    }
    Ok(progress)
}
