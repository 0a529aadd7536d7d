//! The records of share groups in `__consumer_offsets`. Their format is this broker's own. The key
//! types are far from Kafka's, so tools that read the topic skip them.
//!
//! ```text
//! key     int16 type, group string, then
//!           16384    nothing                                the group
//!           16385    member id string                       a member
//!           16386    topic id 16 bytes, partition int32     a share-partition
//! value   int16 version, then the fields of the struct in postcard's encoding
//! ```

use ailurus_model::{Format, FormatLevel, PartitionId, Term, TopicIdPartition};
use bytes::{BufMut, Bytes};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::codec::{FormatError, RecordDecoder, put_string};
use crate::share::progress::ShareProgress;

const GROUP_KEY: i16 = 0x4000;
const MEMBER_KEY: i16 = 0x4001;
const PARTITION_KEY: i16 = 0x4002;
const VALUE_VERSION: i16 = Format::ShareGroupRecord.version_at(FormatLevel::FIRST) as i16;
/// The version of a share-partition with held records. Only its marks differ.
const HOLDING_VERSION: i16 = Format::ShareGroupRecord.version_at(FormatLevel::THIRD) as i16;

/// A member of a share group.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ShareMember {
    /// The member's client id.
    pub client_id: String,
    /// The address from which the member sends its heartbeats.
    pub client_host: String,
    /// The member's rack.
    pub rack: Option<String>,
    /// Time without a heartbeat after which the member is removed, in milliseconds.
    pub session_timeout_ms: u32,
    /// The names of the subscribed topics, in ascending order.
    pub topics: Vec<String>,
}

/// The right to store the progress of a share-partition. A leader draws the number at random each
/// time that it loads the share-partition. Unlike a counter, it does not repeat when a group is
/// deleted and created again.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Claim(pub u64);

/// A share-partition, as its coordinator stores it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SharePartitionState {
    /// The name of the topic.
    pub topic: String,
    /// The greatest leader epoch in which the share-partition was claimed.
    pub leader_epoch: Term,
    /// The only claim whose writes are accepted. `None` after an operator has set the start offset.
    pub claim: Option<Claim>,
    /// Number of claims that were accepted. A claim that arrives a second time after another one
    /// gets a new state epoch, so the earlier writes of its sender stay fenced.
    pub state_epoch: u32,
    /// The number of the claim's latest write.
    pub sequence: u64,
    /// The progress. `None` until the first leader has chosen a start offset.
    pub progress: Option<ShareProgress>,
}

impl SharePartitionState {
    /// Returns the number of records that wait for their dead letters.
    pub(crate) fn held_count(&self) -> u64 {
        self.progress.as_ref().map_or(0, ShareProgress::held_count)
    }

    fn encode(&self) -> Bytes {
        encode_as(if self.held_count() > 0 { HOLDING_VERSION } else { VALUE_VERSION }, self)
    }
}

/// The content of a record about a share group. A value of `None` is a tombstone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ShareChange {
    /// The group has reached an epoch.
    Epoch(Option<i32>),
    /// The member with this id has joined or changed.
    Member(String, Option<ShareMember>),
    /// A share-partition was claimed or has progressed.
    Partition(TopicIdPartition, Option<SharePartitionState>),
}

impl ShareChange {
    pub(super) fn encode(&self, group: &str) -> (Bytes, Option<Bytes>) {
        let begin = |key_type: i16| {
            let mut key = key_type.to_be_bytes().to_vec();
            put_string(&mut key, group);
            key
        };
        match self {
            ShareChange::Epoch(value) => (begin(GROUP_KEY).into(), value.as_ref().map(encode_value)),
            ShareChange::Member(member_id, value) => {
                let mut key = begin(MEMBER_KEY);
                put_string(&mut key, member_id);
                (key.into(), value.as_ref().map(encode_value))
            }
            ShareChange::Partition(partition, value) => {
                let mut key = begin(PARTITION_KEY);
                key.put_slice(&partition.topic.to_bytes());
                key.put_i32(partition.partition.0);
                (key.into(), value.as_ref().map(SharePartitionState::encode))
            }
        }
    }

    /// Decodes the remainder of a key and its value. Returns the group's id with the change, or
    /// `None` if the key type belongs to no share group.
    pub(super) fn decode(
        key_type: i16,
        key: &mut RecordDecoder<'_>,
        value: Option<&[u8]>,
    ) -> Result<Option<(String, ShareChange)>, FormatError> {
        if !(GROUP_KEY..=PARTITION_KEY).contains(&key_type) {
            return Ok(None);
        }
        let group = key.string("group")?;
        let change = match key_type {
            GROUP_KEY => ShareChange::Epoch(decode_value(value, |epoch| *epoch >= 0)?),
            MEMBER_KEY => {
                let is_valid = |member: &ShareMember| member.topics.is_sorted_by(|one, next| one < next);
                ShareChange::Member(key.string("member id")?, decode_value(value, is_valid)?)
            }
            _ => {
                let partition =
                    TopicIdPartition { topic: key.topic_id()?, partition: PartitionId(key.i32("partition")?) };
                let is_valid =
                    |state: &SharePartitionState| state.progress.as_ref().is_none_or(ShareProgress::is_valid);
                ShareChange::Partition(partition, decode_value(value, is_valid)?)
            }
        };
        Ok(Some((group, change)))
    }
}

fn encode_value(value: &impl Serialize) -> Bytes {
    encode_as(VALUE_VERSION, value)
}

fn encode_as(version: i16, value: &impl Serialize) -> Bytes {
    let mut bytes = version.to_be_bytes().to_vec();
    postcard::to_extend(value, &mut bytes).expect("values are plain data");
    bytes.into()
}

fn decode_value<T: DeserializeOwned>(
    value: Option<&[u8]>,
    is_valid: impl Fn(&T) -> bool,
) -> Result<Option<T>, FormatError> {
    const WHAT: &str = "value of a share group";
    let Some(value) = value else { return Ok(None) };
    let version = RecordDecoder::new(value).i16(WHAT)?;
    if !(VALUE_VERSION..=HOLDING_VERSION).contains(&version) {
        return Err(FormatError::Version { what: WHAT, version, max: HOLDING_VERSION });
    }
    let decoded = postcard::from_bytes(&value[size_of::<i16>()..]).ok().filter(is_valid);
    decoded.map(Some).ok_or(FormatError::Malformed(WHAT))
}
