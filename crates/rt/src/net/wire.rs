//! The socket of a connection, which belongs to the operating system or to the simulated network,
//! and the operations on it.

use crate::memory::parts::UnwrittenParts;
use crate::net::count::CountedConnection;
use crate::net::kernel;
use crate::net::tls::session::TlsSession;
use crate::reactor::driver::{Driver, HeldDescriptor};
use crate::reactor::shard::Shard;
#[cfg(feature = "sim")]
use crate::sim::SimSocket;
use crate::stats::counters::ShardCounter;
use compio::BufResult;
use compio::buf::{IntoInner, IoBufMut};
use compio::driver::PollFirst;
use compio::driver::op::{self, Interest, PollOnce, RecvFlags, SendFlags};
use std::cell::{Cell, OnceCell, RefCell};
use std::io;
use std::net::{Shutdown, SocketAddr};
use std::os::fd::{AsFd, BorrowedFd};
use std::rc::Rc;
use std::time::Duration;

/// A connected socket that no shard uses yet. It can be moved to another shard.
pub(super) enum Connected {
    Real(socket2::Socket),
    #[cfg(feature = "sim")]
    Sim(SimSocket),
}

/// A connected socket in use by its shard.
enum ConnectedSocket {
    Real(socket2::Socket, Rc<Driver>),
    #[cfg(feature = "sim")]
    Sim(SimSocket),
}

/// The state that both halves of a connection share.
pub(super) struct Wire {
    socket: ConnectedSocket,
    pub(super) peer: SocketAddr,
    pub(super) local: SocketAddr,
    received: Cell<u64>,
    sent: Cell<u64>,
    /// A task waits in [`Wire::readable`], so there may be bytes that have arrived and are not
    /// counted as received.
    waits: Cell<bool>,
    /// Whether the last receive took all bytes that had arrived. The next one then begins with
    /// waiting, instead of an attempt that would most likely fail.
    was_emptied: Cell<bool>,
    /// Whether the connection ends with a reset. The remote end must not see an orderly end first.
    is_reset: Cell<bool>,
    pub(super) counted: CountedConnection,
    /// Set when a TLS handshake begins.
    pub(super) tls: OnceCell<Box<RefCell<TlsSession>>>,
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
    pub(super) fn new(socket: Connected, counted: CountedConnection) -> io::Result<Rc<Wire>> {
        let (socket, local, peer) = match socket {
            Connected::Real(socket) => {
                let driver = kernel::driver();
                kernel::configure(&socket, &driver)?;
                let peer = kernel::socket_addr(socket.peer_addr()?)?;
                let local = kernel::socket_addr(socket.local_addr()?)?;
                (ConnectedSocket::Real(socket, driver), local, peer)
            }
            #[cfg(feature = "sim")]
            Connected::Sim(socket) => {
                let (local, peer) = socket.addresses()?;
                (ConnectedSocket::Sim(socket), local, peer)
            }
        };
        let (received, sent, waits, was_emptied, is_reset, tls) = Default::default();
        Ok(Rc::new(Wire { socket, peer, local, received, sent, waits, was_emptied, is_reset, counted, tls }))
    }

    /// Returns the parts that another shard needs to continue the connection.
    pub(super) fn into_socket(self) -> (Connected, Option<Box<RefCell<TlsSession>>>, CountedConnection) {
        let socket = match self.socket {
            ConnectedSocket::Real(socket, _) => Connected::Real(socket),
            #[cfg(feature = "sim")]
            ConnectedSocket::Sim(socket) => Connected::Sim(socket),
        };
        (socket, self.tls.into_inner(), self.counted)
    }

    /// Receives some bytes. The result is 0 at the end of the stream.
    pub(super) async fn receive<B: IoBufMut>(self: &Rc<Self>, mut buf: B) -> (io::Result<usize>, B) {
        loop {
            let result;
            match &self.socket {
                ConnectedSocket::Real(_, driver) => {
                    let space = buf.as_uninit().len();
                    let mut operation = op::Recv::new(self.handle(driver), buf, RecvFlags::empty());
                    if self.was_emptied.get() {
                        operation.poll_first();
                    }
                    BufResult(result, buf) = driver.submit(operation).await.into_inner();
                    self.was_emptied.set(result.as_ref().is_ok_and(|received| *received < space));
                }
                #[cfg(feature = "sim")]
                ConnectedSocket::Sim(socket) => result = socket.receive(buf.as_uninit()).await,
            }
            if !is_interrupted(&result) {
                count_bytes(|shard| &shard.stats.bytes_received, &self.received, &result);
                return (result, buf);
            }
        }
    }

    /// Sends all of `parts`.
    pub(super) async fn send_all(self: &Rc<Self>, mut parts: UnwrittenParts) -> io::Result<()> {
        while !parts.is_done() {
            let result;
            (result, parts) = self.send(parts).await;
            match result {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(sent) => parts.advance(sent),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Returns whether the kernel reports space for more bytes to send.
    #[cfg(test)]
    pub(super) fn is_writable(&self) -> bool {
        use rustix::event::{PollFd, PollFlags, Timespec, poll};
        match &self.socket {
            ConnectedSocket::Real(socket, _) => {
                let at_once = Timespec { tv_sec: 0, tv_nsec: 0 };
                poll(&mut [PollFd::new(socket, PollFlags::OUT)], Some(&at_once)) != Ok(0)
            }
            #[cfg(feature = "sim")]
            ConnectedSocket::Sim(_) => unreachable!("the test uses real sockets"),
        }
    }

    /// Sends some bytes of `parts`, which must not be empty.
    async fn send(self: &Rc<Self>, mut parts: UnwrittenParts) -> (io::Result<usize>, UnwrittenParts) {
        loop {
            let result;
            match &self.socket {
                ConnectedSocket::Real(socket, driver) => match kernel::try_send(socket, driver, &parts) {
                    Some(sent) => result = sent,
                    None => {
                        let operation = op::SendVectored::new(self.handle(driver), parts, SendFlags::NOSIGNAL);
                        BufResult(result, parts) = driver.submit(operation).await.into_inner();
                    }
                },
                #[cfg(feature = "sim")]
                ConnectedSocket::Sim(socket) => result = socket.send(parts.slices()).await,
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
            ConnectedSocket::Real(socket, driver) => {
                kernel::set_low_water(socket, bytes)?;
                self.waits.set(true);
                driver.submit(PollOnce::new(self.handle(driver), Interest::Readable)).await.0
            }
            #[cfg(feature = "sim")]
            ConnectedSocket::Sim(socket) => {
                self.waits.set(true);
                socket.readable(bytes).await;
                Ok(0)
            }
        };
        let unread = self.unread();
        self.waits.set(false);
        match &self.socket {
            ConnectedSocket::Real(socket, _) => kernel::set_low_water(socket, 1)?,
            #[cfg(feature = "sim")]
            ConnectedSocket::Sim(_) => {}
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

    pub(super) fn set_counts(&self, received: u64, sent: u64) {
        self.received.set(received);
        self.sent.set(sent);
    }

    /// Returns the number of bytes in the receive buffer of the operating system.
    pub(super) fn unread(&self) -> u64 {
        match &self.socket {
            ConnectedSocket::Real(socket, _) => rustix::io::ioctl_fionread(socket).unwrap_or(0),
            #[cfg(feature = "sim")]
            ConnectedSocket::Sim(socket) => socket.unread() as u64,
        }
    }

    /// Ends the sending direction of the TLS session, if there is one. close_notify is sent only if
    /// the socket takes it at once, because closing must not wait for the other end.
    pub(super) fn close_tls(&self) {
        let last = self.tls.get().filter(|_| !self.is_reset.get()).map(|session| session.borrow_mut().close());
        let Some(last) = last.filter(|last| !last.is_empty()) else { return };
        match &self.socket {
            ConnectedSocket::Real(socket, _) => {
                _ = socket.send_with_flags(&last, libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL)
            }
            #[cfg(feature = "sim")]
            ConnectedSocket::Sim(socket) => socket.try_send(&last),
        }
    }

    /// Shuts the sending direction down, or both.
    pub(super) fn shut_down(&self, how: Shutdown) {
        self.close_tls();
        let how = if self.is_reset.get() { Shutdown::Read } else { how };
        match &self.socket {
            // This fails if the remote end has already closed the connection.
            ConnectedSocket::Real(socket, _) => _ = socket.shutdown(how),
            #[cfg(feature = "sim")]
            ConnectedSocket::Sim(socket) => socket.shut_down(how),
        }
    }

    /// Ends the receiving direction, and lets the closing of the socket reset the connection.
    pub(super) fn reset(&self) {
        self.is_reset.set(true);
        match &self.socket {
            // Linux accepts this option for each socket, also after the connection has ended.
            ConnectedSocket::Real(socket, _) => _ = socket.set_linger(Some(Duration::ZERO)),
            #[cfg(feature = "sim")]
            ConnectedSocket::Sim(socket) => socket.reset_on_close(),
        }
        self.shut_down(Shutdown::Read);
    }

    fn handle(self: &Rc<Self>, driver: &Driver) -> HeldDescriptor<ConnectionHandle> {
        driver.hold(ConnectionHandle(self.clone()))
    }
}

/// The socket of a connection, in use by an operation of the kernel.
struct ConnectionHandle(Rc<Wire>);

impl AsFd for ConnectionHandle {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match &self.0.socket {
            ConnectedSocket::Real(socket, _) => socket.as_fd(),
            #[cfg(feature = "sim")]
            ConnectedSocket::Sim(_) => unreachable!("the kernel works only on its own sockets"),
        }
    }
}

fn is_interrupted(result: &io::Result<usize>) -> bool {
    result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::Interrupted)
}

/// Adds the transferred bytes to the counters of the shard and of the connection.
fn count_bytes(counter: impl FnOnce(&Shard) -> &ShardCounter, connection: &Cell<u64>, result: &io::Result<usize>) {
    if let Ok(bytes) = result {
        Shard::try_with(|shard| counter(shard).add(*bytes as u64));
        connection.set(connection.get() + *bytes as u64);
    }
}
