//! A request while it is being handled: its decoded body, the memory that it holds, and its place
//! in the order of the connection's requests.
//!
//! `request_memory` divides a shard's memory among the kinds of requests, and `duplicates` finds
//! the items that a request names more than once.

pub mod duplicates;
pub(crate) mod request_memory;

use std::borrow::Cow;
use std::cell::Cell;
use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use ailurus_base::sync::oneshot;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::Unavailable;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::orders;
use ailurus_cluster::controller::topics::TopicRefusal;
use ailurus_cluster::metadata::features::Feature;
use ailurus_cluster::shard::order_through;
use ailurus_coordinator::Groups;
use ailurus_coordinator::transaction::{TransactionError, Transactions};
use ailurus_model::TopicIdPartition;
use ailurus_rt::{self as rt, Foreign, Instant, Permit};
use ailurus_security as security;
use ailurus_wire::{ErrorCode, Message, Reader, RequestHeader, Response, WireError, encode_response};
use bytes::Bytes;

use crate::api::fetch::lasting::LastingWaits;
use crate::audit::handle::AuditHandle;
use crate::audit::recorder::Recorder;
use crate::connection::awaited_offsets::AwaitedOffsets;
use crate::connection::client_context::ClientContext;
use crate::errors::Explained;
use crate::listener::ClientListener;
use crate::routing::brokers::BrokerDirectory;
use crate::routing::nodes::Nodes;
use crate::shard::KafkaShard;
use crate::slow::stage::Stage;
use crate::slow::trace::RequestTrace;
use crate::throttling::throttle::Throttled;

/// The outcome of a request.
pub enum Answer {
    /// A whole response frame, and the memory of other shards that is held until the frame is
    /// written.
    Send(Vec<Bytes>, Vec<Foreign<Permit>>),
    /// Nothing is sent, because the request is a produce request with `acks=0`.
    Silence,
    /// The connection is closed, because the request cannot be understood or the protocol requires
    /// it.
    Close,
    /// The connection is reset, so that the client asks again; see
    /// [`RequestContext::closing_answer`].
    Reset,
}

/// The work of a handler. It fails if the request cannot be decoded or the response not encoded.
pub type Handling<'a> = rt::BorrowingFuture<'a, Result<Answer, WireError>>;

impl Answer {
    /// Returns the number of bytes that the response holds until it is sent.
    pub(crate) fn len(&self) -> usize {
        match self {
            Answer::Send(parts, _) => parts.iter().map(Bytes::len).sum(),
            Answer::Silence | Answer::Close | Answer::Reset => 0,
        }
    }
}

/// A request that is being handled.
pub struct RequestContext {
    shard: Rc<KafkaShard>,
    header: RequestHeader,
    client: Rc<ClientContext>,
    lasting_waits: Rc<LastingWaits>,
    /// When the whole request had been read.
    arrived: Instant,
    /// When the request began; see [`RequestContext::received`].
    received: Instant,
    /// The part of the frame after the header. Empty once it has been decoded.
    body: Bytes,
    /// Memory granted for the frame, or for the part of it that is still needed.
    permit: Option<Permit>,
    /// Memory granted for the decoded request and for what the handler makes of it, as far as they
    /// take more than the frame.
    decoded: Option<Permit>,
    /// Memory of other shards that is held until the response is written.
    held: Vec<Foreign<Permit>>,
    /// Dropped when the connection may read its next request.
    turn: Option<oneshot::Sender<()>>,
    /// Completes when all responses before this one have been sent.
    next: oneshot::Receiver<()>,
    /// See [`RequestContext::close`].
    closes: Cell<bool>,
    is_first: bool,
    frame_bytes: usize,
    throttled: Cell<Throttled>,
    trace: RequestTrace,
}

/// The connection's side of a request, with which the connection and the request keep the order of
/// requests and responses.
pub(crate) struct RequestOrder {
    /// Completes when the request's turn has ended, so that the next request may be read.
    pub(crate) turn_end: oneshot::Receiver<()>,
    /// To be dropped when all responses before the request's own have been sent.
    pub(crate) earlier: oneshot::Sender<()>,
}

impl RequestContext {
    /// Decodes the header of a frame whose request begins. `frame` does not include the length
    /// prefix. `permit` is the memory that was granted for it.
    ///
    /// # Errors
    /// The header is malformed.
    pub(crate) fn new(
        shard: Rc<KafkaShard>,
        frame: Bytes,
        permit: Permit,
        client: Rc<ClientContext>,
        lasting_waits: Rc<LastingWaits>,
        trace: RequestTrace,
    ) -> Result<(RequestContext, RequestOrder), WireError> {
        let (frame_bytes, mut body) = (frame.len(), frame);
        let header = RequestHeader::decode(&mut body)?;
        let (turn, turn_end) = oneshot::channel();
        let (earlier, next) = oneshot::channel();
        let is_first = client.on_request(header.api());
        let received = rt::now();
        trace.enter_at(Stage::Processing, received);
        let request = RequestContext {
            shard,
            header,
            client,
            lasting_waits,
            arrived: received,
            received,
            body,
            permit: Some(permit),
            decoded: None,
            held: Vec::new(),
            turn: Some(turn),
            next,
            closes: Cell::new(false),
            is_first,
            frame_bytes,
            throttled: Cell::default(),
            trace,
        };
        Ok((request, RequestOrder { turn_end, earlier }))
    }

    /// Notes when the request was read, if it has been held back behind earlier ones since then.
    pub(crate) fn held_since(self, since: Option<Instant>) -> Self {
        RequestContext { arrived: since.unwrap_or(self.arrived), ..self }
    }

    /// Returns the shard that handles the request.
    pub fn shard(&self) -> &Rc<KafkaShard> {
        &self.shard
    }

    /// Returns this shard's view of the cluster.
    pub fn cluster(&self) -> &Rc<ClusterShard> {
        self.shard.cluster()
    }

    /// Returns the handle to all consumer groups.
    pub fn groups(&self) -> Groups {
        self.shard.groups()
    }

    /// Returns the handle to the transaction coordinator.
    pub fn transactions(&self) -> Transactions {
        self.shard.transactions()
    }

    /// Returns the cluster's brokers, as responses describe them.
    pub fn brokers(&self) -> BrokerDirectory<'_> {
        self.shard.brokers()
    }

    /// Returns the listener through which the request has arrived.
    pub fn listener(&self) -> &ClientListener {
        self.client.listener()
    }

    /// Returns the nodes of this broker.
    pub fn nodes(&self) -> &Arc<Nodes> {
        self.shard.nodes()
    }

    /// Returns the header.
    pub(crate) fn header(&self) -> &RequestHeader {
        &self.header
    }

    /// Returns the API version of the request, which determines the layout of the body.
    pub fn version(&self) -> i16 {
        self.header.api_version
    }

    /// Returns the client id, or "" if the client sent none.
    pub fn client_id(&self) -> &str {
        self.header.client_id.as_deref().unwrap_or_default()
    }

    /// Returns the client's address.
    pub fn client_host(&self) -> IpAddr {
        self.client.address().ip()
    }

    /// Returns when the request's connection was accepted.
    pub fn connected_at(&self) -> Instant {
        self.client.connected_at()
    }

    /// Returns the client of the request's connection.
    pub fn client(&self) -> &ClientContext {
        &self.client
    }

    /// Returns the waits that earlier fetches of the request's connection have left.
    pub(crate) fn lasting_waits(&self) -> &Rc<LastingWaits> {
        &self.lasting_waits
    }

    /// Returns the length of the request's frame, without its prefix.
    pub(crate) fn frame_bytes(&self) -> usize {
        self.frame_bytes
    }

    /// Returns the throttle time of the request.
    pub(crate) fn throttled(&self) -> &Cell<Throttled> {
        &self.throttled
    }

    /// Returns the trace that measures the request.
    pub(crate) fn trace(&self) -> &RequestTrace {
        &self.trace
    }

    /// Removes the trace, which lasts until the response is sent.
    pub(crate) fn take_trace(&mut self) -> RequestTrace {
        std::mem::take(&mut self.trace)
    }

    /// Ends the request's turn and releases its memory. Returns its shard and its client.
    pub(crate) fn into_connection(self) -> (Rc<KafkaShard>, Rc<ClientContext>) {
        (self.shard, self.client)
    }

    /// Returns when the whole request had been read.
    pub(crate) fn arrived(&self) -> Instant {
        self.arrived
    }

    /// Returns when the request began: at its arrival, or when the connection stopped holding the
    /// request back behind earlier ones. Timeouts and latencies count from this time, as in Kafka.
    pub(crate) fn received(&self) -> Instant {
        self.received
    }

    /// Returns the time until which a client waits that sent this timeout. It counts from the
    /// beginning of the request.
    pub fn deadline(&self, timeout_ms: i32) -> Instant {
        self.received + Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0))
    }

    /// Logs that the broker does not serve this request, or refuses what it asks for, and why.
    pub fn log_refusal(&self, reason: impl Into<Cow<'static, str>>) {
        self.shard.refusals().note(self.client_host(), self.header.client_id.as_deref(), reason);
    }

    /// Returns whether this broker is cut off from the cluster. If so, the connection is closed in
    /// place of the response. Call this if another broker may have a better answer: after an error
    /// code, clients would ask the same broker again.
    pub fn close_if_cut_off(&self) -> bool {
        if !self.closes.get() && self.cluster().is_cut_off() {
            self.close("this broker reaches no majority of the brokers, so the client must ask another one");
        }
        self.closes.get()
    }

    /// Returns whether the request comes from a user of the console.
    pub fn is_relayed(&self) -> bool {
        self.client.is_relayed()
    }

    /// Returns whether only ApiVersions came before this request on its connection.
    pub(crate) fn is_first(&self) -> bool {
        self.is_first
    }

    /// Returns the answer that ends the connection, so that the client asks again.
    ///
    /// The first request of a connection gets a reset: franz-go treats a normal close before the
    /// first response as a sign of missing SASL authentication, and fails its unsent records. Later
    /// requests get a normal close, because a reset could discard earlier responses.
    pub(crate) fn closing_answer(&self) -> Answer {
        if self.is_first { Answer::Reset } else { Answer::Close }
    }

    /// Closes the connection in place of the response, and logs why.
    pub(crate) fn close(&self, reason: &'static str) {
        self.log_refusal(reason);
        self.closes.set(true);
    }

    /// Logs a refusal of the transaction coordinator that operators must know of, and closes the
    /// connection if the refusal needs that.
    pub fn note_transaction_refusal(&self, error: TransactionError) {
        match error {
            TransactionError::OldConnection => self.close(
                "the request may belong to an earlier transaction, so the client must send it over a new connection",
            ),
            TransactionError::NoMemory => {
                self.log_refusal("the memory for transactions or for their offsets is used up")
            }
            _ => {}
        }
    }

    /// Notes that the producer is about to send offsets to the leader of `partition`. A producer of
    /// librdkafka that does not send them loses its connection, which makes it look for the leader.
    pub fn expect_offsets(&self, transactional_id: &str, partition: TopicIdPartition) {
        if self.client.is_librdkafka() {
            let awaited = AwaitedOffsets::new(transactional_id, partition, self.cluster().leader(partition), rt::now());
            *self.client.awaited_offsets() = Some(Box::new(awaited));
        }
    }

    /// Ends the wait of [`RequestContext::expect_offsets`], because the producer has moved on.
    pub fn expect_no_offsets(&self) {
        *self.client.awaited_offsets() = None;
    }

    /// Checks that the requests of `feature` are served. As in Kafka, this comes before the rights.
    pub fn check_enabled(&self, feature: Feature) -> Result<(), Explained> {
        if self.cluster().feature_level(feature) > 0 {
            return Ok(());
        }
        let name = feature.name();
        Err((
            ErrorCode::UnsupportedVersion,
            format!("{name} is 0; `kafka-features upgrade --feature {name}=1` enables it"),
        ))
    }

    /// Returns the audit log for the events of this request, if `audit.enable` is set.
    pub fn audit_handle(&self) -> Option<AuditHandle<'_>> {
        Some(self.audit_handle_for(self.shard.recorder()?))
    }

    fn audit_handle_for<'a>(&'a self, recorder: &'a Recorder) -> AuditHandle<'a> {
        AuditHandle::new(recorder, &self.client, Some(&self.header))
    }

    /// Waits until the audit records of this request are durable, if `audit.lossless` requires it.
    /// If this returns false, the request must do nothing more; it will not be answered.
    pub async fn until_audited(&self) -> bool {
        self.client.pending_audits().is_settled() || Box::pin(self.settle_pending_audits()).await
    }

    async fn settle_pending_audits(&self) -> bool {
        let audit = self.audit_handle().expect("only the audit log holds connections back");
        self.trace.waiting_in(Stage::Audit, pin!(audit.settle())).await
    }

    /// Sends a command to the controller, unless this broker is cut off.
    pub async fn submit(&self, command: Command) -> Result<Reply, Unavailable> {
        if self.close_if_cut_off() {
            return Err(Unavailable);
        }
        let submitted = match self.shard.recorder() {
            None => self.cluster().submit(command),
            Some(recorder) => {
                Box::pin(async { self.audit_handle_for(recorder).submit(command, self.shard.services()).await })
            }
        };
        self.trace.waiting_in(Stage::Controller, submitted).await
    }

    /// Like [`RequestContext::submit`], for orders that change the plan. Returns the result of
    /// each.
    pub async fn order(&self, orders: Vec<orders::Order>) -> Vec<Result<(), TopicRefusal>> {
        let unavailable = vec![Err(TopicRefusal::Unavailable); orders.len()];
        order_through(orders, |command| self.submit(command)).await.unwrap_or(unavailable)
    }

    /// Like [`RequestContext::submit`], for changes of ACLs, roles, users and quotas. Returns the
    /// changes that each command has caused.
    pub async fn submit_security(
        &self,
        commands: Vec<security::SecurityCommand>,
    ) -> Vec<Result<Vec<security::SecurityChange>, security::SecurityRefusal>> {
        let count = commands.len();
        if count == 0 {
            return Vec::new();
        }
        match self.submit(Command::Security(commands)).await {
            Ok(Reply::Security(results)) => results,
            _ => vec![Err(security::SecurityRefusal::Unavailable); count],
        }
    }

    /// Allows the connection to read its next request. Call this when the request only waits, and
    /// everything that must keep its order is enqueued.
    pub fn end_turn(&mut self) {
        self.turn = None;
    }

    /// Waits until all responses before this one have been sent.
    pub(crate) async fn until_next(&mut self) {
        let _dropped_is_the_message = self.trace.waiting_in(Stage::Earlier, &mut self.next).await;
    }

    /// Releases the frame and all of its memory. Call this before a request waits: the requests
    /// that it waits for may need the memory.
    pub fn let_go_of_frame(&mut self) {
        self.keep_of_frame(0, None);
    }

    /// Releases the frame, of which `bytes` bytes of content are still needed. `kept` is the memory
    /// granted for these bytes. If it is `None`, that much of the frame's own memory is kept.
    pub(crate) fn keep_of_frame(&mut self, bytes: u64, kept: Option<Permit>) {
        self.body = Bytes::new();
        self.decoded = None;
        self.header.client_id = self.header.client_id.take().map(|id| id.detached());
        self.permit = match (kept, self.permit.take()) {
            (Some(kept), _) => Some(kept),
            (None, Some(mut frame)) => Some(frame.split(bytes.min(frame.bytes()))),
            (None, None) => None,
        };
    }

    /// Hands the frame's memory over to the other shards that hold parts of the frame. The memory
    /// counts as used until the last of them drops it. The handler must not use the frame any more.
    pub(crate) fn hand_over_permit(&mut self) -> Option<Arc<Foreign<Permit>>> {
        // Most of the decoded request has been moved to these shards. Little of it is left besides
        // its records.
        self.decoded = None;
        self.header.client_id = self.header.client_id.take().map(|id| id.detached());
        let memory = self.shard.admission().for_frame(self.frame_bytes as u64);
        self.permit.take().map(|permit| Arc::new(memory.hand_over(permit)))
    }

    /// Releases the memory granted for the decoded request. Call this once the decoded request has
    /// been dropped, if the handler keeps no more bytes of it than the frame had.
    pub fn let_go_of_decoded(&mut self) {
        self.decoded = None;
    }

    /// Adds memory that is held until the response is written.
    pub(crate) fn hold(&mut self, mut held: Vec<Foreign<Permit>>) {
        // Usually nothing is held yet, so this order needs no allocation.
        held.append(&mut self.held);
        self.held = held;
    }

    /// Decodes the request. Memory for this is granted first, and decoding fails if it would take
    /// more than was granted.
    pub fn take<M: Message>(&mut self) -> impl Future<Output = Result<M, WireError>> {
        self.take_with(M::decode_within)
    }

    /// Like [`RequestContext::take`], with a function in the place of [`Message::decode_within`].
    pub(crate) async fn take_with<M>(
        &mut self,
        decode: impl FnOnce(&mut Bytes, i16, usize) -> Result<(M, usize), WireError>,
    ) -> Result<M, WireError> {
        let mut body = std::mem::take(&mut self.body);
        let (len, most) = (body.len() as u64, Reader::budget_for(body.len()) as u64);
        let memory = self.shard.admission().for_decoded(most);
        let mut permit = self.trace.waiting_in(Stage::Memory, pin!(memory.acquire(most.min(memory.largest())))).await;
        let decoded = decode(&mut body, self.header.api_version, permit.bytes() as usize);
        let (message, spent) = decoded.inspect_err(|error| {
            if matches!(error, WireError::TooMuchMemory { .. }) && permit.bytes() < most {
                ailurus_rt::Limit::RequestMemory.reached(error);
            }
        })?;
        // Handlers copy what they need of the decoded request once more, so it counts twice. The
        // memory of the frame is granted already, so it is subtracted.
        let held = (2 * spent as u64).saturating_sub(len).min(permit.bytes());
        self.decoded = Some(permit.split(held));
        Ok(message)
    }

    /// Encodes the response.
    ///
    /// # Errors
    /// The response contains a value that this version cannot represent.
    pub fn reply<R: Response>(&mut self, response: &R) -> Result<Answer, WireError> {
        if self.closes.get() {
            return Ok(self.closing_answer());
        }
        let parts = encode_response(self.header.correlation_id, self.header.api_version, response)?;
        Ok(Answer::Send(parts, std::mem::take(&mut self.held)))
    }

    /// Like [`RequestContext::reply`], for a response that a service has encoded.
    pub(crate) fn reply_encoded(&self, frame: Vec<Bytes>) -> Answer {
        if self.closes.get() { self.closing_answer() } else { Answer::Send(frame, Vec::new()) }
    }
}

/// Runs `work` and ends the request's turn at the first point where `work` waits. By then, `work`
/// must have enqueued everything that has to keep its order.
pub async fn enqueued<F: Future>(request: &mut RequestContext, work: F) -> F::Output {
    let mut work = pin!(work);
    let first = poll_fn(|context| Poll::Ready(work.as_mut().poll(context))).await;
    request.end_turn();
    match first {
        Poll::Ready(answer) => answer,
        Poll::Pending => work.await,
    }
}
