//! A network whose messages the test carries. It can hold, drop, repeat and reorder them, and
//! deliver them again much later. Each broker has one shard.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::oneshot;
use ailurus_model::{NodeId, ShardId};
use ailurus_replica::{ReplicaHost, ReplicaNetwork, ShardAddress};
use ailurus_rpc::{CallError, Content, Received};
use ailurus_rt::sim::Dice;
use ailurus_rt::{self as rt, LocalBoxFuture};

const CALL_TIME_MAX: Duration = Duration::from_millis(500);

/// Bytes on their way from one broker to another.
#[derive(Clone)]
pub(crate) struct Packet {
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) kind: Kind,
    pub(crate) content: Received,
}

/// The kind of a packet. A request and its response have the same number.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Message,
    Request(usize),
    Response(usize),
}

/// The packets between all brokers.
pub(crate) struct Wire {
    /// All packets that were ever sent, also those that were dropped.
    pub(crate) sent: Vec<Packet>,
    /// Pairs of sender and receiver whose packets are dropped. [`Wire::replay`] can deliver them.
    pub(crate) cuts: BTreeSet<(usize, usize)>,
    /// A broker that does not read. Its senders wait.
    pub(crate) deaf: Option<usize>,
    /// The probability of each fault: loss, repetition, delay, and the return of an old packet.
    pub(crate) fault_ppm: u32,
    /// The time that a packet without a fault takes.
    pub(crate) latency: Duration,
    /// The largest response for which a call has reserved space, in bytes.
    pub(crate) reserved_bytes_max: u32,
    /// The times at which packets arrive, with their places in `sent`.
    arrivals: BTreeSet<(rt::Instant, usize)>,
    dice: Dice,
}

impl Wire {
    pub(crate) fn new(seed: u64) -> Wire {
        let (sent, cuts, arrivals) = Default::default();
        Wire {
            sent,
            cuts,
            deaf: None,
            fault_ppm: 0,
            latency: Duration::from_micros(200),
            reserved_bytes_max: 0,
            arrivals,
            dice: Dice::new(seed),
        }
    }

    fn send(&mut self, packet: Packet) {
        let (place, due) = (self.sent.len(), rt::now() + self.latency);
        let is_lost = self.cuts.contains(&(packet.from, packet.to)) || self.dice.chance(self.fault_ppm);
        self.sent.push(packet);
        if is_lost {
            return;
        }
        let is_late = self.dice.chance(self.fault_ppm);
        if !is_late {
            self.replay(place, due);
        }
        if is_late || self.dice.chance(self.fault_ppm) {
            let delay = Duration::from_millis(1 << self.dice.below(10));
            self.replay(place, due + delay);
        }
        if self.dice.chance(self.fault_ppm) {
            let old = self.dice.below(self.sent.len() as u64);
            self.replay(old as usize, due);
        }
    }

    /// Lets the packet at a place of [`Wire::sent`] arrive at `due`.
    pub(crate) fn replay(&mut self, place: usize, due: rt::Instant) {
        self.arrivals.insert((due, place));
    }

    pub(crate) fn next_arrival(&self) -> Option<rt::Instant> {
        self.arrivals.first().map(|(due, _)| *due)
    }

    pub(crate) fn take_arrived(&mut self, now: rt::Instant) -> Option<Packet> {
        self.next_arrival().filter(|due| *due <= now)?;
        self.arrivals.pop_first().map(|(_, place)| self.sent[place].clone())
    }
}

/// The end of the wire at one broker.
#[derive(Clone)]
pub(crate) struct ByHand {
    node: usize,
    wire: Rc<RefCell<Wire>>,
    calls: Rc<RefCell<BTreeMap<usize, oneshot::Sender<Received>>>>,
}

impl ByHand {
    pub(crate) fn new(node: usize, wire: Rc<RefCell<Wire>>) -> ByHand {
        ByHand { node, wire, calls: Rc::default() }
    }

    fn put(&self, to: usize, kind: Kind, content: &Content) {
        let content = Received { head: content.head.clone(), payload: content.payload.concat().into() };
        self.wire.borrow_mut().send(Packet { from: self.node, to, kind, content });
    }

    /// Takes a packet that has arrived at this broker.
    pub(crate) fn receive(&self, host: &Rc<ReplicaHost>, Packet { from, kind, content, .. }: Packet) {
        match kind {
            Kind::Message => _ = host.receive(ShardAddress { node: NodeId(from as i32), shard: ShardId(0) }, &content),
            Kind::Response(call) => _ = self.calls.borrow_mut().remove(&call).map(|caller| caller.send(content)),
            Kind::Request(call) => {
                let (this, host) = (self.clone(), host.clone());
                let serve = async move {
                    if let Some(response) = host.serve(&content).await {
                        this.put(from, Kind::Response(call), &response);
                    }
                };
                rt::spawn(rt::TaskClass::Recovery, serve).detach();
            }
        }
    }
}

impl ReplicaNetwork for ByHand {
    fn send(&self, to: ShardAddress, message: Content) -> LocalBoxFuture<()> {
        let (this, to) = (self.clone(), to.node.0 as usize);
        Box::pin(async move {
            while this.wire.borrow().deaf == Some(to) {
                rt::sleep(Duration::from_millis(20)).await;
            }
            this.put(to, Kind::Message, &message);
        })
    }

    fn call(&self, to: ShardAddress, request: Content, bytes_max: u32) -> LocalBoxFuture<Result<Received, CallError>> {
        let (call, (sender, response)) = (self.wire.borrow().sent.len(), oneshot::channel());
        self.calls.borrow_mut().insert(call, sender);
        let reserved = self.wire.borrow().reserved_bytes_max.max(bytes_max);
        self.wire.borrow_mut().reserved_bytes_max = reserved;
        self.put(to.node.0 as usize, Kind::Request(call), &request);
        Box::pin(async move {
            match rt::timeout(CALL_TIME_MAX, response).await {
                Ok(Ok(response)) if response.bytes() > bytes_max as usize => Err(CallError::TooLarge),
                Ok(Ok(response)) => Ok(response),
                _ => Err(CallError::Unanswered("the packet was lost".to_owned())),
            }
        })
    }
}
