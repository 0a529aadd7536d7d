//! How replication uses the memory of the tails: a leader holds entries in the tail until it has
//! sent them, and a follower asks whether there is memory for more.
//!
//! A hold only delays drains that nothing waits for. It guarantees nothing: the leader must expect
//! that held entries leave the tail.

use std::time::Duration;

use ailurus_model::Index;
use ailurus_rt as rt;

use super::Log;
use super::state::{LogState, LogStatus};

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

impl Log {
    /// Holds the entries after `after` in the tail, because a leader still has to send them. `None`
    /// ends the hold. This is cheap enough to be called for each append.
    ///
    /// Drains that are due only to the tail's size or to idleness leave these entries in the tail,
    /// until the tail costs four times [`crate::StorageConfig::drain_bytes`]. All other drains
    /// ignore the hold, and so does retention.
    pub fn hold_tail(&self, after: Option<Index>) {
        let mut state = self.state.borrow_mut();
        if std::mem::replace(&mut state.hold, after) != after {
            self.review_hold(&mut state);
        }
    }

    /// Returns whether there are disk space and memory for entries of another replica. The broker's
    /// own logs always have both.
    ///
    /// The uncommitted bytes of stalled logs do not count. Such a log may need further entries
    /// before it can commit, so waiting would never free its memory.
    pub fn has_space_for_replicated(&self) -> bool {
        if self.check_space().is_err() {
            return false;
        }
        let has_memory = self.config.borrow().internal || self.shared.has_space_without_stalled();
        if !has_memory {
            // Only flushed entries can be drained, so the flush must not be delayed.
            self.shared.journal.flush_now();
        }
        has_memory
    }

    /// Returns for how long the journal's current commit has been waiting for the disk.
    pub fn disk_wait(&self) -> Duration {
        self.shared.journal.disk_wait()
    }

    /// Returns how the log is drained now because of its tail's size or idleness, or `None` if no
    /// such drain is due. The log is idle after the time `idle` without appends.
    pub(crate) fn due_drain(&self, now: rt::Instant, idle: Duration) -> Option<Hold> {
        let state = self.state.borrow();
        let allowed = self.allowed_drain(&state).filter(|_| self.is_full_or_idle(&state, now, idle));
        allowed.or((state.ready_bytes > 0 && self.shared.has_full_round()).then_some(Hold::Respect))
    }

    /// Wakes the drain task if the hold no longer blocks a drain that is due, or if the large tails
    /// now fill a round. Must be called after the hold, the tail or the committed index has
    /// changed.
    pub(super) fn review_hold(&self, state: &mut LogState) {
        let held_back = self.allowed_drain(state).is_none();
        let is_let_go = std::mem::replace(&mut state.held_back, held_back) && !held_back;
        if is_let_go && self.is_full_or_idle(state, rt::now(), self.shared.config.drain_idle) {
            self.shared.wake_drain();
        }
        let ready = self.ready_bytes(state);
        if ready != state.ready_bytes {
            self.shared.ready_changed(std::mem::replace(&mut state.ready_bytes, ready), ready);
        }
    }

    /// Returns the cost of the committed entries that are not held, or 0 unless the tail is large.
    fn ready_bytes(&self, state: &LogState) -> u64 {
        let (cost, large) = (state.tail.cost(), self.shared.config.drain_bytes / LARGE_SHARE);
        if cost < large || state.status != LogStatus::Open {
            return 0;
        }
        let upto = state.hold.map_or(state.committed(), |after| after.min(state.committed()));
        Some(cost - state.tail.cost_after(upto)).filter(|ready| *ready >= large).unwrap_or(0)
    }

    /// Returns the drain that the hold allows. While committed entries are held, the entries before
    /// them must fill a whole drain. Otherwise each step of a slow follower would cost a flush.
    fn allowed_drain(&self, state: &LogState) -> Option<Hold> {
        let Some(after) = state.hold.filter(|after| *after < state.committed()) else { return Some(Hold::Respect) };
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
