//! The operations that a process performs on its end of a simulated connection.

use super::state::{ConnectionEnd, ConnectionSide, EndState, PacketContent, ReadMode, SimConnection, SocketId};
use super::{CONNECT_MAX, KEEPALIVE, NetworkEvent, SimNetwork};
use crate::sim::MachineId;
use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::mem::MaybeUninit;
use std::net::{Shutdown, SocketAddr};
use std::task::{Context, Poll};

/// The operations of a process on its end of a connection. An end that no longer exists, because
/// its process or machine has ended, behaves like one that was reset.
impl SimNetwork {
    /// Starts to connect. [`SimNetwork::poll_connected`] returns the result.
    pub(super) fn connect(&mut self, from: MachineId, to: SocketAddr) -> io::Result<SocketId> {
        let ip = to.ip().to_canonical();
        let target = self.machine_at(from, ip).ok_or(ErrorKind::HostUnreachable)?;
        let port = self.free_port(from);
        let local = if target == from { ip } else { self.host(from).address };
        let buffer_bytes = self.faults.buffer_bytes;
        let mut client = ConnectionEnd::new(from, SocketAddr::new(local, port), EndState::Opening, buffer_bytes);
        client.reading = self.draw_reading();
        let server = ConnectionEnd::new(target, SocketAddr::new(ip, to.port()), EndState::Closed, buffer_bytes);
        let id = SocketId { connection: self.number(), side: ConnectionSide::Client };
        self.connections.insert(id.connection, SimConnection { client, server });
        if !self.dice.chance(self.faults.unanswered_ppm) {
            self.send(id, PacketContent::Connect);
        }
        self.after(CONNECT_MAX, NetworkEvent::ConnectTimeout(id));
        Ok(id)
    }

    fn draw_reading(&mut self) -> ReadMode {
        if self.dice.chance(self.faults.stopped_reader_ppm) {
            ReadMode::Stopped
        } else if self.dice.chance(self.faults.slow_reader_ppm) {
            ReadMode::Slow
        } else {
            ReadMode::Usual
        }
    }

    pub(super) fn poll_connected(&mut self, id: SocketId, context: &Context<'_>) -> Poll<io::Result<()>> {
        let Some(end) = self.end(id) else { return Poll::Ready(Err(ErrorKind::ConnectionReset.into())) };
        match (end.error, end.state) {
            (Some(error), _) => Poll::Ready(Err(error.into())),
            (None, EndState::Opening) => {
                end.writer = Some(context.waker().clone());
                Poll::Pending
            }
            (None, _) => Poll::Ready(Ok(())),
        }
    }

    /// Returns the addresses of this end and of the other one.
    pub(super) fn addresses(&mut self, id: SocketId) -> io::Result<(SocketAddr, SocketAddr)> {
        let gone = || io::Error::from(ErrorKind::NotConnected);
        let local = self.end(id).ok_or_else(gone)?.addr;
        Ok((local, self.end(id.other()).ok_or_else(gone)?.addr))
    }

    /// Reads some of the bytes that have arrived. The result is 0 once the other end has closed its
    /// sending direction and all bytes are read.
    pub(super) fn poll_receive(
        &mut self,
        id: SocketId,
        into: &mut [MaybeUninit<u8>],
        context: &Context<'_>,
    ) -> Poll<io::Result<usize>> {
        let Some(end) = self.end(id) else { return Poll::Ready(Err(ErrorKind::ConnectionReset.into())) };
        let most = end.unread.min(into.len());
        if most > 0 {
            let bytes = self.draw_transfer(most);
            self.end(id).expect("the end was just found").read(&mut into[..bytes]);
            self.note(bytes as u64);
            self.send(id, PacketContent::Window(bytes));
            return Poll::Ready(Ok(bytes));
        }
        if end.is_complete || end.receiving_closed || into.is_empty() {
            return Poll::Ready(Ok(0));
        }
        if let Some(error) = end.error {
            return Poll::Ready(Err(error.into()));
        }
        end.reader = Some(context.waker().clone());
        Poll::Pending
    }

    /// Waits until `bytes` can be read. Ends early if no more bytes will arrive, or if half of the
    /// receive buffer is full.
    pub(super) fn poll_readable(&mut self, id: SocketId, bytes: usize, context: &Context<'_>) -> Poll<()> {
        let Some(end) = self.end(id) else { return Poll::Ready(()) };
        let enough = bytes.min(end.buffer_bytes.div_ceil(2));
        if end.unread >= enough || end.is_complete || end.receiving_closed || end.error.is_some() {
            return Poll::Ready(());
        }
        end.reader = Some(context.waker().clone());
        Poll::Pending
    }

    /// Returns the number of bytes that have arrived and were not read.
    pub(super) fn unread(&mut self, id: SocketId) -> usize {
        self.end(id).map_or(0, |end| end.unread)
    }

    /// Sends some bytes of `parts`, which must not be empty.
    pub(super) fn poll_send<'a>(
        &mut self,
        id: SocketId,
        parts: impl Iterator<Item = &'a [u8]> + Clone,
        context: &Context<'_>,
    ) -> Poll<io::Result<usize>> {
        let Some(end) = self.end(id) else { return Poll::Ready(Err(ErrorKind::ConnectionReset.into())) };
        if let Some(error) = end.error {
            return Poll::Ready(Err(error.into()));
        }
        if end.sending_closed {
            return Poll::Ready(Err(ErrorKind::BrokenPipe.into()));
        }
        if end.window == 0 {
            end.writer = Some(context.waker().clone());
            return Poll::Pending;
        }
        let most = parts.clone().map(<[u8]>::len).sum::<usize>().min(end.window);
        let bytes = self.draw_transfer(most);
        self.end(id).expect("the end was just found").window -= bytes;
        self.note(bytes as u64);
        if self.dice.chance(self.faults.reset_ppm) {
            self.reset(id.connection);
        } else {
            self.send(id, PacketContent::Data(copy(parts, bytes)));
        }
        Poll::Ready(Ok(bytes))
    }

    /// Returns how many of `most` bytes an operation transfers, at least 1.
    fn draw_transfer(&mut self, most: usize) -> usize {
        assert!(most > 0, "an operation without bytes is no transfer");
        match self.dice.chance(self.faults.partial_ppm) {
            true => 1 + self.dice.below(most as u64) as usize,
            false => most,
        }
    }

    /// Shuts down one or both directions, as shutdown(2) does. Does nothing after a crash, when the
    /// destructors of the process run.
    pub(super) fn shut_down(&mut self, id: SocketId, how: Shutdown) {
        let Some(end) = self.end(id).filter(|end| end.is_in_use()) else { return };
        end.receiving_closed |= how != Shutdown::Write;
        let ends_sending = how != Shutdown::Read && !std::mem::replace(&mut end.sending_closed, true);
        let woken = end.take_wakers();
        self.woken.extend(woken);
        if ends_sending {
            self.send(id, PacketContent::End);
        }
    }

    /// Lets the closing of an end reset its connection.
    pub(super) fn reset_on_close(&mut self, id: SocketId) {
        if let Some(end) = self.end(id) {
            end.resets_on_close = true;
        }
    }

    /// Closes an end, as close(2) does: bytes that were sent still arrive. If bytes are unread, the
    /// other end sees a reset.
    pub(super) fn close(&mut self, id: SocketId) {
        let Some(end) = self.end(id).filter(|end| end.is_in_use()) else { return };
        let farewell = match (end.unread, end.sending_closed) {
            _ if end.resets_on_close => Some(PacketContent::Reset),
            (1.., _) => Some(PacketContent::Reset),
            (0, false) => Some(PacketContent::End),
            (0, true) => None,
        };
        let tells = end.state == EndState::Open && end.error.is_none();
        end.state = EndState::Closed;
        (end.received, end.unread) = (VecDeque::new(), 0);
        if self.end(id.other()).is_none_or(|other| !other.is_in_use()) {
            self.connections.remove(&id.connection);
        } else if let Some(farewell) = farewell.filter(|_| tells) {
            self.send(id, farewell);
        }
    }

    /// Closes everything that the process on `machine` left open.
    pub(crate) fn process_ended(&mut self, machine: MachineId) {
        self.close_listeners(machine);
        for id in self.ends_of(machine) {
            self.close(id);
        }
    }

    /// Stops `machine` without a message to the other ends of its connections. The packets that it
    /// has sent are lost or still arrive, by chance for each connection.
    pub(crate) fn machine_crashed(&mut self, machine: MachineId) {
        self.host(machine).is_up = false;
        self.listeners.retain(|_, listener| listener.machine != machine);
        for id in self.ends_of(machine) {
            if self.dice.below(2) == 0 {
                self.events.retain(|_, event| !matches!(event, NetworkEvent::Arrival(packet) if packet.from == id));
            }
            let end = self.end(id).expect("the end was just listed");
            end.state = EndState::Lost;
            end.held.clear();
            if self.end(id.other()).is_some_and(|other| other.is_in_use()) {
                self.after(KEEPALIVE, NetworkEvent::Keepalive(id.other()));
            } else {
                self.connections.remove(&id.connection);
            }
        }
    }

    /// Returns the ends that processes on `machine` have not closed.
    fn ends_of(&mut self, machine: MachineId) -> Vec<SocketId> {
        let mut found = Vec::new();
        for (connection, it) in &mut self.connections {
            for side in [ConnectionSide::Client, ConnectionSide::Server] {
                if it.end(side).machine == machine && it.end(side).is_in_use() {
                    found.push(SocketId { connection: *connection, side });
                }
            }
        }
        found
    }

    pub(super) fn end(&mut self, id: SocketId) -> Option<&mut ConnectionEnd> {
        self.connections.get_mut(&id.connection).map(|connection| connection.end(id.side))
    }
}

/// Returns the first `bytes` of `parts`.
fn copy<'a>(parts: impl Iterator<Item = &'a [u8]>, bytes: usize) -> Bytes {
    let mut copied = BytesMut::with_capacity(bytes);
    for part in parts {
        let missing = bytes - copied.len();
        copied.extend_from_slice(&part[..part.len().min(missing)]);
    }
    copied.freeze()
}
