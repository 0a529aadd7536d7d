//! Tests of the faults of the simulated network, between machines.

use ailurus_rt as rt;
use bytes::Bytes;
use rt::sim::{MachineConfig, MachineId, NetworkFaults, Outcome, ProcessHandle, World, WorldConfig, seeds};
use rt::{Conn, ConnRx, ConnTx, Instant, Lane, Listener, StopRequest, TaskClass};
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);
const PORT: u16 = 7;

/// A world with a server that echoes single bytes, and a machine for its client.
struct Net {
    world: World,
    server: MachineId,
    client: MachineId,
}

impl Net {
    fn new(seed: u64, network: NetworkFaults) -> Net {
        let mut world = World::new(seed, WorldConfig { network, ..WorldConfig::default() });
        let mut add = |name: &str| world.add_machine(MachineConfig { name: name.into(), ..MachineConfig::default() });
        let (server, client) = (add("server"), add("client"));
        let mut net = Net { world, server, client };
        net.start_server();
        net
    }

    fn start_server(&mut self) {
        _ = self.world.start(self.server, || async {
            let listener = Listener::bind(SocketAddr::from((Ipv4Addr::UNSPECIFIED, PORT))).await.expect("it is free");
            listener.serve(Lane::Kafka, StopRequest::new(), echo).await;
        });
        self.world.run_for(SECOND);
    }

    /// Starts a client process with a connection to the server.
    fn connected<T: 'static, F: Future<Output = T> + 'static>(
        &mut self,
        then: impl FnOnce(ConnRx, ConnTx) -> F + 'static,
    ) -> ProcessHandle<T> {
        let run = self.world.start(self.client, || async {
            let (rx, tx) = connect().await.expect("the server listens").split();
            then(rx, tx).await
        });
        self.world.run_for(SECOND);
        run
    }

    /// Runs until the process ends. Returns its result, and how long it took.
    fn end_of<T>(&mut self, run: &ProcessHandle<T>) -> (T, Duration) {
        let begun = self.world.now();
        assert!(self.world.run_until(begun + 20_000 * SECOND, || !run.is_running()), "the process ends");
        (run.outcome().expect("it has ended").finished(), self.world.now() - begun)
    }
}

async fn echo(conn: Conn) {
    let (mut rx, mut tx) = conn.split();
    while let Ok(Some(byte)) = rx.read(1).await {
        if tx.write(vec![byte]).await.is_err() {
            return;
        }
    }
}

async fn connect() -> io::Result<Conn> {
    let found = rt::resolve("server", PORT).await.expect("the name of a machine");
    Conn::connect(found[0]).await
}

async fn ask(rx: &mut ConnRx, tx: &mut ConnTx, byte: u8) -> io::Result<Option<Bytes>> {
    tx.write(vec![Bytes::copy_from_slice(&[byte])]).await?;
    rx.read(1).await
}

fn kind<T>(result: io::Result<T>) -> Option<ErrorKind> {
    result.err().map(|error| error.kind())
}

fn in_range(time: Duration, from: u64, to: u64) -> bool {
    (from..to).contains(&time.as_secs())
}

#[test]
fn a_cut_delays_bytes_until_it_ends() {
    for seed in seeds(10) {
        let mut net = Net::new(seed, NetworkFaults::default());
        let run = net.connected(|mut rx, mut tx| async move {
            rt::sleep(10 * SECOND).await;
            ask(&mut rx, &mut tx, 5).await.expect("the connection outlives the cut")
        });
        // Each direction alone stops the exchange.
        match seed % 3 {
            0 => net.world.network().cut(net.server, net.client),
            1 => net.world.network().cut_one_way(net.server, net.client),
            _ => net.world.network().cut_one_way(net.client, net.server),
        }
        net.world.run_for(60 * SECOND);
        assert!(run.is_running());
        net.world.network().heal();
        let (answer, time) = net.end_of(&run);
        assert_eq!(answer.as_deref(), Some(&[5][..]));
        assert!(time < 52 * SECOND, "seed {seed}: {time:?} after a cut of 51 s");
    }
}

#[test]
fn a_cut_that_lasts_ends_connections() {
    let mut net = Net::new(1, NetworkFaults::default());
    let run = net.connected(|mut rx, mut tx| async move {
        rt::sleep(5 * SECOND).await;
        kind(ask(&mut rx, &mut tx, 1).await)
    });
    net.world.network().cut(net.server, net.client);
    let (error, time) = net.end_of(&run);
    assert!(error == Some(ErrorKind::TimedOut) && in_range(time, 900, 1000), "{error:?} after {time:?}");
}

#[test]
fn a_crashed_machine_is_noticed_by_sending_or_after_hours() {
    for restarts in [false, true] {
        let mut net = Net::new(2, NetworkFaults::default());
        for sends in [true, false] {
            let run = net.connected(move |mut rx, mut tx| async move {
                rt::sleep(5 * SECOND).await;
                let result = if sends { ask(&mut rx, &mut tx, 1).await } else { rx.read(1).await };
                kind(result)
            });
            net.world.crash(net.server);
            if restarts {
                net.start_server();
            }
            let (error, time) = net.end_of(&run);
            let expected = if restarts { ErrorKind::ConnectionReset } else { ErrorKind::TimedOut };
            assert_eq!(error, Some(expected), "sends: {sends}");
            match (sends, restarts) {
                (true, true) => assert!(in_range(time, 0, 5), "{time:?}"),
                (true, false) => assert!(in_range(time, 900, 1000), "{time:?}"),
                (false, _) => assert!(in_range(time, 7200, 8000), "{time:?}"),
            }
            if !restarts {
                net.start_server();
            }
        }
    }
}

#[test]
fn machines_that_do_not_answer_cannot_be_connected_to() {
    let mut net = Net::new(3, NetworkFaults::default());
    let attempt = |net: &mut Net| {
        let run = net.world.start(net.client, || async { kind(connect().await) });
        net.end_of(&run)
    };
    assert_eq!(attempt(&mut net).0, None);
    net.world.network().cut_one_way(net.server, net.client);
    let (error, time) = attempt(&mut net);
    assert!(error == Some(ErrorKind::TimedOut) && in_range(time, 120, 140), "{error:?} after {time:?}");
    net.world.network().heal();
    net.world.crash(net.server);
    assert_eq!(attempt(&mut net).0, Some(ErrorKind::TimedOut));
    let elsewhere = net.world.start(net.client, || async {
        let nobody = SocketAddr::from(([10, 9, 9, 9], PORT));
        (kind(Conn::connect(nobody).await), rt::resolve("nobody", PORT).await.is_err())
    });
    assert_eq!(net.end_of(&elsewhere).0, (Some(ErrorKind::HostUnreachable), true));
}

#[test]
fn a_process_that_ends_closes_its_connections() {
    let mut net = Net::new(4, NetworkFaults::default());
    let leaving = net.world.add_machine(MachineConfig { name: "leaving".into(), ..MachineConfig::default() });
    let left = net.world.start(leaving, || async {
        let listener = Listener::bind(SocketAddr::from((Ipv4Addr::UNSPECIFIED, PORT))).await.expect("it is free");
        let keep = |conn: Conn| async move {
            let _held = conn;
            std::future::pending().await
        };
        rt::spawn(TaskClass::Kafka, listener.serve(Lane::Kafka, StopRequest::new(), keep)).detach();
        rt::sleep(3 * SECOND).await;
    });
    let run = net.world.start(net.client, || async {
        rt::sleep(SECOND).await;
        let addr = rt::resolve("leaving", PORT).await.expect("the name of a machine")[0];
        let (mut rx, _tx) = Conn::connect(addr).await.expect("it listens").split();
        (rx.read(1).await.expect("a clean end"), kind(Conn::connect(addr).await))
    });
    assert_eq!(net.end_of(&run).0, (None, Some(ErrorKind::ConnectionRefused)));
    assert_eq!(left.outcome(), Some(Outcome::Finished(())));
}

#[test]
fn connections_between_two_machines_can_be_reset() {
    let mut net = Net::new(5, NetworkFaults::default());
    let run = net.connected(|mut rx, _tx| async move { kind(rx.read(1).await) });
    net.world.network().reset_connections(net.client, net.server);
    assert_eq!(net.end_of(&run).0, Some(ErrorKind::ConnectionReset));
}

#[test]
fn attempts_fail_at_the_configured_rates() {
    let count = |faults: NetworkFaults| {
        let mut net = Net::new(6, faults);
        let run = net.world.start(net.client, || async {
            let mut failed = 0;
            for _ in 0..100 {
                failed += u32::from(connect().await.is_err());
            }
            failed
        });
        net.end_of(&run)
    };
    assert_eq!(count(NetworkFaults::default()).0, 0);
    let (refused, time) = count(NetworkFaults { refused_ppm: 300_000, ..NetworkFaults::default() });
    assert!((15..50).contains(&refused) && time < SECOND, "{refused} in {time:?}");
    let (unanswered, time) = count(NetworkFaults { unanswered_ppm: 300_000, ..NetworkFaults::default() });
    assert!((15..50).contains(&unanswered) && time > 1000 * SECOND, "{unanswered} in {time:?}");
}

/// Sends as many bytes as possible in 100 seconds to a client that reads as fast as it can.
fn bytes_to_reader(faults: NetworkFaults) -> usize {
    let mut net = Net::new(7, faults);
    let run = net.connected(|mut rx, mut tx| async move {
        let end: Instant = rt::now() + 100 * SECOND;
        let mut read = 0;
        while read < 5000 && rt::now() < end {
            let sent = async { ask(&mut rx, &mut tx, 1).await };
            match rt::timeout(end - rt::now(), sent).await {
                Ok(answer) => read += answer.expect("it is open").map_or(0, |bytes| bytes.len()),
                Err(_late) => break,
            }
        }
        read
    });
    net.end_of(&run).0
}

#[test]
fn readers_can_be_slow_or_stop() {
    let small = NetworkFaults { buffer_bytes: 10, ..NetworkFaults::default() };
    assert_eq!(bytes_to_reader(small.clone()), 5000);
    assert_eq!(bytes_to_reader(NetworkFaults { stopped_reader_ppm: 1_000_000, ..small.clone() }), 10);
    let slow = bytes_to_reader(NetworkFaults { slow_reader_ppm: 1_000_000, latency_slow: SECOND, ..small });
    assert!((500..1500).contains(&slow), "about ten bytes a second: {slow}");
}

/// Under all faults together, the client reads a prefix of what it sent, and the same seed gives
/// the same run.
#[test]
fn bytes_are_delayed_or_lost_with_their_connection_but_never_changed() {
    let run = |seed: u64| {
        let faults = NetworkFaults {
            slow_ppm: 20_000,
            partial_ppm: 500_000,
            buffer_bytes: 1 + (seed as usize * 37) % 900,
            refused_ppm: 50_000,
            reset_ppm: 2_000,
            slow_reader_ppm: 100_000,
            ..NetworkFaults::default()
        };
        let mut net = Net::new(seed, faults);
        let run = net.world.start(net.client, || async {
            let mut transferred = 0;
            for attempt in 0..200 {
                // A reset drops the bytes in flight, which may be all bytes of a connection.
                if attempt >= 20 && transferred > 0 {
                    break;
                }
                let Ok(conn) = connect().await else { continue };
                let (mut rx, mut tx) = conn.split();
                let sent: Vec<u8> = (0..2000).map(|_| rt::random_u64() as u8).collect();
                let bytes = Bytes::from(sent.clone());
                let sending = rt::spawn(TaskClass::Kafka, async move { (tx.write(vec![bytes]).await, tx) });
                for (at, expected) in sent.iter().enumerate() {
                    match rx.read(1).await {
                        Ok(Some(byte)) => assert_eq!(byte[0], *expected, "at {at}"),
                        _ => break,
                    }
                    transferred += 1;
                }
                drop(sending);
            }
            transferred
        });
        let (transferred, _) = net.end_of(&run);
        (transferred, net.world.trace_hash(), net.world.next_random(), net.world.now())
    };
    let mut complete = 0;
    for seed in seeds(8) {
        let first = run(seed);
        assert_eq!(first, run(seed), "seed {seed}");
        assert!(first.0 > 0, "seed {seed}");
        complete += usize::from(first.0 == 20 * 2000);
    }
    assert!(complete < 8, "some connections are lost");
}
