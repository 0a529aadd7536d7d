//! Tests of `ailurus bundle`. The system's `tar` opens the archives.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use super::secured::{Home, PASSWORD};
use super::{text, words};
use crate::support::interface::check_json;

/// Returns the files of `case.tar.gz` that match `pattern`, joined.
fn unpack(home: &Home, pattern: &str) -> String {
    let output = home.command("tar").args(["-xzOf", "case.tar.gz", "--wildcards", pattern]).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{pattern}: {}", text(&output.stderr));
    text(&output.stdout).to_owned()
}

fn part(home: &Home, name: &str) -> Value {
    serde_json::from_str(&unpack(home, &format!("*/{name}"))).unwrap()
}

fn failed_parts(report: &Value) -> Vec<&str> {
    report["failed"].as_array().unwrap().iter().map(|failure| failure["part"].as_str().unwrap()).collect()
}

#[test]
fn a_bundle_has_all_parts_and_no_planted_secret() {
    let home = Home::new("bundle");
    let jaas = "org.apache.kafka.common.security.plain.PlainLoginModule required user_bob=\"XYZZY-jaas\";";
    let (broker, secured) = home.start_broker(&[
        &format!("--set=listener.name.sasl_plaintext.plain.sasl.jaas.config={jaas}"),
        "--set=sasl.oauthbearer.expected.issuer=https://ann:XYZZY-url@localhost/realm?code=XYZZY-query",
    ]);
    broker.out(&words("topic create password-resets -c retention.ms=1d"));
    broker.feed(&words("produce password-resets -k XYZZY-key -H h=XYZZY-header"), "XYZZY-value\n");
    broker.out(&words("group reset billing -t password-resets --to-earliest"));
    broker.out(&words("quota set --user ann producer_byte_rate=1MiB"));
    broker.feed(&words("user create ann --password-stdin"), "XYZZY-ann");
    let key = rcgen::KeyPair::generate().unwrap().serialize_pem();
    let log = format!(
        "INFO first\nsasl.jaas.config={jaas}\nINFO typed {PASSWORD} and XYZZY-variable\n{key}\
         ssl.key.password=XYZZY-store\nAuthorization: Bearer XYZZY-token\nINFO last\n"
    );
    fs::write(home.dir.join("plain.log"), &log).unwrap();
    let wide = format!("\u{feff}{}", log.replace('\n', "\r\n"));
    fs::write(home.dir.join("wide.log"), wide.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()).unwrap();
    home.create_profile(&format!("prod -b {secured} --admin-addr {}", broker.banner["admin"].as_str().unwrap()));

    let logs = "--log broker.log --log plain.log --log wide.log";
    let report = home.json(&format!("KAFKA_SSL_KEY_PASSWORD=XYZZY-variable bundle -o case.tar.gz {logs}"));
    assert_eq!(report["failed"], json!([]));
    let all = unpack(&home, "*");
    let secrets = key.lines().filter(|line| !line.starts_with('-')).chain(["XYZZY", "LoginModule required"]);
    for secret in secrets {
        assert_eq!(all.lines().find(|line| line.contains(secret)), None);
    }
    assert_eq!(unpack(&home, "*/logs/2-plain.log"), unpack(&home, "*/logs/3-wide.log"));
    for (name, expected) in [
        ("manifest.json", env!("CARGO_PKG_VERSION")),
        ("cluster/health.json", "\"healthy\""),
        ("cluster/brokers.json", "\"cluster_id\""),
        ("cluster/versions.json", "Produce"),
        ("cluster/releases.json", env!("CARGO_PKG_VERSION")),
        ("cluster/settings/broker-1.json", "https://[hidden]@localhost/realm?[hidden]"),
        ("cluster/settings/topics.json", "\"retention.ms\": \"86400000\""),
        ("cluster/topics.json", "password-resets"),
        ("cluster/partitions.json", "\"isr\""),
        ("cluster/log-dirs.json", "\"usable_bytes\""),
        ("cluster/groups.json", "\"lag\": 1"),
        ("cluster/moves.json", "\"moves\""),
        ("cluster/mirrors.json", "[]"),
        ("cluster/tables.json", "[]"),
        ("cluster/quotas.json", "producer_byte_rate"),
        ("cluster/slow-requests.json", "\"threshold_ms\""),
        ("cluster/sampled-requests.json", "\"requests\""),
        ("metrics/*", "kafka_server_socket_server_metrics_connections "),
        ("machine.json", "MemTotal"),
        ("logs/1-broker.log", "INFO"),
        ("logs/2-plain.log", "\nINFO last\n"),
    ] {
        assert!(unpack(&home, &format!("*/{name}")).contains(expected), "{name} lacks {expected}");
    }
    assert_eq!(fs::metadata(home.dir.join("case.tar.gz")).unwrap().permissions().mode() & 0o777, 0o600);
    home.says("bundle -o case.tar.gz", 5, "cannot write case.tar.gz");
    assert_eq!(unpack(&home, "*"), all);

    fs::remove_file(home.dir.join("case.tar.gz")).unwrap();
    let report = home.json("AILURUS_SASL_PASSWORD=pw bundle -o case.tar.gz --sasl-user nobody");
    assert_eq!(failed_parts(&report).len(), 2, "{report}");
}

#[test]
fn parts_that_fail_are_listed_and_do_not_stop_the_others() {
    let home = Home::new("bundle-failures");
    let (broker, secured) = home.start_broker(&[]);
    broker.feed(&words("user create ann --password-stdin"), "XYZZY-ann");
    fs::write(home.dir.join("binary"), b"\0\0\0\0\0\0\0\x01\x02XYZZY-record").unwrap();
    fs::write(home.dir.join("long"), format!("first\n{}last\n", format!("{}\n", " ".repeat(4095)).repeat(4096)))
        .unwrap();
    let flags = format!("-b {secured} --sasl-user ann --log missing --log binary --log long");
    let report = home.json(&format!("AILURUS_SASL_PASSWORD=XYZZY-ann bundle -o case.tar.gz {flags}"));
    check_json("bundle", &[&report]);
    assert_eq!(part(&home, "manifest.json")["failed"], report["failed"]);
    for name in ["cluster/quotas.json", "metrics/", "logs/1-missing", "logs/2-binary", "logs/3-long"] {
        assert!(failed_parts(&report).contains(&name), "{name}: {report}");
    }
    assert!(part(&home, "cluster/versions.json")["apis"].is_array());
    assert_eq!(words(&unpack(&home, "*/logs/*")), ["last"]);

    // A port that accepts connections and never answers.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    fs::remove_file(home.dir.join("case.tar.gz")).unwrap();
    let report = home.json(&format!("bundle -o case.tar.gz --timeout 1s -b {}", silent.local_addr().unwrap()));
    assert_eq!(failed_parts(&report), ["cluster/", "metrics/"]);
    assert!(part(&home, "machine.json")["io_backend"].is_string());
}
