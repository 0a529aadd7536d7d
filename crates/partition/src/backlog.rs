//! The backlog of a partition: batches that wait because too many earlier ones are not committed.
//!
//! A producer that is faster than the followers must be slowed down, and not refused. Without
//! idempotence, a refused batch would be stored after later ones.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::Offset;
use ailurus_replica::Replica;
use ailurus_rt as rt;

/// Maximum time that batches wait without a commit. They hold memory that requests for other
/// partitions need.
const STANDSTILL_MAX: Duration = Duration::from_secs(5);

/// The batches that wait for one partition.
#[derive(Default)]
pub(crate) struct AppendBacklog {
    /// The numbers of the slots, which ascend in the order of arrival.
    slots: RefCell<BTreeSet<u64>>,
    /// The end of the committed records, and when a slot first saw it.
    progress: Cell<Option<(Offset, rt::Instant)>>,
}

/// The place of one batch in a backlog. Later batches wait until it is dropped.
pub struct BacklogSlot {
    backlog: Rc<AppendBacklog>,
    replica: Rc<Replica>,
    number: u64,
}

impl AppendBacklog {
    /// Returns a slot if a batch that arrives now must wait.
    pub(crate) fn enter(self: &Rc<Self>, replica: &Rc<Replica>) -> Option<BacklogSlot> {
        let mut slots = self.slots.borrow_mut();
        if slots.is_empty() && !replica.log().is_stalled() {
            return None;
        }
        // The time runs from now, even if the request waits for another partition first.
        self.time_left(replica.committed_end());
        let number = slots.last().map_or(0, |last| last + 1);
        slots.insert(number);
        Some(BacklogSlot { backlog: self.clone(), replica: replica.clone(), number })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.slots.borrow().is_empty()
    }

    /// Returns how much longer batches wait if the committed records keep ending at `committed`.
    fn time_left(&self, committed: Offset) -> Duration {
        let since = self.progress.get().filter(|(end, _)| *end == committed).map_or(rt::now(), |(_, since)| since);
        self.progress.set(Some((committed, since)));
        STANDSTILL_MAX.saturating_sub(since.elapsed())
    }
}

impl BacklogSlot {
    /// Waits until this slot is the first one, and then until the stall or the leadership ends, or
    /// the partition has committed nothing for too long.
    pub async fn until_due(&self) {
        let (backlog, replica) = (&self.backlog, &self.replica);
        replica.moved().until(|| (backlog.slots.borrow().first() == Some(&self.number)).then_some(())).await;
        while replica.log().is_stalled() && replica.accepts() {
            if rt::timeout(backlog.time_left(replica.committed_end()), replica.moved().notified()).await.is_err() {
                return;
            }
        }
    }
}

impl Drop for BacklogSlot {
    fn drop(&mut self) {
        self.backlog.slots.borrow_mut().remove(&self.number);
        self.replica.moved().notify_all();
    }
}
