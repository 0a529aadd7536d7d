//! Tests of the listeners of the schema registry, the HTTP proxy and the catalog, with real HTTP.
#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests look at the brokers from outside")]

mod access;
mod catalog;
mod cluster;
mod consumers;
mod http;
mod listeners;
mod produce;
mod reads;

use serde_json::{Value, json};

use self::http::HttpClient;
use crate::support::{Broker, fresh, until};

/// Both listeners, and little work for the broker.
const FLAGS: &str = "--registry-addr 127.0.0.1:0 --proxy-addr 127.0.0.1:0 -s offsets.topic.num.partitions=1";

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// Starts a broker with both listeners, and connects to its proxy.
fn start(name: &str, flags: &str) -> (Broker, HttpClient) {
    let broker = Broker::start(&fresh(&format!("rest-{name}")), &words(&format!("{FLAGS} {flags}")));
    let proxy = HttpClient::new(&broker.banner["proxy"]);
    (broker, proxy)
}

/// Writes JSON values without keys to a partition.
fn write(proxy: &mut HttpClient, topic: &str, partition: i32, values: &[Value]) {
    let records: Value = values.iter().map(|value| json!({ "value": value, "partition": partition })).collect();
    let written = proxy.produce(topic, "json", &json!({ "records": records })).ok();
    assert!(written["offsets"].as_array().unwrap().iter().all(|it| it["error"].is_null()), "{written}");
}

/// Creates a consumer that begins at the first record, and returns its path.
fn create_consumer(proxy: &mut HttpClient, group: &str, mut settings: Value) -> String {
    settings["auto.offset.reset"] = json!("earliest");
    let created = proxy.post(&format!("/consumers/{group}"), &settings).ok();
    created["base_uri"].as_str().unwrap().strip_prefix("http://localhost").unwrap().to_owned()
}

/// Asks for records until there are `count`, and returns them.
fn poll(proxy: &mut HttpClient, consumer: &str, count: usize) -> Vec<Value> {
    let mut records = Vec::new();
    until("the records have arrived", || {
        records.append(proxy.get(&format!("{consumer}/records?timeout=200")).ok().as_array_mut().unwrap());
        records.len() >= count
    });
    records
}

/// Returns one field of each record.
fn column(records: &[Value], field: &str) -> Value {
    records.iter().map(|record| record[field].clone()).collect()
}
