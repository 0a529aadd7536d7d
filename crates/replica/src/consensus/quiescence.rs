//! The replicas of an idle log become quiescent: their cores get no events, and
//! [pulses](crate::transport::pulses) take the place of their heartbeats. Members that do not
//! answer are left out, and get [occasional heartbeats](crate::transport::absent).
//!
//! Invariant: the term, the role, the members and the routes of a quiescent replica do not change.
//! It resumes before any event that could change them.

use ailurus_model::{ReplicaId, Term};
use ailurus_raft::{AppendResponse, LogMatch, MessageBody};
use ailurus_rt as rt;

use super::Consensus;
use super::routes::Route;
use crate::format::memos::MemoBody;
use crate::transport::network::ShardAddress;
use crate::transport::pulses::Pair;

impl Consensus {
    /// Returns whether this replica is quiescent.
    pub(crate) fn is_quiescent(&self) -> bool {
        self.is_quiescent.get()
    }

    /// Makes this idle replica quiescent. A leader asks its followers to do the same.
    pub(super) fn quiesce(&self, now: u64) {
        assert!(!self.is_quiescent.replace(true), "a replica is in each set of pairs once");
        self.links.activity.borrow_mut().deactivate(self.own.replica);
        // Only absent members can lack entries, and the tail is not kept for them.
        self.log.hold_tail(None);
        self.for_each_pair(|pair, route| {
            route.is_absent.set(self.core().is_absent(pair.other, now));
            if route.is_absent.get() {
                rt::rare!("replica: a leader becomes quiescent without a member");
                return route.link.absent.borrow_mut().add(pair);
            }
            route.link.pulses.borrow_mut().pairs(self.is_elected()).add(pair, now);
            if self.is_elected() {
                self.send(pair.other, pair.term, MemoBody::Quiesce);
            }
        });
    }

    /// Becomes quiescent at the request of a leader, or refuses.
    pub(super) fn on_quiesce(&self, now: u64, leader: ReplicaId, term: Term) {
        let follows = self.core().term() == term && self.core().leader() == Some(leader);
        if follows && self.may_quiesce(now) {
            self.raft.borrow_mut().note_heard(leader, now);
            self.quiesce(now);
        } else {
            rt::rare!("replica: a follower refuses to become quiescent");
            self.send(leader, term, MemoBody::Resume);
        }
    }

    /// Handles the expiry of a set of pairs. A leader that has a majority without this set stays
    /// quiescent, and counts the member as absent after an election timeout. Others resume.
    pub(crate) fn on_unconfirmed(&self, now: u64) {
        let expiry = self.links.expiry(now);
        let is_confirmed = |route: &Route| route.link.pulses.borrow_mut().pairs(true).is_confirmed_since(expiry);
        if !self.is_quiescent()
            || !self.is_elected()
            || !self.has_majority(|it| !it.is_absent.get() && is_confirmed(it))
        {
            return self.resume(None);
        }
        self.for_each_pair(|pair, route| {
            if route.is_absent.get() || is_confirmed(route) {
                return;
            }
            let mut pulses = route.link.pulses.borrow_mut();
            self.raft.borrow_mut().note_heard(pair.other, pulses.pairs(true).confirmed_at());
            if self.core().is_absent(pair.other, now) {
                rt::rare!("replica: a quiescent leader loses a member");
                pulses.pairs(true).remove(pair);
                route.is_absent.set(true);
                route.link.absent.borrow_mut().add(pair);
                self.links.activity.borrow_mut().note_changed(self.own.replica);
            }
        });
    }

    /// Returns whether this replica and the others for which `counts` is true are a majority.
    fn has_majority(&self, counts: impl Fn(&Route) -> bool) -> bool {
        let (core, routes) = (self.core(), self.routes.borrow());
        let counts = |voter: &&ReplicaId| **voter == self.own.replica || routes.get(**voter).is_some_and(&counts);
        core.members().is_majority(core.members().voters.iter().filter(counts).count())
    }

    /// Returns whether this quiescent replica drops a memo of `sender`, because it changes nothing.
    ///
    /// If an answer takes longer than a round, some are on their way whenever a leader becomes
    /// quiescent. If they resumed it, the heartbeats that delay the answers would never end.
    pub(super) fn stays_quiescent(
        &self,
        now: u64,
        sender: (ReplicaId, ShardAddress),
        term: Term,
        body: &MemoBody,
    ) -> bool {
        let (MemoBody::Core(body, _), core) = (body, self.core()) else { return false };
        let is_known = |route: &Route| !route.is_absent.get() && route.link.to == sender.1;
        let is_late_answer = || term == core.term() && self.routes.borrow().get(sender.0).is_some_and(is_known);
        match body {
            // The replicas of a broker that returns ask for pre-votes, until their leaders answer.
            MessageBody::RequestPreVote { .. } => {
                !self.is_elected() && core.leader().is_some_and(|leader| self.hears_pulses(leader, now))
            }
            MessageBody::AppendResponse(AppendResponse { position: LogMatch::Agrees { flushed, .. }, .. }) => {
                *flushed == core.log().last().index && is_late_answer()
            }
            MessageBody::HeartbeatResponse { complete: true }
            | MessageBody::PreVoteResponse { .. }
            | MessageBody::VoteResponse { .. } => is_late_answer(),
            _ => false,
        }
    }

    /// Resumes this replica if it is quiescent, and tells the other replicas except `resumed`.
    #[inline]
    pub(crate) fn resume(&self, resumed: Option<ReplicaId>) {
        if self.is_quiescent.take() {
            self.leave_pairs(resumed);
        }
    }

    #[cold]
    fn leave_pairs(&self, resumed: Option<ReplicaId>) {
        self.links.activity.borrow_mut().activate(self.own.replica);
        self.for_each_pair(|pair, route| {
            if route.is_absent.take() {
                return route.link.absent.borrow_mut().remove(pair);
            }
            let mut pulses = route.link.pulses.borrow_mut();
            let pairs = pulses.pairs(self.is_elected());
            pairs.remove(pair);
            self.raft.borrow_mut().note_heard(pair.other, pairs.confirmed_at());
            if resumed != Some(pair.other) {
                self.send(pair.other, pair.term, MemoBody::Resume);
            }
        });
    }

    /// Returns whether this replica is quiescent, and a pulse has confirmed its pair with `other`
    /// within the election timeout.
    pub(super) fn hears_pulses(&self, other: ReplicaId, now: u64) -> bool {
        let confirmed_at = |route: &Route| route.link.pulses.borrow_mut().pairs(self.is_elected()).confirmed_at();
        let timeout = self.links.config.options().election_timeout;
        let is_recent = |route: &Route| !route.is_absent.get() && now < confirmed_at(route) + timeout;
        self.is_quiescent() && self.routes.borrow().get(other).map(is_recent) == Some(true)
    }

    /// Calls `visit` for each pair of this replica, with the route to the other replica.
    fn for_each_pair(&self, visit: impl Fn(Pair, &Route)) {
        let (own, leads, term) = (self.own.replica, self.is_elected(), self.core().term());
        let is_paired = |route: &&Route| match leads {
            true => self.core().progress(route.replica).is_some(),
            false => self.core().leader() == Some(route.replica),
        };
        for route in self.routes.borrow().iter().filter(is_paired) {
            visit(Pair { own, other: route.replica, term }, route);
        }
    }
}
