//! The consensus core of a replica, connected to the replica's log and to the other replicas.
//!
//! The core decides about terms, leadership and commits. This module passes events to it and
//! performs its actions. Nothing here waits: an action is complete when its entry is in the log's
//! tail or its memo is in a link, and the core learns of flushes as further events.
//!
//! Invariants:
//! - The core and the log have the same entries after each event.
//! - Terms and votes are in the journal before the entries that follow them, and durable before
//!   another replica learns of them (S11).
//!
//! `stored` reads the core's state from the log, `routes` finds the other replicas, this file has
//! the events, `actions` performs what the core decides, and `quiescence` lets idle logs rest.
//! `deletion` keeps one log start on all replicas, with the state in `starts`. `progress` has the
//! entries of higher layers. `relocation` carries the core to another shard.

mod actions;
mod deletion;
mod progress;
mod quiescence;
mod relocation;
mod routes;
mod starts;
pub(crate) mod stored;

use std::cell::{Cell, OnceCell, Ref, RefCell};
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::oneshot;
use ailurus_model::{Index, NodeId, Offset, ReplicaId, Term, Voter};
use ailurus_raft::{
    AppendEntries, EntryId, LogMatch, MessageBody, Raft, RaftAction, RaftEvent, RaftHardState, RaftMessage,
};
use ailurus_rt as rt;
use ailurus_storage::segment::{FrameBody as Content, SegmentFrame};
use ailurus_storage::{JournalTicket, Log, StorageError};

use crate::format::control::{ControlEntry, ProgressKind};
use crate::format::fields::entry_before;
use crate::format::memos::{Memo, MemoBody, describe};
use crate::membership::ReplicaSet;
use crate::observer::ReplicaObserver;
use crate::transport::links::ShardLinks;
use crate::transport::network::ShardAddress;
pub use progress::ProgressEntries;
pub use relocation::ReplicaInTransit;
use routes::{Routes, SendableEntries};
use starts::{LeaderRetention, LogStarts};

/// The leader of [`Consensus::follow_rival`]. No replica has this id.
const RIVAL: Voter = Voter { node: NodeId(-1), replica: ReplicaId(u64::MAX) };

/// Number of rounds for which a leader sends no batches to a follower that is busy. The follower
/// repeats in each round that it is busy, and one of these memos may be late.
const BUSY_ROUNDS: u64 = 2;

/// A disk counts as hung if a commit of the journal makes no progress for this long.
const DISK_WAIT_MAX: Duration = Duration::from_secs(2);

/// Whether the core takes events.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CoreMode {
    Running,
    /// A copy is being installed in the log, or the replica is being relocated. Events are dropped,
    /// like messages that are lost.
    Suspended,
    /// The replica was closed, or the log refused an entry of the core.
    Stopped,
}

/// The consensus core of one replica, with its log.
pub(crate) struct Consensus {
    log: Rc<Log>,
    own: Voter,
    founders: ReplicaSet,
    links: Rc<ShardLinks>,
    routes: RefCell<Routes>,
    raft: RefCell<Raft>,
    mode: Cell<CoreMode>,
    is_quiescent: Cell<bool>,
    /// The log's number of truncations minus that of the core. Wraps around.
    truncations_before: u32,
    /// Index of the last entry with which this replica began the latest term in which it was
    /// elected. It serves clients once this entry is committed.
    term_start: Cell<Index>,
    /// The latest term and vote, if they are not durable yet.
    saving: Cell<Option<(JournalTicket, RaftHardState)>>,
    starts: RefCell<LogStarts>,
    /// Indexed by [`ProgressKind`].
    progress: RefCell<[ProgressEntries; 2]>,
    /// The leader of this term needs the entries up to this index, although the disk is full.
    urgent: Cell<Option<(Term, Index)>>,
    /// Known only on a follower that has had expired records in this term.
    leader_retention: Cell<Option<(Term, LeaderRetention)>>,
    /// Whether the layer above deletes expired records that are offloaded, after it has checked
    /// their other copy.
    pub(crate) defers_expiry: Cell<bool>,
    /// The start that local retention has last asked for, with the term, if it was deferred.
    pub(crate) deferred_start: Cell<Option<(Term, Offset)>>,
    /// Until this time, a leader's memo "deleted" may answer "busy", as it does in every release.
    busy_until: Cell<u64>,
    /// Reads that wait for a majority, by their tokens, which ascend.
    reads: RefCell<Vec<(u64, oneshot::Sender<Index>)>>,
    observer: OnceCell<Rc<dyn ReplicaObserver>>,
    /// The memos that wait for the end of a relocation.
    deferred: RefCell<Option<Vec<(ShardAddress, Memo)>>>,
}

thread_local! {
    /// Empty between two events. Shared by all replicas, so that an event costs no allocation and
    /// an idle replica no memory.
    static ACTIONS: Cell<Vec<RaftAction>> = const { Cell::new(Vec::new()) };
}

impl Consensus {
    /// Creates the core from the state in the log.
    pub(crate) fn new(log: Rc<Log>, founders: ReplicaSet, links: Rc<ShardLinks>) -> Consensus {
        let own = Voter { node: links.node, replica: log.id().replica };
        let (restored, now) = (stored::restored(&log, &founders), links.clock.now());
        let consensus = Consensus {
            raft: RefCell::new(Raft::new(own.replica, links.config.options(), restored, rt::random_u64(), now)),
            routes: RefCell::default(),
            mode: Cell::new(CoreMode::Running),
            is_quiescent: Cell::new(false),
            truncations_before: log.frontiers().truncations,
            term_start: Cell::new(Index::ZERO),
            saving: Cell::new(None),
            starts: RefCell::default(),
            progress: RefCell::default(),
            urgent: Cell::new(None),
            leader_retention: Cell::new(None),
            defers_expiry: Cell::new(false),
            deferred_start: Cell::new(None),
            busy_until: Cell::new(0),
            reads: RefCell::default(),
            observer: OnceCell::new(),
            deferred: RefCell::default(),
            own,
            founders,
            links,
            log,
        };
        consensus.note_stored_controls();
        consensus.links.activity.borrow_mut().activate(own.replica);
        consensus
    }

    fn note_stored_controls(&self) {
        self.add_routes(&self.founders);
        self.starts.borrow_mut().forget_entries();
        self.progress.take();
        self.urgent.set(None);
        for (index, control) in stored::controls(&self.log) {
            self.note_control(index, &control);
        }
        self.commit_progress(self.log.last_committed());
    }

    /// Returns the progress entries of `kind`.
    #[inline]
    pub(crate) fn progress(&self, kind: ProgressKind) -> Ref<'_, ProgressEntries> {
        Ref::map(self.progress.borrow(), |all| &all[kind as usize])
    }

    /// Takes the progress entries up to `committed` as committed.
    #[inline]
    pub(crate) fn commit_progress(&self, committed: Index) {
        let mut all = self.progress.borrow_mut();
        all[ProgressKind::Import as usize].commit(committed);
        let offloads = &mut all[ProgressKind::Offload as usize];
        if offloads.commit(committed) {
            self.log.retention().set_uploaded(offloads.committed_offsets().unwrap_or(Offset::ZERO..Offset::ZERO));
        }
    }

    /// Appends a control entry, and returns its index. This replica must lead.
    pub(crate) fn propose_control(&self, control: &ControlEntry) -> Result<Index, StorageError> {
        let last = self.append_control(control)?;
        self.take(RaftEvent::Proposed { last });
        Ok(last)
    }

    /// Returns the core, to read its state.
    pub(crate) fn core(&self) -> Ref<'_, Raft> {
        self.raft.borrow()
    }

    /// Returns this replica.
    pub(crate) fn own(&self) -> Voter {
        self.own
    }

    /// Returns the links of this shard.
    pub(crate) fn links(&self) -> &ShardLinks {
        &self.links
    }

    /// Returns whether this replica was elected in the current term and has not stepped down.
    pub(crate) fn is_elected(&self) -> bool {
        self.core().leader() == Some(self.own.replica)
    }

    /// Returns the index of the last entry with which this replica began its latest term as leader.
    pub(crate) fn term_start(&self) -> Index {
        self.term_start.get()
    }

    /// Returns the shard on which another replica was last seen.
    pub(crate) fn endpoint(&self, replica: ReplicaId) -> Option<ShardAddress> {
        self.routes.borrow().get(replica).map(|route| route.link.to)
    }

    /// Returns whether this replica knows of another one, even a former member.
    pub(crate) fn knows_others(&self) -> bool {
        !self.routes.borrow().is_empty()
    }

    /// Returns a replica with its broker, if this is known.
    pub(crate) fn locate(&self, replica: ReplicaId) -> Option<Voter> {
        if replica == self.own.replica {
            return Some(self.own);
        }
        self.endpoint(replica).map(|endpoint| Voter { node: endpoint.node, replica })
    }

    /// Returns the current members.
    pub(crate) fn membership(&self) -> ReplicaSet {
        let locate =
            |ids: &[ReplicaId]| ids.iter().map(|id| self.locate(*id).expect("each member has a route")).collect();
        let core = self.core();
        ReplicaSet { voters: locate(&core.members().voters), learners: locate(&core.members().learners) }
    }

    /// Returns whether a member answers this leader, and has all committed entries or receives them
    /// from the tail. The leader itself is in sync.
    pub(crate) fn is_in_sync(&self, member: ReplicaId) -> bool {
        let Some((flushed, heard_at)) = self.core().progress(member) else {
            return member == self.own.replica && self.is_elected();
        };
        let now = self.links.clock.now();
        let lags = self.routes.borrow().get(member).is_some_and(|route| now < route.lags_until.get());
        let answers = now < heard_at + self.links.config.options().election_timeout || self.hears_pulses(member, now);
        answers && flushed >= self.term_start() && (flushed >= self.core().committed() || !lags)
    }

    /// Returns whether this follower has heard its leader within the election timeout.
    pub(crate) fn hears_leader(&self) -> bool {
        let (core, now) = (self.core(), self.links.clock.now());
        core.has_leader(now) || core.leader().is_some_and(|leader| self.hears_pulses(leader, now))
    }

    /// Returns whether the core takes no more events.
    pub(crate) fn is_stopped(&self) -> bool {
        self.mode.get() == CoreMode::Stopped
    }

    /// Returns whether the term or the vote is not durable yet.
    pub(crate) fn is_saving(&self) -> bool {
        self.saving.get().is_some()
    }

    /// Returns whether events are dropped for a while. The core and the log may differ meanwhile.
    pub(crate) fn is_suspended(&self) -> bool {
        self.mode.get() == CoreMode::Suspended
    }

    /// Ignores all further events.
    pub(crate) fn stop(&self) {
        self.resume(None);
        if self.mode.replace(CoreMode::Stopped) != CoreMode::Stopped {
            self.links.activity.borrow_mut().forget(self.own.replica);
        }
        self.reads.take();
        self.log.hold_tail(None);
    }

    pub(crate) fn observe(&self, observer: Rc<dyn ReplicaObserver>) {
        assert!(self.observer.set(observer).is_ok(), "a replica has one observer");
    }

    /// Begins an election now. Without other members, this replica is elected when this returns.
    pub(crate) fn stand_for_election(&self) {
        let term = self.core().term();
        self.take_message(self.own.replica, term, MessageBody::TimeoutNow, &[]);
    }

    /// Ends the leadership of this replica, if it leads, by beginning a term without a leader.
    pub(crate) fn resign(&self) {
        let term = Term(self.core().term().0 + 1);
        self.take_message(self.own.replica, term, MessageBody::Outdated, &[]);
    }

    /// Receives the first entry of a newer leader. It has the index `to`, so it replaces all
    /// entries from there on.
    pub(crate) fn follow_rival(&self, to: Index) {
        let (term, before) = (Term(self.core().term().0 + 1), to.plus(-1));
        let previous = self.core().log().at(before).expect("the log has an entry before the truncated ones");
        let payload = ControlEntry::TermStart(RIVAL.node).encode();
        let frames = [SegmentFrame {
            term,
            index: to,
            body: Content::Control { offset: self.log.offset_after(before), payload },
        }];
        let append = describe(previous, &frames, before).expect("the entry follows the previous one");
        self.take_message(RIVAL.replica, term, MessageBody::AppendEntries(append), &frames);
    }

    /// Passes on the time, if the core waits for it. Returns whether the role or a position may
    /// have changed.
    pub(crate) fn on_time(&self, now: u64) -> bool {
        // The first founder of a new log does not wait for a timeout, so it usually leads.
        if self.core().term() == Term(0) && self.founders.voters.first() == Some(&self.own) {
            self.raft.borrow_mut().stop_waiting(now);
        }
        if now < self.next_time() {
            return false;
        }
        // A term that cannot be saved would only depose the next leader.
        if !self.is_elected() && self.disk_hangs() {
            return false;
        }
        // The followers have flushed entries that this leader cannot acknowledge (S10).
        if self.is_elected() && self.disk_hangs() && self.core().committed() > self.log.frontiers().durable {
            rt::rare!("replica: a leader whose disk hangs resigns");
            self.resign();
            return true;
        }
        if self.is_elected() && self.may_quiesce(now) {
            self.quiesce(now);
            return false;
        }
        self.take_at(now, RaftEvent::Time, &[])
    }

    /// Tells the other members between two rounds that this replica still leads, if it is active.
    pub(crate) fn send_heartbeats(&self) {
        if self.mode.get() == CoreMode::Running && self.is_elected() && !self.is_quiescent() {
            let core = self.core();
            for member in core.members().iter().filter(|member| *member != self.own.replica) {
                self.send(member, core.term(), MemoBody::Core(MessageBody::Heartbeat, Vec::new()));
            }
        }
    }

    /// Ends the wait for the leader if it is on `broker`, whose process has ended.
    pub(crate) fn on_broker_ended(&self, now: u64, broker: NodeId) {
        let leader = self.core().leader().and_then(|leader| self.endpoint(leader));
        if leader.is_some_and(|leader| leader.node == broker) {
            rt::rare!("replica: the process of a leader has ended");
            self.resume(None);
            self.raft.borrow_mut().note_leader_ended(now);
        }
    }

    /// Returns when [`Consensus::on_time`] is due, in milliseconds.
    pub(crate) fn next_time(&self) -> u64 {
        if self.is_quiescent() { u64::MAX } else { self.core().next_time() }
    }

    /// Returns whether the disk takes so long that this replica counts as failed. Heartbeats do not
    /// show this, because they need no disk.
    fn disk_hangs(&self) -> bool {
        self.log.disk_wait() > DISK_WAIT_MAX
    }

    fn may_quiesce(&self, now: u64) -> bool {
        let is_idle = if self.links.is_crowded() { self.core().is_settled(now) } else { self.core().is_idle(now) };
        self.mode.get() == CoreMode::Running && is_idle && self.links.config.allows_quiescence()
    }

    /// Takes a memo of another replica. Returns whether the role or a position may have changed.
    pub(crate) fn on_memo(&self, now: u64, endpoint: ShardAddress, memo: Memo) -> bool {
        if let Some(deferred) = &mut *self.deferred.borrow_mut() {
            deferred.push((endpoint, memo));
            return false;
        }
        let Memo { from, term, body, .. } = memo;
        if self.is_quiescent() && self.stays_quiescent(now, (from, endpoint), term, &body) {
            return false;
        }
        self.resume(matches!(body, MemoBody::Resume).then_some(from));
        if from == self.own.replica || !self.routes.borrow_mut().admit(from, endpoint, &self.links) {
            return false;
        }
        if matches!(body, MemoBody::Core(MessageBody::AppendEntries(_), _)) {
            self.report_own_start(from, term);
        }
        let received = |body| RaftEvent::Received { from, message: RaftMessage { term, body } };
        match body {
            // This follower may have restarted. Its second answer makes the leader check its log.
            MemoBody::Core(MessageBody::Heartbeat, _) if self.core().leader().is_none() => {
                let has_changed = self.step(now, received(MessageBody::Heartbeat), &[]);
                self.send(
                    from,
                    self.core().term(),
                    MemoBody::Core(MessageBody::HeartbeatResponse { complete: false }, Vec::new()),
                );
                has_changed
            }
            MemoBody::Core(MessageBody::AppendResponse(answer), _)
                if self.has_lost_entries(now, from, term, answer.position) =>
            {
                self.begin_new_term(endpoint.node);
                true
            }
            // The memos of idle logs need nothing of the log.
            MemoBody::Core(body @ (MessageBody::Heartbeat | MessageBody::HeartbeatResponse { .. }), _) => {
                self.step(now, received(body), &[])
            }
            MemoBody::Core(MessageBody::AppendEntries(append), frames)
                if !(self.log.has_space_for_replicated() || self.takes_urgent_entries(term)) || self.disk_hangs() =>
            {
                rt::rare!("replica: a follower has no space for batches");
                self.report_busy(now, from, term);
                let (append, frames) = self.without_batches(append, &frames);
                self.take_at(now, received(MessageBody::AppendEntries(append)), frames)
            }
            MemoBody::Core(body, frames) => self.take_at(now, received(body), &frames),
            MemoBody::Busy => {
                self.note_lag(from, now, BUSY_ROUNDS);
                self.tell_start(from, term);
                self.tell_urgent_entries(now, from, term);
                false
            }
            MemoBody::Quiesce => {
                self.on_quiesce(now, from, term);
                false
            }
            MemoBody::Deleted(start) => self.on_deleted(from, term, start),
            MemoBody::Urgent(index) => {
                self.urgent.set(Some((term, index)));
                false
            }
            MemoBody::Behind | MemoBody::Resume | MemoBody::Pulse(_) => false,
        }
    }

    /// Notes the answer of a member, and returns whether the member has lost flushed entries. One
    /// answer does not show this, because it may be late.
    fn has_lost_entries(&self, now: u64, member: ReplicaId, term: Term, position: LogMatch) -> bool {
        let (routes, core) = (self.routes.borrow(), self.core());
        let Some((route, (flushed, _))) = routes.get(member).zip(core.progress(member)) else { return false };
        let denies =
            term == core.term() && matches!(position, LogMatch::Differs { candidate } if candidate.index < flushed);
        route.denies_since.update(|since| since.or(Some(now)).filter(|_| denies));
        route.denies_since.get().is_some_and(|since| now > since + self.links.config.options().election_timeout)
    }

    /// Begins a new term, because within one term the known position of a member never falls (S5).
    fn begin_new_term(&self, broker: NodeId) {
        rt::rare!("replica: a follower has lost flushed entries");
        tracing::error!(
            partition = %self.log.id().topic, %broker,
            "a replica has lost flushed records and gets them again; was its disk restored from a backup?"
        );
        self.resign();
        self.stand_for_election();
    }

    /// Returns the part of a message that a follower without space accepts: the control entries and
    /// transaction markers at its beginning. The answer then confirms what the follower has, and is
    /// never a rejection because of batches that it has dropped itself.
    fn without_batches<'a>(
        &self,
        append: AppendEntries,
        frames: &'a [SegmentFrame],
    ) -> (AppendEntries, &'a [SegmentFrame]) {
        let controls = frames.iter().take_while(|frame| !frame.body.is_data()).count();
        let last = self.core().log().last();
        // All entries of one term come from one leader, so this leader has the entry `last`, too.
        let is_ahead = append.previous.term == last.term && append.previous.index > last.index;
        let (previous, frames) = if is_ahead { (last, &[][..]) } else { (append.previous, &frames[..controls]) };
        let shorter = describe(previous, frames, append.committed).expect("the beginning of a valid message is valid");
        (AppendEntries { attempt: append.attempt, round: append.round, ..shorter }, frames)
    }

    /// Records that a member lags, and sends it no batches for `busy_rounds`.
    fn note_lag(&self, member: ReplicaId, now: u64, busy_rounds: u64) {
        let options = self.links.config.options();
        if let Some(route) = self.routes.borrow().get(member) {
            route.busy_until.update(|until| until.max(now + busy_rounds * options.round_interval));
            route.lags_until.set(now + options.election_timeout);
        }
    }

    /// Continues to send entries, because the link to `endpoint` has space again.
    pub(crate) fn on_space(&self, endpoint: ShardAddress) {
        self.routes.borrow().on_space(endpoint);
        self.take(RaftEvent::Unblocked);
    }

    /// Tells the core which entries and which vote are durable.
    pub(crate) fn on_progress(&self) {
        if let Some((_, state)) = self.saving.get().filter(|(ticket, _)| self.log.is_durable(*ticket))
            && !self.is_suspended()
        {
            self.saving.set(None);
            self.take(RaftEvent::Saved(state));
        }
        let frontiers = self.log.frontiers();
        let last =
            if rt::planted!("report appended entries as flushed") { frontiers.appended } else { frontiers.durable };
        self.take(RaftEvent::Flushed {
            truncations: frontiers.truncations.wrapping_sub(self.truncations_before),
            last,
        });
    }

    /// Proposes other members. The core refuses while an earlier change is not committed.
    pub(crate) fn change_members(&self, next: &ReplicaSet) {
        self.resume(None);
        self.forget_former_members();
        self.add_routes(next);
        self.take(RaftEvent::ChangeMembers(next.ids()));
    }

    /// Begins a read barrier. The channel is dropped if this replica does not lead, or ceases to.
    pub(crate) fn read(&self) -> oneshot::Receiver<Index> {
        let (sender, receiver) = oneshot::channel();
        if self.mode.get() == CoreMode::Running {
            let token = self.reads.borrow().last().map_or(0, |(token, _)| token + 1);
            self.reads.borrow_mut().push((token, sender));
            self.take(RaftEvent::Read { token });
        }
        receiver
    }

    /// Returns whether the log has an entry that is committed on another replica.
    pub(crate) fn has_entry(&self, entry: EntryId) -> bool {
        entry.index <= self.core().committed() || self.core().log().at(entry.index) == Some(entry)
    }

    /// Drops all events until [`Consensus::end_suspension`].
    pub(crate) fn suspend(&self) {
        self.resume(None);
        assert!(self.mode.replace(CoreMode::Suspended) == CoreMode::Running, "only a running core is suspended");
    }

    /// Takes events again. If the log has changed, it ends with copied entries now.
    pub(crate) fn end_suspension(&self, has_changed: bool) {
        if !self.is_suspended() {
            return;
        }
        self.mode.set(CoreMode::Running);
        if has_changed {
            self.note_stored_controls();
            let restored = stored::restored(&self.log, &self.founders);
            self.step(self.links.clock.now(), RaftEvent::Copied { log: restored.log, members: restored.members }, &[]);
            assert_eq!(self.core().log().last().index, self.log.frontiers().appended, "the core has refused a copy");
        }
    }

    /// Passes an event without entries to the core.
    pub(crate) fn take(&self, event: RaftEvent) {
        self.take_at(self.links.clock.now(), event, &[]);
    }

    /// Passes a message with its entries to the core.
    pub(crate) fn take_message(&self, from: ReplicaId, term: Term, body: MessageBody, frames: &[SegmentFrame]) {
        self.take_at(self.links.clock.now(), RaftEvent::Received { from, message: RaftMessage { term, body } }, frames);
    }

    /// Like [`Consensus::step`], after the core has learned what the log has changed by itself.
    fn take_at(&self, now: u64, event: RaftEvent, frames: &[SegmentFrame]) -> bool {
        if self.log.failed() {
            self.stop();
            return true;
        }
        let last = entry_before(self.log.drained()).index;
        if last > self.core().log().base().index {
            self.step(now, RaftEvent::RemovedPrefix { last }, &[]);
        }
        self.raft.borrow_mut().set_early_answers(self.log.caches());
        let has_changed = self.step(now, event, frames);
        if !self.routes.borrow().is_empty() && !self.is_stopped() {
            self.log.hold_tail(self.core().unsent_after(now));
        }
        has_changed
    }

    /// Passes an event to the core and performs its actions. `frames` are the entries of a received
    /// message. Returns whether the core did more than send messages.
    fn step(&self, now: u64, event: RaftEvent, frames: &[SegmentFrame]) -> bool {
        if self.mode.get() != CoreMode::Running {
            return false;
        }
        // Checkpoints and drains continue in an idle log, and concern no other replica.
        if self.is_quiescent() && !matches!(event, RaftEvent::Flushed { .. } | RaftEvent::RemovedPrefix { .. }) {
            self.resume(None);
        }
        let (mut actions, routes) = (ACTIONS.take(), self.routes.borrow());
        let message_bytes = self.links.config.message_bytes;
        let sendable =
            SendableEntries { log: &self.log, routes: &routes, message_bytes, now, planned: Cell::default() };
        self.raft.borrow_mut().step(now, event, &sendable, &mut actions);
        drop(routes);
        let has_changed = !actions.is_empty() && self.perform_all(now, &mut actions, frames);
        ACTIONS.set(actions);
        has_changed
    }
}
