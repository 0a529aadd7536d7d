//! The listeners of the simulated network.

use super::state::{ListenerId, Listening, PacketContent, SocketId};
use super::{SimNetwork, with_port};
use crate::sim::MachineId;
use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::task::{Context, Poll};

impl SimNetwork {
    /// Reserves an address of `machine`. Port 0 selects a free port.
    pub(super) fn bind(&mut self, machine: MachineId, addr: SocketAddr) -> io::Result<(ListenerId, SocketAddr)> {
        let ip = addr.ip();
        if !ip.is_unspecified() && self.machine_at(machine, ip) != Some(machine) {
            return Err(ErrorKind::AddrNotAvailable.into());
        }
        let addr = if addr.port() == 0 { with_port(addr, self.free_port(machine)) } else { addr };
        let is_taken = |it: &Listening| it.uses_port(machine, addr.port()) && overlap(it.addr.ip(), ip);
        if self.listeners.values().any(is_taken) {
            return Err(ErrorKind::AddrInUse.into());
        }
        let id = ListenerId(self.number());
        let listening = Listening { machine, addr, is_listening: false, queue: VecDeque::new(), acceptor: None };
        self.listeners.insert(id, listening);
        Ok((id, addr))
    }

    /// Starts to accept connections.
    pub(super) fn listen(&mut self, id: ListenerId) {
        if let Some(listener) = self.listeners.get_mut(&id) {
            listener.is_listening = true;
        }
    }

    pub(super) fn poll_accept(&mut self, id: ListenerId, context: &Context<'_>) -> Poll<io::Result<SocketId>> {
        let Some(listener) = self.listeners.get_mut(&id).filter(|it| it.is_listening) else {
            return Poll::Ready(Err(ErrorKind::InvalidInput.into()));
        };
        match listener.queue.pop_front() {
            Some(accepted) => Poll::Ready(Ok(accepted)),
            None => {
                listener.acceptor = Some(context.waker().clone());
                Poll::Pending
            }
        }
    }

    /// Closes a listener. Connections that were not accepted are reset.
    pub(super) fn close_listener(&mut self, id: ListenerId) {
        let Some(listener) = self.listeners.remove(&id) else { return };
        for waiting in listener.queue {
            if self.end(waiting).is_some() {
                self.send(waiting, PacketContent::Reset);
                self.close(waiting);
            }
        }
    }

    pub(super) fn close_listeners(&mut self, machine: MachineId) {
        let of_machine = self.listeners.iter().filter(|(_, listener)| listener.machine == machine);
        for id in of_machine.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.close_listener(id);
        }
    }

    /// Returns the listener for a connection whose server end is `server`.
    pub(super) fn listener_for(&mut self, server: SocketId) -> Option<ListenerId> {
        let end = self.end(server)?;
        let (machine, addr) = (end.machine, end.addr);
        let accepts =
            |it: &Listening| it.is_listening && it.uses_port(machine, addr.port()) && overlap(it.addr.ip(), addr.ip());
        self.listeners.iter().find(|(_, listener)| accepts(listener)).map(|(id, _)| *id)
    }

    /// Adds a connection to those that wait to be accepted.
    pub(super) fn enqueue(&mut self, id: ListenerId, server: SocketId) {
        let listener = self.listeners.get_mut(&id).expect("the caller has found the listener");
        listener.queue.push_back(server);
        self.woken.extend(listener.acceptor.take());
    }
}

/// Returns whether two local addresses have an address in common. The unspecified address of IPv6
/// includes all addresses of IPv4.
fn overlap(a: IpAddr, b: IpAddr) -> bool {
    let includes = |all: IpAddr, one: IpAddr| all.is_unspecified() && (all.is_ipv6() || one.is_ipv4());
    a == b || includes(a, b) || includes(b, a)
}
