//! The value types that all layers share. Each kind of number has its own type, so that, for
//! example, a shard cannot be confused with a partition, or an index with an offset.
//!
//! Invariants: each type is as small as the number it contains and has the same order. The types
//! have no behaviour beyond arithmetic, conversion and display.
//!
//! [`Format`] declares the version of each format at each [`FormatLevel`].

mod formats;

use std::fmt;

pub use formats::{Format, FormatLevel};

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
        #[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({})", stringify!($name), self.0)
            }
        }
    };
}

number!(
    /// The id of a broker, as clients see it. Kafka's `node.id`, 0 or above.
    NodeId(i32)
);
number!(
    /// The number of a shard (core) of this process, starting at 0.
    ShardId(u16)
);
number!(
    /// The number of a partition in its topic, starting at 0. Kafka's partition index.
    PartitionId(i32)
);
number!(
    /// A Kafka offset: the position of a record in its partition, as clients see it.
    Offset(i64)
);
number!(
    /// A log index: the Kafka offset plus the number of control entries before it. Consensus and
    /// storage use these positions.
    Index(i64)
);
number!(
    /// A Raft term, which is also the Kafka leader epoch. 0 before the first election. Never
    /// decreases.
    Term(i32)
);
number!(
    /// The id of one incarnation of a replica. Never reused. Identifies the replica's directory and
    /// journal entries.
    ReplicaId(u64)
);
number!(
    /// A position in the controller's log. The revision of a part of the cluster state is the
    /// position of the command that produced it.
    Revision(u64)
);
number!(
    /// The number of times that a shard of this broker has taken over a partition. If a crash
    /// leaves a log in two journals, recovery uses the one with the higher number.
    OwnerEpoch(u32)
);

macro_rules! position {
    ($name:ident) => {
        impl $name {
            /// The first position of an empty log.
            pub const ZERO: $name = $name(0);

            /// Returns the next position.
            pub fn next(self) -> Self {
                self.plus(1)
            }

            /// Returns the position `count` after this one.
            pub fn plus(self, count: i64) -> Self {
                $name(self.0.checked_add(count).expect("positions stay below 2^63"))
            }

            /// Returns the distance from `earlier` to this position. The distance is negative if
            /// this position comes first.
            pub fn since(self, earlier: Self) -> i64 {
                self.0 - earlier.0
            }
        }
    };
}
position!(Offset);
position!(Index);

/// The id of one incarnation of a topic (KIP-516). Never zero for an existing topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct TopicId(pub u128);

impl TopicId {
    /// The absence of an id. Clients send this value when they identify the topic by its name.
    pub const NONE: TopicId = TopicId(0);

    /// Returns the 16 bytes of the id in Kafka's protocol (big endian).
    pub fn to_bytes(self) -> [u8; 16] {
        self.0.to_be_bytes()
    }

    /// Creates an id from its 16 bytes in Kafka's protocol.
    pub fn from_bytes(bytes: [u8; 16]) -> Self {
        TopicId(u128::from_be_bytes(bytes))
    }
}

/// Writes the id as Kafka does: URL-safe base64 without padding, 22 characters.
impl fmt::Display for TopicId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_uuid(self.0, f)
    }
}

impl fmt::Debug for TopicId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TopicId({self})")
    }
}

/// The id of one data directory, made when the directory is first used. Kafka's `directory.id`. It
/// names one incarnation of a broker: a broker that returns with an empty directory has another id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct DirectoryId(pub u128);

/// Writes the id as Kafka does: URL-safe base64 without padding, 22 characters.
impl fmt::Display for DirectoryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_uuid(self.0, f)
    }
}

impl fmt::Debug for DirectoryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DirectoryId({self})")
    }
}

impl DirectoryId {
    /// Parses what `Display` writes. Returns `None` for any other text.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.bytes().map(|byte| UUID_DIGITS.iter().position(|digit| *digit == byte));
        let digits: Vec<u128> = digits.map(|digit| digit.map(|digit| digit as u128)).collect::<Option<_>>()?;
        let (last, first) = digits.split_last().filter(|(last, first)| first.len() == 21 && **last & 0xf == 0)?;
        Some(DirectoryId(first.iter().fold(0, |id, digit| id << 6 | digit) << 2 | last >> 4))
    }
}

const UUID_DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

fn write_uuid(id: u128, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    // 128 bits result in 21 digits of six bits, and one digit of two bits that base64 pads with
    // zeros on the right.
    for place in 0..21 {
        let digit = (id >> (122 - 6 * place)) & 63;
        write!(f, "{}", UUID_DIGITS[digit as usize] as char)?;
    }
    write!(f, "{}", UUID_DIGITS[((id & 3) << 4) as usize] as char)
}

/// A partition, identified by its topic's id. The broker uses this type internally.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct TopicIdPartition {
    /// The id of the topic.
    pub topic: TopicId,
    /// The number of the partition in the topic.
    pub partition: PartitionId,
}

impl fmt::Display for TopicIdPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// A replica as a voter of its Raft group. A replica that was removed from a broker and placed
/// there again is another voter, which has not voted yet.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Voter {
    /// The broker that holds the replica.
    pub node: NodeId,
    /// The replica. Its id is never reused.
    pub replica: ReplicaId,
}

/// The condition under which a produce request is answered. Kafka's `acks`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acks {
    /// 0: the request is not answered.
    None,
    /// 1: the leader has written the records to its journal.
    Leader,
    /// -1 ("all"): a majority of the replicas has flushed the records (or has them in memory, for a
    /// topic with `write.caching`).
    All,
}

impl Acks {
    /// Converts the number in Kafka's protocol. Returns `None` for an invalid number, which Kafka
    /// answers with INVALID_REQUIRED_ACKS.
    pub fn from_wire(acks: i16) -> Option<Self> {
        match acks {
            0 => Some(Acks::None),
            1 => Some(Acks::Leader),
            -1 => Some(Acks::All),
            _ => None,
        }
    }
}

/// The source of a topic's record timestamps. Kafka's `message.timestamp.type`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum TimestampType {
    /// The producer sets the timestamp.
    #[default]
    CreateTime,
    /// The broker sets the timestamp when it appends the record.
    LogAppendTime,
}

/// Returns whether `text` has the form of a cluster id: 22 characters of URL-safe base64.
pub fn is_cluster_id(text: &str) -> bool {
    text.len() == 22 && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_id_prints_as_kafka_prints_it() {
        assert_eq!(TopicId(0).to_string(), "AAAAAAAAAAAAAAAAAAAAAA");
        assert_eq!(TopicId(1).to_string(), "AAAAAAAAAAAAAAAAAAAAAQ");
        assert_eq!(TopicId(u128::MAX).to_string(), "_____________________w");
    }

    #[test]
    fn a_directory_id_is_parsed_from_its_text() {
        for id in [0, 1, 2, 3, 1 << 100, u128::MAX] {
            let id = DirectoryId(id);
            assert_eq!(DirectoryId::parse(&id.to_string()), Some(id));
        }
        // The last text has bits that no id has.
        for text in
            ["", "AAAAAAAAAAAAAAAAAAAAA", "AAAAAAAAAAAAAAAAAAAAAAA", "AAAAAAAAAAAAAAAAAAAA.A", "AAAAAAAAAAAAAAAAAAAAAB"]
        {
            assert_eq!(DirectoryId::parse(text), None, "{text}");
        }
    }
}
