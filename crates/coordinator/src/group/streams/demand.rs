//! The demand of a streams group: its tasks, members and settings. Translates between these and the
//! numbers with which the assignor works.

use std::hash::{Hash, Hasher};
use std::ops::Range;
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_settings::GroupConfig;
use siphasher::sip::SipHasher13;

use crate::group::catalog::Catalog;
use crate::group::format::streams::StreamsRecord;
use crate::group::streams::assignor::{self, ClaimBasis, StickyProblem, TaskClaim};
use crate::group::streams::layout::TaskLayout;
use crate::group::streams::reports::OffsetReports;
use crate::group::streams::stored::{StoredStreamsGroup, task_bytes};
use crate::group::tasks::{StreamsRole, StreamsTaskId, TaskRoles};
use crate::group::topology::GroupSubtopology;

/// Bytes that are counted for a partition in a list, besides the name of its topic.
const LISTED_PARTITION_BYTES: usize = 64;

/// The demand, as described in the [module documentation](self).
pub(super) struct TaskDemand<'a> {
    stored: &'a StoredStreamsGroup,
    layout: &'a TaskLayout,
    config: Rc<GroupConfig>,
    /// For each member, the number of its process.
    processes: Vec<usize>,
    /// Number of standbys of each stateful task. Each of them needs another process.
    standbys: usize,
}

impl<'a> TaskDemand<'a> {
    pub(super) fn new(stored: &'a StoredStreamsGroup, layout: &'a TaskLayout, config: Rc<GroupConfig>) -> Self {
        let (mut numbers, mut processes) = (HashMap::default(), Vec::new());
        for (_, member) in stored.members() {
            let next = numbers.len();
            processes.push(*numbers.entry(&member.profile().process_id).or_insert(next));
        }
        let standbys = (config.streams_num_standby_replicas as usize).min(numbers.len().saturating_sub(1));
        TaskDemand { stored, layout, config, processes, standbys }
    }

    /// Returns a hash of the demand. It stays the same when a static member restarts.
    pub(super) fn fingerprint(&self) -> i64 {
        let members = self.stored.members().map(|(id, member)| match member.profile() {
            it if it.instance_id.is_none() => hash((id, it)),
            it => hash((&it.instance_id, &it.process_id, &it.rack_id, &it.client_tags, it.topology_epoch)),
        });
        let settings = (self.config.streams_num_standby_replicas, &self.config.streams_rack_aware_assignment_tags);
        hash((self.layout.fingerprint(), settings, members.fold(0, u64::wrapping_add))) as i64
    }

    /// Returns the memory that the assignment needs, in bytes.
    pub(super) fn memory_bytes(&self) -> u64 {
        self.layout.subtopologies().map(|(it, tasks)| tasks as u64 * self.copies(it) as u64 * task_bytes(&it.id)).sum()
    }

    /// Returns the size of a list with the input partitions of all active and standby tasks, in
    /// bytes. A limit on it bounds the time for an assignment, and the endpoints in a reply.
    pub(super) fn listed_bytes(&self, catalog: &dyn Catalog) -> usize {
        let of_subtopology = |it: &GroupSubtopology| {
            let topics = it.inputs().filter_map(|name| catalog.topic(name));
            topics.map(|topic| topic.partitions as usize * (LISTED_PARTITION_BYTES + topic.name.len())).sum::<usize>()
        };
        self.layout.subtopologies().map(|(it, _)| self.copies(it) * of_subtopology(it)).sum()
    }

    fn copies(&self, subtopology: &GroupSubtopology) -> usize {
        if subtopology.is_stateful() { 1 + self.standbys } else { 1 }
    }

    /// Assigns the tasks, and returns a record for each member whose target assignment changes.
    pub(super) fn assign(self, reports: &OffsetReports) -> Vec<StreamsRecord> {
        let (mut tasks, mut is_stateful, mut numbers) = (Vec::new(), Vec::new(), HashMap::default());
        for (subtopology, count) in self.layout.subtopologies() {
            numbers.insert(&*subtopology.id, tasks.len()..tasks.len() + count as usize);
            tasks.extend((0..count).map(|partition| StreamsTaskId { subtopology: subtopology.id.clone(), partition }));
            is_stateful.resize(tasks.len(), subtopology.is_stateful());
        }
        let claims = self.claims(&numbers, reports);
        let problem = StickyProblem { is_stateful, processes: self.processes, standbys: self.standbys, claims };
        let count = problem.processes.len();
        let share =
            (tasks.len() + problem.standbys * problem.is_stateful.iter().filter(|is| **is).count()) / count.max(1);
        let mut targets = Vec::from_iter((0..count).map(|_| Vec::with_capacity(share + 1)));
        for (task, members) in tasks.iter().zip(assignor::assign(problem)) {
            targets[members.active].push((task, &StreamsRole::Active));
            members.standbys.into_iter().for_each(|member| targets[member].push((task, &StreamsRole::Standby)));
        }
        let mut records = Vec::new();
        for ((id, member), target) in self.stored.members().zip(targets) {
            if !member.has_target() || !target.iter().copied().eq(member.target()) {
                let target: TaskRoles = target.into_iter().map(|(task, role)| (task.clone(), *role)).collect();
                records.push(StreamsRecord::Target(id.clone(), Some(Rc::new(target))));
            }
        }
        records
    }

    /// Returns the claims of all members. `numbers` has the numbers of each subtopology's tasks.
    fn claims(&self, numbers: &HashMap<&str, Range<usize>>, reports: &OffsetReports) -> Vec<TaskClaim> {
        let number = |it: &StreamsTaskId| numbers.get(&*it.subtopology)?.clone().nth(it.partition.try_into().ok()?);
        let mut claims = Vec::with_capacity(self.stored.members().map(|(_, it)| it.current().assigned.len()).sum());
        for (member, (id, stored)) in self.stored.members().enumerate() {
            let (current, offsets) = (stored.current(), reports.get(id).map(|report| &report.offsets));
            let mut claim = |task: &StreamsTaskId, basis| {
                claims.extend(number(task).map(|task| TaskClaim { task, basis, member }));
            };
            for (task, (role, _)) in &current.assigned {
                let standby = || ClaimBasis::Standby(offsets.and_then(|it| it.get(task)).copied().unwrap_or(0));
                claim(task, if *role == StreamsRole::Active { ClaimBasis::Active } else { standby() });
            }
            if !current.assigns(stored.target()) {
                for (task, role) in stored.target() {
                    let is_active = *role == StreamsRole::Active;
                    claim(task, if is_active { ClaimBasis::PlannedActive } else { ClaimBasis::PlannedStandby });
                }
            }
            for (task, offset) in offsets.into_iter().flatten().filter(|(it, _)| !current.assigned.contains_key(it)) {
                claim(task, ClaimBasis::OnDisk(*offset));
            }
        }
        claims
    }
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = SipHasher13::new();
    value.hash(&mut hasher);
    hasher.finish()
}
