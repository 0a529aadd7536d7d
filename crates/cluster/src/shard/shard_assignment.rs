//! Placement: the assignment of this broker's partitions to its shards. A pure data structure.
//!
//! A new partition goes to the open shard with the fewest partitions of the same topic. Ties are
//! broken by the fewest partitions in total, then by the lowest shard id. After a start with
//! another number of shards, the placement is computed anew, because all logs are moved anyway.

use ailurus_base::HashMap;
use ailurus_model::{ShardId, TopicId, TopicIdPartition};

/// The shard of every partition on this broker.
#[derive(Clone, Debug, Default)]
pub struct Placement {
    shards: HashMap<TopicIdPartition, ShardId>,
    total: Vec<usize>,
    /// The shards that take new partitions.
    open: Vec<usize>,
    by_topic: HashMap<TopicId, Vec<usize>>,
}

impl Placement {
    /// Creates an empty placement for `shards` shards.
    pub fn new(shards: u16) -> Self {
        assert!(shards > 0, "a broker has at least one shard");
        Placement { open: (0..shards.into()).collect(), total: vec![0; usize::from(shards)], ..Self::default() }
    }

    /// Sets the shards that take new partitions. There must be at least one.
    pub fn set_open(&mut self, shards: Vec<usize>) {
        self.open = shards;
    }

    /// Returns the shard of `partition`, if it is placed.
    pub fn shard_of(&self, partition: TopicIdPartition) -> Option<ShardId> {
        self.shards.get(&partition).copied()
    }

    /// Places `partition` on `shard`.
    pub fn put(&mut self, partition: TopicIdPartition, shard: ShardId) {
        self.remove(partition);
        self.shards.insert(partition, shard);
        self.total[usize::from(shard.0)] += 1;
        self.of_topic(partition.topic)[usize::from(shard.0)] += 1;
    }

    /// Removes `partition`.
    pub fn remove(&mut self, partition: TopicIdPartition) {
        let Some(shard) = self.shards.remove(&partition) else { return };
        self.total[usize::from(shard.0)] -= 1;
        let counts = self.of_topic(partition.topic);
        counts[usize::from(shard.0)] -= 1;
        if counts.iter().all(|count| *count == 0) {
            self.by_topic.remove(&partition.topic);
        }
    }

    /// Returns the shard of `partition`, and places the partition first if necessary.
    pub fn place(&mut self, partition: TopicIdPartition) -> ShardId {
        if let Some(shard) = self.shard_of(partition) {
            return shard;
        }
        let of_topic = self.of_topic(partition.topic).clone();
        let best = self.open.iter().copied().min_by_key(|&shard| (of_topic[shard], self.total[shard]));
        let shard = ShardId(best.expect("a broker has at least one shard") as u16);
        self.put(partition, shard);
        shard
    }

    /// Places partitions, each given with the place of this broker among its replicas. Those that
    /// this broker should lead come first, so that they are spread over the shards, too.
    pub fn place_all(&mut self, mut ranked: Vec<(TopicIdPartition, usize)>) -> Vec<(TopicIdPartition, ShardId)> {
        ranked.sort_by_key(|(_, rank)| *rank);
        ranked.into_iter().map(|(partition, _)| (partition, self.place(partition))).collect()
    }

    /// Returns the number of partitions of each shard.
    pub fn totals(&self) -> &[usize] {
        &self.total
    }

    fn of_topic(&mut self, topic: TopicId) -> &mut Vec<usize> {
        let shards = self.total.len();
        self.by_topic.entry(topic).or_insert_with(|| vec![0; shards])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_model::PartitionId;

    fn partition(topic: u128, partition: i32) -> TopicIdPartition {
        TopicIdPartition { topic: TopicId(topic), partition: PartitionId(partition) }
    }

    #[test]
    fn topics_are_distributed_evenly_alone_and_together() {
        let mut placement = Placement::new(3);
        for topic in 1..=4 {
            let mut counts = [0; 3];
            for number in 0..4 {
                counts[usize::from(placement.place(partition(topic, number)).0)] += 1;
            }
            counts.sort();
            assert_eq!(counts, [1, 1, 2]);
        }
        let mut totals = placement.totals().to_vec();
        totals.sort();
        assert_eq!(totals, [5, 5, 6]);
    }

    #[test]
    fn topics_with_one_partition_are_distributed_evenly() {
        let mut placement = Placement::new(4);
        for topic in 1..=10 {
            placement.place(partition(topic, 0));
        }
        assert_eq!(placement.totals(), [3, 3, 2, 2]);
    }

    #[test]
    fn partitions_keep_their_shard_and_removed_ones_free_it() {
        let mut placement = Placement::new(2);
        placement.put(partition(1, 0), ShardId(1));
        assert_eq!(placement.place(partition(1, 0)), ShardId(1));
        assert_eq!(placement.place(partition(1, 1)), ShardId(0));
        placement.remove(partition(1, 0));
        assert_eq!(placement.place(partition(1, 2)), ShardId(1));
    }
}
