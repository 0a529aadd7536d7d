//! An idle log exchanges the same heartbeats in every round. Its host may then stop sending
//! timer events, and confirm in a cheaper way that the other members are still there.
//!
//! Only timers depend on this module, and safety depends on no timer.

use ailurus_model::ReplicaId;

use crate::leader::progress::FollowerProgress;
use crate::state::{Raft, RaftRole};

/// Number of rounds without a change after which a leader is idle.
const IDLE_ROUNDS: u64 = 8;

impl Raft {
    /// Returns whether all entries are flushed and committed, and only heartbeats are left to
    /// exchange. For a leader, each member must either be [absent](Raft::is_absent), or have all
    /// entries and know that they are committed. The leader and the voters that answer must be
    /// a majority.
    pub fn is_settled(&self, now: u64) -> bool {
        let last = self.log.last().index;
        let is_complete = self.committed == last && self.flushed == last;
        match &self.role {
            RaftRole::Follower => is_complete && self.leader.is_some(),
            RaftRole::Leader(leadership) if is_complete && leadership.round > leadership.changed_in => {
                let knows_all = |peer: &FollowerProgress| {
                    peer.is_found && peer.flushed == last && peer.round > leadership.changed_in
                };
                let has_no_task = leadership.transfer.is_none() && leadership.reads.first().is_none();
                let mut present = leadership.peers.iter().filter(|(member, _)| !self.is_absent(*member, now));
                has_no_task && present.all(|(_, peer)| knows_all(peer)) && self.hears_majority(now)
            }
            RaftRole::Leader(_) | RaftRole::PreCandidate(_) | RaftRole::Candidate { .. } => false,
        }
    }

    /// Returns whether this replica is [settled](Raft::is_settled). A leader must have had no
    /// change for several rounds, and the members that are not absent must have answered the last
    /// one.
    pub fn is_idle(&self, now: u64) -> bool {
        let RaftRole::Leader(leadership) = &self.role else { return self.is_settled(now) };
        let answers = |peer: &FollowerProgress| now < peer.heard_at + 2 * self.options.round_interval;
        leadership.round > leadership.changed_in + IDLE_ROUNDS
            && leadership.peers.iter().all(|(member, peer)| answers(peer) || self.is_absent(*member, now))
            && self.is_settled(now)
    }

    /// Returns whether this replica leads, and `member` has not answered for an election timeout.
    pub fn is_absent(&self, member: ReplicaId, now: u64) -> bool {
        self.progress(member).is_some_and(|(_, heard_at)| now >= heard_at + self.options.election_timeout)
    }

    /// Records that `member` has confirmed the current leadership at the time `at`, as if a
    /// heartbeat or its answer had arrived then. A leader checks its members before it is idle
    /// again.
    pub fn note_heard(&mut self, member: ReplicaId, at: u64) {
        if let Some(peer) = self.peer(member) {
            peer.heard_at = peer.heard_at.max(at);
            self.note_change();
        } else if self.leader == Some(member) && at > self.heard_at {
            (self.heard_at, self.election_at) = (at, at + self.randomized_timeout);
        }
    }
}
