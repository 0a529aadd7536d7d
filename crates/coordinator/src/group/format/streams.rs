//! The records of streams groups (KIP-1071), which need format level 3.
//!
//! ```text
//! key version  key                value
//! 17           group              the group epoch
//! 19           group, member id   the member's profile
//! 20           group              the epoch of the target assignment
//! 21           group, member id   the member's target assignment
//! 22           group, member id   the member's current assignment
//! 23           group              the topology
//! ```
//!
//! All values have version 0, which is flexible. Lists of warm-up tasks are written empty, and are
//! read as standby tasks.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use bytes::{BufMut, Bytes};

use super::consumer::{MemberState, TargetEpoch, decode, encode, put_epoch, put_numbers, read_epoch, read_tag};
use crate::codec::{
    FormatError, RecordDecoder, put_compact_list, put_compact_nullable, put_compact_string, put_string, put_tags,
};
use crate::group::request::streams::{QueryEndpoint, StreamsProfile};
use crate::group::tasks::{StreamsRole, StreamsTaskId, TaskRoles, grouped};
use crate::group::topology::{
    CopartitionedTopics, GroupSubtopology, GroupTopology, InternalTopicSpec, SUBTOPOLOGY_ID_BYTES_MAX,
};

/// One part of the state of a streams group. A value of `None` is a tombstone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StreamsRecord {
    /// The group epoch.
    Epoch(Option<StreamsEpoch>),
    /// The profile of the member with this id.
    Profile(Rc<str>, Option<Box<StreamsProfile>>),
    /// The epoch of the target assignment.
    TargetEpoch(Option<TargetEpoch>),
    /// The target assignment of the member with this id.
    Target(Rc<str>, Option<Rc<TaskRoles>>),
    /// The current assignment of the member with this id.
    Current(Rc<str>, Option<CurrentTasks>),
    /// The topology.
    Topology(Option<Arc<GroupTopology>>),
}

/// The group epoch, which increases whenever the tasks must be assigned again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StreamsEpoch {
    /// The epoch.
    pub epoch: i32,
    /// A hash of the members, topics and settings. If other software computes another hash, that
    /// only starts a new epoch.
    pub fingerprint: i64,
    /// The epoch of the topology, if all its topics were in order.
    pub validated_topology: Option<i32>,
}

/// Tasks of a member, each with its role and the member epoch at which it became active. That epoch
/// is 0 for a standby.
pub type HeldTasks = BTreeMap<StreamsTaskId, (StreamsRole, i32)>;

/// The tasks that a member runs, and its progress towards its target assignment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CurrentTasks {
    /// The member epoch.
    pub epoch: i32,
    /// The member epoch before that. The member still has it if a reply was lost.
    pub previous_epoch: i32,
    /// The progress of the member towards its target assignment.
    pub progress: MemberState,
    /// The tasks that the member may run.
    pub assigned: HeldTasks,
    /// The tasks that the member was told to give up, and may still run. An active task that
    /// becomes a standby is in both sets.
    pub revoking: HeldTasks,
}

impl CurrentTasks {
    /// Returns the epoch since which the member may have run a task in this role, if it may.
    pub(crate) fn held_since(&self, task: &StreamsTaskId, role: StreamsRole) -> Option<i32> {
        let mut held = [&self.assigned, &self.revoking].into_iter().filter_map(|tasks| tasks.get(task));
        held.find(|(has, _)| *has == role).map(|(_, since)| *since)
    }

    /// Returns true if the assigned tasks are exactly these.
    pub(crate) fn assigns(&self, tasks: &TaskRoles) -> bool {
        self.assigned.iter().map(|(task, (role, _))| (task, role)).eq(tasks)
    }
}

/// Returns the tasks without their epochs.
pub(crate) fn roles(held: &HeldTasks) -> TaskRoles {
    held.iter().map(|(task, (role, _))| (task.clone(), *role)).collect()
}

const EPOCH_KEY: i16 = 17;
const PROFILE_KEY: i16 = 19;
const TARGET_EPOCH_KEY: i16 = 20;
const TARGET_KEY: i16 = 21;
const CURRENT_KEY: i16 = 22;
const TOPOLOGY_KEY: i16 = 23;

/// The encoding of a compact array without items.
const EMPTY_LIST: u8 = 1;

impl StreamsRecord {
    /// Returns true if the record removes its key.
    pub fn is_tombstone(&self) -> bool {
        use StreamsRecord::*;
        matches!(
            self,
            Epoch(None) | Profile(_, None) | TargetEpoch(None) | Target(_, None) | Current(_, None) | Topology(None)
        )
    }

    pub(super) fn encode(&self, group: &str) -> (Bytes, Option<Bytes>) {
        let (version, member, value) = match self {
            Self::Epoch(value) => (EPOCH_KEY, None, encode(value, put_group_epoch)),
            Self::Profile(id, value) => (PROFILE_KEY, Some(&**id), encode(value, |out, it| put_profile(out, it))),
            Self::TargetEpoch(value) => {
                (TARGET_EPOCH_KEY, None, encode(value, |out, it| put_epoch(out, it.epoch, it.timestamp)))
            }
            Self::Target(id, value) => (TARGET_KEY, Some(&**id), encode(value, |out, it| put_target(out, it))),
            Self::Current(id, value) => (CURRENT_KEY, Some(&**id), encode(value, put_current)),
            Self::Topology(value) => (TOPOLOGY_KEY, None, encode(value, |out, it| put_topology(out, it))),
        };
        let mut key = Vec::with_capacity(64);
        key.put_i16(version);
        [group].into_iter().chain(member).for_each(|text| put_string(&mut key, text));
        (key.into(), value)
    }

    /// Returns true if keys of this version belong to streams groups.
    pub(super) fn has_key(version: i16) -> bool {
        matches!(version, EPOCH_KEY | PROFILE_KEY | TARGET_EPOCH_KEY | TARGET_KEY | CURRENT_KEY | TOPOLOGY_KEY)
    }

    /// Decodes a record whose `key` has been read up to the end of the group id. `version` must
    /// have passed [`StreamsRecord::has_key`].
    pub(super) fn decode(version: i16, key: &mut RecordDecoder<'_>, value: Option<&[u8]>) -> Result<Self, FormatError> {
        let mut id = || key.string("member id").map(Rc::from);
        Ok(match version {
            EPOCH_KEY => Self::Epoch(decode(value, read_group_epoch)?),
            PROFILE_KEY => Self::Profile(id()?, decode(value, read_profile)?.map(Box::new)),
            TARGET_EPOCH_KEY => {
                Self::TargetEpoch(decode(value, read_epoch)?.map(|(epoch, timestamp)| TargetEpoch { epoch, timestamp }))
            }
            TARGET_KEY => Self::Target(id()?, decode(value, |from| Ok(Rc::new(roles(&read_held(from, 0)?))))?),
            CURRENT_KEY => Self::Current(id()?, decode(value, read_current)?),
            TOPOLOGY_KEY => Self::Topology(decode(value, read_topology)?.map(Arc::new)),
            _ => unreachable!("the caller has checked the version of the key"),
        })
    }
}

/// Writes a list of structures without tagged fields.
fn put_structs<T>(out: &mut Vec<u8>, items: impl ExactSizeIterator<Item = T>, put: impl Fn(&mut Vec<u8>, T)) {
    put_compact_list(out, items, |out, item| {
        put(out, item);
        put_tags(out, None);
    });
}

/// Reads a list of structures, and skips their tagged fields.
fn read_structs<T>(
    from: &mut RecordDecoder<'_>,
    field: &'static str,
    read: impl Fn(&mut RecordDecoder<'_>) -> Result<T, FormatError>,
) -> Result<Vec<T>, FormatError> {
    from.list(field, |from| {
        let item = read(from)?;
        from.skip_tags().map(|()| item)
    })
}

fn put_pair(out: &mut Vec<u8>, (name, value): (&String, &String)) {
    put_compact_string(out, name);
    put_compact_string(out, value);
}

fn read_pair(from: &mut RecordDecoder<'_>) -> Result<(String, String), FormatError> {
    Ok((from.string("name")?, from.string("value")?))
}

fn put_group_epoch(out: &mut Vec<u8>, value: &StreamsEpoch) {
    out.put_i32(value.epoch);
    out.put_i64(value.fingerprint);
    put_tags(out, value.validated_topology.map(i32::to_be_bytes).as_ref().map(|field| &field[..]));
}

fn read_group_epoch(from: &mut RecordDecoder<'_>) -> Result<StreamsEpoch, FormatError> {
    Ok(StreamsEpoch {
        epoch: from.i32("epoch")?,
        fingerprint: from.i64("metadata hash")?,
        validated_topology: read_tag(from, |field| field.i32("validated topology epoch").map(Some))?,
    })
}

fn put_profile(out: &mut Vec<u8>, profile: &StreamsProfile) {
    put_compact_nullable(out, profile.instance_id.as_deref());
    put_compact_nullable(out, profile.rack_id.as_deref());
    put_compact_string(out, &profile.client_id);
    put_compact_string(out, &profile.client_host);
    out.put_i32(profile.rebalance_timeout_ms);
    out.put_i32(profile.topology_epoch);
    put_compact_string(out, &profile.process_id);
    out.put_i8(if profile.endpoint.is_some() { 1 } else { -1 });
    if let Some(endpoint) = &profile.endpoint {
        put_compact_string(out, &endpoint.host);
        out.put_u16(endpoint.port);
        put_tags(out, None);
    }
    put_structs(out, profile.client_tags.iter(), put_pair);
    put_tags(out, None);
}

fn read_profile(from: &mut RecordDecoder<'_>) -> Result<StreamsProfile, FormatError> {
    Ok(StreamsProfile {
        instance_id: from.nullable("instance id")?,
        rack_id: from.nullable("rack")?,
        client_id: from.string("client id")?,
        client_host: from.string("client host")?,
        rebalance_timeout_ms: from.i32("rebalance timeout")?,
        topology_epoch: from.i32("topology epoch")?,
        process_id: from.string("process id")?,
        endpoint: read_endpoint(from)?,
        client_tags: read_structs(from, "client tags", read_pair)?.into_iter().collect(),
    })
}

fn read_endpoint(from: &mut RecordDecoder<'_>) -> Result<Option<QueryEndpoint>, FormatError> {
    if i8::from_be_bytes(from.array("endpoint")?) < 0 {
        return Ok(None);
    }
    let endpoint = QueryEndpoint { host: from.string("host")?, port: u16::from_be_bytes(from.array("port")?) };
    from.skip_tags().map(|()| Some(endpoint))
}

fn put_target(out: &mut Vec<u8>, target: &TaskRoles) {
    let mut tasks = Vec::with_capacity(target.len());
    for role in [StreamsRole::Active, StreamsRole::Standby] {
        tasks.clear();
        tasks.extend(target.iter().filter(|(_, has)| **has == role).map(|(task, _)| task));
        let runs = Vec::from_iter(tasks.chunk_by(|one, next| one.cmp_subtopology(next).is_eq()));
        put_structs(out, runs.into_iter(), |out, run| {
            put_compact_string(out, &run[0].subtopology);
            put_numbers(out, run.iter().map(|task| task.partition));
        });
    }
    out.put_u8(EMPTY_LIST);
    put_tags(out, None);
}

fn put_held(out: &mut Vec<u8>, held: &HeldTasks) {
    for role in [StreamsRole::Active, StreamsRole::Standby] {
        let tasks = held.iter().filter(|(_, (has, _))| *has == role);
        let tasks = grouped(tasks.map(|(task, (_, since))| (task, (task.partition, *since))));
        put_compact_list(out, tasks.into_iter(), |out, (id, tasks)| {
            put_compact_string(out, id);
            put_numbers(out, tasks.iter().map(|(partition, _)| *partition));
            let mut epochs = Vec::new();
            put_numbers(&mut epochs, tasks.iter().map(|(_, since)| *since));
            put_tags(out, (role == StreamsRole::Active).then_some(&epochs[..]));
        });
    }
    out.put_u8(EMPTY_LIST);
}

/// Reads the lists of active, standby and warm-up tasks. Active tasks without an epoch get `epoch`.
fn read_held(from: &mut RecordDecoder<'_>, epoch: i32) -> Result<HeldTasks, FormatError> {
    let mut held = Vec::new();
    for role in [StreamsRole::Active, StreamsRole::Standby, StreamsRole::Standby] {
        from.list("tasks", |from| {
            let subtopology = read_subtopology_id(from)?;
            let partitions = from.list("partitions", |from| from.i32("partition"))?;
            let epochs = read_tag(from, |field| field.nullable_list("epochs", |field| field.i32("epoch")))?;
            let epochs = epochs.into_iter().flatten().chain(std::iter::repeat(epoch));
            for (partition, since) in partitions.into_iter().zip(epochs) {
                let since = if role == StreamsRole::Active { since } else { 0 };
                held.push((StreamsTaskId { subtopology: subtopology.clone(), partition }, (role, since)));
            }
            Ok(())
        })?;
    }
    Ok(held.into_iter().collect())
}

fn read_subtopology_id(from: &mut RecordDecoder<'_>) -> Result<Arc<str>, FormatError> {
    let (field, max) = ("subtopology id", SUBTOPOLOGY_ID_BYTES_MAX);
    let id = from.string(field)?;
    if id.len() > max { Err(FormatError::TooLong { field, length: id.len(), max }) } else { Ok(id.into()) }
}

fn put_current(out: &mut Vec<u8>, current: &CurrentTasks) {
    out.put_i32(current.epoch);
    out.put_i32(current.previous_epoch);
    // Unlike those of consumer groups, these states are numbered from 1.
    out.put_u8(current.progress as u8 + 1);
    put_held(out, &current.assigned);
    put_held(out, &current.revoking);
    put_tags(out, None);
}

fn read_current(from: &mut RecordDecoder<'_>) -> Result<CurrentTasks, FormatError> {
    let epoch = from.i32("member epoch")?;
    Ok(CurrentTasks {
        epoch,
        previous_epoch: from.i32("previous member epoch")?,
        // A state that this broker does not know makes the member reconcile again.
        progress: match from.array("member state")? {
            [1] => MemberState::Stable,
            [2] => MemberState::Revoking,
            [_] => MemberState::Waiting,
        },
        assigned: read_held(from, epoch.max(0))?,
        revoking: read_held(from, epoch.max(0))?,
    })
}

/// Writes a topology. Its empty lists are those for regular expressions.
fn put_topology(out: &mut Vec<u8>, topology: &GroupTopology) {
    out.put_i32(topology.epoch());
    put_structs(out, topology.subtopologies().iter(), |out, it| {
        put_compact_string(out, &it.id);
        put_compact_list(out, it.sources.iter().map(String::as_str), put_compact_string);
        out.put_u8(EMPTY_LIST);
        put_structs(out, it.changelogs.iter(), put_topic);
        put_compact_list(out, it.repartition_sinks.iter().map(String::as_str), put_compact_string);
        put_structs(out, it.repartition_sources.iter(), put_topic);
        put_structs(out, it.copartitions.iter(), |out, topics| {
            put_compact_list(out, topics.sources.iter(), |out, index| out.put_i16(*index));
            out.put_u8(EMPTY_LIST);
            put_compact_list(out, topics.repartition_sources.iter(), |out, index| out.put_i16(*index));
        });
    });
    put_tags(out, None);
}

fn read_topology(from: &mut RecordDecoder<'_>) -> Result<GroupTopology, FormatError> {
    Ok(GroupTopology::new(from.i32("topology epoch")?, read_structs(from, "subtopologies", read_subtopology)?))
}

fn read_subtopology(from: &mut RecordDecoder<'_>) -> Result<GroupSubtopology, FormatError> {
    let (id, sources) = (read_subtopology_id(from)?, from.list("source topics", |from| from.string("topic"))?);
    if from.length("regular expressions")? != Some(0) {
        return Err(FormatError::Malformed("list of regular expressions"));
    }
    Ok(GroupSubtopology {
        id,
        sources,
        changelogs: read_structs(from, "changelogs", read_topic)?,
        repartition_sinks: from.list("sink topics", |from| from.string("topic"))?,
        repartition_sources: read_structs(from, "repartition topics", read_topic)?,
        copartitions: read_structs(from, "copartition groups", |from| {
            let mut indexes = || from.list("indexes", |from| from.i16("index"));
            let (sources, _of_expressions, repartition_sources) = (indexes()?, indexes()?, indexes()?);
            Ok(CopartitionedTopics { sources, repartition_sources })
        })?,
    })
}

fn put_topic(out: &mut Vec<u8>, topic: &InternalTopicSpec) {
    put_compact_string(out, &topic.name);
    out.put_i32(topic.partitions);
    out.put_i16(topic.replication_factor);
    put_structs(out, topic.configs.iter().map(|(name, value)| (name, value)), put_pair);
}

fn read_topic(from: &mut RecordDecoder<'_>) -> Result<InternalTopicSpec, FormatError> {
    Ok(InternalTopicSpec {
        name: from.string("topic")?,
        partitions: from.i32("partitions")?,
        replication_factor: from.i16("replication factor")?,
        configs: read_structs(from, "topic settings", read_pair)?,
    })
}
