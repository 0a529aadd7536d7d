//! The fetches that wait at a shard for more records. The shard that asked may end a wait early.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_model::ShardId;
use ailurus_partition::Waiter;
use ailurus_rt::{self as rt, Instant};

use super::times::ReadTimes;

/// Identifies the part of a fetch that waits at another shard: the shard that asked, and a number
/// that it chose.
pub(crate) type WaitKey = (ShardId, u64);

/// A fetch that waits at this shard.
#[derive(Default)]
pub(crate) struct WaitingFetch {
    waiter: Rc<Waiter>,
    ended: Cell<bool>,
    /// The times at which the fetch has arrived, and has last stopped waiting. `None` if requests
    /// are not measured.
    times: Cell<Option<(Instant, Instant)>>,
}

impl WaitingFetch {
    /// Returns the waiter that the partitions of the fetch, or the end of the wait, notify.
    pub(crate) fn waiter(&self) -> &Rc<Waiter> {
        &self.waiter
    }

    /// Begins to measure the fetch, which has arrived now.
    pub(super) fn on_arrived(&self) {
        let now = rt::now();
        self.times.set(Some((now, now)));
    }

    /// Notes that the fetch has stopped waiting.
    pub(super) fn on_resumed(&self) {
        self.times.update(|times| times.map(|(arrived, _)| (arrived, rt::now())));
    }

    /// Returns the times of a fetch whose read ends now.
    pub(super) fn read_times(&self) -> ReadTimes {
        self.times.get().map(|(arrived, resumed)| ReadTimes { arrived, resumed, ended: rt::now() }).unwrap_or_default()
    }

    /// Returns whether the shard that asked has ended the wait.
    pub(crate) fn has_ended(&self) -> bool {
        self.ended.get()
    }
}

/// The waits of one shard: those of other shards here, and the numbers for its own elsewhere.
#[derive(Default)]
pub(crate) struct Waits {
    waiting: RefCell<HashMap<WaitKey, Rc<WaitingFetch>>>,
    next: Cell<u64>,
}

impl Waits {
    /// Returns a new key for a wait of this shard at another shard.
    pub(crate) fn new_key(&self) -> WaitKey {
        (rt::this_shard(), self.next.replace(self.next.get() + 1))
    }

    /// Registers a fetch that starts to wait here.
    pub(crate) fn enter(&self, key: WaitKey) -> Rc<WaitingFetch> {
        self.waiting.borrow_mut().entry(key).or_default().clone()
    }

    /// Removes a wait whose fetch has been answered.
    pub(crate) fn leave(&self, key: WaitKey) {
        self.waiting.borrow_mut().remove(&key);
    }

    /// Ends a wait early: the shard that asked has enough data, or its request was dropped.
    pub(crate) fn end(&self, key: WaitKey) {
        if let Some(waiting) = self.waiting.borrow().get(&key) {
            waiting.ended.set(true);
            waiting.waiter.notify();
        }
    }

    /// Returns the numbers of the waits here, in any order.
    #[cfg(feature = "testing")]
    pub(crate) fn numbers(&self) -> Vec<u64> {
        self.waiting.borrow().keys().map(|(_, number)| *number).collect()
    }

    /// Returns the number of fetches that wait here.
    pub(crate) fn len(&self) -> usize {
        self.waiting.borrow().len()
    }
}
