//! Builds Fetch requests.

use std::ops::RangeInclusive;
use std::time::Duration;

use ailurus_model::TopicId;
use ailurus_wire::fetch::{FetchPartition, FetchRequest, FetchTopic, ForgottenTopic};

use crate::consumer::offsets::Isolation;

/// The place in a partition at which a fetch begins.
#[derive(Clone, Copy, Debug)]
pub struct FetchPosition<'a> {
    /// The name of the topic.
    pub topic: &'a str,
    /// The id of the topic, which replaces its name from version 13 on.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: i32,
    /// The first offset that is wanted. Its batch may begin earlier.
    pub offset: i64,
    /// The epoch that the leader must have, or -1 for any.
    pub leader_epoch: i32,
}

impl<'a> FetchPosition<'a> {
    /// Creates a position without a topic id, for a leader of any epoch.
    pub fn new(topic: &'a str, partition: i32, offset: i64) -> Self {
        FetchPosition { topic, topic_id: TopicId::NONE, partition, offset, leader_epoch: -1 }
    }
}

/// A Fetch request under construction. By default it has no session, and waits for one byte.
#[must_use]
pub struct FetchBuilder(FetchRequest);

impl FetchBuilder {
    /// The versions of Fetch that have isolation levels, and identify topics by name.
    pub const VERSIONS_BY_NAME: RangeInclusive<i16> = 4..=12;

    /// Begins a request for up to `partition_max_bytes` from each position. The positions keep
    /// their order, in which the broker fills its response.
    pub fn new<'a>(positions: impl IntoIterator<Item = FetchPosition<'a>>, partition_max_bytes: i32) -> Self {
        let mut topics = Vec::<FetchTopic>::new();
        for FetchPosition { topic, topic_id, partition, offset, leader_epoch } in positions {
            let wanted = FetchPartition {
                partition,
                current_leader_epoch: leader_epoch,
                fetch_offset: offset,
                partition_max_bytes,
                ..Default::default()
            };
            match topics.last_mut().filter(|last| *last.topic == *topic) {
                Some(last) => last.partitions.push(wanted),
                None => topics.push(FetchTopic { topic: topic.into(), topic_id, partitions: vec![wanted] }),
            }
        }
        FetchBuilder(FetchRequest { min_bytes: 1, topics, ..Default::default() })
    }

    /// Sets the isolation level.
    pub fn isolation(self, isolation: Isolation) -> Self {
        FetchBuilder(FetchRequest { isolation_level: isolation.level(), ..self.0 })
    }

    /// Sets the number of bytes for which the broker waits.
    pub fn min_bytes(self, min_bytes: i32) -> Self {
        FetchBuilder(FetchRequest { min_bytes, ..self.0 })
    }

    /// Makes the request a part of a session (KIP-227), which drops the `forgotten` partitions.
    pub fn session(self, id: i32, epoch: i32, forgotten: Vec<ForgottenTopic>) -> Self {
        FetchBuilder(FetchRequest { session_id: id, session_epoch: epoch, forgotten_topics_data: forgotten, ..self.0 })
    }

    /// Returns the request. The broker answers within `max_wait`, and with up to `max_bytes`. The
    /// first batch of a response may exceed both limits in bytes (KIP-74).
    pub fn build(self, max_wait: Duration, max_bytes: i32) -> FetchRequest {
        FetchRequest { max_wait_ms: max_wait.as_millis() as i32, max_bytes, ..self.0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_share_a_topic_and_the_order_is_kept() {
        let positions = [("b", 1), ("b", 0), ("a", 0), ("b", 2)].map(|(topic, it)| FetchPosition::new(topic, it, 5));
        let builder = FetchBuilder::new(positions, 10).isolation(Isolation::ReadCommitted);
        let request = builder.build(Duration::from_secs(1), 30);
        let numbers = |topic: &FetchTopic| Vec::from_iter(topic.partitions.iter().map(|it| it.partition));
        let topics = Vec::from_iter(request.topics.iter().map(|it| (&*it.topic, numbers(it))));
        assert_eq!(topics, [("b", vec![1, 0]), ("a", vec![0]), ("b", vec![2])]);
        let first = &request.topics[0].partitions[0];
        assert_eq!((first.fetch_offset, first.partition_max_bytes, first.current_leader_epoch), (5, 10, -1));
        assert_eq!((request.max_wait_ms, request.min_bytes, request.max_bytes), (1000, 1, 30));
        assert_eq!((request.isolation_level, request.session_epoch), (1, -1));
    }
}
