//! The calls of one share-partition to the coordinator of its group, under one claim.

use std::time::Duration;

use ailurus_model::{Term, TopicIdPartition};
use ailurus_rt::{self as rt, Sharded};
use ailurus_service::routing;

use super::error::ShareError;
use super::progress::ShareProgress;
use super::request::{LeaderReply, LeaderRequest, LeaderVerb};
use crate::error::CoordinatorError;
use crate::group::coordinator::GroupCoordinator;
use crate::group::format::share::Claim;

/// Time for which a call is repeated. It covers a failover of the coordinator. Two calls in a row,
/// each with a last attempt of 3 s, take 26 s. Clients give up a request after 30 s.
const RETRY_TIME_MAX: Duration = Duration::from_secs(10);

/// Delay between two attempts.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// The connection of a share-partition with its coordinator.
#[derive(Clone)]
pub(crate) struct CoordinatorLink {
    coordinators: Sharded<GroupCoordinator>,
    group_id: String,
    partition: TopicIdPartition,
    claim: Claim,
    state_epoch: u32,
    /// The number of the latest write.
    sequence: u64,
}

impl CoordinatorLink {
    /// Creates a link with a new claim, which the coordinator does not know yet.
    pub(super) fn new(coordinators: Sharded<GroupCoordinator>, group_id: &str, partition: TopicIdPartition) -> Self {
        CoordinatorLink {
            coordinators,
            group_id: group_id.to_owned(),
            partition,
            claim: Claim(rt::random_u64()),
            state_epoch: 0,
            sequence: 0,
        }
    }

    pub(super) fn coordinators(&self) -> Sharded<GroupCoordinator> {
        self.coordinators
    }

    /// Ends all earlier claims, and returns the stored progress.
    pub(super) async fn claim(
        &mut self,
        topic: String,
        leader_epoch: Term,
    ) -> Result<Option<ShareProgress>, ShareError> {
        match self.ask(LeaderVerb::Claim { topic, leader_epoch }).await? {
            LeaderReply::Claimed(claimed) if claimed.progress.as_ref().is_none_or(ShareProgress::is_valid) => {
                self.state_epoch = claimed.state_epoch;
                Ok(claimed.progress)
            }
            _ => Err(ShareError::Unconfirmed),
        }
    }

    /// Succeeds if the claim is still the latest one.
    pub(super) async fn check(&self) -> Result<(), ShareError> {
        self.ask(LeaderVerb::Check).await.map(|_| ())
    }

    /// Returns when `progress` is committed.
    pub(super) async fn store(&mut self, progress: ShareProgress) -> Result<(), ShareError> {
        self.sequence += 1;
        self.ask(LeaderVerb::Store { sequence: self.sequence, progress }).await.map(|_| ())
    }

    /// Sends a request until the coordinator has answered it.
    async fn ask(&self, verb: LeaderVerb) -> Result<LeaderReply, ShareError> {
        let request = LeaderRequest {
            group_id: self.group_id.clone(),
            partition: self.partition,
            claim: self.claim,
            state_epoch: self.state_epoch,
            verb,
        };
        let deadline = rt::now() + RETRY_TIME_MAX;
        while rt::now() < deadline {
            if let Some(answer) = self.attempt(request.clone()).await {
                return answer;
            }
            rt::sleep(RETRY_DELAY).await;
        }
        Err(ShareError::Unconfirmed)
    }

    /// Sends a request once. Returns `None` if it should be sent again.
    async fn attempt(&self, request: LeaderRequest) -> Option<Result<LeaderReply, ShareError>> {
        let group_partition = self.coordinators.local().partition_of(&self.group_id)?;
        let error = match routing::ask_leader(self.coordinators, group_partition, request).await? {
            Ok(reply) => return Some(Ok(reply)),
            Err(error) => error,
        };
        Some(Err(match error {
            CoordinatorError::GroupIdNotFound => ShareError::NoGroup,
            CoordinatorError::FencedLeaderEpoch => ShareError::NotLeader,
            CoordinatorError::FencedStateEpoch => ShareError::Fenced,
            CoordinatorError::InvalidCommitOffsetSize => ShareError::NoMemory,
            _ => return None,
        }))
    }
}
