//! Tests of what images and test fixtures need from one program: checked settings, first users, and
//! brokers that leave nothing behind. `cluster/pods.rs` tests probes and scaling.
#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests look at the broker from outside")]

use std::io::{BufRead, BufReader};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};

use crate::support::interface::check_json;
use crate::support::{BINARY, Broker, fresh, until};

/// Returns a command that has only these variables.
fn command(line: &str, variables: &[(&str, &str)]) -> Command {
    let mut command = Command::new(BINARY);
    command.args(line.split_whitespace()).env_clear().envs(variables.iter().copied());
    command
}

fn said(output: &Output) -> String {
    String::from_utf8([&output.stdout[..], &output.stderr].concat()).unwrap()
}

#[test]
fn a_check_shows_sources_but_no_secrets_and_creates_nothing() {
    let dir = fresh("containers-check");
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("a.properties"), "num.partitions=2\nbroker.rack=r\nsasl.bootstrap.password=hunter1")
        .unwrap();
    std::fs::write(dir.join("secret"), "hunter2\n").unwrap();
    let variables = [
        ("KAFKA_NUM_PARTITIONS", "3"),
        ("KAFKA_SSL_KEY_PASSWORD", "hunter3"),
        ("AILURUS_SASL_BOOTSTRAP_USER", "admin"),
        ("AILURUS_SASL_BOOTSTRAP_PASSWORD_FILE", "secret"),
    ];
    let check = |rest: &str| {
        let line = format!("config check a.properties --node-id 7 {rest}");
        let output = command(&line, &variables).current_dir(&dir).output().unwrap();
        assert!(!said(&output).contains("hunter"), "{output:?}");
        output
    };
    let valid: Value = serde_json::from_slice(&check("--format json").stdout).unwrap();
    for (name, expected) in [
        ("broker.rack", json!(["r", "file", "a.properties:2", null])),
        ("num.partitions", json!(["3", "kafka-environment", "KAFKA_NUM_PARTITIONS", "a.properties:1"])),
        ("node.id", json!(["7", "flag", "--node-id", null])),
        (
            "sasl.bootstrap.password",
            json!([null, "environment", "AILURUS_SASL_BOOTSTRAP_PASSWORD_FILE", "a.properties:3"]),
        ),
    ] {
        let it = valid["settings"].as_array().unwrap().iter().find(|it| it["name"] == name).unwrap();
        assert_eq!(json!([it["value"], it["source"], it["from"], it["overrides"][0]["from"]]), expected);
    }
    let all = check("--all");
    assert!(all.status.success() && said(&all).contains("message.max.bytes"), "{all:?}");

    for (wrong, part) in [
        ("-s num.partitions=0", "num.partitions"),
        ("-s sasl.bootstrap.users=hunter4", "line 1: write NAME=PASSWORD"),
        ("-s listeners=SSL://:9092 -s ssl.keystore.location=missing.pem", "missing.pem"),
        ("--advertise-kafka-addr 0.0.0.0:9092", "clients cannot connect"),
    ] {
        let output = check(wrong);
        assert!(output.status.code() == Some(64) && said(&output).contains(part), "{wrong}: {output:?}");
    }
    let invalid = serde_json::from_slice(&check("--format json -s num.partitions=0").stdout).unwrap();
    check_json("config check", &[&valid, &invalid]);
    assert_eq!(std::fs::read_dir(&dir).unwrap().count(), 2);
}

#[test]
fn a_check_warns_about_an_unprotected_port_for_brokers() {
    let (bypass, open) = (Some("THE PORT FOR BROKERS IS NOT PROTECTED"), Some("keep it in a private network"));
    let acls = "-s authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let mixed = "-s listeners=PLAINTEXT://:9092,SASL_PLAINTEXT://:9094 -s sasl.enabled.mechanisms=SCRAM-SHA-256";
    let dir = fresh("containers-check-port");
    std::fs::create_dir_all(&dir).unwrap();
    let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    std::fs::write(dir.join("ca.pem"), issued.cert.pem()).unwrap();
    std::fs::write(dir.join("own.pem"), issued.signing_key.serialize_pem() + &issued.cert.pem()).unwrap();
    let tls = "-s ssl.keystore.location=own.pem -s ssl.truststore.location=ca.pem -s cluster.ssl.mode";
    for (flags, expected) in [
        (String::new(), None),
        (acls.to_owned(), None),
        (format!("{mixed} --cluster-addr localhost:7092"), None),
        (format!("{acls} --cluster-addr 0.0.0.0:7092 {tls}=require"), None),
        ("--cluster-addr 0.0.0.0:7092".to_owned(), open),
        (format!("--cluster-addr kafka:7092 {tls}=connect"), open),
        (format!("{mixed} --cluster-addr 0.0.0.0:7092"), bypass),
        (format!("{acls} --cluster-addr 127.0.0.1:7092"), bypass),
        (format!("{acls} --seeds 127.0.0.1:7092"), bypass),
    ] {
        let output = command(&format!("config check --format json {flags}"), &[]).current_dir(&dir).output().unwrap();
        assert!(output.status.success(), "{flags}: {output:?}");
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();
        for text in [report["warnings"].to_string(), String::from_utf8(output.stderr).unwrap()] {
            let found = [bypass, open].into_iter().flatten().find(|part| text.contains(part));
            assert_eq!(found, expected, "{flags}: {text}");
        }
    }
}

#[test]
fn ephemeral_brokers_end_with_their_input_and_leave_nothing() {
    let dir = fresh("containers-ephemeral");
    std::fs::create_dir_all(&dir).unwrap();
    let variables = [("TMPDIR", dir.to_str().unwrap()), ("AILURUS_LOG", "warn")];
    for (flags, count) in [("", 1), ("--brokers 1", 1), ("--brokers 3", 3)] {
        let line = format!("start --mode dev --ephemeral --stop-with-stdin --format json --ready-line up {flags}");
        // If the test fails, the end of the pipe stops the brokers.
        let mut child = command(&line, &variables).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
        let banner: Value = serde_json::from_str(&lines.next().unwrap()).unwrap();
        assert_eq!((lines.next().as_deref(), &banner["pid"]), (Some("up"), &json!(child.id())));
        let (bootstrap, data) = (banner["kafka"].as_str().unwrap(), Path::new(banner["data"].as_str().unwrap()));
        assert!(data.is_dir() && data.parent() == Some(&dir), "{banner}");
        let created = command(&format!("topic create t -r {count} -b {bootstrap}"), &[]).output().unwrap();
        assert!(created.status.success(), "{created:?}");

        drop(child.stdin.take());
        until("the program has ended", || child.try_wait().unwrap().is_some());
        assert!(child.wait().unwrap().success() && !data.exists(), "{flags}");
        assert!(bootstrap.split(',').all(|address| TcpStream::connect(address).is_err()), "{flags}");
    }
    for (flags, code) in [("--data-dir a", 2), ("-s log.dir=a", 64)] {
        let output = command(&format!("start --ephemeral --stop-with-stdin {flags}"), &variables).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
    }
}

#[test]
fn a_cluster_keeps_the_id_of_its_first_start() {
    let (dir, first) = (fresh("containers-id"), "abcdefghijklmnopqrstuv");
    for given in [first, "MkU3OEVBNTcwNTJENDM2Qk"] {
        let broker = Broker::with_environment(&[("CLUSTER_ID", given)], &dir, &[]);
        assert_eq!(broker.json(&["cluster", "info"])["cluster_id"], first);
    }
}

#[test]
fn first_users_log_in_and_can_be_updated() {
    let variables = [
        ("AILURUS_SASL_BOOTSTRAP_USERS", "a=one\nb=t=o"),
        ("AILURUS_SASL_BOOTSTRAP_USER", "admin"),
        ("AILURUS_SASL_BOOTSTRAP_PASSWORD", "three"),
    ];
    let listener = ["--set", "listeners=SASL_PLAINTEXT://127.0.0.1:0"];
    let broker = Broker::with_environment(&variables, &fresh("containers-users"), &listener);
    let succeeds = |user: &str, password: &str, line: &str| {
        let variables =
            [("AILURUS_SASL_USER", user), ("AILURUS_SASL_PASSWORD", password), ("AILURUS_NEW_PASSWORD", "new")];
        command(line, &variables).args(["-b", broker.address()]).output().unwrap().status.success()
    };
    let logs_in = |user: &str, password: &str| succeeds(user, password, "topic list");
    until("the users exist", || logs_in("admin", "three"));
    assert!(logs_in("a", "one") && logs_in("b", "t=o") && !logs_in("a", "t=o"));
    assert!(!succeeds("admin", "three", "user create a") && logs_in("a", "one"));
    for user in ["a", "c"] {
        assert!(succeeds("admin", "three", &format!("user create {user} --or-update")));
        until("only the new password is valid", || logs_in(user, "new") && !logs_in(user, "one"));
    }
}
