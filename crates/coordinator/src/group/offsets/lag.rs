//! Consumer lag: the number of records between a group's committed offsets and the end of the
//! partitions.

use std::collections::BTreeMap;
use std::ops::Range;

/// The range of offsets that consumers can currently read, by topic and partition. `None` for a
/// partition that does not exist or is offline.
pub type Readable = BTreeMap<String, Vec<Option<Range<i64>>>>;

/// The lag of one group in every topic in which it has committed offsets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupLag {
    /// The group's id.
    pub group: String,
    /// Number of members in the group.
    pub members: usize,
    /// The topics in which at least one partition has a committed offset and can be read.
    pub topics: Vec<TopicLag>,
}

/// The lag of a group in one topic, summed over the partitions with a committed offset.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicLag {
    /// The topic's name.
    pub topic: String,
    /// Sum of the committed offsets.
    pub committed: i64,
    /// Number of records that the group has yet to read.
    pub lag: i64,
}

impl TopicLag {
    /// Computes the lag in one topic. `offsets` has the committed offset of each partition. Returns
    /// `None` if none of these partitions can be read.
    pub(crate) fn of(
        topic: &str,
        offsets: impl Iterator<Item = (i32, i64)>,
        readable: &[Option<Range<i64>>],
    ) -> Option<TopicLag> {
        let mut sum: Option<TopicLag> = None;
        for (partition, committed) in offsets {
            let range = usize::try_from(partition).ok().and_then(|partition| readable.get(partition)?.as_ref());
            let Some(range) = range else { continue };
            let sum = sum.get_or_insert_with(|| TopicLag { topic: topic.to_owned(), committed: 0, lag: 0 });
            sum.committed += committed;
            sum.lag += lag(committed, range);
        }
        sum
    }
}

/// Returns the number of readable records from `committed` to the end. Records deleted by retention
/// do not count.
fn lag(committed: i64, readable: &Range<i64>) -> i64 {
    (readable.end - committed.max(readable.start)).max(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_counts_only_records_that_can_be_read() {
        let readable = 100..150;
        for (committed, expected) in [(0, 50), (100, 50), (120, 30), (150, 0), (200, 0)] {
            assert_eq!(lag(committed, &readable), expected, "committed {committed}");
        }
    }

    #[test]
    fn partitions_without_commit_or_log_do_not_count() {
        let readable = [Some(0..10), None, Some(5..20)];
        let lag = |offsets: &[(i32, i64)]| TopicLag::of("t", offsets.iter().copied(), &readable);
        let of = |committed, lag| Some(TopicLag { topic: "t".to_owned(), committed, lag });
        assert_eq!(lag(&[(0, 4), (2, 10)]), of(14, 16));
        assert_eq!(lag(&[(0, 4), (1, 7), (9, 7), (-1, 7)]), of(4, 6));
        assert_eq!(lag(&[(1, 7)]), None);
        assert_eq!(lag(&[]), None);
    }
}
