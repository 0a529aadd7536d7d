//! The ListOffsets API: the first and the last offset of a partition, and the offset at a
//! timestamp.

use std::collections::BTreeMap;

use ailurus_wire::ApiKey;
use ailurus_wire::fetch::PartitionData;
use ailurus_wire::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic};

use crate::client::incomplete;
use crate::error::check;
use crate::{Client, ClientError, Target};

/// The isolation level of reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Isolation {
    /// All records up to the high watermark, including those of open and aborted transactions.
    #[default]
    ReadUncommitted,
    /// Only records before the first open transaction, without the records of aborted transactions.
    ReadCommitted,
}

impl Isolation {
    /// Returns the number of the level in requests.
    pub fn level(self) -> i8 {
        match self {
            Isolation::ReadUncommitted => 0,
            Isolation::ReadCommitted => 1,
        }
    }

    /// Returns the offset after the last record of a fetched partition that is readable.
    pub fn end_of(self, data: &PartitionData) -> i64 {
        match self {
            Isolation::ReadUncommitted => data.high_watermark,
            Isolation::ReadCommitted => data.last_stable_offset,
        }
    }
}

/// The position to look up in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum When {
    /// The log start offset.
    Earliest,
    /// The offset after the last record that is readable at the given isolation level.
    Latest,
    /// The first record with this timestamp (milliseconds since 1970) or a later one.
    Time(i64),
    /// The record with the largest timestamp (KIP-734).
    MaxTimestamp,
}

impl When {
    fn timestamp(self) -> i64 {
        match self {
            When::Latest => -1,
            When::Earliest => -2,
            When::MaxTimestamp => -3,
            When::Time(timestamp) => timestamp.max(0),
        }
    }
}

/// The result of an offset lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FoundOffset {
    /// The offset. -1 if no record is recent enough.
    pub offset: i64,
    /// The timestamp of the record. -1 for `Earliest` and `Latest`.
    pub timestamp: i64,
}

/// A topic name with a partition number.
pub type TopicPartition = (String, i32);

impl Client {
    /// Looks up an offset in each of these partitions, at the partition's leader.
    pub async fn list_offsets(
        &self,
        partitions: &[TopicPartition],
        when: When,
        isolation: Isolation,
    ) -> Result<BTreeMap<TopicPartition, FoundOffset>, ClientError> {
        let mut found = BTreeMap::new();
        self.retry("listing offsets", async || {
            let missing = partitions.iter().filter(|partition| !found.contains_key(*partition));
            for (leader, wanted) in self.by_leader(missing).await? {
                let request = request(&wanted, when, isolation);
                let response = self.call_in(Target::Node(leader), 1..=9, &request).await?;
                take(response, &mut found)?;
            }
            Ok(())
        })
        .await?;
        match partitions.iter().find(|partition| !found.contains_key(*partition)) {
            None => Ok(found),
            Some((topic, partition)) => Err(incomplete(ApiKey::ListOffsets, &format!("{topic} partition {partition}"))),
        }
    }

    /// Groups partitions by the node id of their leader.
    pub(crate) async fn by_leader<'a>(
        &self,
        partitions: impl Iterator<Item = &'a TopicPartition>,
    ) -> Result<BTreeMap<i32, Vec<TopicPartition>>, ClientError> {
        let mut by_leader: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
        for (topic, partition) in partitions {
            let (leader, _) = self.leader(topic, *partition).await?;
            by_leader.entry(leader).or_default().push((topic.clone(), *partition));
        }
        Ok(by_leader)
    }
}

pub(crate) fn request(wanted: &[TopicPartition], when: When, isolation: Isolation) -> ListOffsetsRequest {
    let mut topics: BTreeMap<&str, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for (topic, partition) in wanted {
        let timestamp = when.timestamp();
        let asked = ListOffsetsPartition { partition_index: *partition, timestamp, ..Default::default() };
        topics.entry(topic).or_default().push(asked);
    }
    let topics = topics.into_iter().map(|(name, partitions)| ListOffsetsTopic { name: name.into(), partitions });
    ListOffsetsRequest {
        replica_id: -1,
        isolation_level: isolation.level(),
        topics: topics.collect(),
        ..Default::default()
    }
}

fn take(response: ListOffsetsResponse, found: &mut BTreeMap<TopicPartition, FoundOffset>) -> Result<(), ClientError> {
    for topic in response.topics {
        for answer in topic.partitions {
            let what = || format!("{} partition {}", topic.name, answer.partition_index);
            check(what, answer.error_code, None)?;
            let place = FoundOffset { offset: answer.offset, timestamp: answer.timestamp };
            found.insert((topic.name.to_string(), answer.partition_index), place);
        }
    }
    Ok(())
}
