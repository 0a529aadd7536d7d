//! The share of one log in the shard's memory for tails, and the drains that are due because of it.
//!
//! A leader may hold entries in the tail until it has sent them. A hold only delays drains that
//! nothing waits for. It guarantees nothing: the leader must expect that held entries leave the
//! tail.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use ailurus_model::{Index, ReplicaId};
use ailurus_rt as rt;

use super::state::{LogState, LogStatus};
use crate::config::LogConfig;
use crate::segment::SegmentSet;
use crate::shared::SharedStorage;

/// A hold is ignored once the tail costs this many times [`crate::StorageConfig::drain_bytes`].
const HOLD_FACTOR: u64 = 4;
const _: () = assert!(HOLD_FACTOR >= 2, "a tail has space for held entries and for a whole drain before them");

/// A tail is large if [`crate::StorageConfig::drain_bytes`] divided by this number can be drained
/// from it. Large tails are drained together, so that the memory does not grow with the number of
/// busy logs. Smaller writes would cost noticeably more CPU time per byte.
const LARGE_SHARE: u64 = 8;

/// How a drain treats the hold of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Hold {
    /// The held entries stay in the tail.
    Respect,
    /// All committed entries are drained.
    Ignore,
}

/// The numbers that a log has last reported to its shard, and its hold.
///
/// Invariant: the shard's sums contain exactly `charged`, `stalled` and `ready_bytes` of each log.
#[derive(Default)]
pub(super) struct TailAccount {
    /// Memory in bytes that the shard's budget for tails counts for this log.
    charged: Cell<u64>,
    /// Uncommitted bytes of the log if it is stalled, otherwise 0.
    stalled: Cell<u64>,
    /// Cost of the tail when it was last compared with the size at which the tail is drained.
    cost: Cell<u64>,
    /// The index after which a leader still has to send the entries.
    hold: Cell<Option<Index>>,
    /// Whether `hold` blocks the drains that are due to the tail's size or to idleness.
    held_back: Cell<bool>,
    /// The last result of [`TailBudget::ready_bytes`].
    ready_bytes: Cell<u64>,
    /// Whether the log is busy, and has found no growing segment since the last drain.
    pub(super) wants_segment: Cell<bool>,
}

impl TailAccount {
    /// Returns the uncommitted bytes of the log if it is stalled, otherwise 0.
    pub(super) fn stalled_bytes(&self) -> u64 {
        self.stalled.get()
    }
}

/// Keeps a [`TailAccount`] up to date, and wakes the drain task when a drain becomes due.
pub(super) struct TailBudget<'a> {
    replica: ReplicaId,
    account: &'a TailAccount,
    shared: &'a SharedStorage,
    config: &'a RefCell<LogConfig>,
    segments: &'a SegmentSet,
}

impl<'a> TailBudget<'a> {
    pub(super) fn new(
        replica: ReplicaId,
        account: &'a TailAccount,
        shared: &'a SharedStorage,
        config: &'a RefCell<LogConfig>,
        segments: &'a SegmentSet,
    ) -> Self {
        TailBudget { replica, account, shared, config, segments }
    }

    /// Sets or ends the hold; see [`crate::Log::hold_tail`].
    pub(super) fn hold(&self, after: Option<Index>, state: &LogState) {
        if self.account.hold.replace(after) != after {
            self.review_hold(state);
        }
    }

    /// Updates the shard's memory budget after the tail has changed. The tail of a failed log
    /// cannot be drained until the next start, so it does not count. Otherwise one failed log would
    /// make the producers of all other logs wait forever.
    pub(super) fn charge(&self, state: &LogState) {
        let memory = if state.status == LogStatus::Open { state.tail.memory() + state.spilled.memory() } else { 0 };
        self.shared.tail_changed(self.account.charged.get(), memory);
        self.account.charged.set(memory);
        let is_stalled = state.status == LogStatus::Open && state.committed() < state.durable_before;
        let stalled = if is_stalled { state.tail.cost_after(state.committed()) } else { 0 };
        self.shared.stalled_changed(self.account.stalled.get(), stalled);
        self.account.stalled.set(stalled);
        self.review_hold(state);
        let cost = if state.status == LogStatus::Open { state.tail.cost() } else { 0 };
        let before = self.account.cost.replace(cost);
        if self.config.borrow().is_loaded_whole() && (before..cost).contains(&(self.drain_bytes() - 1)) {
            self.shared.wake_drain();
        }
    }

    /// Returns the cost of the tail in bytes at which this log is drained. Records can be compacted
    /// only in segments, so the tail of a log that is loaded as a whole is limited to the size of
    /// its growing segment.
    fn drain_bytes(&self) -> u64 {
        let most = self.shared.config.drain_bytes;
        if self.config.borrow().is_loaded_whole() { most.min(self.segments.writer().roll_bytes()) } else { most }
    }

    /// Returns the last index that may leave the tail.
    pub(super) fn drain_limit(&self, state: &LogState, hold: Hold) -> Index {
        let held = self.account.hold.get().filter(|_| hold == Hold::Respect);
        held.map_or(state.committed(), |after| after.min(state.committed()))
    }

    /// Returns how the log is drained now because of its tail's size or idleness, or `None` if no
    /// such drain is due. The log is idle after the time `idle` without appends.
    pub(super) fn due_drain(&self, state: &LogState, now: rt::Instant, idle: Duration) -> Option<Hold> {
        let allowed = self.allowed_drain(state).filter(|_| self.is_full_or_idle(state, now, idle));
        allowed.or((self.account.ready_bytes.get() > 0 && self.shared.has_full_round()).then_some(Hold::Respect))
    }

    /// Wakes the drain task if the hold no longer blocks a drain that is due, or if the large tails
    /// now fill a round. Must be called after the hold, the tail or the committed index has
    /// changed.
    fn review_hold(&self, state: &LogState) {
        let held_back = self.allowed_drain(state).is_none();
        let is_let_go = self.account.held_back.replace(held_back) && !held_back;
        if is_let_go && self.is_full_or_idle(state, rt::now(), self.shared.config.drain_idle) {
            self.shared.wake_drain();
        }
        let ready = self.ready_bytes(state);
        if ready != self.account.ready_bytes.get() {
            self.shared.ready_changed(self.replica, self.account.ready_bytes.replace(ready), ready);
        }
    }

    /// Returns the cost of the committed entries that are not held, or 0 unless the tail is large.
    /// A log that needs a segment for early writes counts as large, so that it is drained soon.
    fn ready_bytes(&self, state: &LogState) -> u64 {
        let (cost, large) = (state.tail.cost(), self.shared.config.drain_bytes / LARGE_SHARE);
        let wants_segment = self.account.wants_segment.get()
            && cost >= self.shared.config.spill_tail_bytes_max
            && self.segments.early_frames().lacks_segment();
        if (cost < large && !wants_segment) || state.status != LogStatus::Open {
            return 0;
        }
        let ready = cost - state.tail.cost_after(self.drain_limit(state, Hold::Respect));
        if ready >= large || (wants_segment && ready > 0) { ready.max(large) } else { 0 }
    }

    /// Returns the drain that the hold allows. While committed entries are held, the entries before
    /// them must fill a whole drain. Otherwise each step of a slow follower would cost a flush.
    fn allowed_drain(&self, state: &LogState) -> Option<Hold> {
        let Some(after) = self.account.hold.get().filter(|after| *after < state.committed()) else {
            return Some(Hold::Respect);
        };
        let (cost, enough) = (state.tail.cost(), self.drain_bytes());
        if cost >= enough && cost - state.tail.cost_after(after) >= enough {
            return Some(Hold::Respect);
        }
        (cost / HOLD_FACTOR >= self.shared.config.drain_bytes).then_some(Hold::Ignore)
    }

    fn is_full_or_idle(&self, state: &LogState, now: rt::Instant, idle: Duration) -> bool {
        state.tail.cost() >= self.drain_bytes() || now - state.last_append >= idle
    }
}
