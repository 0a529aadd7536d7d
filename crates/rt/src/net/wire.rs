//! The socket of a connection, which belongs to the operating system or to the simulated network,
//! and the operations on it.

use crate::driver::{Driver, Held};
use crate::net::count::Counted;
use crate::net::frame::Parts;
use crate::net::kernel;
use crate::shard::Shard;
#[cfg(feature = "sim")]
use crate::sim::SimSocket;
use crate::stats::counters::Counter;
use compio::BufResult;
use compio::buf::{IntoInner, IoBufMut};
use compio::driver::op::{self, Interest, PollOnce, RecvFlags, SendFlags};
use std::cell::Cell;
use std::io;
use std::net::{Shutdown, SocketAddr};
use std::os::fd::{AsFd, BorrowedFd};
use std::rc::Rc;

/// A connected socket that no shard uses yet. It can be moved to another shard.
pub(super) enum Connected {
    Real(socket2::Socket),
    #[cfg(feature = "sim")]
    Sim(SimSocket),
}

/// A connected socket in use by its shard.
enum Socket {
    Real(socket2::Socket, Rc<Driver>),
    #[cfg(feature = "sim")]
    Sim(SimSocket),
}

/// The state that both halves of a connection share.
pub(super) struct Wire {
    socket: Socket,
    pub(super) peer: SocketAddr,
    pub(super) local: SocketAddr,
    received: Cell<u64>,
    sent: Cell<u64>,
    /// A task waits in [`Wire::readable`], so there may be bytes that have arrived and are not
    /// counted as received.
    waits: Cell<bool>,
    pub(super) counted: Counted,
}

impl Connected {
    /// Connects to `addr`.
    pub(super) async fn connect(addr: SocketAddr) -> io::Result<Connected> {
        #[cfg(feature = "sim")]
        if Shard::with(|shard| shard.is_simulated()) {
            return SimSocket::connect(addr).await.map(Connected::Sim);
        }
        kernel::connect(addr).await.map(Connected::Real)
    }
}

impl Wire {
    /// Starts to use a connected socket on this shard.
    pub(super) fn new(socket: Connected, counted: Counted) -> io::Result<Rc<Wire>> {
        let (socket, local, peer) = match socket {
            Connected::Real(socket) => {
                let driver = kernel::driver();
                kernel::configure(&socket, &driver)?;
                let peer = kernel::socket_addr(socket.peer_addr()?)?;
                let local = kernel::socket_addr(socket.local_addr()?)?;
                (Socket::Real(socket, driver), local, peer)
            }
            #[cfg(feature = "sim")]
            Connected::Sim(socket) => {
                let (local, peer) = socket.addresses()?;
                (Socket::Sim(socket), local, peer)
            }
        };
        let (received, sent, waits) = (Cell::new(0), Cell::new(0), Cell::new(false));
        Ok(Rc::new(Wire { socket, peer, local, received, sent, waits, counted }))
    }

    /// Returns the socket for use on another shard.
    pub(super) fn into_socket(self) -> Connected {
        match self.socket {
            Socket::Real(socket, _) => Connected::Real(socket),
            #[cfg(feature = "sim")]
            Socket::Sim(socket) => Connected::Sim(socket),
        }
    }

    /// Receives some bytes. The result is 0 at the end of the stream.
    pub(super) async fn receive<B: IoBufMut>(self: &Rc<Self>, mut buf: B) -> (io::Result<usize>, B) {
        loop {
            let result;
            match &self.socket {
                Socket::Real(_, driver) => {
                    let operation = op::Recv::new(self.handle(driver), buf, RecvFlags::empty());
                    BufResult(result, buf) = driver.submit(operation).await.into_inner();
                }
                #[cfg(feature = "sim")]
                Socket::Sim(socket) => result = socket.receive(buf.as_uninit()).await,
            }
            if !is_interrupted(&result) {
                count_bytes(|shard| &shard.stats.bytes_received, &self.received, &result);
                return (result, buf);
            }
        }
    }

    /// Sends some bytes of `parts`, which must not be empty.
    pub(super) async fn send(self: &Rc<Self>, mut parts: Parts) -> (io::Result<usize>, Parts) {
        loop {
            let result;
            match &self.socket {
                Socket::Real(_, driver) => {
                    let operation = op::SendVectored::new(self.handle(driver), parts, SendFlags::NOSIGNAL);
                    BufResult(result, parts) = driver.submit(operation).await.into_inner();
                }
                #[cfg(feature = "sim")]
                Socket::Sim(socket) => result = socket.send(parts.slices()).await,
            }
            if !is_interrupted(&result) {
                count_bytes(|shard| &shard.stats.bytes_sent, &self.sent, &result);
                return (result, parts);
            }
        }
    }

    /// Waits until `bytes` have arrived, without receiving them. Ends early if the remote end has
    /// closed the connection or the receive buffer is full. Returns how many bytes have arrived.
    pub(super) async fn readable(self: &Rc<Self>, bytes: usize) -> io::Result<u64> {
        let result = match &self.socket {
            Socket::Real(socket, driver) => {
                kernel::set_low_water(socket, bytes)?;
                self.waits.set(true);
                driver.submit(PollOnce::new(self.handle(driver), Interest::Readable)).await.0
            }
            #[cfg(feature = "sim")]
            Socket::Sim(socket) => {
                self.waits.set(true);
                socket.readable(bytes).await;
                Ok(0)
            }
        };
        let unread = self.unread();
        self.waits.set(false);
        match &self.socket {
            Socket::Real(socket, _) => kernel::set_low_water(socket, 1)?,
            #[cfg(feature = "sim")]
            Socket::Sim(_) => {}
        }
        result.map(|_| unread)
    }

    /// Returns the number of bytes that have arrived, including those that a task in
    /// [`Wire::readable`] waits for.
    pub(super) fn arrived(&self) -> u64 {
        self.received.get() + if self.waits.get() { self.unread() } else { 0 }
    }

    /// Returns the number of bytes that were sent.
    pub(super) fn sent(&self) -> u64 {
        self.sent.get()
    }

    /// Returns the number of bytes in the receive buffer of the operating system.
    pub(super) fn unread(&self) -> u64 {
        match &self.socket {
            Socket::Real(socket, _) => rustix::io::ioctl_fionread(socket).unwrap_or(0),
            #[cfg(feature = "sim")]
            Socket::Sim(socket) => socket.unread() as u64,
        }
    }

    /// Shuts one or both directions down.
    pub(super) fn shut_down(&self, how: Shutdown) {
        match &self.socket {
            // This fails if the remote end has already closed the connection.
            Socket::Real(socket, _) => _ = socket.shutdown(how),
            #[cfg(feature = "sim")]
            Socket::Sim(socket) => socket.shut_down(how),
        }
    }

    fn handle(self: &Rc<Self>, driver: &Driver) -> Held<Handle> {
        driver.hold(Handle(self.clone()))
    }
}

/// The socket of a connection, in use by an operation of the kernel.
struct Handle(Rc<Wire>);

impl AsFd for Handle {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match &self.0.socket {
            Socket::Real(socket, _) => socket.as_fd(),
            #[cfg(feature = "sim")]
            Socket::Sim(_) => unreachable!("the kernel works only on its own sockets"),
        }
    }
}

fn is_interrupted(result: &io::Result<usize>) -> bool {
    result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::Interrupted)
}

/// Adds the transferred bytes to the counters of the shard and of the connection.
fn count_bytes(counter: impl FnOnce(&Shard) -> &Counter, connection: &Cell<u64>, result: &io::Result<usize>) {
    if let Ok(bytes) = result {
        Shard::try_with(|shard| counter(shard).add(*bytes as u64));
        connection.set(connection.get() + *bytes as u64);
    }
}
