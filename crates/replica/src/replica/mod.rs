//! The replica, and the task that updates its state from the log and the consensus core.
//!
//! This file keeps the role and the `positions` current, and tells `waiters` and `status_changes`
//! of their changes. The operations for the layer above are in `proposals` (appends and
//! acknowledgements), `confirmations`, `leadership`, `members`, `repairs` and `progress`.

mod confirmations;
mod leadership;
mod members;
mod positions;
mod progress;
mod proposals;
mod repairs;
mod status_changes;
mod waiters;

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_base::sync::Notify;
use ailurus_model::{Index, NodeId, Offset, ReplicaId, Term, Voter};
use ailurus_rt as rt;
use ailurus_storage::{Log, StorageError};

use crate::consensus::Consensus;
use crate::inspection::Inspection;
use crate::observer::ReplicaObserver;
pub use confirmations::{FollowerWait, NAMED_FOLLOWERS_MAX};
pub use leadership::LeadError;
use positions::{LogEnd, Positions};
pub use proposals::{AckOutcome, ProposeError, ProposedBatch, Receipt};
pub use status_changes::StatusChanges;
use waiters::WaiterList;
pub use waiters::{Waiter, WaiterRegistration};

/// The role of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReplicaRole {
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

/// One replica of a replicated log, on the shard that owns it.
///
/// The role and the positions are those of the consensus core and the log at the latest call of
/// [`Replica::refresh`], which follows every event.
pub struct Replica {
    log: Rc<Log>,
    consensus: Consensus,
    role: Cell<ReplicaRole>,
    /// Number of transfers that wait until all entries are committed. No proposal is accepted then.
    transfers: Cell<u32>,
    positions: Cell<Positions>,
    /// Notified when the committed or the visible position, the log start or the role has changed,
    /// and at a truncation. A completed write notifies only [`Log::progress`], because tasks that
    /// wait for a commit would otherwise be woken at each write for nothing.
    moved: Notify,
    /// Notified together with `moved`.
    waiters: Rc<WaiterList>,
    /// The log start at the last notification of `moved`.
    told_start: Cell<Offset>,
    /// The log's number of truncations at the last notification of `moved`.
    told_truncations: Cell<u32>,
    /// See [`Replica::notify_of_status`].
    status_changed: OnceCell<Rc<StatusChanges>>,
    /// Number of failed repairs of each damaged range, by the offset at its end.
    failed_repairs: RefCell<BTreeMap<Offset, u32>>,
    /// See [`Replica::staged_bytes`].
    pub(crate) staged_bytes: Cell<u64>,
    driver: Cell<Option<rt::Task<()>>>,
}

impl Replica {
    /// See [`crate::ReplicaHost::open`].
    pub(crate) fn open(log: Rc<Log>, consensus: Consensus) -> Rc<Replica> {
        let committed = log.last_committed();
        let replica = Rc::new(Replica {
            consensus,
            transfers: Cell::new(0),
            role: Cell::new(ReplicaRole::Follower),
            positions: Cell::new(Positions::new(LogEnd { last: committed, next: log.offset_after(committed) })),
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
        self.role() == ReplicaRole::Follower && self.consensus.hears_leader()
    }

    /// Returns the bytes of a segment that is being copied, and is not part of the log yet.
    pub fn staged_bytes(&self) -> u64 {
        self.staged_bytes.get()
    }

    /// Returns the current role.
    pub fn role(&self) -> ReplicaRole {
        self.role.get()
    }

    /// Adds this replica to `changed` from now on whenever its role changes, or its log start as a
    /// follower.
    ///
    /// # Panics
    /// If the function was called before.
    pub fn notify_of_status(&self, changed: Rc<StatusChanges>) {
        assert!(self.status_changed.set(changed).is_ok(), "a replica tells one owner of its role");
    }

    /// Returns whether `role` is another role than before.
    fn change_role(&self, role: ReplicaRole) -> bool {
        let has_changed = self.role.replace(role) != role;
        if let Some(changed) = self.status_changed.get().filter(|_| has_changed) {
            changed.add(self.log.id().topic);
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
        (self.role.get() == ReplicaRole::Leader).then(|| self.positions.get().visible().next)
    }

    /// Returns the offset after the last record that is known to be committed. Unlike the high
    /// watermark, it is known on a follower and never decreases.
    pub fn committed_end(&self) -> Offset {
        self.positions.get().committed().next
    }

    /// Returns the first offset that this replica still has on its disk.
    #[inline]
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
    pub fn register(&self, waiter: &Rc<Waiter>) -> WaiterRegistration {
        self.waiters.register(waiter)
    }

    /// Returns the largest known term that is not above `term`, and the offset at which the next
    /// term begins. If `term` is older than all known terms, returns `term` itself. Returns `None`
    /// if the log has not reached `term`.
    pub fn epoch_end(&self, term: Term) -> Option<(Term, Offset)> {
        self.log.epoch_end(term)
    }

    /// Tells `observer` of all changes of the log that this replica has not proposed.
    ///
    /// # Panics
    /// If the function was called before.
    pub fn observe(&self, observer: Rc<dyn ReplicaObserver>) {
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
        assert_eq!(self.role.get(), ReplicaRole::Follower, "only a follower truncates its log");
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
        self.change_role(ReplicaRole::Offline);
        self.consensus.stop();
        self.driver.set(None);
        self.notify_everyone();
    }

    pub(crate) fn consensus(&self) -> &Consensus {
        &self.consensus
    }

    /// Returns whether this replica follows `leader` in `term`.
    pub(crate) fn follows(&self, leader: ReplicaId, term: Term) -> bool {
        let follows = self.role() == ReplicaRole::Follower && !self.consensus.is_stopped();
        follows && self.term() == term && self.consensus.core().leader() == Some(leader)
    }

    /// Passes the time to the core.
    pub(crate) fn on_time(&self, now: u64) {
        if self.consensus.on_time(now) {
            self.refresh();
        }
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
            if self.role() != ReplicaRole::Leader && self.consensus.is_elected() {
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
        if start > told && self.role() == ReplicaRole::Follower {
            self.status_changed.get().into_iter().for_each(|changed| changed.add(self.log.id().topic));
        }
        if before.0 == ReplicaRole::Leader && self.role.get() != ReplicaRole::Leader {
            self.log.progress().notify_all();
        }
    }

    fn inspect(&self) {
        if let Some(inspect) = self.consensus.links().config.inspect.filter(|_| self.role() != ReplicaRole::Offline) {
            let (core, own, is_elected) = (self.consensus.core(), self.consensus.own(), self.consensus.is_elected());
            inspect(&Inspection { own, log: &self.log, term: core.term(), is_elected, voters: &core.members().voters });
        }
    }

    /// Returns the role that follows from the state of the core and the log.
    fn current_role(&self) -> ReplicaRole {
        let is_committed = || self.positions.get().committed().last >= self.consensus.term_start();
        match self.role.get() {
            ReplicaRole::Offline => ReplicaRole::Offline,
            _ if self.log.failed() || self.consensus.is_stopped() => ReplicaRole::Offline,
            _ if !self.consensus.is_elected() => ReplicaRole::Follower,
            // Entries of earlier terms are committed only together with an entry of the own term
            // (S9).
            _ if is_committed() => ReplicaRole::Leader,
            _ => ReplicaRole::Elected,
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
            self.consensus.commit_progress(committed);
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

    fn end_at(&self, last: Index) -> LogEnd {
        LogEnd { last, next: self.log.offset_after(last) }
    }
}

/// Updates the replica whenever the log makes progress, until the replica is closed or its log
/// fails.
async fn drive(replica: Rc<Replica>) {
    let log = replica.log.clone();
    loop {
        let progress = log.progress().notified();
        replica.advance();
        if replica.role() == ReplicaRole::Offline {
            return;
        }
        progress.await;
    }
}
