//! Keeps a free port for a listener that starts later, or several times.

use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};

/// A port of 127.0.0.1 on the real machine that the kernel gives to no socket that asks for any
/// free port. A [`crate::Listener`] that names the port can use it. Connections are refused while
/// there is no such listener.
#[derive(Debug)]
pub struct PortReservation {
    _socket: Socket,
    addr: SocketAddr,
}

impl PortReservation {
    /// Reserves a free port. May be called on any thread.
    ///
    /// # Errors
    /// Returns the error of the operating system.
    pub fn on_loopback() -> io::Result<PortReservation> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, Some(Protocol::TCP))?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
        // Sockets with this option share an address as long as at most one of them listens. It is
        // set after the bind, which therefore has found a port that no other socket has.
        socket.set_reuse_address(true)?;
        let addr = super::kernel::socket_addr(socket.local_addr()?)?;
        Ok(PortReservation { _socket: socket, addr })
    }

    /// Returns the reserved address.
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }
}
