//! The data by which the shard's sweeper judges a connection: whether its client still sends and
//! reads.
//!
//! A connection is closed when no byte has moved for `connections.max.idle.ms`. It is closed
//! earlier if it holds memory for which other connections wait, and its request arrives too slowly
//! ([`PACE`]) or its client does not read the response ([`TAKE_PERIOD`]).

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use ailurus_base::sync::Semaphore;
use ailurus_rt::{self as rt, Closer, Instant, Memory, StopRequest};

use crate::connection::client_context::ClientContext;

/// The rate in bytes per second at which a frame that is received in parts must arrive while other
/// frames wait for memory. Even a slow telephone line is faster.
const PACE: u64 = 4 << 10;

/// How far a frame may fall behind [`PACE`]. Lost packets may stop a line for several seconds,
/// however fast it is otherwise.
const BEHIND_MAX: Duration = Duration::from_secs(4);

/// While there is too little memory for responses, a client must read some part of a response that
/// holds memory at least this often.
const TAKE_PERIOD: Duration = Duration::from_secs(20);

/// Whether the client of one connection still sends and reads, as the sweeper sees it.
pub(crate) struct Liveness {
    /// When bytes last moved, and how many bytes had been sent and received by then.
    quiet: Cell<(Instant, u64)>,
    /// Set while the connection waits for the client to send, or is [paused](Liveness::paused).
    reading: Cell<bool>,
    /// Set while the connection waits for the client to read a response.
    writing: Cell<bool>,
    /// The pace of the frame that is being received in parts, if there is one.
    pace: RefCell<Option<FramePace>>,
    /// Set if the response that is being sent holds memory for responses.
    holding: Cell<bool>,
    gone: StopRequest,
    closer: Closer,
    /// The client, once it is authenticated.
    client: Option<Rc<ClientContext>>,
}

/// How fast a frame arrives.
struct FramePace {
    memory: Rc<Memory>,
    /// The allowance of the frame's principal, if the frame holds a part of it.
    allowance: Option<Rc<Semaphore>>,
    /// When the pace was last checked, and how many bytes the connection had received by then.
    seen: (Instant, u64),
    behind: Behind,
}

/// How far a frame is behind [`PACE`]: the time that has passed, less the time that its bytes may
/// take. A frame cannot get ahead, so a client that stops is noticed soon after a fast start, too.
#[derive(Clone, Copy, Default)]
struct Behind(Duration);

impl Behind {
    /// Counts `bytes` that arrived within `passed`. Returns whether the frame is too slow.
    fn count(&mut self, passed: Duration, bytes: u64) -> bool {
        let allowed = Duration::from_millis(bytes.saturating_mul(1000) / PACE);
        self.0 = (self.0 + passed).saturating_sub(allowed);
        self.0 > BEHIND_MAX
    }
}

impl Liveness {
    pub(crate) fn new(closer: Closer) -> Self {
        Liveness {
            quiet: Cell::new((rt::now(), 0)),
            reading: Cell::new(false),
            writing: Cell::new(false),
            pace: RefCell::new(None),
            holding: Cell::new(false),
            gone: StopRequest::new(),
            closer,
            client: None,
        }
    }

    /// Returns the liveness of a connection that is not idle while a quota makes `client` wait.
    pub(crate) fn of_client(closer: Closer, client: Rc<ClientContext>) -> Self {
        Liveness { client: Some(client), ..Liveness::new(closer) }
    }

    /// Returns whether no byte has moved for `most` although the client should send or read. The
    /// sweeper must call this in every round.
    pub(crate) fn is_idle(&self, now: Instant, most: Option<Duration>) -> bool {
        let moved = self.closer.received() + self.closer.sent();
        let (since, before) = self.quiet.get();
        if moved != before || !(self.reading.get() || self.writing.get()) {
            self.quiet.set((now, moved));
            return false;
        }
        let since = self.client.as_ref().map_or(since, |client| since.max(client.throttle().muted_until()));
        most.is_some_and(|most| now - since >= most)
    }

    /// Requires the connection's frame to keep [`PACE`] while other frames wait for `memory` or
    /// `allowance`. Has no effect if a pace is required already.
    pub(crate) fn begin_pace(&self, memory: &Rc<Memory>, allowance: Option<&Rc<Semaphore>>) {
        let seen = || (rt::now(), self.closer.received());
        let begin = || FramePace {
            memory: memory.clone(),
            allowance: allowance.cloned(),
            seen: seen(),
            behind: Behind::default(),
        };
        self.pace.borrow_mut().get_or_insert_with(begin);
    }

    /// Ends the requirement of [`Liveness::begin_pace`], because the frame is complete or waits for
    /// memory itself.
    pub(crate) fn end_pace(&self) {
        self.pace.replace(None);
    }

    /// Returns whether the connection's frame arrives too slowly while other frames wait for its
    /// memory. The sweeper must call this in every round.
    pub(crate) fn is_too_slow(&self, now: Instant) -> bool {
        let mut pace = self.pace.borrow_mut();
        let Some(pace) = pace.as_mut() else { return false };
        let received = self.closer.received();
        let (since, before) = std::mem::replace(&mut pace.seen, (now, received));
        if pace.memory.waiting() == 0 && pace.allowance.as_ref().is_none_or(|allowance| allowance.waiting() == 0) {
            // No request waits for memory, so a slow client harms no others.
            pace.behind = Behind::default();
            return false;
        }
        pace.behind.count(now - since, received.saturating_sub(before))
    }

    /// Returns whether the client has read no byte for [`TAKE_PERIOD`] of a response that holds
    /// memory. Call [`Liveness::is_idle`] first, because it records when bytes moved.
    pub(crate) fn ignores_answer(&self, now: Instant) -> bool {
        self.holding.get() && self.writing.get() && now - self.quiet.get().0 >= TAKE_PERIOD
    }

    /// Ends the connection's reads and writes, and drops its requests.
    pub(crate) fn shut_down(&self) {
        self.gone.request();
        self.closer.shutdown();
    }

    /// Like [`Liveness::shut_down`], but so that the client asks again elsewhere; see
    /// [`RequestContext::closing_answer`](crate::request::RequestContext::closing_answer).
    pub(crate) fn send_away(&self) {
        if self.client.as_ref().is_some_and(|client| client.awaits_first_response()) {
            self.closer.reset();
        }
        self.shut_down();
    }

    /// Returns the signal that ends the work in [`Liveness::unless_gone`].
    pub(crate) fn end(&self) -> StopRequest {
        self.gone.clone()
    }

    /// Runs `work`. Returns `None` if the connection is shut down before `work` ends.
    ///
    /// The caller pins `work`, because a future that is passed by value takes its memory twice.
    pub(crate) async fn unless_gone<F: Future>(&self, mut work: Pin<&mut F>) -> Option<F::Output> {
        let mut gone = pin!(self.gone.requested());
        poll_fn(|context| match work.as_mut().poll(context) {
            Poll::Ready(done) => Poll::Ready(Some(done)),
            Poll::Pending => gone.as_mut().poll(context).map(|()| None),
        })
        .await
    }

    /// Runs `receive`, during which the connection waits for the client to send.
    pub(crate) async fn reading<F: Future>(&self, receive: F) -> F::Output {
        self.reading.set(true);
        let received = receive.await;
        self.reading.set(false);
        received
    }

    /// Runs `wait`, during which the connection is not read because of its earlier requests. This
    /// time counts as idle, because the broker cannot notice whether the client has gone.
    pub(crate) async fn paused<F: Future>(&self, wait: F) -> F::Output {
        self.reading(wait).await
    }

    /// Runs `send`, during which the connection waits for the client to read. `holds_memory` says
    /// whether the response holds memory for responses.
    pub(crate) async fn sending<F: Future>(&self, holds_memory: bool, send: F) -> F::Output {
        self.writing.set(true);
        self.holding.set(holds_memory);
        let sent = send.await;
        self.writing.set(false);
        sent
    }

    /// Returns the client, once it is authenticated.
    pub(crate) fn client(&self) -> Option<&ClientContext> {
        self.client.as_deref()
    }

    /// Returns the handle that counts the connection's bytes and can close it.
    pub(crate) fn closer(&self) -> &Closer {
        &self.closer
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns after how many seconds a client is too slow that sends these bytes, one number a
    /// second.
    fn too_slow_after(bytes: impl IntoIterator<Item = u64>) -> Option<usize> {
        let mut behind = Behind::default();
        bytes.into_iter().position(|bytes| behind.count(Duration::from_secs(1), bytes)).map(|place| place + 1)
    }

    #[test]
    fn slow_clients_and_short_pauses_are_accepted() {
        assert_eq!(too_slow_after([PACE; 600]), None);
        let with_pauses = [[100 << 10, 0, 0, 0, 0]; 100];
        assert_eq!(too_slow_after(with_pauses.into_iter().flatten()), None);
    }

    #[test]
    fn clients_that_stop_or_send_too_slowly_are_detected() {
        assert_eq!(too_slow_after([0; 10]), Some(5));
        assert_eq!(too_slow_after([10 << 20, 0, 0, 0, 0, 0, 0]), Some(6), "the fast start is no credit");
        assert_eq!(too_slow_after([PACE / 2; 600]), Some(9));
    }
}
