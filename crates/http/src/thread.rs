//! A thread beside the shards that accepts HTTP connections at one or more ports.
//!
//! It limits the connections of each port, and leaves their requests to its owner.

use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::pin::Pin;
use std::time::Duration;

use ailurus_base::sync::race;
use ailurus_security::http::Credentials;
use ailurus_security::tls::Tls;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;

use crate::connections::{HttpConnections, HttpPeer};

/// Pause after a failed accept, for example when no file descriptors are left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Time that open connections have to finish when the thread stops. After it they are dropped.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

/// The connections that wait in the kernel for a place. Beyond it, clients repeat their attempt.
const QUEUED_CONNECTIONS_MAX: u32 = 1024;

/// The time for which [`linger`] discards bytes.
const LINGER_TIME_MAX: Duration = Duration::from_secs(2);
/// The bytes that [`linger`] reads at once.
const LINGER_BUFFER_BYTES: usize = 16 << 10;

/// A bound listening socket. Connections wait until an [`HttpThread`] serves them.
pub struct Bound {
    listener: std::net::TcpListener,
    addr: SocketAddr,
}

impl Bound {
    /// Binds the port. This is separate from [`HttpThread::start`], so that a broker with a wrong
    /// address fails before it touches anything else.
    ///
    /// # Errors
    /// The address is in use, does not belong to this machine, or is not permitted.
    pub fn bind(addr: SocketAddr) -> io::Result<Bound> {
        #[allow(clippy::disallowed_methods, reason = "the thread's own socket, which no shard sees")]
        let listener = std::net::TcpListener::bind(addr)?;
        listener.set_nonblocking(true)?;
        Ok(Bound { addr: listener.local_addr()?, listener })
    }

    /// Returns the address, with the actual port if port 0 was requested.
    pub fn local_addr(&self) -> SocketAddr {
        self.addr
    }
}

/// Tells a connection that its thread stops.
#[derive(Clone)]
pub struct ThreadStop(watch::Receiver<()>);

impl ThreadStop {
    /// Waits until the thread is to stop.
    pub async fn wait(&mut self) {
        // Nothing is ever sent, so this ends when the sender is dropped.
        let _closed = self.0.changed().await;
    }
}

/// A function that serves one connection until it ends.
pub type Converse =
    Box<dyn Fn(TcpStream, HttpPeer, ThreadStop) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send + Sync>;

/// A port of an [`HttpThread`].
pub struct HttpPort {
    /// The socket.
    pub bound: Bound,
    /// The number of connections beyond which a new one waits for a place.
    pub connections_max: usize,
    /// Serves each connection.
    pub converse: Converse,
}

/// The running thread. Dropping it stops the thread without waiting for it to end.
pub struct HttpThread {
    stop: watch::Sender<()>,
    thread: std::thread::JoinHandle<()>,
}

impl HttpThread {
    /// Starts a thread that serves `ports`.
    ///
    /// # Errors
    /// The operating system cannot create the thread or its event queue.
    pub fn start(name: &str, ports: Vec<HttpPort>) -> io::Result<HttpThread> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (stop, stopped) = watch::channel(());
        let mut accepting = Vec::new();
        for HttpPort { bound, connections_max, converse } in ports {
            let _in_runtime = runtime.enter();
            // The standard library chooses a short queue. Listening again changes its length.
            let socket = TcpSocket::from_std_stream(OwnedFd::from(bound.listener).into());
            let (listener, stop) = (socket.listen(QUEUED_CONNECTIONS_MAX)?, ThreadStop(stopped.clone()));
            accepting.push(tokio::spawn(accept(listener, HttpConnections::new(connections_max), converse, stop)));
        }
        let run = async {
            for task in accepting {
                task.await.expect("accepting does not panic");
            }
        };
        Ok(HttpThread { stop, thread: ailurus_rt::start_thread(name, move || runtime.block_on(run))? })
    }

    /// Stops accepting connections, lets running requests finish for up to one second, and joins
    /// the thread. Blocks, so it must not be called on a shard.
    pub fn stop(self) {
        drop(self.stop);
        if self.thread.join().is_err() {
            tracing::error!("an HTTP thread panicked");
        }
    }
}

async fn accept(listener: TcpListener, mut connections: HttpConnections, converse: Converse, mut stop: ThreadStop) {
    while let Some(accepted) = race(next_connection(&listener, &mut connections), stop.wait()).await {
        match accepted.and_then(|(stream, from)| Ok((from.ip(), stream.local_addr()?.ip(), stream))) {
            Ok((from, reached, stream)) => {
                let (converse, its_stop) = (&converse, stop.clone());
                race(connections.add(from, reached, move |peer| converse(stream, peer, its_stop)), stop.wait()).await;
            }
            Err(error) => {
                tracing::debug!(%error, "cannot accept an HTTP connection; trying again");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop(listener);
    // Connections that take longer than this are dropped with the thread.
    let _ = tokio::time::timeout(STOP_TIMEOUT, connections.ended()).await;
}

async fn next_connection(
    listener: &TcpListener,
    connections: &mut HttpConnections,
) -> io::Result<(TcpStream, SocketAddr)> {
    std::future::poll_fn(|context| {
        let polled = listener.poll_accept(context);
        if polled.is_pending() {
            connections.on_empty_queue();
        }
        polled
    })
    .await
}

/// Discards what a client sends after the last response, until it closes or a short time is up. A
/// client that still sends the body of a refused request would otherwise get a reset in place of
/// the refusal.
pub async fn linger(stream: &mut (impl AsyncRead + Unpin)) {
    let discard = async {
        let mut buffer = vec![0; LINGER_BUFFER_BYTES];
        loop {
            let mut unfilled = ReadBuf::new(&mut buffer);
            let read = std::future::poll_fn(|context| Pin::new(&mut *stream).poll_read(context, &mut unfilled));
            if read.await.is_err() || unfilled.filled().is_empty() {
                return;
            }
        }
    };
    race(discard, tokio::time::sleep(LINGER_TIME_MAX)).await;
}

/// The bytes of a connection, with or without TLS.
pub trait AcceptedStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> AcceptedStream for T {}

/// Performs the TLS handshake if there is `tls`. Notes the client's certificate in `peer`.
///
/// # Errors
/// The handshake fails.
pub async fn open_stream(
    stream: TcpStream,
    tls: Option<&Tls>,
    peer: &mut HttpPeer,
) -> io::Result<Box<dyn AcceptedStream>> {
    let Some(tls) = tls else { return Ok(Box::new(stream)) };
    let stream = Box::pin(TlsAcceptor::from(tls.server()).accept(stream)).await?;
    peer.certificate = match tls.principal(stream.get_ref().1.peer_certificates().unwrap_or_default()) {
        Ok(principal) if principal.is_anonymous() => Credentials::None,
        Ok(principal) => Credentials::Certificate(principal),
        Err(_) => Credentials::Unusable,
    };
    Ok(Box::new(stream))
}
