//! Listeners: they accept connections and distribute them over the shards.

use crate::calls::hub::Inbox;
use crate::calls::sharded::{Lane, call_inline};
use crate::limits::log_limit::LogLimit;
use crate::net::connection::Conn;
use crate::net::count::{CountedConnection, with_the_fewest};
use crate::net::kernel;
use crate::net::wire::Connected;
use crate::reactor::driver::Driver;
use crate::reactor::shard::Shard;
#[cfg(feature = "sim")]
use crate::sim::SimListener;
use crate::task::gate::StopRequest;
use crate::task::spawn;
use crate::time::{now, sleep};
use ailurus_model::ShardId;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

/// The pause after a failed accept.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// While accepts continue to fail, a warning is logged at this interval.
const ACCEPT_TOLD: Duration = Duration::from_secs(10);

/// A listening TCP socket. It may be bound on one shard and then moved to another shard that serves
/// it.
pub struct Listener {
    socket: ListenerSocket,
    addr: SocketAddr,
    most: usize,
}

/// The socket of a listener, which can be moved to another shard.
enum ListenerSocket {
    Real(socket2::Socket),
    #[cfg(feature = "sim")]
    Sim(SimListener),
}

/// The socket of a listener in use by its shard.
enum Acceptor {
    Real(Rc<socket2::Socket>, Rc<Driver>),
    #[cfg(feature = "sim")]
    Sim(SimListener),
}

impl Listener {
    /// Listens on `addr`. Port 0 selects a free port. The unspecified address of IPv6 includes all
    /// addresses of IPv4.
    ///
    /// # Errors
    /// Returns the error of the operating system, such as `AddrInUse`.
    pub async fn bind(addr: SocketAddr) -> io::Result<Listener> {
        let listener = Listener::reserve(addr).await?;
        listener.listen()?;
        Ok(listener)
    }

    /// Reserves `addr` as [`Listener::bind`] does, but refuses connections until
    /// [`Listener::listen`] is called. No other process can use the address in the meantime.
    ///
    /// # Errors
    /// See [`Listener::bind`].
    pub async fn reserve(addr: SocketAddr) -> io::Result<Listener> {
        #[cfg(feature = "sim")]
        if Shard::with(|shard| shard.is_simulated()) {
            let (socket, addr) = SimListener::bind(addr)?;
            return Ok(Listener { socket: ListenerSocket::Sim(socket), addr, most: usize::MAX });
        }
        let (socket, addr) = kernel::bind(addr)?;
        Ok(Listener::from_kernel(socket, addr))
    }

    /// Creates a listener from a socket that is bound to `addr`.
    pub(super) fn from_kernel(socket: socket2::Socket, addr: SocketAddr) -> Listener {
        Listener { socket: ListenerSocket::Real(socket), addr, most: usize::MAX }
    }

    /// Starts to listen. From now on the kernel accepts connections, so [`Listener::serve`] should
    /// follow immediately.
    ///
    /// # Errors
    /// Returns the error of the operating system.
    pub fn listen(&self) -> io::Result<()> {
        match &self.socket {
            ListenerSocket::Real(socket) => kernel::listen(socket),
            #[cfg(feature = "sim")]
            ListenerSocket::Sim(socket) => {
                socket.listen();
                Ok(())
            }
        }
    }

    /// Limits the number of connections of all shards together to `most`. The listener closes new
    /// connections while the limit is reached. The limit also holds if several shards accept at the
    /// same moment. Each connection uses one of the file descriptors that the process may have, and
    /// other parts of the broker need some of them.
    pub fn at_most(self, most: usize) -> Listener {
        Listener { most, ..self }
    }

    /// Returns the local address, with the port that the kernel selected.
    pub fn local_addr(&self) -> SocketAddr {
        self.addr
    }

    /// Accepts connections until `stop` is requested. Each connection is moved over `lane` to the
    /// shard with the fewest connections, where `serve` runs as a task of the lane's class.
    /// Connections stay open when this function returns, so the tasks that serve them need a
    /// [`crate::Closer`] and a [`crate::Gate`].
    ///
    /// Only `stop` ends this function. A failed accept is logged, counted and retried, whatever the
    /// error is. File descriptors and memory become free again, and firewall rules change, but a
    /// broker that has stopped accepting connections would be useless.
    pub async fn serve<F: Future<Output = ()> + 'static>(
        self,
        lane: Lane,
        stop: StopRequest,
        serve: impl Fn(Conn) -> F + Clone + Send + 'static,
    ) {
        self.accept(stop, with_the_fewest, |socket, counted| {
            let (to, serve) = (counted.inbox.id, serve.clone());
            // The result of this call is not needed. The call runs even though its future is
            // dropped.
            drop(call_inline(to, lane, move |_| begin(lane, socket, counted, &serve)));
        })
        .await;
    }

    /// Like [`Listener::serve`], but every connection stays on the current shard, however many
    /// connections it has.
    pub async fn serve_here<F: Future<Output = ()> + 'static>(
        self,
        lane: Lane,
        stop: StopRequest,
        serve: impl Fn(Conn) -> F,
    ) {
        self.accept(stop, |shard| &shard.inbox, |socket, counted| begin(lane, socket, counted, &serve)).await;
    }

    /// Accepts connections until `stop` is requested. Each connection is counted on the shard that
    /// `choose` returns, and then passed to `take`.
    async fn accept(
        self,
        stop: StopRequest,
        choose: impl Fn(&Shard) -> &Arc<Inbox>,
        take: impl Fn(Connected, CountedConnection),
    ) {
        let Listener { socket, addr, most } = self;
        let acceptor = Acceptor::new(socket);
        let mut requested = pin!(stop.requested());
        let mut told = None;
        let too_many = LogLimit::new(1, |_, repeated| tracing::warn!(repeated, "more connections refused"));
        loop {
            let mut accept = pin!(acceptor.accept());
            let accepted = std::future::poll_fn(|context| match requested.as_mut().poll(context) {
                Poll::Ready(()) => Poll::Ready(None),
                Poll::Pending => accept.as_mut().poll(context).map(Some),
            })
            .await;
            let Some(accepted) = accepted else { return };
            match accepted {
                Ok(socket) => {
                    let counted = Shard::with(|shard| {
                        let counted = CountedConnection::new(shard, choose(shard), most)?;
                        shard.stats.accepted.add(1);
                        Some(counted)
                    });
                    if let Some(counted) = counted {
                        take(socket, counted);
                    } else if too_many.admits(()) {
                        tracing::warn!(%addr, most, "connection refused: the limit of open files allows no more");
                    }
                }
                Err(error) if is_of_the_peer(&error) => {}
                Err(error) => {
                    Shard::with(|shard| shard.stats.accepts_failed.add(1));
                    if told.is_none_or(|told| now() - told >= ACCEPT_TOLD) {
                        tracing::warn!(%error, %addr, "cannot accept connections; trying again");
                        told = Some(now());
                    }
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }
}

impl Acceptor {
    fn new(socket: ListenerSocket) -> Acceptor {
        match socket {
            ListenerSocket::Real(socket) => {
                let driver = kernel::driver();
                // The shard that bound the socket may use a different I/O backend.
                socket.set_nonblocking(!driver.is_uring()).expect("an open socket takes flags");
                Acceptor::Real(Rc::new(socket), driver)
            }
            #[cfg(feature = "sim")]
            ListenerSocket::Sim(socket) => Acceptor::Sim(socket),
        }
    }

    async fn accept(&self) -> io::Result<Connected> {
        match self {
            Acceptor::Real(socket, driver) => kernel::accept(socket, driver).await.map(Connected::Real),
            #[cfg(feature = "sim")]
            Acceptor::Sim(socket) => socket.accept().await.map(Connected::Sim),
        }
    }
}

impl Conn {
    /// Moves the connection over `lane` to the shard `to`, where `serve` runs as a task of the
    /// lane's class. An admitted connection keeps its place meanwhile.
    ///
    /// # Panics
    /// Panics if an operation on the connection is in progress, or if there is no such shard.
    pub fn move_to<F: Future<Output = ()> + 'static>(
        self,
        to: ShardId,
        lane: Lane,
        serve: impl FnOnce(Conn) -> F + Send + 'static,
    ) {
        let counts = self.byte_counts();
        let (socket, session, mut counted) = self.into_socket();
        let serve = move |conn: Conn| serve(conn.with_session(session).with_byte_counts(counts));
        counted.move_to(to);
        // The call runs even though its future is dropped.
        drop(call_inline(to, lane, move |_| begin(lane, socket, counted, serve)));
    }
}

/// Starts to serve a connection that is already counted on this shard.
fn begin<F: Future<Output = ()> + 'static>(
    lane: Lane,
    socket: Connected,
    counted: CountedConnection,
    serve: impl FnOnce(Conn) -> F,
) {
    match Conn::new(socket, counted) {
        Ok(conn) => spawn(lane.class(), serve(conn)).detach(),
        Err(error) => tracing::debug!(%error, "a connection was closed before it was served"),
    }
}

/// Returns true if the connection failed before it was accepted. accept(2) recommends handling such
/// errors like EAGAIN.
fn is_of_the_peer(error: &io::Error) -> bool {
    use io::ErrorKind::*;
    matches!(
        error.kind(),
        ConnectionAborted
            | ConnectionReset
            | Interrupted
            | WouldBlock
            | NetworkDown
            | HostUnreachable
            | NetworkUnreachable
    ) || matches!(error.raw_os_error(), Some(64 | 71 | 92 | 112))
}
