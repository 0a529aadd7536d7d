//! Messages to the service manager that started this process, in systemd's `sd_notify` protocol.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// A message to the service manager.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceStatus {
    /// The process is ready. Units that depend on it may start.
    Ready,
    /// The process is shutting down.
    Stopping,
}

/// Sends a message to the service manager. Does nothing if there is no service manager, that is, if
/// `NOTIFY_SOCKET` is not set.
///
/// # Errors
/// Returns an error if the message could not be sent. The service manager may then wait until its
/// own timeout.
pub fn notify_supervisor(service: ServiceStatus) -> io::Result<()> {
    let Some(path) = std::env::var_os("NOTIFY_SOCKET") else { return Ok(()) };
    let address = match path.as_bytes() {
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
        _ => SocketAddr::from_pathname(&path)?,
    };
    let message: &[u8] = match service {
        ServiceStatus::Ready => b"READY=1",
        ServiceStatus::Stopping => b"STOPPING=1",
    };
    #[allow(clippy::disallowed_methods, reason = "rt is where sockets come from")]
    let socket = UnixDatagram::unbound()?;
    // The socket must not block the shard.
    socket.set_nonblocking(true)?;
    socket.send_to_addr(message, &address).map(|_| ())
}
