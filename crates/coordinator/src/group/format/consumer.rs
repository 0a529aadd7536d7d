//! The records of consumer groups (KIP-848).
//!
//! ```text
//! key version  key                   value
//!  3           group                 the group epoch
//!  5           group, member id      the member's profile
//!  6           group                 the epoch of the target assignment
//!  7           group, member id      the member's target assignment
//!  8           group, member id      the member's current assignment
//! 16           group, expression     the topics that match a regular expression
//! ```
//!
//! All values have version 0, which is flexible.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_model::{PartitionId, TopicId, TopicIdPartition};
use bytes::{BufMut, Bytes};

use crate::codec::{FormatError, RecordDecoder};
use crate::codec::{
    put_compact_list, put_compact_nullable, put_compact_string, put_string, put_tag, put_tags, put_uvarint,
};
use crate::group::request::JoinProtocol;

/// A set of partitions.
pub type PartitionSet = BTreeSet<TopicIdPartition>;

/// Partitions of a member, each with the member epoch at which it was assigned (KIP-1251).
pub type PartitionEpochs = BTreeMap<TopicIdPartition, i32>;

/// One part of the state of a consumer group. A value of `None` is a tombstone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ConsumerRecord {
    /// The group epoch.
    Epoch(Option<GroupEpoch>),
    /// The profile of the member with this id.
    Profile(Rc<str>, Option<MemberProfile>),
    /// The epoch of the target assignment.
    TargetEpoch(Option<TargetEpoch>),
    /// The target assignment of the member with this id.
    Target(Rc<str>, Option<PartitionSet>),
    /// The current assignment of the member with this id.
    Current(Rc<str>, Option<CurrentAssignment>),
    /// The topics that match this regular expression.
    Matches(String, Option<Matches>),
}

/// The group epoch, which increases whenever the partitions must be assigned again.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct GroupEpoch {
    /// The epoch.
    pub epoch: i32,
    /// A hash of everything on which the assignment depends. It is only compared with hashes of
    /// the same broker software.
    pub fingerprint: i64,
}

/// The group epoch for which the target assignment was computed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct TargetEpoch {
    /// The epoch.
    pub epoch: i32,
    /// Time of the computation, in milliseconds since 1970. 0 if it is unknown.
    pub timestamp: i64,
}

/// The properties that a member has reported.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MemberProfile {
    /// The member's `group.instance.id`.
    pub instance_id: Option<String>,
    /// The member's rack.
    pub rack_id: Option<String>,
    /// The member's client id.
    pub client_id: String,
    /// The address of the member.
    pub client_host: String,
    /// The member's subscription. Members with equal subscriptions share it.
    pub subscription: Rc<ConsumerSubscription>,
    /// Time in which the member must revoke partitions, in milliseconds.
    pub rebalance_timeout_ms: i32,
    /// The assignor that the member prefers.
    pub assignor: Option<String>,
    /// Set if the member uses the classic protocol.
    pub classic: Option<ClassicProfile>,
}

/// The topics that a member wants to consume.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct ConsumerSubscription {
    /// Names of topics, which need not exist.
    pub names: BTreeSet<String>,
    /// A regular expression for further topics. It is never empty.
    pub regex: Option<String>,
    /// The principal of the member. The expression yields only topics that it may describe. `None`
    /// without an expression, and without an authorizer.
    pub principal: Option<String>,
}

/// The part of a JoinGroup request that a consumer group keeps.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClassicProfile {
    /// Session timeout in milliseconds.
    pub session_timeout_ms: i32,
    /// The supported protocols in order of preference.
    pub protocols: Vec<JoinProtocol>,
}

/// The partitions that a member owns, and its progress towards its target assignment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CurrentAssignment {
    /// The member epoch.
    pub epoch: i32,
    /// The member epoch before that. The member still has it if a reply was lost.
    pub previous_epoch: i32,
    /// The progress of the member towards its target assignment.
    pub progress: MemberState,
    /// The partitions that the member may consume.
    pub assigned: PartitionEpochs,
    /// The partitions that the member was told to give up, and still owns.
    pub revoking: PartitionEpochs,
}

/// The progress of a member towards its target assignment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum MemberState {
    /// The member has all partitions of the target assignment of its epoch.
    #[default]
    Stable = 0,
    /// The member must give up partitions before it receives the next epoch.
    Revoking = 1,
    /// Other members still own some of the member's partitions.
    Waiting = 2,
}

/// The topics that match a regular expression.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Matches {
    /// Names of the topics.
    pub topics: BTreeSet<String>,
    /// Revision of the cluster's state in which the topics were searched.
    pub revision: i64,
    /// Time of the search, in milliseconds since 1970.
    pub timestamp: i64,
}

const EPOCH_KEY: i16 = 3;
const PROFILE_KEY: i16 = 5;
const TARGET_EPOCH_KEY: i16 = 6;
const TARGET_KEY: i16 = 7;
const CURRENT_KEY: i16 = 8;
const MATCHES_KEY: i16 = 16;

/// Groups consecutive partitions of the same topic.
pub fn by_topic(partitions: impl IntoIterator<Item = TopicIdPartition>) -> Vec<(TopicId, Vec<i32>)> {
    let mut topics: Vec<(TopicId, Vec<i32>)> = Vec::new();
    for TopicIdPartition { topic, partition } in partitions {
        match topics.last_mut() {
            Some((last, partitions)) if *last == topic => partitions.push(partition.0),
            _ => topics.push((topic, vec![partition.0])),
        }
    }
    topics
}

impl ConsumerRecord {
    /// Returns true if the record removes its key.
    pub fn is_tombstone(&self) -> bool {
        use ConsumerRecord::*;
        matches!(
            self,
            Epoch(None) | Profile(_, None) | TargetEpoch(None) | Target(_, None) | Current(_, None) | Matches(_, None)
        )
    }

    pub(super) fn encode(&self, group: &str) -> (Bytes, Option<Bytes>) {
        let (version, name, value) = match self {
            Self::Epoch(value) => (EPOCH_KEY, None, encode(value, |out, it| put_epoch(out, it.epoch, it.fingerprint))),
            Self::Profile(id, value) => (PROFILE_KEY, Some(&**id), encode(value, put_profile)),
            Self::TargetEpoch(value) => {
                (TARGET_EPOCH_KEY, None, encode(value, |out, it| put_epoch(out, it.epoch, it.timestamp)))
            }
            Self::Target(id, value) => (TARGET_KEY, Some(&**id), encode(value, put_target)),
            Self::Current(id, value) => (CURRENT_KEY, Some(&**id), encode(value, put_current)),
            Self::Matches(regex, value) => (MATCHES_KEY, Some(&**regex), encode(value, put_matches)),
        };
        let mut key = Vec::with_capacity(64);
        key.put_i16(version);
        [group].into_iter().chain(name).for_each(|text| put_string(&mut key, text));
        (key.into(), value)
    }

    /// Returns true if keys of this version belong to consumer groups.
    pub(super) fn has_key(version: i16) -> bool {
        matches!(version, EPOCH_KEY | PROFILE_KEY | TARGET_EPOCH_KEY | TARGET_KEY | CURRENT_KEY | MATCHES_KEY)
    }

    /// Decodes a record whose `key` has been read up to the end of the group id. `version` must
    /// have passed [`ConsumerRecord::has_key`].
    pub(super) fn decode(version: i16, key: &mut RecordDecoder<'_>, value: Option<&[u8]>) -> Result<Self, FormatError> {
        let mut id = || key.string("member id").map(Rc::from);
        Ok(match version {
            EPOCH_KEY => {
                Self::Epoch(decode(value, read_epoch)?.map(|(epoch, fingerprint)| GroupEpoch { epoch, fingerprint }))
            }
            PROFILE_KEY => Self::Profile(id()?, decode(value, read_profile)?),
            TARGET_EPOCH_KEY => {
                Self::TargetEpoch(decode(value, read_epoch)?.map(|(epoch, timestamp)| TargetEpoch { epoch, timestamp }))
            }
            TARGET_KEY => Self::Target(id()?, decode(value, |from| Ok(read_held(from, 0)?.into_keys().collect()))?),
            CURRENT_KEY => Self::Current(id()?, decode(value, read_current)?),
            MATCHES_KEY => Self::Matches(key.string("regular expression")?, decode(value, read_matches)?),
            _ => unreachable!("the caller has checked the version of the key"),
        })
    }
}

pub(super) fn encode<T>(value: &Option<T>, put: impl FnOnce(&mut Vec<u8>, &T)) -> Option<Bytes> {
    let value = value.as_ref()?;
    let mut out = Vec::with_capacity(128);
    out.put_i16(0);
    put(&mut out, value);
    Some(out.into())
}

pub(super) fn decode<T>(
    value: Option<&[u8]>,
    read: impl FnOnce(&mut RecordDecoder<'_>) -> Result<T, FormatError>,
) -> Result<Option<T>, FormatError> {
    let Some(mut from) = value.map(RecordDecoder::new) else { return Ok(None) };
    from.version("value", 0, 0)?;
    read(&mut from).map(Some)
}

/// Reads the tagged fields of a structure, and returns the one with tag 0.
pub(super) fn read_tag<T>(
    from: &mut RecordDecoder<'_>,
    read: impl Fn(&mut RecordDecoder<'_>) -> Result<Option<T>, FormatError>,
) -> Result<Option<T>, FormatError> {
    let mut found = None;
    from.tags(|tag, mut field| {
        if tag == 0 {
            found = read(&mut field)?;
        }
        Ok(())
    })?;
    Ok(found)
}

/// Writes an epoch, and a number as a tagged field. Both values with an epoch have this layout.
pub(super) fn put_epoch(out: &mut Vec<u8>, epoch: i32, number: i64) {
    out.put_i32(epoch);
    put_tags(out, (number != 0).then_some(&number.to_be_bytes()));
}

pub(super) fn read_epoch(from: &mut RecordDecoder<'_>) -> Result<(i32, i64), FormatError> {
    Ok((from.i32("epoch")?, read_tag(from, |field| field.i64("tagged number").map(Some))?.unwrap_or(0)))
}

fn put_names(out: &mut Vec<u8>, names: &BTreeSet<String>) {
    put_compact_list(out, names.iter(), |out, name| put_compact_string(out, name));
}

fn read_names(from: &mut RecordDecoder<'_>) -> Result<BTreeSet<String>, FormatError> {
    Ok(from.list("topics", |from| from.string("topic"))?.into_iter().collect())
}

/// The tag of the principal in a profile. Only Ailurus has this field, so the number is far from
/// those of Kafka.
const PRINCIPAL_TAG: u32 = 10_000;

fn put_profile(out: &mut Vec<u8>, profile: &MemberProfile) {
    put_compact_nullable(out, profile.instance_id.as_deref());
    put_compact_nullable(out, profile.rack_id.as_deref());
    put_compact_string(out, &profile.client_id);
    put_compact_string(out, &profile.client_host);
    put_names(out, &profile.subscription.names);
    put_compact_string(out, profile.subscription.regex.as_deref().unwrap_or_default());
    out.put_i32(profile.rebalance_timeout_ms);
    put_compact_nullable(out, profile.assignor.as_deref());
    // A classic member has no expression, so it has no principal either.
    match (&profile.classic, &profile.subscription.principal) {
        (None, Some(principal)) => {
            let mut field = Vec::new();
            put_compact_string(&mut field, principal);
            put_tag(out, PRINCIPAL_TAG, &field);
        }
        (classic, _) => put_tags(out, classic.as_ref().map(classic_field).as_deref()),
    }
}

fn read_profile(from: &mut RecordDecoder<'_>) -> Result<MemberProfile, FormatError> {
    let (instance_id, rack_id) = (from.nullable("instance id")?, from.nullable("rack")?);
    let (client_id, client_host) = (from.string("client id")?, from.string("client host")?);
    let names = read_names(from)?;
    let regex = from.nullable("regular expression")?.filter(|regex| !regex.is_empty());
    let (rebalance_timeout_ms, assignor) = (from.i32("rebalance timeout")?, from.nullable("assignor")?);
    let (mut classic, mut principal) = (None, None);
    from.tags(|tag, mut field| {
        match tag {
            0 => classic = read_classic(&mut field)?,
            PRINCIPAL_TAG => principal = Some(field.string("principal")?),
            _ => {}
        }
        Ok(())
    })?;
    let subscription =
        Rc::new(ConsumerSubscription { names, regex, principal: principal.filter(|_| classic.is_none()) });
    Ok(MemberProfile {
        instance_id,
        rack_id,
        client_id,
        client_host,
        subscription,
        rebalance_timeout_ms,
        assignor,
        classic,
    })
}

fn classic_field(classic: &ClassicProfile) -> Vec<u8> {
    // The first byte marks the structure as not null.
    let mut out = vec![1];
    out.put_i32(classic.session_timeout_ms);
    put_compact_list(&mut out, classic.protocols.iter(), |out, protocol| {
        put_compact_string(out, &protocol.name);
        put_uvarint(out, u32::try_from(protocol.metadata.len() + 1).expect("a request is below 2 GiB"));
        out.put_slice(&protocol.metadata);
        put_tags(out, None);
    });
    put_tags(&mut out, None);
    out
}

fn read_classic(from: &mut RecordDecoder<'_>) -> Result<Option<ClassicProfile>, FormatError> {
    if from.uvarint("classic member")? == 0 {
        return Ok(None);
    }
    let session_timeout_ms = from.i32("session timeout")?;
    let protocols = from.list("protocols", |from| {
        let protocol = JoinProtocol { name: from.string("protocol")?, metadata: from.bytes("metadata")? };
        from.skip_tags().map(|()| protocol)
    })?;
    Ok(Some(ClassicProfile { session_timeout_ms, protocols }))
}

pub(super) fn put_numbers(out: &mut Vec<u8>, numbers: impl ExactSizeIterator<Item = i32>) {
    put_compact_list(out, numbers, |out, number| out.put_i32(number));
}

fn put_target(out: &mut Vec<u8>, target: &PartitionSet) {
    put_compact_list(out, by_topic(target.iter().copied()).into_iter(), |out, (topic, partitions)| {
        out.put_slice(&topic.to_bytes());
        put_numbers(out, partitions.into_iter());
        put_tags(out, None);
    });
    put_tags(out, None);
}

fn put_held(out: &mut Vec<u8>, held: &PartitionEpochs) {
    let mut epochs = held.values().copied();
    put_compact_list(out, by_topic(held.keys().copied()).into_iter(), |out, (topic, partitions)| {
        let mut field = Vec::new();
        put_numbers(&mut field, epochs.by_ref().take(partitions.len()));
        out.put_slice(&topic.to_bytes());
        put_numbers(out, partitions.into_iter());
        put_tags(out, Some(&field));
    });
}

/// Reads partitions by topic. Partitions without an epoch of their own, as in records from before
/// KIP-1251, get `epoch`.
fn read_held(from: &mut RecordDecoder<'_>, epoch: i32) -> Result<PartitionEpochs, FormatError> {
    let mut held = PartitionEpochs::new();
    from.list("topics", |from| {
        let topic = from.topic_id()?;
        let partitions = from.list("partitions", |from| from.i32("partition"))?;
        let epochs = read_tag(from, |field| field.nullable_list("epochs", |field| field.i32("epoch")))?;
        let epochs = epochs.into_iter().flatten().chain(std::iter::repeat(epoch));
        let partition = |number| TopicIdPartition { topic, partition: PartitionId(number) };
        held.extend(partitions.into_iter().map(partition).zip(epochs));
        Ok(())
    })?;
    Ok(held)
}

fn put_current(out: &mut Vec<u8>, current: &CurrentAssignment) {
    out.put_i32(current.epoch);
    out.put_i32(current.previous_epoch);
    out.put_u8(current.progress as u8);
    put_held(out, &current.assigned);
    put_held(out, &current.revoking);
    put_tags(out, None);
}

fn read_current(from: &mut RecordDecoder<'_>) -> Result<CurrentAssignment, FormatError> {
    let epoch = from.i32("member epoch")?;
    Ok(CurrentAssignment {
        epoch,
        previous_epoch: from.i32("previous member epoch")?,
        // A state that this broker does not know makes the member reconcile again.
        progress: match from.array("member state")? {
            [0] => MemberState::Stable,
            [1] => MemberState::Revoking,
            [_] => MemberState::Waiting,
        },
        assigned: read_held(from, epoch.max(0))?,
        revoking: read_held(from, epoch.max(0))?,
    })
}

fn put_matches(out: &mut Vec<u8>, matches: &Matches) {
    put_names(out, &matches.topics);
    out.put_i64(matches.revision);
    out.put_i64(matches.timestamp);
    put_tags(out, None);
}

fn read_matches(from: &mut RecordDecoder<'_>) -> Result<Matches, FormatError> {
    Ok(Matches { topics: read_names(from)?, revision: from.i64("revision")?, timestamp: from.i64("timestamp")? })
}
