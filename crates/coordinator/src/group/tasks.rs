//! The tasks of a streams group, and the roles in which members run them.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

/// One partition number of all topics that a subtopology reads.
#[derive(Clone, Eq, Debug)]
pub struct StreamsTaskId {
    /// The id of the subtopology.
    pub subtopology: Arc<str>,
    /// The partition number.
    pub partition: i32,
}

impl StreamsTaskId {
    /// Compares the ids of the subtopologies. Most tasks share the id in memory with their
    /// neighbours, so its text is rarely read.
    pub(crate) fn cmp_subtopology(&self, other: &Self) -> Ordering {
        if Arc::ptr_eq(&self.subtopology, &other.subtopology) {
            Ordering::Equal
        } else {
            self.subtopology.cmp(&other.subtopology)
        }
    }
}

impl Ord for StreamsTaskId {
    fn cmp(&self, other: &Self) -> Ordering {
        self.cmp_subtopology(other).then(self.partition.cmp(&other.partition))
    }
}

impl PartialOrd for StreamsTaskId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for StreamsTaskId {
    fn eq(&self, other: &Self) -> bool {
        self.partition == other.partition && self.cmp_subtopology(other).is_eq()
    }
}

/// The role in which a member runs a task.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StreamsRole {
    /// The member processes the task's records.
    Active,
    /// The member only keeps a copy of the task's state.
    Standby,
}

/// Tasks with their roles. A member has at most one role for a task.
pub type TaskRoles = BTreeMap<StreamsTaskId, StreamsRole>;

/// For each task, the sum of the offsets in its changelogs.
pub type TaskOffsetSums = BTreeMap<StreamsTaskId, i64>;

/// Returns the partition numbers of the tasks with this role, by subtopology.
pub fn by_subtopology(tasks: &TaskRoles, role: StreamsRole) -> Vec<(&str, Vec<i32>)> {
    grouped(tasks.iter().filter(|(_, has)| **has == role).map(|(task, _)| (task, task.partition)))
}

/// Groups the values of consecutive tasks of the same subtopology.
pub(crate) fn grouped<'a, T>(tasks: impl Iterator<Item = (&'a StreamsTaskId, T)>) -> Vec<(&'a str, Vec<T>)> {
    let mut groups: Vec<(&StreamsTaskId, Vec<T>)> = Vec::new();
    for (task, value) in tasks {
        match groups.last_mut() {
            Some((last, values)) if last.cmp_subtopology(task).is_eq() => values.push(value),
            _ => groups.push((task, vec![value])),
        }
    }
    groups.into_iter().map(|(task, values)| (&*task.subtopology, values)).collect()
}
