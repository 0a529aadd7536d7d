//! The sockets of the operating system: their creation, small direct sends, and the operations that
//! need more than one system call.

use crate::memory::parts::UnwrittenParts;
use crate::reactor::driver::Driver;
use crate::reactor::shard::Shard;
use compio::BufResult;
use compio::buf::IntoInner;
use compio::driver::op;
use socket2::{Domain, Protocol, SockAddr, Socket, Type};
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::rc::Rc;

/// Maximum number of connections that the kernel accepts and queues while the shard is busy.
const BACKLOG: i32 = 1024;
/// Maximum size of a send that a task makes by itself. Its copy takes a small part of a time slice.
const SMALL_SEND_BYTES: usize = 64 << 10;
/// Maximum number of buffers of such a send. Their list is on the stack.
const SMALL_SEND_PARTS: usize = 16;

/// The socket of a listener or of a connection that is being opened, in use by an operation.
struct SetupHandle(Rc<Socket>);

impl AsFd for SetupHandle {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// Returns the I/O driver of the current shard.
///
/// # Panics
/// Panics outside a shard, and in simulation.
pub(super) fn driver() -> Rc<Driver> {
    Shard::with(|shard| shard.driver().cloned()).expect("a socket of the kernel is used on a real machine")
}

/// Binds `addr` and returns the address with its port. The socket does not listen yet.
pub(super) fn bind(addr: SocketAddr) -> io::Result<(Socket, SocketAddr)> {
    let socket = new_socket(addr, &driver())?;
    if addr.is_ipv6() && addr.ip().is_unspecified() {
        // This overrides the default of the operating system (net.ipv6.bindv6only).
        socket.set_only_v6(false)?;
    }
    // Two sockets that are both bound with reuse can share an address as long as neither of them
    // listens. So reuse is allowed only if connections of an earlier process may still be closing.
    if socket.bind(&SockAddr::from(addr)).is_err() {
        socket.set_reuse_address(true)?;
        socket.bind(&SockAddr::from(addr))?;
        socket.set_reuse_address(false)?;
    }
    let addr = socket_addr(socket.local_addr()?)?;
    Ok((socket, addr))
}

pub(super) fn listen(socket: &Socket) -> io::Result<()> {
    // The kernel checks the address again, and connections of an earlier process may still be
    // closing.
    socket.set_reuse_address(true)?;
    socket.listen(BACKLOG)
}

/// Accepts one connection. If the future is dropped, it may already have accepted a connection. The
/// client then sees a closed connection, as if it had connected a moment later.
pub(super) async fn accept(listener: &Rc<Socket>, driver: &Rc<Driver>) -> io::Result<Socket> {
    let BufResult(result, accept) = driver.submit(op::Accept::new(driver.hold(SetupHandle(listener.clone())))).await;
    result.map(|_| accept.into_inner().0)
}

pub(super) async fn connect(addr: SocketAddr) -> io::Result<Socket> {
    let driver = driver();
    let socket = Rc::new(new_socket(addr, &driver)?);
    let BufResult(result, operation) =
        driver.submit(op::Connect::new(driver.hold(SetupHandle(socket.clone())), SockAddr::from(addr))).await;
    drop(operation);
    result?;
    Ok(Rc::into_inner(socket).expect("the operation is done and has released the socket"))
}

/// Prepares a connected socket for use with `driver`.
pub(super) fn configure(socket: &Socket, driver: &Driver) -> io::Result<()> {
    // io_uring waits for a blocking socket by itself, but not for a non-blocking one. epoll needs a
    // non-blocking socket.
    socket.set_nonblocking(!driver.is_uring())?;
    socket.set_tcp_nodelay(true)?;
    // As in Kafka. Keepalive detects clients that have disappeared without closing the connection.
    socket.set_keepalive(true)
}

/// Sends the bytes of `parts` that the socket takes at once, if they are few. Returns `None` if
/// they must be sent by an operation of the driver.
pub(super) fn try_send(socket: &Socket, driver: &Driver, parts: &UnwrittenParts) -> Option<io::Result<usize>> {
    let mut slices = [IoSlice::new(&[]); SMALL_SEND_PARTS];
    let (mut count, mut bytes) = (0, 0);
    for part in parts.slices() {
        *slices.get_mut(count)? = IoSlice::new(part);
        (count, bytes) = (count + 1, bytes + part.len());
    }
    if bytes > SMALL_SEND_BYTES || !driver.take_bypass() {
        return None;
    }
    let flags = libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL;
    let sent = match &slices[..count] {
        [only] => socket.send_with_flags(only, flags),
        several => socket.send_vectored_with_flags(several, flags),
    };
    Some(sent).filter(|sent| !sent.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock))
}

/// Makes the socket readable only once `bytes` have arrived. The kernel limits this number to half
/// of its largest receive buffer.
pub(super) fn set_low_water(socket: &Socket, bytes: usize) -> io::Result<()> {
    let bytes = libc::c_int::try_from(bytes).unwrap_or(libc::c_int::MAX);
    // SAFETY: the option takes an int, to which the pointer and the length refer. The kernel only
    // reads the int, before the call returns.
    #[allow(unsafe_code, reason = "see SAFETY; neither rustix nor socket2 has this option")]
    let result = unsafe {
        let value = (&raw const bytes).cast();
        libc::setsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, libc::SO_RCVLOWAT, value, size_of_val(&bytes) as u32)
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

pub(super) fn new_socket(addr: SocketAddr, driver: &Driver) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(addr), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_nonblocking(!driver.is_uring())?;
    Ok(socket)
}

/// Returns the IP address of a socket. An IPv4 address that was mapped to IPv6 is returned as IPv4.
pub(super) fn socket_addr(addr: SockAddr) -> io::Result<SocketAddr> {
    let addr = addr.as_socket().ok_or_else(|| io::Error::new(io::ErrorKind::Unsupported, "not an IP address"))?;
    Ok(match addr.ip().to_canonical() {
        ip if ip != addr.ip() => SocketAddr::new(ip, addr.port()),
        _ => addr,
    })
}
