//! The requests of members and operators to the coordinators of share groups. Each runs on the
//! shard that leads the group's partition, and is answered when everything before it is committed.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_model::{Offset, TopicId, TopicIdPartition};

use super::groups::GroupProgress;
use super::partitions::SharePartitions;
use super::request::{DescribedShareGroup, MembershipRules, ShareHeartbeat, ShareHeartbeatReply};
use crate::error::CoordinatorError;
use crate::group::catalog::Catalog;
use crate::group::coordinator::GroupCoordinator;
use crate::group::driver::GroupRuntime;
use crate::group::effects::GroupEffects;
use crate::group::handle::Groups;
use crate::group::stm::GroupStm;

impl Groups {
    /// Creates the set of this shard's share-partitions. A shard must have only one.
    pub fn new_share_partitions(&self) -> Rc<SharePartitions> {
        SharePartitions::new(self.parts())
    }

    /// Handles ShareGroupHeartbeat.
    ///
    /// # Errors
    /// The error to return to the member.
    pub async fn share_heartbeat(&self, request: ShareHeartbeat) -> Result<ShareHeartbeatReply, CoordinatorError> {
        let group_id = request.group_id.clone();
        let heartbeat = move |part: Rc<GroupCoordinator>, runtime: Rc<GroupRuntime>| async move {
            let (cluster, group_id) = (&**part.cluster(), &request.group_id);
            let rules = MembershipRules {
                members_max: cluster.settings().group_share_max_size.unsigned_abs() as usize,
                member_bytes_max: cluster.settings().group_max_member_bytes as usize,
                session_timeout_ms: cluster.group_config(group_id).share_session_timeout_ms.unsigned_abs(),
            };
            // No await separates the decision from its answer, which needs the replayed state.
            let mut reply = runtime
                .carry_out(|stm, _, effects| {
                    stm.decide_share(group_id, effects, |shares| shares.heartbeat(&request, rules, cluster))
                })?
                .and_then(|()| runtime.step(|stm, now, _| stm.shares_mut().answer(now.tick, &request, cluster)));
            runtime.until_acked(&mut reply).await;
            reply
        };
        self.on_part(&group_id, heartbeat).await
    }

    /// Handles ShareGroupDescribe for one group.
    ///
    /// # Errors
    /// The error for the group.
    pub async fn describe_share_group(&self, group_id: &str) -> Result<DescribedShareGroup, CoordinatorError> {
        self.administer(group_id, |stm, group_id, catalog, _| stm.shares().describe(group_id, catalog)).await
    }

    /// Returns the progress of a share group. A group that does not exist has none.
    ///
    /// # Errors
    /// The error for the group.
    pub async fn share_progress(&self, group_id: &str) -> Result<GroupProgress, CoordinatorError> {
        self.administer(group_id, |stm, group_id, catalog, _| Ok(stm.shares().progress(group_id, catalog))).await
    }

    /// Handles AlterShareGroupOffsets. The partitions must exist, and the offsets must not be
    /// negative.
    ///
    /// # Errors
    /// The error for the whole request.
    pub async fn set_share_starts(
        &self,
        group_id: &str,
        starts: BTreeMap<TopicIdPartition, Offset>,
    ) -> Result<(), CoordinatorError> {
        assert!(starts.values().all(|start| *start >= Offset::ZERO), "the caller has checked the offsets");
        let set = move |stm: &mut GroupStm, group_id: &str, catalog: &dyn Catalog, effects: &mut GroupEffects| {
            let bytes_max = stm.write_bytes_max();
            stm.decide_share(group_id, effects, |shares| shares.set_starts(group_id, &starts, bytes_max, catalog))
        };
        self.administer(group_id, set).await
    }

    /// Handles DeleteShareGroupOffsets. Returns those of the `topics` in which the group had
    /// progress.
    ///
    /// # Errors
    /// The error for the whole request.
    pub async fn delete_share_progress(
        &self,
        group_id: &str,
        topics: BTreeSet<TopicId>,
    ) -> Result<BTreeSet<TopicId>, CoordinatorError> {
        let delete = move |stm: &mut GroupStm, group_id: &str, _: &dyn Catalog, effects: &mut GroupEffects| {
            let stored = stm.shares().stored_topics(group_id);
            stm.decide_share(group_id, effects, |shares| shares.delete_topics(group_id, &topics))?;
            Ok(&stored & &topics)
        };
        self.administer(group_id, delete).await
    }

    /// Runs an operator's request with a catalog that is not older than the one of this shard.
    async fn administer<R: Send + 'static>(
        &self,
        group_id: &str,
        verb: impl FnOnce(&mut GroupStm, &str, &dyn Catalog, &mut GroupEffects) -> Result<R, CoordinatorError>
        + Send
        + 'static,
    ) -> Result<R, CoordinatorError> {
        if group_id.is_empty() {
            return Err(CoordinatorError::InvalidGroupId);
        }
        let (id, known) = (group_id.to_owned(), self.parts().local().cluster().revision());
        let administer = move |part: Rc<GroupCoordinator>, runtime: Rc<GroupRuntime>| async move {
            part.until_commit(known).await?;
            let reply = runtime.ask(|stm, _, effects| verb(stm, &id, &**part.cluster(), effects)).await?;
            // A coordinator that was replaced without knowing it would return an old state.
            if runtime.confirm_leadership().await { reply } else { Err(CoordinatorError::NotCoordinator) }
        };
        self.on_part(group_id, administer).await
    }
}
