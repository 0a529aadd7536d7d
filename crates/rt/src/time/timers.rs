//! The timers of one shard.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::task::Waker;
use std::time::Duration;

/// The longest time by which [`crate::sleep_lazily`] is late. It is a little longer than the usual
/// interval of heartbeats between brokers, which wake each shard of a cluster anyway.
pub const LAZY_DELAY_MAX: Duration = Duration::from_millis(160);

/// Wakers by the deadline and the number of their timers.
type WakersByDeadline = BTreeMap<(u64, NonZeroU64), Waker>;

/// The pending timers of one shard, ordered by deadline.
#[derive(Default)]
pub(crate) struct Timers {
    exact: WakersByDeadline,
    /// Timers that do not wake the shard until [`LAZY_DELAY_MAX`] after their deadlines.
    lazy: WakersByDeadline,
    tickets: u64,
}

impl Timers {
    /// Returns the number of a new timer. Timers with the same deadline fire in the order of their
    /// numbers, the lazy ones last.
    pub(super) fn ticket(&mut self) -> NonZeroU64 {
        self.tickets += 1;
        NonZeroU64::new(self.tickets).expect("the counter does not wrap around")
    }

    /// Sets a timer, or replaces its waker.
    pub(super) fn set(&mut self, deadline_ns: u64, is_lazy: bool, ticket: NonZeroU64, waker: Waker) {
        self.of_kind(is_lazy).insert((deadline_ns, ticket), waker);
    }

    /// Removes a timer. Returns its waker, unless the timer has fired.
    pub(super) fn remove(&mut self, deadline_ns: u64, is_lazy: bool, ticket: NonZeroU64) -> Option<Waker> {
        self.of_kind(is_lazy).remove(&(deadline_ns, ticket))
    }

    fn of_kind(&mut self, is_lazy: bool) -> &mut WakersByDeadline {
        if is_lazy { &mut self.lazy } else { &mut self.exact }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.exact.is_empty() && self.lazy.is_empty()
    }

    /// Returns the time at which the shard must be awake.
    pub(crate) fn next_ns(&self) -> Option<u64> {
        let first = |timers: &WakersByDeadline| timers.first_key_value().map(|((deadline, _), _)| *deadline);
        let Some(lazy) = first(&self.lazy) else { return first(&self.exact) };
        Some(first(&self.exact).unwrap_or(u64::MAX).min(latest_ns(lazy, true)))
    }

    /// Removes the timers that are due and returns their wakers. The caller wakes them after its
    /// borrow has ended.
    pub(crate) fn take_due(&mut self, now_ns: u64) -> Vec<Waker> {
        let mut due = Vec::new();
        move_due(&mut self.exact, now_ns, &mut due);
        move_due(&mut self.lazy, now_ns, &mut due);
        due
    }
}

/// Returns the time at which a timer wakes its shard.
pub(super) fn latest_ns(deadline_ns: u64, is_lazy: bool) -> u64 {
    if is_lazy { deadline_ns.saturating_add(LAZY_DELAY_MAX.as_nanos() as u64) } else { deadline_ns }
}

#[inline(always)]
fn move_due(timers: &mut WakersByDeadline, now_ns: u64, due: &mut Vec<Waker>) {
    while let Some(first) = timers.first_entry() {
        if first.key().0 > now_ns {
            break;
        }
        due.push(first.remove());
    }
}
