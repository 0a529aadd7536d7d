//! Test cases that run on the sockets of the operating system and on the simulated network.

use super::both;
use ailurus_model::ShardId;
use ailurus_rt as rt;
use bytes::Bytes;
use rt::sim::{NetworkFaults, Sim, SimConfig, seeds};
use rt::{Backend, Closer, Conn, ConnRx, ConnTx, Lane, Listener, RuntimeConfig, Sharded, StopRequest, Task, TaskClass};
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

/// Any port of this machine.
const ANY: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// Runs `case` on both kinds of I/O backends, and on simulated networks with small and with large
/// buffers.
pub(super) fn everywhere<F: Future<Output = ()> + 'static>(case: impl FnOnce() -> F + Clone + Send + 'static) {
    for backend in [Backend::Auto, Backend::Epoll] {
        rt::run(RuntimeConfig { backend, ..RuntimeConfig::small() }, case.clone()).expect("the machine runs");
    }
    for seed in seeds(9) {
        let buffer_bytes = [4000, 70_000, 1 << 20][(seed % 3) as usize];
        let network = NetworkFaults { buffer_bytes, ..NetworkFaults::default() };
        Sim::new(seed, SimConfig { network, ..SimConfig::default() }).run(case.clone()).finished();
    }
}

/// Returns both ends of a new connection: the client's and the server's.
pub(super) async fn pair() -> (Conn, Conn) {
    let listener = Listener::bind(ANY).await.expect("a free port");
    let (addr, stop) = (listener.local_addr(), StopRequest::new());
    let (tell, told) = ailurus_base::sync::oneshot::channel();
    let tell = Rc::new(std::cell::Cell::new(Some(tell)));
    let accept = move |conn| {
        let accepted = tell.take().expect("one connection").send(conn);
        assert!(accepted.is_ok(), "the test waits");
        std::future::ready(())
    };
    let serving = rt::spawn(TaskClass::Kafka, listener.serve_here(Lane::Kafka, stop.clone(), accept));
    let client = Conn::connect(addr).await.expect("it listens");
    let server = told.await.expect("it is accepted");
    stop.request();
    serving.await;
    (client, server)
}

/// Sends `total` bytes in a task.
fn send(mut tx: ConnTx, total: usize) -> Task<(ConnTx, io::Result<()>)> {
    rt::spawn(TaskClass::Kafka, async move {
        let sent = tx.write(vec![Bytes::from(vec![7; total])]).await;
        (tx, sent)
    })
}

/// Waits until the connection has sent no more bytes for a while.
async fn until_blocked(closer: &Closer) -> u64 {
    loop {
        let sent = closer.sent();
        rt::sleep(Duration::from_millis(20)).await;
        if sent > 0 && closer.sent() == sent {
            return sent;
        }
    }
}

async fn ends(rx: &mut ConnRx) -> bool {
    rx.read(1).await.expect("a clean end").is_none()
}

#[test]
fn an_echo_goes_through_both_shards() {
    everywhere(echo);
}

/// Echoes messages of many sizes through connections on both shards.
pub(crate) async fn echo() {
    let listener = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
    let addr = listener.local_addr();
    let stop = StopRequest::new();
    let serving = rt::spawn(
        TaskClass::Kafka,
        listener.serve(Lane::Kafka, stop.clone(), |conn: Conn| async move {
            let (mut rx, mut tx) = conn.split();
            while let Some(len) = rx.read(4).await.expect("a whole length") {
                let len = u32::from_be_bytes(len[..].try_into().expect("four bytes")) as usize;
                let body = rx.read(len).await.expect("a whole body").expect("a body after its length");
                let shard = Bytes::copy_from_slice(&rt::this_shard().0.to_be_bytes());
                tx.write(vec![shard, body]).await.expect("the client listens");
            }
        }),
    );
    let mut shards = std::collections::BTreeSet::new();
    let mut open = Vec::new();
    for len in [0usize, 1, 511, 512, 513, 4096, 70_000, 3 << 20] {
        let (mut rx, mut tx) = Conn::connect(addr).await.expect("it listens").split();
        let body: Vec<u8> = (0..len).map(|at| (at * 31 % 251) as u8).collect();
        for _ in 0..3 {
            let length = Bytes::copy_from_slice(&(len as u32).to_be_bytes());
            let send = tx.write(vec![length, Bytes::from(body.clone())]);
            let receive = async {
                let shard = rx.read(2).await.expect("an answer").expect("not closed");
                let back = rx.read(len).await.expect("an answer");
                assert_eq!(back.as_deref().unwrap_or_default(), body, "the echo of {len} bytes");
                shard[1]
            };
            let (sent, shard) = both(send, receive).await;
            sent.expect("it listens");
            shards.insert(shard);
        }
        open.push((rx, tx));
    }
    assert_eq!(shards.len(), 2, "connections are spread");
    drop(open);
    stop.request();
    serving.await;
}

#[test]
fn serve_here_keeps_connections_on_their_shard() {
    everywhere(|| async {
        let listener = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
        let addr = listener.local_addr();
        let service = Sharded::start(|_| StopRequest::new()).await;
        // The listener is bound on this shard and serves on the other one.
        let serve = move |stop: Rc<StopRequest>| async move {
            let tell = async |conn: Conn| {
                let (mut rx, mut tx) = conn.split();
                tx.write(vec![Bytes::copy_from_slice(&rt::this_shard().0.to_be_bytes())]).await.expect("it reads");
                assert!(rx.read(1).await.expect("a clean end").is_none());
            };
            listener.serve_here(Lane::Kafka, (*stop).clone(), tell).await;
        };
        let serving = service.on_async(ShardId(1), Lane::Admin, serve);
        let mut open = Vec::new();
        for held in 1..=5 {
            let (mut rx, tx) = Conn::connect(addr).await.expect("it listens").split();
            assert_eq!(rx.read(2).await.expect("an answer").as_deref(), Some(&[0, 1][..]));
            open.push((rx, tx));
            // Both ends of each connection are in this process.
            assert_eq!(rt::connection_count(), 2 * held);
        }
        drop(open);
        service.on(ShardId(1), Lane::Admin, |stop: &Rc<StopRequest>| stop.request()).await;
        serving.await;
        service.stop().await;
    });
}

#[test]
fn a_connection_moves_to_the_shard_that_its_first_byte_names() {
    everywhere(|| async {
        let listener = Listener::bind(ANY).await.expect("a free port");
        let (addr, stop) = (listener.local_addr(), StopRequest::new());
        let serve = async |conn: Conn| {
            let (mut rx, tx) = conn.split();
            let shard = rx.read(1).await.expect("a byte").expect("it is open")[0];
            Conn::join(rx, tx).move_to(ShardId(shard.into()), Lane::Raft, |conn| async {
                let (mut rx, mut tx) = conn.split();
                let rest = rx.read(3).await.expect("more bytes").expect("it is open");
                assert_eq!(rx.closer().received(), 4, "the byte before the move counts");
                tx.write(vec![Bytes::from(vec![rt::this_shard().0 as u8]), rest]).await.expect("it reads");
            });
        };
        let serving = rt::spawn(TaskClass::Raft, listener.serve_here(Lane::Raft, stop.clone(), serve));
        for shard in [1, 0, 1] {
            let (mut rx, mut tx) = Conn::connect(addr).await.expect("it listens").split();
            tx.write(vec![Bytes::from(vec![shard])]).await.expect("it reads");
            rt::sleep(Duration::from_millis(1)).await;
            tx.write(vec![Bytes::from("abc")]).await.expect("it reads");
            let expected = [&[shard][..], b"abc"].concat();
            assert_eq!(rx.read(4).await.expect("a response").as_deref(), Some(&expected[..]));
            assert!(ends(&mut rx).await);
        }
        stop.request();
        serving.await;
        let closed = async {
            while rt::connection_count() > 0 {
                rt::sleep(Duration::from_millis(1)).await;
            }
        };
        rt::timeout(Duration::from_secs(20), closed).await.expect("moved connections are counted until they close");
    });
}

#[test]
fn a_closer_ends_a_pending_read() {
    everywhere(|| async {
        let listener = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
        let addr = listener.local_addr();
        let stop = StopRequest::new();
        let serving = rt::spawn(
            TaskClass::Kafka,
            listener.serve(Lane::Kafka, stop.clone(), |conn: Conn| async move {
                let (mut rx, _tx) = conn.split();
                _ = rx.read(1).await;
            }),
        );
        let (mut rx, tx) = Conn::connect(addr).await.expect("it listens").split();
        let closer = rx.closer();
        let reading = rt::spawn(TaskClass::Kafka, async move { rx.read(100).await });
        rt::sleep(Duration::from_millis(5)).await;
        assert!(!reading.is_finished());
        closer.shutdown();
        assert!(reading.await.expect("a clean end").is_none());
        drop(tx);
        stop.request();
        serving.await;
    });
}

#[test]
fn all_reads_fail_after_a_dropped_read() {
    everywhere(|| async {
        let listener = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
        let addr = listener.local_addr();
        let stop = StopRequest::new();
        let serving = rt::spawn(
            TaskClass::Kafka,
            listener.serve(Lane::Kafka, stop.clone(), |conn: Conn| async move {
                let (mut rx, _tx) = conn.split();
                assert!(rt::timeout(Duration::from_millis(2), rx.read(10)).await.is_err());
                assert!(rx.read(10).await.is_err());
            }),
        );
        let (mut rx, _tx) = Conn::connect(addr).await.expect("it listens").split();
        assert!(rx.read(1).await.expect("a clean end").is_none(), "the other side closed");
        stop.request();
        serving.await;
    });
}

#[test]
fn a_listener_closes_connections_beyond_its_limit() {
    everywhere(|| async {
        let listener = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
        let (addr, stop) = (listener.local_addr(), StopRequest::new());
        let greet = |conn: Conn| async move {
            let (mut rx, mut tx) = conn.split();
            tx.write(vec![Bytes::from_static(b"x")]).await.expect("it reads");
            assert!(rx.read(1).await.expect("a clean end").is_none());
        };
        // Both ends of each connection are in this process, so the limit of 6 allows three
        // connections.
        let serving = rt::spawn(TaskClass::Kafka, listener.at_most(6).serve(Lane::Kafka, stop.clone(), greet));
        let mut open = Vec::new();
        for _ in 0..3 {
            let (mut rx, tx) = Conn::connect(addr).await.expect("it listens").split();
            assert_eq!(rx.read(1).await.expect("an answer").as_deref(), Some(&b"x"[..]));
            open.push((rx, tx));
        }
        let (mut rx, _tx) = Conn::connect(addr).await.expect("it listens").split();
        assert!(!matches!(rx.read(1).await, Ok(Some(_))), "one too many");
        drop((rx, _tx));
        open.pop();
        while rt::connection_count() > 4 {
            rt::sleep(Duration::from_millis(1)).await;
        }
        let (mut rx, _tx) = Conn::connect(addr).await.expect("it listens").split();
        assert_eq!(rx.read(1).await.expect("an answer").as_deref(), Some(&b"x"[..]), "there is space again");
        drop((open, rx, _tx));
        stop.request();
        serving.await;
    });
}

#[test]
fn a_reserved_address_refuses_connections_until_it_listens() {
    everywhere(|| async {
        let listener = Listener::reserve(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
        let addr = listener.local_addr();
        let refused = Conn::connect(addr).await.err().expect("the address does not listen yet");
        assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
        let second = Listener::reserve(addr).await.err().expect("it is taken");
        assert_eq!(second.kind(), io::ErrorKind::AddrInUse);
        listener.listen().expect("it is ours");
        Conn::connect(addr).await.expect("it listens");
    });
}

#[test]
fn a_sender_waits_for_a_reader_that_does_not_read() {
    const TOTAL: usize = 24 << 20;
    everywhere(|| async {
        let (client, server) = pair().await;
        let ((_rx, tx), (mut rx, _tx)) = (client.split(), server.split());
        let closer = tx.closer();
        let sending = send(tx, TOTAL);
        let held = until_blocked(&closer).await;
        assert!(held < TOTAL as u64, "the buffers are bounded");
        // The reader continues, and so does the sender.
        assert_eq!(rx.read(TOTAL).await.expect("the connection is open").expect("all of it").len(), TOTAL);
        let (_tx, sent) = sending.await;
        sent.expect("everything was sent");
        assert_eq!(closer.sent(), TOTAL as u64);
    });
}

#[test]
fn one_direction_can_end_before_the_other() {
    everywhere(|| async {
        let (client, server) = pair().await;
        let ((mut client_rx, mut client_tx), (mut server_rx, mut server_tx)) = (client.split(), server.split());
        client_tx.write(vec![Bytes::from_static(b"last words")]).await.expect("it is open");
        client_tx.finish();
        assert_eq!(server_rx.read(10).await.expect("it arrives").as_deref(), Some(&b"last words"[..]));
        assert!(ends(&mut server_rx).await);
        server_tx.write(vec![Bytes::from_static(b"answer")]).await.expect("the client still reads");
        assert_eq!(client_rx.read(6).await.expect("it arrives").as_deref(), Some(&b"answer"[..]));
        drop((server_rx, server_tx));
        assert!(ends(&mut client_rx).await);
    });
}

#[test]
fn bytes_sent_before_the_end_arrive() {
    everywhere(|| async {
        let (client, server) = pair().await;
        let (mut rx, _tx) = server.split();
        let (client_rx, tx) = client.split();
        let (tx, sent) = send(tx, 900).await;
        sent.expect("the buffers have space");
        drop((client_rx, tx));
        assert_eq!(rx.read(900).await.expect("it arrives").expect("all of it").len(), 900);
        assert!(ends(&mut rx).await);
    });
}

#[test]
fn a_connection_closed_with_unread_bytes_is_reset() {
    everywhere(|| async {
        let (client, server) = pair().await;
        let ((mut rx, tx), (mut server_rx, server_tx)) = (client.split(), server.split());
        let (mut tx, sent) = send(tx, 100).await;
        sent.expect("the buffers have space");
        assert!(server_rx.arrived(100).await.expect("it is open"));
        drop((server_rx, server_tx));
        assert_eq!(rx.read(1).await.expect_err("it was reset").kind(), ErrorKind::ConnectionReset);
        assert!(tx.write(vec![Bytes::from_static(b"x")]).await.is_err());
    });
}

#[test]
fn a_reset_is_not_an_orderly_end() {
    everywhere(|| assert_is_reset(pair));
}

/// Resets the server's end while it reads, and checks what both ends see.
pub(super) async fn assert_is_reset(pair: impl AsyncFn() -> (Conn, Conn)) {
    for drops_read in [false, true] {
        let (client, server) = pair().await;
        let ((mut client_rx, _client_tx), (mut server_rx, server_tx)) = (client.split(), server.split());
        let reading = rt::spawn(TaskClass::Kafka, async move { server_rx.read(1).await });
        rt::yield_now().await;
        server_tx.closer().reset();
        server_tx.closer().shutdown();
        match drops_read {
            true => _ = reading.cancel().await,
            false => assert!(!matches!(reading.await, Ok(Some(_)))),
        }
        drop(server_tx);
        assert_eq!(client_rx.read(1).await.expect_err("it is reset").kind(), ErrorKind::ConnectionReset);
    }
}

#[test]
fn a_closer_ends_a_pending_write() {
    everywhere(|| async {
        let (client, server) = pair().await;
        let (_rx, tx) = client.split();
        let closer = tx.closer();
        let sending = send(tx, 24 << 20);
        until_blocked(&closer).await;
        closer.shutdown();
        let (mut tx, sent) = sending.await;
        assert!(sent.is_err() && tx.write(vec![Bytes::from_static(b"x")]).await.is_err());
        drop(server);
    });
}

#[test]
fn awaited_bytes_arrive_without_being_read() {
    everywhere(|| async {
        let (client, server) = pair().await;
        let ((_rx, mut tx), (mut rx, _tx)) = (client.split(), server.split());
        let closer = rx.closer();
        let waiting = rt::spawn(TaskClass::Kafka, async move { (rx.arrived(300).await.expect("it is open"), rx) });
        for _ in 0..3 {
            assert!(!waiting.is_finished());
            tx.write(vec![Bytes::from(vec![1; 100])]).await.expect("it is open");
        }
        let (complete, mut rx) = waiting.await;
        assert!(complete && rx.ahead() == 0);
        assert_eq!(rx.read(300).await.expect("it is open").expect("all of it").len(), 300);
        assert_eq!(closer.received(), 300);
        // More than the connection will ever send.
        tx.finish();
        assert!(!rx.arrived(1).await.expect("the end is no error"));
    });
}

#[test]
fn as_many_connections_are_admitted_as_allowed() {
    everywhere(|| async {
        let (first, second) = pair().await;
        let (third, fourth) = pair().await;
        assert!(first.admit(2) && second.admit(2) && !third.admit(2));
        drop(first);
        assert!(fourth.admit(2), "the place is free again");
        fourth.move_to(rt::this_shard(), Lane::Kafka, |moved| async move {
            let _open = moved;
            std::future::pending::<()>().await;
        });
        assert!(!third.admit(2), "a connection keeps its place when it moves");
    });
}

#[test]
fn an_address_has_one_listener() {
    everywhere(|| async {
        let first = Listener::bind(ANY).await.expect("a free port");
        let addr = first.local_addr();
        assert_ne!(addr.port(), 0);
        for ip in [[127, 0, 0, 1], [0, 0, 0, 0]] {
            let second = Listener::bind(SocketAddr::from((ip, addr.port()))).await;
            assert_eq!(second.err().expect("it is taken").kind(), ErrorKind::AddrInUse);
        }
        let elsewhere = Listener::bind(SocketAddr::from(([192, 0, 2, 1], 0))).await;
        assert_eq!(elsewhere.err().expect("not our address").kind(), ErrorKind::AddrNotAvailable);
        drop(first);
        let refused = Conn::connect(addr).await;
        assert_eq!(refused.err().expect("it is closed").kind(), ErrorKind::ConnectionRefused);
        Listener::bind(addr).await.expect("it is free again");
    });
}

#[test]
fn host_names_are_resolved() {
    everywhere(|| async {
        let port = 9092;
        let found = rt::resolve("localhost", port).await.expect("every machine has this name");
        assert!(found.iter().all(|addr| addr.ip().is_loopback() && addr.port() == port), "{found:?}");
        assert_eq!(rt::resolve("10.1.2.3", port).await.expect("an address"), [SocketAddr::from(([10, 1, 2, 3], port))]);
        assert!(rt::resolve("no-such-host.invalid", port).await.is_err());
    });
}
