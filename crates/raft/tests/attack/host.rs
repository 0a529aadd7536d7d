//! The host of one replica: its log, and a disk that performs operations in order and late.

use std::collections::VecDeque;
use std::rc::Rc;

use ailurus_model::{Index, ReplicaId};
use ailurus_raft::{EntryId, Raft, RaftHardState, RaftOptions, Restored};

use super::is_planted;
use super::log::{Entry, Log};

/// An operation that the disk has not performed yet.
#[derive(Clone, Debug)]
pub(crate) enum Operation {
    Append(Vec<Entry>),
    Truncate(Index),
    Save(RaftHardState),
    /// Remembers that entries are committed.
    Commit(Index),
    RemovePrefix(Index),
    Replace(Rc<Log>),
}

/// The content of a disk.
#[derive(Clone, Debug)]
pub(crate) struct Disk {
    pub(crate) log: Log,
    pub(crate) hard_state: RaftHardState,
    committed: Index,
}

impl Disk {
    fn perform(&mut self, operation: Operation) {
        match operation {
            Operation::Append(entries) => entries.into_iter().for_each(|entry| self.log.append(entry)),
            Operation::Truncate(last) => self.log.truncate(last),
            Operation::Save(state) => self.hard_state = state,
            Operation::Commit(last) => self.committed = last,
            Operation::RemovePrefix(last) => {
                self.log.remove_prefix(last);
                self.committed = self.committed.max(last);
            }
            Operation::Replace(log) => {
                self.committed = log.last().id.index;
                self.log = (*log).clone();
            }
        }
    }
}

/// Entries of a client that waits for their commit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Proposal {
    pub(crate) id: EntryId,
    pub(crate) content: u32,
}

/// A replica with its host.
pub(crate) struct Host {
    pub(crate) id: ReplicaId,
    /// `None` while the machine is off.
    pub(crate) raft: Option<Raft>,
    pub(crate) log: Log,
    pub(crate) disk: Disk,
    /// Operations in order, each with the number of truncations before its end.
    queue: VecDeque<(u32, Operation)>,
    truncations: u32,
    /// The machine's clock, which runs at its own speed.
    pub(crate) now: u64,
    /// The place behind the last entry that the replica has called committed.
    pub(crate) committed: usize,
    pub(crate) proposals: VecDeque<Proposal>,
    /// Number of elections that the replica wanted to begin.
    pub(crate) pre_votes: u64,
}

impl Host {
    pub(crate) fn new(id: ReplicaId, log: Log) -> Host {
        Host {
            id,
            raft: None,
            disk: Disk { log: log.clone(), hard_state: RaftHardState::default(), committed: Index(-1) },
            log,
            queue: VecDeque::new(),
            truncations: 0,
            now: 0,
            committed: 0,
            proposals: VecDeque::new(),
            pre_votes: 0,
        }
    }

    /// Starts the replica from its disk.
    pub(crate) fn start(&mut self, options: RaftOptions, seed: u64) {
        let mut disk = self.disk.clone();
        // Empty, except for a process that has not flushed what its predecessor wrote.
        self.queue.iter().for_each(|(_, operation)| disk.perform(operation.clone()));
        let Disk { log, hard_state, committed } = disk;
        let restored = Restored { hard_state, log: log.terms(), members: log.members(), committed };
        self.committed = log.after(committed);
        self.log = log;
        self.truncations = 0;
        self.raft = Some(Raft::new(self.id, options, restored, seed, self.now));
    }

    /// Loses power. The disk has performed the first `kept` operations of the queue, but stores a
    /// changed term or vote only if it was among the first `saved`, or if the disk has learned of a
    /// commit after it (S20).
    pub(crate) fn lose_power(&mut self, kept: usize, saved: usize) {
        let commits = |(_, operation): &(u32, Operation)| {
            matches!(operation, Operation::Commit(_) | Operation::RemovePrefix(_) | Operation::Replace(_))
        };
        let last_commit = self.queue.iter().take(kept).rposition(commits).filter(|_| !is_planted("S20 disk"));
        let saved = saved.max(last_commit.unwrap_or(0));
        for (place, (_, operation)) in self.queue.drain(..).take(kept).enumerate() {
            if place < saved || !matches!(operation, Operation::Save(_)) {
                self.disk.perform(operation);
            }
        }
        self.stop();
    }

    /// Ends the process. The operating system keeps what was written. The next process flushes it
    /// before it counts as durable (S12).
    pub(crate) fn kill(&mut self) {
        if is_planted("S12") {
            // No flush of the next process is about these operations.
            self.queue.iter_mut().for_each(|(truncations, _)| *truncations = u32::MAX);
        } else {
            self.queue.drain(..).for_each(|(_, operation)| self.disk.perform(operation));
        }
        self.stop();
    }

    fn stop(&mut self) {
        self.raft = None;
        self.proposals.clear();
    }

    /// Returns the number of operations that the disk has not performed.
    pub(crate) fn unflushed(&self) -> usize {
        self.queue.len()
    }

    /// Lets the disk perform an operation. Returns it with the number of truncations before its
    /// end.
    pub(crate) fn flush(&mut self) -> Option<(u32, Option<RaftHardState>)> {
        let (truncations, operation) = self.queue.pop_front()?;
        let saved = if let Operation::Save(state) = operation { Some(state) } else { None };
        self.disk.perform(operation);
        Some((if is_planted("S4 host") { self.truncations } else { truncations }, saved))
    }

    /// Returns the number of truncations of the log in memory.
    pub(crate) fn truncations(&self) -> u32 {
        self.truncations
    }

    pub(crate) fn save(&mut self, state: RaftHardState) {
        self.store(Operation::Save(state));
    }

    pub(crate) fn append(&mut self, entries: Vec<Entry>) {
        entries.iter().for_each(|entry| self.log.append(entry.clone()));
        self.store(Operation::Append(entries));
    }

    pub(crate) fn truncate(&mut self, last: Index) {
        self.log.truncate(last);
        self.truncations += 1;
        self.store(Operation::Truncate(last));
    }

    pub(crate) fn replace(&mut self, log: &Rc<Log>) {
        self.log = (**log).clone();
        self.truncations += 1;
        self.store(Operation::Replace(log.clone()));
    }

    pub(crate) fn remember_commit(&mut self, last: Index) {
        self.store(Operation::Commit(last));
    }

    /// Removes committed entries from the beginning of the log.
    pub(crate) fn remove_prefix(&mut self, last: Index) {
        self.log.remove_prefix(last);
        self.store(Operation::RemovePrefix(last));
    }

    /// Returns the part of the log between two places.
    pub(crate) fn copy(&self, start: usize, end: usize) -> Log {
        let mut copy = self.log.clone();
        copy.truncate(self.log.index_before(end));
        copy.remove_prefix(self.log.index_before(start));
        copy
    }

    fn store(&mut self, operation: Operation) {
        self.queue.push_back((self.truncations, operation));
    }
}
