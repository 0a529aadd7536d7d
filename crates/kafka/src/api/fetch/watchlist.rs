//! The partitions of a fetch session at their owner, kept from one fetch to the next.
//!
//! Each partition of a watchlist is either *due* or *quiet*. A fetch visits only the due ones.
//!
//! ```text
//!  update --> due --- the owner finds nothing to report ---> quiet
//!              ^                                               |
//!              +------ the partition notifies its waiters -----+
//! ```
//!
//! Invariants, which together rule out that a change is missed:
//! - A partition becomes quiet only in the step in which it is checked and its watch begins.
//! - A watch reports its partition in the step in which it ends, whatever the reason.
//! - No read changes a watchlist. A partition stays due until an update says that the client has
//!   its news. So the answer of an owner may be dropped.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::sync::{Arc, OnceLock};

use ailurus_base::HashMap;
use ailurus_model::TopicIdPartition;
use ailurus_partition::{Partition, Waiter, WaiterRegistration};
use ailurus_rt::{Foreign, Notice};

use super::session::WantedPartition;

/// A partition of a watchlist.
pub(crate) type WatchedPartition = (TopicIdPartition, WantedPartition);

/// The changes of a watchlist since the last call to its owner. Partitions are identified by their
/// turns. The watchlist exists from its first update until all of its updates are dropped.
#[derive(Default)]
pub(crate) struct WatchlistUpdate {
    /// Set and read only by the owner.
    list: Arc<OnceLock<WatchlistHandle>>,
    pub(super) removed: Vec<u64>,
    /// Applied after `removed`.
    pub(super) added: Vec<WatchedPartition>,
}

/// Keeps a watchlist alive from another shard.
struct WatchlistHandle {
    number: u64,
    _list: Foreign<Rc<Watchlist>>,
}

/// The watchlists of one owner.
#[derive(Default)]
pub(crate) struct Watchlists {
    by_number: RefCell<HashMap<u64, Weak<Watchlist>>>,
    next: Cell<u64>,
}

/// The partitions of one session at one owner.
pub(super) struct Watchlist {
    home: Rc<Watchlists>,
    number: u64,
    /// In the order in which they are served.
    due: RefCell<BTreeMap<u64, WatchedPartition>>,
    quiet: RefCell<HashMap<u64, (WatchedPartition, WaiterRegistration)>>,
    reports: Rc<WatchReports>,
}

/// The quiet partitions whose watches have ended, and the fetches that wait for one.
#[derive(Default)]
struct WatchReports {
    turns: RefCell<Vec<u64>>,
    waiters: RefCell<Vec<Weak<Waiter>>>,
}

/// Reports a quiet partition when it is dropped.
struct PartitionWatch {
    turn: u64,
    reports: Rc<WatchReports>,
}

impl WatchlistUpdate {
    /// Returns the changes so far, and leaves an update of the same watchlist without changes.
    pub(super) fn take(&mut self) -> Self {
        let unchanged = WatchlistUpdate { list: self.list.clone(), removed: Vec::new(), added: Vec::new() };
        std::mem::replace(self, unchanged)
    }

    /// Returns whether this update leaves the watchlist of `earlier` as it is.
    pub(super) fn continues(&self, earlier: &WatchlistUpdate) -> bool {
        Arc::ptr_eq(&self.list, &earlier.list) && self.is_empty()
    }

    fn is_empty(&self) -> bool {
        self.removed.is_empty() && self.added.is_empty()
    }
}

impl Watchlists {
    /// Applies `update` and returns its watchlist. From now on, `waiter` is notified whenever a
    /// partition becomes due.
    pub(super) fn apply(self: &Rc<Self>, update: &WatchlistUpdate, waiter: &Rc<Waiter>) -> Rc<Watchlist> {
        let number = update.list.get_or_init(|| self.open()).number;
        let list = self.by_number.borrow().get(&number).and_then(Weak::upgrade).expect("its handle keeps it alive");
        if !update.is_empty() {
            list.apply(update);
        }
        list.reports.register(waiter);
        list
    }

    fn open(self: &Rc<Self>) -> WatchlistHandle {
        let number = self.next.replace(self.next.get() + 1);
        let (due, quiet, reports) = Default::default();
        let list = Rc::new(Watchlist { home: self.clone(), number, due, quiet, reports });
        self.by_number.borrow_mut().insert(number, Rc::downgrade(&list));
        WatchlistHandle { number, _list: Foreign::new(list) }
    }

    /// Returns the number of quiet partitions of each watchlist, in any order.
    #[cfg(feature = "testing")]
    pub(crate) fn quiet_counts(&self) -> Vec<usize> {
        self.by_number.borrow().values().filter_map(Weak::upgrade).map(|list| list.quiet.borrow().len()).collect()
    }
}

impl Watchlist {
    fn apply(&self, update: &WatchlistUpdate) {
        let (mut due, mut quiet) = (self.due.borrow_mut(), self.quiet.borrow_mut());
        for turn in &update.removed {
            let was_listed = due.remove(turn).is_some() || quiet.remove(turn).is_some();
            assert!(was_listed, "updates arrive in order");
        }
        due.extend(update.added.iter().map(|watched| (watched.1.turn, watched.clone())));
        self.reports.notify();
    }

    /// Returns the partitions that may have something to report, in the order of their turns.
    ///
    /// `find_quiet` returns a partition if it has nothing to report until it notifies its waiters.
    pub(super) fn due(&self, find_quiet: impl Fn(&WatchedPartition) -> Option<Rc<Partition>>) -> Vec<WatchedPartition> {
        let (mut due, mut quiet) = (self.due.borrow_mut(), self.quiet.borrow_mut());
        while let Some(turn) = self.reports.pop() {
            due.extend(quiet.remove(&turn).map(|(watched, _)| (turn, watched)));
        }
        due.retain(|turn, watched| {
            let Some(partition) = find_quiet(watched) else { return true };
            quiet.insert(*turn, (watched.clone(), self.watch(&partition, *turn)));
            false
        });
        due.values().cloned().collect()
    }

    /// Begins a watch, which ends with the next notification of `partition` or with the result.
    fn watch(&self, partition: &Partition, turn: u64) -> WaiterRegistration {
        let (waiter, watch) = (Waiter::new(), PartitionWatch { turn, reports: self.reports.clone() });
        // The waiter is the only holder of the notice, so a notification drops the watch.
        waiter.post_until_notified(Notice::default().post(watch));
        partition.register(&waiter)
    }
}

impl Drop for Watchlist {
    fn drop(&mut self) {
        self.home.by_number.borrow_mut().remove(&self.number);
    }
}

impl WatchReports {
    fn register(&self, waiter: &Rc<Waiter>) {
        let mut waiters = self.waiters.borrow_mut();
        waiters.retain(|other| other.strong_count() > 0);
        waiters.push(Rc::downgrade(waiter));
    }

    fn notify(&self) {
        self.waiters.borrow().iter().filter_map(Weak::upgrade).for_each(|waiter| waiter.notify());
    }

    fn pop(&self) -> Option<u64> {
        self.turns.borrow_mut().pop()
    }
}

impl Drop for PartitionWatch {
    fn drop(&mut self) {
        self.reports.turns.borrow_mut().push(self.turn);
        self.reports.notify();
    }
}
