//! The built-in catalog of Iceberg tables: its API, its rights, and its way back after a loss.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use super::access::{ROOT, SECURED};
use super::http::{HttpAnswer, HttpClient};
use super::words;
use crate::connections::admin_access::{KEYS, TOKEN, has, issue, records, status_at};
use crate::support::{BINARY, Broker, fresh, until};

const TABLES: &str = "/v1/namespaces/kafka/tables";
const RAW: &str = "-c iceberg.mode=raw -c iceberg.target.lag.ms=1000";

/// Returns an empty data directory and an empty store.
fn folders(name: &str) -> [PathBuf; 2] {
    ["data", "store"].map(|part| fresh(&format!("catalog-{name}-{part}")))
}

fn start([data, store]: &[PathBuf; 2], flags: &str) -> (Broker, HttpClient) {
    let flags = format!("--iceberg-addr 127.0.0.1:0 -s iceberg.storage.url=file://{} {flags}", store.display());
    let broker = Broker::start(data, &words(&flags));
    let reader = HttpClient::new(&broker.banner["iceberg"]);
    (broker, reader)
}

/// Waits until a table has this many rows, and returns its metadata.
fn with_rows(reader: &mut HttpClient, table: &str, rows: &str) -> Value {
    let mut metadata = Value::Null;
    until("the table has the rows", || {
        metadata = reader.get(&format!("{TABLES}/{table}")).json()["metadata"].take();
        metadata["snapshots"]
            .as_array()
            .and_then(|all| all.last())
            .is_some_and(|it| it["summary"]["total-records"] == rows)
    });
    metadata
}

fn exception(answer: &HttpAnswer) -> String {
    format!("{} {}", answer.status, answer.json()["error"]["type"].as_str().unwrap())
}

fn until_described(broker: &Broker, text: &str) {
    until(text, || {
        String::from_utf8_lossy(&broker.run(&words("table describe t --format json"), "").stdout).contains(text)
    });
}

#[test]
fn a_table_is_readable_until_it_is_dropped() {
    let places = folders("api");
    let (broker, mut reader) = start(&places, "");
    reader.headers = "authorization: Bearer None\r\n".into();
    assert_eq!(reader.get("/v1/namespaces").ok(), json!({ "namespaces": [["kafka"], ["kafka_rejected"]] }));
    assert_eq!(reader.get("/v1/namespaces?parent=kafka").ok(), json!({ "namespaces": [] }));
    assert_eq!(exception(&reader.get("/v1/namespaces/other/tables")), "404 NoSuchNamespaceException");
    broker.out(&words(&format!("topic create Shop.new-orders {RAW}")));
    broker.feed(&words("produce Shop.new-orders"), "a\nb\n");
    let path = format!("{TABLES}/Shop_new-orders");
    with_rows(&mut reader, "Shop_new-orders", "2");
    assert_eq!(exception(&reader.delete(&path)), "403 ForbiddenException");
    reader.begin("POST", &path, "origin: http://other.example\r\ncontent-length: 2\r\n");
    let unread = reader.answer();
    assert!(unread.status == 403 && unread.closes(), "{unread:?}");
    assert!(broker.fault(&words("topic delete __ailurus_tables --yes")).1.contains("holds the catalog"));

    broker.out(&words("topic delete Shop.new-orders --yes"));
    broker.end("-KILL");
    let (broker, mut reader) = start(&places, "");
    with_rows(&mut reader, "Shop_new-orders", "2");
    assert_eq!(reader.get(TABLES).ok()["identifiers"], json!([{ "namespace": ["kafka"], "name": "Shop_new-orders" }]));
    reader.begin("HEAD", &path, "");
    assert_eq!(reader.head().status, 204);
    let loaded = reader.get(&path).ok();
    assert!(broker.fault(&words("table drop Shop_new-orders --yes")).1.contains("there is no table"));
    broker.out(&words("table drop Shop.new-orders --yes"));
    assert_eq!(exception(&reader.get(&path)), "404 NoSuchTableException");
    let file = loaded["metadata-location"].as_str().unwrap();
    assert!(file.contains("/metadata/0000"), "ClickHouse needs a version at the start of {file}");
    let stored: Value = serde_json::from_slice(&fs::read(file.strip_prefix("file://").unwrap()).unwrap()).unwrap();
    assert_eq!(loaded, json!({ "metadata-location": file, "config": {}, "metadata": stored }));

    for wrong in ["other", "Shop.new-orders --rejected"] {
        assert!(broker.fault(&words(&format!("table register {wrong} {file}"))).1.contains("lacks the property"));
    }
    for wrong in ["file:///elsewhere", &format!("file://{}/../x", places[1].display()), &format!("{file}/")] {
        assert_eq!(broker.fault(&["table", "register", "Shop.new-orders", wrong]).0, 1, "{wrong}");
    }
    broker.out(&["table", "register", "Shop.new-orders", file]);
    assert_eq!(reader.get(&path).ok()["metadata"], stored);
    let list = stored["snapshots"].as_array().unwrap().last().unwrap()["manifest-list"].as_str().unwrap();
    fs::remove_file(list.strip_prefix("file://").unwrap()).unwrap();
    assert!(broker.fault(&["table", "register", "Shop.new-orders", file]).1.contains(list));
}

#[test]
fn a_reader_has_its_rights_on_the_topic() {
    let files = fresh("catalog-audit");
    let flags = format!("{SECURED} -s super.users=User:root;User:ANONYMOUS -s audit.file.dir={}", files.display());
    let (broker, mut reader) = start(&folders("rights"), &flags);
    let mut command = Command::new(BINARY);
    command.args(words("user create ann -b")).arg(broker.address()).env_clear();
    assert!(command.env("AILURUS_NEW_PASSWORD", "first").output().unwrap().status.success());
    broker.out(&words("acl add --allow User:ann --operation read --topic all.open"));
    broker.out(&words("acl add --allow User:ann --operation describe --topic listed"));
    broker.out(&words(&format!("topic create all.open listed secret {RAW}")));
    reader.headers = ROOT.into();
    until("the tables exist", || !reader.get(TABLES).json()["identifiers"][2].is_null());

    reader.headers = "authorization: Bearer ann:first\r\n".into();
    let listed = reader.get(TABLES).ok();
    assert_eq!(super::column(listed["identifiers"].as_array().unwrap(), "name"), json!(["all_open", "listed"]));
    assert_eq!(reader.get(&format!("{TABLES}/all_open")).status, 200);
    for table in ["kafka/tables/listed", "kafka/tables/secret", "kafka/tables/missing", "kafka_rejected/tables/secret"]
    {
        assert_eq!(exception(&reader.get(&format!("/v1/namespaces/{table}"))), "403 ForbiddenException", "{table}");
    }
    reader.headers = "authorization: Bearer ann:second\r\n".into();
    assert_eq!(exception(&reader.get(TABLES)), "401 NotAuthorizedException");

    assert!(broker.end("-TERM").success());
    let all = [records(&files.join("audit.jsonl")), records(&files.join("refused.jsonl"))].concat();
    assert!(has(&all, &json!({ "mechanism": "Basic", "principal": "User:ann", "listener": "iceberg" })));
    assert!(has(&all, &json!({ "principal": "User:ann", "outcome": "denied", "listener": "iceberg" })));
}

#[test]
fn the_catalog_of_a_closed_cluster_needs_credentials() {
    let ca = fresh("catalog-ca");
    issue(&ca, &["localhost", "shop"]);
    let flags = format!(
        "{SECURED} -s listeners=SASL_PLAINTEXT://127.0.0.1:0 -s sasl.enabled.mechanisms=SCRAM-SHA-256,OAUTHBEARER \
         -s sasl.oauthbearer.jwks.endpoint.url=file:{KEYS} -s sasl.oauthbearer.expected.audience=kafka \
         -s iceberg.tls.enable=true -s listener.name.iceberg.ssl.client.auth=requested \
         -s listener.name.iceberg.ssl.keystore.location={0}/localhost.pem \
         -s listener.name.iceberg.ssl.truststore.location={0}/ca.pem",
        ca.display()
    );
    let ((_broker, reader), token) = (start(&folders("closed"), &flags), format!("Bearer {TOKEN}"));
    for (holder, authorization, expected) in
        [(None, None, 401), (None, Some("Bearer None"), 401), (Some("shop"), None, 200), (None, Some(&*token), 200)]
    {
        assert_eq!(status_at(&reader.address, &ca, holder, TABLES, authorization), expected, "{holder:?}");
    }
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-RT").args([from, to]).status().unwrap().success());
}

#[test]
fn a_backup_leaves_the_later_commits_alone_until_they_are_registered() {
    let (places, backup) = (folders("backup"), fresh("catalog-backup-copy"));
    let (broker, mut reader) = start(&places, "");
    broker.out(&words(&format!("topic create t {RAW}")));
    broker.feed(&words("produce t"), "a\n");
    with_rows(&mut reader, "t", "1");
    // The backup has the second record, but not its commit.
    broker.out(&words("topic alter t --set iceberg.mode=none"));
    broker.feed(&words("produce t"), "b\n");
    assert!(broker.end("-TERM").success());
    copy(&places[0], &backup);
    let (broker, mut reader) = start(&places, "");
    broker.out(&words("topic alter t --set iceberg.mode=raw"));
    let folder = with_rows(&mut reader, "t", "2")["location"].as_str().unwrap().to_owned();
    until_described(&broker, "\"rows\": 2");
    assert!(broker.end("-TERM").success());

    let (broker, mut reader) = start(&[backup, places[1].clone()], "");
    broker.out(&words("topic alter t --set iceberg.mode=raw"));
    until_described(&broker, &format!("ailurus table register t {folder}"));
    with_rows(&mut reader, "t", "1");
    broker.out(&["table", "register", "t", &folder]);
    with_rows(&mut reader, "t", "2");
    broker.feed(&words("produce t"), "c\n");
    assert_eq!(with_rows(&mut reader, "t", "3")["location"], folder);
}

#[test]
fn a_restored_cluster_fills_a_new_table_and_can_take_up_the_former_one() {
    let (places, tier) =
        (folders("restore"), format!("-s remote.storage.url=file://{}", fresh("catalog-tier").display()));
    let (broker, mut reader) = start(&places, &tier);
    broker.out(&words(&format!("topic create t {RAW} -c remote.storage.enable=true")));
    broker.feed(&words("produce t"), "a\nb\n");
    let former = with_rows(&mut reader, "t", "2");
    broker.out(&words("storage upload"));
    assert!(broker.end("-TERM").success());

    let (broker, mut reader) = start(&[fresh("catalog-restored"), places[1].clone()], &tier);
    broker.out(&words("storage restore --force --yes"));
    assert_ne!(with_rows(&mut reader, "t", "2")["location"], former["location"]);
    broker.out(&["table", "register", "t", former["location"].as_str().unwrap()]);
    broker.feed(&words("produce t"), "c\n");
    assert_eq!(with_rows(&mut reader, "t", "3")["table-uuid"], former["table-uuid"]);
}
