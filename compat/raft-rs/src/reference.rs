//! A replica of raft-rs, with a disk that flushes at once.
//!
//! raft-rs counts indexes from 1, and our core from 0.

use ailurus_model::{Index, ReplicaId, Term};
use ailurus_raft::{EntryId, MemberIds, RaftHardState};
use raft::eraftpb::{ConfState, Entry, Message, MessageType};
use raft::{Config, GetEntriesContext, INVALID_ID, RaftState, StateRole, Storage, StorageError};

use crate::ours::{self, ELECTION_TIMEOUT};

/// Returns an index of ours as raft-rs counts it.
pub fn index(index: Index) -> u64 {
    index.next().0 as u64
}

/// Returns a message of raft-rs.
pub fn message(kind: MessageType, from: ReplicaId, to: ReplicaId, term: Term) -> Message {
    let mut message = Message::default();
    message.set_msg_type(kind);
    (message.from, message.to, message.term) = (from.0, to.0, term.0 as u64);
    message
}

/// The content of a disk.
#[derive(Clone, Default)]
pub struct Disk {
    state: RaftState,
    entries: Vec<Entry>,
}

impl Disk {
    /// Returns the entry at an index of raft-rs.
    fn at(&self, index: u64) -> Option<&Entry> {
        self.entries.get(index.checked_sub(1)? as usize)
    }
}

impl Storage for Disk {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(self.state.clone())
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        _: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        Ok(self.entries[low as usize - 1..high as usize - 1].to_vec())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        Ok(self.at(index).map_or(0, |entry| entry.term))
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.entries.len() as u64)
    }

    fn snapshot(&self, _: u64, _: u64) -> raft::Result<raft::eraftpb::Snapshot> {
        Err(StorageError::SnapshotTemporarilyUnavailable.into())
    }
}

/// A replica of raft-rs with its disk.
pub struct Reference {
    /// The replica.
    pub raft: raft::Raft<Disk>,
}

impl Reference {
    /// Starts a replica from what its disk holds.
    pub fn start(id: ReplicaId, members: &MemberIds, mut disk: Disk, committed: Index) -> Reference {
        let ids = |replicas: &[ReplicaId]| replicas.iter().map(|replica| replica.0).collect::<Vec<u64>>();
        disk.state.conf_state = ConfState::from((ids(&members.voters), ids(&members.learners)));
        disk.state.hard_state.commit = index(committed);
        let config = Config {
            id: id.0,
            election_tick: ELECTION_TIMEOUT as usize,
            // Its own heartbeats are dropped (D10).
            heartbeat_tick: ELECTION_TIMEOUT as usize - 1,
            max_size_per_msg: u64::MAX,
            check_quorum: true,
            pre_vote: true,
            ..Config::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        Reference { raft: raft::Raft::new(&config, disk, &logger).expect("the configuration is valid") }
    }

    /// Returns what a crash leaves.
    pub fn into_disk(self) -> Disk {
        let (mut disk, state) = (self.raft.store().clone(), self.raft.hard_state());
        disk.state.hard_state = state;
        disk
    }

    /// Takes a message.
    pub fn hear(&mut self, message: Message) {
        self.raft.step(message).expect("only proposals can be refused");
    }

    /// Appends an entry of a client.
    pub fn propose(&mut self, content: u64) {
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgPropose);
        message.from = self.raft.id;
        message.set_entries(vec![Entry { data: content.to_le_bytes().to_vec().into(), ..Entry::default() }].into());
        self.raft.step(message).expect("a leader of ours takes this entry");
    }

    /// Lets time pass, during which at most the last moment has an effect.
    pub fn pass_time(&mut self, duration: u64) {
        self.raft.election_elapsed += duration as usize - 1;
        self.raft.tick();
    }

    /// Stores new entries, and returns the messages that were sent since the last call.
    pub fn store_and_send(&mut self) -> Vec<Message> {
        let new = self.raft.raft_log.unstable_entries().to_vec();
        if let (Some(first), Some(last)) = (new.first(), new.last()) {
            let (first, last, term) = (first.index, last.index, last.term);
            self.raft.raft_log.stable_entries(last, term);
            let stored = &mut self.raft.mut_store().entries;
            stored.truncate(first as usize - 1);
            stored.extend(new);
            self.raft.on_persist_entries(last, term);
        }
        let committed = self.raft.raft_log.committed;
        self.raft.commit_apply(committed);
        std::mem::take(&mut self.raft.msgs)
    }

    /// Returns the term and the vote.
    pub fn hard_state(&self) -> RaftHardState {
        RaftHardState { term: Term(self.raft.term as i32), vote: id(self.raft.vote) }
    }

    /// Returns the leader, if it is known.
    pub fn leader(&self) -> Option<ReplicaId> {
        id(self.raft.leader_id)
    }

    /// Returns whether this replica leads.
    pub fn leads(&self) -> bool {
        self.raft.state == StateRole::Leader
    }

    /// Returns the number of committed entries.
    pub fn committed(&self) -> u64 {
        self.raft.raft_log.committed
    }

    /// Returns the entries after `after` up to `last`, indexes of ours.
    pub fn entries(&self, after: Index, last: Index) -> &[Entry] {
        &self.raft.store().entries[index(after) as usize..index(last) as usize]
    }

    /// Returns the term of the entry at an index of ours.
    pub fn term_at(&self, at: Index) -> Term {
        Term(self.raft.store().at(index(at)).map_or(0, |entry| entry.term) as i32)
    }

    /// Returns whether this log is the same as one of ours.
    pub fn has_log(&self, log: &ours::Log) -> bool {
        let entries = &self.raft.store().entries;
        entries.len() == log.0.len() && entries.iter().zip(&log.0).all(|(entry, ours)| *ours == of_ours(entry))
    }
}

/// Returns an entry of raft-rs as one of ours.
fn of_ours(entry: &Entry) -> ours::Entry {
    let id = EntryId { term: Term(entry.term as i32), index: Index(entry.index as i64 - 1) };
    let content = <[u8; 8]>::try_from(&entry.data[..]).map_or(0, u64::from_le_bytes);
    ours::Entry { id, content }
}

fn id(id: u64) -> Option<ReplicaId> {
    (id != INVALID_ID).then_some(ReplicaId(id))
}
