//! The leader's knowledge about one other member.

use std::collections::VecDeque;

use ailurus_model::Index;

use crate::message::{AppendResponse, LogMatch};

/// The leader's knowledge about one other member in the current term.
///
/// Invariant: `flushed <= appended <= sent`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct FollowerProgress {
    /// Entries that are durable at the member and agree with the leader's. Never falls (S5).
    pub(crate) flushed: Index,
    /// Entries that the member has and that agree with the leader's. A restart of the member can
    /// lose those after `flushed`.
    pub(crate) appended: Index,
    /// Entries that were sent. The next message continues from here.
    pub(crate) sent: Index,
    /// Whether the member is known to have an entry at `sent`, or will have it once the messages in
    /// flight arrive. Otherwise one message at a time searches for such a position.
    pub(crate) is_found: bool,
    /// The number of the current attempt. Positions of older attempts are outdated.
    pub(crate) attempt: u32,
    /// The last index of each message that was sent and is not acknowledged.
    pub(crate) in_flight: VecDeque<Index>,
    /// The latest round that the member answered.
    pub(crate) round: u64,
    /// A round, and `sent` when it began. If the member's answer lacks entries that were sent
    /// before that round, messages were lost.
    mark: (u64, Index),
    /// When the member last answered.
    pub(crate) heard_at: u64,
}

impl FollowerProgress {
    /// Returns the progress of a member about which nothing is known. The search for its position
    /// begins at `last`.
    pub(crate) fn new(last: Index, now: u64) -> FollowerProgress {
        FollowerProgress {
            flushed: Index(-1),
            appended: Index(-1),
            sent: last,
            is_found: false,
            attempt: 0,
            in_flight: VecDeque::new(),
            round: 0,
            mark: (0, last),
            heard_at: now,
        }
    }

    /// Begins a new attempt at a position that the member may have.
    pub(crate) fn search_from(&mut self, position: Index) {
        self.attempt += 1;
        self.sent = position.max(self.flushed);
        self.appended = self.appended.min(self.sent);
        self.mark.1 = self.mark.1.min(self.sent);
        self.is_found = false;
        self.in_flight.clear();
    }

    /// Prepares the first message of a round.
    pub(crate) fn begin_round(&mut self, round: u64) {
        if !self.is_found {
            // The last message of the search may be lost.
            self.in_flight.clear();
        }
        if self.round >= self.mark.0 {
            self.mark = (round, self.sent);
        }
    }

    /// Returns whether the next message has to wait for an answer.
    pub(crate) fn must_wait(&self, in_flight_max: usize) -> bool {
        self.in_flight.len() >= if self.is_found { in_flight_max } else { 1 }
    }

    /// Takes an answer of the member. Begins a new attempt if it shows that messages were lost.
    pub(crate) fn on_answer(&mut self, answer: &AppendResponse) {
        if let LogMatch::Agrees { appended, flushed } = answer.position {
            let is_lost =
                self.is_found && self.round < self.mark.0 && answer.round >= self.mark.0 && appended < self.mark.1;
            self.on_agrees(answer.attempt, appended, flushed);
            if is_lost && answer.attempt == self.attempt {
                self.search_from(self.appended);
            }
        }
        self.round = self.round.max(answer.round);
    }

    /// Takes the position up to which the member's log agrees.
    fn on_agrees(&mut self, attempt: u32, appended: Index, flushed: Index) {
        // A durable entry stays durable, so this is also true for an answer to an old message.
        self.flushed = self.flushed.max(flushed);
        self.appended = self.appended.max(self.flushed);
        if attempt == self.attempt {
            self.appended = self.appended.max(appended);
            self.is_found = true;
        }
        self.sent = self.sent.max(self.appended);
        while self.in_flight.front().is_some_and(|last| *last <= self.appended) {
            self.in_flight.pop_front();
        }
        assert!(self.flushed <= self.appended && self.appended <= self.sent, "{self:?}");
    }
}
