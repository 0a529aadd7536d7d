//! The assignor of share groups. It divides each topic among its subscribers on its own.
//!
//! The partitions of a topic are laid side by side, and each subscriber takes an equal part of
//! their total width. It gets all partitions that this part touches:
//!
//! ```text
//! partitions    |       0        |       1        |
//! subscribers   |    a     |     b     |    c     |     a: 0    b: 0, 1    c: 1
//! ```
//!
//! So every subscriber can get an equal share of the records, whichever number is larger. The
//! result depends only on the subscriber's rank, and need not be stored.

use std::ops::Range;

/// The name that Kafka gives its only assignor for share groups.
pub const ASSIGNOR: &str = "simple";

/// Returns the partitions of the subscriber at position `rank` among `subscribers`.
pub(super) fn partitions_of(rank: usize, subscribers: usize, partitions: i32) -> Range<i32> {
    assert!(rank < subscribers, "the member is one of the subscribers");
    let (rank, subscribers, width) = (rank as u64, subscribers as u64, u64::from(partitions.unsigned_abs()));
    (rank * width / subscribers) as i32..((rank + 1) * width).div_ceil(subscribers) as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(subscribers: usize, partitions: i32) -> Vec<Range<i32>> {
        (0..subscribers).map(|rank| partitions_of(rank, subscribers, partitions)).collect()
    }

    #[test]
    fn partitions_are_shared_only_where_they_cannot_be_divided() {
        assert_eq!(all(2, 4), [0..2, 2..4]);
        assert_eq!(all(2, 3), [0..2, 1..3]);
        assert_eq!(all(3, 2), [0..1, 0..2, 1..2]);
        assert_eq!(all(4, 2), [0..1, 0..1, 1..2, 1..2]);
    }

    #[test]
    fn every_partition_has_a_member_and_every_member_a_partition() {
        for (subscribers, partitions) in (1..20).flat_map(|one| (1..20).map(move |other| (one, other))) {
            let all = all(subscribers, partitions);
            assert!(all.iter().all(|range| !range.is_empty() && range.end <= partitions));
            assert!((0..partitions).all(|partition| all.iter().any(|range| range.contains(&partition))));
        }
    }
}
