//! The admin server: answers HTTP connections, and gathers the data that [`crate::http`] needs.
//!
//! Invariants: there are few connections (see [`HttpPort`]), each with a small buffer. Each
//! connection ends within [`REQUEST_TIMEOUT`], even if its client sends or reads slowly. Metrics
//! are gathered for one request at a time. Clients of this port can therefore use only few file
//! descriptors and little memory of the broker.

use std::convert::Infallible;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ailurus_http::{
    AcceptedStream, Anonymous, Application, Bound, Converse, FAILURE_DELAY, HttpGate, HttpPeer, HttpPort, HttpThread,
    PresentedIdentity, linger, open_stream,
};
use ailurus_security::http::{Credentials, Visit};
use ailurus_security::tls::Tls;
use bytes::Bytes;
use http_body_util::Full;
use hyper::body::{Body, Incoming};
use hyper::header::{ACCEPT, ALLOW, CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::sync::{Mutex, Semaphore, watch};

use crate::Family;
use crate::http::{
    Admission, Gathered, HttpRequest, HttpResponse, NeededData, PLAIN, ProbeResult, answer, for_stranger,
    is_for_console, known_path, need, refusal, unavailable,
};

/// Time limit for gathering data. A scrape that took longer would overlap with the next one.
const GATHER_TIMEOUT: Duration = Duration::from_secs(5);

/// Number of requests whose credentials are being checked, including those whose clients have
/// left. It bounds the work that strangers can queue on the shards.
const CHECKS_MAX: usize = 8;

/// Maximum time from accepting a connection to sending the last byte of the response. It is longer
/// than [`GATHER_TIMEOUT`], to allow for slow networks.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// Time after which a request gets the status 503. It leaves time to send this answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(18);

/// Buffer size of a connection, which also limits the length of a request head.
const BUFFER_BYTES: usize = 16 << 10;

/// The maximum number of connections. A request takes milliseconds, and few programs use this port.
const CONNECTIONS_MAX: usize = 32;

/// A future that gathers data from the shards.
pub type Gather<T> = Pin<Box<dyn Future<Output = Result<T, Unanswered>> + Send>>;
/// A source of metrics. It queries its shards and returns their metric families.
pub type Source = Box<dyn Fn() -> Gather<Vec<Family>> + Send + Sync>;
/// Checks that every shard responds, and returns the number of shards.
pub type HealthCheck = Box<dyn Fn() -> Gather<u16> + Send + Sync>;
/// A probe that explains its result.
pub type Probe = Box<dyn Fn() -> Gather<ProbeResult> + Send + Sync>;

/// Verifies the credentials and the right of a visit, and audits it.
pub type VisitCheck = Box<dyn Fn(Visit) -> Gather<Admission> + Send + Sync>;

/// The protection of the listener.
#[derive(Clone, Debug, Default)]
pub struct AdminProtection {
    /// The addresses that need no credentials.
    pub anonymous: Anonymous,
    /// The certificates, if connections use TLS.
    pub tls: Option<Tls>,
}

/// The error for a data source that did not answer. The text names the source and the reason.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct Unanswered(pub String);

/// The data sources of the server.
pub struct Sources {
    /// Named sources of metrics. `/metrics` combines all of them.
    pub metrics: Vec<(&'static str, Source)>,
    /// The source of `/healthz`.
    pub health: HealthCheck,
    /// The source of `/readyz`.
    pub readiness: HealthCheck,
    /// The source of `/livez`.
    pub liveness: HealthCheck,
    /// The source of `/safe-to-restart`.
    pub restart: Probe,
    /// The guard of all paths except `/healthz`, `/readyz` and `/livez`.
    pub guard: VisitCheck,
}

/// The running server. Dropping it stops the server without waiting for it to end.
pub struct Admin {
    addr: SocketAddr,
    shared: Arc<HttpServerState>,
    thread: HttpThread,
}

impl Admin {
    /// Starts the server on its own thread.
    ///
    /// # Errors
    /// The operating system cannot create the thread or its event queue.
    pub fn start(bound: Bound, protection: AdminProtection) -> io::Result<Admin> {
        let checks = Arc::new(Semaphore::new(CHECKS_MAX));
        let shared = Arc::new(HttpServerState {
            gate: HttpGate::admin(protection.anonymous),
            tls: protection.tls,
            checks,
            sources: OnceLock::new(),
            application: OnceLock::new(),
            waits_for: watch::Sender::new(None),
            gathering: Mutex::new(()),
        });
        let (addr, for_thread) = (bound.local_addr(), shared.clone());
        let converse: Converse = Box::new(move |stream, peer, _| Box::pin(converse(stream, peer, for_thread.clone())));
        let thread = HttpThread::start("admin", vec![HttpPort { bound, connections_max: CONNECTIONS_MAX, converse }])?;
        Ok(Admin { addr, shared, thread })
    }

    /// Gives the server its data sources, once the broker has started. Until then, only the
    /// liveness probe succeeds.
    pub fn attach(&self, sources: Sources) {
        assert!(self.shared.sources.set(sources).is_ok(), "a broker starts once");
    }

    /// Passes the console's requests to `application` from here on.
    pub fn mount(&self, application: Application) {
        assert!(self.shared.application.set(application).is_ok(), "a broker starts once");
    }

    /// Returns a function that records what the start waits for. The probes report it.
    pub fn wait_recorder(&self) -> impl Fn(&str) + Send + Sync + 'static {
        let waits_for = self.shared.waits_for.clone();
        move |reason| drop(waits_for.send_replace(Some(reason.to_owned())))
    }

    /// Returns the listening address, with the actual port if port 0 was requested.
    pub fn local_addr(&self) -> SocketAddr {
        self.addr
    }

    /// Stops accepting connections, lets running requests finish for up to one second, and joins
    /// the thread. Blocks, so it must not be called on a shard.
    pub fn stop(self) {
        self.thread.stop();
    }
}

/// State shared by all connections.
struct HttpServerState {
    gate: HttpGate,
    tls: Option<Tls>,
    /// The places for [`CHECKS_MAX`] checks.
    checks: Arc<Semaphore>,
    /// Empty while the broker starts.
    sources: OnceLock<Sources>,
    /// Empty while the broker starts, and if the console is off.
    application: OnceLock<Application>,
    /// The latest reason for which the start has waited.
    waits_for: watch::Sender<Option<String>>,
    /// Held while metrics are gathered and converted to text. With many topics this takes
    /// megabytes, so it is done for one request at a time.
    gathering: Mutex<()>,
}

/// Performs the TLS handshake if there is one, and serves the connection within the time limit.
async fn converse(stream: TcpStream, mut peer: HttpPeer, shared: Arc<HttpServerState>) {
    let served = async {
        let stream = open_stream(stream, shared.tls.as_ref(), &mut peer).await?;
        answer_one(stream, &peer, &shared).await
    };
    match tokio::time::timeout(REQUEST_TIMEOUT, served).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::debug!(%error, "an admin connection failed"),
        Err(_) => tracing::debug!("an admin connection was closed because its client was too slow"),
    }
}

/// Answers one request and closes the connection. A connection that stayed open would take the
/// place of another client.
async fn answer_one(mut stream: Box<dyn AcceptedStream>, peer: &HttpPeer, shared: &HttpServerState) -> io::Result<()> {
    let may_send_more = AtomicBool::new(true);
    let service = service_fn(|request: hyper::Request<Incoming>| {
        may_send_more.store(!request.body().is_end_stream(), Ordering::Relaxed);
        async move { Ok::<_, Infallible>(respond(shared, peer, request).await) }
    });
    let mut server = http1::Builder::new();
    server.keep_alive(false).max_buf_size(BUFFER_BYTES);
    let ended = server.serve_connection(TokioIo::new(&mut stream), service).await;
    if may_send_more.load(Ordering::Relaxed) {
        linger(&mut stream).await;
    }
    ended.map_err(io::Error::other)
}

/// Routes a request, and answers with 503 if its time is up or its connection must make room.
async fn respond(
    shared: &HttpServerState,
    peer: &HttpPeer,
    request: hyper::Request<Incoming>,
) -> hyper::Response<Full<Bytes>> {
    let response = peer.place.answer(tokio::time::timeout(ANSWER_TIMEOUT, route(shared, peer, request))).await;
    let busy = "The broker has too many requests, or this one takes too long. A change may be partly made.\n";
    response.and_then(Result::ok).unwrap_or_else(|| into_http(unavailable(PLAIN, busy.into())))
}

async fn route(
    shared: &HttpServerState,
    peer: &HttpPeer,
    request: hyper::Request<Incoming>,
) -> hyper::Response<Full<Bytes>> {
    if let Some(application) = shared.application.get().filter(|_| is_for_console(request.uri().path())) {
        return application(request, peer.clone()).await.map(Full::new);
    }
    // A page that is open waits for a broker that is unavailable, and gives up on a missing route.
    if shared.sources.get().is_none() && is_for_console(request.uri().path()) {
        return into_http(unavailable(PLAIN, "The broker is starting. /healthz says what it waits for.\n".to_owned()));
    }
    into_http(handle(shared, peer, request).await)
}

async fn handle(shared: &HttpServerState, peer: &HttpPeer, request: hyper::Request<Incoming>) -> HttpResponse {
    let headers = request.headers();
    let accept = headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let request = HttpRequest { method: request.method().as_str(), path: request.uri().path(), accept };
    let need = need(request);
    // Orchestrators send probes without credentials, and restart a broker that refuses them.
    let is_probe = matches!(need, NeededData::Liveness | NeededData::Readiness | NeededData::Health);
    if !is_probe {
        let (credentials, may_be_anonymous) = match shared.gate.decide(peer, headers) {
            Ok(PresentedIdentity::Anonymous) => (Credentials::None, true),
            Ok(PresentedIdentity::Credentials(credentials)) => (credentials, false),
            Ok(PresentedIdentity::Session(_)) | Err(_) => (Credentials::None, false),
        };
        let path = known_path(request).unwrap_or("*");
        let visit = Visit { address: peer.address, credentials, may_be_anonymous, path };
        if let Some(refusal) = refusal(admit(shared, peer, visit).await) {
            return refusal;
        }
    }
    let _gathering = if need == NeededData::Metrics { Some(shared.gathering.lock().await) } else { None };
    let facts = match shared.sources.get() {
        Some(sources) => gather(sources, need).await,
        None => while_starting(need, shared.waits_for.borrow().as_deref()),
    };
    let response = answer(request, facts);
    if is_probe && shared.gate.admit_anonymous(peer, headers).is_err() { for_stranger(response) } else { response }
}

/// Asks the guard about a visit. A visit without credentials does not depend on the answer, and is
/// shown to the guard only to be audited.
async fn admit(shared: &HttpServerState, peer: &HttpPeer, visit: Visit) -> Result<Admission, String> {
    let by_address = if visit.may_be_anonymous { Admission::Granted } else { Admission::Unauthenticated };
    let known = (visit.credentials == Credentials::None).then_some(by_address);
    let Some(sources) = shared.sources.get() else { return known.ok_or_else(|| "the broker is starting".to_owned()) };
    let turn = peer.turn.clone().lock_owned().await;
    let place = shared.checks.clone().acquire_owned().await.expect("the semaphore is never closed");
    let check = (sources.guard)(visit);
    // This task keeps the turn and the place, even if the client leaves.
    let check = tokio::spawn(async move {
        let admission = check.await;
        drop(place);
        if known.is_none() && matches!(admission, Ok(Admission::Unauthenticated)) {
            tokio::time::sleep(FAILURE_DELAY).await;
        }
        drop(turn);
        admission
    });
    let checked = in_time("credentials", async { check.await.map_err(|error| Unanswered(error.to_string()))? }).await;
    known.map_or(checked, Ok)
}

fn while_starting(need: NeededData, waits_for: Option<&str>) -> Gathered {
    let why =
        format!("the broker is starting; {}", waits_for.unwrap_or("if it waits for other brokers, its log says so"));
    match need {
        NeededData::Nothing => Gathered::Nothing,
        NeededData::Metrics => Gathered::Metrics(Err(why)),
        NeededData::Liveness => Gathered::Health(Ok(0)),
        NeededData::Restart => Gathered::Restart(Err(why)),
        NeededData::Readiness | NeededData::Health => Gathered::Health(Err(why)),
    }
}

async fn gather(sources: &Sources, need: NeededData) -> Gathered {
    match need {
        NeededData::Nothing => Gathered::Nothing,
        NeededData::Metrics => Gathered::Metrics(in_time("metrics", gather_metrics(sources)).await),
        NeededData::Liveness => Gathered::Health(in_time("liveness", (sources.liveness)()).await),
        NeededData::Readiness => Gathered::Health(in_time("readiness", (sources.readiness)()).await),
        NeededData::Restart => Gathered::Restart(in_time("the restart probe", (sources.restart)()).await),
        NeededData::Health => Gathered::Health(in_time("health", (sources.health)()).await),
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

fn into_http(response: HttpResponse) -> hyper::Response<Full<Bytes>> {
    let mut head = hyper::Response::builder().status(response.status).header(CONTENT_TYPE, response.content_type);
    if response.status == 401 {
        head = head.header(WWW_AUTHENTICATE, r#"Basic realm="Ailurus", charset="UTF-8""#);
        head = head.header(WWW_AUTHENTICATE, r#"Bearer realm="Ailurus""#);
    }
    if response.status == 405 {
        head = head.header(ALLOW, "GET, HEAD");
    }
    if response.status == 503 {
        head = head.header(RETRY_AFTER, "1");
    }
    head.body(Full::new(Bytes::from(response.body))).expect("status and headers are constants")
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpStream;
    use std::sync::atomic::AtomicUsize;

    use super::*;

    fn start(health: HealthCheck) -> Admin {
        start_with(
            Box::new(|| Box::pin(async { Ok(vec![Family::counter("ailurus_tests_total", "Tests.").count(&[], 1)]) })),
            health,
        )
    }

    fn start_with(source: Source, health: HealthCheck) -> Admin {
        start_protected(source, health, AdminProtection::default())
    }

    fn start_protected(source: Source, health: HealthCheck, protection: AdminProtection) -> Admin {
        let metrics = vec![("test", source)];
        let bound = Bound::bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let admin = Admin::start(bound, protection).unwrap();
        let liveness: HealthCheck = Box::new(|| Box::pin(async { Ok(2) }));
        let restart: Probe = Box::new(|| Box::pin(async { Ok(ProbeResult { is_ok: true, json: "{}".into() }) }));
        let guard: VisitCheck = Box::new(|visit| {
            let admission = match visit.credentials {
                Credentials::Bearer(token) if *token == "right" => Ok(Admission::Granted),
                Credentials::Bearer(token) if *token == "weak" => Ok(Admission::Forbidden),
                Credentials::Bearer(token) if *token == "late" => Err(Unanswered("shard 0 is gone".to_owned())),
                _ => Ok(Admission::Unauthenticated),
            };
            Box::pin(std::future::ready(admission))
        });
        let readiness: HealthCheck = Box::new(|| Box::pin(async { Ok(2) }));
        admin.attach(Sources { metrics, health, readiness, liveness, restart, guard });
        admin
    }

    fn get(addr: SocketAddr, path: &str) -> String {
        reply(ask(addr, path))
    }

    fn ask(addr: SocketAddr, path: &str) -> TcpStream {
        ask_with(addr, path, "host: localhost\r\n")
    }

    fn ask_with(addr: SocketAddr, path: &str, headers: &str) -> TcpStream {
        #[allow(clippy::disallowed_methods, reason = "a test speaks to the real socket")]
        let mut socket = TcpStream::connect(addr).unwrap();
        write!(socket, "GET {path} HTTP/1.1\r\n{headers}connection: close\r\n\r\n").unwrap();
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
        assert!(reply(ask_with(addr, "/metrics", "host: evil.example\r\n")).starts_with("HTTP/1.1 401"));
        admin.stop();
        #[allow(clippy::disallowed_methods, reason = "a test speaks to the real socket")]
        let again = TcpStream::connect(addr);
        assert!(again.is_err(), "the port is closed after stop");
    }

    #[test]
    fn the_console_is_unavailable_during_the_start_and_missing_if_it_is_off() {
        let starting = Admin::start(Bound::bind("127.0.0.1:0".parse().unwrap()).unwrap(), Default::default()).unwrap();
        let without_console = start(Box::new(|| Box::pin(async { Ok(2) })));
        for (admin, status) in [(starting, 503), (without_console, 404)] {
            for path in ["/console/", "/api/v1/session"] {
                let reply = get(admin.local_addr(), path);
                assert!(reply.starts_with(&format!("HTTP/1.1 {status}")) && reply.contains("text/plain"), "{reply}");
            }
            admin.stop();
        }
    }

    #[test]
    fn a_stranger_learns_only_whether_the_probes_succeed() {
        let scrapes = Arc::new(AtomicUsize::new(0));
        let counted = scrapes.clone();
        let source: Source = Box::new(move || {
            counted.fetch_add(1, Ordering::Relaxed);
            Box::pin(async { Ok(Vec::new()) })
        });
        let health: HealthCheck = Box::new(|| Box::pin(async { Err(Unanswered("shard 1 is gone".to_owned())) }));
        let admin = start_protected(source, health, AdminProtection { anonymous: Anonymous::None, tls: None });
        let addr = admin.local_addr();
        for path in ["/", "/metrics", "/safe-to-restart", "/else", "/livez/../metrics"] {
            let reply = get(addr, path);
            assert!(reply.starts_with("HTTP/1.1 401") && reply.contains("www-authenticate: Basic"), "{reply}");
        }
        assert!(get(addr, "/livez").ends_with("\r\n{\"status\":\"ok\"}\n"));
        assert!(get(addr, "/healthz").ends_with("\r\n{\"status\":\"unavailable\"}\n"));
        for (token, status) in [("wrong", 401), ("weak", 403), ("late", 503), ("right", 200)] {
            let reply = reply(ask_with(addr, "/metrics", &format!("authorization: Bearer {token}\r\n")));
            assert!(reply.starts_with(&format!("HTTP/1.1 {status}")) && !reply.contains("shard"), "{reply}");
        }
        assert_eq!(scrapes.load(Ordering::Relaxed), 1);
        admin.stop();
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
    fn each_request_of_a_burst_is_answered() {
        let admin = start(Box::new(|| {
            Box::pin(async {
                // The other requests arrive during this pause.
                tokio::time::sleep(Duration::from_millis(30)).await;
                Ok(2)
            })
        }));
        let burst: Vec<TcpStream> = (0..8 * CONNECTIONS_MAX).map(|_| ask(admin.local_addr(), "/healthz")).collect();
        for socket in burst {
            assert!(reply(socket).starts_with("HTTP/1.1 200"));
        }
        admin.stop();
    }

    #[test]
    fn requests_that_hang_make_room_with_an_answer() {
        let admin = start(Box::new(|| Box::pin(std::future::pending())));
        let addr = admin.local_addr();
        let mut hanging: Vec<TcpStream> = (0..2 * CONNECTIONS_MAX).map(|_| ask(addr, "/healthz")).collect();
        assert!(get(addr, "/livez").starts_with("HTTP/1.1 200"));
        let oldest = reply(hanging.remove(0));
        assert!(oldest.starts_with("HTTP/1.1 503") && oldest.contains("too many requests"), "{oldest}");
        drop(hanging);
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
    fn a_port_in_use_is_an_error() {
        let first = start(Box::new(|| Box::pin(async { Ok(1) })));
        let taken = first.local_addr();
        let error = Bound::bind(taken).err().unwrap();
        assert_eq!(error.kind(), io::ErrorKind::AddrInUse);
        first.stop();
    }
}
