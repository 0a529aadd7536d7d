//! Tests of connections: slow clients, closed clients, idle clients, connection limits, a broker
//! that stops while clients are connected, and commands that connect with TLS and SASL.
#![allow(clippy::unwrap_used, reason = "tests")]
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests look at the broker from outside")]

pub(crate) mod admin_access;
mod listener_rules;

use std::io::{ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use ailurus_wire::api_versions::ApiVersionsRequest;
use ailurus_wire::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
use ailurus_wire::{ErrorCode, encode_request};

use crate::support::client::{Client, FETCH, PRODUCE, batch, fetch, fetched, from, produce, produce_error};
use crate::support::{BINARY, Broker, failed_start, fresh, until};

/// Returns a fetch that waits at the end of partitions 0 and 1 for records that do not arrive.
fn long_poll(topic: &str) -> FetchRequest {
    let partitions = (0..2).map(|partition| FetchPartition { partition, ..from(0) }).collect();
    let topics = vec![FetchTopic { topic: topic.into(), partitions, ..Default::default() }];
    FetchRequest { max_wait_ms: i32::MAX, min_bytes: 1, topics, ..fetch(topic, from(0)) }
}

/// Performs several requests. Afterwards, the broker has processed what was sent earlier on other
/// connections.
fn rounds(client: &mut Client, topic: &str) {
    for _ in 0..5 {
        assert_eq!(fetched(&client.call(FETCH, &fetch(topic, from(0)))).error_code, ErrorCode::None);
    }
}

#[test]
fn a_stop_resets_the_connections_that_wait_for_their_first_response() {
    let broker = Broker::start(&fresh("connections-reset"), &[]);
    let [mut served, mut new] = [(); 2].map(|()| Client::connect(broker.address()));
    served.create("t", 2);
    new.call(0, &ApiVersionsRequest::default());
    new.send(FETCH, &long_poll("t"));
    rounds(&mut served, "t");
    assert!(broker.end("-TERM").success());
    assert_eq!(new.answer().unwrap_err().kind(), ErrorKind::ConnectionReset);
    assert_eq!(served.answer().unwrap_err().kind(), ErrorKind::UnexpectedEof);
}

#[test]
fn a_stop_does_not_wait_for_long_polls() {
    let dir = fresh("connections-stop");
    let mut broker = Broker::start(&dir, &[]);
    let mut client = Client::connect(broker.address());
    // One partition on each of the two shards.
    client.create("t", 2);
    let mut parked: Vec<Client> = (0..6).map(|_| Client::connect(broker.address())).collect();
    for client in &mut parked {
        client.send(FETCH, &long_poll("t"));
    }
    rounds(&mut client, "t");
    broker.signal("-TERM");
    let mut status = None;
    until("it ends", || {
        status = broker.ended();
        status.is_some()
    });
    assert!(status.unwrap().success(), "{status:?}");
    let log = dir.with_extension("log");
    let _again = Broker::with_log("ailurus_storage=debug", &log, &dir, &[]);
    let log = std::fs::read_to_string(log).unwrap();
    let journals: Vec<&str> = log.lines().filter(|line| line.contains("journal read")).collect();
    assert_eq!(journals.len(), 2, "{log}");
    assert!(journals.iter().all(|line| line.contains("clean=true")), "{log}");
}

/// Changes a setting of the broker.
fn alter(client: &mut Client, name: &str, value: &str) {
    let config = AlterableConfig { name: name.into(), value: Some(value.into()), ..Default::default() };
    let resource = AlterConfigsResource { resource_type: 4, resource_name: "".into(), configs: vec![config] };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    assert_eq!(client.call(1, &request).responses[0].error_code, ErrorCode::None);
}

/// Opens a connection and returns it if the broker serves it.
fn served(broker: &Broker) -> Option<Client> {
    let mut client = Client::connect(broker.address());
    client.send(0, &ApiVersionsRequest::default());
    client.answer().ok().map(|_| client)
}

#[test]
fn connections_from_one_address_are_limited() {
    let broker = Broker::start(&fresh("connections-per-ip"), &["--set", "max.connections.per.ip=3"]);
    let mut held: Vec<Client> = (0..3).map(|_| served(&broker).expect("there is space")).collect();
    let turned_away = (0..20).filter(|_| served(&broker).is_none()).count();
    assert_eq!(turned_away, 20);
    let metrics = broker.get("/metrics");
    let counted = "ailurus_connections_turned_away_total{limit=\"max.connections.per.ip\"} 20";
    assert!(metrics.contains(counted), "{metrics}");

    held.pop();
    until("its place is free", || served(&broker).map(|client| held.push(client)).is_some());
    alter(&mut held[0], "max.connections.per.ip", "5");
    until("there is space for two more", || {
        held.extend(served(&broker));
        held.len() == 5
    });
    assert!(served(&broker).is_none());
    // A limit for one address takes precedence over the general limit. Existing connections stay
    // open.
    alter(&mut held[0], "max.connections.per.ip.overrides", "127.0.0.2:9,127.0.0.1:2");
    held.truncate(3);
    until("only the others are left", || broker.connections() == 3);
    assert!(served(&broker).is_none());
    alter(&mut held[0], "max.connections.per.ip.overrides", "");
    until("the limit for all holds again", || served(&broker).is_some());
}

#[test]
fn connections_are_refused_until_the_broker_can_answer() {
    let dir = fresh("connections-early");
    assert!(Broker::start(&dir, &[]).end("-TERM").success());
    // Replace the file by a pipe, so that the next start waits until the test writes to it.
    let identity = dir.join("node.properties");
    let content = std::fs::read(&identity).unwrap();
    std::fs::remove_file(&identity).unwrap();
    assert!(std::process::Command::new("mkfifo").arg(&identity).status().unwrap().success());

    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let _broker = Broker::begin(&dir, &["--set", &format!("listeners=PLAINTEXT://{address}")]);
    until("it has its address", || TcpListener::bind(&address).is_err());
    let refused = TcpStream::connect(&address).expect_err("it cannot answer yet");
    assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);

    std::fs::write(&identity, content).unwrap();
    until("it listens", || TcpStream::connect(&address).is_ok());
    assert_eq!(Client::connect(&address).call(0, &ApiVersionsRequest::default()).error_code, ErrorCode::None);
}

#[test]
fn requests_of_disconnected_clients_are_dropped() {
    let broker = Broker::start(&fresh("connections-gone"), &[]);
    let mut client = Client::connect(broker.address());
    client.create("t", 2);
    for _ in 0..20 {
        let mut closed = Client::connect(broker.address());
        closed.send(FETCH, &long_poll("t"));
        // If a connection is closed with an unread response, the broker receives a reset.
        let mut reset = Client::connect(broker.address());
        reset.send(0, &ApiVersionsRequest::default());
        assert_eq!(reset.stream.peek(&mut [0]).unwrap(), 1);
        reset.send(FETCH, &long_poll("t"));
    }
    rounds(&mut client, "t");
    until("they are forgotten", || broker.connections() <= 1);
    // A client that closes only its sending direction still receives its responses.
    let mut half = Client::connect(broker.address());
    for _ in 0..3 {
        half.send(FETCH, &FetchRequest { max_wait_ms: 300, ..long_poll("t") });
    }
    half.end_sending();
    for _ in 0..3 {
        assert_eq!(half.receive::<FetchResponse>(FETCH).error_code, ErrorCode::None);
    }
    half.must_be_closed("a connection whose client has closed its direction and has all answers");
}

#[test]
fn a_fetch_reads_only_once_enough_data_is_available() {
    let broker = Broker::start(&fresh("connections-much"), &[]);
    let mut client = Client::connect(broker.address());
    // One partition on each of the two shards.
    client.create("t", 2);
    let mut waiting = Client::connect(broker.address());
    waiting.send(FETCH, &FetchRequest { min_bytes: 200_000, ..long_poll("t") });
    let mut sent = 0;
    for partition in [0, 0, 0, 1] {
        let records = batch(&[&[1; 60_000]]);
        sent += records.len();
        assert_eq!(produce_error(&client.call(PRODUCE, &produce("t", partition, -1, records))), ErrorCode::None);
    }
    let answer: FetchResponse = waiting.receive(FETCH);
    let records = answer.responses[0].partitions.iter().filter_map(|partition| partition.records.as_ref());
    assert_eq!(records.map(|records| records.len()).sum::<usize>(), sent);
    let metrics = broker.get("/metrics");
    let fetched = metrics.lines().find_map(|line| line.strip_prefix("kafka_server_brokertopicmetrics_bytesout_total "));
    assert_eq!(fetched.unwrap().parse::<f64>().unwrap() as usize, sent, "bytes read, and bytes answered");
}

/// The idle timeout of the broker in the next test.
const IDLE: Duration = Duration::from_secs(3);

/// The number of responses requested in the next test, each with one record of `RECORD` bytes.
/// Together they exceed the socket buffers of the kernel.
const ANSWERS: usize = 60;
const RECORD: usize = 900_000;

#[test]
fn slow_clients_are_served_and_stopped_ones_disconnected() {
    let idle = format!("connections.max.idle.ms={}", IDLE.as_millis());
    let broker = Broker::start(&fresh("connections-slow"), &["--set", &idle]);
    let mut client = Client::connect(broker.address());
    client.create("t", 1);
    assert_eq!(client.produce("t", batch(&[&[1; RECORD]])), ErrorCode::None);
    // Clients that stop within a request, within a response, and between two requests.
    let frame = encode_request(1, None, PRODUCE, &produce("t", 0, -1, batch(&[&[1; 100_000]]))).unwrap().concat();
    let mut stopped = Client::connect(broker.address());
    stopped.raw(&frame[..50_000]);
    let mut deaf = Client::connect(broker.address());
    let mut reader = Client::connect(broker.address());
    for _ in 0..ANSWERS {
        deaf.send(FETCH, &fetch("t", from(0)));
        reader.send(FETCH, &fetch("t", from(0)));
    }
    let idle = Client::connect(broker.address());

    let begun = Instant::now();
    let mut sender = Client::connect(broker.address());
    let mut taken = 0;
    let mut pieces = frame.chunks(frame.len() / 40);
    let mut piece = vec![0; 512 << 10];
    while begun.elapsed() < 3 * IDLE {
        sender.stream.write_all(pieces.next().unwrap_or_default()).unwrap();
        reader.stream.read_exact(&mut piece).unwrap();
        taken += piece.len();
        std::thread::sleep(IDLE / 12);
    }
    sender.stream.write_all(&pieces.collect::<Vec<_>>().concat()).unwrap();
    assert_eq!(produce_error(&sender.receive(PRODUCE)), ErrorCode::None);
    reader.stream.read_exact(&mut vec![0; ANSWERS * RECORD - taken]).unwrap();

    stopped.must_be_closed("in the middle of a frame");
    idle.must_be_closed("idle");
    // The data sent before the close can still be read, and nothing follows it.
    let mut rest = Vec::new();
    let _end_or_reset = deaf.stream.read_to_end(&mut rest);
    assert!(rest.len() < ANSWERS * RECORD, "{} bytes were sent to who took none", rest.len());
}

/// Writes an authority to `NAME-ca.pem`, and for each of `subjects` a certificate with its key to
/// `SUBJECT.pem`.
fn write_certificates(dir: &Path, name: &str, subjects: &[&str]) {
    let params = |name: &str| {
        let mut params = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        params.distinguished_name.push(rcgen::DnType::CommonName, name);
        (params, rcgen::KeyPair::generate().unwrap())
    };
    let (mut ca, key) = params(name);
    ca.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    std::fs::write(dir.join(format!("{name}-ca.pem")), ca.self_signed(&key).unwrap().pem()).unwrap();
    let issuer = rcgen::Issuer::new(ca, key);
    for subject in subjects {
        let (params, key) = params(subject);
        let pem = params.signed_by(&key, &issuer).unwrap().pem() + &key.serialize_pem();
        std::fs::write(dir.join(format!("{subject}.pem")), pem).unwrap();
    }
}

const SECURED: &str = r#"
listener.security.protocol.map=OPEN:PLAINTEXT,CERTS:SSL,USERS:SASL_SSL,CONTROLLER:PLAINTEXT
controller.listener.names=CONTROLLER
inter.broker.listener.name=OPEN
ssl.keystore.location=DIR/broker.pem
listener.name.certs.ssl.truststore.location=DIR/good-ca.pem
listener.name.certs.ssl.client.auth=required
listener.name.certs.ssl.principal.mapping.rules=RULE:^CN=(ann)$/$1/
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule \
  required user_bob="builder";
sasl.bootstrap.user=admin
sasl.bootstrap.password=builder
"#;

const CLIENT: &str = r#"
security.protocol=SASL_SSL
ssl.truststore.location=good-ca.pem
sasl.mechanism=PLAIN
sasl.jaas.config=PlainLoginModule required username="bob" password="builder";
"#;

/// The listener, the flags of a command, its exit code, and a part of its error.
const ATTEMPTS: &[(&str, &str, i32, &str)] = &[
    ("OPEN", "", 0, ""),
    ("OPEN", "--tls-ca good-ca.pem", 3, "without TLS"),
    ("OPEN", "--sasl-user admin --sasl-password-file right", 1, "does not use SASL"),
    ("CERTS", "--tls-ca good-ca.pem --tls-cert ann.pem", 0, ""),
    ("CERTS", "", 1, "requires TLS"),
    ("CERTS", "--tls-ca good-ca.pem", 1, "certificate"),
    ("CERTS", "--tls-ca evil-ca.pem --tls-cert ann.pem", 1, "certificate"),
    ("CERTS", "--tls-ca good-ca.pem --tls-cert eve.pem", 1, "certificate"),
    ("CERTS", "--tls-ca good-ca.pem --tls-cert unmapped.pem", 3, "the broker's log"),
    ("USERS", "--tls-ca good-ca.pem --sasl-user admin --sasl-password-file right", 0, ""),
    ("USERS", "--command-config client.properties", 0, ""),
    ("USERS", "--command-config client.properties --sasl-password-file wrong", 1, "authentication at"),
    ("USERS", "--command-config client.properties --sasl-mechanism SCRAM-SHA-256", 1, "only PLAIN, SCRAM-SHA-512"),
    ("USERS", "--tls-ca good-ca.pem", 1, "requires SASL with PLAIN, SCRAM-SHA-512"),
];

#[test]
fn commands_connect_through_each_kind_of_listener() {
    let dir = fresh("connections-listeners");
    std::fs::create_dir_all(&dir).unwrap();
    write_certificates(&dir, "good", &["broker", "ann", "unmapped"]);
    write_certificates(&dir, "evil", &["eve"]);
    let secured = SECURED.replace("DIR", dir.to_str().unwrap());
    let files =
        [("server.properties", &*secured), ("client.properties", CLIENT), ("right", "builder\n"), ("wrong", "x")];
    files.iter().for_each(|(name, text)| std::fs::write(dir.join(name), text).unwrap());
    let listeners = "listeners=OPEN://127.0.0.1:0,CERTS://127.0.0.1:0,USERS://127.0.0.1:0,CONTROLLER://:1";
    let config = dir.join("server.properties");
    let broker = Broker::start(&dir.join("data"), &["-c", config.to_str().unwrap(), "--set", listeners]);
    for (listener, flags, code, part) in ATTEMPTS {
        let mut all = broker.banner["listeners"].as_array().unwrap().iter();
        let address = all.find(|it| it["name"] == *listener).unwrap()["advertised"].as_str().unwrap();
        let mut command = Command::new(BINARY);
        let output = command.current_dir(&dir).args(["cluster", "info", "-b", address]).args(flags.split_whitespace());
        let output = output.output().unwrap();
        let (told, error) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert!(output.status.code() == Some(*code) && error.contains(part), "{listener} {flags}: {output:?}");
        assert!(*code != 0 || told.contains(address.rsplit_once(':').unwrap().1), "{listener}: {told}");
    }
    let failures = r#"ailurus_handshakes_total{listener="CERTS",outcome="tls_failed"} 5"#;
    until("the failures are counted", || broker.get("/metrics").contains(failures));
    broker.out(&["config", "alter", "broker", "all", "--set", "listener.name.open.max.connections=0"]);
    until("the listener is closed", || !broker.run(&["cluster", "info"], "").status.success());
}

#[test]
fn listeners_that_cannot_be_served_stop_the_start() {
    let cases = [
        ("listeners=SSL://127.0.0.1:0", "ssl.keystore"),
        ("listeners=SSL://127.0.0.1:20001,PLAINTEXT://127.0.0.1:20002 shard.direct=true", "SSL needs 2 ports"),
        ("security.inter.broker.protocol=SSL cluster.listener=127.0.0.1:0", "between brokers"),
    ];
    for (settings, part) in cases {
        let words: Vec<&str> = settings.split(' ').flat_map(|setting| ["--set", setting]).collect();
        let (code, said) = failed_start(&fresh("connections-refused"), &words);
        assert!(code == 64 && said.contains(part), "{settings}: {code} {said}");
    }
}

#[test]
fn a_protected_broker_opens_its_cluster_port_only_for_a_cluster() {
    const AUTHORIZER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let dir = fresh("connections-cluster-port");
    std::fs::create_dir_all(&dir).unwrap();
    let start = |more: &[&str]| {
        let broker = Broker::with_log("warn", &dir.join("log"), &dir.join("data"), more);
        let is_warned = std::fs::read_to_string(dir.join("log")).unwrap().contains("NOT PROTECTED");
        (broker.banner["cluster_addr"].as_str().map(str::to_owned), is_warned, broker)
    };
    for (more, expected) in [(&[][..], (true, false)), (&["--set", AUTHORIZER], (false, false))] {
        let (address, is_warned, _broker) = start(more);
        assert_eq!((address.is_some(), is_warned), expected, "{more:?}");
    }
    let (address, is_warned, first) = start(&["--set", AUTHORIZER, "--cluster-addr", "127.0.0.1:0"]);
    assert!(is_warned);
    let _second = Broker::start(&dir.join("second"), &["--seeds", &address.unwrap()]);
    drop(first);
    let _first = Broker::begin_with_log(&dir.join("log"), &dir.join("data"), &["--set", AUTHORIZER]);
    until("the port is opened", || std::fs::read_to_string(dir.join("log")).unwrap().contains("several brokers"));
}
