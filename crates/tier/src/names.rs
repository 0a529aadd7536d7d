//! The names of objects.

use std::fmt;
use std::ops::RangeInclusive;

use ailurus_model::{Offset, PartitionId, TopicId, TopicIdPartition};

/// The folder of the objects that belong to one partition each.
pub const TOPICS_FOLDER: &str = "topics";
/// The folder of the objects that slow partitions share.
pub const SHARED_FOLDER: &str = "shared";
/// The folder of the object that names the cluster that owns the place.
pub const OWNER_FOLDER: &str = "owner";

/// The random bits in the id of a partition's own object.
const RANDOM_BITS: u32 = 112;

/// The name of an object with records. The ids are random.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ObjectName {
    /// An object with one segment of one partition.
    Own {
        /// The partition.
        partition: TopicIdPartition,
        /// The first offset of the segment.
        base: Offset,
        /// Tells apart the attempts to upload from the same offset. See [`ObjectName::own_id`].
        id: u128,
    },
    /// An object with one block of each of several partitions.
    Shared(u128),
}

impl ObjectName {
    /// Returns the name that is shown as exactly this text, if there is one.
    pub fn parse(text: &str) -> Option<ObjectName> {
        let hex = |text| u128::from_str_radix(text, 16).ok();
        let name = match text.split('/').collect::<Vec<_>>()[..] {
            [SHARED_FOLDER, id] => ObjectName::Shared(hex(id)?),
            [TOPICS_FOLDER, topic, partition, file] => {
                let (topic, partition) = (TopicId(hex(topic)?), PartitionId(partition.parse().ok()?));
                let (base, id) = file.split_once('-')?;
                let partition = TopicIdPartition { topic, partition };
                ObjectName::Own { partition, base: Offset(base.parse().ok()?), id: hex(id)? }
            }
            _ => return None,
        };
        (name.to_string() == text).then_some(name)
    }

    /// Returns the id, which no other object has.
    pub fn id(self) -> u128 {
        let (ObjectName::Own { id, .. } | ObjectName::Shared(id)) = self;
        id
    }

    /// Returns the range of all names that belong to `partition` alone.
    pub fn all_of(partition: TopicIdPartition) -> RangeInclusive<ObjectName> {
        let name = |base, id| ObjectName::Own { partition, base: Offset(base), id };
        name(i64::MIN, 0)..=name(i64::MAX, u128::MAX)
    }

    /// Returns an id for an object of a partition that was refounded so many times.
    pub fn own_id(refoundings: u16, random: u128) -> u128 {
        u128::from(refoundings) << RANDOM_BITS | random >> (128 - RANDOM_BITS)
    }

    /// Returns the number from [`ObjectName::own_id`], or 0 for a shared object.
    pub fn refoundings(self) -> u16 {
        if let ObjectName::Own { id, .. } = self { (id >> RANDOM_BITS) as u16 } else { 0 }
    }

    /// Returns whether the object begins at or after `start`, and was written before the latest of
    /// `refoundings`. It may then be the last copy of records that a lost replica had listed.
    pub fn may_have_lost_records(self, refoundings: u16, start: Offset) -> bool {
        matches!(self, ObjectName::Own { base, id, .. } if base >= start && id >> RANDOM_BITS < refoundings.into())
    }

    /// Returns how often the partition was refounded before it wrote the object, unless the object
    /// is shared.
    pub fn own_refoundings(self) -> Option<u16> {
        match self {
            ObjectName::Own { id, .. } => Some((id >> RANDOM_BITS) as u16),
            ObjectName::Shared(_) => None,
        }
    }

    /// Returns whether several partitions may have records in the object.
    pub fn is_shared(self) -> bool {
        matches!(self, ObjectName::Shared(_))
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ObjectName::Own { partition: TopicIdPartition { topic, partition }, base, id } => {
                write!(f, "{TOPICS_FOLDER}/{:032x}/{partition}/{:020}-{id:032x}", topic.0, base.0)
            }
            ObjectName::Shared(id) => write!(f, "{SHARED_FOLDER}/{id:032x}"),
        }
    }
}
