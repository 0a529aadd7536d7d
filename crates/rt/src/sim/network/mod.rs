//! A network for deterministic simulation: a pure model of TCP between machines.
//!
//! The model has no executor and no clock of its own. The simulated world sets the time before each
//! call, and calls [`SimNetwork::advance`] when the next event is due. Every random choice comes
//! from the network's own random stream, so other parts of a simulation do not change it.
//!
//! ```text
//! write -> window -> packets in transit -> receive buffer -> read
//!            ^                                                |
//!            +--------------- window updates -----------------+
//! ```
//!
//! Invariants:
//! - The bytes of a connection arrive in order, each of them at most once. A connection delivers
//!   all bytes, or it ends with an error.
//! - In each direction, at most [`NetworkFaults::buffer_bytes`] bytes are in transit or unread. A
//!   sender that has used up this window waits until the receiver reads.
//! - A packet that cannot be delivered, because the path is cut or the receiving machine is down,
//!   stays with its sender. It is sent again when the path is usable, or the connection times out.
//! - A process that ends closes its connections. A machine that crashes does not: the other end
//!   learns of the crash when it sends to the restarted machine, or by a timeout.
//! - The same seed and the same calls result in the same network.
//!
//! Not simulated: bandwidth, routes, IPv6 scopes, and the exchange of acknowledgements. Only the
//! window updates of TCP are sent back.
//!
//! Reading order: [`SimNetwork`] in this file, `state` (its data), `connection` (the operations on
//! a connection), `packet` (their delivery), `listener`, and `socket` (what the types of
//! [`crate::net`] use).

mod connection;
mod listener;
mod packet;
mod socket;
mod state;

use crate::random::generator::mix;
use crate::sim::{Dice, MachineId};
use state::{ListenerId, Listening, Packet, SimConnection, SocketId};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::task::Waker;
use std::time::Duration;

pub(crate) use socket::{SimListener, SimSocket, own_address, resolve};

/// How long a sender repeats a packet before the connection times out. This is Linux's default
/// (`tcp_retries2`).
const RETRANSMIT_MAX: Duration = Duration::from_secs(924);
/// How long a connection attempt repeats its first packet. This is Linux's default
/// (`tcp_syn_retries`).
const CONNECT_MAX: Duration = Duration::from_secs(131);
/// How long an idle connection to a crashed machine stays open. These are Linux's defaults
/// (`tcp_keepalive_time` and nine probes).
const KEEPALIVE: Duration = Duration::from_secs(7200 + 9 * 75);
/// The longest pause between two attempts to send a packet (Linux: `TCP_RTO_MAX`).
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(120);
/// The first port that is given to connections and listeners that ask for any port.
const PORT_FIRST: u16 = 32_768;

/// The faults of a network.
///
/// Fault rates are in parts per million. The default is a network that delivers everything, after
/// random delays, and whose reads and writes often transfer only some of the bytes.
#[derive(Clone, Debug)]
pub struct NetworkFaults {
    /// The usual latency of a packet. The actual latency is between 0.5 and 1.5 times this value.
    pub latency: Duration,
    /// Rate of packets that take `latency_slow` instead. Later packets of the connection wait
    /// behind them, as behind a packet that was lost and sent again.
    pub slow_ppm: u32,
    /// The latency of a slow packet. The actual latency is between 0.5 and 1.5 times this value.
    pub latency_slow: Duration,
    /// Rate of reads and writes that transfer fewer bytes than they could.
    pub partial_ppm: u32,
    /// Bytes per direction of a connection that may be in transit or unread, at least 1.
    pub buffer_bytes: usize,
    /// Rate of connection attempts that are refused although a listener exists.
    pub refused_ppm: u32,
    /// Rate of connection attempts that get no answer and time out.
    pub unanswered_ppm: u32,
    /// Rate of writes that reset their connection. Their bytes are lost.
    pub reset_ppm: u32,
    /// Rate of connections on which the client reads slowly: after each read, it takes
    /// `latency_slow` until the server may send as many bytes again.
    pub slow_reader_ppm: u32,
    /// Rate of connections on which the client stops reading: the server can send `buffer_bytes`
    /// and no more.
    pub stopped_reader_ppm: u32,
    /// Rate of calls that are stuck for up to `latency_slow`; see [`crate::stuck_call`].
    pub stuck_call_ppm: u32,
}

impl Default for NetworkFaults {
    fn default() -> Self {
        NetworkFaults {
            latency: Duration::from_micros(100),
            slow_ppm: 0,
            latency_slow: Duration::from_millis(200),
            partial_ppm: 250_000,
            buffer_bytes: 256 << 10,
            refused_ppm: 0,
            unanswered_ppm: 0,
            reset_ppm: 0,
            slow_reader_ppm: 0,
            stopped_reader_ppm: 0,
            stuck_call_ppm: 0,
        }
    }
}

/// The simulated network.
pub struct SimNetwork {
    dice: Dice,
    faults: NetworkFaults,
    now_ns: u64,
    hosts: BTreeMap<MachineId, Host>,
    names: BTreeMap<String, Vec<IpAddr>>,
    /// The paths that deliver nothing, as pairs of sender and receiver.
    cuts: BTreeSet<(MachineId, MachineId)>,
    /// The additional latency of slow paths, by their sender and receiver.
    slow_paths: BTreeMap<(MachineId, MachineId), Duration>,
    listeners: BTreeMap<ListenerId, Listening>,
    connections: BTreeMap<u64, SimConnection>,
    /// Future events by time. Events of the same time happen in the order of their numbers.
    events: BTreeMap<(u64, u64), NetworkEvent>,
    /// The next number of an event, a connection or a listener.
    next_number: u64,
    trace: u64,
    traffic: SentData,
    /// Tasks that can continue. The caller wakes them after its borrow of the network has ended.
    woken: Vec<Waker>,
}

/// The data that all machines have sent since the world began.
#[derive(Clone, Copy, Default, Debug)]
pub struct SentData {
    /// Number of packets with data.
    pub packets: u64,
    /// The size of their data in bytes.
    pub bytes: u64,
}

/// The network's view of a machine.
struct Host {
    address: IpAddr,
    is_up: bool,
    next_port: u16,
}

/// An event of the network.
enum NetworkEvent {
    /// A packet arrives at the machine of the other end.
    Arrival(Packet),
    /// The end sends its held packets again.
    Retry(SocketId),
    /// The end closes its connection if its held packets are still not delivered.
    GiveUp(SocketId),
    /// The end ends its attempt to connect if there was no answer.
    ConnectTimeout(SocketId),
    /// The end checks whether the other end still exists.
    Keepalive(SocketId),
}

impl SimNetwork {
    pub(crate) fn new(seed: u64, faults: NetworkFaults) -> Self {
        assert!(faults.buffer_bytes > 0, "a connection without buffers transfers nothing");
        SimNetwork {
            dice: Dice::new(seed),
            faults,
            now_ns: 0,
            hosts: BTreeMap::new(),
            names: BTreeMap::new(),
            cuts: BTreeSet::new(),
            slow_paths: BTreeMap::new(),
            listeners: BTreeMap::new(),
            connections: BTreeMap::new(),
            events: BTreeMap::new(),
            next_number: 0,
            trace: seed,
            traffic: SentData::default(),
            woken: Vec::new(),
        }
    }

    /// Returns the time for which a call is stuck, if it is.
    pub(crate) fn draw_stuck_call(&mut self) -> Option<Duration> {
        let most_ns = self.faults.latency_slow.as_nanos() as u64;
        self.dice.chance(self.faults.stuck_call_ppm).then(|| Duration::from_nanos(self.dice.below(most_ns + 1)))
    }

    /// Returns the data that was sent so far.
    pub fn traffic(&self) -> SentData {
        self.traffic
    }

    /// Replaces the faults. Open connections keep their buffers.
    pub fn set_faults(&mut self, faults: NetworkFaults) {
        assert!(faults.buffer_bytes > 0, "a connection without buffers transfers nothing");
        self.faults = faults;
    }

    /// Makes `name` resolve to `addresses`. Without addresses, the name no longer exists.
    pub fn set_name(&mut self, name: &str, addresses: Vec<IpAddr>) {
        if addresses.is_empty() {
            self.names.remove(name);
        } else {
            self.names.insert(name.to_owned(), addresses);
        }
    }

    /// Cuts the network between two machines in both directions.
    pub fn cut(&mut self, a: MachineId, b: MachineId) {
        self.cut_one_way(a, b);
        self.cut_one_way(b, a);
    }

    /// Stops the delivery of packets from one machine to another. Packets in the other direction
    /// still arrive.
    pub fn cut_one_way(&mut self, from: MachineId, to: MachineId) {
        assert_ne!(from, to, "a machine always reaches itself");
        self.cuts.insert((from, to));
    }

    /// Adds `delay` to the latency of later packets between two machines, in both directions. It
    /// replaces the delay of an earlier call.
    pub fn slow_down(&mut self, a: MachineId, b: MachineId, delay: Duration) {
        self.slow_paths.extend([((a, b), delay), ((b, a), delay)]);
    }

    /// Ends all cuts. Packets that were held back are sent again after a random pause, which is at
    /// most as long as they were held back.
    pub fn heal(&mut self) {
        self.cuts.clear();
        self.retry_held();
    }

    /// Resets all connections between two machines, as a firewall or a router between them can do.
    pub fn reset_connections(&mut self, a: MachineId, b: MachineId) {
        let between = |connection: &SimConnection| connection.is_between(a, b);
        let found: Vec<u64> = self.connections.iter().filter(|(_, it)| between(it)).map(|(id, _)| *id).collect();
        for connection in found {
            self.reset(connection);
        }
    }

    /// Adds a machine and makes `name` resolve to its address. The machine does not run yet.
    pub(crate) fn add_machine(&mut self, machine: MachineId, name: &str, address: IpAddr) {
        assert!(!address.is_loopback() && !address.is_unspecified(), "{address} is no address of a machine");
        assert!(self.machine_at(machine, address).is_none(), "{address} has a machine");
        let host = Host { address, is_up: false, next_port: PORT_FIRST };
        assert!(self.hosts.insert(machine, host).is_none(), "each machine is added once");
        self.set_name(name, vec![address]);
    }

    /// Tells the network that a machine runs, for the first time or again. After a crash, it
    /// answers packets for connections of earlier processes with a reset.
    pub(crate) fn machine_started(&mut self, machine: MachineId) {
        self.host(machine).is_up = true;
        self.retry_held();
    }

    /// Returns when the next event is due.
    pub(crate) fn next_event_ns(&self) -> Option<u64> {
        self.events.first_key_value().map(|((due, _), _)| *due)
    }

    /// Sets the time for the calls that follow.
    pub(crate) fn set_now(&mut self, now_ns: u64) {
        assert!(now_ns >= self.now_ns, "time does not go back");
        self.now_ns = now_ns;
    }

    /// Performs all events that are due.
    pub(crate) fn advance(&mut self) {
        while let Some(next) = self.events.first_entry() {
            if next.key().0 > self.now_ns {
                return;
            }
            match next.remove() {
                NetworkEvent::Arrival(packet) => self.arrive(packet),
                NetworkEvent::Retry(end) => self.retry(end),
                NetworkEvent::GiveUp(end) => self.give_up(end),
                NetworkEvent::ConnectTimeout(end) => self.connect_timeout(end),
                NetworkEvent::Keepalive(end) => self.keepalive(end),
            }
        }
    }

    /// Returns true if nothing has to be done now.
    pub(crate) fn is_idle(&self) -> bool {
        self.woken.is_empty() && self.next_event_ns().is_none_or(|next| next > self.now_ns)
    }

    /// Returns the tasks that can continue since the last call.
    pub(crate) fn take_woken(&mut self) -> Vec<Waker> {
        std::mem::take(&mut self.woken)
    }

    /// Draws a random number.
    pub(crate) fn next_random(&mut self) -> u64 {
        self.dice.below(u64::MAX)
    }

    /// Returns a hash of all events and transfers so far.
    pub(crate) fn trace_hash(&self) -> u64 {
        self.trace
    }

    /// Returns the addresses of `name`.
    fn look_up(&self, name: &str) -> io::Result<Vec<IpAddr>> {
        if let Ok(address) = name.parse() {
            return Ok(vec![address]);
        }
        if name == "localhost" {
            return Ok(vec![Ipv4Addr::LOCALHOST.into()]);
        }
        self.names.get(name).cloned().ok_or_else(|| io::Error::other(format!("the name {name} is not known")))
    }

    /// Returns the machine that `address` leads to for a process on `from`.
    fn machine_at(&self, from: MachineId, address: IpAddr) -> Option<MachineId> {
        if address.is_loopback() || address.is_unspecified() {
            return Some(from);
        }
        self.hosts.iter().find(|(_, host)| host.address == address).map(|(id, _)| *id)
    }

    fn host(&mut self, machine: MachineId) -> &mut Host {
        self.hosts.get_mut(&machine).expect("the machine was added to the network")
    }

    /// Returns a port of `machine` that no listener uses.
    fn free_port(&mut self, machine: MachineId) -> u16 {
        loop {
            let host = self.host(machine);
            let port = host.next_port;
            host.next_port = port.checked_add(1).unwrap_or(PORT_FIRST);
            if !self.listeners.values().any(|listener| listener.uses_port(machine, port)) {
                return port;
            }
        }
    }

    /// Returns whether packets from one machine to the other are delivered now.
    fn is_usable(&self, from: MachineId, to: MachineId) -> bool {
        from == to || (!self.cuts.contains(&(from, to)) && self.hosts[&to].is_up)
    }

    fn number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number
    }

    fn at(&mut self, due_ns: u64, event: NetworkEvent) {
        let number = self.number();
        self.events.insert((due_ns, number), event);
    }

    fn after(&mut self, delay: Duration, event: NetworkEvent) {
        self.at(self.now_ns + delay.as_nanos() as u64, event);
    }

    /// Adds `fact` and the time to the trace hash.
    fn note(&mut self, fact: u64) {
        self.trace = mix(self.trace ^ mix(fact ^ self.now_ns.rotate_left(32)));
    }
}

/// Returns the address of a listener or a connection for which the caller chose no port.
fn with_port(addr: SocketAddr, port: u16) -> SocketAddr {
    SocketAddr::new(addr.ip(), port)
}
