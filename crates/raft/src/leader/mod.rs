//! A leader appends entries, commits what a majority has flushed, answers reads, and hands over to
//! another voter.
//!
//! Reading order: `progress` (the knowledge about one follower), `reads` (the reads that wait),
//! this file, `replication` (the messages to one follower), and `membership` (changes of members).

mod membership;
pub(crate) mod progress;
pub(crate) mod reads;
mod replication;

use ailurus_model::{Index, ReplicaId};

use crate::event::{ProtocolEntry, RaftAction, RaftEvent};
use crate::message::{AppendResponse, MessageBody};
use crate::state::{LeaderState, Raft, RaftRole, StepContext};
use crate::terms::TermSpan;
use progress::FollowerProgress;
use reads::{PendingRead, PendingReads};

impl Raft {
    /// Becomes the leader of the current term.
    pub(crate) fn become_leader(&mut self, step: &mut StepContext<'_>) {
        let last = self.log.last().index;
        let others = self.members.current().iter().filter(|member| *member != self.id);
        let leadership = LeaderState {
            term_start: last.next(),
            peers: others.map(|member| (member, FollowerProgress::new(last, step.now))).collect(),
            round: 0,
            next_round_at: self.options.round_after(step.now),
            changed_in: 0,
            transfer: None,
            handed_over_in: 0,
            reads: PendingReads::default(),
        };
        self.role = RaftRole::Leader(Box::new(leadership));
        self.leader = Some(self.id);
        self.visible = self.committed;
        step.act(RaftAction::Changed { term: self.hard_state.term, leader: self.leader });
        self.append_control(step, ProtocolEntry::TermStart);
        self.begin_round(step);
    }

    pub(crate) fn append_control(&mut self, step: &mut StepContext<'_>, control: ProtocolEntry) {
        let index = self.log.last().index.next();
        self.append(index);
        step.control = Some(index);
        step.act(RaftAction::AppendControl { index, control });
    }

    /// Adds entries of the current term at the end of the log.
    fn append(&mut self, last: Index) {
        self.log.append(TermSpan { term: self.hard_state.term, last });
        self.note_change();
    }

    /// Remembers that the other members need to hear of a change.
    pub(crate) fn note_change(&mut self) {
        if let RaftRole::Leader(leadership) = &mut self.role {
            leadership.changed_in = leadership.round;
        }
    }

    pub(crate) fn on_proposed(&mut self, step: &mut StepContext<'_>, last: Index) {
        assert!(self.leads_in().is_some(), "only a leader appends entries of clients");
        self.append(last);
        self.advance(step);
    }

    /// Ends a transfer that takes too long, and contacts all members when it is time. A leader that
    /// a majority does not answer steps down instead, because there may be another one.
    pub(crate) fn on_leader_time(&mut self, step: &mut StepContext<'_>) {
        let RaftRole::Leader(leadership) = &mut self.role else { return };
        if let Some((to, _)) = leadership.transfer.take_if(|(_, until)| step.now >= *until) {
            step.act(RaftAction::Refused(RaftEvent::Transfer { to }));
        }
        if step.now < leadership.next_round_at {
            return;
        }
        // Only this function moves the timer. If the rounds of reads did, they could keep it from
        // ever being due.
        leadership.next_round_at = self.options.round_after(step.now);
        if self.hears_majority(step.now) {
            self.begin_round(step);
        } else {
            self.become_follower(step, self.hard_state.term, None);
        }
    }

    /// Returns whether a majority has answered this leader within the election timeout.
    pub(crate) fn hears_majority(&self, now: u64) -> bool {
        let RaftRole::Leader(leadership) = &self.role else { return false };
        let hears = |voter: &ReplicaId| {
            *voter == self.id
                || leadership.progress(*voter).is_some_and(|peer| peer.heard_at + self.options.election_timeout > now)
        };
        let members = self.members.current();
        members.is_majority(members.voters.iter().filter(|voter| hears(voter)).count())
    }

    /// Sends a message to every member, which also tells that this leader still leads.
    fn begin_round(&mut self, step: &mut StepContext<'_>) {
        let RaftRole::Leader(leadership) = &mut self.role else { return };
        leadership.round += 1;
        for place in 0..leadership.peers.len() {
            self.contact(step, place);
        }
        self.advance(step);
    }

    pub(crate) fn on_append_response(&mut self, step: &mut StepContext<'_>, from: ReplicaId, answer: &AppendResponse) {
        self.on_answer(step, from, answer);
        self.advance(step);
    }

    pub(crate) fn on_heartbeat_response(&mut self, step: &mut StepContext<'_>, from: ReplicaId, complete: bool) {
        let Some(peer) = self.peer(from) else { return };
        peer.heard_at = step.now;
        if !complete {
            self.note_change();
        }
    }

    /// Does what has become possible: commits, answers reads, sends entries, and hands over.
    pub(crate) fn advance(&mut self, step: &mut StepContext<'_>) {
        self.commit(step);
        self.answer_reads(step);
        let RaftRole::Leader(leadership) = &self.role else { return };
        for place in 0..leadership.peers.len() {
            self.send_entries(step, place);
        }
        self.hand_over(step);
    }

    /// Commits what is durable at a majority, if it includes an entry of this term (S9).
    fn commit(&mut self, step: &mut StepContext<'_>) {
        let RaftRole::Leader(leadership) = &self.role else { return };
        let term_start = leadership.term_start;
        let flushed = self.reached_by_majority(self.flushed, |peer| peer.flushed);
        if flushed >= term_start && flushed > self.committed {
            self.on_committed(step, flushed);
            self.note_change();
        }
        if self.options.early_answers {
            let in_memory = self.reached_by_majority(self.log.last().index, |peer| peer.appended);
            if in_memory >= term_start && in_memory > self.visible {
                self.visible = in_memory;
                step.act(RaftAction::Visible(in_memory));
            }
        }
        let is_removed = !self.members.current().is_voter(self.id);
        if is_removed && self.committed >= self.members.changed_at() {
            // The change is committed, so the others can go on without this replica (S14).
            self.become_follower(step, self.hard_state.term, None);
        }
    }

    /// Returns the greatest index that a majority of the voters has reached.
    fn reached_by_majority(&self, own: Index, of_peer: impl Fn(&FollowerProgress) -> Index) -> Index {
        let RaftRole::Leader(leadership) = &self.role else { return Index(-1) };
        self.members.current().reached_by_majority(|voter| match voter == self.id {
            true => own,
            false => leadership.progress(voter).map_or(Index(-1), &of_peer),
        })
    }

    /// Takes a read, which may be answered once a majority has answered a new round. Reads that
    /// arrive during that round wait for the next one together.
    pub(crate) fn on_read(&mut self, step: &mut StepContext<'_>, token: u64) {
        let RaftRole::Leader(leadership) = &mut self.role else {
            return step.act(RaftAction::Refused(RaftEvent::Read { token }));
        };
        // Before the first entry of the term is committed, the leader does not know the end of what
        // earlier leaders committed.
        let index = self.committed.max(leadership.term_start);
        let is_first = leadership.reads.first().is_none();
        leadership.reads.add(PendingRead { token, round: leadership.round + 1, index });
        if is_first {
            self.begin_round(step);
        }
    }

    fn answer_reads(&mut self, step: &mut StepContext<'_>) {
        let RaftRole::Leader(leadership) = &self.role else { return };
        if leadership.reads.first().is_none() {
            return;
        }
        let answered = self.reached_by_majority(Index(i64::MAX), |peer| Index(peer.round as i64));
        let answered = u64::try_from(answered.0).unwrap_or(0);
        let RaftRole::Leader(leadership) = &mut self.role else { return };
        while let Some(read) = leadership.reads.take_ready(answered, self.committed) {
            step.act(RaftAction::ReadAt { token: read.token, index: read.index });
        }
        if leadership.reads.first().is_some_and(|read| read.round > leadership.round) {
            self.begin_round(step);
        }
    }

    pub(crate) fn on_transfer(&mut self, step: &mut StepContext<'_>, to: ReplicaId) {
        let until = step.now + self.options.election_timeout;
        // No transfer begins while the members change (S15).
        let is_possible = self.members_are_committed() && self.members.current().is_voter(to);
        match &mut self.role {
            RaftRole::Leader(leadership) if is_possible && to != self.id && leadership.transfer.is_none() => {
                leadership.transfer = Some((to, until));
                leadership.handed_over_in = 0;
                self.hand_over(step);
            }
            _ => step.act(RaftAction::Refused(RaftEvent::Transfer { to })),
        }
    }

    /// Lets the chosen voter take over once it has all entries. Until then this leader accepts no
    /// more entries. The request can be lost, so each round repeats it once.
    fn hand_over(&mut self, step: &mut StepContext<'_>) {
        let RaftRole::Leader(leadership) = &mut self.role else { return };
        let Some((to, _)) = leadership.transfer else { return };
        let has_all = |peer: &FollowerProgress| peer.appended == self.log.last().index;
        if leadership.handed_over_in < leadership.round && leadership.progress(to).is_some_and(has_all) {
            leadership.handed_over_in = leadership.round;
            step.send(to, self.hard_state.term, MessageBody::TimeoutNow);
        }
    }
}
