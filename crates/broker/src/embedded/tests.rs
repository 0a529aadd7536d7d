//! Uses embedded clusters as the tests of an application do, on the real machine.

use std::net::{TcpListener, TcpStream};
use std::rc::Rc;
use std::time::{Duration, Instant};

use ailurus_client::admin::{Resource, TopicSpec};
use ailurus_client::{Client, ClientConfig, Fetcher, FetcherConfig, Producer, ProducerConfig, ProducerRecord};
use ailurus_cluster::ClusterShard;
use ailurus_rt as rt;
use ailurus_wire::alter_balance::AlterBalanceRequest;

use super::EmbeddedErrorKind::*;
use super::{EmbeddedCluster, EmbeddedError};

const DEADLINE: Duration = Duration::from_secs(120);

fn until<T>(what: &str, mut found: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = found() {
            return found;
        }
        assert!(began.elapsed() < DEADLINE, "waited in vain until {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

fn with_client<T: Send + 'static>(
    cluster: &EmbeddedCluster,
    work: impl AsyncFnOnce(Client) -> T + Send + 'static,
) -> T {
    let bootstrap = cluster.bootstrap_servers().split(',').map(str::to_owned).collect();
    let main = move || async move {
        work(Client::new(ClientConfig { bootstrap, timeout: DEADLINE, ..Default::default() })).await
    };
    rt::run(rt::RuntimeConfig { shards: 1, ..rt::RuntimeConfig::small() }, main).unwrap()
}

fn create(cluster: &EmbeddedCluster, replicas: i16) {
    let topic = TopicSpec { name: "t".into(), partitions: 1, replicas, configs: Vec::new() };
    with_client(cluster, async move |client| client.create_topics(&[topic], false).await.unwrap().remove(0).1.unwrap());
}

fn produce(cluster: &EmbeddedCluster, value: &'static str) {
    with_client(cluster, async move |client| {
        let mut producer = Producer::new(client, ProducerConfig::default(), |_| ()).await.unwrap();
        producer.send("t", ProducerRecord { value: Some(value.into()), ..Default::default() }).await.unwrap();
        producer.flush().await.unwrap();
    });
}

/// Returns the values of the topic, once there are at least `count`.
fn consume(cluster: &EmbeddedCluster, count: usize) -> Vec<String> {
    with_client(cluster, async move |client| {
        let (mut fetcher, mut values) = (Fetcher::new(client, FetcherConfig::default()), Vec::new());
        fetcher.seek("t", 0, 0);
        let began = rt::now();
        while values.len() < count && began.elapsed() < DEADLINE {
            let records = fetcher.poll().await.unwrap().into_iter().flat_map(|fetched| fetched.records);
            values.extend(records.map(|record| String::from_utf8(record.value.unwrap().to_vec()).unwrap()));
        }
        values
    })
}

fn is_listening(cluster: &EmbeddedCluster, id: usize) -> bool {
    TcpStream::connect(cluster.bootstrap_servers().split(',').nth(id - 1).unwrap()).is_ok()
}

/// Restarts broker 1 with the task `fail` on its first shard, and returns the failure.
fn fail_while_serving(
    cluster: &mut EmbeddedCluster,
    fail: fn(Rc<ClusterShard>) -> rt::LocalBoxFuture<()>,
) -> EmbeddedError {
    cluster.stop_broker(1).unwrap();
    cluster.options(1).companion = Some(fail);
    // The failure may come before or after the broker is ready.
    let error = cluster.start_broker(1).err().unwrap_or_else(|| {
        until("the broker fails", || cluster.check().err());
        cluster.stop_broker(1).unwrap_err()
    });
    cluster.options(1).companion = None;
    error
}

fn fail_disk(_: Rc<ClusterShard>) -> rt::LocalBoxFuture<()> {
    Box::pin(async {
        rt::sleep(Duration::from_millis(100)).await;
        rt::fatal(rt::Fatal::DiskFailed)
    })
}

fn panic_on_second_shard(cluster: Rc<ClusterShard>) -> rt::LocalBoxFuture<()> {
    Box::pin(async move {
        rt::sleep(Duration::from_millis(100)).await;
        cluster.sharded().on(ailurus_model::ShardId(1), rt::Lane::Kafka, |_| panic!("broken invariant")).await
    })
}

#[test]
fn clusters_run_side_by_side_and_remove_their_directories() {
    let clusters = std::thread::scope(|scope| {
        [1, 1, 3]
            .map(|brokers| scope.spawn(move || EmbeddedCluster::start(brokers).unwrap()))
            .map(|it| it.join().unwrap())
    });
    for (cluster, (brokers, value)) in clusters.iter().zip([(1, "a"), (1, "b"), (3, "c")]) {
        assert_eq!(
            with_client(cluster, async |client| client.metadata(None, false).await.unwrap().brokers.len()),
            brokers
        );
        create(cluster, brokers as i16);
        produce(cluster, value);
        assert_eq!(consume(cluster, 1), [value]);
    }
    let directories = clusters.each_ref().map(EmbeddedCluster::directory);
    assert!(directories.iter().all(|dir| dir.join("broker-1").is_dir()));
    let [stopped, dropped, three] = clusters;
    stopped.stop().unwrap();
    drop((dropped, three));
    assert!(!directories.iter().any(|dir| dir.exists()));
}

#[test]
fn settings_reach_the_brokers() {
    let cluster = EmbeddedCluster::builder().set("num.partitions", "7").start().unwrap();
    let configs =
        with_client(&cluster, async |client| client.describe_configs(&Resource::Broker(1), false).await.unwrap());
    let found = configs.iter().find(|config| config.name == "num.partitions").unwrap();
    assert_eq!(found.value.as_deref(), Some("7"));
}

#[test]
fn brokers_return_with_their_ports_and_their_records() {
    let mut cluster = EmbeddedCluster::start(3).unwrap();
    create(&cluster, 3);
    produce(&cluster, "a");
    cluster.stop_broker(1).unwrap();
    assert!(!is_listening(&cluster, 1));
    produce(&cluster, "b");
    cluster.start_broker(1).unwrap();
    assert!(is_listening(&cluster, 1));
    cluster.start_broker(1).unwrap();
    for id in [2, 3, 1, 1] {
        cluster.stop_broker(id).unwrap();
    }
    cluster.start_all().unwrap();
    assert_eq!(consume(&cluster, 2), ["a", "b"]);
    cluster.stop().unwrap();
}

#[test]
fn wrong_input_is_refused() {
    let one = EmbeddedCluster::builder;
    for (builder, part) in [
        (one().brokers(0), "not 0"),
        (one().brokers(10), "not 10"),
        (one().set("num.partition", "4"), "num.partitions"),
        (one().set("num.partitions", "many"), "many"),
        (one().set("log.dirs", "/data"), "log.dirs cannot be set"),
        (one().set("raft.heartbeat.interval.ms", "5000"), "raft.heartbeat.interval.ms"),
        (one().set("shards", "500"), "500 shards"),
        (one().brokers(3).set("sasl.bootstrap.user", "admin"), "sasl.bootstrap.password"),
    ] {
        let error = builder.start().unwrap_err();
        assert!(error.kind() == InvalidInput && error.to_string().contains(part), "{part}: {error:?}");
    }
    let mut cluster = EmbeddedCluster::start(1).unwrap();
    for id in [-1, 0, 2] {
        assert_eq!(cluster.stop_broker(id).unwrap_err().kind(), InvalidInput);
        assert_eq!(cluster.start_broker(id).unwrap_err().kind(), InvalidInput);
    }
}

#[test]
fn a_taken_port_is_an_error() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let listeners = format!("PLAINTEXT://{}", taken.local_addr().unwrap());
    let error = EmbeddedCluster::builder().set("listeners", listeners).start().unwrap_err();
    assert_eq!((error.kind(), error.broker()), (PortInUse, Some(1)), "{error}");
}

#[test]
fn a_start_without_a_majority_ends_and_can_be_repeated() {
    let mut cluster = EmbeddedCluster::start(3).unwrap();
    (1..=3).for_each(|id| cluster.stop_broker(id).unwrap());
    cluster.set_start_timeout(Duration::from_millis(500));
    let error = cluster.start_broker(2).unwrap_err();
    assert_eq!((error.kind(), error.broker()), (TimedOut, Some(2)), "{error}");
    cluster.set_start_timeout(DEADLINE);
    cluster.start_all().unwrap();
    create(&cluster, 3);
}

#[test]
fn a_broker_that_fails_is_an_error_and_starts_again() {
    let mut cluster = EmbeddedCluster::builder().set("shards", "2").start().unwrap();
    produce(&cluster, "a");
    let error = fail_while_serving(&mut cluster, fail_disk);
    assert_eq!((error.kind(), error.to_string().as_str()), (Storage, "broker 1: the disk failed"));
    let error = fail_while_serving(&mut cluster, panic_on_second_shard);
    assert!(error.kind() == Panicked && error.to_string().contains("broken invariant"), "{error}");
    assert!(!is_listening(&cluster, 1));
    cluster.start_broker(1).unwrap();
    assert_eq!(consume(&cluster, 1), ["a"]);
}

#[test]
fn a_decommissioned_broker_ends_alone() {
    let cluster = EmbeddedCluster::start(4).unwrap();
    let request = AlterBalanceRequest { action: "decommission".into(), broker_id: 4, ..Default::default() };
    with_client(&cluster, async move |client| client.alter_balance(&request).await.unwrap());
    let error = until("the broker ends", || cluster.check().err());
    assert_eq!((error.kind(), error.broker()), (Decommissioned, Some(4)), "{error}");
    assert!(!is_listening(&cluster, 4));
    create(&cluster, 3);
    assert_eq!(cluster.stop().unwrap_err().kind(), Decommissioned);
}

#[test]
fn a_cluster_starts_again_without_its_decommissioned_broker() {
    let mut cluster = EmbeddedCluster::start(2).unwrap();
    let request = AlterBalanceRequest { action: "decommission".into(), broker_id: 2, ..Default::default() };
    with_client(&cluster, async move |client| client.alter_balance(&request).await.unwrap());
    until("the broker ends", || cluster.check().err());
    assert_eq!(cluster.stop_broker(2).unwrap_err().kind(), Decommissioned);
    cluster.stop_broker(1).unwrap();
    cluster.start_all().unwrap();
    assert!(is_listening(&cluster, 1) && !is_listening(&cluster, 2));
}

#[test]
fn a_cluster_can_be_shared_between_threads() {
    fn shareable<T: Send + Sync + 'static>(value: T) -> T {
        value
    }
    let cluster = shareable(EmbeddedCluster::start(1).unwrap());
    std::thread::spawn(move || shareable(cluster.stop())).join().unwrap().unwrap();
}

/// Returns the threads, the handled signals, the umask and the limits of this process.
fn process_state() -> Vec<String> {
    let read = |name| std::fs::read_to_string(format!("/proc/self/{name}")).unwrap_or_default();
    let is_wanted = |line: &&str| ["Threads", "SigCgt", "SigIgn", "Umask"].iter().any(|name| line.starts_with(name));
    let mut state: Vec<String> = read("status").lines().filter(is_wanted).map(str::to_owned).collect();
    assert!(!state.is_empty(), "/proc describes the process");
    state.push(read("limits"));
    state
}

fn open_files() -> usize {
    std::fs::read_dir("/proc/self/fd").unwrap().count()
}

/// Runs in a process of its own, because other tests start threads and open files.
#[test]
fn the_process_is_left_as_it_was() {
    const ALONE: &str = "AILURUS_TEST_RUNS_ALONE";
    if std::env::var_os(ALONE).is_none() {
        let mut command = std::process::Command::new(std::env::current_exe().unwrap());
        command.args(["--exact", "embedded::tests::the_process_is_left_as_it_was"]).env(ALONE, "1");
        let output = command.output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success() && text.contains("1 passed"), "{text}");
        return;
    }
    // The C library installs a handler of its own with the first thread.
    std::thread::spawn(|| ()).join().unwrap();
    let (before, files) = (process_state(), open_files());
    let is_as_before = || {
        let now = process_state();
        // The thread above may still have been counted.
        let threads =
            |state: &[String]| state.iter().find_map(|it| it.strip_prefix("Threads:")?.trim().parse::<u32>().ok());
        let others =
            |state: &[String]| state.iter().filter(|it| !it.starts_with("Threads")).cloned().collect::<Vec<_>>();
        assert_eq!(others(&now), others(&before));
        (threads(&now) <= threads(&before)).then_some(())
    };
    let builder = EmbeddedCluster::builder().set("shards", "2").set("admin.listener", "127.0.0.1:0");
    let builder = builder.set("proxy.listener", "127.0.0.1:0");
    let cluster = builder.clone().brokers(3).start().unwrap();
    let connects = |url: &&str| std::net::TcpStream::connect(&url["http://".len()..]).is_ok();
    assert_eq!((cluster.proxy_urls().into_iter().filter(connects).count(), cluster.registry_urls().len()), (3, 0));
    create(&cluster, 3);
    produce(&cluster, "a");
    cluster.stop().unwrap();
    until("the threads have ended", is_as_before);
    assert_eq!(open_files(), files);

    let mut cluster = builder.start().unwrap();
    assert_eq!(fail_while_serving(&mut cluster, fail_disk).kind(), Storage);
    assert_eq!(fail_while_serving(&mut cluster, panic_on_second_shard).kind(), Panicked);
    until("the threads of the failed broker have ended", is_as_before);
    assert!(!tracing::dispatcher::has_been_set());
}
