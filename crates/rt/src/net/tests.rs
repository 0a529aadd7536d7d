//! Tests of listeners and connections on real sockets.

use super::count::CountedConnection;
use super::frame::{FrameBuffer, SMALL_FRAME};
use super::kernel::{driver, listen, new_socket, socket_addr};
use super::*;
use crate::{Backend, Lane, RuntimeConfig, Sharded, StopRequest, TaskClass, run, sleep, spawn, timeout};
use ailurus_base::sync::Watch;
use bytes::Bytes;
use socket2::SockAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// accept(2) on a socket that does not listen fails with an error that is in no list of temporary
/// errors.
#[test]
fn a_listener_survives_unknown_errors() {
    for backend in [Backend::Auto, Backend::Epoll] {
        let config = RuntimeConfig { shards: 1, pin: crate::Pinning::Never, backend, ..RuntimeConfig::default() };
        run(config, || async {
            let driver = driver();
            let any = SocketAddr::from(([127, 0, 0, 1], 0));
            let socket = new_socket(any, &driver).expect("a socket");
            socket.bind(&SockAddr::from(any)).expect("a free port");
            let addr = socket_addr(socket.local_addr().expect("bound")).expect("an IP address");
            let same = socket.try_clone().expect("a second handle");
            let listener = Listener::from_kernel(socket, addr);
            let stop = StopRequest::new();
            let echo = |conn: Conn| async move {
                let (mut rx, mut tx) = conn.split();
                let byte = rx.read(1).await.expect("a byte").expect("not closed");
                tx.write(vec![byte]).await.expect("the client listens");
            };
            let serving = spawn(TaskClass::Kafka, listener.serve(Lane::Kafka, stop.clone(), echo));
            while Shard::with(|shard| shard.stats.accepts_failed.get()) < 2 {
                sleep(Duration::from_millis(1)).await;
            }
            listen(&same).expect("it can listen");
            let (mut rx, mut tx) = Conn::connect(addr).await.expect("it listens").split();
            tx.write(vec![Bytes::from_static(b"x")]).await.expect("it is served");
            assert_eq!(rx.read(1).await.expect("an answer").as_deref(), Some(&b"x"[..]));
            stop.request();
            serving.await;
        })
        .expect("a machine");
    }
}

/// Two shards repeatedly count a connection at the same time while there is space for only one.
#[test]
fn two_shards_cannot_both_take_the_last_place() {
    const ROUNDS: usize = 500;
    let meet = |met: Arc<AtomicUsize>, times: usize| async move {
        met.fetch_add(1, Ordering::SeqCst);
        while met.load(Ordering::SeqCst) < 2 * times {
            crate::yield_now().await;
        }
    };
    let met = Arc::new(AtomicUsize::new(0));
    let count = move |_: Rc<()>| {
        let met = met.clone();
        async move {
            let mut counted = Vec::new();
            for round in 0..ROUNDS {
                meet(met.clone(), 3 * round + 1).await;
                let one = Shard::with(|shard| CountedConnection::new(shard, &shard.inbox, 1));
                meet(met.clone(), 3 * round + 2).await;
                assert_eq!(connection_count(), 1, "a refused connection is not counted");
                counted.push(one.is_some());
                meet(met.clone(), 3 * round + 3).await;
                drop(one);
            }
            counted
        }
    };
    let counted = run(RuntimeConfig::small(), || async {
        let service = Sharded::start(|_| ()).await;
        let counted = service.map_async(Lane::Admin, count).await;
        service.stop().await;
        assert_eq!(connection_count(), 0);
        counted
    });
    let counted = counted.expect("the machine runs");
    assert!(counted[0].iter().zip(&counted[1]).all(|(first, second)| first != second));
}

#[test]
fn a_frame_uses_the_memory_of_its_footprint() {
    for len in [0, 1, SMALL_FRAME, SMALL_FRAME + 1, 4096, 4097, 300_000, 1 << 20, (1 << 20) + 1, 5_000_000] {
        let taken = match Frame::new(len).memory {
            FrameBuffer::Small(bytes) => bytes.len(),
            FrameBuffer::Large(buf) => buf.capacity(),
        };
        assert_eq!(footprint(len), taken, "{len} bytes");
        assert!((len..=(2 * len).max(8192)).contains(&taken), "{len} bytes take {taken}");
    }
}

/// Returns the byte at position `place` of the stream that the test sends.
fn byte(place: usize) -> u8 {
    (place % 251) as u8
}

/// Sends `total` bytes in parts of changing sizes, so that they arrive in pieces with arbitrary
/// ends.
async fn drip(conn: Conn, total: usize) {
    let (_rx, mut tx) = conn.split();
    let mut sent = 0;
    while sent < total {
        let part: Vec<u8> = (sent..total.min(sent + 1 + sent % 701)).map(byte).collect();
        sent += part.len();
        tx.write(vec![part.into()]).await.expect("the other end reads");
        crate::yield_now().await;
    }
}

#[test]
fn bytes_that_have_not_arrived_are_awaited_in_the_kernel() {
    const TOTAL: usize = 1 << 20;
    for backend in [Backend::Auto, Backend::Epoll] {
        let machine = run(RuntimeConfig { shards: 1, backend, ..RuntimeConfig::small() }, || async {
            let listener = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
            let (addr, stop) = (listener.local_addr(), StopRequest::new());
            let serving = spawn(TaskClass::Kafka, listener.serve(Lane::Kafka, stop.clone(), |conn| drip(conn, TOTAL)));
            let (mut rx, _tx) = Conn::connect(addr).await.expect("it listens").split();
            let (mut read, mut rounds, mut complete) = (0, 0, 0);
            while read < TOTAL {
                let want = [3, 600, 1, 512, 10_000, 4096][read % 6].min(TOTAL - read);
                // The kernel may end the wait early while its buffer is full of partly read data.
                if rx.arrived(want).await.expect("the connection is open") {
                    let unread = rx.wire.unread();
                    assert!(rx.ahead() + unread as usize >= want, "{unread} of {want} bytes have come");
                    complete += 1;
                }
                rounds += 1;
                assert!(rx.ahead.len() <= READ_AHEAD_MAX, "{} bytes ahead", rx.ahead.len());
                // Reads all of the bytes, one of them, or more than have arrived.
                let take = [want, 1, want + 700][read % 3].min(TOTAL - read);
                let bytes = rx.read(take).await.expect("the connection is open").expect("it has not ended");
                assert!(bytes.iter().enumerate().all(|(at, found)| *found == byte(read + at)), "at {read}");
                read += take;
            }
            assert!(complete > rounds / 2, "{complete} of {rounds} waits were complete");
            assert!(!rx.arrived(1).await.expect("the end is no error"));
            assert!(rx.read(1).await.expect("a clean end").is_none());
            stop.request();
            serving.await;
        });
        machine.expect("the machine runs");
    }
}

#[test]
fn the_read_ahead_buffer_grows_only_for_frames_that_then_fit_into_it() {
    const FRAMES: [(usize, usize); 4] =
        [(100, READ_AHEAD), (READ_AHEAD_MAX + 1, READ_AHEAD), (1100, READ_AHEAD_MAX), (100, READ_AHEAD_MAX)];
    let machine = run(RuntimeConfig { shards: 1, ..RuntimeConfig::small() }, || async {
        let listener = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
        let (addr, stop, total) = (listener.local_addr(), StopRequest::new(), FRAMES.iter().map(|(len, _)| len).sum());
        let serve = move |conn| drip(conn, total);
        let serving = spawn(TaskClass::Kafka, listener.serve(Lane::Kafka, stop.clone(), serve));
        let ((mut rx, _tx), mut read) = (Conn::connect(addr).await.expect("it listens").split(), 0);
        for (len, size) in FRAMES {
            let bytes = rx.read(len).await.expect("the connection is open").expect("it has not ended");
            assert!(bytes.iter().copied().eq((read..read + len).map(byte)), "at {read}");
            assert_eq!(rx.ahead.len(), size, "after a frame of {len} bytes");
            read += len;
        }
        stop.request();
        serving.await;
    });
    machine.expect("the machine runs");
}

/// The pauses let each write begin with its own system call, until the socket's buffer is full.
#[test]
fn small_writes_keep_their_order_when_the_socket_is_full() {
    const PART: usize = 30_001;
    const DEADLINE: Duration = Duration::from_secs(60);
    // Sets `full_at` to the end of the first write that stays pending while the socket is full.
    let send = |conn: Conn, full_at: Rc<Watch<Option<usize>>>| async move {
        let (_rx, mut tx) = conn.split();
        let wire = tx.wire.clone();
        for from in (0..).step_by(2 * PART) {
            let part = |from| (from..from + PART).map(byte).collect::<Bytes>();
            let mut write = std::pin::pin!(tx.write(vec![part(from), part(from + PART)]));
            loop {
                match timeout(Duration::from_millis(20), write.as_mut()).await {
                    Ok(Ok(())) => break,
                    Ok(Err(_)) => return,
                    Err(_) if full_at.get().is_none() && !wire.is_writable() => full_at.set(Some(from + 2 * PART)),
                    Err(_) => {}
                }
            }
            sleep(Duration::from_micros(50)).await;
        }
    };
    let machine = run(RuntimeConfig { shards: 1, ..RuntimeConfig::small() }, move || async move {
        let listener = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
        let (addr, stop, full_at) = (listener.local_addr(), StopRequest::new(), Rc::new(Watch::new(None)));
        let of_sender = full_at.clone();
        let serving = listener.serve_here(Lane::Kafka, stop.clone(), move |conn| send(conn, of_sender.clone()));
        let serving = spawn(TaskClass::Kafka, serving);
        let (mut rx, _tx) = Conn::connect(addr).await.expect("it listens").split();
        timeout(DEADLINE, full_at.until(|at| at.is_some())).await.expect("a write waits for space in the socket");
        let read = rx.read(full_at.get().expect("it was awaited") + 4 * PART);
        let bytes = timeout(DEADLINE, read).await.expect("the writes continue");
        let bytes = bytes.expect("the connection is open").expect("it has not ended");
        assert!(bytes.iter().copied().eq((0..bytes.len()).map(byte)));
        stop.request();
        serving.await;
    });
    machine.expect("the machine runs");
}
