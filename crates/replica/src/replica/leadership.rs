//! Begins, confirms, hands over and ends the leadership of a replica.

use std::cell::Cell;
use std::time::Duration;

use ailurus_model::{Offset, ReplicaId, Term};
use ailurus_raft::RaftEvent;
use ailurus_rt as rt;
use ailurus_storage::StorageError;

use super::proposals::ProposeError;
use super::{Replica, ReplicaRole};
use crate::consensus::ReplicaInTransit;

/// The last term in which a replica may lead. The next one is left for [`Replica::resign`].
const TERM_MAX: Term = Term(i32::MAX - 1);

/// The interval at which [`Replica::probe`] looks for the answer.
const PROBE_INTERVAL: Duration = Duration::from_millis(10);

/// The reason why a replica did not become the leader.
#[derive(Debug, thiserror::Error)]
pub enum LeadError {
    /// The log could not store the new term or the control entry that begins it.
    #[error("the log refused the start of a term: {0}")]
    Log(#[from] StorageError),
    /// All 2^31 terms are used. Kafka's leader epoch cannot represent more.
    #[error("no term is left after {0}")]
    TermsExhausted(Term),
    /// The leadership ended before an entry of the new term was committed.
    #[error("the replica resigned before its term was committed")]
    Resigned,
}

impl Replica {
    /// Begins an election at once, in the next term, even if there is a leader. The only member of
    /// a log is elected when this returns, or once its vote is durable if the log had other members
    /// before. [`Replica::until_leader`] waits until the first entry of the term is committed.
    ///
    /// # Errors
    /// [`LeadError`]. The replica accepts and serves nothing then.
    ///
    /// # Panics
    /// If the replica is not a follower.
    pub fn lead(&self) -> Result<Term, LeadError> {
        if self.log.failed() {
            return Err(LeadError::Log(StorageError::Offline));
        }
        assert_eq!(self.role.get(), ReplicaRole::Follower, "only a follower begins a term");
        if self.term() >= TERM_MAX {
            return Err(LeadError::TermsExhausted(self.term()));
        }
        self.consensus.stand_for_election();
        self.refresh();
        if self.role() == ReplicaRole::Offline { Err(LeadError::Log(StorageError::Offline)) } else { Ok(self.term()) }
    }

    /// Waits until an entry of the term that [`Replica::lead`] began is committed. All entries of
    /// earlier terms in the log are then committed, too, and the replica accepts and serves.
    ///
    /// # Errors
    /// [`LeadError`]: the log failed, or the leadership ended first.
    pub async fn until_leader(&self) -> Result<(), LeadError> {
        let outcome = || match self.role.get() {
            _ if self.log.failed() => Some(Err(LeadError::Log(StorageError::Offline))),
            ReplicaRole::Elected => None,
            ReplicaRole::Follower if self.consensus.is_saving() && self.members().iter().count() == 1 => None,
            ReplicaRole::Leader => Some(Ok(())),
            ReplicaRole::Follower | ReplicaRole::Offline => Some(Err(LeadError::Resigned)),
        };
        self.moved.until(outcome).await
    }

    /// Ends the leadership: a term without a leader begins, and the replica becomes a follower.
    /// Tasks that wait for an acknowledgement are notified at once, because this replica may never
    /// learn whether their entries are kept.
    pub fn resign(&self) {
        if matches!(self.role.get(), ReplicaRole::Elected | ReplicaRole::Leader) {
            self.consensus.resign();
            self.refresh();
        }
    }

    /// Hands the leadership to the voter `to`, and returns whether this replica has stepped down.
    /// Gives up after two election timeouts at most.
    ///
    /// New proposals are refused meanwhile. Earlier ones are committed first, so that their
    /// producers need not repeat them.
    pub async fn transfer(&self, to: ReplicaId) -> bool {
        let is_other_voter = to != self.log.id().replica && self.consensus.core().members().is_voter(to);
        if self.leads_in().is_err() || !is_other_voter || !self.consensus.is_in_sync(to) {
            return false;
        }
        let (_refusing, time_max) =
            (CounterGuard::new(&self.transfers), self.consensus.links().config.election_timeout);
        let has_stepped_down = || self.role() != ReplicaRole::Leader;
        let is_acked = || has_stepped_down() || self.acked_by_all() >= self.log.frontiers().appended;
        if rt::timeout(time_max, self.moved.until(|| is_acked().then_some(()))).await.is_err() {
            return false;
        }
        self.consensus.take(RaftEvent::Transfer { to });
        if self.consensus.core().leads_in().is_some() {
            // The core has refused, because the members are changing (S15).
            return false;
        }
        if rt::timeout(time_max, self.moved.until(|| has_stepped_down().then_some(()))).await.is_err() {
            // Otherwise the core would refuse proposals until its next round.
            self.consensus.take(RaftEvent::Time);
            self.refresh();
        }
        has_stepped_down()
    }

    /// Closes the replica, and returns its state for [`crate::ReplicaHost::take_over`] on another
    /// shard. A leader first waits until its entries are acknowledged. Every replica then waits for
    /// `flushed`. If the result is `None`, or if the future is dropped, the replica continues here.
    pub async fn leave(&self, flushed: impl Future<Output = ()>) -> Option<ReplicaInTransit> {
        let _refusing = CounterGuard::new(&self.transfers);
        let is_acked = || self.role() != ReplicaRole::Leader || self.acked_by_all() >= self.log.frontiers().appended;
        self.moved.until(|| is_acked().then_some(())).await;
        let _suspension = self.consensus.may_leave().then(|| Suspension::begin(self))?;
        flushed.await;
        let transit = (self.consensus.is_suspended() && !self.log.failed()).then(|| self.consensus.in_transit())?;
        self.close();
        Some(transit)
    }

    /// Returns an offset before which all records lie that were committed before this call. A
    /// majority has confirmed since the call that this replica leads; no clock is involved.
    ///
    /// # Errors
    /// [`ProposeError::NotLeader`].
    pub async fn read_barrier(&self) -> Result<Offset, ProposeError> {
        let index = self.consensus.read().await.map_err(|_| ProposeError::NotLeader)?;
        let outcome = || match self.positions.get().committed() {
            committed if committed.last >= index => Some(Ok(committed.next)),
            _ => (self.role() == ReplicaRole::Offline).then_some(Err(ProposeError::NotLeader)),
        };
        self.moved.until(outcome).await
    }

    /// Returns whether another member answers a new message of this leader. [`Replica::in_sync`]
    /// does not show this, because a failed member stays in sync for an election timeout.
    pub async fn probe(&self, member: ReplicaId) -> bool {
        let rounds = || self.consensus.core().rounds(member).filter(|_| self.consensus.is_in_sync(member));
        let (term, Some((begun, _))) = (self.term(), rounds()) else { return false };
        let _begins_a_round = self.consensus.read();
        while let Some((_, answered)) = rounds().filter(|_| self.term() == term && self.accepts()) {
            if answered > begun {
                return true;
            }
            rt::sleep(PROBE_INTERVAL).await;
        }
        false
    }
}

/// A guard that suspends the core of a replica until this value is dropped.
struct Suspension<'a>(&'a Replica);

impl<'a> Suspension<'a> {
    fn begin(replica: &'a Replica) -> Self {
        replica.consensus.begin_leaving();
        Suspension(replica)
    }
}

impl Drop for Suspension<'_> {
    fn drop(&mut self) {
        // The state may be broken, and a second panic would abort the process of an embedded
        // broker.
        if !std::thread::panicking() {
            self.0.consensus.stay();
            self.0.advance();
        }
    }
}

/// Adds one to a counter until this value is dropped.
struct CounterGuard<'a>(&'a Cell<u32>);

impl<'a> CounterGuard<'a> {
    fn new(counter: &'a Cell<u32>) -> Self {
        counter.update(|count| count + 1);
        CounterGuard(counter)
    }
}

impl Drop for CounterGuard<'_> {
    fn drop(&mut self) {
        self.0.update(|count| count - 1);
    }
}
