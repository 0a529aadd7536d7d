//! The host of all replicas of one shard: delivers their memos, runs their timers, and starts their
//! copies.
//!
//! Invariants:
//! - A memo reaches only the replica that it names. Replica ids are never reused, so a memo for a
//!   former replica of the same partition reaches none (S17).
//! - One timer serves all active replicas. It does not run while no replica knows of another one.
//! - The timer begins a limited number of elections per round, beside the first one of new logs.
//! - A replica runs one copy at a time.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::{Rc, Weak};
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_base::sync::Notify;
use ailurus_model::{NodeId, ReplicaId, TopicIdPartition, Voter};
use ailurus_rpc::{Content, Received};
use ailurus_rt::{self as rt, TaskClass};
use ailurus_storage::{Log, Storage};

use crate::config::ReplicationConfig;
use crate::consensus::{Consensus, ReplicaInTransit};
use crate::copy::catch_up::catch_up;
use crate::copy::copier::{CopyError, CopyThrottle};
use crate::copy::repair::repair;
use crate::copy::source;
use crate::format::fields::{FieldReader, Malformed};
use crate::format::memos::{Memo, MemoBody};
use crate::format::pieces::{PieceRequest, PieceResponse};
use crate::membership::ReplicaSet;
use crate::observer::ReplicaObserver;
use crate::replica::{Replica, ReplicaRole};
use crate::transport::links::ShardLinks;
use crate::transport::network::{IsolatedNetwork, ReplicaNetwork, ShardAddress};

/// The pause after a copy has failed, and between two attempts to repair the same damage.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Number of replicas whose timers are checked before other tasks may run.
const TIMERS_PER_STEP: usize = 256;
/// On a crowded shard, a round lasts at least this many times the work of its timers. Receiving and
/// answering the heartbeats takes three times that work. If the next round began earlier, the memos
/// would queue up until their leaders counted as failed.
const ROUND_WORK_FACTOR: u32 = 8;

/// Number of warnings of one kind that are logged in a minute.
const WARNINGS_MAX: u64 = 5;

/// The replicas of one shard.
pub struct ReplicaHost {
    links: Rc<ShardLinks>,
    replicas: Rc<OpenReplicas>,
    copies: Rc<Copies>,
    timer: RefCell<Option<rt::Task<()>>>,
}

/// The open replicas, and some that were closed.
#[derive(Default)]
struct OpenReplicas {
    by_id: RefCell<HashMap<ReplicaId, Weak<Replica>>>,
    /// See [`ReplicaHost::elect_first`].
    urgent: Cell<Option<ReplicaId>>,
    /// Brokers whose processes have ended, until their followers are told.
    ended: RefCell<BTreeSet<NodeId>>,
    more_ended: Notify,
}

/// The copies that are in progress on one shard.
struct Copies {
    throttle: CopyThrottle,
    /// Applies to the replicas in `moving`. They must not delay a follower that catches up.
    throttle_of_moves: CopyThrottle,
    moving: RefCell<BTreeSet<ReplicaId>>,
    running: RefCell<BTreeSet<ReplicaId>>,
    /// Copies that have failed within [`RETRY_AFTER`]. One for the other purpose may run meanwhile.
    paused: RefCell<BTreeSet<(ReplicaId, CopyPurpose)>>,
    warnings: rt::LogLimit<&'static str>,
}

/// See [`ReplicaHost::forbid_copies`].
pub struct NoCopiesGuard(Rc<Copies>, ReplicaId);

impl Drop for NoCopiesGuard {
    fn drop(&mut self) {
        self.0.running.borrow_mut().remove(&self.1);
    }
}

/// The reason for a copy.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum CopyPurpose {
    CatchUp,
    Repair,
}

impl ReplicaHost {
    /// Creates the host of this shard of the broker `node`.
    pub fn new(node: NodeId, config: ReplicationConfig, network: Rc<dyn ReplicaNetwork>) -> ReplicaHost {
        let replicas = Rc::new(OpenReplicas::default());
        let known = replicas.clone();
        let on_space = move |replica, endpoint| {
            if let Some(replica) = known.get(replica) {
                replica.consensus().on_space(endpoint);
                replica.refresh();
            }
        };
        let warnings = rt::LogLimit::new(WARNINGS_MAX, |about, count| {
            tracing::warn!(about, count, "further warnings of replication were not logged");
        });
        let copies = Copies {
            throttle: CopyThrottle::new(&config),
            throttle_of_moves: CopyThrottle::of_moves(&config),
            moving: RefCell::default(),
            running: RefCell::default(),
            paused: RefCell::default(),
            warnings,
        };
        let links = ShardLinks::new(node, config, network, Rc::new(on_space));
        let timer = rt::spawn(TaskClass::Raft, run_timers(replicas.clone(), links.clone()));
        ReplicaHost { links, replicas, copies: Rc::new(copies), timer: RefCell::new(Some(timer)) }
    }

    /// Creates a host that reaches no other broker.
    pub fn isolated(node: NodeId) -> ReplicaHost {
        ReplicaHost::new(node, ReplicationConfig::default(), Rc::new(IsolatedNetwork))
    }

    /// Opens the replica of `log` as a follower. All entries of the log must be durable.
    ///
    /// `founders` are the voters with which the replicated log was created. All founders must name
    /// the same ones, each time that they are opened. The first founder tries to lead a new log at
    /// once. A replica that was added later may name none; it learns the members from the leader.
    pub fn open(&self, log: Rc<Log>, founders: &[Voter]) -> Rc<Replica> {
        let consensus = Consensus::new(log.clone(), ReplicaSet::of_voters(founders), self.links.clone());
        let replica = Replica::open(log, consensus);
        self.replicas.add(&replica);
        if founders.len() > 1 {
            replica.on_time(self.links.clock.now());
        }
        replica
    }

    /// Continues a replica that has left another shard, in the same role and term.
    pub fn take_over(
        &self,
        log: Rc<Log>,
        mut transit: ReplicaInTransit,
        observer: Rc<dyn ReplicaObserver>,
    ) -> Rc<Replica> {
        let memos = std::mem::take(&mut transit.memos);
        let replica = Replica::open(log.clone(), Consensus::arrive(log, transit, self.links.clone()));
        self.replicas.add(&replica);
        replica.observe(observer);
        replica.consensus().take_memos(memos);
        replica.refresh();
        replica
    }

    /// Exempts `replica` from the wait behind other logs: its elections begin in the round in which
    /// they are due, and its absent members get a heartbeat in every round.
    pub fn elect_first(&self, replica: ReplicaId) {
        self.replicas.urgent.set(Some(replica));
    }

    /// Returns the number of elections that this shard can begin together now. It is lower while
    /// other shards answer late.
    pub fn elections_allowed(&self) -> usize {
        self.links.elections_allowed()
    }

    /// Returns the highest value of [`ReplicaHost::elections_allowed`].
    pub fn elections_max(&self) -> usize {
        self.links.config.elections_max
    }

    /// Lets the replicas whose leaders are on `broker` begin elections without waiting for their
    /// timeouts, because its process has ended.
    pub fn on_broker_ended(&self, broker: NodeId) {
        self.replicas.ended.borrow_mut().insert(broker);
        self.replicas.more_ended.notify_all();
    }

    /// Keeps a replica from copying segments until the result is dropped. Returns `None` if a copy
    /// is in progress.
    pub fn forbid_copies(&self, replica: ReplicaId) -> Option<NoCopiesGuard> {
        let is_idle = self.copies.running.borrow_mut().insert(replica);
        is_idle.then(|| NoCopiesGuard(self.copies.clone(), replica))
    }

    /// Sets the replicas that moves bring to this shard, and the rate at which they copy together.
    pub fn pace_moves(&self, replicas: BTreeSet<ReplicaId>, bytes_per_second: u64) {
        self.copies.moving.replace(replicas);
        self.copies.throttle_of_moves.set_rate(bytes_per_second);
    }

    /// Returns the number of bytes that the replicas have copied from the segments of others.
    pub fn copied_bytes(&self) -> u64 {
        self.copies.throttle.copied_bytes() + self.copies.throttle_of_moves.copied_bytes()
    }

    /// Returns the partitions whose replicas were active or have lost a member since the last call.
    /// The roles, members and in-sync replicas of the others are unchanged.
    pub fn take_active(&self) -> Vec<TopicIdPartition> {
        let recent = self.links.activity.borrow_mut().take_recent();
        recent.into_iter().filter_map(|id| Some(self.replicas.get(id)?.log().id().topic)).collect()
    }

    /// Delivers the memos of a message. Returns false if some are for replicas that are not open on
    /// this shard.
    pub fn receive(&self, from: ShardAddress, message: &Received) -> bool {
        let (mut reader, now, mut is_delivered) = (FieldReader::new(message), self.links.clock.now(), true);
        while !reader.is_empty() {
            match Memo::read(&mut reader) {
                Ok(memo) => is_delivered &= self.deliver(now, from, memo),
                Err(error) => {
                    self.note_malformed(from.node, error);
                    break;
                }
            }
        }
        is_delivered
    }

    pub(crate) fn note_malformed(&self, broker: NodeId, error: Malformed) {
        if self.copies.warnings.admits("messages") {
            tracing::warn!(%broker, %error, "a message of another broker is not valid");
        }
    }

    pub(crate) fn links(&self) -> &Rc<ShardLinks> {
        &self.links
    }

    fn deliver(&self, now: u64, from: ShardAddress, memo: Memo) -> bool {
        rt::unit_of_work();
        if let MemoBody::Pulse(pulse) = memo.body {
            let is_here = pulse.shard == rt::this_shard();
            if is_here {
                self.links.link(from).pulses.borrow_mut().on_pulse(pulse, now, 0);
            }
            return is_here;
        }
        let Some(replica) = self.replicas.get(memo.to) else { return false };
        let (sender, term) = (memo.from, memo.term);
        // A copy must not be durable before the term is (S20). The leader repeats the memo.
        if matches!(memo.body, MemoBody::Behind) && replica.follows(sender, term) && !replica.consensus().is_saving() {
            self.copies.start(replica, CopyPurpose::CatchUp, async move |replica, throttle| {
                catch_up(replica, sender, term, throttle).await
            });
        } else if replica.consensus().on_memo(now, from, memo) {
            replica.refresh();
        }
        true
    }

    /// Answers a request for a piece of a log. Returns `None` if the replica that is asked is not
    /// open on this shard.
    pub fn serve<'a>(&'a self, request: &'a Received) -> rt::BorrowingFuture<'a, Option<Content>> {
        Box::pin(async move {
            let response = match PieceRequest::decode(request) {
                Ok(request) => source::answer(&*self.replicas.get(request.source)?, request).await,
                Err(error) => PieceResponse::Unavailable(error.to_string()),
            };
            Some(response.encode())
        })
    }

    /// Replaces the damaged records that are found in `storage` by those of other replicas. Runs
    /// until the future is dropped.
    pub fn repair_damage<'a>(&'a self, storage: &'a Storage) -> rt::BorrowingFuture<'a, ()> {
        Box::pin(async move {
            self.links.is_used.until(|is_used| is_used).await;
            loop {
                storage.damage_noted().until(|| (!storage.damages().is_empty()).then_some(())).await;
                let damaged =
                    self.replicas.all().into_iter().filter(|replica| !replica.log().repair().known_damage().is_empty());
                damaged.for_each(|replica| self.copies.start(replica, CopyPurpose::Repair, repair));
                rt::sleep_coarse(RETRY_AFTER).await;
            }
        })
    }

    /// Closes all replicas, and stops the timer and the links.
    pub fn close(&self) {
        self.replicas.all().iter().for_each(|replica| replica.close());
        self.timer.take();
        self.links.close();
    }
}

impl OpenReplicas {
    fn get(&self, id: ReplicaId) -> Option<Rc<Replica>> {
        self.by_id.borrow().get(&id).and_then(if_open)
    }

    fn all(&self) -> Vec<Rc<Replica>> {
        self.by_id.borrow().values().filter_map(if_open).collect()
    }

    fn add(&self, replica: &Rc<Replica>) {
        let id = replica.log().id().replica;
        assert!(self.get(id).is_none(), "replica {id} is already open");
        let mut replicas = self.by_id.borrow_mut();
        if replicas.len() == replicas.capacity() {
            replicas.retain(|_, replica| if_open(replica).is_some());
        }
        replicas.insert(id, Rc::downgrade(replica));
    }

    /// Calls `visit` for the open replicas among `ids`, and lets other tasks run in between.
    /// Returns the time that the calls have taken.
    async fn visit(&self, links: &ShardLinks, ids: Vec<ReplicaId>, mut visit: impl FnMut(Rc<Replica>)) -> Duration {
        let mut work = Duration::ZERO;
        for step in ids.chunks(TIMERS_PER_STEP) {
            let begun = rt::now();
            step.iter().filter_map(|id| self.get(*id)).for_each(&mut visit);
            work += begun.elapsed();
            links.send_overdue_pulses();
            rt::yield_if_needed().await;
        }
        work
    }

    /// Tells the followers of the brokers that have ended.
    async fn tell_followers(&self, links: &ShardLinks) {
        for broker in self.ended.take() {
            let followers = [links.activity.borrow().active(), links.quiescent_followers(broker)].concat();
            self.visit(links, followers, |replica| replica.consensus().on_broker_ended(links.clock.now(), broker))
                .await;
        }
    }

    /// Waits until `time`. Returns false as soon as a broker has ended.
    async fn sleep_until(&self, links: &ShardLinks, time: u64) -> bool {
        self.sleep(links.clock.duration_until(time)).await
    }

    async fn sleep(&self, duration: Duration) -> bool {
        let has_ended = self.more_ended.until(|| (!self.ended.borrow().is_empty()).then_some(()));
        rt::timeout(duration, has_ended).await.is_err()
    }

    /// Delays the next round until `end`, or until a broker has ended. The pulses and the
    /// heartbeats of the urgent replica keep their interval.
    async fn lengthen_round(&self, links: &ShardLinks, end: rt::Instant) {
        while rt::now() < end {
            links.send_pulses();
            if let Some(urgent) = self.urgent.get().and_then(|id| self.get(id)) {
                urgent.consensus().send_heartbeats();
            }
            if !self.sleep(links.config.round_interval.min(end - rt::now())).await {
                return;
            }
        }
    }

    /// Passes the time to all active replicas, except those whose election is due before
    /// `next_round`. Returns the elections of this round, ordered by their times, and the time
    /// that the timers have taken.
    ///
    /// The elections that have waited longest are chosen. One that fails is due again after its
    /// timeout, and so waits behind all others.
    async fn begin_round(&self, links: &ShardLinks, next_round: u64) -> (Vec<(u64, ReplicaId)>, Duration) {
        let unconfirmed = links.unconfirmed(links.clock.now());
        self.visit(links, unconfirmed, |replica| replica.consensus().on_unconfirmed(links.clock.now())).await;
        let (mut elections, active) = (Vec::new(), links.activity.borrow().active());
        let pass_time = |replica: Rc<Replica>| {
            let (consensus, now) = (replica.consensus(), links.clock.now());
            match consensus.next_time() {
                due if (due <= now || due < next_round) && !consensus.is_elected() => {
                    elections.push((due, consensus.own().replica));
                }
                _ => replica.on_time(now),
            }
        };
        let mut work = self.visit(links, active, pass_time).await;
        links.end_round(self.urgent.get());
        if links.is_crowded() {
            // The links send their memos during this yield, which counts as work of the round.
            let begun = rt::now();
            rt::yield_now().await;
            work += begun.elapsed();
        }
        elections.sort_unstable_by_key(|(due, id)| (Some(*id) != self.urgent.get(), *due, *id));
        elections.truncate(links.elections_allowed());
        elections.sort_unstable();
        (elections, work)
    }
}

fn if_open(replica: &Weak<Replica>) -> Option<Rc<Replica>> {
    replica.upgrade().filter(|replica| replica.role() != ReplicaRole::Offline)
}

/// Wakes the replicas at each round. Elections begin at their own times between the rounds, because
/// candidates that begin together split the votes. The end of a broker begins the round again.
async fn run_timers(replicas: Rc<OpenReplicas>, links: Rc<ShardLinks>) {
    links.is_used.until(|is_used| is_used).await;
    let interval = links.config.options().round_interval;
    let mut last_work = Duration::ZERO;
    loop {
        replicas.tell_followers(&links).await;
        let (next_round, begun) = (links.clock.begin_round(interval), rt::now());
        let (elections, work) = replicas.begin_round(&links, next_round).await;
        for (due, id) in elections {
            if !replicas.sleep_until(&links, due).await {
                break;
            }
            if let Some(replica) = replicas.get(id) {
                replica.on_time(links.clock.now());
            }
            rt::yield_if_needed().await;
        }
        replicas.sleep_until(&links, next_round).await;
        // A single slow round may have met a pause of the process.
        let lasting_work = std::mem::replace(&mut last_work, work).min(work);
        if links.is_crowded() && !rt::planted!("begin rounds however much they cost") {
            replicas.lengthen_round(&links, begun + ROUND_WORK_FACTOR * lasting_work).await;
        }
    }
}

impl Copies {
    /// Runs `copy` in the background, unless the replica already copies. A copy ends by itself when
    /// its replica is closed.
    fn start(
        self: &Rc<Self>,
        replica: Rc<Replica>,
        purpose: CopyPurpose,
        copy: impl AsyncFnOnce(&Replica, &CopyThrottle) -> Result<(), CopyError> + 'static,
    ) {
        let (id, this) = (replica.log().id(), self.clone());
        if self.paused.borrow().contains(&(id.replica, purpose)) || !self.running.borrow_mut().insert(id.replica) {
            return;
        }
        let run = async move {
            let is_moving = this.moving.borrow().contains(&id.replica);
            let result = copy(&replica, if is_moving { &this.throttle_of_moves } else { &this.throttle }).await;
            this.running.borrow_mut().remove(&id.replica);
            match result {
                Err(error) if !matches!(error, CopyError::Outdated) && replica.role() != ReplicaRole::Offline => {
                    if this.warnings.admits("copies") {
                        tracing::warn!(partition = %id.topic, %error, "records cannot be copied from another broker yet");
                    }
                    this.paused.borrow_mut().insert((id.replica, purpose));
                    rt::sleep_coarse(RETRY_AFTER).await;
                    this.paused.borrow_mut().remove(&(id.replica, purpose));
                }
                _ => {}
            }
        };
        rt::spawn(TaskClass::Recovery, run).detach();
    }
}
