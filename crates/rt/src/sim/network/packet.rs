//! Packets between the two ends of a connection: their delays, their delivery, and what happens
//! when they cannot be delivered.

use super::state::{ConnectionSide, EndState, Packet, PacketContent, ReadMode, SocketId};
use super::{NetworkEvent, RETRANSMIT_MAX, RETRY_PAUSE_MAX, SimNetwork};
use std::collections::VecDeque;
use std::io::ErrorKind;
use std::time::Duration;

/// How long a client waits before it asks a listener with a full queue again.
const FULL_QUEUE_PAUSE: Duration = Duration::from_secs(1);

impl SimNetwork {
    /// Sends a packet from one end of a connection to the other. Packets arrive in the order in
    /// which they were sent, except that a window update neither waits nor delays others.
    pub(super) fn send(&mut self, from: SocketId, content: PacketContent) {
        if let PacketContent::Data(bytes) = &content {
            self.traffic.packets += 1;
            self.traffic.bytes += bytes.len() as u64;
        }
        let delay = self.draw_delay() + self.path_delay(from);
        let now_ns = self.now_ns;
        let latency_slow = self.faults.latency_slow;
        let end = self.end(from).expect("the sender has the connection");
        let mut arrival_ns = now_ns + delay.as_nanos() as u64;
        if matches!(content, PacketContent::Window(_)) {
            match end.reading {
                ReadMode::Usual => {}
                ReadMode::Slow => arrival_ns += latency_slow.as_nanos() as u64,
                ReadMode::Stopped => return,
            }
        } else {
            arrival_ns = arrival_ns.max(end.last_arrival_ns);
            end.last_arrival_ns = arrival_ns;
        }
        self.at(arrival_ns, NetworkEvent::Arrival(Packet { from, content }));
    }

    /// Returns the additional latency on the path from the end `from` to the other one.
    fn path_delay(&mut self, from: SocketId) -> Duration {
        if self.slow_paths.is_empty() {
            return Duration::ZERO;
        }
        let [sender, receiver] = [from, from.other()].map(|socket| self.end(socket).map(|end| end.machine));
        sender.zip(receiver).and_then(|path| self.slow_paths.get(&path).copied()).unwrap_or_default()
    }

    fn draw_delay(&mut self) -> Duration {
        match self.dice.chance(self.faults.slow_ppm) {
            true => self.dice.around(self.faults.latency_slow),
            false => self.dice.around(self.faults.latency),
        }
    }

    /// Delivers a packet, or returns it to its sender if the path cannot be used.
    pub(super) fn arrive(&mut self, packet: Packet) {
        let from = packet.from;
        let Some(receiver) = self.end(from.other()).map(|end| end.machine) else { return };
        let sender = self.end(from).expect("a connection has two ends");
        let (machine, waits) = (sender.machine, !sender.held.is_empty());
        if !waits && self.is_usable(machine, receiver) {
            return self.deliver(packet);
        }
        let now_ns = self.now_ns;
        let sender = self.end(from).expect("the sender was just found");
        sender.held.push_back(packet);
        if !waits {
            sender.held_since_ns = now_ns;
            self.after(RETRANSMIT_MAX, NetworkEvent::GiveUp(from));
        }
    }

    fn deliver(&mut self, packet: Packet) {
        let Packet { from, content } = packet;
        let to = from.other();
        self.note(content.fact() ^ from.connection << 16);
        let Some(end) = self.end(to) else { return };
        let is_alive = end.state == EndState::Open && end.error.is_none();
        match content {
            PacketContent::Connect => self.deliver_connect(from),
            PacketContent::Connected if end.state == EndState::Opening => {
                end.state = EndState::Open;
                self.wake(to);
            }
            PacketContent::Refused => self.fail(to, ErrorKind::ConnectionRefused),
            PacketContent::Reset => self.fail(to, ErrorKind::ConnectionReset),
            PacketContent::Data(bytes) if is_alive && !end.receiving_closed => {
                end.receive(bytes);
                self.wake(to);
            }
            // The process has shut the connection down, so the bytes can never be read.
            PacketContent::Data(_) if is_alive => {
                self.fail(to, ErrorKind::ConnectionReset);
                self.send(to, PacketContent::Reset);
            }
            PacketContent::End if end.state != EndState::Lost => {
                end.is_complete = true;
                self.wake(to);
            }
            PacketContent::Window(bytes) if end.state != EndState::Lost => {
                end.window += bytes;
                self.wake(to);
            }
            // The process has closed its end, or the machine has restarted.
            PacketContent::Connected | PacketContent::Data(_) | PacketContent::End | PacketContent::Window(_) => {
                self.send(to, PacketContent::Reset);
            }
        }
    }

    /// A connection attempt arrives at the server's machine.
    fn deliver_connect(&mut self, client: SocketId) {
        let server = client.other();
        let Some(listener) = self.listener_for(server).filter(|_| !self.dice.chance(self.faults.refused_ppm)) else {
            return self.send(server, PacketContent::Refused);
        };
        if !self.listeners[&listener].has_space() {
            return self.after(
                FULL_QUEUE_PAUSE,
                NetworkEvent::Arrival(Packet { from: client, content: PacketContent::Connect }),
            );
        }
        self.end(server).expect("a connection has two ends").state = EndState::Open;
        self.enqueue(listener, server);
        self.send(server, PacketContent::Connected);
    }

    /// Ends a connection at one end with an error.
    fn fail(&mut self, id: SocketId, error: ErrorKind) {
        if let Some(end) = self.end(id) {
            end.error.get_or_insert(error);
            end.held.clear();
            self.wake(id);
        }
    }

    /// Ends a connection at both ends. Packets in transit are lost.
    pub(super) fn reset(&mut self, connection: u64) {
        self.note(connection);
        self.events.retain(|_, event| !matches!(event, NetworkEvent::Arrival(it) if it.from.connection == connection));
        for side in [ConnectionSide::Client, ConnectionSide::Server] {
            self.fail(SocketId { connection, side }, ErrorKind::ConnectionReset);
        }
    }

    fn wake(&mut self, id: SocketId) {
        let woken = self.end(id).map(|end| end.take_wakers());
        self.woken.extend(woken.into_iter().flatten());
    }

    /// Lets all ends with held packets send them again if the path is usable. TCP doubles its pause
    /// after each attempt, so the next attempt can be as far away as the first one is past.
    pub(super) fn retry_held(&mut self) {
        let mut retries = Vec::new();
        for (connection, it) in &mut self.connections {
            for side in [ConnectionSide::Client, ConnectionSide::Server] {
                if !it.end(side).held.is_empty() {
                    let id = SocketId { connection: *connection, side };
                    retries.push((id, it.end(side).held_since_ns));
                }
            }
        }
        for (id, since_ns) in retries {
            let pause_max = (self.now_ns - since_ns).clamp(1, RETRY_PAUSE_MAX.as_nanos() as u64);
            let pause = Duration::from_nanos(self.dice.below(pause_max));
            self.after(pause, NetworkEvent::Retry(id));
        }
    }

    pub(super) fn retry(&mut self, id: SocketId) {
        let machine = |network: &mut Self, id| network.end(id).map(|end| end.machine);
        let (Some(from), Some(to)) = (machine(self, id), machine(self, id.other())) else { return };
        if !self.is_usable(from, to) {
            return;
        }
        let held = self.end(id).map_or_else(VecDeque::new, |end| std::mem::take(&mut end.held));
        for packet in held {
            self.deliver(packet);
        }
    }

    pub(super) fn give_up(&mut self, id: SocketId) {
        let now_ns = self.now_ns;
        let Some(end) = self.end(id) else { return };
        let is_late = end.held_since_ns + RETRANSMIT_MAX.as_nanos() as u64 <= now_ns;
        if end.held.is_empty() || !is_late {
            return;
        }
        // Window updates have the role of acknowledgements, for which the other end waits.
        let only_window = end.held.iter().all(|packet| matches!(packet.content, PacketContent::Window(_)));
        end.held.clear();
        self.fail(if only_window { id.other() } else { id }, ErrorKind::TimedOut);
    }

    pub(super) fn connect_timeout(&mut self, id: SocketId) {
        if self.end(id).is_some_and(|end| end.state == EndState::Opening) {
            self.fail(id, ErrorKind::TimedOut);
        }
    }

    /// Ends an idle connection whose other end was on a machine that crashed.
    pub(super) fn keepalive(&mut self, id: SocketId) {
        let Some(machine) = self.end(id.other()).map(|other| other.machine) else { return };
        let is_up = self.host(machine).is_up;
        self.fail(id, if is_up { ErrorKind::ConnectionReset } else { ErrorKind::TimedOut });
    }
}
