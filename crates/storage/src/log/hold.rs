//! How replication uses the memory of the tails: a leader holds entries in the tail until it has
//! sent them, and a follower asks whether there is memory for more.
//!
//! A hold only delays drains that nothing waits for. It guarantees nothing: the leader must expect
//! that held entries leave the tail.

use ailurus_model::Index;
use ailurus_rt as rt;

use super::Log;
use super::state::State;

/// A hold is ignored once the tail costs this many times [`crate::StorageConfig::drain_bytes`].
const HOLD_FACTOR: u64 = 4;
const _: () = assert!(HOLD_FACTOR >= 2, "a tail has space for held entries and for a whole drain before them");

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
            self.shared.journal.hasten();
        }
        has_memory
    }

    /// Returns for how long the journal's current commit has been waiting for the disk.
    pub fn disk_wait(&self) -> std::time::Duration {
        self.shared.journal.disk_wait()
    }

    /// Returns how the log is drained now because of its tail's size or idleness, or `None` if no
    /// such drain is due.
    pub(crate) fn due_drain(&self) -> Option<Hold> {
        let state = self.state.borrow();
        self.allowed_drain(&state).filter(|_| self.is_large_or_idle(&state))
    }

    /// Returns whether the hold blocks drains. The drain task is woken when that ends.
    pub(crate) fn is_held_back(&self) -> bool {
        self.state.borrow().held_back
    }

    /// Wakes the drain task if the hold no longer blocks a drain that is due. Must be called after
    /// the hold, the tail or the committed index has changed.
    pub(super) fn review_hold(&self, state: &mut State) {
        let held_back = self.allowed_drain(state).is_none();
        if std::mem::replace(&mut state.held_back, held_back) && !held_back && self.is_large_or_idle(state) {
            self.shared.wake_drain();
        }
    }

    /// Returns the drain that the hold allows. While committed entries are held, the entries before
    /// them must fill a whole drain. Otherwise each step of a slow follower would cost a flush.
    fn allowed_drain(&self, state: &State) -> Option<Hold> {
        let Some(after) = state.hold.filter(|after| *after < state.committed()) else { return Some(Hold::Respect) };
        let (cost, enough) = (state.tail.cost(), self.drain_bytes());
        if cost >= enough && cost - state.tail.cost_after(after) >= enough {
            return Some(Hold::Respect);
        }
        (cost / HOLD_FACTOR >= self.shared.config.drain_bytes).then_some(Hold::Ignore)
    }

    fn is_large_or_idle(&self, state: &State) -> bool {
        state.tail.cost() >= self.drain_bytes() || rt::now() - state.last_append >= self.shared.config.drain_idle
    }
}
