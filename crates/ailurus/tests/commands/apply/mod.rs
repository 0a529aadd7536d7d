//! Tests `ailurus apply` and `ailurus export` with real brokers. The crate `content` has the cases
//! of the reader and the planner.

mod at_start;
mod losses;

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::os::unix::fs::symlink;

use serde_json::Value;

use super::secured::{Home, PASSWORD};
use super::{WITH_ACLS, text, words};
use crate::support::interface::check_json;
use crate::support::{BINARY, Broker};

/// Each kind but mirrors.
const CONTENT: &str = r#"
settings: {message.max.bytes: 2MiB, log.retention.ms: 30d}
topics:
  - {name: orders, partitions: 3, replicas: 1, settings: {retention.ms: 1d, cleanup.policy: [compact, delete]}}
  - {name: no}
users:
  - {name: shop, password: {env: SHOP}}
roles:
  - {name: sellers, members: [User:shop]}
acls:
  - {allow: Role:sellers, operations: [read, write], topics: [orders], subjects: [orders-value]}
quotas:
  - {user: shop, producer_byte_rate: 10MiB}
schemas:
  - subject: orders-value
    compatibility: FULL
    type: avro
    references: [{name: Money, subject: money}]
    text: '{"type": "record", "name": "Order", "fields": [{"name": "price", "type": "Money"}]}'
  - {subject: money, type: avro, text: '{"type": "fixed", "name": "Money", "size": 8}'}
"#;

const WITH_REGISTRY: &str = "--set=registry.listener=127.0.0.1:0";
const MATCHES: &str = "no changes: the cluster matches the files";

fn write(home: &Home, path: &str, content: &str) {
    let path = home.dir.join(path);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, content).unwrap();
}

fn topics(broker: &Broker) -> Vec<String> {
    let listed = broker.json(&words("export --only topics"))["topics"].as_array().cloned().unwrap_or_default();
    listed.iter().map(|topic| topic["name"].as_str().unwrap().to_owned()).collect()
}

fn report(home: &Home, line: &str) -> Value {
    serde_json::from_slice(&home.run(&format!("{line} --format json"), "").stdout).unwrap()
}

#[test]
fn a_second_apply_and_an_export_change_nothing() {
    let home = Home::new("apply-round-trip");
    let (broker, secured) = home.start_broker(&[WITH_REGISTRY]);
    let at = format!("-b {}", broker.address());
    write(&home, "a.yaml", CONTENT);
    home.says(&format!("apply -f a.yaml {at}"), 2, "a.yaml:7: cannot read the variable SHOP: it is not set");
    home.says(&format!("SHOP=XYZZY-1 apply -f a.yaml --dry-run {at}"), 6, "+ topic orders\n    + partitions: 3\n");
    assert_eq!(topics(&broker), [""; 0]);
    home.says(&format!("SHOP=XYZZY-1 apply -f a.yaml {at}"), 0, "made 13 changes");
    home.says(&format!("SHOP=XYZZY-1 apply -f a.yaml --dry-run {at}"), 0, MATCHES);
    home.says(&format!("AILURUS_SASL_PASSWORD=XYZZY-1 topic list --sasl-user shop -b {secured}"), 0, "orders");

    home.says(&format!("export --out export.yaml {at}"), 0, "");
    let exported = std::fs::read_to_string(home.dir.join("export.yaml")).unwrap();
    assert!(exported.contains("  - name: \"no\"\n    partitions: 1\n") && !exported.contains("XYZZY"), "{exported}");
    home.says(&format!("apply -f export.yaml --prune --dry-run {at}"), 0, MATCHES);
    let other = Broker::start(&home.dir.join("other"), &[&WITH_ACLS[..], &[WITH_REGISTRY]].concat());
    home.says(&format!("apply -f export.yaml -b {}", other.address()), 0, "user shop is not created");
    let without_users = words("export --only settings,topics,roles,acls,quotas,schemas");
    assert_eq!(other.out(&without_users), broker.out(&without_users));

    home.says(&format!("SHOP=XYZZY-2 apply -f a.yaml {at}"), 0, "~ user shop\n    ~ password: [hidden] -> [hidden]\n");
    home.says(&format!("AILURUS_SASL_PASSWORD=XYZZY-2 topic list --sasl-user shop -b {secured}"), 0, "orders");
    assert!(!std::fs::read_to_string(home.dir.join("broker.log")).unwrap().contains("XYZZY"));

    // A user who may only read cannot test guesses of passwords.
    broker.out(&words("acl add --allow User:shop --operation describe --cluster"));
    let as_shop = format!("AILURUS_SASL_PASSWORD=XYZZY-2 SHOP=XYZZY-3 apply -f a.yaml --sasl-user shop -b {secured}");
    home.says(&format!("{as_shop} --only users --dry-run"), 0, "the password of user shop cannot be compared");
}

#[test]
fn nothing_is_destroyed_without_consent() {
    let home = Home::new("apply-consent");
    let (broker, secured) = home.start_broker(&[]);
    let apply = format!("AILURUS_SASL_PASSWORD={PASSWORD} SHOP=XYZZY apply --sasl-user root -b {secured} -f");
    broker.out(&words("topic create old kept"));
    broker.feed(&words("produce old"), "a\nb\nc\n");
    broker.feed(&words("produce kept"), "a\nb\n");
    let listed = "topics: [{name: kept}, {name: new}]\nusers: [{name: shop, password: {env: SHOP}}]";
    write(&home, "files/a.yaml", listed);
    home.says(&format!("{apply} files --prune"), 2, "deleting topic old deletes 3 records");
    assert_eq!(topics(&broker), ["kept", "old"]);
    home.says(&format!("{apply} files"), 0, "the cluster has objects that the files lack (topics: 1)");

    for (content, code, part) in [("", 2, "b.yaml is empty"), ("topics: [", 2, "b.yaml:2: this is not valid YAML")] {
        write(&home, "files/b.yaml", content);
        home.says(&format!("{apply} files --prune --yes"), code, part);
    }
    // The broker refuses one change, so the deletion is not tried.
    write(&home, "files/b.yaml", "topics: [{name: wide, replicas: 9}]");
    home.says(&format!("{apply} files --prune --dry-run"), 1, "files/b.yaml:1: topic wide: ");
    let failed = report(&home, &format!("{apply} files --prune --yes"));
    assert_eq!([&failed["changes"][0]["status"], &failed["changes"][1]["status"]], ["failed", "planned"]);
    std::fs::remove_file(home.dir.join("files/b.yaml")).unwrap();
    symlink("missing", home.dir.join("files/b.yaml")).unwrap();
    home.says(&format!("{apply} files --prune --yes"), 5, "cannot read files/b.yaml");
    home.says(&format!("{apply} - --prune --yes"), 2, "standard input is empty");
    assert_eq!(topics(&broker), ["kept", "new", "old"]);

    write(&home, "short.yaml", "topics: [{name: kept, settings: {retention.ms: 1ms}}]");
    home.says(&format!("{apply} short.yaml"), 2, "retention deletes 2 of the 2 records of topic kept");
    home.says(&format!("{apply} files/a.yaml --prune --yes"), 0, "user root is not pruned");
    assert_eq!(topics(&broker), ["kept", "new"]);

    write(&home, "grown.yaml", "topics: [{name: kept, partitions: 2, settings: {segment.ms: 1d}}]");
    let grown = report(&home, &format!("{apply} grown.yaml"));
    write(&home, "shrunk.yaml", "topics: [{name: kept, partitions: 1}]");
    let shrunk = report(&home, &format!("{apply} shrunk.yaml"));
    let mut reports = [failed, grown, shrunk];
    // The keys of this field are the kinds that happen to have unlisted objects.
    reports.iter_mut().for_each(|report| report["unlisted"].as_object_mut().unwrap().clear());
    check_json("apply", &reports.each_ref());
}

#[test]
fn a_mounted_config_map_with_resources_of_strimzi_is_read_once() {
    let home = Home::new("apply-config-map");
    let (broker, secured) = home.start_broker(&[]);
    let resource = |kind: &str, name: &str, cluster: &str, spec: &str| {
        let metadata = format!("{{name: {name}, labels: {{strimzi.io/cluster: {cluster}}}}}");
        format!("---\napiVersion: kafka.strimzi.io/v1\nkind: {kind}\nmetadata: {metadata}\nspec: {spec}\n")
    };
    let rights = "authorization: {type: simple, acls: [{resource: {type: topic, name: a}, operations: [Describe]}]}";
    let resources = [
        resource("KafkaTopic", "a", "main", "{partitions: 2}"),
        resource("KafkaTopic", "b", "test", "{}"),
        resource("KafkaUser", "till", "main", &format!("{{authentication: {{type: scram-sha-512}}, {rights}}}")),
    ];
    write(&home, "map/..2026_01_31/all.yaml", &resources.concat());
    symlink("..2026_01_31", home.dir.join("map/..data")).unwrap();
    symlink("..data/all.yaml", home.dir.join("map/all.yaml")).unwrap();
    symlink(".", home.dir.join("map/loop")).unwrap();
    write(&home, "map/kustomization.yaml", "resources: [all.yaml]");
    write(&home, "secrets/till/password", "XYZZY-till\r\n");
    let apply = format!("apply -f map --secrets secrets -b {}", broker.address());
    home.says(&apply, 2, "choose with --strimzi-cluster");
    home.says(&format!("{apply} --strimzi-cluster mian --dry-run"), 2, "their labels name main, test");
    home.says(&format!("{apply} --strimzi-cluster main"), 0, "made 3 changes");
    home.says(&format!("{apply} --strimzi-cluster main"), 0, MATCHES);
    let login = "--sasl-user till --sasl-mechanism SCRAM-SHA-512";
    home.says(&format!("AILURUS_SASL_PASSWORD=XYZZY-till topic list {login} -b {secured}"), 0, "\na ");
}

#[test]
fn a_run_that_was_killed_is_completed_by_the_next_one() {
    let home = Home::new("apply-interrupted");
    let broker = Broker::start(&home.dir.join("data"), &[]);
    let entries: String =
        (0..450).map(|number| format!("  - {{name: t{number}, settings: {{segment.ms: 1d}}}}\n")).collect();
    write(&home, "a.yaml", &format!("topics:\n{entries}"));
    let apply = format!("apply -f a.yaml -b {}", broker.address());
    let mut child = home.command(BINARY).args(words(&apply)).spawn().unwrap();
    let mut output = BufReader::new(child.stdout.take().unwrap()).lines();
    assert!(output.any(|line| line.unwrap().starts_with("plan: 450 to create")));
    crate::support::until("the first topics exist", || !topics(&broker).is_empty());
    child.kill().unwrap();
    child.wait().unwrap();
    home.says(&apply, 0, "");
    home.says(&format!("{apply} --dry-run"), 0, MATCHES);
    assert_eq!(topics(&broker).len(), 450);
}

#[test]
fn a_mirror_is_created_changed_and_exported() {
    let home = Home::new("apply-mirror");
    let (source, secured) = home.start_broker(&[]);
    source.out(&words("topic create copy"));
    let broker = Broker::start(&home.dir.join("target"), &[]);
    let login = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.username=root\nsasl.password={PASSWORD}"
    );
    write(&home, "source.properties", &login);
    let apply = format!("apply -f a.yaml --prune -b {}", broker.address());
    for (limit, part) in [("1MiB", "+ mirror old"), ("1MiB", MATCHES), ("2MiB", "~ limit: 1048576 -> 2097152")] {
        let fields = "client_properties: {file: source.properties}, acls: no, settings: {segment.ms: 1d}";
        write(
            &home,
            "a.yaml",
            &format!("topics: [{{name: own}}]\nmirrors: [{{name: old, from: '{secured}', limit: {limit}, {fields}}}]"),
        );
        home.says(&apply, 0, part);
    }
    assert!(broker.out(&words("topic list")).contains("copy"));
    assert_eq!(topics(&broker), ["own"]);
    let exported = home.run(&format!("export -b {}", broker.address()), "").stdout;
    assert!(text(&exported).contains("    acls: false\n"), "{}", text(&exported));
    assert!(broker.feed(&words("apply -f - --prune"), text(&exported)).contains(MATCHES));

    broker.out(&words("mirror promote old --now --yes"));
    home.says(&format!("{apply} --yes"), 0, "promoted topics are not pruned while mirror old exists");

    write(&home, "a.yaml", "topics: [{name: more}]\nacls: [{allow: User:a, operations: read, topics: a}]");
    home.says(&format!("{apply} --yes"), 1, "a.yaml:2: the acls cannot be applied: the brokers have no authorizer");
    assert_eq!(topics(&broker), ["copy", "more", "own"]);
}

#[test]
fn doubtful_input_is_named() {
    let home = Home::new("apply-doubtful");
    let broker = Broker::start(&home.dir.join("data"), &[]);
    let apply = format!("apply -b {} -f", broker.address());
    write(&home, "f/sub/b.yaml", "topics: [{name: b, settings: {retention.ms: 7}}]");
    write(&home, "f/schema.json", r#"{"$schema": "x", "properties": {"topics": {}}}"#);
    home.says(&format!("{apply} f/sub/b.yaml -f f/sub -f f --prune"), 0, "b.yaml:1: retention.ms=7 is 7 ms");
    write(&home, "f/c.json", r#"{"topics": [{"name": "c"}]}"#);
    home.says(&format!("{apply} f"), 0, "warning: f/c.json is skipped");
    home.says(&format!("{apply} f --prune --yes"), 2, "f/c.json is not read");
    home.says(&format!("{apply} f -f f/c.json --prune"), 0, "+ topic c");

    write(&home, "a.yaml", "topics: [{name: b, settings: {nonsense: 1}}]\nquotas: [{user: a, request_percentage: 9}]");
    home.says(&format!("{apply} a.yaml --only quotas"), 0, "made 1 change");
    write(&home, "a.yaml", "{}");
    home.says(&format!("{apply} a.yaml --prune"), 2, "--prune needs at least one object of a kind");

    write(&home, "a.yaml", "settings: {topic.rules.partitions.max: 2}");
    home.says(&format!("{apply} a.yaml"), 0, "made 1 change");
    for (setting, code, part) in [
        ("log.cleaner.backoff.ms: 20s", 1, "topic wide: "),
        ("topic.rules.partitions.max: 3", 6, "rules refuse 1 change"),
    ] {
        write(&home, "a.yaml", &format!("settings: {{{setting}}}\ntopics: [{{name: wide, partitions: 3}}]"));
        home.says(&format!("{apply} a.yaml --dry-run"), code, part);
    }
}

#[test]
fn names_and_settings_that_miss_their_goal_are_named() {
    let home = Home::new("apply-slips");
    let broker = Broker::start(&home.dir.join("data"), &WITH_ACLS);
    for (content, code, part) in [
        ("keep: {topics: 'a, b'}", 2, "a.yaml:1: `a, b` looks like a list or a regular expression"),
        ("keep: {topics: '.*-changelog'}", 2, "a regular expression"),
        ("keep: {topics: 'a|b'}", 2, "a regular expression"),
        ("keep: {subjects: 'connect-.*'}", 2, "a regular expression"),
        ("keep: {users: 'a,b'}", 2, "a list"),
        ("keep: {users: 'CN=a,O=b', topics: ['shop.*', 'a?']}", 0, MATCHES),
        ("acls: {deny: user:a, operations: read, topics: a}", 6, "a.yaml:1: `user:a` has the type `user`"),
        ("acls: {deny: User:a, operations: read, topics: 'a,b'}", 6, "`a,b` is one name, not a list\n"),
        ("roles: {name: r, members: 'User:a, User:b'}", 6, "is one principal, not a list"),
        ("quotas: {user: User:a, request_percentage: 9}", 6, "does not match the user a\n"),
        ("users: {name: User:a}", 0, "create the user a"),
        ("topics: {name: a, settings: {unclean.leader.election.enable: true}}", 6, "has no effect in Ailurus"),
    ] {
        write(&home, "a.yaml", content);
        home.says(&format!("apply -f a.yaml --dry-run -b {}", broker.address()), code, part);
    }
}

#[test]
fn an_export_names_the_rules_that_it_lacks() {
    let home = Home::new("export-contract");
    let broker = Broker::start(&home.dir.join("data"), &[WITH_REGISTRY]);
    let body = r#"{"schema": "\"int\"", "metadata": {"properties": {"owner": "shop"}}}"#;
    let mut socket = TcpStream::connect(broker.banner["registry"].as_str().unwrap()).unwrap();
    let headers = format!("host: localhost\r\ncontent-type: application/json\r\ncontent-length: {}", body.len());
    write!(socket, "POST /subjects/a/versions HTTP/1.1\r\n{headers}\r\n\r\n{body}").unwrap();
    assert_eq!(BufReader::new(socket).lines().next().unwrap().unwrap(), "HTTP/1.1 200 OK");
    home.says(&format!("export -b {}", broker.address()), 0, "warning: the metadata and rules of subject a");
    home.says(&format!("export -o yaml -b {}", broker.address()), 2, "--out names a file, not a format");
}

#[test]
fn an_export_does_not_rely_on_the_numbers_of_deleted_versions() {
    let home = Home::new("apply-deleted-version");
    let broker = Broker::start(&home.dir.join("data"), &[WITH_REGISTRY]);
    let at = format!("-b {}", broker.address());
    let money = |size: i32| {
        format!(
            "  - {{subject: money, type: avro, text: '{{\"type\": \"fixed\", \"name\": \"M\", \"size\": {size}}}'}}\n"
        )
    };
    let order = r#"  - subject: order
    type: avro
    references: [{name: M, subject: money, version: 2}]
    text: '{"type": "array", "items": "M"}'
"#;
    let content = format!("schema_compatibility: NONE\nschemas:\n{}{}{order}", money(1), money(2));
    write(&home, "a.yaml", &content);
    home.says(&format!("apply -f a.yaml {at}"), 0, "made 4 changes");
    home.says(&format!("schema delete money 1 --yes {at}"), 0, "");
    home.says(&format!("apply -f a.yaml --dry-run {at}"), 0, "a.yaml:3: this entry is skipped");
    assert!(!broker.out(&words("export")).contains("version"));
    write(&home, "a.yaml", &(content + &money(3)));
    home.says(&format!("apply -f a.yaml {at}"), 0, "made 1 change");
    home.says(&format!("export --out b.yaml {at}"), 0, "warning: subject money has deleted versions");
    assert!(std::fs::read_to_string(home.dir.join("b.yaml")).unwrap().contains("`ailurus schema import`"));
}

#[test]
fn the_settings_of_groups_are_exported_applied_and_pruned() {
    let home = Home::new("apply-groups");
    let (broker, _) = home.start_broker(&[]);
    let at = format!("-b {}", broker.address());
    broker.out(&words("config alter group workers --set errors.deadletterqueue.topic.name=dlq.jobs"));
    let exported = broker.out(&words("export"));
    assert!(exported.contains("errors.deadletterqueue.topic.name: dlq.jobs"), "{exported}");
    write(&home, "export.yaml", &exported);
    write(&home, "other.yaml", "groups: {name: other, settings: {share.redelivery.delay.ms: 2s}}");
    home.says(&format!("apply -f other.yaml --prune {at}"), 2, "remove settings of 1 group");
    home.says(&format!("apply -f other.yaml --prune --yes {at}"), 0, "made 2 changes");
    home.says(&format!("apply -f other.yaml --prune --dry-run {at}"), 0, MATCHES);
    home.says(&format!("apply -f export.yaml --prune --yes {at}"), 0, "made 2 changes");
    assert_eq!(broker.out(&words("export")), exported);
}
