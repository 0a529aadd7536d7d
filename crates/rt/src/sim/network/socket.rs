//! The sockets and listeners of the simulated network, as the types of [`crate::net`] use them.
//!
//! They are numbers, which may be moved between the shards of a process like the file descriptors
//! of a real one. Each operation finds the network through the current shard.

use super::SimNetwork;
use super::state::{ListenerId, SocketId};
use crate::reactor::shard::Shard;
use crate::sim::SimMachine;
use crate::time::sleep;
use std::future::poll_fn;
use std::io;
use std::mem::MaybeUninit;
use std::net::{IpAddr, Shutdown, SocketAddr};
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

/// How long a machine searches for an address that does not exist. This is Linux's default.
const UNREACHABLE_AFTER: Duration = Duration::from_secs(3);
/// How long it takes to resolve a name.
const RESOLVE_TIME: Duration = Duration::from_millis(1);

fn machine() -> Rc<SimMachine> {
    Shard::with(|shard| shard.sim_machine().cloned()).expect("a simulated socket is used in simulation")
}

/// One end of a simulated connection. Dropping this value closes the end.
pub(crate) struct SimSocket(SocketId);

impl SimSocket {
    pub(crate) async fn connect(addr: SocketAddr) -> io::Result<SimSocket> {
        let machine = machine();
        let begun = machine.shared.with_network(|network| network.connect(machine.id, addr));
        let socket = match begun {
            Ok(id) => SimSocket(id),
            Err(error) => {
                sleep(UNREACHABLE_AFTER).await;
                return Err(error);
            }
        };
        poll_fn(|context| machine.shared.with_network(|network| network.poll_connected(socket.0, context))).await?;
        Ok(socket)
    }

    /// Returns the addresses of this end and of the other one.
    pub(crate) fn addresses(&self) -> io::Result<(SocketAddr, SocketAddr)> {
        machine().shared.with_network(|network| network.addresses(self.0))
    }

    /// Reads some bytes into `into`. Returns 0 at the end of the stream.
    pub(crate) async fn receive(&self, into: &mut [MaybeUninit<u8>]) -> io::Result<usize> {
        let machine = machine();
        poll_fn(|context| machine.shared.with_network(|network| network.poll_receive(self.0, into, context))).await
    }

    /// Waits until `bytes` can be read. May end early, as a real socket does.
    pub(crate) async fn readable(&self, bytes: usize) {
        let machine = machine();
        poll_fn(|context| machine.shared.with_network(|network| network.poll_readable(self.0, bytes, context))).await;
    }

    /// Returns the number of bytes that have arrived and were not read.
    pub(crate) fn unread(&self) -> usize {
        machine().shared.with_network(|network| network.unread(self.0))
    }

    /// Sends some bytes of `parts`, which must not be empty.
    pub(crate) async fn send<'a>(&self, parts: impl Iterator<Item = &'a [u8]> + Clone) -> io::Result<usize> {
        let machine = machine();
        poll_fn(|context| machine.shared.with_network(|network| network.poll_send(self.0, parts.clone(), context)))
            .await
    }

    /// Sends as much of `bytes` as the socket takes without waiting.
    pub(crate) fn try_send(&self, mut bytes: &[u8]) {
        let context = Context::from_waker(Waker::noop());
        close(|network| {
            while !bytes.is_empty()
                && let Poll::Ready(Ok(sent)) = network.poll_send(self.0, std::iter::once(bytes), &context)
            {
                bytes = &bytes[sent..];
            }
        });
    }

    pub(crate) fn shut_down(&self, how: Shutdown) {
        machine().shared.with_network(|network| network.shut_down(self.0, how));
    }

    pub(crate) fn reset_on_close(&self) {
        machine().shared.with_network(|network| network.reset_on_close(self.0));
    }
}

impl Drop for SimSocket {
    fn drop(&mut self) {
        close(|network| network.close(self.0));
    }
}

/// A simulated listener. Dropping this value closes it.
pub(crate) struct SimListener(ListenerId);

impl SimListener {
    /// Reserves `addr`. Returns the address with its port.
    pub(crate) fn bind(addr: SocketAddr) -> io::Result<(SimListener, SocketAddr)> {
        let machine = machine();
        let (id, addr) = machine.shared.with_network(|network| network.bind(machine.id, addr))?;
        Ok((SimListener(id), addr))
    }

    pub(crate) fn listen(&self) {
        machine().shared.with_network(|network| network.listen(self.0));
    }

    pub(crate) async fn accept(&self) -> io::Result<SimSocket> {
        let machine = machine();
        let accepted = poll_fn(|context| machine.shared.with_network(|network| network.poll_accept(self.0, context)));
        accepted.await.map(SimSocket)
    }
}

impl Drop for SimListener {
    fn drop(&mut self) {
        close(|network| network.close_listener(self.0));
    }
}

/// Closes a socket. Outside a shard there is nothing to close, because the end of the process has
/// closed all of its sockets.
fn close(close: impl FnOnce(&mut SimNetwork)) {
    if let Some(machine) = Shard::try_with(|shard| shard.sim_machine().cloned()).flatten() {
        machine.shared.with_network(close);
    }
}

/// Returns the address of the current machine.
pub(crate) fn own_address() -> IpAddr {
    let machine = machine();
    machine.shared.with_network(|network| network.hosts[&machine.id].address)
}

/// Returns all addresses of `host`.
pub(crate) async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    sleep(RESOLVE_TIME).await;
    let found: Vec<IpAddr> = machine().shared.with_network(|network| network.look_up(host))?;
    Ok(found.into_iter().map(|ip| SocketAddr::new(ip, port)).collect())
}
