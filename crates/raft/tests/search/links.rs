//! The network. A *link* is the set of all messages that one machine has sent to another.
//!
//! A message stays in its link when it arrives. It can therefore arrive in any order, any number of
//! times, or never.

use ailurus_model::Index;
use ailurus_raft::{AppendEntries, MessageBody, RaftMessage};

use super::machine::{Age, expiry};
use super::table::{Map, Table};

/// The link without messages.
pub(crate) const EMPTY: u32 = 0;

/// Returns the part of a message that can contradict another history: a vote, or a new entry.
/// States are merged only if one has all statements of the other. A wrong choice here can cause a
/// false alarm, but cannot hide a violation.
fn statement(message: &RaftMessage) -> Option<RaftMessage> {
    let body = match &message.body {
        MessageBody::RequestVote { .. } | MessageBody::VoteResponse { .. } => message.body.clone(),
        MessageBody::AppendEntries(append) if append.entries.iter().any(|span| span.term == message.term) => {
            MessageBody::AppendEntries(AppendEntries { committed: Index(-1), attempt: 0, round: 0, ..append.clone() })
        }
        _ => return None,
    };
    Some(RaftMessage { term: message.term, body })
}

/// All links that have occurred, by their numbers.
pub(crate) struct Links {
    pub(crate) messages: Table<RaftMessage>,
    /// The numbers of the messages of each link, in ascending order.
    sets: Table<Vec<u32>>,
    /// For each link, a bit for each message. Several messages share a bit.
    sketches: Vec<u128>,
    /// For each link, the link of its statements.
    statements: Vec<u32>,
    unions: Map<(u32, u32, Age), u32>,
}

impl Links {
    pub(crate) fn new() -> Links {
        Links {
            messages: Table::new(),
            sets: Table::with(Vec::new()),
            sketches: vec![0],
            statements: vec![EMPTY],
            unions: Map::default(),
        }
    }

    /// Returns the link with these messages.
    pub(crate) fn of(&mut self, messages: Vec<RaftMessage>) -> u32 {
        let set = messages.into_iter().map(|message| self.messages.number(message)).collect();
        self.number(set)
    }

    fn number(&mut self, mut set: Vec<u32>) -> u32 {
        set.sort_unstable();
        set.dedup();
        let sketch = set.iter().fold(0, |bits, message| bits | 1 << (message % u128::BITS));
        let link = self.sets.number(set);
        if link as usize == self.sketches.len() {
            self.sketches.push(sketch);
            self.statements.push(link);
            let statements =
                self.get(link).iter().filter_map(|message| statement(self.messages.get(*message))).collect();
            self.statements[link as usize] = self.of(statements);
        }
        link
    }

    /// Returns the link with the [`statement`] of each message.
    pub(crate) fn statements(&self, link: u32) -> u32 {
        self.statements[link as usize]
    }

    /// Returns the numbers of the messages of a link.
    pub(crate) fn get(&self, link: u32) -> &[u32] {
        self.sets.get(link)
    }

    /// Returns the link with the messages of both that can still change a receiver of this age.
    pub(crate) fn union(&mut self, one: u32, other: u32, age: Age) -> u32 {
        if let Some(union) = self.unions.get(&(one, other, age)) {
            return *union;
        }
        let both = self.get(one).iter().chain(self.get(other)).copied();
        let union = self.number(both.filter(|message| expiry(self.messages.get(*message)) >= age).collect());
        self.unions.insert((one, other, age), union);
        union
    }

    /// Returns whether each link of `more` has all messages of the same link of `fewer`.
    pub(crate) fn include(&self, more: &[u32], fewer: &[u32]) -> bool {
        let pairs = || more.iter().zip(fewer).filter(|(more, fewer)| more != fewer);
        pairs().all(|(more, fewer)| self.sketches[*fewer as usize] & !self.sketches[*more as usize] == 0)
            && pairs().all(|(more, fewer)| {
                let mut more = self.get(*more).iter();
                self.get(*fewer).iter().all(|message| more.any(|other| other == message))
            })
    }
}
