//! Elections: a replica first asks whether it would win, then votes for itself and asks for votes.

use ailurus_model::{ReplicaId, Term};

use crate::event::RaftAction;
use crate::message::{MessageBody, RaftHardState};
use crate::state::{Raft, RaftRole, StepContext};
use crate::terms::EntryId;

impl Raft {
    /// Asks the other voters whether they would vote for this replica. Without a majority nothing
    /// changes, so a replica that was cut off does not disturb the others when it returns.
    pub(crate) fn begin_pre_vote(&mut self, step: &mut StepContext<'_>) {
        self.wait_for_leader(step.now);
        if !self.members.may_lead(self.id, self.committed) {
            return;
        }
        if self.leader.take().is_some() {
            step.act(RaftAction::Changed { term: self.hard_state.term, leader: None });
        }
        self.role = RaftRole::PreCandidate(vec![self.id]);
        if self.is_majority(&[self.id]) {
            return self.begin_election(step, false);
        }
        let (term, last) = (Term(self.hard_state.term.0 + 1), self.log.last());
        self.ask_voters(step, term, &MessageBody::RequestPreVote { last });
    }

    /// Ends the wait for the leader, because the host has seen its process end. This replica grants
    /// pre-votes from now on, and soon asks for them. A message of the leader undoes both, and the
    /// voters that still hear the leader refuse, so a false report at a minority of the voters
    /// deposes no leader.
    ///
    /// The voters begin in their order, because candidates that begin together split the votes.
    /// The first voter waits a third of a round, so that the others also learn of the end.
    pub fn note_leader_ended(&mut self, now: u64) {
        let Some(leader) = self.leader.filter(|leader| *leader != self.id) else { return };
        let earlier = self.members.current().voters.iter().filter(|voter| **voter != leader && **voter < self.id);
        let delay = (1 + 2 * earlier.count() as u64) * self.options.round_interval / 3;
        self.heard_at = self.heard_at.min(now.saturating_sub(self.options.election_timeout));
        self.election_at = self.election_at.min(now + delay);
    }

    fn ask_voters(&self, step: &mut StepContext<'_>, term: Term, body: &MessageBody) {
        for voter in self.members.current().voters.iter().filter(|voter| **voter != self.id) {
            step.send(*voter, term, body.clone());
        }
    }

    fn is_majority(&self, replicas: &[ReplicaId]) -> bool {
        let members = self.members.current();
        members.is_majority(replicas.iter().filter(|replica| members.is_voter(**replica)).count())
    }

    pub(crate) fn answer_pre_vote(&mut self, step: &mut StepContext<'_>, from: ReplicaId, term: Term, last: EntryId) {
        let granted = term > self.hard_state.term && self.is_up_to_date(last) && !self.has_leader(step.now);
        step.send(from, if granted { term } else { self.hard_state.term }, MessageBody::PreVoteResponse { granted });
    }

    /// Returns whether a log that ends with `last` has everything that can be committed here.
    fn is_up_to_date(&self, last: EntryId) -> bool {
        last >= self.log.last()
    }

    /// Counts the pre-vote of another voter, which would vote for this replica in `term`.
    pub(crate) fn on_pre_vote(&mut self, step: &mut StepContext<'_>, from: ReplicaId, term: Term) {
        let RaftRole::PreCandidate(pre_votes) = &mut self.role else { return };
        if term.0 != self.hard_state.term.0 + 1 || pre_votes.contains(&from) {
            return;
        }
        pre_votes.push(from);
        let RaftRole::PreCandidate(pre_votes) = &self.role else { return };
        if self.is_majority(pre_votes) {
            self.begin_election(step, false);
        }
    }

    /// Begins a new term with a vote for this replica. Others are asked once this is durable (S11).
    fn begin_election(&mut self, step: &mut StepContext<'_>, transfer: bool) {
        self.wait_for_leader(step.now);
        let term = Term(self.hard_state.term.0 + 1);
        self.leader = None;
        self.role = RaftRole::Candidate { votes: Vec::new(), transfer };
        self.save(step, RaftHardState { term, vote: Some(self.id) });
        step.act(RaftAction::Changed { term, leader: None });
    }

    /// Begins an election because the leader has asked for it.
    pub(crate) fn on_timeout_now(&mut self, step: &mut StepContext<'_>) {
        if self.members.current().is_voter(self.id) && !matches!(self.role, RaftRole::Leader(_)) {
            self.begin_election(step, true);
        }
    }

    /// Tells other replicas of a vote that has become durable.
    pub(crate) fn on_saved(&mut self, step: &mut StepContext<'_>, state: RaftHardState) {
        self.saved = state;
        if state != self.hard_state {
            return;
        }
        let term = state.term;
        match (&mut self.role, state.vote) {
            (RaftRole::Candidate { votes, transfer }, Some(vote)) if vote == self.id && votes.is_empty() => {
                votes.push(vote);
                let body = MessageBody::RequestVote { last: self.log.last(), transfer: *transfer };
                self.ask_voters(step, term, &body);
                self.count_votes(step);
            }
            (RaftRole::Follower, Some(vote)) if vote != self.id => {
                step.send(vote, term, MessageBody::VoteResponse { granted: true })
            }
            _ => {}
        }
    }

    /// Votes for a candidate of the current term, unless this replica has voted for another one or
    /// has a log that is more up to date. The answer is sent once the vote is durable (S11).
    pub(crate) fn vote(&mut self, step: &mut StepContext<'_>, from: ReplicaId, last: EntryId) {
        let RaftHardState { term, vote } = self.hard_state;
        let is_free = vote.is_none_or(|vote| vote == from);
        if !is_free || !self.is_up_to_date(last) {
            return step.send(from, term, MessageBody::VoteResponse { granted: false });
        }
        self.role = RaftRole::Follower;
        self.wait_for_leader(step.now);
        if vote.is_none() {
            self.save(step, RaftHardState { term, vote: Some(from) });
        } else if self.saved == self.hard_state {
            step.send(from, term, MessageBody::VoteResponse { granted: true });
        }
    }

    pub(crate) fn on_vote(&mut self, step: &mut StepContext<'_>, from: ReplicaId) {
        let RaftRole::Candidate { votes, .. } = &mut self.role else { return };
        // Without its own vote, this candidate has not asked for others in this term.
        if !votes.is_empty() && !votes.contains(&from) {
            votes.push(from);
            self.count_votes(step);
        }
    }

    fn count_votes(&mut self, step: &mut StepContext<'_>) {
        let RaftRole::Candidate { votes, .. } = &self.role else { return };
        if self.is_majority(votes) {
            self.become_leader(step);
        }
    }
}
