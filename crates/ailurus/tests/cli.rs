//! Tests of the binary as users run it: a broker in its own process, and the commands against it.
#![allow(clippy::unwrap_used, reason = "tests")]
#![allow(clippy::disallowed_methods, reason = "tests look at the broker from outside")]

mod commands;
mod embedded;
mod support;

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use ailurus_record::BatchBuilder;
use ailurus_wire::ErrorCode;
use ailurus_wire::end_txn::EndTxnRequest;
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use ailurus_wire::leave_group::{LeaveGroupRequest, MemberIdentity};
use ailurus_wire::produce::ProduceRequest;
use ailurus_wire::share_group_heartbeat::ShareGroupHeartbeatRequest;
use serde_json::Value;
use support::client::{Client, batch, produce, produce_error};
use support::{BINARY, Broker, failed_start, fresh, until};

fn lines(text: &str) -> Vec<&str> {
    text.lines().collect()
}

#[test]
fn the_program_names_its_version_and_commit() {
    let said = String::from_utf8(Command::new(BINARY).arg("--version").output().unwrap().stdout).unwrap();
    let rest = said.strip_prefix(concat!("ailurus ", env!("CARGO_PKG_VERSION"), " ("));
    let commit = rest.and_then(|rest| rest.strip_suffix(")\n")).expect(&said);
    let is_hash = commit.len() == 8 && commit.bytes().all(|byte| byte.is_ascii_hexdigit());
    assert!(is_hash || commit == "unknown commit", "{said}");
}

#[test]
fn topics_are_created_described_changed_and_deleted() {
    let broker = Broker::start(&fresh("topics"), &[]);
    let made = broker.out(&["topic", "create", "orders", "-p", "3", "-c", "retention.ms=3600000"]);
    assert_eq!(made, "created topic orders with 3 partitions\n");
    let (code, fault) = broker.fault(&["topic", "create", "orders"]);
    assert_eq!(code, 1);
    assert_eq!(fault, "error: topic already exists; add --if-not-exists to ignore this\n");
    broker.out(&["topic", "create", "orders", "--if-not-exists"]);
    let list = broker.json(&["topic", "list"]);
    assert_eq!((&list[0]["topic"], &list[0]["partitions"]), (&"orders".into(), &3.into()));

    broker.out(&["topic", "alter", "orders", "--set", "max.message.bytes=1000", "--set", "retention.ms=2d"]);
    let described = broker.json(&["topic", "describe", "orders"]);
    assert_eq!(described[0]["configs"]["max.message.bytes"], "1000");
    assert_eq!(described[0]["configs"]["retention.ms"], "172800000");
    let (code, fault) = broker.fault(&["topic", "alter", "orders", "--set", "retention.sm=1"]);
    assert!(code == 1 && fault.contains("did you mean retention.ms?"), "{fault}");

    broker.out(&["topic", "add-partitions", "orders", "-n", "2"]);
    assert_eq!(lines(&broker.out(&["topic", "list", "o*s", "--no-size"]))[1], "orders           5         1");
    let (code, fault) = broker.fault(&["topic", "create", "x", "-r", "3"]);
    assert!(code == 1 && fault.contains("replication factor 3"), "{fault}");
    broker.out(&["topic", "delete", "orders", "--yes"]);
    let (code, fault) = broker.fault(&["topic", "describe", "orders"]);
    assert!(code == 1 && fault.contains("topic `orders` does not exist"), "{fault}");
    assert!(broker.end("-TERM").success());
}

#[test]
fn records_keep_keys_headers_and_timestamps() {
    let broker = Broker::start(&fresh("records"), &[]);
    broker.out(&["topic", "create", "t", "-p", "2"]);
    let input = "k1|v1|a=1,b=2|1700000000000\nk2|v2||1700000001000\n";
    broker.feed(&["produce", "t", "-p", "0", "-f", "%k|%s|%h|%T\\n"], input);
    let all = broker.out(&["consume", "t", "-e", "-f", "%t/%p/%o %k=%s [%h] %T %K %S\\n"]);
    assert_eq!(all, "t/0/0 k1=v1 [a=1,b=2] 1700000000000 2 2\nt/0/1 k2=v2 [] 1700000001000 2 2\n");
    assert_eq!(broker.out(&["consume", "t", "-e", "-o", "@1700000000500", "-f", "%o"]), "1");
    assert_eq!(broker.out(&["consume", "t", "-e", "-o", "-1", "-f", "%o"]), "1");
    assert_eq!(broker.out(&["consume", "t", "-o", "0:1", "-f", "%o"]), "0");

    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let input: String = (0..500).map(|n| format!("{codec} {n}\n")).collect();
        broker.feed(&["produce", codec, "-z", codec], &input);
        assert_eq!(broker.out(&["consume", codec, "-e"]), input, "{codec}");
    }
    let json = broker.out(&["consume", "t", "-e", "-f", "json"]);
    broker.feed(&["produce", "copy", "-f", "json"], &json);
    let copied = json.replace(r#""topic":"t""#, r#""topic":"copy""#);
    assert_eq!(broker.out(&["consume", "copy", "-n", "2", "-f", "json"]), copied);
    let (code, fault) = broker.fault(&["consume", "nowhere"]);
    assert!(code == 1 && fault.contains("nowhere"), "{fault}");
}

#[test]
fn a_pattern_needs_consent_and_a_dry_run_changes_nothing() {
    let broker = Broker::start(&fresh("consent"), &[]);
    for topic in ["test-1", "test-2", "orders"] {
        broker.feed(&["produce", topic], "a\nb\n");
    }
    broker.out(&["consume", "orders", "-g", "g", "-e"]);
    let topics = || broker.out(&["topic", "list", "*"]).lines().skip(1).count();
    for words in [
        &["topic", "delete", "test-*"][..],
        &["topic", "trim", "orders", "-o", "latest"],
        &["group", "delete", "g"],
        &["group", "reset", "g", "--to-earliest"],
        &["group", "delete-offsets", "g", "-t", "orders"],
    ] {
        broker.out(&[words, &["--dry-run"]].concat());
    }
    let (code, fault) = broker.fault(&["topic", "delete", "orders", "test-*"]);
    assert!(code == 2 && fault.contains("add --yes to"), "{fault}");
    assert_eq!(topics(), 3, "hidden from a pattern: __consumer_offsets");
    let (_, said) = broker.fault(&["topic", "delete", "__consumer_*"]);
    assert!(said.contains("holds the committed offsets of all consumer groups"), "{said}");
    assert_eq!(broker.json(&["group", "describe", "g"])[0]["lag"], 0);
    assert_eq!(broker.out(&["consume", "orders", "-e"]), "a\nb\n");

    let (code, fault) = broker.fault(&["topic", "delete", "order", "--yes"]);
    assert!(code == 1 && fault.contains("topic `order` does not exist; did you mean `orders`?"), "{fault}");
    assert_eq!(broker.out(&["consume", "test-?", "-e"]), "a\nb\na\nb\n");
    assert_eq!(broker.json(&["topic", "describe", "test-*"]).as_array().unwrap().len(), 2);
    assert_eq!(broker.out(&["topic", "delete", "test-*", "--yes"]), "deleted topic test-1\ndeleted topic test-2\n");
    assert_eq!(topics(), 1);
    broker.out(&["topic", "delete", "test-*", "orders", "--yes", "--if-exists"]);
    assert_eq!(topics(), 0);
}

#[test]
fn a_time_without_a_zone_keeps_its_time_of_day() {
    let broker = Broker::start(&fresh("times"), &[]);
    broker.out(&["topic", "create", "t", "-c", "retention.ms=-1"]);
    // One record each at 12:00, 12:49 and 12:51 UTC on 2023-11-14.
    broker.feed(&["produce", "t", "-f", "%T %s\\n"], "1699963200000 a\n1699966140000 b\n1699966260000 c\n");
    broker.out(&["consume", "t", "-g", "g", "-e"]);
    let output = broker.run(&["group", "reset", "g", "--to-timestamp", "2023-11-14T12:50:00", "--yes"], "");
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success() && said.contains("2023-11-14T12:50:00Z (UTC, "), "{said}");
    assert_eq!(broker.out(&["consume", "t", "-g", "g", "-e"]), "c\n");
    assert_eq!(
        broker.out(&["consume", "t", "-e", "-o", "@2023-11-14T12:49", "-f", "%T{iso} %s{hex}\\n"]),
        "2023-11-14T12:49:00.000Z 62\n2023-11-14T12:51:00.000Z 63\n"
    );
    let output = broker.run(&["topic", "trim", "t", "-o", "@2023-11-14T12:30", "--yes"], "");
    assert!(String::from_utf8(output.stderr).unwrap().contains("2023-11-14T12:30:00Z (UTC, "));
    assert_eq!(broker.out(&["consume", "t", "-e"]), "b\nc\n");
}

#[test]
fn an_active_group_keeps_its_offsets() {
    let broker = Broker::start(&fresh("active"), &[]);
    broker.feed(&["produce", "t", "-K", "\\t"], "k\tv\n");
    let member = Member::start(&broker, &["consume", "t", "-g", "g", "-f", "%k=%s\\n"]);
    assert_eq!(member.lines.recv_timeout(Duration::from_secs(30)).unwrap(), "k=v");
    for words in [&["group", "reset", "g", "--to-earliest", "--yes"][..], &["group", "delete", "g", "--yes"]] {
        let (code, fault) = broker.fault(words);
        assert!(code == 1 && fault.contains("group is active (1 member); stop them before"), "{fault}");
    }
    assert!(member.interrupt().success());
}

/// Opens a transaction of the id `id` with one record in partition 0 of the topic `t`. Returns the
/// request that aborts it.
fn open_transaction(client: &mut Client, id: &str) -> EndTxnRequest {
    client.call(3, &FindCoordinatorRequest { key: id.into(), key_type: 1, ..Default::default() });
    let request = InitProducerIdRequest {
        transactional_id: Some(id.into()),
        transaction_timeout_ms: 600_000,
        ..Default::default()
    };
    let mut granted = InitProducerIdResponse::default();
    until("the coordinator grants a producer id", || {
        granted = client.call(4, &request);
        granted.error_code.is_none()
    });
    let InitProducerIdResponse { producer_id, producer_epoch, .. } = granted;
    let mut batch = BatchBuilder::new().producer(producer_id, producer_epoch, 0).transactional();
    batch.push(1, None, Some(id.as_bytes()), &[]);
    let request = ProduceRequest { transactional_id: Some(id.into()), ..produce("t", 0, -1, batch.build()) };
    assert_eq!(produce_error(&client.call(12, &request)), ErrorCode::None);
    EndTxnRequest { transactional_id: id.into(), producer_id, producer_epoch, committed: false }
}

#[test]
fn transactions_are_listed_and_described_and_hidden_from_committed_reads() {
    let broker = Broker::start(&fresh("transactions"), &[]);
    let mut client = Client::connect(broker.address());
    client.create("t", 1);
    assert_eq!(broker.out(&["transaction", "list"]), "no transactions\n");
    let [kept, undone, _open] = ["kept", "undone", "open"].map(|id| open_transaction(&mut client, id));
    for end in [EndTxnRequest { committed: true, ..kept }, undone] {
        assert_eq!(client.call(5, &end).error_code, ErrorCode::None);
    }
    let list = |words: &[&str]| broker.json(&[&["transaction", "list"], words].concat()).as_array().unwrap().clone();
    until("the markers are written", || list(&["--state", "complete-commit,complete-abort"]).len() == 2);
    assert_eq!((list(&[]).len(), list(&["--older-than", "1h"]).len()), (3, 0));
    assert_eq!(list(&["--state", "ongoing"])[0]["transactional_id"], "open");

    let described = &broker.json(&["transaction", "describe", "open"])[0];
    assert_eq!((&described["state"], &described["timeout_ms"]), (&"Ongoing".into(), &600_000.into()));
    assert_eq!(described["partitions"], serde_json::json!([{ "topic": "t", "partition": 0 }]));
    let (code, fault) = broker.fault(&["transaction", "describe", "other"]);
    assert!(code == 1 && fault.contains("`ailurus transaction list` shows"), "{fault}");

    assert_eq!(broker.out(&["consume", "t", "-e"]), "kept\nundone\nopen\n");
    assert_eq!(broker.out(&["consume", "t", "-e", "--isolation", "read_committed"]), "kept\n");
}

#[test]
fn cluster_health_has_one_result() {
    let broker = Broker::start(&fresh("health"), &[]);
    broker.out(&["topic", "create", "t", "-p", "2"]);
    assert_eq!(broker.out(&["cluster", "health"]), "healthy: 1 broker, 1 topic, 2 partitions\n");
    until("the journal has its spare file", || {
        broker.json(&["cluster", "log-dirs"])[0]["journal_bytes"].as_i64().unwrap() >= 4 << 20
    });
    drop(broker);

    // Requires more free disk space than there is.
    let broker = Broker::start(&fresh("health"), &["--set", "storage.min.free.bytes=1000T"]);
    let output = broker.run(&["cluster", "health"], "");
    let said = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.code() == Some(1) && said.starts_with("unhealthy:\n"), "{said}");
    assert!(said.contains("is full, so records are refused"), "{said}");
}

#[test]
fn completions_and_manual_pages_are_generated() {
    for shell in ["bash", "zsh", "fish"] {
        let output = Command::new(BINARY).args(["completions", shell]).output().unwrap();
        let script = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success() && script.contains("add-partitions"), "{shell}");
    }
    let dir = fresh("man");
    assert!(Command::new(BINARY).arg("man").arg(&dir).status().unwrap().success());
    for page in ["ailurus.1", "ailurus-topic-create.1", "ailurus-start.1"] {
        let text = std::fs::read_to_string(dir.join(page)).unwrap();
        assert!(text.contains(".SH SYNOPSIS") && text.contains(".SH EXAMPLES\n.nf\n"), "{page}");
    }
}

#[test]
fn a_file_of_apache_kafka_configures_a_broker() {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("server.properties");
    std::fs::write(&file, "# Kafka\nnum.partitions=5\nnum.io.threads=16\n").unwrap();
    let broker = Broker::start(&fresh("properties"), &["--config", file.to_str().unwrap()]);
    assert_eq!(broker.json(&["config", "describe", "broker", "1", "num.partitions"])["configs"][0]["value"], "5");
    drop(broker);

    std::fs::write(&file, "num.partitions=5\nssl.engine.unknown=x\n").unwrap();
    let dir = fresh("properties");
    let (code, said) = failed_start(&dir, &["--config", file.to_str().unwrap()]);
    assert!(code == 64 && said.contains("server.properties:2: ssl.engine.unknown: Ailurus lacks"), "{said}");
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("meta.properties"), "version=1\n").unwrap();
    let (code, said) = failed_start(&dir, &[]);
    assert!(code == 64 && said.contains("holds data of Apache Kafka"), "{code} {said}");
}

#[test]
fn records_before_an_invalid_line_are_produced() {
    let broker = Broker::start(&fresh("fault"), &[]);
    let input = "{\"topic\":\"aa\",\"value\":\"1\"}\n{\"value\":\"2\"}\n";
    let output = broker.run(&["produce", "-f", "json"], input);
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(2) && said.contains("missing topic"), "{said}");
    assert_eq!(broker.out(&["consume", "aa", "-e"]), "1\n", "{said}");
    let input = "{\"value\":\"2\"}\n{\"value\":\"3\",\"partition\":7}\n{\"value\":\"4\"}\n";
    let output = broker.run(&["produce", "aa", "-f", "json"], input);
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(broker.out(&["consume", "aa", "-e"]), "1\n2\n");
}

#[test]
fn a_missing_topic_is_reported_at_once() {
    let broker = Broker::start(&fresh("nowhere"), &[]);
    for words in [
        &["config", "describe", "topic", "nowhere"][..],
        &["config", "alter", "topic", "nowhere", "--set", "retention.ms=1"],
        &["topic", "alter", "nowhere", "--set", "retention.ms=1"],
    ] {
        // If the command retried until its time limit, the exit code would be 4.
        let (code, fault) = broker.fault(words);
        assert!(code == 1 && fault.contains("topic `nowhere` does not exist"), "{words:?}: {fault}");
    }
}

/// Returns a standard output whose reader is closed, as with `| head`.
fn unread() -> Stdio {
    std::io::pipe().unwrap().1.into()
}

#[test]
fn a_broker_serves_even_if_its_output_is_closed() {
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let words = ["start", "--mode", "dev", "--shards", "1", "--admin-addr", "off", "--set", "shard.pin=false"];
    let mut command = Command::new(BINARY);
    command.args(words).args(["--kafka-addr", &address, "--data-dir"]).arg(fresh("unread"));
    let mut broker = command.stdout(unread()).stderr(unread()).spawn().unwrap();
    let list = || Command::new(BINARY).args(["topic", "list", "-b", &address]).output().unwrap().status.success();
    until("it serves", || broker.try_wait().unwrap().is_some() || list());
    assert!(broker.try_wait().unwrap().is_none(), "it has ended");
    let sent = Command::new("kill").args(["-TERM", &broker.id().to_string()]).status().unwrap();
    assert!(sent.success() && broker.wait().unwrap().success());
}

#[test]
fn records_are_produced_even_if_the_output_is_closed() {
    let broker = Broker::start(&fresh("report"), &[]);
    let mut command = Command::new(BINARY);
    command.args(["produce", "t", "--report", "-b", broker.address()]).stdin(Stdio::piped()).stdout(unread());
    let mut produce = command.spawn().unwrap();
    let mut input = produce.stdin.take().unwrap();
    for round in 1..=3 {
        input.write_all("a\n".repeat(5).as_bytes()).unwrap();
        until("they are there", || {
            let described = broker.run(&["topic", "describe", "t", "--format", "json"], "");
            let described: Value = serde_json::from_slice(&described.stdout).unwrap_or_default();
            described[0]["partitions"][0]["end"] == 5 * round
        });
    }
    drop(input);
    assert!(produce.wait().unwrap().success());
}

#[test]
fn a_member_commits_only_records_that_were_written_out() {
    let broker = Broker::start(&fresh("head"), &[]);
    broker.feed(&["produce", "t"], "a\nb\nc\n");
    let mut command = Command::new(BINARY);
    command.args(["consume", "t", "-g", "g", "-b", broker.address()]).stdout(unread());
    assert!(command.status().unwrap().success());
    // The member has left the group, so the next one need not wait for its session to time out.
    assert_eq!(broker.out(&["consume", "t", "-g", "g", "-e"]), "a\nb\nc\n");
}

#[test]
fn a_consumer_continues_after_a_long_stop() {
    let broker = Broker::start(&fresh("stopped"), &[]);
    broker.feed(&["produce", "t"], "before\n");
    let member = Member::start(&broker, &["consume", "t", "--timeout", "2s"]);
    assert_eq!(member.lines.recv_timeout(Duration::from_secs(30)).unwrap(), "before");
    member.signal("-STOP");
    broker.feed(&["produce", "t"], "meanwhile\n");
    // Longer than the 2.5 s that a fetch may take, which is the case under test.
    std::thread::sleep(Duration::from_secs(3));
    member.signal("-CONT");
    assert_eq!(member.lines.recv_timeout(Duration::from_secs(30)).unwrap(), "meanwhile");
    assert!(member.interrupt().success());
}

#[test]
fn trimmed_records_are_deleted() {
    let broker = Broker::start(&fresh("trim"), &[]);
    broker.feed(&["produce", "t"], "a\nb\nc\n");
    for more in [&["--dry-run"][..], &[]] {
        let (code, fault) = broker.fault(&[&["topic", "trim", "t", "-o", "4"], more].concat());
        assert!(code == 1 && fault.contains("offset 4 is after the end"), "{more:?}: {fault}");
    }
    assert_eq!(broker.out(&["consume", "t", "-e"]), "a\nb\nc\n");
    broker.out(&["topic", "trim", "t", "-o", "2", "--yes"]);
    assert_eq!(broker.out(&["consume", "t", "-e"]), "c\n");
    assert_eq!(broker.json(&["topic", "describe", "t"])[0]["partitions"][0]["start"], 2);
}

#[test]
fn acknowledged_records_survive_every_kind_of_end() {
    let dir = fresh("ends");
    let mut expected = String::new();
    for (round, end) in ["-TERM", "-KILL", "-TERM"].iter().enumerate() {
        let broker = Broker::start(&dir, &[]);
        if round > 0 {
            assert_eq!(broker.out(&["consume", "t", "-e"]), expected, "before round {round}");
        }
        let input: String = (0..100).map(|n| format!("{round}-{n}\n")).collect();
        broker.feed(&["produce", "t"], &input);
        expected += &input;
        broker.end(end);
    }
    let broker = Broker::start(&dir, &["--set", "shards=1"]);
    assert_eq!(broker.banner["shards"], 1);
    assert_eq!(broker.out(&["consume", "t", "-e"]), expected, "on another number of shards");
}

#[test]
fn a_group_continues_at_its_committed_offsets() {
    let dir = fresh("groups");
    let broker = Broker::start(&dir, &[]);
    let input: String = (0..100).map(|n| format!("{n}\n")).collect();
    broker.feed(&["produce", "t"], &input);
    let first = broker.out(&["consume", "t", "-g", "g", "-n", "40"]);
    let described = broker.json(&["group", "describe", "g"]);
    assert_eq!((&described[0]["state"], &described[0]["lag"]), (&"Empty".into(), &60.into()));
    broker.end("-KILL");

    let broker = Broker::start(&dir, &[]);
    let rest = broker.out(&["consume", "t", "-g", "g", "-e"]);
    assert_eq!(first + &rest, input);
    assert_eq!(broker.json(&["group", "describe", "g"])[0]["lag"], 0);
    assert_eq!(broker.json(&["group", "list"])[0]["group"], "g");

    let dry = broker.json(&["group", "reset", "g", "--to-earliest", "--dry-run"]);
    assert_eq!((&dry["partitions"][0]["before"], &dry["partitions"][0]["after"]), (&100.into(), &0.into()));
    broker.out(&["group", "reset", "g", "--shift-by", "-3", "--yes"]);
    assert_eq!(broker.out(&["consume", "t", "-g", "g", "-e"]), "97\n98\n99\n");
    broker.out(&["group", "reset", "new", "-t", "t:0", "--to", "98", "--yes"]);
    assert_eq!(broker.out(&["consume", "t", "-g", "new", "-e"]), "98\n99\n");

    broker.out(&["group", "delete-offsets", "new", "-t", "t", "--yes"]);
    broker.out(&["group", "delete", "g", "--yes"]);
    let (code, fault) = broker.fault(&["group", "delete", "g", "--yes"]);
    assert!(code == 1 && fault.contains("group `g` does not exist"), "{fault}");
}

#[test]
fn a_share_group_is_described_and_deleted() {
    let broker = Broker::start(&fresh("share"), &[]);
    broker.feed(&["produce", "t"], "a\n");
    broker.out(&["group", "reset", "other", "-t", "t", "--to-earliest", "--yes"]);
    let mut client = Client::connect(broker.address());
    let mut beat = |member_epoch| {
        let (group_id, member_id, subscribed_topic_names) = ("s".into(), "m".into(), Some(vec!["t".into()]));
        let request =
            ShareGroupHeartbeatRequest { group_id, member_id, member_epoch, subscribed_topic_names, rack_id: None };
        client.call(1, &request).error_code == ErrorCode::None
    };
    until("the member has joined", || beat(0));
    let described = broker.json(&["group", "describe", "s"]);
    assert_eq!(
        (&described[0]["protocol_type"], &described[0]["partitions"][0]["member"]),
        (&"share".into(), &"m".into())
    );
    assert!(beat(-1));
    let (code, fault) = broker.fault(&["group", "delete-offsets", "s", "-t", "t", "--yes"]);
    assert!(code == 1 && fault.contains("group `s` is not a consumer group"), "{fault}");
    broker.out(&["group", "delete", "s", "--yes"]);
    assert_eq!(broker.json(&["group", "list"]).as_array().unwrap().len(), 1);
}

/// A consumer in the background. The lines that it prints arrive through a channel.
struct Member {
    child: Child,
    lines: std::sync::mpsc::Receiver<String>,
}

impl Member {
    fn start(broker: &Broker, words: &[&str]) -> Member {
        let mut child =
            Command::new(BINARY).args(words).args(["-b", broker.address()]).stdout(Stdio::piped()).spawn().unwrap();
        let out = BufReader::new(child.stdout.take().unwrap());
        let (tell, lines) = std::sync::mpsc::channel();
        std::thread::spawn(move || out.lines().map_while(Result::ok).try_for_each(|line| tell.send(line)));
        Member { child, lines }
    }

    fn signal(&self, name: &str) {
        let sent = Command::new("kill").args([name, &self.child.id().to_string()]).status().unwrap();
        assert!(sent.success());
    }

    fn interrupt(mut self) -> ExitStatus {
        self.signal("-INT");
        self.child.wait().unwrap()
    }
}

#[test]
fn two_members_share_partitions_and_one_takes_over() {
    let broker = Broker::start(&fresh("members"), &[]);
    broker.out(&["topic", "create", "t", "-p", "4"]);
    let words = ["consume", "t", "-g", "g", "-f", "%p %s\\n"];
    let (one, two) = (Member::start(&broker, &words), Member::start(&broker, &words));
    until("both read two partitions each", || {
        let output = broker.run(&["group", "describe", "g", "--format", "json"], "");
        let described: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let members = described[0]["members"].as_array().cloned().unwrap_or_default();
        let reads = |member: &Value| member["assignment"]["t"].as_array().map_or(0, Vec::len);
        described[0]["state"] == "Stable" && members.iter().map(reads).collect::<Vec<_>>() == [2, 2]
    });
    let input: String = (0..200).map(|n| format!("{n}:{n}\n")).collect();
    broker.feed(&["produce", "t", "-K", ":"], &input);
    let (mut ones, mut twos) = (Vec::new(), Vec::new());
    until("all is read", || {
        ones.extend(one.lines.try_iter());
        twos.extend(two.lines.try_iter());
        ones.len() + twos.len() == 200
    });
    let partitions =
        |lines: &[String]| lines.iter().map(|line| line.chars().next()).collect::<std::collections::BTreeSet<_>>();
    assert!(partitions(&ones).is_disjoint(&partitions(&twos)), "{ones:?} {twos:?}");

    assert!(one.interrupt().success());
    until("the other reads all", || {
        let output = broker.run(&["group", "describe", "g", "--format", "json"], "");
        let described: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        described[0]["members"][0]["assignment"]["t"].as_array().is_some_and(|reads| reads.len() == 4)
    });
    broker.feed(&["produce", "t", "-K", ":"], &input);
    let mut more = Vec::new();
    until("all is read again", || {
        more.extend(two.lines.try_iter());
        more.len() == 200
    });
    assert_eq!(partitions(&more).len(), 4);
    assert!(two.interrupt().success());
    assert_eq!(broker.json(&["group", "describe", "g"])[0]["lag"], 0);
}

#[test]
fn a_member_that_the_group_has_lost_joins_again() {
    let broker = Broker::start(&fresh("lost"), &[]);
    broker.feed(&["produce", "t"], "a\n");
    let member = Member::start(&broker, &["consume", "t", "-g", "g"]);
    assert_eq!(member.lines.recv_timeout(Duration::from_secs(30)).unwrap(), "a");
    let members = || broker.json(&["group", "describe", "g"])[0]["members"].clone();
    let id = members()[0]["member"].as_str().unwrap().to_owned();
    // Remove the member after its first heartbeat and before the second one, so that the commit
    // between them can be the first request to fail.
    until("its heartbeat has come", || {
        let metrics = broker.get("/metrics");
        let beats = "kafka_network_requestmetrics_requests_total{request=\"Heartbeat\"} ";
        metrics.lines().any(|line| line.strip_prefix(beats).is_some_and(|count| count != "0"))
    });
    let gone = MemberIdentity { member_id: id.as_str().into(), ..Default::default() };
    let request = LeaveGroupRequest { group_id: "g".into(), members: vec![gone], ..Default::default() };
    assert_eq!(Client::connect(broker.address()).call(3, &request).error_code, ErrorCode::None);
    until("it is a member again", || members()[0]["member"].as_str().is_some_and(|new| new != id));
    // If the commit was refused, the member has to read the record again first.
    until("the record is committed", || broker.json(&["group", "describe", "g"])[0]["lag"] == 0);
    assert!(member.interrupt().success());
}

#[test]
fn offsets_of_printed_records_are_committed_before_an_error() {
    let broker = Broker::start(&fresh("committed"), &[]);
    broker.feed(&["produce", "a"], "1\n2\n");
    broker.feed(&["produce", "b"], "3\n");
    let mut member = Member::start(&broker, &["consume", "a", "b", "-g", "g", "--timeout", "2s"]);
    for _ in 0..3 {
        member.lines.recv_timeout(Duration::from_secs(30)).unwrap();
    }
    broker.out(&["topic", "delete", "b", "--yes"]);
    assert!(!member.child.wait().unwrap().success(), "what it reads from is gone");
    let described = broker.json(&["group", "describe", "g"]);
    let a = described[0]["partitions"].as_array().unwrap().iter().find(|partition| partition["topic"] == "a");
    assert_eq!(a.unwrap()["committed"], 2, "{described}");
}

#[test]
fn metrics_and_health_are_served() {
    let broker = Broker::start(&fresh("metrics"), &[]);
    broker.feed(&["produce", "t"], "a\nb\nc\n");
    broker.out(&["consume", "t", "-e"]);
    let metrics = broker.get("/metrics");
    assert!(metrics.starts_with("HTTP/1.1 200"), "{metrics}");
    for line in [
        "kafka_server_brokertopicmetrics_messagesin_total{topic=\"t\"} 3",
        "kafka_network_requestmetrics_requests_total{request=\"Produce\"} 1",
    ] {
        assert!(lines(&metrics).contains(&line), "{line} is missing in {metrics}");
    }
    let flushes = |line: &str| line.starts_with("ailurus_journal_flushes_total") && !line.ends_with(" 0");
    assert!(metrics.lines().any(flushes), "{metrics}");
    assert!(broker.get("/healthz").contains("{\"status\":\"ok\",\"shards\":2}"));
}

#[test]
fn cached_records_survive_a_clean_stop_and_others_every_stop() {
    let dir = fresh("caching");
    let configs = ["-c", "write.caching=true", "-c", "flush.ms=3600000"];
    let broker = Broker::start(&dir, &[]);
    broker.out(&[&["topic", "create", "t"][..], &configs].concat());
    let flushes = |broker: &Broker| {
        let metrics = broker.get("/metrics");
        let counts = metrics.lines().filter_map(|line| line.strip_prefix("ailurus_journal_flushes_total{"));
        counts.map(|line| line.split(' ').nth(1).unwrap().parse::<u64>().unwrap()).sum::<u64>()
    };
    let mut client = Client::connect(broker.address());
    let before = flushes(&broker);
    assert!(before > 0);
    for number in 0..50 {
        assert_eq!(client.produce("t", batch(&[number.to_string().as_bytes()])), ErrorCode::None);
    }
    // The broker may also flush its own internal logs during this time.
    let taken = flushes(&broker) - before;
    assert!(taken < 25, "50 requests took {taken} flushes");
    let all: String = (0..50).map(|number| format!("{number}\n")).collect();
    assert_eq!(broker.out(&["consume", "t", "-e"]), all);
    assert!(broker.end("-TERM").success());

    let broker = Broker::start(&dir, &[]);
    assert_eq!(broker.out(&["consume", "t", "-e"]), all);
    broker.feed(&["produce", "t"], "cached\n");
    broker.out(&["topic", "alter", "t", "--set", "write.caching=false"]);
    broker.feed(&["produce", "t"], "flushed\n");
    broker.end("-KILL");
    let broker = Broker::start(&dir, &[]);
    assert_eq!(broker.out(&["consume", "t", "-e"]), all + "cached\nflushed\n");
}

#[test]
fn settings_show_their_source() {
    let broker = Broker::start(&fresh("settings"), &["--set", "num.partitions=4"]);
    let described = broker.json(&["config", "describe", "broker", "1", "num.partitions"]);
    let config = &described["configs"][0];
    assert_eq!((&config["value"], &config["source"]), (&"4".into(), &"STATIC_BROKER_CONFIG".into()));
    broker.feed(&["produce", "auto"], "x\n");
    assert_eq!(lines(&broker.out(&["topic", "list", "--no-size"]))[1], "auto            4         1");
    let dirs = broker.json(&["cluster", "log-dirs"]);
    assert_eq!(dirs[0]["partitions"].as_array().unwrap().len(), 4, "{dirs}");
}

#[test]
fn each_reason_for_a_failed_start_has_its_exit_code() {
    let dir = fresh("refusals");
    let broker = Broker::start(&dir, &[]);
    let (code, said) = failed_start(&dir, &[]);
    assert!(code == 67 && said.contains("in use") && said.contains("hint: "), "{code} {said}");
    drop(broker);

    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = taken.local_addr().unwrap().to_string();
    let (code, said) = failed_start(&dir, &["--set", &format!("listeners=PLAINTEXT://{addr}")]);
    assert!(code == 69 && said.contains(&addr) && said.contains("--kafka-addr"), "{code} {said}");
    let (code, said) = failed_start(&dir, &["--set", &format!("admin.listener={addr}")]);
    assert!(code == 69 && said.contains(&addr) && said.contains("--admin-addr"), "{code} {said}");

    let untouched = fresh("untouched");
    let (code, _) = failed_start(&untouched, &["--set", &format!("admin.listener={addr}")]);
    assert!(code == 69 && !untouched.exists(), "{code}");
    let (code, said) = failed_start(&untouched, &["--advertise-kafka-addr", "0.0.0.0:9092"]);
    assert!(code == 64 && said.contains("0.0.0.0") && !untouched.exists(), "{code} {said}");

    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("typo.toml");
    std::fs::write(&file, "# settings\n\nnum.partition = 4\n").unwrap();
    let (code, said) = failed_start(&dir, &["--config", file.to_str().unwrap()]);
    assert_eq!(code, 64);
    assert!(said.contains("typo.toml:3") && said.contains("did you mean num.partitions?"), "{said}");
    let (code, said) = failed_start(&file, &[]);
    assert!(code == 71 && said.contains("typo.toml: file exists") && !said.contains("owner"), "{said}");

    std::fs::write(dir.join("ailurus.version"), "999\n").unwrap();
    let (code, said) = failed_start(&dir, &[]);
    assert!(code == 66 && said.contains("999"), "{code} {said}");
    std::fs::remove_file(dir.join("ailurus.version")).unwrap();
    let (code, said) = failed_start(&dir, &[]);
    assert!(code == 68 && said.contains("ailurus.version"), "{code} {said}");
}

/// If a file of the data directory has this content, the start fails with a message that names the
/// file and gives advice. Afterwards the file is restored.
#[test]
fn a_damaged_file_of_the_data_directory_is_reported_with_advice() {
    let dir = fresh("damaged");
    drop(Broker::start(&dir, &[]));
    let identity = std::fs::read_to_string(dir.join("node.properties")).unwrap();
    let cases = [
        ("ailurus.version", "", 68, "echo 5 >"),
        ("ailurus.version", "\0\0", 68, "echo 5 >"),
        ("ailurus.version", "one\n", 68, "echo 5 >"),
        ("ailurus.version", "8\n", 66, "that wrote it"),
        ("node.properties", "", 68, "node.id = ..."),
        ("node.properties", "\0\0\0", 68, "node.id = ..."),
        ("node.properties", &identity[..identity.len() / 2], 68, "node.id = ..."),
        ("node.properties", &identity.replace("version = 2", "version = 3"), 66, "that wrote it"),
    ];
    for (file, text, wanted, hint) in cases {
        let whole = std::fs::read(dir.join(file)).unwrap();
        std::fs::write(dir.join(file), text).unwrap();
        let (code, said) = failed_start(&dir, &[]);
        assert_eq!(code, wanted, "{file} {text:?}: {said}");
        assert!(said.contains(file) && said.contains(hint), "{file} {text:?}: {said}");
        std::fs::write(dir.join(file), whole).unwrap();
    }
    // A directory in place of the file cannot be read at all.
    for file in ["ailurus.version", "node.properties"] {
        let whole = std::fs::read(dir.join(file)).unwrap();
        std::fs::remove_file(dir.join(file)).unwrap();
        std::fs::create_dir(dir.join(file)).unwrap();
        let (code, said) = failed_start(&dir, &[]);
        assert!(code == 68 && said.contains(file) && said.contains("hint: "), "{code} {said}");
        std::fs::remove_dir(dir.join(file)).unwrap();
        std::fs::write(dir.join(file), whole).unwrap();
    }
    drop(Broker::start(&dir, &[]));
}

#[test]
fn a_signal_that_is_sent_twice_at_once_counts_once() {
    let broker = Broker::start(&fresh("twice"), &[]);
    let pid = broker.id();
    let sent = Command::new("sh").args(["-c", &format!("kill -TERM {pid}; kill -TERM {pid}")]).status().unwrap();
    assert!(sent.success());
    assert!(broker.wait().success());
}

#[test]
fn a_signal_ends_an_unfinished_start() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let mut command = Command::new(BINARY);
    command.args(["start", "--mode", "dev", "--shards", "1", "--admin-addr", "off", "--set", "shard.pin=false"]);
    command.args(["--kafka-addr", &address, "--data-dir"]).arg(fresh("early")).env("AILURUS_LOG", "info");
    let mut broker = command.stderr(Stdio::piped()).spawn().unwrap();
    // The broker waits for its port, so that the start lasts as long as the test needs.
    let mut log = BufReader::new(broker.stderr.take().unwrap()).lines().map_while(Result::ok);
    assert!(log.any(|line| line.contains("the port is in use")), "it does not wait");
    let sent = Command::new("kill").args(["-TERM", &broker.id().to_string()]).status().unwrap();
    assert!(sent.success());
    assert!(log.any(|line| line.contains("stopped before the broker served clients")));
    assert!(broker.wait().unwrap().success());
}

#[test]
fn an_empty_host_means_all_addresses_of_both_kinds() {
    let broker = Broker::start(&fresh("everywhere"), &["--set", "listeners=PLAINTEXT://:0"]);
    let port = broker.address().rsplit(':').next().unwrap();
    let mut hosts = vec!["127.0.0.1"];
    hosts.extend(TcpListener::bind("[::1]:0").is_ok().then_some("[::1]"));
    for host in hosts {
        let bootstrap = format!("{host}:{port}");
        let output = Command::new(BINARY).args(["topic", "list", "-b", &bootstrap]).output().unwrap();
        assert!(output.status.success(), "{bootstrap}: {}", String::from_utf8_lossy(&output.stderr));
    }
}

#[test]
fn the_banner_shows_how_files_are_written() {
    let dir = fresh("files");
    let broker = Broker::start(&dir, &["--set", "io.direct=false"]);
    assert_eq!(broker.banner["files"], "buffered, because io.direct is false");
    drop(broker);
    let broker = Broker::start(&dir, &[]);
    let said = broker.banner["files"].as_str().unwrap();
    // The result depends on the file system on which the tests run.
    assert!(["direct", "buffered: the file system refuses O_DIRECT"].contains(&said), "{said}");
}

#[test]
fn an_unreachable_broker_has_a_hint_and_an_exit_code() {
    let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let output = Command::new(BINARY).args(["topic", "list", "-b", &port.to_string()]).output().unwrap();
    assert_eq!(output.status.code(), Some(3));
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(said.contains("no broker responds") && said.contains("ailurus start"), "{said}");
}
