//! The reply to an accepted heartbeat: the member's tasks, the statuses, and the endpoints for
//! interactive queries.

use std::collections::BTreeMap;

use crate::group::catalog::Catalog;
use crate::group::effects::Cx;
use crate::group::format::streams::roles;
use crate::group::request::consumer::JOIN_EPOCH;
use crate::group::request::streams::{
    HostedPartitions, QueryEndpoint, StreamsHeartbeat, StreamsHeartbeatReply, StreamsProfile, StreamsStatus,
};
use crate::group::streams::StreamsGroup;
use crate::group::streams::layout::TaskLayout;
use crate::group::streams::target::TOO_LARGE;
use crate::group::tasks::{StreamsRole, TaskRoles, by_subtopology};
use crate::group::topology::GroupTopology;

impl StreamsGroup {
    /// Returns the reply. `has_changed` says whether this heartbeat has changed the member's tasks.
    pub(super) fn reply(
        &mut self,
        cx: &Cx<'_>,
        layout: &TaskLayout,
        request: &StreamsHeartbeat,
        has_changed: bool,
    ) -> StreamsHeartbeatReply {
        if std::mem::take(&mut self.endpoints_changed) {
            self.endpoints_epoch = self.endpoints_epoch.checked_add(1).unwrap_or(1);
        }
        let (member, joins) = (self.member(&request.member_id), request.member_epoch == JOIN_EPOCH);
        let current = member.current();
        // A member whose last reply was lost reports its tasks again.
        let is_unaware = request.owned.as_ref().is_some_and(|owned| !current.assigns(owned));
        // The epoch of a member that joins may come from an earlier group with the same id.
        let lacks_endpoints = request.endpoints_epoch != self.endpoints_epoch || (joins && self.endpoints_epoch != 0);
        StreamsHeartbeatReply {
            member_epoch: current.epoch,
            statuses: self.statuses(cx, layout, member.profile()),
            tasks: (joins || has_changed || is_unaware).then(|| roles(&current.assigned)),
            endpoints_epoch: self.endpoints_epoch,
            endpoints: lacks_endpoints.then(|| self.endpoints(cx.catalog)),
            missing_topics: layout.missing().to_vec(),
            topology: layout.topology().clone(),
        }
    }

    fn statuses(&self, cx: &Cx<'_>, layout: &TaskLayout, profile: &StreamsProfile) -> Vec<(StreamsStatus, String)> {
        let mut statuses = Vec::new();
        let (own, latest) = (profile.topology_epoch, layout.topology().epoch());
        if own < latest {
            let why = format!("the group's topology has epoch {latest}, and that of the member has epoch {own}");
            statuses.push((StreamsStatus::StaleTopology, why));
        }
        if !self.stored.is_assigned() {
            let why = self.delayed_until.map_or(TOO_LARGE, |_| "the group waits for its first members");
            statuses.push((StreamsStatus::AssignmentDelayed, why.to_owned()));
        }
        statuses.extend(layout.problem().cloned());
        if let Some(member) = &self.shutdown_by {
            let why = format!("member {} has asked the application to shut down", ailurus_rt::log_excerpt(member));
            statuses.push((StreamsStatus::ShutdownApplication, why));
        }
        let config = cx.catalog.group_config(&self.id);
        let required = config.streams_rack_aware_assignment_tags.iter().map(String::as_str);
        let missing = Vec::from_iter(required.filter(|tag| !profile.client_tags.contains_key(*tag)));
        if !missing.is_empty() {
            let why = format!("client.tag.* is not set for: {}", ailurus_rt::log_excerpt(&missing.join(", ")));
            statuses.push((StreamsStatus::MissingClientTags, why));
        }
        statuses
    }

    /// Returns the partitions at each endpoint. The members of a process share one endpoint.
    fn endpoints(&self, catalog: &dyn Catalog) -> BTreeMap<QueryEndpoint, HostedPartitions> {
        let mut tasks: BTreeMap<&QueryEndpoint, Vec<TaskRoles>> = BTreeMap::new();
        for (_, member) in self.stored.members() {
            if let Some(endpoint) = &member.profile().endpoint {
                tasks.entry(endpoint).or_default().push(roles(&member.current().assigned));
            }
        }
        let hosted = |tasks: &[TaskRoles]| {
            let of_role = |role| input_partitions(self.stored.topology(), catalog, tasks, role);
            HostedPartitions { active: of_role(StreamsRole::Active), standby: of_role(StreamsRole::Standby) }
        };
        tasks.into_iter().map(|(endpoint, tasks)| (endpoint.clone(), hosted(&tasks))).collect()
    }
}

/// Returns the existing partitions that the tasks with this role read, by topic.
fn input_partitions(
    topology: &GroupTopology,
    catalog: &dyn Catalog,
    tasks: &[TaskRoles],
    role: StreamsRole,
) -> BTreeMap<String, Vec<i32>> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (id, partitions) in tasks.iter().flat_map(|of_member| by_subtopology(of_member, role)) {
        for name in topology.index_of(id).into_iter().flat_map(|index| topology.subtopologies()[index].inputs()) {
            let count = catalog.topic(name).map_or(0, |topic| topic.partitions);
            topics.entry(name).or_default().extend(partitions.iter().take_while(|partition| **partition < count));
        }
    }
    topics.retain(|_, partitions| !partitions.is_empty());
    topics.values_mut().for_each(|partitions| partitions.sort_unstable());
    topics.into_iter().map(|(name, partitions)| (name.to_owned(), partitions)).collect()
}
