//! Peers that send garbage, too much, or nothing. They lose their connection, and the other peers
//! of the shard do not notice.

use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ailurus_model::{FormatLevel, NodeId, ShardId};
use ailurus_rpc::protocol::frame::{FrameWriter, ItemKind};
use ailurus_rpc::protocol::hello::{Hello, PeerLimits, VERSIONS, Wanted};
use ailurus_rpc::{Channel, Content, Rpc, Unsent};
use ailurus_rt::{self as rt, Conn, ConnRx, ConnTx, TaskClass};
use bytes::Bytes;
use rt::sim::{NetworkFaults, seeds};

use crate::brokers::{PORT, SECOND, host, identity, small_limits, start, world};

/// The messages of broker 1 that have arrived at broker 2.
type Heard = Arc<AtomicU64>;

/// Lets broker 1 send messages to broker 2 all the time, while `attack` runs on a third machine.
/// Fails if a message takes longer than usual.
fn during_an_attack<F: Future<Output = ()> + 'static>(seed: u64, attack: impl FnOnce() -> F + 'static) {
    let (mut world, machines) = world(seed, 3, NetworkFaults::default());
    let heard = Heard::default();
    let hears = heard.clone();
    world.start(machines[1], || async move {
        let serve = move |rpc: &Rc<Rpc>| {
            let hears = hears.clone();
            rpc.on_messages(Channel::Raft, move |_, _| _ = hears.fetch_add(1, Ordering::Relaxed));
            rpc.on_requests(Channel::Controller, |_, _, bytes_max| {
                Box::pin(async move { Content::head(vec![0; bytes_max as usize]) })
            });
        };
        let _running = start(2, 3, small_limits(), serve).await;
        std::future::pending::<()>().await;
    });
    world.start(machines[0], move || async move {
        let running = start(1, 3, small_limits(), |_| {}).await;
        let peer = running.shards.local().peer(NodeId(2), ShardId(0));
        while peer.connection().is_none() {
            rt::sleep(Duration::from_millis(5)).await;
        }
        for sent in 1.. {
            peer.send(Channel::Raft, Content::head("still here")).expect("the connection stays open");
            let begun = rt::now();
            while heard.load(Ordering::Relaxed) < sent {
                rt::sleep(Duration::from_millis(1)).await;
                assert!(begun.elapsed() < SECOND / 4, "message {sent} is delayed");
            }
        }
    });
    world.run_for(SECOND);
    let run = world.start(machines[2], attack);
    let deadline = world.now() + 120 * SECOND;
    assert!(world.run_until(deadline, || !run.is_running()), "seed {seed}: the attack ends");
    run.outcome().expect("it has ended").finished();
}

async fn connect() -> (ConnRx, ConnTx) {
    let addresses: Vec<SocketAddr> = rt::resolve(&host(2), PORT).await.expect("the name exists");
    Conn::connect(addresses[0]).await.expect("it listens").split()
}

/// Connects as shard 0 of broker 3 to shard 0 of broker 2.
async fn connect_as_broker(limits: PeerLimits) -> (ConnRx, ConnTx) {
    let (mut rx, mut tx) = connect().await;
    let wanted = Wanted { node: None, registration: None, shard: ShardId(0) };
    let hello = Hello { versions: VERSIONS, from: identity(3), from_shard: ShardId(0), limits, wanted };
    tx.write(vec![hello.encode()]).await.expect("it reads");
    let start = rx.read(16).await.expect("it responds").expect("it accepts");
    let body = u32::from_le_bytes(start[12..].try_into().expect("four bytes")) as usize;
    rx.read(body + 4).await.expect("it responds").expect("it accepts");
    assert_eq!(start[8..10], [2, 0], "version 2 is accepted");
    (rx, tx)
}

const LIMITS: PeerLimits =
    PeerLimits { message_bytes_max: 1 << 20, calls_bytes_max: 1 << 20, level_max: FormatLevel::NEWEST };

/// Waits until the other end closes the connection. Returns how long that took.
async fn until_closed(mut rx: ConnRx) -> Duration {
    let begun = rt::now();
    while let Ok(Some(_)) = rx.read(1).await {}
    begun.elapsed()
}

fn frame(items: &[(ItemKind, usize)]) -> Vec<u8> {
    let mut writer = FrameWriter::default();
    for (kind, bytes) in items {
        writer.push(*kind, Content { head: Bytes::from("head"), payload: vec![vec![7; *bytes].into()] });
    }
    writer.finish(0).concat()
}

#[test]
fn connections_that_are_none_of_a_broker_are_closed() {
    let beginnings: [&[u8]; 8] = [
        // A Kafka client asks for the API versions.
        b"\x00\x00\x00\x0e\x00\x12\x00\x00\x00\x00\x00\x01\x00\x04test",
        b"GET / HTTP/1.1\r\nHost: broker-2\r\n\r\n",
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
        b"AilurRpc\x01\x00\x01\x00\xff\xff\xff\xff",
        b"AilurRpc\x01\x00\x01\x00\x03\x00\x00\x00abc\x00\x00\x00\x00",
        b"AilurRpc",
        b"Ailur",
        b"",
    ];
    during_an_attack(1, move || async move {
        for beginning in beginnings {
            let (rx, mut tx) = connect().await;
            tx.write(vec![Bytes::from_static(beginning)]).await.expect("it reads");
            let time = until_closed(rx).await;
            assert!(time < 3 * SECOND, "{beginning:?}: {time:?}");
        }
    });
}

#[test]
fn many_silent_connections_keep_nobody_out() {
    during_an_attack(1, || async {
        let mut silent = Vec::new();
        for _ in 0..300 {
            silent.push(connect().await);
        }
        connect_as_broker(LIMITS).await;
        rt::sleep(3 * SECOND).await;
        for (rx, _tx) in silent {
            assert!(until_closed(rx).await < SECOND / 10, "it was closed before");
        }
    });
}

#[test]
fn frames_that_break_the_rules_end_the_connection() {
    let request = |id, response_bytes_max| ItemKind::Request { channel: 3, id, response_bytes_max };
    let mut cases: Vec<(&str, Vec<u8>)> = vec![
        ("zeros", vec![0; 24]),
        ("text", b"this is no frame, but it is long enough".to_vec()),
        ("a frame beyond the limit", frame(&[(ItemKind::Message { channel: 1 }, 2 << 20)])),
        ("a request beyond the limit for calls", frame(&[(request(1, u32::MAX), 1)])),
        ("many requests beyond the limit for calls", frame(&[(request(1, 600_000), 1), (request(2, 600_000), 1)])),
        ("two requests with one id", frame(&[(request(1, 1), 1), (request(1, 1), 1)])),
        ("a response to no request", frame(&[(ItemKind::Response { id: 7, outcome: 0 }, 1)])),
        ("an unknown outcome", frame(&[(ItemKind::Response { id: 7, outcome: 99 }, 1)])),
        ("a cancellation with content", frame(&[(ItemKind::Cancel { id: 7 }, 1)])),
    ];
    let mut damaged = frame(&[(ItemKind::Message { channel: 1 }, 10)]);
    damaged[30] ^= 1;
    cases.push(("a damaged item", damaged));
    during_an_attack(1, move || async move {
        for (case, bytes) in cases {
            let (rx, mut tx) = connect_as_broker(LIMITS).await;
            // The other end may close the connection before it has read everything.
            _ = tx.write(vec![bytes.into()]).await;
            let time = until_closed(rx).await;
            assert!(time < SECOND / 2, "{case}: {time:?}");
        }
    });
}

#[test]
fn a_peer_that_sends_little_of_a_frame_loses_its_connection() {
    during_an_attack(1, || async {
        let (rx, mut tx) = connect_as_broker(LIMITS).await;
        let closed = rt::spawn(TaskClass::Kafka, until_closed(rx));
        let whole = frame(&[(ItemKind::Message { channel: 1 }, 1_000_000)]);
        for byte in whole {
            if closed.is_finished() || tx.write(vec![Bytes::from(vec![byte])]).await.is_err() {
                break;
            }
            rt::sleep(Duration::from_millis(10)).await;
        }
        assert!(closed.await < 5 * SECOND);
    });
}

#[test]
fn a_newer_connection_of_a_shard_replaces_the_older_one() {
    during_an_attack(1, || async {
        let (older, _tx) = connect_as_broker(LIMITS).await;
        let (mut newer, _tx) = connect_as_broker(LIMITS).await;
        assert!(until_closed(older).await < SECOND / 10);
        assert!(newer.read(24).await.expect("it stays open").is_some(), "the first frame arrives");
    });
}

#[test]
fn a_peer_that_stops_reading_costs_limited_memory_and_time() {
    for seed in seeds(5) {
        let (mut world, machines) = world(seed, 2, NetworkFaults { buffer_bytes: 100_000, ..NetworkFaults::default() });
        world.start(machines[1], || async {
            let any = SocketAddr::from(([0, 0, 0, 0], PORT));
            let listener = rt::Listener::bind(any).await.expect("the port is free");
            // Accepts a connection as broker 2, and never reads again.
            let deaf = |conn: Conn| async {
                let (mut rx, mut tx) = conn.split();
                _ = rx.read(16).await;
                let welcome = ailurus_rpc::protocol::hello::Welcome { version: 2, from: identity(2), limits: LIMITS };
                tx.write(vec![welcome.encode()]).await.expect("it reads");
                std::future::pending::<()>().await;
            };
            listener.serve_here(rt::Lane::Raft, rt::StopRequest::new(), deaf).await;
        });
        let run = world.start(machines[0], || async {
            let running = start(1, 2, small_limits(), |_| {}).await;
            let rpc = running.shards.local();
            let peer = rpc.peer(NodeId(2), ShardId(0));
            while peer.connection().is_none() {
                rt::sleep(Duration::from_millis(5)).await;
            }
            let message = || Content { head: Bytes::new(), payload: vec![vec![1; 10_000].into()] };
            let begun = rt::now();
            let taken = (0..1000).take_while(|_| peer.send(Channel::Raft, message()).is_ok()).count();
            assert!((50..60).contains(&taken), "600,000 bytes have space in the queue: {taken} messages");
            assert_eq!(peer.send(Channel::Raft, message()), Err(Unsent::Full));
            // Some messages leave, and the next ones wait for space until the connection ends.
            while peer.send_or_wait(Channel::Raft, message()).await.is_ok() {}
            assert!(begun.elapsed() < 4 * SECOND, "{:?}", begun.elapsed());
            running.stop().await;
        });
        let deadline = world.now() + 60 * SECOND;
        assert!(world.run_until(deadline, || !run.is_running()), "seed {seed}: the test ends");
        run.outcome().expect("it has ended").finished();
    }
}

#[test]
fn a_response_beyond_the_limit_of_its_request_ends_the_connection() {
    let (mut world, machines) = world(1, 2, NetworkFaults::default());
    world.start(machines[1], || async {
        let listener = rt::Listener::bind(SocketAddr::from(([0, 0, 0, 0], PORT))).await.expect("the port is free");
        let verbose = |conn: Conn| async {
            let (_rx, mut tx) = conn.split();
            let welcome = ailurus_rpc::protocol::hello::Welcome { version: 2, from: identity(2), limits: LIMITS };
            tx.write(vec![welcome.encode()]).await.expect("it reads");
            rt::sleep(SECOND / 2).await;
            tx.write(vec![frame(&[(ItemKind::Response { id: 0, outcome: 0 }, 100)]).into()]).await.expect("it reads");
            std::future::pending::<()>().await;
        };
        listener.serve_here(rt::Lane::Raft, rt::StopRequest::new(), verbose).await;
    });
    let run = world.start(machines[0], || async {
        let running = start(1, 2, small_limits(), |_| {}).await;
        let peer = running.shards.local().peer(NodeId(2), ShardId(0));
        let error = peer.call(Channel::Controller, Content::default(), 100, 5 * SECOND).await.expect_err("too long");
        assert!(error.to_string().contains("larger than its request allows"), "{error}");
        running.stop().await;
    });
    world.run_for(10 * SECOND);
    run.outcome().expect("it has ended").finished();
}
