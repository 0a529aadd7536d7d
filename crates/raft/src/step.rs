//! Gives each event and message to the part of the protocol that it concerns.

use ailurus_model::{Index, ReplicaId};

use crate::event::{Entries, RaftAction, RaftEvent};
use crate::message::{MessageBody, RaftMessage};
use crate::state::{Raft, RaftRole, StepContext};

impl Raft {
    /// Takes an event and adds the tasks for the host to `actions`.
    pub fn step(&mut self, now: u64, event: RaftEvent, entries: &dyn Entries, actions: &mut Vec<RaftAction>) {
        let step = &mut StepContext { now, entries, control: None, actions };
        match event {
            RaftEvent::Time => self.on_time(step),
            RaftEvent::Received { from, message } => self.on_message(step, from, message),
            RaftEvent::Proposed { last } => self.on_proposed(step, last),
            RaftEvent::Flushed { truncations, last } => self.on_flushed(step, truncations, last),
            RaftEvent::Saved(state) => self.on_saved(step, state),
            RaftEvent::Unblocked => self.advance(step),
            RaftEvent::Transfer { to } => self.on_transfer(step, to),
            RaftEvent::ChangeMembers(members) => self.on_change_members(step, members),
            RaftEvent::Read { token } => self.on_read(step, token),
            RaftEvent::RemovedPrefix { last } => self.on_removed_prefix(last),
            RaftEvent::Copied { log, members } => {
                if !self.on_copied(step, &log, &members) {
                    step.act(RaftAction::Refused(RaftEvent::Copied { log, members }));
                }
            }
        }
    }

    fn on_time(&mut self, step: &mut StepContext<'_>) {
        if matches!(self.role, RaftRole::Leader(_)) {
            self.on_leader_time(step);
        } else if step.now >= self.election_at {
            self.begin_pre_vote(step);
        }
    }

    fn on_flushed(&mut self, step: &mut StepContext<'_>, truncations: u32, last: Index) {
        if truncations != self.truncations || last <= self.flushed {
            return;
        }
        assert!(last <= self.log.last().index, "{last} is durable, and the log ends at {:?}", self.log.last());
        self.flushed = last;
        match self.role {
            RaftRole::Leader(_) => self.advance(step),
            _ => self.answer(step),
        }
    }

    fn on_removed_prefix(&mut self, last: Index) {
        assert!(last <= self.committed, "{last} is removed, and only {} is committed", self.committed);
        self.log.remove_prefix(last);
        self.members.remove_prefix(last);
    }

    fn on_message(&mut self, step: &mut StepContext<'_>, from: ReplicaId, message: RaftMessage) {
        let RaftMessage { term, body } = message;
        match body {
            // These change no term, because the term that they name has not begun.
            MessageBody::RequestPreVote { last } => return self.answer_pre_vote(step, from, term, last),
            MessageBody::PreVoteResponse { granted: true } => return self.on_pre_vote(step, from, term),
            MessageBody::RequestVote { transfer: false, .. } if self.has_leader(step.now) => return,
            _ => {}
        }
        if term < self.hard_state.term {
            // Otherwise a leader with an older term would never learn why this replica ignores it.
            if matches!(body, MessageBody::AppendEntries(_) | MessageBody::Heartbeat | MessageBody::RequestVote { .. })
            {
                step.send(from, self.hard_state.term, MessageBody::Outdated);
            }
            return;
        }
        if term > self.hard_state.term {
            self.become_follower(step, term, None);
        }
        match body {
            MessageBody::RequestVote { last, .. } => self.vote(step, from, last),
            MessageBody::VoteResponse { granted: true } => self.on_vote(step, from),
            MessageBody::AppendEntries(append) => self.on_append_entries(step, from, &append),
            MessageBody::AppendResponse(answer) => self.on_append_response(step, from, &answer),
            MessageBody::Heartbeat => self.on_heartbeat(step, from),
            MessageBody::HeartbeatResponse { complete } => self.on_heartbeat_response(step, from, complete),
            MessageBody::TimeoutNow => self.on_timeout_now(step),
            MessageBody::RequestPreVote { .. }
            | MessageBody::PreVoteResponse { .. }
            | MessageBody::VoteResponse { granted: false }
            | MessageBody::Outdated => {}
        }
    }
}
