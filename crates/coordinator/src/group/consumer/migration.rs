//! Converts a classic group into a consumer group and back, while its members go on consuming.
//!
//! The first member with the consumer protocol causes the upgrade. The departure of the last one
//! causes the downgrade. The generation becomes the epoch, and the other way round.

use std::rc::Rc;

use ailurus_settings::MigrationPolicy;

use crate::error::CoordinatorError;
use crate::group::classic::{ClassicGroup, fits_record};
use crate::group::consumer::ConsumerGroup;
use crate::group::consumer::classic_members::{classic_assignment, classic_profile, existing};
use crate::group::consumer::demand::GroupDemand;
use crate::group::consumer::stored::ConsumerGroupMember;
use crate::group::effects::Cx;
use crate::group::format::consumer::{
    ConsumerRecord, CurrentAssignment, GroupEpoch, MemberState, PartitionEpochs, TargetEpoch,
};
use crate::group::format::{GroupMetadata, GroupRecord, MemberMetadata};
use crate::group::request::consumer::GroupRefusal;
use crate::group::request::{GroupState, JoinRequest};
use crate::group::subscription::{self, ClassicSubscription};

impl ConsumerGroup {
    /// Writes the records that replace `classic` by this group, which is blank.
    pub(super) fn upgrade(&mut self, cx: &Cx<'_>, classic: &ClassicGroup) -> Result<(), GroupRefusal> {
        self.draft.records.extend(classic.tombstone());
        if classic.members_count() == 0 {
            return Ok(());
        }
        let refuse = |reason: &str| {
            let message = format!("the group is a classic group and cannot be converted: {reason}");
            Err(GroupRefusal::new(CoordinatorError::GroupIdNotFound, message))
        };
        if !matches!(cx.config.migration_policy, MigrationPolicy::Bidirectional | MigrationPolicy::Upgrade) {
            return refuse("group.consumer.migration.policy does not allow it");
        }
        if classic.protocol_type() != subscription::CONSUMER {
            return refuse("its members are not consumers");
        }
        if classic.members_count() > cx.config.consumer_max_size {
            return refuse("it has more members than group.consumer.max.size allows");
        }
        let epoch = classic.generation();
        // The epochs come first, so that no stored member is ever ahead of its group.
        self.write(ConsumerRecord::Epoch(Some(GroupEpoch { epoch, fingerprint: 0 })));
        self.write(ConsumerRecord::TargetEpoch(Some(TargetEpoch { epoch, timestamp: cx.now.unix_ms })));
        for (join, assignment) in classic.joins() {
            if self.adopt(cx, &join, assignment, epoch).is_none() {
                return refuse("its members use an assignor with data of its own");
            }
        }
        classic.joins().for_each(|(join, _)| self.adopt_revocations(cx, &join));
        // With a matching fingerprint, the upgrade of a stable group alone starts no new epoch.
        let demand = GroupDemand::new(&self.stored, cx.catalog, cx.config);
        if classic.state() == GroupState::Stable && demand.partitions_count() == demand.targets_count() {
            self.write(ConsumerRecord::Epoch(Some(GroupEpoch { epoch, fingerprint: demand.fingerprint() })));
        }
        Ok(())
    }

    /// Adds a member of the classic group. Returns `None` if its subscription or its assignment is
    /// not that of a plain consumer.
    fn adopt(&mut self, cx: &Cx<'_>, join: &JoinRequest, assignment: &[u8], epoch: i32) -> Option<()> {
        let subscription = ClassicSubscription::parse(&join.protocols.first()?.metadata)?;
        let mut target = existing(&subscription::assignment(assignment)?, cx.catalog);
        // The leader of a classic group is free to give a partition to several members.
        target.retain(|partition| !self.stored.is_owned(partition));
        let assigned = target.iter().map(|partition| (*partition, epoch)).collect();
        let current = CurrentAssignment { epoch, previous_epoch: epoch, assigned, ..CurrentAssignment::default() };
        let id: Rc<str> = Rc::from(join.member_id.as_str());
        self.write(ConsumerRecord::Profile(id.clone(), Some(classic_profile(join, subscription))));
        self.write(ConsumerRecord::Target(id.clone(), Some(target)));
        self.write(ConsumerRecord::Current(id, Some(current)));
        Some(())
    }

    /// Marks the partitions that a cooperative member still owns, but that are no longer assigned
    /// to it, as being revoked. No other member gets them until it has joined again.
    fn adopt_revocations(&mut self, cx: &Cx<'_>, join: &JoinRequest) {
        let subscription = join.protocols.first().and_then(|protocol| ClassicSubscription::parse(&protocol.metadata));
        let owned = existing(&subscription.map(|it| it.owned).unwrap_or_default(), cx.catalog).into_iter();
        let current = self.member(&join.member_id).current();
        let revoking: PartitionEpochs =
            owned.filter(|it| !self.stored.is_owned(it)).map(|it| (it, current.epoch)).collect();
        if !revoking.is_empty() {
            let current = CurrentAssignment { progress: MemberState::Revoking, revoking, ..current.clone() };
            self.write(ConsumerRecord::Current(Rc::from(join.member_id.as_str()), Some(current)));
        }
    }

    /// Replaces the group by a classic group if all members are classic and the settings allow it.
    /// Returns whether it did.
    ///
    /// The classic group must rebalance, also because none of its members knows that it leads.
    /// `departed` is the id of a member that has just been removed. It is stored with a session
    /// timeout of 0, which marks it for `ClassicGroup::remove_departed`. So the rebalance starts at
    /// once, and starts again if another broker loads the group before it is complete.
    pub(super) fn downgrade(&mut self, cx: &Cx<'_>, departed: &str) -> bool {
        let policy = cx.config.migration_policy;
        let is_allowed = matches!(policy, MigrationPolicy::Bidirectional | MigrationPolicy::Downgrade)
            && self.members_count() <= cx.config.max_size
            && self.stored.members().all(|(_, member)| member.is_classic());
        let Some(mut classic) = is_allowed.then(|| self.as_classic(cx)).flatten() else { return false };
        classic.members.push(MemberMetadata { member_id: departed.to_owned(), ..Default::default() });
        self.remove_everything();
        self.draft.records.push(GroupRecord::Group { group: self.id.to_string(), value: Some(classic) });
        true
    }

    /// Returns the record of a classic group with the members of this group. Returns `None` if
    /// there are no members, they share no protocol, or the record would be too large.
    fn as_classic(&self, cx: &Cx<'_>) -> Option<GroupMetadata> {
        let (leader, first) = self.stored.members().next()?;
        let protocol = &first.profile().classic.as_ref()?.protocols.iter().find(|it| self.all_support(&it.name))?.name;
        let members = self.stored.members().map(|(id, member)| self.as_classic_member(cx, id, member, protocol));
        let classic = GroupMetadata {
            protocol_type: subscription::CONSUMER.to_owned(),
            // The members may not have reached the latest group epoch. The highest epoch among them
            // is kept; a member with a lower one is fenced and joins again.
            generation: self.stored.members().map(|(_, member)| member.current().epoch.max(0)).max()?,
            protocol: Some(protocol.clone()),
            leader: Some(leader.to_string()),
            current_state_timestamp: Some(cx.now.unix_ms),
            members: members.collect::<Option<_>>()?,
        };
        fits_record(&classic, cx.config).then_some(classic)
    }

    fn as_classic_member(
        &self,
        cx: &Cx<'_>,
        id: &Rc<str>,
        member: &ConsumerGroupMember,
        protocol: &str,
    ) -> Option<MemberMetadata> {
        let profile = member.profile();
        let classic = profile.classic.as_ref()?;
        let metadata = &classic.protocols.iter().find(|offered| offered.name == protocol)?.metadata;
        Some(MemberMetadata {
            member_id: id.to_string(),
            // Records of other programs may give one instance id to several members.
            instance_id: profile
                .instance_id
                .clone()
                .filter(|instance_id| self.stored.instance(instance_id) == Some(id)),
            client_id: profile.client_id.clone(),
            client_host: profile.client_host.clone(),
            rebalance_timeout_ms: profile.rebalance_timeout_ms,
            session_timeout_ms: classic.session_timeout_ms,
            subscription: metadata.clone(),
            assignment: classic_assignment(member, metadata, cx.catalog),
        })
    }
}
