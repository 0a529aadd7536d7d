//! The listener for other brokers. It reads the handshake of each connection, and moves the
//! connection to the shard that the other broker asks for.

use std::future::{Future, poll_fn};
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use ailurus_rt::net::Unauthenticated;
use ailurus_rt::{self as rt, Conn, Gate, Lane, Listener, Sharded, StopRequest, TaskClass};

use crate::connection::driver::run;
use crate::connection::handshake::{self, OpenError};
use crate::connection::transport::{TransportStream, TransportWriter};
use crate::connection::{CloseReason, Connection, Opened, Remote};
use crate::core::Core;
use crate::protocol::admission::{AcceptorFacts, judge, name};
use crate::protocol::hello::{Hello, Welcome};
use crate::rpc::Rpc;

/// Connections whose handshake may be in progress at the same time. Each of them takes a few KiB,
/// or up to [`rt::net::TLS_HANDSHAKE_MEMORY_MAX`] with TLS, for at most
/// [`crate::RpcConfig::opening_max`]. Beyond this limit, the address with the most loses its
/// oldest.
const HANDSHAKES_MAX: usize = 256;

/// The largest message of a sender that names no cluster. It only probes and joins, and sends no
/// record batches.
const ANONYMOUS_MESSAGE_BYTES_MAX: u32 = 768 << 10;

/// The listener for other brokers.
pub struct Server {
    shards: Sharded<Rpc>,
    addr: SocketAddr,
    stop: StopRequest,
    /// Entered by each handshake that is in progress.
    handshakes: Gate,
    accepting: rt::Task<()>,
}

impl Server {
    /// Accepts connections for `shards` until [`Server::stop`] is called.
    pub fn start(shards: Sharded<Rpc>, listener: Listener) -> Server {
        let (addr, stop, handshakes) = (listener.local_addr(), StopRequest::new(), Gate::new());
        let (core, places) = (shards.local().core.clone(), Rc::new(Unauthenticated::default()));
        let serve = {
            let (stop, handshakes) = (stop.clone(), handshakes.clone());
            move |conn: Conn| {
                let (core, stop, pass) = (core.clone(), stop.clone(), handshakes.enter());
                let (host, displaced) = (conn.peer().ip(), StopRequest::new());
                let place = places.enter(host, displaced.clone(), HANDSHAKES_MAX);
                async move {
                    let Ok(_pass) = pass else { return };
                    unless(&stop, unless(&displaced, greet(shards, &core, conn))).await;
                    if !place.leave() {
                        core.note_refusal(host, "too many handshakes are in progress");
                    }
                }
            }
        };
        let accepting = rt::spawn(TaskClass::Raft, listener.serve_here(Lane::Raft, stop.clone(), serve));
        Server { shards, addr, stop, handshakes, accepting }
    }

    /// Returns the address of the listener, with the port that the operating system selected.
    pub fn local_addr(&self) -> SocketAddr {
        self.addr
    }

    /// Stops accepting connections. Must be called on the shard that started the server, before
    /// the parts of the shards are closed ([`Rpc::close`]) and stopped.
    pub async fn stop(self) {
        self.stop.request();
        self.accepting.await;
        self.handshakes.close().await;
        // The last connections may still be on their way to their shards. A call behind them waits
        // until they have arrived.
        self.shards.map(Lane::Raft, |_| ()).await;
    }
}

/// Runs `future` until it is done or `stop` is requested.
async fn unless(stop: &StopRequest, future: impl Future<Output = ()>) {
    let (mut stopped, mut future) = (pin!(stop.requested()), pin!(future));
    poll_fn(|context| match stopped.as_mut().poll(context) {
        Poll::Ready(()) => Poll::Ready(()),
        Poll::Pending => future.as_mut().poll(context),
    })
    .await;
}

/// Reads the handshake of a connection. Moves the connection to its shard, or refuses it.
async fn greet(shards: Sharded<Rpc>, core: &Core, conn: Conn) {
    let host = conn.peer().ip();
    let opening_max = core.config.opening_max;
    let (stream, hello) = match rt::timeout(opening_max, handshake::read_hello(conn, &core.config.protection)).await {
        Ok(Ok(opened)) => opened,
        // A port scanner or a health check connects and sends nothing.
        Ok(Err(error @ (OpenError::Closed | OpenError::Lost(_)))) => {
            return tracing::debug!(%host, %error, "a connection ended during its handshake");
        }
        Ok(Err(error)) => return core.note_refusal(host, &error.to_string()),
        Err(_) => return core.note_refusal(host, "the other end has sent no handshake in time"),
    };
    match judge_here(core, &hello) {
        Ok(_) if stream.has_unread() => core.note_refusal(host, "the other end has sent data before it was accepted"),
        Ok(version) => {
            let shard = hello.wanted.shard;
            stream.move_to(shard, move |stream| accept(shards.local().core.clone(), stream, hello, version));
        }
        Err(reason) => refuse(core, host, stream.tx, &reason).await,
    }
}

/// Decides on a hello with the current knowledge of this shard.
fn judge_here(core: &Core, hello: &Hello) -> Result<u16, String> {
    let (own, known) = (core.identity.borrow(), core.registration(hello.from.node));
    judge(hello, &AcceptorFacts { own: &own, shards: rt::shard_count(), level: core.level.get(), known })
}

/// Sends the reason why a connection is not accepted to its other end.
async fn refuse(core: &Core, host: IpAddr, mut tx: TransportWriter, reason: &str) {
    core.note_refusal(host, reason);
    let refusal = tx.write(vec![Welcome::refuse(reason)]);
    // The connection is closed in any case.
    _ = rt::timeout(core.config.opening_max, refusal).await;
}

/// Accepts a connection on the shard that it is for, and runs it until it ends.
async fn accept(core: Rc<Core>, mut stream: TransportStream, hello: Hello, version: u16) {
    let host = stream.peer().ip();
    // This shard may know of a change that has not reached the listener's shard yet.
    if let Err(reason) = judge_here(&core, &hello) {
        return refuse(&core, host, stream.tx, &reason).await;
    }
    if !core.has_place() {
        return refuse(&core, host, stream.tx, "the shard has too many connections of other brokers").await;
    }
    let mut limits = core.limits();
    if hello.from.cluster.is_none() {
        limits.message_bytes_max = limits.message_bytes_max.min(ANONYMOUS_MESSAGE_BYTES_MAX);
    }
    let welcome = Welcome { version, from: core.identity.borrow().clone(), limits };
    let is_sent = rt::timeout(core.config.opening_max, stream.tx.write(vec![welcome.encode()])).await;
    if !matches!(is_sent, Ok(Ok(()))) {
        return tracing::debug!(%host, "a connection ended during its handshake");
    }
    if *core.identity.borrow() != welcome.from || judge_here(&core, &hello).is_err() {
        return core.note_refusal(host, &OpenError::Outdated.to_string());
    }
    let remote = Remote { broker: hello.from, shard: hello.from_shard };
    let (limits, stats) = ((welcome.limits, hello.limits), core.stats.clone());
    let opened = Opened::There { by_id: hello.wanted.node.is_some() };
    let connection = Connection::new(remote, opened, limits, core.config.queue_bytes_max, stream.closer(), stats);
    core.stats.accepted.add(1);
    run(core.clone(), connection.clone(), stream).await;
    match connection.end_reason().expect("a connection runs until it ends") {
        CloseReason::Closed | CloseReason::Replaced | CloseReason::Here => {}
        end => core.note_problem(&name(&connection.remote().broker), &end.to_string()),
    }
}
