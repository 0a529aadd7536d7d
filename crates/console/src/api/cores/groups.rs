//! Moves that have the same state and the same reason form a group, so that a list of them stays
//! short with any number of partitions. Pure.

use std::collections::BTreeMap;

use ailurus_wire::describe_balance::PartitionBalance;
use serde::Serialize;

/// Maximum number of partitions that a group names.
const NAMED_MAX: usize = 12;
/// Maximum number of groups in a list.
const GROUPS_MAX: usize = 50;
/// The states, in the order in which their groups are listed.
const STATES: [&str; 8] = ["blocked", "waiting", "copying", "switching", "proposed", SUBSTITUTED, MOVED, RELOCATED];
/// The state of a partition that another broker leads than the preferred one.
pub(super) const SUBSTITUTED: &str = "substituted";
/// The state of a partition whose move between brokers has ended.
pub(super) const MOVED: &str = "moved";
/// The state of a replica that has changed its shard.
pub(super) const RELOCATED: &str = "relocated";

/// Partitions that move, or have moved, for the same reason.
#[derive(Default, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct MoveGroup {
    /// `blocked`, `waiting`, `copying`, `switching` or `proposed` for a move between brokers;
    /// `substituted` while another broker leads than the preferred one; `moved` for a move that has
    /// ended; `relocated` for a change of the shard.
    state: String,
    reason: String,
    count: usize,
    /// The bytes that must still be copied.
    left_bytes: u64,
    /// The expected time until the last of the moves ends.
    time_left_ms: Option<u64>,
    /// The time since the latest of the moves ended.
    age_ms: Option<u64>,
    /// The first 12 partitions that the user may describe.
    partitions: Vec<MovedPartition>,
}

/// One partition of a group.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct MovedPartition {
    pub(super) topic: String,
    pub(super) partition: i32,
    /// The brokers that give up a replica or the leadership. Empty after the move has ended.
    pub(super) from: Vec<i32>,
    /// The brokers that receive it. After the move has ended, all brokers of the partition.
    pub(super) to: Vec<i32>,
}

/// The groups so far, by state and reason.
#[derive(Default)]
pub(super) struct MoveGroups(BTreeMap<(String, String), MoveGroup>);

impl MoveGroups {
    /// Counts a partition. `name` is called only if the group has room, and may refuse to name it.
    pub(super) fn add(
        &mut self,
        (state, reason): (&str, String),
        age_ms: Option<u64>,
        name: impl FnOnce() -> Option<MovedPartition>,
    ) -> &mut MoveGroup {
        let group = self.0.entry((state.to_owned(), reason)).or_default();
        group.count += 1;
        group.age_ms = group.age_ms.into_iter().chain(age_ms).min();
        if group.partitions.len() < NAMED_MAX {
            group.partitions.extend(name());
        }
        group
    }

    /// Counts a partition that the planner has described. It is named only if it `is_visible`.
    pub(super) fn add_planned(&mut self, planned: &PartitionBalance, is_visible: bool) {
        let name = || is_visible.then(|| moved_partition(planned));
        let group = self.add((&planned.state, planned.reason.to_string()), None, name);
        group.left_bytes += u64::try_from(planned.bytes_left).unwrap_or(0);
        group.time_left_ms = group.time_left_ms.max(u64::try_from(planned.time_left_ms).ok());
    }

    /// Returns the first groups: those that need attention, then the latest ones.
    pub(super) fn into_list(self) -> Vec<MoveGroup> {
        let named = |((state, reason), group)| MoveGroup { state, reason, ..group };
        let mut groups: Vec<MoveGroup> = self.0.into_iter().map(named).collect();
        groups.sort_by_key(|group| (group.age_ms, STATES.iter().position(|state| *state == group.state)));
        groups.truncate(GROUPS_MAX);
        groups
    }
}

fn moved_partition(planned: &PartitionBalance) -> MovedPartition {
    let without = |all: &[i32], others: &[i32]| all.iter().copied().filter(|id| !others.contains(id)).collect();
    let (origin, target) = (&planned.origin, &planned.target);
    let (mut from, mut to): (Vec<i32>, Vec<i32>) = (without(origin, target), without(target, origin));
    if from.is_empty() && to.is_empty() && origin.first() != target.first() {
        // Only the preferred leader changes.
        from.extend(origin.first());
        to.extend(target.first());
    }
    MovedPartition { topic: planned.topic.to_string(), partition: planned.partition_index, from, to }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn planned(state: &str, origin: &[i32], target: &[i32]) -> PartitionBalance {
        let (origin, target) = (origin.to_vec(), target.to_vec());
        PartitionBalance { state: state.into(), origin, target, bytes_left: 10, ..Default::default() }
    }

    #[test]
    fn alike_moves_share_a_group_and_obstacles_come_first() {
        let mut groups = MoveGroups::default();
        groups.add((MOVED, "earlier".to_owned()), Some(5), || None);
        (0..100).for_each(|_| groups.add_planned(&planned("copying", &[1], &[2]), true));
        groups.add_planned(&planned("blocked", &[1], &[1]), false);
        let list = groups.into_list();
        let found: Vec<_> = list.iter().map(|it| (&*it.state, it.count, it.left_bytes, it.partitions.len())).collect();
        assert_eq!(found, [("blocked", 1, 10, 0), ("copying", 100, 1000, NAMED_MAX), ("moved", 1, 0, 0)]);
    }

    #[test]
    fn a_move_names_only_the_brokers_that_change() {
        let ends = |origin: &[i32], target: &[i32]| {
            let moved = moved_partition(&planned("proposed", origin, target));
            (moved.from, moved.to)
        };
        assert_eq!(ends(&[1, 2, 3], &[4, 2, 3]), (vec![1], vec![4]));
        assert_eq!(ends(&[1, 2, 3], &[3, 1, 2]), (vec![1], vec![3]));
        assert_eq!(ends(&[1, 2], &[1, 2]), (vec![], vec![]));
    }
}
