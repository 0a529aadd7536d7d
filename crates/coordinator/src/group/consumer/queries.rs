//! Read-only queries of a consumer group: checks of commits and fetches, the offsets in use, and
//! the description.

use std::collections::BTreeSet;

use ailurus_model::{PartitionId, TopicIdPartition};

use crate::error::CoordinatorError;
use crate::group::catalog::Catalog;
use crate::group::config::GroupCoordinatorConfig;
use crate::group::consumer::ConsumerGroup;
use crate::group::consumer::demand::chosen_assignor;
use crate::group::consumer::stored::ConsumerGroupMember;
use crate::group::format::consumer::{CurrentAssignment, by_topic};
use crate::group::offsets::InUse;
use crate::group::request::consumer::{DescribedConsumer, DescribedConsumerGroup, NamedPartitions};
use crate::group::request::{CommitRequest, FetchRequest};

impl ConsumerGroup {
    /// Checks the commit of a member.
    ///
    /// A member's epoch can advance while its commit is under way. So an older epoch is accepted if
    /// the member has owned all partitions of the commit since that epoch (KIP-1251).
    pub(crate) fn check_commit(&self, request: &CommitRequest) -> Result<(), CoordinatorError> {
        let member = self.stored.member(&request.member_id).ok_or(CoordinatorError::UnknownMemberId)?;
        if request.predates_epochs && !member.is_classic() {
            return Err(CoordinatorError::UnsupportedVersion);
        }
        let current = member.current();
        let is_older = !member.is_classic() && request.generation < current.epoch;
        if request.generation == current.epoch || (is_older && has_owned_all(current, request)) {
            Ok(())
        } else if member.is_classic() {
            Err(CoordinatorError::IllegalGeneration)
        } else {
            Err(CoordinatorError::StaleMemberEpoch)
        }
    }

    /// Checks the member that fetches offsets, if the request names one.
    pub(crate) fn check_fetch(&self, request: &FetchRequest) -> Result<(), CoordinatorError> {
        if request.member_id.is_empty() && request.member_epoch < 0 {
            return Ok(());
        }
        match self.stored.member(&request.member_id) {
            None => Err(CoordinatorError::UnknownMemberId),
            Some(member) if member.current().epoch == request.member_epoch => Ok(()),
            Some(member) if member.is_classic() => Err(CoordinatorError::IllegalGeneration),
            Some(_) => Err(CoordinatorError::StaleMemberEpoch),
        }
    }

    /// Returns the offsets that neither expire nor can be deleted.
    pub(crate) fn in_use(&self) -> InUse {
        let stored = &self.stored;
        if self.members_count() == 0 {
            // The last assignment was computed when the last member left.
            InUse::Nothing { since: Some(stored.target_epoch().timestamp) }
        } else if stored.has_all_matches() {
            InUse::Topics(self.member_topics())
        } else {
            InUse::Everything
        }
    }

    /// Returns the topics to which the members subscribe, with the known matches of expressions.
    pub(crate) fn member_topics(&self) -> BTreeSet<String> {
        self.stored.subscriptions().flat_map(|it| self.stored.topics_of(it)).cloned().collect()
    }

    /// Returns whether the target assignment has partitions of a topic that `catalog` lacks.
    pub(crate) fn has_unknown_topics(&self, catalog: &dyn Catalog) -> bool {
        let mut partitions = self.stored.members().flat_map(|(_, member)| member.target());
        partitions.any(|it| catalog.topic_by_id(it.topic).is_none_or(|topic| topic.partitions <= it.partition.0))
    }

    /// Returns the description of the group for ConsumerGroupDescribe.
    pub(crate) fn describe(&self, catalog: &dyn Catalog, config: &GroupCoordinatorConfig) -> DescribedConsumerGroup {
        DescribedConsumerGroup {
            state: self.state(),
            epoch: self.stored.epoch().epoch,
            target_epoch: self.stored.target_epoch().epoch,
            assignor: chosen_assignor(&self.stored, config).name(),
            members: self.stored.members().map(|(id, member)| describe_member(id, member, catalog)).collect(),
        }
    }
}

/// Returns whether the member has owned all partitions of the commit since the commit's epoch.
fn has_owned_all(current: &CurrentAssignment, request: &CommitRequest) -> bool {
    request.topics.iter().all(|(name, commits)| {
        let Some(known) = request.topic_ids.get(name) else { return commits.is_empty() };
        // The offsets of a topic that has just been deleted are not stored anyway.
        let Some(topic) = *known else { return true };
        commits.iter().all(|commit| {
            let partition = TopicIdPartition { topic, partition: PartitionId(commit.partition) };
            let since = current.assigned.get(&partition).or_else(|| current.revoking.get(&partition));
            since.is_some_and(|since| *since <= request.generation)
        })
    })
}

fn describe_member(id: &str, member: &ConsumerGroupMember, catalog: &dyn Catalog) -> DescribedConsumer {
    let profile = member.profile();
    DescribedConsumer {
        member_id: id.to_owned(),
        instance_id: profile.instance_id.clone(),
        rack_id: profile.rack_id.clone(),
        epoch: member.current().epoch,
        client_id: profile.client_id.clone(),
        client_host: profile.client_host.clone(),
        topics: profile.subscription.names.iter().cloned().collect(),
        regex: profile.subscription.regex.clone(),
        assignment: named(member.current().assigned.keys(), catalog),
        target: named(member.target().iter(), catalog),
        is_classic: member.is_classic(),
    }
}

/// Groups ordered partitions by topic. Topics that were deleted are left out.
pub(super) fn named<'a>(
    partitions: impl Iterator<Item = &'a TopicIdPartition>,
    catalog: &dyn Catalog,
) -> Vec<NamedPartitions> {
    let name =
        |(id, partitions)| Some(NamedPartitions { id, name: catalog.topic_by_id(id)?.name.to_string(), partitions });
    by_topic(partitions.copied()).into_iter().filter_map(name).collect()
}
