//! Tests that the JSON fields, exit codes and routes of the running program are those of
//! `docs/reference/interface.txt`. Output that needs a fault is checked in the test of that fault.

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;
use std::process::Command;

use serde_json::Value;

use super::{start, text, words};
use crate::support::client::{Client, batch};
use crate::support::interface::{check, check_json};
use crate::support::{BINARY, Broker, failed_start, fresh, until};
use crate::{Member, open_transaction};

/// Command lines in an order in which they can run. The words before `|` are the command.
const LINES: &[&str] = &[
    "topic create | a b t -c retention.ms=1d",
    "topic list |",
    "topic alter | a missing --set retention.ms=2d",
    "topic describe | a",
    "topic add-partitions | a --add 1",
    "topic add-partitions | a --partitions 1",
    "topic trim | a -o 0",
    "topic trim | a -o 1",
    "topic delete | b --dry-run",
    "topic delete | b missing",
    "produce | a --whole",
    "consume | t -n 1",
    "partition list | t",
    "partition describe | t",
    "partition transfer-leadership | t --to 1",
    "partition move | t --to 1",
    "partition release | t",
    "explain partition | t",
    "group list |",
    "group describe | g",
    "group reset | h -t a --to-earliest",
    "group reset | h --shift-by 0",
    "group delete-offsets | h -t a:0 --dry-run",
    "group delete-offsets | h -t a:0",
    "group delete | h --dry-run",
    "group delete | h missing",
    "transaction list |",
    "transaction describe | x",
    "acl add | --allow User:a --producer --topic t",
    "acl list |",
    "acl check | User:a --operation write --topic t",
    "acl remove | --allow User:a --yes",
    "role add | r User:a User:b",
    "role list |",
    "role remove | r User:b",
    "role delete | r --yes",
    "quota set | --user a --client-id b producer_byte_rate=1MiB",
    "quota list |",
    "quota delete | --user a --client-id b",
    "user create | a --password-stdin",
    "user password | a --password-stdin",
    "user list |",
    "user delete | a --yes",
    "config describe | topic t --docs",
    "config alter | topic t --set retention.ms=1d",
    "config alter | topic missing --set retention.ms=1d",
    "log-level |",
    "log-level | warn",
    "log-level | warn --logger missing",
    "cluster info |",
    "cluster metadata |",
    "cluster log-dirs |",
    "cluster versions |",
    "cluster upgrade status |",
    "cluster upgrade finalize | --dry-run",
    "cluster moves |",
    "cluster balance | --dry-run",
    "cluster shards |",
    "cluster shards set | 2 --broker 1",
    "cluster shards reset | --broker 1",
    "cluster resume | 1",
];

/// Runs a command line and returns what it prints as JSON, whether it succeeds or not.
fn json(broker: &Broker, line: &str) -> Value {
    let input = if line.contains("--password-stdin") { "secret" } else { "" };
    let output = broker.run(&words(&format!("{line} --format json")), input);
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{line}: {output:?}"))
}

#[test]
fn json_fields_of_commands_are_listed() {
    let broker = start("interface-json");
    check_json("start", &[&broker.banner]);
    broker.feed(&words("produce t -k k -H h=v"), "a\n");
    open_transaction(&mut Client::connect(broker.address()), "x");
    broker.out(&words("consume t -g g -e"));
    let member = Member::start(&broker, &words("consume t -g g"));
    until("the member has a partition", || json(&broker, "group describe g")[0]["partitions"][0]["member"].is_string());
    let mut printed: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
    for (command, rest) in LINES.iter().map(|line| line.split_once(" |").unwrap()) {
        printed.entry(command).or_default().push(json(&broker, &format!("{command}{rest}")));
    }
    assert!(member.interrupt().success());
    broker.feed(&words("produce binary -f %k{hex}:%s{hex}\\n"), "ff:ff\n");
    printed.entry("consume").or_default().push(json(&broker, "consume binary -n 1"));
    let reported = broker.feed(&words("produce t --report --format json"), "a\n");
    printed.insert("produce --report", vec![serde_json::from_str(reported.lines().next().unwrap()).unwrap()]);
    broker.out(&words("quota set --default-client-id producer_byte_rate=1KiB"));
    Client::connect(broker.address()).produce("t", batch(&[&[0; 100_000]]));
    until("the shards have exchanged their ledgers", || json(&broker, "quota explain")[0].is_object());
    printed.insert("quota explain", vec![json(&broker, "quota explain")]);
    let is_throttled = |request: &Value| request["cause"] == "quota";
    let slow = || json(&broker, "cluster slow-requests --topic t --last 1h --broker 1");
    Client::connect(broker.address()).produce("t", batch(&[b"a"]));
    until("a request was slow", || slow()["requests"].as_array().unwrap().iter().any(is_throttled));
    printed.insert("cluster slow-requests", vec![slow()]);
    let dir = fresh("interface-files");
    let dir = dir.to_str().unwrap();
    for (command, rest) in [
        ("doctor", &["--no-disk", "--advertise-kafka-addr", broker.address(), "--data-dir", dir][..]),
        ("security init", &["localhost", "--dir", dir]),
        ("security issue-broker", &["127.0.0.1", "--dir", dir]),
        ("security issue-client", &["a", "--dir", dir]),
    ] {
        let output = broker.run(&[&words(command), rest, &["--format", "json"]].concat(), "");
        printed.insert(command, vec![serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))]);
    }
    for (command, mut values) in printed {
        // Moves depend on timing. `explain partition` has the same fields.
        values.iter_mut().filter_map(|value| value.get_mut("moves")?.as_array_mut()).for_each(Vec::clear);
        check_json(command, &values.iter().collect::<Vec<_>>());
    }
}

#[test]
fn exit_codes_and_routes_are_listed() {
    let dir = fresh("interface-codes");
    let broker = Broker::start(&dir, &[]);
    broker.out(&words("topic create t"));
    let mut entries = BTreeSet::new();
    let mut add = |situation: &str, code: Option<i32>| entries.insert(format!("exit {}: {situation}", code.unwrap()));
    for line in [
        "cluster health",
        "topic create t",
        "topic create t --if-not-exists",
        "topic create u -c retention.bytes=64MB",
        "topic describe missing",
        "topic delete missing",
        "topic delete missing --if-exists",
        "topic delete t*",
        "topic list --no-such-flag",
        "topic list --timeout 30",
        "consume t -o nonsense",
        "produce t --file missing",
        "topic delete t",
    ] {
        add(line, broker.run(&words(line), "").status.code());
    }
    for (line, input) in [("apply -f - --dry-run", "topics: [{name: new}]"), ("apply -f - --prune", "")] {
        add(&format!("{line}, with `{input}`"), broker.run(&words(line), input).status.code());
    }
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let list = || Command::new(BINARY).args(words("topic list --timeout 1s -b")).arg(&address).output().unwrap();
    add("topic list, if the broker does not answer", list().status.code());
    drop(silent);
    add("topic list, if no broker listens", list().status.code());
    add("start, if the data directory is in use", Some(failed_start(&dir, &[]).0));
    add("start --set no.such.setting=1", Some(failed_start(&dir, &["--set", "no.such.setting=1"]).0));
    // A test of `start` compares these lines with the codes that the broker has.
    let help = Command::new(BINARY).args(["start", "--help"]).output().unwrap().stdout;
    for line in text(&help).split_once("Exit codes:\n").unwrap().1.lines() {
        add("start", line.split_whitespace().next().and_then(|code| code.parse().ok()));
    }

    let index = broker.get("/");
    let links = index.split("href=\"").skip(1).map(|link| link.split_once('"').unwrap().0);
    for link in links.chain(["/", "/no-such-path"]) {
        let path = format!("/{}", link.trim_start_matches('/'));
        let response = broker.get(&path);
        let content_type = response.lines().find_map(|line| line.strip_prefix("content-type: ")).unwrap();
        entries.insert(format!("route GET {path} {} {content_type}", words(&response)[1]));
        if content_type == "application/json" {
            let body = serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap();
            check_json(&format!("GET {path}"), &[&body]);
        }
    }
    check(&["exit ", "route "], &entries);
}
