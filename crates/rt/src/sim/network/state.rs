//! The data of the simulated network: connections with their two ends, packets and listeners.

use crate::sim::MachineId;
use bytes::Bytes;
use std::collections::VecDeque;
use std::io::ErrorKind;
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::task::Waker;

/// The largest number of connections that wait to be accepted, as on a real listener.
const QUEUE_MAX: usize = 1024;

/// One end of a connection. The number of a connection is never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SocketId {
    pub(super) connection: u64,
    pub(super) side: ConnectionSide,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConnectionSide {
    Client,
    Server,
}

impl SocketId {
    pub(super) fn other(self) -> SocketId {
        let side = match self.side {
            ConnectionSide::Client => ConnectionSide::Server,
            ConnectionSide::Server => ConnectionSide::Client,
        };
        SocketId { side, ..self }
    }
}

pub(super) struct SimConnection {
    pub(super) client: ConnectionEnd,
    pub(super) server: ConnectionEnd,
}

/// The state of one end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EndState {
    /// A client waits for the answer to its connection attempt.
    Opening,
    Open,
    /// The process has closed the end, or the server's machine does not know of the connection yet.
    Closed,
    /// The machine crashed.
    Lost,
}

/// How the process at one end reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReadMode {
    Usual,
    Slow,
    Stopped,
}

pub(super) struct ConnectionEnd {
    pub(super) machine: MachineId,
    pub(super) addr: SocketAddr,
    pub(super) state: EndState,
    pub(super) reading: ReadMode,
    /// The error of all later operations. Bytes that arrived before the error can still be read.
    pub(super) error: Option<ErrorKind>,
    pub(super) received: VecDeque<Bytes>,
    /// Number of bytes in `received`.
    pub(super) unread: usize,
    /// All bytes of the other end have arrived, because it closed its sending direction.
    pub(super) is_complete: bool,
    /// The process has shut down the receiving direction.
    pub(super) receiving_closed: bool,
    /// The process has shut down the sending direction.
    pub(super) sending_closed: bool,
    /// Closing resets the connection, as with an `SO_LINGER` of zero.
    pub(super) resets_on_close: bool,
    /// Number of bytes that may be sent before the other end reads.
    pub(super) window: usize,
    pub(super) buffer_bytes: usize,
    /// When the last packet in order arrives. No later packet arrives earlier.
    pub(super) last_arrival_ns: u64,
    /// Packets that could not be delivered, in order.
    pub(super) held: VecDeque<Packet>,
    /// When the first of the held packets could not be delivered.
    pub(super) held_since_ns: u64,
    pub(super) reader: Option<Waker>,
    pub(super) writer: Option<Waker>,
}

impl ConnectionEnd {
    pub(super) fn new(machine: MachineId, addr: SocketAddr, state: EndState, buffer_bytes: usize) -> Self {
        ConnectionEnd {
            machine,
            addr,
            state,
            reading: ReadMode::Usual,
            error: None,
            received: VecDeque::new(),
            unread: 0,
            is_complete: false,
            receiving_closed: false,
            sending_closed: false,
            resets_on_close: false,
            window: buffer_bytes,
            buffer_bytes,
            last_arrival_ns: 0,
            held: VecDeque::new(),
            held_since_ns: 0,
            reader: None,
            writer: None,
        }
    }

    /// Returns whether the process still has this end.
    pub(super) fn is_in_use(&self) -> bool {
        matches!(self.state, EndState::Opening | EndState::Open)
    }

    /// Adds bytes to the receive buffer.
    pub(super) fn receive(&mut self, bytes: Bytes) {
        self.unread += bytes.len();
        assert!(self.unread <= self.buffer_bytes, "the sender exceeded its window");
        self.received.push_back(bytes);
    }

    /// Moves bytes from the receive buffer to `into`, which must not be longer.
    pub(super) fn read(&mut self, mut into: &mut [MaybeUninit<u8>]) {
        self.unread -= into.len();
        while !into.is_empty() {
            let first = self.received.front_mut().expect("as many bytes are unread");
            let part = first.split_to(first.len().min(into.len()));
            let (filled, rest) = into.split_at_mut(part.len());
            filled.write_copy_of_slice(&part);
            into = rest;
            if first.is_empty() {
                self.received.pop_front();
            }
        }
    }

    /// Returns the tasks that wait for this end.
    pub(super) fn take_wakers(&mut self) -> impl Iterator<Item = Waker> + use<> {
        self.reader.take().into_iter().chain(self.writer.take())
    }
}

impl SimConnection {
    pub(super) fn end(&mut self, side: ConnectionSide) -> &mut ConnectionEnd {
        match side {
            ConnectionSide::Client => &mut self.client,
            ConnectionSide::Server => &mut self.server,
        }
    }

    pub(super) fn is_between(&self, a: MachineId, b: MachineId) -> bool {
        let machines = (self.client.machine, self.server.machine);
        machines == (a, b) || machines == (b, a)
    }
}

/// A message from one end of a connection to the other.
pub(super) struct Packet {
    pub(super) from: SocketId,
    pub(super) content: PacketContent,
}

pub(super) enum PacketContent {
    /// The client wants to connect.
    Connect,
    /// The server's machine has accepted the connection.
    Connected,
    /// There is no listener at the address.
    Refused,
    Data(Bytes),
    /// No more data follows.
    End,
    /// The connection does not exist any more.
    Reset,
    /// The process has read this many bytes.
    Window(usize),
}

impl PacketContent {
    /// Returns a number for the trace hash.
    pub(super) fn fact(&self) -> u64 {
        match self {
            PacketContent::Connect => 1,
            PacketContent::Connected => 2,
            PacketContent::Refused => 3,
            PacketContent::End => 4,
            PacketContent::Reset => 5,
            PacketContent::Data(bytes) => 0xda7a << 32 | bytes.len() as u64,
            PacketContent::Window(bytes) => 0x3d0 << 32 | *bytes as u64,
        }
    }
}

/// The number of a listener, which is never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ListenerId(pub(super) u64);

pub(super) struct Listening {
    pub(super) machine: MachineId,
    pub(super) addr: SocketAddr,
    /// False while the address is only reserved.
    pub(super) is_listening: bool,
    /// Connections that wait to be accepted.
    pub(super) queue: VecDeque<SocketId>,
    pub(super) acceptor: Option<Waker>,
}

impl Listening {
    pub(super) fn uses_port(&self, machine: MachineId, port: u16) -> bool {
        self.machine == machine && self.addr.port() == port
    }

    pub(super) fn has_space(&self) -> bool {
        self.queue.len() < QUEUE_MAX
    }
}
