//! The timers of one shard.

use std::collections::BTreeMap;
use std::task::Waker;

/// The pending timers of one shard, ordered by deadline.
#[derive(Default)]
pub(crate) struct Timers {
    waiting: BTreeMap<(u64, u64), Waker>,
    next_ticket: u64,
}

impl Timers {
    /// Returns the number of a new timer. Timers with the same deadline fire in the order of their
    /// numbers.
    pub(super) fn ticket(&mut self) -> u64 {
        self.next_ticket += 1;
        self.next_ticket
    }

    /// Sets a timer, or replaces its waker.
    pub(super) fn set(&mut self, deadline_ns: u64, ticket: u64, waker: Waker) {
        self.waiting.insert((deadline_ns, ticket), waker);
    }

    /// Removes a timer. Returns its waker, unless the timer has fired.
    pub(super) fn remove(&mut self, deadline_ns: u64, ticket: u64) -> Option<Waker> {
        self.waiting.remove(&(deadline_ns, ticket))
    }

    /// Returns the earliest deadline.
    pub(crate) fn next_ns(&self) -> Option<u64> {
        self.waiting.first_key_value().map(|((deadline, _), _)| *deadline)
    }

    /// Removes the timers that are due and returns their wakers. The caller wakes them after its
    /// borrow has ended.
    pub(crate) fn take_due(&mut self, now_ns: u64) -> Vec<Waker> {
        let mut due = Vec::new();
        while let Some(first) = self.waiting.first_entry() {
            if first.key().0 > now_ns {
                break;
            }
            due.push(first.remove());
        }
        due
    }
}
