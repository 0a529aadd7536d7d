//! The messages of a leader to one follower: first a search for the position at which both logs
//! agree, then entries, several messages at a time.

use ailurus_model::{Index, ReplicaId};

use super::progress::FollowerProgress;
use crate::event::RaftAction;
use crate::message::{AppendEntries, AppendResponse, LogMatch, MessageBody};
use crate::state::{LeaderState, Raft, RaftRole, StepContext};
use crate::terms::EntryId;

impl Raft {
    /// Sends one member a message without entries, or lets the search for its position continue.
    pub(crate) fn contact(&mut self, step: &mut StepContext<'_>, place: usize) {
        let last = self.log.last().index;
        let RaftRole::Leader(leadership) = &mut self.role else { return };
        let is_quiet = self.committed == last && leadership.reads.first().is_none();
        let LeaderState { round, changed_in, .. } = **leadership;
        let (to, peer) = &mut leadership.peers[place];
        peer.begin_round(round);
        if !peer.is_found {
            return;
        }
        let to = *to;
        if is_quiet && peer.flushed == last && peer.round > changed_in {
            return step.send(to, self.hard_state.term, MessageBody::Heartbeat);
        }
        // Both logs are known to agree at this position (S16), unless it was removed here.
        let (previous, numbers) = (self.log.at(peer.appended).unwrap_or(self.log.base()), (peer.attempt, round));
        self.send_append(step, to, previous, previous.index, numbers);
    }

    fn send_append(
        &self,
        step: &mut StepContext<'_>,
        to: ReplicaId,
        previous: EntryId,
        last: Index,
        (attempt, round): (u32, u64),
    ) {
        let append = AppendEntries {
            previous,
            entries: self.log.spans(previous.index, last),
            members: self.members.between(previous.index, last),
            committed: self.committed,
            attempt,
            round,
        };
        step.send(to, self.hard_state.term, MessageBody::AppendEntries(append));
    }

    /// Sends entries to one member as long as it can take more.
    pub(crate) fn send_entries(&mut self, step: &mut StepContext<'_>, place: usize) {
        let last = self.log.last().index;
        let RaftRole::Leader(leadership) = &mut self.role else { return };
        let round = leadership.round;
        loop {
            let RaftRole::Leader(leadership) = &mut self.role else { return };
            let (to, peer) = &mut leadership.peers[place];
            if peer.must_wait(self.options.in_flight_max) || peer.is_found && peer.sent == last {
                return;
            }
            let Some(previous) = self.log.at(peer.sent) else {
                peer.search_from(self.log.base().index);
                continue;
            };
            // The first guess of a search is usually right, the next ones often are not.
            let has_entries = previous.index < last && (peer.is_found || peer.attempt == 0);
            let has_entries = has_entries && step.may_send(*to, previous.index);
            if peer.is_found && !has_entries {
                return;
            }
            let end = if has_entries { step.end_of_message(previous.index) } else { previous.index };
            assert!(previous.index <= end && end <= last, "a message from {previous:?} cannot end at {end}");
            peer.in_flight.push_back(end);
            if peer.is_found {
                peer.sent = end;
            }
            let (to, numbers) = (*to, (peer.attempt, round));
            self.send_append(step, to, previous, end, numbers);
        }
    }

    /// Takes the answer of a member to a message with entries.
    pub(crate) fn on_answer(&mut self, step: &mut StepContext<'_>, from: ReplicaId, answer: &AppendResponse) {
        let last = self.log.last().index;
        let Some(peer) = self.peer(from) else { return };
        peer.heard_at = step.now;
        let is_current = answer.attempt == peer.attempt;
        peer.on_answer(answer);
        match answer.position {
            LogMatch::Agrees { appended, .. } => assert!(appended <= last, "{from} agrees behind the end of the log"),
            LogMatch::Differs { candidate } if is_current => self.search(step, from, candidate),
            LogMatch::Differs { .. } => {}
        }
    }

    /// Continues the search for the position of a member at the last entry that both logs can
    /// share.
    fn search(&mut self, step: &mut StepContext<'_>, member: ReplicaId, candidate: EntryId) {
        let (shared, base) = (self.log.shared(candidate), self.log.base());
        let Some(peer) = self.peer(member) else { return };
        peer.search_from(shared.unwrap_or(base).index);
        if shared.is_none() {
            // The next round asks again whether the member has the beginning of this log.
            peer.in_flight.push_back(base.index);
            step.act(RaftAction::Copy { to: member });
        }
    }

    /// Returns the progress of another member, if this replica leads.
    pub(crate) fn peer(&mut self, member: ReplicaId) -> Option<&mut FollowerProgress> {
        let RaftRole::Leader(leadership) = &mut self.role else { return None };
        leadership.peers.iter_mut().find(|(peer, _)| *peer == member).map(|(_, progress)| progress)
    }
}
