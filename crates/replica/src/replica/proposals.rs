//! A leader appends entries, and tells when they are acknowledged.
//!
//! Invariant: an entry is acknowledged only while the log has it in the term of its receipt (S6).

use ailurus_base::sync::Notify;
use ailurus_model::{Acks, Index, Offset, ReplicaId, Term};
use ailurus_raft::RaftEvent;
use ailurus_rt as rt;
use ailurus_storage::{LogEntry, StorageError};

use super::{Replica, ReplicaRole};
use crate::format::control::{ControlEntry, ProgressEntry};

/// A batch to append. Its header has the offset [`Replica::next_offset`] and the term
/// [`Replica::term`].
pub type ProposedBatch = LogEntry;

/// The position of a proposed entry. Its place in the log is fixed as long as the replica leads,
/// but it may not be committed yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// Offset of the first record.
    pub base: Offset,
    /// Offset of the last record.
    pub last: Offset,
    index: Index,
    /// The term of the entry. After a change of leader, the log may contain another entry at
    /// `index`, with another term. `None` if the entry was already committed when the receipt was
    /// created.
    term: Option<Term>,
}

impl Receipt {
    /// Returns the index of the entry.
    pub fn index(&self) -> Index {
        self.index
    }
}

/// The reason why a proposal was refused. The log is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum ProposeError {
    /// The replica is not the leader, or it is closed.
    #[error("this replica does not lead")]
    NotLeader,
    /// The log refused the entry, because it lacks disk space or is offline.
    #[error(transparent)]
    Log(#[from] StorageError),
}

/// The result of waiting for an acknowledgement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AckOutcome {
    /// The entry is acknowledged at the requested level.
    Acked,
    /// The entry was truncated by a newer leader.
    Truncated,
    /// The replica resigned or was closed, or its log failed, before the entry was acknowledged. It
    /// is unknown whether the entry will be kept.
    Unknown,
}

impl Replica {
    /// Appends one batch in one step, without waiting. Its position in the log is fixed when this
    /// returns.
    ///
    /// # Errors
    /// [`ProposeError`]. The log is unchanged then.
    pub fn propose(&self, base: Offset, last: Offset, entry: ProposedBatch) -> Result<Receipt, ProposeError> {
        if self.log.frontiers().durable > self.positions.get().committed().last {
            // The driver may not have run since the last flush. The log refuses entries while too
            // many earlier ones are not committed.
            self.advance();
        }
        let term = self.leads_in()?;
        assert_eq!(base, self.next_offset(), "a proposal follows the log's end");
        let index = self.log.writer().append(term, entry)?;
        self.log.reader().offer_until(last.next());
        self.consensus.take(RaftEvent::Proposed { last: index });
        if self.log.frontiers().visible >= index {
            // Consumers may read the entry from memory, and the log does not notify the driver in
            // this case.
            self.refresh();
        }
        Ok(Receipt { base, last, index, term: Some(term) })
    }

    /// Begins to delete the records before `offset` on all replicas. Each replica moves its log
    /// start when it learns that the deletion is committed; [`Replica::until_flushed_by_majority`]
    /// waits for this. A log start never moves back.
    ///
    /// # Errors
    /// [`ProposeError`]. The log is unchanged then.
    pub fn truncate_prefix(&self, offset: Offset) -> Result<Receipt, ProposeError> {
        let term = self.leads_in()?;
        assert!(offset <= self.next_offset(), "the log start never passes the end of the log");
        let index = self.consensus.propose_start(offset)?;
        Ok(Receipt { base: offset, last: offset, index, term: Some(term) })
    }

    /// Appends an entry that replaces the previous one of its kind.
    ///
    /// # Errors
    /// [`ProposeError`]. The log is unchanged then.
    pub fn propose_progress(&self, entry: ProgressEntry) -> Result<Receipt, ProposeError> {
        let (term, end) = (self.leads_in()?, self.next_offset());
        let index = self.consensus.propose_control(&ControlEntry::Progress(entry))?;
        Ok(Receipt { base: end, last: end, index, term: Some(term) })
    }

    /// Returns whether this replica leads and does not hand the leadership over.
    pub fn accepts(&self) -> bool {
        self.leads_in().is_ok()
    }

    /// Returns the term in which entries may be appended in this step (S7).
    pub(super) fn leads_in(&self) -> Result<Term, ProposeError> {
        let accepts = self.role.get() == ReplicaRole::Leader && self.transfers.get() == 0;
        self.consensus.core().leads_in().filter(|_| accepts).ok_or(ProposeError::NotLeader)
    }

    /// Returns a receipt for entries that are already in the log, such as the original of a
    /// duplicate.
    ///
    /// # Panics
    /// If the replica does not lead.
    pub fn receipt_of(&self, base: Offset, last: Offset) -> Receipt {
        assert_eq!(self.role.get(), ReplicaRole::Leader, "only a leader knows which entries remain");
        let index = self.log.index_of(last);
        // All entries of earlier terms are committed.
        let term = (index > self.positions.get().committed().last).then(|| self.term());
        Receipt { base, last, index, term }
    }

    /// Waits until the entry is acknowledged at the level that `acks` requests. Returns at once for
    /// `Acks::None`.
    pub async fn until_acked(&self, receipt: Receipt, acks: Acks) -> AckOutcome {
        match acks {
            Acks::None => AckOutcome::Acked,
            // In Kafka, the high watermark of a single replica has passed a batch when it is
            // acknowledged. Programs that write and then read to the end depend on this.
            Acks::Leader if self.voters_count() == 1 => {
                self.until_outcome(&self.moved, receipt, || self.acked_by_all()).await
            }
            Acks::Leader => {
                self.log.expect_leader_acknowledgement();
                self.until_outcome(self.log.progress(), receipt, || self.log.acknowledgeable_by_leader()).await
            }
            Acks::All => self.until_outcome(&self.moved, receipt, || self.acked_by_all()).await,
        }
    }

    /// Waits until an entry is committed, also in a log with `write.caching`.
    pub async fn until_flushed_by_majority(&self, receipt: Receipt) -> AckOutcome {
        self.until_outcome(&self.moved, receipt, || self.positions.get().committed().last).await
    }

    /// Waits until the records before `offset` are committed.
    ///
    /// # Errors
    /// The log failed or the leadership ended first.
    pub async fn until_committed(&self, offset: Offset) -> Result<(), StorageError> {
        let outcome = || match self.committed_end() >= offset {
            true => Some(Ok(())),
            false => (self.role.get() != ReplicaRole::Leader).then_some(Err(StorageError::Offline)),
        };
        self.moved.until(outcome).await
    }

    /// Returns the number of voters that have flushed a committed entry, as this leader knows it.
    pub fn copies_count(&self, receipt: Receipt) -> usize {
        let core = self.consensus.core();
        let has_it = |voter: &&ReplicaId| core.progress(**voter).is_some_and(|(flushed, _)| flushed >= receipt.index);
        1 + core.members().voters.iter().filter(has_it).count()
    }

    /// Returns the last index that is acknowledged with `Acks::All`.
    pub(super) fn acked_by_all(&self) -> Index {
        if rt::planted!("acknowledge records before they are flushed") {
            return self.log.frontiers().appended;
        }
        let positions = self.positions.get();
        if self.log.caches() { positions.visible().last } else { positions.committed().last }
    }

    async fn until_outcome(&self, changed: &Notify, receipt: Receipt, acked: impl Fn() -> Index) -> AckOutcome {
        let outcome = || match receipt.term {
            Some(term) => self.outcome(term, receipt.index, acked()),
            None => Some(AckOutcome::Acked),
        };
        // A condition that already holds, as is usual with cached writes, needs no registration for
        // a notification.
        match outcome() {
            Some(known) => known,
            None => changed.until(outcome).await,
        }
    }

    /// Returns what became of the entry of `term` at `index`, or `None` if this is not decided yet.
    /// Entries up to `acked` are acknowledged.
    fn outcome(&self, term: Term, index: Index, acked: Index) -> Option<AckOutcome> {
        // A leader never truncates its log, so the entry is still there.
        let leads = self.role.get() == ReplicaRole::Leader && self.term() == term;
        if !leads {
            match self.log.term_at(index) {
                Some(found) if found == term => {}
                // The entry at this index was committed and deleted since. It is no longer known
                // which one it was.
                None if index < self.log.log_start().index => return Some(AckOutcome::Unknown),
                _ => return Some(AckOutcome::Truncated),
            }
        }
        if acked >= index {
            return Some(AckOutcome::Acked);
        }
        // The log's notification may arrive here before the driver has updated the replica's role.
        (!leads || self.log.failed()).then_some(AckOutcome::Unknown)
    }
}
