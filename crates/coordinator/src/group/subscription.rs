//! The subscriptions and assignments that classic consumers exchange through the broker.
//!
//! The broker reads the subscribed topics of any classic group of consumers. It reads the rest, and
//! writes assignments, only for the classic members of a consumer group. Versions after 3 are
//! supported, because they only append fields.

use std::collections::BTreeSet;

use bytes::{BufMut, Bytes};

use crate::codec::{FormatError, RecordDecoder, put_string};

/// The protocol type whose metadata follows Kafka's ConsumerProtocolSubscription.
pub(crate) const CONSUMER: &str = "consumer";

/// The highest known version of subscriptions and assignments.
const VERSION_MAX: i16 = 3;

/// Partitions by the name of their topic.
pub(crate) type ByTopic = Vec<(String, Vec<i32>)>;

/// Kafka's ConsumerProtocolSubscription.
pub(crate) struct ClassicSubscription {
    pub(crate) topics: BTreeSet<String>,
    /// The partitions that the member still consumes (v1+). With eager assignors there are none.
    pub(crate) owned: ByTopic,
    /// The member's rack (v3+).
    pub(crate) rack: Option<String>,
}

impl ClassicSubscription {
    /// Returns `None` if the bytes are malformed.
    pub(crate) fn parse(metadata: &[u8]) -> Option<Self> {
        let mut from = RecordDecoder::new(metadata);
        let (version, topics) = read_topics(&mut from).ok()?;
        read_user_data(&mut from).ok()?;
        let owned = if version >= 1 { read_partitions(&mut from).ok()? } else { ByTopic::new() };
        let rack = match version {
            3.. => from.i32("generation").and_then(|_| from.nullable("rack")).ok()?,
            _ => None,
        };
        Some(ClassicSubscription { topics, owned, rack: rack.filter(|rack| !rack.is_empty()) })
    }
}

/// Returns the topics in a ConsumerProtocolSubscription, or `None` if they are malformed.
pub(crate) fn topics(metadata: &[u8]) -> Option<BTreeSet<String>> {
    read_topics(&mut RecordDecoder::new(metadata)).ok().map(|(_, topics)| topics)
}

/// Returns the partitions in a ConsumerProtocolAssignment. Returns `None` if it is malformed or has
/// user data, which only the assignor of the members could maintain.
pub(crate) fn assignment(bytes: &[u8]) -> Option<ByTopic> {
    if bytes.is_empty() {
        return Some(ByTopic::new());
    }
    let mut from = RecordDecoder::new(bytes);
    let partitions = read_version(&mut from).and_then(|_| read_partitions(&mut from)).ok()?;
    read_user_data(&mut from).ok()?.is_empty().then_some(partitions)
}

/// Returns the topics that a member's subscription and assignment name, as far as they can be read.
pub(crate) fn named_topics(metadata: &[u8], assignment: &[u8]) -> impl Iterator<Item = String> + use<> {
    let owned = ClassicSubscription::parse(metadata).map(|subscription| subscription.owned).unwrap_or_default();
    let mut from = RecordDecoder::new(assignment);
    let assigned = read_version(&mut from).and_then(|_| read_partitions(&mut from)).unwrap_or_default();
    topics(metadata).into_iter().flatten().chain(owned.into_iter().chain(assigned).map(|(name, _)| name))
}

/// Encodes a ConsumerProtocolAssignment in the version with which `metadata` begins.
pub(crate) fn encode_assignment(metadata: &[u8], topics: &ByTopic) -> Bytes {
    let mut out = Vec::new();
    out.put_i16(read_version(&mut RecordDecoder::new(metadata)).unwrap_or(0).min(VERSION_MAX));
    out.put_i32(topics.len() as i32);
    for (name, partitions) in topics {
        put_string(&mut out, name);
        out.put_i32(partitions.len() as i32);
        partitions.iter().for_each(|partition| out.put_i32(*partition));
    }
    // No user data.
    out.put_i32(-1);
    out.into()
}

fn read_version(from: &mut RecordDecoder<'_>) -> Result<i16, FormatError> {
    match from.i16("version")? {
        version @ ..0 => Err(FormatError::Version { what: "member metadata", version, max: VERSION_MAX }),
        version => Ok(version),
    }
}

fn read_topics(from: &mut RecordDecoder<'_>) -> Result<(i16, BTreeSet<String>), FormatError> {
    Ok((read_version(from)?, from.list("topics", |from| from.string("topic"))?.into_iter().collect()))
}

fn read_user_data<'a>(from: &mut RecordDecoder<'a>) -> Result<&'a [u8], FormatError> {
    let length = from.length("user data")?.unwrap_or(0);
    from.take("user data", length)
}

fn read_partitions(from: &mut RecordDecoder<'_>) -> Result<ByTopic, FormatError> {
    from.list("topics", |from| Ok((from.string("topic")?, from.list("partitions", |from| from.i32("partition"))?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_are_read_from_a_subscription() {
        // Version 1 as written by the Java client: two topics, no user data, one owned partition.
        let metadata = b"\0\x01\0\0\0\x02\0\x01b\0\x02aa\xff\xff\xff\xff\0\0\0\x01\0\x01b\0\0\0\x01\0\0\0\0";
        assert_eq!(topics(metadata), Some(BTreeSet::from(["aa".to_owned(), "b".to_owned()])));
        assert_eq!(topics(b"\0\0\0\0\0\0\0\0\0\0"), Some(BTreeSet::new()));
    }

    #[test]
    fn invalid_subscriptions_have_no_topics() {
        assert_eq!(topics(b""), None);
        assert_eq!(topics(b"range"), None);
        assert_eq!(topics(b"\xff\xff\0\0\0\0"), None, "a negative version");
        assert_eq!(topics(b"\0\0\xff\xff\xff\xff"), None, "null topics");
        assert_eq!(topics(b"\0\0\x7f\xff\xff\xff\0\x01a"), None, "more topics than bytes");
        assert_eq!(topics(b"\0\0\0\0\0\x01\xff\xff"), None, "a null topic");
        assert_eq!(topics(b"\0\0\0\0\0\x01\0\x01\xff"), None, "not UTF-8");
    }
}
