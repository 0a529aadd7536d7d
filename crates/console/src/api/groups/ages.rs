//! Lag in seconds: the age of the first record that a group has not read.

use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_model::{Offset, PartitionId, TopicIdPartition};
use ailurus_partition::{Background, IsolationLevel, Partition};
use ailurus_record::{BatchHeader, Limits, find_by_time};
use ailurus_rt as rt;
use serde::{Deserialize, Serialize};

use crate::reports::BrokerQuestion;
use crate::shard::ConsoleShard;

/// Maximum number of partitions of a group whose lag is measured in seconds. Each of them costs a
/// read of one batch.
pub(super) const AGES_MAX: usize = 256;
/// Time after which a shard begins no further read for one question.
const READ_TIME_MAX: Duration = Duration::from_millis(150);
/// Maximum number of batches without data that are skipped in one partition.
const SKIPPED_MAX: usize = 16;

/// Asks a broker for the ages of records in the partitions that it leads.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct RecordAges {
    /// Topic, partition and offset of each record.
    pub(super) records: Vec<(String, i32, i64)>,
}

impl BrokerQuestion for RecordAges {
    const NAME: &'static str = "record-ages";
    /// Indexes into the question, each with the age in milliseconds.
    type Answer = Vec<(usize, i64)>;

    async fn answer(self, shard: Rc<ConsoleShard>) -> Self::Answer {
        let cluster = shard.cluster();
        let place = |(index, (topic, partition, offset)): (usize, &(String, i32, i64))| {
            Some((index, cluster.state().topic(topic)?.partition(PartitionId(*partition)), Offset(*offset)))
        };
        let wanted: Vec<_> = self.records.iter().take(AGES_MAX).enumerate().filter_map(place).collect();
        shard.on_all(move |part| ages_here(part.cluster(), wanted.clone())).await.concat()
    }
}

async fn ages_here(cluster: Rc<ClusterShard>, wanted: Vec<(usize, TopicIdPartition, Offset)>) -> Vec<(usize, i64)> {
    let (began, mut ages) = (rt::now(), Vec::new());
    for (index, id, offset) in wanted {
        let Some(partition) = cluster.partition(id).filter(|partition| partition.is_leader()) else { continue };
        ages.extend(age_ms(&partition, offset).await.map(|age| (index, age)));
        if began.elapsed() > READ_TIME_MAX {
            break;
        }
        rt::yield_if_needed().await;
    }
    ages
}

/// Returns the age of the first record from `from` on, or 0 if only transaction markers follow.
/// Returns `None` if the record is not on the disk, cannot be read or has no timestamp.
async fn age_ms(partition: &Partition, from: Offset) -> Option<i64> {
    // A read from the object store would cost a whole block for each partition.
    let mut from = Some(from.max(partition.log_start())).filter(|from| *from >= partition.local_start())?;
    for _ in 0..=SKIPPED_MAX {
        let read = partition.read(from, IsolationLevel::ReadUncommitted, 1, true).await.ok()?.ready()?;
        let Some(batch) = read.batches.first() else { return Some(0) };
        let header = BatchHeader::parse(batch).ok()?;
        if !header.is_control()
            && let Some(record) = find_by_time(batch, i64::MIN, from, &Limits::STORED, &Background).await.ok()?
        {
            return (record.timestamp >= 0).then(|| (rt::unix_ms() - record.timestamp).max(0));
        }
        from = header.next_offset();
    }
    None
}
