//! Tells the owner of many replicas which of them have changed, so that it need not look at all.

use std::cell::RefCell;
use std::collections::BTreeSet;

use ailurus_base::sync::Notify;
use ailurus_model::TopicIdPartition;

/// The partitions whose replicas have a new status. See [`crate::Replica::notify_of_status`].
#[derive(Default)]
pub struct StatusChanges {
    partitions: RefCell<BTreeSet<TopicIdPartition>>,
    added: Notify,
}

impl StatusChanges {
    pub(super) fn add(&self, partition: TopicIdPartition) {
        self.partitions.borrow_mut().insert(partition);
        self.added.notify_all();
    }

    /// Waits until there is a change.
    pub async fn until_any(&self) {
        self.added.until(|| (!self.partitions.borrow().is_empty()).then_some(())).await;
    }

    /// Returns the partitions that have changed since the last call.
    pub fn take(&self) -> BTreeSet<TopicIdPartition> {
        self.partitions.take()
    }
}
