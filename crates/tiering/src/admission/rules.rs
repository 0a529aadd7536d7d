//! Decides whether the store is ahead of the cluster's state. These are pure functions.

use ailurus_cluster::metadata::deleted::permits_deletion;
use ailurus_cluster::metadata::state::{ClusterState, is_set};
use ailurus_model::{Offset, Revision, Term, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_replica::refoundings_before;
use ailurus_tier::ListPosition;
use serde::{Deserialize, Serialize};

use crate::manifests::format::{EntryVersion, SavedCluster, SavedTopic};

/// A partition as its leader has it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct LedList {
    pub(crate) term: Term,
    pub(crate) log_end: Offset,
    pub(crate) position: ListPosition,
}

impl LedList {
    /// Returns the state of a partition that leads, and has a list.
    pub(crate) fn of(partition: &Partition) -> Option<LedList> {
        let position = partition.remote().root().filter(|_| partition.is_leader())?.position();
        Some(LedList { term: partition.leader_epoch(), log_end: partition.replica().next_offset(), position })
    }

    /// Returns whether the list that a leader has saved in `term` cannot be in the past of this
    /// one.
    pub(crate) fn is_behind(&self, term: Term, saved: &ListPosition) -> bool {
        // A partition that is refounded reads the store first, or is restored from it.
        let (own, theirs) = (refoundings_before(self.term), refoundings_before(term));
        own < theirs || (own == theirs && !self.has_reached(saved))
    }

    /// Like [`LedList::is_behind`], for the list of a former owner. A partition that was refounded
    /// while its cluster did not own the store has not read that list.
    pub(crate) fn is_behind_former(&self, term: Term, saved: &ListPosition) -> bool {
        let is_empty = |position: &ListPosition| position.start == position.end || position.is_tentative;
        let has_begun_empty =
            refoundings_before(self.term) > refoundings_before(term) && is_empty(&self.position) && !is_empty(saved);
        self.is_behind(term, saved) || !self.has_reached(saved) || has_begun_empty
    }

    fn has_reached(&self, saved: &ListPosition) -> bool {
        // Tiering was turned off and on, and the new tier has yet to upload the same records.
        let has_begun_again = self.position.caught_up_ms > saved.caught_up_ms && self.log_end >= saved.end;
        saved.is_tentative || self.position.has_reached(saved) || has_begun_again
    }
}

/// Returns whether a restore has created the partition after its list was saved in `term`.
pub(crate) fn is_restored_since(state: &ClusterState, partition: TopicIdPartition, term: Term) -> bool {
    state.restore_point(partition).is_some_and(|point| point.refoundings > refoundings_before(term))
}

/// Returns why the `saved` cluster cannot be in the past of `state`. The controller leads in
/// `term`, has not saved in it, and has begun it with the revision `inherited`.
pub(super) fn cluster_is_behind(
    state: &ClusterState,
    (term, inherited): (Term, Revision),
    (version, saved): (EntryVersion, &SavedCluster),
) -> Option<String> {
    let lacking = saved.topics.iter().find(|topic| lacks_tier(state, topic));
    let lacking =
        lacking.map(|topic| format!("the store has a later state of the topic {}", topic.name.escape_debug()));
    let is_later = version.term >= term || version.position > inherited.0;
    lacking.or_else(|| is_later.then(|| "the store has a later state of the cluster".to_owned()))
}

/// Returns whether the store may have objects of a topic for which `state` has no explanation.
pub(crate) fn lacks_tier(state: &ClusterState, saved: &SavedTopic) -> bool {
    let is_known = match state.topic_by_id(saved.id) {
        Some(topic) => {
            let knows_tier = is_set(&topic.configs, "remote.storage.enable") || permits_deletion(&topic.configs);
            knows_tier && topic.partitions.len() >= saved.partitions as usize
        }
        None => state.deleted_topics().contains_key(&saved.id),
    };
    saved.retention.is_some() && !is_known
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_behind_if_the_saved_one_has_come_further_in_any_way() {
        let [start, own_end, end] = [10, 20, 30].map(Offset);
        let saved = ListPosition { start, own_end, end, steps: 2, caught_up_ms: 100, ..Default::default() };
        let empty = ListPosition { own_end: start, end: start, steps: 0, ..saved };
        let (term, refounded) = (Term(5), Term(1 << 20));
        for (position, log_end, led_in, saved_in, is_behind) in [
            (saved, 30, term, term, false),
            (ListPosition { end: Offset(31), steps: 3, ..saved }, 31, term, term, false),
            (ListPosition { start: Offset(9), ..saved }, 99, term, term, true),
            (ListPosition { own_end: Offset(19), ..saved }, 99, term, term, true),
            (ListPosition { end: Offset(29), ..saved }, 99, term, term, true),
            (ListPosition { steps: 1, ..saved }, 99, term, term, true),
            (ListPosition { caught_up_ms: 101, ..empty }, 30, term, term, false),
            (ListPosition { caught_up_ms: 101, ..empty }, 29, term, term, true),
            (empty, 10, refounded, term, false),
            (saved, 30, term, refounded, true),
        ] {
            let led = LedList { term: led_in, log_end: Offset(log_end), position };
            assert_eq!(led.is_behind(saved_in, &saved), is_behind, "{led:?}");
        }
    }
}
