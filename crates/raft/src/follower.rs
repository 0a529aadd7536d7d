//! A follower takes the entries of the leader and tells it how far it got.

use ailurus_model::{Index, ReplicaId};

use crate::event::RaftAction;
use crate::members::MembersHistory;
use crate::message::{AppendEntries, AppendResponse, LogMatch, MessageBody};
use crate::state::{Raft, RaftRole, StepContext};
use crate::terms::TermTable;

impl Raft {
    /// Accepts the sender of a message as the leader of the current term. This is the first step
    /// for every message of a leader, so that none is followed by an unnecessary election.
    fn hear_leader(&mut self, step: &mut StepContext<'_>, from: ReplicaId) {
        let others = self.leader.filter(|leader| *leader != from);
        assert!(others.is_none(), "{from} and {others:?} both lead in term {}", self.hard_state.term);
        if self.leader.is_none() || !matches!(self.role, RaftRole::Follower) {
            self.become_follower(step, self.hard_state.term, Some(from));
        }
        self.heard_at = step.now;
        self.election_at = step.now + self.randomized_timeout;
    }

    pub(crate) fn on_heartbeat(&mut self, step: &mut StepContext<'_>, from: ReplicaId) {
        self.hear_leader(step, from);
        // After a restart, this replica does not know that its entries are committed.
        let complete = self.committed == self.log.last().index;
        step.send(from, self.hard_state.term, MessageBody::HeartbeatResponse { complete });
    }

    pub(crate) fn on_append_entries(&mut self, step: &mut StepContext<'_>, from: ReplicaId, append: &AppendEntries) {
        self.hear_leader(step, from);
        let previous = append.previous;
        // The leader has all entries that are committed here (S20).
        let own = self.log.at(previous.index).filter(|own| *own == previous);
        if previous.index > self.committed && own.is_none() {
            let candidate = self.log.shared(previous).unwrap_or(self.log.base());
            let position = LogMatch::Differs { candidate };
            let answer = AppendResponse { position, attempt: append.attempt, round: append.round };
            return step.send(from, self.hard_state.term, MessageBody::AppendResponse(answer));
        }
        let last = append.entries.last().map_or(previous.index, |span| span.last);
        let is_new = self.take_entries(step, append, last);
        self.agreed = self.agreed.max(last);
        let committed = append.committed.min(self.agreed);
        if committed > self.committed {
            self.on_committed(step, committed);
        }
        self.unanswered = Some((append.attempt, append.round));
        // A repeated message is answered at once. A slow disk must not look like a dead replica.
        if !is_new || self.options.early_answers {
            self.answer(step);
        }
    }

    /// Appends the entries of a message that this log does not have yet, and returns whether there
    /// are any. Removes entries of another leader first, but only from the first difference on
    /// (S1).
    fn take_entries(&mut self, step: &mut StepContext<'_>, append: &AppendEntries, last: Index) -> bool {
        let known = append.previous.index.max(self.committed);
        let same = self.log.agrees_until(known, &append.entries);
        if same >= last {
            return false;
        }
        if same < self.log.last().index {
            assert!(same >= self.agreed, "truncating to {same} would remove entries of the leader (S3)");
            self.truncate(step, same);
        }
        for span in append.entries.iter().filter(|span| span.last > same) {
            self.log.append(*span);
        }
        for (index, members) in append.members.iter().filter(|(index, _)| *index > same) {
            self.members.append(*index, members.clone());
        }
        step.act(RaftAction::Append { after: same });
        true
    }

    fn truncate(&mut self, step: &mut StepContext<'_>, last: Index) {
        self.log.truncate(last);
        self.members.truncate(last);
        self.flushed = self.flushed.min(last);
        self.truncations += 1;
        step.act(RaftAction::Truncate { last });
    }

    /// Tells the leader the position of this replica.
    pub(crate) fn answer(&mut self, step: &mut StepContext<'_>) {
        let (Some((attempt, round)), Some(leader)) = (self.unanswered, self.leader) else { return };
        let position = LogMatch::Agrees { appended: self.agreed, flushed: self.flushed.min(self.agreed) };
        if self.flushed >= self.agreed {
            self.unanswered = None;
        }
        let answer = AppendResponse { position, attempt, round };
        step.send(leader, self.hard_state.term, MessageBody::AppendResponse(answer));
    }

    /// Replaces the log by a copy of committed entries, unless this log has them. Returns whether
    /// it was replaced.
    pub(crate) fn on_copied(&mut self, step: &mut StepContext<'_>, log: &TermTable, members: &MembersHistory) -> bool {
        let last = log.last();
        // Entries after the last one of the copy may count as durable here, and must not be lost.
        let has_last = self.log.at(last.index) == Some(last);
        if matches!(self.role, RaftRole::Leader(_)) || last.index <= self.committed || has_last {
            return false;
        }
        // No entry of a log has a later term than the replica (S11).
        if last.term > self.hard_state.term || !matches!(self.role, RaftRole::Follower) {
            self.become_follower(step, self.hard_state.term.max(last.term), None);
        }
        self.log.clone_from(log);
        self.members.clone_from(members);
        self.flushed = Index(-1);
        self.truncations += 1;
        step.act(RaftAction::Replace);
        self.on_committed(step, last.index);
        true
    }
}
