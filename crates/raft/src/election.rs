//! Elections: a replica first asks whether it would win, then votes for itself and asks for votes.

use ailurus_model::{ReplicaId, Term};

use crate::event::Action;
use crate::message::{Body, HardState};
use crate::state::{Raft, Role, Turn};
use crate::terms::EntryId;

impl Raft {
    /// Asks the other voters whether they would vote for this replica. Without a majority nothing
    /// changes, so a replica that was cut off does not disturb the others when it returns.
    pub(crate) fn begin_pre_vote(&mut self, turn: &mut Turn<'_>) {
        self.wait_for_leader(turn.now);
        if !self.members.may_lead(self.id, self.committed) {
            return;
        }
        if self.leader.take().is_some() {
            turn.act(Action::Changed { term: self.hard_state.term, leader: None });
        }
        self.role = Role::PreCandidate(vec![self.id]);
        if self.is_majority(&[self.id]) {
            return self.begin_election(turn, false);
        }
        let (term, last) = (Term(self.hard_state.term.0 + 1), self.log.last());
        self.ask_voters(turn, term, &Body::AskPreVote { last });
    }

    fn ask_voters(&self, turn: &mut Turn<'_>, term: Term, body: &Body) {
        for voter in self.members.current().voters.iter().filter(|voter| **voter != self.id) {
            turn.send(*voter, term, body.clone());
        }
    }

    fn is_majority(&self, replicas: &[ReplicaId]) -> bool {
        let members = self.members.current();
        members.is_majority(replicas.iter().filter(|replica| members.is_voter(**replica)).count())
    }

    pub(crate) fn answer_pre_vote(&mut self, turn: &mut Turn<'_>, from: ReplicaId, term: Term, last: EntryId) {
        let granted = term > self.hard_state.term && self.is_up_to_date(last) && !self.has_leader(turn.now);
        turn.send(from, if granted { term } else { self.hard_state.term }, Body::PreVote { granted });
    }

    /// Returns whether a log that ends with `last` has everything that can be committed here.
    fn is_up_to_date(&self, last: EntryId) -> bool {
        last >= self.log.last()
    }

    /// Counts the promise of another voter to vote for this replica in `term`.
    pub(crate) fn on_promise(&mut self, turn: &mut Turn<'_>, from: ReplicaId, term: Term) {
        let Role::PreCandidate(promises) = &mut self.role else { return };
        if term.0 != self.hard_state.term.0 + 1 || promises.contains(&from) {
            return;
        }
        promises.push(from);
        let Role::PreCandidate(promises) = &self.role else { return };
        if self.is_majority(promises) {
            self.begin_election(turn, false);
        }
    }

    /// Begins a new term with a vote for this replica. Others are asked once this is durable (S11).
    fn begin_election(&mut self, turn: &mut Turn<'_>, transfer: bool) {
        self.wait_for_leader(turn.now);
        let term = Term(self.hard_state.term.0 + 1);
        self.leader = None;
        self.role = Role::Candidate { votes: Vec::new(), transfer };
        self.save(turn, HardState { term, vote: Some(self.id) });
        turn.act(Action::Changed { term, leader: None });
    }

    /// Begins an election because the leader has asked for it.
    pub(crate) fn on_take_over(&mut self, turn: &mut Turn<'_>) {
        if self.members.current().is_voter(self.id) && !matches!(self.role, Role::Leader(_)) {
            self.begin_election(turn, true);
        }
    }

    /// Tells other replicas of a vote that has become durable.
    pub(crate) fn on_saved(&mut self, turn: &mut Turn<'_>, state: HardState) {
        self.saved = state;
        if state != self.hard_state {
            return;
        }
        let term = state.term;
        match (&mut self.role, state.vote) {
            (Role::Candidate { votes, transfer }, Some(vote)) if vote == self.id && votes.is_empty() => {
                votes.push(vote);
                let body = Body::AskVote { last: self.log.last(), transfer: *transfer };
                self.ask_voters(turn, term, &body);
                self.count_votes(turn);
            }
            (Role::Follower, Some(vote)) if vote != self.id => turn.send(vote, term, Body::Vote { granted: true }),
            _ => {}
        }
    }

    /// Votes for a candidate of the current term, unless this replica has voted for another one or
    /// has a log that is more up to date. The answer is sent once the vote is durable (S11).
    pub(crate) fn vote(&mut self, turn: &mut Turn<'_>, from: ReplicaId, last: EntryId) {
        let HardState { term, vote } = self.hard_state;
        let is_free = vote.is_none_or(|vote| vote == from);
        if !is_free || !self.is_up_to_date(last) {
            return turn.send(from, term, Body::Vote { granted: false });
        }
        self.role = Role::Follower;
        self.wait_for_leader(turn.now);
        if vote.is_none() {
            self.save(turn, HardState { term, vote: Some(from) });
        } else if self.saved == self.hard_state {
            turn.send(from, term, Body::Vote { granted: true });
        }
    }

    pub(crate) fn on_vote(&mut self, turn: &mut Turn<'_>, from: ReplicaId) {
        let Role::Candidate { votes, .. } = &mut self.role else { return };
        // Without its own vote, this candidate has not asked for others in this term.
        if !votes.is_empty() && !votes.contains(&from) {
            votes.push(from);
            self.count_votes(turn);
        }
    }

    fn count_votes(&mut self, turn: &mut Turn<'_>) {
        let Role::Candidate { votes, .. } = &self.role else { return };
        if self.is_majority(votes) {
            self.lead(turn);
        }
    }
}
