//! TCP listeners and connections. A listener distributes its connections over the shards or keeps
//! them on its own shard. A connection has a receiving and a sending half.
//!
//! Invariants: bytes arrive in order and none are lost. If the future of a read is dropped before
//! it completes, all later reads fail, because the dropped read may have consumed bytes. An idle
//! connection uses a read-ahead buffer of at most [`READ_AHEAD_MAX`] bytes and no other buffer.
//!
//! The sockets belong to the operating system, or in simulation to the simulated network.
//! Everything above the single operation on a socket is the same code.
//!
//! Reading order: `listener`, `connection`, `frame` (the buffers), `wire` (the socket of a
//! connection), `kernel` (the operating system's sockets), `count`, `tls`, `unauthenticated`,
//! `reservation`.

mod connection;
mod count;
mod frame;
mod kernel;
mod listener;
mod reservation;
#[cfg(test)]
mod tests;
mod tls;
mod unauthenticated;
mod wire;

#[cfg(feature = "sim")]
use crate::reactor::shard::Shard;
use crate::task::blocking::run_blocking;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};

pub use connection::{Closer, Conn, ConnRx, ConnTx};
pub use count::{better_shard, connection_count};
pub(crate) use frame::as_uninit;
pub use frame::{Frame, READ_AHEAD, READ_AHEAD_MAX, footprint};
pub use listener::Listener;
pub use reservation::PortReservation;
pub use tls::{TLS_HANDSHAKE_MEMORY_MAX, TlsError, TlsInfo};
pub use unauthenticated::{Newcomer, Unauthenticated};

/// Returns all addresses of `host`, as reported by the operating system's resolver.
///
/// # Errors
/// Returns the error of the operating system.
///
/// # Panics
/// Panics outside a shard.
pub async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    #[cfg(feature = "sim")]
    if Shard::with(|shard| shard.is_simulated()) {
        return crate::sim::resolve(host, port).await;
    }
    let host = host.to_owned();
    #[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
    let ask = move || (host.as_str(), port).to_socket_addrs().map(Vec::from_iter);
    run_blocking(ask).await
}

/// Returns the address from which this machine would send to others, or 127.0.0.1 without a
/// network. Sends nothing.
pub fn outward_address() -> IpAddr {
    #[cfg(feature = "sim")]
    if Shard::with(|shard| shard.is_simulated()) {
        return crate::sim::own_address();
    }
    #[allow(clippy::disallowed_methods, reason = "rt implements the effects")]
    let socket = std::net::UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0));
    // 192.0.2.1 is reserved for examples (RFC 5737).
    let local =
        socket.and_then(|socket| socket.connect((Ipv4Addr::new(192, 0, 2, 1), 9)).and_then(|()| socket.local_addr()));
    local.map_or(IpAddr::V4(Ipv4Addr::LOCALHOST), |local| local.ip())
}
