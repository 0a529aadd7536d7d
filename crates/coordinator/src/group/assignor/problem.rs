//! The input of an assignor.

/// A partition. Partitions sort by number first, so that neighbours belong to different topics.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct AssignablePartition {
    pub(crate) partition: usize,
    pub(crate) topic: usize,
}

/// Topics, and the members that subscribe to them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Problem {
    /// Number of partitions of each topic.
    pub(crate) partitions: Vec<usize>,
    /// The topics of each class, in ascending order.
    pub(crate) classes: Vec<Vec<usize>>,
    /// The class of each member.
    pub(crate) members: Vec<usize>,
}

impl Problem {
    /// Returns the classes that subscribe to each topic.
    pub(super) fn classes_by_topic(&self) -> Vec<Vec<usize>> {
        let mut classes = vec![Vec::new(); self.partitions.len()];
        for (class, topics) in self.classes.iter().enumerate() {
            topics.iter().for_each(|topic| classes[*topic].push(class));
        }
        classes
    }
}
