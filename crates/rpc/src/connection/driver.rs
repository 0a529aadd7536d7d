//! The tasks of an open connection: one reads, one writes, and one checks that the other end still
//! responds.

use std::convert::Infallible;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Units;
use ailurus_model::FormatLevel;
use ailurus_rt::{self as rt, TaskClass};
use bytes::Bytes;

use crate::channel::PROBE_CODE;
use crate::connection::calls::{self, CallOutcome};
use crate::connection::outbox::frame_bytes_max;
use crate::connection::transport::{TransportReader, TransportStream, TransportWriter};
use crate::connection::{CloseReason, Connection, ReceiveProgress};
use crate::core::Core;
use crate::handlers::Handlers;
use crate::protocol::frame::{Content, FrameError, HEAD_BYTES, Head, Item, ItemKind, Received};

/// Number of checks within the time after which a silent connection is closed.
const CHECKS: u32 = 4;
/// An idle connection is probed after this time, so that firewalls keep it open.
const IDLE_TIME_MAX: Duration = Duration::from_secs(30);
/// A frame that arrives in many parts must grow by this much from one check to the next.
const PACE_BYTES_MIN: u64 = 16 << 10;

/// Ends the connection when the task that runs it is dropped.
struct CloseOnDrop {
    core: Rc<Core>,
    connection: Rc<Connection>,
}

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.connection.end(CloseReason::Here);
        self.core.remove(&self.connection);
        self.core.stats.ended.add(1);
    }
}

/// Runs a connection until it ends. If the future is dropped, the connection is closed.
pub(crate) async fn run(core: Rc<Core>, connection: Rc<Connection>, TransportStream { rx, tx }: TransportStream) {
    core.add(&connection);
    let _running = CloseOnDrop { core: core.clone(), connection: connection.clone() };
    let Ok(_pass) = core.handlers.tasks.enter() else { return };
    let _writing = rt::spawn(TaskClass::Raft, write(connection.clone(), tx));
    let _checking = rt::spawn(TaskClass::Raft, check(connection.clone(), core.config.silence_max));
    let Err(end) = read(&connection, &core.handlers, rx).await;
    connection.end(end);
}

/// Sends frames until the connection ends.
async fn write(connection: Rc<Connection>, mut tx: TransportWriter) {
    while connection.outbox.until_filled().await {
        // The other tasks of this turn add to the same frame.
        rt::yield_now().await;
        let frame = connection.outbox.next_frame();
        connection.stats.frames_sent.add(1);
        connection.stats.items_sent.add(frame.items);
        let has_items = frame.items > 0;
        if has_items {
            connection.usage.need_confirmation();
            connection.usage.begin_transfer();
        }
        if let Err(error) = tx.write(frame.writer.finish(connection.received())).await {
            connection.end(error.into());
        }
        if has_items {
            connection.items_end.set(connection.sent());
            connection.usage.end_transfer();
        }
        drop(frame.space);
    }
}

/// Ends the connection if the other end does not confirm what this end sends.
///
/// An idle connection has no checks, because two brokers may have one connection for each pair of
/// their shards. Its failure is noticed as soon as it is used.
async fn check(connection: Rc<Connection>, silence_max: Duration) {
    // The handshake has not been confirmed yet.
    connection.usage.need_confirmation();
    while check_until_idle(&connection, silence_max).await {
        if rt::timeout_lazily(IDLE_TIME_MAX, connection.usage.until_used()).await.is_err() {
            connection.probe();
        }
    }
    rt::rare!("rpc: the other end of a connection is silent");
    connection.end(CloseReason::Silent(silence_max));
}

/// Returns true when all items are confirmed and no request is open, or false if the other end
/// confirms nothing for `silence_max`.
///
/// Until then, this end sends at least one frame between two checks. So there is always something
/// to confirm, and a confirmation proves that both directions work. While an end sends a long
/// frame, it cannot confirm anything, and the arriving bytes of this frame count instead.
async fn check_until_idle(connection: &Connection, silence_max: Duration) -> bool {
    let (mut progress, mut received, mut silent) = (connection.progress.get(), connection.received(), 0);
    let (may_idle, mut has_probed) = (connection.supports(FormatLevel::THIRD), false);
    // The checks are counted, not the time. After a pause of this process, the other end therefore
    // has time to confirm.
    while silent < CHECKS {
        rt::sleep_coarse(silence_max / CHECKS).await;
        let (before, now) = (progress, connection.progress.get());
        let is_in_frame = now.frames == before.frames && connection.received() >= received + PACE_BYTES_MIN;
        let has_progress = now.confirmed > before.confirmed || is_in_frame;
        (progress, received) = (now, connection.received());
        let (needs_confirmation, owes_confirmation) = connection.usage.take();
        let is_used = needs_confirmation || !may_idle || !connection.calls.is_empty() || !connection.served.is_empty();
        // A confirmation may be a late one, of earlier bytes.
        let has_unconfirmed_items = now.confirmed < connection.items_end.get();
        has_probed = is_used || has_unconfirmed_items || (has_probed && !has_progress);
        if !has_probed {
            if owes_confirmation {
                connection.outbox.request_frame();
            }
            return true;
        }
        silent = if has_progress { 0 } else { silent + 1 };
        if may_idle { connection.outbox.request_probe() } else { connection.outbox.request_frame() }
    }
    false
}

/// Takes frames until the connection ends.
async fn read(
    connection: &Rc<Connection>,
    handlers: &Handlers,
    mut rx: TransportReader,
) -> Result<Infallible, CloseReason> {
    let frame_bytes_max = frame_bytes_max(connection.own_limits().message_bytes_max);
    loop {
        let head = rx.read(HEAD_BYTES).await?.ok_or(CloseReason::Closed)?;
        let head = Head::decode(&head, frame_bytes_max)?;
        let ReceiveProgress { frames, confirmed } = connection.progress.get();
        connection.progress.set(ReceiveProgress { frames: frames + 1, confirmed: confirmed.max(head.received) });
        let body = match head.body_bytes() {
            0 => Bytes::new(),
            bytes => {
                connection.usage.owe_confirmation();
                connection.usage.begin_transfer();
                let body = rx.read(bytes as usize).await?.ok_or(CloseReason::Closed)?;
                connection.usage.end_transfer();
                body
            }
        };
        connection.stats.frames_received.add(1);
        for item in head.items(body)? {
            // A read may have completed just before the connection ended.
            if let Some(end) = connection.end_reason() {
                return Err(end);
            }
            take(connection, handlers, item?)?;
            rt::yield_if_needed().await;
        }
    }
}

fn take(connection: &Rc<Connection>, handlers: &Handlers, item: Item) -> Result<(), FrameError> {
    if matches!(item.kind, ItemKind::Message { channel: PROBE_CODE }) {
        return Ok(());
    }
    connection.stats.items_received.add(1);
    match item.kind {
        ItemKind::Message { channel } => match handlers.for_messages(channel) {
            Some(handle) => handle(connection, item.content),
            None => connection.stats.unserved.add(1),
        },
        ItemKind::Request { channel, id, response_bytes_max } => {
            begin(connection, handlers, item.content, channel, id, response_bytes_max)?;
        }
        ItemKind::Response { id, outcome } => {
            let outcome =
                CallOutcome::from_code(outcome).ok_or(FrameError::Malformed("a response has no known outcome"))?;
            connection.calls.finish(id, outcome, item.content)?;
        }
        ItemKind::Cancel { id } => {
            // A request that has just ended already has its response.
            if let Some((_task, space)) = connection.served.end(id) {
                respond(connection, id, CallOutcome::Cancelled, Content::default(), space);
            }
        }
    }
    Ok(())
}

/// Starts to serve a request of the other end.
fn begin(
    connection: &Rc<Connection>,
    handlers: &Handlers,
    request: Received,
    channel: u8,
    id: u32,
    response_bytes_max: u32,
) -> Result<(), FrameError> {
    if response_bytes_max > connection.own_limits().message_bytes_max {
        return Err(FrameError::Malformed("a request asks for a response beyond the limit for messages"));
    }
    let space = connection.served.admit(calls::cost(request.bytes(), response_bytes_max));
    let space = space.ok_or(FrameError::Malformed("the requests exceed the limit for calls"))?;
    let Some((channel, handle)) = handlers.for_requests(channel) else {
        connection.stats.unserved.add(1);
        respond(connection, id, CallOutcome::Unserved, Content::default(), space);
        return Ok(());
    };
    // The gate closes when all connections end, so nothing waits for a response any more.
    let Ok(pass) = handlers.tasks.enter() else { return Ok(()) };
    let (response, this) = (handle(connection, request, response_bytes_max), connection.clone());
    // The function may have ended the connection. Nothing would cancel the task then.
    if connection.is_ended() {
        return Ok(());
    }
    let task = rt::spawn(channel.class(), async move {
        let _pass = pass;
        let response = response.await;
        let Some((task, space)) = this.served.end(id) else { return };
        task.detach();
        match response.bytes() as u64 <= u64::from(response_bytes_max) {
            true => respond(&this, id, CallOutcome::Served, response, space),
            false => respond(&this, id, CallOutcome::TooLarge, Content::default(), space),
        }
    });
    let is_new = connection.served.begin(id, task, space);
    if is_new { Ok(()) } else { Err(FrameError::Malformed("two requests have the same id")) }
}

fn respond(connection: &Connection, id: u32, outcome: CallOutcome, response: Content, space: Units) {
    connection.outbox.push_call(ItemKind::Response { id, outcome: outcome.code() }, response, Some(space));
}
