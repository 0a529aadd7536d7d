//! One end of an open connection, as the layers above use it.
//!
//! Both ends can send messages and requests. A layer that receives something can therefore respond
//! on the same connection, without knowing the address of the other broker.
//!
//! `transport` is the stream of bytes, `handshake` opens it, and `driver` has its tasks. `outbox`
//! holds what waits to be sent, and [`calls`] the requests without a response. `usage` shows
//! whether the connection is idle.

pub mod calls;
pub(crate) mod driver;
pub(crate) mod handshake;
pub(crate) mod outbox;
pub(crate) mod transport;
pub(crate) mod usage;

use std::cell::{Cell, RefCell};
use std::io;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_model::{FormatLevel, ShardId};
use ailurus_rt as rt;

use crate::channel::Channel;
use crate::connection::calls::{CallOutcome, Calls, Served};
use crate::connection::outbox::Outbox;
use crate::connection::usage::ConnectionUsage;
use crate::protocol::frame::{Content, FrameError, ItemKind, Received};
use crate::protocol::hello::{PeerIdentity, PeerLimits};
use crate::stats::RpcStats;

/// The other end of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remote {
    /// The broker.
    pub broker: PeerIdentity,
    /// The shard.
    pub shard: ShardId,
}

/// The reason why a message was not sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unsent {
    /// There is no connection.
    #[error("there is no connection to the broker")]
    Unconnected,
    /// The queue of the connection is full.
    #[error("too many bytes wait to be sent to the broker")]
    Full,
    /// The other broker accepts no message of this size.
    #[error("the message is larger than the broker accepts")]
    TooLarge,
}

/// The reason why a request has no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// There was no connection until the deadline. The request was not sent.
    #[error("there is no connection to the broker: {0}")]
    Unconnected(String),
    /// The connection ended or the deadline passed after the request was sent. The other broker may
    /// have carried it out.
    #[error("the broker has not responded: {0}")]
    Unanswered(String),
    /// The request or its response is larger than one of the brokers accepts.
    #[error("the request or its response is larger than the broker accepts")]
    TooLarge,
    /// The other broker does not serve such requests, or not yet.
    #[error("the broker does not serve this request, or not yet")]
    Unserved,
}

/// The reason why a connection has ended.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum CloseReason {
    /// The other end closed the connection, or its process has ended.
    #[error("the other end closed the connection")]
    Closed,
    /// The operating system reported an error.
    #[error("{0}")]
    Lost(String),
    /// The other end does not respond any more, or the network is interrupted.
    #[error("the other end confirmed no data for {} ms", .0.as_millis())]
    Silent(Duration),
    /// The other end has sent something that this protocol does not allow.
    #[error("the other end violates the protocol: {0}")]
    Fault(#[from] FrameError),
    /// The same shard of the same broker has opened a newer connection.
    #[error("a newer connection has replaced it")]
    Replaced,
    /// This broker stops, or the other broker has left the cluster.
    #[error("closed by this broker")]
    Here,
}

impl From<io::Error> for CloseReason {
    fn from(error: io::Error) -> Self {
        CloseReason::Lost(error.to_string())
    }
}

/// Which end has opened a connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Opened {
    /// This end.
    Here,
    /// The other end, which looked for this broker by its id, or only by an address.
    There { by_id: bool },
}

/// What has arrived from the other end.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ReceiveProgress {
    /// Number of frames that have begun to arrive.
    pub(crate) frames: u64,
    /// Number of bytes whose arrival the other end has confirmed.
    pub(crate) confirmed: u64,
}

/// One end of an open connection to a shard of another broker.
pub struct Connection {
    remote: Remote,
    opened: Opened,
    /// The limits that this end has announced.
    own: PeerLimits,
    /// The limits of the other end.
    theirs: PeerLimits,
    pub(crate) outbox: Outbox,
    pub(crate) calls: Calls,
    pub(crate) served: Served,
    closer: rt::Closer,
    ended: RefCell<Option<CloseReason>>,
    /// Notified when `ended` is set.
    has_ended: Notify,
    pub(crate) progress: Cell<ReceiveProgress>,
    /// Number of sent bytes up to the end of the last frame with items.
    pub(crate) items_end: Cell<u64>,
    pub(crate) usage: ConnectionUsage,
    pub(crate) stats: Rc<RpcStats>,
}

impl Connection {
    /// Creates one end of a connection. `own` are the limits that this end has announced, and
    /// `theirs` those of the other end.
    pub(crate) fn new(
        remote: Remote,
        opened: Opened,
        (own, theirs): (PeerLimits, PeerLimits),
        queue_bytes_max: u64,
        closer: rt::Closer,
        stats: Rc<RpcStats>,
    ) -> Rc<Connection> {
        Rc::new(Connection {
            remote,
            opened,
            own,
            theirs,
            outbox: Outbox::new(queue_bytes_max),
            // The requests of this end also wait in its own memory.
            calls: Calls::new(theirs.calls_bytes_max.min(own.calls_bytes_max)),
            served: Served::new(own.calls_bytes_max),
            closer,
            ended: RefCell::new(None),
            has_ended: Notify::new(),
            progress: Cell::default(),
            items_end: Cell::new(0),
            usage: ConnectionUsage::default(),
            stats,
        })
    }

    /// Returns the other end.
    pub fn remote(&self) -> &Remote {
        &self.remote
    }

    /// Returns the highest format level whose messages the other end reads.
    pub fn level_max(&self) -> FormatLevel {
        self.theirs.level_max
    }

    /// Returns whether both ends read the messages of `level`.
    pub fn supports(&self, level: FormatLevel) -> bool {
        self.own.level_max.min(self.theirs.level_max) >= level
    }

    /// Returns which end has opened the connection.
    pub(crate) fn opened(&self) -> Opened {
        self.opened
    }

    /// Returns whether the connection has ended.
    pub fn is_ended(&self) -> bool {
        self.ended.borrow().is_some()
    }

    /// Sends a message, or refuses it if it would have to wait for space in the queue.
    ///
    /// Messages of one connection arrive in the order in which they were sent, each at most once.
    ///
    /// # Errors
    /// [`Unsent`]. The message is dropped.
    pub fn send(&self, channel: Channel, message: Content) -> Result<(), Unsent> {
        self.check(&message)?;
        let Some(space) = self.outbox.try_reserve(&message) else {
            self.stats.dropped_full.add(1);
            return Err(Unsent::Full);
        };
        self.outbox.push_message(ItemKind::Message { channel: channel.code() }, message, space);
        Ok(())
    }

    /// Like [`Connection::send`], but waits for space in the queue.
    ///
    /// # Errors
    /// [`Unsent::TooLarge`], or [`Unsent::Unconnected`] if the connection ends before there is
    /// space.
    pub async fn send_or_wait(&self, channel: Channel, message: Content) -> Result<(), Unsent> {
        self.check(&message)?;
        let space = self.outbox.reserve(&message).await;
        self.check(&message)?;
        self.outbox.push_message(ItemKind::Message { channel: channel.code() }, message, space);
        Ok(())
    }

    fn check(&self, message: &Content) -> Result<(), Unsent> {
        if self.is_ended() {
            self.stats.dropped_unconnected.add(1);
            return Err(Unsent::Unconnected);
        }
        if message.bytes() as u64 > u64::from(self.theirs.message_bytes_max) {
            return Err(Unsent::TooLarge);
        }
        Ok(())
    }

    /// Sends a request and waits for its response, without a deadline. If the future is dropped,
    /// the other end receives a cancellation of the request.
    ///
    /// `response_bytes_max` limits the response. While the other end works on many requests, the
    /// call waits before it sends this one.
    ///
    /// # Errors
    /// [`CallError`]
    pub async fn call(
        &self,
        channel: Channel,
        request: Content,
        response_bytes_max: u32,
    ) -> Result<Received, CallError> {
        let is_too_large = request.bytes() as u64 > u64::from(self.theirs.message_bytes_max);
        if is_too_large || response_bytes_max > self.own.message_bytes_max.min(self.theirs.message_bytes_max) {
            return Err(CallError::TooLarge);
        }
        let cost = calls::cost(request.bytes(), response_bytes_max);
        let space = self.calls.reserve(cost).await;
        if let Some(end) = self.end_reason() {
            return Err(CallError::Unconnected(end.to_string()));
        }
        let (id, response) = self.calls.begin(space, response_bytes_max);
        self.outbox.push_call(ItemKind::Request { channel: channel.code(), id, response_bytes_max }, request, None);
        let _cancellation = Cancellation { connection: self, id };
        match response.await {
            Ok((CallOutcome::Served, response)) => Ok(response),
            Ok((CallOutcome::Unserved, _)) => Err(CallError::Unserved),
            Ok((CallOutcome::TooLarge, _)) => Err(CallError::TooLarge),
            Ok((CallOutcome::Cancelled, _)) => Err(CallError::Unanswered("it has cancelled the request".to_owned())),
            Err(_) => {
                let end = self.end_reason().expect("only the end of the connection drops a request without a response");
                Err(CallError::Unanswered(end.to_string()))
            }
        }
    }

    /// Asks the other end for a confirmation, without which the connection ends.
    pub(crate) fn probe(&self) {
        if self.supports(FormatLevel::THIRD) {
            self.usage.need_confirmation();
            self.outbox.request_probe();
        }
    }

    /// Ends the connection, unless it has ended before. Everything that waits is dropped, and all
    /// requests fail.
    pub(crate) fn end(&self, reason: CloseReason) {
        if self.is_ended() {
            return;
        }
        self.ended.replace(Some(reason));
        self.closer.shutdown();
        self.outbox.close();
        self.calls.clear();
        self.served.clear();
        self.has_ended.notify_all();
    }

    /// Waits until the connection has ended, and returns the reason.
    pub(crate) async fn until_ended(&self) -> CloseReason {
        self.has_ended.until(|| self.end_reason()).await
    }

    /// Returns the reason why the connection has ended, or `None` if it is open.
    pub(crate) fn end_reason(&self) -> Option<CloseReason> {
        self.ended.borrow().clone()
    }

    /// Returns the limits that this end has announced.
    pub(crate) fn own_limits(&self) -> PeerLimits {
        self.own
    }

    /// Returns the number of bytes that have arrived.
    pub(crate) fn received(&self) -> u64 {
        self.closer.received()
    }

    /// Returns the number of bytes that were sent, as the other end counts them when they arrive.
    pub(crate) fn sent(&self) -> u64 {
        self.closer.sent()
    }
}

/// Tells the other end that the response to a request is no longer needed, unless it has arrived.
struct Cancellation<'a> {
    connection: &'a Connection,
    id: u32,
}

impl Drop for Cancellation<'_> {
    fn drop(&mut self) {
        if self.connection.calls.abandon(self.id) {
            self.connection.outbox.push_call(ItemKind::Cancel { id: self.id }, Content::default(), None);
        }
    }
}
