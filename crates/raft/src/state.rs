//! The state of one replica, and the changes that all parts of the protocol share.

use ailurus_model::{Index, ReplicaId, Term};

use crate::event::{Entries, RaftAction, RaftEvent, RaftOptions, Restored};
use crate::leader::progress::FollowerProgress;
use crate::leader::reads::PendingReads;
use crate::members::{MemberIds, MembersHistory};
use crate::message::{MessageBody, RaftHardState, RaftMessage};
use crate::terms::TermTable;

/// One replica of a log. See the [crate documentation](crate).
///
/// Invariants: `committed <= agreed`, and both are in the log, like `flushed`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Raft {
    pub(crate) id: ReplicaId,
    pub(crate) options: RaftOptions,
    random: u64,
    pub(crate) hard_state: RaftHardState,
    /// The last state that is known to be durable.
    pub(crate) saved: RaftHardState,
    pub(crate) log: TermTable,
    pub(crate) members: MembersHistory,
    /// Number of truncations and replacements that this replica has requested.
    pub(crate) truncations: u32,
    pub(crate) flushed: Index,
    pub(crate) committed: Index,
    /// Only for a leader: the last index that consumers may read.
    pub(crate) visible: Index,
    pub(crate) role: RaftRole,
    pub(crate) leader: Option<ReplicaId>,
    /// When a message of the current leader last arrived.
    pub(crate) heard_at: u64,
    /// The time without a leader after which this replica begins an election. Chosen at random.
    pub(crate) randomized_timeout: u64,
    pub(crate) election_at: u64,
    /// Entries that agree with those of the current leader. Starts at `committed` in each term.
    pub(crate) agreed: Index,
    /// The attempt and round of the leader's last message with entries, if it is not answered yet.
    pub(crate) unanswered: Option<(u32, u64)>,
}

/// The part that a replica has in its current term.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum RaftRole {
    /// Takes entries from the leader, if there is one.
    Follower,
    /// Asks whether an election would succeed. Has these pre-votes.
    PreCandidate(Vec<ReplicaId>),
    /// Asks for votes once its own vote is durable. Has these votes.
    Candidate {
        votes: Vec<ReplicaId>,
        /// The leader has asked this replica to take over.
        transfer: bool,
    },
    /// Appends entries and sends them to the others.
    Leader(Box<LeaderState>),
}

/// The state of a leader.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct LeaderState {
    /// The index of the first entry of the term.
    pub(crate) term_start: Index,
    pub(crate) peers: Vec<(ReplicaId, FollowerProgress)>,
    /// The number of the latest round of messages to all members.
    pub(crate) round: u64,
    pub(crate) next_round_at: u64,
    /// The round in which the log or the committed position last changed. A member that has
    /// answered a later one knows everything.
    pub(crate) changed_in: u64,
    /// The voter that is to take over, and when the attempt is given up.
    pub(crate) transfer: Option<(ReplicaId, u64)>,
    /// The round in which that voter was last asked to take over, or 0.
    pub(crate) handed_over_in: u64,
    pub(crate) reads: PendingReads,
}

impl LeaderState {
    /// Returns the progress of a member other than the leader.
    pub(crate) fn progress(&self, member: ReplicaId) -> Option<&FollowerProgress> {
        self.peers.iter().find(|(peer, _)| *peer == member).map(|(_, progress)| progress)
    }
}

/// The time, the log and the results of one event.
pub(crate) struct StepContext<'a> {
    pub(crate) now: u64,
    pub(crate) entries: &'a dyn Entries,
    /// The entry of the protocol that this event has appended. The host does not have it yet.
    pub(crate) control: Option<Index>,
    pub(crate) actions: &'a mut Vec<RaftAction>,
}

impl StepContext<'_> {
    /// Returns the last index of a message with the entries after `after`.
    pub(crate) fn end_of_message(&self, after: Index) -> Index {
        match self.control {
            Some(control) if after.next() == control => control,
            _ => self.entries.end_of_message(after),
        }
    }

    /// Returns whether the entries after `after` may be sent to a member now.
    pub(crate) fn may_send(&self, to: ReplicaId, after: Index) -> bool {
        self.control == Some(after.next()) || self.entries.may_send(to, after)
    }

    /// Adds an action.
    pub(crate) fn act(&mut self, action: RaftAction) {
        self.actions.push(action);
    }

    /// Adds an action that sends a message.
    pub(crate) fn send(&mut self, to: ReplicaId, term: Term, body: MessageBody) {
        self.act(RaftAction::Send { to, message: RaftMessage { term, body } });
    }
}

impl Raft {
    /// Returns a replica that starts at `now`. Timeouts vary with `seed`, which should differ
    /// between the replicas of a log.
    pub fn new(id: ReplicaId, options: RaftOptions, restored: Restored, seed: u64, now: u64) -> Raft {
        let Restored { hard_state, log, members, committed } = restored;
        let last = log.last();
        assert!(log.base().index <= committed && committed <= last.index, "{committed} is not in the log {log:?}");
        // Entries are appended in a term that may not be stored yet (S11).
        let hard_state =
            if last.term > hard_state.term { RaftHardState { term: last.term, vote: None } } else { hard_state };
        let mut raft = Raft {
            id,
            options,
            random: seed,
            hard_state,
            saved: hard_state,
            flushed: last.index,
            log,
            members,
            truncations: 0,
            committed,
            visible: committed,
            role: RaftRole::Follower,
            leader: None,
            heard_at: 0,
            randomized_timeout: 0,
            election_at: 0,
            agreed: committed,
            unanswered: None,
        };
        raft.wait_for_leader(now);
        // A single voter need not wait for others.
        if raft.members.current().voters == [id] {
            raft.election_at = now;
        }
        raft
    }

    /// Returns the current term.
    pub fn term(&self) -> Term {
        self.hard_state.term
    }

    /// Returns the leader of the current term, if it is known.
    pub fn leader(&self) -> Option<ReplicaId> {
        self.leader
    }

    /// Returns the term in which the host may append entries now, if this replica leads and takes
    /// entries. Must be asked in the same step in which the entries are appended (S7).
    pub fn leads_in(&self) -> Option<Term> {
        match &self.role {
            RaftRole::Leader(leadership) if leadership.transfer.is_none() => Some(self.hard_state.term),
            _ => None,
        }
    }

    /// Returns the last committed index that this replica knows.
    pub fn committed(&self) -> Index {
        self.committed
    }

    /// Returns the terms of the log.
    pub fn log(&self) -> &TermTable {
        &self.log
    }

    /// Returns the current members.
    pub fn members(&self) -> &MemberIds {
        self.members.current()
    }

    /// Returns the latest members that are known to be committed.
    pub fn committed_members(&self) -> &MemberIds {
        self.members.at(self.committed)
    }

    /// Returns the last index up to which another member has flushed the log, and when the member
    /// last answered. Returns `None` unless this replica leads and knows the member.
    pub fn progress(&self, member: ReplicaId) -> Option<(Index, u64)> {
        let RaftRole::Leader(leadership) = &self.role else { return None };
        leadership.progress(member).map(|peer| (peer.flushed, peer.heard_at))
    }

    /// Returns the last index that another member has in its log, flushed or not. Returns `None`
    /// unless this replica leads and knows the member.
    pub fn appended(&self, member: ReplicaId) -> Option<Index> {
        let RaftRole::Leader(leadership) = &self.role else { return None };
        leadership.progress(member).map(|peer| peer.appended)
    }

    /// Returns the latest round that this leader has begun, and the latest one that another member
    /// has answered.
    pub fn rounds(&self, member: ReplicaId) -> Option<(u64, u64)> {
        let RaftRole::Leader(leadership) = &self.role else { return None };
        leadership.progress(member).map(|peer| (leadership.round, peer.round))
    }

    /// Returns the last index that consumers may read, if this replica leads.
    pub fn visible(&self) -> Index {
        self.visible
    }

    /// Returns whether the current members are committed.
    pub fn members_are_committed(&self) -> bool {
        self.members.changed_at() <= self.committed
    }

    /// Returns the index after which entries have yet to be sent to a member that answers. Returns
    /// `None` if all entries were sent, or if this replica does not lead.
    pub fn unsent_after(&self, now: u64) -> Option<Index> {
        let RaftRole::Leader(leadership) = &self.role else { return None };
        let answering = leadership.peers.iter().filter(|(_, peer)| now < peer.heard_at + self.options.election_timeout);
        answering.map(|(_, peer)| peer.sent).min().filter(|sent| *sent < self.log.last().index)
    }

    /// Changes [`RaftOptions::early_answers`].
    pub fn set_early_answers(&mut self, early_answers: bool) {
        self.options.early_answers = early_answers;
    }

    /// Ends the wait for a leader, if none is known: the next [`RaftEvent::Time`] begins a
    /// pre-vote. An election that is in progress is left alone.
    pub fn stop_waiting(&mut self, now: u64) {
        if self.leader.is_none() && !matches!(self.role, RaftRole::Candidate { .. }) {
            self.election_at = now;
        }
    }

    /// Returns when the next [`RaftEvent::Time`] is due.
    pub fn next_time(&self) -> u64 {
        match &self.role {
            RaftRole::Leader(leadership) => leadership.next_round_at,
            _ => self.election_at,
        }
    }

    /// Moves all timers to another clock, which shows `to` when the former one shows `from`.
    pub fn change_clock(&mut self, from: u64, to: u64) {
        let shift = |time: &mut u64| *time = (*time + to).saturating_sub(from);
        shift(&mut self.heard_at);
        shift(&mut self.election_at);
        if let RaftRole::Leader(leadership) = &mut self.role {
            leadership.next_round_at = self.options.round_after(to);
            leadership.transfer.iter_mut().for_each(|(_, until)| shift(until));
            leadership.peers.iter_mut().for_each(|(_, peer)| shift(&mut peer.heard_at));
        }
    }

    /// Sets all timers to zero, so that a search can recognise states that differ only in time.
    #[doc(hidden)]
    pub fn forget_time(&mut self) {
        (self.random, self.heard_at, self.randomized_timeout, self.election_at) = (0, 0, 0, 0);
        if let RaftRole::Leader(leadership) = &mut self.role {
            leadership.next_round_at = 0;
            leadership.peers.iter_mut().for_each(|(_, peer)| peer.heard_at = 0);
        }
    }

    /// Waits for a leader for a new random time.
    pub(crate) fn wait_for_leader(&mut self, now: u64) {
        // SplitMix64.
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut value = self.random;
        value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        value ^= value >> 31;
        self.randomized_timeout = self.options.election_timeout + value % self.options.election_timeout;
        self.election_at = now + self.randomized_timeout;
    }

    /// Returns whether there is a leader that must not be disturbed.
    pub fn has_leader(&self, now: u64) -> bool {
        match self.role {
            RaftRole::Leader(_) => true,
            _ => self.leader.is_some() && now < self.heard_at + self.options.election_timeout,
        }
    }

    /// Becomes a follower in `term`.
    pub(crate) fn become_follower(&mut self, step: &mut StepContext<'_>, term: Term, leader: Option<ReplicaId>) {
        assert!(term >= self.hard_state.term, "term {term} is older than {}", self.hard_state.term);
        if term > self.hard_state.term {
            self.save(step, RaftHardState { term, vote: None });
        }
        if let RaftRole::Leader(leadership) = std::mem::replace(&mut self.role, RaftRole::Follower) {
            let reads = leadership.reads.into_iter();
            reads.for_each(|read| step.act(RaftAction::Refused(RaftEvent::Read { token: read.token })));
        }
        self.wait_for_leader(step.now);
        self.leader = leader;
        step.act(RaftAction::Changed { term, leader });
    }

    /// Changes the term or the vote. In a new term, nothing is known about the leader's log except
    /// that it has all committed entries.
    pub(crate) fn save(&mut self, step: &mut StepContext<'_>, state: RaftHardState) {
        if state.term > self.hard_state.term {
            self.agreed = self.committed;
            self.unanswered = None;
        }
        self.hard_state = state;
        step.act(RaftAction::Save(state));
    }

    /// Moves the committed position forward.
    pub(crate) fn on_committed(&mut self, step: &mut StepContext<'_>, committed: Index) {
        assert!(committed > self.committed && committed <= self.log.last().index, "{committed} is not in the log");
        self.committed = committed;
        self.agreed = self.agreed.max(committed);
        self.visible = self.visible.max(committed);
        step.act(RaftAction::Committed(committed));
    }
}
