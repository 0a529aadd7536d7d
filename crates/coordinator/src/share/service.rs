//! Serves the calls between brokers about share groups: those of the leaders of partitions to
//! coordinators, and those about dead letters.

use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_model::{FormatLevel, Revision, TopicIdPartition};
use ailurus_rpc::Channel;
use ailurus_rt::{self as rt, LocalBoxFuture};
use ailurus_service::routing::LeaderService;

use super::dead_letters::messages::{DeadLetterVerb, LISTED_BYTES_MAX, LISTED_MAX};
use super::progress::PROGRESS_BYTES_MAX;
use super::request::{LeaderReply, LeaderRequest, LeaderVerb};
use crate::error::CoordinatorError;
use crate::group::coordinator::GroupCoordinator;
use crate::group::effects::GroupEffects;
use crate::group::stm::GroupStm;

/// Maximum size of a response without its progress: three tags and a state epoch.
const ENVELOPE_BYTES_MAX: u32 = 8;
const _: () = assert!(LISTED_MAX * LISTED_BYTES_MAX <= PROGRESS_BYTES_MAX as usize);

impl LeaderService for GroupCoordinator {
    const CHANNEL: Channel = Channel::Shares;
    const RESPONSE_BYTES_MAX: u32 = PROGRESS_BYTES_MAX + ENVELOPE_BYTES_MAX;
    type Request = LeaderRequest;
    type Response = Result<LeaderReply, CoordinatorError>;

    fn cluster(&self) -> &Rc<ClusterShard> {
        GroupCoordinator::cluster(self)
    }

    fn gate(&self) -> &rt::Gate {
        GroupCoordinator::gate(self)
    }

    fn serve(self: Rc<Self>, partition: TopicIdPartition, request: LeaderRequest) -> LocalBoxFuture<Self::Response> {
        Box::pin(async move {
            match request.verb {
                LeaderVerb::DeadLetters(verb) => serve_dead_letters(&self, partition, &request.group_id, verb).await,
                _ => serve(&self, partition, &request).await,
            }
        })
    }
}

async fn serve_dead_letters(
    coordinator: &GroupCoordinator,
    partition: TopicIdPartition,
    group_id: &str,
    verb: DeadLetterVerb,
) -> Result<LeaderReply, CoordinatorError> {
    match verb {
        DeadLetterVerb::Append { round, batch } => {
            match coordinator.letter_appender().commit(coordinator.cluster(), partition, round, batch).await {
                Ok(()) => Ok(LeaderReply::Done),
                Err(fault) => Ok(LeaderReply::Blocked(fault.into())),
            }
        }
        DeadLetterVerb::Resume => {
            let shares = coordinator.share_partitions().ok_or(CoordinatorError::CoordinatorNotAvailable)?;
            Ok(shares.resume(group_id, partition).map_or(LeaderReply::Done, LeaderReply::Blocked))
        }
        DeadLetterVerb::ListHeld => {
            let runtime = coordinator.runtime(partition.partition).ok_or(CoordinatorError::NotCoordinator)?;
            runtime.look(|stm| LeaderReply::Held(stm.shares().held(group_id).take(LISTED_MAX).collect()))
        }
    }
}

async fn serve(
    coordinator: &GroupCoordinator,
    partition: TopicIdPartition,
    request: &LeaderRequest,
) -> Result<LeaderReply, CoordinatorError> {
    // The leader may have applied a new format level before this shard. It repeats its request.
    if coordinator.cluster().state().format_level() < FormatLevel::THIRD
        && matches!(&request.verb, LeaderVerb::Store { progress, .. } if progress.held_count() > 0)
    {
        return Err(CoordinatorError::CoordinatorNotAvailable);
    }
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
    Ok(reply?.map_or(LeaderReply::Done, LeaderReply::Claimed))
}
