//! `ailurus schema`, and `produce` and `consume` with schemas.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::time::Duration;
use std::{io, thread};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::secured::Home;
use super::{WITH_ACLS, text, words};
use crate::support::interface::check_json;
use crate::support::{Broker, fresh};

const WITH_REGISTRY: &str = "--set=registry.listener=127.0.0.1:0";
const ID: &str = r#"{"name":"id","type":"long"}"#;
const NOTE: &str = r#"{"name":"note","type":"string","default":""}"#;
const TOTAL: &str = r#"{"name":"total","type":"double"}"#;
const MONEY: &str = "syntax = \"proto3\";\nmessage Money { int32 cents = 1; }\n";
const BILL: &str = "syntax = \"proto3\";\nimport \"money.proto\";\n\
    message Bill { Money sum = 1; }\nmessage Refund { Money back = 1; }\n";

fn start(name: &str) -> Broker {
    Broker::start(&fresh(name), &[&WITH_ACLS[..], &[WITH_REGISTRY]].concat())
}

fn order(fields: &[&str]) -> String {
    format!(r#"{{"type":"record","name":"Order","fields":[{}]}}"#, fields.join(","))
}

/// Registers a schema with the words after `schema register`, and returns the answer.
fn register(broker: &Broker, line: &str, schema: &str) -> Value {
    serde_json::from_str(&broker.feed(&words(&format!("schema register {line} --format json")), schema)).unwrap()
}

/// Runs a command line that must end with `code` and print `part` on one of its outputs.
#[track_caller]
fn says(broker: &Broker, line: &str, input: &str, code: i32, part: &str) {
    let output = broker.run(&words(line), input);
    let said = format!("{}{}", text(&output.stdout), text(&output.stderr));
    assert!(output.status.code() == Some(code) && said.contains(part), "{line}: {output:?}");
}

/// Runs a command that must succeed, and compares its JSON with the list of the interface.
#[track_caller]
fn listed(broker: &Broker, command: &str, rest: &str) -> Value {
    let json = broker.json(&words(&format!("{command} {rest}")));
    check_json(command, &[&json]);
    json
}

fn url_of(broker: &Broker) -> &str {
    broker.banner["registry"].as_str().unwrap()
}

/// Sends a request to the registry, and returns the body of its response.
fn ask(broker: &Broker, request: &str, body: &str) -> Value {
    let (mut socket, mut reply) = (TcpStream::connect(url_of(broker)).unwrap(), String::new());
    let headers = format!("host: localhost\r\nconnection: close\r\ncontent-length: {}", body.len());
    write!(socket, "{request} HTTP/1.1\r\n{headers}\r\ncontent-type: application/json\r\n\r\n{body}").unwrap();
    socket.read_to_string(&mut reply).unwrap();
    serde_json::from_str(reply.split_once("\r\n\r\n").unwrap().1).unwrap()
}

fn guid_of(broker: &Broker, subject: &str) -> [u8; 16] {
    let version = ask(broker, &format!("GET /subjects/{subject}/versions/1"), "");
    u128::from_str_radix(&version["guid"].as_str().unwrap().replace('-', ""), 16).unwrap().to_be_bytes()
}

#[test]
fn schemas_are_registered_checked_compared_and_deleted() {
    let broker = start("schemas");
    says(&broker, "schema register s -", &order(&[ID]), 2, "add --type avro");
    says(&broker, "schema register s - --type avro", "{", 2, "standard input: ");
    says(&broker, "schema check s - --type avro", "{", 2, "standard input: ");
    says(&broker, "schema check s - --type avro", &order(&[ID]), 0, "has no version");
    check_json("schema register", &[&register(&broker, "s - --type avro", &order(&[ID]))]);
    says(&broker, "schema diff s", "", 1, "only one version");
    says(&broker, "schema register s -", &order(&[ID, NOTE]), 0, "as version 2, with the id 2");
    says(&broker, "schema check s -", &order(&[ID, TOTAL]), 1, "total");
    says(&broker, "schema register s -", &order(&[ID, TOTAL]), 1, "`ailurus schema diff`");
    let checked = broker.run(&words("schema check s - --format json"), &order(&[TOTAL]));
    check_json("schema check", &[&serde_json::from_slice(&checked.stdout).unwrap()]);

    says(&broker, "schema diff s", "", 0, "\n+      \"name\": \"note\",\n");
    says(&broker, "schema diff s --file -", &order(&[ID, NOTE]), 0, "do not differ");
    assert_eq!(listed(&broker, "schema compatibility", "s --set none")["compatibility"], "NONE");
    register(&broker, "s -", &order(&[TOTAL]));
    assert_ne!(listed(&broker, "schema diff", "s 1 3")["backward_problems"], json!([]));
    broker.out(&words("schema compatibility s --set backward"));
    says(&broker, "schema check s -", &order(&[ID]), 0, "already version 1");
    says(&broker, "schema register bill - --type protobuf", BILL, 2, "--reference");
    says(&broker, "schema compatibility s --unset", "", 0, "BACKWARD, which it inherits");
    says(&broker, "schema register s -", &broker.out(&words("schema show --id 2")), 0, "as version 2");
    assert_eq!(listed(&broker, "schema mode", "s --set read-only")["mode"], "READONLY");
    says(&broker, "schema delete s --dry-run", "", 1, "READONLY");
    broker.out(&words("schema mode s --unset"));

    register(&broker, "money - --type protobuf", MONEY);
    register(&broker, "a/b?c - --type protobuf --reference money.proto=money", BILL);
    assert_eq!(listed(&broker, "schema show", "a/b?c")["references"][0]["version"], 1);
    assert_eq!(listed(&broker, "schema versions", "a/b?c")["versions"][0]["type"], "PROTOBUF");
    says(&broker, "schema delete money --dry-run", "", 1, "is referenced");
    says(&broker, "schema delete s --permanent", "", 2, "add --yes");
    assert_eq!(listed(&broker, "schema delete", "s 3")["versions"], json!([3]));
    says(&broker, "schema delete s 3", "", 1, "already deleted");
    assert_eq!(listed(&broker, "schema list", "s*")[0]["version"], 2);
    broker.out(&words("schema delete s --permanent --yes"));
    says(&broker, "schema show s", "", 1, "`ailurus schema list`");

    assert_eq!(listed(&broker, "schema take-over", "--give-back --yes")["managed"], false);
    says(&broker, "schema list", "", 1, "`ailurus schema take-over`");
    says(&broker, "schema take-over", "", 2, "add --yes");
    broker.out(&words("schema take-over --yes"));
    says(&broker, "schema list", "", 0, "money");
}

#[test]
fn a_file_gets_the_same_id_however_it_is_saved() {
    let (broker, dir) = (start("schemas-files"), Home::new("schemas-files-home").dir);
    let windows = format!("\u{feff}{}", MONEY.replace('\n', "\r\n"));
    let wide: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (name, bytes) in [("a.proto", MONEY.as_bytes()), ("b.PROTO", windows.as_bytes()), ("c.txt", &wide)] {
        std::fs::write(dir.join(name), bytes).unwrap();
        assert_eq!(broker.json(&["schema", "register", "money", dir.join(name).to_str().unwrap()])["id"], 1);
    }
    says(&broker, "schema register money -", " \n", 2, "is empty");
    says(&broker, "schema register money missing.proto", "", 5, "cannot read missing.proto");
}

#[test]
fn records_are_encoded_decoded_and_filtered() {
    let broker = start("schemas-records");
    says(&broker, "produce t --encode", "", 1, "t-value");
    register(&broker, "t-value - --type avro", &order(&[ID]));
    register(&broker, "t-key - --type avro", "\"string\"");
    broker.feed(&words("produce t --encode"), "\u{feff}{\"id\":1}\r\n\r\n");
    broker.feed(&words("produce t --encode=both -K | -Z"), "\"k\"|{\"id\":2}\n\"k\"|\n");
    says(
        &broker,
        "produce t --value-schema-id 1",
        "{\"id\":3}\n{\"id\":\"x\"}\n",
        2,
        "the value of record 2 does not fit",
    );
    says(&broker, "produce t --encode", "{\n  \"id\": 4\n}\n", 2, "--whole");
    assert_eq!(broker.out(&words("consume t -n 1 -f %s{hex}")), "000000000102");
    assert_eq!(broker.out(&words("consume t -e --decode -f %k=%s,")), r#"={"id":1},"k"={"id":2},"k"=,={"id":3},"#);
    assert_eq!(broker.out(&words("consume t -g g -n 1 --decode --filter value.id>1 -f %o")), "1");
    assert_eq!(broker.out(&words("consume t -g g -e --decode -f %o")), "23");
    let decoded = broker.out(&words("consume t -e --decode -f json"));
    broker.feed(&words("produce copy -f json --value-subject t-value --key-subject t-key"), &decoded);
    let stored = |topic: &str| broker.out(&words(&format!("consume {topic} -e -f %k{{hex}}=%s{{hex}},")));
    assert_eq!(stored("copy"), stored("t"));

    register(&broker, "money - --type protobuf", MONEY);
    register(&broker, "p-value - --type protobuf --reference money.proto=money@1", BILL);
    broker.feed(&words("produce p --value-message Refund"), "{\"back\":{\"cents\":5}}\n");
    assert_eq!(broker.out(&words("consume p -e --decode --filter value.back.cents=5 -f %o")), "0");

    // The id 1 is another schema in this context.
    register(&broker, ":.c:own-value - --type avro", &order(&[TOTAL]));
    broker.out(&words("topic create own --config confluent.schema.validation.context.name=c"));
    broker.feed(&words("produce own --encode"), "{\"total\":0.5}\n");
    assert_eq!(broker.out(&words("consume own -e --decode")), "{\"total\":0.5}\n");
    says(&broker, "produce own --value-subject t-value", "{\"id\":1}\n", 1, ":.c:t-value");
    says(&broker, "schema show --id 1 --schema-context c", "", 0, "total");

    // The id in a header; no id; a key of eight bytes; an id that does not exist; too few bytes.
    let input = r#"{"value_base64":"Dg==","headers":[{"name":"__value_schema_id","value_base64":"AAAAAAE="}]}
        {"value":"plain","key_base64":"AAAAAAAAAAU="}
        {"value_base64":"AAAAAGMC"}
        {"value_base64":"AAAAAAE="}"#;
    broker.feed(&words("produce odd -f json"), input);
    assert_eq!(broker.out(&words("consume odd -n 2 --decode")), "{\"id\":7}\nplain\n");
    says(&broker, "consume odd -e --decode --filter value.id=7", "", 1, "2 records could not be decoded");
    says(&broker, "consume odd -e --decode -f json", "", 1, r#""value_schema_id":99,"value_error":"Schema 99 not"#);

    // The header has the GUID, and the indexes of the second message.
    let header = STANDARD.encode([&[1][..], &guid_of(&broker, "p-value"), &[2, 2]].concat());
    let headers = json!([{ "name": "__value_schema_id", "value_base64": header }]);
    let record = json!({ "value_base64": STANDARD.encode([10, 2, 8, 6]), "headers": headers });
    broker.feed(&words("produce p -f json"), &record.to_string());
    let by_guid = broker.json(&words("consume p -o 1 -n 1 --decode"));
    assert!(by_guid["value"] == r#"{"back":{"cents":6}}"# && by_guid["value_schema_guid"].is_string(), "{by_guid}");
    check_json("consume --decode", &[&by_guid, &broker.json(&words("consume t -o 1 -n 1 --decode"))]);
}

#[test]
fn an_import_keeps_ids_continues_and_never_overwrites() {
    let (source, target) = (start("schemas-origin"), start("schemas-target"));
    register(&source, "gone - --type avro", "\"int\"");
    register(&source, "money - --type protobuf", MONEY);
    register(&source, "bill - --type protobuf --reference money.proto=money", BILL);
    register(&source, "s - --type avro", &order(&[ID]));
    register(&source, "s -", &order(&[ID, NOTE]));
    register(&source, ":.test:s - --type json", r#"{"type":"object"}"#);
    for line in
        ["delete gone --permanent --yes", "delete s 1", "compatibility s --set full", "compatibility --set none"]
    {
        source.out(&words(&format!("schema {line}")));
    }
    let from = format!("--from {}", url_of(&source));
    says(&target, &format!("schema import {from} --dry-run"), "", 0, "5 new versions");
    says(&target, &format!("schema import {from}"), "", 2, "add --yes");
    target.out(&words("schema mode --set readonly"));
    assert_eq!(listed(&target, "schema import", &format!("{from} --yes"))["present"], 0);
    for line in ["list", "versions s", "show bill", "show :.test:s", "compatibility"] {
        let line = format!("schema {line} --format json");
        assert_eq!(target.out(&words(&line)), source.out(&words(&line)), "{line}");
    }
    assert_eq!(guid_of(&target, "bill"), guid_of(&source, "bill"));
    says(&target, "schema mode", "", 0, "READONLY");

    // An import that is killed leaves this mode, and lacks some versions.
    target.out(&words("schema mode --set import --force"));
    register(&source, "later - --type avro", "\"long\"");
    let through_http = format!("schema import {from} --yes --registry {}", url_of(&target));
    says(&source, &through_http, "", 0, "verified: 1 new version, 5 present");
    says(&target, "schema mode", "", 0, "READWRITE");
    says(&target, &format!("schema import {from}"), "", 0, "complete: 0 new versions");

    register(&source, "one - --type avro", "\"float\"");
    register(&target, "other - --type avro", "\"double\"");
    says(&target, &format!("schema import {from} --yes"), "", 1, "of subject one is another schema");
    says(&target, "schema show one", "", 1, "not found");

    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let line = format!("schema list --timeout 200ms --registry {}", silent.local_addr().unwrap());
    says(&target, &line, "", 4, "took longer");
    drop(silent);
    says(&target, &line, "", 3, "no schema registry responds");
}

#[test]
fn an_import_leaves_no_id_of_the_source_to_another_schema() {
    let (source, target) = (start("schemas-ids-origin"), start("schemas-ids-target"));
    for (subject, schema) in [("a", "\"int\""), ("b", "\"long\""), ("c", "\"float\"")] {
        register(&source, &format!("{subject} - --type avro"), schema);
    }
    source.out(&words("schema delete c --permanent --yes"));
    let import = format!("schema import --from {} --yes", url_of(&source));
    target.out(&words("schema mode b --set readonly"));
    says(&target, &import, "", 1, "keeps the mode IMPORT");
    says(&target, "schema register new - --type avro", "\"double\"", 1, "import mode");
    target.out(&words("schema mode b --unset"));
    says(&target, &import, "", 0, "verified: 1 new version");
    assert_eq!(register(&target, "new - --type avro", "\"double\"")["id"], 4);
    assert_eq!(listed(&target, "schema list", "--deleted").as_array().unwrap().len(), 3);
}

#[test]
fn subjects_have_acls_and_a_registry_at_a_url_has_its_own_credentials() {
    let home = Home::new("schemas-rights");
    let (broker, secured) = home.start_broker(&[WITH_REGISTRY]);
    register(&broker, "open - --type avro", "\"int\"");
    register(&broker, "closed - --type avro", "\"long\"");
    broker.feed(&words("user create ann --password-stdin"), "XYZZY-ann");
    std::fs::write(home.dir.join("right"), "XYZZY-ann\r\n").unwrap();
    std::fs::write(home.dir.join("wrong"), "XYZZY").unwrap();
    broker.out(&words("acl add --allow User:ann --consumer --topic t --subject open"));
    assert_eq!(broker.json(&words("acl list"))[1]["resource_type"], "Subject");

    let ann = format!("-b {secured} --sasl-user ann --sasl-password-file right");
    let at_url = format!("--registry {} --registry-user ann --registry-password-file", url_of(&broker));
    for flags in [ann.clone(), format!("{at_url} right")] {
        assert_eq!(home.json(&format!("schema list {flags}")).as_array().unwrap().len(), 1);
        home.says(&format!("schema show closed {flags}"), 1, "lacks the right Read");
    }
    home.says(&format!("schema list {at_url} wrong"), 1, "needs valid credentials");
    home.says("schema list --registry http://ann:XYZZY@127.0.0.1", 2, "--registry-password-file");
    says(&broker, "acl remove --allow User:ann --yes", "", 0, "2 removed");
    home.says(&format!("schema show open {ann}"), 1, "lacks the right Read");
}

#[test]
fn the_context_of_a_topic_applies_to_users_who_may_not_read_its_settings() {
    let home = Home::new("schemas-context");
    let (broker, secured) = home.start_broker(&[WITH_REGISTRY]);
    // The id 1 is a schema in both contexts, and the bytes of each one are valid for the other.
    register(&broker, "t-value - --type avro", &order(&[ID]));
    register(&broker, ":.c:t-value - --type avro", &order(&[&ID.replace("id", "count")]));
    broker.out(&words("topic create t --config confluent.schema.validation.context.name=c"));
    broker.feed(&words("user create ann --password-stdin"), "XYZZY-ann");
    std::fs::write(home.dir.join("password"), "XYZZY-ann").unwrap();
    let ann = format!("-b {secured} --sasl-user ann --sasl-password-file password");
    broker.out(&words("acl add --allow User:ann --consumer --topic other --subject t-value --subject :.c:t-value"));
    home.says(&format!("produce t --encode {ann}"), 1, "the default context is assumed");

    broker.out(&words("acl add --allow User:ann --consumer --producer --topic t"));
    broker.feed(&words("produce t --encode"), "{\"count\":7}\n");
    home.says(&format!("consume t -e --decode {ann}"), 0, "{\"count\":7}");
    home.says(&format!("config get topic t {ann}"), 1, "TOPIC_AUTHORIZATION_FAILED");
}

#[test]
fn amounts_and_dates_are_written_read_and_filtered_as_people_write_them() {
    let broker = start("schemas-logical");
    let sum = r#"{"name":"sum","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}"#;
    let day = r#"{"name":"day","type":{"type":"int","logicalType":"date"}}"#;
    for topic in ["bills", "copy"] {
        register(&broker, &format!("{topic}-value - --type avro"), &order(&[sum, day]));
    }
    let input = "{\"sum\":\"12.34\",\"day\":\"1970-01-03\"}\n{\"sum\":125.94,\"day\":3}\n";
    broker.feed(&words("produce bills --encode"), input);
    says(&broker, "produce bills --encode", r#"{"sum":"12","day":0}"#, 2, "--values readable");
    says(&broker, "produce bills --encode", r#"{"sum":0.001,"day":0}"#, 2, "at sum: 0.001 has more decimal places");

    let standard = broker.out(&words("consume bills -e --decode"));
    assert_eq!(standard, "{\"sum\":\"\\u0004Ò\",\"day\":2}\n{\"sum\":\"\\u0031\\u0032\",\"day\":3}\n");
    broker.feed(&words("produce copy --encode"), &standard);
    let readable = "{\"sum\":12.34,\"day\":\"1970-01-03\"}\n{\"sum\":125.94,\"day\":\"1970-01-04\"}\n";
    assert_eq!(broker.out(&words("consume copy -e --decode --values readable")), readable);
    for filter in ["value.sum > 100", "value.day = 3", "value.day > '1970-01-03'", "125.94"] {
        let found = broker.out(&["consume", "bills", "-e", "--decode", "-f", "%o", "--filter", filter]);
        assert_eq!(found, "1", "{filter}");
    }
}

#[test]
fn formats_without_a_schema_are_decoded() {
    let broker = Broker::start(&fresh("schemas-plain"), &[]);
    broker.feed(&["produce", "counts", "-f", "%k{hex} %s{hex}\\n"], "000000000000002a 81a16e07\n");
    let line = "consume counts -e --key-as long --value-as msgpack -f %k=%s --filter key=42";
    assert_eq!(broker.out(&words(line)), r#"42={"n":7}"#);
    says(&broker, "consume counts -e --key-as int -f %o", "", 1, "expected 4 bytes, but found 8");
    let hour = r#"{"schema":{"type":"int64","name":"io.debezium.time.MicroDuration"},"payload":3600000000}"#;
    broker.feed(&["produce", "waits"], hour);
    for filter in ["value>'PT2M'", "value<'2h'", "value=3600000000"] {
        let line = format!("consume waits -e --value-as connect -f %s --filter {filter}");
        assert_eq!(broker.out(&words(&line)), r#""PT1H""#, "{filter}");
    }
    broker.out(&words("group reset readers --topic counts --to-latest"));
    let commit = broker.out(&words("consume __consumer_offsets -e --decode --filter key.topic='counts'"));
    assert_eq!(serde_json::from_str::<Value>(&commit).unwrap()["offset"], 1);
}

#[test]
fn an_import_carries_aliases_policies_and_schemas_that_cannot_be_parsed() {
    let (source, target) = (start("schemas-odd-source"), start("schemas-odd-target"));
    register(&source, "plain - --type avro", "\"long\"");
    assert_eq!(listed(&source, "schema alias", "other --set plain")["subject"], "plain");
    for change in ["delete other --yes", "mode other --set readonly", "compatibility other --policy lenient"] {
        says(&source, &format!("schema {change}"), "", 1, "other is an alias of subject plain");
    }
    says(&source, "schema compatibility plian --set none", "", 0, "has no versions; did you mean plain?");
    says(&source, "schema mode readonly", "", 0, "did you mean --set readonly?");
    says(&source, "schema alias typo --set plian", "", 1, "not found");
    source.out(&words("schema compatibility plain --policy lenient"));
    source.out(&words("schema mode --set import --force"));
    assert_eq!(ask(&source, "POST /subjects/odd/versions", r#"{"schema":"{ odd","id":9}"#)["id"], 9);

    let import = format!("schema import --from {} --yes", url_of(&source));
    says(&target, &import, "", 0, "warning: version 1 of subject odd cannot be parsed");
    says(&target, &import, "", 0, "0 new versions, 2 present");
    assert_eq!(ask(&target, "GET /schemas/ids/9", "")["schema"], "{ odd");
    says(&target, "schema show odd", "", 0, "{ odd");
    says(&target, "schema show other", "", 0, "long");
    assert_eq!(ask(&target, "GET /config/plain", "")["compatibilityPolicy"], "LENIENT");
    says(&target, "schema alias other --unset", "", 0, "other is no alias");
}

/// Returns an address that passes requests on to the registry of `broker`, and delays those that
/// begin with `start`. No single request then reaches a time limit of some seconds.
fn slow_registry(broker: &Broker, start: &'static str) -> String {
    let (listener, registry) = (TcpListener::bind("127.0.0.1:0").unwrap(), url_of(broker).to_owned());
    let address = listener.local_addr().unwrap().to_string();
    let forward = move |mut client: TcpStream, mut server: TcpStream| -> io::Result<()> {
        let (mut answers, mut back, mut bytes) = (server.try_clone()?, client.try_clone()?, [0; 4096]);
        thread::spawn(move || io::copy(&mut answers, &mut back).and_then(|_| back.shutdown(Shutdown::Both)));
        while let count @ 1.. = client.read(&mut bytes)? {
            thread::sleep(Duration::from_secs(bytes[..count].starts_with(start.as_bytes()).into()));
            server.write_all(&bytes[..count])?;
        }
        server.shutdown(Shutdown::Both)
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            TcpStream::connect(&registry).into_iter().zip([client]).for_each(|(server, client)| {
                thread::spawn(move || forward(client, server));
            });
        }
    });
    address
}

#[test]
fn an_import_ends_at_its_timeout_and_can_be_repeated() {
    let (source, target) = (start("schemas-slow-origin"), start("schemas-slow-target"));
    for number in 0..12 {
        register(&source, &format!("s{number} - --type avro"), "\"int\"");
    }
    says(&target, "schema mode", "", 0, "READWRITE");
    let import = |from: &str, to: &str| format!("schema import --yes --from {from} --registry {to}");
    let slow_reads = import(&slow_registry(&source, "GET"), url_of(&target));
    says(&target, &format!("{slow_reads} --timeout 6s"), "", 4, "the import has not begun");
    says(&target, "schema mode", "", 0, "READWRITE");
    let slow_writes = import(url_of(&source), &slow_registry(&target, "POST"));
    says(&target, &format!("{slow_writes} --timeout 8s"), "", 4, "the import is incomplete");
    says(&target, "schema mode", "", 0, "IMPORT");
    // A write of the last run may still arrive, and the next run adds the same version.
    says(&target, &import(url_of(&source), url_of(&target)), "", 0, "is complete and verified");
    says(&target, "schema mode", "", 0, "READWRITE");
}
