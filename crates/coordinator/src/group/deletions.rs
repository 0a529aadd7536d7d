//! The deleted topics whose offsets a state machine has yet to remove. Pure.
//!
//! A *scan* visits all groups. Topics that are deleted during a scan share the next one, so a
//! thousand deletions in a row do not cause a thousand scans.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_model::TopicId;

/// The topics of one scan.
#[derive(Default)]
pub(super) struct DeletedTopics {
    ids: BTreeSet<TopicId>,
    /// For each name, the end of the offsets when the last topic with this name was deleted.
    offsets_ends: BTreeMap<Rc<str>, u64>,
}

impl DeletedTopics {
    /// Returns whether the topic was deleted. [`TopicId::NONE`] matches any id.
    pub(super) fn contains(&self, name: &str, id: TopicId) -> bool {
        if id == TopicId::NONE { self.offsets_ends.contains_key(name) } else { self.ids.contains(&id) }
    }

    /// Returns the sequence number from which offsets belong to a new topic with this name.
    pub(super) fn offsets_end(&self, name: &str) -> u64 {
        self.offsets_ends.get(name).copied().unwrap_or(0)
    }
}

/// The topics that wait for the next scan.
#[derive(Default)]
pub(super) struct Deletions {
    waiting: Option<DeletedTopics>,
    has_task: bool,
}

impl Deletions {
    /// Adds topics. Returns true if the caller must start a task that calls
    /// [`Deletions::next_scan`].
    pub(super) fn add(&mut self, topics: &BTreeMap<TopicId, Rc<str>>, offsets_end: u64) -> bool {
        let waiting = self.waiting.get_or_insert_default();
        waiting.ids.extend(topics.keys());
        waiting.offsets_ends.extend(topics.values().map(|name| (name.clone(), offsets_end)));
        !std::mem::replace(&mut self.has_task, true)
    }

    /// Returns the topics of the next scan. After `None`, the task must end.
    pub(super) fn next_scan(&mut self) -> Option<DeletedTopics> {
        self.has_task = self.waiting.is_some();
        self.waiting.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(deletions: &mut Deletions, id: u128, name: &str, offsets_end: u64) -> bool {
        deletions.add(&BTreeMap::from([(TopicId(id), name.into())]), offsets_end)
    }

    #[test]
    fn deletions_during_a_scan_share_the_next_one() {
        let mut deletions = Deletions::default();
        assert!(add(&mut deletions, 1, "a", 10));
        assert!(deletions.next_scan().unwrap().contains("a", TopicId(1)));
        for (id, name, end) in [(2, "b", 20), (3, "c", 30), (4, "b", 40)] {
            assert!(!add(&mut deletions, id, name, end));
        }
        let topics = deletions.next_scan().unwrap();
        assert_eq!(["a", "b", "c"].map(|name| topics.offsets_end(name)), [0, 40, 30]);
        assert_eq!([2, 4, 5].map(|id| topics.contains("b", TopicId(id))), [true, true, false]);
        assert_eq!(["a", "b"].map(|name| topics.contains(name, TopicId::NONE)), [false, true]);
        assert!(deletions.next_scan().is_none());
        assert!(add(&mut deletions, 5, "d", 50));
    }
}
