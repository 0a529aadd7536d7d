//! Keeps a connection to a shard of another broker open while the connection is used.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_model::{NodeId, ShardId};
use ailurus_rt::{self as rt, TaskClass};

use crate::channel::Channel;
use crate::connection::driver::run;
use crate::connection::handshake::{self, OpenError};
use crate::connection::transport::TransportStream;
use crate::connection::{CallError, CloseReason, Connection, Opened, Remote, Unsent};
use crate::core::{Core, PeerAddress};
use crate::protocol::admission;
use crate::protocol::frame::{Content, Received};
use crate::protocol::hello::{Hello, VERSIONS, Wanted};

/// The first pause between two attempts to connect. It doubles with each attempt.
const PAUSE_MIN: Duration = Duration::from_millis(20);

/// How a broker is found.
#[derive(Clone, Debug)]
pub(crate) enum Destination {
    /// By its id, with the address that this shard knows at the time of the attempt.
    Broker(NodeId),
    /// By an address. Any broker may answer there.
    Address(PeerAddress),
}

/// A shard of another broker.
///
/// The connection is opened when the peer is created, and again after it was lost, as soon as
/// something is sent. Dropping the peer closes it.
pub struct Peer {
    state: Rc<PeerState>,
    _connecting: rt::Task<()>,
}

struct PeerState {
    core: Rc<Core>,
    destination: Destination,
    shard: ShardId,
    connection: RefCell<Option<Rc<Connection>>>,
    /// Why there is no connection.
    problem: RefCell<String>,
    /// Number of attempts to connect that found no process at the broker's port.
    refusals: Cell<u64>,
    /// Something was to be sent since the last attempt to connect.
    is_wanted: Cell<bool>,
    wanted: Notify,
    /// An attempt to connect has ended.
    attempted: Notify,
}

impl Peer {
    pub(crate) fn new(core: Rc<Core>, destination: Destination, shard: ShardId) -> Peer {
        let state = Rc::new(PeerState {
            core,
            destination,
            shard,
            connection: RefCell::new(None),
            problem: RefCell::new("the connection is being opened".to_owned()),
            refusals: Cell::new(0),
            is_wanted: Cell::new(true),
            wanted: Notify::new(),
            attempted: Notify::new(),
        });
        Peer { _connecting: rt::spawn(TaskClass::Raft, stay_connected(state.clone())), state }
    }

    /// Returns the open connection, if there is one. Otherwise the next attempt to connect begins
    /// soon.
    pub fn connection(&self) -> Option<Rc<Connection>> {
        self.state.connection()
    }

    /// Waits until a connection is open. Attempts to connect continue until the future is dropped.
    pub async fn until_connected(&self) -> Rc<Connection> {
        self.state.attempted.until(|| self.connection()).await
    }

    /// Waits until an attempt to connect finds no process at the broker's port. Attempts continue
    /// while there is no connection, until the future is dropped.
    pub(crate) async fn until_refused(&self) {
        let before = self.state.refusals.get();
        let is_refused = || self.connection().is_none() && self.state.refusals.get() > before;
        self.state.attempted.until(|| is_refused().then_some(())).await;
    }

    /// Returns the reason why there is no connection.
    pub fn problem(&self) -> Option<String> {
        self.state.connection().is_none().then(|| self.state.problem.borrow().clone())
    }

    /// See [`Connection::send`]. Without a connection, the message is dropped at once.
    ///
    /// # Errors
    /// [`Unsent`]
    pub fn send(&self, channel: Channel, message: Content) -> Result<(), Unsent> {
        self.connected()?.send(channel, message)
    }

    /// See [`Connection::send_or_wait`]. Without a connection, the message is dropped at once.
    ///
    /// # Errors
    /// [`Unsent`]
    pub async fn send_or_wait(&self, channel: Channel, message: Content) -> Result<(), Unsent> {
        self.connected()?.send_or_wait(channel, message).await
    }

    fn connected(&self) -> Result<Rc<Connection>, Unsent> {
        self.connection().ok_or_else(|| {
            self.state.core.stats.dropped_unconnected.add(1);
            Unsent::Unconnected
        })
    }

    /// Sends a request and waits for its response, for at most `time_max`. Waits for a connection
    /// if there is none. See [`Connection::call`].
    ///
    /// # Errors
    /// [`CallError`]
    pub async fn call(
        &self,
        channel: Channel,
        request: Content,
        response_bytes_max: u32,
        time_max: Duration,
    ) -> Result<Received, CallError> {
        let was_connected = Cell::new(false);
        let attempts = async {
            loop {
                let connection = self.until_connected().await;
                was_connected.set(true);
                match connection.call(channel, request.clone(), response_bytes_max).await {
                    Err(CallError::Unconnected(_)) => was_connected.set(false),
                    result => return result,
                }
            }
        };
        rt::timeout(time_max, attempts).await.unwrap_or_else(|_| match was_connected.get() {
            true => Err(CallError::Unanswered(format!("no response within {} ms", time_max.as_millis()))),
            false => Err(CallError::Unconnected(self.state.problem.borrow().clone())),
        })
    }
}

impl PeerState {
    fn connection(&self) -> Option<Rc<Connection>> {
        let connection = self.connection.borrow().clone().filter(|connection| !connection.is_ended());
        if connection.is_none() {
            self.is_wanted.set(true);
            self.wanted.notify_all();
        }
        connection
    }

    /// Notes why there is no connection.
    fn note(&self, problem: String) {
        let broker = match &self.destination {
            Destination::Broker(node) => format!("broker {node}"),
            Destination::Address(address) => address.to_string(),
        };
        self.core.note_problem(&broker, &problem);
        self.problem.replace(problem);
    }

    fn hello(&self) -> Hello {
        let node = match self.destination {
            Destination::Broker(node) => Some(node),
            Destination::Address(_) => None,
        };
        Hello {
            versions: VERSIONS,
            from: self.core.identity.borrow().clone(),
            from_shard: rt::this_shard(),
            limits: self.core.limits(),
            wanted: Wanted { node, registration: self.core.registration(node), shard: self.shard },
        }
    }

    fn address(&self) -> Result<PeerAddress, OpenError> {
        match &self.destination {
            Destination::Address(address) => Ok(address.clone()),
            Destination::Broker(node) => {
                let brokers = self.core.brokers.borrow();
                let broker = brokers.get(node).ok_or(OpenError::Unknown(*node))?;
                Ok(broker.address.clone())
            }
        }
    }

    /// Tries the addresses of the broker one after the other.
    async fn open(&self) -> Result<(Rc<Connection>, TransportStream), OpenError> {
        let PeerAddress { host, port } = self.address()?;
        // There is no time limit for the resolver: a second request would wait for the same server,
        // and occupy one more thread of the small pool.
        let addresses = handshake::resolve(&host, port).await?;
        let mut last = OpenError::Lost(format!("host `{host}` has no address"));
        for address in addresses {
            let hello = self.hello();
            let opening = handshake::connect(address, &self.core.config.protection, &hello);
            match rt::timeout(self.core.config.opening_max, opening).await {
                // Such a change ends the open connections, but this one was not among them yet.
                Ok(Ok(_)) if self.hello() != hello || self.address().is_err() => return Err(OpenError::Outdated),
                Ok(Ok((stream, welcome))) => {
                    admission::check_level(&welcome.from, welcome.limits.level_max, self.core.level.get())
                        .map_err(OpenError::Refused)?;
                    let remote = Remote { broker: welcome.from, shard: self.shard };
                    let (limits, closer) = ((hello.limits, welcome.limits), stream.closer());
                    let (queue_bytes_max, stats) = (self.core.config.queue_bytes_max, self.core.stats.clone());
                    let connection = Connection::new(remote, Opened::Here, limits, queue_bytes_max, closer, stats);
                    return Ok((connection, stream));
                }
                Ok(Err(error)) => last = error,
                Err(_) => last = OpenError::Silent(self.core.config.opening_max),
            }
        }
        Err(last)
    }
}

/// Opens the connection whenever it is wanted, with a pause after each attempt.
async fn stay_connected(state: Rc<PeerState>) {
    let pause_max = state.core.config.pause_max;
    let mut pause = PAUSE_MIN;
    loop {
        state.wanted.until(|| state.is_wanted.take().then_some(())).await;
        if state.core.handlers.tasks.is_closed() {
            return;
        }
        let begun = rt::now();
        match state.open().await {
            Ok((connection, stream)) => {
                let broker = admission::name(&connection.remote().broker);
                tracing::debug!(broker, shard = state.shard.0, peer = %stream.peer(), "connected to a broker");
                state.core.stats.opened.add(1);
                state.connection.replace(Some(connection.clone()));
                state.attempted.notify_all();
                run(state.core.clone(), connection.clone(), stream).await;
                state.connection.take();
                match connection.end_reason().expect("a connection runs until it ends") {
                    end @ (CloseReason::Closed | CloseReason::Replaced | CloseReason::Here) => {
                        *state.problem.borrow_mut() = end.to_string()
                    }
                    end => state.note(end.to_string()),
                }
            }
            Err(error) => {
                state.core.stats.openings_failed.add(1);
                state.refusals.update(|count| count + u64::from(matches!(error, OpenError::NotListening(_))));
                state.note(error.to_string());
            }
        }
        // Tasks that still wait for a connection request the next attempt.
        state.attempted.notify_all();
        pause = if begun.elapsed() > 2 * pause_max { PAUSE_MIN } else { (2 * pause).min(pause_max) };
        // Brokers that lost their connections at the same moment must not all connect again at the
        // same moment.
        let pause_us = pause.as_micros() as u64;
        rt::sleep(Duration::from_micros(pause_us / 2 + rt::random_below(pause_us / 2 + 1))).await;
    }
}
