//! One replica with its host and its disk.
//!
//! The three machines stand in a ring. Each one calls itself 1, the next one 2 and the previous
//! one 3, so the state of a machine does not depend on its place.

use ailurus_model::{Index, ReplicaId, Term};
use ailurus_raft::{
    Entries, EntryId, MemberIds, MembersHistory, MessageBody, Raft, RaftAction, RaftEvent, RaftHardState, RaftMessage,
    RaftOptions, Restored, TermSpan, TermTable,
};

use super::bounds::{Bounds, Late};
use super::is_planted;

const OWN: ReplicaId = ReplicaId(1);

/// The other replicas. A *side* is a place in this list.
const OTHERS: [ReplicaId; 2] = [ReplicaId(2), ReplicaId(3)];

/// A time at which all timeouts have passed. Timers are set to zero after each step.
const MUCH_LATER: u64 = 1_000_000;

/// The number of indexes that the entry of a client covers.
const RECORDS: i64 = 2;

/// How far a replica has come: its durable term, and its part in that term. It never goes back.
pub(crate) type Age = (Term, Part);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum Part {
    Candidate,
    Leader,
    Follower,
}

/// Returns the last age in which a message can change its receiver.
pub(crate) fn expiry(message: &RaftMessage) -> Age {
    let part = match message.body {
        MessageBody::VoteResponse { .. } => Part::Candidate,
        MessageBody::AppendResponse(_) | MessageBody::HeartbeatResponse { .. } => Part::Leader,
        _ => Part::Follower,
    };
    (message.term, part)
}

/// Something that can happen to a machine at any time.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Incident {
    /// A leader steps down. Another replica wins a pre-vote and begins an election.
    Timeout,
    /// A leader begins a round.
    Round,
    /// A leader appends the entry of a client.
    Propose,
    /// The disk performs one operation.
    Flush,
    /// The machine loses power and starts again. Of the first `kept` operations that wait, the disk
    /// has performed those that change the log.
    Crash { kept: u8 },
    /// The replica learns of a term. This stands for all refusals, which tell nothing else.
    Learn(Term),
}

/// What the other machines can notice of a step.
#[derive(Default)]
pub(crate) struct Output {
    /// The messages to each side.
    pub(crate) sent: [Vec<RaftMessage>; 2],
    pub(crate) is_elected: bool,
    /// The step exceeds the bounds.
    pub(crate) is_beyond: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Log(pub(crate) Vec<EntryId>);

impl Log {
    pub(crate) fn last(&self) -> EntryId {
        self.0.last().copied().unwrap_or(TermTable::EMPTY)
    }

    /// Returns the entries up to `last`.
    pub(crate) fn until(&self, last: Index) -> &[EntryId] {
        let entries = &self.0[..self.0.partition_point(|entry| entry.index <= last)];
        assert_eq!(entries.last().unwrap_or(&TermTable::EMPTY).index, last, "a position is within an entry");
        entries
    }
}

impl Entries for Log {
    /// One entry fits into a message.
    fn end_of_message(&self, after: Index) -> Index {
        self.0[self.until(after).len()].index
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Operation {
    Write { truncations: u32, log: Log },
    Save(RaftHardState),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Machine {
    pub(crate) raft: Raft,
    pub(crate) log: Log,
    /// The log on the disk.
    pub(crate) stored: Log,
    saved: RaftHardState,
    queue: Vec<Operation>,
    truncations: u32,
    /// The part of the replica in its current term.
    part: Part,
    /// The number of rounds that it has begun as the leader of that term.
    rounds: u64,
}

impl Machine {
    /// Starts a machine with this disk.
    pub(crate) fn start(stored: Log, saved: RaftHardState) -> Machine {
        let mut log = TermTable::new(TermTable::EMPTY);
        stored.0.iter().for_each(|entry| log.append(TermSpan { term: entry.term, last: entry.index }));
        let members = MemberIds { voters: vec![OWN, OTHERS[0], OTHERS[1]], learners: Vec::new() };
        let members = MembersHistory::new(Index(-1), members);
        let restored = Restored { hard_state: saved, log, members, committed: Index(-1) };
        let mut raft = Raft::new(OWN, RaftOptions::default(), restored, 0, 0);
        raft.forget_time();
        Machine {
            raft,
            log: stored.clone(),
            stored,
            saved,
            queue: Vec::new(),
            truncations: 0,
            part: Part::Follower,
            rounds: 0,
        }
    }

    pub(crate) fn age(&self) -> Age {
        (self.saved.term, if self.raft.term() == self.saved.term { self.part } else { Part::Follower })
    }

    /// Returns everything that can happen now, apart from messages.
    pub(crate) fn incidents(&self, bounds: Bounds) -> Vec<Incident> {
        let mut incidents = Vec::new();
        if !self.queue.is_empty() {
            incidents.push(Incident::Flush);
        }
        if self.raft.leads_in().is_some() {
            incidents.extend([Incident::Propose, Incident::Round]);
        }
        incidents.push(Incident::Timeout);
        incidents.extend((0..=self.queue.len() as u8).map(|kept| Incident::Crash { kept }));
        incidents.extend((self.raft.term().0 + 1..=bounds.terms).map(|term| Incident::Learn(Term(term))));
        incidents
    }

    /// Takes a step in which a message arrives.
    pub(crate) fn receive(&mut self, side: usize, message: &RaftMessage, bounds: Bounds) -> Output {
        let mut output = Output::default();
        self.hear(side, message.clone(), &mut output);
        self.finish(output, bounds)
    }

    /// Takes a step without a message.
    pub(crate) fn undergo(&mut self, incident: Incident, bounds: Bounds) -> Output {
        let mut output = Output::default();
        match incident {
            Incident::Timeout => {
                let term = Term(self.raft.term().0 + 1);
                self.event(MUCH_LATER, RaftEvent::Time, &mut output);
                self.hear(0, RaftMessage { term, body: MessageBody::PreVoteResponse { granted: true } }, &mut output);
            }
            Incident::Round => {
                self.event(0, RaftEvent::Time, &mut output);
                output.is_beyond = self.rounds == bounds.rounds;
                self.rounds += 1;
            }
            Incident::Propose => {
                let last = self.log.last().index.plus(RECORDS);
                self.append(EntryId { term: self.raft.term(), index: last });
                self.event(MUCH_LATER, RaftEvent::Proposed { last }, &mut output);
            }
            Incident::Flush => self.flush(&mut output),
            Incident::Crash { kept } => self.crash(kept.into()),
            Incident::Learn(term) => self.hear(0, RaftMessage { term, body: MessageBody::Outdated }, &mut output),
        }
        self.finish(output, bounds)
    }

    /// Lets the disk perform the operations that are not late, and compares with the bounds.
    fn finish(&mut self, mut output: Output, bounds: Bounds) -> Output {
        let is_prompt = |operation: &Operation| match operation {
            Operation::Write { .. } => bounds.late == Late::Nothing,
            Operation::Save(_) => bounds.late != Late::Everything,
        };
        while self.queue.iter().any(is_prompt) {
            self.flush(&mut output);
        }
        self.raft.forget_time();
        let is_beyond = |message: &RaftMessage| match &message.body {
            MessageBody::AppendEntries(append) => append.attempt > bounds.attempts,
            _ => false,
        };
        output.is_beyond |= self.raft.term().0 > bounds.terms
            || self.log.0.len() > bounds.entries
            || output.sent.iter().flatten().any(is_beyond);
        output
    }

    fn crash(&mut self, kept: usize) {
        for operation in self.queue.drain(..).take(kept) {
            if let Operation::Write { log, .. } = operation {
                self.stored = log;
            }
        }
        *self = Machine::start(self.stored.clone(), self.saved);
    }

    fn flush(&mut self, output: &mut Output) {
        let event = match self.queue.remove(0) {
            Operation::Save(state) => {
                self.saved = state;
                RaftEvent::Saved(state)
            }
            Operation::Write { truncations, log } => {
                self.stored = log;
                let truncations = if is_planted("S4 host") { self.truncations } else { truncations };
                RaftEvent::Flushed { truncations, last: self.stored.last().index }
            }
        };
        self.event(MUCH_LATER, event, output);
    }

    fn hear(&mut self, side: usize, message: RaftMessage, output: &mut Output) {
        self.event(MUCH_LATER, RaftEvent::Received { from: OTHERS[side], message }, output);
    }

    fn event(&mut self, now: u64, event: RaftEvent, output: &mut Output) {
        let received = match &event {
            RaftEvent::Received { message: RaftMessage { body: MessageBody::AppendEntries(append), .. }, .. } => {
                append.entries.clone()
            }
            _ => Vec::new(),
        };
        let mut actions = Vec::new();
        self.raft.step(now, event, &self.log, &mut actions);
        let is_own_vote =
            |action: &RaftAction| matches!(action, RaftAction::Save(RaftHardState { vote: Some(OWN), .. }));
        let is_candidate = actions.iter().any(is_own_vote);
        actions.into_iter().for_each(|action| self.perform(action, &received, output));
        if is_candidate {
            self.part = Part::Candidate;
        }
    }

    fn perform(&mut self, action: RaftAction, received: &[TermSpan], output: &mut Output) {
        match action {
            RaftAction::Save(state) => {
                self.queue.push(Operation::Save(state));
                if is_planted("S11 vote") && state.vote != Some(OWN) {
                    self.event(MUCH_LATER, RaftEvent::Saved(state), output);
                }
            }
            RaftAction::Send { to, message } => match message.body {
                // `Incident::Timeout` and `Incident::Learn` have all effects that these can have.
                MessageBody::RequestPreVote { .. }
                | MessageBody::VoteResponse { granted: false }
                | MessageBody::Outdated => {}
                _ => output.sent[usize::from(to == OTHERS[1])].push(message),
            },
            RaftAction::Truncate { last } => {
                self.log = Log(self.log.until(last).to_vec());
                self.truncations += 1;
                self.write();
            }
            RaftAction::Append { after } => {
                for span in received.iter().filter(|span| span.last > after) {
                    self.append(EntryId { term: span.term, index: span.last });
                }
            }
            RaftAction::AppendControl { index, .. } => self.append(EntryId { term: self.raft.term(), index }),
            RaftAction::Changed { leader: Some(OWN), .. } => {
                (self.part, self.rounds) = (Part::Leader, 1);
                output.is_elected = true;
            }
            RaftAction::Changed { .. } => (self.part, self.rounds) = (Part::Follower, 0),
            RaftAction::Committed(_) => {}
            _ => panic!("nothing in the search asks for {action:?}"),
        }
    }

    fn append(&mut self, entry: EntryId) {
        self.log.0.push(entry);
        self.write();
    }

    fn write(&mut self) {
        self.queue.push(Operation::Write { truncations: self.truncations, log: self.log.clone() });
    }
}

impl std::fmt::Display for Machine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let text = |log: &Log| log.0.iter().map(|id| format!(" {}/{}", id.term, id.index)).collect::<String>();
        let (term, committed) = (self.raft.term(), self.raft.committed());
        write!(
            f,
            "{:?} in {term}, committed {committed}, log{}, disk{}",
            self.part,
            text(&self.log),
            text(&self.stored)
        )
    }
}
