//! Read-only queries of a streams group: checks of commits and fetches, the offsets in use, and the
//! description.

use std::collections::BTreeSet;

use ailurus_base::HashMap;

use crate::error::CoordinatorError;
use crate::group::catalog::Catalog;
use crate::group::format::streams::{CurrentTasks, roles};
use crate::group::offsets::InUse;
use crate::group::request::streams::{DescribedStreamsGroup, DescribedStreamsMember};
use crate::group::request::{CommitRequest, FetchRequest};
use crate::group::streams::layout::TaskLayout;
use crate::group::streams::stored::StoredStreamsMember;
use crate::group::streams::{StreamsGroup, assignor};
use crate::group::tasks::{StreamsRole, StreamsTaskId};
use crate::group::topology::{GroupSubtopology, GroupTopology};

impl StreamsGroup {
    /// Checks the commit of a member.
    ///
    /// A member's epoch can advance while its commit is under way. So an older epoch is accepted if
    /// the tasks of all partitions in the commit have been active on the member since that epoch.
    pub(crate) fn check_commit(&self, request: &CommitRequest) -> Result<(), CoordinatorError> {
        let current = self.stored.member(&request.member_id).ok_or(CoordinatorError::UnknownMemberId)?.current();
        let is_older = request.generation < current.epoch;
        if request.predates_epochs && !request.transactional {
            Err(CoordinatorError::UnsupportedVersion)
        } else if request.generation == current.epoch || (is_older && self.has_run_all(current, request)) {
            Ok(())
        } else {
            Err(CoordinatorError::StaleMemberEpoch)
        }
    }

    fn has_run_all(&self, current: &CurrentTasks, request: &CommitRequest) -> bool {
        let subtopologies = self.stored.topology().subtopologies().iter();
        let readers: HashMap<_, _> = subtopologies.flat_map(|it| it.inputs().map(|name| (name, &it.id))).collect();
        let since = |topic: &str, partition| {
            let task = StreamsTaskId { subtopology: (*readers.get(topic)?).clone(), partition };
            current.held_since(&task, StreamsRole::Active)
        };
        request.topics.iter().all(|(topic, commits)| {
            commits.iter().all(|commit| since(topic, commit.partition).is_some_and(|it| it <= request.generation))
        })
    }

    /// Checks the member that fetches offsets, if the request names one.
    pub(crate) fn check_fetch(&self, request: &FetchRequest) -> Result<(), CoordinatorError> {
        match self.stored.member(&request.member_id) {
            _ if request.member_id.is_empty() && request.member_epoch < 0 => Ok(()),
            None => Err(CoordinatorError::UnknownMemberId),
            Some(member) if member.current().epoch == request.member_epoch => Ok(()),
            Some(_) => Err(CoordinatorError::StaleMemberEpoch),
        }
    }

    /// Returns the offsets that neither expire nor can be deleted.
    pub(crate) fn in_use(&self) -> InUse {
        match self.members_count() {
            // The last assignment was completed when the last member left.
            0 => InUse::Nothing { since: Some(self.stored.target_epoch().timestamp) },
            _ => InUse::Topics(self.member_topics()),
        }
    }

    /// Returns the source and repartition topics, if the group has members.
    pub(crate) fn member_topics(&self) -> BTreeSet<String> {
        let subtopologies = self.stored.topology().subtopologies().iter().filter(|_| self.members_count() > 0);
        subtopologies.flat_map(GroupSubtopology::inputs).map(str::to_owned).collect()
    }

    /// Returns whether the target assignment has tasks that do not follow from `catalog`.
    pub(crate) fn has_unknown_topics(&self, catalog: &dyn Catalog) -> bool {
        let layout = TaskLayout::new(self.stored.topology(), catalog);
        self.stored.members().flat_map(|(_, member)| member.target().keys()).any(|task| !layout.has_task(task))
    }

    /// Returns the description of the group for StreamsGroupDescribe.
    pub(crate) fn describe(&self, catalog: &dyn Catalog) -> DescribedStreamsGroup {
        let mut subtopologies = self.stored.topology().subtopologies().to_vec();
        if self.stored.epoch().validated_topology.is_some() {
            for topic in
                subtopologies.iter_mut().flat_map(|it| it.repartition_sources.iter_mut().chain(&mut it.changelogs))
            {
                topic.partitions = catalog.topic(&topic.name).map_or(topic.partitions, |it| it.partitions);
            }
        }
        DescribedStreamsGroup {
            state: self.state(),
            epoch: self.stored.epoch().epoch,
            target_epoch: self.stored.target_epoch().epoch,
            assignor: assignor::NAME,
            topology: GroupTopology::new(self.stored.topology().epoch(), subtopologies),
            members: self.stored.members().map(|(id, member)| self.describe_member(id, member)).collect(),
        }
    }

    fn describe_member(&self, id: &str, member: &StoredStreamsMember) -> DescribedStreamsMember {
        let report = self.reports.get(id).cloned().unwrap_or_default();
        DescribedStreamsMember {
            member_id: id.to_owned(),
            epoch: member.current().epoch,
            profile: member.profile().clone(),
            task_offsets: report.offsets,
            task_end_offsets: report.end_offsets,
            assignment: roles(&member.current().assigned),
            target: member.target().clone(),
        }
    }
}
