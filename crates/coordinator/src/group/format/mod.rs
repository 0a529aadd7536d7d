//! The records of `__consumer_offsets`, encoded exactly as by Apache Kafka, so that tools which
//! read the topic work.
//!
//! ```text
//! key     int16 version, then
//!           0, 1     group string, topic string, partition int32      a committed offset
//!           2        group string                                     a group
//! value   int16 version, then
//!           offset   0 to 4; written as 4, as 3 without a topic id, as 1 with its own expiry time
//!           group    0 to 4; written as 3
//! ```
//!
//! Version 4 of both values is flexible; `codec` describes the encodings. A record without a value
//! is a tombstone. [`consumer`] has the records of consumer groups, and [`streams`] those of
//! streams groups. Keys of unknown versions are skipped.
//!
//! Share groups have records in a format of their own; see [`share`]. [`json`] shows all records.
//!
//! Any client with write access to the topic can write such records. So records that this broker
//! could not store or write again are errors.

pub mod consumer;
pub mod json;
pub mod share;
pub mod streams;

use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_model::{Format, TopicId};
use bytes::{BufMut, Bytes};

pub use crate::codec::FormatError;
use crate::codec::{RecordDecoder, put_bytes, put_compact_string, put_nullable, put_string, put_tags};
use crate::group::format::consumer::ConsumerRecord;
use crate::group::format::share::ShareChange;
use crate::group::format::streams::StreamsRecord;

/// A committed offset.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommittedOffset {
    /// The next offset to consume.
    pub offset: i64,
    /// Leader epoch of the last consumed record, or -1 if unknown.
    pub leader_epoch: i32,
    /// Text that the client stored with the offset.
    pub metadata: String,
    /// Time of the commit, in milliseconds since 1970.
    pub commit_timestamp: i64,
    /// Time at which the offset expires, in milliseconds since 1970. Only for commits that
    /// requested their own retention time (OffsetCommit 2-4).
    pub expire_timestamp: Option<i64>,
    /// Id of the topic to which the offset belongs. [`TopicId::NONE`] if the record does not
    /// contain the id, as in versions 0 to 3.
    pub topic_id: TopicId,
}

/// The state of a group at the end of a rebalance.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GroupMetadata {
    /// The protocol type: `consumer`, `connect`, ... Empty if the group never had members.
    pub protocol_type: String,
    /// The group's generation.
    pub generation: i32,
    /// The chosen protocol. `None` without members.
    pub protocol: Option<String>,
    /// The leader's member id. `None` without members.
    pub leader: Option<String>,
    /// Time at which the group entered its current state, in milliseconds since 1970.
    pub current_state_timestamp: Option<i64>,
    /// The members. Without members, the group is Empty.
    pub members: Vec<MemberMetadata>,
}

/// A member of a stored group.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MemberMetadata {
    /// The member's id.
    pub member_id: String,
    /// The member's `group.instance.id`.
    pub instance_id: Option<String>,
    /// The member's client id.
    pub client_id: String,
    /// The address from which the member joined.
    pub client_host: String,
    /// Rebalance timeout in milliseconds.
    pub rebalance_timeout_ms: i32,
    /// Session timeout in milliseconds.
    pub session_timeout_ms: i32,
    /// The member's metadata for the chosen protocol.
    pub subscription: Bytes,
    /// The member's assignment.
    pub assignment: Bytes,
}

/// A record of `__consumer_offsets`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum GroupRecord {
    /// An offset was committed or removed.
    Offset {
        /// The group's id.
        group: String,
        /// The topic's name.
        topic: String,
        /// The partition's id.
        partition: i32,
        /// The offset. `None` for a tombstone.
        value: Option<CommittedOffset>,
    },
    /// A group reached a new generation or was removed.
    Group {
        /// The group's id.
        group: String,
        /// The state of the group. `None` for a tombstone.
        value: Option<GroupMetadata>,
    },
    /// A part of a consumer group changed or was removed.
    Consumer {
        /// The group's id.
        group: Rc<str>,
        /// The part.
        record: ConsumerRecord,
    },
    /// A part of a streams group changed or was removed.
    Streams {
        /// The group's id.
        group: Rc<str>,
        /// The part.
        record: StreamsRecord,
    },
    /// A share group has changed.
    Share {
        /// The group's id.
        group: String,
        /// The change.
        change: ShareChange,
    },
}

const OFFSET_KEY: i16 = 1;
const GROUP_KEY: i16 = 2;
/// Version of offset values without a topic id.
const OFFSET_VALUE: i16 = 3;
/// Version of offset values with their own expiry time. No other version has that field.
const OFFSET_VALUE_EXPIRING: i16 = 1;
const GROUP_VALUE: i16 = 3;
/// The first version of both values with compact strings and tagged fields. Also the highest
/// supported version.
const FLEXIBLE: i16 = 4;
const _: () = assert!(Format::GroupRecord.only_version() == FLEXIBLE as u32);
/// Tag of the topic id in an offset value.
const TOPIC_ID_TAG: u32 = 0;

impl GroupRecord {
    /// Returns the id of the group to which the record belongs.
    pub fn group(&self) -> &str {
        match self {
            GroupRecord::Offset { group, .. } | GroupRecord::Group { group, .. } => group,
            GroupRecord::Consumer { group, .. } | GroupRecord::Streams { group, .. } => group,
            GroupRecord::Share { group, .. } => group,
        }
    }

    /// Encodes the record as key and value. A tombstone has no value.
    pub fn encode(&self) -> (Bytes, Option<Bytes>) {
        match self {
            GroupRecord::Offset { group, topic, partition, value } => {
                (offset_key(group, topic, *partition), value.as_ref().map(offset_value))
            }
            GroupRecord::Group { group, value } => (group_key(group), value.as_ref().map(group_value)),
            GroupRecord::Consumer { group, record } => record.encode(group),
            GroupRecord::Streams { group, record } => record.encode(group),
            GroupRecord::Share { group, change } => change.encode(group),
        }
    }

    /// Decodes the key and value of a record. Returns `Ok(None)` if the key belongs to another kind
    /// of coordinator.
    pub fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<GroupRecord>, FormatError> {
        let mut key = RecordDecoder::new(key);
        match key.i16("key version")? {
            0 | 1 => {
                let group = key.string("group")?;
                let topic = key.string("topic")?;
                let partition = key.i32("partition")?;
                let value = value.map(read_offset).transpose()?;
                Ok(Some(GroupRecord::Offset { group, topic, partition, value }))
            }
            GROUP_KEY => {
                let group = key.string("group")?;
                Ok(Some(GroupRecord::Group { group, value: value.map(read_group).transpose()? }))
            }
            version if ConsumerRecord::has_key(version) => {
                let group = Rc::from(key.string("group")?);
                Ok(Some(GroupRecord::Consumer { group, record: ConsumerRecord::decode(version, &mut key, value)? }))
            }
            version if StreamsRecord::has_key(version) => {
                let group = Rc::from(key.string("group")?);
                Ok(Some(GroupRecord::Streams { group, record: StreamsRecord::decode(version, &mut key, value)? }))
            }
            other => Ok(ShareChange::decode(other, &mut key, value)?
                .map(|(group, change)| GroupRecord::Share { group, change })),
        }
    }
}

fn offset_key(group: &str, topic: &str, partition: i32) -> Bytes {
    let mut out = Vec::with_capacity(10 + group.len() + topic.len());
    out.put_i16(OFFSET_KEY);
    put_string(&mut out, group);
    put_string(&mut out, topic);
    out.put_i32(partition);
    out.into()
}

fn group_key(group: &str) -> Bytes {
    let mut out = Vec::with_capacity(4 + group.len());
    out.put_i16(GROUP_KEY);
    put_string(&mut out, group);
    out.into()
}

fn offset_value(value: &CommittedOffset) -> Bytes {
    let mut out = Vec::with_capacity(48 + value.metadata.len());
    // Version 1 has no field for the leader epoch or the topic id. Kafka loses them as well when a
    // commit has its own retention time.
    let version = match value.expire_timestamp {
        Some(_) => OFFSET_VALUE_EXPIRING,
        None if value.topic_id == TopicId::NONE => OFFSET_VALUE,
        None => FLEXIBLE,
    };
    out.put_i16(version);
    out.put_i64(value.offset);
    if version != OFFSET_VALUE_EXPIRING {
        out.put_i32(value.leader_epoch);
    }
    match version {
        FLEXIBLE => put_compact_string(&mut out, &value.metadata),
        _ => put_string(&mut out, &value.metadata),
    }
    out.put_i64(value.commit_timestamp);
    if let Some(expire) = value.expire_timestamp {
        out.put_i64(expire);
    }
    if version == FLEXIBLE {
        put_tags(&mut out, Some(&value.topic_id.to_bytes()));
    }
    out.into()
}

fn group_value(value: &GroupMetadata) -> Bytes {
    let mut out = Vec::with_capacity(64);
    out.put_i16(GROUP_VALUE);
    put_string(&mut out, &value.protocol_type);
    out.put_i32(value.generation);
    put_nullable(&mut out, value.protocol.as_deref());
    put_nullable(&mut out, value.leader.as_deref());
    out.put_i64(value.current_state_timestamp.unwrap_or(-1));
    out.put_i32(i32::try_from(value.members.len()).expect("a group has at most i32::MAX members"));
    for member in &value.members {
        put_string(&mut out, &member.member_id);
        put_nullable(&mut out, member.instance_id.as_deref());
        put_string(&mut out, &member.client_id);
        put_string(&mut out, &member.client_host);
        out.put_i32(member.rebalance_timeout_ms);
        out.put_i32(member.session_timeout_ms);
        put_bytes(&mut out, &member.subscription);
        put_bytes(&mut out, &member.assignment);
    }
    out.into()
}

fn read_offset(bytes: &[u8]) -> Result<CommittedOffset, FormatError> {
    let mut reader = RecordDecoder::new(bytes);
    let version = reader.version("offset value", FLEXIBLE, FLEXIBLE)?;
    let offset = reader.i64("offset")?;
    let leader_epoch = if version >= 3 { reader.i32("leader epoch")? } else { -1 };
    let metadata = reader.string("metadata")?;
    let commit_timestamp = reader.i64("commit timestamp")?;
    let expire = if version == 1 { reader.i64("expire timestamp")? } else { -1 };
    let expire_timestamp = (expire != -1).then_some(expire);
    let mut topic_id = TopicId::NONE;
    reader.tags(|tag, mut field| {
        if tag == TOPIC_ID_TAG {
            topic_id = field.topic_id()?;
        }
        Ok(())
    })?;
    Ok(CommittedOffset { offset, leader_epoch, metadata, commit_timestamp, expire_timestamp, topic_id })
}

fn read_group(bytes: &[u8]) -> Result<GroupMetadata, FormatError> {
    let mut reader = RecordDecoder::new(bytes);
    let version = reader.version("group value", FLEXIBLE, FLEXIBLE)?;
    let protocol_type = reader.string("protocol type")?;
    let generation = reader.i32("generation")?;
    let protocol = reader.nullable("protocol")?;
    let leader = reader.nullable("leader")?;
    let since = if version >= 2 { reader.i64("state timestamp")? } else { -1 };
    let members = reader.list("members", |reader| read_member(reader, version))?;
    check_distinct("member id", members.iter().map(|member| member.member_id.as_str()))?;
    check_distinct("instance id", members.iter().filter_map(|member| member.instance_id.as_deref()))?;
    Ok(GroupMetadata {
        protocol_type,
        generation,
        protocol,
        leader,
        current_state_timestamp: (since != -1).then_some(since),
        members,
    })
}

fn read_member(reader: &mut RecordDecoder<'_>, version: i16) -> Result<MemberMetadata, FormatError> {
    let member_id = reader.string("member id")?;
    let instance_id = if version >= 3 { reader.nullable("instance id")? } else { None };
    let client_id = reader.string("client id")?;
    let client_host = reader.string("client host")?;
    let rebalance = if version >= 1 { Some(reader.i32("rebalance timeout")?) } else { None };
    let session_timeout_ms = reader.i32("session timeout")?;
    let member = MemberMetadata {
        member_id,
        instance_id,
        client_id,
        client_host,
        // Version 0 is older than KIP-62. The session timeout was used for both then.
        rebalance_timeout_ms: rebalance.unwrap_or(session_timeout_ms),
        session_timeout_ms,
        subscription: reader.bytes("subscription")?,
        assignment: reader.bytes("assignment")?,
    };
    reader.skip_tags()?;
    Ok(member)
}

fn check_distinct<'a>(field: &'static str, ids: impl Iterator<Item = &'a str>) -> Result<(), FormatError> {
    let mut seen = BTreeSet::new();
    for id in ids {
        if !seen.insert(id) {
            return Err(FormatError::Twice { field, id: id.to_owned() });
        }
    }
    Ok(())
}
