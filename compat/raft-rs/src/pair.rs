//! One replica twice: our core and raft-rs get the same events, and must agree after each.

use ailurus_model::{Index, ReplicaId, Term};
use ailurus_raft::{
    AppendEntries, AppendResponse, EntryId, LogMatch, MemberIds, MessageBody, RaftAction, RaftEvent, RaftHardState,
    RaftMessage,
};
use raft::eraftpb::{Message as Theirs, MessageType};
use raft::{INVALID_ID, StateRole};

use crate::ours::{ELECTION_TIMEOUT, Entry, Log, Ours};
use crate::reference::{self, Disk, Reference};

/// A message of our core, with the message in which raft-rs says the same.
#[derive(Clone)]
pub struct Packet {
    /// The sender.
    pub from: ReplicaId,
    /// The receiver.
    pub to: ReplicaId,
    ours: RaftMessage,
    entries: Vec<Entry>,
    theirs: Theirs,
}

/// What both replicas have stored.
#[derive(Default)]
pub struct Stored {
    hard_state: RaftHardState,
    log: Log,
    disk: Disk,
    /// The committed index when the replica stopped.
    committed: Option<Index>,
}

/// A replica of our core and one of raft-rs with the same history.
pub struct Pair {
    id: ReplicaId,
    /// The clock of this replica's machine. Time also passes between two events, except that it
    /// never reaches the next timeout by itself.
    now: u64,
    ours: Ours,
    theirs: Reference,
    /// The last entry up to which raft-rs has accepted messages in this term (D11). An index of
    /// raft-rs.
    accepted: (u64, u64),
    /// When a message of the current leader last arrived.
    heard_at: u64,
}

impl Pair {
    /// Starts a replica from what its disk holds. It may know the committed index.
    pub fn start(id: ReplicaId, members: &MemberIds, stored: Stored, knows_committed: bool, seed: u64) -> Pair {
        let Stored { hard_state, log, disk, committed } = stored;
        let committed = committed.filter(|_| knows_committed).unwrap_or(Index(-1));
        let now = seed % ELECTION_TIMEOUT;
        let mut pair = Pair {
            id,
            now,
            ours: Ours::start(id, members, (hard_state, log), committed, (seed, now)),
            theirs: Reference::start(id, members, disk, committed),
            accepted: (0, 0),
            heard_at: 0,
        };
        pair.finish(false, Vec::new());
        pair
    }

    /// Stops the replica and returns what is stored.
    pub fn crash(self) -> Stored {
        let committed = Some(self.ours.raft.committed());
        Stored { hard_state: self.ours.hard_state, log: self.ours.log, disk: self.theirs.into_disk(), committed }
    }

    /// Returns whether clients can append entries here.
    pub fn takes_entries(&self) -> bool {
        self.ours.raft.leads_in().is_some()
    }

    /// Returns the number of committed entries.
    pub fn committed(&self) -> u64 {
        self.theirs.committed()
    }

    /// Returns the leader that this replica knows, with its term.
    pub fn leader(&self) -> Option<(Term, ReplicaId)> {
        self.ours.raft.leader().map(|leader| (self.ours.raft.term(), leader))
    }

    /// Returns the time until the next timeout.
    pub fn time_left(&self) -> u64 {
        self.ours.raft.next_time() - self.now
    }

    /// Lets time pass, at most until the next timeout.
    pub fn pass_time(&mut self, duration: u64) -> Vec<Packet> {
        let led = self.theirs.leads();
        self.now += duration;
        self.theirs.pass_time(duration);
        let actions = self.ours.step(self.now, RaftEvent::Time, &[]);
        self.finish(led, actions)
    }

    /// Appends an entry of a client.
    pub fn propose(&mut self, content: u64) -> Vec<Packet> {
        self.theirs.propose(content);
        let actions = self.ours.propose(self.now, content);
        self.finish(true, actions)
    }

    /// Asks the leader to hand over.
    pub fn transfer(&mut self, to: ReplicaId) -> Vec<Packet> {
        let led = self.theirs.leads();
        let actions = self.ours.step(self.now, RaftEvent::Transfer { to }, &[]);
        // D16
        if !actions.iter().any(|action| matches!(action, RaftAction::Refused(_))) {
            self.theirs.hear(reference::message(MessageType::MsgTransferLeader, to, self.id, Term(0)));
        }
        self.finish(led, actions)
    }

    /// Delivers a message.
    pub fn receive(&mut self, packet: Packet) -> Vec<Packet> {
        let led = self.theirs.leads();
        if matches!(packet.ours.body, MessageBody::AppendEntries(_) | MessageBody::Heartbeat)
            && packet.theirs.term >= self.theirs.raft.term
        {
            self.heard_at = self.now;
        }
        let Packet { from, ours: message, entries, theirs, .. } = packet;
        self.hear(&message.body, theirs);
        let actions = self.ours.step(self.now, RaftEvent::Received { from, message }, &entries);
        self.finish(led, actions)
    }

    // -- events of raft-rs -----------------------------------------------------------------------

    /// Delivers a message to raft-rs, whose counterpart of ours has this body.
    fn hear(&mut self, body: &MessageBody, message: Theirs) {
        // D5
        let is_leader_silent = !self.theirs.leads() && self.now >= self.heard_at + ELECTION_TIMEOUT;
        let raft = &mut self.theirs.raft;
        let is_current = message.term == raft.term;
        match body {
            // D1
            MessageBody::PreVoteResponse { granted: false }
            | MessageBody::VoteResponse { granted: false }
            | MessageBody::Outdated
                if message.term <= raft.term => {}
            // D3
            MessageBody::PreVoteResponse { granted: true } if message.term != raft.term + 1 => {}
            MessageBody::RequestVote { transfer: false, .. }
                if is_current && raft.leader_id != INVALID_ID && !is_leader_silent => {}
            MessageBody::RequestVote { .. } if is_current => self.hear_candidate(message),
            MessageBody::RequestPreVote { .. } | MessageBody::RequestVote { .. } if is_leader_silent => {
                self.hear_without_leader(message)
            }
            MessageBody::AppendEntries(_) if message.term >= raft.term => self.hear_entries(message),
            MessageBody::TimeoutNow if is_current && raft.state != StateRole::Leader => {
                // D7
                raft.become_follower(message.term, raft.leader_id);
                self.theirs.hear(message);
            }
            _ => self.theirs.hear(message),
        }
    }

    /// Delivers a request for votes in the current term.
    fn hear_candidate(&mut self, message: Theirs) {
        self.hear_without_leader(message);
        let raft = &mut self.theirs.raft;
        let has_voted = |said: &Theirs| said.get_msg_type() == MessageType::MsgRequestVoteResponse && !said.reject;
        // D6
        if raft.state == StateRole::PreCandidate && raft.msgs.last().is_some_and(has_voted) {
            raft.become_follower(raft.term, INVALID_ID);
        }
    }

    /// Delivers a message as if no leader were known.
    fn hear_without_leader(&mut self, message: Theirs) {
        let raft = &mut self.theirs.raft;
        let (term, leader) = (raft.term, std::mem::replace(&mut raft.leader_id, INVALID_ID));
        self.theirs.hear(message);
        if self.theirs.raft.term == term {
            self.theirs.raft.leader_id = leader;
        }
    }

    /// Delivers entries of the current leader, or of a new one.
    fn hear_entries(&mut self, mut message: Theirs) {
        let committed = self.theirs.committed();
        let last = message.index + message.entries.len() as u64;
        if message.index < committed && committed < last {
            // D12
            let mut entries = message.take_entries().into_vec();
            let known = entries.drain(..(committed - message.index) as usize).next_back();
            let at_committed = self.theirs.term_at(Index(committed as i64 - 1)).0 as u64;
            assert_eq!(known.map(|entry| entry.term), Some(at_committed), "a leader lacks a committed entry");
            (message.index, message.log_term) = (committed, at_committed);
            message.set_entries(entries.into());
        }
        let (from, to, term, commit) = (message.from, message.to, message.term, message.commit);
        self.theirs.hear(message);
        let answer = self.theirs.raft.msgs.last().filter(|answer| !answer.reject).map(|answer| answer.index);
        if let Some(accepted) = answer {
            // D11
            let before = if self.accepted.0 == term { self.accepted.1 } else { 0 };
            self.accepted = (term, accepted.max(before));
            let (from, to) = (ReplicaId(from), ReplicaId(to));
            let mut heartbeat = reference::message(MessageType::MsgHeartbeat, from, to, Term(term as i32));
            heartbeat.commit = commit.min(self.accepted.1);
            self.theirs.hear(heartbeat);
        }
    }

    // -- comparison ------------------------------------------------------------------------------

    /// Ends an event: both replicas must agree, and say the same. `led` is whether this replica was
    /// the leader before.
    fn finish(&mut self, led: bool, actions: Vec<RaftAction>) -> Vec<Packet> {
        let mut said = self.theirs.store_and_send();
        self.compare();
        self.align(led);
        let mut packets = Vec::new();
        for action in actions {
            if let RaftAction::Send { to, message } = action {
                let theirs = self.counterpart(to, &message, &mut said);
                let entries = self.ours.entries_of(&message).to_vec();
                packets.push(Packet { from: self.id, to, ours: message, entries, theirs });
            }
        }
        for rest in said {
            assert!(self.may_be_left(&rest), "differs: only raft-rs sends {rest:?}");
        }
        packets
    }

    fn compare(&self) {
        let (ours, theirs) = (&self.ours, &self.theirs);
        assert_eq!(ours.raft.term(), theirs.hard_state().term, "differs: term of {:?}", self.id);
        assert_eq!(ours.hard_state, theirs.hard_state(), "differs: vote of {:?}", self.id);
        assert_eq!(ours.raft.leader(), theirs.leader(), "differs: leader for {:?}", self.id);
        assert_eq!(reference::index(ours.raft.committed()), theirs.committed(), "differs: commit of {:?}", self.id);
        assert!(theirs.has_log(&ours.log), "differs: log of {:?}: {:?}", self.id, ours.log);
    }

    /// Gives raft-rs the timeout that our core has chosen, and lets a moment pass.
    fn align(&mut self, led: bool) {
        let left = self.time_left();
        let raft = &mut self.theirs.raft;
        if self.ours.raft.leads_in().is_some() {
            // D16
            raft.abort_leader_transfer();
        }
        if raft.state == StateRole::Leader {
            // D15
            raft.election_elapsed = (ELECTION_TIMEOUT - left) as usize;
            if !led && left < ELECTION_TIMEOUT {
                raft.mut_prs().iter_mut().for_each(|(_, progress)| progress.recent_active = true);
            }
        } else if raft.promotable() {
            let timeout = left as usize + raft.election_elapsed;
            let range = ELECTION_TIMEOUT as usize..2 * ELECTION_TIMEOUT as usize;
            assert!(range.contains(&timeout), "differs: {:?} waits for {timeout}", self.id);
            raft.set_randomized_election_timeout(timeout);
        }
        if left > 1 {
            self.now += 1;
            raft.election_elapsed += 1;
        }
    }

    /// Returns the message in which raft-rs says the same. Messages other than those of leaders are
    /// taken from what it has `said`.
    fn counterpart(&self, to: ReplicaId, message: &RaftMessage, said: &mut Vec<Theirs>) -> Theirs {
        let mut take = |kind| take(said, to, kind, message);
        match &message.body {
            MessageBody::RequestPreVote { last } => {
                let theirs = take(MessageType::MsgRequestPreVote).expect("differs: only ours asks for promises");
                self.check_request(*last, theirs)
            }
            MessageBody::RequestVote { last, transfer } => {
                let theirs = take(MessageType::MsgRequestVote).expect("differs: only ours asks for votes");
                assert_eq!(*transfer, !theirs.context.is_empty(), "differs: {theirs:?} takes over");
                self.check_request(*last, theirs)
            }
            MessageBody::PreVoteResponse { granted: true } => take(MessageType::MsgRequestPreVoteResponse)
                .filter(|theirs| !theirs.reject)
                .expect("differs: only ours gives a promise"),
            MessageBody::VoteResponse { granted: true } => take(MessageType::MsgRequestVoteResponse)
                .filter(|theirs| !theirs.reject)
                .expect("differs: only ours votes"),
            MessageBody::PreVoteResponse { granted: false }
            | MessageBody::VoteResponse { granted: false }
            | MessageBody::Outdated => {
                // D4, D8: raft-rs may have sent nothing. With a newer term, it sends this message.
                let kind = MessageType::MsgAppendResponse;
                take(kind).unwrap_or_else(|| reference::message(kind, self.id, to, message.term))
            }
            MessageBody::AppendResponse(answer) => {
                let theirs = take(MessageType::MsgAppendResponse).expect("differs: only ours answers");
                self.check_answer(answer, theirs)
            }
            MessageBody::HeartbeatResponse { .. } => {
                take(MessageType::MsgHeartbeatResponse).expect("differs: only ours is alive")
            }
            MessageBody::AppendEntries(append) => self.entries(to, message.term, append),
            MessageBody::Heartbeat => {
                self.check_complete(to);
                assert_eq!(self.theirs.committed(), reference::index(self.ours.log.last()), "differs: heartbeat");
                reference::message(MessageType::MsgHeartbeat, self.id, to, message.term)
            }
            MessageBody::TimeoutNow => {
                self.check_complete(to);
                reference::message(MessageType::MsgTimeoutNow, self.id, to, message.term)
            }
        }
    }

    fn check_request(&self, last: EntryId, mut theirs: Theirs) -> Theirs {
        let ours = (reference::index(last.index), last.term.0 as u64);
        assert_eq!(ours, (theirs.index, theirs.log_term), "differs: last entry of {:?}", self.id);
        // D9
        theirs.commit = 0;
        theirs
    }

    /// Checks that the leader of raft-rs also knows that a follower has all entries.
    fn check_complete(&self, to: ReplicaId) {
        let progress = self.theirs.raft.prs().get(to.0).expect("it is a member");
        assert_eq!(progress.matched, reference::index(self.ours.log.last()), "differs: position of {to:?}");
    }

    fn check_answer(&self, answer: &AppendResponse, mut theirs: Theirs) -> Theirs {
        match answer.position {
            LogMatch::Agrees { appended, flushed } => {
                assert!(!theirs.reject && appended == flushed, "differs: only ours accepts, {theirs:?}");
                // D11
                theirs.index = self.accepted.1;
                assert_eq!(reference::index(appended), theirs.index, "differs: position of {:?}", self.id);
            }
            LogMatch::Differs { candidate } => {
                assert!(theirs.reject, "differs: only ours refuses, {theirs:?}");
                let ours = (reference::index(candidate.index), candidate.term.0 as u64);
                let hint = (theirs.reject_hint, theirs.log_term);
                // D13
                let is_later = ours.0 > theirs.index && hint.0 == theirs.index && hint.1 <= ours.1;
                assert!(ours == hint || is_later, "differs: {:?} names {ours:?} and {hint:?}", self.id);
            }
        }
        theirs
    }

    /// Returns a message with entries of raft-rs's log (D10).
    fn entries(&self, to: ReplicaId, term: Term, append: &AppendEntries) -> Theirs {
        let previous = append.previous;
        assert_eq!(previous.term, self.theirs.term_at(previous.index), "differs: term before the entries");
        assert!(reference::index(append.committed) <= self.theirs.committed(), "differs: {append:?}");
        let mut message = reference::message(MessageType::MsgAppend, self.id, to, term);
        message.index = reference::index(previous.index);
        message.log_term = previous.term.0 as u64;
        message.commit = reference::index(append.committed);
        let (mut after, mut entries) = (previous.index, Vec::new());
        for span in &append.entries {
            let theirs = self.theirs.entries(after, span.last);
            assert!(theirs.iter().all(|entry| entry.term == span.term.0 as u64), "differs: {append:?}, {theirs:?}");
            entries.extend_from_slice(theirs);
            after = span.last;
        }
        message.set_entries(entries.into());
        message
    }

    /// Returns whether raft-rs may send a message without a counterpart.
    fn may_be_left(&self, message: &Theirs) -> bool {
        match message.get_msg_type() {
            // D10, D11, D16
            MessageType::MsgAppend
            | MessageType::MsgHeartbeat
            | MessageType::MsgHeartbeatResponse
            | MessageType::MsgTimeoutNow => true,
            // D1, D2
            MessageType::MsgRequestPreVoteResponse => message.reject || message.term == self.theirs.raft.term,
            MessageType::MsgRequestVoteResponse => message.reject,
            _ => false,
        }
    }
}

/// Removes and returns the message of this kind to `to`. It must have the same term as ours.
fn take(said: &mut Vec<Theirs>, to: ReplicaId, kind: MessageType, ours: &RaftMessage) -> Option<Theirs> {
    let place = said.iter().position(|message| message.to == to.0 && message.get_msg_type() == kind)?;
    let theirs = said.remove(place);
    assert_eq!(ours.term.0 as u64, theirs.term, "differs: {ours:?}, {theirs:?}");
    Some(theirs)
}
