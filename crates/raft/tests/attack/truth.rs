//! The invariants that must hold under all faults. They are checked against the logs and the disks,
//! not against the knowledge of the replicas.

use ailurus_model::{Index, ReplicaId, Term};
use ailurus_raft::{AppendEntries, AppendResponse, LogMatch, MessageBody, RaftHardState, RaftMessage};

use super::host::{Host, Proposal};
use super::log::{Entry, Log};

/// Everything that has happened in a world and must never be undone.
#[derive(Default)]
pub(crate) struct Truth {
    /// The contents of all committed entries, in order.
    pub(crate) committed: Vec<u32>,
    /// The earliest terms in which a replica knew them as committed.
    terms: Vec<Term>,
    /// The leader of each term.
    leaders: Vec<Option<ReplicaId>>,
    /// For each content, a bit for each replica that has had the entry.
    holders: Vec<u8>,
    /// The latest progress of each member that a leader has known, with the leader's term.
    progress: Vec<(Term, Index)>,
}

fn place_of(replica: ReplicaId) -> usize {
    replica.0 as usize - 1
}

impl Truth {
    /// Returns a number for a new entry.
    pub(crate) fn new_content(&mut self) -> u32 {
        self.holders.push(0);
        self.holders.len() as u32
    }

    /// Notes that a replica has these entries.
    pub(crate) fn on_appended(&mut self, holder: ReplicaId, entries: &[Entry]) {
        for entry in entries {
            self.holders[entry.content as usize - 1] |= 1 << place_of(holder);
        }
    }

    /// A replica starts in a term that is at least that of its last entry (S11).
    pub(crate) fn on_started(&self, host: &Host) {
        let (term, last) = (host.raft.as_ref().expect("it runs").term(), host.log.last().id);
        assert!(term >= last.term, "{} starts in term {term} with {last:?}", host.id);
        self.check_term(host, host.committed);
    }

    /// A replica that takes `count` entries as committed from its disk or from a copy is at least
    /// in the term in which they were committed (S20).
    pub(crate) fn check_term(&self, host: &Host, count: usize) {
        let (term, needed) = (host.raft.as_ref().expect("it runs").term(), self.terms[..count].last());
        assert!(Some(&term) >= needed, "{} knows in term {term} what was committed in {needed:?}", host.id);
    }

    /// There is one leader in a term, and it has all entries that were committed in earlier terms.
    pub(crate) fn on_elected(&mut self, leader: ReplicaId, term: Term, log: &Log) {
        let term = term.0 as usize;
        self.leaders.resize(self.leaders.len().max(term + 1), None);
        let before = self.leaders[term].replace(leader);
        assert!(before.is_none(), "{before:?} and {leader:?} both lead in term {term}");
        // A late vote can complete an old election when later leaders have committed more.
        let is_earlier = |committed_in: &Term| committed_in.0 < term as i32;
        if let Some(last) = self.terms.iter().rposition(is_earlier).filter(|last| *last >= log.start()) {
            let own = log.get(last).map(|entry| entry.content);
            assert_eq!(own, Some(self.committed[last]), "{leader:?} leads without a committed entry");
        }
    }

    /// A log never loses a committed entry that it has had. `kept` is the place behind the entries
    /// that stay.
    pub(crate) fn before_truncation(&self, log: &Log, kept: usize) {
        let lost = log.get(kept).filter(|entry| self.committed.get(kept) == Some(&entry.content));
        assert!(lost.is_none(), "{lost:?} is committed and removed");
    }

    /// A committed entry is the same everywhere, and durable at a majority.
    pub(crate) fn on_committed(&mut self, hosts: &[Host], place: usize, last: Index) {
        let host = &hosts[place];
        let raft = host.raft.as_ref().expect("it runs");
        assert!(host.log.at(last).is_some(), "{last} is within an entry");
        for at in host.committed.max(host.log.start())..host.log.after(last) {
            let entry = host.log.get(at).expect("it is in the log");
            match self.committed.get(at) {
                Some(committed) => {
                    assert_eq!(*committed, entry.content, "{:?} has another entry", host.id);
                    self.terms[at] = self.terms[at].min(raft.term());
                }
                None => {
                    let members = raft.members();
                    let has = |voter: &&ReplicaId| {
                        hosts[place_of(**voter)].disk.log.get(at).is_some_and(|own| own.content == entry.content)
                    };
                    let copies = members.voters.iter().filter(has).count();
                    assert!(2 * copies > members.voters.len(), "only {copies} of {members:?} have {entry:?}");
                    self.committed.push(entry.content);
                    self.terms.push(raft.term());
                }
            }
        }
    }

    /// A visible entry has been in the memory of a majority.
    pub(crate) fn on_visible(&self, host: &Host, last: Index) {
        let entry = host.log.at(last).expect("a position is the end of an entry");
        let members = host.raft.as_ref().expect("it runs").members();
        let holders = self.holders[entry.content as usize - 1];
        let copies = members.voters.iter().filter(|voter| holders >> place_of(**voter) & 1 == 1).count();
        assert!(2 * copies > members.voters.len(), "only {copies} of {members:?} had {entry:?}");
    }

    /// An acknowledged entry is committed.
    pub(crate) fn on_acknowledged(&self, log: &Log, proposal: Proposal) {
        let place = log.after(proposal.id.index) - 1;
        assert_eq!(self.committed.get(place), Some(&proposal.content), "{proposal:?} is acknowledged and lost");
    }

    /// A read sees everything that was committed before it.
    pub(crate) fn on_read(&self, log: &Log, committed_before: u64, index: Index) {
        assert!(log.after(index) as u64 >= committed_before, "a read at {index} misses committed entries");
    }

    /// A replica tells others only what its disk confirms.
    pub(crate) fn on_sent(&self, host: &Host, to: ReplicaId, message: &RaftMessage) {
        let vote = match message.body {
            MessageBody::RequestVote { .. } => Some(host.id),
            MessageBody::VoteResponse { granted: true } => Some(to),
            _ => None,
        };
        if vote.is_some() {
            assert_eq!(host.disk.hard_state, RaftHardState { term: message.term, vote }, "{message:?} is not durable");
        }
        if let MessageBody::AppendResponse(AppendResponse { position: LogMatch::Agrees { flushed, .. }, .. }) =
            message.body
        {
            let (own, stored) = (host.log.at(flushed), host.disk.log.at(flushed));
            let is_removed = |log: &Log| flushed < log.index_before(log.start());
            let is_durable = own.map(|entry| entry.content) == stored.map(|entry| entry.content);
            assert!(is_durable || is_removed(&host.log) || is_removed(&host.disk.log), "{flushed} is not durable");
        }
        if matches!(message.body, MessageBody::TimeoutNow) {
            let raft = host.raft.as_ref().expect("it runs");
            let is_pending = (host.committed..host.log.end())
                .any(|at| host.log.get(at).is_some_and(|entry| entry.members.is_some()));
            assert!(!is_pending, "{:?} hands over during a change of members", raft);
        }
    }

    /// A message without entries names an entry that its receiver has had (S16). In later attempts,
    /// or while entries are held back, it can be part of a search instead.
    pub(crate) fn check_position(&self, host: &Host, to: ReplicaId, message: &RaftMessage) {
        if let MessageBody::AppendEntries(AppendEntries { previous, entries, attempt: 0, .. }) = &message.body
            && entries.is_empty()
            && host.log.after(previous.index) > self.committed.len()
        {
            let content = host.log.at(previous.index).expect("it is in the log").content;
            assert!(self.holders[content as usize - 1] >> place_of(to) & 1 == 1, "{to} never had {previous:?} (S16)");
        }
    }

    /// Members have changed, so that progress may begin again.
    pub(crate) fn forget_progress(&mut self, leader: ReplicaId) {
        let first = place_of(leader) * 8;
        self.progress.iter_mut().skip(first).take(8).for_each(|known| *known = (Term(0), Index(-1)));
    }

    /// A leader's knowledge about another member never moves back (S5).
    pub(crate) fn on_progress(&mut self, leader: &Host, member: ReplicaId) {
        let Some(raft) = &leader.raft else { return };
        let Some((flushed, _)) = raft.progress(member) else { return };
        let key = place_of(leader.id) * 8 + place_of(member);
        self.progress.resize(self.progress.len().max(key + 1), (Term(0), Index(-1)));
        let known = std::mem::replace(&mut self.progress[key], (raft.term(), flushed));
        assert!(known.0 != raft.term() || known.1 <= flushed, "{member:?} had {known:?}, and now {flushed}");
    }
}
