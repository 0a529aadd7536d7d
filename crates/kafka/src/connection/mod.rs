//! One client connection: its requests, and its responses in the same order.
//!
//! A reader takes the requests one after the other and starts a task for each. A writer sends the
//! responses in the order of the requests. The reader takes the next request when the *turn* of the
//! previous one has ended. A turn ends when the request is answered, or when everything that must
//! keep its order (an append, a join) is enqueued and the request only waits. So the requests of a
//! connection overlap, while its appends and its responses keep their order. Most kinds of requests
//! also wait until the responses before them are ready (see `overlap`).
//!
//! Invariants:
//! - A frame is read into memory that was granted for it (see `frame_reader`).
//! - A connection has at most [`REPLIES_MAX`] outstanding responses. The responses that are ready
//!   to be sent hold at most [`UNSENT_MAX`] bytes, plus one response. The unanswered produce
//!   requests have at most [`UNANSWERED_MAX`] bytes, plus one request.
//! - A connection stays open while its client keeps reading and sending, however slowly. The
//!   shard's sweeper closes all others (see `liveness`).
//! - When a connection ends, its requests are dropped. The connection is counted until its requests
//!   are gone.
//! - The share sessions that a connection has opened end with it.
//! - A receive operation is never abandoned while the connection is open. To end a receive
//!   operation, the connection is shut down.
//!
//! Reading order:
//! - `handshake`: TLS and SASL; `client_context`: the client; `frame_reader`: its frames.
//! - `overlap`: which requests wait for the earlier ones.
//! - `connections`, `addresses`: count the connections; `refusals`: logs refused clients.
//! - `liveness`, `sweeper`: close connections that are idle or too slow.
//! - `awaited_offsets`: why the sweeper closes the connection of a stalled producer.
//! - `affinity`, `moves`: when a connection moves to another shard.

pub(crate) mod addresses;
pub(crate) mod affinity;
pub(crate) mod awaited_offsets;
pub(crate) mod client_context;
pub(crate) mod connections;
pub(crate) mod frame_reader;
pub(crate) mod handshake;
pub(crate) mod liveness;
pub(crate) mod moves;
mod overlap;
pub(crate) mod own_producers;
pub(crate) mod refusals;
mod refused_fetches;
pub(crate) mod sweeper;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use ailurus_base::sync::{Notify, oneshot};
use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Closer, Conn, ConnRx, ConnTx, Foreign, Lane, LocalBoxFuture, Task};
use ailurus_security::SecurityProtocol;
use ailurus_wire::ApiKey;

use crate::api::fetch::lasting::LastingWaits;
use crate::api::share::session::close_all_of;
use crate::connection::addresses::AddressPlace;
use crate::connection::client_context::ClientContext;
use crate::connection::connections::ListenerPlace;
use crate::connection::frame_reader::ReadEnd;
use crate::connection::handshake::Authenticated;
use crate::connection::liveness::Liveness;
use crate::connection::moves::MovePlanner;
use crate::dispatch;
use crate::listener::ClientListener;
use crate::request::{Answer, RequestContext, RequestOrder};
use crate::shard::KafkaShard;
use crate::slow::stage::Stage;
use crate::slow::trace::RequestTrace;
use crate::throttling::arrivals;

/// Largest number of outstanding responses with which a connection still reads its next request.
pub(crate) const REPLIES_MAX: usize = 64;

/// When the unanswered produce requests have this many bytes, the connection does not read its next
/// request. This is more than the five full requests that a Java producer sends ahead by default.
/// Further requests would only wait for the disk in the broker's memory.
const UNANSWERED_MAX: usize = 8 << 20;

/// When this many bytes of responses are ready but not sent, the connection does not read its next
/// request.
const UNSENT_MAX: usize = 1 << 20;

/// Responses to produce requests that are ready join a send until it has this many buffers.
const JOINED_PARTS_MAX: usize = 16;

/// After the client has closed its sending direction, some part of a response must be sent at least
/// this often. Otherwise the connection is closed, because the broker cannot distinguish this
/// client from one that has closed both directions.
const LAST_ANSWERS: Duration = Duration::from_secs(10);

/// A connection that should move to another shard waits this long for its outstanding responses.
const MOVE_WAIT_MAX: Duration = Duration::from_secs(1);

/// The outstanding responses of a connection, in the order of their requests.
#[derive(Default)]
struct Replies {
    queue: RefCell<VecDeque<PendingResponse>>,
    /// Number of requests whose responses are not ready.
    running: Cell<usize>,
    /// Bytes of the produce requests whose responses are in the queue.
    unanswered: Cell<usize>,
    /// Bytes of the responses that are ready but not sent.
    unsent: Cell<usize>,
    changed: Notify,
    /// Set when the connection will read no further request.
    ended: Cell<bool>,
}

/// The outcome of a request, and the trace that ends when the response is sent.
type TracedAnswer = (Answer, RequestTrace);

/// An outstanding response.
struct PendingResponse {
    task: Task<TracedAnswer>,
    /// Size of the request in bytes if it is a produce request, otherwise 0.
    produced: usize,
    /// Dropped when all responses before this one have been sent.
    earlier: Option<oneshot::Sender<()>>,
}

impl Replies {
    fn has_space(&self) -> bool {
        self.queue.borrow().len() < REPLIES_MAX
            && self.unsent.get() < UNSENT_MAX
            && self.unanswered.get() < UNANSWERED_MAX
    }

    /// Returns whether the responses to all requests are ready, or have been sent.
    fn are_ready(&self) -> bool {
        self.running.get() == 0
    }

    /// Returns whether all responses have been sent.
    fn are_sent(&self) -> bool {
        self.queue.borrow().is_empty() && self.unsent.get() == 0
    }

    /// Starts the task of a request, and reserves the place of its response. Returns the receiver
    /// that completes when the request's turn has ended.
    fn start(
        self: &Rc<Self>,
        request: RequestContext,
        RequestOrder { turn_end, earlier }: RequestOrder,
    ) -> oneshot::Receiver<()> {
        let produced = if request.header().api() == Some(ApiKey::Produce) { request.frame_bytes() } else { 0 };
        let earlier = (!self.are_sent()).then_some(earlier);
        self.running.update(|count| count + 1);
        let task = rt::spawn_now(rt::TaskClass::Kafka, answer(self.clone(), request, earlier.is_some()));
        self.queue.borrow_mut().push_back(PendingResponse { task, produced, earlier });
        self.unanswered.set(self.unanswered.get() + produced);
        self.changed.notify_all();
        turn_end
    }

    fn end(&self) {
        self.ended.set(true);
        self.changed.notify_all();
    }

    /// Waits for the first response in the queue and removes it. Returns `None` if the queue is
    /// empty and no further request will come.
    async fn first(&self) -> Option<TracedAnswer> {
        let comes = || match self.queue.borrow().is_empty() {
            false => Some(true),
            true => self.ended.get().then_some(false),
        };
        if !self.changed.until(comes).await {
            return None;
        }
        let answer = poll_fn(|context| self.poll_first(context)).await;
        self.remove_first();
        Some(answer)
    }

    /// Removes the first response if it is ready and answers a produce request. Other requests may
    /// wait until the responses before them are sent.
    fn take_produced(&self) -> Option<TracedAnswer> {
        let polled = {
            let mut queue = self.queue.borrow_mut();
            let first = queue.front_mut().filter(|first| first.produced > 0)?;
            Pin::new(&mut first.task).poll(&mut Context::from_waker(Waker::noop()))
        };
        let Poll::Ready(answer) = polled else { return None };
        self.remove_first();
        Some(answer)
    }

    fn remove_first(&self) {
        let answered = self.queue.borrow_mut().pop_front().map_or(0, |reply| reply.produced);
        self.unanswered.set(self.unanswered.get() - answered);
        self.changed.notify_all();
    }

    fn poll_first(&self, context: &mut Context<'_>) -> Poll<TracedAnswer> {
        let mut queue = self.queue.borrow_mut();
        let first = queue.front_mut().expect("only the writer removes answers");
        first.earlier = None;
        Pin::new(&mut first.task).poll(context)
    }

    /// Drops all requests that are still running, and waits until they are gone.
    async fn cancel(&self) {
        let queue = self.queue.take();
        // The senders are kept until all tasks have ended: dropping the sender of a request reports
        // to that request that all responses before its own have been sent.
        let (tasks, _turns): (Vec<_>, Vec<_>) = queue.into_iter().map(|reply| (reply.task, reply.earlier)).unzip();
        for task in tasks {
            task.cancel().await;
        }
    }
}

/// The places of a connection in the counts of its address and of its listener.
type Places = (Foreign<AddressPlace>, Option<Foreign<ListenerPlace>>);

/// Serves a connection until it ends.
pub(crate) async fn serve(shard: Rc<KafkaShard>, listener: Arc<ClientListener>, conn: Conn) {
    // Boxed, so that an open connection does not keep the memory for its beginning.
    let Some((connection, places)) = Box::pin(begin(&shard, listener, conn)).await else { return };
    serve_admitted(shard, connection, places).await;
}

/// Checks the limits for a new connection, and authenticates its client. Returns `None` if the
/// connection is refused.
async fn begin(shard: &Rc<KafkaShard>, listener: Arc<ClientListener>, conn: Conn) -> Option<(Authenticated, Places)> {
    let client = ClientContext::new(conn.peer(), rt::now(), listener);
    let of_address = admit(shard, client.listener(), &conn).await?;
    let (rx, tx, client) = if client.listener().protocol == SecurityProtocol::Plaintext {
        let (rx, tx) = conn.split();
        (rx, tx, Box::new(client))
    } else {
        handshake::perform(shard, conn, client).await?
    };
    match admit_authenticated(shard, client.listener(), &rx).await {
        Ok(of_listener) => Some(((rx, tx, client), (of_address, of_listener))),
        Err(reason) => {
            shard.stats().turned_away.update(|count| count + 1);
            shard.refusals().note(client.address().ip(), None, reason);
            None
        }
    }
}

/// Serves a connection until it ends or moves to another shard.
async fn serve_admitted(shard: Rc<KafkaShard>, (rx, tx, client): Authenticated, place: Places) {
    let client = Rc::<ClientContext>::from(client);
    let liveness = Rc::new(Liveness::of_client(rx.closer(), client.clone()));
    let Some(_registered) = shard.connections().register(&liveness) else { return };
    let replies = Rc::new(Replies::default());
    let mut writer = rt::spawn(rt::TaskClass::Kafka, write(replies.clone(), tx, liveness.clone()));
    let end = liveness.unless_gone(pin!(read(&shard, rx, &replies, &liveness, &client))).await;
    if let Some(Err(ReadEnd::Refused(reason))) = end {
        shard.refusals().note(client.address().ip(), None, reason);
    }
    if matches!(end, Some(Err(ReadEnd::Refused(_) | ReadEnd::Cut))) {
        let refused = &shard.stats().refused_connections;
        refused.set(refused.get() + 1);
    }
    replies.end();
    if let Some(Ok(Some((rx, to)))) = end {
        if let Some(Some(tx)) = liveness.unless_gone(Pin::new(&mut writer)).await {
            return move_away(&shard, to, Conn::join(rx, tx), place, Rc::unwrap_or_clone(client));
        }
    } else if !matches!(end, None | Some(Err(ReadEnd::Gone))) {
        liveness.unless_gone(pin!(last_answers(&mut writer, liveness.closer()))).await;
    }
    liveness.shut_down();
    writer.cancel().await;
    replies.cancel().await;
    if let Some(tag) = client.share_tag() {
        Box::pin(close_all_of(shard.sharded(), tag)).await;
    }
}

/// Continues a connection and its fetch session on the shard `to`.
fn move_away(shard: &KafkaShard, to: ShardId, conn: Conn, place: Places, client: ClientContext) {
    let (shards, id) = (shard.sharded(), client.fetch_session().get());
    let session = shard.sessions().take(id);
    shard.stats().moved_connections.update(|count| count + 1);
    client.affinity().on_move(to, rt::now());
    conn.move_to(to, Lane::Kafka, move |conn| -> LocalBoxFuture<()> {
        let (shard, (rx, tx)) = (shards.local(), conn.split());
        if let Some(session) = session {
            shard.sessions().adopt(id, session, rt::now());
        }
        Box::pin(serve_admitted(shard, (rx, tx, Box::new(client)), place))
    });
}

/// Checks the limits for a new connection and its address. Returns `None` if they refuse it.
async fn admit(shard: &KafkaShard, listener: &ClientListener, conn: &Conn) -> Option<Foreign<AddressPlace>> {
    let turn_away = |reason: &'static str, count: &Cell<u64>| {
        count.set(count.get() + 1);
        shard.refusals().note(conn.peer().ip(), None, reason);
    };
    let Some(place) = take_place(shard, conn.peer().ip()).await else {
        turn_away(
            "its address has as many connections as max.connections.per.ip allows",
            &shard.stats().turned_away_per_ip,
        );
        return None;
    };
    if let Err(reason) = arrivals::admit(shard.accounts(), shard.cluster(), &listener.name, conn.peer().ip()).await {
        turn_away(reason, &shard.stats().turned_away_by_rate);
        return None;
    }
    Some(place)
}

/// Checks the `max.connections` of the listener and of the broker. Returns the reason if one of
/// them refuses the connection.
async fn admit_authenticated(
    shard: &KafkaShard,
    listener: &ClientListener,
    rx: &ConnRx,
) -> Result<Option<Foreign<ListenerPlace>>, &'static str> {
    let own = shard.cluster().layers().listener_value(&listener.name, "max.connections").map(str::parse);
    let (index, own_max) = (listener.index, own.map_or(usize::MAX, |own| own.expect("the setting was checked")));
    let (mut most, mut place) = ((shard.settings().max_connections as usize).max(1), None);
    if shard.listeners().len() == 1 {
        // The broker's count is that of its only listener, which saves a call to another shard.
        most = most.min(own_max);
    } else {
        let count = move |owner: &Rc<KafkaShard>| owner.connections().take_place(index, own_max).map(Foreign::new);
        let taken = shard.sharded().on(ShardId(0), Lane::Kafka, count).await;
        place = Some(taken.ok_or("its listener has as many connections as its max.connections allows")?);
    }
    rx.admit(most).then_some(place).ok_or("there are as many connections as max.connections allows")
}

/// Counts a connection from `address` on the shard that counts this address. Returns `None` if
/// there are as many as the settings allow.
async fn take_place(shard: &KafkaShard, address: IpAddr) -> Option<Foreign<AddressPlace>> {
    let count = move |owner: &Rc<KafkaShard>| {
        let most = addresses::connections_max(&owner.settings(), address);
        owner.address_counts().take_place(address, most).map(Foreign::new)
    };
    shard.sharded().on(addresses::owner(address), Lane::Kafka, count).await
}

/// Keeps sending the responses to earlier requests after the client has closed its sending
/// direction, because it may still read. This ends when no bytes were sent for [`LAST_ANSWERS`]: a
/// request may wait for weeks, and must not keep the connection of a client that is gone.
async fn last_answers(writer: &mut Task<Option<ConnTx>>, closer: &Closer) {
    loop {
        let sent = closer.sent();
        if rt::timeout(LAST_ANSWERS, &mut *writer).await.is_ok() || closer.sent() == sent {
            return;
        }
    }
}

/// Reads requests until the client closes its sending direction. Returns `rx` earlier if the
/// connection should move, together with its next shard.
async fn read(
    shard: &Rc<KafkaShard>,
    mut rx: ConnRx,
    replies: &Rc<Replies>,
    liveness: &Rc<Liveness>,
    client: &Rc<ClientContext>,
) -> Result<Option<(ConnRx, ShardId)>, ReadEnd> {
    let (mut moves, lasting_waits) = (MovePlanner::new(), Rc::<LastingWaits>::default());
    while let Some((mut frame, trace)) = frame_reader::next_frame(shard, &mut rx, liveness, client).await? {
        let held_since = (!replies.are_ready() && !overlap::may_overlap(&frame.0)).then(rt::now);
        if held_since.is_some() {
            let ready = replies.changed.until(|| replies.are_ready().then_some(()));
            let held = Box::pin(liveness.paused(overlap::hold_back(shard, client, &mut frame, ready)));
            trace.waiting_in(Stage::Earlier, held).await?;
        }
        let turn_end = {
            let (frame, permit) = frame;
            let request =
                RequestContext::new(shard.clone(), frame, permit, client.clone(), lasting_waits.clone(), trace);
            let (request, order) = request.map_err(|_| ReadEnd::Refused("the request header is malformed"))?;
            replies.start(request.held_since(held_since), order)
        };
        let _dropped_is_the_message = turn_end.await;
        if client.has_sasl() && client.session().has_failed() {
            break;
        }
        if !replies.has_space() {
            Box::pin(liveness.paused(replies.changed.until(|| replies.has_space().then_some(())))).await;
        }
        if rx.ahead() == 0
            && moves.is_due(client)
            && let Some(planned) = Box::pin(moves.plan(shard, client)).await
        {
            let is_answered = replies.changed.until(|| replies.queue.borrow().is_empty().then_some(()));
            match rt::timeout(MOVE_WAIT_MAX, is_answered).await {
                Ok(()) if let Some(to) = planned.target() => return Ok(Some((rx, to))),
                Ok(()) => {}
                Err(_) => moves.postpone(),
            }
        }
        rt::yield_if_needed().await;
    }
    Ok(None)
}

/// Handles a request. It `is_behind` if earlier responses were outstanding when it began.
async fn answer(replies: Rc<Replies>, request: RequestContext, is_behind: bool) -> TracedAnswer {
    let (answer, mut trace) = dispatch::answer(request).await;
    let bytes = answer.len();
    replies.unsent.set(replies.unsent.get() + bytes);
    replies.running.update(|count| count - 1);
    if replies.are_ready() {
        replies.changed.notify_all();
    }
    trace.set_response_bytes(bytes);
    if matches!(answer, Answer::Silence) {
        std::mem::take(&mut trace).end_now();
    } else if is_behind {
        trace.rename(Stage::Earlier);
    }
    (answer, trace)
}

/// Sends responses, and returns `tx` after the last one.
async fn write(replies: Rc<Replies>, mut tx: ConnTx, liveness: Rc<Liveness>) -> Option<ConnTx> {
    let mut traces = Vec::new();
    loop {
        let mut next = replies.first().await;
        if next.is_none() {
            return Some(tx);
        }
        let (mut bytes, mut parts, mut held, mut closes) = (0, Vec::new(), Vec::new(), false);
        // One commit completes several produce requests, and a send costs more than their
        // responses.
        let mut begun = None;
        while let Some((answer, trace)) = next {
            bytes += answer.len();
            if trace.stage() == Some(Stage::Earlier) {
                trace.enter_at(Stage::Send, *begun.get_or_insert_with(rt::now));
            }
            if matches!(answer, Answer::Send(..)) && trace.stage().is_some() {
                traces.push(trace);
            }
            match answer {
                Answer::Send(first, memory) if parts.is_empty() => (parts, held) = (first, memory),
                Answer::Send(more, memory) => {
                    parts.extend(more);
                    held.extend(memory);
                }
                Answer::Silence => {}
                Answer::Close => closes = true,
                Answer::Reset => {
                    liveness.closer().reset();
                    closes = true;
                }
            }
            next = if closes || parts.len() >= JOINED_PARTS_MAX { None } else { replies.take_produced() };
        }
        if !parts.is_empty() {
            let has_failed = liveness.sending(!held.is_empty(), tx.write(parts)).await.is_err();
            closes |= has_failed;
            if !has_failed && !traces.is_empty() {
                let now = rt::now();
                traces.drain(..).for_each(|trace| trace.end(now));
            }
            drop(held);
            replies.unsent.set(replies.unsent.get() - bytes);
            replies.changed.notify_all();
        }
        if closes {
            break;
        }
    }
    liveness.shut_down();
    None
}
