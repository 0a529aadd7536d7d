//! The stored state of a streams group: the latest value of each of its records.
//!
//! Records can be applied in any order, because compaction keeps only the last one of each key. A
//! member exists as long as one of its three records does.

use std::collections::BTreeMap;
use std::mem::replace;
use std::rc::Rc;
use std::sync::Arc;

use crate::group::format::consumer::{MemberState, TargetEpoch};
use crate::group::format::streams::{CurrentTasks, StreamsEpoch, StreamsRecord};
use crate::group::record_value::RecordValue;
use crate::group::request::GroupState;
use crate::group::request::streams::StreamsProfile;
use crate::group::tasks::{StreamsTaskId, TaskRoles};
use crate::group::topology::GroupTopology;

/// The epoch of a group before its first member joins, as in Kafka. A member needs a positive epoch
/// even while the first assignment is delayed.
const FIRST_EPOCH: i32 = 1;
/// Memory used for any member, without its names and tasks, in bytes: its structures, the first
/// node of its maps, and its deadlines.
const MEMBER_BYTES: u64 = 3072;
/// Memory used for a string in a collection, without its text, in bytes.
const STRING_BYTES: usize = 64;
/// Memory used for a task in one map, without the id of its subtopology, in bytes. These maps are
/// built in one step, so their nodes are full.
const TASK_ENTRY_BYTES: usize = 48;

/// Returns the memory that a member uses for a task, in bytes. Its entry in the current assignment
/// is reserved together with that in the target assignment.
pub(super) fn task_bytes(subtopology: &str) -> u64 {
    2 * (TASK_ENTRY_BYTES + subtopology.len()) as u64
}

fn tasks_bytes<T>(tasks: &BTreeMap<StreamsTaskId, T>) -> u64 {
    tasks.keys().map(|task| task_bytes(&task.subtopology)).sum()
}

/// A member of a streams group.
#[derive(Default, Debug)]
pub(super) struct StoredStreamsMember {
    profile: RecordValue<Box<StreamsProfile>>,
    target: RecordValue<Rc<TaskRoles>>,
    current: RecordValue<CurrentTasks>,
    /// The memory for the tasks in `target` and in `current`, in bytes.
    target_bytes: u64,
    current_bytes: u64,
}

impl StoredStreamsMember {
    pub(super) fn profile(&self) -> &StreamsProfile {
        &self.profile.value
    }

    pub(super) fn target(&self) -> &TaskRoles {
        &self.target.value
    }

    pub(super) fn current(&self) -> &CurrentTasks {
        &self.current.value
    }

    /// Returns true if the assignor has considered the member.
    pub(super) fn has_target(&self) -> bool {
        self.target.is_stored
    }

    /// Returns true if the member runs its target assignment of this epoch.
    pub(super) fn has_reached(&self, target_epoch: i32) -> bool {
        self.current().progress == MemberState::Stable && self.current().epoch == target_epoch
    }

    fn set_target(&mut self, target: Option<Rc<TaskRoles>>) -> Option<Rc<TaskRoles>> {
        self.target_bytes = target.as_deref().map_or(0, tasks_bytes);
        self.target.replace(target)
    }

    fn set_current(&mut self, current: Option<CurrentTasks>) -> Option<CurrentTasks> {
        self.current_bytes = current.as_ref().map_or(0, |it| tasks_bytes(&it.assigned) + tasks_bytes(&it.revoking));
        self.current.replace(current)
    }

    fn exists(&self) -> bool {
        self.profile.is_stored || self.target.is_stored || self.current.is_stored
    }

    fn bytes(&self, id: &str) -> u64 {
        if !self.exists() {
            return 0;
        }
        let it = self.profile();
        let optional = it.instance_id.iter().chain(&it.rack_id).chain(it.endpoint.as_ref().map(|it| &it.host));
        let names = optional.chain([&it.client_id, &it.client_host, &it.process_id]).map(String::len);
        let tags = it.client_tags.iter().map(|(name, value)| 2 * STRING_BYTES + name.len() + value.len());
        let tasks = self.target_bytes.max(self.current_bytes);
        MEMBER_BYTES + (2 * id.len() + names.chain(tags).sum::<usize>()) as u64 + tasks
    }
}

/// The stored state, as described in the [module documentation](self).
#[derive(Default, Debug)]
pub(super) struct StoredStreamsGroup {
    epoch: Option<StreamsEpoch>,
    target_epoch: Option<TargetEpoch>,
    topology: RecordValue<Arc<GroupTopology>>,
    members: BTreeMap<Rc<str>, StoredStreamsMember>,
    /// Memory used by all of the above, and by the layout of the topology, in bytes.
    bytes: u64,
}

impl StoredStreamsGroup {
    pub(super) fn epoch(&self) -> StreamsEpoch {
        self.epoch.unwrap_or(StreamsEpoch { epoch: FIRST_EPOCH, fingerprint: 0, validated_topology: None })
    }

    pub(super) fn target_epoch(&self) -> TargetEpoch {
        self.target_epoch.unwrap_or(TargetEpoch { epoch: FIRST_EPOCH, timestamp: 0 })
    }

    /// Returns true if the target assignment belongs to the group epoch.
    pub(super) fn is_assigned(&self) -> bool {
        self.epoch().epoch == self.target_epoch().epoch
    }

    /// Returns the topology, or an empty one if none is stored.
    pub(super) fn topology(&self) -> &Arc<GroupTopology> {
        &self.topology.value
    }

    pub(super) fn has_topology(&self) -> bool {
        self.topology.is_stored
    }

    pub(super) fn member(&self, id: &str) -> Option<&StoredStreamsMember> {
        self.members.get(id)
    }

    /// Iterates over the members, ordered by id.
    pub(super) fn members(&self) -> impl ExactSizeIterator<Item = (&Rc<str>, &StoredStreamsMember)> {
        self.members.iter()
    }

    /// Searches all members for the one with this `group.instance.id`, and returns its id.
    pub(super) fn instance(&self, instance_id: &str) -> Option<&Rc<str>> {
        self.members().find(|(_, it)| it.profile().instance_id.as_deref() == Some(instance_id)).map(|(id, _)| id)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the memory that the tasks in the target assignment use, in bytes.
    pub(super) fn target_bytes(&self) -> u64 {
        self.members.values().map(|member| member.target_bytes).sum()
    }

    /// Returns true if the log has no record of the group.
    pub(super) fn is_blank(&self) -> bool {
        self.epoch.is_none() && self.target_epoch.is_none() && !self.has_topology() && self.members.is_empty()
    }

    pub(super) fn state(&self) -> GroupState {
        if self.members.is_empty() {
            GroupState::Empty
        } else if self.epoch().validated_topology != Some(self.topology().epoch()) {
            GroupState::NotReady
        } else if !self.is_assigned() {
            GroupState::Assigning
        } else if self.members.values().all(|member| member.has_reached(self.epoch().epoch)) {
            GroupState::Stable
        } else {
            GroupState::Reconciling
        }
    }

    /// Returns true if the record would change an endpoint, or the tasks at an endpoint.
    pub(super) fn changes_endpoints(&self, record: &StreamsRecord) -> bool {
        match record {
            StreamsRecord::Profile(id, profile) => {
                self.member(id).and_then(|it| it.profile().endpoint.as_ref())
                    != profile.as_ref().and_then(|it| it.endpoint.as_ref())
            }
            StreamsRecord::Current(id, current) => self.member(id).is_some_and(|member| {
                member.profile().endpoint.is_some()
                    && current.as_ref().is_none_or(|it| it.assigned != member.current().assigned)
            }),
            _ => false,
        }
    }

    /// Applies a record, and returns the record that restores the previous state.
    pub(super) fn apply(&mut self, record: StreamsRecord) -> StreamsRecord {
        use StreamsRecord::*;
        match record {
            Epoch(epoch) => Epoch(replace(&mut self.epoch, epoch)),
            TargetEpoch(epoch) => TargetEpoch(replace(&mut self.target_epoch, epoch)),
            Profile(id, profile) => Profile(id.clone(), self.change(&id, |member| member.profile.replace(profile))),
            Target(id, target) => Target(id.clone(), self.change(&id, |member| member.set_target(target))),
            Current(id, current) => Current(id.clone(), self.change(&id, |member| member.set_current(current))),
            Topology(topology) => {
                self.bytes -= self.topology_bytes();
                let before = self.topology.replace(topology);
                self.bytes += self.topology_bytes();
                Topology(before)
            }
        }
    }

    /// Returns the memory for the topology and its layout, which is about as large, in bytes.
    fn topology_bytes(&self) -> u64 {
        2 * self.topology().bytes(STRING_BYTES) as u64
    }

    /// Changes a member, which is added or removed as necessary.
    fn change<R>(&mut self, id: &Rc<str>, change: impl FnOnce(&mut StoredStreamsMember) -> R) -> R {
        let member = self.members.entry(id.clone()).or_default();
        self.bytes -= member.bytes(id);
        let result = change(member);
        self.bytes += member.bytes(id);
        if !member.exists() {
            self.members.remove(id);
        }
        result
    }
}
