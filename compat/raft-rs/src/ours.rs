//! A replica of our core, with a disk that flushes at once.

use std::collections::VecDeque;

use ailurus_model::{Index, ReplicaId};
use ailurus_raft::{
    Entries, EntryId, MemberIds, MembersHistory, MessageBody, Raft, RaftAction, RaftEvent, RaftHardState, RaftMessage,
    RaftOptions, Restored, TermSpan, TermTable,
};

/// The election timeout, in units of time that are much shorter than the interval between two
/// events.
pub const ELECTION_TIMEOUT: u64 = 10_000;

/// An entry, which covers one index.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry {
    /// The index, and the term in which a leader appended the entry.
    pub id: EntryId,
    /// Tells entries of clients apart. The first entry of a term has 0.
    pub content: u64,
}

/// The entries of a log. An entry's index is its place.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Log(pub Vec<Entry>);

impl Log {
    /// Returns the last index.
    pub fn last(&self) -> Index {
        Index(self.0.len() as i64 - 1)
    }

    /// Returns the entries after `after` up to `last`.
    pub fn between(&self, after: Index, last: Index) -> &[Entry] {
        &self.0[after.next().0 as usize..last.next().0 as usize]
    }
}

impl Entries for Log {
    fn end_of_message(&self, after: Index) -> Index {
        // Up to three entries fit into a message.
        after.plus(3).min(self.last())
    }
}

/// A replica of our core with its log and disk.
pub struct Ours {
    id: ReplicaId,
    /// The core.
    pub raft: Raft,
    /// The stored term and vote.
    pub hard_state: RaftHardState,
    /// The entries, all of which are stored.
    pub log: Log,
    truncations: u32,
    /// Whether every event and action is printed.
    is_traced: bool,
}

impl Ours {
    /// Starts a replica from what its disk holds.
    pub fn start(
        id: ReplicaId,
        members: &MemberIds,
        (hard_state, log): (RaftHardState, Log),
        committed: Index,
        (seed, now): (u64, u64),
    ) -> Ours {
        let mut terms = TermTable::new(TermTable::EMPTY);
        for entry in &log.0 {
            terms.append(TermSpan { term: entry.id.term, last: entry.id.index });
        }
        let members = MembersHistory::new(Index(-1), members.clone());
        let options = RaftOptions {
            election_timeout: ELECTION_TIMEOUT,
            round_interval: ELECTION_TIMEOUT,
            in_flight_max: 3,
            early_answers: false,
        };
        let restored = Restored { hard_state, log: terms, members, committed };
        Ours {
            id,
            raft: Raft::new(id, options, restored, seed, now),
            hard_state,
            log,
            truncations: 0,
            is_traced: std::env::var_os("AILURUS_RAFT_TRACE").is_some(),
        }
    }

    /// Appends an entry of a client.
    pub fn propose(&mut self, now: u64, content: u64) -> Vec<RaftAction> {
        let term = self.raft.leads_in().expect("only a leader takes entries");
        let last = self.log.last().next();
        self.log.0.push(Entry { id: EntryId { term, index: last }, content });
        let mut actions = self.step(now, RaftEvent::Proposed { last }, &[]);
        actions.extend(self.step(now, RaftEvent::Flushed { truncations: self.truncations, last }, &[]));
        actions
    }

    /// Takes an event, performs what the core asks for, and returns the actions that concern
    /// others. `received` are the entries of a message.
    pub fn step(&mut self, now: u64, event: RaftEvent, received: &[Entry]) -> Vec<RaftAction> {
        let mut events = VecDeque::from([event]);
        let (mut actions, mut others) = (Vec::new(), Vec::new());
        while let Some(event) = events.pop_front() {
            if self.is_traced {
                println!("{:?} at {now}: {event:?}", self.id);
            }
            self.raft.step(now, event, &self.log, &mut actions);
            for action in actions.drain(..) {
                if self.is_traced {
                    println!("    {action:?}");
                }
                match action {
                    RaftAction::Send { .. } | RaftAction::Refused(_) => others.push(action),
                    _ => events.extend(self.perform(action, received)),
                }
            }
        }
        others
    }

    /// Performs an action and returns the event that tells of its completion.
    fn perform(&mut self, action: RaftAction, received: &[Entry]) -> Option<RaftEvent> {
        match action {
            RaftAction::Save(state) => {
                self.hard_state = state;
                return Some(RaftEvent::Saved(state));
            }
            RaftAction::Truncate { last } => {
                self.log.0.truncate(last.next().0 as usize);
                self.truncations += 1;
                return None;
            }
            RaftAction::Append { after } => {
                assert_eq!(after, self.log.last(), "entries do not follow");
                self.log.0.extend(received.iter().filter(|entry| entry.id.index > after));
            }
            RaftAction::AppendControl { index, .. } => {
                self.log.0.push(Entry { id: EntryId { term: self.raft.term(), index }, content: 0 });
            }
            RaftAction::Committed(_) | RaftAction::Changed { .. } => return None,
            _ => panic!("{action:?} belongs to parts that are not compared"),
        }
        Some(RaftEvent::Flushed { truncations: self.truncations, last: self.log.last() })
    }

    /// Returns the entries that a message of this replica names.
    pub fn entries_of(&self, message: &RaftMessage) -> &[Entry] {
        match &message.body {
            MessageBody::AppendEntries(append) => {
                let after = append.previous.index;
                self.log.between(after, append.entries.last().map_or(after, |span| span.last))
            }
            _ => &[],
        }
    }
}
