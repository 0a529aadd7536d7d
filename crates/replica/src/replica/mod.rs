//! The replica, and the task that updates its state from the log and the consensus core.

mod positions;
mod waiters;

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_model::{Acks, Index, NodeId, Offset, ReplicaId, Term, Voter};
use ailurus_raft::Event;
use ailurus_rt as rt;
use ailurus_storage::{Damage, Entry, Log, StorageError};

use crate::consensus::{Consensus, ReplicaInTransit};
use crate::inspection::Inspection;
use crate::membership::Membership;
use crate::observer::Observer;
use positions::{End, Positions};
use waiters::Waiters;
pub use waiters::{Registration, Waiter};

/// The last term in which a replica may lead. The next one is left for [`Replica::resign`].
const TERM_MAX: Term = Term(i32::MAX - 1);

/// Number of failed repairs, about one per second, after which damaged records count as lost.
const FAILED_REPAIRS_MAX: u32 = 10;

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

/// The role of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    /// The replica does not lead. It accepts no proposals.
    Follower,
    /// The replica has begun a term, but no entry of this term is committed yet. Until then it
    /// accepts and serves nothing, because it does not know which older entries are committed.
    Elected,
    /// The replica is the leader: it determines the order of the entries in its term.
    Leader,
    /// The replica was closed or its log failed. It accepts and serves nothing.
    Offline,
}

/// A batch to append. Its header has the offset [`Replica::next_offset`] and the term
/// [`Replica::term`].
pub type Proposal = Entry;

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

/// The reason why a proposal was refused. The log is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum Refused {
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

/// One replica of a replicated log, on the shard that owns it.
///
/// The role and the positions are those of the consensus core and the log at the latest call of
/// [`Replica::refresh`], which follows every event.
pub struct Replica {
    log: Rc<Log>,
    consensus: Consensus,
    role: Cell<Role>,
    /// Number of transfers that wait until all entries are committed. No proposal is accepted then.
    transfers: Cell<u32>,
    positions: Cell<Positions>,
    /// Notified when the committed or the visible position, the log start or the role has changed,
    /// and at a truncation. A completed write notifies only [`Log::progress`], because tasks that
    /// wait for a commit would otherwise be woken at each write for nothing.
    moved: Notify,
    /// Notified together with `moved`.
    waiters: Rc<Waiters>,
    /// The log start at the last notification of `moved`.
    told_start: Cell<Offset>,
    /// The log's number of truncations at the last notification of `moved`.
    told_truncations: Cell<u32>,
    /// See [`Replica::notify_of_status`].
    status_changed: OnceCell<Rc<Notify>>,
    /// Number of failed repairs of each damaged range, by the offset at its end.
    failed_repairs: RefCell<BTreeMap<Offset, u32>>,
    /// See [`Replica::staged_bytes`].
    pub(crate) staged_bytes: Cell<u64>,
    driver: Cell<Option<rt::Task<()>>>,
}

impl Replica {
    /// See [`crate::Host::open`].
    pub(crate) fn open(log: Rc<Log>, consensus: Consensus) -> Rc<Replica> {
        let committed = log.last_committed();
        let replica = Rc::new(Replica {
            consensus,
            transfers: Cell::new(0),
            role: Cell::new(Role::Follower),
            positions: Cell::new(Positions::new(End { last: committed, next: log.offset_after(committed) })),
            moved: Notify::new(),
            waiters: Rc::default(),
            told_start: Cell::new(log.log_start().offset),
            told_truncations: Cell::new(log.frontiers().truncations),
            status_changed: OnceCell::new(),
            failed_repairs: RefCell::default(),
            staged_bytes: Cell::new(0),
            driver: Cell::new(None),
            log,
        });
        let driver = rt::spawn(rt::TaskClass::Raft, drive(replica.clone()));
        replica.driver.set(Some(driver));
        replica
    }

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
        assert_eq!(self.role.get(), Role::Follower, "only a follower begins a term");
        if self.term() >= TERM_MAX {
            return Err(LeadError::TermsExhausted(self.term()));
        }
        self.consensus.stand_for_election();
        self.refresh();
        if self.role() == Role::Offline { Err(LeadError::Log(StorageError::Offline)) } else { Ok(self.term()) }
    }

    /// Waits until an entry of the term that [`Replica::lead`] began is committed. All entries of
    /// earlier terms in the log are then committed, too, and the replica accepts and serves.
    ///
    /// # Errors
    /// [`LeadError`]: the log failed, or the leadership ended first.
    pub async fn until_leader(&self) -> Result<(), LeadError> {
        let outcome = || match self.role.get() {
            _ if self.log.failed() => Some(Err(LeadError::Log(StorageError::Offline))),
            Role::Elected => None,
            Role::Follower if self.consensus.is_saving() && self.members().iter().count() == 1 => None,
            Role::Leader => Some(Ok(())),
            Role::Follower | Role::Offline => Some(Err(LeadError::Resigned)),
        };
        self.moved.until(outcome).await
    }

    /// Ends the leadership: a term without a leader begins, and the replica becomes a follower.
    /// Tasks that wait for an acknowledgement are notified at once, because this replica may never
    /// learn whether their entries are kept.
    pub fn resign(&self) {
        if matches!(self.role.get(), Role::Elected | Role::Leader) {
            self.consensus.resign();
            self.refresh();
        }
    }

    /// Returns the log of the replica, for reading.
    pub fn log(&self) -> &Rc<Log> {
        &self.log
    }

    /// Returns the id of this broker.
    pub fn node(&self) -> NodeId {
        self.consensus.own().node
    }

    /// Returns the latest term that this replica has seen. If it leads, this is the term in which
    /// it leads. It is Kafka's leader epoch.
    pub fn term(&self) -> Term {
        self.consensus.core().term()
    }

    /// Returns the leader of the current term, if this replica knows it.
    pub fn leader(&self) -> Option<Voter> {
        self.consensus.locate(self.consensus.core().leader()?)
    }

    /// Returns whether this replica follows a leader that it has heard within the election timeout.
    pub fn hears_leader(&self) -> bool {
        self.role() == Role::Follower && self.consensus.hears_leader()
    }

    /// Returns the number of members that vote.
    pub fn voters_count(&self) -> usize {
        self.consensus.core().members().voters.len()
    }

    /// Returns the number of voters that have flushed a committed entry, as this leader knows it.
    pub fn copies_count(&self, receipt: Receipt) -> usize {
        let core = self.consensus.core();
        let has_it = |voter: &&ReplicaId| core.progress(**voter).is_some_and(|(flushed, _)| flushed >= receipt.index);
        1 + core.members().voters.iter().filter(has_it).count()
    }

    /// Returns the current members. They may not be committed yet.
    pub fn members(&self) -> Membership {
        self.consensus.membership()
    }

    /// Returns the members that keep up with this leader, including itself. Empty on a follower.
    pub fn in_sync(&self) -> Vec<Voter> {
        self.members().iter().filter(|member| self.consensus.is_in_sync(member.replica)).collect()
    }

    /// Returns the voters among [`Replica::in_sync`] whose right to vote is committed. Only they
    /// can be relied on if this leader fails.
    pub fn in_sync_voters(&self) -> Vec<Voter> {
        let votes = |voter: &Voter| self.consensus.core().committed_members().is_voter(voter.replica);
        self.members()
            .voters
            .into_iter()
            .filter(|voter| votes(voter) && self.consensus.is_in_sync(voter.replica))
            .collect()
    }

    /// Returns the number of voters among [`Replica::in_sync`].
    pub fn in_sync_count(&self) -> usize {
        self.consensus.core().members().voters.iter().filter(|voter| self.consensus.is_in_sync(**voter)).count()
    }

    /// Takes the next step from the current members towards `desired`, if this replica leads and a
    /// step is possible now. Returns whether `desired` are the committed members.
    ///
    /// A leader that removes itself steps down. To avoid the wait for an election, transfer the
    /// leadership first.
    pub fn reconcile_members(&self, desired: &Membership) -> bool {
        let is_done = self.has_members(desired);
        if let Some(next) = self.next_members(desired) {
            self.consensus.change_members(&next);
            self.refresh();
        }
        is_done
    }

    /// Returns whether this replica leads, and `desired` are the committed members.
    pub fn has_members(&self, desired: &Membership) -> bool {
        let core = self.consensus.core();
        self.accepts() && core.members_are_committed() && *core.members() == desired.ids()
    }

    /// Returns the members that [`Replica::reconcile_members`] would propose now.
    pub fn next_members(&self, desired: &Membership) -> Option<Membership> {
        let may_change = self.accepts() && self.consensus.core().members_are_committed() && !self.has_members(desired);
        may_change.then(|| self.members().step_towards(desired, &self.in_sync(), self.consensus.own()))?
    }

    /// Returns whether the log has other members, or had some recently.
    pub fn knows_others(&self) -> bool {
        self.consensus.knows_others()
    }

    /// Closes the replica, and returns its state for [`crate::Host::take_over`] on another shard.
    /// A leader first waits until its entries are acknowledged. Every replica then waits for
    /// `flushed`. If the result is `None`, or if the future is dropped, the replica continues here.
    pub async fn leave(&self, flushed: impl Future<Output = ()>) -> Option<ReplicaInTransit> {
        let _refusing = Counted::new(&self.transfers);
        let is_acked = || self.role() != Role::Leader || self.acked_by_all() >= self.log.frontiers().appended;
        self.moved.until(|| is_acked().then_some(())).await;
        let _suspension = self.consensus.may_leave().then(|| Suspension::begin(self))?;
        flushed.await;
        let transit = (self.consensus.is_suspended() && !self.log.failed()).then(|| self.consensus.in_transit())?;
        self.close();
        Some(transit)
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
        let (_refusing, time_max) = (Counted::new(&self.transfers), self.consensus.links().config.election_timeout);
        let has_stepped_down = || self.role() != Role::Leader;
        let is_acked = || has_stepped_down() || self.acked_by_all() >= self.log.frontiers().appended;
        if rt::timeout(time_max, self.moved.until(|| is_acked().then_some(()))).await.is_err() {
            return false;
        }
        self.consensus.take(Event::Transfer { to });
        if self.consensus.core().leads_in().is_some() {
            // The core has refused, because the members are changing (S15).
            return false;
        }
        if rt::timeout(time_max, self.moved.until(|| has_stepped_down().then_some(()))).await.is_err() {
            // Otherwise the core would refuse proposals until its next round.
            self.consensus.take(Event::Time);
            self.refresh();
        }
        has_stepped_down()
    }

    /// Returns an offset before which all records lie that were committed before this call. A
    /// majority has confirmed since the call that this replica leads; no clock is involved.
    ///
    /// # Errors
    /// [`Refused::NotLeader`].
    pub async fn read_barrier(&self) -> Result<Offset, Refused> {
        let index = self.consensus.read().await.map_err(|_| Refused::NotLeader)?;
        let outcome = || match self.positions.get().committed() {
            committed if committed.last >= index => Some(Ok(committed.next)),
            _ => (self.role() == Role::Offline).then_some(Err(Refused::NotLeader)),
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

    /// Returns whether damaged records will probably be replaced by those of another replica.
    pub fn may_repair(&self, damage: &Damage) -> bool {
        let failures = self.failed_repairs.borrow().get(&damage.to).copied().unwrap_or(0);
        self.members().iter().count() > 1 && failures < FAILED_REPAIRS_MAX
    }

    pub(crate) fn note_repaired(&self, damage: &Damage) {
        self.failed_repairs.borrow_mut().remove(&damage.to);
    }

    pub(crate) fn note_failed_repair(&self, damage: &Damage) {
        *self.failed_repairs.borrow_mut().entry(damage.to).or_default() += 1;
    }

    /// Returns the bytes of a segment that is being copied, and is not part of the log yet.
    pub fn staged_bytes(&self) -> u64 {
        self.staged_bytes.get()
    }

    /// Returns the current role.
    pub fn role(&self) -> Role {
        self.role.get()
    }

    /// Notifies `changed` from now on whenever the role changes, or the log start of a follower.
    /// Many replicas may share one `Notify`.
    ///
    /// # Panics
    /// If the function was called before.
    pub fn notify_of_status(&self, changed: Rc<Notify>) {
        assert!(self.status_changed.set(changed).is_ok(), "a replica tells one owner of its role");
    }

    /// Returns whether `role` is another role than before.
    fn change_role(&self, role: Role) -> bool {
        let has_changed = self.role.replace(role) != role;
        if let Some(changed) = self.status_changed.get().filter(|_| has_changed) {
            changed.notify_all();
        }
        has_changed
    }

    /// Returns the offset that the next proposal must have.
    pub fn next_offset(&self) -> Offset {
        self.log.end_offset()
    }

    /// Returns the high watermark: consumers may read all records before this offset. `None` if the
    /// replica does not lead; it is then unknown.
    ///
    /// While the replica leads, the high watermark never decreases. In a topic with `write.caching`
    /// it may be lower in a later term.
    pub fn high_watermark(&self) -> Option<Offset> {
        (self.role.get() == Role::Leader).then(|| self.positions.get().visible().next)
    }

    /// Returns the offset after the last record that is known to be committed. Unlike the high
    /// watermark, it is known on a follower and never decreases.
    pub fn committed_end(&self) -> Offset {
        self.positions.get().committed().next
    }

    /// Returns the first offset that is still retained.
    pub fn log_start(&self) -> Offset {
        self.log.log_start().offset
    }

    /// Notified when the high watermark, the committed position, the log start or the role has
    /// changed, and at a truncation.
    pub fn moved(&self) -> &Notify {
        &self.moved
    }

    /// Registers `waiter`, which is notified together with [`Replica::moved`]. For tasks that wait
    /// for several replicas.
    pub fn register(&self, waiter: &Rc<Waiter>) -> Registration {
        self.waiters.register(waiter)
    }

    /// Appends one batch in one step, without waiting. Its position in the log is fixed when this
    /// returns.
    ///
    /// # Errors
    /// [`Refused`]. The log is unchanged then.
    pub fn propose(&self, base: Offset, last: Offset, entry: Proposal) -> Result<Receipt, Refused> {
        if self.log.frontiers().durable > self.positions.get().committed().last {
            // The driver may not have run since the last flush. The log refuses entries while too
            // many earlier ones are not committed.
            self.advance();
        }
        let term = self.leads_in()?;
        assert_eq!(base, self.next_offset(), "a proposal follows the log's end");
        let index = self.log.writer().append(term, entry)?;
        self.consensus.take(Event::Proposed { last: index });
        if self.log.frontiers().visible >= index {
            // Consumers may read the entry from memory, and the log does not notify the driver in
            // this case.
            self.refresh();
        }
        Ok(Receipt { base, last, index, term: Some(term) })
    }

    /// Returns whether this replica leads and does not hand the leadership over.
    pub fn accepts(&self) -> bool {
        self.leads_in().is_ok()
    }

    /// Returns the term in which entries may be appended in this step (S7).
    fn leads_in(&self) -> Result<Term, Refused> {
        let accepts = self.role.get() == Role::Leader && self.transfers.get() == 0;
        self.consensus.core().leads_in().filter(|_| accepts).ok_or(Refused::NotLeader)
    }

    /// Returns a receipt for entries that are already in the log, such as the original of a
    /// duplicate.
    ///
    /// # Panics
    /// If the replica does not lead.
    pub fn receipt_of(&self, base: Offset, last: Offset) -> Receipt {
        assert_eq!(self.role.get(), Role::Leader, "only a leader knows which entries remain");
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
                self.until_outcome(self.log.progress(), receipt, || self.log.acknowledgeable_by_leader()).await
            }
            Acks::All => self.until_outcome(&self.moved, receipt, || self.acked_by_all()).await,
        }
    }

    /// Returns the largest known term that is not above `term`, and the offset at which the next
    /// term begins. If `term` is older than all known terms, returns `term` itself. Returns `None`
    /// if the log has not reached `term`.
    pub fn epoch_end(&self, term: Term) -> Option<(Term, Offset)> {
        self.log.epoch_end(term)
    }

    /// Begins to delete the records before `offset` on all replicas. Each replica moves its log
    /// start when it learns that the deletion is committed; [`Replica::until_flushed_by_majority`]
    /// waits for this. A log start never moves back.
    ///
    /// # Errors
    /// [`Refused`]. The log is unchanged then.
    pub fn truncate_prefix(&self, offset: Offset) -> Result<Receipt, Refused> {
        let term = self.leads_in()?;
        assert!(offset <= self.next_offset(), "the log start never passes the end of the log");
        let index = self.consensus.propose_start(offset)?;
        Ok(Receipt { base: offset, last: offset, index, term: Some(term) })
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
            false => (self.role.get() != Role::Leader).then_some(Err(StorageError::Offline)),
        };
        self.moved.until(outcome).await
    }

    /// Tells `observer` of all changes of the log that this replica has not proposed.
    ///
    /// # Panics
    /// If the function was called before.
    pub fn observe(&self, observer: Rc<dyn Observer>) {
        self.consensus.observe(observer);
    }

    /// Makes a newer leader truncate the log, as if the log had other members: the entries from
    /// `to` on are replaced by the first entry of the leader's term, which has no records. The
    /// truncation is durable when this returns. Tests of the layers above use this to see a
    /// truncation without a second broker.
    ///
    /// # Errors
    /// The log is offline.
    ///
    /// # Panics
    /// If a committed entry would be removed (S3), or if the replica leads.
    pub async fn truncate_suffix(&self, to: Index) -> Result<(), StorageError> {
        assert_eq!(self.role.get(), Role::Follower, "only a follower truncates its log");
        assert!(to > self.positions.get().committed().last, "committed entries are never truncated");
        self.consensus.follow_rival(to);
        self.refresh();
        let last = self.log.frontiers().appended;
        let durable = || match self.log.frontiers().durable >= last {
            true => Some(Ok(())),
            false => self.log.failed().then_some(Err(StorageError::Offline)),
        };
        self.log.progress().until(durable).await
    }

    /// Closes the replica. It accepts no more proposals, and all waiting tasks are notified. The
    /// log is kept.
    pub fn close(&self) {
        self.change_role(Role::Offline);
        self.consensus.stop();
        self.driver.set(None);
        self.notify_everyone();
    }

    pub(crate) fn consensus(&self) -> &Consensus {
        &self.consensus
    }

    /// Returns whether this replica follows `leader` in `term`.
    pub(crate) fn follows(&self, leader: ReplicaId, term: Term) -> bool {
        let follows = self.role() == Role::Follower && !self.consensus.is_stopped();
        follows && self.term() == term && self.consensus.core().leader() == Some(leader)
    }

    /// Passes the time to the core, and returns when the core needs it next, in milliseconds.
    pub(crate) fn on_time(&self, now: u64) -> u64 {
        if self.consensus.on_time(now) {
            self.refresh();
        }
        self.consensus.next_time()
    }

    fn notify_moved(&self) {
        if rt::planted!("forget some notifications") && self.committed_end().0 % 4 == 0 {
            return;
        }
        self.moved.notify_all();
        self.waiters.notify_all();
    }

    /// Also notifies the tasks that wait for the log to write an entry.
    fn notify_everyone(&self) {
        self.notify_moved();
        self.log.progress().notify_all();
    }

    fn update(&self, change: impl FnOnce(&mut Positions)) {
        let mut positions = self.positions.get();
        change(&mut positions);
        self.positions.set(positions);
    }

    /// Returns the last index that is acknowledged with `Acks::All`.
    fn acked_by_all(&self) -> Index {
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
        let leads = self.role.get() == Role::Leader && self.term() == term;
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

    /// Passes the progress of the log to the core, and updates the role and the positions.
    pub(crate) fn advance(&self) {
        self.consensus.on_progress();
        if let Some(start) = self.log.retention().take_expired() {
            self.consensus.on_expired(start);
        }
        self.refresh();
    }

    /// Updates the role and the positions from the core and the log, and notifies the tasks that
    /// wait for a change.
    pub(crate) fn refresh(&self) {
        if self.consensus.is_suspended() {
            return;
        }
        let before = (self.role.get(), self.positions.get());
        let truncations = self.log.frontiers().truncations;
        let has_truncated = self.told_truncations.replace(truncations) != truncations;
        if has_truncated {
            // Other entries may have taken the place of those that were visible.
            self.update(|positions| positions.on_truncated(positions.committed()));
        }
        // Committed entries may be drained, which must not be durable before the term is (S20).
        if !self.consensus.is_stopped() && !self.consensus.is_saving() {
            if self.role() != Role::Leader && self.consensus.is_elected() {
                self.consensus.share_own_start();
            }
            self.commit();
        }
        self.change_role(self.current_role());
        self.inspect();
        let start = self.log.log_start().offset;
        let told = self.told_start.replace(start);
        assert!(start >= told, "the log start falls from {told} to {start}");
        if (self.role.get(), self.positions.get()) != before || has_truncated || start > told {
            self.notify_moved();
        }
        if start > told && self.role() == Role::Follower {
            self.status_changed.get().into_iter().for_each(|changed| changed.notify_all());
        }
        if before.0 == Role::Leader && self.role.get() != Role::Leader {
            self.log.progress().notify_all();
        }
    }

    fn inspect(&self) {
        if let Some(inspect) = self.consensus.links().config.inspect.filter(|_| self.role() != Role::Offline) {
            let (core, own, is_elected) = (self.consensus.core(), self.consensus.own(), self.consensus.is_elected());
            inspect(&Inspection { own, log: &self.log, term: core.term(), is_elected, voters: &core.members().voters });
        }
    }

    /// Returns the role that follows from the state of the core and the log.
    fn current_role(&self) -> Role {
        let is_committed = || self.positions.get().committed().last >= self.consensus.term_start();
        match self.role.get() {
            Role::Offline => Role::Offline,
            _ if self.log.failed() || self.consensus.is_stopped() => Role::Offline,
            _ if !self.consensus.is_elected() => Role::Follower,
            // Entries of earlier terms are committed only together with an entry of the own term
            // (S9).
            _ if is_committed() => Role::Leader,
            _ => Role::Elected,
        }
    }

    /// Takes over the positions of the core, as far as the log has the entries.
    fn commit(&self) {
        let mut positions = self.positions.get();
        let frontiers = self.log.frontiers();
        // An entry counts as committed here only once it is also durable here (S10).
        let committed = self.consensus.core().committed().min(frontiers.durable);
        if committed > positions.committed().last {
            positions.on_committed(self.end_at(committed));
            self.log.committed(committed);
        }
        if let Some(start) = self.consensus.take_start(committed, positions.committed().next) {
            // This fails only if the log is offline, which ends the replica.
            let _ = self.log.writer().move_log_start(self.log.start_at(start));
        }
        // With `write.caching`, entries are visible before they are flushed.
        let visible = self.consensus.core().visible().min(frontiers.visible);
        if self.consensus.is_elected() && visible > positions.visible().last {
            positions.on_visible(self.end_at(visible));
        }
        self.positions.set(positions);
    }

    fn end_at(&self, last: Index) -> End {
        End { last, next: self.log.offset_after(last) }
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
        self.0.consensus.stay();
        self.0.advance();
    }
}

/// Adds one to a counter until this value is dropped.
struct Counted<'a>(&'a Cell<u32>);

impl<'a> Counted<'a> {
    fn new(counter: &'a Cell<u32>) -> Self {
        counter.update(|count| count + 1);
        Counted(counter)
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.0.update(|count| count - 1);
    }
}

/// Updates the replica whenever the log makes progress, until the replica is closed or its log
/// fails.
async fn drive(replica: Rc<Replica>) {
    let log = replica.log.clone();
    loop {
        let progress = log.progress().notified();
        replica.advance();
        if replica.role() == Role::Offline {
            return;
        }
        progress.await;
    }
}
