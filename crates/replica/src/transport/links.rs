//! Links collect the memos of all replicas of a shard for one shard of another broker, so that the
//! memos of one turn leave as one message.
//!
//! Invariant: the memory of a link is limited. A leader adds entries only while the link has space.
//! Otherwise the entries stay in its log, and the leaders that wait get their turns in order.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_base::sync::{Notify, Watch};
use ailurus_model::{NodeId, ReplicaId, ShardId};
use ailurus_raft::MessageBody;
use ailurus_rt as rt;

use super::absent::AbsentMembers;
use super::bundles::{BundleNetwork, PulseBundles};
use super::network::{ReplicaNetwork, ShardAddress};
use super::pulses::{BundledPulse, Pulses};
use crate::activity::Activity;
use crate::clock::ShardClock;
use crate::config::ReplicationConfig;
use crate::format::fields::FieldWriter;
use crate::format::memos::{Memo, MemoBody};
use crate::pace::WakePace;

/// A message takes no further memos once it has this many bytes.
const MESSAGE_BYTES: usize = 192 << 10;

/// Bytes beyond [`ReplicationConfig::link_bytes_max`] at which a link drops all memos, also those
/// without entries. This is sufficient for the heartbeats of 100,000 logs. Raft repeats what is
/// lost.
const OVERFLOW_BYTES: usize = 4 << 20;

/// Answers are late if the confirmation of a pulse takes more rounds. It waits up to one round for
/// the next pulse of the other shard.
const DELAY_ROUNDS_MAX: u64 = 3;

/// A function that tells a replica that its link to an endpoint has space again.
type OnSpace = Rc<dyn Fn(ReplicaId, ShardAddress)>;

/// The links of one shard, and what else its replicas share.
pub(crate) struct ShardLinks {
    pub(crate) node: NodeId,
    pub(crate) config: ReplicationConfig,
    pub(crate) network: Rc<dyn ReplicaNetwork>,
    /// Whether there is a link. Until then no replica knows of another one, and none needs a timer.
    pub(crate) is_used: Watch<bool>,
    pub(crate) activity: RefCell<Activity>,
    pub(crate) clock: Rc<ShardClock>,
    pace: Cell<WakePace>,
    /// When pulses were last sent.
    pulsed_at: Cell<rt::Instant>,
    links: RefCell<HashMap<ShardAddress, Rc<ShardLink>>>,
    /// Not set if the network has no bundles.
    bundles: OnceCell<PulseBundles>,
    senders: RefCell<Vec<rt::Task<()>>>,
    on_space: OnSpace,
}

/// The memos that wait to be sent to one shard of another broker.
pub(crate) struct ShardLink {
    pub(crate) to: ShardAddress,
    pub(crate) pulses: RefCell<Pulses>,
    pub(crate) absent: RefCell<AbsentMembers>,
    messages: RefCell<VecDeque<FieldWriter>>,
    /// Bytes of `messages`.
    bytes: Cell<usize>,
    bytes_max: usize,
    /// Number of memos since a pulse was last due.
    memos: Cell<usize>,
    memos_per_pulse: usize,
    clock: Rc<ShardClock>,
    filled: Notify,
    /// Leaders that wait for space, in the order of their arrival.
    blocked: RefCell<VecDeque<ReplicaId>>,
}

impl ShardLinks {
    pub(crate) fn new(
        node: NodeId,
        config: ReplicationConfig,
        network: Rc<dyn ReplicaNetwork>,
        on_space: OnSpace,
    ) -> Rc<ShardLinks> {
        let (is_used, links, senders) = (Watch::new(false), RefCell::default(), RefCell::default());
        let (activity, pace) = Default::default();
        let (clock, pulsed_at) = (Rc::new(ShardClock::new()), Cell::new(rt::now()));
        Rc::new(ShardLinks {
            node,
            config,
            network,
            is_used,
            activity,
            clock,
            pace,
            pulsed_at,
            links,
            bundles: OnceCell::new(),
            senders,
            on_space,
        })
    }

    /// Lets steady pulses travel in bundles from now on.
    pub(crate) fn use_bundles(self: &Rc<Self>, network: Rc<dyn BundleNetwork>) {
        let is_first = self.bundles.set(PulseBundles::new(network, self.config.round_interval)).is_ok();
        assert!(is_first, "a shard has one network");
        if rt::this_shard() == ShardId(0) && rt::shard_count() > 1 {
            let this = self.clone();
            let send = async move {
                this.is_used.until(|is_used| is_used).await;
                this.bundles.get().expect("it was set above").send_all().await;
            };
            self.senders.borrow_mut().push(rt::spawn(rt::TaskClass::Raft, send));
        }
    }

    /// Adds the pulses of a shard to the bundles of this round. Called on shard 0.
    pub(crate) fn gather(&self, pulses: Vec<(NodeId, BundledPulse)>) {
        if let Some(bundles) = self.bundles.get() {
            self.is_used.set(true);
            bundles.add(pulses);
        }
    }

    /// Takes the pulses for this shard from a bundle of `broker`. They count from the earliest time
    /// at which they can have been gathered, so that their wait delays no failover.
    pub(crate) fn on_bundle(&self, broker: NodeId, pulses: Vec<BundledPulse>, arrived_at: rt::Instant) {
        let Some(bundles) = self.bundles.get() else { return };
        let (now, waited) = (self.clock.now(), arrived_at.elapsed() + bundles.gathering_time());
        for BundledPulse { from, pulse } in pulses {
            if let Some(link) = self.links.borrow().get(&ShardAddress { node: broker, shard: from }) {
                link.pulses.borrow_mut().on_pulse(pulse, now, waited.as_millis() as u64);
            }
        }
    }

    /// Returns the link to an endpoint.
    pub(crate) fn link(&self, to: ShardAddress) -> Rc<ShardLink> {
        self.links.borrow_mut().entry(to).or_insert_with(|| self.create(to)).clone()
    }

    fn create(&self, to: ShardAddress) -> Rc<ShardLink> {
        let link = Rc::new(ShardLink {
            to,
            pulses: RefCell::default(),
            absent: RefCell::default(),
            messages: RefCell::default(),
            bytes: Cell::new(0),
            bytes_max: self.config.link_bytes_max,
            memos: Cell::new(0),
            memos_per_pulse: self.config.memos_per_pulse,
            clock: self.clock.clone(),
            filled: Notify::new(),
            blocked: RefCell::default(),
        });
        let sender = link.clone().send(self.network.clone(), self.on_space.clone());
        self.senders.borrow_mut().push(rt::spawn(rt::TaskClass::Raft, sender));
        self.is_used.set(true);
        link
    }

    /// Returns the time since which a set of pairs must be confirmed: half an election timeout ago.
    /// The other half is left for the heartbeats of its replicas.
    pub(crate) fn expiry(&self, now: u64) -> u64 {
        now.saturating_sub(self.config.options().election_timeout / 2)
    }

    /// Returns the quiescent replicas that are in an expired set of pairs.
    pub(crate) fn unconfirmed(&self, now: u64) -> Vec<ReplicaId> {
        let (time, mut replicas) = (self.expiry(now), Vec::new());
        self.links.borrow().values().for_each(|link| replicas.extend(link.pulses.borrow().unconfirmed_since(time)));
        replicas
    }

    /// Returns the quiescent replicas whose leaders are on `broker`.
    pub(crate) fn quiescent_followers(&self, broker: NodeId) -> Vec<ReplicaId> {
        let (links, mut replicas) = (self.links.borrow(), Vec::new());
        let to_broker = links.values().filter(|link| link.to.node == broker);
        to_broker.for_each(|link| replicas.extend(link.pulses.borrow().followers()));
        replicas
    }

    /// Returns whether so many replicas are active that their heartbeats are a load of their own.
    pub(crate) fn is_crowded(&self) -> bool {
        self.activity.borrow().active_count() > self.config.crowded_replicas
    }

    /// Returns the number of elections that may begin in this round.
    pub(crate) fn elections_allowed(&self) -> usize {
        self.pace.get().of(self.config.elections_max)
    }

    /// Adapts the pace, and sends the pulses of one round and its heartbeats for absent members.
    pub(crate) fn end_round(&self, urgent: Option<ReplicaId>) {
        let delay = self.links.borrow().values().map(|link| link.pulses.borrow_mut().take_delay()).max();
        self.pace.update(|pace| pace.next(delay > Some(DELAY_ROUNDS_MAX * self.config.options().round_interval)));
        self.send_pulses();
        let count_max = self.pace.get().of(self.config.absent_heartbeats_max);
        for link in self.links.borrow().values() {
            for pair in link.absent.borrow_mut().next_batch(count_max, urgent) {
                let body = MemoBody::Core(MessageBody::Heartbeat, Vec::new());
                link.push(&Memo { to: pair.other, from: pair.own, term: pair.term, body });
            }
        }
    }

    /// Sends pulses in the middle of a round that is late. Otherwise the quiescent replicas of
    /// other shards would resume, and add to the load of this one.
    pub(crate) fn send_overdue_pulses(&self) {
        if self.pulsed_at.get().elapsed() > self.config.round_interval * 3 / 2 {
            self.send_pulses();
        }
    }

    /// Sends a pulse for each link that has quiescent pairs, if possible in a bundle.
    pub(crate) fn send_pulses(&self) {
        self.pulsed_at.set(rt::now());
        let (now, interval, from) = (self.clock.now(), self.config.options().round_interval, rt::this_shard());
        let (bundles, mut bundled) = (self.bundles.get().filter(|bundles| bundles.is_gathering()), Vec::new());
        for link in self.links.borrow().values() {
            let is_steady = link.pulses.borrow_mut().check_steady(now, interval);
            if is_steady && bundles.is_some_and(|bundles| bundles.network.accepts(link.to)) {
                let pulse = link.pulses.borrow().next(link.to.shard, now);
                bundled.extend(pulse.map(|pulse| (link.to.node, BundledPulse { from, pulse })));
                link.memos.set(0);
            } else {
                link.push_pulse();
            }
        }
        if let Some(bundles) = bundles.filter(|_| !bundled.is_empty()) {
            bundles.network.gather(bundled);
        }
    }

    /// Stops sending.
    pub(crate) fn close(&self) {
        self.senders.take();
    }
}

impl ShardLink {
    /// Returns whether there is space for more entries after `planned` bytes are added.
    pub(crate) fn has_space(&self, planned: usize) -> bool {
        self.bytes.get() + planned < self.bytes_max
    }

    /// Tells `leader` when there is space again.
    pub(crate) fn wait_for_space(&self, leader: ReplicaId) {
        self.blocked.borrow_mut().push_back(leader);
    }

    /// Adds a memo to the next message.
    pub(crate) fn push(&self, memo: &Memo) {
        if self.bytes.get() >= self.bytes_max + OVERFLOW_BYTES {
            return;
        }
        rt::unit_of_work();
        self.memos.update(|memos| memos + 1);
        let mut messages = self.messages.borrow_mut();
        if messages.back().is_none_or(|last| last.bytes() >= MESSAGE_BYTES) {
            messages.push_back(FieldWriter::default());
            self.filled.notify_all();
        }
        let message = messages.back_mut().expect("there is a message with space");
        let before = message.bytes();
        memo.write(message);
        self.bytes.set(self.bytes.get() + message.bytes() - before);
    }

    fn push_pulse(&self) {
        if let Some(pulse) = self.pulses.borrow().next(self.to.shard, self.clock.now()) {
            self.push(&Memo::of_pulse(pulse));
        }
        self.memos.set(0);
    }

    /// Sends messages until the future is dropped.
    async fn send(self: Rc<Self>, network: Rc<dyn ReplicaNetwork>, on_space: OnSpace) {
        loop {
            self.filled.until(|| (self.bytes.get() > 0).then_some(())).await;
            // The other replicas that are ready to run add their memos to the same message.
            rt::yield_now().await;
            if self.memos.get() >= self.memos_per_pulse {
                self.push_pulse();
            }
            let message = self.messages.borrow_mut().pop_front().expect("only this task takes messages");
            self.bytes.set(self.bytes.get() - message.bytes());
            network.send(self.to, message.finish()).await;
            while let Some(leader) = self.next_unblocked() {
                on_space(leader, self.to);
            }
        }
    }

    fn next_unblocked(&self) -> Option<ReplicaId> {
        self.blocked.borrow_mut().pop_front_if(|_| self.has_space(0))
    }
}
