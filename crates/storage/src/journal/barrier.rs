//! Lets the early writes of a commit complete before the first of their flushes begins.
//!
//! A write changes the file system's metadata, whose blocks several files share. A flush that began
//! between two writes would write these blocks once more.

use std::cell::Cell;
use std::rc::Rc;

use ailurus_base::sync::Notify;

/// Counts the early writes of one commit that are not complete.
#[derive(Default)]
pub(super) struct FlushBarrier {
    writes: Cell<usize>,
    opened: Notify,
}

/// An early write that holds back the flushes of its commit, until it is complete or dropped.
pub(crate) struct PendingWrite(Rc<FlushBarrier>);

impl FlushBarrier {
    /// Adds a write. All writes must be added before the first of them runs.
    pub(super) fn add_write(self: &Rc<Self>) -> PendingWrite {
        self.writes.update(|writes| writes + 1);
        PendingWrite(self.clone())
    }
}

impl PendingWrite {
    /// Records that this write is complete, and waits for the other writes of the commit.
    pub(crate) async fn complete(self) {
        let barrier = self.0.clone();
        drop(self);
        barrier.opened.until(|| (barrier.writes.get() == 0).then_some(())).await;
    }
}

impl Drop for PendingWrite {
    fn drop(&mut self) {
        self.0.writes.update(|writes| writes - 1);
        if self.0.writes.get() == 0 {
            self.0.opened.notify_all();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::*;

    #[test]
    fn a_flush_waits_until_each_write_is_complete_or_given_up() {
        let barrier = Rc::<FlushBarrier>::default();
        let [first, second, given_up] = [(); 3].map(|()| barrier.add_write());
        let (mut first, mut second) = (pin!(first.complete()), pin!(second.complete()));
        let context = &mut Context::from_waker(Waker::noop());
        assert!(first.as_mut().poll(context).is_pending() && second.as_mut().poll(context).is_pending());
        drop(given_up);
        assert!(first.poll(context).is_ready() && second.poll(context).is_ready());
    }
}
