//! Brokers, commands and mirrors with stores in JKS and PKCS #12.

use std::fs;
use std::path::Path;

use ailurus_wire::ErrorCode;
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};

use super::secured::Home;
use super::words;
use crate::support::client::Client;
use crate::support::{Broker, until};

const STORES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../security/testdata/stores");

/// The listener for clients has a store of its own, with another password for its key.
const BROKER: &str = "shards=1 listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0 ssl.client.auth=required \
    ssl.keystore.type=JKS ssl.keystore.password=XYZZY-store ssl.key.password=XYZZY-key \
    ssl.keystore.location=~/java8.jks ssl.truststore.location=~/trust.jks \
    listener.name.ssl.ssl.keystore.location=~/java11.p12 listener.name.ssl.ssl.key.password=XYZZY-store \
    node.id=1 cluster.ssl.mode=require";

const JAVA: &str = "ssl.keystore.location=java11.jks ssl.keystore.password=XYZZY-store ssl.key.password=XYZZY-key \
    ssl.truststore.type=PKCS12 ssl.truststore.location=trust.p12 ssl.truststore.password=XYZZY-store";
const LIST: &str = "topic list --command-config client.properties";

/// Copies the stores to a new home, and starts a broker with the topic `orders`.
fn start(name: &str, more: &str) -> (Home, Broker) {
    let home = Home::new(name);
    for file in fs::read_dir(STORES).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), home.dir.join(file.file_name())).unwrap();
    }
    let flag = |setting: &str| format!("--set={}", setting.replace('~', home.dir.to_str().unwrap()));
    let flags: Vec<String> = BROKER.split_whitespace().chain(more.split_whitespace()).map(flag).collect();
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let broker = Broker::with_log("debug", &home.dir.join("broker.log"), &home.dir.join("data"), &flags);
    broker.out(&words("topic create orders"));
    configure(&home, &broker, JAVA);
    (home, broker)
}

fn configure(home: &Home, broker: &Broker, properties: &str) {
    let address = broker.banner["listeners"][1]["advertised"].as_str().unwrap();
    let text = format!("bootstrap.servers={address} security.protocol=SSL {properties}");
    fs::write(home.dir.join("client.properties"), text.replace(' ', "\n")).unwrap();
}

/// Sends the request with which `kafka-configs` makes Kafka reload a keystore.
fn ask_for_reload(broker: &Broker, file: &Path) -> ErrorCode {
    let (name, value) = ("listener.name.ssl.ssl.keystore.location".into(), file.to_str().map(Into::into));
    let configs = vec![AlterableConfig { name, value, ..Default::default() }];
    let resources = vec![AlterConfigsResource { resource_type: 4, resource_name: "1".into(), configs }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    Client::connect(broker.address()).call(1, &request).responses[0].error_code
}

#[test]
fn commands_and_profiles_take_the_stores_of_java_and_librdkafka() {
    let (home, broker) = start("keystores-commands", "");
    home.says("profile create java --command-config client.properties", 0, "java");
    home.says("topic list --profile java", 0, "orders");
    home.says("topic list --profile java --tls-cert empty.p12 --tls-ca trust-open.p12", 0, "orders");
    home.says("profile delete java", 0, "java");
    for (properties, code, part) in [
        ("ssl.ca.location=ca.pem ssl.keystore.location=legacy.p12 ssl.keystore.password=XYZZY-store", 0, "orders"),
        ("ssl.ca.location=ca.pem ssl.certificate.location=pkcs8.pem ssl.key.password=XYZZY-key", 0, "orders"),
        (&JAVA.replace("XYZZY-key", "XYZZY"), 2, "java11.jks cannot be read: ssl.key.password is wrong"),
        ("ssl.truststore.location=trust.p12", 2, "set ssl.truststore.password"),
    ] {
        configure(&home, &broker, properties);
        home.says(LIST, code, part);
    }
}

#[test]
fn a_mirror_needs_its_stores_only_when_it_is_created() {
    let (home, source) = start("keystores-mirror", "");
    let copy = Broker::start(&home.dir.join("copy"), &["--set=shards=1"]);
    home.says(&format!("mirror create old --from-config client.properties -b {}", copy.address()), 0, "old");
    assert!(copy.end("-TERM").success());
    fs::remove_file(home.dir.join("java11.jks")).unwrap();
    source.feed(&words("produce orders"), "a\n");
    let copy = Broker::start(&home.dir.join("copy"), &["--set=shards=1"]);
    until("the record is copied", || copy.run(&words("consume orders --exit-at-end"), "").stdout == b"a\n");
}

#[test]
fn a_replaced_store_is_used_once_it_is_complete() {
    let between_brokers = "cluster.ssl.keystore.location=~/foreign.jks cluster.ssl.keystore.password=XYZZY-ä€🔑 \
        cluster.ssl.truststore.location=~/trust.p12 cluster.ssl.truststore.password=XYZZY-store";
    let (home, broker) = start("keystores-renewal", between_brokers);
    let metric = |name: &str| -> f64 {
        let (page, start) = (broker.get("/metrics"), format!("ailurus_tls_{name}{{listener=\"SSL\"}} "));
        page.lines().find_map(|line| line.strip_prefix(&start)).unwrap().parse().unwrap()
    };
    let expiry = || metric("certificate_expiry_timestamp_seconds");
    let log = || fs::read_to_string(home.dir.join("broker.log")).unwrap();
    let (first, renewed) = (expiry(), fs::read(home.dir.join("renewed.p12")).unwrap());

    fs::write(home.dir.join("java11.p12"), &renewed[..renewed.len() / 2]).unwrap();
    until("the reload fails", || metric("reload_failing") == 1.0 && log().contains("damaged or incomplete"));
    home.says(LIST, 0, "orders");

    fs::write(home.dir.join("java11.p12"), renewed).unwrap();
    assert_eq!(ask_for_reload(&broker, &home.dir.join("java11.p12")), ErrorCode::None);
    assert_eq!(ask_for_reload(&broker, &home.dir.join("java8.jks")), ErrorCode::InvalidRequest);
    until("the reload succeeds", || metric("reload_failing") == 0.0 && expiry() != first);
    home.says(LIST, 0, "orders");

    fs::copy(home.dir.join("stranger.pem"), home.dir.join("trust.jks")).unwrap();
    until("the client's CA is not trusted", || !home.run(LIST, "").status.success());
    assert!(!log().contains("XYZZY"));
}
