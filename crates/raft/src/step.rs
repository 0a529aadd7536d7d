//! Gives each event and message to the part of the protocol that it concerns.

use ailurus_model::{Index, ReplicaId};

use crate::event::{Action, Entries, Event};
use crate::message::{Body, Message};
use crate::state::{Raft, Role, Turn};

impl Raft {
    /// Takes an event and adds the tasks for the host to `actions`.
    pub fn step(&mut self, now: u64, event: Event, entries: &dyn Entries, actions: &mut Vec<Action>) {
        let turn = &mut Turn { now, entries, control: None, actions };
        match event {
            Event::Time => self.on_time(turn),
            Event::Received { from, message } => self.on_message(turn, from, message),
            Event::Proposed { last } => self.on_proposed(turn, last),
            Event::Flushed { truncations, last } => self.on_flushed(turn, truncations, last),
            Event::Saved(state) => self.on_saved(turn, state),
            Event::Unblocked => self.advance(turn),
            Event::Transfer { to } => self.on_transfer(turn, to),
            Event::ChangeMembers(members) => self.on_change_members(turn, members),
            Event::Read { token } => self.on_read(turn, token),
            Event::RemovedPrefix { last } => self.on_removed_prefix(last),
            Event::Copied { log, members } => {
                if !self.on_copied(turn, &log, &members) {
                    turn.act(Action::Refused(Event::Copied { log, members }));
                }
            }
        }
    }

    fn on_time(&mut self, turn: &mut Turn<'_>) {
        if matches!(self.role, Role::Leader(_)) {
            self.on_leader_time(turn);
        } else if turn.now >= self.election_at {
            self.begin_pre_vote(turn);
        }
    }

    fn on_flushed(&mut self, turn: &mut Turn<'_>, truncations: u32, last: Index) {
        if truncations != self.truncations || last <= self.flushed {
            return;
        }
        assert!(last <= self.log.last().index, "{last} is durable, and the log ends at {:?}", self.log.last());
        self.flushed = last;
        match self.role {
            Role::Leader(_) => self.advance(turn),
            _ => self.answer(turn),
        }
    }

    fn on_removed_prefix(&mut self, last: Index) {
        assert!(last <= self.committed, "{last} is removed, and only {} is committed", self.committed);
        self.log.remove_prefix(last);
        self.members.remove_prefix(last);
    }

    fn on_message(&mut self, turn: &mut Turn<'_>, from: ReplicaId, message: Message) {
        let Message { term, body } = message;
        match body {
            // These change no term, because the term that they name has not begun.
            Body::AskPreVote { last } => return self.answer_pre_vote(turn, from, term, last),
            Body::PreVote { granted: true } => return self.on_promise(turn, from, term),
            Body::AskVote { transfer: false, .. } if self.has_leader(turn.now) => return,
            _ => {}
        }
        if term < self.hard_state.term {
            // Otherwise a leader with an older term would never learn why this replica ignores it.
            if matches!(body, Body::Append(_) | Body::Heartbeat | Body::AskVote { .. }) {
                turn.send(from, self.hard_state.term, Body::Outdated);
            }
            return;
        }
        if term > self.hard_state.term {
            self.follow(turn, term, None);
        }
        match body {
            Body::AskVote { last, .. } => self.vote(turn, from, last),
            Body::Vote { granted: true } => self.on_vote(turn, from),
            Body::Append(append) => self.on_append(turn, from, &append),
            Body::Appended(answer) => self.on_appended(turn, from, &answer),
            Body::Heartbeat => self.on_heartbeat(turn, from),
            Body::Alive { complete } => self.on_alive(turn, from, complete),
            Body::TakeOver => self.on_take_over(turn),
            Body::AskPreVote { .. } | Body::PreVote { .. } | Body::Vote { granted: false } | Body::Outdated => {}
        }
    }
}
