//! The admin thread: accepts HTTP connections and gathers the data that [`crate::http`] needs.
//!
//! Invariants: there are at most [`CONNECTIONS_MAX`] connections, each with a small buffer. Each
//! connection ends within [`REQUEST_TIMEOUT`], even if its client sends or reads slowly. Metrics
//! are gathered for one request at a time. Clients of this port can therefore use only few file
//! descriptors and little memory of the broker.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{ACCEPT, CONTENT_TYPE};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, oneshot};
use tokio::task::{AbortHandle, JoinSet};

use crate::http::{Facts, Need, Request, Response, Verdict, answer, need};
use crate::metric::Family;

/// Time limit for gathering data. A scrape that took longer would overlap with the next one.
const GATHER_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum number of connections. A new connection replaces the oldest one, so that clients
/// that never finish their requests cannot block others. A request takes milliseconds, and few
/// programs use this port.
const CONNECTIONS_MAX: usize = 16;

/// Maximum time from accepting a connection to sending the last byte of the response. It is longer
/// than [`GATHER_TIMEOUT`], to allow for slow networks.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// Buffer size of a connection, which also limits the length of a request head.
const BUFFER_BYTES: usize = 16 << 10;

/// Pause after a failed accept, for example when no file descriptors are left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Time that open connections have to finish when the server stops. After it they are dropped.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

/// A future that gathers data from the shards.
pub type Gather<T> = Pin<Box<dyn Future<Output = Result<T, Unanswered>> + Send>>;
/// A source of metrics. It queries its shards and returns their metric families.
pub type Source = Box<dyn Fn() -> Gather<Vec<Family>> + Send + Sync>;
/// Checks that every shard responds, and returns the number of shards.
pub type Health = Box<dyn Fn() -> Gather<u16> + Send + Sync>;
/// A probe that explains its result.
pub type Probe = Box<dyn Fn() -> Gather<Verdict> + Send + Sync>;

/// The error for a data source that did not answer. The text names the source and the reason.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct Unanswered(pub String);

/// The data sources of the server.
pub struct Sources {
    /// Named sources of metrics. `/metrics` combines all of them.
    pub metrics: Vec<(&'static str, Source)>,
    /// The source of `/healthz`.
    pub health: Health,
    /// The source of `/livez`.
    pub liveness: Health,
    /// The source of `/safe-to-restart`.
    pub restart: Probe,
}

/// The reason why the admin server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    /// The address is in use, does not belong to this machine, or is not permitted.
    #[error("cannot listen on {0} for the admin API: {1}")]
    Bind(SocketAddr, #[source] io::Error),
    /// The operating system cannot create the thread or its event queue.
    #[error("cannot start the admin thread: {0}")]
    Thread(#[source] io::Error),
}

/// The running server. Dropping it stops the server without waiting for it to end.
pub struct Admin {
    addr: SocketAddr,
    shared: Arc<Shared>,
    stop: oneshot::Sender<()>,
    thread: std::thread::JoinHandle<()>,
}

/// A bound listening socket. Connections wait until [`Admin::start`] serves them.
pub struct Bound {
    listener: std::net::TcpListener,
    addr: SocketAddr,
}

impl Bound {
    /// Binds the port. This is separate from [`Admin::start`], so that a broker with a wrong admin
    /// address fails before it touches anything else.
    pub fn bind(addr: SocketAddr) -> Result<Bound, AdminError> {
        let failed = |error| AdminError::Bind(addr, error);
        #[allow(clippy::disallowed_methods, reason = "the admin thread's own socket, which no shard sees")]
        let listener = std::net::TcpListener::bind(addr).map_err(failed)?;
        listener.set_nonblocking(true).map_err(failed)?;
        let addr = listener.local_addr().map_err(failed)?;
        Ok(Bound { listener, addr })
    }
}

impl Admin {
    /// Starts the server on its own thread. Blocks until the server is ready, so it must be called
    /// at startup, before the shard has other work.
    pub fn start(bound: Bound) -> Result<Admin, AdminError> {
        let (stop, stopped) = oneshot::channel();
        let (tell, told) = std::sync::mpsc::sync_channel(1);
        let Bound { listener, addr } = bound;
        let shared = Arc::new(Shared { sources: OnceLock::new(), gathering: Mutex::new(()) });
        let for_thread = shared.clone();
        let thread = ailurus_rt::start_thread("admin", move || serve_thread(listener, for_thread, stopped, &tell))
            .map_err(AdminError::Thread)?;
        #[allow(clippy::disallowed_methods, reason = "for as long as a thread takes to start, before there is work")]
        let told = told.recv();
        told.expect("the thread reports before it ends").map_err(AdminError::Thread)?;
        Ok(Admin { addr, shared, stop, thread })
    }

    /// Gives the server its data sources, once the broker has started. Until then, only the
    /// liveness probe succeeds.
    pub fn attach(&self, sources: Sources) {
        assert!(self.shared.sources.set(sources).is_ok(), "a broker starts once");
    }

    /// Returns the listening address, with the actual port if port 0 was requested.
    pub fn local_addr(&self) -> SocketAddr {
        self.addr
    }

    /// Stops accepting connections, lets running requests finish for up to one second, and joins
    /// the thread. Blocks, so it must be called only at the end of the process.
    pub fn stop(self) {
        // Sending fails only if the server has already ended.
        let _ = self.stop.send(());
        if self.thread.join().is_err() {
            tracing::error!("the admin thread panicked");
        }
    }
}

type Told = std::sync::mpsc::SyncSender<io::Result<()>>;

fn serve_thread(listener: std::net::TcpListener, shared: Arc<Shared>, stopped: oneshot::Receiver<()>, tell: &Told) {
    let report = |outcome| tell.send(outcome).expect("the starter waits for this");
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return report(Err(error)),
    };
    runtime.block_on(async {
        match TcpListener::from_std(listener) {
            Ok(listener) => {
                report(Ok(()));
                serve(listener, shared, stopped).await;
            }
            Err(error) => report(Err(error)),
        }
    });
}

/// State shared by all connections.
struct Shared {
    /// Empty while the broker starts.
    sources: OnceLock<Sources>,
    /// Held while metrics are gathered and converted to text. With many topics this takes
    /// megabytes, so it is done for one request at a time.
    gathering: Mutex<()>,
}

async fn serve(listener: TcpListener, shared: Arc<Shared>, mut stopped: oneshot::Receiver<()>) {
    let mut connections = Connections::default();
    loop {
        let mut accept = std::pin::pin!(listener.accept());
        let accepted = std::future::poll_fn(|cx| {
            use std::task::Poll;
            // Dropping the `Admin` also stops the server, because it closes this channel.
            match Pin::new(&mut stopped).poll(cx) {
                Poll::Ready(_) => Poll::Ready(None),
                Poll::Pending => accept.as_mut().poll(cx).map(Some),
            }
        });
        match accepted.await {
            None => break,
            Some(Ok((stream, _))) => connections.add(answer_one(stream, shared.clone())),
            Some(Err(error)) => {
                tracing::debug!(%error, "cannot accept an admin connection; trying again");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop(listener);
    // Connections that take longer than this are dropped with the thread.
    let _ = tokio::time::timeout(STOP_TIMEOUT, connections.ended()).await;
}

/// The open connections, the oldest first.
#[derive(Default)]
struct Connections {
    tasks: JoinSet<()>,
    by_age: VecDeque<AbortHandle>,
}

impl Connections {
    fn add(&mut self, connection: impl Future<Output = ()> + Send + 'static) {
        while self.tasks.try_join_next().is_some() {}
        self.by_age.retain(|task| !task.is_finished());
        if self.by_age.len() >= CONNECTIONS_MAX
            && let Some(oldest) = self.by_age.pop_front()
        {
            oldest.abort();
        }
        self.by_age.push_back(self.tasks.spawn(connection));
    }

    async fn ended(mut self) {
        while self.tasks.join_next().await.is_some() {}
    }
}

/// Answers one request and closes the connection. A connection that stayed open would take the
/// place of another client.
async fn answer_one(stream: TcpStream, shared: Arc<Shared>) {
    let service = service_fn(|request| {
        let shared = shared.clone();
        async move { Ok::<_, Infallible>(handle(&shared, request).await) }
    });
    let mut server = http1::Builder::new();
    server.keep_alive(false).max_buf_size(BUFFER_BYTES);
    let connection = server.serve_connection(TokioIo::new(stream), service);
    match tokio::time::timeout(REQUEST_TIMEOUT, connection).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::debug!(%error, "an admin connection failed"),
        Err(_) => tracing::debug!("an admin connection was closed because its client was too slow"),
    }
}

async fn handle(shared: &Shared, request: hyper::Request<Incoming>) -> hyper::Response<Full<Bytes>> {
    let accept = request.headers().get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let request = Request { method: request.method().as_str(), path: request.uri().path(), accept };
    let need = need(request);
    let _gathering = if need == Need::Metrics { Some(shared.gathering.lock().await) } else { None };
    let facts = match shared.sources.get() {
        Some(sources) => gather(sources, need).await,
        None => while_starting(need),
    };
    into_http(answer(request, facts))
}

fn while_starting(need: Need) -> Facts {
    let why = "the broker is starting; if it waits for other brokers, its log says so".to_owned();
    match need {
        Need::Nothing => Facts::Nothing,
        Need::Metrics => Facts::Metrics(Err(why)),
        Need::Liveness => Facts::Health(Ok(0)),
        Need::Restart => Facts::Restart(Err(why)),
        Need::Health => Facts::Health(Err(why)),
    }
}

async fn gather(sources: &Sources, need: Need) -> Facts {
    match need {
        Need::Nothing => Facts::Nothing,
        Need::Metrics => Facts::Metrics(in_time("metrics", gather_metrics(sources)).await),
        Need::Liveness => Facts::Health(in_time("liveness", (sources.liveness)()).await),
        Need::Restart => Facts::Restart(in_time("the restart probe", (sources.restart)()).await),
        Need::Health => Facts::Health(in_time("health", (sources.health)()).await),
    }
}

async fn gather_metrics(sources: &Sources) -> Result<Vec<Family>, Unanswered> {
    let mut families = Vec::new();
    for (name, source) in &sources.metrics {
        families.extend(source().await.map_err(|why| Unanswered(format!("{name}: {why}")))?);
    }
    Ok(families)
}

async fn in_time<T>(what: &str, gathering: impl Future<Output = Result<T, Unanswered>>) -> Result<T, String> {
    match tokio::time::timeout(GATHER_TIMEOUT, gathering).await {
        Ok(Ok(found)) => Ok(found),
        Ok(Err(why)) => Err(why.to_string()),
        Err(_) => Err(format!("the shards did not respond for {what} within {} s", GATHER_TIMEOUT.as_secs())),
    }
}

fn into_http(response: Response) -> hyper::Response<Full<Bytes>> {
    hyper::Response::builder()
        .status(response.status)
        .header(CONTENT_TYPE, response.content_type)
        .body(Full::new(Bytes::from(response.body)))
        .expect("status and content type are constants")
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpStream;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    fn start(health: Health) -> Admin {
        start_with(
            Box::new(|| Box::pin(async { Ok(vec![Family::counter("ailurus_tests_total", "Tests.").count(&[], 1)]) })),
            health,
        )
    }

    fn start_with(source: Source, health: Health) -> Admin {
        let metrics = vec![("test", source)];
        let bound = Bound::bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let admin = Admin::start(bound).unwrap();
        let liveness: Health = Box::new(|| Box::pin(async { Ok(2) }));
        let restart: Probe = Box::new(|| Box::pin(async { Ok(Verdict { is_ok: true, json: "{}".into() }) }));
        admin.attach(Sources { metrics, health, liveness, restart });
        admin
    }

    fn get(addr: SocketAddr, path: &str) -> String {
        reply(ask(addr, path))
    }

    fn ask(addr: SocketAddr, path: &str) -> TcpStream {
        #[allow(clippy::disallowed_methods, reason = "a test speaks to the real socket")]
        let mut socket = TcpStream::connect(addr).unwrap();
        write!(socket, "GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").unwrap();
        socket
    }

    fn reply(mut socket: TcpStream) -> String {
        let mut reply = String::new();
        socket.read_to_string(&mut reply).unwrap();
        reply
    }

    #[test]
    fn the_server_serves_and_stops() {
        let admin = start(Box::new(|| Box::pin(async { Ok(2) })));
        let addr = admin.local_addr();
        let metrics = get(addr, "/metrics");
        assert!(metrics.starts_with("HTTP/1.1 200 OK"), "{metrics}");
        assert!(metrics.contains("text/plain; version=0.0.4"), "{metrics}");
        assert!(metrics.contains("ailurus_tests_total 1"), "{metrics}");
        assert!(get(addr, "/healthz").contains("\"shards\":2"));
        assert!(get(addr, "/else").starts_with("HTTP/1.1 404"));
        admin.stop();
        #[allow(clippy::disallowed_methods, reason = "a test speaks to the real socket")]
        let again = TcpStream::connect(addr);
        assert!(again.is_err(), "the port is closed after stop");
    }

    #[test]
    fn unfinished_requests_do_not_block_other_clients() {
        let admin = start(Box::new(|| Box::pin(async { Ok(2) })));
        let addr = admin.local_addr();
        let half = |length: usize| {
            #[allow(clippy::disallowed_methods, reason = "a test speaks to the real socket")]
            let mut socket = TcpStream::connect(addr).unwrap();
            // The server may close the connection before all of this is sent.
            let _ = write!(socket, "GET /metrics HTTP/1.1\r\nhost: x\r\nfiller: {}", "x".repeat(length));
            socket
        };
        let mut halves: Vec<TcpStream> = (0..10 * CONNECTIONS_MAX).map(|_| half(100)).collect();
        assert!(get(addr, "/healthz").contains("\"shards\":2"));
        // The oldest connection was closed in favour of a newer one, long before its time limit.
        let mut rest = Vec::new();
        let _end_or_reset = halves[0].read_to_end(&mut rest);
        assert!(rest.is_empty());
        // A request head that is longer than the buffer is refused immediately.
        let mut long = half(4 * BUFFER_BYTES);
        let _end_or_reset = long.read_to_end(&mut rest);
        assert!(rest.is_empty() || rest.starts_with(b"HTTP/1.1 431"), "{}", String::from_utf8_lossy(&rest));
        admin.stop();
    }

    #[test]
    fn metrics_are_gathered_for_one_request_at_a_time() {
        let (gathering, most) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
        let seen = most.clone();
        let source: Source = Box::new(move || {
            let (gathering, seen) = (gathering.clone(), seen.clone());
            Box::pin(async move {
                seen.fetch_max(gathering.fetch_add(1, Ordering::Relaxed) + 1, Ordering::Relaxed);
                // The other requests arrive during this pause.
                tokio::time::sleep(Duration::from_millis(20)).await;
                gathering.fetch_sub(1, Ordering::Relaxed);
                Ok(Vec::new())
            })
        });
        let admin = start_with(source, Box::new(|| Box::pin(async { Ok(2) })));
        let addr = admin.local_addr();
        let scrapes: Vec<TcpStream> = (0..8).map(|_| ask(addr, "/metrics")).collect();
        for scrape in scrapes {
            assert!(reply(scrape).starts_with("HTTP/1.1 200"));
        }
        assert_eq!(most.load(Ordering::Relaxed), 1);
        admin.stop();
    }

    #[test]
    fn a_shard_that_does_not_respond_is_reported() {
        let admin = start(Box::new(|| Box::pin(async { Err(Unanswered("shard 1 is gone".to_owned())) })));
        let reply = get(admin.local_addr(), "/healthz");
        assert!(reply.starts_with("HTTP/1.1 503"), "{reply}");
        assert!(reply.contains("shard 1 is gone"), "{reply}");
        admin.stop();
    }

    #[test]
    fn a_port_in_use_is_an_error_with_the_address() {
        let first = start(Box::new(|| Box::pin(async { Ok(1) })));
        let taken = first.local_addr();
        let error = Bound::bind(taken).err().unwrap();
        assert!(error.to_string().contains(&taken.to_string()), "{error}");
        first.stop();
    }
}
