//! The partitions for which a connection's fetches were refused because another broker leads.

use std::collections::BTreeMap;

use ailurus_model::TopicIdPartition;

/// Number of partitions that a connection remembers. A forgotten one takes one more refusal.
const PARTITIONS_MAX: usize = 256;

/// The leader epoch at the latest refusal of each partition.
#[derive(Clone, Default)]
pub(crate) struct RefusedFetches(BTreeMap<TopicIdPartition, i32>);

impl RefusedFetches {
    /// Notes a refusal. Returns `true` for every second one within a leader epoch.
    pub(crate) fn is_repeated(&mut self, partition: TopicIdPartition, epoch: i32) -> bool {
        if self.0.remove(&partition) == Some(epoch) {
            return true;
        }
        // Dropping the oldest entry would forget each partition of a large fetch before its turn.
        if self.0.len() == PARTITIONS_MAX {
            self.0.pop_first();
        }
        self.0.insert(partition, epoch);
        false
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::{PartitionId, TopicId};

    use super::*;

    fn at(partition: i32) -> TopicIdPartition {
        TopicIdPartition { topic: TopicId(1), partition: PartitionId(partition) }
    }

    #[test]
    fn a_new_leader_makes_a_refusal_the_first() {
        let mut refused = RefusedFetches::default();
        assert_eq!([1, 2, 2, 2].map(|epoch| refused.is_repeated(at(0), epoch)), [false, false, true, false]);
    }

    #[test]
    fn each_partition_of_a_large_fetch_gets_its_turn() {
        let (mut refused, mut stranded) = (RefusedFetches::default(), Vec::from_iter(0..1000));
        for _ in 0..10 {
            stranded.retain(|partition| !refused.is_repeated(at(*partition), 1));
            assert!(refused.0.len() <= PARTITIONS_MAX);
        }
        assert!(stranded.is_empty(), "{stranded:?}");
    }
}
