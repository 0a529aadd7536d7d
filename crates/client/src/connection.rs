//! A connection to one broker. Requests are written one after the other, and responses are matched
//! to their callers by correlation id.

use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_base::sync::{Semaphore, oneshot};
use ailurus_rt as rt;
use ailurus_wire::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use ailurus_wire::{
    ApiKey, ErrorCode, LENGTH_BYTES, Request, Str, WireError, decode_response, encode_request, peek_correlation_id,
};
use bytes::{Buf, Bytes};

use crate::ClientError;
use crate::error::plain;

/// The software name sent to the broker (KIP-511).
const SOFTWARE: &str = "ailurus";

/// A connection on which API versions have been negotiated. Dropping it closes the socket and fails
/// all pending calls.
pub(crate) struct Connection {
    peer: String,
    client_id: Str,
    /// `None` while a write is in progress, and for ever after a write was dropped or failed,
    /// because the stream may end within a frame.
    tx: RefCell<Option<rt::ConnTx>>,
    /// Allows one write at a time.
    turn: Rc<Semaphore>,
    waiting: Rc<Waiting>,
    closer: rt::Closer,
    next_correlation: Cell<i32>,
    versions: RefCell<HashMap<i16, RangeInclusive<i16>>>,
    _reader: rt::Task<()>,
}

/// The calls that wait for a response, by correlation id.
#[derive(Default)]
struct Waiting {
    slots: RefCell<HashMap<i32, oneshot::Sender<Bytes>>>,
    /// When the last response arrived.
    heard_at: Cell<Option<rt::Instant>>,
    /// The reason why no more responses will arrive, once that is known.
    ended: RefCell<Option<String>>,
}

impl Waiting {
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
struct Slot<'a> {
    connection: &'a Connection,
    correlation: i32,
    sent_at: rt::Instant,
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        let waiting = &self.connection.waiting;
        let was_answered = waiting.slots.borrow_mut().remove(&self.correlation).is_none();
        let is_silent = waiting.heard_at.get().is_none_or(|heard_at| heard_at < self.sent_at);
        if !was_answered && is_silent && rt::now() - self.sent_at >= SILENCE_MAX {
            self.connection.close("the broker did not answer");
        }
    }
}

impl Connection {
    /// Connects to a broker and negotiates API versions. The caller limits the time.
    pub(crate) async fn open(
        addr: SocketAddr,
        client_id: &str,
        frame_max: usize,
    ) -> Result<Rc<Connection>, ClientError> {
        let peer = addr.to_string();
        let lost = |error: std::io::Error| ClientError::Lost { peer: peer.clone(), why: plain(&error) };
        let (rx, tx) = rt::Conn::connect(addr).await.map_err(lost)?.split();
        let closer = rx.closer();
        let waiting = Rc::new(Waiting::default());
        let reader = rt::spawn(rt::TaskClass::Kafka, read_answers(rx, waiting.clone(), frame_max));
        let connection = Rc::new(Connection {
            peer,
            client_id: Str::from(client_id),
            tx: RefCell::new(Some(tx)),
            turn: Semaphore::new(1),
            waiting,
            closer,
            next_correlation: Cell::new(0),
            versions: RefCell::default(),
            _reader: reader,
        });
        connection.negotiate().await?;
        Ok(connection)
    }

    pub(crate) fn peer(&self) -> &str {
        &self.peer
    }

    /// Returns whether no more responses can arrive.
    pub(crate) fn is_closed(&self) -> bool {
        self.waiting.ended.borrow().is_some() || (self.tx.borrow().is_none() && self.turn.free() > 0)
    }

    /// Closes the connection. All pending and later calls fail.
    pub(crate) fn close(&self, why: &str) {
        self.waiting.end(why.to_owned());
        self.closer.shutdown();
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
        let mut frame = self.exchange(version, request).await?;
        let (_, response) = decode_response(&mut frame, version).map_err(|error| self.malformed(R::API, error))?;
        Ok(response)
    }

    /// Returns whether no call waits for its response.
    pub(crate) fn is_idle(&self) -> bool {
        self.waiting.slots.borrow().is_empty()
    }

    /// Like [`Connection::call`], but closes the connection if there is no response within
    /// `time_max` or [`SILENCE_MAX`], whichever is longer.
    pub(crate) async fn call_within<R: Request>(
        &self,
        time_max: Duration,
        version: i16,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        // The abandoned call closes the connection.
        let response = rt::timeout(time_max.max(SILENCE_MAX), self.call(version, request)).await;
        response.unwrap_or_else(|_| Err(self.lost()))
    }

    /// Sends a request that has no response (Produce with acks=0).
    pub(crate) async fn send<R: Request>(&self, version: i16, request: &R) -> Result<(), ClientError> {
        self.write(self.frame(version, request)?).await
    }

    /// Encodes a request whose response no call waits for.
    pub(crate) fn frame<R: Request>(&self, version: i16, request: &R) -> Result<Vec<Bytes>, ClientError> {
        let frame = encode_request(self.correlation(), Some(&self.client_id), version, request);
        frame.map_err(|error| unwritable(R::API, error))
    }

    async fn exchange<R: Request>(&self, version: i16, request: &R) -> Result<Bytes, ClientError> {
        let correlation = self.correlation();
        let frame = encode_request(correlation, Some(&self.client_id), version, request);
        let frame = frame.map_err(|error| unwritable(R::API, error))?;
        let (tell, told) = oneshot::channel();
        self.waiting.slots.borrow_mut().insert(correlation, tell);
        let _slot = Slot { connection: self, correlation, sent_at: rt::now() };
        self.write(frame).await?;
        told.await.map_err(|_| self.lost())
    }

    fn correlation(&self) -> i32 {
        let correlation = self.next_correlation.get();
        self.next_correlation.set(correlation.wrapping_add(1) & i32::MAX);
        correlation
    }

    pub(crate) async fn write(&self, frame: Vec<Bytes>) -> Result<(), ClientError> {
        let _turn = self.turn.acquire(1).await;
        if self.waiting.ended.borrow().is_some() {
            return Err(self.lost());
        }
        // The writer is taken out during the write, so that a write that is dropped halfway makes
        // the connection unusable.
        let Some(mut tx) = self.tx.take() else { return Err(self.lost()) };
        if let Err(error) = tx.write(frame).await {
            self.close(&plain(&error));
            return Err(self.lost());
        }
        self.tx.replace(Some(tx));
        Ok(())
    }

    async fn negotiate(&self) -> Result<(), ClientError> {
        let request = ApiVersionsRequest {
            client_software_name: SOFTWARE.into(),
            client_software_version: env!("CARGO_PKG_VERSION").into(),
        };
        let version = (*ApiKey::ApiVersions.versions().end()).min(3);
        let mut frame = self.exchange(version, &request).await?;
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

    fn lost(&self) -> ClientError {
        let why = self.waiting.ended.borrow().clone();
        ClientError::Lost {
            peer: self.peer.clone(),
            why: why.unwrap_or_else(|| "a request was sent only in part".to_owned()),
        }
    }

    fn malformed(&self, api: ApiKey, error: WireError) -> ClientError {
        self.close("a response could not be read");
        ClientError::Malformed { what: format!("the response of {} to a {api} request", self.peer), error }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.close("closed by this client");
    }
}

fn unwritable(api: ApiKey, error: WireError) -> ClientError {
    ClientError::Malformed { what: format!("the {api} request"), error }
}

async fn read_answers(mut rx: rt::ConnRx, waiting: Rc<Waiting>, frame_max: usize) {
    let why = loop {
        match read_frame(&mut rx, frame_max).await {
            Ok(frame) => deliver(&waiting, frame),
            Err(why) => break why,
        }
    };
    waiting.end(why);
}

async fn read_frame(rx: &mut rt::ConnRx, frame_max: usize) -> Result<Bytes, String> {
    let ended = || "the broker closed the connection".to_owned();
    let broken = |error: std::io::Error| plain(&error);
    let mut head = rx.read(LENGTH_BYTES).await.map_err(broken)?.ok_or_else(ended)?;
    let length = head.get_i32();
    let length = usize::try_from(length).ok().filter(|length| (4..=frame_max).contains(length));
    let length = length.ok_or_else(|| "the response is not in Kafka's protocol; is this the Kafka port?".to_owned())?;
    rx.read(length).await.map_err(broken)?.ok_or_else(ended)
}

fn deliver(waiting: &Waiting, frame: Bytes) {
    waiting.heard_at.set(Some(rt::now()));
    let Ok(correlation) = peek_correlation_id(&frame) else { return };
    // Drop a response whose caller no longer waits for it.
    if let Some(asker) = waiting.slots.borrow_mut().remove(&correlation) {
        let _ = asker.send(frame);
    }
}
