//! A connection to one broker. Requests are written one after the other, and responses are matched
//! to their callers by correlation id.

use std::cell::{Cell, RefCell};
use std::io;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_base::sync::{Semaphore, Units, oneshot};
use ailurus_rt as rt;
use ailurus_wire::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use ailurus_wire::{ApiKey, ErrorCode, LENGTH_BYTES, Request, Str, WireError, decode_response, peek_correlation_id};
use bytes::{Buf, Bytes};

use crate::ClientError;
use crate::error::{OVERSIZED, plain};
use crate::exchange::{Exchange, TypedExchange};
use crate::security::{self, SaslChannel, Security};
use crate::transport::RequestTransport;

/// The software name sent to the broker (KIP-511).
const SOFTWARE: &str = "ailurus";

/// The first bytes of a TLS alert. As a length, they would announce a response of 336 MiB.
const TLS_ALERT: [u8; 2] = [0x15, 0x03];

/// A function that is awaited with the size of each response in bytes, before the response is read.
pub type AdmitResponse = Rc<dyn Fn(usize) -> rt::LocalBoxFuture<()>>;

/// A connection on which API versions have been negotiated. Dropping it closes the socket and fails
/// all pending calls.
pub(crate) struct BrokerConnection {
    peer: String,
    link: Link,
    client_id: Str,
    /// `None` while a write is in progress, and for ever after a write was dropped or failed,
    /// because the stream may end within a frame.
    tx: RefCell<Option<rt::ConnTx>>,
    /// Allows one write at a time.
    turn: Rc<Semaphore>,
    waiting: Rc<PendingCalls>,
    next_correlation: Cell<i32>,
    versions: RefCell<HashMap<i16, RangeInclusive<i16>>>,
    security: Security,
    /// The time from which the client must authenticate before its next request.
    login_at: Cell<Option<rt::Instant>>,
    /// The end of the latest throttle time.
    throttled_until: Cell<rt::Instant>,
}

/// The way that requests take.
enum Link {
    Socket {
        /// The host name that was dialed, and the address that it resolved to.
        address: (String, SocketAddr),
        closer: rt::Closer,
        _reader: rt::Task<()>,
    },
    /// A transport, and the node that requests are for. Only requests with a response can be sent.
    Transport(Rc<dyn RequestTransport>, Option<i32>),
}

/// The calls that wait for a response, by correlation id.
#[derive(Default)]
struct PendingCalls {
    slots: RefCell<HashMap<i32, oneshot::Sender<Bytes>>>,
    /// When the last response arrived.
    heard_at: Cell<Option<rt::Instant>>,
    /// The reason why no more responses will arrive, once that is known.
    ended: RefCell<Option<String>>,
    /// Whether that reason is a disagreement about TLS.
    is_of_tls: Cell<bool>,
}

impl PendingCalls {
    fn end(&self, why: String) {
        self.ended.borrow_mut().get_or_insert(why);
        self.slots.borrow_mut().clear();
    }
}

/// The time after which an abandoned call closes its connection, unless another response arrived in
/// the meantime. A connection can stop working without an error, for example if a firewall has
/// forgotten it. The next call would then get no response either.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// Removes a call from the waiting ones if its future is dropped before the response arrives.
struct PendingCallGuard<'a> {
    connection: &'a BrokerConnection,
    correlation: i32,
    sent_at: rt::Instant,
}

impl Drop for PendingCallGuard<'_> {
    fn drop(&mut self) {
        let waiting = &self.connection.waiting;
        let was_answered = waiting.slots.borrow_mut().remove(&self.correlation).is_none();
        let is_silent = waiting.heard_at.get().is_none_or(|heard_at| heard_at < self.sent_at);
        if !was_answered && is_silent && rt::now() - self.sent_at >= SILENCE_MAX {
            self.connection.close("the broker did not answer");
        }
    }
}

impl BrokerConnection {
    /// Connects to a broker, negotiates API versions, and authenticates. The broker's certificate
    /// must be valid for `host`. The caller limits the time.
    pub(crate) async fn open(
        host: &str,
        addr: SocketAddr,
        client_id: &str,
        frame_max: usize,
        admit: Option<AdmitResponse>,
        security: &Security,
    ) -> Result<Rc<BrokerConnection>, ClientError> {
        let peer = addr.to_string();
        let lost = |error: io::Error| ClientError::Lost { peer: peer.clone(), why: plain(&error) };
        let mut conn = rt::Conn::connect(addr).await.map_err(lost)?;
        if let Some(tls) = &security.tls {
            conn = conn.connect_tls(tls.clone(), host).await.map_err(|error| tls_failure(&peer, &error))?.0;
        }
        let (rx, tx) = conn.split();
        let closer = rx.closer();
        let waiting = Rc::new(PendingCalls::default());
        let reader = rt::spawn(rt::TaskClass::Kafka, read_answers(rx, waiting.clone(), frame_max, admit));
        let link = Link::Socket { address: (host.to_owned(), addr), closer, _reader: reader };
        let connection = BrokerConnection::new(peer, link, client_id, waiting, security.clone());
        connection.tx.replace(Some(tx));
        connection.negotiate().await?;
        if security.login.is_some() {
            let mut turn = connection.take_turn().await?;
            turn.log_in().await?;
            turn.end();
        }
        Ok(connection)
    }

    /// Negotiates API versions with a node, or with `None` with any broker, through `transport`.
    pub(crate) async fn over(
        transport: Rc<dyn RequestTransport>,
        node: Option<i32>,
        client_id: &str,
    ) -> Result<Rc<BrokerConnection>, ClientError> {
        let peer = node.map_or_else(|| "this broker".to_owned(), |node| format!("broker {node}"));
        let connection = BrokerConnection::new(
            peer,
            Link::Transport(transport, node),
            client_id,
            Rc::default(),
            Security::default(),
        );
        connection.negotiate().await?;
        Ok(connection)
    }

    fn new(peer: String, link: Link, client_id: &str, waiting: Rc<PendingCalls>, security: Security) -> Rc<Self> {
        Rc::new(BrokerConnection {
            peer,
            link,
            client_id: Str::from(client_id),
            tx: RefCell::new(None),
            turn: Semaphore::new(1),
            waiting,
            next_correlation: Cell::new(0),
            versions: RefCell::default(),
            security,
            login_at: Cell::new(None),
            throttled_until: Cell::new(rt::Instant::ZERO),
        })
    }

    /// Returns the host name and the address of a connection with a socket.
    pub(crate) fn address(&self) -> Option<(&str, SocketAddr)> {
        match &self.link {
            Link::Socket { address: (host, addr), .. } => Some((host, *addr)),
            Link::Transport(..) => None,
        }
    }

    /// Waits for the end of the throttle time that the broker has told.
    pub(crate) async fn until_unthrottled(&self) {
        while rt::now() < self.throttled_until.get() {
            rt::sleep(self.throttled_until.get() - rt::now()).await;
        }
    }

    /// See [`security::required_mechanisms`]. The connection cannot be used afterwards.
    pub(crate) async fn required_mechanisms(&self) -> Option<String> {
        security::required_mechanisms(&mut self.take_turn().await.ok()?).await
    }

    pub(crate) fn peer(&self) -> &str {
        &self.peer
    }

    /// Returns whether no more responses can arrive.
    pub(crate) fn is_closed(&self) -> bool {
        let has_lost_writer = self.address().is_some() && self.tx.borrow().is_none() && self.turn.free() > 0;
        self.waiting.ended.borrow().is_some() || has_lost_writer
    }

    /// Closes the connection. All pending and later calls fail.
    pub(crate) fn close(&self, why: &str) {
        self.waiting.end(why.to_owned());
        if let Link::Socket { closer, .. } = &self.link {
            closer.shutdown();
        }
    }

    /// Returns the versions that the broker advertises, by API key.
    pub(crate) fn versions(&self) -> HashMap<i16, RangeInclusive<i16>> {
        self.versions.borrow().clone()
    }

    /// Returns the highest version in `wanted` that both sides support.
    pub(crate) fn version(&self, api: ApiKey, wanted: &RangeInclusive<i16>) -> Result<i16, ClientError> {
        let ours = api.versions();
        let theirs = self.versions.borrow().get(&api.code()).cloned();
        let (from, to) = (*wanted.start().max(ours.start()), *wanted.end().min(ours.end()));
        let common = theirs.map(|theirs| (from.max(*theirs.start()), to.min(*theirs.end())));
        match common {
            Some((low, high)) if low <= high => Ok(high),
            _ => Err(ClientError::Unsupported { peer: self.peer.clone(), api, from, to }),
        }
    }

    /// Sends a request and waits for the response.
    pub(crate) async fn call<R: Request>(&self, version: i16, request: &R) -> Result<R::Response, ClientError> {
        let mut exchange = TypedExchange::new(request);
        self.complete(version, &mut exchange).await?;
        Ok(exchange.into_response())
    }

    /// Sends the request of `exchange`, and stores the response there.
    pub(crate) async fn complete(&self, version: i16, exchange: &mut dyn Exchange) -> Result<(), ClientError> {
        let frame = self.response_to(version, exchange).await?;
        let throttle_ms = exchange.accept(frame, version).map_err(|error| self.malformed(exchange.api(), error))?;
        if let Ok(throttle_ms @ 1..) = u64::try_from(throttle_ms) {
            self.throttled_until.update(|until| until.max(rt::now() + Duration::from_millis(throttle_ms)));
        }
        Ok(())
    }

    /// Returns whether no call waits for its response.
    pub(crate) fn is_idle(&self) -> bool {
        self.waiting.slots.borrow().is_empty()
    }

    /// Like [`BrokerConnection::complete`], but closes the connection if there is no response
    /// within `time_max` or [`SILENCE_MAX`], whichever is longer.
    pub(crate) async fn complete_within(
        &self,
        time_max: Duration,
        version: i16,
        exchange: &mut dyn Exchange,
    ) -> Result<(), ClientError> {
        // The abandoned call closes the connection.
        let outcome = rt::timeout(time_max.max(SILENCE_MAX), self.complete(version, exchange)).await;
        outcome.unwrap_or_else(|_| Err(self.lost()))
    }

    /// Sends a request that has no response (Produce with acks=0).
    pub(crate) async fn send<R: Request>(&self, version: i16, request: &R) -> Result<(), ClientError> {
        self.write(self.frame(version, &TypedExchange::new(request))?).await
    }

    /// Encodes a request whose response no call waits for.
    pub(crate) fn frame(&self, version: i16, exchange: &dyn Exchange) -> Result<Vec<Bytes>, ClientError> {
        let frame = exchange.encode(self.correlation(), &self.client_id, version);
        frame.map_err(|error| unwritable(exchange.api(), error))
    }

    /// Sends a request, and returns the frame of the response.
    async fn response_to(&self, version: i16, exchange: &dyn Exchange) -> Result<Bytes, ClientError> {
        let Link::Transport(transport, node) = &self.link else {
            return self.response_by(version, exchange, async |frame| self.write(frame).await).await;
        };
        let frame = Bytes::from(self.frame(version, exchange)?.concat()).slice(LENGTH_BYTES..);
        transport.exchange(*node, frame).await.map_err(|why| ClientError::Lost { peer: self.peer.clone(), why })
    }

    /// Sends a request with `write`, and returns the frame of the response.
    async fn response_by(
        &self,
        version: i16,
        exchange: &dyn Exchange,
        write: impl AsyncFnOnce(Vec<Bytes>) -> Result<(), ClientError>,
    ) -> Result<Bytes, ClientError> {
        let correlation = self.correlation();
        let frame = exchange.encode(correlation, &self.client_id, version);
        let frame = frame.map_err(|error| unwritable(exchange.api(), error))?;
        let (tell, told) = oneshot::channel();
        self.waiting.slots.borrow_mut().insert(correlation, tell);
        let _slot = PendingCallGuard { connection: self, correlation, sent_at: rt::now() };
        write(frame).await?;
        told.await.map_err(|_| self.lost())
    }

    fn correlation(&self) -> i32 {
        let correlation = self.next_correlation.get();
        self.next_correlation.set(correlation.wrapping_add(1) & i32::MAX);
        correlation
    }

    /// Sends a frame. If the session is about to end, authenticates again first.
    pub(crate) async fn write(&self, frame: Vec<Bytes>) -> Result<(), ClientError> {
        let mut turn = self.take_turn().await?;
        if self.login_at.get().is_some_and(|at| at <= rt::now()) {
            // A new token or ticket may have another principal, which needs a new connection.
            let may_reconnect = self.security.tokens.is_some() || self.security.tickets.is_some();
            Box::pin(turn.log_in()).await.map_err(|error| if may_reconnect { self.lost() } else { error })?;
        }
        turn.write(frame).await?;
        turn.end();
        Ok(())
    }

    async fn take_turn(&self) -> Result<Turn<'_>, ClientError> {
        let _permit = self.turn.acquire(1).await;
        if self.waiting.ended.borrow().is_some() {
            return Err(self.lost());
        }
        Ok(Turn { connection: self, tx: self.tx.take().ok_or_else(|| self.lost())?, _permit })
    }

    async fn negotiate(&self) -> Result<(), ClientError> {
        let request = ApiVersionsRequest {
            client_software_name: SOFTWARE.into(),
            client_software_version: env!("CARGO_PKG_VERSION").into(),
            ..Default::default()
        };
        let version = (*ApiKey::ApiVersions.versions().end()).min(3);
        let mut frame = self.response_to(version, &TypedExchange::new(&request)).await?;
        // A broker that does not support our version answers in version 0 and lists the versions
        // that it supports.
        let refused = frame.len() >= 6 && (&frame[4..6]).get_i16() == ErrorCode::UnsupportedVersion.code();
        let version = if refused { 0 } else { version };
        let answer = decode_response::<ApiVersionsResponse>(&mut frame, version);
        let (_, mut response) = answer.map_err(|error| self.malformed(ApiKey::ApiVersions, error))?;
        if refused {
            response = self.call(0, &ApiVersionsRequest::default()).await?;
        }
        crate::error::check(|| format!("the API versions of {}", self.peer), response.error_code, None)?;
        let ranges = response.api_keys.iter().map(|api| (api.api_key, api.min_version..=api.max_version));
        *self.versions.borrow_mut() = ranges.collect();
        Ok(())
    }

    fn is_negotiating(&self) -> bool {
        self.versions.borrow().is_empty()
    }

    /// Returns the error of a call on a connection that has ended.
    pub(crate) fn lost(&self) -> ClientError {
        let why = self.waiting.ended.borrow().clone();
        let (peer, why) = (self.peer.clone(), why.unwrap_or_else(|| "a request was sent only in part".to_owned()));
        // With TLS 1.3, the client learns only from its first read that its certificate is refused.
        match self.waiting.is_of_tls.get() && self.is_negotiating() {
            true => ClientError::Tls { peer, why },
            false => ClientError::Lost { peer, why },
        }
    }

    fn malformed(&self, api: ApiKey, error: WireError) -> ClientError {
        self.close("a response could not be read");
        ClientError::Malformed { what: format!("the response of {} to a {api} request", self.peer), error }
    }
}

impl Drop for BrokerConnection {
    fn drop(&mut self) {
        self.close("closed by this client");
    }
}

/// The exclusive right to write to a connection. The writer is taken out of the connection
/// meanwhile, so that a write or a login that is dropped halfway makes the connection unusable.
struct Turn<'a> {
    connection: &'a BrokerConnection,
    tx: rt::ConnTx,
    _permit: Units,
}

impl Turn<'_> {
    async fn write(&mut self, frame: Vec<Bytes>) -> Result<(), ClientError> {
        let Err(error) = self.tx.write(frame).await else { return Ok(()) };
        if self.connection.is_negotiating() {
            // The broker may have sent a TLS alert before it closed the connection. The reader then
            // fails the call with that better reason.
            return Ok(());
        }
        self.connection.close(&plain(&error));
        Err(self.connection.lost())
    }

    async fn log_in(&mut self) -> Result<(), ClientError> {
        let connection = self.connection;
        let close = |error: &ClientError| connection.close(&error.to_string());
        let (host, addr) = connection.address().expect("a connection with a writer has a socket");
        let Some(login) = connection.security.login_for(host, addr.port()).await.inspect_err(close)? else {
            return Ok(());
        };
        let again_at = security::log_in(self, &login).await;
        if let (Err(ClientError::Authentication { .. }), Some(tokens)) = (&again_at, &connection.security.tokens) {
            tokens.on_refused();
        }
        connection.login_at.set(again_at.inspect_err(close)?);
        Ok(())
    }

    fn end(self) {
        self.connection.tx.replace(Some(self.tx));
    }
}

impl SaslChannel for Turn<'_> {
    fn peer(&self) -> &str {
        self.connection.peer()
    }

    async fn ask<R: Request>(&mut self, request: &R) -> Result<R::Response, ClientError> {
        let connection = self.connection;
        // In version 0 of the handshake, the tokens would follow without headers.
        let version = connection.version(R::API, &(i16::from(R::API == ApiKey::SaslHandshake)..=i16::MAX))?;
        let exchange = TypedExchange::new(request);
        let mut frame = connection.response_by(version, &exchange, async |frame| self.write(frame).await).await?;
        Ok(decode_response(&mut frame, version).map_err(|error| connection.malformed(R::API, error))?.1)
    }
}

/// A handshake that the network has ended may succeed later. Other failures will be repeated.
fn tls_failure(peer: &str, error: &rt::TlsError) -> ClientError {
    let (peer, why) = (peer.to_owned(), error.to_string());
    match error {
        rt::TlsError::Io(_) | rt::TlsError::Unanswered | rt::TlsError::Abandoned => ClientError::Lost { peer, why },
        _ => ClientError::Tls { peer, why },
    }
}

fn unwritable(api: ApiKey, error: WireError) -> ClientError {
    ClientError::Malformed { what: format!("the {api} request"), error }
}

async fn read_answers(mut rx: rt::ConnRx, waiting: Rc<PendingCalls>, frame_max: usize, admit: Option<AdmitResponse>) {
    let error = loop {
        match read_frame(&mut rx, frame_max, admit.as_ref()).await {
            Ok(frame) => deliver(&waiting, frame),
            Err(error) => break error,
        }
    };
    waiting.is_of_tls.set(error.kind() == io::ErrorKind::InvalidData);
    waiting.end(plain(&error));
}

/// Reads a response. An error of the kind `InvalidData` is a disagreement about TLS.
async fn read_frame(rx: &mut rt::ConnRx, frame_max: usize, admit: Option<&AdmitResponse>) -> io::Result<Bytes> {
    let ended = || io::Error::other("the broker closed the connection");
    let mut head = rx.read(LENGTH_BYTES).await?.ok_or_else(ended)?;
    if head.starts_with(&TLS_ALERT) {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "this listener requires TLS"));
    }
    let length = usize::try_from(head.get_i32()).ok().filter(|length| *length >= 4);
    // Text of another protocol reads as a length of at least 512 MiB.
    if length.is_some_and(|length| (frame_max + 1..1 << 29).contains(&length)) {
        return Err(io::Error::other(OVERSIZED));
    }
    let length = length.filter(|length| *length <= frame_max);
    let foreign = || io::Error::other("the response is not in Kafka's protocol; is this the Kafka port?");
    let length = length.ok_or_else(foreign)?;
    if let Some(admit) = admit {
        admit(length).await;
    }
    rx.read(length).await?.ok_or_else(ended)
}

fn deliver(waiting: &PendingCalls, frame: Bytes) {
    waiting.heard_at.set(Some(rt::now()));
    let Ok(correlation) = peek_correlation_id(&frame) else { return };
    // Drop a response whose caller no longer waits for it.
    if let Some(asker) = waiting.slots.borrow_mut().remove(&correlation) {
        let _ = asker.send(frame);
    }
}
